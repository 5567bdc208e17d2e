/* Several shards' replies into the one reply that a single Redis would give.
 *
 * Short ones at once. Of a long one only the parts are kept, and it is put together piece by piece
 * while it is sent; values that lie in an arena go from there to the client.
 */
#include "reply/reply.h"

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "reply/output.h"
#include "stats/stats.h"

enum {
	AT_ONCE_BYTES = 64 << 10,   /* of all parts */
	PIECE_BYTES_MIN = 16 << 10, /* an element this long is not copied */
};

/* ---- arrays ---- */

struct merge {
	enum merge_how how;
	struct part *parts;
	size_t *at; /* in each part: where its next element begins */
	unsigned part_count;
	unsigned part; /* MERGE_CONCAT: which one is next */
	uint8_t *key_part;
	uint32_t key_count, key; /* MERGE_BY_KEY: which one is next */
	bool has_begun;
	bool has_references; /* the first part is a coordinator's, and refers to the others */
};

static size_t part_len(const struct part *part)
{
	return part->lent ? loan_len(part->lent) : part->reply.len;
}

static const char *part_at(const struct part *part, size_t at)
{
	return part->lent ? loan_peek(part->lent, at) : part->reply.data + at;
}

static bool is_there(const struct part *part)
{
	return !part->lent || loan_is_there(part->lent);
}

/* Where the parts' elements begin, and the head of the whole. */
static bool begin(struct merge *m, struct buf *out)
{
	const char type = m->has_references ? TRANSACTION_PARTIAL : '*';
	size_t count = 0;
	for (unsigned i = 0; i < m->part_count; i++) {
		struct resp_head head;
		if (m->has_references && part_len(&m->parts[i]) == 0)
			continue;
		if (resp_read_head(part_at(&m->parts[i], 0), part_len(&m->parts[i]), &head) !=
			    RESP_READ_DONE ||
		    head.type != type || head.is_nil || !is_there(&m->parts[i]))
			return false;
		m->at[i] = head.bytes;
		count += (size_t)head.value;
	}
	if (m->has_references)
		m->key_count = (uint32_t)count;
	resp_write_array_head(out, m->how == MERGE_BY_KEY ? m->key_count : count);
	m->has_begun = true;
	return true;
}

/* The next `n` bytes of part i: appended to `bytes`, or as a piece of their own. */
static bool take(struct merge *m, unsigned i, size_t n, struct buf *bytes, struct chunk **piece)
{
	struct part *part = &m->parts[i];
	size_t at = m->at[i];
	m->at[i] += n;
	if (!part->lent) {
		buf_append(bytes, part->reply.data + at, n);
		return true;
	}
	if (n >= PIECE_BYTES_MIN) {
		*piece = chunk_lent(loan_ref(part->lent), at, n);
		return true;
	}
	buf_reserve(bytes, n);
	bytes->len += n;
	return loan_read(part->lent, at, bytes->data + bytes->len - n, n);
}

/* Elements of the parts' arrays, one after the other. */
static enum merge_result next_of_concat(struct merge *m, struct buf *bytes, size_t max,
					struct chunk **piece)
{
	while (m->part < m->part_count && bytes->len < max && !*piece) {
		unsigned i = m->part;
		size_t n = part_len(&m->parts[i]) - m->at[i];
		if (!m->parts[i].lent && n > max)
			n = max;
		if (!take(m, i, n, bytes, piece))
			return MERGE_LOST;
		m->part += m->at[i] == part_len(&m->parts[i]);
	}
	return m->part < m->part_count ? MERGE_MORE : MERGE_ENDED;
}

/* Returns the part that has the next element, or part_count if there is none. */
static unsigned next_part(struct merge *m)
{
	if (!m->has_references)
		return m->key_part[m->key];
	const char *element = part_at(&m->parts[0], m->at[0]);
	if (part_len(&m->parts[0]) - m->at[0] < TRANSACTION_REFERENCE_BYTES ||
	    element[0] != TRANSACTION_REFERENCE)
		return 0;
	m->at[0] += TRANSACTION_REFERENCE_BYTES;
	unsigned i = 1;
	while (i < m->part_count && m->parts[i].shard != (uint8_t)element[1])
		i++;
	return i < m->part_count && m->at[i] > 0 && is_there(&m->parts[0]) ? i : m->part_count;
}

