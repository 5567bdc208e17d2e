/* Id packs: the first and the last id, and the steps from each id to the next.
 *
 *   ID_PACK_MARK | first id | tokens | last id          id: dot u64 | tag u32
 *
 * A token is a varint with its kind in the low two bits. The elements of one push differ only in
 * their ordinals, so one RUN stands for all their steps. Any other step is [NODE] [TAG] TIME, with
 * the differences in those parts. A push of one element thus costs 1 to 5 bytes, and a push of
 * many about 6 in all.
 *
 * Varints can be read from the right and steps can be undone, so both ends change in constant time.
 * Nothing changes in the middle: such a pack is decoded first.
 *
 * Invariant: the tokens have count - 1 steps, which lead from the first id to the last.
 */
#include "types/list/store/id_pack.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/vector.h"
#include "container/pack-local.h"
#include "replication/fold-local.h"

enum token_kind { TOKEN_RUN, TOKEN_TIME, TOKEN_TAG, TOKEN_NODE };

enum {
	KIND_BITS = 2,
	NODE_BITS = 12,
	ID_BYTES = sizeof(uint64_t) + sizeof(uint32_t),
	HEAD_BYTES = 1 + ID_BYTES,
	TOKEN_BYTES_MAX = 8,
	STEP_BYTES_MAX = 3 * TOKEN_BYTES_MAX,
	VARINT_MORE = 0x80,
};

/* ---- text, as wire_put_list_id() writes it ---- */

enum { WORD_BYTES = 7, TAG_LOW_BITS = 4, TAG_LOW_MASK = (1 << TAG_LOW_BITS) - 1 };

/* Returns what follows the varint, or NULL unless it is in its shortest form and ends in time. */
static const uint8_t *parse_varint(const uint8_t *at, const uint8_t *end, uint64_t *ret)
{
	uint64_t value = 0;
	for (unsigned i = 0; at < end && i < TOKEN_BYTES_MAX; i++) {
		const uint8_t byte = *at++;
		value |= (uint64_t)(byte & ~VARINT_MORE) << 7 * i;
		if (byte < VARINT_MORE) {
			*ret = value;
			return byte != 0 || i == 0 ? at : NULL;
		}
	}
	return NULL;
}

bool packed_id_parse(const uint8_t *text, uint64_t len, struct packed_id *ret)
{
	uint64_t word, node, tag;
	if (len < WORD_BYTES + 2 || (text[0] & ID_TAG_EXTENDED))
		return false;
	const uint8_t *end = text + len, *at = parse_varint(text + WORD_BYTES, end, &node);
	if (at == NULL || parse_varint(at, end, &tag) != end || node > NODE_ID_MAX ||
	    tag > UINT32_MAX >> TAG_LOW_BITS)
		return false;
	memcpy(&word, text, sizeof(word));
	ret->dot = word >> TAG_LOW_BITS << NODE_BITS | node;
	ret->tag = (uint32_t)(tag << TAG_LOW_BITS | (word & TAG_LOW_MASK));
	return true;
}

uint64_t packed_id_format(struct packed_id id, char text[PACK_DIGITS_MAX])
{
	const uint64_t word = id.dot >> NODE_BITS << TAG_LOW_BITS | (id.tag & TAG_LOW_MASK);
	uint8_t *begin = (uint8_t *)text, *at = begin + WORD_BYTES;
	memcpy(begin, &word, sizeof(word));
	at += varint_encode(at, stamp_node(id.dot));
	at += varint_encode(at, id.tag >> TAG_LOW_BITS);
	return (uint64_t)(at - begin);
}

/* ---- tokens ---- */

struct token {
	enum token_kind kind;
	uint64_t value;
	uint32_t begin, end; /* offsets in the block */
};

static const uint8_t *bytes_of(const struct pack *pk)
{
	return (const uint8_t *)pk;
}

static uint32_t tokens_begin(const struct pack *pk)
{
	return pk->begin + (uint32_t)HEAD_BYTES;
}

static uint32_t tokens_end(const struct pack *pk)
{
	return pk->end - ID_BYTES;
}

static struct token token_at(const struct pack *pk, uint32_t begin)
{
	uint64_t value = 0;
	uint32_t end = begin;
	do
		value |= (uint64_t)(bytes_of(pk)[end] & ~VARINT_MORE) << 7 * (end - begin);
	while (bytes_of(pk)[end++] & VARINT_MORE);
	return (struct token){ value % (1 << KIND_BITS), value >> KIND_BITS, begin, end };
}

static struct token token_before(const struct pack *pk, uint32_t end)
{
	uint32_t begin = end - 1;
	while (begin > tokens_begin(pk) && (bytes_of(pk)[begin - 1] & VARINT_MORE))
		begin--;
	return token_at(pk, begin);
}

