/* The transactions of this node that a later primary has rejected (ADR 159, 214), as RESP commands.
 * The mesh does no I/O, so its driver saves them. Nothing of this node is merged meanwhile.
 */
#ifndef BULKHEAD_MESH_UNSENT_H
#define BULKHEAD_MESH_UNSENT_H

#include "bulkhead/crdt/wire.h"

struct mesh;

/* A text may begin with an ECHO of this, followed by hexadecimal tags: first one for the term of
 * each late partition, and then one for each rejected write. Its file is then *pending*. */
#define UNSENT_TAGS_PREFIX "saved writes:"
enum { UNSENT_TAG_DIGITS = 16 };
#define UNSENT_TEXT_BYTES_MAX (2ull << 30)
#define UNSENT_TAG_OF_TERM (1ull << 63)
#define UNSENT_TAG_LEADS (1ull << 62) /* only in a request */

static inline uint64_t unsent_term_tag(unsigned partition, uint64_t term)
{
	return UNSENT_TAG_OF_TERM | (uint64_t)partition << 48 | term;
}

static inline unsigned unsent_tag_partition(uint64_t term_tag)
{
	return (uint8_t)(term_tag >> 48);
}

/* Says that the driver saves them. Before the first step. Otherwise nothing can be rejected, and
 * unsent writes merge as concurrent ones. */
void mesh_unsent_attach(struct mesh *m);
/* Returns the number of the text that waits to be saved, or 0. *ret lasts until the next step. */
uint64_t mesh_unsent_text(const struct mesh *m, struct slice *ret);
/* That text is durable. */
void mesh_unsent_saved(struct mesh *m, uint64_t number);
/* Returns the number of a request for tags, or 0. The driver passes them as uint64_t, in any number
 * of pieces, once the texts that it has taken are saved.
 *
 * Without *ret_terms, these are the tags of all pending files, and of the latest released ones.
 * Otherwise that has tags of the partitions' present terms, and one tag in the answer says that a
 * file is still pending. The driver first *releases* each file for a replay if all its terms have
 * changed. If a node is to lead with one of them, it sets the file aside. */
uint64_t mesh_unsent_wants_tags(const struct mesh *m, struct slice *ret_terms);
void mesh_unsent_recall(struct mesh *m, uint64_t number, struct slice tags, bool is_last);
/* Returns when the latest term of any partition began, by the wall clock; or 0 unless `writers` is
 * `primary` outside strong mode. It orders the changes of definitions (ADR 187). */
uint64_t mesh_term_ms(const struct mesh *m);

#endif
