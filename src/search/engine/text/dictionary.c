/* A hash table finds whole words, and sorted lists find prefixes and infixes. A word is one
 * allocation: the value, the entry of the hash table, and the struct lexicon_word. */
#include "text/text.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"

enum {
	BUCKETS_MIN = 8,
	/* Sorting by whole suffixes would take quadratic time for a long, repetitive word. */
	SUFFIX_KEY_BYTES = 32,
	BYTES_PER_STEP = 16,
};

struct dictionary_entry {
	struct dictionary_entry *next;
	uint32_t hash;
};

/* The word begins in the entry's padding. */
#define WORD_OFFSET (offsetof(struct dictionary_entry, hash) + sizeof(uint32_t))

struct dictionary {
	struct dictionary_entry **buckets;
	size_t bucket_count, capacity, count, value_size, bytes;
	struct lexicon words, suffixes;
	bool has_suffixes;
};

static struct lexicon_word *word_at(struct dictionary_entry *entry)
{
	return (struct lexicon_word *)((char *)entry + WORD_OFFSET);
}

static struct arg text_of(const struct lexicon_word *word)
{
	return (struct arg){ word->bytes, word->len };
}

static void *value_of(const struct dictionary *d, const struct lexicon_word *word)
{
	return (char *)word - WORD_OFFSET - d->value_size;
}

static struct dictionary_entry *entry_of(const struct dictionary *d, void *value)
{
	return (struct dictionary_entry *)((char *)value + d->value_size);
}

/* Linear hashing (Litwin 1980), so that no change pauses to rehash the whole table. */
static struct dictionary_entry **bucket_of(const struct dictionary *d, uint32_t hash)
{
	size_t mask = SIZE_MAX >> __builtin_clzl(d->bucket_count);
	return &d->buckets[hash & ((hash & mask) < d->bucket_count ? mask : mask / 2)];
}

static void link_entry(struct dictionary *d, struct dictionary_entry *entry)
{
	struct dictionary_entry **bucket = bucket_of(d, entry->hash);
	entry->next = *bucket;
	*bucket = entry;
}

/* Adds or drops one bucket, and moves only the entries that this affects. */
static void resize(struct dictionary *d, size_t bucket_count)
{
	uint32_t last = (uint32_t)MAX(bucket_count, d->bucket_count) - 1;
	struct dictionary_entry *entry = *bucket_of(d, last);
	*bucket_of(d, last) = NULL;
	if (bucket_count > d->capacity || bucket_count < d->capacity / 4) {
		d->capacity = bucket_count + bucket_count / 2;
		d->buckets = mem_realloc(d->buckets, d->capacity * sizeof(void *));
	}
	d->buckets[last] = NULL;
	d->bucket_count = bucket_count;
	for (struct dictionary_entry *next; entry; entry = next) {
		next = entry->next;
		link_entry(d, entry);
	}
}

struct dictionary *dictionary_create(size_t value_size, bool has_suffixes)
{
	struct dictionary *d = mem_alloc(sizeof(*d));
	*d = (struct dictionary){
		.value_size = roundup(value_size, _Alignof(struct dictionary_entry)),
		.words.key_bytes_max = UINT32_MAX,
		.suffixes.key_bytes_max = SUFFIX_KEY_BYTES,
		.has_suffixes = has_suffixes,
		.buckets = mem_calloc(BUCKETS_MIN, sizeof(void *)),
		.bucket_count = BUCKETS_MIN,
		.capacity = BUCKETS_MIN,
	};
	return d;
}

void dictionary_reserve(struct dictionary *d, size_t count)
{
	if (d->count > 0 || count <= d->bucket_count)
		return;
	mem_free(d->buckets);
	d->buckets = mem_calloc(count, sizeof(void *));
	d->bucket_count = d->capacity = count;
}

void dictionary_destroy(struct dictionary *d, void (*fini)(void *value))
{
	for (size_t i = 0; i < d->bucket_count; i++) {
		for (struct dictionary_entry *entry = d->buckets[i], *next; entry; entry = next) {
			void *value = value_of(d, word_at(entry));
			next = entry->next;
			if (fini)
				fini(value);
			mem_free(value);
		}
	}
	lexicon_fini(&d->words);
	lexicon_fini(&d->suffixes);
	mem_free(d->buckets);
	mem_free(d);
}

static bool starts_character(uint8_t c)
{
	return (c & 0xc0) != 0x80;
}

static void change_suffixes(struct dictionary *d, const struct lexicon_word *word,
			    typeof(lexicon_add) *change)
{
	for (uint32_t offset = 0; d->has_suffixes && offset < word->len; offset++)
		if (starts_character(word->bytes[offset]))
			change(&d->suffixes, word, offset);
}

void dictionary_index_suffixes(struct dictionary *d)
{
	if (d->has_suffixes)
		return;
	d->has_suffixes = true;
	for (size_t i = 0; i < d->bucket_count; i++)
		for (struct dictionary_entry *entry = d->buckets[i]; entry; entry = entry->next)
			change_suffixes(d, word_at(entry), lexicon_add);
}

