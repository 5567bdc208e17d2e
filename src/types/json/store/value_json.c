/* Documents, for the code that treats values of all types alike. */
#include "bulkhead/base/scratch.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/image.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "reclaim/defrag-local.h"
#include "types/json/store/tree-local.h"
#include "types/common/store/methods.h"

static void digest_document(struct json_value root, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const uint64_t checksum = json_checksum(root);
	value_digest_next(sum, &checksum, sizeof(checksum), NULL, 0);
}

static void emit_document(struct shard *sh, const struct effect *base, struct json_bytes text)
{
	const struct effect set =
		json_effect(base, (struct json_change){ JSON_OP_SET, .value = text });
	mut_emit(sh, &set);
}

static bool check_block(struct value_check *c, const struct text_block *b, unsigned depth_max)
{
	return c->claim(c, b, sizeof(*b)) && b->len <= arena_usable(c->sh, b) - sizeof(*b) &&
	       json_is_canonical(text_view(b), depth_max);
}

/* ---- one text ---- */

static void *copy_text(struct shard *sh, const void *value)
{
	return json_block_create(sh, text_view(value));
}

static void digest_text(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest_document(text_view(value), sum);
}

static bool check_text(struct value_check *c, const void *value, const char **ret_why)
{
	if (check_block(c, value, JSON_STORED_DEPTH_MAX))
		return true;
	*ret_why = "a corrupt JSON text";
	return false;
}

static void emit_text(struct shard *sh, const struct effect *base, const void *value)
{
	emit_document(sh, base, json_text_bytes(text_view(value)));
}

static const uint8_t *to_image(const void *value, uint64_t *ret_len)
{
	*ret_len = text_view(value).len;
	return (const uint8_t *)text_view(value).text;
}

static void *from_image(struct shard *sh, const struct image *image)
{
	if (image->len == 0 || image->len > TEXT_BYTES_MAX)
		return NULL;
	return json_block_create(sh, json_text((const char *)image->bytes, image->len));
}

static const struct value_ops text_ops = {
	ONE_BLOCK_METHODS(copy_text, digest_text, check_text, emit_text, to_image, from_image),
};

/* ---- a tree ---- */

static void *copy_tree(struct shard *sh, const void *value)
{
	return json_node_copy(sh, value);
}

static void digest_tree(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest_document(json_node_view(value), sum);
}

/* One effect, so that on a member the whole document has one dot and no further metadata. */
static void emit_tree(struct shard *sh, const struct effect *base, const void *value)
{
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	memory_enforce(sh, 0, json_node_view(value).len);
	json_print(text, json_node_view(value));
	emit_document(sh, base, json_bytes_of(text));
}

static uint64_t estimate_blocks(const void *value)
{
	const struct node *n = value;
	return rope_sums(&n->runs).blocks + 2 * n->len / RUN_FILL_BYTES;
}

static bool shed_node(struct shard *sh, struct node *n, int *blocks_left)
{
	tx_touch(sh, &n->opener, sizeof(n->opener));
	n->opener = OPENER_SHEDDING;
	for (; *blocks_left > 0 && n->names.count > 0; --*blocks_left)
		(void)otree_shed(sh, &n->names, &json_names_type, NULL, NULL);
	for (; *blocks_left > 0 && n->runs.root != NULL; *blocks_left -= 2) {
		struct run *run = rope_at(&n->runs, 0);
		if (run->nested != NULL && !shed_node(sh, run->nested, blocks_left))
			return false;
		arena_free(sh, run->nested);
		arena_free(sh, run->text);
		rope_remove(sh, &n->runs, run);
	}
	return n->runs.root == NULL;
}

static bool shed_tree(struct shard *sh, void *value, unsigned blocks)
{
	return shed_node(sh, value, &(int){ (int)blocks });
}

/* Returns the bytes that a run contributes to its node's text, without a comma. */
static uint64_t inner_length(const struct run *run)
{
	return run->text->len - 2 + (run->nested != NULL ? run->nested->len - 1 : 0);
}

