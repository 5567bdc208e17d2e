/* Top-k lists in Redis' encoding:
 *
 *   k | width | depth | decay | buckets | k struct stored_node | k items, each with a final NUL
 */
#include "types/topk/store/topk.h"
#include "types/filter/rdb/fields.h"

enum { VERSION = 0 };

struct stored_node {
	uint32_t fingerprint, len;
	uint64_t unused; /* Redis writes an address here */
	uint32_t count, pad;
};

static void write_topk(struct buf *out, const struct entry *e)
{
	const struct filter *f = entry_value(e);
	const struct topk_header h = topk_header(f);
	rdb_put_field_unsigned(out, h.k);
	rdb_put_field_unsigned(out, h.width);
	rdb_put_field_unsigned(out, h.depth);
	rdb_put_field_double(out, h.decay);
	filter_rdb_put_table(out, f, TOPK_BUCKETS);
	filter_rdb_put_string_head(out, h.k * sizeof(struct stored_node));
	for (uint64_t i = 0; i < h.k; i++) {
		const struct topk_node node = topk_node(f, i);
		const struct stored_node stored = { .fingerprint = node.fingerprint,
						    .len = (uint32_t)topk_item_bytes(f, node),
						    .count = node.count };
		buf_append(out, &stored, sizeof(stored));
	}
	for (uint64_t i = 0; i < h.k; i++) {
		const struct topk_node node = topk_node(f, i);
		filter_rdb_put_string_head(out, topk_item_bytes(f, node) + 1);
		filter_append(f, node.table, 0, topk_item_bytes(f, node), out);
		rdb_put_byte(out, 0);
	}
}

/* Redis cuts an item at its first NUL, so the node's own length can be wrong. */
static bool load_node(struct rdb_reader *r, struct filter_editor *ed, const uint8_t *heap,
		      uint64_t index)
{
	struct stored_node node;
	struct rdb_string item;
	memcpy(&node, heap + index * sizeof(node), sizeof(node));
	const bool is_read =
		rdb_get_field_string(r, &item) && item.len > 0 && rdb_may_add(r->target, index + 1);
	if (is_read && (item.len > 1 || node.count > 0 || node.fingerprint != 0))
		topk_set_node(ed, index, (struct topk_bucket){ node.fingerprint, node.count },
			      item.bytes, item.len - 1);
	rdb_string_fini(&item);
	return is_read;
}

static bool load(struct rdb_reader *r, struct filter_editor *ed)
{
	struct topk_header h;
	struct rdb_string heap = { 0 };
	if (r->module_version != VERSION || !rdb_get_field_unsigned(r, &h.k) ||
	    !rdb_get_field_unsigned(r, &h.width) || !rdb_get_field_unsigned(r, &h.depth) ||
	    !rdb_get_field_double(r, &h.decay) || !filter_rdb_may_reserve(r, topk_plan_bytes(&h)))
		return false;
	topk_create(ed, &h);
	bool is_read = filter_rdb_get_table(r, ed, TOPK_BUCKETS) &&
		       filter_rdb_get_string(r, h.k * sizeof(struct stored_node), &heap);
	for (uint64_t i = 0; is_read && i < h.k; i++)
		is_read = load_node(r, ed, heap.bytes, i);
	rdb_string_fini(&heap);
	return is_read;
}

static bool read_topk(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	(void)kind;
	return filter_rdb_read(t, r, load);
}

const struct rdb_type topk_rdb = { RDB_MODULE_METHODS(write_topk, read_topk, VERSION) };
