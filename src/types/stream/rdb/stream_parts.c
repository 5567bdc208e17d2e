/* A large stream of an RDB file, part by part; see stream-local.h for the format. Memory is needed
 * for one node, and for one group's pending entries, whose consumers come after them. */
#include <stdlib.h>

#include "file-local.h"
#include "types/stream/rdb/stream-local.h"

struct pending {
	struct stream_id id;
	uint64_t time_ms, deliveries;
	bool has_consumer;
};

struct walk {
	struct rdb_file *f;
	rdb_element_fn visit;
	void *arg;
	struct rdb_stream_part part;
	struct buf elements, group, consumer;
	struct buf pending; /* struct pending, by ID */
	uint64_t entries, unclaimed;
};

static bool corrupt(struct walk *w)
{
	return rdb_file_fail(w->f, "corrupt stream");
}

static void set_id(struct rdb_stream_id *to, struct stream_id id)
{
	*to = (struct rdb_stream_id){ id.ms, id.seq };
}

static void give(struct walk *w, enum rdb_stream_step step, struct rdb_element e)
{
	w->part.step = step;
	e.stream = &w->part;
	if (!w->f->is_dropping)
		w->visit(&e, w->arg);
}

static void give_with_names(struct walk *w, enum rdb_stream_step step)
{
	give(w, step,
	     (struct rdb_element){ .bytes = (const uint8_t *)w->group.data,
				   .len = w->group.len,
				   .value = (const uint8_t *)w->consumer.data,
				   .value_len = w->consumer.len });
}

static bool get_id(struct walk *w, struct rdb_stream_id *ret)
{
	return rdb_file_len(w->f, &ret->ms) && rdb_file_len(w->f, &ret->seq);
}

static bool get_word(struct walk *w, uint64_t *ret)
{
	if (!rdb_file_number(w->f, sizeof(*ret), ret))
		return false;
	rdb_file_release(w->f);
	return true;
}

static bool get_raw_id(struct walk *w, struct stream_id *ret)
{
	const uint8_t *p = rdb_file_take(w->f, STREAM_RDB_ID_BYTES);

	if (!p)
		return false;
	*ret = rdb_stream_raw_id(p);
	rdb_file_release(w->f);
	return true;
}

/* Leaves `out` empty once the value is being dropped. */
static bool get_text(struct walk *w, struct buf *out)
{
	const uint8_t *p;
	size_t n;

	buf_clear(out);
	rdb_file_release(w->f);
	if (!rdb_file_pass_string(w->f))
		return false;
	p = input_held(w->f->in, &n);
	return w->f->is_dropping || rdb_text_read(&p, p + n, w->f->value_max, out) || corrupt(w);
}

/* ---- entries -------------------------------------------------------------------------------- */

static bool give_entry(void *arg, struct stream_id id, const struct stream_fields *fields)
{
	struct walk *w = arg;
	const uint8_t *p = fields->elements;

	set_id(&w->part.id, id);
	for (uint64_t i = 0; i < fields->fields; i++) {
		char name_digits[PACK_DIGITS_MAX], value_digits[PACK_DIGITS_MAX];
		struct rdb_element e = { 0 };

		e.bytes = pack_text(p, name_digits, &e.len);
		p += pack_element_size(p);
		e.value = pack_text(p, value_digits, &e.value_len);
		p += pack_element_size(p);
		give(w, RDB_STREAM_FIELD, e);
	}
	give(w, RDB_STREAM_ENTRY, (struct rdb_element){ 0 });
	w->entries++;
	return true;
}

static bool walk_node(struct walk *w, struct buf *key, struct buf *node)
{
	if (!get_text(w, key) || !get_text(w, node))
		return false;
	if (w->f->is_dropping)
		return true;
	return (key->len == STREAM_RDB_ID_BYTES &&
		rdb_stream_node_each(rdb_stream_raw_id(key->data), (const uint8_t *)node->data,
				     node->len, &w->elements, give_entry, w)) ||
	       corrupt(w);
}

static bool walk_nodes(struct walk *w)
{
	struct buf key = { 0 }, node = { 0 };
	uint64_t n = 0;
	bool is_good = rdb_file_len(w->f, &n);

	for (; is_good && n > 0; n--)
		is_good = walk_node(w, &key, &node);
	buf_free(&key);
	buf_free(&node);
	return is_good;
}

static bool walk_facts(struct walk *w)
{
	struct rdb_stream_part *part = &w->part;
	struct rdb_stream_id first;

	if (!rdb_file_len(w->f, &part->length) || !get_id(w, &part->id))
		return false;
	part->added = part->length;
	if (w->f->kind != RDB_STREAM_LISTPACKS &&
	    (!get_id(w, &first) || !get_id(w, &part->max_deleted) ||
	     !rdb_file_len(w->f, &part->added)))
		return false;
	if (part->length != w->entries && !w->f->is_dropping)
		return corrupt(w);
	give(w, RDB_STREAM_FACTS, (struct rdb_element){ 0 });
	return true;
}

