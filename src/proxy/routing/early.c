/* Everything here is a prediction. The worker runs an early attempt only if it has chosen that
 * client itself, and a client without one is notified as usual. */
#include "routing/routing.h"

#include "bulkhead/base/hash.h"
#include "routing/blocked.h"

/* In one event-loop iteration. The clients of further pushes share a wake-up. */
enum { PUSHES_MAX = 16 };

static struct noted_push {
	uint64_t hash; /* of the key */
	unsigned db, shard;
} pushes[PUSHES_MAX];
static unsigned push_count;

void early_note(const struct command *cmd, uint32_t argc, const struct arg *argv, void *client)
{
	const struct client *c = client;
	const bool is_push = (cmd->traits & TRAIT_TAKES_NOTHING) && (cmd->flags & CMD_DENYOOM);
	if (!is_push || argc < 2 || push_count == PUSHES_MAX)
		return;
	const uint64_t hash = hash_bytes(argv[1].ptr, argv[1].len);
	/* A client of another proxy could be first, and only the worker knows. */
	if (awaited_only_here(hash))
		pushes[push_count++] =
			(struct noted_push){ hash, c->db,
					     route_shard_of(argv[1].ptr, argv[1].len) };
}

void early_send(void)
{
	const unsigned count = push_count;
	push_count = 0;
	/* An attempt would arrive before a push that is still in the open group. */
	if (count == 0 || !group_is_empty())
		return;
	/* A rule that holds or refuses requests applies only once the client has been notified. */
	for (unsigned i = 0; i < count && admit_is_open(); i++)
		blocked_try_early(pushes[i].shard, pushes[i].db, pushes[i].hash);
}
