/* Direct reads of a shard's arena by another process. Proxy.
 *
 * Consistency. The worker's transactions are a sequence lock (H.-J. Boehm, "Can Seqlocks Get Along
 * With Programming Language Memory Models?", MSPC 2012):
 *
 *   worker                                        reader
 *     seq := odd; release fence       <-pairs->     acquire fence; load seq again (4)
 *     stores to data                                loads of data (2)
 *     seq := even, release            <-pairs->     load seq, acquire (1)
 *
 * If any load in (2) sees a store of a transaction, the fence after it (3) and the worker's release
 * fence make (4) see that transaction's odd value or a later one, which differs from (1): the copy
 * is thrown away. If (1) sees the even value that ended a transaction, (2) sees all its stores. So
 * a copy that is kept is the dataset as it was between two transactions, at some moment after the
 * read began; `done` was part of it, so `done >= tau` means that everything up to tau is in it.
 * Rollbacks and a successor's recovery are stores under an odd seq like any other. What is not
 * under seq is not read here: access words, counters, the allocator's residency.
 *
 * No state is kept between two reads, so nothing can be left over from an arena that a cold start
 * has replaced: all of that happens under an odd seq too.
 *
 * Safety. Until (4) has agreed, what was loaded may be any mixture of old and new. Therefore
 *   - every word is loaded once, by a relaxed atomic load, which the compiler may not repeat;
 *   - every pointer is checked by arena_may_read() before it is followed: a load can neither fault
 *     nor make the kernel allocate a page for a hole;
 *   - a walk has at most STEPS_MAX steps, whatever the pointers say.
 * Bytes of keys and values are copied by relaxed loads too: in C11 a plain load that races is
 * undefined even if its result is thrown away. */
#include "bulkhead/store/reader.h"

#include <string.h>

#include "container/dict-local.h"
#include "keyspace/entry-local.h"

#include "bulkhead/base/num.h"

enum {
	TRIES = 3,
	STEPS_MAX = 64,       /* buckets and entries looked at in one try */
	WAIT_SPINS = 16,      /* for a transaction to end: they take about a microsecond */
	VALUE_MAX = 16 << 10, /* longer values are the owner's work */
	BLOCK_ALIGN = 8,
};

enum walk { WALK_FOUND, WALK_ABSENT, WALK_ASK, WALK_TORN };

struct walker {
	const struct arena_view *view;
	const struct key *key;
	uint64_t now_ms;
	struct buf *out;
	unsigned steps;
	uint64_t len; /* of the value, copied behind out's bytes */
	uint32_t idle_s;
};

#define LOAD(field) __atomic_load_n(&(field), __ATOMIC_RELAXED)

/* May these bytes be loaded? The block begins at `block`. */
static bool is_readable(const struct walker *w, const void *block, uint64_t len)
{
	return (uintptr_t)block % BLOCK_ALIGN == 0 &&
	       arena_may_read(w->view->arena, w->view->bytes, block, len);
}

static uint64_t load_word(const void *at)
{
	return __atomic_load_n((const uint64_t *)at, __ATOMIC_RELAXED);
}

/* Copies bytes of the arena, by words where they are aligned. */
static void copy(uint8_t *to, const uint8_t *from, uint64_t len)
{
	while (len > 0 && (uintptr_t)from % sizeof(uint64_t) != 0) {
		*to++ = __atomic_load_n(from++, __ATOMIC_RELAXED);
		len--;
	}
	for (; len >= sizeof(uint64_t); len -= sizeof(uint64_t)) {
		uint64_t word = load_word(from);
		memcpy(to, &word, sizeof(word));
		to += sizeof(word);
		from += sizeof(word);
	}
	while (len-- > 0)
		*to++ = __atomic_load_n(from++, __ATOMIC_RELAXED);
}

static bool equal(const uint8_t *in_arena, const uint8_t *own, uint64_t len)
{
	while (len > 0 && (uintptr_t)in_arena % sizeof(uint64_t) != 0) {
		if (__atomic_load_n(in_arena++, __ATOMIC_RELAXED) != *own++)
			return false;
		len--;
	}
	for (; len >= sizeof(uint64_t); len -= sizeof(uint64_t)) {
		uint64_t word = load_word(in_arena), own_word;
		memcpy(&own_word, own, sizeof(own_word));
		if (word != own_word)
			return false;
		in_arena += sizeof(word);
		own += sizeof(word);
	}
	while (len-- > 0)
		if (__atomic_load_n(in_arena++, __ATOMIC_RELAXED) != *own++)
			return false;
	return true;
}

