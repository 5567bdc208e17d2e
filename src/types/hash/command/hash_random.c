/* HRANDFIELD. Whatever is asked for, time and memory follow the reply's size. */
#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/hash/command/hash-local.h"

/* From this share of all fields on, the choice is made among a list of them. */
enum { LIST_SHARE = 3, ITEM_REPLY_OVERHEAD = 32 };
enum { DRAW_COST = 16 }; /* fields that are listed in the time of one draw */
/* More elements than any reply can have. */
#define COUNT_MAX (1ull << 31)

struct choice {
	struct exec *x;
	const struct entry *e;
	struct rng rng;
	uint64_t fields; /* that can be seen */
	bool with_values;
};

static hash_ref *all_refs(const struct choice *c)
{
	hash_ref *refs = mem_alloc(c->fields * sizeof(*refs));
	(void)hash_refs(c->e, shard_expiry_ms(c->x->sh), refs);
	return refs;
}

/* Is drawing n fields, and those that have expired in vain, cheaper than a list of all? */
static bool should_draw(const struct choice *c, uint64_t n)
{
	return entry_encoding(c->e) == ENCODING_HASHTABLE &&
	       (n < c->fields / DRAW_COST || c->fields > hash_count(c->e, HASH_EVERY) / 2);
}

static hash_ref draw(struct choice *c)
{
	hash_ref ref = NULL;
	while (ref == NULL)
		ref = hash_random(c->e, shard_expiry_ms(c->x->sh), rng_u64(&c->rng));
	return ref;
}

static void write_item(const struct choice *c, hash_ref ref)
{
	struct buf *reply = c->x->reply;
	struct hash_item item;
	hash_item_at(c->e, ref, &item);
	if (c->with_values && c->x->resp == 3)
		resp_write_array_head(reply, 2);
	resp_write_bulk(reply, item.field, item.field_len);
	if (c->with_values)
		resp_write_bulk(reply, hash_item_value(&item, NULL), item.value_len);
}

static void write_head(const struct choice *c, uint64_t n)
{
	resp_write_array_head(c->x->reply, c->with_values && c->x->resp == 2 ? 2 * n : n);
}

/* Fields that may repeat. */
static void any(struct choice *c, uint64_t n)
{
	bool has_random = should_draw(c, n);
	hash_ref *refs = has_random ? NULL : all_refs(c);
	write_head(c, n);
	for (; n > 0; n--) {
		if (has_random)
			write_item(c, draw(c));
		else
			write_item(c, refs[rng_below(&c->rng, c->fields)]);
		/* A field is as long as it is: what could not be known before is judged here. */
		if (!exec_may_reply(c->x, 0))
			break;
	}
	mem_free(refs);
}

/* Many different fields: the beginning of a list that is shuffled so far. */
static void distinct_of_list(struct choice *c, uint64_t n)
{
	hash_ref *refs = all_refs(c);
	write_head(c, n);
	for (uint64_t i = 0; i < n; i++) {
		uint64_t other = n == c->fields ? i : i + rng_below(&c->rng, c->fields - i);
		hash_ref ref = refs[other];
		refs[other] = refs[i];
		write_item(c, ref);
	}
	mem_free(refs);
}

/* Few different fields of a big hash: any, but none twice. */
static void distinct_of_table(struct choice *c, uint64_t n)
{
	struct drawn seen;
	drawn_init(&seen, n);
	write_head(c, n);
	while (n > 0) {
		hash_ref ref = draw(c);
		if (!drawn_add(&seen, (uintptr_t)ref))
			continue;
		write_item(c, ref);
		n--;
	}
	drawn_fini(&seen);
}

/* There are at least n fields. */
static void distinct(struct choice *c, uint64_t n)
{
	if (should_draw(c, n) && n < c->fields / LIST_SHARE)
		distinct_of_table(c, n);
	else
		distinct_of_list(c, n);
}

static void one(struct choice *c)
{
	if (should_draw(c, 1)) {
		write_item(c, draw(c));
		return;
	}
	hash_ref *refs = all_refs(c);
	write_item(c, refs[rng_below(&c->rng, c->fields)]);
	mem_free(refs);
}

/* The size of the reply by that of the hash. */
static bool may_reply(struct exec *x, const struct choice *c, uint64_t n)
{
	uint64_t each = value_bytes(x->sh, c->e, 0) / hash_count(c->e, HASH_EVERY) +
			2 * ITEM_REPLY_OVERHEAD;
	if (n > COUNT_MAX)
		return refuse(x, ERR_OOM_NODE);
	return exec_may_reply(x, n * each);
}

void run_hrandfield(struct exec *x)
{
	struct choice c = { .x = x };
	struct entry *e;
	int64_t count = 1;
	bool has_count = x->argc > 2;
	if (has_count && !read_random_count(x, "withvalues", &count, &c.with_values))
		return;
	if (!lookup_read(x, 1, TYPE_HASH, &e))
		return;
	c.e = e;
	c.fields = e ? hash_count(e, shard_expiry_ms(x->sh)) : 0;
	if (c.fields == 0 || count == 0) {
		if (has_count)
			resp_write_array_head(x->reply, 0);
		else
			resp_write_nil(x->reply, x->resp);
		return;
	}
	uint64_t n = count < 0 ? -(uint64_t)count : (uint64_t)count;
	if (count > 0 && n > c.fields)
		n = c.fields;
	if (!may_reply(x, &c, n))
		return;
	c.rng = draws_begin(x);
	if (!has_count)
		one(&c);
	else if (count < 0)
		any(&c, n);
	else
		distinct(&c, n);
	draws_end(x, &c.rng);
}
