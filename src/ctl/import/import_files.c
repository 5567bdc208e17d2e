/* Files of a Redis: RDB; commands; an RDB file with commands behind it; and the folder that Redis
 * keeps since 7.0, in which a manifest names a first part, in either form, and the commands since
 * then. */
#include "import/import-local.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"

#define MANIFEST_END ".manifest"

enum {
	MANIFEST_BYTES_MAX = 16 << 20,
	WAIT_MS = 200,
	PING_MS = 500,
	MARK_BYTES = 40,
	SOURCES_MAX = 1024, /* files in a manifest */
};

struct source {
	struct import *im;
	char *name;
	int fd;
	off_t start; /* -1: it cannot be read twice */
	uint64_t pinged_ms;
};

/* All files are opened before any is read: a running Redis may replace or remove them. */
struct sources {
	size_t count;
	struct source at[SOURCES_MAX];
};

/* Keeps the server from closing the connection as idle, during validation or while no key is
 * selected. */
static void keep_alive(struct source *s)
{
	if (!(s->im->is_checking || s->im->selects) || clock_mono_ms() - s->pinged_ms < PING_MS)
		return;
	s->pinged_ms = clock_mono_ms();
	(void)client_call(s->im->server, "PING");
}

static size_t fill(void *arg, void *dst, size_t n)
{
	struct source *s = arg;
	struct pollfd p = { .fd = s->fd, .events = POLLIN };
	ssize_t got;
	int ready;

	/* A pipe may have nothing for long; Ctrl-C, and what was read so far, shall not wait for
	 * it. */
	do {
		import_progress(s->im);
		keep_alive(s);
		import_cluster_tick(s->im);
		if (import_interrupts > 0 || s->im->server->failure[0])
			return 0;
		ready = poll(&p, 1, WAIT_MS);
		if (ready <= 0) {
			import_strings_flush(s->im);
			client_flush(s->im->server);
		}
	} while (ready <= 0);
	got = read(s->fd, dst, n);
	if (got < 0)
		(void)import_fail(s->im, EX_IOERR, "%s", strerror(errno));
	if (got <= 0)
		return 0;
	s->im->bytes += (size_t)got;
	return (size_t)got;
}

static void lose_end(struct import *im, const char *name, uint64_t position, const char *why)
{
	char what[256];

	if (im->is_checking)
		return;
	snprintf(what, sizeof(what), "the end of %s, from byte %" PRIu64 " on", name, position);
	if (im->is_startup) /* Redis starts from such a file too */
		fprintf(stderr, "ignored: %s: %s\n", what, why);
	else
		losses_add(&im->losses, what, why);
}

/* Commands up to the end of the file. What a crash of Redis cut off at the end of the last file is
 * a loss and no more. */
static bool import_commands(struct import *im, struct input *in, const char *name, bool is_last)
{
	uint64_t whole = input_offset(in); /* behind the last transaction or single command */

	if (!import_begin_commands(im))
		return false;
	for (;;) {
		enum import_command c = import_next_command(im, in, input_offset(in));

		if (im->server->failure[0] || import_interrupts > 0 || c == IMPORT_COMMAND_BAD)
			return false;
		if (c == IMPORT_COMMAND_RUN && !im->is_in_transaction)
			whole = input_offset(in);
		if (c == IMPORT_COMMAND_RUN)
			continue;
		if (im->failure[0] || (c == IMPORT_COMMAND_END && !im->is_in_transaction))
			return !im->failure[0];
		if (!is_last)
			return import_fail(im, EX_DATAERR,
					   "it ends in the middle of a command, but is not the "
					   "last file");
		lose_end(im, name, whole, "it is truncated, probably by a crash");
		return true;
	}
}

static bool ends_with(const char *name, const char *suffix)
{
	const size_t n = strlen(name), end = strlen(suffix);

	return n > end && strcmp(name + n - end, suffix) == 0;
}

/* redis-cli --rdb cannot truncate a pipe, so it leaves the transfer's end marker in it. */
static bool is_end_marker(struct input *in)
{
	const uint8_t *mark;
	uint8_t next;
	bool is_marker;

	input_release(in);
	mark = input_take(in, MARK_BYTES);
	is_marker = mark != NULL;
	for (unsigned i = 0; is_marker && i < MARK_BYTES; i++)
		is_marker = isxdigit(mark[i]);
	is_marker = is_marker && !input_peek(in, &next);
	input_rewind(in);
	return is_marker;
}

