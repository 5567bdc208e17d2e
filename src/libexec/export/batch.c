/* A part of a split is defined by the whole and the route. Its spool is a cache of that: without
 * disk space, reading the part filters the whole again, which is only slower. */
#include "export-local.h"

#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/entry.h"
#include "bulkhead/store/replicated.h"

enum { RECORD_OVERHEAD = 32 }; /* about what an element takes in memory beyond its effect */

/* Precedes each encoded effect in a spool. */
struct __attribute__((packed)) spooled_head {
	uint64_t position;
	uint32_t len;
	uint8_t first, last;
};

struct reading {
	record_fn *fn;
	void *arg;
	const struct batch *part; /* for pass_if_routed() */
	uint64_t position;        /* for pass_if_needed() */
};

/* ---- reading ---- */

/* A member's hidden databases never become visible, but its staged ones can. */
static bool is_needed(const struct effect *e)
{
	if (e->key != NULL)
		return e->db % STAGED_DB < BH_DBS;
	return e->kind != EFFECT_VECTOR_ADD && e->kind != EFFECT_CUT &&
	       e->kind != EFFECT_LIBRARY_PUT && e->kind != EFFECT_LIBRARY_REMOVE &&
	       e->kind != EFFECT_LIBRARY_VERSION;
}

static bool pass_if_needed(void *arg, const struct stored_effect *stored)
{
	struct reading *rd = arg;
	const unsigned last = MIN(stored->last, BH_PARTITIONS - 1);
	if (!is_needed(stored->effect) || stored->first > last)
		return true;
	struct record r = { *stored, rd->position++, lineage_of(stored->effect) };
	r.stored.last = last;
	return rd->fn(rd->arg, &r);
}

/* Like copy_scan(), but passes only the effects that an RDB file's keys depend on. */
static bool scan_source(const struct source *s, struct copy *catalog, record_fn *fn, void *arg)
{
	return copy_scan(catalog, s, pass_if_needed, &(struct reading){ .fn = fn, .arg = arg });
}

static bool read_source(const struct source *s, record_fn *fn, void *arg)
{
	static struct copy unused;
	copy_begin(&unused, COPY_OF_SCAN, source_bytes(s));
	const bool is_complete = scan_source(s, &unused, fn, arg);
	copy_end(&unused);
	return is_complete;
}

struct cursor {
	const struct spool *spool;
	size_t next_block;
	struct buf window;
	size_t at; /* in the window */
};

/* Returns the next `len` bytes, which are valid until the next call. */
static const uint8_t *take(struct cursor *c, size_t len)
{
	while (c->window.len - c->at < len) {
		buf_consume(&c->window, c->at);
		c->at = 0;
		spool_read(c->spool, c->next_block++, &c->window);
	}
	c->at += len;
	return (const uint8_t *)c->window.data + c->at - len;
}

static bool read_spool(const struct spool *spool, record_fn *fn, void *arg)
{
	struct cursor c = { .spool = spool };
	struct spooled_head head;
	bool goes_on = true;
	for (uint64_t at = 0; at < spool->bytes && goes_on; at += sizeof(head) + head.len) {
		struct effect e;
		memcpy(&head, take(&c, sizeof(head)), sizeof(head));
		const uint8_t *bytes = take(&c, head.len);
		if (effect_decode(bytes, head.len, &e) == 0)
			fatal(EX_IOERR, "a temporary file is corrupt");
		const struct stored_effect stored = { &e, bytes, head.len, head.first, head.last };
		goes_on = fn(arg, &(struct record){ stored, head.position, lineage_of(&e) });
	}
	buf_free(&c.window);
	return goes_on;
}

static bool pass_if_routed(void *arg, const struct record *r)
{
	const struct reading *rd = arg;
	const struct split *split = rd->part->split;
	const unsigned to = split->route(split, r);
	return (to != ROUTE_TO_ALL && to != rd->part - split->parts) || rd->fn(rd->arg, r);
}

