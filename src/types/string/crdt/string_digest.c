/* The digest of a string and its cell (object/digest.h). */
#include "cell/cell.h"
#include "cell/cell_digest.h"
#include "object/digest.h"
#include "object/dirty.h"
#include "object/scratch.h"
#include "types/string/crdt/hyperloglog.h"
#include "types/string/crdt/ranges.h"
#include "types/string/crdt/string_cell.h"

enum { BLOCK_BYTES = DIGEST_PIECE * DIGEST_BYTES_PER_WORK };

/* Adds one block of a value. Returns true after the last. */
static bool digest_block(const struct object *o, struct digest *d, uint64_t dot, struct slice value)
{
	uint64_t offset = d->cursor.at < value.len ? d->cursor.at : value.len;
	if (hyperloglog_use_of(value) == STRING_HLL) {
		struct buf *registers = replica_buffer(o->r);
		hyperloglog_registers(value, registers);
		digest_add(d, o, digest_bytes(d, dot, slice_of_buf(registers)));
		d->work += DIGEST_PIECE / 2;
		return true;
	}
	struct slice block = { value.ptr + offset, value.len - offset };
	block.len = block.len < BLOCK_BYTES ? block.len : BLOCK_BYTES;
	digest_add(d, o, digest_bytes(d, digest_mix(dot, offset), block));
	d->cursor.at = offset + block.len;
	return d->cursor.at == value.len;
}

/* Nodes may differ in unordered ranges until those are written again. */
static void skip_if_unordered(const struct object *o, const struct cell *c)
{
	CELL_EACH (item, c) {
		if (item->kind != ITEM_VALUE || item->floor <= 1)
			continue;
		const struct place ranges = ranges_of(o, item->dot);
		if (ranges_have_unordered(o, &ranges))
			audit_note_write(o->r, o->db, o->key);
	}
}

/* The parts are the items of the cell, then the data. A sole value is the data. */
bool string_digest(struct object *o, struct digest *d)
{
	const struct place data = { o->data_db, *o->key };
	if (d->is_plain)
		return digest_block(o, d, 0, string_read(o, &data));
	const struct string_cell s = string_load(o);
	if (d->cursor.part == 0 && d->cursor.at == 0)
		skip_if_unordered(o, &s.cell);
	if (cell_sole_value(&s.cell) != NULL)
		d->cursor.part = s.cell.count;
	for (; d->cursor.part < s.cell.count; d->cursor.part++, d->cursor.at = 0) {
		const struct item *item = &s.cell.items[d->cursor.part];
		if (item->kind == ITEM_VALUE && !digest_block(o, d, item->dot, item->value))
			return false;
	}
	if (!digest_block(o, d, 0, string_read(o, &data)))
		return false;
	digest_add(d, o, digest_items(0, &s.cell));
	return true;
}
