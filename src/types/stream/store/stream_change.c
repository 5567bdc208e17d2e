/* Changing the entries of a stream. Worker only, in the open transaction.
 *
 * Appending writes behind the entries of the last node, where nothing is alive, so undo remembers
 * the two headers. Removing marks the entry in one byte. When a node is full by the settings'
 * measure, which is Redis', it moves to a block that fits it, and a new node begins. */
#include <string.h>

#include "container/pack-local.h"
#include "types/stream/store/stream-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

#define NODE_BYTES_MAX (1ull << 30)
enum {
	LISTPACK_FRAME_BYTES = 7, /* what a listpack has around its elements */
	LISTPACK_ZERO_BYTES = 2,  /* the element behind the names of the first one */
	HEADS_MAX = 4,            /* elements in front of the values */
	SHRINK_BYTES_MIN = 64,    /* less is not worth a copy */
};

void stream_put_element(struct buf *out, const void *bytes, uint64_t len)
{
	struct element e;
	element_plan(&e, bytes, len);
	buf_reserve(out, e.size);
	element_write(&e, (uint8_t *)out->data + out->len);
	out->len += e.size;
}

static void touch(struct shard *sh, const struct stream *s, const void *ptr, size_t len)
{
	if (s->state != STREAM_BUILDING)
		tx_touch(sh, ptr, len);
}

struct stream *stream_create(struct shard *sh)
{
	struct stream *s = arena_alloc(sh, sizeof(*s));
	*s = (struct stream){ .state = STREAM_BUILDING };
	otree_init(&s->nodes);
	otree_init(&s->groups);
	return s;
}

/* ---- an entry on its way into a node --------------------------------------------------------- */

struct plan {
	struct element head[HEADS_MAX], tail;
	unsigned heads;
	bool has_names; /* of its own */
	uint64_t bytes; /* of all of it */
};

/* Are the names of the new entry those of the node, byte by byte? */
static bool same_names(const struct stream_node *node, const struct stream_fields *f)
{
	const uint8_t *own = f->elements, *name = node->data;
	if (f->fields != node->names)
		return false;
	for (uint64_t i = 0; i < f->fields; i++) {
		uint64_t size = pack_element_size(own);
		if (size > (uint64_t)(node->data + node->names_bytes - name) ||
		    memcmp(own, name, size) != 0)
			return false;
		own += size;
		own += pack_element_size(own);
		name += size;
	}
	return true;
}

static void plan_head(struct plan *p, uint64_t number)
{
	element_plan_int(&p->head[p->heads], (int64_t)number);
	p->bytes += p->head[p->heads++].size;
}

static struct plan plan_entry(const struct stream_node *node, struct stream_id first,
			      struct stream_id id, const struct stream_fields *f)
{
	struct plan p = { .has_names = !same_names(node, f), .bytes = f->bytes };
	plan_head(&p, p.has_names ? 0 : STREAM_ENTRY_SAME_NAMES);
	plan_head(&p, id.ms - first.ms);
	plan_head(&p, id.seq - first.seq);
	if (p.has_names)
		plan_head(&p, f->fields);
	else
		p.bytes -= node->names_bytes;
	element_plan_int(&p.tail, (int64_t)(p.heads + f->fields * (p.has_names ? 2 : 1)));
	p.bytes += p.tail.size;
	return p;
}

