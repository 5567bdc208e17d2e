/*
 * CONFIG REWRITE of a file in the syntax of redis.conf. A changed setting replaces its first line,
 * and its other lines are removed; everything else stays. Included files are not changed, so in a
 * file that has any, changed settings go to the end, where they override them.
 */
#include "settings-local.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/password_note.h"

struct rewrite {
	const struct settings *s;
	const struct buf *users; /* NULL: those of the file stay */
	bool is_changed[SETTINGS_COUNT], is_written[SETTINGS_COUNT];
	bool has_include, has_written_users;
	struct buf *out;
};

static bool is_directive(const struct text_line *line, const char *wanted)
{
	const char *name;
	size_t len = settings_redis_name(line, &name);

	return len == strlen(wanted) && strncasecmp(name, wanted, len) == 0;
}

static int count_directives(const struct buf *text, const char *name)
{
	const char *pos = text->data + lines_bom_len(text->data, text->len);
	struct text_line line;
	int n = 0;

	while (lines_next(&pos, text->data + text->len, &line))
		n += is_directive(&line, name);
	return n;
}

static void put_word(struct buf *out, const char *word, size_t len)
{
	bool is_plain = len > 0 && word[0] != '=' && word[0] != ':'; /* those would look like INI */

	for (size_t i = 0; i < len; i++)
		is_plain &= isgraph((unsigned char)word[i]) && !strchr("\"'", word[i]);
	buf_append_str(out, is_plain ? " " : " \"");
	for (size_t i = 0; i < len; i++) {
		if (!is_plain && (word[i] == '"' || word[i] == '\\'))
			buf_append_str(out, "\\");
		buf_append(out, &word[i], 1);
	}
	buf_append_str(out, is_plain ? "" : "\"");
}

/* Ends the line too. */
static void put_words(struct buf *out, const char *text, size_t len)
{
	const char *end = text + len, *blank;

	for (; (blank = memchr(text, ' ', (size_t)(end - text))); text = blank + 1)
		put_word(out, text, (size_t)(blank - text));
	put_word(out, text, (size_t)(end - text));
	buf_append_str(out, "\n");
}

static void put_setting(struct rewrite *rw, int id)
{
	const char *name = settings_rows[id].name;
	struct settings_directive d;
	char value[SETTINGS_VALUE_MAX] = "auto";

	if (!rw->s->is_auto[id])
		settings_get(rw->s, (enum settings_id)id, value);
	if (id == SETTING_ID_save && rw->has_include) /* its lines add up */
		buf_append_str(rw->out, "save \"\"\n");
	buf_append_str(rw->out, name);
	if (settings_directive_find(name, strlen(name), &d) && d.takes_words) {
		put_words(rw->out, value, strlen(value));
	} else {
		put_word(rw->out, value, strlen(value));
		buf_append_str(rw->out, "\n");
	}
	explicit_bzero(value, sizeof(value));
	rw->is_written[id] = true;
}

static void put_users(struct rewrite *rw)
{
	const size_t skipped = strlen("user ");
	struct text_line line;

	for (const char *pos = rw->users->data;
	     lines_next(&pos, rw->users->data + rw->users->len, &line);) {
		if (password_note_value(&line)) {
			buf_printf(rw->out, "%.*s\n", (int)line.len, line.start);
			continue;
		}
		buf_append_str(rw->out, "user");
		put_words(rw->out, line.start + skipped, line.len - skipped);
	}
	rw->has_written_users = true;
}

static void put_line(struct rewrite *rw, const struct text_line *line)
{
	struct settings_directive d = { .id = -1 };
	const char *name;
	size_t len = settings_redis_name(line, &name);

	if (rw->users && (is_directive(line, "user") || password_note_value(line))) {
		if (!rw->has_written_users)
			put_users(rw);
	} else if (len == 0 || !settings_directive_find(name, len, &d) || d.id < 0 ||
		   !rw->is_changed[d.id]) {
		buf_append(rw->out, line->start, (size_t)(line->next - line->start));
		if (line->next == line->start + line->len)
			buf_append_str(rw->out, "\n");
	} else if (!rw->has_include && !rw->is_written[d.id]) {
		put_setting(rw, d.id);
	}
}

/* Compares the settings in effect with those that the file gives. */
static bool find_changes(struct rewrite *rw, const char *path, const struct buf *text, char *reason)
{
	struct buf errors = { 0 }, users = { 0 };
	struct settings file;
	struct settings_parse p = {
		.s = &file, .source = path, .errors = &errors, .users = &users
	};
	bool is_good;

	settings_init_fixed(&file);
	settings_parse_redis(&p, text->data, text->len);
	is_good = p.error_count == 0;
	if (!is_good)
		settings_first_error(&errors, reason);
	else if (rw->users && count_directives(&users, "user") > count_directives(text, "user"))
		is_good = settings_refuse(reason, "users have changed, and some are defined in an "
						  "included file: move them to an aclfile");
	for (int id = 0; id < SETTINGS_COUNT; id++)
		rw->is_changed[id] = !settings_mean_the_same(rw->s, &file, (enum settings_id)id);
	settings_wipe(&file);
	buf_wipe(&users);
	buf_free(&errors);
	return is_good;
}

bool settings_rewrite_redis(const struct settings *s, const struct buf *users, const char *path,
			    const struct buf *text, struct buf *out,
			    char reason[SETTINGS_REASON_MAX])
{
	struct rewrite rw = { .s = s, .users = users, .out = out };
	const size_t bom = lines_bom_len(text->data, text->len);
	struct text_line line;

	if (!find_changes(&rw, path, text, reason))
		return false;
	rw.has_include = count_directives(text, "include") > 0;
	buf_append(out, text->data, bom);
	for (const char *pos = text->data + bom; lines_next(&pos, text->data + text->len, &line);)
		put_line(&rw, &line);
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		if (rw.is_changed[id] && !rw.is_written[id])
			put_setting(&rw, id);
	}
	if (users && !rw.has_written_users)
		put_users(&rw);
	return true;
}
