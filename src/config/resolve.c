/*
 * One rule serves a reload, a start after a crash, an upgrade and a member's start: the latest
 * statement about a value wins. An edit, which is a difference between `base` and `files`, counts
 * as later than the commands that have made `running` of `base`. resolve_user.c applies that rule
 * to each part of a user.
 *
 * The events differ only where edits and run-time values contradict each other. A reload is then
 * refused, because the node can go on as it is. A start drops the run-time value.
 *
 * Invariant: if `files` equals `base`, the outcome equals `running`. So whoever reads or writes the
 * files must leave in `base` exactly what they give (config_files.c).
 */
#include "config-local.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"

enum { USER_WARNINGS_BYTES_MAX = 1024 };

bool config_replicates_users(const struct settings *s)
{
	return s->replicate_users && cluster_mode(s).is_member;
}

const char *config_value(const struct settings *s, enum settings_id id,
			 char scratch[SETTINGS_VALUE_MAX])
{
	settings_get(s, id, scratch);
	return s->is_auto[id] ? "auto" : scratch;
}

bool config_differs(const struct settings *a, const struct settings *b, enum settings_id id)
{
	char text_a[SETTINGS_VALUE_MAX], text_b[SETTINGS_VALUE_MAX];

	return (settings_flags(id) & SETTING_RELOADABLE) &&
	       strcmp(config_value(a, id, text_a), config_value(b, id, text_b)) != 0;
}

bool config_is_overridden(const struct settings *base, const struct settings *running,
			  enum settings_id id)
{
	/* import-mode suspends expiry for one import and must not outlive it. */
	return id != SETTING_ID_import_mode && config_differs(base, running, id);
}

void config_copy_setting(struct settings *to, const struct settings *from, enum settings_id id)
{
	char scratch[SETTINGS_VALUE_MAX], reason[SETTINGS_REASON_MAX];

	if (!settings_set(to, settings_name(id), config_value(from, id, scratch), reason))
		panic("cannot copy %s: %s", settings_name(id), reason);
	explicit_bzero(scratch, sizeof(scratch));
}

void config_list_changes(const struct config_view *base, const struct config_view *running,
			 struct buf *names)
{
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(base->settings, running->settings, id))
			buf_printf(names, " %s", settings_name(id));
	}
	if (!config_replicates_users(running->settings) &&
	    !users_are_equal(base->users, running->users))
		buf_append_str(names, " users");
}

static bool refuse(struct config_outcome *out, const char *why)
{
	snprintf(out->error, sizeof(out->error), "%s", why);
	return false;
}

/* ---- settings ---- */

static void merge_setting(const struct config_inputs *in, enum settings_id id, struct settings *out,
			  struct buf *warnings)
{
	if (!config_differs(in->base.settings, in->files.settings, id))
		config_copy_setting(out, in->running.settings, id);
	else if (config_differs(in->running.settings, in->files.settings, id))
		buf_printf(warnings, "%s: the configured value replaces the one set at run time\n",
			   settings_name(id));
}

/* Adds the run-time values to the files' one at a time. One may depend on another, so it repeats
 * that until no more fit. */
static void drop_conflicts(const struct settings *files, struct settings *settings,
			   struct buf *warnings)
{
	char reason[SETTINGS_REASON_MAX];
	const size_t warned = warnings->len;

	if (settings_check(files, settings, reason) < 0)
		return;
	struct settings kept = *files, trial;

	for (bool has_added = true; has_added;) {
		has_added = false;
		warnings->len = warned;
		for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
			if (!config_differs(&kept, settings, id))
				continue;
			trial = kept;
			config_copy_setting(&trial, settings, id);
			if (settings_check(files, &trial, reason) >= 0) {
				buf_printf(warnings,
					   "%s: dropping the run-time value, which is in conflict "
					   "with the edited configuration: %s\n",
					   settings_name(id), reason);
			} else {
				has_added |= config_differs(&kept, &trial, id);
				kept = trial;
			}
		}
	}
	*settings = kept;
	settings_wipe(&kept);
	settings_wipe(&trial);
}

static bool refuse_conflict(const struct config_inputs *in, struct config_outcome *out)
{
	char reason[SETTINGS_REASON_MAX];
	int id = settings_check(in->files.settings, &out->settings, reason);

	if (id < 0)
		id = settings_check(in->running.settings, &out->settings, reason);
	if (id >= 0)
		snprintf(
			out->error, sizeof(out->error),
			"%s: %s\nthe edit conflicts with a value set at run time; change that with "
			"CONFIG SET",
			settings_name((enum settings_id)id), reason);
	return id < 0;
}

/* A file from a template names the roles as they were before any failover. Obeying it would erase a
 * promoted master's writes, or make a second master of a replica. */
static void keep_role(const struct config_inputs *in, struct config_outcome *out)
{
	const enum settings_id id = SETTING_ID_replicaof;

	if (config_differs(in->base.settings, in->files.settings, id) &&
	    config_differs(in->running.settings, in->files.settings, id))
		buf_append_str(&out->warnings, "replicaof: a reload does not change the server's "
					       "role or master; use REPLICAOF\n");
	config_copy_setting(&out->settings, in->running.settings, id);
}

static bool resolve_settings(const struct config_inputs *in, struct config_outcome *out)
{
	const struct settings *running = in->running.settings;
	struct settings *s = &out->settings;

	*s = *in->files.settings;
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (id == SETTING_ID_replicaof && in->event == CONFIG_RELOAD)
			keep_role(in, out);
		else if (config_differs(in->base.settings, running, id))
			merge_setting(in, id, s, &out->warnings);
	}
	if (in->event == CONFIG_RELOAD)
		return refuse_conflict(in, out);
	const bool has_wal = s->appendonly;

	drop_conflicts(in->files.settings, s, &out->warnings);
	return s->appendonly || !has_wal ||
	       refuse(out, "the edited configuration does not allow the WAL that CONFIG SET has "
			   "turned on; undo the edit to start with the data");
}