static void write_entry(uint8_t *to, const struct plan *p, const struct stream_fields *f)
{
	for (unsigned i = 0; i < p->heads; i++) {
		element_write(&p->head[i], to);
		to += p->head[i].size;
	}
	if (p->has_names) {
		memcpy(to, f->elements, f->bytes);
		to += f->bytes;
	} else {
		const uint8_t *from = f->elements;
		for (uint64_t i = 0; i < f->fields; i++) {
			from += pack_element_size(from);
			uint64_t size = pack_element_size(from);
			memcpy(to, from, size);
			to += size;
			from += size;
		}
	}
	element_write(&p->tail, to);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static uint64_t number_bytes(uint64_t number)
{
	struct element e;
	element_plan_int(&e, (int64_t)number);
	return e.size;
}

/* Bytes of the listpack that Redis would have for this node. */
static uint64_t listpack_bytes(const struct stream_node *node)
{
	return LISTPACK_FRAME_BYTES + number_bytes(node->live) + number_bytes(node->dead) +
	       number_bytes(node->names) + LISTPACK_ZERO_BYTES + node->bytes;
}

/* Bytes of the texts, as Redis counts what is to be added. */
static uint64_t text_bytes(const struct stream_fields *f)
{
	char digits[PACK_DIGITS_MAX];
	const uint8_t *p = f->elements;
	uint64_t bytes = 0, len;
	for (uint64_t i = 0; i < 2 * f->fields; i++) {
		(void)pack_text(p, digits, &len);
		bytes += len;
		p += pack_element_size(p);
	}
	return bytes;
}

static uint64_t node_bytes_max(const struct shard *sh)
{
	uint64_t max = sh->limits.stream_node_bytes;
	return max == 0 || max > NODE_BYTES_MAX ? NODE_BYTES_MAX : max;
}

static bool is_full(const struct shard *sh, const struct stream_node *node,
		    const struct stream_fields *f)
{
	uint64_t entries_max = sh->limits.stream_node_entries;
	return listpack_bytes(node) + text_bytes(f) >= node_bytes_max(sh) ||
	       (entries_max > 0 && (uint64_t)node->live + node->dead >= entries_max);
}

static struct stream_node *node_copy(struct shard *sh, const struct stream_node *from,
				     uint64_t data_bytes)
{
	struct stream_node *node = arena_alloc(sh, sizeof(*node) + data_bytes);
	memcpy(node, from, sizeof(*node) + from->bytes);
	return node;
}

/* Moves the node of an item. */
static struct stream_node *node_move(struct shard *sh, const struct stream *s,
				     struct stream_item *item, uint64_t data_bytes)
{
	struct stream_node *old = item->ptr;
	struct stream_node *node = node_copy(sh, old, data_bytes);
	touch(sh, s, &item->ptr, sizeof(item->ptr));
	item->ptr = node;
	arena_free(sh, old);
	return node;
}

/* Nothing will be added to the node any more. */
static void node_close(struct shard *sh, const struct stream *s, struct stream_item *item)
{
	const struct stream_node *node = item->ptr;
	size_t tight = arena_rounded(sizeof(*node) + node->bytes);
	if (arena_usable(sh, node) >= tight + SHRINK_BYTES_MIN)
		(void)node_move(sh, s, item, node->bytes);
}

/* Room behind the node's bytes. A node grows by doubling up to what the settings let it have. */
static struct stream_node *node_grow(struct shard *sh, const struct stream *s,
				     struct stream_item *item, uint64_t more)
{
	struct stream_node *node = item->ptr;
	uint64_t need = node->bytes + more, max = node_bytes_max(sh);
	uint64_t wanted = 2 * need < max ? 2 * need : need > max ? need : max;
	if (sizeof(*node) + need <= arena_usable(sh, node))
		return node;
	if (arena_resize_inplace(sh, node, sizeof(*node) + wanted))
		return node;
	return node_move(sh, s, item, wanted);
}

/* A node that has names and no entry yet. */
static struct stream_item *node_begin(struct shard *sh, struct stream *s, struct stream_id id,
				      const struct stream_fields *f)
{
	struct stream_node *node = arena_alloc(sh, sizeof(*node) + f->bytes + number_bytes(0) * 4);
	const uint8_t *p = f->elements;
	*node = (struct stream_node){ .names = (uint32_t)f->fields };
	for (uint64_t i = 0; i < f->fields; i++) {
		uint64_t size = pack_element_size(p);
		memcpy(node->data + node->names_bytes, p, size);
		node->names_bytes += (uint32_t)size;
		p += size;
		p += pack_element_size(p);
	}
	node->bytes = node->names_bytes;
	const struct stream_item item = { id, node };
	otree_insert(sh, &s->nodes, &stream_item_type, &id, &item);
	return otree_find(&s->nodes, &stream_item_type, &id);
}

static struct stream_item *last_item(const struct stream *s)
{
	struct otree_pos pos = otree_last(&s->nodes);
	return otree_is_end(pos) ? NULL : otree_item(&stream_item_type, pos);
}

/* Puts an entry in front of the node's last `tail` bytes. */
static void node_put(struct shard *sh, struct stream *s, struct stream_item *item, uint32_t tail,
		     struct stream_id id, const struct stream_fields *f)
{
	const struct plan p = plan_entry(item->ptr, item->id, id, f);
	struct stream_node *node = node_grow(sh, s, item, p.bytes);
	uint8_t *at = node->data + node->bytes - tail;
	BH_ASSERT(node->bytes + p.bytes <= UINT32_MAX);
	touch(sh, s, node, sizeof(*node));
	if (s->state != STREAM_BUILDING)
		tx_fresh(sh, node->data + node->bytes, p.bytes);
	if (tail > 0) {
		touch(sh, s, at, tail);
		memmove(at + p.bytes, at, tail);
	}
	write_entry(at, &p, f);
	node->bytes += (uint32_t)p.bytes;
	node->live++;
}

void stream_append(struct shard *sh, struct stream *s, struct stream_id id,
		   const struct stream_fields *f)
{
	struct stream_item *item = last_item(s);
	BH_ASSERT(stream_id_compare(id, s->last) > 0);
	if (item != NULL && is_full(sh, item->ptr, f)) {
		node_close(sh, s, item);
		item = NULL;
	}
	if (item == NULL)
		item = node_begin(sh, s, id, f);
	node_put(sh, s, item, 0, id, f);
	touch(sh, s, &s->length, sizeof(s->length) + sizeof(s->last));
	s->length++;
	s->last = id;
}

uint64_t stream_append_cost(const struct stream *s)
{
	const struct stream_item *item = last_item(s);
	return item != NULL ? 2ull * ((const struct stream_node *)item->ptr)->bytes : 0;
}

/* ---- removing -------------------------------------------------------------------------------- */

static void node_remove(struct shard *sh, struct stream *s, struct stream_id first,
			struct stream_node *node)
{
	bool found = otree_remove(sh, &s->nodes, &stream_item_type, &first);
	BH_ASSERT(found);
	arena_free(sh, node);
}

static void set_length(struct shard *sh, struct stream *s, uint64_t length)
{
	touch(sh, s, &s->length, sizeof(s->length));
	s->length = length;
}

/* Flags are a number of one byte. */
static void mark_deleted(struct shard *sh, const uint8_t *at)
{
	uint8_t *flags = (uint8_t *)(uintptr_t)at;
	tx_touch(sh, flags, 1);
	*flags |= STREAM_ENTRY_DELETED;
}

static void count_deleted(struct shard *sh, struct stream_node *node, uint32_t n)
{
	tx_touch(sh, &node->live, sizeof(node->live) + sizeof(node->dead));
	node->live -= n;
	node->dead += n;
}

bool stream_remove(struct shard *sh, struct stream *s, struct stream_id id)
{
	struct stream_walk w;
	struct stream_entry e;
	stream_walk_init(&w, s, id, id, false);
	if (!stream_walk_next(&w, &e))
		return false;
	const struct stream_item *item = otree_item(&stream_item_type, w.node);
	if (e.node->live == 1) {
		node_remove(sh, s, item->id, e.node);
	} else {
		mark_deleted(sh, e.at);
		count_deleted(sh, e.node, 1);
	}
	set_length(sh, s, s->length - 1);
	return true;
}

static void drop_from_node(struct shard *sh, const struct stream_item *item, uint32_t count)
{
	struct stream_node *node = item->ptr;
	const uint8_t *p = node->data + node->names_bytes;
	for (uint32_t n = 0; n < count;) {
		struct stream_entry e;
		bool is_deleted;
		p = stream_entry_read(node, item->id, p, &e, &is_deleted);
		if (!is_deleted) {
			mark_deleted(sh, e.at);
			n++;
		}
	}
	count_deleted(sh, node, count);
}

/* In steps later, if it is much work. */
static void drop_all(struct shard *sh, struct stream *s)
{
	struct stream *grave = stream_create(sh);
	grave->nodes = s->nodes;
	grave->state = STREAM_SHED;
	tx_touch(sh, &s->nodes, sizeof(s->nodes));
	otree_init(&s->nodes);
	set_length(sh, s, 0);
	value_release(sh, TYPE_STREAM << 4 | ENCODING_STREAM, grave);
}

void stream_drop_oldest(struct shard *sh, struct stream *s, uint64_t count)
{
	BH_ASSERT(count <= s->length);
	if (count == s->length) {
		drop_all(sh, s);
		return;
	}
	set_length(sh, s, s->length - count);
	while (count > 0) {
		const struct stream_item *item =
			otree_item(&stream_item_type, otree_first(&s->nodes));
		struct stream_node *node = item->ptr;
		if (node->live > count) {
			drop_from_node(sh, item, (uint32_t)count);
			return;
		}
		count -= node->live;
		node_remove(sh, s, item->id, node);
	}
}

/* ---- inserting ------------------------------------------------------------------------------- */

/* Returns the bytes from the node's first entry above the id to its end. */
static uint32_t bytes_above(struct otree_pos pos, struct stream_id id)
{
	const struct stream_item *item = otree_item(&stream_item_type, pos);
	const struct stream_node *node = item->ptr;
	const uint8_t *end = node->data + node->bytes, *at = end;
	struct stream_entry e;
	struct stream_walk w = {
		.node = pos, .low = id, .high = STREAM_ID_MAX, .is_backward = true
	};
	while (stream_walk_next(&w, &e))
		at = e.at;
	return (uint32_t)(end - at);
}

/* Appends an entry that ends at `end` to a new node with the same names and another first id. */
static void copy_entry(const struct stream_item *to, const struct stream_entry *e,
		       const uint8_t *end)
{
	struct stream_node *node = to->ptr;
	const uint8_t *rest = e->at;
	struct plan p = { 0 };
	plan_head(&p, e->names != NULL ? STREAM_ENTRY_SAME_NAMES : 0);
	plan_head(&p, e->id.ms - to->id.ms);
	plan_head(&p, e->id.seq - to->id.seq);
	for (unsigned i = 0; i < p.heads; i++) {
		element_write(&p.head[i], node->data + node->bytes);
		node->bytes += (uint32_t)p.head[i].size;
		rest += pack_element_size(rest);
	}
	memcpy(node->data + node->bytes, rest, (size_t)(end - rest));
	node->bytes += (uint32_t)(end - rest);
	node->live++;
}

/* Makes a node of `count` live entries of another, from `p` on. Returns where they end. */
static const uint8_t *node_extract(struct shard *sh, struct stream *s,
				   const struct stream_item *from, const uint8_t *p, uint32_t count)
{
	struct stream_node *old = from->ptr;
	uint64_t id_bytes_max = 2 * number_bytes(INT64_MAX);
	struct stream_node *node =
		arena_alloc(sh, sizeof(*node) + old->bytes + count * id_bytes_max);
	struct stream_item item = { .ptr = node };
	*node = (struct stream_node){ .names = old->names, .names_bytes = old->names_bytes };
	memcpy(node->data, old->data, old->names_bytes);
	node->bytes = old->names_bytes;
	while (node->live < count) {
		struct stream_entry e;
		bool is_deleted;
		p = stream_entry_read(old, from->id, p, &e, &is_deleted);
		if (node->live == 0)
			item.id = e.id;
		if (!is_deleted)
			copy_entry(&item, &e, p);
	}
	otree_insert(sh, &s->nodes, &stream_item_type, &item.id, &item);
	node_close(sh, s, otree_find(&s->nodes, &stream_item_type, &item.id));
	return p;
}

/* Replaces a node with its halves, without its removed entries. */
static void node_split(struct shard *sh, struct stream *s, struct stream_item item)
{
	struct stream_node *node = item.ptr;
	const uint8_t *p = node->data + node->names_bytes;
	(void)otree_remove(sh, &s->nodes, &stream_item_type, &item.id);
	if (node->live > 1)
		p = node_extract(sh, s, &item, p, node->live / 2);
	(void)node_extract(sh, s, &item, p, node->live - node->live / 2);
	arena_free(sh, node);
}

void stream_insert(struct shard *sh, struct stream *s, struct stream_id id,
		   const struct stream_fields *f)
{
	struct otree_pos pos;
	set_length(sh, s, s->length + 1);
	while (!otree_is_end(pos = stream_node_before(s, id))) {
		struct stream_item *item = otree_item(&stream_item_type, pos);
		uint32_t tail = bytes_above(pos, id);
		if (!is_full(sh, item->ptr, f)) {
			node_put(sh, s, item, tail, id, f);
			return;
		}
		if (tail == 0) {
			node_close(sh, s, item);
			break;
		}
		node_split(sh, s, *item);
	}
	node_put(sh, s, node_begin(sh, s, id, f), 0, id, f);
}
