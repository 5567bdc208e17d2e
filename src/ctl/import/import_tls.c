#include "import/import_tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/tls/stream.h"
#include "client.h"

enum { HANDSHAKE_MS = 10000 };

bool import_tls_is_url(const char *url)
{
	return strncmp(url, "rediss://", strlen("rediss://")) == 0;
}

static bool open_files(struct import_tls *tls, char error[TLS_ERROR_MAX])
{
	struct credentials credentials;
	const struct tls_config config = {
		.mode = TLS_MODE_CLIENT,
		.credentials = &credentials,
		.key_passphrase = getenv("BULKHEAD_KEY_PASSPHRASE"),
		.verify = tls->is_insecure ? TLS_VERIFY_NONE : TLS_VERIFY_REQUIRED,
		.trusts_system_cas = !tls->accepts_any_name,
	};
	int bundle = credentials_bundle(tls->paths, &(struct credentials_options){ 0 }, error);

	if (bundle < 0)
		return false;
	tls_init();
	credentials_open(&credentials, bundle);
	close(bundle);
	tls->context = tls_context_create(&config, error);
	credentials_close(&credentials);
	return tls->context != NULL;
}

bool import_tls_open(struct import_tls *tls, char error[TLS_ERROR_MAX])
{
	if (tls->bundle == 0)
		return open_files(tls, error);
	tls->context = tls_context_from_bundle(tls->bundle, TLS_MODE_CLIENT, error);
	return tls->context != NULL;
}

int import_tls_connect(const struct import_tls *tls, const char *address,
		       struct tls_session **ret_session, char *error, size_t error_size)
{
	int fd = client_connect(address, error, error_size);
	int bracket = address[0] == '[';
	char host[256], cause[160];
	const char *name;

	*ret_session = NULL;
	if (fd < 0 || !tls->context)
		return fd;
	snprintf(host, sizeof(host), "%.*s", (int)(strrchr(address, ':') - address) - 2 * bracket,
		 address + bracket);
	/* Like a Redis replica, the follower accepts any name from the configured CA. */
	name = tls->bundle != 0 || tls->accepts_any_name ? NULL : tls->sni ? tls->sni : host;
	*ret_session =
		tls_stream_connect(tls->context, fd, name, HANDSHAKE_MS, cause, sizeof(cause));
	if (*ret_session)
		return fd;
	snprintf(error, error_size, "%s: %s", address, cause);
	close(fd);
	return -1;
}
