#include "types/topk/store/topk.h"

#include <math.h>

#include "bulkhead/base/murmur.h"

enum { FINGERPRINT_SEED = 1919 };
#define NOT_LISTED UINT64_MAX

struct topk_header topk_header(const struct filter *f)
{
	struct topk_header h;
	filter_read(f, FILTER_HEADER, 0, sizeof(h), &h);
	return (struct topk_header){ filter_clamp(h.k, TOPK_K_MAX),
				     filter_clamp(h.width, UINT32_MAX),
				     filter_clamp(h.depth, TOPK_DEPTH_MAX), h.decay };
}

uint64_t topk_plan_bytes(const struct topk_header *h)
{
	if (h->k < 1 || h->k > TOPK_K_MAX || h->width < 1 || h->width > UINT32_MAX ||
	    h->depth < 1 || h->depth > TOPK_DEPTH_MAX || !(h->decay > 0 && h->decay <= 1))
		return 0;
	return h->width * h->depth * sizeof(struct topk_bucket) + h->k * sizeof(struct topk_node);
}

void topk_create(struct filter_editor *ed, const struct topk_header *h)
{
	filter_clear(ed, TYPE_TOPK);
	filter_grow(ed, FILTER_HEADER, sizeof(*h));
	filter_write(ed, FILTER_HEADER, 0, h, sizeof(*h));
	filter_grow(ed, TOPK_BUCKETS, h->width * h->depth * sizeof(struct topk_bucket));
	filter_grow(ed, TOPK_HEAP, h->k * sizeof(struct topk_node) + sizeof(uint32_t));
}

/* ---- the heap ---- */

struct topk_node topk_node(const struct filter *f, uint64_t index)
{
	struct topk_node node;
	filter_read(f, TOPK_HEAP, index * sizeof(node), sizeof(node), &node);
	if (node.table < TOPK_ITEMS || node.table >= FILTER_TABLES_MAX)
		node.table = 0;
	return node;
}

static void put_node(struct filter_editor *ed, uint64_t index, struct topk_node node)
{
	filter_write(ed, TOPK_HEAP, index * sizeof(node), &node, sizeof(node));
}

uint64_t topk_item_bytes(const struct filter *f, struct topk_node node)
{
	return node.table != 0 ? filter_table_bytes(f, node.table) : 0;
}

static bool holds(const struct filter *f, struct topk_node node, const uint8_t *item, size_t len)
{
	if (node.table == 0 || topk_item_bytes(f, node) != len)
		return false;
	for (size_t at = 0; at < len; at += FILTER_PAGE_BYTES) {
		const size_t n = len - at < FILTER_PAGE_BYTES ? len - at : FILTER_PAGE_BYTES;
		const uint8_t *page = filter_peek(f, node.table, at);
		if (page != NULL ? memcmp(page, item + at, n) != 0 : filter_trim(item + at, n) > 0)
			return false;
	}
	return true;
}

/* Searches from the end, where the frequent items are. */
static uint64_t find(const struct filter *f, uint32_t fingerprint, const uint8_t *item, size_t len)
{
	enum { PER_PAGE = FILTER_PAGE_BYTES / sizeof(struct topk_node) };
	uint64_t end = filter_table_bytes(f, TOPK_HEAP) / sizeof(struct topk_node);
	for (uint64_t first; end > 0; end = first) {
		first = (end - 1) / PER_PAGE * PER_PAGE;
		const struct topk_node *page =
			(const void *)filter_peek(f, TOPK_HEAP, first * sizeof(*page));
		for (uint64_t i = end; page != NULL && i-- > first;) {
			if (page[i - first].fingerprint == fingerprint &&
			    holds(f, topk_node(f, i), item, len))
				return i;
		}
	}
	return NOT_LISTED;
}

bool topk_has(const struct filter *f, const uint8_t *item, size_t len)
{
	return find(f, murmur32(item, len, FINGERPRINT_SEED), item, len) != NOT_LISTED;
}

static uint64_t take_item_table(struct filter_editor *ed)
{
	const uint64_t k = topk_header(ed->value).k, offset = k * sizeof(struct topk_node);
	uint32_t used;
	filter_read(ed->value, TOPK_HEAP, offset, sizeof(used), &used);
	filter_write(ed, TOPK_HEAP, offset, &(uint32_t){ used + 1 }, sizeof(used));
	return TOPK_ITEMS + used % k;
}

