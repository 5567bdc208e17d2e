/* A view keeps its index from one search of a transaction to the next, and applies only the
 * documents that differ between their places. Meanwhile it is that index's writer and only reader.
 *
 * It gives the index back after its last search. It also does so when others wait, but only after a
 * multiple of the time that applying has taken. So applying everything again stays a constant share
 * of the transaction's time, and others wait in proportion to the overlay's size.
 */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/crdt/wire.h"

enum { HOLD_FACTOR = 8, IDLE_FACTOR = 2, RESERVE_STEP_BYTES = 256 << 10 };

/* The bytes after the plans of one attempt (command/search_place.h). */
struct overlay_set {
	struct list link; /* until it is forgotten */
	unsigned proxy, views;
	uint64_t id;
	bool lacks_memory;
	uint32_t len, cap; /* what has arrived, and what will */
	uint8_t bytes[];
};

static struct list sets = { &sets, &sets }, views = { &views, &views };

static struct overlay_set *set_at(struct list *link)
{
	return list_container(link, struct overlay_set, link);
}

static struct view *view_at(struct list *link)
{
	return list_container(link, struct view, link);
}

static struct arg span_of(const struct overlay_set *set, struct search_span span)
{
	return (struct arg){ set->bytes + span.at, span.len };
}

/* ---- sets ---- */

static struct overlay_set *find_set(unsigned proxy, uint64_t id)
{
	list_each (it, &sets) {
		if (set_at(it)->proxy == proxy && set_at(it)->id == id)
			return set_at(it);
	}
	return NULL;
}

static struct overlay_set *create_set(unsigned proxy, uint64_t id, uint32_t len)
{
	const uint32_t reserved_bytes = len > EXEMPT_BYTES ? len : 0;
	const bool fits = reserved_bytes == 0 || heap_reserve(NODE_FULL_PERCENT, reserved_bytes);
	const uint32_t cap = fits ? len : 0;
	struct overlay_set *set = mem_alloc(sizeof(*set) + cap);
	heap_release(fits ? reserved_bytes : 0);
	*set = (struct overlay_set){ .proxy = proxy, .id = id, .lacks_memory = !fits, .cap = cap };
	list_append(&sets, &set->link);
	return set;
}

void overlays_add(unsigned proxy, uint64_t id, struct arg payload)
{
	struct wire in = wire_of((struct slice){ payload.ptr, payload.len });
	const uint32_t len = (uint32_t)wire_word(&in, sizeof(len));
	struct overlay_set *set = find_set(proxy, id);
	if (!set)
		set = create_set(proxy, id, len);
	if (in.left > set->cap - set->len)
		return;
	memcpy(set->bytes + set->len, in.at, in.left);
	set->len += (uint32_t)in.left;
}

static void free_if_unused(struct overlay_set *set)
{
	if (set->views == 0 && list_empty(&set->link))
		mem_free(set);
}

void overlays_forget(unsigned proxy, const uint64_t *id)
{
	if (id)
		changes_snapshot_close(searchd.changes, *id);
	list_each_safe (it, &sets) {
		struct overlay_set *set = set_at(it);
		if (set->proxy != proxy || (id && set->id != *id))
			continue;
		if (!id)
			changes_snapshot_close(searchd.changes, set->id);
		list_remove(&set->link);
		free_if_unused(set);
	}
	searchd.changes_due_ms = 0;
}

/* ---- views ---- */

static bool is_ended(const struct view *v)
{
	return v->is_ended || list_empty(&v->set->link);
}

static uint64_t end_of(struct search_span span)
{
	return (uint64_t)span.at + span.len;
}

/* Returns true if `to` is the same place as `from`, or a later one of the same index. */
static bool leads_to(const struct search_overlay *from, const struct search_overlay *to)
{
	const struct search_span a = from->records, b = to->records;
	if (from->head.at != to->head.at || from->side != to->side)
		return false;
	return to->side == SEARCH_LATER ? end_of(a) == end_of(b) && a.at <= b.at
					: a.at == b.at && a.len <= b.len;
}

static struct view *find_or_create(struct overlay_set *set, const struct search_overlay *place)
{
	list_each (it, &views) {
		struct view *v = view_at(it);
		if (v->set == set && !v->is_ended && v->jobs == 0 && leads_to(&v->place, place))
			return v;
	}
	struct view *v = mem_calloc(1, sizeof(*v));
	if (!overlay_open(&v->overlay, set->bytes, span_of(set, place->head))) {
		mem_free(v);
		return NULL;
	}
	v->set = set;
	set->views++;
	list_append(&views, &v->link);
	return v;
}

