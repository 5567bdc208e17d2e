/*
 * A server that runs is asked for the file by SYNC, as redis-cli --rdb does; the data of one that
 * does not is read by bulkhead-export from its directory. A file gets its name when it is complete.
 */
#include "ctl-local.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/ipc/follower.h"

enum { MARK_BYTES = 40, LINE_BYTES = 512, READ_BYTES = 256 << 10 };

#define WHO "bulkheadctl export"
#define KEPT_ADVICE "; choose another name, or replace it with --accept-data-loss"

static const char usage[] =
	"usage: bulkheadctl [--socket PATH | --dir DIR] export [OPTION]... FILE\n"
	"\n"
	"  FILE             an RDB file to write, or - for standard output\n"
	"  --format valkey  write hash field TTLs for Valkey 9 instead of Redis 7.4 (redis);\n"
	"                   without field TTLs, the file is the same and loads in both\n"
	"  --partial        with a replication-factor: export only this node's partitions\n"
	"  --accept-data-loss\n"
	"                   replace FILE even if it is no RDB file, or if it has keys and the\n"
	"                   server has none\n"
	"\n"
	"  Writes a snapshot of a running or stopped server in Redis 7.0's format. A stopped\n"
	"  server must have run with appendonly = yes. Search indexes are also printed as\n"
	"  commands for Redis.\n"
	"  A running server's password is read from $BULKHEAD_PASSWORD or prompted for.\n"
	"  Exit codes: 0 success; 65 corrupt data; 69 server unreachable or request\n"
	"  rejected; 73, 74 the file cannot be written.\n";

static bool is_for_valkey, may_be_partial, accepts_loss;
static struct newfile file;
static volatile sig_atomic_t is_unfinished;

static void remove_unfinished(void)
{
	if (is_unfinished)
		unlink(file.temporary);
}

static void on_interrupt(int sig)
{
	(void)sig;
	remove_unfinished();
	_exit(PROGRAM_INTERRUPTED);
}

static int complain(int code, const char *what, const char *why)
{
	fprintf(stderr, WHO ": %s%s%s\n", what, why[0] ? ": " : "", why);
	return code;
}

static int refuse_partial(void)
{
	return complain(EX_UNAVAILABLE,
			"with a replication-factor, a node has only some partitions",
			"export from every node, each with --partial");
}

static bool is_marked_partial(const struct control_place *place)
{
	const int dir = control_open_directory(place);
	const bool is_marked = dir >= 0 && faccessat(dir, EXPORT_PARTIAL_MARK_NAME, F_OK, 0) == 0;

	if (dir >= 0)
		close(dir);
	return is_marked;
}

/* ---- a server that runs --------------------------------------------------------------------- */

/* Reads up to a LF, which is left out, without reading further. Returns false at the end. */
static bool read_line(int fd, char line[LINE_BYTES])
{
	size_t n = 0;

	while (read(fd, line + n, 1) == 1) {
		if (line[n] == '\n') {
			n -= n > 0 && line[n - 1] == '\r';
			line[n] = '\0';
			return true;
		}
		n += n + 2 < LINE_BYTES;
	}
	return false;
}

/* Everything up to the mark goes to `out`: the last bytes are held back until it is sure that they
 * are not part of it. */
static int copy_file(int from, int out, const char *mark)
{
	static char bytes[MARK_BYTES + READ_BYTES];
	size_t held = 0;
	struct export_head head = { 0 };
	int err;

	for (;;) {
		const ssize_t n = TEMP_FAILURE_RETRY(read(from, bytes + held, READ_BYTES));

		if (n <= 0)
			return complain(EX_UNAVAILABLE, "the server aborted the export",
					"see the server log");
		held += (size_t)n;
		if (held < MARK_BYTES)
			continue;
		export_warn_of_indexes(&head, bytes, held - MARK_BYTES);
		err = io_write_all(out, bytes, held - MARK_BYTES);
		if (err != 0)
			return complain(EX_IOERR, "the file cannot be written", strerror(-err));
		memmove(bytes, bytes + held - MARK_BYTES, MARK_BYTES);
		held = MARK_BYTES;
		if (memcmp(bytes, mark, MARK_BYTES) == 0)
			return 0;
	}
}

