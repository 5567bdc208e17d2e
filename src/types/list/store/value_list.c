/* Lists, for whoever treats values of all types alike. */
#include "types/list/store/list-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "types/common/store/methods.h"
#include "reclaim/defrag-local.h"

enum { BLOCKS_PER_NODE = 2 };

/* --- packs ------------------------------------------------------------------------------------ */

static void digest_pack(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct pack *pk = value;
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	struct list_place place;
	for (bool more = list_seek_in(pk, NULL, pk->count, 0, &place); more;
	     more = list_next(&place)) {
		const uint8_t *text = list_text(&place, digits, &len);
		value_digest_next(sum, text, len, NULL, 0);
	}
}

static bool check_pack(struct value_check *c, const void *value, const char **ret_why)
{
	if (!c->claim(c, value, sizeof(struct pack)))
		return false;
	if (id_pack_verify_any(value, arena_usable(c->sh, value)))
		return true;
	*ret_why = "a damaged or empty pack of a list";
	return false;
}

static void emit_pack(struct shard *sh, struct effect *effect, const struct pack *pk)
{
	char digits[PACK_DIGITS_MAX];
	struct list_place place;
	for (bool more = list_seek_in(pk, NULL, pk->count, 0, &place); more;
	     more = list_next(&place)) {
		effect->value = list_text(&place, digits, &effect->value_len);
		mut_emit(sh, effect);
		effect->offset++;
	}
}

/* --- one pack --------------------------------------------------------------------------------- */

static void pack_value_emit(struct shard *sh, const struct effect *base, const void *value)
{
	struct effect effect = value_effect(base, EFFECT_LIST_INSERT);
	emit_pack(sh, &effect, value);
}

static bool pack_value_decode(const void *value, struct buf *out)
{
	if (pack_has_ids(value))
		id_pack_write_plain(value, out);
	return pack_has_ids(value);
}

static void *pack_value_encode(struct shard *sh, unsigned db, void *value)
{
	struct pack *pk = value;
	if (db_holds_list_ids(db))
		id_pack_encode(sh, &pk);
	return pk;
}

static const struct value_ops value_ops_list_pack = {
	ONE_BLOCK_METHODS(value_copy_pack, digest_pack, check_pack, pack_value_emit, image_of_pack,
			  image_to_pack),
	.decode = pack_value_decode,
	.encode = pack_value_encode,
};

/* --- a chain of packs ------------------------------------------------------------------------- */

static uint64_t blocks(const void *value)
{
	return ((const struct list *)value)->nodes * BLOCKS_PER_NODE;
}

static bool shed(struct shard *sh, void *value, unsigned limit)
{
	struct list *list = value;
	struct list_node *node = list->first;
	tx_touch(sh, &list->first, sizeof(struct list) - offsetof(struct list, first));
	for (unsigned freed = 0; node != NULL && freed < limit; freed += BLOCKS_PER_NODE) {
		struct list_node *next = node->next;
		list->count -= node->pack->count;
		list->nodes--;
		arena_free(sh, node->pack);
		arena_free(sh, node);
		node = next;
	}
	list->first = node;
	if (node == NULL) {
		list->last = NULL;
		return true;
	}
	tx_touch(sh, &node->prev, sizeof(node->prev));
	node->prev = NULL;
	return false;
}

static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct list *list = value;
	uint64_t seen = 0, sum = 0;
	for (const struct list_node *node = list->first;
	     node != NULL && (samples == 0 || seen < samples); node = node->next, seen++)
		sum += arena_usable(sh, node) + arena_usable(sh, node->pack);
	if (seen > 0 && seen < list->nodes)
		sum = (uint64_t)((double)sum / (double)seen * (double)list->nodes);
	return arena_usable(sh, list) + sum;
}

static void *copy(struct shard *sh, const void *value)
{
	const struct list *list = value;
	struct list *to = list_create(sh, NULL);
	for (const struct list_node *node = list->first; node != NULL; node = node->next)
		list_add_node(sh, to, to->last, value_copy_pack(sh, node->pack));
	to->count = list->count;
	return to;
}

static void digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct list *list = value;
	for (const struct list_node *node = list->first; node != NULL; node = node->next)
		digest_pack(node->pack, sum);
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct list *list = value;
	const struct list_node *prev = NULL;
	uint64_t count = 0, nodes = 0;
	if (!c->claim(c, list, sizeof(*list)))
		return false;
	for (const struct list_node *node = list->first; node != NULL; node = node->next) {
		if (!c->claim(c, node, sizeof(*node)) || !check_pack(c, node->pack, ret_why))
			return false;
		if (node->prev != prev) {
			*ret_why = "a list's links contradict each other";
			return false;
		}
		count += node->pack->count;
		nodes++;
		prev = node;
	}
	if (list->last == prev && list->count == count && list->nodes == nodes)
		return true;
	*ret_why = "a list's counts differ from its nodes";
	return false;
}

static void emit(struct shard *sh, const struct effect *base, const void *value)
{
	const struct list *list = value;
	struct effect effect = value_effect(base, EFFECT_LIST_INSERT);
	for (const struct list_node *node = list->first; node != NULL; node = node->next)
		emit_pack(sh, &effect, node->pack);
}

/* One node per step. The position counts the remaining nodes, so that a growing list cannot prolong
 * the pass. */
static bool list_defrag(struct defrag *d, void *value)
{
	struct list *list = value;
	struct defrag_cursor *c = &d->value;
	struct list_node *node = list->defrag_next;
	if (c->position == 0) {
		node = list->first;
		c->position = list->nodes;
	}
	if (node == NULL)
		return true;
	struct list_node **ref = node->prev != NULL ? &node->prev->next : &list->first;
	if (defrag_move(d, ref) != NULL) {
		node = *ref;
		defrag_set(d, node->next != NULL ? &node->next->prev : &list->last, node);
		list_count_move(d->sh, list);
	}
	(void)defrag_move(d, &node->pack);
	c->position--;
	defrag_set(d, &list->defrag_next, c->position > 0 ? node->next : NULL);
	return list->defrag_next == NULL;
}

static const struct value_ops value_ops_list = {
	MANY_BLOCKS_METHODS(copy, digest, check, emit, blocks, shed, bytes, list_defrag),
};

const struct type_ops list_value = {
	.encodings[ENCODING_LISTPACK] = &value_ops_list_pack,
	.encodings[ENCODING_QUICKLIST] = &value_ops_list,
	.fold = &id_pack_fold,
	.supply = list_count,
	.read_count = list_direct_count,
	.read_range = list_direct_range,
};
