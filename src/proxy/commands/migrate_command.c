/* The arguments of MIGRATE; the rest is migrate.c. */
#include <stdio.h>

#include "bulkhead/command/exec.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "commands.h"
#include "persist/persist.h"
#include "reply/reply.h"

#define TIMEOUT_MS_DEFAULT 1000

#define NOT_INT "ERR value is not an integer or out of range"
enum { KEYS_MAX = 524287, NAMES_BYTES_MAX = 128 << 20 };
#define TOO_LARGE "ERR too many keys: at most 524287, with names of 128 MiB"
#define TWO_FORMS \
	"ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"

/* What stands behind the timeout. Returns an error, or NULL. */
static const char *take_options(struct migrate_wish *wish, uint32_t argc, const struct arg *argv)
{
	for (uint32_t i = 6; i < argc; i++) {
		uint32_t left = argc - 1 - i;
		if (arg_is(&argv[i], "copy")) {
			wish->copies = true;
		} else if (arg_is(&argv[i], "replace")) {
			wish->replaces = true;
		} else if (arg_is(&argv[i], "auth") && left >= 1) {
			wish->password = &argv[++i];
		} else if (arg_is(&argv[i], "auth2") && left >= 2) {
			wish->user = &argv[++i];
			wish->password = &argv[++i];
		} else if (arg_is(&argv[i], "keys")) {
			wish->keys = &argv[i + 1];
			wish->count = left;
			return argv[3].len == 0 ? NULL : TWO_FORMS;
		} else {
			return "ERR syntax error";
		}
	}
	return NULL;
}

/* Do the requests to one shard (bulkhead/command/migrate.h) fit a link, and may the names be kept?
 * Returns an error, or NULL. */
static const char *size_refusal(const struct migrate_wish *wish)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < wish->count; i++)
		bytes += wish->keys[i].len;
	if (wish->count > KEYS_MAX || bytes > NAMES_BYTES_MAX)
		return TOO_LARGE;
	return budget_allows(POOL_ARGUMENT, bytes) ? NULL : ERR_OOM_NODE;
}

static void copy_text(char *out, size_t size, const struct arg *a)
{
	snprintf(out, size, "%.*s", (int)(a->len < size ? a->len : size - 1), (const char *)a->ptr);
}

void proxy_migrate(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct migrate_wish wish = { .keys = &argv[3], .count = 1 };
	int64_t timeout_ms;
	const char *error = take_options(&wish, argc, argv);
	if (!error && (!arg_int(&argv[5], INT64_MIN, INT64_MAX, &timeout_ms) ||
		       !arg_int(&argv[4], INT64_MIN, INT64_MAX, &wish.db)))
		error = NOT_INT;
	if (!error)
		error = size_refusal(&wish);
	if (error) {
		client_error(c, error);
		return;
	}
	if (wish.count == 0) {
		resp_write_simple(client_reply(c), "NOKEY");
		client_reply_end(c);
		return;
	}
	if (timeout_ms <= 0)
		timeout_ms = TIMEOUT_MS_DEFAULT;
	wish.order.abi = BH_ABI;
	wish.order.timeout_ms = (uint32_t)(timeout_ms < INT32_MAX ? timeout_ms : INT32_MAX);
	copy_text(wish.order.host, sizeof(wish.order.host), &argv[1]);
	copy_text(wish.order.port, sizeof(wish.order.port), &argv[2]);
	c->written_shards = UINT64_MAX; /* its deletions are sent without a client */
	migrate_begin(c, &wish);
}
