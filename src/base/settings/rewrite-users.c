/* CONFIG REWRITE, the users: they change by commands, so no value of theirs is worth keeping as a
 * person wrote it. All lines "user = ..." give way to new ones at the place of the first, or in a
 * section of their own at the end.
 */
#include "settings-local.h"

#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/password_note.h"

static bool is_user(const char *line, const char *end)
{
	while (line < end && strchr(" \t", *line))
		line++;
	if (end - line < 5 || strncasecmp(line, "user", 4) != 0)
		return false;
	line += 4;
	while (line < end && strchr(" \t", *line))
		line++;
	return line < end && (*line == '=' || *line == ':');
}

/* "user NAME RULES" as "user = NAME RULES" */
static bool put_users(const struct buf *users, struct buf *out)
{
	const char *at = users->data, *end = at + users->len;

	while (at < end) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));
		size_t n = (size_t)(newline + 1 - at);

		if (n + 4 > SETTINGS_LINE_MAX)
			return false;
		if (at[0] == '#')
			buf_append(out, at, n);
		else
			buf_printf(out, "user = %.*s", (int)n - 5, at + 5);
		at = newline + 1;
	}
	return true;
}

bool settings_rewrite_users(const struct buf *users, const struct buf *text, struct buf *out)
{
	size_t bom = lines_bom_len(text->data, text->len);
	const char *at = text->data + bom, *end = text->data + text->len;
	struct text_line line;
	bool is_written = false;

	buf_append(out, text->data, bom);
	while (lines_next(&at, end, &line)) {
		if (!is_user(line.start, line.next) && !password_note_value(&line)) {
			buf_append(out, line.start, (size_t)(line.next - line.start));
		} else if (!is_written) {
			if (!put_users(users, out))
				return false;
			is_written = true;
		}
	}
	if (is_written || users->len == 0)
		return true;
	if (out->len > 0 && out->data[out->len - 1] != '\n')
		buf_append_str(out, "\n");
	buf_printf(out, "%s[" SETTINGS_USERS_SECTION "]\n", out->len > 0 ? "\n" : "");
	return put_users(users, out);
}
