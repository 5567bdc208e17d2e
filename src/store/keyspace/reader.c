/* Direct reads of a shard's arena by another process: a proxy or, for scripts, a worker.
 *
 * Consistency. Each partition has a sequence lock, `seq` (H.-J. Boehm, "Can Seqlocks Get Along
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
 * a copy that is kept is the partition as it was between two transactions, at some moment after the
 * read began. `committed_done` is loaded between (1) and (2), and acquires the transactions up to
 * it. `done` would not do: an open transaction stores it, and may be rolled back and run again.
 * Rollbacks and a successor's recovery are stores under an odd seq like any other. What is not
 * under seq cannot change a reply: access words, and the allocator's tables.
 *
 * No state is kept between two reads, so nothing can be left over from an arena that a cold start
 * has replaced: all of that happens under an odd seq too.
 *
 * Safety. Until (4) has agreed, what was loaded may be any mixture of old and new. Therefore
 *   - every word is loaded once, by a relaxed atomic load, which the compiler may not repeat;
 *   - every pointer is checked by arena_may_read() before it is followed: a load can neither fault
 *     nor make the kernel allocate a page for a hole;
 *   - a walk has at most STEPS_MAX steps, whatever the pointers say.
 * Bytes of keys and values decide nothing before (4), and go through memcpy() and memcmp(). In C11
 * such a race is undefined, so a build for ThreadSanitizer uses relaxed loads for them too. */
#include "keyspace/reader-local.h"

#include "container/dict-local.h"
#include "keyspace/entry-local.h"

enum {
	TRIES = 3,
	STEPS_MAX = 64,  /* buckets and items looked at in one lookup */
	WAIT_SPINS = 16, /* for a transaction to end: they take about a microsecond */
	LINE_BYTES = 64,
};

/* A key that is searched for, and where the answer goes. */
struct search {
	const struct key *key;
	uint64_t now_ms;
	struct read_entry *entry;
};

#ifdef __SANITIZE_THREAD__
void reader_copy(void *own, const void *in_arena, uint64_t len)
{
	uint8_t *to = own;
	const uint8_t *from = in_arena;
	while (len > 0 && (uintptr_t)from % sizeof(uint64_t) != 0) {
		*to++ = __atomic_load_n(from++, __ATOMIC_RELAXED);
		len--;
	}
	for (; len >= sizeof(uint64_t); len -= sizeof(uint64_t)) {
		uint64_t word = reader_word(from);
		memcpy(to, &word, sizeof(word));
		to += sizeof(word);
		from += sizeof(word);
	}
	while (len-- > 0)
		*to++ = __atomic_load_n(from++, __ATOMIC_RELAXED);
}

