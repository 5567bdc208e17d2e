/* Shared by the files of src/tls. */
#ifndef BULKHEAD_TLS_TLS_LOCAL_H
#define BULKHEAD_TLS_TLS_LOCAL_H

#include <openssl/ssl.h>

#include "bulkhead/tls/context.h"

#define TLS_PEER_NAME_FLAGS (X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT | X509_CHECK_FLAG_NO_WILDCARDS)

struct tls_context {
	SSL_CTX *ssl;
	SSL_CTX *connecting; /* of a peer with a client certificate; otherwise NULL */
};

/* heap.c: moves OpenSSL's allocations to memory that is excluded from core dumps. */
void tls_heap_install(void);

/* heap.c: clears the stack below the caller, where OpenSSL has just worked with a private key. */
void tls_wipe_stack(void);

/* pem.c: these return false with "FILE: cause" in `error`, which has TLS_ERROR_MAX bytes. */
bool tls_load_identity(SSL_CTX *ssl, const struct credential *cert, const struct credential *key,
		       const char *passphrase, char *error);
bool tls_load_cas(SSL_CTX *ssl, const struct credential *cas, char *error);
bool tls_load_dh_params(SSL_CTX *ssl, const struct credential *params, char *error);

/* psk.c */
bool tls_psk_enable(SSL_CTX *ssl, const char *secret);
bool tls_psk_is_enabled(const SSL *ssl);

/* error.c: writes the message to `error` (TLS_ERROR_MAX bytes) and returns false. */
bool tls_refuse(char *error, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* error.c: OpenSSL's text for the oldest error in its queue. */
const char *tls_library_error(void);

/* error.c: the cause of a session's SSL_ERROR_SSL, for an operator. */
void tls_describe_failure(const SSL *ssl, char *text, size_t size);

#endif
