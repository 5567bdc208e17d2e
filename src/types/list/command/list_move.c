/* Commands that take from one list and may give to another: LMOVE, RPOPLPUSH, LMPOP, and BLMOVE,
 * BRPOPLPUSH, BLMPOP, which wait for an element. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "exec/handlers.h"
#include "types/list/command/list_common.h"

/* LEFT or RIGHT; answers a syntax error and returns false. */
static bool list_end_argument(struct exec *x, uint32_t i, bool *ret_is_head)
{
	if (exec_arg_is(&x->argv[i], "left"))
		*ret_is_head = true;
	else if (exec_arg_is(&x->argv[i], "right"))
		*ret_is_head = false;
	else {
		exec_error(x, ERR_SYNTAX);
		return false;
	}
	return true;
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

/* ---- LMPOP, BLMPOP ---- */

/* What follows the keys; `end` is the argument behind the last one. */
static bool lmpop_options(struct exec *x, uint64_t end, bool *ret_is_head, int64_t *ret_count)
{
	int64_t count = -1;
	if (end >= x->argc) {
		exec_error(x, ERR_SYNTAX);
		return false;
	}
	if (!list_end_argument(x, (uint32_t)end, ret_is_head))
		return false;
	for (uint32_t i = (uint32_t)end + 1; i < x->argc; i += 2) {
		if (count != -1 || i + 1 == x->argc || !exec_arg_is(&x->argv[i], "count")) {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
		if (!exec_i64_within(x, i + 1, 1, INT64_MAX, "ERR count should be greater than 0",
				     &count))
			return false;
	}
	*ret_count = count == -1 ? 1 : count;
	return true;
}

/* Its shard gives the whole reply. */
static void pop_foreign(struct exec *x, const struct key *k, bool at_head, int64_t count)
{
	char digits[NUM_I64_MAX];
	size_t n = num_format_i64(digits, count);
	const struct arg argv[] = {
		arg_of_text("lmpop"), arg_of_text("1"),
		exec_key_arg(k),      arg_of_text(at_head ? "left" : "right"),
		arg_of_text("count"), { (const uint8_t *)digits, (uint32_t)n }
	};
	(void)exec_ship(x, k, COMMAND_lmpop, 6, argv, x->reply);
}

/* From the first list among `n` keys that has elements. False: none has. */
static bool pop_any(struct exec *x, uint32_t first, uint32_t n, bool at_head, int64_t count)
{
	for (uint32_t i = first; i < first + n; i++) {
		struct key k;
		exec_key(x, i, &k);
		struct entry *e = exec_lookup_write(x, &k);
		if (!exec_is_type(x, e, TYPE_LIST))
			return true;
		if (e && !exec_may_pop(x, &k))
			continue;
		if (e && !exec_is_own(x, &k)) {
			pop_foreign(x, &k, at_head, count);
			return true;
		}
		if (e) {
			resp_write_array_head(x->reply, 2);
			resp_write_bulk(x->reply, k.ptr, k.len);
			(void)list_pop(x, &k, e, at_head, (uint64_t)count);
			return true;
		}
	}
	return false;
}

/* The number of keys is argument `at`, and the keys follow. */
static bool lmpop_arguments(struct exec *x, uint32_t at, uint32_t *ret_n, bool *ret_is_head,
			    int64_t *ret_count)
{
	int64_t n;
	if (!exec_i64_within(x, at, 1, INT64_MAX, "ERR numkeys should be greater than 0", &n) ||
	    !lmpop_options(x, at + 1 + (uint64_t)n, ret_is_head, ret_count))
		return false;
	*ret_n = (uint32_t)n;
	return true;
}

void run_lmpop(struct exec *x)
{
	uint32_t n;
	int64_t count;
	bool at_head;
	if (lmpop_arguments(x, 1, &n, &at_head, &count) && !pop_any(x, 2, n, at_head, count))
		resp_write_nil_array(x->reply, x->resp);
}

void run_blmpop(struct exec *x)
{
	uint32_t n;
	int64_t count;
	uint64_t timeout_ms;
	bool at_head;
	if (lmpop_arguments(x, 2, &n, &at_head, &count) && exec_timeout(x, 1, &timeout_ms) &&
	    !pop_any(x, 3, n, at_head, count) && !exec_wait(x, AWAIT_LIST, 3, n, 1, timeout_ms))
		resp_write_nil_array(x->reply, x->resp);
}
