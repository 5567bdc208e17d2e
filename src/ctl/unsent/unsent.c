/* `bulkheadctl unsent`: lists, replays and discards what is in DIR/unsent (ipc/unsent.h).
 *
 * The server only adds to the directory, and its health follows what is there. So `list` and
 * `discard` need no server.
 *
 * Invariant: a replay removes a transaction from its file only after the primary has run it.
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sysexits.h>

#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/log/names.h"
#include "unsent/unsent-local.h"

static const char usage[] =
	"usage: bulkheadctl unsent list [NAME]\n"
	"       bulkheadctl unsent replay [--overwrite] [NAME]\n"
	"       bulkheadctl unsent discard NAME | --all\n"
	"\n"
	"After a failover, the former primary saves the writes that its successor lacks in the\n"
	"directory " UNSENT_DIR "/. Run these commands on that node.\n"
	"\n"
	"  list         show the time and the keys of each transaction\n"
	"  replay       run each transaction on the primary if none of its keys exists there,\n"
	"               and remove it from its file; exit with status 1 if some remain\n"
	"  --overwrite  run it even if its keys exist, unless it replaces a whole collection\n"
	"  discard      delete the writes for good\n"
	"\n"
	"NAME is a name that `list` shows; default: all. For list and replay it may also be the\n"
	"path of a file, with a slash in it.\n";

enum { RELEASE_0_4_NAME_DIGITS = 13 };
#define REST_NAME ".replaying"

struct job {
	const struct control_place *place;
	const char *name; /* NULL: all */
	bool overwrites, is_for_all;
	const char *dir_name;
	int dir;
	struct dirent **entries;
	int count;
	uint64_t replayed, kept;
	bool has_stopped;
	int code;
};

static volatile sig_atomic_t is_interrupted;

static void fail(struct job *j, const char *what, const char *name, int error)
{
	fprintf(stderr, WHO ": cannot %s %s/%s: %s\n", what, j->dir_name, name, strerror(error));
	j->code = EX_IOERR;
}

/* ---- the directory ---- */

/* The files of release 0.4.0 are older, and the check that it may have written follows them. */
static int compare_ages(const struct dirent **a, const struct dirent **b)
{
	const size_t digits[] = { strspn((*a)->d_name, "0123456789"),
				  strspn((*b)->d_name, "0123456789") };
	const bool is_old[] = { digits[0] == 0 || digits[0] >= RELEASE_0_4_NAME_DIGITS,
				digits[1] == 0 || digits[1] >= RELEASE_0_4_NAME_DIGITS };
	char stem[2][NAME_MAX + 1];

	if (is_old[0] != is_old[1])
		return is_old[1] - is_old[0];
	snprintf(stem[0], sizeof(stem[0]), "%.*s", (int)strcspn((*a)->d_name, "."), (*a)->d_name);
	snprintf(stem[1], sizeof(stem[1]), "%.*s", (int)strcspn((*b)->d_name, "."), (*b)->d_name);
	const int order = strverscmp(stem[0], stem[1]);

	return order != 0 ? order : strcmp((*b)->d_name, (*a)->d_name);
}

