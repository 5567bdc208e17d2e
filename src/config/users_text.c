#include "users-local.h"

#include <string.h>

#include "bulkhead/command/acl.h"
#include "bulkhead/ipc/users.h"

enum { USER_LEN = sizeof("user ") - 1 };

static struct users_line line_at(const struct buf *text, size_t begin)
{
	const char *end = memchr(text->data + begin, '\n', text->len - begin);
	const char *name = text->data + begin + USER_LEN;
	const char *blank = memchr(name, ' ', (size_t)(end - name));

	return (struct users_line){ begin, (size_t)(blank + 1 - text->data),
				    (size_t)(end + 1 - text->data), true };
}

/* The line that has the byte at `at`. None begins before `low`. */
static struct users_line line_around(const struct buf *text, size_t low, size_t at)
{
	const char *newline = memrchr(text->data + low, '\n', at - low);

	return line_at(text, newline ? (size_t)(newline + 1 - text->data) : low);
}

static struct arg name_of(const struct buf *text, const struct users_line *line)
{
	return (struct arg){ (const uint8_t *)text->data + line->begin + USER_LEN,
			     (uint32_t)(line->rules - 1 - line->begin - USER_LEN) };
}

bool users_text_next(const struct buf *text, size_t *at, struct users_entry *ret)
{
	if (*at >= text->len)
		return false;
	const struct users_line line = line_at(text, *at);

	ret->name = name_of(text, &line);
	ret->rules = (struct arg){ (const uint8_t *)text->data + line.rules,
				   (uint32_t)(line.end - line.rules - 1) };
	*at = line.end;
	return true;
}

/* Among the lines between the offsets `low` and `high`. */
static struct users_line find_between(const struct buf *text, size_t low, size_t high,
				      const struct arg *name)
{
	while (low < high) {
		const struct users_line line = line_around(text, low, low + (high - low) / 2);
		const struct arg other = name_of(text, &line);
		const int order = acl_compare(&other, name);

		if (order == 0)
			return line;
		if (order < 0)
			low = line.end;
		else
			high = line.begin;
	}
	return (struct users_line){ low, low, low, false };
}

struct users_line users_text_find(const struct buf *text, const struct arg *name)
{
	return find_between(text, 0, text->len, name);
}

bool users_text_is_deletion(const struct buf *patch, const struct users_line *line)
{
	return users_is_deletion(patch->data + line->rules, line->end - line->rules - 1);
}

size_t users_text_count(const struct buf *text)
{
	size_t n = 0;

	for (size_t at = 0; at < text->len; n++)
		at = (size_t)((char *)memchr(text->data + at, '\n', text->len - at) - text->data) +
		     1;
	return n;
}

void users_text_replace(struct buf *text, const struct users_line *old, const struct buf *line)
{
	buf_reserve(text, line->len);
	memmove(text->data + old->begin + line->len, text->data + old->end, text->len - old->end);
	if (line->len > 0)
		memcpy(text->data + old->begin, line->data, line->len);
	text->len = text->len - (old->end - old->begin) + line->len;
}

/* Removes the lines of all users in the patch, front to back. Returns the length of its new ones.
 */
static size_t remove_old_lines(struct buf *text, const struct buf *patch)
{
	size_t from = 0, to = 0, added = 0;

	for (size_t at = 0; at < patch->len;) {
		const struct users_line line = line_at(patch, at);
		const struct arg name = name_of(patch, &line);
		const struct users_line old = find_between(text, from, text->len, &name);

		if (to != from)
			memmove(text->data + to, text->data + from, old.begin - from);
		to += old.begin - from;
		from = old.end;
		added += users_text_is_deletion(patch, &line) ? 0 : line.end - line.begin;
		at = line.end;
	}
	if (to != from)
		memmove(text->data + to, text->data + from, text->len - from);
	text->len -= from - to;
	return added;
}

void users_text_apply(struct buf *text, const struct buf *patch)
{
	size_t added = remove_old_lines(text, patch), unmoved = text->len;

	buf_reserve(text, added);
	text->len += added;
	for (size_t at = patch->len; added > 0;) {
		const struct users_line line = line_around(patch, 0, at - 1);
		const struct arg name = name_of(patch, &line);

		at = line.begin;
		if (users_text_is_deletion(patch, &line))
			continue;
		const size_t place = find_between(text, 0, unmoved, &name).begin;

		memmove(text->data + place + added, text->data + place, unmoved - place);
		added -= line.end - line.begin;
		memcpy(text->data + place + added, patch->data + line.begin, line.end - line.begin);
		unmoved = place;
	}
}

void users_text_put_deletion(struct buf *patch, const struct arg *name)
{
	buf_append_str(patch, "user ");
	buf_append(patch, name->ptr, name->len);
	buf_append_str(patch, " " USERS_DELETED "\n");
}

void users_text_diff(const struct buf *from, const struct buf *to, struct buf *patch)
{
	for (size_t i = 0, k = 0; i < from->len || k < to->len;) {
		struct users_line old = { 0 }, new = { 0 };
		struct arg old_name = { 0 }, new_name = { 0 };
		int order = i < from->len ? -1 : 1;

		if (i < from->len) {
			old = line_at(from, i);
			old_name = name_of(from, &old);
		}
		if (k < to->len) {
			new = line_at(to, k);
			new_name = name_of(to, &new);
		}
		if (old.is_there && new.is_there)
			order = acl_compare(&old_name, &new_name);
		if (order < 0)
			users_text_put_deletion(patch, &old_name);
		else if (order > 0 || old.end - i != new.end - k ||
			 memcmp(from->data + i, to->data + k, new.end - k) != 0)
			buf_append(patch, to->data + k, new.end - k);
		i = order <= 0 ? old.end : i;
		k = order >= 0 ? new.end : k;
	}
}
