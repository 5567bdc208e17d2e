#include "bulkhead/store/unchanged.h"

#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/watch.h"
#include "types/hash/store/mutate_hash.h"

struct entry *mut_unchanged_bits(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *e, uint64_t first, uint64_t count)
{
	char digits[NUM_I64_MAX];
	uint8_t bytes[sizeof(uint64_t) + 1];
	uint64_t len, begin = first / 8, end = (first + count + 7) / 8;
	if (!replicated_is_recording(sh))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	memcpy(bytes, entry_string(e, digits, &len) + begin, end - begin);
	replicated_intend_bits(sh, first, count);
	e = mut_string_patch(sh, db, k, e, begin, bytes, end - begin);
	watch_restore(sh, savepoint);
	return e;
}

struct entry *mut_unchanged_persist(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e)
{
	if (!replicated_is_recording(sh))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	e = mut_ttl_set(sh, db, k, e, TTL_NONE);
	watch_restore(sh, savepoint);
	return e;
}

struct entry *mut_unchanged_field_persist(struct shard *sh, unsigned db, const struct key *k,
					  struct entry *e, const void *field, uint64_t len)
{
	if (!replicated_is_recording(sh))
		return e;
	const struct watcher *savepoint = watch_savepoint(sh);
	e = mut_hash_ttl_set(sh, db, k, e, field, len, TTL_NONE);
	watch_restore(sh, savepoint);
	return e;
}
