/* Turns a struct tls_config into an OpenSSL context. */

#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <strings.h>
#include <sysexits.h>
#include <time.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

#include "tls-local.h"

void tls_init(void)
{
	const uint64_t options = OPENSSL_INIT_LOAD_CONFIG | OPENSSL_INIT_LOAD_SSL_STRINGS |
				 OPENSSL_INIT_LOAD_CRYPTO_STRINGS | OPENSSL_INIT_NO_ATEXIT;
	static bool is_done;
	unsigned char byte;

	if (is_done)
		return;
	is_done = true;
	tls_heap_install();
	tzset(); /* checking a certificate's dates would read the time zone file */
	if (!OPENSSL_init_ssl(options, NULL) || RAND_bytes(&byte, 1) != 1 ||
	    RAND_priv_bytes(&byte, 1) != 1)
		fatal(EX_CONFIG, "cannot initialize OpenSSL: %s", tls_library_error());
}

static bool is_set(const char *text)
{
	return text && text[0];
}

static bool set_protocols(SSL_CTX *ssl, const char *list, char *error)
{
	bool has_1_2 = false, has_1_3 = false;

	for (const char *at = list ? list : ""; *at; at += strspn(at, " ")) {
		size_t len = strcspn(at, " ");

		if (len == 7 && strncasecmp(at, "TLSv1.2", len) == 0)
			has_1_2 = true;
		else if (len == 7 && strncasecmp(at, "TLSv1.3", len) == 0)
			has_1_3 = true;
		else if (len > 0)
			return tls_refuse(error,
					  "unsupported protocol '%.*s': use TLSv1.2 or TLSv1.3",
					  (int)len, at);
		at += len;
	}
	SSL_CTX_set_min_proto_version(ssl, has_1_3 && !has_1_2 ? TLS1_3_VERSION : TLS1_2_VERSION);
	SSL_CTX_set_max_proto_version(ssl, has_1_2 && !has_1_3 ? TLS1_2_VERSION : TLS1_3_VERSION);
	return true;
}

static bool set_ciphers(SSL_CTX *ssl, const struct tls_config *config, char *error)
{
	if (is_set(config->ciphers) && !SSL_CTX_set_cipher_list(ssl, config->ciphers))
		return tls_refuse(error, "no usable TLS 1.2 cipher in '%s'", config->ciphers);
	if (is_set(config->ciphersuites) && !SSL_CTX_set_ciphersuites(ssl, config->ciphersuites))
		return tls_refuse(error, "no usable TLS 1.3 cipher suite in '%s'",
				  config->ciphersuites);
	if (config->prefers_server_ciphers)
		SSL_CTX_set_options(ssl, SSL_OP_CIPHER_SERVER_PREFERENCE);
	return true;
}

static void set_resumption(SSL_CTX *ssl, const struct tls_config *config)
{
	static const unsigned char id[] = "bulkhead";
	uint8_t key[CREDENTIALS_TICKET_KEY_BYTES];

	SSL_CTX_set_session_id_context(ssl, id, sizeof(id) - 1);
	if (config->mode != TLS_MODE_SERVER || !config->resumes_sessions) {
		SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
		SSL_CTX_set_options(ssl, SSL_OP_NO_TICKET);
		SSL_CTX_set_num_tickets(ssl, 0);
		return;
	}
	SSL_CTX_set_num_tickets(ssl, 1);
	if (config->session_cache_size > 0)
		SSL_CTX_sess_set_cache_size(ssl, config->session_cache_size);
	if (config->session_timeout_s > 0)
		SSL_CTX_set_timeout(ssl, config->session_timeout_s);
	if (config->credentials->ticket_key) {
		memcpy(key, config->credentials->ticket_key, sizeof(key));
		SSL_CTX_set_tlsext_ticket_keys(ssl, key, sizeof(key));
		explicit_bzero(key, sizeof(key));
	}
}

static bool set_identity(SSL_CTX *ssl, const struct tls_config *config, bool connects, char *error)
{
	const struct credential *file = config->credentials->file;

	if (connects) {
		if (file[CREDENTIAL_CLIENT_CERT].name || file[CREDENTIAL_CLIENT_KEY].name)
			return tls_load_identity(ssl, &file[CREDENTIAL_CLIENT_CERT],
						 &file[CREDENTIAL_CLIENT_KEY],
						 config->client_key_passphrase, error);
		if (!file[CREDENTIAL_CERT].name && !file[CREDENTIAL_KEY].name)
			return true;
	}
	return tls_load_identity(ssl, &file[CREDENTIAL_CERT], &file[CREDENTIAL_KEY],
				 config->key_passphrase, error);
}

static bool set_trust(SSL_CTX *ssl, const struct tls_config *config, char *error)
{
	static const int modes[] = {
		[TLS_VERIFY_REQUIRED] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
		[TLS_VERIFY_OPTIONAL] = SSL_VERIFY_PEER,
		[TLS_VERIFY_NONE] = SSL_VERIFY_NONE,
	};
	const struct credential *file = config->credentials->file;
	enum tls_verify verify =
		config->mode == TLS_MODE_PEER ? TLS_VERIFY_REQUIRED : config->verify;

	SSL_CTX_set_verify(ssl, modes[verify], NULL);
	if (file[CREDENTIAL_CA].name || file[CREDENTIAL_CA_DIR].name)
		return tls_load_cas(ssl, &file[CREDENTIAL_CA], error) &&
		       tls_load_cas(ssl, &file[CREDENTIAL_CA_DIR], error);
	if (verify == TLS_VERIFY_NONE)
		return true;
	if (config->mode == TLS_MODE_CLIENT && config->trusts_system_cas &&
	    SSL_CTX_set_default_verify_paths(ssl))
		return true;
	return tls_refuse(error, "a CA certificate is required to verify the remote end");
}

