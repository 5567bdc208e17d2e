#include "users-local.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/password_note.h"

/* Returns true if the default user needs no line, so that requirepass stays the only copy of its
 * password. An ACL file keeps its copy, because Redis ignores requirepass beside such a file. */
static bool is_implied(const struct settings *s, const char *configured, const struct buf *users)
{
	return users_default_is_implied(users, configured) && !(s->aclfile[0] && configured[0]);
}

static void put_default(const struct settings *s, const char *configured, const struct buf *users,
			const struct buf *old, struct buf *out)
{
	const struct users_line line = users_text_find(users, &users_default_name);

	if (is_implied(s, configured, users))
		return;
	password_put_note(users, old, s->requirepass, configured, out);
	buf_append(out, users->data + line.begin, line.end - line.begin);
}

void users_save_all(const struct settings *s, const char *configured, const struct buf *users,
		    const struct buf *old, struct buf *out)
{
	const struct users_line line = users_text_find(users, &users_default_name);

	buf_reserve(out, users->len);
	buf_append(out, users->data, line.begin);
	put_default(s, configured, users, old, out);
	buf_append(out, users->data + line.end, users->len - line.end);
}

static bool defines_default(const struct text_line *line)
{
	char keyword[sizeof("user") + 1], name[sizeof("default") + 1];
	struct buf text = { 0 };

	buf_append(&text, line->start, line->len);
	buf_append(&text, "", 1);
	const bool is_default = sscanf(text.data, "%5s %8s", keyword, name) == 2 &&
				keyword[0] != '#' && strcmp(name, "default") == 0;

	buf_wipe(&text);
	return is_default;
}

void users_save_default(const struct settings *s, const char *configured, const struct buf *users,
			const struct buf *old, struct buf *out)
{
	const char *at = old->data + lines_bom_len(old->data, old->len);
	struct text_line line;

	while (lines_next(&at, old->data + old->len, &line)) {
		if (!defines_default(&line) && !password_note_value(&line)) {
			buf_append(out, line.start, line.len);
			buf_append_str(out, "\n");
		}
	}
	put_default(s, configured, users, old, out);
}
