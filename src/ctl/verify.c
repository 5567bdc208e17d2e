/* Proves that an archive restores: bulkhead-archiver restores it into a temporary directory, and
 * bulkhead-export loads that with the code that a server recovers with. */
#include "commands.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/cmdline.h"
#include "program.h"
#include "trial.h"

static const char usage[] =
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

int verify_run(const struct control_place *place, int argc, char **argv)
{
	struct trial trial = { 0 };
	const struct cmdline_option options[] = { TRIAL_OPTIONS(trial), { 0 } };
	const bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;

	(void)place;
	if (wants_help || cmdline_parse(argc, argv, options, NULL) || !trial.from) {
		fputs(usage, wants_help ? stdout : stderr);
		return wants_help ? EX_OK : EX_USAGE;
	}
	const int code = trial_run(trial, load);

	puts(code == 0 ? "The backup is good." : "The backup is NOT verified.");
	return code;
}