void topk_set_node(struct filter_editor *ed, uint64_t index, struct topk_bucket counted,
		   const uint8_t *item, size_t len)
{
	uint64_t table = topk_node(ed->value, index).table;
	if (table == 0)
		table = take_item_table(ed);
	if (filter_table_bytes(ed->value, table) != len)
		filter_drop(ed, table);
	filter_grow(ed, table, len);
	filter_write(ed, table, 0, item, len);
	put_node(ed, index, (struct topk_node){ counted.fingerprint, counted.count, table });
}

/* A node passes an equal child in its first step only. That is Redis' order among equal counts,
 * which decides what is expelled next. */
static void sift_down(struct filter_editor *ed, uint64_t k, uint64_t start, uint32_t count)
{
	struct topk_node node = topk_node(ed->value, start);
	uint64_t at = start;
	for (uint64_t next; (next = 2 * at + 1) < k; at = next) {
		struct topk_node child = topk_node(ed->value, next);
		if (next + 1 < k && topk_node(ed->value, next + 1).count < child.count)
			child = topk_node(ed->value, ++next);
		if (child.count > count || (child.count == count && at != start))
			break;
		put_node(ed, at, child);
	}
	node.count = count;
	put_node(ed, at, node);
}

/* ---- buckets ---- */

static uint64_t bucket_offset(const struct topk_header *h, uint32_t row, const uint8_t *item,
			      size_t len)
{
	return (row * h->width + murmur32(item, len, row) % h->width) * sizeof(struct topk_bucket);
}

uint32_t topk_estimate(const struct filter *f, const uint8_t *item, size_t len)
{
	const struct topk_header h = topk_header(f);
	const uint32_t fingerprint = murmur32(item, len, FINGERPRINT_SEED);
	uint32_t most = 0;
	for (uint32_t row = 0; row < h.depth; row++) {
		struct topk_bucket b;
		filter_read(f, TOPK_BUCKETS, bucket_offset(&h, row, item, len), sizeof(b), &b);
		if (b.fingerprint == fingerprint && b.count > most)
			most = b.count;
	}
	/* As in Redis, a listed item that has decayed below the whole list counts as 0. */
	return most < topk_node(f, 0).count && topk_has(f, item, len) ? 0 : most;
}

/* Lets so many occurrences of another item decay the count. If it reaches 0, returns how many are
 * left, including the one that took it there. */
static uint32_t decay_count(struct shard *sh, double decay, uint32_t amount, uint32_t *count)
{
	const double resolution = 0x1p-53;
	double chance = pow(decay, *count);
	for (; amount > 0 && chance >= resolution; amount--) {
		if ((double)(shard_random(sh) >> 11) * resolution >= chance)
			continue;
		if (--*count == 0)
			return amount;
		chance /= decay;
	}
	return 0;
}

/* Returns the item's count in the bucket. */
static uint32_t count_in_bucket(struct filter_editor *ed, double decay, uint64_t offset,
				struct topk_bucket added)
{
	struct topk_bucket b;
	filter_read(ed->value, TOPK_BUCKETS, offset, sizeof(b), &b);
	if (b.count > 0 && b.fingerprint != added.fingerprint)
		added.count = decay_count(ed->sh, decay, added.count, &b.count);
	if (b.count == 0)
		b.fingerprint = added.fingerprint;
	if (__builtin_add_overflow(b.count, added.count, &b.count))
		b.count = UINT32_MAX;
	filter_write(ed, TOPK_BUCKETS, offset, &b, sizeof(b));
	return b.fingerprint == added.fingerprint ? b.count : 0;
}

bool topk_add(struct filter_editor *ed, const uint8_t *item, size_t len, uint32_t amount,
	      topk_expel_fn expel, void *arg)
{
	const struct topk_header h = topk_header(ed->value);
	const struct topk_bucket added = { murmur32(item, len, FINGERPRINT_SEED), amount };
	const struct topk_node least = topk_node(ed->value, 0);
	uint32_t most = 0;
	for (uint32_t row = 0; row < h.depth; row++) {
		const uint32_t count =
			count_in_bucket(ed, h.decay, bucket_offset(&h, row, item, len), added);
		most = count > most ? count : most;
	}
	if (most < least.count)
		return false;
	const uint64_t index = find(ed->value, added.fingerprint, item, len);
	if (index != NOT_LISTED) {
		sift_down(ed, h.k, index, most);
		return false;
	}
	if (least.table != 0)
		expel(ed->value, least, arg);
	topk_set_node(ed, 0, (struct topk_bucket){ added.fingerprint, most }, item, len);
	sift_down(ed, h.k, 0, most);
	return least.table != 0;
}
