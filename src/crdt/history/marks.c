/* A mark is a pair of effects that creates a hidden key and removes it, so every release replays it
 * as nothing. The key is a derived name among the patches, whose numbers are otherwise dots:
 *
 *   replacement   the replaced key, 0
 *   request       the empty key, the request's number + 1
 *   forward       the empty key, FORWARD_NUMBER
 *   patch         the string's key, PATCH_FLAG | the first bit << WIDTH_BITS | the number of bits
 *
 * Invariant: only the WAL gets a mark, and it never gets half of one.
 */
#include "history/marks.h"

#include "bulkhead/effect/effect.h"
#include "bulkhead/log/buffer.h"
#include "object/key.h"
#include "object/scratch.h"

enum { WIDTH_BITS = 7 };
/* Above the bits of the longest string that a WAL takes, and far below any dot. */
#define PATCH_FLAG (2 * 8 * EFFECT_BYTES_MAX << WIDTH_BITS)
#define FORWARD_NUMBER (PATCH_FLAG - 1)

static bool is_wanted(const struct replica *r)
{
	return r->sh->fence.has_primary && !r->config.is_strong && r->sh->journal.wal != NULL;
}

static struct effect creation(struct replica *r, unsigned db, const struct key *k, uint64_t number)
{
	const struct object o = key_object(r, db, k, TYPE_STRING);
	const struct key name = object_derive_key(&o, number, replica_buffer(r));
	return (struct effect){ .kind = EFFECT_STRING_SET,
				.partition = k->partition,
				.db = (uint16_t)hidden_db(db, HIDDEN_PATCHES),
				.stamp = r->sh->page->hlc,
				.key = name.ptr,
				.key_len = name.len };
}

static void put(struct replica *r, unsigned db, const struct key *k, uint64_t number)
{
	if (!is_wanted(r))
		return;
	struct effect_sink *wal = &r->sh->journal.wal->sink;
	const unsigned buffers = replica_mark(r);
	struct effect e = creation(r, db, k, number);
	wal->emit(wal, &e);
	e.kind = EFFECT_KEY_REMOVE;
	wal->emit(wal, &e);
	replica_release(r, buffers);
}

void marks_put_replacement(struct replica *r, unsigned db, const struct key *k)
{
	put(r, db, k, 0);
}

void marks_put_patch(struct replica *r, unsigned db, const struct key *k, uint64_t first_bit,
		     unsigned bits)
{
	put(r, db, k, PATCH_FLAG | first_bit << WIDTH_BITS | bits);
}

void marks_put_forward(struct replica *r, unsigned partition)
{
	put(r, 0, &(struct key){ .partition = (uint8_t)partition }, FORWARD_NUMBER);
}

/* Not through the sink, which may end the transaction. It leaves a frame room for this. */
void marks_put_request(struct replica *r, unsigned number)
{
	struct shard *sh = r->sh;
	if (!is_wanted(r) || sh->journal.frame.len == 0 ||
	    r->marked_changes == sh->page->log.changes)
		return;
	const struct key none = { .partition = (uint8_t)r->first };
	const unsigned buffers = replica_mark(r);
	struct effect e = creation(r, 0, &none, number + 1);
	effect_encode(&e, &sh->journal.frame);
	e.kind = EFFECT_KEY_REMOVE;
	effect_encode(&e, &sh->journal.frame);
	r->marked_changes = sh->page->log.changes;
	replica_release(r, buffers);
}

struct wal_mark marks_read(const struct effect *e)
{
	uint64_t number;
	if (!effect_is_mark(e))
		return (struct wal_mark){ .kind = MARK_NONE };
	const struct key name = { .ptr = e->key, .len = e->key_len };
	const struct key k = key_of_derived(&name, &number);
	if (number >= PATCH_FLAG)
		return (struct wal_mark){ MARK_PATCH, .key = { k.ptr, k.len },
					  .first_bit = (number - PATCH_FLAG) >> WIDTH_BITS,
					  .bits = (unsigned)(number % (1 << WIDTH_BITS)) };
	if (number == FORWARD_NUMBER)
		return (struct wal_mark){ .kind = MARK_FORWARD };
	if (number > 0)
		return (struct wal_mark){ MARK_REQUEST, .request = (unsigned)number - 1 };
	return (struct wal_mark){ MARK_REPLACEMENT, .key = { k.ptr, k.len } };
}
