/* The mutators of documents, and their effects. */
#include "bulkhead/base/scratch.h"
#include "bulkhead/json/number.h"
#include "bulkhead/store/tx.h"
#include "types/json/store/tree-local.h"
#include "types/common/store/methods.h"

struct json_value json_root(const struct entry *e)
{
	return e->type_enc == TREE_TYPE_ENC ? json_node_view(entry_value(e))
					    : text_view(entry_value(e));
}

/* ---- effects ---- */

struct json_change json_change_of(const struct effect *e)
{
	return (struct json_change){ e->operation,
				     { (const char *)e->member, e->member_len },
				     { (const char *)e->value, e->value_len },
				     { (uint32_t)e->offset, (uint32_t)(e->offset >> 32) } };
}

struct effect json_effect(const struct effect *base, struct json_change change)
{
	struct effect e = value_effect(base, EFFECT_TYPE_OP);
	e.type = TYPE_JSON;
	e.operation = (uint8_t)change.operation;
	e.offset = json_range_encode(change.range);
	e.member = (const uint8_t *)change.member.ptr;
	e.member_len = change.member.len;
	e.value = (const uint8_t *)change.value.ptr;
	e.value_len = change.value.len;
	return e;
}

struct json_value json_increment_number(const struct json_change *change, uint32_t which)
{
	struct json_child number = { .value = JSON_LITERAL("null") };
	(void)json_child_at(json_text(change->value.ptr, change->value.len), which, &number);
	return number.value;
}

void json_emit(const struct json_key *k, struct json_change change)
{
	if (k->sh->sink == NULL)
		return;
	const struct effect base = mut_effect(EFFECT_TYPE_OP, k->db, k->key, k->entry);
	const struct effect e = json_effect(&base, change);
	mut_emit(k->sh, &e);
}

/* ---- finding and replacing text ---- */

struct target {
	struct json_value value;
	struct json_value
		text;    /* in the run or the root block: the value, or its 0 if it is a node */
	struct run *run; /* of the last node; NULL if there are no nodes above the value */
	unsigned depth;
	struct node *nodes[JSON_STORED_DEPTH_MAX + 1];
};

static bool open_target(const struct json_key *k, struct json_bytes location, struct target *t)
{
	struct json_child child;
	if (k->entry == NULL)
		return false;
	t->value = t->text = json_root(k->entry);
	t->run = NULL;
	t->depth = 0;
	for (struct json_step step; location.len > 0;) {
		if (!json_location_next(&location, &step) || !json_is_container(t->value))
			return false;
		if (t->value.source != NULL) {
			struct node *n = t->nodes[t->depth++] = (struct node *)t->value.node;
			t->run = rope_seek(&n->runs, &step.index);
			if (t->run == NULL)
				return false;
			t->text = text_view(t->run->text);
		}
		if (!json_child_at(t->text, step.index, &child) ||
		    !json_bytes_equal(child.name, step.name))
			return false;
		t->value = t->text = child.value;
		if (t->run != NULL && t->run->nested != NULL)
			t->value = json_node_view(t->run->nested);
	}
	mut_before_change(k->sh, k->db, k->key, k->entry);
	tx_lock_partition(k->sh, k->key->partition);
	return true;
}

/* A merge cannot be refused, so concurrent writes may take a document past the limit. */
static void check_length(const struct json_key *k, uint64_t len)
{
	if (len > JSON_BYTES_MAX && k->sh->tx.fixed_stamp == 0)
		tx_out_of_room(k->sh, TX_SHORT_OF_FORMAT, "json: document too long");
}

static void place_root(struct json_key *k, struct json_value text)
{
	const bool is_tree = text.len > TEXT_BYTES_MAX;
	check_length(k, text.len);
	const struct entry_plan plan = {
		.type = TYPE_JSON,
		.encoding =
			(enum value_encoding)(is_tree ? JSON_ENCODING_TREE : JSON_ENCODING_TEXT),
		.expire_ms = k->entry != NULL ? entry_expire(k->entry) : 0,
		.block = is_tree ? (void *)json_node_create(k->sh, text)
				 : json_block_create(k->sh, text),
	};
	k->entry = mut_place(k->sh, k->db, k->key, k->entry, &plan);
}

static void splice_root(struct json_key *k, const struct splice *s)
{
	struct text_block *old = entry_value(k->entry);
	if (old->len + splice_growth(s) > TEXT_BYTES_MAX) {
		place_root(k, json_splice_copy(text_view(old), s));
		return;
	}
	struct entry_plan plan = entry_plan_of(k->entry);
	plan.block = json_block_splice(k->sh, old, s);
	plan.has_moved_old = true;
	k->entry = mut_place(k->sh, k->db, k->key, k->entry, &plan);
}

/* Completes a change inside the target's last node. */
static void grow_nodes(const struct json_key *k, const struct target *t, int64_t bytes)
{
	for (unsigned i = 0; i < t->depth && bytes != 0; i++) {
		tx_touch(k->sh, &t->nodes[i]->len, sizeof(t->nodes[i]->len));
		t->nodes[i]->len += (uint64_t)bytes;
	}
	if (bytes > 0)
		check_length(k, t->nodes[0]->len);
	mut_renew(k->sh, k->entry);
}

