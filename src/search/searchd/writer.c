/* Applies changes to one index. It reserves the memory for a document before it indexes it, and
 * stops if it gets none; capacity.c decides what follows.
 *
 * Invariant: a deferred document is the latest version of its key that the writer has seen. So it
 * can be added at any later boundary. */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/search/schema/arguments.h"

enum {
	SLICE_NS = 5000000,
	STEPS = 256,
	RESERVE_STEP_BYTES = 64 << 10,
	/* Of short, unique words with their stems and suffixes. */
	WORST_EXPANSION = 128,
	HEAP_OVERHEAD_SHARE = 16,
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

static struct arg key_at(const struct buf *changes, size_t at, const struct change *c)
{
	return (struct arg){ (const uint8_t *)changes->data + at + sizeof(*c), c->key_len };
}

static struct arg key_of(const struct index_writer *w, const struct change *c)
{
	return key_at(&w->batch, w->at, c);
}

static struct changes_scope scope_of(const struct index_writer *w, const struct change *c)
{
	struct changes_scope scope;
	memcpy(&scope, key_of(w, c).ptr + c->key_len, sizeof(scope));
	return scope;
}

/* A large document may take longer than worker-stall-ms, and so may removing one. */
static void expect_end(const struct index_writer *w, struct arg key, uint64_t bytes)
{
	if (w->state.statistics.largest_bytes > 0)
		bytes += search_index_document_bytes(w->engine, key);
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
	if (c->omission != OMISSION_NONE)
		search_index_omit(w->engine, &key, c->omission);
	else if (is_too_large(w, c))
		search_index_omit(w->engine, &key, OMISSION_TOO_LARGE);
	else if (!activity_blame_document(name, document))
		search_index_omit(w->engine, &key, OMISSION_QUARANTINED);
	else
		index_document(w, &key, document);
	activity_blame_nothing();
}

uint32_t writer_expansion(const struct schema *schema)
{
	for (uint32_t i = 0; i < schema->field_count; i++) {
		if (schema->fields[i].flags & SCHEMA_WITHSUFFIXTRIE)
			return SEARCH_SUFFIX_EXPANSION;
	}
	return SEARCH_EXPANSION;
}

static void complete(struct index_writer *w)
{
	if (!w->has_graphs) {
		graphs_load(w->engine);
		w->has_graphs = w->is_altered = true;
	}
	w->state.is_complete = w->state.has_fit = true;
	w->state.exact_fields = search_index_schema(w->engine)->field_count;
	w->state.has_stale = false;
}

/* Without the memory for all of it, the index is built, which can wait for eviction. */
static void load_image(struct index_writer *w)
{
	const struct image_head *head = &w->image.head;
	const uint64_t bytes = head->index_bytes + head->index_bytes / HEAP_OVERHEAD_SHARE;
	const bool fits = heap_reserve(NODE_RECOVERY_PERCENT, bytes);
	activity_expect_end(UINT64_MAX);
	const bool is_loaded = fits && images_load(&w->image, w->engine);
	heap_release(fits ? bytes : 0);
	buf_free(&w->image.extents);
	if (!is_loaded) {
		log_info("index '%.*s': %s; building it anew",
			 WORD_PRINT(search_index_schema(w->engine)->name),
			 fits ? "its saved copy is damaged or outdated"
			      : "node-memory has no room to load it");
		return;
	}
	log_info("index '%.*s': loaded from its saved copy",
		 WORD_PRINT(search_index_schema(w->engine)->name));
	w->state.expired_ms = head->expired_ms;
	w->needs_scan = !head->is_whole;
	if (head->is_whole)
		complete(w);
}

/* The first schema creates the index. */
static void alter(struct index_writer *w, struct schema *schema)
{
	w->state.expansion = writer_expansion(schema);
	if (w->engine) {
		w->state.has_fit &=
			schema->field_count == search_index_schema(w->engine)->field_count;
		search_index_alter(w->engine, schema);
	} else {
		w->engine = search_index_create(schema);
		w->needs_scan = true;
	}
	if (!w->has_graphs)
		graphs_hold(w->engine);
	w->is_altered = true;
	w->state.is_complete = false;
	if (w->image.extents.len > 0)
		load_image(w);
	schema_release(schema);
}

static bool is_in_scope(const void *scope, struct arg key)
{
	return changes_scope_covers(scope, key);
}

static void begin_scan(struct index_writer *w, const struct change *c)
{
	w->scope = scope_of(w, c);
	const bool is_whole = changes_scope_is_whole(&w->scope);
	w->sweep = (struct search_sweep){ .mark = search_index_mark(w->engine),
					  .covers = is_whole ? NULL : is_in_scope,
					  .scope = &w->scope };
	w->state.is_complete = false;
	if (c->number == 0)
		w->state.exact_fields = 0;
	w->state.has_stale = search_index_statistics(w->engine).documents > 0;
	if (is_whole)
		w->needs_scan = false;
}

static bool end_scan(struct index_writer *w)
{
	activity_expect_end(UINT64_MAX); /* both steps take time in proportion to the index */
	if (!search_index_sweep(w->engine, &w->sweep, STEPS))
		return false;
	if (!w->needs_scan)
		complete(w);
	return true;
}

/* ---- deferred documents ---- */

static struct arg deferred_key(const struct deferred_document *d)
{
	return (struct arg){ (const uint8_t *)d->change.data + sizeof(struct change),
			     change_at(&d->change, 0).key_len };
}

static void forget_deferred(struct index_writer *w, uint32_t i)
{
	buf_free(&w->deferred[i].change);
	w->deferred[i] = w->deferred[--w->state.deferred];
}

static bool is_sent_again(const struct index_writer *w, const struct change *c, struct arg key)
{
	if (c->kind != CHANGE_SCAN_BEGIN)
		return c->kind == CHANGE_ALTER;
	const struct changes_scope scope = scope_of(w, c);
	return changes_scope_covers(&scope, key);
}

static void update_deferred(struct index_writer *w, const struct change *c)
{
	const bool has_key =
		c->kind == CHANGE_PUT || c->kind == CHANGE_REMOVE || c->kind == CHANGE_DEADLINE;
	for (uint32_t i = w->state.deferred; i-- > 0;) {
		const bool is_same =
			has_key && word_equals(deferred_key(&w->deferred[i]), key_of(w, c));
		if (is_same && c->kind == CHANGE_DEADLINE)
			memcpy(w->deferred[i].change.data + offsetof(struct change, number),
			       &c->number, sizeof(c->number));
		else if (is_same || is_sent_again(w, c, deferred_key(&w->deferred[i])))
			forget_deferred(w, i);
	}
}

/* Beyond these bounds, it is the index as a whole that does not fit. */
static bool can_defer(const struct index_writer *w, const struct change *c)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < w->state.deferred; i++)
		bytes += w->deferred[i].change.len;
	return c->document_len > EXEMPT_BYTES && w->state.deferred < DEFERRED_MAX &&
	       bytes <= heap_pool_limit(POOL_SEARCH_COPIES);
}

