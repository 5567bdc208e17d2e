/* Copies selected keys from an archive into a running server (ADR 264).
 *
 *   archive → temporary data directory → RDB file → import of the selected keys
 *
 * The server sees only the last step. By then the directory is removed and the file has no name, so
 * the import can exit in any way without leaving a copy of the data behind. */
#include "commands.h"

#include <limits.h>
#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/cmdline.h"
#include "client.h"
#include "login.h"
#include "program.h"
#include "selection.h"
#include "trial.h"

#define WHO "bulkheadctl restore-keys"
#define FILE_NAME "keys.rdb"
/* The exporter's default of 1 GiB is too much beside a running server. */
#define EXPORT_MEMORY_BYTES "134217728"

static const char usage[] =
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

/* A wrong address or password should show before the archive is fetched. */
static int check_login(const struct control_place *place)
{
	static struct losses losses;
	char address[LOGIN_ADDRESS_MAX], error[256];
	int code = 0;

	login_find_address(place, WHO, address);
	struct client *c = login(address, place->user, &losses, &code, error, sizeof(error));

	if (c)
		client_close(c);
	else
		fprintf(stderr, WHO ": %s\n", error);
	return code;
}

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

int restore_keys_run(const struct control_place *place, int argc, char **argv)
{
	struct trial trial = { 0 };
	struct import_choice choice = { .db = UINT64_MAX };
	bool wants_help = false;
	const struct cmdline_option options[] = {
		TRIAL_OPTIONS(trial),
		{ "match", .take = selection_add_pattern },
		{ "exact", .take = selection_add_key },
		{ "dry-run", .flag = &choice.is_dry_run },
		{ "replace", .flag = &choice.replaces },
		{ "db", .number = &choice.db, .max = INT32_MAX },
		{ "help", .flag = &wants_help },
		{ 0 },
	};

	usage_set(WHO, usage);
	const char *error = cmdline_parse(argc, argv, options, NULL);

	if (error)
		die_usage(error, "");
	if (wants_help) {
		fputs(usage, stdout);
		return EX_OK;
	}
	if (!trial.from || !trial.to_time || !selection_is_given())
		die_usage("--from, --to-time, and --match or --exact are needed", "");
	int code = check_login(place);

	if (code == 0)
		code = trial_run(trial, convert);
	return code != 0 ? code : import_selected(place, &choice);
}
