#include <stdlib.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/store/memory.h"
#include "types/json/command/json-local.h"

enum {
	CHANGES_MAX = 1 << 20, /* of one command; each takes a few microseconds */
	UNCHECKED_BYTES_MAX = 64 << 10,
};

static bool may_allocate(const struct exec *x, uint64_t bytes)
{
	return bytes <= UNCHECKED_BYTES_MAX || memory_allows_heap(x->sh, bytes);
}

/* ---- matches ---- */

bool json_append_checked(struct request *r, struct buf *b, const void *bytes, size_t len)
{
	if (len > b->cap - b->len && !may_allocate(r->x, b->cap + len))
		r->error = ERR_OOM_NODE;
	else
		buf_append(b, bytes, len);
	return r->error == NULL;
}

static bool collect(struct json_selection *s, struct json_value v)
{
	struct request *r = (struct request *)s;
	const struct json_bytes location =
		s->location != NULL ? json_bytes_of(s->location) : JSON_ROOT;
	const struct match m = { v, location, .order = (uint32_t)r->count++ };
	s->work -= (int64_t)(sizeof(m) / 2 + location.len + v.len / 4);
	if (s->location != NULL && r->count > CHANGES_MAX)
		r->error = ERR_TOO_MANY_CHANGES;
	return json_append_checked(r, r->memory, &m, sizeof(m)) &&
	       json_append_checked(r, r->locations, location.ptr, location.len) &&
	       !r->wants_first_only;
}

void json_request_init(struct request *r, struct exec *x)
{
	static struct scratch_buf location, nodes, literals, matches, locations;
	*r = (struct request){
		.selection = { collect,
			       x->cmd->flags & CMD_WRITE ? scratch_buffer(&location) : NULL,
			       JSON_WORK_BASE },
		.x = x,
		.doc = { x->sh, x->db, &r->key, NULL },
		.path = { .nodes = scratch_buffer(&nodes), .literals = scratch_buffer(&literals) },
		.memory = scratch_buffer(&matches),
		.locations = scratch_buffer(&locations),
	};
}

void json_look_up(struct request *r, uint32_t i)
{
	struct exec *x = r->x;
	exec_key(x, i, &r->key);
	r->doc.entry =
		x->cmd->flags & CMD_WRITE ? exec_lookup_write(x, &r->key) : exec_lookup(x, &r->key);
	r->has_changed = false;
	if (r->doc.entry != NULL && entry_type(r->doc.entry) == TYPE_JSON)
		r->selection.work += json_work_for(json_root(r->doc.entry));
}

bool json_open_key(struct request *r, uint32_t i)
{
	json_look_up(r, i);
	return !r->x->is_aborted &&
	       (r->doc.entry == NULL || entry_type(r->doc.entry) == TYPE_JSON ||
		refuse(r->x, "Existing key has wrong Redis type"));
}

void json_use_path(struct request *r, uint32_t i)
{
	(void)json_path_compile(&r->path, i < r->x->argc ? arg_bytes(r->x, i)
							 : (struct json_bytes){ ".", 1 });
	r->wants_first_only = r->path.is_legacy && r->selection.location == NULL;
}

bool json_begin(struct request *r, struct exec *x, uint32_t path)
{
	json_request_init(r, x);
	json_use_path(r, path);
	return json_open_key(r, 1);
}

bool json_select(struct request *r)
{
	if (r->doc.entry == NULL)
		return refuse(r->x, ERR_JSON_NO_KEY);
	if (r->path.error != NULL) {
		exec_errorf(r->x, "Error occurred at position %zu, %s", r->path.error_offset,
			    r->path.error);
		return false;
	}
	buf_clear(r->memory);
	buf_clear(r->locations);
	r->count = 0;
	if (!json_path_select(&r->path, json_root(r->doc.entry), &r->selection))
		r->error = "ERR the path or its pattern needs too much work on this document";
	if (r->error != NULL) {
		buf_clear(r->x->reply);
		return refuse(r->x, r->error);
	}
	r->matches = (void *)r->memory->data;
	for (size_t i = 0, at = 0; i < r->count; at += r->matches[i++].location.len)
		r->matches[i].location.ptr = r->locations->data + at;
	return true;
}

bool json_read_value(struct exec *x, uint32_t i, struct json_parsed *ret)
{
	static struct scratch_buf memory;
	if (!may_allocate(x, (uint64_t)JSON_PARSE_GROWTH * x->argv[i].len))
		return refuse(x, ERR_OOM_NODE);
	if (json_parse(arg_bytes(x, i), scratch_buffer(&memory), ret))
		return true;
	exec_errorf(x, "%s at line %zu column %zu", ret->error, ret->line, ret->column);
	return false;
}

/* ---- changes ---- */

static int by_order(const void *a, const void *b)
{
	const struct match *x = a, *y = b;
	return (x->order > y->order) - (x->order < y->order);
}

static int last_first(const void *a, const void *b)
{
	const struct match *x = a, *y = b;
	return json_location_compare(y->location, x->location) ?: by_order(a, b);
}

