/* A document is written depth first, a run at a time. The cursor is the chain of *open* values,
 * which the file has in part: of each, the children before `written`, and then the next open value.
 *
 * Metadata is written in the order of its keys, and piecemeal.name holds the last one.
 */
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "checkpoint-local.h"
#include "types/json/store/records.h"

struct cursor {
	bool has_begun;
	unsigned depth; /* open values; 0 again at the end */
	uint32_t written[JSON_STORED_DEPTH_MAX + 1];
};

static struct cursor *cursor_of(const struct piecemeal *v)
{
	return (void *)v->state.data;
}

/* The file now has the whole of the open value at that level. */
static void close_value(struct cursor *at, unsigned level)
{
	at->depth = level;
	if (level > 0)
		at->written[level - 1]++;
}

static void tell(struct checkpoint *c, const struct effect *base, struct json_change change)
{
	const struct effect e = json_effect(base, change);
	checkpoint_tell(c, &e);
}

static void open_value(struct checkpoint *c, const struct effect *base, struct json_bytes location,
		       struct json_value v)
{
	struct cursor *at = cursor_of(&c->value);
	const struct json_value text = v.source != NULL ? json_empty(v.text[0]) : v;
	tell(c, base,
	     (struct json_change){ JSON_OP_SET, location, .value = json_text_bytes(text) });
	at->has_begun = true;
	if (v.source != NULL)
		at->written[at->depth++] = 0;
}

static struct json_value descend(struct json_value v, uint32_t index, struct buf *location)
{
	struct json_child child;
	const bool exists = json_child_at(v, index, &child);
	BH_ASSERT(exists);
	json_location_push(location, index, child.name);
	return child.value;
}

/* Returns a run without its first children: a change may have moved written ones into it. */
static struct json_value rest_of(struct json_value run, uint32_t skipped)
{
	static struct scratch_buf memory;
	struct buf *rest = scratch_buffer(&memory);
	if (skipped == 0)
		return run;
	const char *first = json_seek(run, skipped);
	buf_append(rest, run.text, 1);
	buf_append(rest, first, (size_t)(run.text + run.len - first));
	return json_text(rest->data, rest->len);
}

static void write_run(struct checkpoint *c, const struct effect *base, struct json_value v)
{
	static struct scratch_buf memory;
	struct buf *location = scratch_buffer(&memory);
	struct cursor *at = cursor_of(&c->value);
	const unsigned level = at->depth - 1;
	for (unsigned i = 0; i < level; i++)
		v = descend(v, at->written[i], location);
	struct json_run run = { .text = v };
	uint32_t skipped = at->written[level];
	if (skipped < json_count(v)) {
		if (v.source != NULL)
			(void)v.source->seek(v.node, &skipped, &run);
		const struct json_value text = rest_of(run.text, skipped);
		const struct json_range range = { at->written[level], json_count(text) };
		tell(c, base,
		     (struct json_change){ JSON_OP_INSERT, json_bytes_of(location),
					   json_text_bytes(text), range });
		if (run.nested.source != NULL) {
			v = descend(v, range.first, location);
			open_value(c, base, json_bytes_of(location), v);
			return;
		}
		at->written[level] += range.count;
	}
	if (at->written[level] == json_count(v))
		close_value(at, level);
}

static bool write_records(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	struct buf *last = &c->value.name;
	const struct json_record *r = json_records_from(e, json_bytes_of(last));
	if (r != NULL && json_bytes_equal(json_record_key(r), json_bytes_of(last)))
		r = rope_next(r);
	for (; r != NULL && !checkpoint_has_enough(c); r = rope_next(r)) {
		tell(c, base, json_record_change(r));
		buf_clear(last);
		buf_append(last, r->bytes, r->key_len);
	}
	return r == NULL;
}

static bool write_json(struct checkpoint *c, const struct effect *base, const struct entry *e)
{
	const struct cursor *at = cursor_of(&c->value);
	if (json_is_records(e))
		return write_records(c, base, e);
	if (!at->has_begun)
		open_value(c, base, JSON_ROOT, json_root(e));
	while (at->depth > 0 && !checkpoint_has_enough(c))
		write_run(c, base, json_root(e));
	return at->depth == 0;
}

/* Follows an insertion into the open value at that level, or a removal from it. */
static bool has_children(struct cursor *at, unsigned level, struct effect *e)
{
	struct json_range range = json_change_of(e).range;
	uint32_t *written = &at->written[level];
	const uint32_t present = *written + (level + 1 < at->depth);
	if (range.first >= present)
		return false;
	if (e->operation == JSON_OP_INSERT) {
		*written += range.count;
	} else if (range.count < present - range.first) {
		*written -= range.count;
	} else {
		*written = range.first;
		at->depth = level + 1;
		range.count = present - range.first;
		e->offset = json_range_encode(range);
	}
	return true;
}

static bool json_has(struct piecemeal *v, struct effect *e)
{
	struct cursor *at = cursor_of(v);
	struct json_change change = json_change_of(e);
	unsigned level = 0;
	if (change.operation == JSON_OP_PUT || change.operation == JSON_OP_ERASE)
		return json_bytes_compare(change.member, json_bytes_of(&v->name)) <= 0;
	if (at->depth == 0)
		return at->has_begun;
	for (struct json_step step; json_location_next(&change.member, &step); level++) {
		if (step.index != at->written[level] || level + 1 == at->depth)
			return step.index < at->written[level];
	}
	if (change.operation != JSON_OP_SET)
		return has_children(at, level, e);
	close_value(at, level);
	return true;
}

const struct piece_ops json_pieces = {
	PIECE_METHODS(write_json, json_has),
	.state_bytes = sizeof(struct cursor),
};