bool batch_read(const struct batch *b, record_fn *fn, void *arg)
{
	if (b->is_spooled)
		return read_spool(&b->spool, fn, arg);
	if (b->split == NULL)
		return read_source(b->source, fn, arg);
	return batch_read(b->split->whole, pass_if_routed,
			  &(struct reading){ .fn = fn, .arg = arg, .part = b });
}

/* ---- splitting ---- */

/* Adds a record to the weight. The dominant lineage is found by Boyer and Moore's majority vote. */
static void batch_count(struct batch *b, const struct record *r)
{
	const uint64_t weight = r->stored.len + RECORD_OVERHEAD;
	if (r->lineage == 0)
		return;
	b->has_many_lineages |= b->weight > 0 && r->lineage != b->dominant;
	b->weight += weight;
	if (r->lineage == b->dominant) {
		b->dominant_lead += weight;
	} else if (b->dominant_lead >= weight) {
		b->dominant_lead -= weight;
	} else {
		b->dominant = r->lineage;
		b->dominant_lead = weight - b->dominant_lead;
	}
}

static void add_to_part(struct split *split, unsigned index, const struct record *r)
{
	struct batch *part = &split->parts[index];
	const struct spooled_head head = { r->position, (uint32_t)r->stored.len,
					   (uint8_t)r->stored.first, (uint8_t)r->stored.last };
	batch_count(part, r);
	if (index < split->first_spooled)
		return;
	spool_append(&part->spool, &head, sizeof(head));
	spool_append(&part->spool, r->stored.bytes, r->stored.len);
}

static bool distribute(void *arg, const struct record *r)
{
	struct split *split = arg;
	const unsigned to = split->route(split, r);
	if (to < split->count)
		add_to_part(split, to, r);
	for (unsigned i = 0; to == ROUTE_TO_ALL && i < split->count; i++)
		add_to_part(split, i, r);
	return true;
}

void split_init(struct split *split)
{
	BH_ASSERT(split->count <= BATCH_PARTS_MAX);
	split->parts = mem_alloc(split->count * sizeof(*split->parts));
	for (unsigned i = 0; i < split->count; i++)
		split->parts[i] = (struct batch){ .source = split->whole->source, .split = split };
	(void)batch_read(split->whole, distribute, split);
	for (unsigned i = split->first_spooled; i < split->count; i++)
		split->parts[i].is_spooled = spool_finish(&split->parts[i].spool);
	mem_trim(); /* the spools' buffers and a loaded batch use the same budget */
}

void split_fini(struct split *split)
{
	for (unsigned i = 0; i < split->count; i++)
		spool_fini(&split->parts[i].spool);
	mem_free(split->parts);
}

/* ---- the survey ---- */

/* The first pass over a shard's files, which stores no key. It weighs the shard and finds the
 * renames. It also looks for field TTLs and idempotency records, because they decide the version
 * that an RDB file states first. */

static bool needs_newer_version(const struct effect *e)
{
	if (e->kind == EFFECT_HASH_SET || e->kind == EFFECT_HASH_TTL_SET)
		return e->expire_ms != 0;
	if (e->kind == EFFECT_IMAGE_SET)
		return entry_encoding(&(struct entry){ .type_enc = (uint8_t)e->count }) ==
		       ENCODING_LISTPACK_EX;
	return e->kind == EFFECT_IDMP_SET;
}

static bool look(void *arg, const struct record *r)
{
	struct survey *s = arg;
	s->may_need_newer_version |= needs_newer_version(r->stored.effect);
	if (r->stored.effect->kind == EFFECT_KEY_MOVE)
		lineage_join(r->stored.effect);
	batch_count(&s->all, r);
	return true;
}

void survey_shard(struct survey *s, const struct source *source, struct copy *catalog)
{
	*s = (struct survey){ .all.source = source };
	(void)scan_source(source, catalog, look, s);
}
