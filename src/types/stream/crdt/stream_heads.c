/* What a stream has besides entries and groups: its existence and its counters.
 *
 * XADD, XDEL, XCFGSET and the definition of a group replace their node's head, XSETID replaces all
 * heads it has seen, and DEL removes them. The stream exists while it has a head.
 *
 * Invariant: every entry and group causally precedes some head, whose last id is not below the
 * entry's.
 *
 * The heads are a string in meta_db, encoded as in a state: (dot u64 | head) by ascending dot.
 */
#include "types/stream/crdt/stream-local.h"

static struct stream_head *heads_of(const struct buf *b)
{
	return (struct stream_head *)(void *)b->data;
}

static size_t count_of(const struct buf *b)
{
	return b->len / sizeof(struct stream_head);
}

static void wire_put_stream_head(struct buf *out, const struct stream_head *head)
{
	wire_put_stream_id(out, head->last);
	wire_put_stream_id(out, head->max_deleted);
	wire_put_varint(out, head->added);
}

struct stream_head wire_stream_head(struct wire *in, uint64_t dot)
{
	struct stream_head head = { .dot = dot, .last = wire_stream_id(in) };
	head.max_deleted = wire_stream_id(in);
	head.added = wire_varint(in);
	return head;
}

static bool decode(struct slice bytes, struct buf *out)
{
	struct wire in = wire_of(bytes);
	for (uint64_t previous = 0; in.left > 0;) {
		const struct stream_head head = wire_stream_head(&in, wire_u64(&in));
		if (wire_require(&in, head.dot > previous))
			buf_append(out, &head, sizeof(head));
		previous = head.dot;
	}
	return !in.is_bad;
}

void stream_heads_dump(const struct replicated_stream *s, struct buf *out)
{
	const struct stream_head *heads = heads_of(s->heads);
	for (size_t i = 0; i < count_of(s->heads); i++) {
		wire_put_u64(out, heads[i].dot);
		wire_put_stream_head(out, &heads[i]);
	}
}

static struct slice stored(const struct entry *meta, char digits[24])
{
	struct slice bytes = { 0 };
	if (meta != NULL)
		bytes.ptr = entry_string(meta, digits, &bytes.len);
	return bytes;
}

void stream_heads_load(struct replicated_stream *s)
{
	char digits[24];
	s->heads = replica_buffer(s->o->r);
	(void)decode(stored(object_meta(s->o), digits), s->heads);
}

void stream_heads_store(struct replicated_stream *s)
{
	const struct object *o = s->o;
	struct entry *meta = object_meta(o);
	struct buf *bytes = replica_buffer(o->r);
	char digits[24];
	stream_heads_dump(s, bytes);
	if (!slice_equals(slice_of_buf(bytes), stored(meta, digits)))
		(void)mut_string_set(o->sh, o->meta_db, o->key, meta, bytes->data, bytes->len,
				     TTL_NONE);
}

/* Counts the entries that one node has added, or with node 0 those of all. */
static struct stream_head combine(const struct replicated_stream *s, unsigned node)
{
	const struct stream_head *heads = heads_of(s->heads);
	struct stream_head sum = { 0 };
	for (size_t i = 0; i < count_of(s->heads); i++) {
		sum.last = stream_id_max(sum.last, heads[i].last);
		sum.max_deleted = stream_id_max(sum.max_deleted, heads[i].max_deleted);
		if (node == 0 || stamp_node(heads[i].dot) == node)
			sum.added += heads[i].added;
	}
	/* XSETID can make each share as large as the counter. */
	if (node == 0 && count_of(s->heads) > 1 && sum.added > INT64_MAX)
		sum.added = INT64_MAX;
	return sum;
}

struct stream_head stream_heads_next(const struct replicated_stream *s)
{
	uint64_t dot = s->o->sh->tx.fixed_stamp;
	struct stream_head head = combine(s, stamp_node(dot));
	head.dot = dot;
	return head;
}

void stream_heads_replace(struct replicated_stream *s, const struct stream_head *head,
			  const struct vector *seen, bool of_every_node)
{
	buf_reserve(s->heads, sizeof(*head));
	struct stream_head *heads = heads_of(s->heads);
	size_t kept = 0;
	for (size_t i = 0; i < count_of(s->heads); i++) {
		bool is_seen = seen == NULL || vector_covers(seen, heads[i].dot);
		if (!is_seen ||
		    (!of_every_node && stamp_node(heads[i].dot) != stamp_node(head->dot)))
			heads[kept++] = heads[i];
	}
	s->heads->len = (kept + 1) * sizeof(*head);
	for (; kept > 0 && heads[kept - 1].dot > head->dot; kept--)
		heads[kept] = heads[kept - 1];
	heads[kept] = *head;
	stream_heads_store(s);
}

struct buf *stream_op_begin(struct replicated_stream *s, enum stream_op kind,
			    const struct stream_head *head)
{
	if (head != NULL)
		stream_heads_replace(s, head, NULL, kind == OP_SET_ID);
	struct buf *out = object_op_begin(s->o);
	wire_put_u8(out, kind);
	if (head != NULL)
		wire_put_stream_head(out, head);
	return out;
}

bool stream_heads_show(struct replicated_stream *s)
{
	const struct stream *value = s->data.stream;
	struct stream_head sum = combine(s, 0);
	if (value != NULL) {
		/* The value stays valid even if a peer's heads do not fit its entries. */
		if (stream_id_is_below(sum.last, value->last))
			sum.last = stream_id_max(sum.last, stream_last_id(value));
		if (stream_id_compare(sum.last, value->last) == 0 && sum.added == value->added &&
		    stream_id_compare(sum.max_deleted, value->max_deleted) == 0)
			return false;
	}
	mut_stream_set_id(&s->data, sum.last, sum.max_deleted, sum.added);
	return true;
}

struct stream_id stream_heads_last_unseen(const struct replicated_stream *s,
					  const struct vector *seen)
{
	const struct stream_head *heads = heads_of(s->heads);
	struct stream_id last = STREAM_ID_MIN;
	for (size_t i = 0; i < count_of(s->heads); i++) {
		if (!vector_covers(seen, heads[i].dot))
			last = stream_id_max(last, heads[i].last);
	}
	return last;
}

bool stream_heads_merge(struct replicated_stream *s, struct slice state, const struct sides *sides)
{
	struct buf *decoded = replica_buffer(s->o->r), *merged = replica_buffer(s->o->r);
	if (!decode(state, decoded))
		return false;
	const struct stream_head *ours = heads_of(s->heads), *theirs = heads_of(decoded);
	const size_t our_count = count_of(s->heads), their_count = count_of(decoded);
	for (size_t i = 0, j = 0; i < our_count || j < their_count;) {
		bool is_ours = i < our_count && (j == their_count || ours[i].dot <= theirs[j].dot);
		const struct stream_head *head = is_ours ? &ours[i] : &theirs[j];
		bool is_theirs = j < their_count && theirs[j].dot == head->dot;
		if (is_theirs && !vector_covers(sides->theirs, head->dot))
			return false;
		if ((is_ours && is_theirs) ||
		    !vector_covers(is_ours ? sides->theirs : sides->ours, head->dot))
			buf_append(merged, head, sizeof(*head));
		i += is_ours;
		j += is_theirs;
	}
	s->heads = merged;
	return true;
}
