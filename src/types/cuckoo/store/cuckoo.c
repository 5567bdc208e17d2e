#include "types/cuckoo/store/cuckoo.h"

#include "bulkhead/base/murmur.h"
#include "bulkhead/base/scratch.h"

enum { FREE = 0 };
#define NO_SLOT UINT64_MAX

struct cuckoo_header cuckoo_header(const struct filter *f)
{
	struct cuckoo_header h;
	filter_read(f, FILTER_HEADER, 0, sizeof(h), &h);
	h.bucket_size = filter_clamp(h.bucket_size, CUCKOO_BUCKET_SIZE_MAX);
	h.iterations = filter_clamp(h.iterations, CUCKOO_ITERATIONS_MAX);
	return h;
}

uint64_t cuckoo_layers(const struct filter *f)
{
	return f->count > CUCKOO_LAYERS ? f->count - CUCKOO_LAYERS : 0;
}

uint64_t cuckoo_layer_bytes(const struct cuckoo_header *h, uint64_t index)
{
	if (index >= CUCKOO_LAYERS_MAX || h->buckets > FILTER_TABLE_BYTES_MAX)
		return 0;
	uint64_t bytes = h->buckets * h->bucket_size;
	for (; index > 0 && bytes <= FILTER_TABLE_BYTES_MAX; index--)
		bytes *= h->expansion;
	return bytes <= FILTER_TABLE_BYTES_MAX ? bytes : 0;
}

uint64_t cuckoo_plan_bytes(const struct cuckoo_header *h, uint64_t layers)
{
	uint64_t bytes = 0;
	if (__builtin_popcountll(h->buckets) != 1 || __builtin_popcountll(h->expansion) > 1 ||
	    h->expansion > CUCKOO_EXPANSION_MAX || h->bucket_size > CUCKOO_BUCKET_SIZE_MAX ||
	    h->iterations < 1 || h->iterations > CUCKOO_ITERATIONS_MAX ||
	    cuckoo_layer_bytes(h, layers - 1) == 0)
		return 0;
	for (uint64_t i = 0; i < layers; i++)
		bytes += cuckoo_layer_bytes(h, i);
	return bytes;
}

void cuckoo_create(struct filter_editor *ed, const struct cuckoo_header *h, uint64_t layers)
{
	filter_clear(ed, TYPE_CUCKOO);
	filter_grow(ed, FILTER_HEADER, sizeof(*h));
	filter_write(ed, FILTER_HEADER, 0, h, sizeof(*h));
	for (uint64_t i = 0; i < layers; i++)
		filter_grow(ed, CUCKOO_LAYERS + i, cuckoo_layer_bytes(h, i));
}

static void store_counts(struct filter_editor *ed, const struct cuckoo_header *h)
{
	filter_write(ed, FILTER_HEADER, 0, h, offsetof(struct cuckoo_header, buckets));
}

/* ---- buckets ---- */

/* A fingerprint, and a hash whose low bits select one of its buckets in any layer. */
struct candidate {
	uint8_t fingerprint;
	uint64_t hash;
};

struct layer {
	const struct filter *f;
	uint64_t table, mask, bucket_size;
};

static struct candidate candidate_of(const uint8_t *item, size_t len)
{
	const uint64_t hash = murmur64a(item, len, 0);
	return (struct candidate){ (uint8_t)(hash % 255 + 1), hash };
}

static struct candidate alternate(struct candidate c)
{
	return (struct candidate){ c.fingerprint, c.hash ^ c.fingerprint * 0x5bd1e995ull };
}

static struct layer layer_at(const struct filter *f, const struct cuckoo_header *h, uint64_t index)
{
	const uint64_t table = CUCKOO_LAYERS + index;
	return (struct layer){ f, table, filter_table_bytes(f, table) / h->bucket_size - 1,
			       h->bucket_size };
}

static uint64_t first_slot(struct layer l, struct candidate c)
{
	return (c.hash & l.mask) * l.bucket_size;
}

static uint64_t find_in_bucket(struct layer l, struct candidate c, uint8_t wanted)
{
	for (uint64_t i = 0, first = first_slot(l, c); i < l.bucket_size; i++) {
		if (filter_byte(l.f, l.table, first + i) == wanted)
			return first + i;
	}
	return NO_SLOT;
}

/* Replaces the first `old` in the candidate's two buckets. Returns false if there is none. */
static bool replace(struct filter_editor *ed, struct layer l, struct candidate c, uint8_t old,
		    uint8_t with)
{
	uint64_t slot = find_in_bucket(l, c, old);
	if (slot == NO_SLOT)
		slot = find_in_bucket(l, alternate(c), old);
	if (slot != NO_SLOT)
		filter_write(ed, l.table, slot, &with, 1);
	return slot != NO_SLOT;
}

/* The same in the latest layer that has one. */
static bool replace_latest(struct filter_editor *ed, const struct cuckoo_header *h,
			   struct candidate c, uint8_t old, uint8_t with)
{
	for (uint64_t i = cuckoo_layers(ed->value); i-- > 0;) {
		if (replace(ed, layer_at(ed->value, h, i), c, old, with))
			return true;
	}
	return false;
}

