/* The supervisor copies the TLS files into a bundle but does not link OpenSSL, so a short-lived
 * `bulkhead-proxy --check-tls` parses each new bundle first (ADR 32). Roles only receive bundles
 * that have passed. A restarted role gets the bundle in use, whatever is on the disk by then.
 */
#include "config-local.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/lines.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/service.h"

#define INHERITED_NAME "certificates"

static int current = -1, staged = -1;
static int current_secret = -1, staged_secret = -1;

/* ---- the cluster secret ---- */

/* It authenticates peers, and reaches the gossip process in a credentials bundle of its own, so
 * that no other role sees it and gossip gets no private key that it does not need. */

enum { SECRET_ADVISED_BYTES = 16 };

static bool cluster_secret_is_used(const struct settings *s)
{
	return cluster_mode(s).is_member && (s->cluster_secret[0] || s->cluster_secret_file[0]);
}

/* Returns NULL or the cause of the failure. Line ends after the secret are dropped. */
static const char *read_secret(int fd, char secret[CREDENTIALS_SECRET_MAX + 1])
{
	struct stat st;
	ssize_t n;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
		return "not a regular file";
	if (st.st_size > CREDENTIALS_SECRET_MAX)
		return "larger than 1024 bytes";
	n = read(fd, secret, CREDENTIALS_SECRET_MAX);
	if (n < 0)
		return strerror(errno);
	const char *cause = lines_check_encoding(secret, (size_t)n);

	if (cause)
		return cause;
	while (n > 0 && (secret[n - 1] == '\n' || secret[n - 1] == '\r'))
		n--;
	secret[n] = '\0';
	if (n == 0)
		return "the file is empty";
	return strlen(secret) == (size_t)n ? NULL : "contains a NUL byte; the secret must be text";
}

static bool load_secret(const struct settings *s, const char *dir, char *secret, char *error)
{
	const char *file = s->cluster_secret_file, *cause;
	char path[2 * PATH_MAX];
	int fd;

	if (file[0] == '\0') {
		_Static_assert(sizeof(s->cluster_secret) == CREDENTIALS_SECRET_MAX + 1, "fits");
		memcpy(secret, s->cluster_secret, sizeof(s->cluster_secret));
		return true;
	}
	if (s->cluster_secret[0] != '\0') {
		snprintf(error, CREDENTIALS_ERROR_MAX,
			 "set cluster-secret or cluster-secret-file, not both");
		return false;
	}
	if (file[0] != '/') {
		snprintf(path, sizeof(path), "%s/%s", dir, file);
		file = path;
	}
	/* O_NONBLOCK: opening a FIFO must not hang the supervisor. */
	fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	cause = fd < 0 ? strerror(errno) : read_secret(fd, secret);
	if (fd >= 0)
		close(fd);
	if (cause)
		snprintf(error, CREDENTIALS_ERROR_MAX, "cluster-secret-file %.400s: %s", file,
			 cause);
	else if (lines_find_invisible(secret)) /* not removed: running peers may have it too */
		log_warn("cluster-secret-file %s %s, which counts as part of the secret; peers "
			 "without it refuse this node",
			 file, lines_find_invisible(secret));
	return !cause;
}

/* Returns a bundle, or -1 with the cause in `error`. A relative path is in `dir`. */
static int cluster_secret_bundle(const struct settings *s, const char *dir,
				 char error[CREDENTIALS_ERROR_MAX])
{
	static const char *const no_files[CREDENTIAL__COUNT];
	struct credentials_options options = { 0 };
	int bundle = -1;

	if (load_secret(s, dir, options.secret, error))
		bundle = credentials_bundle(no_files, &options, error);
	if (bundle >= 0 && strlen(options.secret) < SECRET_ADVISED_BYTES)
		log_warn("the cluster secret is short enough to be guessed from a recorded "
			 "handshake; generate one with: openssl rand -hex 32");
	explicit_bzero(&options, sizeof(options));
	return bundle;
}

/* ---- the TLS files ---- */

