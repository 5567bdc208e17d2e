/* Punctuation divides a name into words. A word that few requests have is taken for an id, and what
 * precedes the first id is the prefix. Digits alone would not tell: ids may be user names, and
 * Django begins every name with ":1:". */
#include "metrics/metrics-local.h"

#include <ctype.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/request_class.h"

enum {
	WORD_SLOTS = 1 << 14,
	WORD_PROBES = 8, /* a word that finds no slot counts as rare */
	/* A word is frequent if more than 1/n of a stratum's requests have it. */
	WORD_SHARE = 16,
	NUMBER_SHARE = 4,
	CROSS_SHARD_REPEATS = 3, /* among few requests, an id can come twice by chance */
	BULK_IDS = 3, /* so many different ids make a request a batch of unrelated keys */
};

/* Words are also counted among the cross-shard requests alone, which may be few. */
enum { STRATUM_CROSS_SHARD = KEY_STRATA, WORD_STRATA };

struct word {
	uint64_t hash;
	const struct family_request *last; /* that has it; NULL: the slot is free */
	unsigned requests;
	double weight[WORD_STRATA];
};

struct vocabulary {
	double weight[WORD_STRATA];
	struct word slot[WORD_SLOTS];
};

/* ---- requests ---- */

static unsigned kept_samples(const struct key_samples *set)
{
	return set->requests < KEY_SAMPLES_MAX ? (unsigned)set->requests : KEY_SAMPLES_MAX;
}

static void read_keys(struct family_request *r)
{
	const struct key_sample *s = r->sample;
	size_t at = 0;

	for (unsigned i = 0; i < s->count && i < KEY_SAMPLE_KEYS; at += s->len[i++]) {
		if (s->len[i] == 0 || s->len[i] > sizeof(s->names) - at)
			return;
		r->key[r->count++].name = (struct slice){ s->names + at, s->len[i] };
	}
}

/* Takes fewer samples of each proxy if many are busy. */
static void add_stratum(struct key_families *f, const struct key_samples *sets, unsigned count,
			enum key_stratum stratum)
{
	unsigned busy = 0;

	for (const struct key_samples *set = sets; set < sets + count; set++)
		busy += set->stratum == stratum && set->requests > 0;
	for (const struct key_samples *set = sets; busy > 0 && set < sets + count; set++) {
		const unsigned most = FAMILY_REQUESTS_MAX / KEY_STRATA / busy;
		const unsigned n = kept_samples(set) < most ? kept_samples(set) : most;

		for (unsigned i = 0; set->stratum == stratum && i < n; i++) {
			struct family_request *r = &f->request[f->request_count];

			*r = (struct family_request){ .sample = &set->sample[i],
						      .stratum = stratum,
						      .weight = (double)set->requests / n };
			read_keys(r);
			f->request_count += r->count > 0;
		}
	}
}

/* ---- words ---- */

/* An IPv4 address is one word. */
static bool is_separator(struct slice name, size_t at)
{
	const uint8_t *p = name.ptr + at;

	if (*p == '.' && at > 0 && at + 1 < name.len && isdigit(p[-1]) && isdigit(p[1]))
		return false;
	return ispunct(*p) || *p == ' ';
}

static bool next_word(struct slice name, size_t *at, struct slice *word)
{
	while (*at < name.len && is_separator(name, *at))
		++*at;
	*word = (struct slice){ name.ptr + *at, 0 };
	for (; *at < name.len && !is_separator(name, *at); ++*at)
		word->len++;
	return word->len > 0;
}

static struct word *find_word(struct vocabulary *v, struct slice text)
{
	const uint64_t hash = hash_bytes(text.ptr, text.len);

	for (unsigned i = 0; i < WORD_PROBES; i++) {
		struct word *w = &v->slot[(hash + i) % WORD_SLOTS];

		if (!w->last)
			w->hash = hash;
		if (w->hash == hash)
			return w;
	}
	return NULL;
}

static void add_weight(double weight[WORD_STRATA], const struct family_request *r)
{
	weight[r->stratum] += r->weight;
	if (r->sample->is_cross_shard)
		weight[STRATUM_CROSS_SHARD] += r->weight;
}

static void count_words(struct vocabulary *v, const struct family_request *r)
{
	struct slice text;

	add_weight(v->weight, r);
	for (unsigned i = 0; i < r->count; i++) {
		for (size_t at = 0; next_word(r->key[i].name, &at, &text);) {
			struct word *w = find_word(v, text);

			if (!w || w->last == r)
				continue;
			w->requests++;
			w->last = r;
			add_weight(w->weight, r);
		}
	}
}

static bool is_frequent(struct vocabulary *v, struct slice text)
{
	const struct word *w = find_word(v, text);
	const unsigned share = isdigit(text.ptr[0]) ? NUMBER_SHARE : WORD_SHARE;

	for (unsigned s = 0; w && s < WORD_STRATA; s++) {
		const unsigned least = s == STRATUM_CROSS_SHARD ? CROSS_SHARD_REPEATS : 2;

		if (w->requests >= least && w->weight[s] * share > v->weight[s])
			return true;
	}
	return false;
}