/* One element per key: taken from each key's part in turn. */
static enum merge_result next_by_key(struct merge *m, struct buf *bytes, size_t max,
				     struct chunk **piece)
{
	while (m->key < m->key_count && bytes->len < max && !*piece) {
		const unsigned i = next_part(m);
		if (i == m->part_count)
			return MERGE_LOST;
		m->key++;
		const struct part *part = &m->parts[i];
		size_t used;
		enum resp_read r =
			resp_skip(part_at(part, m->at[i]), part_len(part) - m->at[i], &used);
		if (!is_there(part) || r != RESP_READ_DONE || !take(m, i, used, bytes, piece))
			return MERGE_LOST;
	}
	return m->key < m->key_count ? MERGE_MORE : MERGE_ENDED;
}

enum merge_result merge_next(struct merge *m, struct buf *bytes, size_t max, struct chunk **piece)
{
	enum merge_result r = MERGE_LOST;
	if (m->has_begun || begin(m, bytes))
		r = m->how == MERGE_BY_KEY ? next_by_key(m, bytes, max, piece)
					   : next_of_concat(m, bytes, max, piece);
	if (r == MERGE_LOST) {
		chunk_free(*piece);
		*piece = NULL;
	}
	return r;
}

void merge_free(struct merge *m)
{
	pending_free_parts(m->parts, m->part_count);
	mem_free(m->at);
	mem_free(m->key_part);
	mem_free(m);
}

static bool has_references(const struct pending *p)
{
	const struct part *first = &p->parts[0];
	/* A loan that is lost has any first byte, and fails either way. */
	return (p->command == COMMAND_shard_exec || p->command == COMMAND_mget) &&
	       part_len(first) > 0 && *part_at(first, 0) == TRANSACTION_PARTIAL;
}

/* Takes the parts over. */
static struct merge *create(struct pending *p)
{
	struct merge *m = mem_calloc(1, sizeof(*m));
	m->has_references = p->merge != MERGE_BY_KEY && p->merge != MERGE_CONCAT;
	m->how = m->has_references ? MERGE_BY_KEY : (enum merge_how)p->merge;
	m->parts = p->parts;
	m->part_count = p->parts_total;
	m->at = mem_calloc(m->part_count, sizeof(*m->at));
	m->key_part = p->key_part;
	m->key_count = p->key_count;
	p->parts = NULL;
	p->key_part = NULL;
	return m;
}

static bool merge_arrays(struct pending *p)
{
	size_t bytes = 0;
	struct chunk *piece = NULL;
	for (unsigned i = 0; i < p->parts_total; i++)
		bytes += part_len(&p->parts[i]);
	struct merge *m = create(p);
	bool is_read_here = p->on_done && !p->takes_loans;
	if (bytes > AT_ONCE_BYTES && !is_read_here) {
		p->big = chunk_merge(m, bytes);
		return true;
	}
	enum merge_result r = merge_next(m, &p->reply, SIZE_MAX, &piece);
	merge_free(m);
	return r == MERGE_ENDED;
}

/* ---- the others ---- */

static const struct part *first_error(const struct pending *p)
{
	for (unsigned i = 0; i < p->parts_total; i++) {
		const struct buf *r = &p->parts[i].reply;
		if (r->len > 0 && r->data[0] == '-')
			return &p->parts[i];
	}
	return NULL;
}

bool merge_read_number(const struct buf *reply, size_t *at, char type, uint64_t *ret)
{
	struct resp_head head;
	if (*at == reply->len ||
	    resp_read_head(reply->data + *at, reply->len - *at, &head) != RESP_READ_DONE ||
	    head.type != type)
		return false;
	*at += head.bytes;
	*ret = (uint64_t)head.value;
	return true;
}

static bool merge_sum(const struct pending *p, struct buf *out)
{
	int64_t sum = 0;
	for (unsigned i = 0; i < p->parts_total; i++) {
		struct resp_head head;
		if (resp_read_head(p->parts[i].reply.data, p->parts[i].reply.len, &head) !=
			    RESP_READ_DONE ||
		    head.type != ':')
			return false;
		sum += head.value;
	}
	resp_write_int(out, sum);
	return true;
}

/* The next count of a part, behind a name, which *name gets. */
static bool next_count(const struct buf *r, size_t *at, struct buf *name, int64_t *sum)
{
	uint64_t count;
	size_t used;
	if (resp_skip(r->data + *at, r->len - *at, &used) != RESP_READ_DONE)
		return false;
	if (name)
		buf_append(name, r->data + *at, used);
	*at += used;
	if (!merge_read_number(r, at, ':', &count))
		return false;
	*sum += (int64_t)count;
	return true;
}

