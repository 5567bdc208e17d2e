/* Reading streams; see stream-local.h. Trusts nothing.
 *
 * A stream is built aside, entry by entry and with nodes of its own, and given to the key when all
 * of it was found right. So what is stored is well-formed whatever the bytes were. */
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "types/stream/rdb/stream-local.h"
#include "types/stream/store/mutate_stream.h"

enum {
	FLAG_DELETED = 1,
	FLAG_SAME_NAMES = 2,
	OVERHEAD = 256, /* of an entry, group or consumer, at most */
	UNASKED_MAX = 256 << 10,
	COPIES = 3, /* blocks that grow leave others behind until the commit */
	BLOCKS_PER_STEP = UNASKED_MAX / 64,
	PENDING_RDB_BYTES_MIN = STREAM_RDB_ID_BYTES + sizeof(uint64_t) + 1,
};

struct building {
	struct rdb_target *target;
	struct shard *sh;
	struct stream *s;
	uint8_t kind;
	uint64_t unasked;    /* bytes stored since memory was asked for */
	struct buf elements; /* of one entry */
};

static bool get_raw_id(struct rdb_reader *r, struct stream_id *ret)
{
	if (rdb_rest(r) < STREAM_RDB_ID_BYTES)
		return false;
	*ret = rdb_stream_raw_id(r->p);
	r->p += STREAM_RDB_ID_BYTES;
	return true;
}

static bool get_id(struct rdb_reader *r, struct stream_id *ret)
{
	return rdb_get_len(r, &ret->ms) && rdb_get_len(r, &ret->seq);
}

/* May so many bytes more be stored? A small payload can make much of itself: names that are the
 * same for many entries, compressed nodes. */
static bool may_store(struct building *b, uint64_t bytes)
{
	b->unasked += bytes + OVERHEAD;
	if (b->unasked < UNASKED_MAX)
		return true;
	uint64_t need = COPIES * b->unasked;
	b->unasked = 0;
	return rdb_may_take(b->target, need, need / UNASKED_MAX + BLOCKS_PER_STEP);
}

/* ---- nodes ---- */

/* Well-formed elements that are still to be read. */
struct elements {
	const uint8_t *p;
	uint64_t left;
};

static bool take(struct elements *e, const uint8_t **ret)
{
	if (e->left == 0)
		return false;
	*ret = e->p;
	e->p += pack_element_size(e->p);
	e->left--;
	return true;
}

static bool take_number(struct elements *e, int64_t *ret)
{
	const uint8_t *at;
	if (!take(e, &at))
		return false;
	struct pack_value v = pack_get(at);
	*ret = v.number;
	return v.bytes == NULL;
}

struct node_walk {
	struct buf *elements; /* of one entry */
	rdb_stream_entry_fn take;
	void *arg;
	uint64_t live;
};

/* Copies the names and values of an entry, in turn, to b->elements. `names` has the node's names;
 * unused if the entry has its own. */
static bool take_fields(struct node_walk *b, struct elements *e, bool has_names,
			struct elements names, uint64_t fields)
{
	if (fields > e->left)
		return false;
	buf_clear(b->elements);
	for (uint64_t i = 0; i < fields; i++) {
		const uint8_t *name, *value;
		if (!take(has_names ? e : &names, &name) || !take(e, &value))
			return false;
		buf_append(b->elements, name, pack_element_size(name));
		buf_append(b->elements, value, pack_element_size(value));
		if (b->elements->len > STREAM_ENTRY_BYTES_MAX)
			return false;
	}
	return true;
}

static bool read_entry(struct node_walk *b, struct elements *e, struct stream_id first,
		       struct elements names)
{
	int64_t flags, ms, seq, fields = (int64_t)names.left, count;
	uint64_t before = e->left;
	if (!take_number(e, &flags) || !take_number(e, &ms) || !take_number(e, &seq) ||
	    (flags & ~(FLAG_DELETED | FLAG_SAME_NAMES)) != 0)
		return false;
	bool has_names = (flags & FLAG_SAME_NAMES) == 0;
	if ((has_names && !take_number(e, &fields)) || fields <= 0 ||
	    !take_fields(b, e, has_names, names, (uint64_t)fields))
		return false;
	uint64_t elements = before - e->left;
	if (!take_number(e, &count) || (uint64_t)count != elements)
		return false;
	if (flags & FLAG_DELETED)
		return true;
	struct stream_id id = { first.ms + (uint64_t)ms, first.seq + (uint64_t)seq };
	const struct stream_fields f = { (const uint8_t *)b->elements->data, b->elements->len,
					 (uint64_t)fields };
	b->live++;
	return b->take(b->arg, id, &f);
}

