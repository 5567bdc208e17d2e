/* Both ends of TLS sessions on a socket pair, with certificates generated in memory. */
#include <errno.h>
#include <openssl/pem.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "bulkhead/sandbox/sandbox.h"
#include "bulkhead/tls/session.h"

#include "test_base.h"

struct pair {
	int fd[2];
	struct tls_session *server, *client;
};

static struct credential as_file(const char *name, BIO *bio)
{
	char *pem;
	long len = BIO_get_mem_data(bio, &pem);

	return (struct credential){ .name = name, .pem = pem, .len = (size_t)len };
}

/* A self-signed certificate that is its own CA. */
static struct credentials identity(const char *name)
{
	BIO *cert_pem = BIO_new(BIO_s_mem()), *key_pem = BIO_new(BIO_s_mem());
	char curve[] = "P-256";
	EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", curve);
	X509 *cert = X509_new();
	struct credentials made = { 0 };

	X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_ASC,
				   (const unsigned char *)name, -1, -1, 0);
	X509_set_issuer_name(cert, X509_get_subject_name(cert));
	X509_gmtime_adj(X509_getm_notBefore(cert), -3600);
	X509_gmtime_adj(X509_getm_notAfter(cert), 3600);
	X509_set_pubkey(cert, key);
	ck_assert(X509_sign(cert, key, EVP_sha256()) && PEM_write_bio_X509(cert_pem, cert));
	ck_assert(PEM_write_bio_PrivateKey(key_pem, key, NULL, NULL, 0, NULL, NULL));
	made.file[CREDENTIAL_CERT] = as_file("node.crt", cert_pem);
	made.file[CREDENTIAL_CA] = as_file("ca.crt", cert_pem);
	made.file[CREDENTIAL_KEY] = as_file("node.key", key_pem);
	return made;
}

static struct tls_config with_secret(const char *secret)
{
	return (struct tls_config){ .mode = TLS_MODE_PEER, .secret = secret };
}

static struct tls_config with_certificates(const struct credentials *credentials)
{
	return (struct tls_config){ .mode = TLS_MODE_PEER,
				    .credentials = credentials,
				    .peer_names = "a b" };
}

static void pair_open(struct pair *pair)
{
	*pair = (struct pair){ 0 };
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair->fd), 0);
}

/* The contexts are destroyed first, as by a reload in the middle of a handshake. */
static bool pair_connect(struct pair *pair, struct tls_config server, struct tls_config client,
			 const char *host)
{
	char error[TLS_ERROR_MAX], byte;
	struct tls_context *accepting = tls_context_create(&server, error);
	struct tls_context *connecting = tls_context_create(&client, error);
	enum tls_status at_client = TLS_FAILED, at_server = TLS_FAILED;

	if (!accepting || !connecting)
		ck_abort_msg("%s", error);
	pair->server = tls_session_accept(accepting, pair->fd[0]);
	pair->client = tls_session_connect(connecting, pair->fd[1], host);
	tls_context_destroy(accepting);
	tls_context_destroy(connecting);
	for (int flight = 0; flight < 4; flight++) {
		at_client = tls_handshake(pair->client);
		at_server = tls_handshake(pair->server);
	}
	return at_client == TLS_DONE && tls_read(pair->client, &byte, 1) < 0 && errno == EAGAIN &&
	       at_server == TLS_DONE;
}

static void pair_close(struct pair *pair)
{
	tls_session_destroy(pair->server);
	tls_session_destroy(pair->client);
	close(pair->fd[0]);
	close(pair->fd[1]);
}

static void expect_refusal(struct tls_config server, struct tls_config client, const char *host,
			   const char *at_server, const char *at_client)
{
	struct pair pair;

	pair_open(&pair);
	ck_assert(!pair_connect(&pair, server, client, host));
	ck_assert_msg(strstr(tls_error(pair.server), at_server), "server: %s, not %s",
		      tls_error(pair.server), at_server);
	ck_assert_msg(strstr(tls_error(pair.client), at_client), "client: %s, not %s",
		      tls_error(pair.client), at_client);
	pair_close(&pair);
}

