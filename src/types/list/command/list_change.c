/* Commands that change lists inside: LSET, LINSERT, LREM, LTRIM. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/watch.h"
#include "exec/exec.h"
#include "types/list/command/list_common.h"

void run_lset(struct exec *x)
{
	struct key k;
	int64_t index;
	struct list_edit ed;
	struct list_place place;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!e)
		exec_error(x, ERR_NO_KEY);
	if (!e || !exec_is_type(x, e, TYPE_LIST) || !exec_i64(x, 2, NULL, &index))
		return;
	if (!list_seek(e, index, &place)) {
		exec_error(x, "ERR index out of range");
		return;
	}
	mut_list_open(&ed, x->sh, x->db, &k, e);
	mut_list_set(&ed, &place, x->argv[3].ptr, x->argv[3].len);
	(void)mut_list_close(&ed, LIST_FIT_EXACTLY);
	exec_notify(x, &k, NOTIFY_LIST, "lset");
	resp_write_ok(x->reply);
}

void run_linsert(struct exec *x)
{
	struct key k;
	struct list_edit ed;
	struct list_place place;
	const struct arg *pivot = &x->argv[3], *value = &x->argv[4];
	bool is_behind = exec_arg_is(&x->argv[2], "after");
	if (!is_behind && !exec_arg_is(&x->argv[2], "before")) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!e)
		resp_write_int(x->reply, 0);
	if (!e || !exec_is_type(x, e, TYPE_LIST))
		return;
	bool is_there = list_seek(e, 0, &place);
	while (is_there && !pack_equal(place.at, pivot->ptr, pivot->len))
		is_there = list_next(&place);
	if (!is_there) {
		resp_write_int(x->reply, -1);
		return;
	}
	mut_list_open(&ed, x->sh, x->db, &k, e);
	mut_list_insert(&ed, &place, is_behind, value->ptr, value->len);
	resp_write_int(x->reply, (int64_t)ed.count);
	(void)mut_list_close(&ed, LIST_FIT_NOT);
	exec_notify(x, &k, NOTIFY_LIST, "linsert");
}

void run_lrem(struct exec *x)
{
	struct key k;
	int64_t count;
	struct list_edit ed;
	struct list_place place;
	if (!read_signed_count(x, 2, &count))
		return;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!e)
		resp_write_int(x->reply, 0);
	if (!e || !exec_is_type(x, e, TYPE_LIST))
		return;
	bool to_head = count < 0;
	uint64_t max = count == 0 ? UINT64_MAX : (uint64_t)(to_head ? -count : count);
	(void)list_seek(e, to_head ? -1 : 0, &place);
	while (max > 0 && !pack_equal(place.at, x->argv[3].ptr, x->argv[3].len)) {
		if (!(to_head ? list_prev(&place) : list_next(&place)))
			max = 0;
	}
	uint64_t removed = 0;
	if (max > 0) {
		mut_list_open(&ed, x->sh, x->db, &k, e);
		removed = mut_list_remove_equal(&ed, place, to_head, max, x->argv[3].ptr,
						x->argv[3].len);
		exec_notify(x, &k, NOTIFY_LIST, "lrem");
		(void)mut_list_close(&ed, LIST_FIT_HALF);
	}
	resp_write_int(x->reply, (int64_t)removed);
}

void run_ltrim(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t start, end;
	struct list_edit ed;
	if (!exec_i64(x, 2, NULL, &start) || !exec_i64(x, 3, NULL, &end))
		return;
	if (!lookup_write(x, 1, TYPE_LIST, &k, &e))
		return;
	resp_write_ok(x->reply);
	int64_t count = e ? (int64_t)list_count(e) : 0;
	if (!e)
		return;
	bool is_empty = !exec_clip_range(count, &start, &end);
	exec_notify(x, &k, NOTIFY_LIST, "ltrim");
	watch_touch(x->sh, x->db, &k);
	if (!is_empty && start == 0 && end == count - 1)
		return;
	mut_list_open(&ed, x->sh, x->db, &k, e);
	if (is_empty) {
		mut_list_remove(&ed, 0, (uint64_t)count);
	} else {
		mut_list_remove(&ed, (uint64_t)end + 1, (uint64_t)(count - end - 1));
		mut_list_remove(&ed, 0, (uint64_t)start);
	}
	(void)mut_list_close(&ed, LIST_FIT_HALF);
}
