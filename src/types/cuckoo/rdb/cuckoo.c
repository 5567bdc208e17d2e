/* Cuckoo filters in Redis' encodings. The fields of an RDB value are:
 *
 *   layers | buckets | items | since version 4: deletes | bucket size | iterations | expansion
 *   for each layer: buckets (since version 4) | slots
 */
#include "types/cuckoo/rdb/scandump.h"
#include "types/filter/rdb/fields.h"

enum { VERSION = 4 };

void cuckoo_scandump_write(const struct cuckoo_header *h, uint64_t layers, struct buf *out)
{
	const uint64_t wide[] = { h->items, h->buckets, h->deletes, layers };
	const uint16_t narrow[] = { (uint16_t)h->bucket_size, (uint16_t)h->iterations,
				    (uint16_t)h->expansion };
	buf_append(out, wide, sizeof(wide));
	buf_append(out, narrow, sizeof(narrow));
}

uint64_t cuckoo_scandump_read(const uint8_t chunk[CUCKOO_SCANDUMP_BYTES], struct cuckoo_header *ret)
{
	uint64_t wide[4];
	uint16_t narrow[3];
	memcpy(wide, chunk, sizeof(wide));
	memcpy(narrow, chunk + sizeof(wide), sizeof(narrow));
	*ret = (struct cuckoo_header){ .items = wide[0],
				       .buckets = wide[1],
				       .deletes = wide[2],
				       .bucket_size = narrow[0],
				       .iterations = narrow[1],
				       .expansion = narrow[2] };
	return wide[3];
}

static void write_cuckoo(struct buf *out, const struct entry *e)
{
	const struct filter *f = entry_value(e);
	const struct cuckoo_header h = cuckoo_header(f);
	const uint64_t head[] = { cuckoo_layers(f), h.buckets,    h.items,    h.deletes,
				  h.bucket_size,    h.iterations, h.expansion };
	for (size_t i = 0; i < sizeof(head) / sizeof(head[0]); i++)
		rdb_put_field_unsigned(out, head[i]);
	for (uint64_t table = CUCKOO_LAYERS; table < f->count; table++) {
		rdb_put_field_unsigned(out, filter_table_bytes(f, table) / h.bucket_size);
		filter_rdb_put_table(out, f, table);
	}
}

static bool get_head(struct rdb_reader *r, struct cuckoo_header *h, uint64_t *layers)
{
	enum { OLD_FIELDS = 3 };
	uint64_t *const fields[] = { layers,          &h->buckets,    &h->items,    &h->deletes,
				     &h->bucket_size, &h->iterations, &h->expansion };
	const size_t count =
		r->module_version < VERSION ? OLD_FIELDS : sizeof(fields) / sizeof(fields[0]);
	*h = (struct cuckoo_header){ .bucket_size = 2, .iterations = 20, .expansion = 1 };
	for (size_t i = 0; i < count; i++) {
		if (!rdb_get_field_unsigned(r, fields[i]))
			return false;
	}
	return r->module_version <= VERSION && cuckoo_plan_bytes(h, *layers) > 0;
}

/* Reads up to the layer's slots. */
static bool get_layer_size(struct rdb_reader *r, const struct cuckoo_header *h, uint64_t index)
{
	uint64_t buckets;
	return r->module_version < VERSION ||
	       (rdb_get_field_unsigned(r, &buckets) &&
		buckets == cuckoo_layer_bytes(h, index) / h->bucket_size);
}

static bool load(struct rdb_reader *r, struct filter_editor *ed)
{
	struct cuckoo_header h;
	uint64_t layers;
	if (!get_head(r, &h, &layers) || !filter_rdb_may_reserve(r, cuckoo_plan_bytes(&h, layers)))
		return false;
	cuckoo_create(ed, &h, layers);
	for (uint64_t i = 0; i < layers; i++) {
		if (!get_layer_size(r, &h, i) || !filter_rdb_get_table(r, ed, CUCKOO_LAYERS + i))
			return false;
	}
	return true;
}

static bool read_cuckoo(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	(void)kind;
	return filter_rdb_read(t, r, load);
}

/* Without `chunks` it only validates. */
static bool split_layers(struct rdb_reader r, const struct cuckoo_header *h, uint64_t layers,
			 struct rdb_chunks *chunks)
{
	bool is_valid = true;
	for (uint64_t i = 0; is_valid && i < layers; i++) {
		struct rdb_string slots = { 0 };
		is_valid = get_layer_size(&r, h, i) &&
			   filter_rdb_get_string(&r, cuckoo_layer_bytes(h, i), &slots);
		if (is_valid && chunks != NULL)
			filter_rdb_send_table(chunks, &slots);
		rdb_string_fini(&slots);
	}
	return is_valid;
}

static bool split_cuckoo(struct rdb_reader r, struct rdb_chunks *chunks)
{
	struct cuckoo_header h;
	struct buf header = { 0 };
	uint64_t layers;
	if (!get_head(&r, &h, &layers) || !split_layers(r, &h, layers, NULL))
		return false;
	cuckoo_scandump_write(&h, layers, &header);
	filter_rdb_send_header(chunks, "CF.LOADCHUNK", &header);
	buf_free(&header);
	return split_layers(r, &h, layers, chunks);
}

const struct rdb_type cuckoo_rdb = {
	RDB_MODULE_METHODS(write_cuckoo, read_cuckoo, VERSION),
	.split = split_cuckoo,
};