uint64_t cuckoo_count(const struct filter *f, const uint8_t *item, size_t len)
{
	const struct cuckoo_header h = cuckoo_header(f);
	const struct candidate c = candidate_of(item, len);
	uint64_t count = 0;
	for (uint64_t index = 0; index < cuckoo_layers(f); index++) {
		const struct layer l = layer_at(f, &h, index);
		const uint64_t one = first_slot(l, c), other = first_slot(l, alternate(c));
		for (uint64_t i = 0; i < l.bucket_size; i++) {
			count += filter_byte(f, l.table, one + i) == c.fingerprint;
			count += filter_byte(f, l.table, other + i) == c.fingerprint;
		}
	}
	return count;
}

uint64_t cuckoo_first_slot(const struct filter *f, const uint8_t *item, size_t len,
			   uint8_t *ret_fingerprint)
{
	const struct cuckoo_header h = cuckoo_header(f);
	const struct candidate c = candidate_of(item, len);
	*ret_fingerprint = c.fingerprint;
	return first_slot(layer_at(f, &h, cuckoo_layers(f) - 1), c);
}

/* ---- adding ---- */

/* Makes room in the last layer by moving fingerprints to their other buckets. If that finds no free
 * slot, it moves them back, and no effect is emitted. */
static bool displace(struct filter_editor *ed, const struct cuckoo_header *h, struct candidate c)
{
	static struct scratch memory;
	uint64_t *path = scratch_take(&memory, h->iterations * sizeof(*path));
	const struct layer l =
		layer_at(ed->value, h, filter_clamp(cuckoo_layers(ed->value), UINT32_MAX) - 1);
	uint64_t steps = 0, slot = NO_SLOT;
	for (; steps < h->iterations && slot == NO_SLOT; steps++) {
		path[steps] = first_slot(l, c) + steps % l.bucket_size;
		c.fingerprint = filter_swap_byte(ed, l.table, path[steps], c.fingerprint);
		c = alternate(c);
		slot = find_in_bucket(l, c, FREE);
	}
	if (slot == NO_SLOT) {
		while (steps > 0)
			c.fingerprint = filter_swap_byte(ed, l.table, path[--steps], c.fingerprint);
		return false;
	}
	while (steps > 0)
		filter_keep_byte(ed, l.table, path[--steps]);
	filter_write(ed, l.table, slot, &c.fingerprint, 1);
	return true;
}

enum cuckoo_result cuckoo_add(struct filter_editor *ed, const uint8_t *item, size_t len,
			      bool if_absent)
{
	if (if_absent && cuckoo_count(ed->value, item, len) > 0)
		return CUCKOO_PRESENT;
	struct cuckoo_header h = cuckoo_header(ed->value);
	const struct candidate c = candidate_of(item, len);
	if (!replace_latest(ed, &h, c, FREE, c.fingerprint) && !displace(ed, &h, c)) {
		const uint64_t index = cuckoo_layers(ed->value),
			       bytes = cuckoo_layer_bytes(&h, index);
		if (h.expansion == 0)
			return CUCKOO_FULL;
		if (bytes == 0 || !filter_may_reserve(ed->sh, bytes)) {
			ed->cause.name = NULL;
			return CUCKOO_CANNOT_GROW;
		}
		filter_grow(ed, CUCKOO_LAYERS + index, bytes);
		(void)replace_latest(ed, &h, c, FREE, c.fingerprint);
	}
	h.items++;
	store_counts(ed, &h);
	return CUCKOO_ADDED;
}

/* ---- removing ---- */

static bool move_to_earlier(struct filter_editor *ed, const struct cuckoo_header *h, uint64_t index,
			    uint64_t slot)
{
	const struct candidate c = { filter_byte(ed->value, CUCKOO_LAYERS + index, slot),
				     slot / h->bucket_size };
	for (uint64_t i = 0; i < index; i++) {
		if (replace(ed, layer_at(ed->value, h, i), c, FREE, c.fingerprint)) {
			filter_write(ed, CUCKOO_LAYERS + index, slot, &(uint8_t){ FREE }, 1);
			return true;
		}
	}
	return false;
}

/* Returns true if the layer has become empty. */
static bool drain(struct filter_editor *ed, const struct cuckoo_header *h, uint64_t index)
{
	const uint64_t table = CUCKOO_LAYERS + index, slots = filter_table_bytes(ed->value, table);
	bool is_empty = true;
	for (uint64_t slot = 0; slot < slots;) {
		const uint8_t *fingerprint = filter_peek(ed->value, table, slot);
		if (fingerprint != NULL && *fingerprint != FREE)
			is_empty &= move_to_earlier(ed, h, index, slot);
		slot += fingerprint != NULL ? 1 : FILTER_PAGE_BYTES;
	}
	if (is_empty && index + 1 == cuckoo_layers(ed->value))
		filter_drop(ed, table);
	return is_empty;
}

void cuckoo_compact(struct filter_editor *ed)
{
	struct cuckoo_header h = cuckoo_header(ed->value);
	for (uint64_t i = cuckoo_layers(ed->value); i-- > 1;)
		(void)drain(ed, &h, i);
	h.deletes = 0;
	store_counts(ed, &h);
}

bool cuckoo_delete(struct filter_editor *ed, const uint8_t *item, size_t len)
{
	struct cuckoo_header h = cuckoo_header(ed->value);
	const struct candidate c = candidate_of(item, len);
	if (!replace_latest(ed, &h, c, c.fingerprint, FREE))
		return false;
	h.items--;
	h.deletes++;
	uint64_t last = cuckoo_layers(ed->value) - 1;
	if (last > 0 && h.deletes > h.items / 10) {
		while (last > 0 && drain(ed, &h, last))
			last--;
		h.deletes = 0;
	}
	store_counts(ed, &h);
	return true;
}
