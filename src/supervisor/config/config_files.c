#include "config/config_files.h"

#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"

#include "config/options.h"
#include "config/overrides.h"
#include "config/users.h"
#include "disk/disk.h"

struct task {
	struct disk_job job;
	struct supervisor *sup; /* for the event loop only */
	enum config_files_action action;
	config_files_fn done; /* NULL: it has been called */
	struct options options;
	/* Copies of the running configuration at first, and then what the files give. */
	struct settings settings;
	struct buf users;
	struct buf error;
};

/* ---- on the disk thread --------------------------------------------------------------------- */

static bool load_users(struct task *t)
{
	const struct buf none = { 0 };

	buf_clear(&t->users);
	return users_load(&t->settings, NULL, &none, NULL, &t->users, &t->error);
}

static bool save_users(struct task *t)
{
	const int err = settings_replace_file(t->settings.aclfile, &t->users);

	if (err == 0)
		return true;
	buf_append_str(&t->error, "There was an error trying to save the ACLs. Please check the "
				  "server logs for more information");
	log_warn("ACL SAVE: %s: %s", t->settings.aclfile, strerror(-err));
	return false;
}

/* Returns true if the configuration file and the options define exactly the running users. */
static bool defines_users(const struct task *t)
{
	const char *path = t->options.config_path;
	struct buf lines = { 0 }, given = { 0 }, errors = { 0 };
	struct settings scratch;
	const bool is_same = options_read(&t->options, &scratch, &lines, &errors) &&
			     users_load(&t->settings, path, &lines, NULL, &given, &errors) &&
			     users_are_equal(&given, &t->users);

	settings_wipe(&scratch);
	buf_free(&lines);
	buf_free(&given);
	buf_free(&errors);
	return is_same;
}

static bool rewrite(struct task *t)
{
	const struct buf *users = t->settings.aclfile[0] || defines_users(t) ? NULL : &t->users;
	struct buf given = { 0 }, errors = { 0 };
	char reason[SETTINGS_REASON_MAX];

	if (users && t->settings.has_user_options) {
		buf_append_str(&t->error, "users have changed, and some are defined by --user or "
					  "--include: move them to an aclfile");
		return false;
	}
	if (!settings_rewrite_file(&t->settings, users, t->options.config_path, reason)) {
		buf_append_str(&t->error, reason);
		return false;
	}
	/* Read back, because the command line still overrides the file. */
	(void)options_load(&t->options, &t->settings, &given, &errors);
	buf_free(&given);
	buf_free(&errors);
	return true;
}

static bool perform(struct task *t)
{
	switch (t->action) {
	case CONFIG_FILES_LOAD:
		buf_clear(&t->users);
		return options_load(&t->options, &t->settings, &t->users, &t->error);
	case CONFIG_FILES_LOAD_USERS:
		return load_users(t);
	case CONFIG_FILES_REWRITE:
		return rewrite(t);
	case CONFIG_FILES_SAVE_USERS:
		break;
	}
	return save_users(t);
}

/* Returns 1 after a failure that t->error explains. */
static int run(struct disk_job *job)
{
	return perform((struct task *)job) ? 0 : 1;
}

/* ---- in the event loop ---------------------------------------------------------------------- */

static bool is_write(const struct task *t)
{
	return t->action == CONFIG_FILES_REWRITE || t->action == CONFIG_FILES_SAVE_USERS;
}

/* Also after a timeout, because the files have changed. */
static void note_written(const struct task *t)
{
	struct supervisor *sup = t->sup;

	if (t->action == CONFIG_FILES_REWRITE)
		sup->given_settings = t->settings;
	if (t->action == CONFIG_FILES_SAVE_USERS || !sup->settings.aclfile[0])
		users_copy(&sup->given_users, &t->users);
	overrides_save(sup);
}

static void on_timeout(struct disk_job *job)
{
	struct task *t = (struct task *)job;

	disk_cancel(t);
	t->done(t->sup,
		is_write(t) ? "the disk does not respond; the file may still be replaced later"
			    : "the disk does not respond",
		NULL, NULL);
	t->done = NULL;
}

static void on_done(struct disk_job *job, int result)
{
	struct task *t = (struct task *)job;

	if (result < 0)
		buf_append_str(&t->error, strerror(-result));
	buf_append(&t->error, "", 1);
	if (result == 0 && is_write(t))
		note_written(t);
	if (t->done)
		t->done(t->sup, result != 0 ? t->error.data : NULL, &t->settings, &t->users);
	settings_wipe(&t->settings);
	buf_free(&t->users);
	buf_free(&t->error);
	mem_free(t);
}

void config_files_run(struct supervisor *sup, enum config_files_action action, config_files_fn done)
{
	static const char *const whats[] = {
		[CONFIG_FILES_LOAD] = "reading the configuration file",
		[CONFIG_FILES_LOAD_USERS] = "reading the ACL file",
		[CONFIG_FILES_REWRITE] = "writing the configuration file",
		[CONFIG_FILES_SAVE_USERS] = "writing the ACL file",
	};
	struct task *t = mem_calloc(1, sizeof(*t));

	t->job = (struct disk_job){ .what = whats[action],
				    .run = run,
				    .done = on_done,
				    .timed_out = on_timeout,
				    .timeout_ms = DISK_STALL_MS,
				    .owner = t };
	t->sup = sup;
	t->action = action;
	t->done = done;
	t->options = sup->options;
	t->settings = sup->settings;
	users_copy(&t->users, &sup->users);
	disk_submit(DISK_CONFIG, &t->job);
}
