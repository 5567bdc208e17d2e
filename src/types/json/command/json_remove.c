/* JSON.DEL, JSON.FORGET and JSON.CLEAR. */
#include "types/json/command/json-local.h"

/* Removes the matches from `i` on that are neighbours in an array, and returns their number. */
static size_t remove_neighbours(struct request *r, size_t i)
{
	struct json_bytes parent = r->matches[i].location;
	struct json_step step = { 0 };
	(void)json_location_pop(&parent, &step);
	struct json_range range = { step.index, 1 };
	for (; step.name.len == 0 && i + range.count < r->count; range.first--, range.count++) {
		struct json_bytes other = r->matches[i + range.count].location;
		if (!json_location_pop(&other, &step) || step.index + 1 != range.first ||
		    !json_bytes_equal(other, parent))
			break;
	}
	json_note_change(r, mut_json_remove(&r->doc, parent, range));
	return range.count;
}

/* Redis removes the key with the root's last child. If other nodes take writes, that would also
 * remove the children that they are adding. */
static bool keeps_empty_root(const struct shard *sh)
{
	return sh->recording.recorder != NULL && !sh->fence.has_primary;
}

void run_json_del(struct exec *x)
{
	struct request r;
	if (!json_begin(&r, x, 2) || (r.doc.entry != NULL && !json_select(&r)))
		return;
	json_keep_outermost(&r);
	resp_write_int(x->reply, (int64_t)r.count);
	if (r.count == 0)
		return;
	for (size_t i = 0; r.path.first != 0 && i < r.count;)
		i += remove_neighbours(&r, i);
	if (r.path.first == 0 || (json_root(r.doc.entry).len == 2 && !keeps_empty_root(x->sh))) {
		/* As in Redis, there is no "del" event. */
		const size_t events = notify_mark(x->sh);
		mut_key_remove(x->sh, x->db, &r.key, r.doc.entry, REMOVE_DELETED);
		notify_drop(x->sh, events);
	}
	exec_notify(x, &r.key, NOTIFY_MODULE, "json.del");
}

void run_json_forget(struct exec *x)
{
	run_json_del(x);
}

static bool can_clear(struct json_value v)
{
	return json_is_container(v)
		       ? v.len > 2
		       : json_kind(v) == JSON_KIND_NUMBER && json_number_read(v).real != 0;
}

void run_json_clear(struct exec *x)
{
	struct request r;
	int64_t cleared = 0;
	if ((x->argc > 3 && !refuse_arity(x)) || !json_begin(&r, x, 2) || !json_select(&r))
		return;
	json_keep_outermost(&r);
	for (const struct match *m = r.matches; m < r.matches + r.count; m++) {
		const struct json_value now = json_current(&r, m);
		if (!can_clear(now))
			continue;
		cleared++;
		if (json_is_container(now))
			json_note_change(&r, mut_json_remove(&r.doc, m->location,
							     (struct json_range){
								     0, json_count(now) }));
		else
			json_note_change(&r, mut_json_set(&r.doc, m->location, JSON_LITERAL("0")));
	}
	json_notify(&r);
	resp_write_int(x->reply, cleared);
}
