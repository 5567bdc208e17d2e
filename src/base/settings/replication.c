/* Rules for the [replication] settings. The supervisor checks the secret: no role sees it. */
#include "settings-local.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/peers.h"

#define BLANKS " \t"
#define NAME_CHARACTERS SETTINGS_HOST_CHARACTERS

bool peers_parse_address(const char *text, size_t len, struct peer_address *ret)
{
	const char *colon = memrchr(text, ':', len);
	struct in6_addr ipv6;
	size_t host_len;
	uint64_t port;

	if (len >= sizeof(ret->text) || !colon || colon == text)
		return false;
	host_len = (size_t)(colon - text);
	if (!num_parse_u64(colon + 1, len - host_len - 1, &port) || port == 0 || port > UINT16_MAX)
		return false;
	memset(ret, 0, sizeof(*ret));
	memcpy(ret->text, text, len);
	snprintf(ret->port, sizeof(ret->port), "%u", (uint16_t)port);
	if (text[0] == '[' && colon[-1] == ']') {
		memcpy(ret->host, text + 1, host_len - 2);
		return inet_pton(AF_INET6, ret->host, &ipv6) == 1;
	}
	memcpy(ret->host, text, host_len);
	return strspn(ret->host, NAME_CHARACTERS) == host_len;
}

int peers_parse(const char *text, struct peer_address ret[PEERS_MAX],
		char reason[SETTINGS_REASON_MAX])
{
	int count = 0;

	for (text += strspn(text, BLANKS); *text != '\0'; text += strspn(text, BLANKS)) {
		size_t len = strcspn(text, BLANKS);

		if (count == PEERS_MAX) {
			(void)settings_refuse(reason, "more than %d addresses", PEERS_MAX);
			return -1;
		}
		if (!peers_parse_address(text, len, &ret[count++])) {
			(void)settings_refuse(reason,
					      "address %d is not host:port or [IPv6]:port; "
					      "separate addresses with spaces",
					      count);
			return -1;
		}
		text += len;
	}
	return count;
}

int settings_node_id_of_host(const char *host_name)
{
	const char *end = strchrnul(host_name, '.');
	const char *dash = memrchr(host_name, '-', (size_t)(end - host_name));
	const size_t digits = dash ? strspn(dash + 1, "0123456789") : 0;
	unsigned long ordinal;

	if (digits == 0 || dash + 1 + digits != end)
		return 0;
	ordinal = strtoul(dash + 1, NULL, 10);
	return ordinal < settings_rows[SETTING_ID_node_id].max ? (int)ordinal + 1 : 0;
}

bool settings_check_node_id(const struct settings *s, char *reason)
{
	char host_name[HOST_NAME_MAX + 1] = "";

	if (!s->is_auto[SETTING_ID_node_id] || s->node_id != 0)
		return true;
	(void)gethostname(host_name, sizeof(host_name));
	return settings_refuse(reason,
			       "auto needs a host name that ends in a hyphen and a number from 0 "
			       "to %d, such as bulkhead-0, but this host is named '%s'",
			       (int)settings_rows[SETTING_ID_node_id].max - 1, host_name);
}

bool settings_check_member_databases(const struct settings *s, char *reason)
{
	return s->node_id == 0 || s->databases <= SETTINGS_MEMBER_DATABASES ||
	       settings_refuse(reason,
			       "a cluster member has at most %d databases, because no others are "
			       "replicated",
			       SETTINGS_MEMBER_DATABASES);
}

bool settings_check_peers(const struct settings *s, char *reason)
{
	struct peer_address peers[PEERS_MAX];
	int count = peers_parse(s->peers, peers, reason);

	if (count > 0 && s->node_id == 0)
		return settings_refuse(reason, "peers requires a node-id, different on every node");
	return count >= 0;
}

bool settings_check_peer_announce_address(const struct settings *s, char *reason)
{
	const char *text = s->peer_announce_address;
	struct peer_address address;

	return text[0] == '\0' || strcmp(text, "none") == 0 ||
	       peers_parse_address(text, strlen(text), &address) ||
	       settings_refuse(reason, "expected host:port, [IPv6]:port or none");
}

bool settings_check_peer_port(const struct settings *s, char *reason)
{
	return s->node_id == 0 || s->peer_port == 0 ||
	       (s->peer_port != s->port && s->peer_port != s->tls_port) ||
	       settings_refuse(reason, "%d is a client port; peers need their own", s->peer_port);
}

