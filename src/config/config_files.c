#include "config-local.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/ulimits.h"

enum { KEPT_BYTES_MAX = 512 }; /* in the log */

struct file_job {
	struct disk_job job;
	struct node *node; /* for the event loop only */
	enum config_files_action action;
	config_files_fn done; /* NULL: it has been called */
	/* Copies of the running configuration at first, and then what the files give. */
	struct settings settings;
	struct buf users;
	struct settings given;  /* a copy of node->given_settings, which CONFIG REWRITE updates */
	bool has_saved_default; /* CONFIG REWRITE: the ACL file gives the running default user */
	bool has_new_note;      /* the default user was written, so its password record is void */
	struct buf given_users; /* what the ACL file gives under `given`; empty: not read */
	/* For a write: copies of node->given_users and of the replicated users' history, the users
	 * to write, and the names of the edits that it keeps. */
	struct buf base_users, history, written_users, kept;
	struct buf error;
};

/* ---- pending edits ---- */

/* CONFIG REWRITE and ACL SAVE must not erase edits that the node has not read yet. They write the
 * running values with those edits applied, so the next reload or start finds the same edits. These
 * functions are pure, and append to `names` what they keep, each after a space. */

static bool is_edited(const struct settings *base, const struct settings *files,
		      enum settings_id id)
{
	char before[SETTINGS_VALUE_MAX], now[SETTINGS_VALUE_MAX];

	return ((base->sources[id] | files->sources[id]) & ~SETTING_FROM_FILE) == 0 &&
	       strcmp(config_value(base, id, before), config_value(files, id, now)) != 0;
}

/* Applies to `running` the settings in which the configuration file has changed since `base`,
 * except those that a command has changed too. Returns false if the result could not start. */
static bool keep_edited_settings(const struct settings *base, const struct settings *files,
				 struct settings *running, struct buf *names,
				 char reason[SETTINGS_REASON_MAX])
{
	char value[SETTINGS_VALUE_MAX], cause[SETTINGS_REASON_MAX];
	bool has_edits = false;

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (!is_edited(base, files, id) || config_differs(base, running, id) ||
		    !settings_set(running, settings_name(id), config_value(files, id, value),
				  cause))
			continue;
		buf_printf(names, " %s", settings_name(id));
		has_edits = true;
	}
	explicit_bzero(value, sizeof(value));
	const int id = has_edits ? settings_check(files, running, cause) : -1;

	if (id >= 0)
		snprintf(reason, SETTINGS_REASON_MAX,
			 "an edit of the file conflicts with a value set at run time: %s: %.150s",
			 settings_name((enum settings_id)id), cause);
	return id < 0;
}

/* The same for users, whose parts merge as in a reload. `history` is as in struct config_inputs. */
static void keep_edited_users(const struct buf *base, const struct buf *files,
			      const struct buf *history, struct buf *running, struct buf *names)
{
	struct buf edits = { 0 }, patch = { 0 };
	struct users_entry user;

	users_text_diff(base, files, &edits);
	for (size_t at = 0; users_text_next(&edits, &at, &user);) {
		const struct user_edit edit = { .name = user.name,
						.base = base,
						.running = running,
						.files = files,
						.history = history,
						.is_default = users_is_default(&user.name),
						.keeps_auth = history != NULL };

		(void)resolve_user(&edit, &patch);
		buf_printf(names, " user:%.*s", (int)user.name.len, user.name.ptr);
	}
	users_text_apply(running, &patch);
	buf_free(&edits);
	buf_free(&patch);
}

/* ---- on the disk thread --------------------------------------------------------------------- */

static bool load_users(struct file_job *t)
{
	const struct buf none = { 0 };

	if (settings_diff(&t->given, &t->settings, NULL, NULL) > 0 &&
	    !users_load(&t->given, NULL, &none, NULL, &t->given_users, &t->error)) {
		buf_clear(&t->given_users);
		buf_clear(&t->error);
	}
	buf_clear(&t->users);
	return users_load(&t->settings, NULL, &none, NULL, &t->users, &t->error);
}