static void *find(const struct dictionary *d, struct arg word, uint32_t hash)
{
	for (struct dictionary_entry *entry = *bucket_of(d, hash); entry; entry = entry->next)
		if (entry->hash == hash && word_equals(text_of(word_at(entry)), word))
			return value_of(d, word_at(entry));
	return NULL;
}

void *dictionary_find(const struct dictionary *d, struct arg word)
{
	return find(d, word, (uint32_t)hash_bytes(word.ptr, word.len));
}

void *dictionary_add(struct dictionary *d, struct arg word)
{
	uint32_t hash = (uint32_t)hash_bytes(word.ptr, word.len);
	void *value = find(d, word, hash);
	if (value)
		return value;
	value = mem_calloc(1, d->value_size + WORD_OFFSET + sizeof(struct lexicon_word) + word.len);
	d->bytes += heap_bytes(value);
	struct dictionary_entry *entry = entry_of(d, value);
	entry->hash = hash;
	link_entry(d, entry);
	struct lexicon_word *copy = word_at(entry);
	copy->len = word.len;
	if (word.len > 0)
		memcpy(copy->bytes, word.ptr, word.len);
	lexicon_add(&d->words, copy, 0);
	change_suffixes(d, copy, lexicon_add);
	if (++d->count > d->bucket_count)
		resize(d, d->count);
	return value;
}

void dictionary_remove(struct dictionary *d, void *value)
{
	struct dictionary_entry *entry = entry_of(d, value), **link = bucket_of(d, entry->hash);
	while (*link != entry)
		link = &(*link)->next;
	*link = entry->next;
	lexicon_remove(&d->words, word_at(entry), 0);
	change_suffixes(d, word_at(entry), lexicon_remove);
	counted_free(&d->bytes, value);
	d->count--;
	while (d->bucket_count > d->count * 2 + BUCKETS_MIN)
		resize(d, d->bucket_count - 1);
}

bool dictionary_has_suffixes(const struct dictionary *d)
{
	return d->has_suffixes;
}

size_t dictionary_count(const struct dictionary *d)
{
	return d->count;
}

size_t dictionary_bytes(const struct dictionary *d)
{
	return sizeof(*d) + d->bytes + d->capacity * sizeof(void *) + d->words.bytes +
	       d->suffixes.bytes;
}

/* Returns the list that has the fewest candidates for a pattern, and the prefix of their items. */
static const struct lexicon *choose_list(const struct dictionary *d,
					 const struct text_pattern *pattern, struct arg *key)
{
	struct arg infix = text_pattern_infix(pattern);
	infix.len = MIN(infix.len, SUFFIX_KEY_BYTES);
	*key = text_pattern_prefix(pattern);
	if (!d->has_suffixes || infix.len <= key->len || !starts_character(infix.ptr[0]))
		return &d->words;
	*key = infix;
	return &d->suffixes;
}

static void visit_matches(const struct dictionary *d, const struct text_pattern *pattern,
			  const struct dictionary_visitor *visitor, size_t limit)
{
	struct arg key;
	const struct lexicon *list = choose_list(d, pattern, &key);
	struct lexicon_place place = lexicon_begin(list, key), end = lexicon_end(list, key);
	size_t count = 0;
	for (const struct lexicon_item *item; (item = lexicon_next(list, &place, end));) {
		struct arg word = text_of(item->word);
		if (!search_budget_spend(visitor->budget, 1 + word.len / BYTES_PER_STEP) ||
		    !search_budget_is_ok(visitor->budget))
			return;
		/* A word that contains the key twice is in the list twice. */
		if (item->offset > 0 &&
		    memmem(word.ptr, item->offset + key.len - 1, key.ptr, key.len))
			continue;
		struct text_verdict verdict = text_pattern_test(pattern, word);
		if (verdict.dead_bytes > 0)
			place = lexicon_end(list, (struct arg){ word.ptr, verdict.dead_bytes });
		if (!verdict.is_match)
			continue;
		if (++count > limit) {
			search_fail(&visitor->budget->error,
				    "Max prefix expansions limit was reached: "
				    "a pattern matches more than %zu terms",
				    limit);
			return;
		}
		visitor->visit(visitor->context, word, value_of(d, item->word));
	}
}

void dictionary_walk(const struct dictionary *d, const struct dictionary_visitor *visitor)
{
	visit_matches(d, &(struct text_pattern){ .text = word_of(""), .kind = TEXT_PREFIX },
		      visitor, SIZE_MAX);
}

void dictionary_expand(const struct dictionary *d, const struct text_pattern *pattern,
		       const struct dictionary_visitor *visitor)
{
	const struct search_budget *budget = visitor->budget;
	bool is_affix = pattern->kind == TEXT_PREFIX || pattern->kind == TEXT_SUFFIX ||
			pattern->kind == TEXT_INFIX;
	if (is_affix && pattern->text.len < budget->prefix_min)
		return;
	if (pattern->kind != TEXT_EXACT) {
		visit_matches(d, pattern, visitor,
			      budget->expansions_max ? budget->expansions_max
						     : DICTIONARY_EXPANSIONS_MAX);
		return;
	}
	void *value = dictionary_find(d, pattern->text);
	if (value)
		visitor->visit(visitor->context, text_of(word_at(entry_of(d, value))), value);
}
