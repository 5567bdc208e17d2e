#include "types/bloom/store/bloom.h"

#include <math.h>

#include "bulkhead/base/murmur.h"

/* Rounded as in Redis, because they decide the sizes. */
#define LN_2 0.693147180559945
#define LN_2_SQUARED 0.480453013918201

static uint64_t layer_offset(uint64_t index)
{
	return sizeof(struct bloom_header) + index * sizeof(struct bloom_layer);
}

struct bloom_header bloom_header(const struct filter *f)
{
	struct bloom_header h;
	filter_read(f, FILTER_HEADER, 0, sizeof(h), &h);
	return h;
}

uint64_t bloom_layers(const struct filter *f)
{
	return f->count > BLOOM_BITMAPS ? f->count - BLOOM_BITMAPS : 0;
}

struct bloom_layer bloom_layer(const struct filter *f, uint64_t index)
{
	struct bloom_layer l;
	filter_read(f, FILTER_HEADER, layer_offset(index), sizeof(l), &l);
	l.hashes = (uint32_t)filter_clamp(l.hashes, BLOOM_HASHES_MAX);
	return l;
}

uint64_t bloom_layer_items(const struct filter *f, uint64_t index)
{
	uint64_t items;
	filter_read(f, BLOOM_COUNTS, index * sizeof(items), sizeof(items), &items);
	return items;
}

uint64_t bloom_items(const struct filter *f)
{
	uint64_t items = 0;
	for (uint64_t i = 0; i < bloom_layers(f); i++)
		items += bloom_layer_items(f, i);
	return items;
}

/* ---- layers ---- */

bool bloom_header_is_valid(const struct bloom_header *h, uint64_t layers)
{
	const uint64_t known = BLOOM_EXACT_SIZE | BLOOM_HASH_64 | BLOOM_NONSCALING;
	return (h->options & ~known) == 0 && h->expansion <= UINT32_MAX && layers >= 1 &&
	       layers <= BLOOM_LAYERS_MAX;
}

bool bloom_layer_is_valid(const struct bloom_layer *l)
{
	return l->error > 0 && l->error < 1 && l->hashes >= 1 && l->hashes <= BLOOM_HASHES_MAX &&
	       l->hashes == ceil(LN_2 * l->bits_per_item) && l->bits % 8 == 0 &&
	       l->bits / 8 <= FILTER_TABLE_BYTES_MAX && l->log_bits < 64 &&
	       l->bits >> l->log_bits > 0;
}

bool bloom_plan_layer(uint64_t options, uint64_t capacity, double error, struct bloom_layer *ret)
{
	struct bloom_layer l = { capacity, 0, error, -log(error) / LN_2_SQUARED, 0, 0 };
	const double needed = (double)capacity * l.bits_per_item;
	if (!(needed >= 1 && needed <= 8.0 * FILTER_TABLE_BYTES_MAX))
		return false;
	l.bits = (uint64_t)needed;
	if (!(options & BLOOM_EXACT_SIZE)) {
		l.log_bits = 64 - (uint32_t)__builtin_clzll(l.bits);
		l.bits = 1ull << l.log_bits;
		l.capacity += (uint64_t)(floor((double)l.bits - needed) / l.bits_per_item);
	}
	l.bits = (l.bits + 63) / 64 * 64;
	l.hashes = (uint32_t)ceil(LN_2 * l.bits_per_item);
	*ret = l;
	return true;
}

void bloom_create(struct filter_editor *ed, const struct bloom_header *h)
{
	filter_clear(ed, TYPE_BLOOM);
	filter_grow(ed, FILTER_HEADER, layer_offset(1));
	filter_write(ed, FILTER_HEADER, 0, h, sizeof(*h));
}

static void count_items(struct filter_editor *ed, uint64_t index, uint64_t more)
{
	filter_write(ed, BLOOM_COUNTS, index * sizeof(more), &more, sizeof(more));
}

void bloom_append_layer(struct filter_editor *ed, const struct bloom_layer *l, uint64_t items)
{
	const uint64_t index = bloom_layers(ed->value);
	filter_grow(ed, FILTER_HEADER, layer_offset(index + 1));
	filter_write(ed, FILTER_HEADER, layer_offset(index), l, sizeof(*l));
	filter_grow(ed, BLOOM_COUNTS, (index + 1) * sizeof(items));
	count_items(ed, index, items);
	filter_grow(ed, BLOOM_BITMAPS + index, l->bits / 8);
}

