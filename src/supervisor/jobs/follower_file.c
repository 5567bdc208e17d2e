/* The file has up to three lines:
 *
 *   partial          The data is half of a full sync. This is durable before the flush, and stays
 *                    until the WAL has all new data.
 *   from HOST PORT   The master of that sync. A start without replicaof completes it from there.
 *   left HOST PORT   REPLICAOF has left the configured master. A start must not follow it again,
 *                    which would erase every write since the cutover.
 *
 * Older releases know only a single line, and stop reading at a NUL. So one follows `partial`.
 */
#include "jobs/follower_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"

#include "disk/state_file.h"

#define FILE_NAME FOLLOWER_FILE_NAME

enum { FILE_BYTES_MAX = 1024 };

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

static void save(const struct supervisor *sup, bool is_partial)
{
	const char *configured = sup->given_settings.replicaof;
	struct buf text = { 0 };

	if (is_partial)
		buf_append(&text, FOLLOWER_FILE_PARTIAL, sizeof(FOLLOWER_FILE_PARTIAL));
	if (is_partial && sup->settings.replicaof[0])
		buf_printf(&text, "from %s\n", sup->settings.replicaof);
	if (configured[0] && strcmp(configured, sup->settings.replicaof) != 0)
		buf_printf(&text, "left %s\n", configured);
	state_file_take(&file, &text);
}

void follower_file_note_partial(const struct supervisor *sup,
				void (*done)(struct supervisor *sup, bool is_recorded))
{
	on_partial_noted = done;
	save(sup, true);
}

void follower_file_retry(void)
{
	state_file_retry(&file);
}

void follower_file_note_master(const struct supervisor *sup)
{
	if (sup->is_dir_read_only)
		return;
	on_partial_noted = NULL;
	save(sup, sup->segments.clock_map->follower.is_partial);
}

static void resume_sync(struct supervisor *sup, const char *from)
{
	struct master_address master;

	if (!replicaof_parse(from, &master) || cluster_mode(&sup->settings).is_member) {
		log_warn("the data is incomplete, because a full sync from a master was "
			 "interrupted. Clients get LOADING until another one completes, or "
			 "REPLICAOF NO ONE accepts the data");
		return;
	}
	log_warn("the full sync from %s was interrupted, so the server stays its replica; "
		 "REPLICAOF NO ONE accepts the incomplete data",
		 from);
	snprintf(sup->settings.replicaof, sizeof(sup->settings.replicaof), "%s", from);
}

void follower_file_restore(struct supervisor *sup)
{
	char *master = sup->settings.replicaof, *rest = NULL;
	const char *from = "";
	struct buf text = { 0 };
	const int err = io_read_file(FILE_NAME, FILE_BYTES_MAX, &text);
	bool is_partial;

	file.arg = sup;
	sup->segments.clock_map->follower.is_partial = false;
	if (err == -ENOENT)
		return;
	if (err != 0)
		fatal(EX_IOERR, "cannot read %s/" FILE_NAME ": %s", sup->dir, strerror(-err));
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '\0')
			text.data[i] = '\n';
	}
	buf_append(&text, "", 1);
	is_partial = strncmp(text.data, FOLLOWER_FILE_PARTIAL, strlen(FOLLOWER_FILE_PARTIAL)) == 0;
	for (char *line = strtok_r(text.data, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		if (strncmp(line, "from ", 5) == 0)
			from = line + 5;
		if (strncmp(line, "left ", 5) != 0 || strcmp(line + 5, master) != 0)
			continue;
		log_warn("replicaof %s is ignored, because REPLICAOF has left that master; remove "
			 "the setting, or run REPLICAOF %s to replace the data with the master's",
			 master, master);
		memset(master, 0, sizeof(sup->settings.replicaof));
	}
	/* An RDB file never holds half a dataset, so a master may start from one. */
	is_partial &= master[0] || sup->is_adopted || (sup->settings.appendonly && !sup->loader);
	if (is_partial && !master[0])
		resume_sync(sup, from);
	buf_free(&text);
	sup->segments.clock_map->follower.is_partial = is_partial;
	follower_file_note_master(sup);
}
