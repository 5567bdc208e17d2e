/* The output of one client, from wherever its bytes are.
 *
 *   chunks  [bytes]  [piece of a loan]  [merge: makes pieces when it is at the front]     tail
 *           └──────────── copied to one slice, sent with one write(2) ───────────────────┘
 *
 * What a shard lends is copied although it could be sent from where it is: it can vanish, and only
 * of a copy that can be known before it is sent. The slice stays in the cache, so this costs little
 * beside the kernel's copy. What the socket does not take is copied again. A long chunk in the
 * proxy's own memory is sent without a copy.
 */
#include "reply/output.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/tls/session.h"
#include "memory/memory.h"
#include "reply/reply.h"

enum { TAIL_KEEP_BYTES = 32 << 10 };
enum { IN_PLACE_BYTES_MIN = 64 << 10 }; /* of a chunk that is worth a write(2) of its own */

enum chunk_kind { CHUNK_BYTES, CHUNK_SHARED, CHUNK_LENT, CHUNK_MAPPED, CHUNK_MERGE };

struct shared {
	uint64_t refs;
	size_t len;
	char bytes[];
};

struct chunk {
	struct list link;
	enum chunk_kind kind;
	size_t left; /* of a merge about; of the others exactly */
	size_t at;   /* where the next byte is */
	union {
		struct buf bytes;
		struct shared *shared;
		struct loan *loan;
		struct {
			char *memory;
			size_t len, kept_from; /* pages before it have been given back */
		} mapped;
		struct merge *merge;
	};
};

/* ---- chunks ---- */

static struct chunk *create(enum chunk_kind kind, size_t len)
{
	struct chunk *c = mem_calloc(1, sizeof(*c));
	list_init(&c->link);
	c->kind = kind;
	c->left = len;
	return c;
}

struct chunk *chunk_bytes(struct buf *b)
{
	struct chunk *c = create(CHUNK_BYTES, b->len);
	c->bytes = *b;
	buf_init(b);
	return c;
}

struct chunk *chunk_lent(struct loan *loan, size_t at, size_t len)
{
	struct chunk *c = create(CHUNK_LENT, len);
	c->at = at;
	c->loan = loan;
	return c;
}

struct chunk *chunk_mapped(void *memory, size_t len)
{
	struct chunk *c = create(CHUNK_MAPPED, len);
	c->mapped.memory = memory;
	c->mapped.len = len;
	return c;
}

struct chunk *chunk_merge(struct merge *m, size_t bytes)
{
	struct chunk *c = create(CHUNK_MERGE, bytes);
	c->merge = m;
	return c;
}

struct chunk *chunk_shared(struct shared *s)
{
	struct chunk *c = create(CHUNK_SHARED, s->len);
	c->shared = s;
	s->refs++;
	return c;
}

struct shared *shared_create(const char *bytes, size_t len)
{
	struct shared *s = mem_alloc(sizeof(*s) + len);
	s->refs = 1;
	s->len = len;
	memcpy(s->bytes, bytes, len);
	return s;
}

void shared_unref(struct shared *s)
{
	if (s && --s->refs == 0)
		mem_free(s);
}

size_t chunk_size(const struct chunk *c)
{
	return c->left;
}

void chunk_free(struct chunk *c)
{
	if (!c)
		return;
	switch (c->kind) {
	case CHUNK_BYTES:
		buf_free(&c->bytes);
		break;
	case CHUNK_SHARED:
		shared_unref(c->shared);
		break;
	case CHUNK_LENT:
		loan_unref(c->loan);
		break;
	case CHUNK_MAPPED:
		if (slab_unit_of(c->mapped.memory))
			slab_give(slab_unit_of(c->mapped.memory));
		else
			bigmem_give(c->mapped.memory, c->mapped.len);
		break;
	case CHUNK_MERGE:
		merge_free(c->merge);
		break;
	}
	mem_free(c);
}

