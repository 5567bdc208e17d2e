#include "trial.h"

#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "bulkhead/base/cmdline.h"
#include "program.h"

enum { OPEN_DIRS_MAX = 8, OPTION_BYTES = 16 };

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st;
	(void)type;
	(void)walk;
	return remove(path);
}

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

int trial_run(struct trial t, int (*use)(char *dir))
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
	if (nftw(dir, remove_entry, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS) != 0)
		fprintf(stderr, "bulkheadctl: cannot remove %s: %m\n", dir);
	program_catch_interrupts(false);
	return code;
}
