#include "writer.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "activity.h"
#include "graphs.h"
#include "heap.h"

enum {
	SLICE_NS = 5000000,
	STEPS = 256,
	/* Above the line at which the data stops growing, and below the one at which clients
	   suffer. */
	GROWTH_PERCENT = NODE_FULL_PERCENT - 1,
	/* A complete index takes such a batch even on a full node, which accepts few writes. */
	EXEMPT_BYTES = 64 << 10,
	/* Of short, unique words with their stems and suffixes. */
	WORST_EXPANSION = 128,
	SLOWEST_BYTES_PER_MS = 100,
};

static struct change change_at(const struct buf *changes, size_t at)
{
	struct change c;
	memcpy(&c, changes->data + at, sizeof(c));
	return c;
}

static size_t size_of(const struct change *c)
{
	return sizeof(*c) + (size_t)c->key_len + c->document_len;
}

static struct arg key_of(const struct index_writer *w, const struct change *c)
{
	return (struct arg){ (const uint8_t *)w->batch.data + w->at + sizeof(*c), c->key_len };
}

/* A large document may take longer than worker-stall-ms, and so may removing one. */
static void expect_end(const struct index_writer *w, const struct change *c)
{
	uint64_t bytes = c->document_len;
	if (w->state.statistics.largest_bytes > 0)
		bytes += search_index_document_bytes(w->engine, key_of(w, c));
	activity_expect_end(clock_mono_ms() + bytes / SLOWEST_BYTES_PER_MS);
}

FAULT_FUNCTION static void index_document(struct index_writer *w, const struct search_key *key,
					  struct arg document)
{
	search_index_put(w->engine, key, document);
}

/* No eviction would make room for such a document. */
static bool is_too_large(const struct index_writer *w, const struct change *c)
{
	const uint64_t limit = searchd.clock->memory.limit;
	return limit != 0 && MAX((uint64_t)w->state.expansion * c->document_len,
				 w->cost.alone_bytes) > limit / SEARCH_DOCUMENT_SHARE;
}

static void put(struct index_writer *w, const struct change *c, struct arg name)
{
	const struct search_key key = { .name = name, .deadline_ms = c->number };
	const struct arg document = { name.ptr + name.len, c->document_len };
	if (c->problem) {
		search_index_refuse(w->engine, &key, c->problem);
	} else if (is_too_large(w, c)) {
		search_index_refuse(w->engine, &key, "The indexed fields are too large");
	} else if (activity_blame_document(name, document)) {
		index_document(w, &key, document);
	} else {
		search_index_refuse(w->engine, &key, "The document is quarantined");
		w->state.quarantined++;
	}
	activity_blame_nothing();
}

static uint32_t expansion_of(const struct schema *schema)
{
	for (uint32_t i = 0; i < schema->field_count; i++) {
		if (schema->fields[i].flags & SCHEMA_WITHSUFFIXTRIE)
			return SEARCH_SUFFIX_EXPANSION;
	}
	return SEARCH_EXPANSION;
}

/* The first schema creates the index. */
static void alter(struct index_writer *w, struct schema *schema)
{
	w->state.has_fit &= !w->engine;
	w->state.expansion = expansion_of(schema);
	if (w->engine)
		search_index_alter(w->engine, schema);
	else
		w->engine = search_index_create(schema);
	if (!w->has_graphs)
		graphs_hold(w->engine);
	w->is_altered = true;
	w->state.is_complete = false;
	schema_release(schema);
}

static bool end_scan(struct index_writer *w)
{
	activity_expect_end(UINT64_MAX); /* both steps take time in proportion to the index */
	if (!search_index_sweep(w->engine, &w->sweep, STEPS))
		return false;
	if (!w->has_graphs) {
		graphs_load(w->engine);
		w->has_graphs = w->is_altered = true;
	}
	w->state.is_complete = w->state.has_fit = true;
	return true;
}