/* The setting comes first, because an export must not wait for a stalled disk. But the user may be
 * denied CONFIG. */
static bool is_partial(const struct control_place *place, struct client *c)
{
	char factor[16];

	(void)client_setting(c, "replication-factor", factor, sizeof(factor));
	return factor[0] ? strcmp(factor, "0") != 0 : is_marked_partial(place);
}

static int take_file(struct client *c, int out)
{
	static const char sync[] = "SYNC\r\n", eof[] = "$EOF:";
	static const char *const options[] = { "REPLCONF capa eof", "REPLCONF rdb-only 1",
					       "REPLCONF rdb-format valkey" };
	const size_t option_count = is_for_valkey ? 3 : 2;
	char line[LINE_BYTES] = "";

	for (size_t i = 0; i < option_count; i++) {
		(void)client_call(c, options[i]);
		if (client_error(c))
			return complain(EX_UNAVAILABLE, client_error(c), "");
	}
	if (io_write_all(c->fd, sync, sizeof(sync) - 1) != 0)
		return complain(EX_UNAVAILABLE, "lost the connection to the server", "");
	/* Empty lines say that it is still at work. */
	while (line[0] == '\0') {
		if (!read_line(c->fd, line))
			return complain(EX_UNAVAILABLE, "lost the connection to the server", "");
	}
	if (strncmp(line, eof, sizeof(eof) - 1) != 0 ||
	    strlen(line) != sizeof(eof) - 1 + MARK_BYTES)
		return complain(EX_UNAVAILABLE, line + (line[0] == '-'), "");
	return copy_file(c->fd, out, line + sizeof(eof) - 1);
}

int export_running(const struct control_place *place, int out)
{
	struct client *c;
	int code = login_locally(place, WHO, &c);

	if (code != 0)
		return code;
	code = !may_be_partial && is_partial(place, c) ? refuse_partial() : take_file(c, out);
	client_close(c);
	return code;
}

/* ---- one that does not ---------------------------------------------------------------------- */

static void run_exporter(const char *dir, int out)
{
	char flags[16];
	char *argv[] = { (char *)"bulkhead-export", (char *)"--flags", flags, (char *)dir, NULL };

	snprintf(flags, sizeof(flags), "%u", is_for_valkey ? (unsigned)EXPORT_VALKEY : 0);
	if (dup2(out, STDOUT_FILENO) < 0)
		_exit(EX_OSERR);
	program_exec(argv);
	_exit(complain(EX_OSFILE, "cannot run bulkhead-export", strerror(errno)));
}

static bool is_half_synced(const char *dir)
{
	char path[PATH_MAX + sizeof(FOLLOWER_FILE_NAME)];
	const size_t len = strlen(FOLLOWER_FILE_PARTIAL);
	struct buf text = { 0 };

	snprintf(path, sizeof(path), "%s/" FOLLOWER_FILE_NAME, dir);
	const bool is_partial = io_read_file(path, READ_BYTES, &text) == 0 && text.len >= len &&
				memcmp(text.data, FOLLOWER_FILE_PARTIAL, len) == 0;

	buf_free(&text);
	return is_partial;
}

static int export_stopped(const char *dir, int out)
{
	if (is_half_synced(dir))
		return complain(EX_DATAERR, "a full sync from a master was interrupted",
				"to export the incomplete data, remove " FOLLOWER_FILE_NAME);
	pid_t pid = fork();
	int status;

	if (pid < 0)
		return complain(EX_OSERR, "cannot start bulkhead-export", strerror(errno));
	if (pid == 0)
		run_exporter(dir, out);
	(void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
	if (WIFEXITED(status))
		return WEXITSTATUS(status);
	return complain(EX_SOFTWARE, "bulkhead-export was killed", strsignal(WTERMSIG(status)));
}

/* ---- the file ------------------------------------------------------------------------------- */

/* The directory of a server whose control socket does not answer. */
static const char *find_dir(const struct control_place *place)
{
	static char dir[PATH_MAX];
	char *slash;

	if (!place->socket_path)
		return place->dir;
	snprintf(dir, sizeof(dir), "%s", place->socket_path);
	slash = strrchr(dir, '/');
	if (!slash)
		return ".";
	slash[slash == dir] = '\0';
	return dir;
}

static int write_to(const struct control_place *place, int out)
{
	int fd = control_connect(place);

	if (fd < 0 && !may_be_partial && is_marked_partial(place))
		return refuse_partial();
	if (fd < 0)
		return export_stopped(find_dir(place), out);
	close(fd);
	return export_running(place, out);
}

/* A device or a pipe is written to, not replaced. */
static int write_into(const struct control_place *place, const char *path)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOCTTY);
	int code = fd < 0 ? complain(EX_CANTCREAT, path, strerror(errno)) : write_to(place, fd);

	if (fd >= 0 && close(fd) != 0 && code == 0)
		code = complain(EX_IOERR, path, strerror(errno));
	return code;
}