/* ---- groups --------------------------------------------------------------------------------- */

static int compare_pending(const void *a, const void *b)
{
	return stream_id_compare(((const struct pending *)a)->id, ((const struct pending *)b)->id);
}

static bool read_pending(struct walk *w)
{
	struct pending before = { 0 };

	buf_clear(&w->pending);
	if (!rdb_file_len(w->f, &w->unclaimed))
		return false;
	for (uint64_t i = 0; i < w->unclaimed; i++) {
		struct pending p = { 0 };

		if (!get_raw_id(w, &p.id) || !get_word(w, &p.time_ms) ||
		    !rdb_file_len(w->f, &p.deliveries))
			return false;
		if ((i > 0 && compare_pending(&before, &p) >= 0) || p.time_ms > INT64_MAX ||
		    p.deliveries > INT64_MAX)
			return corrupt(w);
		buf_append(&w->pending, &p, sizeof(p));
		before = p;
	}
	return true;
}

/* The pending entries of w->consumer. */
static bool walk_claims(struct walk *w)
{
	uint64_t n;

	if (!rdb_file_len(w->f, &n))
		return false;
	if (n > w->unclaimed)
		return corrupt(w);
	for (w->unclaimed -= n; n > 0; n--) {
		struct pending wanted = { 0 }, *p;

		if (!get_raw_id(w, &wanted.id))
			return false;
		p = bsearch(&wanted, w->pending.data, w->pending.len / sizeof(*p), sizeof(*p),
			    compare_pending);
		if (!p || p->has_consumer)
			return corrupt(w);
		p->has_consumer = true;
		set_id(&w->part.id, p->id);
		w->part.delivered_ms = p->time_ms;
		w->part.deliveries = p->deliveries;
		give_with_names(w, RDB_STREAM_PENDING);
	}
	return true;
}

static bool walk_consumer(struct walk *w)
{
	uint64_t seen, active;

	if (!get_text(w, &w->consumer) || !get_word(w, &seen))
		return false;
	active = seen;
	if (w->f->kind >= RDB_STREAM_LISTPACKS_3 && !get_word(w, &active))
		return false;
	w->part.seen_ms = (int64_t)seen;
	w->part.active_ms = (int64_t)active;
	give_with_names(w, RDB_STREAM_CONSUMER);
	return walk_claims(w);
}

static bool walk_group(struct walk *w)
{
	uint64_t entries_read = (uint64_t)STREAM_READ_UNKNOWN, consumers;

	buf_clear(&w->consumer);
	if (!get_text(w, &w->group) || !get_id(w, &w->part.id) ||
	    (w->f->kind != RDB_STREAM_LISTPACKS && !rdb_file_len(w->f, &entries_read)))
		return false;
	w->part.entries_read = (int64_t)entries_read;
	give_with_names(w, RDB_STREAM_GROUP);
	if (!read_pending(w) || !rdb_file_len(w->f, &consumers))
		return false;
	for (; consumers > 0; consumers--) {
		if (!walk_consumer(w))
			return false;
	}
	buf_clear(&w->consumer);
	buf_append_str(&w->consumer, STREAM_RELEASED_NAME);
	w->part.seen_ms = 0;
	w->part.active_ms = STREAM_NEVER_ACTIVE;
	if (w->f->kind >= RDB_STREAM_LISTPACKS_5 && !walk_claims(w))
		return false;
	return w->unclaimed == 0 || corrupt(w);
}

/* ---- idempotency ---------------------------------------------------------------------------- */

static bool walk_idmp(struct walk *w)
{
	uint64_t producers, n, added, duplicates;

	if (!rdb_file_len(w->f, &w->part.idmp_duration_s) ||
	    !rdb_file_len(w->f, &w->part.idmp_max_size) || !rdb_file_len(w->f, &producers))
		return false;
	give(w, RDB_STREAM_IDMP_LIMITS, (struct rdb_element){ 0 });
	for (; producers > 0; producers--) {
		if (!get_text(w, &w->group) || !rdb_file_len(w->f, &n))
			return false;
		for (; n > 0; n--) {
			if (!get_text(w, &w->consumer) || !get_id(w, &w->part.id))
				return false;
			give_with_names(w, RDB_STREAM_IDMP_RECORD);
		}
	}
	return rdb_file_len(w->f, &added) && rdb_file_len(w->f, &duplicates);
}

bool rdb_file_stream_parts(struct rdb_file *f, rdb_element_fn visit, void *arg)
{
	struct walk w = { .f = f, .visit = visit, .arg = arg };
	uint64_t groups = 0;
	bool is_good = walk_nodes(&w) && walk_facts(&w) && rdb_file_len(f, &groups);

	for (; is_good && groups > 0; groups--)
		is_good = walk_group(&w);
	if (is_good && f->kind >= RDB_STREAM_LISTPACKS_4)
		is_good = walk_idmp(&w);
	buf_free(&w.elements);
	buf_free(&w.group);
	buf_free(&w.consumer);
	buf_free(&w.pending);
	return is_good;
}
