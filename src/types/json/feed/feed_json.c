/* Changes to documents as JSON commands. The entry already shows the change. */
#include <inttypes.h>

#include "bulkhead/base/scratch.h"
#include "type.h"
#include "types/json/store/document.h"

/* Redis' paths lack most escape sequences, so this fails for a name that has one. */
static bool add_step(struct buf *path, struct json_step step)
{
	if (step.name.len == 0) {
		buf_printf(path, "[%" PRIu32 "]", step.index);
		return true;
	}
	buf_printf(path, "[%.*s]", (int)step.name.len, step.name.ptr);
	return memchr(step.name.ptr, '\\', step.name.len) == NULL;
}

struct translation {
	struct feed *f;
	const struct effect *e;
	struct json_change change;
	struct buf *path;
};

static void begin(const struct translation *t, const char *name, uint64_t more)
{
	feed_command(t->f, t->e, name, 1 + more);
	feed_bytes(t->f, t->path->data, t->path->len);
}

static bool send_value(const struct translation *t, const char *name, struct json_value text)
{
	begin(t, name, 1);
	feed_bytes(t->f, text.text, text.len);
	return true;
}

/* Redis adds to strings and objects only at the end. The order of members is not kept, because
 * Redis changes it at each removal anyway. */
static bool send_insertion(const struct translation *t, struct json_value text, uint32_t count)
{
	const struct json_range range = t->change.range;
	struct json_child child;
	if (!json_child_at(text, 0, &child))
		return range.first + range.count == count && send_value(t, "JSON.STRAPPEND", text);
	if (range.count > 1)
		return false;
	if (child.name.len > 0)
		return add_step(t->path, (struct json_step){ 0, child.name }) &&
		       send_value(t, "JSON.SET", child.value);
	begin(t, "JSON.ARRINSERT", 2);
	feed_int(t->f, range.first);
	feed_bytes(t->f, child.value.text, child.value.len);
	return true;
}

static bool send_removal(const struct translation *t, uint32_t count)
{
	const struct json_range range = t->change.range;
	if (count == 0) { /* JSON.DEL of the root's last child would remove the key */
		begin(t, "JSON.CLEAR", 0);
	} else if (range.count == 1 &&
		   add_step(t->path, (struct json_step){ range.first, t->change.value })) {
		begin(t, "JSON.DEL", 0);
	} else if (t->change.value.len == 0 && (range.first == 0 || range.first == count)) {
		const int64_t start = range.first == 0 ? range.count : 0;
		begin(t, "JSON.ARRTRIM", 2);
		feed_int(t->f, start);
		feed_int(t->f, start + count - 1);
	} else {
		return false;
	}
	return true;
}

/* Returns false, with nothing sent, if no single command makes the change. */
static bool send_change(const struct translation *t)
{
	const struct json_value text = json_text(t->change.value.ptr, t->change.value.len);
	struct json_bytes steps = t->change.member;
	struct json_value target;
	buf_append_str(t->path, "$");
	for (struct json_step step; json_location_next(&steps, &step);) {
		if (!add_step(t->path, step))
			return false;
	}
	if (t->change.operation == JSON_OP_SET)
		return send_value(t, "JSON.SET", text);
	if (t->change.operation == JSON_OP_INCREMENT)
		return send_value(t, "JSON.SET", json_increment_number(&t->change, 1));
	if (!json_locate(json_root(feed_entry(t->f, t->e)), t->change.member, &target))
		return false;
	if (t->change.operation == JSON_OP_INSERT)
		return send_insertion(t, text, json_count(target));
	return send_removal(t, json_count(target));
}

static void translate(struct feed *f, const struct effect *e)
{
	static struct scratch_buf path;
	if (!send_change(&(struct translation){ f, e, json_change_of(e), scratch_buffer(&path) }))
		feed_resend(f, e);
}

const struct feed_type json_feed = { FEED_METHODS(translate), .probe = "JSON.TYPE" };