START_TEST(both_ends_name_the_cause_of_a_refusal)
{
	struct credentials a = identity("a"), b = identity("b"), anonymous = { 0 };
	struct tls_config client = { .mode = TLS_MODE_CLIENT, .credentials = &anonymous };
	struct tls_config peer = with_certificates(&a);

	expect_refusal(with_secret("x"), with_secret("y"), NULL, "wrong secret", "wrong secret");
	expect_refusal(with_secret("x"), peer, NULL, "with a secret", "refused the handshake");
	expect_refusal(peer, with_secret("x"), NULL, "refused our certificate", "with a secret");
	expect_refusal(peer, with_certificates(&b), NULL, "unknown CA", "unknown CA");
	b.file[CREDENTIAL_CA] = anonymous.file[CREDENTIAL_CA] = a.file[CREDENTIAL_CA];
	expect_refusal(peer, with_certificates(&b), NULL, "refused: unknown CA", "our certificate");
	struct tls_config strict = peer;
	strict.peer_names = "b";
	expect_refusal(strict, peer, NULL, "none of tls-peer-names", "refused our certificate");
	expect_refusal(peer, strict, NULL, "refused our certificate", "none of tls-peer-names");
	expect_refusal(peer, client, "b", "refused our certificate", "hostname mismatch");
	expect_refusal(peer, client, "a", "sent no certificate", "requires a client certificate");
	client.protocols = "TLSv1.2";
	expect_refusal(peer, client, "a", "no TLS version", "no TLS version");
}
END_TEST

START_TEST(a_bad_file_is_named)
{
	struct credentials a = identity("a");
	struct tls_config config = with_certificates(&a);
	char error[TLS_ERROR_MAX];

	a.file[CREDENTIAL_CA].len = 0;
	ck_assert_ptr_null(tls_context_create(&config, error));
	ck_assert_str_eq(error, "ca.crt: no PEM certificate found");
	a.file[CREDENTIAL_KEY] = identity("b").file[CREDENTIAL_KEY];
	ck_assert_ptr_null(tls_context_create(&config, error));
	ck_assert_str_eq(error, "node.key: private key does not match the certificate node.crt");
	a.file[CREDENTIAL_CERT].len /= 2;
	ck_assert_ptr_null(tls_context_create(&config, error));
	ck_assert_ptr_eq(strstr(error, "node.crt: invalid certificate"), error);
	config = with_secret("");
	ck_assert_ptr_null(tls_context_create(&config, error));
}
END_TEST

START_TEST(a_stream_survives_short_writes_and_reads)
{
	static const size_t sizes[] = { 1, 70000, 2, 16384, 333, 16385, 1 };
	static uint8_t sent[2 << 20], received[sizeof(sent)];
	size_t written = 0, got = 0, blocked = 0;
	struct pair pair;

	for (size_t i = 0; i < sizeof(sent); i++)
		sent[i] = (uint8_t)(i % 251);
	pair_open(&pair);
	ck_assert(pair_connect(&pair, with_secret("x"), with_secret("x"), NULL));
	for (size_t step = 0; got < sizeof(sent); step++) {
		size_t len = sizes[step % 7], left = sizeof(sent) - written;
		ssize_t n = tls_write(pair.client, sent + written, len < left ? len : left);

		ck_assert(n >= 0 || errno == EAGAIN);
		blocked += n < 0;
		if (n > 0) {
			written += (size_t)n;
			continue;
		}
		left = sizeof(sent) - got;
		n = tls_read(pair.server, received + got, len < left ? len : left);
		ck_assert_int_gt(n, 0);
		got += (size_t)n;
	}
	ck_assert_uint_gt(blocked, 0);
	ck_assert_int_eq(memcmp(sent, received, sizeof(sent)), 0);
	pair_close(&pair);
}
END_TEST

