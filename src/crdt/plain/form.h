/* Changes a partition between its two forms (crdt/term.h). */
#ifndef BULKHEAD_CRDT_PLAIN_FORM_H
#define BULKHEAD_CRDT_PLAIN_FORM_H

#include "replica-local.h"

/* The primary marks a term of the other form. Between transactions. */
enum refusal form_change(struct replica *r, unsigned partition, uint64_t term);
/* A replica has added such a term to the vector. REFUSAL_DIVERGED: it needs the primary's copy. */
enum refusal form_follow(struct replica *r, unsigned partition);

/* Returns true if a client's write to the partition is recorded as effects. In the open
 * transaction. */
bool form_prepare_write(struct replica *r, unsigned partition);
/* In the open transaction. */
void form_set_plain(struct replica *r, bool is_plain);
/* Must precede whatever stores mergeable data, in the open transaction. */
void form_keep_metadata(struct replica *r);
/* Sets or clears MEMBERSHIP_PLAIN, as the partitions require. Between transactions. */
void form_review(struct replica *r);

#endif
