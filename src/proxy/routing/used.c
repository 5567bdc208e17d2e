/* Each shard evicts the least recently used texts of EVAL, but sees only the calls that it runs.
 * A later call may go to any shard, so the proxy reports a use of a SHA-1 to all of them.
 *
 * One report is enough until more texts arrive. A period ends when scripts_epoch() changes. It also
 * ends after SCRIPTS_DROP texts from this proxy, which the shards may not have read yet.
 */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/scripts.h"

enum {
	REPORTS_MAX = 2 * SCRIPTS_TRANSIENT_MAX, /* per period; further uses are not reported */
	PLACES = 2048,
	SHA_TEXT = 2 * HASH_SHA1_SIZE,
	REMOVED = 1, /* in place of a hash */
};

/* Open addressing, so that two scripts with the same place do not cause a report per call. */
static struct {
	uint64_t hashes[PLACES]; /* 0: free */
	unsigned count;
	uint64_t period;
} reported;

static uint64_t texts_stored;

static uint64_t hash_of(const void *sha)
{
	return hash_xxh3(sha, SHA_TEXT) | 1ull << 63;
}

static uint64_t *place_of(uint64_t hash)
{
	const uint64_t period = scripts_epoch() + texts_stored / SCRIPTS_DROP;
	if (period != reported.period) {
		memset(&reported, 0, sizeof(reported));
		reported.period = period;
	}
	uint64_t at = hash % PLACES;
	while (reported.hashes[at] != 0 && reported.hashes[at] != hash)
		at = (at + 1) % PLACES;
	return &reported.hashes[at];
}

bool used_is_reported(const struct command *cmd, const struct arg *script)
{
	return !(cmd->traits & TRAIT_SCRIPT_SHA) || proxy.shard_count == 1 ||
	       script->len != SHA_TEXT || *place_of(hash_of(script->ptr)) != 0 ||
	       reported.count >= REPORTS_MAX;
}

void used_note(const struct command *cmd, const struct arg *script)
{
	if (used_is_reported(cmd, script) || !scripts_tell_shards("used", script))
		return;
	const uint64_t hash = hash_of(script->ptr);
	*place_of(hash) = hash;
	reported.count++;
}

/* A report from before the text has found nothing, so the next use is reported again. */
void used_note_stored(const struct arg *text)
{
	uint8_t sha[HASH_SHA1_SIZE];
	char name[SHA_TEXT + 1];
	texts_stored++;
	if (reported.count == 0)
		return;
	hash_sha1(text->ptr, text->len, sha);
	num_format_hex(name, sha, sizeof(sha));
	uint64_t *place = place_of(hash_of(name));
	if (*place != 0)
		*place = REMOVED;
}