static bool walk_node(struct node_walk walk, struct stream_id first, struct elements e)
{
	struct elements names;
	int64_t live, dead, fields, zero;
	const uint8_t *unused;
	if (!take_number(&e, &live) || !take_number(&e, &dead) || !take_number(&e, &fields) ||
	    fields < 0 || (uint64_t)fields > e.left)
		return false;
	names = (struct elements){ e.p, (uint64_t)fields };
	for (int64_t i = 0; i < fields; i++)
		(void)take(&e, &unused);
	if (!take_number(&e, &zero) || zero != 0)
		return false;
	while (e.left > 0)
		if (!read_entry(&walk, &e, first, names))
			return false;
	return live >= 0 && walk.live == (uint64_t)live;
}

bool rdb_stream_node_each(struct stream_id first, const uint8_t *p, uint64_t n, struct buf *scratch,
			  rdb_stream_entry_fn fn, void *arg)
{
	const struct node_walk walk = { .elements = scratch, .take = fn, .arg = arg };
	struct rdb_string node = { .bytes = p, .len = n };
	struct rdb_listpack lp;
	const bool is_good = rdb_listpack_open(&node, &lp) &&
			     walk_node(walk, first, (struct elements){ lp.at, lp.count });
	rdb_string_fini(&node);
	return is_good;
}

static bool append(void *arg, struct stream_id id, const struct stream_fields *f)
{
	struct building *b = arg;
	if (stream_id_compare(id, b->s->last) <= 0 || !may_store(b, f->bytes))
		return false;
	stream_append(b->sh, b->s, id, f);
	return true;
}

static bool read_nodes(struct building *b, struct rdb_reader *r)
{
	uint64_t n;
	bool is_good = rdb_get_len(r, &n);
	for (; is_good && n > 0; n--) {
		struct rdb_string key, listpack = { 0 };
		is_good = rdb_get_string(r, &key) && key.len == STREAM_RDB_ID_BYTES &&
			  rdb_get_string(r, &listpack) &&
			  rdb_stream_node_each(rdb_stream_raw_id(key.bytes), listpack.bytes,
					       listpack.len, &b->elements, append, b);
		rdb_string_fini(&key);
		rdb_string_fini(&listpack);
	}
	return is_good;
}

/* ---- facts ---- */

static bool read_facts(struct building *b, struct rdb_reader *r)
{
	uint64_t length;
	struct stream_id last, unused_first;
	struct stream *s = b->s;
	if (!rdb_get_len(r, &length) || length != s->length || !get_id(r, &last) ||
	    stream_id_compare(last, s->last) < 0)
		return false;
	s->last = last;
	s->added = length;
	return b->kind == RDB_STREAM_LISTPACKS ||
	       (get_id(r, &unused_first) && get_id(r, &s->max_deleted) &&
		rdb_get_len(r, &s->added));
}

/* ---- groups ---- */

/* The group's pending entries while their consumers are not known. */
struct pending {
	struct stream_item *items;
	uint64_t count;
};

static bool read_pending(struct building *b, struct rdb_reader *r, struct pending *p)
{
	uint64_t n, time, count;
	if (!rdb_get_len(r, &n) || n > rdb_rest(r) / PENDING_RDB_BYTES_MIN)
		return false;
	p->items = mem_alloc((n + 1) * sizeof(*p->items));
	for (; p->count < n; p->count++) {
		struct stream_item *item = &p->items[p->count];
		if (!get_raw_id(r, &item->id) || !rdb_get_word(r, &time) || time > INT64_MAX ||
		    !rdb_get_len(r, &count) || count > INT64_MAX)
			return false;
		if (p->count > 0 && stream_id_compare(item[-1].id, item->id) >= 0)
			return false;
		if (!may_store(b, 0))
			return false;
		item->ptr = stream_pending_create(b->sh, time, count);
	}
	return true;
}