/* `path` has no symbolic links. */
static bool is_in_wal(const struct control_place *place, const char *path)
{
	char name[PATH_MAX + 8], wal[PATH_MAX];

	snprintf(name, sizeof(name), "%s/wal", find_dir(place));
	return realpath(name, wal) && strncmp(path, wal, strlen(wal)) == 0 &&
	       path[strlen(wal)] == '/';
}

static int write_file(const struct control_place *place, const char *path)
{
	static char target[PATH_MAX]; /* of a link */
	char pid[24];
	struct stat st;
	int code, err;

	if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
		return write_into(place, path);
	if (realpath(path, target))
		path = target;
	if (is_in_wal(place, path))
		return complain(EX_CANTCREAT, path, "it is in the server's WAL directory");
	/* A backup job replaces its last export. That must not cost any other file, nor the last
	 * copy of the data after the server has lost it. */
	const enum export_content old = accepts_loss ? EXPORT_CONTENT_NONE : export_inspect(path);

	if (old == EXPORT_CONTENT_FOREIGN)
		return complain(EX_CANTCREAT, path, "it is not a readable RDB file" KEPT_ADVICE);
	snprintf(pid, sizeof(pid), "%ld", (long)getpid());
	err = newfile_open(&file, path, pid);
	if (err != 0)
		return complain(EX_CANTCREAT, path, strerror(-err));
	is_unfinished = true;
	code = write_to(place, file.fd);
	if (code == 0 && old == EXPORT_CONTENT_DATA &&
	    export_inspect(file.temporary) == EXPORT_CONTENT_NONE)
		code = complain(EX_CANTCREAT, path,
				"it has data, and the server has none" KEPT_ADVICE);
	if (code != 0) {
		newfile_drop(&file);
		return code;
	}
	err = newfile_keep(&file);
	if (err != 0)
		return complain(EX_IOERR, path, strerror(-err));
	return export_print_indexes(path)
		       ? 0
		       : complain(EX_IOERR, path,
				  "it is complete, but its search indexes cannot be printed");
}

/* Returns the file's name, or NULL if the arguments are invalid. */
static const char *parse(int argc, char **argv)
{
	const char *path = NULL, *format = "redis";
	const struct cmdline_option options[] = {
		{ "format", .text = &format },
		{ "partial", .flag = &may_be_partial },
		{ "accept-data-loss", .flag = &accepts_loss },
		{ 0 },
	};

	if (cmdline_parse(argc, argv, options, &path))
		return NULL;
	is_for_valkey = strcmp(format, "valkey") == 0;
	return is_for_valkey || strcmp(format, "redis") == 0 ? path : NULL;
}

static int export_run(const struct control_place *place, int argc, char **argv)
{
	const char *path = parse(argc, argv);

	if (!path) {
		fputs(usage, stderr);
		return EX_USAGE;
	}
	control_audit(place, "export");
	signal(SIGPIPE, SIG_IGN);
	if (strcmp(path, "-") == 0)
		return write_to(place, STDOUT_FILENO);
	signal(SIGINT, on_interrupt);
	signal(SIGTERM, on_interrupt);
	atexit(remove_unfinished); /* a request to the server exits if it fails */
	return write_file(place, path);
}

const struct ctl_command export_command = { "export", usage, export_run };