/* ---- ids ---- */

/* Returns the number in a word such as "user42", and otherwise the word. */
static struct slice without_letters(struct slice word)
{
	size_t letters = 0, end;
	bool is_hex = true;

	for (; letters < word.len && isalpha(word.ptr[letters]); letters++)
		is_hex &= isxdigit(word.ptr[letters]) != 0;
	for (end = letters; end < word.len && isdigit(word.ptr[end]);)
		end++;
	return end == word.len && end > letters && !is_hex
		       ? (struct slice){ word.ptr + letters, end - letters }
		       : word;
}

/* An id may have several words, as a UUID has, but no colon. A final number is an id however hot
 * its key is, except in a list of queues. So is the end of a truncated name. */
static struct slice find_id(struct vocabulary *v, struct slice name, bool is_queue)
{
	struct slice id = { 0 }, word;

	for (size_t at = 0; next_word(name, &at, &word);) {
		const bool is_final_number = at == name.len && isdigit(word.ptr[0]) && !is_queue;

		if (id.ptr && memchr(id.ptr, ':', (size_t)(word.ptr - id.ptr)))
			break;
		if (!is_final_number && at < KEY_SAMPLE_NAME_MAX && is_frequent(v, word))
			continue;
		if (!id.ptr)
			id = word.ptr == name.ptr ? without_letters(word) : word;
		id.len = (size_t)(name.ptr + at - id.ptr);
	}
	return id;
}

static enum key_relation relation_of(const struct family_request *r)
{
	unsigned fixed = 0, ids = 0;

	if (r->stratum != STRATUM_MULTI_KEY)
		return RELATION_NONE;
	for (unsigned i = 0; i < r->count; i++) {
		unsigned first = 0;

		while (!slice_equals(r->key[first].id, r->key[i].id))
			first++;
		fixed += r->key[i].id.len == 0;
		ids += r->key[i].id.len > 0 && first == i;
	}
	if (fixed == 0)
		return ids == 1 ? RELATION_ID : RELATION_NONE;
	return r->sample->is_bulk || (ids >= BULK_IDS && ids > fixed) ? RELATION_NONE
								      : RELATION_FIXED;
}

/* ---- families ---- */

static unsigned find_family(struct key_families *f, const struct family_key *k)
{
	const bool has_id = k->id.len > 0;
	const struct slice prefix = { k->name.ptr,
				      has_id ? (size_t)(k->id.ptr - k->name.ptr) : k->name.len };

	for (unsigned i = 0; i < f->count; i++) {
		if (f->family[i].has_ids == has_id && slice_equals(f->family[i].prefix, prefix))
			return i;
	}
	if (f->count == FAMILIES_MAX)
		return 0;
	f->family[f->count] = (struct key_family){ .prefix = prefix, .has_ids = has_id };
	return f->count++;
}

static void note_id(struct key_family *family, struct slice id)
{
	for (unsigned i = 0; i < family->id_count; i++) {
		if (slice_equals(family->id[i], id))
			return;
	}
	if (family->id_count < FAMILY_IDS)
		family->id[family->id_count++] = id;
}

static void classify(struct key_families *f, struct vocabulary *v, struct family_request *r)
{
	bool is_counted[FAMILIES_MAX] = { false };

	for (struct family_key *k = r->key; k < r->key + r->count; k++) {
		k->id = find_id(v, k->name, r->sample->kind == CLASS_BLOCKING);
		k->family = find_family(f, k);
		note_id(&f->family[k->family], k->id);
	}
	r->relation = relation_of(r);
	for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
		struct key_family *family = &f->family[k->family];

		family->weight += r->weight;
		family->fixed_weight += r->relation == RELATION_FIXED ? r->weight : 0;
		if (r->sample->is_cross_shard && !is_counted[k->family])
			family->cross_shard_weight += r->weight;
		is_counted[k->family] = true;
	}
}

struct key_families *key_families_create(const struct key_samples *sets, unsigned count)
{
	struct key_families *f = mem_calloc(1, sizeof(*f));
	struct vocabulary *v = mem_calloc(1, sizeof(*v));

	f->family[f->count++] =
		(struct key_family){ .prefix.ptr = (const uint8_t *)"", .has_ids = true };
	add_stratum(f, sets, count, STRATUM_MULTI_KEY);
	add_stratum(f, sets, count, STRATUM_SINGLE_KEY);
	for (unsigned i = 0; i < f->request_count; i++)
		count_words(v, &f->request[i]);
	for (unsigned i = 0; i < f->request_count; i++)
		classify(f, v, &f->request[i]);
	mem_free(v);
	return f;
}
