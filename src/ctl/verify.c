/* Proves that an archive restores: bulkhead-archiver restores it into a temporary directory, and
 * bulkhead-export loads that with the code that a server recovers with. */
#include "commands.h"

#include <ftw.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/cmdline.h"
#include "program.h"

static const char usage[] =
	"usage: bulkheadctl verify-backup --from ARCHIVE [--to-time TIME] [--history N]\n"
	"                                 [--endpoint URL] [--region REGION]\n"
	"                                 [--credentials FILE] [--jobs N] [--retries N]\n"
	"\n"
	"  Restores the archive into a temporary directory, loads all of its data, prints the\n"
	"  number of keys and removes the directory. It changes neither the archive nor a\n"
	"  server. $TMPDIR, or else /var/tmp, needs room for the restored files.\n"
	"  The options and exit codes are those of restore; see restore --help.\n";

enum { ARGUMENTS_MAX = 32, OPEN_DIRS_MAX = 8 };

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st;
	(void)type;
	(void)walk;
	return remove(path);
}

/* --list would succeed without restoring anything, and --dir is this command's to choose. */
static bool are_options_good(int argc, char **argv)
{
	const char *from = NULL, *other;
	const struct cmdline_option options[] = {
		{ "from", .text = &from },
		{ "to-time", .text = &other },
		{ "history", .text = &other },
		{ "endpoint", .text = &other },
		{ "region", .text = &other },
		{ "credentials", .text = &other },
		{ "jobs", .text = &other },
		{ "retries", .text = &other },
		{ 0 },
	};

	return !cmdline_parse(argc, argv, options, NULL) && from && argc <= ARGUMENTS_MAX;
}

static int restore_and_load(char *dir, int argc, char **argv)
{
	char *restore[ARGUMENTS_MAX + 4] = { (char *)"bulkhead-archiver", (char *)"trial",
					     (char *)"--dir", dir };
	char *load[] = { (char *)"bulkhead-export", (char *)"--verify", dir, NULL };
	int code;

	memcpy(restore + 4, argv + 1, (size_t)(argc - 1) * sizeof(*argv));
	code = program_run(restore);
	return code != 0 ? code : program_run(load);
}

int verify_run(const struct control_place *place, int argc, char **argv)
{
	const char *parent = getenv("TMPDIR");
	const bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;
	char dir[PATH_MAX];
	int code;

	(void)place;
	if (wants_help || !are_options_good(argc, argv)) {
		fputs(usage, wants_help ? stdout : stderr);
		return wants_help ? EX_OK : EX_USAGE;
	}
	program_catch_interrupts(true);
	if (!parent || !parent[0])
		parent = "/var/tmp";
	snprintf(dir, sizeof(dir), "%s/bulkhead-verify.XXXXXX", parent);
	if (!mkdtemp(dir)) {
		fprintf(stderr, "bulkheadctl: cannot create a directory in %s: %m\n", parent);
		return EX_CANTCREAT;
	}
	code = restore_and_load(dir, argc, argv);
	if (nftw(dir, remove_entry, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS) != 0)
		fprintf(stderr, "bulkheadctl: cannot remove %s: %m\n", dir);
	puts(code == 0 ? "The backup is good." : "The backup is NOT verified.");
	return code;
}
