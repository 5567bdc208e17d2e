/* Removing expired fields of hashes that nobody asks for. Worker only, between requests.
 *
 * The walk is that of expire.c, round the index of hashes with fields that expire. What such a hash
 * has to lose is found by its earliest expiry, without a look at its other fields. */
#include "reclaim/expire-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/store/tx.h"
#include "types/hash/store/hash.h"
#include "types/hash/store/mutate_hash.h"

enum { FIELDS_PER_TX = 32 };

static bool is_due(const struct entry *e, uint64_t now_ms)
{
	return hash_first_expiry(e) <= now_ms;
}

/* Removes what is due of one hash; false if the time was over before. */
static bool settle(struct shard *sh, unsigned db, struct entry *e, uint64_t deadline_ns)
{
	uint64_t removed;
	do {
		struct key k;
		uint32_t len;
		const uint8_t *ptr = entry_key(e, &len);
		removed = 0;
		tx_begin(sh);
		key_init(&k, ptr, len);
		e = mut_hash_expire(sh, db, &k, e, FIELDS_PER_TX, &removed);
		tx_commit(sh);
		if (clock_mono_ns() >= deadline_ns)
			return false;
	} while (e != NULL && removed == FIELDS_PER_TX);
	return true;
}

static bool remove_fields(struct shard *sh, unsigned db, const struct expire_look *look,
			  uint64_t deadline_ns)
{
	for (unsigned i = 0; i < look->due_len; i++) {
		if (!settle(sh, db, look->due[i], deadline_ns))
			return false;
	}
	return true;
}

const struct expiring expiring_fields = { KEYSPACE_SUBEXPIRES, is_due, remove_fields };