static uint8_t *put_token(uint8_t *to, enum token_kind kind, uint64_t value)
{
	return to + varint_encode(to, value << KIND_BITS | kind);
}

static uint8_t *put_run(uint8_t *to, uint64_t steps)
{
	return steps > 0 ? put_token(to, TOKEN_RUN, steps) : to;
}

static uint64_t zigzag(int64_t n)
{
	return (uint64_t)n << 1 ^ -((uint64_t)n >> 63);
}

static uint64_t unzigzag(uint64_t n)
{
	return n >> 1 ^ -(n & 1);
}

/* ---- steps ---- */

static uint32_t tag_after_run(uint32_t tag, int64_t steps)
{
	return tag + (uint32_t)(tag & ID_TAG_DESCENDING ? -steps : steps) * ID_TAG_ORDINAL;
}

static bool continues_run(struct packed_id from, struct packed_id to)
{
	return from.dot == to.dot && to.tag == tag_after_run(from.tag, 1);
}

static uint8_t *put_jump(uint8_t *out, struct packed_id from, struct packed_id to)
{
	if (stamp_node(from.dot ^ to.dot) != 0)
		out = put_token(out, TOKEN_NODE, stamp_node(from.dot ^ to.dot));
	if (from.tag != to.tag)
		out = put_token(out, TOKEN_TAG, zigzag((int32_t)(to.tag - from.tag)));
	return put_token(out, TOKEN_TIME,
			 zigzag((int64_t)((to.dot >> NODE_BITS) - (from.dot >> NODE_BITS))));
}

/* Applies a part of a jump, or undoes it. */
static void jump(struct packed_id *id, const struct token *t, bool is_backward)
{
	const uint64_t by = is_backward ? -unzigzag(t->value) : unzigzag(t->value);
	if (t->kind == TOKEN_TIME)
		id->dot += by << NODE_BITS;
	else if (t->kind == TOKEN_TAG)
		id->tag += (uint32_t)by;
	else
		id->dot ^= t->value;
}

static void go_forward(const struct pack *pk, struct id_cursor *c, uint32_t steps)
{
	c->index = (uint16_t)(c->index + steps);
	while (steps > 0) {
		const struct token t = token_at(pk, c->at);
		if (t.kind == TOKEN_RUN) {
			const uint32_t n = MIN(steps, (uint32_t)t.value - c->run_done);
			c->id.tag = tag_after_run(c->id.tag, n);
			c->run_done = (uint16_t)(c->run_done + n);
			steps -= n;
			if (c->run_done < t.value)
				return;
		} else {
			jump(&c->id, &t, false);
			steps -= t.kind == TOKEN_TIME;
		}
		c->at = t.end;
		c->run_done = 0;
	}
}

/* `t` is the TIME token that ends at the cursor. */
static void undo_jump(const struct pack *pk, struct id_cursor *c, struct token t)
{
	do {
		jump(&c->id, &t, true);
		c->at = t.begin;
	} while (c->at > tokens_begin(pk) && (t = token_before(pk, c->at)).kind > TOKEN_TIME);
}

static void go_backward(const struct pack *pk, struct id_cursor *c, uint32_t steps)
{
	c->index = (uint16_t)(c->index - steps);
	while (steps > 0) {
		if (c->run_done == 0) {
			const struct token t = token_before(pk, c->at);
			if (t.kind != TOKEN_RUN) {
				undo_jump(pk, c, t);
				steps--;
				continue;
			}
			c->at = t.begin;
			c->run_done = (uint16_t)t.value;
		}
		const uint32_t n = MIN(steps, c->run_done);
		c->id.tag = tag_after_run(c->id.tag, -(int64_t)n);
		c->run_done = (uint16_t)(c->run_done - n);
		steps -= n;
	}
}

/* ---- reading ---- */

static struct packed_id load_id(const uint8_t *at)
{
	struct packed_id id;
	memcpy(&id.dot, at, sizeof(id.dot));
	memcpy(&id.tag, at + sizeof(id.dot), sizeof(id.tag));
	return id;
}

static uint8_t *put_id(uint8_t *to, struct packed_id id)
{
	memcpy(to, &id.dot, sizeof(id.dot));
	memcpy(to + sizeof(id.dot), &id.tag, sizeof(id.tag));
	return to + ID_BYTES;
}

static uint8_t *put_head(uint8_t *to, struct packed_id first)
{
	*to = ID_PACK_MARK;
	return put_id(to + 1, first);
}

static struct id_cursor first_of(const struct pack *pk)
{
	return (struct id_cursor){ load_id(bytes_of(pk) + pk->begin + 1), 0, 0, tokens_begin(pk) };
}

