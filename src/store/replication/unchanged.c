#include "bulkhead/store/unchanged.h"

#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/watch.h"
#include "types/hash/store/mutate_hash.h"

struct entry *mut_unchanged_bits(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *e, uint64_t first, uint64_t count)
{
	char digits[NUM_I64_MAX];
	uint8_t bytes[sizeof(uint64_t) + 1];
	uint64_t len, begin = first / 8, end = (first + count + 7) / 8;
	if (!replicated_records_merges(sh))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	memcpy(bytes, entry_string(e, digits, &len) + begin, end - begin);
	replicated_intend_bits(sh, first, count);
	e = mut_string_patch(sh, db, k, e, begin, bytes, end - begin);
	watch_restore(sh, savepoint);
	return e;
}

/* Returns true if some index would treat the key differently under the two stamps. */
static bool stamp_matters(const struct shard *sh, unsigned db, const struct entry *e, uint64_t low,
			  uint64_t high)
{
	return db % STAGED_DB == 0 && (entry_type(e) == TYPE_HASH || entry_type(e) == TYPE_JSON) &&
	       scripts_of(sh)->index_count > 0 && catalog_skips_between(sh, low, high);
}

static struct entry *remove_ttl(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
				const void *field, uint64_t len)
{
	return field != NULL ? mut_hash_ttl_set(sh, db, k, e, field, len, TTL_NONE)
			     : mut_ttl_set(sh, db, k, e, TTL_NONE);
}

/* `field` is NULL for the key's own TTL. */
static struct entry *persist(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			     const void *field, uint64_t len)
{
	if (!replicated_records_merges(sh) || sh->recording.recorder->is_plain(sh, k->partition))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	const uint64_t stamp = e->stamp;
	e = remove_ttl(sh, db, k, e, field, len);
	if (stamp_matters(sh, db, e, stamp, e->stamp)) {
		sh->tx.fixed_stamp = stamp; /* by a second effect, so that replay restores it too */
		e = remove_ttl(sh, db, k, e, field, len);
		sh->tx.fixed_stamp = 0;
	}
	watch_restore(sh, savepoint);
	return e;
}

struct entry *mut_unchanged_persist(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e)
{
	return persist(sh, db, k, e, NULL, 0);
}

struct entry *mut_unchanged_field_persist(struct shard *sh, unsigned db, const struct key *k,
					  struct entry *e, const void *field, uint64_t len)
{
	return persist(sh, db, k, e, len > 0 ? field : "", len);
}

/* The stamp is a new one, because MIGRATE takes an equal one for an unchanged key. */
struct entry *mut_unchanged_renew(struct shard *sh, unsigned db, const struct key *k,
				  struct entry *e, uint64_t latest)
{
	if (!stamp_matters(sh, db, e, e->stamp, latest))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	const uint64_t fixed_stamp = sh->tx.fixed_stamp;
	tx_stamp_seen(sh, latest);
	sh->tx.fixed_stamp = 0;
	sh->tx.fixed_stamp = tx_stamp(sh);
	e = mut_ttl_set(sh, db, k, e, entry_expire(e));
	sh->tx.fixed_stamp = fixed_stamp;
	watch_restore(sh, savepoint);
	return e;
}