static void open_directory(struct job *j, char *path)
{
	char *slash = path != NULL ? strrchr(path, '/') : NULL;

	if (slash != NULL) {
		*slash = '\0';
		j->dir_name = path;
		j->name = slash + 1;
		j->dir = open(slash == path ? "/" : path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	} else {
		const int data_dir = control_open_directory(j->place);

		if (data_dir < 0) {
			fprintf(stderr, WHO ": cannot open the data directory: %m\n");
			exit(EX_NOINPUT);
		}
		j->dir_name = UNSENT_DIR;
		j->dir = openat(data_dir, UNSENT_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (j->dir < 0 && errno == ENOENT) {
			if (faccessat(data_dir, SERVER_LOCK_NAME, F_OK, 0) == 0)
				return;
			fputs(WHO ": no server has used this directory; give --dir\n", stderr);
			exit(EX_NOINPUT);
		}
	}
	j->count = j->dir >= 0 ? scandirat(j->dir, ".", &j->entries, NULL, compare_ages) : -1;
	if (j->count < 0) {
		fprintf(stderr, WHO ": cannot read the directory %s: %m\n", j->dir_name);
		exit(EX_NOINPUT);
	}
}

/* Returns UNSENT_OTHER for an entry that the command is not about. */
static enum unsent_kind kind_of(const struct job *j, const char *name)
{
	const size_t stem = strcspn(name, ".");

	if (j->name != NULL && strcmp(name, j->name) != 0 &&
	    (strlen(j->name) != stem || memcmp(name, j->name, stem) != 0))
		return UNSENT_OTHER;
	return unsent_kind_of(j->dir, name);
}

/* Returns how many entries it has visited. */
static unsigned visit(struct job *j, void (*fn)(struct job *j, const char *name, enum unsent_kind))
{
	unsigned visited = 0;

	for (int i = 0; i < j->count; i++) {
		const char *name = j->entries[i]->d_name;
		const enum unsent_kind kind = kind_of(j, name);

		if (kind == UNSENT_OTHER)
			continue;
		visited++;
		if (fn != NULL)
			fn(j, name, kind);
	}
	return visited;
}

static void print_links(const struct job *j, const char *name, enum unsent_kind kind)
{
	if (kind == UNSENT_UNEXPORTED)
		printf("%s: the server has not listed these writes yet; see bulkheadctl health\n",
		       name);
	else
		printf("%s: this node's earlier data, which may have more unsent writes than a "
		       "file shows; read it with bulkheadctl export --dir DIR/%s/%s FILE, then "
		       "discard it\n",
		       name, j->dir_name, name);
}

static bool open_file(struct job *j, const char *name, struct unsent_file *f)
{
	const int err = unsent_file_open(f, j->dir, name);

	if (err != 0)
		fail(j, "read", name, -err);
	else
		printf("%s:\n", name);
	return err == 0;
}

static void close_file(struct job *j, const char *name, struct unsent_file *f)
{
	if (f->is_malformed) {
		fprintf(stderr, WHO ": %s/%s has no whole transaction at offset %zu\n", j->dir_name,
			name, f->at);
		j->code = EX_DATAERR;
	}
	unsent_file_close(f);
}

/* ---- list ---- */

static void list_entry(struct job *j, const char *name, enum unsent_kind kind)
{
	struct unsent_file f;

	if (kind != UNSENT_FILE) {
		print_links(j, name, kind);
	} else if (open_file(j, name, &f)) {
		for (struct unsent_transaction t; unsent_file_next(&f, &t);)
			unsent_transaction_print(&t, NULL);
		close_file(j, name, &f);
	}
}

/* ---- replay ---- */

static void keep(FILE *rest, uint64_t db, struct slice bytes)
{
	char number[sizeof("18446744073709551615")];
	const int digits = snprintf(number, sizeof(number), "%" PRIu64, db);

	fprintf(rest, "*2\r\n$6\r\nSELECT\r\n$%d\r\n%s\r\n", digits, number);
	fwrite(bytes.ptr, 1, bytes.len, rest);
}

/* Its space is reserved, so that a full disk cannot leave replayed transactions in the file. */
static FILE *create_rest(struct job *j, const char *name)
{
	struct stat st = { 0 };
	const int fd = openat(j->dir, REST_NAME,
			      O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
	const int err = fd < 0 || fstatat(j->dir, name, &st, 0) != 0
				? errno
				: posix_fallocate(fd, 0, st.st_size + 1);
	FILE *rest = err == 0 ? fdopen(fd, "w") : NULL;

	if (rest != NULL) {
		(void)!fchown(fd, st.st_uid, st.st_gid);
		return rest;
	}
	fail(j, "write", REST_NAME, err != 0 ? err : errno);
	if (fd >= 0)
		close(fd);
	(void)unlinkat(j->dir, REST_NAME, 0);
	return NULL;
}

static void replace_by_rest(struct job *j, const char *name, FILE *rest)
{
	const off_t bytes = ftello(rest);
	const bool is_replaced = bytes == 0
					 ? unlinkat(j->dir, name, 0) == 0
					 : fflush(rest) == 0 && !ferror(rest) &&
						   ftruncate(fileno(rest), bytes) == 0 &&
						   fsync(fileno(rest)) == 0 &&
						   renameat(j->dir, REST_NAME, j->dir, name) == 0;

	if (!is_replaced || fsync(j->dir) != 0)
		fail(j, "remove the replayed transactions from", name, errno);
	fclose(rest);
	(void)unlinkat(j->dir, REST_NAME, 0);
}

static void replay_file(struct job *j, struct unsent_file *f, FILE *rest)
{
	for (struct unsent_transaction t; unsent_file_next(f, &t);) {
		const enum unsent_outcome outcome =
			j->has_stopped || is_interrupted ? UNSENT_STOPPED : unsent_replay(&t);

		j->has_stopped = outcome == UNSENT_STOPPED;
		j->replayed += outcome == UNSENT_REPLAYED;
		j->kept += outcome != UNSENT_REPLAYED;
		if (outcome != UNSENT_REPLAYED)
			keep(rest, t.db, t.bytes);
	}
	if (f->is_malformed)
		keep(rest, f->db, (struct slice){ f->mapped.ptr + f->at, f->mapped.len - f->at });
}

static void replay_entry(struct job *j, const char *name, enum unsent_kind kind)
{
	struct unsent_file f;

	if (kind != UNSENT_FILE) {
		print_links(j, name, kind);
		j->code = j->code != 0 ? j->code : 1;
		return;
	}
	if (!open_file(j, name, &f)) {
		j->has_stopped = true;
		return;
	}
	FILE *rest = create_rest(j, name);

	if (rest != NULL) {
		replay_file(j, &f, rest);
		replace_by_rest(j, name, rest);
	}
	j->has_stopped |= rest == NULL || f.is_malformed;
	close_file(j, name, &f);
}

static void on_interrupt(int signo)
{
	(void)signo;
	is_interrupted = true;
}

static void replay_all(struct job *j)
{
	control_audit(j->place, j->overwrites ? "unsent replay --overwrite" : "unsent replay");
	unsent_replay_begin(j->place, j->overwrites);
	signal(SIGINT, on_interrupt);
	signal(SIGTERM, on_interrupt);
	signal(SIGHUP, on_interrupt);
	signal(SIGPIPE, SIG_IGN);
	(void)visit(j, replay_entry);
	unsent_replay_end();
	printf("transactions replayed: %" PRIu64 ", remaining: %" PRIu64 "\n", j->replayed,
	       j->kept);
	if (j->kept > 0 && !j->overwrites && !j->has_stopped)
		puts("to delete those, use " WHO " discard; to run them too, add --overwrite, with "
		     "which a SET, RESTORE or DEL above undoes all later writes to its key");
	if (j->kept > 0 && j->code == 0)
		j->code = 1;
}

/* ---- discard ---- */

/* Of a symbolic link, only the link goes. */
static int remove_tree(int dir, const char *name)
{
	return unlinkat(dir, name, 0) == 0 ? 0 : log_remove_tree(dir, name);
}

/* Half a directory must not look like links. The server removes what a crash leaves here. */
static int remove_links(int dir, const char *name)
{
	char old[NAME_MAX + sizeof(".old")];

	snprintf(old, sizeof(old), "%s.old", name);
	(void)remove_tree(dir, old);
	return renameat(dir, name, dir, old) == 0 ? remove_tree(dir, old) : -errno;
}

static void discard_entry(struct job *j, const char *name, enum unsent_kind kind)
{
	const int err = strchr(name, '.') == NULL        ? remove_links(j->dir, name)
			: unlinkat(j->dir, name, 0) == 0 ? 0
							 : -errno;

	(void)kind;
	if (err != 0)
		fail(j, "remove", name, -err);
	else
		printf("discarded %s\n", name);
}

static void discard_all(struct job *j)
{
	control_audit(j->place, "unsent discard");
	(void)visit(j, discard_entry);
	(void)fsync(j->dir);
}

/* ---- the command ---- */

static void list_all(struct job *j)
{
	(void)visit(j, list_entry);
}

typedef void subcommand_fn(struct job *j);

static subcommand_fn *parse(struct job *j, int argc, char **argv)
{
	const struct cmdline_option options[] = {
		{ "overwrite", .flag = &j->overwrites },
		{ "all", .flag = &j->is_for_all },
		{ 0 },
	};

	if (argc < 2)
		die_usage("no subcommand");
	subcommand_fn *fn = strcmp(argv[1], "list") == 0      ? list_all
			    : strcmp(argv[1], "replay") == 0  ? replay_all
			    : strcmp(argv[1], "discard") == 0 ? discard_all
							      : NULL;

	if (fn == NULL)
		die_usage("unknown subcommand: %s", argv[1]);
	parse_or_die(argc - 1, argv + 1, options, &j->name);
	if (j->overwrites && fn != replay_all)
		die_usage("--overwrite is only for replay");
	if (j->is_for_all ? j->name != NULL : j->name == NULL && fn == discard_all)
		die_usage("give either a name or --all");
	if (fn == discard_all && j->name != NULL && strchr(j->name, '/') != NULL)
		die_usage("not a name that list shows: %s", j->name);
	return fn;
}

static int unsent_run(const struct control_place *place, int argc, char **argv)
{
	static char path[PATH_MAX];
	static struct job j;

	j = (struct job){ .place = place };
	subcommand_fn *fn = parse(&j, argc, argv);

	snprintf(path, sizeof(path), "%s", j.name != NULL ? j.name : "");
	open_directory(&j, path);
	if (visit(&j, NULL) == 0) {
		if (j.name == NULL)
			return puts("no unsent writes") == EOF;
		fprintf(stderr, WHO ": %s has no unsent writes named %s\n", j.dir_name, j.name);
		return EX_NOINPUT;
	}
	if (fn != list_all && flock(j.dir, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
		fputs(WHO ": another replay or discard is running\n", stderr);
		return EX_TEMPFAIL;
	}
	fn(&j);
	return j.code;
}

const struct ctl_command unsent_command = { "unsent", usage, unsent_run };
