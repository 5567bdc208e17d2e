/*
 * Settings on their way from process to process: "name = value" lines without sections, which are
 * a configuration file too. A secret goes only to the roles that need it.
 */
#include "settings-local.h"

#include <string.h>

/* A blank at an end would be lost, and outer quotes would be taken off. A file would be refused
 * for what looks like a comment, other quotes or a no-break space. */
static bool needs_quotes(const struct settings_row *row, const char *value, size_t len)
{
	return row->kind == KIND_STRING && len > 0 &&
	       (strchr(" \t\v\f\"'", value[0]) || strchr(" \t\v\f", value[len - 1]) ||
		strpbrk(value, "#;\xa0\xe2"));
}

void settings_format_line(const struct settings *s, enum settings_id id, struct buf *out)
{
	char value[SETTINGS_VALUE_MAX];
	size_t len = settings_get(s, id, value);
	const char *quote = needs_quotes(&settings_rows[id], value, len) ? "\"" : "";

	buf_printf(out, "%s = %s%s%s", settings_rows[id].name, quote, value, quote);
	explicit_bzero(value, len);
}

static void append_line(const struct settings *s, enum settings_id id, struct buf *out)
{
	settings_format_line(s, id, out);
	buf_append(out, "\n", 1);
}

void settings_encode(const struct settings *s, unsigned roles, struct buf *out)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const struct settings_row *row = &settings_rows[id];

		if (!(row->flags & SETTING_SENSITIVE) || (row->roles & roles))
			append_line(s, (enum settings_id)id, out);
	}
}

/* Never looks at the machine: a role may have lost the right to open files by now. */
bool settings_decode(struct settings *s, const char *text, size_t len, struct buf *errors)
{
	struct settings next;

	settings_init_fixed(&next);
	if (!settings_parse_text(&next, "settings", text, len, errors))
		return false;
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		if (!next.is_auto[id])
			continue;
		buf_printf(errors, "settings: %s is missing\n", settings_rows[id].name);
		return false;
	}
	*s = next;
	settings_wipe(&next);
	return true;
}

void settings_encode_changes(const struct settings *old, const struct settings *next,
			     struct buf *out)
{
	for (int id = 0; id < SETTINGS_COUNT; id++)
		if (!settings_equal(old, next, (enum settings_id)id))
			append_line(next, (enum settings_id)id, out);
}

void settings_encode_config_set(const struct settings *old, const struct settings *next,
				const struct settings_text *args, size_t n_args, struct buf *out)
{
	settings_encode_changes(old, next, out);
	settings_encode_tls_reload(old, next, args, n_args, out);
	for (size_t i = 0; i < n_args && next->replicate_users; i += 2) {
		if (settings_find(args[i].data, args[i].len) == SETTING_ID_requirepass &&
		    settings_equal(old, next, SETTING_ID_requirepass))
			append_line(next, SETTING_ID_requirepass, out);
	}
}

/* "auto" is refused too: it is for those who write files, and would go unnoticed here. */
bool settings_apply_changes(struct settings *s, const char *text, size_t len,
			    char reason[SETTINGS_REASON_MAX])
{
	struct settings next = *s;
	struct buf errors;
	bool is_good;

	buf_init(&errors);
	is_good = settings_parse_text(&next, "change", text, len, &errors);
	if (!is_good)
		settings_first_error(&errors, reason);
	for (int id = 0; is_good && id < SETTINGS_COUNT; id++) {
		const struct settings_row *row = &settings_rows[id];
		bool is_new_auto = next.is_auto[id] && !s->is_auto[id];

		if (is_new_auto || (!(row->flags & SETTING_RELOADABLE) &&
				    !settings_equal(s, &next, (enum settings_id)id)))
			is_good =
				settings_refuse(reason, "%s cannot change at run time", row->name);
	}
	if (is_good)
		is_good = settings_check(s, &next, reason) < 0;
	if (is_good)
		*s = next;
	settings_wipe(&next);
	buf_free(&errors);
	return is_good;
}