bool reader_equal(const uint8_t *in_arena, const uint8_t *own, uint64_t len)
{
	while (len > 0 && (uintptr_t)in_arena % sizeof(uint64_t) != 0) {
		if (__atomic_load_n(in_arena++, __ATOMIC_RELAXED) != *own++)
			return false;
		len--;
	}
	for (; len >= sizeof(uint64_t); len -= sizeof(uint64_t)) {
		uint64_t word = reader_word(in_arena), own_word;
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
#endif

/* A private copy of the entry's header, but for the stamp. */
static void load_header(const struct entry *e, struct entry *ret)
{
	uint64_t word = reader_word((const uint8_t *)e + sizeof(e->stamp));
	memcpy((uint8_t *)ret + sizeof(e->stamp), &word, sizeof(word));
	ret->stamp = 0;
}
_Static_assert(offsetof(struct entry, rest) == 2 * sizeof(uint64_t), "stamp and one word");

bool reader_expand(const struct arena_view *view, struct read_text *text)
{
	static _Thread_local struct expansion room;
	const struct keyspace_root *root = reader_root(view);
	if (root == NULL || text->len <= COMPRESSED_HEAD_BYTES)
		return false;
	const struct dictionary *d = LOAD(root->dictionaries.slot[LOAD(text->bytes[0])]);
	if (!reader_may_load(view, d, sizeof(*d)))
		return false;
	const struct codec_dictionary loaded = { LOAD(d->id), d->bytes, LOAD(d->len) };
	if (loaded.len > UINT32_MAX || !reader_may_load(view, d, sizeof(*d) + loaded.len))
		return false;
	const struct compressed c = { text->bytes, (uint32_t)text->len };
	text->len = codec_expand(loaded, c, &room);
	text->bytes = room.bytes;
	return text->len > 0;
}

/* Locates a string as it is stored, but an integer as its digits. */
static inline bool locate_text(const struct read_entry *e, struct read_text *ret)
{
	const struct string_block *block = e->block;
	if (e->type != TYPE_STRING)
		return false;
	if (!e->embedded) {
		if (!reader_may_load(e->view, block, sizeof(*block)))
			return false;
		ret->bytes = block->bytes;
		ret->len = LOAD(block->len);
		if (!reader_may_load(e->view, block, sizeof(*block) + ret->len))
			return false;
	} else {
		ret->bytes = e->embedded;
		ret->len = e->embedded_len;
	}
	if (e->encoding != ENCODING_INT)
		return true;
	if (!e->embedded || e->embedded_len != ENTRY_INT_BYTES)
		return false;
	int64_t number;
	reader_copy(&number, e->embedded, sizeof(number));
	ret->bytes = (const uint8_t *)ret->digits;
	ret->len = num_format_i64(ret->digits, number);
	return true;
}

bool arena_read_text(const struct read_entry *e, struct read_text *ret)
{
	return locate_text(e, ret) &&
	       (e->encoding != ENCODING_COMPRESSED || reader_expand(e->view, ret));
}

bool arena_read_length(const struct read_entry *e, uint64_t *ret)
{
	struct read_text text;
	uint8_t head[COMPRESSED_HEAD_BYTES];
	if (!locate_text(e, &text))
		return false;
	*ret = text.len;
	if (e->encoding != ENCODING_COMPRESSED)
		return true;
	if (text.len < sizeof(head))
		return false;
	reader_copy(head, text.bytes, sizeof(head));
	*ret = compressed_length((struct compressed){ head, sizeof(head) });
	return true;
}

bool arena_read_append(const struct read_text *text, struct buf *out)
{
	if (text->len > READ_VALUE_MAX)
		return false;
	buf_reserve(out, text->len);
	reader_copy(out->data + out->len, text->bytes, text->len);
	out->len += text->len;
	return true;
}

/* Copies the header to *head, and checks everything up to the end of an embedded value. */
static inline bool load_entry(const struct arena_view *view, const struct entry *e,
			      struct entry *head)
{
	if (!reader_may_load(view, e, sizeof(*e)))
		return false;
	load_header(e, head);
	uint32_t key_len = head->flags & ENTRY_BIG_KEY ? 0 : head->key_len;
	return reader_may_load(view, e, entry_bytes_for(head->flags, key_len, head->value_len));
}

static const void *load_block(const struct entry *e, const struct entry *head)
{
	if (!(head->flags & ENTRY_POINTER))
		return NULL;
	return (const void *)(uintptr_t)reader_word(e->rest + entry_pointer_offset(head->flags));
}

static inline __attribute__((always_inline)) enum read_result match_entry(const void *item,
									  void *arg)
{
	const struct entry *e = item;
	const struct search *s = arg;
	struct read_entry *found = s->entry;
	struct entry head;
	if (!load_entry(found->view, e, &head))
		return READ_ASK;
	const uint8_t *key = e->rest + entry_key_offset(head.flags);
	if ((head.flags & ENTRY_BIG_KEY) || head.key_len != s->key->len ||
	    !reader_equal(key, s->key->ptr, head.key_len))
		return READ_ABSENT;
	found->expire_ms = head.flags & ENTRY_TTL ? reader_word(e->rest) : 0;
	if (((head.flags & ENTRY_TTL) && found->expire_ms <= s->now_ms) ||
	    (head.flags & ENTRY_FIELD_TTL) || entry_type(&head) >= TYPE__COUNT)
		return READ_ASK;
	found->type = entry_type(&head);
	found->encoding = entry_encoding(&head);
	found->idle_s = entry_idle_seconds(&head, s->now_ms);
	found->embedded_len = head.value_len;
	found->embedded = head.flags & ENTRY_POINTER ? NULL : key + head.key_len;
	found->block = load_block(e, &head);
	return READ_FOUND;
}

/* Returns the first bucket for the hash, not checked yet. NULL if the table is torn or absent. */
static inline const struct dict_bucket *find_bucket(const struct arena_view *view,
						    const struct dict *d, uint64_t hash)
{
	uint32_t level = LOAD(d->level), split = LOAD(d->split);
	uint32_t directory_cap = LOAD(d->directory_cap);
	const void *table = LOAD(d->table);
	if (table == NULL || level > DICT_LEVEL_MAX)
		return NULL;
	uint64_t index = dict_index_of(level, split, hash);
	if (directory_cap != 0) {
		/* Checked from its beginning, where arena_may_read() finds how long a large block
		 * is. */
		uint64_t segment = index >> DICT_SEGMENT_SHIFT;
		if (!reader_may_load(view, table, (segment + 1) * sizeof(void *)))
			return NULL;
		table = (const void *)(uintptr_t)reader_word((const uint64_t *)table + segment);
		index &= DICT_SEGMENT_BUCKETS - 1;
	}
	if (table == NULL || index >= DICT_SEGMENT_BUCKETS)
		return NULL;
	return (const struct dict_bucket *)table + index;
}

static inline bool load_bucket(const struct arena_view *view, const struct dict_bucket *b,
			       struct dict_bucket *ret)
{
	if (!reader_may_load(view, b, sizeof(*b)))
		return false;
	reader_copy(ret, b, sizeof(*ret));
	return true;
}

enum read_result reader_find(const struct arena_view *view, const struct dict *d, uint64_t hash,
			     reader_match_fn match, void *arg)
{
	if (LOAD(d->table) == NULL)
		return READ_ABSENT;
	const struct dict_bucket *b = find_bucket(view, d, hash);
	struct dict_bucket own;
	for (unsigned steps = 0; steps < STEPS_MAX && load_bucket(view, b, &own); steps++) {
		for (uint64_t m = dict_match(&own, dict_tag(hash)); m != 0; m &= m - 1, steps++) {
			enum read_result result = match(dict_item_near(&own, dict_slot(m), b), arg);
			if (result != READ_ABSENT)
				return result;
		}
		if (!own.is_chained)
			return READ_ABSENT;
		b = dict_item_near(&own, DICT_CHAIN_SLOT, b);
	}
	return READ_ASK;
}

enum read_result reader_each(const struct arena_view *view, const struct dict *d,
			     reader_match_fn match, void *arg)
{
	const uint32_t level = LOAD(d->level);
	if (level > DICT_LEVEL_MAX)
		return READ_ASK;
	const uint64_t buckets = (1ull << level) + LOAD(d->split);
	for (uint64_t index = 0, steps = buckets; index < buckets; index++) {
		struct dict_bucket own = { .is_chained = true };
		for (const struct dict_bucket *b = find_bucket(view, d, index); own.is_chained;
		     b = dict_item_near(&own, DICT_CHAIN_SLOT, b)) {
			if (steps++ > 2 * STEPS_MAX || !load_bucket(view, b, &own))
				return READ_ASK;
			for (uint64_t m = dict_used(&own); m != 0; m &= m - 1) {
				const enum read_result result =
					match(dict_item_near(&own, dict_slot(m), b), arg);
				if (result != READ_ABSENT)
					return result;
			}
		}
	}
	return READ_ABSENT;
}

const struct keyspace_root *reader_root(const struct arena_view *view)
{
	if (LOAD(view->arena->magic) != ARENA_MAGIC)
		return NULL;
	const struct keyspace_root *root = LOAD(view->arena->root);
	return reader_may_load(view, root, sizeof(*root)) ? root : NULL;
}

static const struct db_group *find_group(const struct arena_view *view,
					 const struct keyspace_root *root, unsigned number)
{
	if (__builtin_expect(number < DB_GROUP, 1))
		return &root->first;
	const struct db_group *group = LOAD(root->more[number / DB_GROUP]);
	return reader_may_load(view, group, sizeof(*group)) ? group : NULL;
}

/* Returns the database's keyspaces by partition, or NULL. */
static struct keyspace *const *find_row(const struct arena_view *view, unsigned db)
{
	const struct keyspace_root *root = reader_root(view);
	const struct db_group *group =
		root != NULL && db < BH_DBS ? find_group(view, root, db) : NULL;
	const unsigned row = group != NULL ? LOAD(group->row_of[db % DB_GROUP]) : BH_DBS;
	group = row < BH_DBS ? find_group(view, root, row) : NULL;
	return group != NULL ? group->space[row % DB_GROUP] : NULL;
}

static inline enum read_result find_keys(const struct arena_view *view, struct keyspace *const *row,
					 const struct key *k, const struct dict **ret)
{
	if (row == NULL || k->len >= ENTRY_KEY_LEN_BIG)
		return READ_ASK;
	const struct keyspace *ks = LOAD(row[k->partition]);
	if (ks == NULL)
		return READ_ABSENT;
	if (!reader_may_load(view, ks, sizeof(*ks)))
		return READ_ASK;
	*ret = &ks->keys;
	return READ_FOUND;
}

enum read_result arena_read_entry(const struct arena_view *view, unsigned db, const struct key *k,
				  uint64_t now_ms, struct read_entry *ret)
{
	const struct dict *keys = NULL;
	enum read_result result = find_keys(view, find_row(view, db), k, &keys);
	if (result != READ_FOUND)
		return result;
	ret->view = view;
	return reader_find(view, keys, k->hash, match_entry, &(struct search){ k, now_ms, ret });
}

/* --- many keys ------------------------------------------------------------------------------ */

/* A lookup is a chain of cache misses: bucket, entry, value. Each stage below takes one step for
 * all keys, so that the misses overlap. A key that needs more is looked up alone at the end. */

enum step { STEP_ON, STEP_ABSENT, STEP_ALONE };

struct stages {
	const struct read_lookup *lookups;
	unsigned count;
	const void *at[READ_TOGETHER_MAX]; /* a bucket, and then an entry */
	uint8_t step[READ_TOGETHER_MAX];
};

static void aim_at_buckets(struct stages *s, unsigned db)
{
	struct keyspace *const *rows[BH_SHARDS_MAX];
	uint64_t has_row = 0;
	for (unsigned i = 0; i < s->count; i++) {
		const struct read_lookup *l = &s->lookups[i];
		const struct dict *keys = NULL;
		if (!(has_row >> l->shard & 1))
			rows[l->shard] = find_row(l->view, db);
		has_row |= 1ull << l->shard;
		const enum read_result result = find_keys(l->view, rows[l->shard], &l->key, &keys);
		s->at[i] = result == READ_FOUND ? find_bucket(l->view, keys, l->key.hash) : NULL;
		s->step[i] = s->at[i] != NULL        ? STEP_ON
			     : result == READ_ABSENT ? STEP_ABSENT
						     : STEP_ALONE;
		__builtin_prefetch(s->at[i]);
	}
}

/* Moves to the item that most likely has the hash, in this bucket or the next. */
static enum step guess_item(const struct read_lookup *l, const void **at)
{
	const struct dict_bucket *b = *at;
	struct dict_bucket own;
	for (unsigned i = 0; i < 2 && load_bucket(l->view, b, &own); i++) {
		const uint64_t match = dict_match(&own, dict_tag(l->key.hash));
		if (match != 0) {
			*at = dict_item_near(&own, dict_slot(match), b);
			__builtin_prefetch(*at);
			__builtin_prefetch((const char *)*at + LINE_BYTES);
			return STEP_ON;
		}
		if (!own.is_chained)
			return STEP_ABSENT;
		b = dict_item_near(&own, DICT_CHAIN_SLOT, b);
	}
	return STEP_ALONE;
}

static void prefetch_value(const struct read_entry *e)
{
	enum { LINES = 4 };
	for (size_t i = 0; e->block != NULL && i < LINES; i++)
		__builtin_prefetch((const char *)e->block + i * LINE_BYTES);
}

static unsigned read_together(struct stages *s, unsigned db, uint64_t now_ms,
			      struct read_entry *entries, const struct read_entry **found)
{
	aim_at_buckets(s, db);
	for (unsigned i = 0; i < s->count; i++) {
		if (s->step[i] == STEP_ON)
			s->step[i] = (uint8_t)guess_item(&s->lookups[i], &s->at[i]);
	}
	for (unsigned i = 0; i < s->count; i++) {
		const struct read_lookup *l = &s->lookups[i];
		struct read_entry *e = &entries[i];
		enum read_result result = READ_ABSENT;
		e->view = l->view;
		if (s->step[i] == STEP_ON)
			result = match_entry(s->at[i], &(struct search){ &l->key, now_ms, e });
		if (result == READ_ABSENT && s->step[i] != STEP_ABSENT)
			result = arena_read_entry(l->view, db, &l->key, now_ms, e);
		if (result == READ_ASK)
			return i;
		found[i] = result == READ_FOUND ? e : NULL;
		if (result == READ_FOUND)
			prefetch_value(e);
	}
	return s->count;
}

unsigned arena_read_entries(const struct read_lookup *lookups, unsigned count, unsigned db,
			    uint64_t now_ms, struct read_entry *entries,
			    const struct read_entry **found)
{
	struct stages s;
	for (unsigned done = 0; done < count; done += s.count) {
		s.lookups = lookups + done;
		s.count = count - done < READ_TOGETHER_MAX ? count - done : READ_TOGETHER_MAX;
		const unsigned n = read_together(&s, db, now_ms, entries + done, found + done);
		if (n < s.count)
			return done + n;
	}
	return count;
}

/* --- the sequence lock ---------------------------------------------------------------------- */

static bool begin(const _Atomic uint64_t *lock, uint64_t *ret_seq)
{
	for (unsigned i = 0; i < WAIT_SPINS; i++) {
		*ret_seq = atomic_load_explicit(lock, memory_order_acquire); /* (1) */
		if ((*ret_seq & 1) == 0)
			return true;
#if defined(__x86_64__) || defined(__i386__)
		__builtin_ia32_pause();
#endif
	}
	return false;
}

static bool is_valid(const _Atomic uint64_t *lock, uint64_t seq)
{
	atomic_thread_fence(memory_order_acquire);                      /* (3) */
	return atomic_load_explicit(lock, memory_order_relaxed) == seq; /* (4) */
}

bool arena_read_begin(const struct arena_view *view, unsigned partition, uint64_t *ret_seq)
{
	return begin(&view->page->partition[partition].seq, ret_seq);
}

bool arena_read_includes(const struct arena_view *view, uint64_t horizon)
{
	return atomic_load_explicit(&view->page->committed_done, memory_order_acquire) >= horizon;
}

bool arena_read_is_valid(const struct arena_view *view, unsigned partition, uint64_t seq)
{
	return is_valid(&view->page->partition[partition].seq, seq);
}

bool arena_read_listeners(const struct arena_view *view, enum channel_kind kind,
			  uint64_t *ret_links)
{
	for (unsigned try = 0; try < TRIES; try++) {
		uint64_t seq;
		if (!begin(&view->page->seq, &seq))
			return false;
		const struct keyspace_root *root = reader_root(view);
		if (root != NULL)
			*ret_links = LOAD(root->channels.links[kind]);
		if (is_valid(&view->page->seq, seq))
			return root != NULL;
	}
	return false;
}

bool arena_read_key_count(const struct arena_view *view, unsigned db, uint64_t *sum,
			  uint64_t *ret_seq)
{
	if (!begin(&view->page->seq, ret_seq))
		return false;
	*sum += LOAD(view->page->keys[db]);
	return true;
}

bool arena_read_is_unchanged(const struct arena_view *view, uint64_t seq)
{
	return is_valid(&view->page->seq, seq);
}

bool arena_read_is_empty(const struct arena_view *view, unsigned db, uint64_t tau)
{
	uint64_t seq;
	return begin(&view->page->seq, &seq) && arena_read_includes(view, tau) &&
	       LOAD(view->page->keys[db]) == 0 && is_valid(&view->page->seq, seq);
}