static void splice_target(struct json_key *k, const struct target *t, struct splice s)
{
	if (t->run == NULL) {
		splice_root(k, &s);
		return;
	}
	json_node_splice(k->sh, t->nodes[t->depth - 1], t->run, &s);
	grow_nodes(k, t, splice_growth(&s) - (int64_t)(t->value.len - t->text.len));
}

static void replace_target(struct json_key *k, const struct target *t, struct json_value text)
{
	if (t->run == NULL && t->value.source != NULL)
		place_root(k, text);
	else
		splice_target(k, t,
			      (struct splice){
				      t->text.text, t->text.len, { json_text_bytes(text) } });
}

/* Makes the target's own node its last. */
static struct node *enter_node(struct target *t)
{
	return t->nodes[t->depth++] = (struct node *)t->value.node;
}

/* ---- mutators ---- */

bool mut_json_set(struct json_key *k, struct json_bytes location, struct json_value text)
{
	struct target t;
	if (location.len == 0)
		place_root(k, text);
	else if (open_target(k, location, &t))
		replace_target(k, &t, text);
	else
		return false;
	json_emit(k, (struct json_change){ JSON_OP_SET, location, .value = json_text_bytes(text) });
	return true;
}

bool mut_json_increment(struct json_key *k, struct json_bytes location, struct json_value result)
{
	char pair[2 * JSON_NUMBER_BYTES + 3] = "[";
	struct target t;
	if (!open_target(k, location, &t) || json_kind(t.value) != JSON_KIND_NUMBER ||
	    json_kind(result) != JSON_KIND_NUMBER)
		return false;
	char *end = mempcpy(pair + 1, t.value.text, t.value.len);
	*end++ = ',';
	end = mempcpy(end, result.text, result.len);
	*end++ = ']';
	replace_target(k, &t, result);
	json_emit(k, (struct json_change){ JSON_OP_INCREMENT, location,
					   .value = { pair, (size_t)(end - pair) } });
	return true;
}

static bool splits_character(struct json_value string, uint32_t index)
{
	struct json_run run = { .text = string };
	if (string.source != NULL && !string.source->seek(string.node, &index, &run))
		return false;
	return (*json_seek(run.text, index) & 0xc0) == 0x80;
}

static bool can_insert(struct json_value into, uint32_t index, struct json_value text)
{
	struct json_iterator it;
	struct json_child same;
	if (json_kind(into) != json_kind(text) || json_kind(text) < JSON_KIND_STRING ||
	    text.len == 2)
		return false;
	if (json_kind(text) == JSON_KIND_STRING && splits_character(into, index))
		return false;
	for (json_iterate(&it, text, 0); json_kind(text) == JSON_KIND_OBJECT && json_next(&it);) {
		if (json_find(into, it.child.name, &same))
			return false;
	}
	return index <= json_count(into);
}

bool mut_json_insert(struct json_key *k, struct json_bytes location, uint32_t index,
		     struct json_value text)
{
	const struct json_range range = { index, json_count(text) };
	struct target t;
	if (!open_target(k, location, &t) || !can_insert(t.value, index, text))
		return false;
	if (t.value.source == NULL) {
		splice_target(k, &t, json_splice_insert(t.text, index, text));
	} else {
		json_node_insert(k->sh, enter_node(&t), range, text);
		grow_nodes(k, &t, (int64_t)text.len - 2 + json_is_container(text));
	}
	json_emit(k,
		  (struct json_change){ JSON_OP_INSERT, location, json_text_bytes(text), range });
	return true;
}

bool mut_json_add(struct json_key *k, struct json_bytes location, const struct json_child *child)
{
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	const bool is_member = child->name.len > 0;
	buf_reserve(text, child->name.len + child->value.len + 3);
	buf_append(text, is_member ? "{" : "[", 1);
	buf_append(text, child->name.ptr, child->name.len);
	buf_append(text, ":", is_member);
	buf_append(text, child->value.text, child->value.len);
	buf_append(text, is_member ? "}" : "]", 1);
	return mut_json_insert(k, location, child->index, json_text(text->data, text->len));
}

bool mut_json_remove(struct json_key *k, struct json_bytes location, struct json_range range)
{
	/* While the effect is emitted, the recorder may remove from a hidden document. */
	static struct scratch_buf names[2];
	struct buf *name = scratch_buffer(&names[k->db >= BH_DBS]);
	struct json_child first;
	struct target t;
	if (!open_target(k, location, &t) || !json_child_at(t.value, range.first, &first))
		return false;
	const uint32_t count = json_count(t.value);
	if (range.count == 0 || range.count > count - range.first)
		return false;
	buf_append(name, first.name.ptr, first.name.len);
	if (range.count == count)
		replace_target(k, &t, json_empty(t.value.text[0]));
	else if (t.value.source == NULL)
		splice_target(k, &t, json_splice_remove(t.text, range));
	else
		grow_nodes(k, &t, -(int64_t)json_node_remove(k->sh, enter_node(&t), range));
	json_emit(k, (struct json_change){ JSON_OP_REMOVE, location, json_bytes_of(name), range });
	return true;
}
