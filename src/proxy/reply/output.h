/* What a client is going to be sent, in order: short replies in one buffer at the end, and in front
 * of it chunks, which are long and come from elsewhere. Nothing long is ever copied as a whole.
 */
#ifndef BULKHEAD_PROXY_REPLY_OUTPUT_H
#define BULKHEAD_PROXY_REPLY_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/list.h"

struct loan;
struct merge;
struct shared;
struct tls_session;

enum {
	OUTPUT_SLICE_BYTES = 256 << 10, /* sent to one client in one turn */
	OUTPUT_TAIL_BYTES = 64 << 10,   /* a longer tail becomes a chunk */
};

/* A piece of output with an owner of its own. */
struct chunk;

struct output {
	struct list chunks;
	size_t chunk_bytes; /* not sent yet; of replies that are put together on the way, about */
	struct buf tail;
	size_t tail_sent;
};

void output_init(struct output *o);
void output_fini(struct output *o);

/* Where short replies are appended, behind everything else; valid until the next call. */
struct buf *output_tail(struct output *o);

/* Takes the chunk over, behind everything else. */
void output_add(struct output *o, struct chunk *c);

size_t output_bytes(const struct output *o);
/* Memory that is held for it. */
size_t output_memory(const struct output *o);
/* Frees the buffer for short replies if it is empty. */
void output_trim(struct output *o);

enum output_result {
	OUTPUT_SENT,   /* *sent bytes: maybe none, if the socket takes none */
	OUTPUT_FAILED, /* the connection is broken */
	OUTPUT_LOST,   /* a reply that has begun cannot be ended: its shard has lost it */
};

/* One write(2) of at most `max` bytes, and of at most OUTPUT_SLICE_BYTES if they have to be copied
 * first. `tls` may be NULL. */
enum output_result output_send(struct output *o, int fd, struct tls_session *tls, size_t max,
			       size_t *sent);

/* Moves all of it to the end of `out`. Returns false as for OUTPUT_LOST. */
bool output_take(struct output *o, struct buf *out);

/* ---- chunks; each function takes over what it is given ---- */

/* Bytes of a private buffer, which is empty afterwards. */
struct chunk *chunk_bytes(struct buf *b);
/* `len` bytes of a loan from offset `at`; a whole reply if that is all of it. */
struct chunk *chunk_lent(struct loan *loan, size_t at, size_t len);
/* The `len` bytes of a large argument, in a slab block or from bigmem.c. */
struct chunk *chunk_mapped(void *memory, size_t len);
/* What merge.c puts together, `bytes` of parts. */
struct chunk *chunk_merge(struct merge *m, size_t bytes);

/* All bytes that are shared; this one only borrows the caller's reference. */
struct chunk *chunk_shared(struct shared *s);

/* Bytes that many clients are sent: a copy of them, with one reference. */
struct shared *shared_create(const char *bytes, size_t len);
/* NULL is allowed. */
void shared_unref(struct shared *s);

size_t chunk_size(const struct chunk *c);
void chunk_free(struct chunk *c);

#endif
