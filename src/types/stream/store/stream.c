/* Looking at streams: ids, entries, how far to trim. Changes nothing.
 *
 * Entries are decoded where they lie. The number of elements at an entry's end leads from its end
 * to its begin, for walks from the right. */
#include "container/pack-local.h"
#include "types/stream/store/stream-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/tx.h"

int stream_id_compare(struct stream_id a, struct stream_id b)
{
	if (a.ms != b.ms)
		return a.ms < b.ms ? -1 : 1;
	return a.seq < b.seq ? -1 : a.seq > b.seq;
}

bool stream_id_increment(struct stream_id *id)
{
	if (++id->seq == 0 && ++id->ms == 0) {
		*id = STREAM_ID_MAX;
		return false;
	}
	return true;
}

bool stream_id_decrement(struct stream_id *id)
{
	if (id->seq-- == 0 && id->ms-- == 0) {
		*id = STREAM_ID_MIN;
		return false;
	}
	return true;
}

struct stream_id stream_id_of_stamp(uint64_t stamp)
{
	return (struct stream_id){ tx_stamp_ms(stamp), stamp & ((1ull << TX_STAMP_MS_SHIFT) - 1) };
}

uint64_t stream_id_stamp(struct stream_id id)
{
	return tx_stamp_at(id.ms) | id.seq;
}

static int compare_item(const void *item, const void *key)
{
	return stream_id_compare(((const struct stream_item *)item)->id,
				 *(const struct stream_id *)key);
}

const struct otree_type stream_item_type = {
	.item_bytes = sizeof(struct stream_item),
	.compare = compare_item,
	.key_bytes = sizeof(struct stream_id),
};

/* ---- entries --------------------------------------------------------------------------------- */

static const uint8_t *read_number(const uint8_t *p, uint64_t *ret)
{
	*ret = (uint64_t)pack_get(p).number;
	return p + pack_element_size(p);
}

const uint8_t *stream_entry_read(struct stream_node *node, struct stream_id first, const uint8_t *p,
				 struct stream_entry *ret, bool *ret_deleted)
{
	uint64_t flags, ms, seq;
	*ret = (struct stream_entry){ .at = p, .node = node, .fields = node->names };
	p = read_number(p, &flags);
	p = read_number(p, &ms);
	p = read_number(p, &seq);
	ret->id = (struct stream_id){ first.ms + ms, first.seq + seq };
	if (flags & STREAM_ENTRY_SAME_NAMES)
		ret->names = node->data;
	else
		p = read_number(p, &ret->fields);
	ret->values = p;
	uint64_t values = ret->fields * (ret->names != NULL ? 1 : 2);
	for (uint64_t i = 0; i < values; i++)
		p += pack_element_size(p);
	ret->bytes = (uint64_t)(p - ret->values) + (ret->names != NULL ? node->names_bytes : 0);
	*ret_deleted = (flags & STREAM_ENTRY_DELETED) != 0;
	return p + pack_element_size(p);
}

/* The begin of the entry that ends before `behind`. */
static const uint8_t *entry_before(const uint8_t *behind)
{
	const uint8_t *p = element_before(behind);
	for (int64_t n = pack_get(p).number; n > 0; n--)
		p = element_before(p);
	return p;
}

void stream_entry_pair(struct stream_entry *e, const uint8_t **ret_name, const uint8_t **ret_value)
{
	if (e->names != NULL) {
		*ret_name = e->names;
		e->names += pack_element_size(e->names);
	} else {
		*ret_name = e->values;
		e->values += pack_element_size(e->values);
	}
	*ret_value = e->values;
	e->values += pack_element_size(e->values);
}

void stream_entry_copy_fields(struct stream_entry *e, struct buf *out)
{
	buf_clear(out);
	for (uint64_t i = 0; i < e->fields; i++) {
		const uint8_t *name, *value;
		stream_entry_pair(e, &name, &value);
		const uint64_t name_bytes = pack_element_size(name),
			       value_bytes = pack_element_size(value);
		if (spill_is_due(out->len + name_bytes + value_bytes))
			(void)spill_reserve(out, name_bytes + value_bytes);
		buf_append(out, name, name_bytes);
		buf_append(out, value, value_bytes);
	}
}

/* ---- walking --------------------------------------------------------------------------------- */

struct otree_pos stream_node_before(const struct stream *s, struct stream_id id)
{
	struct otree_pos pos = otree_lower(&s->nodes, &stream_item_type, &id);
	if (otree_is_end(pos))
		return otree_last(&s->nodes);
	const struct stream_item *item = otree_item(&stream_item_type, pos);
	if (stream_id_compare(item->id, id) == 0)
		return pos;
	return otree_prev(pos);
}

void stream_walk_init(struct stream_walk *w, const struct stream *s, struct stream_id low,
		      struct stream_id high, bool is_backward)
{
	*w = (struct stream_walk){ .low = low, .high = high, .is_backward = is_backward };
	w->node = stream_node_before(s, is_backward ? high : low);
	if (!is_backward && otree_is_end(w->node))
		w->node = otree_first(&s->nodes);
}

