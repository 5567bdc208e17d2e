/* Commands at the ends of lists: LPUSH, RPUSH, LPUSHX, RPUSHX, LPOP, RPOP. */
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "exec/handlers.h"
#include "types/list/command/list_common.h"

/* ---- pushing ---- */

static void push(struct exec *x, bool at_head, bool only_if_there)
{
	struct key k;
	struct list_edit ed;
	uint64_t bytes = 0;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!exec_is_type(x, e, TYPE_LIST))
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

bool list_pop(struct exec *x, const struct key *k, struct entry *e, bool at_head, uint64_t n)
{
	struct list_edit ed;
	struct list_place place;
	uint64_t count = list_count(e);
	if (n > count)
		n = count;
	resp_write_array_head(x->reply, n);
	if (!list_seek(e, at_head ? 0 : -1, &place))
		return true;
	if (!list_reply(x, &place, n, !at_head))
		return false;
	list_notify_pop(x, k, at_head);
	mut_list_open(&ed, x->sh, x->db, k, e);
	mut_list_remove(&ed, at_head ? 0 : count - n, n);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
	return true;
}

/* The element at one end, removed and answered by itself. */
static void list_pop_one(struct exec *x, const struct key *k, struct entry *e, bool at_head)
{
	struct list_edit ed;
	struct list_place place;
	(void)list_seek(e, at_head ? 0 : -1, &place);
	if (!list_reply(x, &place, 1, false))
		return;
	list_notify_pop(x, k, at_head);
	mut_list_open(&ed, x->sh, x->db, k, e);
	mut_list_remove(&ed, place.index, 1);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
}

static void pop(struct exec *x, bool at_head)
{
	struct key k;
	int64_t n = -1;
	if (x->argc > 3) {
		exec_errorf(x, "ERR wrong number of arguments for '%s' command", x->cmd->name);
		return;
	}
	if (x->argc == 3 && !exec_i64_within(x, 2, 0, INT64_MAX, ERR_NOT_POSITIVE, &n))
		return;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!exec_is_type(x, e, TYPE_LIST))
		return;
	if (!e && n >= 0)
		resp_write_nil_array(x->reply, x->resp);
	else if (!e)
		resp_write_nil(x->reply, x->resp);
	else if (n > 0)
		(void)list_pop(x, &k, e, at_head, (uint64_t)n);
	else if (n == 0)
		resp_write_array_head(x->reply, 0);
	else
		list_pop_one(x, &k, e, at_head);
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

static void reply_key(struct exec *x, const struct key *k)
{
	resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, k->ptr, k->len);
}

static void pop_or_wait(struct exec *x, bool at_head)
{
	uint64_t timeout_ms;
	uint32_t end = x->argc - 1;
	if (!exec_timeout(x, end, &timeout_ms))
		return;
	for (uint32_t i = 1; i < end; i++) {
		struct key k;
		exec_key(x, i, &k);
		struct entry *e = exec_lookup_write(x, &k);
		if (!exec_is_type(x, e, TYPE_LIST))
			return;
		if (!e || !exec_may_pop(x, &k))
			continue;
		reply_key(x, &k);
		if (exec_is_own(x, &k)) {
			list_pop_one(x, &k, e, at_head);
			return;
		}
		const struct arg pop[] = { arg_of_text(at_head ? "lpop" : "rpop"), x->argv[i] };
		(void)exec_ship(x, &k, at_head ? COMMAND_lpop : COMMAND_rpop, 2, pop, x->reply);
		return;
	}
	if (!exec_wait(x, AWAIT_LIST, 1, end - 1, 1, timeout_ms))
		resp_write_nil_array(x->reply, x->resp);
}

void run_blpop(struct exec *x)
{
	pop_or_wait(x, true);
}

void run_brpop(struct exec *x)
{
	pop_or_wait(x, false);
}