static bool import_plain(struct import *im, struct input *in, const char *name, bool is_last)
{
	bool has_commands = false;
	uint8_t first;

	if (!input_peek(in, &first)) {
		if (im->failure[0] || im->server->failure[0] || import_interrupts > 0)
			return false;
		if (im->is_startup && ends_with(name, ".aof")) /* of a Redis without data */
			return true;
		/* Behind a base file the last one may have no commands yet. */
		return !is_last || im->bytes > 0 || import_fail(im, EX_DATAERR, "it is empty");
	}
	if (first == '*' || first == '#' || first == '\n')
		return import_commands(im, in, name, is_last);
	if (first != 'R' && first != 'V')
		return import_fail(im, EX_DATAERR,
				   "it is neither an RDB file nor an append-only file");
	if (!import_rdb(im, in, &has_commands))
		return false;
	if (!input_peek(in, &first) || is_end_marker(in))
		return !im->failure[0];
	if (has_commands)
		return import_commands(im, in, name, is_last);
	lose_end(im, name, input_offset(in), "it is trailing data after the RDB file");
	return true;
}

static bool import_input(struct import *im, struct input *in, const char *name, bool is_last)
{
	const char *format = import_packed_format(in);
	struct input *plain;
	bool is_good;

	if (!format)
		return import_plain(im, in, name, is_last);
	if (strcmp(format, "gzip") != 0)
		return import_fail(im, EX_DATAERR, "it is compressed with %s; decompress it first",
				   format);
	plain = import_gzip_open(im, in);
	is_good = import_plain(im, plain, name, is_last);
	import_gzip_close(plain);
	return is_good;
}

static bool import_source(struct source *s, bool is_last)
{
	struct import *im = s->im;
	struct import_spool spool;
	struct input in;
	bool is_good = false;

	im->input_name = s->name;
	input_init(&in, fill, s);
	if (s->start >= 0 && lseek(s->fd, s->start, SEEK_SET) < 0) {
		(void)import_fail(im, EX_IOERR, "%s", strerror(errno));
	} else if (s->start >= 0 || !im->is_checking) {
		is_good = import_input(im, &in, s->name, is_last);
	} else if (import_spool_begin(&spool, im, &in)) {
		is_good = import_input(im, &in, s->name, is_last);
		close(s->fd);
		s->fd = import_spool_end(&spool);
	}
	input_fini(&in);
	im->input_name = NULL;
	return is_good && !im->failure[0];
}

static bool import_sources(struct sources *all)
{
	for (size_t i = 0; i < all->count; i++) {
		if (!import_source(&all->at[i], i + 1 == all->count))
			return false;
	}
	return true;
}

/* Refuses text that only looks like an append-only file cut off in its first command. */
static bool require_content(struct import *im)
{
	return im->has_content || im->bytes == 0 ||
	       import_fail(im, EX_DATAERR, "the input has no RDB data and no complete command");
}

/* Reads all input without changing the server's data. */
static bool check_sources(struct import *im, struct sources *all)
{
	bool is_good;

	im->is_checking = true;
	im->doing = "validating";
	is_good = import_sources(all) && import_interrupts == 0;
	im->doing = "importing";
	im->is_checking = im->is_in_transaction = false;
	is_good = is_good && require_content(im);
	im->bytes = im->stream_db = 0;
	return is_good;
}

static bool open_source(struct import *im, struct sources *all, int dir_fd, const char *path)
{
	const bool is_stdin = dir_fd == AT_FDCWD && strcmp(path, "-") == 0;
	const char *name = is_stdin ? "standard input" : path;
	struct source s = { .im = im, .start = -1 };
	struct stat st;

	if (all->count == SOURCES_MAX)
		return import_fail(im, EX_DATAERR, "the manifest lists more than %d files",
				   SOURCES_MAX);
	s.fd = is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
			: openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
	if (s.fd < 0)
		return import_fail(im, EX_NOINPUT, "%s: %s", name, strerror(errno));
	if (fstat(s.fd, &st) == 0 && S_ISREG(st.st_mode)) {
		s.start = lseek(s.fd, 0, SEEK_CUR);
		im->bytes_expected += (uint64_t)st.st_size;
	}
	s.name = mem_strdup(name);
	all->at[all->count++] = s;
	return true;
}

/* ---- the folder ---- */

struct part {
	char name[256];
	char type; /* b: the first part; i: what came since; h: older than the first part */
};