/* Keeps a copy of the change, and turns the change into an omission. */
static void defer(struct index_writer *w, struct change *c, uint64_t needed_bytes)
{
	struct deferred_document *d = &w->deferred[w->state.deferred++];
	*d = (struct deferred_document){ .needed_bytes = needed_bytes };
	buf_append(&d->change, w->batch.data + w->at, size_of(c));
	c->omission = OMISSION_NO_MEMORY;
}

/* ---- changes ---- */

/* Returns false if the change needs another call. */
static bool apply(struct index_writer *w, const struct change *c)
{
	const struct arg key = key_of(w, c);
	if (c->kind != CHANGE_HOLD)
		w->state.cut = 0;
	switch (c->kind) {
	case CHANGE_HOLD:
		w->state.has_passed_hold = true;
		break;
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
		begin_scan(w, c);
		break;
	case CHANGE_SCAN_END:
		return end_scan(w);
	case CHANGE_BOUNDARY:
		w->state.passed_cut = c->number;
		w->state.cut = w->at < w->inexact_end ? 0 : c->number;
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
static void estimate(struct index_writer *w, const struct change *c)
{
	const uint64_t limit = searchd.clock->memory.limit, len = c->document_len;
	if (limit == 0 || len <= EXEMPT_BYTES || w->cost.alone_bytes != 0)
		return;
	const uint64_t room = heap_room(writer_line(&w->state));
	if (len * WORST_EXPANSION <= MIN(room, limit / SEARCH_DOCUMENT_SHARE))
		return;
	const struct arg key = key_of(w, c), document = { key.ptr + key.len, c->document_len };
	if (activity_blame_document(key, document))
		w->cost = search_index_cost(w->engine, key, document);
	activity_blame_nothing();
}

/* Other processes book their growth in steps. On a small node, those alone could take it from the
 * usual line to the one at which writes are refused. A cache evicts instead. */
static unsigned new_index_line(void)
{
	const uint64_t limit = searchd.clock->memory.limit, unbooked = 4ull * LEDGER_STEP_BYTES;
	unsigned line = NODE_LOAN_PERCENT;
	while (limit != 0 && !settings_is_cache(&searchd.settings) &&
	       line > NODE_TIGHT_PERCENT + 1 && limit / 100 * (NODE_FULL_PERCENT - line) < unbooked)
		line--;
	return line;
}

/* An index that has fit only catches up, and the removals that relieve it may be queued later. */
unsigned writer_line(const struct index_state *state)
{
	return state->has_fit || state->is_overdue ? NODE_RECOVERY_PERCENT : new_index_line();
}

static void release(struct index_writer *w)
{
	heap_release(w->reserved_bytes);
	w->reserved_bytes = w->unspent_bytes = 0;
}

/* Small documents share one reservation. */
static bool reserve(struct index_writer *w, uint64_t bytes)
{
	if (bytes > w->unspent_bytes) {
		release(w);
		if (!heap_reserve(writer_line(&w->state), bytes + RESERVE_STEP_BYTES))
			return false;
		w->reserved_bytes = w->unspent_bytes = bytes + RESERVE_STEP_BYTES;
	}
	w->unspent_bytes -= bytes;
	return true;
}

static bool fills_gaps(struct index_writer *w, const struct change *c)
{
	if (c->document_len > EXEMPT_BYTES || needed_bytes(w, c) > w->state.reusable_bytes)
		return false;
	w->state.reusable_bytes -= needed_bytes(w, c);
	return true;
}

static bool reserve_for(struct index_writer *w, const struct change *c)
{
	if (c->kind != CHANGE_PUT || is_too_large(w, c) ||
	    (w->state.is_complete && w->batch.len <= EXEMPT_BYTES))
		return true;
	estimate(w, c);
	return is_too_large(w, c) || fills_gaps(w, c) || reserve(w, needed_bytes(w, c));
}

/* Returns false if the change has to wait for memory. After one document has waited in vain, the
 * next ones do not. */
static bool admit(struct index_writer *w, struct change *c)
{
	struct index_state *s = &w->state;
	const bool has_waited = s->must_defer || s->deferred > 0;
	update_deferred(w, c);
	s->is_starved = !reserve_for(w, c);
	s->can_defer = s->is_starved && can_defer(w, c);
	s->must_defer = false;
	if (s->can_defer && has_waited) {
		defer(w, c, needed_bytes(w, c));
		s->is_starved = false;
	}
	s->wanted_bytes = s->is_starved ? size_of(c) : 0;
	s->needed_bytes = s->is_starved ? needed_bytes(w, c) : 0;
	return !s->is_starved;
}

static void measure(struct index_writer *w)
{
	uint64_t least = w->state.deferred > 0 ? UINT64_MAX : 0;
	for (uint32_t i = 0; i < w->state.deferred; i++)
		least = MIN(least, w->deferred[i].needed_bytes + RESERVE_STEP_BYTES);
	w->state.deferred_needed_bytes = least;
	w->state.deadline_ms = search_index_deadline_ms(w->engine);
	w->state.last_expiry_ms = search_index_last_expiry_ms(w->engine);
	w->state.statistics = search_index_statistics(w->engine);
}

/* A cache evicts keys for a starved index, and would evict them all if the index kept them. So an
 * index that is being scanned applies the later removals at once. It applies them again in
 * their turn, and is exact from the last one on. */
static void remove_ahead(struct index_writer *w)
{
	for (size_t at = w->at; at < w->batch.len;) {
		const struct change c = change_at(&w->batch, at);
		const struct arg key = key_at(&w->batch, at, &c);
		at += size_of(&c);
		if (c.kind != CHANGE_REMOVE)
			continue;
		expect_end(w, key, 0);
		search_index_remove(w->engine, key);
		w->inexact_end = at;
		w->state.cut = 0;
	}
}

void writer_apply(struct index_writer *w)
{
	const uint64_t begun_ns = clock_mono_ns();
	do {
		struct change c = change_at(&w->batch, w->at);
		expect_end(w, key_of(w, &c), c.document_len);
		if (!admit(w, &c))
			break;
		if (apply(w, &c))
			w->at += size_of(&c);
		w->cost = (struct search_cost){ 0 };
	} while (w->at < w->batch.len && w->state.cut == 0 &&
		 clock_mono_ns() - begun_ns < SLICE_NS);
	if (w->state.is_starved && !w->state.is_complete)
		remove_ahead(w);
	if (w->at == w->batch.len) {
		buf_free(&w->batch);
		w->at = w->inexact_end = w->state.reusable_bytes = 0;
	}
	release(w);
	w->state.busy_ns += clock_mono_ns() - begun_ns;
	measure(w);
}

void writer_apply_deferred(struct index_writer *w)
{
	w->cost = (struct search_cost){ 0 };
	for (uint32_t i = w->state.deferred; i-- > 0;) {
		const struct change c = change_at(&w->deferred[i].change, 0);
		if (!reserve(w, w->deferred[i].needed_bytes))
			continue;
		activity_expect_end(clock_mono_ms() + c.document_len / SLOWEST_BYTES_PER_MS);
		put(w, &c, deferred_key(&w->deferred[i]));
		forget_deferred(w, i);
	}
	release(w);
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
	while (w->state.deferred > 0)
		forget_deferred(w, 0);
	writer_free_changes(&w->batch, w->at);
	buf_free(&w->image.extents);
	*w = (struct index_writer){ .state.has_fit = w->state.has_fit };
}