static struct id_cursor last_of(const struct pack *pk)
{
	return (struct id_cursor){ load_id(bytes_of(pk) + tokens_end(pk)),
				   (uint16_t)(pk->count - 1), 0, tokens_end(pk) };
}

struct id_cursor id_pack_seek(const struct pack *pk, uint32_t index)
{
	const bool is_near_head = index < pk->count / 2u;
	struct id_cursor c = is_near_head ? first_of(pk) : last_of(pk);
	if (index > c.index)
		go_forward(pk, &c, index);
	else if (index < c.index)
		go_backward(pk, &c, c.index - index);
	return c;
}

void id_pack_next(const struct pack *pk, struct id_cursor *c)
{
	go_forward(pk, c, 1);
}

void id_pack_prev(const struct pack *pk, struct id_cursor *c)
{
	go_backward(pk, c, 1);
}

/* Follows all tokens, and trusts none. Returns the number of ids, or 0 if they are damaged. */
static uint16_t count_ids(const struct pack *pk, struct packed_id *ret_last)
{
	const uint8_t *end = bytes_of(pk) + tokens_end(pk);
	struct packed_id id = first_of(pk).id;
	uint64_t count = 1, value;
	struct token t = { .end = tokens_begin(pk) };
	while (t.end < tokens_end(pk)) {
		const bool is_within_jump = t.kind > TOKEN_TIME;
		if (parse_varint(bytes_of(pk) + t.end, end, &value) == NULL)
			return 0;
		t = token_at(pk, t.end);
		count += t.kind == TOKEN_RUN ? t.value : t.kind == TOKEN_TIME;
		if (count > PACK_COUNT_MAX ||
		    (t.kind == TOKEN_RUN && (is_within_jump || t.value == 0)))
			return 0;
		if (t.kind == TOKEN_RUN)
			id.tag = tag_after_run(id.tag, (int64_t)t.value);
		else
			jump(&id, &t, false);
	}
	*ret_last = id;
	return t.kind <= TOKEN_TIME ? (uint16_t)count : 0;
}

bool id_pack_verify_any(const struct pack *pk, uint64_t usable)
{
	if (pk->begin < sizeof(*pk) || pk->begin >= pk->end || pk->end > usable)
		return false;
	if (!pack_has_ids(pk))
		return pack_verify(pk, usable);
	struct packed_id last = { 0 };
	return pack_bytes(pk) >= HEAD_BYTES + ID_BYTES && pk->count > 0 &&
	       count_ids(pk, &last) == pk->count && last.dot == last_of(pk).id.dot &&
	       last.tag == last_of(pk).id.tag;
}

void id_pack_write_plain(const struct pack *pk, struct buf *out)
{
	for (struct id_cursor c = first_of(pk);; id_pack_next(pk, &c)) {
		char text[PACK_DIGITS_MAX];
		struct element e;
		element_plan(&e, text, packed_id_format(c.id, text));
		buf_reserve(out, e.size);
		element_write(&e, (uint8_t *)out->data + out->len);
		out->len += e.size;
		if (c.index + 1 == pk->count)
			return;
	}
}

/* ---- changing ---- */

/* What takes the place of one end of a pack. */
struct new_end {
	uint8_t bytes[HEAD_BYTES + STEP_BYTES_MAX + ID_BYTES];
	const uint8_t *end;
};

static void replace(struct shard *sh, struct pack **pk, uint32_t from, uint32_t to,
		    const struct new_end *with, int more_ids)
{
	const size_t len = (size_t)(with->end - with->bytes);
	memcpy(pack_splice(sh, pk, from, to - from, len), with->bytes, len);
	(*pk)->count = (uint16_t)((*pk)->count + more_ids);
}

struct pack *id_pack_create(struct shard *sh, struct packed_id id)
{
	uint8_t bytes[HEAD_BYTES + ID_BYTES];
	(void)put_id(put_head(bytes, id), id);
	return pack_create_from(sh, bytes, sizeof(bytes), 1);
}

static void push_head(struct shard *sh, struct pack **place, struct packed_id id)
{
	const struct pack *pk = *place;
	const struct packed_id first = first_of(pk).id;
	struct token run = { .end = tokens_begin(pk) };
	struct new_end head;
	uint8_t *at = put_head(head.bytes, id);
	if (continues_run(id, first)) {
		if (pk->count > 1 && token_at(pk, run.end).kind == TOKEN_RUN)
			run = token_at(pk, run.end);
		head.end = put_run(at, run.value + 1);
	} else {
		head.end = put_jump(at, id, first);
	}
	replace(sh, place, pk->begin, run.end, &head, 1);
}