static struct stream_pending *find_pending(const struct pending *p, struct stream_id id)
{
	const struct stream_item wanted = { .id = id };
	const struct stream_item *item =
		bsearch(&wanted, p->items, p->count, sizeof(*item), stream_item_type.compare);
	return item != NULL ? item->ptr : NULL;
}

/* Reads an id and gives its entry, which must have no consumer yet, to `c`. */
static bool read_claim(struct rdb_reader *r, const struct pending *p, struct stream_consumer *c,
		       struct stream_item *ret)
{
	struct stream_pending *one = get_raw_id(r, &ret->id) ? find_pending(p, ret->id) : NULL;
	if (one == NULL || one->consumer != NULL)
		return false;
	one->consumer = c;
	ret->ptr = one;
	return true;
}

/* The consumer's ids; *left counts the group's entries that have no consumer yet. */
static bool read_own(struct building *b, struct rdb_reader *r, const struct pending *p,
		     struct stream_consumer *c, uint64_t *left)
{
	uint64_t n, i;
	if (!rdb_get_len(r, &n) || n > *left)
		return false;
	struct stream_item *own = mem_alloc((n + 1) * sizeof(*own));
	for (i = 0; i < n; i++) {
		if (!read_claim(r, p, c, &own[i]) ||
		    (i > 0 && stream_id_compare(own[i - 1].id, own[i].id) >= 0))
			break;
	}
	if (i == n)
		otree_build(b->sh, &c->pending, &stream_item_type, own, n);
	mem_free(own);
	*left -= n;
	return i == n;
}

static bool read_consumer(struct building *b, struct rdb_reader *r, const struct pending *p,
			  struct stream_group *g, uint64_t *left)
{
	struct rdb_string s;
	struct stream_consumer *c = NULL;
	uint64_t seen, active;
	bool is_good = rdb_get_string(r, &s) && may_store(b, s.len);
	const struct stream_name name = { s.bytes, (uint32_t)s.len };
	if (is_good && stream_consumer_find(g, name) == NULL)
		c = stream_consumer_add(b->sh, g, name);
	rdb_string_fini(&s);
	if (c == NULL || !rdb_get_word(r, &seen) || seen > INT64_MAX)
		return false;
	active = seen;
	if (b->kind >= RDB_STREAM_LISTPACKS_3 && !rdb_get_word(r, &active))
		return false;
	if ((int64_t)active < STREAM_NEVER_ACTIVE)
		return false;
	c->seen_ms = (int64_t)seen;
	c->active_ms = (int64_t)active;
	return read_own(b, r, p, c, left);
}

/* Entries released by XNACK, oldest first. Redis gives them no consumer. */
static bool read_released(struct building *b, struct rdb_reader *r, const struct pending *p,
			  struct stream_group *g, uint64_t *left)
{
	uint64_t n;
	if (!rdb_get_len(r, &n) || n > *left)
		return false;
	struct stream_consumer *c = stream_consumer_find(g, STREAM_RELEASED);
	if (c == NULL && n > 0) {
		c = stream_consumer_add(b->sh, g, STREAM_RELEASED);
		c->seen_ms = (int64_t)b->sh->now_ms;
	}
	for (*left -= n; n > 0; n--) {
		struct stream_item item;
		if (!read_claim(r, p, c, &item) || !may_store(b, 0))
			return false;
		((struct stream_pending *)item.ptr)->order = ++g->last_order;
		otree_insert(b->sh, &c->pending, &stream_item_type, &item.id, &item);
	}
	return true;
}

static bool read_consumers(struct building *b, struct rdb_reader *r, struct stream_group *g,
			   const struct pending *p)
{
	uint64_t n, left = p->count;
	if (!rdb_get_len(r, &n))
		return false;
	for (; n > 0; n--)
		if (!read_consumer(b, r, p, g, &left))
			return false;
	if (b->kind >= RDB_STREAM_LISTPACKS_5 && !read_released(b, r, p, g, &left))
		return false;
	otree_build(b->sh, &g->pending, &stream_item_type, p->items, p->count);
	return left == 0;
}

