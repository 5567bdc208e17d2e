/* Effects as bytes, and their application to a shard: the same for the log, another shard and a
 * peer.
 *
 *   0   kind (6 bits) | local (1) | all partitions (1)
 *   1   database: 0 to 15, or from 16 a hidden one; 240 or 241 and a byte for a hidden one of a
 *       type after the core types; 254 and any of these for a staged one; 255 for all; 253 and two
 *       bytes, little endian, for a visible one from 16 on
 *       partition            1   unless all partitions
 *       stamp                8   little endian
 *       length, key              unless the effect is about whole databases
 *       fields of the kind, in the order of enum effect_field
 *
 * Scores, ids and stamps are words of fixed size in little endian. Lengths and other numbers are
 * base-128 varints, least significant group first, in their shortest form; signed ones are
 * zigzagged. So an effect has exactly one encoding.
 */
#ifndef BULKHEAD_EFFECT_EFFECT_H
#define BULKHEAD_EFFECT_EFFECT_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/store/effect.h"

struct buf;
struct shard;

/* Longest key and longest value, before and after a patch. */
#define EFFECT_BYTES_MAX (512ull << 20)
/* Longest text of a decimal number. */
#define EFFECT_DECIMAL_MAX 5120u

/* Without a log longer things may be stored than can be encoded. */
static inline bool effect_is_too_long(const struct effect *e)
{
	return e->key_len > EFFECT_BYTES_MAX || e->value_len > EFFECT_BYTES_MAX ||
	       e->member_len > EFFECT_BYTES_MAX ||
	       (e->kind == EFFECT_STRING_PATCH && e->offset > EFFECT_BYTES_MAX - e->value_len);
}

/* Is this an effect that a mutator can have emitted: kind, ranges, and a key that lies in its
 * partition? */
bool effect_is_valid(const struct effect *e);

/* Appends the effect, which must be valid. Any process. */
void effect_encode(const struct effect *e, struct buf *out);
/* Before a record of the effect is appended to `log`. If it removes an element, and memory is short
 * for so long a log, that moves to the spill file (ADR 188). */
void effect_spill_removals(const struct shard *sh, const struct effect *e, struct buf *log);

/* Reads the effect at the beginning of the n bytes at `p` and returns how many bytes it took; 0 if
 * they are no valid effect, or not all of one, and *ret is then untouched. Pointers in *ret lead
 * into `p`. Trusts nothing. Any process. */
size_t effect_decode(const void *p, size_t n, struct effect *ret);

/* Drops the obsolete ones (store/prune.h) among the encoded effects from `from` on. They are the
 * open transaction's latest, and include all that it has since had on their keys. Worker. */
void effect_prune(struct shard *sh, struct buf *effects, size_t from);

/* Makes the change that the effect tells of, in the open transaction, under the effect's own
 * stamp, which the clock of stamps is moved past. Nothing expires by it. A sink gets the effect as
 * it is. Returns false, with nothing changed, if the effect does not fit what the shard holds: it
 * was made from another state. The effect must be valid and must not lie in the arena. Worker. */
FAULT_FUNCTION bool effect_apply(struct shard *sh, const struct effect *e);
/* The same on a shard that serves clients: the sink gets the effects of the mutators instead, with
 * what these know of the previous state. After false, the transaction has to be rolled back. */
bool effect_redo(struct shard *sh, const struct effect *e);

#endif
