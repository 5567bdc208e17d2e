#include "digest.h"

#include "bulkhead/base/hash.h"
#include "hyperloglog.h"
#include "key.h"
#include "replica-local.h"
#include "string_cell.h"

enum { BLOCK_BYTES = DIGEST_PIECE * DIGEST_BYTES_PER_WORK, ELEMENT_OVERHEAD = 16 };

uint64_t digest_bytes(struct digest *d, uint64_t hash, struct slice bytes)
{
	d->bytes += bytes.len;
	d->work += bytes.len / DIGEST_BYTES_PER_WORK;
	return digest_mix(hash, hash_xxh3(bytes.ptr, bytes.len));
}

static uint64_t digest_tally(uint64_t hash, const struct tally *t)
{
	uint64_t real = 0;
	if (t->real != 0)
		memcpy(&real, &t->real, sizeof(real));
	hash = digest_mix(digest_mix(hash, (uint64_t)t->whole), (uint64_t)(t->whole >> 64));
	return digest_mix(digest_mix(hash, real), t->stamp);
}

uint64_t digest_items(uint64_t hash, const struct cell *c)
{
	CELL_EACH (item, c) {
		hash = digest_mix(digest_mix(hash, item->kind), item->dot);
		if (item->kind == ITEM_TTL)
			hash = digest_mix(hash, item->expire_ms);
		else if (item->kind == ITEM_PART)
			hash = digest_tally(digest_tally(hash, &item->added), &item->reset);
	}
	return hash;
}

void digest_add(struct digest *d, const struct object *o, uint64_t term)
{
	d->sum += digest_mix(term, o->type);
	d->bytes += ELEMENT_OVERHEAD;
	d->work++;
}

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

/* The parts are the items of the cell, then the data. A sole value is the data. */
static bool string_digest(struct object *o, struct digest *d)
{
	const struct string_cell s = string_load(o);
	if (cell_sole_value(&s.cell) != NULL)
		d->cursor.part = s.cell.count;
	for (; d->cursor.part < s.cell.count; d->cursor.part++, d->cursor.at = 0) {
		const struct item *item = &s.cell.items[d->cursor.part];
		if (item->kind == ITEM_VALUE && !digest_block(o, d, item->dot, item->value))
			return false;
	}
	const struct place data = { o->data_db, *o->key };
	if (!digest_block(o, d, 0, string_read(o, &data)))
		return false;
	digest_add(d, o, digest_items(0, &s.cell));
	return true;
}

void digest_begin(struct replica *r, unsigned db, const struct key *k, struct digest *ret)
{
	const struct entry *e = keyspace_find(r->sh, db, k);
	*ret = (struct digest){ .types = key_types(r->sh, db, k) };
	if (e != NULL)
		ret->sum = digest_mix(digest_mix(0, entry_type(e)), entry_expire(e));
}

void digest_step(struct replica *r, unsigned db, const struct key *k, struct digest *d)
{
	static bool (*const pieces[TYPE__COUNT])(struct object *, struct digest *) = {
		[TYPE_STRING] = string_digest,   [TYPE_LIST] = list_digest,
		[TYPE_SET] = collection_digest,  [TYPE_ZSET] = collection_digest,
		[TYPE_HASH] = collection_digest, [TYPE_STREAM] = stream_digest,
	};
	unsigned mark = replica_mark(r);
	struct object o = key_locate(r, db, k, (unsigned)__builtin_ctz(d->types));
	d->work++;
	if (pieces[o.type](&o, d)) {
		d->types &= d->types - 1;
		d->cursor = (struct digest_cursor){ 0 };
	}
	replica_release(r, mark);
}
