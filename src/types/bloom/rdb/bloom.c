/* Bloom filters in Redis' encodings. The fields of an RDB value are:
 *
 *   items | layers | options (since version 2) | expansion (since 4)
 *   for each layer: capacity | error | hashes | bits per item | bits | log_bits | bitmap | items
 */
#include "types/bloom/rdb/scandump.h"
#include "types/filter/rdb/fields.h"

enum { VERSION_OLDEST = 1, VERSION_OPTIONS, VERSION_EXPANSION = 4, VERSION = VERSION_EXPANSION };

/* ---- the first chunk ---- */

struct __attribute__((packed, may_alias)) chunk_head {
	uint64_t items;
	uint32_t layers, options, expansion;
};

struct __attribute__((packed, may_alias)) chunk_layer {
	uint64_t bytes, bits, items;
	double error, bits_per_item;
	uint32_t hashes;
	uint64_t capacity;
	uint8_t log_bits;
};

static void put_chunk_head(struct bloom_header h, uint64_t layers, uint64_t items, struct buf *out)
{
	const struct chunk_head head = { items, (uint32_t)layers, (uint32_t)h.options,
					 (uint32_t)h.expansion };
	buf_append(out, &head, sizeof(head));
}

static void put_chunk_layer(struct bloom_layer l, uint64_t items, struct buf *out)
{
	const struct chunk_layer record = { l.bits / 8,      l.bits,
					    items,           l.error,
					    l.bits_per_item, l.hashes,
					    l.capacity,      (uint8_t)l.log_bits };
	buf_append(out, &record, sizeof(record));
}

static struct bloom_layer layer_of_record(const struct chunk_layer *r)
{
	return (struct bloom_layer){ r->capacity,      r->bits,   r->error,
				     r->bits_per_item, r->hashes, r->log_bits };
}

void bloom_scandump_write(const struct filter *f, struct buf *out)
{
	put_chunk_head(bloom_header(f), bloom_layers(f), bloom_items(f), out);
	for (uint64_t i = 0; i < bloom_layers(f); i++)
		put_chunk_layer(bloom_layer(f, i), bloom_layer_items(f, i), out);
}

void bloom_scandump_write_empty(const struct filter *f, struct buf *out)
{
	put_chunk_head(bloom_header(f), 1, 0, out);
	put_chunk_layer(bloom_layer(f, 0), 0, out);
}

uint64_t bloom_scandump_check(const uint8_t *chunk, size_t len)
{
	const struct chunk_head *head = (const void *)chunk;
	if (len < sizeof(*head) ||
	    len - sizeof(*head) != head->layers * sizeof(struct chunk_layer) ||
	    !bloom_header_is_valid(&(struct bloom_header){ head->options, head->expansion },
				   head->layers))
		return 0;
	const struct chunk_layer *records = (const void *)(head + 1);
	uint64_t bytes = 0, items = 0;
	for (const struct chunk_layer *r = records; r < records + head->layers; r++) {
		const struct bloom_layer l = layer_of_record(r);
		if (!bloom_layer_is_valid(&l) || r->bytes != l.bits / 8 ||
		    __builtin_add_overflow(items, r->items, &items))
			return 0;
		bytes += r->bytes;
	}
	return items == head->items ? bytes : 0;
}

void bloom_scandump_load(struct filter_editor *ed, const uint8_t *chunk)
{
	const struct chunk_head *head = (const void *)chunk;
	const struct chunk_layer *records = (const void *)(head + 1);
	bloom_create(ed, &(struct bloom_header){ head->options, head->expansion });
	for (const struct chunk_layer *r = records; r < records + head->layers; r++) {
		const struct bloom_layer l = layer_of_record(r);
		bloom_append_layer(ed, &l, r->items);
	}
}

/* ---- RDB ---- */

static void write_bloom(struct buf *out, const struct entry *e)
{
	const struct filter *f = entry_value(e);
	rdb_put_field_unsigned(out, bloom_items(f));
	rdb_put_field_unsigned(out, bloom_layers(f));
	rdb_put_field_unsigned(out, bloom_header(f).options);
	rdb_put_field_unsigned(out, bloom_header(f).expansion);
	for (uint64_t i = 0; i < bloom_layers(f); i++) {
		const struct bloom_layer l = bloom_layer(f, i);
		rdb_put_field_unsigned(out, l.capacity);
		rdb_put_field_double(out, l.error);
		rdb_put_field_unsigned(out, l.hashes);
		rdb_put_field_double(out, l.bits_per_item);
		rdb_put_field_unsigned(out, l.bits);
		rdb_put_field_unsigned(out, l.log_bits);
		filter_rdb_put_table(out, f, BLOOM_BITMAPS + i);
		rdb_put_field_unsigned(out, bloom_layer_items(f, i));
	}
}