static bool is_used_by(enum role role, const struct settings *s)
{
	if (role == ROLE_GOSSIP)
		return cluster_mode(s).is_member && !cluster_secret_is_used(s);
	return role == ROLE_PROXY && s->tls_port != 0;
}

static bool is_used(const struct settings *s)
{
	return is_used_by(ROLE_PROXY, s) || is_used_by(ROLE_GOSSIP, s) || s->tls_cluster ||
	       s->tls_replication;
}

static const char *missing_setting(const struct settings *s)
{
	bool has_ca = s->tls_ca_cert_file[0] || s->tls_ca_cert_dir[0];

	if (is_used_by(ROLE_GOSSIP, s) && (!s->tls_cert_file[0] || !has_ca))
		return "a node with a node-id must authenticate its peers: set cluster-secret, "
		       "cluster-secret-file, or certificates (tls-cert-file, tls-key-file, "
		       "tls-ca-cert-file and tls-peer-names)";
	if (is_used_by(ROLE_GOSSIP, s) && !s->tls_peer_names[strspn(s->tls_peer_names, " \t")])
		return "any certificate of the CA, also an application's, could join the cluster: "
		       "set tls-peer-names to the names in the members' certificates, or set "
		       "cluster-secret-file on all members";
	if (!s->tls_cert_file[0] || !s->tls_key_file[0])
		return "tls-cert-file and tls-key-file are required";
	if (!s->tls_client_cert_file[0] != !s->tls_client_key_file[0])
		return "tls-client-cert-file and tls-client-key-file must be set together";
	if (has_ca)
		return NULL;
	if (s->tls_cluster)
		return "tls-cluster requires tls-ca-cert-file or tls-ca-cert-dir";
	if (s->tls_replication)
		return "tls-replication requires tls-ca-cert-file or tls-ca-cert-dir";
	if (s->tls_auth_clients != TLS_AUTH_CLIENTS_NO)
		return "tls-ca-cert-file or tls-ca-cert-dir is required "
		       "unless tls-auth-clients is no";
	return NULL;
}

#define COPY(to, from) \
	do { \
		_Static_assert(sizeof(to) == sizeof(from), "same limit as the setting"); \
		snprintf(to, sizeof(to), "%s", from); \
	} while (0)

static void fill_options(const struct settings *s, struct credentials_options *options)
{
	*options = (struct credentials_options){
		.asks_for_client_cert = s->tls_auth_clients != TLS_AUTH_CLIENTS_NO,
		.requires_client_cert = s->tls_auth_clients == TLS_AUTH_CLIENTS_YES,
		.prefers_server_ciphers = s->tls_prefer_server_ciphers,
		.resumes_sessions = s->tls_session_caching,
		.session_cache_size = s->tls_session_cache_size,
		.session_timeout_s = s->tls_session_cache_timeout,
	};
	COPY(options->key_passphrase, s->tls_key_file_pass);
	COPY(options->client_key_passphrase, s->tls_client_key_file_pass);
	if (is_used_by(ROLE_GOSSIP, s))
		COPY(options->peer_names, s->tls_peer_names);
	COPY(options->protocols, s->tls_protocols);
	COPY(options->ciphers, s->tls_ciphers);
	COPY(options->ciphersuites, s->tls_ciphersuites);
}

int certificates_read(const struct settings *s, const char *dir, char *error)
{
	const char *paths[CREDENTIAL__COUNT] = {
		[CREDENTIAL_CERT] = s->tls_cert_file,
		[CREDENTIAL_KEY] = s->tls_key_file,
		[CREDENTIAL_CLIENT_CERT] = s->tls_client_cert_file,
		[CREDENTIAL_CLIENT_KEY] = s->tls_client_key_file,
		[CREDENTIAL_CA] = s->tls_ca_cert_file,
		[CREDENTIAL_CA_DIR] = s->tls_ca_cert_dir,
		[CREDENTIAL_DH_PARAMS] = s->tls_dh_params_file,
	};
	char joined[CREDENTIAL__COUNT][2 * PATH_MAX];
	const char *missing = missing_setting(s);
	struct credentials_options options;
	int bundle;

	if (missing) {
		snprintf(error, CREDENTIALS_ERROR_MAX, "%s", missing);
		return -1;
	}
	for (int kind = 0; kind < CREDENTIAL__COUNT; kind++) {
		if (paths[kind][0] == '\0' || paths[kind][0] == '/')
			continue;
		snprintf(joined[kind], sizeof(joined[kind]), "%s/%s", dir, paths[kind]);
		paths[kind] = joined[kind];
	}
	fill_options(s, &options);
	bundle = credentials_bundle(paths, &options, error);
	explicit_bzero(&options, sizeof(options));
	return bundle;
}

