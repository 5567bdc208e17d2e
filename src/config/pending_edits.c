#include "config-local.h"

#include <stdio.h>
#include <string.h>

static bool is_edited(const struct settings *base, const struct settings *files,
		      enum settings_id id)
{
	char before[SETTINGS_VALUE_MAX], now[SETTINGS_VALUE_MAX];

	return ((base->sources[id] | files->sources[id]) & ~SETTING_FROM_FILE) == 0 &&
	       strcmp(config_value(base, id, before), config_value(files, id, now)) != 0;
}

bool pending_edits_keep_settings(const struct settings *base, const struct settings *files,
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

void pending_edits_keep_users(const struct buf *base, const struct buf *files,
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
