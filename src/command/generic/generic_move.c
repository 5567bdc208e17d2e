/* Commands that carry a value to another key or database: RENAME, COPY, MOVE.
 *
 * Within a shard, a value moves with its block, however big it is. Effects of one partition never
 * refer to another's state, so a move between partitions still writes the value to the WAL.
 */
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "generic/generic.h"

/* Elements looked at to estimate what a copy takes. */
enum { COPY_SAMPLES = 5 };

/* A key that only changed its name is as old, or as often used, as before. For LRM it was
 * modified. */
static void carry_use(struct exec *x, const struct entry *from, struct entry *to)
{
	enum evict_policy policy = x->sh->policy;
	if (evict_policy_is_lfu(policy))
		mut_set_lfu(x->sh, to, entry_lfu(x->sh, from));
	else if (!evict_policy_is_lrm(policy))
		mut_set_idle(x->sh, to, entry_idle_ms(x->sh, from) / 1000);
}

static bool same_key(const struct key *a, const struct key *b)
{
	return a->len == b->len && memcmp(a->ptr, b->ptr, a->len) == 0;
}

static void error_same(struct exec *x)
{
	exec_error(x, "ERR source and destination objects are the same");
}

/* To another shard a value cannot move, so it is copied. */
static bool rename_foreign(struct exec *x, const struct key *from, const struct entry *e,
			   const struct key *to, struct entry *old)
{
	const struct arg remove[] = { arg_of_text("shard_renamed"), exec_key_arg(from) };
	if (!exec_may_store(x, exec_value_bytes(x, e, COPY_SAMPLES), 0))
		return false;
	carry_use(x, e, mut_value_copy(x->sh, e, x->db, to, old));
	return exec_ship(x, from, COMMAND_shard_renamed, 2, remove, NULL);
}

/* The other half of it, on the shard of the old name. */
void run_shard_renamed(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (e) {
		size_t mark = notify_mark(x->sh);
		mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
		notify_drop(x->sh, mark); /* it is not deleted, but elsewhere */
		exec_notify(x, &k, NOTIFY_GENERIC, "rename_from");
	}
	resp_write_int(x->reply, e != NULL);
}

/* Returns false, with an error or a reply of 0, if nothing was renamed. */
static bool rename_key(struct exec *x, bool only_if_free)
{
	struct key from, to;
	exec_key(x, 1, &from);
	exec_key(x, 2, &to);
	struct entry *e = exec_lookup_write(x, &from);
	if (!e) {
		exec_error(x, ERR_NO_KEY);
		return false;
	}
	if (same_key(&from, &to)) {
		if (only_if_free)
			resp_write_int(x->reply, 0);
		return !only_if_free;
	}
	struct entry *old = exec_lookup_write(x, &to);
	if (old && only_if_free) {
		resp_write_int(x->reply, 0);
		return false;
	}
	const int old_type = notify_type_of(old);
	const enum value_type type = entry_type(e);
	if (old) /* to Redis it is a new key all the same */
		exec_notify(x, &to, NOTIFY_NEW, "new");
	if (!exec_is_own(x, &from)) {
		if (!rename_foreign(x, &from, e, &to, old))
			return false;
	} else {
		carry_use(x, e, mut_value_move(x->sh, x->db, &from, e, x->db, &to, old));
		exec_notify(x, &from, NOTIFY_GENERIC, "rename_from");
	}
	exec_notify(x, &to, NOTIFY_GENERIC, "rename_to");
	notify_overwritten(x->sh, x->db, &to, old_type, type);
	return true;
}

void run_rename(struct exec *x)
{
	if (rename_key(x, false))
		resp_write_ok(x->reply);
}

void run_renamenx(struct exec *x)
{
	if (rename_key(x, true))
		resp_write_int(x->reply, 1);
}

static bool copy_options(struct exec *x, unsigned *db, bool *replace)
{
	for (uint32_t i = 3; i < x->argc; i++) {
		if (exec_arg_is(&x->argv[i], "replace")) {
			*replace = true;
		} else if (exec_arg_is(&x->argv[i], "db") && i + 1 < x->argc) {
			if (!exec_db(x, ++i, db))
				return false;
		} else {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
	}
	return true;
}

void run_copy(struct exec *x)
{
	struct key from, to;
	unsigned db = x->db;
	bool replace = false;
	if (!copy_options(x, &db, &replace))
		return;
	exec_key(x, 1, &from);
	exec_key(x, 2, &to);
	if (db == x->db && same_key(&from, &to)) {
		error_same(x);
		return;
	}
	struct entry *e = exec_lookup(x, &from);
	struct entry *old = e ? mut_lookup_write(x->sh, db, &to) : NULL;
	bool copies = e && (!old || replace);
	if (copies && !exec_may_store(x, exec_value_bytes(x, e, COPY_SAMPLES), 0))
		return;
	if (copies) {
		const int old_type = notify_type_of(old);
		const uint64_t unwritten = arena_unwritten_bytes(x->sh);
		(void)mut_value_copy(x->sh, e, db, &to, old);
		if (!admit_unwritten(x, unwritten))
			return;
		if (old)
			notify(x->sh, db, &to, NOTIFY_NEW, "new");
		notify(x->sh, db, &to, NOTIFY_GENERIC, "copy_to");
		notify_overwritten(x->sh, db, &to, old_type, entry_type(e));
	}
	resp_write_int(x->reply, copies);
}

void run_move(struct exec *x)
{
	struct key k;
	unsigned db;
	if (!exec_db(x, 2, &db))
		return;
	if (db == x->db) {
		error_same(x);
		return;
	}
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	bool moves = e && !mut_lookup_write(x->sh, db, &k);
	if (moves) {
		carry_use(x, e, mut_value_move(x->sh, x->db, &k, e, db, &k, NULL));
		exec_notify(x, &k, NOTIFY_GENERIC, "move_from");
		notify(x->sh, db, &k, NOTIFY_GENERIC, "move_to");
	}
	resp_write_int(x->reply, moves);
}