static bool read_group(struct building *b, struct rdb_reader *r)
{
	struct rdb_string s;
	struct stream_group *g = NULL;
	struct pending p = { 0 };
	uint64_t entries_read;
	bool is_good = rdb_get_string(r, &s) && may_store(b, s.len);
	const struct stream_name name = { s.bytes, (uint32_t)s.len };
	if (is_good && stream_group_find(b->s, name) == NULL)
		g = stream_group_add(b->sh, b->s, name);
	rdb_string_fini(&s);
	if (g == NULL || !get_id(r, &g->last))
		return false;
	g->entries_read = stream_entries_up_to(b->s, stream_first_id(b->s), g->last);
	if (b->kind != RDB_STREAM_LISTPACKS) {
		if (!rdb_get_len(r, &entries_read) || (int64_t)entries_read < STREAM_READ_UNKNOWN)
			return false;
		g->entries_read = (int64_t)entries_read;
	}
	is_good = read_pending(b, r, &p) && read_consumers(b, r, g, &p);
	mem_free(p.items);
	return is_good;
}

/* ---- idempotency ---- */

static bool read_idmp_name(struct building *b, struct rdb_reader *r, struct rdb_string *s,
			   struct stream_name *ret)
{
	if (!rdb_get_string(r, s) || s->len == 0 || s->len > UINT32_MAX)
		return false;
	*ret = (struct stream_name){ s->bytes, (uint32_t)s->len };
	return may_store(b, s->len);
}

static bool read_producer(struct building *b, struct rdb_reader *r)
{
	struct rdb_string producer = { 0 };
	struct stream_idmp_record record = { 0 };
	uint64_t n = 0;
	bool is_good = read_idmp_name(b, r, &producer, &record.producer) && rdb_get_len(r, &n);
	for (; is_good && n > 0; n--) {
		struct rdb_string iid = { 0 };
		is_good = read_idmp_name(b, r, &iid, &record.iid) && get_id(r, &record.id) &&
			  may_store(b, producer.len);
		if (is_good)
			stream_idmp_put(b->sh, b->s, &record);
		rdb_string_fini(&iid);
	}
	rdb_string_fini(&producer);
	return is_good;
}

/* Redis writes this for every stream. One that has never used IDMP gets nothing here. */
static bool read_idmp(struct building *b, struct rdb_reader *r)
{
	const struct stream_idmp_facts unused = stream_idmp_facts_of(b->sh, NULL);
	struct stream_idmp_facts facts = { 0 };
	uint64_t producers;
	if (!rdb_get_len(r, &facts.duration_s) || !rdb_get_len(r, &facts.max_size) ||
	    !stream_idmp_facts_are_valid(&facts) || !rdb_get_len(r, &producers))
		return false;
	if (producers > 0)
		stream_idmp_set(b->sh, b->s, &facts);
	for (; producers > 0; producers--) {
		if (!read_producer(b, r))
			return false;
	}
	if (!rdb_get_len(r, &facts.added) || !rdb_get_len(r, &facts.duplicates))
		return false;
	if (memcmp(&facts, &unused, sizeof(facts)) != 0)
		stream_idmp_set(b->sh, b->s, &facts);
	return true;
}

static bool read_all(struct building *b, struct rdb_reader *r)
{
	uint64_t groups;
	if (!read_nodes(b, r) || !read_facts(b, r) || !rdb_get_len(r, &groups))
		return false;
	for (; groups > 0; groups--)
		if (!read_group(b, r))
			return false;
	return b->kind < RDB_STREAM_LISTPACKS_4 || read_idmp(b, r);
}

bool rdb_stream_read(struct rdb_target *target, uint8_t kind, struct rdb_reader *r)
{
	struct building b = {
		.target = target, .sh = target->sh, .s = stream_create(target->sh), .kind = kind
	};
	bool is_good = read_all(&b, r);
	buf_free(&b.elements);
	if (is_good)
		target->entry = mut_stream_place(target->sh, target->db, target->key, b.s);
	return is_good;
}
