#include "config/config_merge.h"

#include <string.h>

#include "bulkhead/base/panic.h"

#include "config/password.h"
#include "config/replicated_users.h"
#include "config/users.h"

const char *config_value(const struct settings *s, enum settings_id id,
			 char scratch[SETTINGS_VALUE_MAX])
{
	settings_get(s, id, scratch);
	return s->is_auto[id] ? "auto" : scratch;
}

static bool differs(const struct settings *a, const struct settings *b, enum settings_id id)
{
	char text_a[SETTINGS_VALUE_MAX], text_b[SETTINGS_VALUE_MAX];

	return strcmp(config_value(a, id, text_a), config_value(b, id, text_b)) != 0;
}

bool config_is_overridden(const struct settings *base, const struct settings *running,
			  enum settings_id id)
{
	/* import-mode suspends expiry for one import and must not outlive it. */
	return (settings_flags(id) & SETTING_RELOADABLE) && id != SETTING_ID_import_mode &&
	       differs(base, running, id);
}

void config_copy_setting(struct settings *to, const struct settings *from, enum settings_id id)
{
	char scratch[SETTINGS_VALUE_MAX], reason[SETTINGS_REASON_MAX];

	if (!settings_set(to, settings_name(id), config_value(from, id, scratch), reason))
		panic("cannot copy %s: %s", settings_name(id), reason);
	explicit_bzero(scratch, sizeof(scratch));
}

static void merge_setting(const struct config_merge *m, enum config_keep keep, enum settings_id id,
			  struct settings *out, struct buf *warnings)
{
	bool is_password = id == SETTING_ID_requirepass && m->running.settings->requirepass[0];
	/* A reload must not undo REPLICAOF NO ONE: the old master's data would replace ours. */
	bool is_role = id == SETTING_ID_replicaof || id == SETTING_ID_masterauth ||
		       id == SETTING_ID_masteruser;
	bool is_edited = differs(m->base.settings, m->files.settings, id);

	if (!is_edited && (keep == CONFIG_KEEP_ALL || is_password || is_role)) {
		config_copy_setting(out, m->running.settings, id);
	} else if (differs(m->running.settings, m->files.settings, id)) {
		buf_printf(warnings, "%s: the configured value replaces the one set at run time\n",
			   settings_name(id));
	}
}

/* What was edited in the files' users. A new requirepass shows as a new password of the default
 * user, unless the files define that user. */
struct user_edits {
	bool has_new_password; /* the default user differs in that alone */
	bool has_new_default;  /* it differs in something else */
	bool has_new_users;    /* anything differs, apart from has_new_password */
};

static struct user_edits find_user_edits(const struct config_merge *m)
{
	struct user_edits edits = { 0 };
	struct buf base = { 0 };

	users_copy(&base, m->base.users);
	if (!users_have_same_default(&base, m->files.users)) {
		edits.has_new_password =
			!users_set_password(&base, m->files.settings->requirepass) &&
			users_have_same_default(&base, m->files.users);
		edits.has_new_default = !edits.has_new_password;
	}
	edits.has_new_users = !users_are_equal(&base, m->files.users);
	buf_free(&base);
	return edits;
}

static const char *merge_users(const struct config_merge *m, const char *password, struct buf *out,
			       struct buf *warnings)
{
	struct user_edits edits = find_user_edits(m);
	bool needs_password =
		edits.has_new_password && strcmp(password, m->files.settings->requirepass) == 0;
	const char *error = NULL;

	users_copy(out, edits.has_new_users ? m->files.users : m->running.users);
	if (edits.has_new_users) {
		/* An edit of another user must not unlock the default user. */
		if (!edits.has_new_default && users_require_auth(m->running.users))
			error = users_copy_default(out, m->running.users);
		if (!users_are_equal(m->base.users, m->running.users))
			buf_append_str(warnings, "the configured users have changed and replace "
						 "those set at run time\n");
	}
	if (error || needs_password)
		return error ? error : users_set_password(out, password);
	/* The configured requirepass replaces the running one, with the effect that it has at a
	 * start: a line for the default user may override it. */
	if (password[0] != '\0' && strcmp(password, m->running.settings->requirepass) != 0 &&
	    users_require_auth(m->files.users))
		return users_copy_passwords(out, m->files.users);
	return NULL;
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

const char *config_merge(const struct config_merge *m, enum config_keep keep,
			 struct settings *settings, struct buf *users, struct buf *warnings)
{
	const char *error;

	*settings = *m->files.settings;
	for (enum settings_id id = 0; id < SETTINGS_COUNT; id++) {
		if (config_is_overridden(m->base.settings, m->running.settings, id))
			merge_setting(m, keep, id, settings, warnings);
	}
	if (replicated_users_are_on(settings)) { /* replicated_users.h merges the edits */
		users_copy(users, m->running.users);
		return NULL;
	}
	error = merge_users(m, settings->requirepass, users, warnings);
	return error ? error : guard_auth(m, settings->requirepass, users, warnings);
}
