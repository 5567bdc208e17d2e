/* The commands that restore an archive into a temporary directory, only to read its data. */
#include "ctl-local.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/log/names.h"

enum { OPTION_BYTES = 16 };

/* The options of `bulkheadctl restore` that choose the data. NULL: not given. */
struct trial {
	const char *from, *to_time, *history, *endpoint, *region, *credentials, *jobs, *retries;
};

/* Their rows in a table of base/cmdline.h. */
#define TRIAL_OPTION(name, member) { name, .text = &(member) }
#define TRIAL_OPTIONS(t) \
	TRIAL_OPTION("from", (t).from), TRIAL_OPTION("to-time", (t).to_time), \
		TRIAL_OPTION("history", (t).history), TRIAL_OPTION("endpoint", (t).endpoint), \
		TRIAL_OPTION("region", (t).region), TRIAL_OPTION("credentials", (t).credentials), \
		TRIAL_OPTION("jobs", (t).jobs), TRIAL_OPTION("retries", (t).retries)

static int restore_into(struct trial t, char *dir)
{
	const struct cmdline_option options[] = { TRIAL_OPTIONS(t) };
	enum { COUNT = sizeof(options) / sizeof(options[0]), FIXED = 4 };
	char *argv[FIXED + 2 * COUNT + 1] = { (char *)"bulkhead-archiver", (char *)"trial",
					      (char *)"--dir", dir };
	char names[COUNT][OPTION_BYTES], **next = argv + FIXED;

	for (size_t i = 0; i < COUNT; i++) {
		if (!*options[i].text)
			continue;
		snprintf(names[i], OPTION_BYTES, "--%s", options[i].name);
		*next++ = names[i];
		*next++ = (char *)*options[i].text;
	}
	return program_run(argv);
}

/* Restores into a new directory in $TMPDIR or /var/tmp, calls use() if that succeeds, and removes
 * the directory, also after an interrupt. Prints errors. Returns an exit code, as use() does. */
static int trial_run(struct trial t, int (*use)(char *dir))
{
	const char *parent = getenv("TMPDIR");
	char dir[PATH_MAX];
	int code;

	program_catch_interrupts(true);
	if (!parent || !parent[0])
		parent = "/var/tmp";
	snprintf(dir, sizeof(dir), "%s/bulkhead-restore.XXXXXX", parent);
	if (!mkdtemp(dir)) {
		fprintf(stderr, "bulkheadctl: cannot create a directory in %s: %m\n", parent);
		return EX_CANTCREAT;
	}
	code = restore_into(t, dir);
	if (code == 0)
		code = use(dir);
	const int err = log_remove_tree(AT_FDCWD, dir);

	if (err != 0)
		fprintf(stderr, "bulkheadctl: cannot remove %s: %s\n", dir, strerror(-err));
	program_catch_interrupts(false);
	return code;
}

/* ---- verify-backup ---- */

/* Proves that an archive restores: bulkhead-archiver restores it into a temporary directory, and
 * bulkhead-export loads that with the code that a server recovers with. */

static const char verify_usage[] =
	"usage: bulkheadctl verify-backup --from ARCHIVE [--to-time TIME] [--history N]\n"
	"                                 [--endpoint URL] [--region REGION]\n"
	"                                 [--credentials FILE] [--jobs N] [--retries N]\n"
	"\n"
	"  Restores the archive into a temporary directory, loads all of its data, prints the\n"
	"  number of keys and removes the directory. It changes neither the archive nor a\n"
	"  server. $TMPDIR, or else /var/tmp, needs room for the restored files.\n"
	"  The options and exit codes are those of restore; see restore --help.\n";

static int load(char *dir)
{
	return program_run((char *[]){ (char *)"bulkhead-export", (char *)"--verify", dir, NULL });
}

