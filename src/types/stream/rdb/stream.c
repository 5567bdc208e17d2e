/* Writing streams, as Redis 7.0 does or, with idempotency records, 8.6; see stream-local.h. */
#include "bulkhead/base/bytes.h"
#include "bulkhead/base/num.h"
#include "types/stream/rdb/stream-local.h"
#include "types/stream/store/mutate_stream.h"

static void put_raw_id(struct buf *out, struct stream_id id)
{
	const uint64_t words[2] = { htobe64(id.ms), htobe64(id.seq) };
	buf_append(out, words, sizeof(words));
}

static void put_id(struct buf *out, struct stream_id id)
{
	rdb_put_len(out, id.ms);
	rdb_put_len(out, id.seq);
}

/* ---- nodes ---- */

static void put_number(struct buf *elements, uint64_t number)
{
	char digits[NUM_I64_MAX];
	size_t len = num_format_i64(digits, (int64_t)number);
	stream_put_element(elements, digits, len);
}

static uint64_t count_elements(const struct stream_node *node)
{
	uint64_t n = 0;
	for (const uint8_t *p = node->data; p < node->data + node->bytes; n++)
		p += pack_element_size(p);
	return n;
}

static void put_node(struct buf *out, struct stream_id first, const struct stream_node *node)
{
	enum { MASTER_NUMBERS = 4 };
	struct buf head = { 0 };
	uint64_t elements = count_elements(node) + MASTER_NUMBERS;
	put_number(&head, node->live);
	put_number(&head, node->dead);
	put_number(&head, node->names);
	buf_append(&head, node->data, node->names_bytes);
	put_number(&head, 0);
	uint64_t entries = node->bytes - node->names_bytes;
	uint64_t bytes = STREAM_LISTPACK_HEAD + head.len + entries + 1;
	rdb_put_len(out, STREAM_RDB_ID_BYTES);
	put_raw_id(out, first);
	rdb_put_len(out, bytes);
	put_le(out, bytes, sizeof(uint32_t));
	put_le(out, elements < UINT16_MAX ? elements : UINT16_MAX, sizeof(uint16_t));
	buf_append(out, head.data, head.len);
	buf_append(out, node->data + node->names_bytes, entries);
	rdb_put_byte(out, STREAM_LISTPACK_END);
	buf_free(&head);
}

/* ---- groups ---- */

static void put_consumer(struct buf *out, const struct stream_consumer *c, uint8_t kind)
{
	rdb_put_string(out, c->name, c->name_len);
	rdb_put_word(out, (uint64_t)c->seen_ms);
	if (kind >= RDB_STREAM_LISTPACKS_3)
		rdb_put_word(out, (uint64_t)c->active_ms);
	rdb_put_len(out, c->pending.count);
	OTREE_EACH (pos, &c->pending) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		put_raw_id(out, item->id);
	}
}

static void put_group(struct buf *out, const struct stream_group *g, uint8_t kind)
{
	rdb_put_string(out, g->name, g->name_len);
	put_id(out, g->last);
	rdb_put_len(out, (uint64_t)g->entries_read);
	rdb_put_len(out, g->pending.count);
	OTREE_EACH (pos, &g->pending) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		const struct stream_pending *p = item->ptr;
		put_raw_id(out, item->id);
		rdb_put_word(out, p->time_ms);
		rdb_put_len(out, p->count);
	}
	/* Released entries keep their consumer, so that every Redis loads them. */
	const struct stream_consumer *released = stream_consumer_find(g, STREAM_RELEASED);
	const struct stream_consumer *unused =
		released != NULL && released->pending.count == 0 ? released : NULL;
	rdb_put_len(out, g->consumers.count - (unused != NULL));
	OTREE_EACH (pos, &g->consumers) {
		const struct stream_consumer *c = stream_consumer_at(pos);
		if (c != unused)
			put_consumer(out, c, kind);
	}
}

/* ---- idempotency ---- */

static void put_idmp(struct buf *out, const struct stream *s)
{
	const uint64_t count = stream_idmp_count(s);
	uint64_t producers = 0;
	for (uint64_t i = 0; i < count; producers++)
		i += stream_idmp_count_of(s, stream_idmp_at(s, IDMP_BY_PRODUCER, i).producer);
	rdb_put_len(out, s->idmp->facts.duration_s);
	rdb_put_len(out, s->idmp->facts.max_size);
	rdb_put_len(out, producers);
	for (uint64_t i = 0, left = 0; i < count; i++, left--) {
		const struct stream_idmp_record r = stream_idmp_at(s, IDMP_BY_PRODUCER, i);
		if (left == 0) {
			left = stream_idmp_count_of(s, r.producer);
			rdb_put_string(out, r.producer.bytes, r.producer.len);
			rdb_put_len(out, left);
		}
		rdb_put_string(out, r.iid.bytes, r.iid.len);
		put_id(out, r.id);
	}
	rdb_put_len(out, s->idmp->facts.added);
	rdb_put_len(out, s->idmp->facts.duplicates);
}

/* ---- streams ---- */

static void put_stream(struct buf *out, const struct stream *s, uint8_t kind)
{
	const struct stream_group *g;
	rdb_put_byte(out, kind);
	rdb_put_len(out, s->nodes.count);
	OTREE_EACH (pos, &s->nodes) {
		const struct stream_item *item = otree_item(&stream_item_type, pos);
		put_node(out, item->id, item->ptr);
	}
	rdb_put_len(out, s->length);
	put_id(out, s->last);
	put_id(out, stream_first_id(s));
	put_id(out, s->max_deleted);
	rdb_put_len(out, s->added);
	rdb_put_len(out, s->groups.count);
	STREAM_EACH_GROUP (g, s)
		put_group(out, g, kind);
	if (kind >= RDB_STREAM_LISTPACKS_4)
		put_idmp(out, s);
}

static void rdb_stream_write(struct buf *out, const struct entry *e)
{
	const struct stream *s = stream_of(e);
	put_stream(out, s, s->idmp != NULL ? RDB_STREAM_LISTPACKS_4 : RDB_STREAM_LISTPACKS_2);
}

static unsigned version_of(const struct entry *e)
{
	return stream_of(e)->idmp != NULL ? RDB_VERSION_IDMP : RDB_VERSION_WRITTEN;
}

static void write_in_file(struct buf *out, const struct entry *e, unsigned version)
{
	if (version == RDB_VERSION_IDMP)
		rdb_stream_write(out, e);
	else /* without idempotency records */
		put_stream(out, stream_of(e), RDB_STREAM_LISTPACKS_2);
}

#define FORM_STREAM \
	.is_known = true, .collection = RDB_COLLECTION_STREAM, .pass = rdb_file_pass_stream, \
	.take = rdb_file_stream_parts

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_STREAM_LISTPACKS] = { FORM_STREAM },   [RDB_STREAM_LISTPACKS_2] = { FORM_STREAM },
	[RDB_STREAM_LISTPACKS_3] = { FORM_STREAM }, [RDB_STREAM_LISTPACKS_4] = { FORM_STREAM },
	[RDB_STREAM_LISTPACKS_5] = { FORM_STREAM },
};

const struct rdb_type stream_rdb = {
	RDB_METHODS(rdb_stream_write, rdb_stream_read, forms),
	.version = version_of,
	.write_in_file = write_in_file,
};
