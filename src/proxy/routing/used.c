/* Each shard evicts the least recently used texts of EVAL, but sees only the calls that it runs.
 * A later call may go to any shard, so the proxy reports a use of a SHA-1 to all of them.
 *
 * One report is enough until more texts arrive. A period ends when scripts_epoch() changes. It also
 * ends after SCRIPTS_DROP texts from this proxy, which the shards may not have read yet.
 */
#include "routing/used.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/store/scripts.h"
#include "proxy.h"
#include "routing/route.h"
#include "routing/scripts.h"

enum {
	REPORTS_MAX = 2 * SCRIPTS_TRANSIENT_MAX, /* per period; further uses are not reported */
	PLACES = 2048,
	SHA_TEXT = 2 * HASH_SHA1_SIZE,
};

/* Open addressing, so that two scripts with the same place do not cause a report per call. */
static struct {
	uint64_t hashes[PLACES]; /* 0: free */
	unsigned count;
	uint64_t period;
} reported;

static uint64_t texts_stored;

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

/* Nobody waits for the answers, so the request also queues behind a slow script, as new texts do.
 * Returns false if a shard cannot take it now. */
static bool report(const struct arg *sha)
{
	const struct command *cmd = &command_table[COMMAND_shard_script_put];
	uint8_t copy[SHA_TEXT]; /* the argument may lie in a slab unit of the client's command */
	const struct arg argv[] = { { (const uint8_t *)cmd->name, (uint32_t)strlen(cmd->name) },
				    { (const uint8_t *)"used", 4 },
				    { copy, SHA_TEXT } };
	memcpy(copy, sha->ptr, SHA_TEXT);
	return route_for_nobody(cmd, 0, 3, argv) != NULL;
}

void used_note(const struct command *cmd, const struct arg *script)
{
	if ((cmd->id != COMMAND_evalsha && cmd->id != COMMAND_evalsha_ro) ||
	    proxy.shard_count == 1 || script->len != SHA_TEXT)
		return;
	const uint64_t hash = hash_xxh3(script->ptr, SHA_TEXT) | 1ull << 63;
	uint64_t *place = place_of(hash);
	if (*place == 0 && reported.count < REPORTS_MAX && report(script)) {
		*place = hash;
		reported.count++;
	}
}

void used_note_stored(void)
{
	texts_stored++;
}
