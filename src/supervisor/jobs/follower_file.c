/* The file holds "partial", or "left HOST PORT". Without the second, a restart after REPLICAOF NO
 * ONE would follow the configured master again and erase every write since the cutover. */
#include "jobs/follower_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

#include "disk/state_file.h"

#define FILE_NAME "bulkhead.replica"
#define PARTIAL "partial\n"
#define LEFT_FORMAT "left %s\n"

static void (*on_partial_noted)(struct supervisor *sup, bool is_recorded);

static void on_saved(void *arg, int err)
{
	static bool is_failing;
	void (*done)(struct supervisor *, bool) = on_partial_noted;
	struct supervisor *sup = arg;

	if (err != 0 && !is_failing)
		log_error("cannot update %s/" FILE_NAME ": %s", sup->dir, strerror(-err));
	is_failing = err != 0;
	on_partial_noted = NULL;
	if (done)
		done(sup, err == 0);
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };

void follower_file_note_partial(void (*done)(struct supervisor *sup, bool is_recorded))
{
	on_partial_noted = done;
	state_file_save(&file, PARTIAL, strlen(PARTIAL));
}

void follower_file_retry(void)
{
	state_file_retry(&file);
}

void follower_file_note_master(const struct supervisor *sup)
{
	const char *configured = sup->given_settings.replicaof;
	char line[SETTINGS_VALUE_MAX] = "";

	if (sup->is_dir_read_only)
		return;
	if (configured[0] && strcmp(configured, sup->settings.replicaof) != 0)
		snprintf(line, sizeof(line), LEFT_FORMAT, configured);
	on_partial_noted = NULL;
	state_file_save(&file, line, strlen(line));
}

bool follower_file_restore(struct supervisor *sup)
{
	char left[SETTINGS_VALUE_MAX], *master = sup->settings.replicaof;
	struct buf text = { 0 };
	int err = io_read_file(FILE_NAME, sizeof(left), &text);
	bool is_partial;

	file.arg = sup;
	if (err == -ENOENT)
		return false;
	if (err != 0)
		fatal(EX_IOERR, "cannot read %s/" FILE_NAME ": %s", sup->dir, strerror(-err));
	buf_append(&text, "", 1);
	snprintf(left, sizeof(left), LEFT_FORMAT, master);
	is_partial = strcmp(text.data, PARTIAL) == 0;
	if (strcmp(text.data, left) == 0) {
		log_warn("replicaof %s is ignored, because REPLICAOF has left that master; remove "
			 "the setting, or run REPLICAOF %s to replace the data with the master's",
			 master, master);
		memset(master, 0, sizeof(sup->settings.replicaof));
	}
	buf_free(&text);
	if (is_partial && master[0])
		return true;
	if (is_partial)
		log_warn("the data is incomplete: a full sync from a master was interrupted");
	follower_file_note_master(sup);
	return false;
}