/* Appends the layer that follows *l, and returns it there. */
static bool scale(struct filter_editor *ed, struct bloom_layer *l)
{
	const struct bloom_header h = bloom_header(ed->value);
	uint64_t capacity;
	if (bloom_layers(ed->value) >= BLOOM_LAYERS_MAX || !bloom_layer_is_valid(l) ||
	    __builtin_mul_overflow(l->capacity, h.expansion, &capacity) ||
	    !bloom_plan_layer(h.options, capacity, l->error / 2, l) ||
	    !filter_may_reserve(ed->sh, l->bits / 8))
		return false;
	bloom_append_layer(ed, l, 0);
	return true;
}

/* ---- items ---- */

/* Double hashing: probe i of an item is first + i * step. */
struct probes {
	uint64_t first, step;
};

static struct probes probes_of(const struct filter *f, const uint8_t *item, size_t len)
{
	if (bloom_header(f).options & BLOOM_HASH_64) {
		const uint64_t first = murmur64a(item, len, 0xc6a4a7935bd1e995ull);
		return (struct probes){ first, murmur64a(item, len, first) };
	}
	const uint32_t first = murmur32(item, len, 0x9747b28c);
	return (struct probes){ first, murmur32(item, len, first) };
}

static uint64_t used_bits(const struct bloom_layer *l)
{
	return l->log_bits != 0 || l->bits == 0 ? 1ull << l->log_bits % 64 : l->bits;
}

static bool layer_has(const struct filter *f, uint64_t index, struct probes p)
{
	const struct bloom_layer l = bloom_layer(f, index);
	for (uint64_t i = 0, bits = used_bits(&l); i < l.hashes; i++) {
		const uint64_t bit = (p.first + i * p.step) % bits;
		if (!(filter_byte(f, BLOOM_BITMAPS + index, bit / 8) >> bit % 8 & 1))
			return false;
	}
	return true;
}

static bool any_layer_has(const struct filter *f, struct probes p)
{
	for (uint64_t i = bloom_layers(f); i-- > 0;) {
		if (layer_has(f, i, p))
			return true;
	}
	return false;
}

bool bloom_has(const struct filter *f, const uint8_t *item, size_t len)
{
	return any_layer_has(f, probes_of(f, item, len));
}

uint64_t bloom_bit(const struct filter *f, const uint8_t *item, size_t len, uint32_t hash)
{
	const struct probes p = probes_of(f, item, len);
	const struct bloom_layer l = bloom_layer(f, bloom_layers(f) - 1);
	return (p.first + hash * p.step) % used_bits(&l);
}

enum bloom_result bloom_add(struct filter_editor *ed, const uint8_t *item, size_t len)
{
	const struct filter *f = ed->value;
	const struct probes p = probes_of(f, item, len);
	uint64_t index = filter_clamp(bloom_layers(f), BLOOM_LAYERS_MAX) - 1;
	struct bloom_layer l = bloom_layer(f, index);
	/* Each bit is a cache miss of its own. This lets them overlap. */
	for (uint64_t i = 0, bits = used_bits(&l); i < l.hashes; i++)
		__builtin_prefetch(
			filter_peek(f, BLOOM_BITMAPS + index, (p.first + i * p.step) % bits / 8));
	if (any_layer_has(f, p))
		return BLOOM_PRESENT;
	if (bloom_layer_items(f, index) >= l.capacity) {
		if (bloom_header(f).options & BLOOM_NONSCALING)
			return BLOOM_FULL;
		if (!scale(ed, &l)) {
			ed->cause.name = NULL;
			return BLOOM_CANNOT_GROW;
		}
		index++;
	}
	for (uint64_t i = 0, bits = used_bits(&l); i < l.hashes; i++)
		filter_set_bit(ed, BLOOM_BITMAPS + index, (p.first + i * p.step) % bits);
	count_items(ed, index, 1);
	return BLOOM_ADDED;
}