/* Appends the users' lines for the file at `path`, which need not exist. */
static void print_users(const struct file_job *t, const char *path, struct buf *out)
{
	struct buf old = { 0 };

	(void)io_read_file(path, ACL_TEXT_MAX, &old);
	users_save_all(&t->settings, t->given.requirepass, &t->written_users, &old, out);
	buf_wipe(&old);
}

/* A file that is missing or empty is written anew. */
static bool may_have_edits(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && st.st_size > 0;
}

/* Reads the users under the settings of the last load, since an edit of requirepass is kept as a
 * setting. A file with errors has no edits. */
static void keep_user_edits(struct file_job *t, const char *source, const struct buf *lines)
{
	struct buf files = { 0 }, errors = { 0 };
	struct settings given = t->given;

	if (users_load(&given, source, lines, NULL, &files, &errors))
		keep_edited_users(&t->base_users, &files,
				  config_replicates_users(&given) ? &t->history : NULL,
				  &t->written_users, &t->kept);
	settings_wipe(&given);
	buf_free(&files);
	buf_free(&errors);
}

/* Adds the configuration file's edits to `written` and t->written_users. */
static bool keep_edits(struct file_job *t, struct settings *written,
		       char reason[SETTINGS_REASON_MAX])
{
	struct buf lines = { 0 }, errors = { 0 };
	struct settings files;
	bool fits = true;

	if (may_have_edits(options_config_path()) && options_read(&files, &lines, &errors)) {
		settings_resolve(&files);
		ulimits_limit_maxclients(&files);
		fits = keep_edited_settings(&t->given, &files, written, &t->kept, reason);
		if (!t->settings.aclfile[0])
			keep_user_edits(t, options_config_path(), &lines);
	}
	settings_wipe(&files);
	buf_wipe(&lines);
	buf_free(&errors);
	return fits;
}

static bool save_users(struct file_job *t)
{
	struct buf text = { 0 };

	if (may_have_edits(t->settings.aclfile))
		keep_user_edits(t, NULL, &(struct buf){ 0 });
	print_users(t, t->settings.aclfile, &text);
	const int err = settings_replace_file(t->settings.aclfile, &text);

	buf_free(&text);
	t->has_new_note = err == 0;
	if (err == 0)
		return true;
	buf_append_str(&t->error, "There was an error trying to save the ACLs. Please check the "
				  "server logs for more information");
	log_warn("ACL SAVE: %s: %s", t->settings.aclfile, strerror(-err));
	return false;
}

/* Makes t->given what the configuration gives after CONFIG REWRITE. Options and variables override
 * the file, so their settings stay as they were last loaded: taking a value file's new password
 * here would hide that edit from the next reload. */
static void update_given(struct file_job *t)
{
	struct settings next = t->settings;

	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if ((t->given.sources[id] & ~SETTING_FROM_FILE) &&
		    config_differs(&t->given, &t->settings, id))
			config_copy_setting(&next, &t->given, id);
	}
	t->given = next;
	settings_wipe(&next);
}

/* Corrects t->given where the rewritten file does not give the running value, as for a setting that
 * is never saved. The next reload would take the difference for an edit. */
static void verify_given(struct file_job *t, const struct settings *before)
{
	struct buf lines = { 0 }, errors = { 0 };
	struct settings read;
	const bool is_read = options_read(&read, &lines, &errors);

	for (enum settings_id id = 0; is_read && id < SETTINGS_COUNT; id++) {
		if (config_differs(before, &t->given, id))
			config_copy_setting(&t->given, &read, id);
		t->given.sources[id] = read.sources[id];
	}
	settings_wipe(&read);
	buf_wipe(&lines);
	buf_free(&errors);
}

enum saved_users { USERS_DIFFER, USERS_NEED_NOTE, USERS_SAME };

