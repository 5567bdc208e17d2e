/* Rules for the [monitoring] settings. */
#include "settings-local.h"

#include <string.h>

#include "bulkhead/base/peers.h"

#define PREFIX_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

bool settings_check_admin_port(const struct settings *s, char *reason)
{
	int port = s->admin_port;

	return port == 0 ||
	       (port != s->port && port != s->tls_port &&
		(s->node_id == 0 || port != s->peer_port)) ||
	       settings_refuse(reason, "%d is already port, tls-port or peer-port", port);
}

bool settings_check_statsd_address(const struct settings *s, char *reason)
{
	struct peer_address addresses[PEERS_MAX];

	return s->statsd_address[0] == '\0' ||
	       peers_parse(s->statsd_address, addresses, reason) == 1 ||
	       settings_refuse(reason, "expected one host:port or [IPv6]:port");
}

bool settings_check_statsd_prefix(const struct settings *s, char *reason)
{
	return s->statsd_prefix[strspn(s->statsd_prefix, PREFIX_CHARACTERS)] == '\0' ||
	       settings_refuse(reason, "only letters, digits, '.', '-' and '_' are allowed");
}

bool settings_check_statsd_tags(const struct settings *s, char *reason)
{
	if (s->statsd_tags[strspn(s->statsd_tags, PREFIX_CHARACTERS ":/, ")] != '\0')
		return settings_refuse(reason, "expected tags such as env:prod,team:cache");
	return s->statsd_tags[0] == '\0' || s->statsd_format == STATSD_FORMAT_DOGSTATSD ||
	       settings_refuse(reason, "tags need statsd-format = dogstatsd");
}

bool settings_check_otlp_endpoint(const struct settings *s, char *reason)
{
	const char *url = s->otlp_endpoint, *host = strstr(url, "://");

	if (url[0] == '\0')
		return true;
	if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
	    strchr("/:", host[3]) || strpbrk(url, " ?#"))
		return settings_refuse(reason, "expected a URL such as http://localhost:4318");
	return !strchr(url, '@') ||
	       settings_refuse(reason, "credentials belong in otlp-headers-file, not in the URL");
}