static void json_sort_for_changes(struct request *r)
{
	if (r->count > 1)
		qsort(r->matches, r->count, sizeof(*r->matches), last_first);
}

void json_keep_outermost(struct request *r)
{
	size_t kept = 0;
	json_sort_for_changes(r);
	for (size_t i = 0; i < r->count; i++) {
		while (kept > 0 && json_location_contains(r->matches[i].location,
							  r->matches[kept - 1].location))
			kept--;
		r->matches[kept++] = r->matches[i];
	}
	r->count = kept;
}

struct json_value json_current(const struct request *r, const struct match *m)
{
	struct json_value v = m->value;
	const bool exists =
		!r->has_changed || json_locate(json_root(r->doc.entry), m->location, &v);
	BH_ASSERT(exists);
	return v;
}

bool json_may_add(struct request *r, uint64_t places, uint64_t bytes, uint64_t children)
{
	if (places * children > CHANGES_MAX)
		return refuse(r->x, ERR_TOO_MANY_CHANGES);
	if (places * bytes > JSON_BYTES_MAX)
		return refuse(r->x, ERR_ELEMENT_TOO_LARGE);
	return places * bytes <= UNCHECKED_BYTES_MAX || exec_may_store(r->x, places * bytes, 0);
}

void json_note_change(struct request *r, bool has_fitted)
{
	BH_ASSERT(has_fitted);
	r->has_changed = true;
}

void json_notify(const struct request *r)
{
	if (r->has_changed)
		exec_notify(r->x, &r->key, NOTIFY_MODULE, r->x->cmd->name);
}

/* ---- commands that answer for each match ---- */

/* Redis moves elements in this order: by rising name or falling index, and children first. */
static bool is_moved_later(struct json_bytes a, struct json_bytes b)
{
	for (struct json_step x, y; json_location_next(&a, &x);) {
		if (!json_location_next(&b, &y))
			return false;
		if (x.index != y.index)
			return x.name.len > 0 ? json_bytes_compare(x.name, y.name) > 0
					      : x.index < y.index;
	}
	return true;
}

/* A legacy path answers for the match that Redis changes last. */
static const struct match *legacy_match(const struct request *r, const struct edit *e)
{
	const struct match *last = r->matches;
	for (const struct match *m = r->matches; m < r->matches + r->count; m++) {
		if (m->reply_len > 0 && (last->reply_len == 0 || !e->is_positional ||
					 is_moved_later(m->location, last->location)))
			last = m;
	}
	return last;
}

static void join_replies(const struct request *r, const struct edit *e, const char *replies,
			 struct buf *out)
{
	if (r->path.is_legacy) {
		const struct match *m = legacy_match(r, e);
		buf_append(out, replies + m->reply_at, m->reply_len);
		return;
	}
	if (e->has_text_replies)
		buf_append_str(out, "[");
	else
		resp_write_array_head(out, r->count);
	for (const struct match *m = r->matches; m < r->matches + r->count; m++) {
		buf_append(out, ",", e->has_text_replies && m > r->matches);
		if (m->reply_len > 0)
			buf_append(out, replies + m->reply_at, m->reply_len);
		else if (e->has_text_replies)
			buf_append_str(out, "null");
		else
			resp_write_nil(out, r->x->resp);
	}
	buf_append(out, "]", e->has_text_replies);
}

/* Leaves only the matches that are to be changed with a value. */
static bool check_matches(struct request *r, struct edit *e)
{
	uint64_t places = 0;
	for (struct match *m = r->matches; m < r->matches + r->count; m++) {
		if (json_kind(m->value) != e->kind) {
			m->value.len = 0;
			continue;
		}
		const char *error = e->check != NULL ? e->check(e, r, m) : NULL;
		if (error != NULL)
			return refuse(r->x, error);
		places++;
	}
	if (places == 0 && r->path.is_legacy)
		return refuse(r->x, e->none_error);
	return json_may_add(r, places, e->bytes, e->children);
}

void json_edit(struct request *r, struct edit *e)
{
	static struct scratch_buf memory[2];
	struct buf *replies = scratch_buffer(&memory[0]), *text = scratch_buffer(&memory[1]);
	if (!json_select(r))
		return;
	json_sort_for_changes(r);
	if (!check_matches(r, e))
		return;
	for (struct match *m = r->matches; m < r->matches + r->count && !r->x->is_aborted; m++) {
		m->reply_at = replies->len;
		if (m->value.len > 0)
			e->apply(e, r, m, json_current(r, m), replies);
		m->reply_len = (uint32_t)(replies->len - m->reply_at);
	}
	if (r->x->is_aborted)
		return;
	json_notify(r);
	qsort(r->matches, r->count, sizeof(*r->matches), by_order);
	join_replies(r, e, replies->data, e->has_text_replies ? text : r->x->reply);
	if (e->has_text_replies)
		resp_write_bulk(r->x->reply, text->data, text->len);
}
