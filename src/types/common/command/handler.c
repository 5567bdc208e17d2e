#include "types/common/command/handler.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"

/* ---- arguments ---- */

bool refuse_arity(struct exec *x)
{
	exec_errorf(x, "ERR wrong number of arguments for '%s' command", x->cmd->name);
	return false;
}

bool read_at_least(struct exec *x, uint32_t i, int64_t min, const char *error, int64_t *ret)
{
	return exec_i64(x, i, NULL, ret) && (*ret >= min || refuse(x, error));
}

bool read_signed_count(struct exec *x, uint32_t i, int64_t *ret)
{
	return read_at_least(x, i, -INT64_MAX,
			     "ERR value is out of range, value must between "
			     "-9223372036854775807 and 9223372036854775807",
			     ret);
}

/* ---- pops ---- */

bool lookup_poppable(struct exec *x, uint32_t first, uint32_t count, enum value_type type,
		     struct key *ret_key, struct entry **ret)
{
	for (uint32_t i = first; i < first + count; i++) {
		if (!lookup_write(x, i, type, ret_key, ret))
			return false;
		if (*ret != NULL && exec_may_pop(x, ret_key))
			return true;
	}
	*ret = NULL;
	return true;
}

struct mpop_args {
	int64_t keys, count;
	bool at_head;
};

/* The number of keys is argument `at`. */
static bool read_mpop(struct exec *x, const struct mpop *how, uint32_t at, struct mpop_args *a)
{
	if (!exec_i64_within(x, at, 1, INT64_MAX, "ERR numkeys should be greater than 0", &a->keys))
		return false;
	if (a->keys > (int64_t)x->argc - at - 2)
		return refuse(x, ERR_SYNTAX);
	const uint32_t end = at + 1 + (uint32_t)a->keys;
	a->at_head = exec_arg_is(&x->argv[end], how->head);
	if (!a->at_head && !exec_arg_is(&x->argv[end], how->tail))
		return refuse(x, ERR_SYNTAX);
	if (end + 1 == x->argc)
		return true;
	if (end + 2 == x->argc || !exec_arg_is(&x->argv[end + 1], "count"))
		return refuse(x, ERR_SYNTAX);
	return exec_i64_within(x, end + 2, 1, INT64_MAX, "ERR count should be greater than 0",
			       &a->count) &&
	       (end + 3 == x->argc || refuse(x, ERR_SYNTAX));
}

/* The key's shard gives the whole reply. */
static void mpop_foreign(struct exec *x, const struct mpop *how, const struct key *k,
			 const struct mpop_args *a)
{
	char count[NUM_I64_MAX];
	(void)num_format_i64(count, a->count);
	const struct arg argv[] = {
		arg_of_text(how->name), arg_of_text("1"),
		exec_key_arg(k),        arg_of_text(a->at_head ? how->head : how->tail),
		arg_of_text("count"),   arg_of_text(count)
	};
	(void)exec_ship(x, k, how->command, 6, argv, x->reply);
}

void mpop_run(struct exec *x, const struct mpop *how, bool has_timeout)
{
	const uint32_t first = has_timeout ? 3 : 2;
	struct mpop_args a = { .count = 1 };
	uint64_t timeout_ms = 0;
	struct key k;
	struct entry *e;
	if (!read_mpop(x, how, first - 1, &a) ||
	    (has_timeout && !exec_timeout(x, 1, &timeout_ms)) ||
	    !lookup_poppable(x, first, (uint32_t)a.keys, how->type, &k, &e))
		return;
	if (e == NULL) {
		if (!has_timeout ||
		    !exec_wait(x, how->awaited, first, (uint32_t)a.keys, 1, timeout_ms))
			resp_write_nil_array(x->reply, x->resp);
	} else if (!exec_is_own(x, &k)) {
		mpop_foreign(x, how, &k, &a);
	} else {
		resp_write_array_head(x->reply, 2);
		resp_write_bulk(x->reply, k.ptr, k.len);
		how->pop(x, &k, e, a.at_head, (uint64_t)a.count);
	}
}

/* ---- random elements ---- */

bool read_random_count(struct exec *x, const char *option, int64_t *ret, bool *ret_has_option)
{
	if (!read_signed_count(x, 2, ret))
		return false;
	*ret_has_option = x->argc == 4;
	if (x->argc > 4 || (*ret_has_option && !exec_arg_is(&x->argv[3], option)))
		return refuse(x, ERR_SYNTAX);
	if (*ret_has_option && (*ret < -INT64_MAX / 2 || *ret > INT64_MAX / 2))
		return refuse(x, "ERR value is out of range");
	return true;
}

struct rng draws_begin(const struct exec *x)
{
	struct rng rng;
	memcpy(&rng, x->sh->rng_state, sizeof(rng));
	return rng;
}

void draws_end(struct exec *x, const struct rng *rng)
{
	memcpy(x->sh->rng_state, rng, sizeof(*rng));
}

void drawn_init(struct drawn *d, uint64_t capacity)
{
	uint64_t count = 8;
	while (count < 2 * capacity)
		count *= 2;
	*d = (struct drawn){ mem_calloc(count, sizeof(*d->slots)), count - 1 };
}

void drawn_fini(struct drawn *d)
{
	mem_free(d->slots);
}

bool drawn_add(struct drawn *d, uint64_t number)
{
	uint64_t at = number * 0x9e3779b97f4a7c15ull >> 32 & d->mask;
	for (; d->slots[at] != 0; at = (at + 1) & d->mask) {
		if (d->slots[at] == number)
			return false;
	}
	d->slots[at] = number;
	return true;
}
