/* Certificates and private keys as opaque bytes, for processes that cannot open files.
 *
 * The supervisor copies the files into a sealed memfd, the bundle, without parsing them. A role
 * maps the bundle, builds its TLS contexts (tls/context.h) and unmaps it. The mapping is excluded
 * from core dumps, and no copy is left on the heap or stack of either process.
 */
#ifndef BULKHEAD_BASE_CREDENTIALS_H
#define BULKHEAD_BASE_CREDENTIALS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	CREDENTIAL_BYTES_MAX = 8 << 20, /* of one file, or of all files in a CA directory */
	CREDENTIALS_TICKET_KEY_BYTES = 80,
	CREDENTIALS_ERROR_MAX = 512,
	CREDENTIALS_SECRET_MAX = 1024,
};

enum credential_kind {
	CREDENTIAL_CERT,
	CREDENTIAL_KEY,
	CREDENTIAL_CLIENT_CERT,
	CREDENTIAL_CLIENT_KEY,
	CREDENTIAL_CA,
	CREDENTIAL_CA_DIR, /* the files named *.pem, *.crt or HASH.N, concatenated */
	CREDENTIAL_DH_PARAMS,
	CREDENTIAL__COUNT
};

struct credential {
	const char *name; /* the path, for error messages; NULL: not configured */
	const char *pem;
	size_t len;
};

/* The tls-* settings that go with the files; see struct tls_config. */
struct credentials_options {
	char key_passphrase[513], client_key_passphrase[513];
	char secret[CREDENTIALS_SECRET_MAX + 1]; /* only in the bundle of the gossip process */
	char peer_names[2001];
	char protocols[64], ciphers[1024], ciphersuites[256];
	bool asks_for_client_cert, requires_client_cert;
	bool prefers_server_ciphers, resumes_sessions;
	int session_cache_size, session_timeout_s;
};

/* With this option bulkhead-proxy validates the bundle on its standard input. It exits with 0,
 * EX_CONFIG if the bundle is unusable, or EX_TEMPFAIL if a certificate is outside its validity
 * period, and prints the cause. */
#define CREDENTIALS_CHECK_OPTION "--check-tls"

/* A mapped bundle. All zero is a valid empty one. */
struct credentials {
	struct credential file[CREDENTIAL__COUNT];
	const uint8_t *ticket_key; /* random; lets one proxy resume the sessions of another */
	const struct credentials_options *options;
	void *base;
	size_t bytes;
};

/* Reads the files into a new bundle; a NULL or empty path is skipped. Returns a close-on-exec
 * descriptor, or -1 with the file name and the cause in `error`. May block on the disk. */
int credentials_bundle(const char *const paths[CREDENTIAL__COUNT],
		       const struct credentials_options *options,
		       char error[CREDENTIALS_ERROR_MAX]);

/* True if two bundles differ at most in their ticket keys. `other` may be of any version. */
bool credentials_are_equal(int bundle, int other);

/* Maps a bundle; `fd` may be closed afterwards. Fatal if the kernel refuses. Works in a sandbox. */
void credentials_open(struct credentials *credentials, int fd);

/* Unmaps the bundle and leaves `credentials` empty. */
void credentials_close(struct credentials *credentials);

#endif
