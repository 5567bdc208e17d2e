/*
 * One rule serves a reload, a start after a crash, and an upgrade: a setting or user that was
 * edited in the files takes their value, and every other keeps the running one.
 *
 * Invariant: if `files` equals `base`, the result equals `running`. So whoever reads or writes the
 * files must leave in `base` exactly what they give (config_files.c).
 */
#include "config/config_merge.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/panic.h"

#include "config/password.h"
#include "config/replicated_users.h"
#include "config/users.h"
#include "config/users_merge.h"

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

static void merge_setting(const struct config_merge *m, enum settings_id id, struct settings *out,
			  struct buf *warnings)
{
	if (!config_differs(m->base.settings, m->files.settings, id))
		config_copy_setting(out, m->running.settings, id);
	else if (config_differs(m->running.settings, m->files.settings, id))
		buf_printf(warnings, "%s: the configured value replaces the one set at run time\n",
			   settings_name(id));
}

/* An automatic limit follows the machine's memory only upwards, because a lower one evicts keys. */
static void keep_auto_limit(const struct config_merge *m, enum settings_id id, uint64_t running,
			    uint64_t *limit, struct buf *warnings)
{
	if (!m->running.settings->is_auto[id] || !m->files.settings->is_auto[id] ||
	    *limit >= running)
		return;
	*limit = running;
	buf_printf(warnings,
		   "%s: the automatic value was kept, although less memory is available "
		   "now; set it to lower it\n",
		   settings_name(id));
}

/* A new requirepass takes effect even if the default user's line had that password before. */
static const char *take_requirepass(const struct users_merge *m, const char *password,
				    struct buf *out)
{
	char text[SETTINGS_VALUE_MAX + 1];
	const int len = snprintf(text, sizeof(text), ">%s", password);
	const struct arg name = { (const uint8_t *)"default", 7 };
	const struct arg rule = { (const uint8_t *)text, (uint32_t)len };
	const char *error = users_merge_passwords(m, out);

	if (!error)
		error = users_set(out, &name, 1, &rule, false);
	explicit_bzero(text, sizeof(text));
	return error;
}

/* `password` is the merged requirepass. */
static const char *merge_users(const struct config_merge *m, const char *password, struct buf *out,
			       struct buf *warnings)
{
	const char *configured = m->files.settings->requirepass;
	const struct users_merge users = { m->base.users, m->running.users, m->files.users,
					   strcmp(password, configured) != 0 ? configured : NULL };
	const char *error = users_merge(&users, out, warnings);

	if (!error && strcmp(password, m->running.settings->requirepass) != 0 &&
	    password_is_valid(m->files.users, password))
		error = take_requirepass(&users, password, out);
	return error;
}

/* Authentication ends only if neither the files nor a kept password ask for it. */
static const char *guard_auth(const struct config_merge *m, const char *password, struct buf *users,
			      struct buf *warnings)
{
	if (!users_require_auth(m->running.users) || users_require_auth(users))
		return NULL;
	if (users_require_auth(m->files.users))
		return users_copy_default(users, m->files.users);
	if (password[0] != '\0' && strcmp(password, m->files.settings->requirepass) != 0)
		return users_set_password(users, password);
	buf_append_str(warnings, USERS_AUTH_OFF "\n");
	return NULL;
}

const char *config_check_password(const struct config_merge *m, struct buf *warnings)
{
	const char *old = m->base.settings->requirepass, *new = m->files.settings->requirepass;
	const bool is_edited = strcmp(old, new) != 0;

	if (password_is_ignored(m->files.users, new)) {
		if (is_edited)
			return PASSWORD_IGNORED "\n";
		buf_append_str(warnings, PASSWORD_IGNORED "\n");
	} else if (is_edited && password_is_valid(m->files.users, old)) {
		buf_append_str(warnings, "the previous requirepass stays valid, because the user "
					 "default is defined with it\n");
	} else if (is_edited && new[0] == '\0' && users_require_auth(m->files.users)) {
		buf_append_str(warnings, "requirepass was removed; the user default now has the "
					 "passwords in its line, which may be older\n");
	}
	return NULL;
}

void config_list_changes(const struct config_view *base, const struct config_view *running,
			 struct buf *names)
{
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(base->settings, running->settings, id))
			buf_printf(names, " %s", settings_name(id));
	}
	if (!replicated_users_are_on(running->settings) &&
	    !users_are_equal(base->users, running->users))
		buf_append_str(names, " users");
}

/* Adds the run-time values to the files' one at a time. One may depend on another, so it repeats
 * that until no more fit. */
void config_drop_conflicts(const struct settings *files, struct settings *settings,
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

const char *config_merge(const struct config_merge *m, struct settings *settings, struct buf *users,
			 struct buf *warnings)
{
	const char *error;

	*settings = *m->files.settings;
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_differs(m->base.settings, m->running.settings, id))
			merge_setting(m, id, settings, warnings);
	}
	keep_auto_limit(m, SETTING_ID_maxmemory, m->running.settings->maxmemory,
			&settings->maxmemory, warnings);
	keep_auto_limit(m, SETTING_ID_node_memory, m->running.settings->node_memory,
			&settings->node_memory, warnings);
	if (replicated_users_are_on(settings)) { /* replicated_users.h merges the edits */
		users_copy(users, m->running.users);
		return NULL;
	}
	error = merge_users(m, settings->requirepass, users, warnings);
	return error ? error : guard_auth(m, settings->requirepass, users, warnings);
}
