/* What the fatal-signal handler may say about the running request: it runs on a corrupt heap, so it
 * only copies bounded bytes from the private copy of the request that serve.c points to.
 */
#include <string.h>

#include "bulkhead/command/fingerprint.h"
#include "bulkhead/command/transaction.h"
#include "worker-local.h"

static const struct worker *watched;

/* Returns the command that a proxy can refuse: of an EXEC, the running one. */
static struct exec narrow(struct exec x)
{
	if (x.cmd->id == COMMAND_shard_exec && x.queued_at != 0) {
		const struct transaction_entry e = transaction_entry_at(&x, x.queued);
		x.cmd = &command_table[e.command];
		x.argv += x.queued_at;
		x.argc = e.argc;
	}
	return x;
}

static uint64_t fingerprint_of(const struct exec *x)
{
	return x->fingerprint != 0 ? x->fingerprint : command_fingerprint(x->cmd, x->argc, x->argv);
}

uint64_t crash_blame(struct worker *w, const struct exec *x, const struct command *cmd)
{
	if (!x->in_script || w->running == NULL)
		return cmd != x->cmd ? fingerprint_of(x) : x->fingerprint;
	if (w->running->fingerprint == 0) {
		const struct exec script = narrow(*w->running);
		w->running->fingerprint = fingerprint_of(&script);
	}
	return w->running->fingerprint;
}

static void describe(struct crash_request *out)
{
	if (!watched || !watched->running || !watched->running->cmd)
		return;
	const struct exec narrowed = narrow(*watched->running), *x = &narrowed;
	out->client_id = x->client_id;
	out->argc = x->argc;
	strncpy(out->command, x->cmd->name, sizeof(out->command) - 1);
	if (x->argc > 1) {
		uint32_t n = x->argv[1].len;
		out->key_len = n < sizeof(out->key) ? n : (uint32_t)sizeof(out->key);
		memcpy(out->key, x->argv[1].ptr, out->key_len);
	}
	out->fingerprint = fingerprint_of(x);
}

void crash_watch(struct worker *w)
{
	watched = w;
	crashpage_own(w->crash, w->generation, describe);
}