/* Where the chunk's next bytes are; NULL unless that is this proxy's memory. */
static const char *own_bytes(const struct chunk *c)
{
	switch (c->kind) {
	case CHUNK_BYTES:
		return c->bytes.data + c->at;
	case CHUNK_SHARED:
		return c->shared->bytes + c->at;
	case CHUNK_MAPPED:
		return c->mapped.memory + c->at;
	case CHUNK_LENT:
	case CHUNK_MERGE:
		break;
	}
	return NULL;
}

static bool copy(const struct chunk *c, void *to, size_t n)
{
	BH_ASSERT(c->kind != CHUNK_MERGE); /* it is replaced by what it makes */
	if (c->kind == CHUNK_LENT)
		return loan_read(c->loan, c->at, to, n);
	memcpy(to, own_bytes(c), n);
	return true;
}

/* To unmap all of a long argument at once would take long. */
static void forget_pages(struct chunk *c)
{
	size_t end = c->at / OUTPUT_SLICE_BYTES * OUTPUT_SLICE_BYTES;
	if (end <= c->mapped.kept_from || slab_unit_of(c->mapped.memory))
		return;
	(void)madvise(c->mapped.memory + c->mapped.kept_from, end - c->mapped.kept_from,
		      MADV_DONTNEED);
	c->mapped.kept_from = end;
}

static void advance(struct chunk *c, size_t n)
{
	c->at += n;
	c->left -= n;
	if (c->kind == CHUNK_LENT)
		loan_used(c->loan, c->at);
	else if (c->kind == CHUNK_MAPPED)
		forget_pages(c);
}

/* ---- the queue ---- */

void output_init(struct output *o)
{
	*o = (struct output){ 0 };
	list_init(&o->chunks);
}

static struct chunk *first(const struct output *o)
{
	return list_container(o->chunks.next, struct chunk, link);
}

static void drop(struct output *o, struct chunk *c)
{
	o->chunk_bytes -= c->left;
	list_remove(&c->link);
	chunk_free(c);
}

void output_fini(struct output *o)
{
	while (!list_empty(&o->chunks))
		drop(o, first(o));
	buf_free(&o->tail);
}

static void insert(struct output *o, struct list *before, struct chunk *c)
{
	list_append(before, &c->link);
	o->chunk_bytes += c->left;
}

/* The tail becomes a chunk. */
static void seal(struct output *o)
{
	if (o->tail_sent == o->tail.len)
		return;
	struct chunk *c = chunk_bytes(&o->tail);
	c->at = o->tail_sent;
	c->left -= o->tail_sent;
	o->tail_sent = 0;
	insert(o, &o->chunks, c);
}

struct buf *output_tail(struct output *o)
{
	if (o->tail.len >= OUTPUT_TAIL_BYTES)
		seal(o);
	return &o->tail;
}

void output_add(struct output *o, struct chunk *c)
{
	if (c->left == 0) {
		chunk_free(c);
		return;
	}
	seal(o);
	insert(o, &o->chunks, c);
}

size_t output_bytes(const struct output *o)
{
	return o->chunk_bytes + o->tail.len - o->tail_sent;
}

size_t output_memory(const struct output *o)
{
	return o->chunk_bytes + o->tail.cap;
}

void output_trim(struct output *o)
{
	if (o->tail.len == 0)
		buf_free(&o->tail);
}

/* ---- sending ---- */

/* Nothing of a reply has been sent and its shard has lost it: an error takes its place. */
static void replace_lost(struct output *o, struct chunk *c)
{
	struct buf text;
	buf_init(&text);
	buf_append_str(&text, LOST_REPLY);
	insert(o, &c->link, chunk_bytes(&text));
	drop(o, c);
}

static bool is_untouched(const struct chunk *c)
{
	if (c->kind == CHUNK_MERGE)
		return c->at == 0;
	return c->kind == CHUNK_LENT && c->at == 0 && c->left == loan_len(c->loan);
}