/* "file appendonly.aof.1.base.rdb seq 1 type b"; the name stands in quotes if it has blanks. */
static bool read_part(const char *line, struct part *p)
{
	const bool is_quoted = strncmp(line, "file \"", 6) == 0;
	const int n =
		is_quoted ? sscanf(line, "file \"%255[^\"]\" seq %*u type %c", p->name, &p->type)
			  : sscanf(line, "file %255s seq %*u type %c", p->name, &p->type);

	return n == 2 && strchr("bih", p->type) && !strchr(p->name, '/');
}

static bool open_parts(struct import *im, struct sources *all, int dir_fd, char *text)
{
	char *rest = NULL;
	struct part part;

	for (char *line = strtok_r(text, "\r\n", &rest); line;
	     line = strtok_r(NULL, "\r\n", &rest)) {
		if (line[0] == '#')
			continue;
		if (!read_part(line, &part))
			return import_fail(im, EX_DATAERR, "invalid line in the manifest: %s",
					   line);
		if (part.type != 'h' && !open_source(im, all, dir_fd, part.name))
			return false;
	}
	return all->count > 0 || import_fail(im, EX_DATAERR, "the manifest lists no files");
}

static bool open_manifest(struct import *im, struct sources *all, int dir_fd, const char *name)
{
	char path[300];
	struct buf text;
	bool is_good;
	int err;

	buf_init(&text);
	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", dir_fd, name);
	err = io_read_file(path, MANIFEST_BYTES_MAX, &text);
	buf_append(&text, "", 1);
	is_good = err == 0 ? open_parts(im, all, dir_fd, text.data) && import_begin_commands(im)
			   : import_fail(im, EX_NOINPUT, "%s: %s", name, strerror(-err));
	buf_free(&text);
	return is_good;
}

static bool is_manifest(const char *name)
{
	return ends_with(name, MANIFEST_END);
}

/* The name of the only manifest in the folder. */
static bool find_manifest(struct import *im, const char *path, char name[256])
{
	DIR *dir = opendir(path);
	const struct dirent *entry;
	unsigned found = 0;

	if (!dir)
		return import_fail(im, EX_NOINPUT, "%s: %s", path, strerror(errno));
	while ((entry = readdir(dir))) {
		if (!is_manifest(entry->d_name))
			continue;
		snprintf(name, 256, "%s", entry->d_name);
		found++;
	}
	closedir(dir);
	return found == 1 ||
	       import_fail(im, EX_NOINPUT,
			   "%s has %s: specify Redis' appenddirname directory, or a single file",
			   path, found == 0 ? "no manifest" : "several manifests");
}

static bool open_path(struct import *im, struct sources *all, const char *path)
{
	char folder[4096], name[256] = "";
	const char *slash = strrchr(path, '/');
	struct stat st = { 0 };
	bool is_good;
	int dir_fd;

	(void)stat(path, &st);
	if (!S_ISDIR(st.st_mode) && !is_manifest(path))
		return open_source(im, all, AT_FDCWD, path);
	snprintf(folder, sizeof(folder), "%s", path);
	if (S_ISDIR(st.st_mode)) {
		if (!find_manifest(im, path, name))
			return false;
	} else {
		snprintf(name, sizeof(name), "%s", slash ? slash + 1 : path);
		snprintf(folder, sizeof(folder), "%.*s/", slash ? (int)(slash - path) : 1,
			 slash ? path : ".");
	}
	dir_fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (dir_fd < 0)
		return import_fail(im, EX_NOINPUT, "%s: %s", folder, strerror(errno));
	is_good = open_manifest(im, all, dir_fd, name);
	close(dir_fd);
	return is_good;
}

static void on_backup_wait(void *arg)
{
	struct import *im = arg;

	(void)client_call(im->server, "PING");
	import_cluster_tick(im);
}

bool import_path(struct import *im, const char *path)
{
	struct sources *all = mem_calloc(1, sizeof(*all));
	bool is_good = open_path(im, all, path);

	if (is_good && (im->flushes || im->replaces))
		is_good = check_sources(im, all);
	if (is_good && im->flushes)
		is_good = import_begin_commands(im) &&
			  import_backup_create(im, on_backup_wait, im) && import_flush(im);
	is_good = is_good && import_sources(all) && (!im->is_startup || require_content(im));
	if (is_good)
		import_backup_settle(im);
	for (size_t i = 0; i < all->count; i++) {
		close(all->at[i].fd);
		mem_free(all->at[i].name);
	}
	mem_free(all);
	return is_good;
}
