/* Commands that change one set, or move a member. */
#include "bulkhead/store/pack.h"
#include "exec/exec.h"
#include "types/set/command/set_common.h"

void run_sadd(struct exec *x)
{
	struct key k;
	struct entry *e;
	struct set_edit ed;
	int64_t added = 0;
	if (!lookup_write(x, 1, TYPE_SET, &k, &e))
		return;
	mut_set_open(&ed, x->sh, x->db, &k, e);
	mut_set_expect(&ed, x->argc - 2);
	for (uint32_t i = 2; !e && i < x->argc; i++)
		ed.room += pack_element_bytes(x->argv[i].ptr, x->argv[i].len);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct set_member m = set_arg_member(x, i);
		added += mut_set_add(&ed, &m);
	}
	(void)mut_set_close(&ed);
	if (added > 0)
		exec_notify(x, &k, NOTIFY_SET, "sadd");
	resp_write_int(x->reply, added);
}

void run_srem(struct exec *x)
{
	struct key k;
	struct entry *e;
	struct set_edit ed;
	int64_t removed = 0;
	if (!lookup_write(x, 1, TYPE_SET, &k, &e))
		return;
	mut_set_open(&ed, x->sh, x->db, &k, e);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct set_member m = set_arg_member(x, i);
		removed += mut_set_remove(&ed, &m);
	}
	if (removed > 0)
		exec_notify(x, &k, NOTIFY_SET, "srem");
	(void)mut_set_close(&ed);
	resp_write_int(x->reply, removed);
}

void run_smove(struct exec *x)
{
	struct key from, to;
	struct set_edit ed;
	struct set_member m = set_arg_member(x, 3);
	exec_key(x, 1, &from);
	exec_key(x, 2, &to);
	struct entry *source = exec_lookup_write(x, &from);
	struct entry *target = exec_lookup_write(x, &to);
	if (!source) {
		resp_write_int(x->reply, 0);
		return;
	}
	if (!exec_is_type(x, source, TYPE_SET) || !exec_is_type(x, target, TYPE_SET))
		return;
	bool is_there = set_holds(source, &m);
	if (is_there && source != target) {
		const struct arg remove[] = { arg_of_text("srem"), x->argv[1], x->argv[3] };
		if (!exec_is_own(x, &from) && !exec_ship(x, &from, COMMAND_srem, 3, remove, NULL))
			return;
		if (exec_is_own(x, &from)) {
			mut_set_open(&ed, x->sh, x->db, &from, source);
			(void)mut_set_remove(&ed, &m);
			exec_notify(x, &from, NOTIFY_SET, "srem");
			(void)mut_set_close(&ed);
		}
		mut_set_open(&ed, x->sh, x->db, &to, target);
		bool is_new = mut_set_add(&ed, &m);
		(void)mut_set_close(&ed);
		if (is_new)
			exec_notify(x, &to, NOTIFY_SET, "sadd");
	}
	resp_write_int(x->reply, is_there);
}

/* ---- SPOP ---- */

static void pop_all(struct exec *x, const struct key *k, struct entry *e)
{
	struct set_reply r = { .x = x };
	resp_write_set_head(x->reply, x->resp, set_count(e));
	if (!set_each(e, set_reply_member, &r))
		return;
	exec_notify(x, k, NOTIFY_SET, "spop");
	mut_key_remove(x->sh, x->db, k, e, REMOVE_DELETED);
}

static void pop_some(struct exec *x, const struct key *k, struct entry *e, uint64_t n)
{
	struct set_reply r = { .x = x };
	struct set_edit ed;
	mut_set_open(&ed, x->sh, x->db, k, e);
	const bool fits = mut_set_pop(&ed, n, set_reply_member, &r);
	exec_notify(x, k, NOTIFY_SET, "spop");
	(void)mut_set_close(&ed);
	if (!fits)
		exec_abort(x, ERR_OOM_REPLY);
}

static void pop_with_count(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t n;
	if (!exec_i64_within(x, 2, 0, INT64_MAX, ERR_NOT_POSITIVE, &n))
		return;
	if (!lookup_write(x, 1, TYPE_SET, &k, &e))
		return;
	if (!e || n == 0) {
		resp_write_set_head(x->reply, x->resp, 0);
	} else if ((uint64_t)n >= set_count(e)) {
		pop_all(x, &k, e);
	} else {
		resp_write_set_head(x->reply, x->resp, (uint64_t)n);
		pop_some(x, &k, e, (uint64_t)n);
	}
}

void run_spop(struct exec *x)
{
	struct key k;
	struct entry *e;
	if (x->argc == 3) {
		pop_with_count(x);
		return;
	}
	if (x->argc > 3) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (!lookup_write(x, 1, TYPE_SET, &k, &e))
		return;
	if (e)
		pop_some(x, &k, e, 1);
	else
		resp_write_nil(x->reply, x->resp);
}