/* ---- users ---- */

/* Returns false if requirepass was edited, and the default user's line would override it. */
static bool check_requirepass(const struct config_inputs *in, struct config_outcome *out)
{
	const char *old = in->base.settings->requirepass, *new = in->files.settings->requirepass;
	const bool is_edited = strcmp(old, new) != 0;

	if (password_is_ignored(in->files.users, new)) {
		if (is_edited)
			return refuse(out, PASSWORD_IGNORED);
		buf_append_str(&out->warnings, PASSWORD_IGNORED "\n");
	} else if (is_edited && password_is_valid(in->files.users, old)) {
		buf_append_str(&out->warnings, "the previous requirepass stays valid, because the "
					       "user default is defined with it\n");
	}
	return true;
}

/* Tells the default user's edit about requirepass, whose resolved value is `password`. */
static void add_requirepass(const struct config_inputs *in, const char *password,
			    struct user_edit *edit)
{
	const char *configured = in->files.settings->requirepass;
	const bool is_overridden = strcmp(password, configured) != 0;
	const bool is_in_files = password_is_valid(in->files.users, configured);

	edit->is_default = true;
	edit->keeps_auth = in->history || (is_overridden && password[0]) ||
			   users_require_auth(in->files.users);
	if (is_overridden)
		edit->retired_password = configured;
	else if (!in->history && is_in_files &&
		 strcmp(password, in->running.settings->requirepass) != 0)
		edit->new_password = password;
	edit->is_rotating = in->history && in->event == CONFIG_START && is_in_files &&
			    password_is_valid(in->running.users, configured) &&
			    !password_is_valid(in->base.users, configured);
}

/* Appends the user's resolved line to `patch`. */
static void resolve_one(const struct config_inputs *in, struct arg name, struct buf *patch,
			struct config_outcome *out)
{
	struct user_edit edit = { .name = name,
				  .base = in->base.users,
				  .running = in->running.users,
				  .files = in->files.users,
				  .history = in->event == CONFIG_ACL_LOAD ? NULL : in->history,
				  .is_loaded = in->event == CONFIG_ACL_LOAD };

	if (users_is_default(&name))
		add_requirepass(in, out->settings.requirepass, &edit);
	const char *warning = resolve_user(&edit, patch);

	if (warning && out->warnings.len < USER_WARNINGS_BYTES_MAX)
		buf_printf(&out->warnings, "user %.*s: %s\n", (int)name.len, name.ptr, warning);
}

/* ACL LOAD replaces the users. But a member's file usually lacks the cluster's password. */
static void resolve_users(const struct config_inputs *in, struct buf *users,
			  struct config_outcome *out)
{
	const bool is_load = in->event == CONFIG_ACL_LOAD;
	struct buf edits = { 0 }, patch = { 0 };
	struct users_entry edit;

	users_copy(users, is_load ? in->loaded : in->running.users);
	if (!is_load || in->history) {
		resolve_one(in, users_default_name, &patch, out);
		users_text_apply(users, &patch);
		buf_clear(&patch);
	}
	if (!is_load)
		users_text_diff(in->base.users, in->files.users, &edits);
	for (size_t at = 0; users_text_next(&edits, &at, &edit);) {
		if (!users_is_default(&edit.name))
			resolve_one(in, edit.name, &patch, out);
	}
	users_text_apply(users, &patch);
	buf_free(&edits);
	buf_free(&patch);
}

static bool check_limits(const struct buf *users, struct config_outcome *out)
{
	struct users_entry user;

	for (size_t at = 0, begin = 0; users_text_next(&out->patch, &at, &user); begin = at) {
		if (at - begin > ACL_USER_BYTES_MAX)
			return refuse(out,
				      "an edited user is too large, with its run-time changes");
	}
	return (users->len <= ACL_TEXT_MAX && users_text_count(users) <= ACL_USERS_MAX) ||
	       refuse(out, "there are too many users, with those that were added at run time");
}

/* ---- both ---- */

static void warn_about_unsaved(const struct config_inputs *in, const struct buf *users,
			       struct config_outcome *out)
{
	struct buf names = { 0 };

	config_list_changes(&in->files, &(struct config_view){ &out->settings, users }, &names);
	if (names.len > 0)
		buf_printf(
			&out->warnings,
			"run-time changes were kept, but a restart discards them unless they are "
			"saved:%.*s\n",
			(int)names.len, names.data);
	buf_free(&names);
}

bool config_resolve(const struct config_inputs *in, struct config_outcome *ret)
{
	struct buf users = { 0 };

	*ret = (struct config_outcome){ .settings = *in->running.settings };
	if (in->event == CONFIG_RELOAD && !check_requirepass(in, ret))
		return false;
	if (in->event != CONFIG_ACL_LOAD && !resolve_settings(in, ret))
		return false;
	resolve_users(in, &users, ret);
	users_text_diff(in->running.users, &users, &ret->patch);
	if (users_require_auth(in->running.users) && !users_require_auth(&users))
		buf_append_str(&ret->warnings, USERS_AUTH_OFF "\n");
	if (in->event == CONFIG_RELOAD)
		warn_about_unsaved(in, &users, ret);
	const bool fits = check_limits(&users, ret);

	buf_free(&users);
	return fits;
}

void config_outcome_fini(struct config_outcome *outcome)
{
	settings_wipe(&outcome->settings);
	buf_free(&outcome->patch);
	buf_free(&outcome->warnings);
}
