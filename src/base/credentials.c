/* A bundle is a header followed, for each file, by its terminated path and its content. Only this
 * file writes bundles, and they are sealed, so the reader trusts the offsets.
 */
#include "bulkhead/base/credentials.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"

struct header {
	struct credentials_options options;
	uint8_t ticket_key[CREDENTIALS_TICKET_KEY_BYTES];
	struct {
		size_t name_offset; /* 0: not configured */
		size_t len;
	} file[CREDENTIAL__COUNT];
};

/* The append functions add to *len, and return NULL or the cause of the failure. */
static const char *append_content(int bundle, int fd, size_t *len)
{
	char chunk[4096];
	const char *cause = NULL;
	ssize_t n;

	while (!cause && (n = TEMP_FAILURE_RETRY(read(fd, chunk, sizeof(chunk)))) != 0) {
		int err = n < 0 ? -errno : io_write_all(bundle, chunk, (size_t)n);

		*len += n > 0 ? (size_t)n : 0;
		if (err != 0)
			cause = strerror(-err);
		else if (*len > CREDENTIAL_BYTES_MAX)
			cause = "larger than 8 MiB";
	}
	explicit_bzero(chunk, sizeof(chunk));
	return cause;
}

static const char *append_file(int bundle, int directory, const char *path, size_t *len)
{
	/* O_NONBLOCK: opening a FIFO must not hang the supervisor. */
	/* NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): dirfd() cannot fail */
	int fd = openat(directory, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	const char *cause = "not a regular file";
	struct stat st;

	if (fd < 0)
		return strerror(errno);
	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
		cause = append_content(bundle, fd, len);
	close(fd);
	if (cause)
		return cause;
	/* The next file of a directory must start on a line of its own. */
	++*len;
	return write(bundle, "\n", 1) == 1 ? NULL : strerror(errno);
}

static bool is_certificate_name(const char *name)
{
	return fnmatch("*.pem", name, FNM_PERIOD) == 0 || fnmatch("*.crt", name, FNM_PERIOD) == 0 ||
	       fnmatch("????????.[0-9]", name, FNM_PERIOD) == 0;
}

static bool append_directory(int bundle, const char *path, size_t *len, char *error)
{
	DIR *directory = opendir(path);
	const char *cause = NULL;
	const struct dirent *entry;

	if (!directory) {
		snprintf(error, CREDENTIALS_ERROR_MAX, "%s: %s", path, strerror(errno));
		return false;
	}
	while (!cause && (entry = readdir(directory)) != NULL) {
		if (is_certificate_name(entry->d_name))
			cause = append_file(bundle, dirfd(directory), entry->d_name, len);
		if (cause)
			snprintf(error, CREDENTIALS_ERROR_MAX, "%s/%s: %s", path, entry->d_name,
				 cause);
	}
	closedir(directory);
	return !cause;
}

static bool append_credential(int bundle, int kind, const char *path, size_t *len, char *error)
{
	int err = io_write_all(bundle, path, strlen(path) + 1);
	const char *cause;

	if (err == 0 && kind == CREDENTIAL_CA_DIR)
		return append_directory(bundle, path, len, error);
	cause = err != 0 ? strerror(-err) : append_file(bundle, AT_FDCWD, path, len);
	if (cause)
		snprintf(error, CREDENTIALS_ERROR_MAX, "%s: %s", path, cause);
	return !cause;
}

static bool seal(int bundle, struct header *header, const struct credentials_options *options)
{
	const int seals = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE;
	bool is_sealed;

	header->options = *options;
	is_sealed = getentropy(header->ticket_key, sizeof(header->ticket_key)) == 0 &&
		    pwrite(bundle, header, sizeof(*header), 0) == (ssize_t)sizeof(*header) &&
		    fcntl(bundle, F_ADD_SEALS, seals) == 0;
	explicit_bzero(header, sizeof(*header));
	return is_sealed;
}

int credentials_bundle(const char *const paths[CREDENTIAL__COUNT],
		       const struct credentials_options *options, char error[CREDENTIALS_ERROR_MAX])
{
	struct header header = { 0 };
	size_t offset = sizeof(header);
	int bundle = memfd_create("bulkhead-credentials", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	/* Mode 0: it cannot be opened again through /proc. */
	bool is_open =
		bundle >= 0 && fchmod(bundle, 0) == 0 && lseek(bundle, (off_t)offset, SEEK_SET) > 0;

	for (int kind = 0; is_open && kind < CREDENTIAL__COUNT; kind++) {
		if (!paths[kind] || !paths[kind][0])
			continue;
		if (!append_credential(bundle, kind, paths[kind], &header.file[kind].len, error)) {
			close(bundle);
			return -1;
		}
		header.file[kind].name_offset = offset;
		offset += strlen(paths[kind]) + 1 + header.file[kind].len;
	}
	if (is_open && seal(bundle, &header, options))
		return bundle;
	snprintf(error, CREDENTIALS_ERROR_MAX, "cannot store the certificates in memory: %s",
		 strerror(errno));
	if (bundle >= 0)
		close(bundle);
	return -1;
}

static bool are_ranges_equal(int a, int b, off_t from, off_t to)
{
	char chunk[2][4096];
	bool is_equal = true;

	for (ssize_t n; is_equal && from < to; from += n) {
		n = to - from < (off_t)sizeof(chunk[0]) ? to - from : (ssize_t)sizeof(chunk[0]);
		is_equal = pread(a, chunk[0], (size_t)n, from) == n &&
			   pread(b, chunk[1], (size_t)n, from) == n &&
			   memcmp(chunk[0], chunk[1], (size_t)n) == 0;
	}
	explicit_bzero(chunk, sizeof(chunk));
	return is_equal;
}

bool credentials_are_equal(int bundle, int other)
{
	const off_t key = offsetof(struct header, ticket_key);
	struct stat a, b;

	return fstat(bundle, &a) == 0 && fstat(other, &b) == 0 && a.st_size == b.st_size &&
	       are_ranges_equal(bundle, other, 0, key) &&
	       are_ranges_equal(bundle, other, key + CREDENTIALS_TICKET_KEY_BYTES, a.st_size);
}

void credentials_open(struct credentials *credentials, int fd)
{
	const struct header *header;
	struct stat st;
	void *base = fstat(fd, &st) == 0
			     ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0)
			     : MAP_FAILED;

	if (base == MAP_FAILED || madvise(base, (size_t)st.st_size, MADV_DONTDUMP) != 0)
		fatal(EX_OSERR, "cannot map the certificates: %s", strerror(errno));
	header = base;
	*credentials = (struct credentials){ .ticket_key = header->ticket_key,
					     .options = &header->options,
					     .base = base,
					     .bytes = (size_t)st.st_size };
	for (int kind = 0; kind < CREDENTIAL__COUNT; kind++) {
		const char *name = (const char *)base + header->file[kind].name_offset;

		if (header->file[kind].name_offset != 0)
			credentials->file[kind] =
				(struct credential){ .name = name,
						     .pem = name + strlen(name) + 1,
						     .len = header->file[kind].len };
	}
}

void credentials_close(struct credentials *credentials)
{
	if (credentials->base)
		munmap(credentials->base, credentials->bytes);
	*credentials = (struct credentials){ 0 };
}
