/* Lists. Written as Redis 7.0 does: a number of nodes, each a listpack, or a large value as it
 * is. */
#include "type.h"
#include "types/list/store/mutate_list.h"

/* Redis writes a value alone if it would not fit a listpack of this size. */
enum { PLAIN_MIN = 8192 };

static void write_node(struct buf *out, const struct list_place *place)
{
	struct pack_value v = pack_get(place->at);
	if (place->pack->count == 1 && v.bytes != NULL && v.len > PLAIN_MIN) {
		rdb_put_len(out, RDB_NODE_PLAIN);
		rdb_put_len(out, v.len);
		buf_append(out, v.bytes, v.len);
		return;
	}
	rdb_put_len(out, RDB_NODE_LISTPACK);
	rdb_put_listpack(out, place->pack);
}

static void rdb_write_list(struct buf *out, const struct entry *e)
{
	struct list_place place;
	uint64_t nodes = 0;
	for (bool is_there = list_seek(e, 0, &place); is_there; is_there = list_next_pack(&place))
		nodes++;
	rdb_put_byte(out, RDB_LIST_QUICKLIST_2);
	rdb_put_len(out, nodes);
	for (bool is_there = list_seek(e, 0, &place); is_there; is_there = list_next_pack(&place))
		write_node(out, &place);
}

/* ---- reading ---- */

struct reading {
	struct rdb_target *target;
	struct list_edit ed;
};

static bool push(struct reading *rd, const void *bytes, uint64_t len)
{
	if (!rdb_may_add(rd->target, rd->ed.count))
		return false;
	mut_list_push(&rd->ed, false, bytes, len);
	return true;
}

static bool push_packed(struct reading *rd, uint8_t kind, struct rdb_string *s)
{
	struct rdb_packed z;
	struct rdb_string v;
	bool is_good = rdb_packed_open(&z, kind, s);
	while (is_good && rdb_packed_next(&z, &v))
		is_good = push(rd, v.bytes, v.len);
	return is_good;
}

/* One element, or one node, in the form of the kind. */
static bool read_part(struct reading *rd, uint8_t kind, struct rdb_reader *r)
{
	struct rdb_string s;
	uint64_t form = RDB_NODE_LISTPACK;
	if (kind == RDB_LIST_QUICKLIST_2 &&
	    (!rdb_get_len(r, &form) || (form != RDB_NODE_PLAIN && form != RDB_NODE_LISTPACK)))
		return false;
	bool is_good = rdb_get_string(r, &s);
	if (is_good) {
		if (kind == RDB_LIST || form == RDB_NODE_PLAIN)
			is_good = (kind == RDB_LIST || s.len > 0) && push(rd, s.bytes, s.len);
		else
			is_good = push_packed(rd, kind, &s);
	}
	rdb_string_fini(&s);
	return is_good;
}

static bool rdb_read_list(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct reading rd = { .target = t };
	uint64_t parts = 1;
	if (kind != RDB_LIST_ZIPLIST && !rdb_get_len(r, &parts))
		return false;
	mut_list_open(&rd.ed, t->sh, t->db, t->key, NULL);
	for (; parts > 0; parts--) {
		if (!read_part(&rd, kind, r))
			return false;
	}
	t->entry = mut_list_close(&rd.ed, LIST_FIT_EXACTLY);
	return t->entry != NULL;
}

static bool read_compact(struct rdb_target *t, uint8_t kind, struct rdb_reader r)
{
	enum { BYTES_MAX = 4000 }; /* within the lowest list-max-listpack-size */
	const int32_t limit = t->sh->limits.list_listpack_size;
	const struct rdb_shape shape = {
		.type = TYPE_LIST,
		.width = 1,
		.members_max = limit < 0 ? BYTES_MAX : (uint64_t)limit,
		.text_max = BYTES_MAX,
		.bytes_max = BYTES_MAX,
		.has_duplicates = true,
	};
	uint64_t nodes, form;
	return kind == RDB_LIST_QUICKLIST_2 && t->sh->list_large_bytes == 0 &&
	       rdb_get_len(&r, &nodes) && nodes == 1 && rdb_get_len(&r, &form) &&
	       form == RDB_NODE_LISTPACK && rdb_store_pack(t, r, shape);
}

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_LIST] = { FORM_MANY(RDB_COLLECTION_LIST, 1) },
	[RDB_LIST_ZIPLIST] = { FORM_ONE_STRING },
	[RDB_LIST_QUICKLIST] = { FORM_MANY(RDB_COLLECTION_LIST, 1) },
	[RDB_LIST_QUICKLIST_2] = { FORM_MANY(RDB_COLLECTION_LIST, 1), .numbers = 1 },
};

const struct rdb_type list_rdb = {
	RDB_METHODS(rdb_write_list, rdb_read_list, forms),
	.read_compact = read_compact,
};