/* Returns false if the change needs another call. */
static bool apply(struct index_writer *w, const struct change *c)
{
	const struct arg key = key_of(w, c);
	w->state.cut = 0;
	switch (c->kind) {
	case CHANGE_PUT:
		put(w, c, key);
		break;
	case CHANGE_DEADLINE:
		search_index_set_deadline(w->engine, &(struct search_key){ key, c->number });
		break;
	case CHANGE_REMOVE:
		search_index_remove(w->engine, key);
		break;
	case CHANGE_ALTER:
		alter(w, c->schema);
		break;
	case CHANGE_SCAN_BEGIN:
		w->sweep = (struct search_sweep){ .mark = search_index_mark(w->engine) };
		w->state.is_complete = false;
		w->state.quarantined = 0;
		break;
	case CHANGE_SCAN_END:
		return end_scan(w);
	case CHANGE_BOUNDARY:
		w->state.cut = w->state.passed_cut = c->number;
		break;
	}
	return true;
}

static uint64_t needed_bytes(const struct index_writer *w, const struct change *c)
{
	return MAX(w->state.expansion * size_of(c), w->cost.added_bytes);
}

/* Unique words take far more than the usual expansion. Counting them costs a pass over the
 * document, so it is done only if the result can matter. */
static void estimate(struct index_writer *w, const struct change *c, uint64_t room)
{
	const uint64_t limit = searchd.clock->memory.limit, len = c->document_len;
	if (limit == 0 || len <= EXEMPT_BYTES || w->cost.alone_bytes != 0 ||
	    len * WORST_EXPANSION <= MIN(room, limit / SEARCH_DOCUMENT_SHARE))
		return;
	const struct arg key = key_of(w, c), document = { key.ptr + key.len, c->document_len };
	if (activity_blame_document(key, document))
		w->cost = search_index_cost(w->engine, key, document);
	activity_blame_nothing();
}

/* An index that has fit only catches up, and the removals that relieve it may be queued later. */
static bool fits(struct index_writer *w, const struct change *c)
{
	if (c->kind != CHANGE_PUT || is_too_large(w, c) ||
	    (w->state.is_complete && w->batch.len <= EXEMPT_BYTES))
		return true;
	const uint64_t room = heap_room(w->state.has_fit ? SEARCH_CEILING_PERCENT : GROWTH_PERCENT);
	estimate(w, c, room);
	return is_too_large(w, c) || room >= needed_bytes(w, c);
}

static void measure(struct index_writer *w)
{
	w->state.deadline_ms = search_index_deadline_ms(w->engine);
	w->state.statistics = search_index_statistics(w->engine);
}

void writer_apply(struct index_writer *w)
{
	const uint64_t begun_ns = clock_mono_ns();
	do {
		const struct change c = change_at(&w->batch, w->at);
		expect_end(w, &c);
		w->state.is_starved = !fits(w, &c);
		w->state.wanted_bytes = w->state.is_starved ? size_of(&c) : 0;
		w->state.needed_bytes = w->state.is_starved ? needed_bytes(w, &c) : 0;
		if (w->state.is_starved)
			break;
		if (apply(w, &c))
			w->at += size_of(&c);
		w->cost = (struct search_cost){ 0 };
	} while (w->at < w->batch.len && w->state.cut == 0 &&
		 clock_mono_ns() - begun_ns < SLICE_NS);
	if (w->at == w->batch.len) {
		buf_free(&w->batch);
		w->at = 0;
	}
	w->state.busy_ns += clock_mono_ns() - begun_ns;
	measure(w);
}

void writer_expire(struct index_writer *w)
{
	(void)search_index_expire(w->engine, w->state.expired_ms, STEPS);
	measure(w);
}

void writer_free_changes(struct buf *changes, size_t at)
{
	while (at < changes->len) {
		const struct change c = change_at(changes, at);
		if (c.kind == CHANGE_ALTER)
			schema_release(c.schema);
		at += size_of(&c);
	}
	buf_free(changes);
}

void writer_discard(struct index_writer *w)
{
	if (w->engine)
		search_index_destroy(w->engine);
	writer_free_changes(&w->batch, w->at);
	*w = (struct index_writer){ .state.has_fit = w->state.has_fit };
}
