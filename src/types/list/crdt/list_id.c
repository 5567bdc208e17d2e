/* Makes and compares the ids of list elements; list_id.h defines their order.
 *
 * Invariant: an id made between two others compares between them on every node.
 */
#include "types/list/crdt/list_id.h"

#include "bulkhead/store/vector.h"

enum {
	ORDINAL_BYTES = 5,
	DIRECTION_DESCENDING = 0x40,
	DIRECTION_ASCENDING = 0xc0,
	/* No id ends in a zero byte, so there is always room between an id and its extensions. */
	TERMINATOR = 0x80,
};

/* The encoding, usually 9 bytes. The tag is the ordinal above the flags.
 *
 *   time of the dot, above the tag's low bits   7 bytes
 *   node of the dot | rest of the tag           varints
 *   prefix | set_stamp                          byte string and varint, if FLAG_EXTENDED
 */
enum { FLAG_EXTENDED = 1, FLAG_DESCENDING = 2, FLAG_BITS = 2 };
enum { WORD_BYTES = 7, NODE_BITS = 12, TAG_LOW_BITS = 4, TAG_LOW_MASK = (1 << TAG_LOW_BITS) - 1 };

/* Returns a byte of the string that the id compares as, or -1 beyond its end. */
static int byte_at(const struct list_id *id, uint64_t i)
{
	const uint64_t invert = id->is_descending ? UINT64_MAX : 0;
	if (i < id->prefix.len)
		return id->prefix.ptr[i];
	i -= id->prefix.len;
	if (i == 0)
		return id->is_descending ? DIRECTION_DESCENDING : DIRECTION_ASCENDING;
	if (i <= sizeof(id->dot))
		return (uint8_t)((id->dot ^ invert) >> 8 * (sizeof(id->dot) - i));
	i -= sizeof(id->dot);
	if (i <= ORDINAL_BYTES)
		return (uint8_t)((id->ordinal ^ invert) >> 8 * (ORDINAL_BYTES - i));
	return i == ORDINAL_BYTES + 1 ? TERMINATOR : -1;
}

static int compare_numbers(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

int list_id_compare(const struct list_id *a, const struct list_id *b)
{
	uint64_t common = a->prefix.len < b->prefix.len ? a->prefix.len : b->prefix.len;
	int order = common > 0 ? memcmp(a->prefix.ptr, b->prefix.ptr, common) : 0;
	if (order == 0 && a->prefix.len == b->prefix.len && a->is_descending == b->is_descending) {
		order = a->dot != b->dot ? compare_numbers(a->dot, b->dot)
					 : compare_numbers(a->ordinal, b->ordinal);
		return a->is_descending ? -order : order;
	}
	for (uint64_t i = common; order == 0; i++)
		order = byte_at(a, i) - byte_at(b, i);
	return order;
}

/* Returns a prefix whose extensions all lie between the two. */
static struct slice midpoint(const struct list_id *left, const struct list_id *right,
			     struct buf *out)
{
	buf_clear(out);
	for (uint64_t i = 0;; i++) {
		int low = left != NULL ? byte_at(left, i) : -1;
		int high = right != NULL ? byte_at(right, i) : UINT8_MAX + 1;
		int byte = (low + high) / 2;
		wire_put_u8(out, (unsigned)byte);
		if (low < byte && byte < high)
			return slice_of_buf(out);
		if (byte < high)
			right = NULL;
	}
}

static bool is_between(const struct list_id *id, const struct list_id *left,
		       const struct list_id *right)
{
	return (left == NULL || list_id_compare(left, id) < 0) &&
	       (right == NULL || list_id_compare(id, right) < 0);
}

struct list_id list_id_between(const struct list_id *left, const struct list_id *right,
			       uint64_t dot, struct buf *scratch)
{
	const struct list_id *neighbours[] = { left, right };
	struct list_id id = { .dot = dot, .is_descending = right != NULL };
	for (unsigned i = 0; i < 2; i++) {
		const struct list_id *n = neighbours[i];
		if (n != NULL && n->dot == dot && n->ordinal >= id.ordinal)
			id.ordinal = n->ordinal + 1;
	}
	if (is_between(&id, left, right))
		return id;
	id.prefix = midpoint(left, right, scratch);
	for (unsigned i = 0; i < 2; i++) {
		if (neighbours[i] == NULL || neighbours[i]->prefix.len >= id.prefix.len)
			continue;
		struct list_id shorter = id;
		shorter.prefix = neighbours[i]->prefix;
		shorter.is_descending = neighbours[i] == right;
		if (is_between(&shorter, left, right))
			id = shorter;
	}
	return id;
}

enum { SUFFIX_BYTES = 1 + sizeof(uint64_t) + ORDINAL_BYTES + 1 };

void list_id_put_ordered(struct buf *out, const struct list_id *id)
{
	uint8_t suffix[SUFFIX_BYTES];
	for (unsigned i = 0; i < SUFFIX_BYTES; i++)
		suffix[i] = (uint8_t)byte_at(id, id->prefix.len + i);
	buf_append(out, id->prefix.ptr, id->prefix.len);
	buf_append(out, suffix, sizeof(suffix));
}

bool list_id_read_ordered(struct slice bytes, struct list_id *ret)
{
	if (bytes.len < SUFFIX_BYTES || bytes.ptr[bytes.len - 1] != TERMINATOR)
		return false;
	const uint8_t *at = bytes.ptr + bytes.len - SUFFIX_BYTES;
	struct list_id id = { .prefix = { bytes.ptr, bytes.len - SUFFIX_BYTES },
			      .is_descending = *at == DIRECTION_DESCENDING };
	const unsigned invert = id.is_descending ? UINT8_MAX : 0;
	if (!id.is_descending && *at != DIRECTION_ASCENDING)
		return false;
	for (unsigned i = 0; i < sizeof(id.dot); i++)
		id.dot = id.dot << 8 | (*++at ^ invert);
	for (unsigned i = 0; i < ORDINAL_BYTES; i++)
		id.ordinal = id.ordinal << 8 | (*++at ^ invert);
	*ret = id;
	return true;
}

void wire_put_list_id(struct buf *out, const struct list_id *id)
{
	bool is_extended = id->prefix.len > 0 || id->set_stamp != 0;
	uint64_t tag = id->ordinal << FLAG_BITS | (id->is_descending ? FLAG_DESCENDING : 0) |
		       (is_extended ? FLAG_EXTENDED : 0);
	uint64_t word = id->dot >> NODE_BITS << TAG_LOW_BITS | (tag & TAG_LOW_MASK);
	buf_append(out, &word, WORD_BYTES);
	wire_put_varint(out, stamp_node(id->dot));
	wire_put_varint(out, tag >> TAG_LOW_BITS);
	if (is_extended) {
		wire_put_bytes(out, id->prefix);
		wire_put_varint(out, id->set_stamp);
	}
}

struct list_id wire_list_id(struct wire *in)
{
	uint64_t word = wire_word(in, WORD_BYTES), node = wire_varint(in);
	uint64_t tag = wire_varint(in) << TAG_LOW_BITS | (word & TAG_LOW_MASK);
	struct list_id id = {
		.is_descending = (tag & FLAG_DESCENDING) != 0,
		.dot = word >> TAG_LOW_BITS << NODE_BITS | node,
		.ordinal = tag >> FLAG_BITS,
	};
	if (tag & FLAG_EXTENDED) {
		id.prefix = wire_bytes(in);
		id.set_stamp = wire_varint(in);
	}
	(void)wire_require(in, node <= NODE_ID_MAX && id.ordinal >> 8 * ORDINAL_BYTES == 0);
	return id;
}