/* A CA usually signs the certificates of applications too, so only a name proves that the remote
 * end is a member. A wildcard in a certificate stands for no name but itself. */
static bool set_peer_names(SSL_CTX *ssl, const char *list, char *error)
{
	X509_VERIFY_PARAM *param = SSL_CTX_get0_param(ssl);
	bool has_name = false;

	X509_VERIFY_PARAM_set_hostflags(param, TLS_PEER_NAME_FLAGS);
	for (const char *at = list ? list : ""; *(at += strspn(at, " \t")) != '\0';) {
		const size_t len = strcspn(at, " \t");

		if (!X509_VERIFY_PARAM_add1_host(param, at, len))
			return tls_refuse(error, "invalid peer name '%.*s'", (int)len, at);
		has_name = true;
		at += len;
	}
	return has_name || tls_refuse(error, "peers without a secret need tls-peer-names");
}

/* Takes missing intermediates from the trusted CAs once; OpenSSL would do it in every handshake. */
static void complete_chain(SSL_CTX *ssl)
{
	const long flags = SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR;
	STACK_OF(X509) *chain = NULL;

	SSL_CTX_get0_chain_certs(ssl, &chain);
	if (SSL_CTX_get0_certificate(ssl) && !chain && SSL_CTX_build_cert_chain(ssl, flags) > 0)
		SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
}

static bool configure(SSL_CTX *ssl, const struct tls_config *config, bool connects, char *error)
{
	bool is_peer = config->mode == TLS_MODE_PEER;

	SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
	/* Idle connections hold no record buffers, and a record costs one read, not two. */
	SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_read_ahead(ssl, 1);
	set_resumption(ssl, config);
	if (!set_protocols(ssl, is_peer ? "TLSv1.3" : config->protocols, error))
		return false;
	if (is_peer && is_set(config->secret))
		return tls_psk_enable(ssl, config->secret) ||
		       tls_refuse(error, "cannot derive a key from the secret: %s",
				  tls_library_error());
	if (!config->credentials)
		return tls_refuse(error, "a secret or certificates are required");
	if (!set_ciphers(ssl, config, error) || !set_identity(ssl, config, connects, error) ||
	    !set_trust(ssl, config, error))
		return false;
	if (is_peer && !set_peer_names(ssl, config->peer_names, error))
		return false;
	complete_chain(ssl);
	return tls_load_dh_params(ssl, &config->credentials->file[CREDENTIAL_DH_PARAMS], error);
}

/* `connects` selects the client certificate, if there is one. */
static SSL_CTX *create(const struct tls_config *config, bool connects, char *error)
{
	SSL_CTX *ssl = SSL_CTX_new(TLS_method());
	bool is_valid = ssl ? configure(ssl, config, connects, error)
			    : tls_refuse(error, "cannot set up TLS: %s", tls_library_error());

	ERR_clear_error();
	tls_wipe_stack();
	if (is_valid)
		return ssl;
	SSL_CTX_free(ssl);
	return NULL;
}

static bool has_two_identities(const struct tls_config *config)
{
	return config->mode == TLS_MODE_PEER && !is_set(config->secret) && config->credentials &&
	       config->credentials->file[CREDENTIAL_CLIENT_CERT].name;
}

struct tls_context *tls_context_create(const struct tls_config *config, char error[TLS_ERROR_MAX])
{
	struct tls_context *context = mem_calloc(1, sizeof(*context));

	context->ssl = create(config, config->mode == TLS_MODE_CLIENT, error);
	if (context->ssl && !has_two_identities(config))
		return context;
	context->connecting = context->ssl ? create(config, true, error) : NULL;
	if (context->connecting)
		return context;
	tls_context_destroy(context);
	return NULL;
}

void tls_context_destroy(struct tls_context *context)
{
	if (!context)
		return;
	SSL_CTX_free(context->ssl);
	SSL_CTX_free(context->connecting);
	mem_free(context);
}

static int64_t unix_time(const ASN1_TIME *when)
{
	struct tm parts;

	return ASN1_TIME_to_tm(when, &parts) ? timegm(&parts) : 0;
}

void tls_context_serial(const struct tls_context *context, uint8_t *ret, size_t size)
{
	const X509 *cert = SSL_CTX_get0_certificate(context->ssl);
	const ASN1_INTEGER *serial = cert ? X509_get0_serialNumber(cert) : NULL;
	const size_t len = serial ? (size_t)ASN1_STRING_length(serial) : 0;

	memset(ret, 0, size);
	for (size_t i = 1; i <= len && i <= size; i++)
		ret[size - i] = ASN1_STRING_get0_data(serial)[len - i];
}

bool tls_context_validity(const struct tls_context *context, int64_t *ret_not_before_s,
			  int64_t *ret_not_after_s)
{
	const X509 *cert = SSL_CTX_get0_certificate(context->ssl);

	if (!cert)
		return false;
	*ret_not_before_s = unix_time(X509_get0_notBefore(cert));
	*ret_not_after_s = unix_time(X509_get0_notAfter(cert));
	return true;
}