struct view *view_join(unsigned proxy, const struct search_overlay *place, const char **ret_error)
{
	struct overlay_set *set = find_set(proxy, place->id);
	const bool is_within = set && end_of(place->head) <= set->len &&
			       end_of(place->records) <= set->len &&
			       end_of(place->content) <= set->len;
	struct view *v = is_within ? find_or_create(set, place) : NULL;
	if (!v) {
		*ret_error = set && set->lacks_memory ? ERR_OOM_NODE : ERR_SNAPSHOT_LOST;
		return NULL;
	}
	v->place = *place;
	v->jobs++;
	return v;
}

void view_leave(struct view *v, bool has_failed)
{
	v->jobs--;
	v->is_ended |= has_failed || !v->place.is_continued;
}

enum view_state view_state(const struct view *v, const struct index *ix)
{
	const int64_t bytes = changes_snapshot_bytes(searchd.changes, v->set->id);
	if (bytes < 0)
		return VIEW_LOST;
	const bool is_empty = bytes == 0 && v->place.records.len == 0 && v->overlay.at == NULL;
	return is_empty && ix->state.last_expiry_ms <= v->overlay.now_ms ? VIEW_SAME : VIEW_DIFFERS;
}

/* ---- holding an index ---- */

static bool is_wanted(const struct index *ix)
{
	return ix->is_wanted || ix->queue.len + ix->batch_bytes > 0 || ix->wants_deferred ||
	       ix->owes_image || ix->is_dropped || ix->is_failed;
}

/* Returns when the view has to give its index back, unless a search uses it first. */
static uint64_t yield_ns(const struct view *v)
{
	if (!v->index || v->is_busy)
		return UINT64_MAX;
	if (is_ended(v))
		return 0;
	if (!is_wanted(v->index))
		return UINT64_MAX;
	return MIN(v->held_ns + HOLD_FACTOR * v->cost_ns, v->idle_ns + IDLE_FACTOR * v->cost_ns);
}

bool view_must_yield(const struct view *v)
{
	return yield_ns(v) <= clock_mono_ns();
}

uint64_t overlays_due_ms(void)
{
	uint64_t due_ns = UINT64_MAX;
	list_each (it, &views)
		due_ns = MIN(due_ns, yield_ns(view_at(it)));
	return MAX(due_ns / 1000000, clock_mono_ms()) + 1;
}

void view_begin(struct view *v, struct index *ix)
{
	v->is_busy = true;
	if (!ix)
		return;
	changes_snapshot_read(searchd.changes, v->set->id, v->kept_bytes, &v->kept);
	if (v->index)
		return;
	v->index = ix;
	v->held_ns = clock_mono_ns();
	ix->readers++;
	ix->is_writing = true;
	ix->is_wanted = false;
}

void view_end(struct view *v)
{
	v->is_busy = false;
	v->idle_ns = clock_mono_ns();
	v->is_ended |= !v->place.is_continued;
}

struct search_index *view_engine(const struct view *v)
{
	return v->whole ? v->whole : v->index->writer.engine;
}

/* Returns false, and changes nothing, if the document is quarantined. */
static bool apply_key(struct view *v, struct overlay_key *k, struct buf *room)
{
	const struct overlay_record *r = overlay_document(k);
	const struct arg document = r ? packed_expand(r->document, room) : (struct arg){ 0 };
	const bool exists = r && r->exists;
	const bool is_quarantined = exists && !activity_blame_document(k->name, document);
	if (is_quarantined)
		search_fail_for_omission(&v->error, k->name, OMISSION_QUARANTINED);
	else if (v->whole && exists)
		search_index_put(v->whole, &(struct search_key){ .name = k->name }, document);
	else if (v->whole)
		search_index_remove(v->whole, k->name);
	else if (r)
		search_index_try(view_engine(v), k->name, exists ? &document : NULL, &k->undo);
	else if (k->undo.len > 0)
		search_index_revert(view_engine(v), &k->undo);
	activity_blame_nothing();
	return !is_quarantined;
}