/* Compares the users to write with those of the configuration file and the options. */
static enum saved_users compare_users(struct file_job *t)
{
	const char *path = options_config_path();
	struct buf lines = { 0 }, given = { 0 }, errors = { 0 };
	struct settings scratch;
	const bool is_same = options_read(&scratch, &lines, &errors) &&
			     users_load(&t->given, path, &lines, NULL, &given, &errors) &&
			     users_are_equal(&given, &t->written_users);
	const bool needs_note =
		password_needs_saving(&t->written_users, &lines, t->given.requirepass);

	settings_wipe(&scratch);
	buf_wipe(&lines);
	buf_free(&given);
	buf_free(&errors);
	if (!is_same)
		return USERS_DIFFER;
	return needs_note ? USERS_NEED_NOTE : USERS_SAME;
}

/* Writes the default user to the ACL file if a start would otherwise not give it the new
 * requirepass as its only password. */
static bool save_password(struct file_job *t)
{
	const char *path = t->settings.aclfile;
	struct buf old = { 0 }, text = { 0 }, given = { 0 }, wanted = { 0 };
	int err = 0;

	if (!users_load(&t->given, NULL, &(struct buf){ 0 }, NULL, &given, &t->error)) {
		buf_free(&given);
		return false;
	}
	users_copy(&t->given_users, &given);
	users_copy(&wanted, &given);
	(void)users_set_password(&wanted, t->settings.requirepass);
	t->has_saved_default = users_have_same(&given, &t->users, &users_default_name);
	if (!t->has_saved_default && !users_have_same(&given, &wanted, &users_default_name)) {
		err = io_read_file(path, ACL_TEXT_MAX, &old);
		if (err == 0) {
			users_save_default(&t->settings, t->given.requirepass, &t->users, &old,
					   &text);
			err = settings_replace_file(path, &text);
		}
		t->has_saved_default = t->has_new_note = err == 0;
	}
	if (err != 0)
		buf_printf(&t->error, "the settings are saved, but not the new password in %s: %s",
			   path, strerror(-err));
	buf_wipe(&old);
	buf_wipe(&text);
	buf_free(&given);
	buf_free(&wanted);
	return err == 0;
}

static bool rewrite_with_users(const struct file_job *t, const struct settings *written,
			       char reason[SETTINGS_REASON_MAX])
{
	struct buf users = { 0 };

	if (t->settings.has_user_options) {
		snprintf(reason, SETTINGS_REASON_MAX,
			 "users have changed, and some are defined by --user or --include: "
			 "move them to an aclfile");
		return false;
	}
	print_users(t, options_config_path(), &users);
	const bool is_written =
		settings_rewrite_file(written, &users, options_config_path(), reason);

	buf_free(&users);
	return is_written;
}

static bool write_file(struct file_job *t, const struct settings *written,
		       char reason[SETTINGS_REASON_MAX])
{
	const enum saved_users saved = t->settings.aclfile[0] ? USERS_SAME : compare_users(t);

	t->has_new_note = saved != USERS_SAME && rewrite_with_users(t, written, reason);
	/* Included users cannot be rewritten, which matters only if they have changed. */
	return t->has_new_note ||
	       (saved != USERS_DIFFER &&
		settings_rewrite_file(written, NULL, options_config_path(), reason));
}

static bool rewrite(struct file_job *t)
{
	const bool has_new_password = strcmp(t->given.requirepass, t->settings.requirepass) != 0;
	char reason[SETTINGS_REASON_MAX];
	struct settings before = t->given, written = t->settings;
	bool is_written = keep_edits(t, &written, reason);

	update_given(t);
	is_written = is_written && write_file(t, &written, reason);
	if (is_written)
		verify_given(t, &before);
	settings_wipe(&before);
	settings_wipe(&written);
	if (!is_written) {
		buf_append_str(&t->error, reason);
		return false;
	}
	return !t->settings.aclfile[0] || !has_new_password || save_password(t);
}

