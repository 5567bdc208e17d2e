/* TLS for `import --from rediss://`. The options are named as in redis-cli. */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_TLS_H
#define BULKHEAD_CTL_IMPORT_IMPORT_TLS_H

#include "bulkhead/tls/session.h"

struct import_tls {
	const char *paths[CREDENTIAL__COUNT];
	const char *sni;
	int bundle; /* the follower's, which replaces the options; 0: none */
	bool is_insecure;
	bool accepts_any_name;       /* from the given CAs */
	struct tls_context *context; /* NULL: the source is plain TCP */
};

bool import_tls_is_url(const char *url);

/* Loads the files that the options name. The context lives until the program exits. */
bool import_tls_open(struct import_tls *tls, char error[TLS_ERROR_MAX]);

/* client_connect(), followed by a handshake if there is a context. Returns the socket and sets
 * *ret_session (NULL for plain TCP), or returns -1 with the cause in `error`. */
int import_tls_connect(const struct import_tls *tls, const char *address,
		       struct tls_session **ret_session, char *error, size_t error_size);

#endif
