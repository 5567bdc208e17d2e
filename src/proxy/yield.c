/* A worker serves its own blocked clients before it runs the next request. One that is blocked on
 * several shards is only told, and its proxy sends the command again. So a command on one of its
 * keys waits here:
 *
 *   1. for the replies of its connection, if an earlier request may be a push;
 *   2. until the clients that have been told by then have had their turn.
 *
 * A worker sets told_ns before it publishes the push's reply, so step 2 covers every push whose
 * reply any client has seen. It does not wait for later ones, so a busy queue starves nobody.
 * The model is tests/model/yield.pml.
 */
#include "yield.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/scratch.h"
#include "multi/transaction.h"
#include "routing/routing.h"
#include "routing/blocked.h"

uint32_t yield_categories;

/* Commands of other types notice the element too: SET replaces it, and GET answers WRONGTYPE. */
void yield_look(void)
{
	yield_categories = YIELD_PUSHERS | (awaited_any() ? ACL_READ | ACL_WRITE : 0u);
}

static bool may_push(const struct command *cmd)
{
	if (cmd->id == COMMAND_exec || (cmd->flags & CMD_SCRIPT))
		return true;
	return (cmd->acl & YIELD_PUSHERS) && (cmd->flags & (CMD_WRITE | CMD_FREES)) == CMD_WRITE &&
	       !(cmd->key_flags & KEY_DELETE);
}

static void check_keys(const struct command *cmd, uint32_t argc, const struct arg *argv, void *arg)
{
	static struct scratch room;
	bool *is_awaited = arg;
	if (*is_awaited || !yield_concerns(cmd) || (cmd->traits & TRAIT_TAKES_NOTHING))
		return;
	struct key_ref *keys = scratch_take(&room, argc * sizeof(*keys));
	const int n = command_keys(cmd, argc, argv, keys, argc);
	*is_awaited = n == 0 && (cmd->acl & ACL_KEYSPACE); /* FLUSHALL, SCAN and the like */
	for (int i = 0; i < n && (uint32_t)i < argc && !*is_awaited; i++)
		*is_awaited = awaited_has(&argv[keys[i].index]);
}

static bool uses_awaited_key(const struct client *c, const struct command *cmd, uint32_t argc,
			     const struct arg *argv)
{
	bool is_awaited = false;
	/* A blocked command that a handover has passed on keeps its place. */
	if ((cmd->traits & TRAIT_TAKES_NOTHING) || !awaited_any() || blocked_is_suspended(c))
		return false;
	if (!c->yield.has_pushed && awaited_are_served(UINT64_MAX))
		return false; /* there is nothing to wait for, so the keys need no hashing */
	if (cmd->id == COMMAND_exec && c->transaction)
		transaction_each(c, check_keys, &is_awaited);
	else
		check_keys(cmd, argc, argv, &is_awaited);
	return is_awaited;
}

/* Stored only when it changes, because other processes read its cache line. */
static void want_bell(bool is_wanted)
{
	_Atomic bool *word = &proxy.page->awaited.wants_bell;
	if (atomic_load_explicit(word, memory_order_relaxed) != is_wanted)
		atomic_store_explicit(word, is_wanted, memory_order_relaxed);
}

static void note_push(struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	c->yield.has_pushed = true;
	if (!awaited_any_here())
		return;
	if (cmd->id == COMMAND_exec && c->transaction)
		transaction_each(c, early_note, c);
	else
		early_note(cmd, argc, argv, c);
}

enum dispatch_result yield_admit(struct client *c, const struct command *cmd, uint32_t argc,
				 const struct arg *argv)
{
	c->yield.has_pushed &= c->first != NULL;
	if (c->yield.since_ns == 0 && uses_awaited_key(c, cmd, argc, argv)) {
		if (c->yield.has_pushed)
			return DISPATCH_WAIT;
		c->yield.since_ns = clock_mono_ns();
	}
	if (c->yield.since_ns != 0 && !awaited_are_served(c->yield.since_ns)) {
		want_bell(true); /* the event loop fences and looks again before it sleeps */
		return dispatch_park(c, WAIT_FOR_BLOCKED);
	}
	if (may_push(cmd))
		note_push(c, cmd, argc, argv);
	return DISPATCH_DONE;
}

struct client *yield_next(void)
{
	const struct list *parked = &proxy.parked[WAIT_FOR_BLOCKED];
	want_bell(!list_empty(parked));
	if (list_empty(parked))
		return NULL;
	struct client *c = list_container(parked->next, struct client, waiting);
	return awaited_are_served(c->yield.since_ns) ? c : NULL;
}
