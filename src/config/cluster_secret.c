#include "config-local.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/lines.h"
#include "bulkhead/base/log.h"

enum { SECRET_ADVISED_BYTES = 16 };

bool cluster_secret_is_used(const struct settings *s)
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

static bool load(const struct settings *s, const char *dir, char *secret, char *error)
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

int cluster_secret_bundle(const struct settings *s, const char *dir,
			  char error[CREDENTIALS_ERROR_MAX])
{
	static const char *const no_files[CREDENTIAL__COUNT];
	struct credentials_options options = { 0 };
	int bundle = -1;

	if (load(s, dir, options.secret, error))
		bundle = credentials_bundle(no_files, &options, error);
	if (bundle >= 0 && strlen(options.secret) < SECRET_ADVISED_BYTES)
		log_warn("the cluster secret is short enough to be guessed from a recorded "
			 "handshake; generate one with: openssl rand -hex 32");
	explicit_bzero(&options, sizeof(options));
	return bundle;
}
