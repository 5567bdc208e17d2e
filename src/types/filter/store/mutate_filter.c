#include "types/filter/store/mutate_filter.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "types/filter/store/filter-local.h"

struct effect filter_effect(const struct effect *base, const struct filter *f,
			    enum filter_operation operation, const struct filter_batch *batch)
{
	struct effect effect = *base;
	effect.kind = EFFECT_TYPE_OP;
	effect.type = (uint8_t)f->type;
	effect.operation = (uint8_t)operation;
	effect.value = batch->bytes;
	effect.value_len = batch->len;
	return effect;
}

static bool is_filter(enum value_type type)
{
	return type == TYPE_BLOOM || type == TYPE_CUCKOO || type == TYPE_CMS || type == TYPE_TOPK;
}

static void note_head(struct filter_editor *ed)
{
	filter_read(ed->value, FILTER_HEADER, 0, sizeof(ed->cause.old_head), ed->cause.old_head);
}

void filter_begin(struct filter_editor *ed, struct shard *sh, unsigned db, const struct key *k,
		  struct entry *e)
{
	memset(ed, 0, offsetof(struct filter_editor, batch.bytes));
	ed->sh = sh;
	ed->db = db;
	ed->key = k;
	ed->entry = e;
	ed->value = e != NULL ? entry_value(e) : NULL;
	ed->operation = FILTER_OP_EDIT;
	tx_lock_partition(sh, k->partition);
	if (e != NULL && is_filter(entry_type(e))) /* commands check the type later */
		note_head(ed);
}

void filter_clear(struct filter_editor *ed, enum value_type type)
{
	BH_ASSERT(!ed->has_changed);
	ed->replaced = ed->value;
	ed->value = filter_create(ed->sh, type);
	const struct entry_plan plan = {
		.type = type,
		.encoding = ENCODING_PRIVATE,
		.expire_ms = ed->entry != NULL ? entry_expire(ed->entry) : TTL_NONE,
		.block = ed->value,
		.has_moved_old = true,
	};
	ed->entry = mut_place(ed->sh, ed->db, ed->key, ed->entry, &plan);
	ed->operation = FILTER_OP_CREATE;
	ed->has_changed = true;
}

static void emit_batch(struct filter_editor *ed)
{
	if (ed->operation != FILTER_OP_CREATE)
		mut_renew(ed->sh, ed->entry);
	if (ed->sh->sink == NULL)
		return;
	const struct effect base = mut_effect(EFFECT_TYPE_OP, ed->db, ed->key, ed->entry);
	struct effect effect = filter_effect(&base, ed->value, ed->operation, &ed->batch);
	effect.offset = ed->cause.number;
	effect.context = &ed->cause;
	mut_emit(ed->sh, &effect);
	ed->operation = FILTER_OP_EDIT;
	ed->batch.len = 0;
	note_head(ed);
}

bool filter_end(struct filter_editor *ed)
{
	ed->cause.is_complete = true;
	if (ed->has_changed)
		emit_batch(ed);
	if (ed->replaced != NULL)
		value_release(ed->sh, ed->entry->type_enc, ed->replaced);
	return ed->has_changed;
}

static inline void note_edit(struct filter_editor *ed, const struct filter_edit *edit)
{
	ed->has_changed = true;
	if (ed->sh->sink == NULL)
		return;
	ed->batch.len += filter_edit_encode(edit, ed->batch.bytes + ed->batch.len);
	if (filter_batch_is_full(&ed->batch))
		emit_batch(ed);
}

void filter_edit(struct filter_editor *ed, const struct filter_edit *edit)
{
	if (filter_apply(ed->sh, ed->value, edit))
		note_edit(ed, edit);
}

void filter_edit_all(struct filter_editor *ed, struct filter_edits edits, unsigned rules)
{
	for (struct filter_edit edit; filter_edits_next(&edits, &edit);) {
		if (filter_rule(ed->value->type, edit.table) & rules)
			filter_edit(ed, &edit);
	}
}

void filter_grow(struct filter_editor *ed, uint64_t table, uint64_t bytes)
{
	BH_ASSERT(table < FILTER_TABLES_MAX && bytes <= FILTER_TABLE_BYTES_MAX);
	filter_edit(ed, &(struct filter_edit){ FILTER_GROW, table, bytes, NULL, 0 });
}

void filter_drop(struct filter_editor *ed, uint64_t table)
{
	filter_edit(ed, &(struct filter_edit){ .kind = FILTER_DROP, .table = table });
}

void filter_write(struct filter_editor *ed, uint64_t table, uint64_t offset, const void *bytes,
		  uint64_t len)
{
	for (uint64_t at = 0, n; at < len; at += n) {
		n = FILTER_PAGE_BYTES - (offset + at) % FILTER_PAGE_BYTES;
		n = n < len - at ? n : len - at;
		filter_edit(ed, &(struct filter_edit){ FILTER_COMBINE, table, offset + at,
						       (const uint8_t *)bytes + at, n });
	}
}

/* Also emits a bit that is already set: it may come from a version that a peer is removing. */
void filter_set_bit(struct filter_editor *ed, uint64_t table, uint64_t bit)
{
	const uint8_t mask = (uint8_t)(1u << bit % 8);
	uint8_t *byte = filter_peek(ed->value, table, bit / 8);
	if (byte == NULL) {
		filter_write(ed, table, bit / 8, &mask, 1);
		return;
	}
	tx_touch(ed->sh, byte, 1);
	*byte |= mask;
	note_edit(ed, &(struct filter_edit){ FILTER_COMBINE, table, bit / 8, &mask, 1 });
}

uint8_t filter_swap_byte(struct filter_editor *ed, uint64_t table, uint64_t offset, uint8_t byte)
{
	const uint8_t old = filter_byte(ed->value, table, offset);
	(void)filter_apply(ed->sh, ed->value,
			   &(struct filter_edit){ FILTER_PUT, table, offset, &byte, 1 });
	return old;
}

void filter_keep_byte(struct filter_editor *ed, uint64_t table, uint64_t offset)
{
	const uint8_t *byte = filter_peek(ed->value, table, offset);
	if (byte != NULL)
		note_edit(ed, &(struct filter_edit){ FILTER_PUT, table, offset, byte, 1 });
}
