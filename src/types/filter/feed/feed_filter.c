/* Changes to filters, for Redis replicas. The entry already shows the change.
 *
 * A client's own command sets the same bytes there. A peer's write names no items, so its bytes go
 * by LOADCHUNK. No command sets a count of items: the replica adds or deletes a dummy item instead,
 * whose bytes are then restored in the same transaction. Any other change sends the whole value.
 */
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "type.h"
#include "types/bloom/rdb/scandump.h"
#include "types/cuckoo/rdb/scandump.h"
#include "types/topk/store/topk.h"

enum { COMMAND_BYTES = 64, TOPK_WHOLE_BYTES_MAX = 64 << 10 };

static void repeat_command(struct feed *f, const struct effect *e)
{
	const struct filter_cause *cause = e->context;
	if (cause == NULL || cause->name == NULL) {
		feed_resend(f, e);
	} else if (cause->is_complete) {
		feed_command(f, e, cause->name, cause->count);
		for (uint32_t i = 0; i < cause->count; i++)
			feed_bytes(f, cause->args[i].ptr, cause->args[i].len);
	}
}

/* ---- chunks ---- */

struct change {
	struct feed *f;
	const struct effect *e;
	const struct filter *value;
	const struct chunked_type *type;
};

struct chunked_type {
	const char *reserve, *load; /* as in the command table */
	uint64_t first_layer;
	void (*write_empty)(const struct filter *value, struct buf *out);
	/* For a replica that has the new layers. Returns false if no commands do it. */
	bool (*send_counts)(const struct change *c);
};

static struct filter_edits edits_of(const struct change *c)
{
	return filter_edits_in(c->e->value, c->e->value_len);
}

/* Returns false once the commands for one write would exceed the whole value. */
static bool may_send(const struct change *c, uint64_t commands)
{
	static const struct filter *value;
	static uint64_t stamp, left;
	if (stamp != c->e->stamp || value != c->value)
		left = filter_bytes_from(c->value, 0) / (COMMAND_BYTES + (uint64_t)c->e->key_len);
	stamp = c->e->stamp;
	value = c->value;
	if (commands > left)
		return false;
	left -= commands;
	return true;
}

/* A chunk's cursor is 1 + the position of its end in all layers. */
static void send_chunk(const struct change *c, uint64_t table, uint64_t offset, const void *bytes,
		       uint64_t len)
{
	for (uint64_t before = c->type->first_layer; before < table; before++)
		offset += filter_table_bytes(c->value, before);
	feed_command(c->f, c->e, c->type->load, 2);
	feed_int(c->f, (int64_t)(1 + offset + len));
	feed_bytes(c->f, bytes, len);
}

static void send_stored(const struct change *c, uint64_t table, uint64_t offset, uint64_t len)
{
	uint8_t bytes[FILTER_PAGE_BYTES];
	filter_read(c->value, table, offset, len, bytes);
	send_chunk(c, table, offset, bytes, len);
}

/* Returns false if the whole value has to follow. */
static bool send_edits(const struct change *c)
{
	struct filter_edits edits = edits_of(c);
	for (struct filter_edit edit; filter_edits_next(&edits, &edit);) {
		if (edit.kind == FILTER_GROW || edit.kind == FILTER_DROP || !may_send(c, 1) ||
		    edit.offset + edit.len > filter_table_bytes(c->value, edit.table))
			return false;
		if (edit.table >= c->type->first_layer)
			send_stored(c, edit.table, edit.offset, edit.len);
	}
	return true;
}

/* A command that creates a filter would take parameters from the replica's configuration. */
static void send_empty(const struct change *c)
{
	static struct scratch_buf memory;
	struct buf *header = scratch_buffer(&memory);
	c->type->write_empty(c->value, header);
	feed_command(c->f, c->e, c->type->load, 2);
	feed_int(c->f, 1);
	feed_bytes(c->f, header->data, header->len);
}

static void translate(struct feed *f, const struct effect *e, const struct chunked_type *type)
{
	const struct filter_cause *cause = e->context;
	const struct change c = { f, e, entry_value(feed_entry(f, e)), type };
	const bool creates = e->operation == FILTER_OP_CREATE;
	BH_ASSERT(c.value != NULL);
	if (cause == NULL || cause->name == NULL) {
		if (cause == NULL || cause->number != 0 || creates ||
		    filter_table_bytes(c.value, type->first_layer) == 0 || !send_edits(&c) ||
		    !type->send_counts(&c))
			feed_resend(f, e);
	} else if (strcmp(cause->name, type->load) != 0) {
		if (creates)
			send_empty(&c);
		if (strcmp(cause->name, type->reserve) != 0)
			repeat_command(f, e);
	} else if (creates && cause->is_complete) {
		repeat_command(f, e);
	} else if (creates || !send_edits(&c)) { /* a member may not have cleared bits */
		feed_resend(f, e);
	}
}

/* ---- Bloom filters ---- */

