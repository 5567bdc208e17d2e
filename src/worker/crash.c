/* What the fatal-signal handler may say about the running request: it runs on a corrupt heap, so it
 * only copies bounded bytes from the private copy of the request that serve.c points to.
 */
#include <string.h>

#include "bulkhead/command/fingerprint.h"
#include "crash.h"
#include "worker.h"

static const struct worker *watched;

static void describe(struct crash_request *out)
{
	const struct exec *x = watched ? watched->running : NULL;
	if (!x || !x->cmd)
		return;
	out->client_id = x->client_id;
	out->argc = x->argc;
	strncpy(out->command, x->cmd->name, sizeof(out->command) - 1);
	if (x->argc > 1) {
		uint32_t n = x->argv[1].len;
		out->key_len = n < sizeof(out->key) ? n : (uint32_t)sizeof(out->key);
		memcpy(out->key, x->argv[1].ptr, out->key_len);
	}
	out->fingerprint = command_fingerprint(x->cmd, x->argc, x->argv);
}

void crash_watch(struct worker *w)
{
	watched = w;
	crashpage_own(w->crash, w->generation, describe);
}