/* A private copy of the entry's header, but for the stamp. */
static void load_header(const struct entry *e, struct entry *ret)
{
	uint64_t word = load_word((const uint8_t *)e + sizeof(e->stamp));
	memcpy((uint8_t *)ret + sizeof(e->stamp), &word, sizeof(word));
	ret->stamp = 0;
}
_Static_assert(offsetof(struct entry, rest) == 2 * sizeof(uint64_t), "stamp and one word");

static enum walk copy_bytes(struct walker *w, const uint8_t *bytes, uint64_t len)
{
	buf_reserve(w->out, len);
	copy((uint8_t *)w->out->data + w->out->len, bytes, len);
	w->len = len;
	return WALK_FOUND;
}

static enum walk copy_int(struct walker *w, const uint8_t *bytes)
{
	int64_t number;
	copy((uint8_t *)&number, bytes, sizeof(number));
	buf_reserve(w->out, NUM_I64_MAX);
	w->len = num_format_i64(w->out->data + w->out->len, number);
	return WALK_FOUND;
}

static enum walk copy_block(struct walker *w, const struct string_block *block)
{
	if (!is_readable(w, block, sizeof(*block)))
		return WALK_TORN;
	uint64_t len = LOAD(block->len);
	if (len > VALUE_MAX)
		return WALK_ASK;
	if (!is_readable(w, block, sizeof(*block) + len))
		return WALK_TORN;
	return copy_bytes(w, block->bytes, len);
}

/* The value of an entry whose key is the right one; `head` is a copy of its header, and everything
 * up to the end of an embedded value may be read. */
static enum walk copy_value(struct walker *w, const struct entry *e, const struct entry *head,
			    const uint8_t *embedded)
{
	if ((head->flags & ENTRY_TTL) && load_word(e->rest) <= w->now_ms)
		return WALK_ASK;
	if (entry_type(head) != TYPE_STRING)
		return WALK_ASK;
	if (head->flags & ENTRY_POINTER)
		return copy_block(w, (const void *)(uintptr_t)load_word(
					     e->rest + entry_pointer_offset(head->flags)));
	if (entry_encoding(head) != ENCODING_INT)
		return copy_bytes(w, embedded, head->value_len);
	return head->value_len == ENTRY_INT_BYTES ? copy_int(w, embedded) : WALK_TORN;
}

/* WALK_ABSENT: this entry is of another key. */
static enum walk try_entry(struct walker *w, const struct entry *e)
{
	if (!is_readable(w, e, sizeof(*e)))
		return WALK_TORN;
	struct entry head;
	load_header(e, &head);
	if ((head.flags & ENTRY_BIG_KEY) || head.key_len != w->key->len)
		return WALK_ABSENT;
	if (!is_readable(w, e, entry_bytes_for(head.flags, head.key_len, head.value_len)))
		return WALK_TORN;
	const uint8_t *key = e->rest + entry_key_offset(head.flags);
	if (!equal(key, w->key->ptr, head.key_len))
		return WALK_ABSENT;
	w->idle_s = entry_idle_seconds(&head, w->now_ms);
	return copy_value(w, e, &head, key + head.key_len);
}

static enum walk walk_chain(struct walker *w, const struct dict_bucket *b)
{
	uint64_t tag = dict_tag(w->key->hash);
	for (;;) {
		if (!is_readable(w, b, sizeof(*b)))
			return WALK_TORN;
		struct dict_bucket own;
		copy((uint8_t *)&own, (const uint8_t *)b, sizeof(own));
		for (uint64_t m = dict_match(&own, tag); m != 0; m &= m - 1) {
			if (++w->steps > STEPS_MAX)
				return WALK_ASK;
			enum walk result = try_entry(w, dict_item_near(&own, dict_slot(m), b));
			if (result != WALK_ABSENT)
				return result;
		}
		if (!own.is_chained)
			return WALK_ABSENT;
		if (++w->steps > STEPS_MAX)
			return WALK_ASK;
		b = dict_item_near(&own, DICT_CHAIN_SLOT, b);
	}
}

