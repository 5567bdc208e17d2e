/* Changes to documents as JSON commands. The entry already shows the change. */
#include <inttypes.h>

#include "bulkhead/base/scratch.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "type.h"
#include "types/json/store/document.h"

static bool contains(const struct buf *name, char c)
{
	return name->len > 0 && memchr(name->data, c, name->len) != NULL;
}

/* Returns false, with nothing added, if the name has no safe spelling. Redis' paths skip leading
 * spaces, and have none of JSON's escapes for control characters. */
static bool add_step(struct buf *path, struct json_step step)
{
	static struct scratch_buf memory;
	struct buf *name = scratch_buffer(&memory);
	if (step.name.len == 0) {
		buf_printf(path, "[%" PRIu32 "]", step.index);
		return true;
	}
	json_decode_string(name, json_text(step.name.ptr, step.name.len));
	const char quote = contains(name, '"') ? '\'' : '"';
	if (step.name.ptr[1] == ' ' || contains(name, '\0'))
		return false;
	buf_printf(path, "[%c", quote);
	for (size_t i = 0; i < name->len; i++) {
		buf_append(path, "\\", name->data[i] == '\\' || name->data[i] == quote);
		buf_append(path, &name->data[i], 1);
	}
	buf_printf(path, "%c]", quote);
	return true;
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
	if (range.count == count) /* see replaces_only_element() */
		return send_value(t, "JSON.SET", text);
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
	} else if (t->change.value.len == 0) {
		buf_printf(t->path, "[%" PRIu32 ":%" PRIu32 "]", range.first,
			   range.first + range.count);
		begin(t, "JSON.DEL", 0);
	} else {
		return false;
	}
	return true;
}

/* Replaces the value that the path has reached, if it is short. The path lacks the last
 * `unspelled` bytes of the change's location. */
static bool send_enclosing(const struct translation *t, size_t unspelled)
{
	const struct json_bytes location = { t->change.member.ptr,
					     t->change.member.len - unspelled };
	struct json_value v;
	return json_locate(json_root(feed_entry(t->f, t->e)), location, &v) && v.source == NULL &&
	       send_value(t, "JSON.SET", v);
}

/* Redis 8.8 crashes if an array that has lost its last number gets another kind of value. So such
 * an array is replaced as a whole. */
static bool replaces_only_element(const struct translation *t)
{
	struct json_bytes parent = t->change.member;
	struct json_step step;
	struct json_value array;
	return json_location_pop(&parent, &step) && step.name.len == 0 && step.index == 0 &&
	       json_locate(json_root(feed_entry(t->f, t->e)), parent, &array) &&
	       json_count(array) == 1;
}

static bool send_replacement(const struct translation *t, struct json_value text)
{
	static struct scratch_buf memory;
	if (!replaces_only_element(t))
		return send_value(t, "JSON.SET", text);
	struct buf *array = scratch_buffer(&memory);
	buf_append_str(array, "[");
	buf_append(array, text.text, text.len);
	buf_append_str(array, "]");
	t->path->len -= strlen("[0]");
	return send_value(t, "JSON.SET", json_text(array->data, array->len));
}

/* Returns false, with nothing sent, if no single command makes the change. */
static bool send_change(const struct translation *t)
{
	const struct json_value text = json_text(t->change.value.ptr, t->change.value.len);
	struct json_bytes steps = t->change.member;
	struct json_value target;
	struct json_step step;
	buf_append_str(t->path, "$");
	for (size_t rest = steps.len; json_location_next(&steps, &step); rest = steps.len) {
		if (!add_step(t->path, step))
			return send_enclosing(t, rest);
	}
	if (t->change.operation == JSON_OP_SET)
		return send_replacement(t, text);
	if (t->change.operation == JSON_OP_INCREMENT)
		return send_replacement(t, json_increment_number(&t->change, 1));
	if (!json_locate(json_root(feed_entry(t->f, t->e)), t->change.member, &target))
		return false;
	if (t->change.operation == JSON_OP_INSERT)
		return send_insertion(t, text, json_count(target)) || send_enclosing(t, 0);
	return send_removal(t, json_count(target)) || send_enclosing(t, 0);
}

/* Redis takes one level less. Counting brackets spares most texts the parser. */
static bool is_too_deep(struct json_change change)
{
	const unsigned above = json_location_depth(change.member);
	uint64_t bound = above;
	if (change.operation != JSON_OP_SET && change.operation != JSON_OP_INSERT)
		return false;
	for (size_t i = 0; i < change.value.len && bound < JSON_DEPTH_MAX; i++)
		bound += change.value.ptr[i] == '[' || change.value.ptr[i] == '{';
	return above >= JSON_DEPTH_MAX ||
	       (bound >= JSON_DEPTH_MAX &&
		!json_is_canonical(json_text(change.value.ptr, change.value.len),
				   JSON_DEPTH_MAX - 1 - above));
}

static void translate(struct feed *f, const struct effect *e)
{
	static struct scratch_buf path;
	if (is_too_deep(json_change_of(e)))
		feed_refuse(f, FEED_DEEP_JSON);
	if (!send_change(&(struct translation){ f, e, json_change_of(e), scratch_buffer(&path) }))
		feed_resend(f, e);
}

const struct feed_type json_feed = { FEED_METHODS(translate), .probe = "JSON.TYPE" };