/* Puts what the merge makes next in front of it. False: it is lost. */
static bool unfold(struct output *o, struct chunk *m)
{
	struct buf bytes;
	struct chunk *piece = NULL;
	buf_init(&bytes);
	enum merge_result r = merge_next(m->merge, &bytes, OUTPUT_SLICE_BYTES, &piece);
	if (r == MERGE_LOST) {
		buf_free(&bytes);
		return false;
	}
	size_t made = bytes.len + (piece ? piece->left : 0);
	if (bytes.len)
		insert(o, &m->link, chunk_bytes(&bytes));
	if (piece)
		insert(o, &m->link, piece);
	size_t less = made < m->left ? made : m->left;
	m->at += made;
	m->left -= less;
	o->chunk_bytes -= less;
	if (r == MERGE_ENDED)
		drop(o, m);
	return true;
}

/* Copies up to `max` bytes from the front to `slice`. False: the reply at the front is lost. */
static bool gather(struct output *o, char *slice, size_t max, size_t *n)
{
	struct list *before = &o->chunks;
	*n = 0;
	while (before->next != &o->chunks && *n < max) {
		struct chunk *c = list_container(before->next, struct chunk, link);
		size_t some = c->left < max - *n ? c->left : max - *n;
		if (c->kind == CHUNK_MERGE) {
			if (unfold(o, c))
				continue;
		} else if (copy(c, slice + *n, some)) {
			*n += some;
			before = &c->link;
			continue;
		}
		if (!is_untouched(c))
			return *n > 0; /* what comes before it is sent first */
		replace_lost(o, c);
	}
	if (before->next == &o->chunks && *n < max) {
		size_t left = o->tail.len - o->tail_sent, some = left < max - *n ? left : max - *n;
		if (some)
			memcpy(slice + *n, o->tail.data + o->tail_sent, some);
		*n += some;
	}
	return true;
}

static void tail_advance(struct output *o, size_t n)
{
	o->tail_sent += n;
	if (o->tail_sent < o->tail.len)
		return;
	o->tail_sent = 0;
	if (o->tail.cap > TAIL_KEEP_BYTES)
		buf_free(&o->tail);
	else
		buf_clear(&o->tail);
}

static void output_advance(struct output *o, size_t n)
{
	while (n > 0 && !list_empty(&o->chunks)) {
		struct chunk *c = first(o);
		size_t some = n < c->left ? n : c->left;
		advance(c, some);
		o->chunk_bytes -= some;
		n -= some;
		if (c->left == 0)
			drop(o, c);
	}
	if (n > 0)
		tail_advance(o, n);
}

bool output_take(struct output *o, struct buf *out)
{
	while (!list_empty(&o->chunks) || o->tail.len > 0) {
		size_t n;
		buf_reserve(out, output_bytes(o) + 1);
		if (!gather(o, out->data + out->len, out->cap - out->len, &n))
			return false;
		out->len += n;
		output_advance(o, n);
	}
	return true;
}

static bool is_sent_in_place(const struct output *o, size_t max)
{
	if (list_empty(&o->chunks) || !own_bytes(first(o)))
		return false;
	size_t left = first(o)->left;
	return left >= max || left >= IN_PLACE_BYTES_MIN || left == output_bytes(o);
}

enum output_result output_send(struct output *o, int fd, struct tls_session *tls, size_t max,
			       size_t *sent)
{
	static char slice[OUTPUT_SLICE_BYTES];
	const char *bytes = o->tail.data + o->tail_sent;
	size_t n = o->tail.len - o->tail_sent;
	if (tls && max > TLS_WRITE_MAX)
		max = TLS_WRITE_MAX;
	if (is_sent_in_place(o, max)) {
		bytes = own_bytes(first(o));
		n = first(o)->left;
	} else if (!list_empty(&o->chunks)) {
		if (!gather(o, slice, max < sizeof(slice) ? max : sizeof(slice), &n))
			return OUTPUT_LOST;
		bytes = slice;
	}
	*sent = 0;
	if (n == 0)
		return OUTPUT_SENT;
	n = n < max ? n : max;
	ssize_t rc = tls ? tls_write(tls, bytes, n) : write(fd, bytes, n);
	if (rc < 0)
		return errno == EAGAIN || errno == EINTR ? OUTPUT_SENT : OUTPUT_FAILED;
	*sent = (size_t)rc;
	proxy_worked(*sent);
	output_advance(o, *sent);
	return OUTPUT_SENT;
}