static bool check_way_to_primary(const struct settings *s, int port, char *reason)
{
	if (port == 0)
		return true;
	if (s->node_id == 0)
		return settings_refuse(reason, "requires a node-id: a standalone node has no peers "
					       "to fail over to");
	if (cluster_mode(s).has_cluster_protocol)
		return settings_refuse(reason,
				       "not available in cluster mode, where each hash slot "
				       "has its own primary; use a cluster client");
	if (s->port == 0 && s->tls_port == 0)
		return settings_refuse(reason, "requires port or tls-port");
	return (port != s->port && port != s->tls_port && port != s->peer_port &&
		port != s->admin_port && s->sentinel_port != s->primary_port) ||
	       settings_refuse(reason, "%d is already another port of this node", port);
}

bool settings_check_sentinel_port(const struct settings *s, char *reason)
{
	return check_way_to_primary(s, s->sentinel_port, reason);
}

bool settings_check_primary_port(const struct settings *s, char *reason)
{
	return check_way_to_primary(s, s->primary_port, reason);
}

bool settings_check_cluster_name(const struct settings *s, char *reason)
{
	return s->cluster_name[strspn(s->cluster_name, NAME_CHARACTERS)] == '\0' ||
	       settings_refuse(reason, "only letters, digits, '.', '-' and '_' are allowed");
}

/* Clients split events at spaces, and INFO at commas and equals signs. */
bool settings_check_master_name(const struct settings *s, char *reason)
{
	for (const char *c = s->sentinel_master_name; *c != '\0'; c++) {
		if ((unsigned char)*c <= ' ' || *c == ',' || *c == '=')
			return settings_refuse(reason, "must not contain spaces, ',' or '='");
	}
	return true;
}

bool settings_check_strong(const struct settings *s, char *reason)
{
	if (s->consistency != CONSISTENCY_STRONG)
		return true;
	if (s->writers == WRITERS_ANY)
		return settings_refuse(reason, "strong mode has one writer; remove writers = any");
	if (s->failover_quorum != 0)
		return settings_refuse(reason, "strong mode always needs a majority; remove "
					       "failover-quorum");
	return !s->serve_while_syncing ||
	       settings_refuse(reason, "strong mode serves no incomplete data; remove "
				       "serve-while-syncing");
}

bool settings_check_consistency(const struct settings *s, char *reason)
{
	const char *mode = cluster_mode(s).consistency_name;
	if (s->consistency == CONSISTENCY_EVENTUAL)
		return true;
	if (s->node_id == 0)
		return settings_refuse(reason, "%s mode requires a node-id", mode);
	if (s->replication_factor != 0)
		return settings_refuse(reason,
				       "%s mode requires replication-factor 0, so that every node "
				       "holds every key",
				       mode);
	return settings_check_strong(s, reason);
}

bool settings_check_factor(const struct settings *s, char *reason)
{
	return s->replication_factor == 0 || s->node_id != 0 ||
	       settings_refuse(reason, "a replication factor requires a node-id");
}

bool settings_check_factor_max(const struct settings *s, char *reason)
{
	return s->replication_factor_max == 0 ||
	       (s->replication_factor != 0 && s->replication_factor_max >= s->replication_factor) ||
	       settings_refuse(reason, "requires a replication-factor, and must not be below it");
}

static bool check_host(const char *host, char *reason)
{
	return host[strspn(host, NAME_CHARACTERS ":")] == '\0' ||
	       settings_refuse(reason, "must be an IP address or a host name, without a port");
}

bool settings_check_announce_ip(const struct settings *s, char *reason)
{
	return check_host(s->cluster_announce_ip, reason);
}

bool settings_check_replica_announce_ip(const struct settings *s, char *reason)
{
	return s->node_id == 0 || check_host(s->replica_announce_ip, reason);
}

bool settings_check_announce_hostname(const struct settings *s, char *reason)
{
	const char *name = s->cluster_announce_hostname;
	return name[strspn(name, NAME_CHARACTERS)] == '\0' ||
	       settings_refuse(reason, "must be a host name, without a port");
}

bool settings_check_replication_wal(const struct settings *s, char *reason)
{
	return s->node_id == 0 || s->appendonly ||
	       settings_refuse(reason, "a node with a node-id requires appendonly = yes");
}