/* The dummy is not in the filter, so each BF.ADD counts after one of its bits is clear again. */
static void add_bloom_dummies(const struct change *c, uint8_t dummy, uint64_t count)
{
	const uint64_t last = bloom_layers(c->value) - 1, table = BLOOM_BITMAPS + last;
	for (uint64_t i = 0; i < count; i++) {
		if (i > 0)
			send_chunk(c, table, bloom_bit(c->value, &dummy, 1, 0) / 8, "", 1);
		feed_command(c->f, c->e, "BF.ADD", 1);
		feed_bytes(c->f, &dummy, 1);
	}
	for (uint32_t hash = 0; hash < bloom_layer(c->value, last).hashes; hash++)
		send_stored(c, table, bloom_bit(c->value, &dummy, 1, hash) / 8, 1);
}

static bool send_bloom_counts(const struct change *c)
{
	const uint64_t last = bloom_layers(c->value) - 1, items = bloom_layer_items(c->value, last);
	struct filter_edits edits = edits_of(c);
	uint64_t added = 0;
	for (struct filter_edit edit; filter_edits_next(&edits, &edit);) {
		uint64_t more = 0;
		if (edit.table >= BLOOM_BITMAPS)
			continue;
		if (edit.table != BLOOM_COUNTS || edit.kind != FILTER_COMBINE ||
		    edit.offset != last * sizeof(more) || edit.len > sizeof(more))
			return false;
		memcpy(&more, edit.bytes, edit.len);
		added += more;
	}
	if (added == 0)
		return true;
	if (added > items || items > bloom_layer(c->value, last).capacity || !may_send(c, added))
		return false;
	for (uint8_t dummy = 0; dummy < UINT8_MAX; dummy++) {
		if (!bloom_has(c->value, &dummy, 1)) {
			add_bloom_dummies(c, dummy, added);
			return true;
		}
	}
	return false;
}

static void translate_bloom(struct feed *f, const struct effect *e)
{
	static const struct chunked_type type = { "bf.reserve", "bf.loadchunk", BLOOM_BITMAPS,
						  bloom_scandump_write_empty, send_bloom_counts };
	translate(f, e, &type);
}

/* ---- cuckoo filters ---- */

static void write_empty_cuckoo(const struct filter *value, struct buf *out)
{
	struct cuckoo_header h = cuckoo_header(value);
	h.items = h.deletes = 0;
	cuckoo_scandump_write(&h, 1, out);
}

/* Additions come first, so the replica compacts the filter only if the last deletion would. */
static bool send_cuckoo_counts(const struct change *c)
{
	const struct filter_cause *cause = c->e->context;
	const struct cuckoo_header h = cuckoo_header(c->value);
	struct cuckoo_header old = h;
	memcpy(&old, cause->old_head, sizeof(cause->old_head));
	const uint64_t deleted = h.deletes - old.deletes, added = h.items - old.items + deleted,
		       layers = cuckoo_layers(c->value), table = CUCKOO_LAYERS + layers - 1;
	if (!may_send(c, added) || !may_send(c, deleted) || layers >= CUCKOO_LAYERS_REFUSING ||
	    (deleted > 0 && layers > 1 && h.deletes > h.items / 10))
		return false;
	uint8_t dummy = 0, fingerprint;
	const uint64_t slot = cuckoo_first_slot(c->value, &dummy, 1, &fingerprint);
	for (uint64_t i = 0; i < added + deleted; i++) {
		send_chunk(c, table, slot, &(uint8_t){ i < added ? 0 : fingerprint }, 1);
		feed_command(c->f, c->e, i < added ? "CF.ADD" : "CF.DEL", 1);
		feed_bytes(c->f, &dummy, 1);
	}
	send_stored(c, table, slot, 1);
	return true;
}

static void translate_cuckoo(struct feed *f, const struct effect *e)
{
	static const struct chunked_type type = { "cf.reserve", "cf.loadchunk", CUCKOO_LAYERS,
						  write_empty_cuckoo, send_cuckoo_counts };
	translate(f, e, &type);
}

/* ---- top-k lists ---- */

/* Its commands draw random numbers, so only a whole list is exact. A large one gets the commands,
 * as between two Redis servers. */
static void translate_topk(struct feed *f, const struct effect *e)
{
	const struct topk_header h = topk_header(entry_value(feed_entry(f, e)));
	if (topk_plan_bytes(&h) > TOPK_WHOLE_BYTES_MAX)
		repeat_command(f, e);
	else
		feed_resend(f, e);
}

/* Valkey's module has BF.INFO too, but other filters. */
const struct feed_type bloom_feed = { FEED_METHODS(translate_bloom), .probe = "BF.DEBUG" };
const struct feed_type cuckoo_feed = { FEED_METHODS(translate_cuckoo), .probe = "CF.INFO" };
const struct feed_type cms_feed = { FEED_METHODS(repeat_command), .probe = "CMS.INFO" };
const struct feed_type topk_feed = { FEED_METHODS(translate_topk), .probe = "TOPK.INFO" };
