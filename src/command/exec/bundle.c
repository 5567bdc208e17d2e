/* Commands that use one shard each commute with those of other shards. So when the coordinator
 * comes to one of a participant, it sends that shard's following ones along, as an EXEC of their
 * own, and keeps the replies until their turn. A command that uses several shards ends the bundle.
 *
 * Only short commands are bundled, because the slow log learns no time of theirs.
 */
#include "exec/bundle.h"

#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec-local.h"
#include "exec/remote.h"

/* Of one bundle: the commands that are looked at, and the arguments that are sent. */
enum { LOOKS_MAX = 1024, ARGS_MAX = 2048, ARGUMENT_BYTES_MAX = 32 << 10, KEEP_BYTES = 64 << 10 };

static struct bundle {
	struct buf replies;
	size_t at;
} bundles[BH_SHARDS_MAX];
static uint64_t unread; /* shards with replies that have not had their turn */

void bundle_reset(void)
{
	unread = 0;
}

static bool is_short(const struct command *cmd)
{
	switch (cmd->id) {
	/* Redis does not call these fast, but here a large old value is freed in the background. */
	case COMMAND_del:
	case COMMAND_psetex:
	case COMMAND_set:
	case COMMAND_setex:
		return true;
	default:
		return (cmd->flags & CMD_FAST) != 0;
	}
}

/* Fills `table` and `argv` for a shard_exec of the shard's commands from `index` on, whose first
 * argument is `next`. Returns its argc. */
static uint32_t collect(const struct exec *x, const struct arg *next, uint32_t index,
			uint32_t count, unsigned shard, struct buf *table, struct arg *argv)
{
	struct transaction_head head = { .flags = exec_flags(x) };
	uint32_t argc = TRANSACTION_ARGS;
	uint64_t bytes = 0;
	buf_append(table, &head, sizeof(head));
	for (uint32_t i = index; i < count && i - index < LOOKS_MAX; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		const struct command *cmd = &command_table[e.command];
		const struct arg *args = next;
		next += e.argc;
		if (e.shard == TRANSACTION_BY_KEYS || cmd->where == RUN_CHANNEL)
			break;
		if (e.shard != shard)
			continue;
		for (uint32_t k = 0; k < e.argc; k++)
			bytes += args[k].len;
		if (!is_short(cmd) || e.argc > ARGS_MAX - argc || bytes > ARGUMENT_BYTES_MAX)
			break;
		memcpy(argv + argc, args, e.argc * sizeof(*args));
		argc += e.argc;
		buf_append(table, &e, sizeof(e));
		head.count++;
	}
	memcpy(table->data, &head, sizeof(head));
	argv[0] = x->argv[0];
	argv[1] = (struct arg){ (const uint8_t *)table->data, (uint32_t)table->len };
	return argc;
}

/* Returns false if there is only y to send. */
static bool send(const struct exec *x, struct exec *y, uint32_t index, uint32_t count,
		 unsigned shard)
{
	static struct arg argv[ARGS_MAX];
	static struct buf table;
	struct bundle *b = &bundles[shard];
	struct resp_head head;
	struct exec all = *x;
	buf_clear(&table);
	all.argc = collect(x, y->argv, index, count, shard, &table, argv);
	if (all.argc <= TRANSACTION_ARGS + y->argc)
		return false;
	all.argv = argv;
	all.reply = &b->replies;
	buf_clear(&b->replies);
	(void)command_ship(&all, shard, false);
	y->is_foreign |= all.is_foreign;
	if (!all.is_aborted && !all.is_error &&
	    resp_read_head(b->replies.data, b->replies.len, &head) == RESP_READ_DONE) {
		b->at = head.bytes;
		unread |= 1ull << shard;
	}
	return true;
}

static void take_reply(struct exec *y, unsigned shard)
{
	struct bundle *b = &bundles[shard];
	const char *reply = b->replies.data + b->at;
	size_t len;
	if (resp_skip(reply, b->replies.len - b->at, &len) != RESP_READ_DONE) {
		y->is_aborted = true;
		return;
	}
	buf_append(y->reply, reply, len);
	y->is_error = reply[0] == '-';
	b->at += len;
	if (b->at < b->replies.len)
		return;
	unread &= ~(1ull << shard);
	if (b->replies.cap > KEEP_BYTES)
		buf_free(&b->replies);
}

/* The shard has undone the bundle, or is lost. */
static void fail(struct exec *y, const struct buf *error)
{
	y->is_aborted = true;
	if (error->len > 0 && memmem(error->data, error->len, ERR_OOM_NODE, strlen(ERR_OOM_NODE)))
		exec_abort(y, ERR_OOM_NODE);
}

bool bundle_run(struct exec *x, struct exec *y, uint32_t index, uint32_t count, unsigned shard)
{
	/* A read is tracked in its turn, which must not follow a later write. */
	if (!x->home || x->tracks || shard >= x->shards || shard == x->sh->index)
		return false;
	if (!(unread >> shard & 1) && (remote_may_have_events(y) || remote_may_always_defer(y) ||
				       !send(x, y, index, count, shard)))
		return false;
	if (unread >> shard & 1)
		take_reply(y, shard);
	else
		fail(y, &bundles[shard].replies);
	if (y->host && !y->is_aborted)
		y->host->ran(y->host->arg, y, 0);
	return true;
}
