/* TLS contexts: the certificates, trust anchors and protocol options that sessions start from.
 *
 * After tls_init() nothing in this module opens a file (except `trusts_system_cas`), so it works
 * inside the seccomp sandbox. Contexts and sessions are created by one thread; a session may then
 * be used by one thread at a time. OpenSSL's memory, and with it every private key, is excluded
 * from core dumps. The supervisor and the workers must not link it.
 */
#ifndef BULKHEAD_TLS_CONTEXT_H
#define BULKHEAD_TLS_CONTEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/credentials.h"

enum { TLS_ERROR_MAX = CREDENTIALS_ERROR_MAX };

enum tls_mode {
	TLS_MODE_SERVER, /* accepts; needs a certificate */
	TLS_MODE_CLIENT, /* connects; a certificate is optional */
	/* Accepts and connects, TLS 1.3 only, without resumption. Both ends authenticate: by
	 * `secret` if it is set, otherwise by certificates that have one of `peer_names`. */
	TLS_MODE_PEER,
};

enum tls_verify { TLS_VERIFY_REQUIRED, TLS_VERIFY_OPTIONAL, TLS_VERIFY_NONE };

/* Zero, NULL and "" select the default. Nothing is referenced after tls_context_create(). */
struct tls_config {
	enum tls_mode mode;
	/* The connecting end presents CREDENTIAL_CLIENT_CERT if there is one; otherwise
	 * CREDENTIAL_CERT is used. May be NULL with `secret`. */
	const struct credentials *credentials;
	const char *key_passphrase, *client_key_passphrase;
	const char *secret;     /* peers: the pre-shared key is derived from it; used with ECDHE */
	const char *peer_names; /* peers without a secret: as in the setting tls-peer-names */
	enum tls_verify verify; /* of the other end's certificate; peers always require it */
	bool trusts_system_cas; /* clients without a CA; reads files during handshakes */

	const char *protocols;    /* "TLSv1.2 TLSv1.3" or one of them; not for peers */
	const char *ciphers;      /* TLS 1.2, in the format of ciphers(1ssl) */
	const char *ciphersuites; /* TLS 1.3 */
	bool prefers_server_ciphers;

	bool resumes_sessions; /* servers */
	long session_cache_size, session_timeout_s;
};

struct tls_context;

/* Loads OpenSSL's configuration and seeds its random generator. Call it before the sandbox and
 * before any other use of OpenSSL; further calls do nothing. Fatal on failure. */
void tls_init(void);

/* Bytes that OpenSSL has allocated now. */
size_t tls_memory_used(void);

/* Returns NULL with the cause in `error`, which starts with the file name if a file is at fault.
 * Takes a few milliseconds; with a secret about 20. */
struct tls_context *tls_context_create(const struct tls_config *config, char error[TLS_ERROR_MAX]);

/* tls_init(), then a context from the descriptor of a bundle, which stays the caller's. */
struct tls_context *tls_context_from_bundle(int fd, enum tls_mode mode, char error[TLS_ERROR_MAX]);

/* Parses every file of a bundle. Returns the exit code of CREDENTIALS_CHECK_OPTION. */
int tls_check_bundle(int fd, char error[TLS_ERROR_MAX]);

/* Sessions of the context stay usable, so a reload closes no connection. NULL is allowed. */
void tls_context_destroy(struct tls_context *context);

/* The validity period of the context's own certificate as Unix times; false if it has none. */
bool tls_context_validity(const struct tls_context *context, int64_t *ret_not_before_s,
			  int64_t *ret_not_after_s);
/* Its serial number, big-endian with leading zeros; of a longer one, the last `size` bytes. */
void tls_context_serial(const struct tls_context *context, uint8_t *ret, size_t size);

#endif