static struct launch check_launch(int bundle, int *ret_output, void *owner)
{
	return (struct launch){ .args = { CREDENTIALS_CHECK_OPTION },
				.in = bundle,
				.out = FD_LINK,
				.extra = bundle,
				.ret_link = ret_output,
				.owner = owner };
}

/* Returns the checker's exit code (base/credentials.h); `error` explains any but 0. */
static int finish_check(int output, const struct service *ended, char *error)
{
	const int code = ended->signal == 0 ? ended->exit_code : EX_SOFTWARE;
	const ssize_t n = read(output, error, CREDENTIALS_ERROR_MAX - 1);

	if (n > 0)
		error[n] = '\0';
	else if (code != 0)
		snprintf(error, CREDENTIALS_ERROR_MAX,
			 "cannot check the certificates: the checker failed or timed out");
	close(output);
	return code;
}

static bool has_started(int err, char *error)
{
	if (err != 0)
		snprintf(error, CREDENTIALS_ERROR_MAX, "cannot check the certificates: %s",
			 strerror(-err));
	return err == 0;
}

/* Blocks until the checker has ended. */
static int check(const struct node *node, int bundle, char *error)
{
	int output = -1;
	const struct launch launch = check_launch(bundle, &output, NULL);
	struct service ended;

	if (!has_started(service_run(node, SERVICE_TLS_CHECK, &launch, &ended), error))
		return EX_OSERR;
	return finish_check(output, &ended, error);
}

static void replace(int *bundle, int next)
{
	if (*bundle >= 0)
		close(*bundle);
	*bundle = next;
}

/* Clients wait during an upgrade, so an unchanged bundle is not checked again. It also keeps its
 * ticket key, with which the TLS clients resume their sessions. */
static bool keep_inherited(void)
{
	int inherited = fdstore_take(INHERITED_NAME);
	bool is_unchanged = inherited >= 0 && credentials_are_equal(current, inherited);

	replace(is_unchanged ? &current : &inherited, is_unchanged ? inherited : -1);
	return is_unchanged;
}

void certificates_open(struct node *node, const char *dir)
{
	char error[CREDENTIALS_ERROR_MAX];
	int code;

	node->certificates = -1;
	if (cluster_secret_is_used(&node->settings)) {
		current_secret = cluster_secret_bundle(&node->settings, dir, error);
		if (current_secret < 0)
			fatal(EX_CONFIG, "%s", error);
	}
	if (!is_used(&node->settings))
		return;
	/* An upgrade on the disk must not change the bundle's reader. */
	service_pin(node, SERVICE_TLS_CHECK);
	current = certificates_read(&node->settings, dir, error);
	code = current < 0 ? EX_CONFIG : keep_inherited() ? EX_OK : check(node, current, error);
	/* An expired certificate must not keep the data and the other listeners down. */
	if (code == EX_TEMPFAIL)
		log_warn("TLS: %s; it will be refused", error);
	else if (code != 0)
		fatal(code == EX_CONFIG ? EX_CONFIG : EX_OSERR, "TLS: %s", error);
	node->certificates = current;
	inherit_note(INHERITED_NAME, current);
}

int certificates_peer_bundle(const struct settings *s)
{
	return is_used_by(ROLE_GOSSIP, s) ? current : current_secret;
}

void certificates_send(const struct node *node, enum role role, uint32_t index)
{
	if (is_used_by(role, &node->settings))
		role_send(node, role, index, CONTROL_CREDENTIALS, NULL, 0, current);
	else if (role == ROLE_GOSSIP)
		role_send(node, role, index, CONTROL_CREDENTIALS, NULL, 0, current_secret);
}