static void push_tail(struct shard *sh, struct pack **place, struct packed_id id)
{
	const struct pack *pk = *place;
	const struct packed_id last = last_of(pk).id;
	struct token run = { .begin = tokens_end(pk) };
	struct new_end tail;
	if (continues_run(last, id)) {
		if (pk->count > 1 && token_before(pk, run.begin).kind == TOKEN_RUN)
			run = token_before(pk, run.begin);
		tail.end = put_id(put_run(tail.bytes, run.value + 1), id);
	} else {
		tail.end = put_id(put_jump(tail.bytes, last, id), id);
	}
	replace(sh, place, run.begin, pk->end, &tail, 1);
}

void id_pack_push(struct shard *sh, struct pack **pk, bool at_head, struct packed_id id)
{
	if (at_head)
		push_head(sh, pk, id);
	else
		push_tail(sh, pk, id);
}

void id_pack_cut(struct shard *sh, struct pack **place, bool at_head, uint32_t n)
{
	const struct pack *pk = *place;
	const struct id_cursor c = id_pack_seek(pk, at_head ? n : pk->count - n - 1);
	struct new_end rest;
	if (at_head) {
		const struct token run =
			c.run_done > 0 ? token_at(pk, c.at) : (struct token){ .end = c.at };
		rest.end = put_run(put_head(rest.bytes, c.id), run.value - c.run_done);
		replace(sh, place, pk->begin, run.end, &rest, -(int)n);
	} else {
		rest.end = put_id(put_run(rest.bytes, c.run_done), c.id);
		replace(sh, place, c.at, pk->end, &rest, -(int)n);
	}
}

static struct scratch_buf recoding;

static void recode(struct shard *sh, struct pack **pk, const struct buf *contents)
{
	struct pack *old = *pk;
	*pk = pack_create_from(sh, (const uint8_t *)contents->data, contents->len, old->count);
	arena_free(sh, old);
}

void id_pack_decode(struct shard *sh, struct pack **pk)
{
	struct buf *elements = scratch_buffer(&recoding);
	id_pack_write_plain(*pk, elements);
	recode(sh, pk, elements);
}

static bool parse_element(const uint8_t *element, struct packed_id *ret)
{
	char digits[PACK_DIGITS_MAX];
	uint64_t len;
	const uint8_t *text = pack_text(element, digits, &len);
	return packed_id_parse(text, len, ret);
}

void id_pack_encode(struct shard *sh, struct pack **pk)
{
	struct buf *out = scratch_buffer(&recoding);
	const uint8_t *element = pack_first(*pk);
	struct packed_id last, id;
	uint64_t run = 0;
	if (!parse_element(element, &last))
		return;
	buf_reserve(out, HEAD_BYTES + (size_t)(*pk)->count * STEP_BYTES_MAX + ID_BYTES);
	uint8_t *begin = (uint8_t *)out->data, *at = put_head(begin, last);
	for (; (element = pack_next(*pk, element)) != NULL; last = id) {
		if (!parse_element(element, &id))
			return;
		if (continues_run(last, id)) {
			run++;
		} else {
			at = put_jump(put_run(at, run), last, id);
			run = 0;
		}
	}
	out->len = (size_t)(put_id(put_run(at, run), last) - begin);
	recode(sh, pk, out);
}

/* ---- the folded form: the first id and the tokens ---- */

static bool fold(const struct entry *meta, uint64_t expire_ms, struct folded *ret)
{
	const struct pack *pk = entry_value(meta);
	(void)expire_ms;
	if (entry_type(meta) != TYPE_LIST || entry_encoding(meta) != ENCODING_LISTPACK ||
	    !pack_has_ids(pk) || pack_bytes(pk) - 1 - ID_BYTES > FOLDED_BYTES_MAX)
		return false;
	ret->len = pack_bytes(pk) - 1 - ID_BYTES;
	memcpy(ret->bytes, bytes_of(pk) + pk->begin + 1, ret->len);
	ret->oldest_dot = MIN(first_of(pk).id.dot, last_of(pk).id.dot);
	return true;
}

static bool unfold(const uint8_t *bytes, uint32_t len, uint64_t expire_ms, void *room,
		   struct entry_plan *ret)
{
	struct pack *pk = room;
	struct packed_id last = { 0 };
	(void)expire_ms;
	if (len < ID_BYTES)
		return false;
	pk->begin = sizeof(*pk);
	pk->end = pk->begin + 1u + len + ID_BYTES;
	pk->rest[0] = ID_PACK_MARK;
	memcpy(pk->rest + 1, bytes, len);
	pk->count = count_ids(pk, &last);
	(void)put_id(pk->rest + 1 + len, last);
	*ret = (struct entry_plan){ .type = TYPE_LIST, .encoding = ENCODING_LISTPACK, .block = pk };
	return pk->count > 0;
}

const struct fold_ops id_pack_fold = { fold, unfold };
