/* Commands that take from one list and give to another: LMOVE, RPOPLPUSH, and BLMOVE, BRPOPLPUSH,
 * which wait for an element. */
#include "bulkhead/base/mem.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/list/command/list_common.h"

/* LEFT or RIGHT; answers a syntax error and returns false. */
static bool list_end_argument(struct exec *x, uint32_t i, bool *ret_is_head)
{
	*ret_is_head = exec_arg_is(&x->argv[i], "left");
	return *ret_is_head || exec_arg_is(&x->argv[i], "right") || refuse(x, ERR_SYNTAX);
}

/* A list's end moves to its other end, or stays where it is. */
static void rotate(struct exec *x, const struct key *k, struct entry *e,
		   const struct list_place *place, bool from_head, bool to_head)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	struct list_edit ed;
	const uint8_t *text = pack_text(place->at, digits, &len);
	/* The pack that it lies in is about to change. */
	uint8_t *copy = mem_memdup(text, len);
	mut_list_open(&ed, x->sh, x->db, k, e);
	mut_list_push(&ed, to_head, copy, len);
	mut_list_remove(&ed, from_head ? to_head : ed.count - 1 - !to_head, 1);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
	list_notify_push(x, k, to_head);
	list_notify_pop(x, k, from_head);
	mem_free(copy);
}

static void carry(struct exec *x, const struct list_place *place, const struct key *k,
		  struct entry *e, bool to_head)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	struct list_edit ed;
	const uint8_t *text = pack_text(place->at, digits, &len);
	mut_list_open(&ed, x->sh, x->db, k, e);
	mut_list_expect(&ed, len, 1);
	mut_list_push(&ed, to_head, text, len);
	(void)mut_list_close(&ed, LIST_FIT_NOT);
	list_notify_push(x, k, to_head);
}

/* There is nothing to move. */
static void wait_for_source(struct exec *x, const uint64_t *timeout_ms)
{
	if (!timeout_ms || !exec_wait(x, AWAIT_LIST, 1, 1, 1, *timeout_ms))
		resp_write_nil(x->reply, x->resp);
}

/* timeout_ms: NULL if it does not wait. */
static void move(struct exec *x, bool from_head, bool to_head, const uint64_t *timeout_ms)
{
	struct key from, to;
	struct list_edit ed;
	struct list_place place;
	exec_key(x, 1, &from);
	exec_key(x, 2, &to);
	struct entry *e = exec_lookup_write(x, &from);
	if (!exec_is_type(x, e, TYPE_LIST))
		return;
	if (!e || !exec_may_pop(x, &from)) {
		wait_for_source(x, timeout_ms);
		return;
	}
	struct entry *target = exec_lookup_write(x, &to);
	if (!exec_is_type(x, target, TYPE_LIST))
		return;
	(void)list_seek(e, from_head ? 0 : -1, &place);
	uint64_t len = pack_element_size(place.at);
	if (!exec_may_store(x, len, 1) || !list_reply(x, &place, 1, false))
		return;
	if (target == e) {
		rotate(x, &from, e, &place, from_head, to_head);
		return;
	}
	carry(x, &place, &to, target, to_head);
	if (!exec_is_own(x, &from)) {
		const struct arg pop[] = { arg_of_text(from_head ? "lpop" : "rpop"), x->argv[1] };
		(void)exec_ship(x, &from, from_head ? COMMAND_lpop : COMMAND_rpop, 2, pop, NULL);
		return;
	}
	list_notify_pop(x, &from, from_head);
	mut_list_open(&ed, x->sh, x->db, &from, e);
	mut_list_remove(&ed, place.index, 1);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
}

void run_lmove(struct exec *x)
{
	bool from_head, to_head;
	if (list_end_argument(x, 3, &from_head) && list_end_argument(x, 4, &to_head))
		move(x, from_head, to_head, NULL);
}

void run_blmove(struct exec *x)
{
	bool from_head, to_head;
	uint64_t timeout_ms;
	if (list_end_argument(x, 3, &from_head) && list_end_argument(x, 4, &to_head) &&
	    exec_timeout(x, 5, &timeout_ms))
		move(x, from_head, to_head, &timeout_ms);
}

void run_rpoplpush(struct exec *x)
{
	move(x, false, true, NULL);
}

void run_brpoplpush(struct exec *x)
{
	uint64_t timeout_ms;
	if (exec_timeout(x, 3, &timeout_ms))
		move(x, false, true, &timeout_ms);
}