/* The next entry in this node, removed or not; false: there is none. */
static bool next_in_node(struct stream_walk *w, struct stream_entry *ret, bool *ret_deleted)
{
	const struct stream_item *item = otree_item(&stream_item_type, w->node);
	struct stream_node *node = item->ptr;
	const uint8_t *begin = node->data + node->names_bytes, *end = node->data + node->bytes;
	if (w->at == NULL)
		w->at = w->is_backward ? end : begin;
	if (w->at == (w->is_backward ? begin : end))
		return false;
	if (w->is_backward)
		w->at = entry_before(w->at);
	const uint8_t *behind = stream_entry_read(node, item->id, w->at, ret, ret_deleted);
	if (!w->is_backward)
		w->at = behind;
	return true;
}

bool stream_walk_next(struct stream_walk *w, struct stream_entry *ret)
{
	bool is_deleted;
	while (!otree_is_end(w->node)) {
		if (!next_in_node(w, ret, &is_deleted)) {
			w->node = w->is_backward ? otree_prev(w->node) : otree_next(w->node);
			w->at = NULL;
			continue;
		}
		/* After XSETID a removed entry may be above those behind it. */
		if (is_deleted)
			continue;
		bool is_low = stream_id_compare(ret->id, w->low) < 0;
		bool is_high = stream_id_compare(ret->id, w->high) > 0;
		if (w->is_backward ? is_low : is_high)
			break;
		if (!is_low && !is_high)
			return true;
	}
	w->node = (struct otree_pos){ 0 };
	return false;
}

bool stream_find(const struct stream *s, struct stream_id id, struct stream_entry *ret)
{
	struct stream_walk w;
	stream_walk_init(&w, s, id, id, false);
	return stream_walk_next(&w, ret);
}

bool stream_has_entry(const struct stream *s, struct stream_id id)
{
	struct stream_entry unused;
	return stream_find(s, id, &unused);
}

static struct stream_id edge_id(const struct stream *s, bool is_last)
{
	struct stream_walk w;
	struct stream_entry e;
	stream_walk_init(&w, s, STREAM_ID_MIN, STREAM_ID_MAX, is_last);
	return stream_walk_next(&w, &e) ? e.id : STREAM_ID_MIN;
}

struct stream_id stream_first_id(const struct stream *s)
{
	return edge_id(s, false);
}

struct stream_id stream_last_id(const struct stream *s)
{
	return edge_id(s, true);
}

/* ---- trimming -------------------------------------------------------------------------------- */

/* Of the node's last entry, removed or not. */
static struct stream_id last_id_of(const struct stream_item *item)
{
	struct stream_node *node = item->ptr;
	struct stream_entry e;
	bool is_deleted;
	(void)stream_entry_read(node, item->id, entry_before(node->data + node->bytes), &e,
				&is_deleted);
	return e.id;
}

static uint64_t count_before(const struct stream_item *item, struct stream_id min)
{
	struct stream_node *node = item->ptr;
	const uint8_t *p = node->data + node->names_bytes, *end = node->data + node->bytes;
	uint64_t n = 0;
	while (p < end) {
		struct stream_entry e;
		bool is_deleted;
		p = stream_entry_read(node, item->id, p, &e, &is_deleted);
		if (!is_deleted && stream_id_compare(e.id, min) >= 0)
			break;
		n += !is_deleted;
	}
	return n;
}

uint64_t stream_trim_count(const struct stream *s, const struct stream_trim *t)
{
	uint64_t goes = 0;
	if (!t->by_id && !t->is_whole_only)
		return s->length > t->length ? s->length - t->length : 0;
	OTREE_EACH (pos, &s->nodes) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_node *node = item->ptr;
		uint64_t left = s->length - goes;
		if (t->limit > 0 && goes + node->live > t->limit)
			break;
		bool is_whole = t->by_id ? stream_id_compare(last_id_of(item), t->min) < 0
					 : left >= t->length && left - t->length >= node->live;
		if (!is_whole && t->is_whole_only)
			break;
		/* A removed entry may be above those of the next node. */
		uint64_t n = is_whole ? node->live : count_before(item, t->min);
		goes += n;
		if (n < node->live)
			break;
	}
	return goes;
}

uint64_t stream_trim_select(const struct stream *s, const struct stream_trim *t,
			    bool keeps_referenced, struct buf *later)
{
	uint64_t oldest = 0, goes = 0;
	bool has_kept = false, is_whole = true;
	struct stream_walk w;
	struct stream_entry e;
	stream_walk_init(&w, s, STREAM_ID_MIN, STREAM_ID_MAX, false);
	for (struct otree_pos pos = otree_first(&s->nodes); is_whole && !otree_is_end(pos);
	     pos = otree_next(pos)) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const uint32_t live = ((const struct stream_node *)item->ptr)->live;
		if (t->limit > 0 && goes + live > t->limit)
			break;
		/* As in Redis, the first node that could not go as a whole is the last one. */
		is_whole = t->by_id || s->length - goes - live >= t->length;
		for (uint32_t i = 0; i < live && stream_walk_next(&w, &e); i++) {
			if (t->by_id ? stream_id_compare(e.id, t->min) >= 0
				     : s->length - goes <= t->length)
				return oldest;
			if (keeps_referenced && stream_is_referenced(s, e.id)) {
				if (stream_is_unread(s, e.id))
					return oldest; /* and so are all behind it */
				has_kept = true;
				continue;
			}
			goes++;
			if (has_kept)
				buf_append(later, &e.id, sizeof(e.id));
			else
				oldest++;
		}
	}
	return oldest;
}
