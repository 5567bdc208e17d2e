/* Commands that push to the ends of lists, or pop from them. */
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/list/command/list_common.h"

/* ---- pushing ---- */

static void push(struct exec *x, bool at_head, bool only_if_there)
{
	struct key k;
	struct entry *e;
	struct list_edit ed;
	uint64_t bytes = 0;
	if (!lookup_write(x, 1, TYPE_LIST, &k, &e))
		return;
	if (!e && only_if_there) {
		resp_write_int(x->reply, 0);
		return;
	}
	for (uint32_t i = 2; i < x->argc; i++)
		bytes += x->argv[i].len;
	mut_list_open(&ed, x->sh, x->db, &k, e);
	mut_list_expect(&ed, bytes, x->argc - 2);
	for (uint32_t i = 2; !e && !ed.list && i < x->argc; i++)
		ed.room += pack_element_bytes(x->argv[i].ptr, x->argv[i].len);
	for (uint32_t i = 2; i < x->argc; i++)
		mut_list_push(&ed, at_head, x->argv[i].ptr, x->argv[i].len);
	resp_write_int(x->reply, (int64_t)ed.count);
	(void)mut_list_close(&ed, LIST_FIT_NOT);
	list_notify_push(x, &k, at_head);
}

void run_lpush(struct exec *x)
{
	push(x, true, false);
}

void run_rpush(struct exec *x)
{
	push(x, false, false);
}

void run_lpushx(struct exec *x)
{
	push(x, true, true);
}

void run_rpushx(struct exec *x)
{
	push(x, false, true);
}

/* ---- popping ---- */

/* Answers n > 0 elements at one end, which are there, without a head, and removes them. */
static void take(struct exec *x, const struct key *k, struct entry *e, bool at_head, uint64_t n)
{
	struct list_edit ed;
	struct list_place place;
	(void)list_seek(e, at_head ? 0 : -1, &place);
	if (!list_reply(x, &place, n, !at_head))
		return;
	list_notify_pop(x, k, at_head);
	mut_list_open(&ed, x->sh, x->db, k, e);
	mut_list_remove(&ed, at_head ? 0 : ed.count - n, n);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
}

/* The same for up to n > 0 elements, as an array. */
static void take_array(struct exec *x, const struct key *k, struct entry *e, bool at_head,
		       uint64_t n)
{
	n = num_min(n, list_count(e));
	resp_write_array_head(x->reply, n);
	take(x, k, e, at_head, n);
}

static void pop(struct exec *x, bool at_head)
{
	struct key k;
	struct entry *e;
	int64_t n = -1;
	if (x->argc > 3) {
		(void)refuse_arity(x);
		return;
	}
	if (x->argc == 3 && !exec_i64_within(x, 2, 0, INT64_MAX, ERR_NOT_POSITIVE, &n))
		return;
	if (!lookup_write(x, 1, TYPE_LIST, &k, &e))
		return;
	if (!e && n >= 0)
		resp_write_nil_array(x->reply, x->resp);
	else if (!e)
		resp_write_nil(x->reply, x->resp);
	else if (n > 0)
		take_array(x, &k, e, at_head, (uint64_t)n);
	else if (n == 0)
		resp_write_array_head(x->reply, 0);
	else
		take(x, &k, e, at_head, 1);
}

void run_lpop(struct exec *x)
{
	pop(x, true);
}

void run_rpop(struct exec *x)
{
	pop(x, false);
}

/* ---- BLPOP, BRPOP ---- */

static void pop_or_wait(struct exec *x, bool at_head)
{
	struct key k;
	struct entry *e;
	uint64_t timeout_ms;
	uint32_t keys = x->argc - 2;
	if (!exec_timeout(x, x->argc - 1, &timeout_ms) ||
	    !lookup_poppable(x, 1, keys, TYPE_LIST, &k, &e))
		return;
	if (e == NULL) {
		if (!exec_wait(x, AWAIT_LIST, 1, keys, 1, timeout_ms))
			resp_write_nil_array(x->reply, x->resp);
		return;
	}
	resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, k.ptr, k.len);
	if (exec_is_own(x, &k)) {
		take(x, &k, e, at_head, 1);
		return;
	}
	const struct arg pop[] = { arg_of_text(at_head ? "lpop" : "rpop"), exec_key_arg(&k) };
	(void)exec_ship(x, &k, at_head ? COMMAND_lpop : COMMAND_rpop, 2, pop, x->reply);
}

void run_blpop(struct exec *x)
{
	pop_or_wait(x, true);
}

void run_brpop(struct exec *x)
{
	pop_or_wait(x, false);
}

/* ---- LMPOP, BLMPOP ---- */

static const struct mpop lmpop = {
	.type = TYPE_LIST,
	.awaited = AWAIT_LIST,
	.command = COMMAND_lmpop,
	.name = "lmpop",
	.head = "left",
	.tail = "right",
	.pop = take_array,
};

void run_lmpop(struct exec *x)
{
	mpop_run(x, &lmpop, false);
}

void run_blmpop(struct exec *x)
{
	mpop_run(x, &lmpop, true);
}
