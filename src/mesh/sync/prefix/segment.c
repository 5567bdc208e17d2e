#include "sync/prefix/prefix.h"

#include "bulkhead/crdt/round.h"

void segment_put_item(struct buf *out, unsigned type, struct slice item)
{
	wire_put_u8(out, type);
	wire_put_bytes(out, item);
}

size_t segment_peek_item(struct slice bytes, unsigned *ret_type, struct slice *ret)
{
	struct wire in = wire_of(bytes);
	*ret_type = wire_u8(&in);
	*ret = wire_bytes(&in);
	return in.is_bad ? 0 : bytes.len - in.left;
}

void segment_put_end(const struct segment *s, struct buf *out)
{
	struct buf item = { 0 };
	PARTSET_EACH (p, &s->goals.used) {
		wire_put_u8(&item, p);
		wire_put_u64(&item, s->copy_id[p]);
		wire_put_vector(&item, stored_get(&s->goals.of[p]));
		wire_put_vector(&item, stored_get(&s->replaced.of[p]));
		segment_put_item(out, SEGMENT_GOAL, slice_of_buf(&item));
		buf_clear(&item);
	}
	wire_put_u64(&item, s->begin);
	wire_put_cut_id(&item, s->cut);
	buf_append(&item, s->libraries.data, s->libraries.len);
	segment_put_item(out, SEGMENT_END, slice_of_buf(&item));
	buf_free(&item);
}

bool segment_read_goal(struct segment *s, struct slice item)
{
	struct wire in = wire_of(item);
	struct vector goal, replaced;
	const unsigned p = wire_u8(&in);
	s->copy_id[p] = wire_u64(&in);
	if (!wire_vector(&in, &goal) || !wire_vector(&in, &replaced))
		return false;
	vectors_join(&s->goals, p, &goal);
	if (replaced.count > 0)
		vectors_join(&s->replaced, p, &replaced);
	return true;
}

bool segment_read_end(struct segment *s, struct slice item)
{
	struct wire in = wire_of(item);
	s->begin = wire_u64(&in);
	s->cut = wire_cut_id(&in);
	buf_append(&s->libraries, in.at, in.left);
	return !in.is_bad;
}

void segment_move(struct segment *to, struct segment *from)
{
	segment_free(to);
	*to = *from;
	*from = (struct segment){ 0 };
}

void segment_free(struct segment *s)
{
	vectors_free(&s->goals);
	vectors_free(&s->replaced);
	buf_free(&s->libraries);
	*s = (struct segment){ 0 };
}