/* One call of certificates_stage(): the disk thread reads the files, and then the checker runs. */
struct staging {
	struct disk_job job;
	const struct node *node;
	void (*done)(const char *error); /* NULL: it has timed out */
	struct settings settings;
	int bundle, secret;
	int output; /* of the checker */
	char error[CREDENTIALS_ERROR_MAX];
};

static void end_staging(struct staging *s, bool is_good)
{
	if (is_good) {
		staged = s->bundle;
		staged_secret = s->secret;
	} else {
		replace(&s->bundle, -1);
		replace(&s->secret, -1);
	}
	if (s->done && !is_good)
		log_warn("TLS: %s; the previous certificates stay in use", s->error);
	if (s->done)
		s->done(is_good ? NULL : s->error);
	settings_wipe(&s->settings);
	mem_free(s);
}

static void on_checked(const struct service *ended)
{
	struct staging *s = ended->owner;

	end_staging(s, finish_check(s->output, ended, s->error) == 0);
}

const struct service_calls tls_check_calls = { .on_exit = on_checked };

/* Returns 1 after a failure that s->error explains. */
static int read_staged(struct disk_job *job)
{
	struct staging *s = (struct staging *)job;

	if (s->secret < 0 && cluster_secret_is_used(&s->settings)) {
		s->secret = cluster_secret_bundle(&s->settings, s->node->dir, s->error);
		if (s->secret < 0)
			return 1;
	}
	if (!is_used(&s->settings))
		return 0;
	s->bundle = certificates_read(&s->settings, s->node->dir, s->error);
	return s->bundle < 0;
}

static void on_read(struct disk_job *job, int result)
{
	struct staging *s = (struct staging *)job;
	const struct launch launch = check_launch(s->bundle, &s->output, s);
	const bool is_good = result == 0 && s->done;

	if (result < 0)
		snprintf(s->error, sizeof(s->error), "%s", strerror(-result));
	if (!is_good || s->bundle < 0)
		end_staging(s, is_good);
	else if (!has_started(service_spawn(s->node, SERVICE_TLS_CHECK, &launch), s->error))
		end_staging(s, false);
}

static void on_read_overdue(struct disk_job *job)
{
	struct staging *s = (struct staging *)job;

	disk_cancel(s);
	s->done("cannot read the certificates: the disk does not respond");
	s->done = NULL;
}

void certificates_stage(const struct node *node, const struct settings *next, bool keeps_secret,
			void (*done)(const char *error))
{
	struct staging *s = mem_calloc(1, sizeof(*s));

	BH_ASSERT(staged < 0 && staged_secret < 0);
	s->job = (struct disk_job){ .what = "reading the certificates",
				    .run = read_staged,
				    .done = on_read,
				    .timed_out = on_read_overdue,
				    .timeout_ms = DISK_STALL_MS,
				    .owner = s };
	s->node = node;
	s->done = done;
	s->settings = *next;
	s->bundle = s->secret = -1;
	if (keeps_secret && current_secret >= 0)
		s->secret = fcntl(current_secret, F_DUPFD_CLOEXEC, 0);
	disk_submit(DISK_CONFIG, &s->job);
}

bool certificates_would_change(void)
{
	return staged >= 0 && !credentials_are_equal(current, staged);
}

bool certificates_secret_would_change(void)
{
	return staged_secret >= 0 && !credentials_are_equal(current_secret, staged_secret);
}

void certificates_commit(struct node *node)
{
	struct role_status process;

	if (staged < 0 && staged_secret < 0)
		return;
	replace(&current, staged);
	replace(&current_secret, staged_secret);
	staged = staged_secret = -1;
	node->certificates = current;
	inherit_note(INHERITED_NAME, current);
	roles_each(process, i, node)
	{
		if (process.is_granted)
			certificates_send(node, process.role, process.index);
	}
	if (current >= 0)
		log_info("TLS: certificates reloaded");
}

void certificates_discard(void)
{
	replace(&staged, -1);
	replace(&staged_secret, -1);
}
