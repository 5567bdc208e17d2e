/* Long replies that are read where they lie, in their shard's arena, while their client takes them.
 *
 * A loan has the bytes of one REPLY_BLOB. They are its shard's, which can empty its arena at any
 * moment (cold start): so they are only ever copied out in pieces, by loan_read(), which tells when
 * they are gone.
 */
#ifndef BULKHEAD_PROXY_REPLY_LOAN_H
#define BULKHEAD_PROXY_REPLY_LOAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/link_layout.h"

struct buf;
struct loan;
struct shard_link;

enum {
	LOAN_BYTES_MIN = 256 << 10,     /* shorter replies are copied at once */
	LOAN_COPY_MAX = 4 << 20,        /* this long ones too, when there are too many loans */
	LOAN_COPY_SLICE = 1 << 20,      /* copied in one turn of what has been on loan too long */
	LOANS_WELCOME = LINK_LOANS / 2, /* of one shard; above that the oldest are copied */
};

/* Whether the blob is there, as far as can be seen now. */
bool loan_is_possible(const struct shard_link *l, const struct reply_blob *blob);

/* Appends the bytes of a blob that was possible. False, with nothing appended, if they are gone. */
bool loan_copy(const struct shard_link *l, const struct reply_blob *blob, struct buf *to);

/* Borrows a blob that was possible and whose record ends at `ring_end`, of a shard that has lent
 * less than LINK_LOANS; one reference. */
struct loan *loan_create(struct shard_link *l, const struct reply_blob *blob, uint64_t ring_end);

struct loan *loan_ref(struct loan *loan);
/* Gives the blob back with the last reference. NULL is allowed. */
void loan_unref(struct loan *loan);

size_t loan_len(const struct loan *loan);

/* Copies `n` bytes from offset `at`. False: they are gone, and what was copied is worthless. */
bool loan_read(const struct loan *loan, size_t at, void *to, size_t n);

/* The bytes from offset `at` on for a look at them in place, which means nothing unless
 * loan_is_there() afterwards. */
const char *loan_peek(const struct loan *loan, size_t at);
bool loan_is_there(const struct loan *loan);

/* Nobody will read what lies before offset `at`. */
void loan_used(struct loan *loan, size_t at);

/* Once a turn: copies a slice of what a shard that has lent too much lent first. True if there is
 * more to copy. */
bool loans_step(void);

/* Returns true if no reply lies in an arena. While a reshard pauses, loans_step() sees to that. */
bool loans_are_returned(void);

#endif
