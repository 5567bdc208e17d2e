/* Contexts from the bundles that the supervisor makes (base/credentials.h). */
#include <openssl/x509v3.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>

#include "tls-local.h"

/* The configuration that a mapped bundle describes. Clients and peers verify the other end. */
static struct tls_config tls_config_from_bundle(const struct credentials *credentials,
						enum tls_mode mode)
{
	const struct credentials_options *options = credentials->options;
	struct tls_config config = {
		.mode = mode,
		.credentials = credentials,
		.key_passphrase = options->key_passphrase,
		.client_key_passphrase = options->client_key_passphrase,
		.secret = options->secret,
		.peer_names = options->peer_names,
		.protocols = options->protocols,
		.ciphers = options->ciphers,
		.ciphersuites = options->ciphersuites,
		.prefers_server_ciphers = options->prefers_server_ciphers,
		.resumes_sessions = options->resumes_sessions,
		.session_cache_size = options->session_cache_size,
		.session_timeout_s = options->session_timeout_s,
	};

	if (mode == TLS_MODE_SERVER && !options->requires_client_cert)
		config.verify =
			options->asks_for_client_cert ? TLS_VERIFY_OPTIONAL : TLS_VERIFY_NONE;
	return config;
}

struct tls_context *tls_context_from_bundle(int fd, enum tls_mode mode, char error[TLS_ERROR_MAX])
{
	struct credentials credentials;
	struct tls_context *context;
	struct tls_config config;

	tls_init();
	credentials_open(&credentials, fd);
	config = tls_config_from_bundle(&credentials, mode);
	context = tls_context_create(&config, error);
	credentials_close(&credentials);
	return context;
}

/* Returns true if peers that admit `names` would accept the certificate, or if there are none. */
static bool has_peer_name(const struct tls_context *context, const char *names)
{
	X509 *cert = SSL_CTX_get0_certificate(context->ssl);
	bool has_names = false;

	for (size_t len; *(names += strspn(names, " \t")) != '\0'; names += len) {
		len = strcspn(names, " \t");
		if (X509_check_host(cert, names, len, TLS_PEER_NAME_FLAGS, NULL) == 1)
			return true;
		has_names = true;
	}
	return !has_names;
}

static int check_mode(const struct credentials *credentials, enum tls_mode mode,
		      enum credential_kind cert, char *error)
{
	struct tls_config config = tls_config_from_bundle(credentials, mode);
	int64_t now_s = time(NULL), not_before_s = 0, not_after_s = 0;
	struct tls_context *context;

	config.verify = TLS_VERIFY_NONE; /* the supervisor knows whether a CA is required */
	context = tls_context_create(&config, error);
	if (!context)
		return EX_CONFIG;
	(void)tls_context_validity(context, &not_before_s, &not_after_s);
	const char *fault = now_s < not_before_s  ? "is not valid yet"
			    : now_s > not_after_s ? "has expired"
			    : has_peer_name(context, config.peer_names)
				    ? NULL
				    : "has none of tls-peer-names";

	tls_context_destroy(context);
	if (!fault)
		return EX_OK;
	(void)tls_refuse(error, "%s: the certificate %s", credentials->file[cert].name, fault);
	return EX_TEMPFAIL;
}

int tls_check_bundle(int fd, char error[TLS_ERROR_MAX])
{
	struct credentials credentials;
	int server, client = EX_OK;

	tls_init();
	credentials_open(&credentials, fd);
	server = check_mode(&credentials, TLS_MODE_SERVER, CREDENTIAL_CERT, error);
	if (server != EX_CONFIG && credentials.file[CREDENTIAL_CLIENT_CERT].name)
		client = check_mode(&credentials, TLS_MODE_CLIENT, CREDENTIAL_CLIENT_CERT, error);
	credentials_close(&credentials);
	return client != EX_OK ? client : server;
}