/* main() leaves all words after verify-backup to it, so --help comes here. */
static int verify_run(const struct control_place *place, int argc, char **argv)
{
	struct trial trial = { 0 };
	const struct cmdline_option options[] = { TRIAL_OPTIONS(trial), { 0 } };
	const bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;

	(void)place;
	if (wants_help || cmdline_parse(argc, argv, options, NULL) || !trial.from) {
		fputs(verify_usage, wants_help ? stdout : stderr);
		return wants_help ? EX_OK : EX_USAGE;
	}
	const int code = trial_run(trial, load);

	puts(code == 0 ? "The backup is good." : "The backup is NOT verified.");
	return code;
}

const struct ctl_command verify_backup_command = { "verify-backup", verify_usage, verify_run };

/* ---- restore-keys ---- */

/* Copies selected keys from an archive into a running server (ADR 264).
 *
 *   archive → temporary data directory → RDB file → import of the selected keys
 *
 * The server sees only the last step. By then the directory is removed and the file has no name, so
 * the import can exit in any way without leaving a copy of the data behind. */

#define WHO "bulkheadctl restore-keys"
#define FILE_NAME "keys.rdb"
/* The exporter's default of 1 GiB is too much beside a running server. */
#define EXPORT_MEMORY_BYTES "134217728"

static const char restore_keys_usage[] =
	"usage: bulkheadctl [--socket PATH | --dir DIR] restore-keys --from ARCHIVE\n"
	"                   --to-time TIME {--match PATTERN | --exact KEY}... [OPTION]...\n"
	"\n"
	"  Copies the selected keys, as they were at TIME, into the running server or its\n"
	"  cluster. Other keys, functions and search indexes are not changed, and clients can\n"
	"  go on writing. $TMPDIR, or else /var/tmp, needs room for two copies of all data.\n"
	"\n" SELECTION_USAGE
	"  --replace       overwrite selected keys that exist; by default they are left alone\n"
	"  --db N          select only in this database; default: in all\n"
	"  --history, --endpoint, --region, --credentials, --jobs, --retries\n"
	"                  as for restore; see restore --help, also for ARCHIVE and TIME\n"
	"\n"
	"  The server's password is read from $BULKHEAD_PASSWORD or prompted for.\n"
	"  Exit codes: 0 success; 1 no key matches, or one could not be restored; otherwise\n"
	"  those of restore and import.\n";

/* Makes the directory's data, as an RDB file, the standard input. */
static int convert(char *dir)
{
	const char *argv[] = { "bulkhead-export",
			       "--scratch",
			       "--memory",
			       EXPORT_MEMORY_BYTES,
			       "--spare",
			       "0",
			       "--to",
			       FILE_NAME,
			       dir,
			       NULL };
	char path[PATH_MAX + sizeof(FILE_NAME)];
	const int code = program_run((char **)argv);

	if (code != 0)
		return code;
	snprintf(path, sizeof(path), "%s/" FILE_NAME, dir);
	if (freopen(path, "r", stdin))
		return 0;
	fprintf(stderr, WHO ": cannot open %s: %m\n", path);
	return EX_IOERR;
}

static int restore_keys_run(const struct control_place *place, int argc, char **argv)
{
	struct trial trial = { 0 };
	struct import_choice choice = { .db = UINT64_MAX };
	const struct cmdline_option options[] = {
		TRIAL_OPTIONS(trial),
		{ "match", .take = selection_add_pattern },
		{ "exact", .take = selection_add_key },
		{ "dry-run", .flag = &choice.is_dry_run },
		{ "replace", .flag = &choice.replaces },
		{ "db", .number = &choice.db, .max = INT32_MAX },
		{ 0 },
	};

	parse_or_die(argc, argv, options, NULL);
	if (!trial.from || !trial.to_time || !selection_is_given())
		die_usage("--from, --to-time, and --match or --exact are needed");
	/* A wrong address or password should show before the archive is fetched. */
	struct client *c;
	int code = login_locally(place, WHO, &c);

	if (code != 0)
		return code;
	client_close(c);
	code = trial_run(trial, convert);
	return code != 0 ? code : import_selected(place, &choice);
}

const struct ctl_command restore_keys_command = { "restore-keys", restore_keys_usage,
						  restore_keys_run };