/* Returns 1 after a failure that t->error explains. */
static int run(struct disk_job *job)
{
	struct file_job *t = (struct file_job *)job;

	switch (t->action) {
	case CONFIG_FILES_LOAD:
		buf_clear(&t->users);
		return !options_load(&t->settings, &t->users, &t->error);
	case CONFIG_FILES_LOAD_USERS:
		return !load_users(t);
	case CONFIG_FILES_REWRITE:
		return !rewrite(t);
	case CONFIG_FILES_SAVE_USERS:
		break;
	}
	return !save_users(t);
}

/* ---- in the event loop ---------------------------------------------------------------------- */

static bool is_write(const struct file_job *t)
{
	return t->action == CONFIG_FILES_REWRITE || t->action == CONFIG_FILES_SAVE_USERS;
}

/* Also after a timeout, because the files have changed. */
static void note_written(const struct file_job *t)
{
	struct node *node = t->node;

	if (t->action == CONFIG_FILES_REWRITE)
		node->given_settings = t->given;
	if (t->has_new_note)
		node->given_settings.password_record[0] = '\0';
	if (t->action == CONFIG_FILES_SAVE_USERS || !node->settings.aclfile[0])
		users_copy(&node->given_users, &t->users);
	else if (t->has_saved_default)
		(void)users_copy_default(&node->given_users, &t->users);
	else if (t->given_users.len > 0)
		(void)users_copy_passwords(&node->given_users, &t->given_users);
	overrides_save(node);
	if (t->kept.len > 0)
		log_warn("the written file keeps edits that await a reload or a restart:%.*s",
			 (int)MIN(t->kept.len, KEPT_BYTES_MAX), t->kept.data);
}

static void on_timeout(struct disk_job *job)
{
	struct file_job *t = (struct file_job *)job;

	disk_cancel(t);
	t->done(is_write(t) ? "the disk does not respond; the file may still be replaced later"
			    : "the disk does not respond",
		NULL);
	t->done = NULL;
}

static void on_done(struct disk_job *job, int result)
{
	struct file_job *t = (struct file_job *)job;
	const struct config_loaded loaded = { &t->settings, &t->users,
					      t->given_users.len > 0 ? &t->given_users
								     : &t->users };

	if (result < 0)
		buf_append_str(&t->error, strerror(-result));
	buf_append(&t->error, "", 1);
	if (result == 0 && is_write(t))
		note_written(t);
	if (t->done)
		t->done(result != 0 ? t->error.data : NULL, &loaded);
	settings_wipe(&t->settings);
	settings_wipe(&t->given);
	buf_free(&t->users);
	buf_free(&t->given_users);
	buf_free(&t->base_users);
	buf_free(&t->history);
	buf_free(&t->written_users);
	buf_free(&t->kept);
	buf_free(&t->error);
	mem_free(t);
}

static void prepare_write(struct file_job *t)
{
	const struct buf *history = replicated_users_history(t->node);

	users_copy(&t->base_users, &t->node->given_users);
	users_copy(&t->written_users, &t->users);
	if (history && history->len > 0)
		buf_append(&t->history, history->data, history->len);
}

void config_files_run(struct node *node, enum config_files_action action, config_files_fn done)
{
	static const char *const whats[] = {
		[CONFIG_FILES_LOAD] = "reading the configuration file",
		[CONFIG_FILES_LOAD_USERS] = "reading the ACL file",
		[CONFIG_FILES_REWRITE] = "writing the configuration file",
		[CONFIG_FILES_SAVE_USERS] = "writing the ACL file",
	};
	struct file_job *t = mem_calloc(1, sizeof(*t));

	t->job = (struct disk_job){ .what = whats[action],
				    .run = run,
				    .done = on_done,
				    .timed_out = on_timeout,
				    .timeout_ms = DISK_STALL_MS,
				    .owner = t };
	t->node = node;
	t->action = action;
	t->done = done;
	t->settings = node->settings;
	t->given = node->given_settings;
	memcpy(t->settings.password_record, t->given.password_record,
	       sizeof(t->given.password_record));
	users_copy(&t->users, &node->users);
	if (is_write(t))
		prepare_write(t);
	disk_submit(DISK_CONFIG, &t->job);
}
