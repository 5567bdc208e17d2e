/* Commands that are kept for a later start; see the header. */
#include "bulkhead/command/redo.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/run.h"
#include "bulkhead/store/tx.h"

/* ---- packing ---- */

static void put_word(struct buf *out, uint32_t word)
{
	buf_append(out, &word, sizeof(word));
}

static void put_bytes(struct buf *out, const void *p, uint32_t len)
{
	put_word(out, len);
	buf_append(out, p, len);
}

static bool can_redo(const struct command *cmd, uint32_t db, uint32_t argc)
{
	return (cmd->flags & CMD_WRITE) && cmd->where != RUN_PROXY && cmd->where != RUN_HOME_ALL &&
	       cmd->id != COMMAND_shard_exec && db < BH_DBS && command_arity_ok(cmd, argc);
}

void redo_pack(const struct exec *x, struct buf *out)
{
	if (!can_redo(x->cmd, x->db, x->argc))
		return;
	put_word(out, x->db);
	put_word(out, x->argc);
	put_bytes(out, x->cmd->name, (uint32_t)strlen(x->cmd->name));
	for (uint32_t i = 0; i < x->argc; i++)
		put_bytes(out, x->argv[i].ptr, x->argv[i].len);
}

/* ---- running ---- */

struct redo {
	struct exec whole;
	const uint8_t *at;
	size_t left;
	struct arg *argv;
	const char *why;
};

static bool take_word(struct redo *r, uint32_t *ret)
{
	if (r->left < sizeof(*ret))
		return false;
	memcpy(ret, r->at, sizeof(*ret));
	r->at += sizeof(*ret);
	r->left -= sizeof(*ret);
	return true;
}

static bool take_bytes(struct redo *r, struct arg *ret)
{
	uint32_t len;
	if (!take_word(r, &len) || len > r->left)
		return false;
	*ret = (struct arg){ r->at, len };
	r->at += len;
	r->left -= len;
	return true;
}

/* Also those that no client can name. */
static const struct command *row_named(const struct arg *name)
{
	const struct command *cmd = command_by_name((const char *)name->ptr, name->len);
	for (unsigned row = 0; !cmd && row < COMMAND__COUNT; row++) {
		const char *own = command_table[row].name;
		if (strlen(own) == name->len && memcmp(own, name->ptr, name->len) == 0)
			cmd = &command_table[row];
	}
	return cmd;
}

static bool take_command(struct redo *r, struct exec *y)
{
	struct arg name;
	if (!take_word(r, &y->db) || !take_word(r, &y->argc) || !take_bytes(r, &name) ||
	    y->argc > r->left / sizeof(uint32_t))
		return false;
	y->cmd = row_named(&name);
	if (!y->cmd || !can_redo(y->cmd, y->db, y->argc) || !command_handler(y->cmd->id))
		return false;
	y->argv = r->argv = mem_realloc(r->argv, y->argc * sizeof(*r->argv));
	for (uint32_t i = 0; i < y->argc; i++) {
		if (!take_bytes(r, &r->argv[i]))
			return false;
	}
	return true;
}

static void run_all(void *arg)
{
	struct redo *r = arg;
	while (r->left > 0 && !r->why) {
		struct exec y = r->whole;
		if (!take_command(r, &y)) {
			r->why = "this version has no such command";
			return;
		}
		buf_clear(y.reply);
		command_run(&r->whole, &y, RUN_BY_KEYS);
		if (y.is_foreign)
			r->why = "it names a key of another shard";
	}
}

const char *redo_run(struct shard *sh, unsigned shards, const void *commands, size_t bytes)
{
	struct buf reply = { 0 };
	struct redo r = { .whole = { .sh = sh,
				     .shards = shards,
				     .resp = 2,
				     .may.is_authenticated = true,
				     .link = BH_LINKS_MAX,
				     .reply = &reply },
			  .at = commands,
			  .left = bytes };
	if (tx_try(sh, run_all, &r) != TX_SHORT_OF_NOTHING)
		r.why = "not enough memory";
	if (r.why) {
		tx_rollback(sh);
		tx_begin(sh);
	}
	mem_free(r.argv);
	buf_free(&reply);
	return r.why;
}