struct stored_head {
	struct bloom_header header;
	uint64_t items, layers;
};

struct stored_layer {
	struct bloom_layer layer;
	struct rdb_string bitmap;
	uint64_t items;
};

static bool get_head(struct rdb_reader *r, struct stored_head *h)
{
	const unsigned version = r->module_version;
	h->header = (struct bloom_header){ .expansion = 2 };
	return version >= VERSION_OLDEST && version <= VERSION &&
	       rdb_get_field_unsigned(r, &h->items) && rdb_get_field_unsigned(r, &h->layers) &&
	       (version < VERSION_OPTIONS || rdb_get_field_unsigned(r, &h->header.options)) &&
	       (version < VERSION_EXPANSION || rdb_get_field_unsigned(r, &h->header.expansion)) &&
	       bloom_header_is_valid(&h->header, h->layers);
}

/* After true, the caller releases the bitmap. */
static bool get_layer(struct rdb_reader *r, struct stored_layer *s)
{
	struct bloom_layer *l = &s->layer;
	uint64_t hashes, log_bits;
	if (!rdb_get_field_unsigned(r, &l->capacity) || !rdb_get_field_double(r, &l->error) ||
	    !rdb_get_field_unsigned(r, &hashes) || !rdb_get_field_double(r, &l->bits_per_item) ||
	    !rdb_get_field_unsigned(r, &l->bits) || !rdb_get_field_unsigned(r, &log_bits) ||
	    (hashes | log_bits) > UINT32_MAX)
		return false;
	l->hashes = (uint32_t)hashes;
	l->log_bits = (uint32_t)log_bits;
	if (!bloom_layer_is_valid(l) ||
	    (r->target != NULL && !filter_rdb_may_reserve(r, l->bits / 8)))
		return false;
	if (filter_rdb_get_string(r, l->bits / 8, &s->bitmap) &&
	    rdb_get_field_unsigned(r, &s->items))
		return true;
	rdb_string_fini(&s->bitmap);
	return false;
}

static bool load(struct rdb_reader *r, struct filter_editor *ed)
{
	struct stored_head h;
	struct stored_layer s;
	if (!get_head(r, &h))
		return false;
	bloom_create(ed, &h.header);
	for (uint64_t i = 0; i < h.layers; i++) {
		if (!get_layer(r, &s))
			return false;
		bloom_append_layer(ed, &s.layer, s.items);
		filter_write(ed, BLOOM_BITMAPS + i, 0, s.bitmap.bytes, s.bitmap.len);
		rdb_string_fini(&s.bitmap);
	}
	return bloom_items(ed->value) == h.items;
}

static bool read_bloom(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	(void)kind;
	return filter_rdb_read(t, r, load);
}

static bool split_bloom(struct rdb_reader r, struct rdb_chunks *chunks)
{
	struct stored_head h;
	struct stored_layer s;
	struct buf header = { 0 };
	if (!get_head(&r, &h))
		return false;
	struct rdb_reader ahead = r;
	put_chunk_head(h.header, h.layers, h.items, &header);
	for (uint64_t i = 0; i < h.layers && get_layer(&ahead, &s); i++) {
		put_chunk_layer(s.layer, s.items, &header);
		rdb_string_fini(&s.bitmap);
	}
	const bool is_valid = bloom_scandump_check((const uint8_t *)header.data, header.len) > 0;
	if (is_valid)
		filter_rdb_send_header(chunks, "BF.LOADCHUNK", &header);
	buf_free(&header);
	for (uint64_t i = 0; is_valid && i < h.layers && get_layer(&r, &s); i++) {
		filter_rdb_send_table(chunks, &s.bitmap);
		rdb_string_fini(&s.bitmap);
	}
	return is_valid;
}

const struct rdb_type bloom_rdb = {
	RDB_MODULE_METHODS(write_bloom, read_bloom, VERSION),
	.split = split_bloom,
};
