/* What the arenas lend to this proxy; the worker's half is worker/request/blob.c.
 *
 * A client that does not read must not hold a shard's memory for ever, nor all of the places for
 * loans. When a shard has lent too much, what it lent first is copied, a slice in each turn, and
 * then given back. From then on it is this proxy's memory, within the limits on what a client may
 * be owed.
 */
#include "reply/reply.h"

#include <string.h>

#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "holds.h"

struct loan {
	struct list link; /* its shard's loans, oldest first; none once it is copied */
	struct shard_link *shard;
	unsigned refs;
	int number; /* of the loan in the link; -1: given back */
	const char *bytes;
	size_t len, used;
	uint64_t epoch;
	bool is_lost;
	struct buf copy; /* of the bytes from copy_at on */
	size_t copy_at;
};

static unsigned open_loans; /* of all shards */

/* Pairs with the fence of the worker's format(): whatever was copied before is the blob's only if
 * the epoch is still its own. */
static bool is_epoch(const struct shard_link *l, uint64_t epoch)
{
	atomic_thread_fence(memory_order_acquire);
	return atomic_load_explicit(&l->page->arena_epoch, memory_order_acquire) == epoch;
}

bool loan_is_possible(const struct shard_link *l, const struct reply_blob *blob)
{
	uint64_t base = (uint64_t)(uintptr_t)l->view.arena;
	return blob->address >= base && blob->len <= l->view.bytes &&
	       blob->address - base <= l->view.bytes - blob->len && is_epoch(l, blob->arena_epoch);
}

bool loan_copy(const struct shard_link *l, const struct reply_blob *blob, struct buf *to)
{
	buf_append(to, (const void *)(uintptr_t)blob->address, blob->len);
	proxy_worked(blob->len);
	if (is_epoch(l, blob->arena_epoch))
		return true;
	to->len -= blob->len;
	return false;
}

struct loan *loan_create(struct shard_link *l, const struct reply_blob *blob, uint64_t ring_end)
{
	int number = reply_loan_begin(proxy.requests, l->index, ring_end);
	BH_ASSERT(number >= 0);
	struct loan *loan = mem_calloc(1, sizeof(*loan));
	loan->shard = l;
	loan->refs = 1;
	loan->number = number;
	loan->bytes = (const char *)(uintptr_t)blob->address;
	loan->len = blob->len;
	loan->epoch = blob->arena_epoch;
	list_append(&l->loans, &loan->link);
	l->loan_count++;
	open_loans++;
	l->lent_bytes += loan->len;
	proxy_stats()->replies_lent++;
	proxy_stats()->lent_bytes += loan->len;
	return loan;
}

static void give_back(struct loan *loan)
{
	struct shard_link *l = loan->shard;
	if (loan->number < 0)
		return;
	reply_loan_end(proxy.requests, l->index, loan->number);
	loan->number = -1;
	list_remove(&loan->link);
	l->loan_count--;
	open_loans--;
	l->lent_bytes -= loan->len;
	proxy_stats()->lent_bytes -= loan->len;
}

struct loan *loan_ref(struct loan *loan)
{
	loan->refs++;
	return loan;
}

void loan_unref(struct loan *loan)
{
	if (!loan || --loan->refs > 0)
		return;
	give_back(loan);
	buf_free(&loan->copy);
	mem_free(loan);
}

size_t loan_len(const struct loan *loan)
{
	return loan->len;
}

bool loan_is_there(const struct loan *loan)
{
	return !loan->is_lost && (loan->number < 0 || is_epoch(loan->shard, loan->epoch));
}

const char *loan_peek(const struct loan *loan, size_t at)
{
	bool is_copied = loan->number < 0 && !loan->is_lost;
	return is_copied ? loan->copy.data + (at - loan->copy_at) : loan->bytes + at;
}

bool loan_read(const struct loan *loan, size_t at, void *to, size_t n)
{
	BH_ASSERT(at >= loan->used && n <= loan->len - at);
	memcpy(to, loan_peek(loan, at), n);
	return loan_is_there(loan);
}

void loan_used(struct loan *loan, size_t at)
{
	BH_ASSERT(at >= loan->used && at <= loan->len);
	loan->used = at;
}

static void copy_slice(struct loan *loan)
{
	struct buf *b = &loan->copy;
	if (!b->data) {
		loan->copy_at = loan->used;
		b->cap = loan->len - loan->used;
		b->data = mem_alloc(b->cap);
	}
	size_t n = b->cap - b->len;
	if (n > LOAN_COPY_SLICE)
		n = LOAN_COPY_SLICE;
	buf_append(b, loan->bytes + loan->copy_at + b->len, n);
	proxy_worked(n);
	if (!loan_is_there(loan)) {
		loan->is_lost = true;
		give_back(loan);
	} else if (b->len == b->cap) {
		proxy_stats()->loans_copied++;
		give_back(loan);
	}
}

static bool has_lent_too_much(const struct shard_link *l)
{
	if (hold_is_on(HOLD_RESHARD)) /* its arena is about to be replaced */
		return l->loan_count > 0;
	return l->loan_count > LOANS_WELCOME || l->lent_bytes > LINK_LENT_BYTES_MAX;
}

bool loans_are_returned(void)
{
	return open_loans == 0;
}

bool loans_step(void)
{
	static unsigned first;
	bool is_done = false;
	if (open_loans == 0)
		return false;
	first = (first + 1) % proxy.shard_count;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		struct shard_link *l = &proxy.shards[(first + i) % proxy.shard_count];
		if (!has_lent_too_much(l))
			continue;
		if (is_done)
			return true;
		copy_slice(list_container(l->loans.next, struct loan, link));
		is_done = true;
		if (has_lent_too_much(l))
			return true;
	}
	return false;
}