/* Measures up to *runs_left runs. The text of the others is taken to lie in full runs. */
static uint64_t measure(const struct shard *sh, const struct node *n, uint64_t *runs_left)
{
	uint64_t bytes = arena_usable(sh, n) + otree_bytes(&n->names, &json_names_type),
		 rest = n->len;
	for (const struct run *run = rope_at(&n->runs, 0); run != NULL; run = rope_next(run)) {
		if (*runs_left == 0)
			return bytes + rest + rest / 8;
		--*runs_left;
		rest -= inner_length(run);
		bytes += arena_usable(sh, run) + arena_usable(sh, run->text);
		if (run->nested != NULL)
			bytes += measure(sh, run->nested, runs_left);
	}
	return bytes;
}

static uint64_t tree_bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	return measure(sh, value, &(uint64_t){ samples != 0 ? samples : UINT64_MAX });
}

uint64_t json_memory_bytes(const struct shard *sh, struct json_value v)
{
	return v.source != NULL ? tree_bytes(sh, v.node, 0) : v.len;
}

/* Each node keeps its own position: first among its runs, then in its index. */
static bool defrag_tree(struct defrag *d, void *value)
{
	struct node *n = value;
	const uint32_t runs = rope_sums(&n->runs).blocks;
	struct run *run = rope_at(&n->runs, n->defrag_position);
	if (run != NULL && run->nested != NULL && !defrag_tree(d, run->nested))
		return false;
	tx_touch(d->sh, &n->defrag_position, sizeof(n->defrag_position));
	if (run == NULL) {
		uint64_t rank = n->defrag_position - runs;
		const bool is_done =
			defrag_otree(d, &n->names, &json_names_type, &rank, NULL, NULL);
		n->defrag_position = is_done ? 0 : runs + (uint32_t)rank;
		return is_done;
	}
	n->defrag_position++;
	(void)defrag_move(d, &run->text);
	if (run->nested != NULL)
		(void)defrag_move(d, &run->nested);
	if (n->opener != '{') /* the index is sorted by the addresses of runs */
		rope_defrag(d, &n->runs, run);
	return false;
}

static bool fits_node(const struct run *run, const struct node *n)
{
	const struct json_value text = text_view(run->text);
	struct json_child only;
	if ((uint8_t)text.text[0] != n->opener || run->link.weight == 0 ||
	    json_count(text) != run->link.weight)
		return false;
	return run->nested == NULL ||
	       (run->nested->opener != OPENER_SHEDDING && run->link.weight == 1 &&
		json_child_at(text, 0, &only) && only.value.len == 1);
}

static bool check_node(struct value_check *c, const struct node *n, unsigned depth_max)
{
	const struct otree_check index_check = { .block = value_claim_block, .arg = &c };
	const char *why;
	if (!c->claim(c, n, sizeof(*n)) || !rope_check(c, &n->runs, sizeof(struct run)) ||
	    !otree_verify(&n->names, &json_names_type, &index_check, &why))
		return false;
	const bool is_live = n->opener != OPENER_SHEDDING, has_commas = n->opener != '"';
	uint64_t len = 2u - has_commas;
	for (const struct run *run = rope_at(&n->runs, 0); run != NULL; run = rope_next(run)) {
		if (!check_block(c, run->text, depth_max) ||
		    (run->nested != NULL &&
		     (depth_max == 0 || !check_node(c, run->nested, depth_max - 1))) ||
		    (is_live && !fits_node(run, n)))
			return false;
		len += inner_length(run) + has_commas;
	}
	return !is_live || (n->runs.root != NULL && len == n->len && json_names_agree(n));
}

static bool check_tree(struct value_check *c, const void *value, const char **ret_why)
{
	if (check_node(c, value, JSON_STORED_DEPTH_MAX))
		return true;
	*ret_why = "a corrupt JSON tree";
	return false;
}

static const struct value_ops tree_ops = {
	MANY_BLOCKS_METHODS(copy_tree, digest_tree, check_tree, emit_tree, estimate_blocks,
			    shed_tree, tree_bytes, defrag_tree),
};

const struct type_ops json_value = {
	.encodings[JSON_ENCODING_TEXT] = &text_ops,
	.encodings[JSON_ENCODING_TREE] = &tree_ops,
	.encodings[JSON_ENCODING_RECORDS] = &json_records_ops,
};
