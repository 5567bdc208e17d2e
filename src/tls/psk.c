/* Authentication by a shared secret: an external pre-shared key of TLS 1.3 (RFC 8446, 2.2).
 *
 * OpenSSL combines the key with ECDHE unless SSL_OP_ALLOW_NO_DHE_KEX is set, so a leaked secret
 * does not reveal recorded traffic. A recorded ClientHello does allow guessing the secret offline,
 * which PBKDF2 slows down. The constants below are part of the peer protocol.
 */
#include <string.h>

#include "tls-local.h"

enum { KEY_BYTES = 32, PBKDF2_ITERATIONS = 20000 };
static const unsigned char identity[] = "bulkhead-peer-1"; /* also the salt */
static const char suite_name[] = "TLS_AES_128_GCM_SHA256";
static const unsigned char suite_id[] = { 0x13, 0x01 };

/* The key belongs to the SSL_CTX, which lives as long as its last session. */
static int key_index = -1;

static void free_key(void *parent, void *key, CRYPTO_EX_DATA *data, int index, long argl,
		     void *argp)
{
	(void)parent;
	(void)data;
	(void)index;
	(void)argl;
	(void)argp;
	OPENSSL_clear_free(key, KEY_BYTES);
}

static const unsigned char *key_of(const SSL *ssl)
{
	return key_index < 0 ? NULL : SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), key_index);
}

static SSL_SESSION *create_session(SSL *ssl)
{
	SSL_SESSION *session = SSL_SESSION_new();

	if (session && SSL_SESSION_set1_master_key(session, key_of(ssl), KEY_BYTES) &&
	    SSL_SESSION_set_cipher(session, SSL_CIPHER_find(ssl, suite_id)) &&
	    SSL_SESSION_set1_id_context(session, identity, sizeof(identity) - 1) &&
	    SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION))
		return session;
	SSL_SESSION_free(session);
	return NULL;
}

static int offer_key(SSL *ssl, const EVP_MD *digest, const unsigned char **ret_id, size_t *ret_len,
		     SSL_SESSION **ret_session)
{
	(void)digest; /* there is only one suite */
	*ret_id = identity;
	*ret_len = sizeof(identity) - 1;
	*ret_session = create_session(ssl);
	return *ret_session != NULL;
}

static int find_key(SSL *ssl, const unsigned char *id, size_t len, SSL_SESSION **ret_session)
{
	bool is_known = len == sizeof(identity) - 1 && memcmp(id, identity, len) == 0;

	*ret_session = is_known ? create_session(ssl) : NULL;
	return 1;
}

bool tls_psk_enable(SSL_CTX *ssl, const char *secret)
{
	unsigned char *key = OPENSSL_malloc(KEY_BYTES);

	if (key_index < 0)
		key_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_key);
	if (!key || key_index < 0 || !SSL_CTX_set_ex_data(ssl, key_index, key)) {
		OPENSSL_free(key);
		return false;
	}
	SSL_CTX_clear_options(ssl, SSL_OP_ALLOW_NO_DHE_KEX);
	SSL_CTX_set_session_id_context(ssl, identity, sizeof(identity) - 1);
	SSL_CTX_set_psk_use_session_callback(ssl, offer_key);
	SSL_CTX_set_psk_find_session_callback(ssl, find_key);
	/* No CA is trusted, so a server that ignores the key and sends a certificate is refused. */
	SSL_CTX_set_verify(ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
	return SSL_CTX_set_ciphersuites(ssl, suite_name) &&
	       PKCS5_PBKDF2_HMAC(secret, -1, identity, sizeof(identity) - 1, PBKDF2_ITERATIONS,
				 EVP_sha256(), KEY_BYTES, key);
}

bool tls_psk_is_enabled(const SSL *ssl)
{
	return key_of(ssl) != NULL;
}