static enum walk walk_dict(struct walker *w, const struct dict *d)
{
	uint32_t level = LOAD(d->level), split = LOAD(d->split);
	uint32_t directory_cap = LOAD(d->directory_cap);
	const void *table = LOAD(d->table);
	if (table == NULL)
		return WALK_ABSENT;
	if (level > DICT_LEVEL_MAX)
		return WALK_TORN;
	uint64_t index = dict_index_of(level, split, w->key->hash);
	if (directory_cap != 0) {
		/* Checked from its beginning, where arena_may_read() finds how long a large block
		 * is. */
		uint64_t segment = index >> DICT_SEGMENT_SHIFT;
		if (!is_readable(w, table, (segment + 1) * sizeof(void *)))
			return WALK_TORN;
		table = (const void *)(uintptr_t)load_word((const uint64_t *)table + segment);
		index &= DICT_SEGMENT_BUCKETS - 1;
	}
	if (table == NULL || index >= DICT_SEGMENT_BUCKETS)
		return WALK_TORN;
	return walk_chain(w, (const struct dict_bucket *)table + index);
}

/* NULL: there is none, or it may not be read. */
static const struct keyspace_root *find_root(const struct walker *w)
{
	const struct arena *arena = w->view->arena;
	if (LOAD(arena->magic) != ARENA_MAGIC)
		return NULL;
	const struct keyspace_root *root = LOAD(arena->root);
	return is_readable(w, root, sizeof(*root)) ? root : NULL;
}

static enum walk walk_keyspace(struct walker *w, unsigned db)
{
	const struct keyspace_root *root = find_root(w);
	if (root == NULL)
		return WALK_TORN;
	unsigned row = LOAD(root->db_of[db]);
	if (row >= BH_DBS)
		return WALK_TORN;
	const struct keyspace *ks = LOAD(root->space[row][w->key->partition]);
	if (ks == NULL)
		return WALK_ABSENT;
	if (!is_readable(w, ks, sizeof(*ks)))
		return WALK_TORN;
	return walk_dict(w, &ks->keys);
}

/* (1): waits a little for the running transaction. False: it is taking long. */
static bool begin_read(const struct shardpage *page, uint64_t *ret_seq)
{
	for (unsigned i = 0; i < WAIT_SPINS; i++) {
		*ret_seq = atomic_load_explicit(&page->seq, memory_order_acquire);
		if ((*ret_seq & 1) == 0)
			return true;
#if defined(__x86_64__) || defined(__i386__)
		__builtin_ia32_pause();
#endif
	}
	return false;
}

enum read_result arena_read_string(const struct arena_view *view, unsigned db, const struct key *k,
				   uint64_t tau, uint64_t now_ms, struct buf *out,
				   uint32_t *ret_idle_s)
{
	if (db >= BH_DBS || k->len >= ENTRY_KEY_LEN_BIG)
		return READ_ASK;
	for (unsigned try = 0; try < TRIES; try++) {
		struct walker w = { .view = view, .key = k, .now_ms = now_ms, .out = out };
		uint64_t seq;
		if (!begin_read(view->page, &seq))
			return READ_ASK;
		if (atomic_load_explicit(&view->page->done, memory_order_relaxed) < tau)
			return READ_ASK;
		enum walk result = walk_keyspace(&w, db);
		atomic_thread_fence(memory_order_acquire);                               /* (3) */
		if (atomic_load_explicit(&view->page->seq, memory_order_relaxed) != seq) /* (4) */
			continue;
		if (result == WALK_ABSENT)
			return READ_ABSENT;
		/* Torn although nothing was written: the arena is damaged, and the owner will
		 * notice. */
		if (result != WALK_FOUND)
			return READ_ASK;
		out->len += w.len;
		if (ret_idle_s)
			*ret_idle_s = w.idle_s;
		return READ_FOUND;
	}
	return READ_ASK;
}

bool arena_read_listeners(const struct arena_view *view, enum channel_kind kind,
			  uint64_t *ret_links)
{
	const struct walker w = { .view = view };
	for (unsigned try = 0; try < TRIES; try++) {
		uint64_t seq;
		if (!begin_read(view->page, &seq))
			return false;
		const struct keyspace_root *root = find_root(&w);
		if (root != NULL)
			*ret_links = LOAD(root->channels.links[kind]);
		atomic_thread_fence(memory_order_acquire);
		if (atomic_load_explicit(&view->page->seq, memory_order_relaxed) == seq)
			return root != NULL;
	}
	return false;
}

bool arena_read_is_empty(const struct arena_view *view, unsigned db, uint64_t tau)
{
	uint64_t seq;
	if (!begin_read(view->page, &seq) ||
	    atomic_load_explicit(&view->page->done, memory_order_relaxed) < tau)
		return false;
	bool is_empty = LOAD(view->page->keys[db]) == 0;
	atomic_thread_fence(memory_order_acquire);
	return is_empty && atomic_load_explicit(&view->page->seq, memory_order_relaxed) == seq;
}