START_TEST(buffered_input_and_a_buffered_end_are_reported)
{
	struct pair pair;
	char text[8];

	pair_open(&pair);
	ck_assert(pair_connect(&pair, with_secret("x"), with_secret("x"), NULL));
	ck_assert(!tls_has_input(pair.server));
	ck_assert_int_eq(tls_write(pair.client, "abc", 3), 3);
	tls_session_destroy(pair.client);
	pair.client = NULL;
	ck_assert(!tls_has_ended(pair.server));
	ck_assert_int_eq(tls_read(pair.server, text, 1), 1);
	ck_assert(tls_has_input(pair.server));
	ck_assert_int_eq(tls_read(pair.server, text, sizeof(text)), 2);
	ck_assert(tls_has_input(pair.server));
	ck_assert_int_eq(tls_read(pair.server, text, sizeof(text)), 0);
	ck_assert(tls_has_input(pair.server) && tls_has_ended(pair.server));
	pair_close(&pair);
}
END_TEST

START_TEST(changing_an_encrypted_byte_fails_the_session)
{
	struct pair pair;

	pair_open(&pair);
	ck_assert(pair_connect(&pair, with_secret("x"), with_secret("x"), NULL));
	while (tls_write(pair.server, "$", 1) == 1)
		;
	ck_assert(tls_write(pair.server, "$", 1) < 0 && errno == EAGAIN);
	ck_assert(tls_write(pair.server, "-", 1) < 0 && errno == EINVAL);
	pair_close(&pair);
}
END_TEST

START_TEST(sessions_and_contexts_leak_nothing)
{
	size_t used[3];

	for (int i = 0; i < 3; i++) {
		struct pair pair;

		pair_open(&pair);
		ck_assert(pair_connect(&pair, with_secret("x"), with_secret("x"), NULL));
		pair_close(&pair);
		used[i] = tls_memory_used();
	}
	ck_assert_uint_gt(used[1], 0);
	ck_assert_uint_eq(used[2], used[1]);
}
END_TEST

static void *free_block(void *block)
{
	OPENSSL_free(block);
	return NULL;
}

START_TEST(a_block_freed_by_another_thread_returns_to_its_heap)
{
	enum { BYTES = 30000, TRIES = 100 };
	const size_t used = tls_memory_used();
	void *block = OPENSSL_malloc(BYTES);
	const uintptr_t address = (uintptr_t)block;
	void *taken[TRIES];
	pthread_t thread;
	int n = 0;

	ck_assert_int_eq(pthread_create(&thread, NULL, free_block, block), 0);
	ck_assert_int_eq(pthread_join(thread, NULL), 0);
	ck_assert_uint_eq(tls_memory_used(), used);
	do {
		ck_assert_int_lt(n, TRIES);
		taken[n] = OPENSSL_malloc(BYTES);
	} while ((uintptr_t)taken[n++] != address);
	while (n > 0)
		OPENSSL_free(taken[--n]);
}
END_TEST

START_TEST(handshakes_work_in_the_sandbox)
{
	struct credentials a = identity("a");
	struct pair first, second;
	char name[8];
	int status;
	pid_t child;

	pair_open(&first);
	pair_open(&second);
	child = fork();
	if (child == 0) {
		sandbox_enter(ROLE_PROXY, true);
		_exit(!pair_connect(&first, with_secret("x"), with_secret("x"), NULL) ||
		      !pair_connect(&second, with_certificates(&a), with_certificates(&a), "a") ||
		      !tls_peer_name(second.server, name, sizeof(name)) || strcmp(name, "a") != 0);
	}
	ck_assert_int_eq(waitpid(child, &status, 0), child);
	ck_assert_int_eq(status, 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(both_ends_name_the_cause_of_a_refusal),
		TEST(a_bad_file_is_named),
		TEST(a_stream_survives_short_writes_and_reads),
		TEST(buffered_input_and_a_buffered_end_are_reported),
		TEST(changing_an_encrypted_byte_fails_the_session),
		TEST(sessions_and_contexts_leak_nothing),
		TEST(a_block_freed_by_another_thread_returns_to_its_heap),
		TEST(handshakes_work_in_the_sandbox),
	};

	tls_init();
	return RUN_TESTS("tls", tests);
}