/* Returns an error if a document cannot be indexed. Small ones share a reservation of memory. */
static const char *apply_changed(struct view *v)
{
	const uint64_t expansion = writer_expansion(v->overlay.schema);
	uint64_t reserved_bytes = 0, unspent_bytes = EXEMPT_BYTES * expansion;
	struct buf room = { 0 };
	bool fits = true, is_applied = true;
	for (struct overlay_key *k; is_applied && (k = overlay_take_changed(&v->overlay));) {
		const struct overlay_record *r = overlay_document(k);
		const uint64_t added = r ? (uint64_t)k->name.len + r->document.len : 0;
		const uint64_t bytes = added + search_index_document_bytes(view_engine(v), k->name);
		if (added * expansion > unspent_bytes) {
			heap_release(reserved_bytes);
			unspent_bytes = added * expansion + RESERVE_STEP_BYTES;
			fits = heap_reserve(NODE_RECOVERY_PERCENT, unspent_bytes);
			reserved_bytes = fits ? unspent_bytes : 0;
		}
		if (!fits)
			break;
		unspent_bytes -= added * expansion;
		v->bytes += bytes;
		activity_expect_end(clock_mono_ms() + bytes / SLOWEST_BYTES_PER_MS);
		is_applied = apply_key(v, k, &room);
	}
	buf_free(&room);
	heap_release(reserved_bytes);
	return !fits ? ERR_OOM_NODE : is_applied ? NULL : v->error.text;
}

/* Other searches go by the present time, so the index may have lost keys and fields that the
 * transaction still sees. The overlay lies on top of those. */
static void rewind_index(struct view *v)
{
	activity_expect_end(UINT64_MAX); /* it takes time in proportion to what has expired */
	search_index_rewind(view_engine(v), v->overlay.now_ms, &v->rewind_undo);
	v->is_rewound = true;
}

const char *view_apply(struct view *v)
{
	struct overlay *o = &v->overlay;
	const struct arg records = span_of(v->set, v->place.records);
	if (v->place.side == SEARCH_WHOLE && !v->whole)
		v->whole = search_index_create(o->schema);
	if (!o->schema || !schema_extends(search_index_schema(view_engine(v)), o->schema))
		return "TRYAGAIN another client has replaced the index";
	activity_expect_end(clock_mono_ms() + (records.len + v->place.content.len + v->kept.len) /
						      SLOWEST_BYTES_PER_MS);
	(v->place.side == SEARCH_LATER ? overlay_pass_later : overlay_pass_earlier)(o, records);
	overlay_take_content(o, span_of(v->set, v->place.content));
	if (!overlay_take_kept(o, &v->kept))
		return ERR_SNAPSHOT_LOST;
	const uint64_t begun_ns = clock_mono_ns();
	if (!v->whole && !v->is_rewound)
		rewind_index(v);
	const char *error = apply_changed(v);
	v->cost_ns += clock_mono_ns() - begun_ns;
	return error;
}

/* ---- tasks ---- */

static void run_revert(void *view)
{
	struct view *v = view;
	activity_expect_end(clock_mono_ms() + v->bytes / SLOWEST_BYTES_PER_MS);
	for (struct overlay_key *k = v->overlay.keys; k; k = k->next) {
		if (k->undo.len == 0)
			continue;
		search_index_revert(view_engine(v), &k->undo);
		overlay_mark_changed(&v->overlay, k);
	}
	if (v->rewind_undo.len > 0) {
		activity_expect_end(UINT64_MAX);
		search_index_revert(view_engine(v), &v->rewind_undo);
	}
	v->is_rewound = false;
}

static void finish_reverting(void *view)
{
	struct view *v = view;
	v->index->readers--;
	v->index->is_writing = false;
	v->index->claimed_pass = 0;
	v->index = NULL;
	v->bytes = v->cost_ns = 0;
	v->is_busy = false;
}

static void run_destroy(void *view)
{
	struct view *v = view;
	activity_expect_end(UINT64_MAX); /* it takes time in proportion to the overlay */
	if (v->whole)
		search_index_destroy(v->whole);
	overlay_close(&v->overlay);
	buf_free(&v->kept);
}

static void finish_destroying(void *view)
{
	struct view *v = view;
	v->set->views--;
	free_if_unused(v->set);
	mem_free(v);
}

bool overlays_take_task(struct task *ret)
{
	list_each (it, &views) {
		struct view *v = view_at(it);
		const bool is_unused = is_ended(v) && !v->index && v->jobs == 0;
		if (!is_unused && !view_must_yield(v))
			continue;
		if (ret && is_unused) {
			list_remove(&v->link);
			*ret = (struct task){ run_destroy, finish_destroying, v };
		} else if (ret) {
			v->is_busy = true;
			*ret = (struct task){ run_revert, finish_reverting, v };
		}
		return true;
	}
	return false;
}