/* The names are the same in all parts. */
static bool merge_counts(const struct pending *p, struct buf *out)
{
	size_t at[BH_SHARDS_MAX];
	int64_t n = 0;
	for (unsigned i = 0; i < p->parts_total; i++) {
		const struct buf *r = &p->parts[i].reply;
		struct resp_head head;
		if (resp_read_head(r->data, r->len, &head) != RESP_READ_DONE || head.type != '*' ||
		    (i > 0 && n != head.value))
			return false;
		n = head.value;
		at[i] = head.bytes;
	}
	resp_write_array_head(out, (size_t)n);
	for (; n >= 2; n -= 2) {
		int64_t sum = 0;
		for (unsigned i = 0; i < p->parts_total; i++) {
			if (!next_count(&p->parts[i].reply, &at[i], i == 0 ? out : NULL, &sum))
				return false;
		}
		resp_write_int(out, sum);
	}
	return true;
}

/* Exclusive or of the shards' digests, each "+" and 40 hex digits. */
static bool merge_digest(const struct pending *p, struct buf *out)
{
	enum { BYTES = 20 };
	uint8_t sum[BYTES] = { 0 }, digest[BYTES];
	char text[2 * BYTES + 1];
	for (unsigned i = 0; i < p->parts_total; i++) {
		const struct buf *r = &p->parts[i].reply;
		if (r->len < sizeof(text) || r->data[0] != '+' ||
		    !num_parse_hex(r->data + 1, BYTES, digest))
			return false;
		for (unsigned j = 0; j < BYTES; j++)
			sum[j] ^= digest[j];
	}
	num_format_hex(text, sum, BYTES);
	resp_write_simple(out, text);
	return true;
}

static void take_from(struct pending *p, struct part *part, size_t at, struct buf *out)
{
	if (part->lent)
		p->big = chunk_lent(part->lent, at, loan_len(part->lent) - at);
	else
		buf_append(out, part->reply.data + at, part->reply.len - at);
	part->lent = NULL;
}

/* The parts are all the same, or only the coordinator has a reply, or it refers to the participant
 * that has run the command. */
static bool take_one(struct pending *p, struct buf *out)
{
	const size_t head_len = sizeof(TRANSACTION_PART_HEAD) - 1;
	const struct buf *first = &p->parts[0].reply;
	if (first->len != TRANSACTION_REFERENCE_BYTES || first->data[0] != TRANSACTION_REFERENCE) {
		take_from(p, &p->parts[0], 0, out);
		return true;
	}
	for (unsigned i = 1; i < p->parts_total; i++) {
		struct part *part = &p->parts[i];
		if (part->shard == (uint8_t)first->data[1] && part_len(part) > head_len) {
			take_from(p, part, head_len, out);
			return true;
		}
	}
	return false;
}

bool merge_has_error(const struct pending *p)
{
	return first_error(p) != NULL;
}

static bool merge(struct pending *p, struct buf *out)
{
	switch ((enum merge_how)p->merge) {
	case MERGE_SUM:
		return merge_sum(p, out);
	case MERGE_CONCAT:
	case MERGE_BY_KEY:
		return merge_arrays(p);
	case MERGE_COUNTS:
		return merge_counts(p, out);
	case MERGE_DIGEST:
		return merge_digest(p, out);
	default:
		return take_one(p, out);
	}
}

void merge_parts(struct pending *p)
{
	const struct part *bad = first_error(p);
	if (!bad && p->wants_again) {
		static const char too_long[] = AGAIN_TOO_LONG;
		resp_write_error(&p->reply, too_long);
		stats_count_error(too_long, sizeof(too_long) - 1);
		return;
	}
	if (bad) {
		buf_append(&p->reply, bad->reply.data, bad->reply.len);
		stats_count_error(bad->reply.data + 1, bad->reply.len - 1);
		return;
	}
	if (has_references(p)) {
		if (merge_arrays(p))
			return;
		buf_clear(&p->reply); /* a participant has had a cold start */
		buf_append_str(&p->reply, LOST_REPLY);
	} else if (!merge(p, &p->reply)) {
		log_error("the shards' replies to %s are inconsistent",
			  command_table[p->command].name);
		buf_clear(&p->reply);
		resp_write_error(&p->reply,
				 "ERR internal error: the shards' replies are inconsistent");
	}
}
