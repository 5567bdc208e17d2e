/* Script texts of one shard: what needs no Lua. */

#include "bulkhead/command/script_flags.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "scripting/scripting.h"

/* Proxies take no text for known any more: some were removed, or may be. */
static void scripts_have_changed(struct exec *x)
{
	atomic_fetch_add_explicit(&x->sh->page->scripts_epoch, 1, memory_order_release);
}

/* A hexadecimal digit's value plus one, and 0 for other bytes. */
static const uint8_t digits[UINT8_MAX + 1] = {
	['0'] = 1,  ['1'] = 2,  ['2'] = 3,  ['3'] = 4,  ['4'] = 5,  ['5'] = 6,
	['6'] = 7,  ['7'] = 8,  ['8'] = 9,  ['9'] = 10, ['a'] = 11, ['b'] = 12,
	['c'] = 13, ['d'] = 14, ['e'] = 15, ['f'] = 16, ['A'] = 11, ['B'] = 12,
	['C'] = 13, ['D'] = 14, ['E'] = 15, ['F'] = 16,
};

bool script_sha_parse(const struct arg *a, uint8_t ret[HASH_SHA1_SIZE])
{
	if (a->len != 2 * HASH_SHA1_SIZE)
		return false;
	for (size_t i = 0; i < HASH_SHA1_SIZE; i++) {
		const unsigned high = digits[a->ptr[2 * i]], low = digits[a->ptr[2 * i + 1]];
		if (high == 0 || low == 0)
			return false;
		ret[i] = (uint8_t)((high - 1) << 4 | (low - 1));
	}
	return true;
}

bool scripts_are_complete(struct exec *x)
{
	if (x->sh->page->scripts_lost == 0)
		return true;
	exec_error(x, "LOADING the shard is reloading its scripts and functions");
	return false;
}

static bool is_cached(const struct exec *x, const uint8_t sha[HASH_SHA1_SIZE])
{
	struct buf text;
	buf_init(&text);
	bool is_found = scripts_find(x->sh, sha) || scripts_borrow(x->sh, x->shards, sha, &text);
	buf_free(&text);
	return is_found;
}

void run_script_exists(struct exec *x)
{
	if (!scripts_are_complete(x))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		uint8_t sha[HASH_SHA1_SIZE];
		bool is_known = script_sha_parse(&x->argv[i], sha) && is_cached(x, sha);
		resp_write_int(x->reply, is_known);
	}
}

bool script_flush_mode_is_valid(struct exec *x, const char *error)
{
	if (x->argc == 2 || (x->argc == 3 && (exec_arg_is(&x->argv[2], "sync") ||
					      exec_arg_is(&x->argv[2], "async"))))
		return true;
	exec_error(x, error);
	return false;
}

void run_script_flush(struct exec *x)
{
	if (!script_flush_mode_is_valid(x, "ERR SCRIPT FLUSH only support SYNC|ASYNC option"))
		return;
	scripts_flush(x->sh);
	scripts_have_changed(x);
	resp_write_ok(x->reply);
}

/* A command, EVALSHA or FCALL, and what it is to run. One that is not known may come to be. */
void run_shard_script_writes(struct exec *x)
{
	const struct arg *name = &x->argv[2];
	struct library_function f = { .flags = 0 };
	struct script_line line = { .flags = 0 };
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t skip;
	if (exec_arg_is(&x->argv[1], "fcall")) {
		(void)libraries_find_function(x->sh, name->ptr, name->len, &f);
	} else if (script_sha_parse(name, sha)) {
		const struct script_text *t = scripts_find(x->sh, sha);
		if (t)
			script_line_read(t->bytes, t->len, &line, &skip);
	}
	resp_write_int(x->reply, !((f.flags | line.flags) & SCRIPT_NO_WRITES));
}

/* Stores a text that only other shards have, if there is room. */
static void copy_missing(struct exec *x, const uint8_t sha[HASH_SHA1_SIZE])
{
	static struct buf text; /* a transaction that aborts does not return here */
	if (scripts_borrow(x->sh, x->shards, sha, &text) && memory_allows(x->sh, text.len) &&
	    arena_has_room_for_block(x->sh, sizeof(struct script_text) + text.len) &&
	    scripts_put(x->sh, sha, text.data, (uint32_t)text.len, false))
		scripts_have_changed(x);
	buf_free(&text);
}

static void use_script(struct exec *x, const struct arg *name)
{
	uint8_t sha[HASH_SHA1_SIZE];
	const bool is_sha = script_sha_parse(name, sha);
	if (is_sha && !scripts_find(x->sh, sha))
		copy_missing(x, sha);
	const struct script_text *t = is_sha ? scripts_find(x->sh, sha) : NULL;
	if (t)
		scripts_use(x->sh, t);
	resp_write_ok(x->reply);
}

/* From a proxy, or from the shard that runs SCRIPT LOAD: "keep" or something else, then the
 * text. Or "used", then a SHA-1. */
void run_shard_script_put(struct exec *x)
{
	const struct arg *text = &x->argv[2];
	uint8_t sha[HASH_SHA1_SIZE];
	if (exec_arg_is(&x->argv[1], "used")) {
		use_script(x, text);
		return;
	}
	if (text->len > SCRIPT_BYTES_MAX) {
		exec_error(x, ERR_SCRIPT_TOO_LONG);
		return;
	}
	hash_sha1(text->ptr, text->len, sha);
	if (!scripts_find(x->sh, sha) && !exec_may_store(x, text->len, 1))
		return;
	if (scripts_put(x->sh, sha, text->ptr, text->len, exec_arg_is(&x->argv[1], "keep")))
		scripts_have_changed(x);
	resp_write_ok(x->reply);
}
