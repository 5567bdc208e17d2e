/* EVAL, EVALSHA, their read-only forms, and SCRIPT LOAD.
 *
 * A shard knows a script by its text in the arena (store/scripts.h); proxies see to it that EVAL's
 * are there (proxy/routing/scripts.c). What has been compiled is kept here, by SHA-1, in a table
 * with one place for each few bits of it, so that its size is bounded.
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/command/script_store.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/script/sandbox.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/scripts.h"
#include "engine.h"
#include "script-local.h"

enum { PLACES = 1024, SHA_TEXT = 2 * HASH_SHA1_SIZE, ANALYSED_BYTES_MAX = 128 << 10 };

#define CHUNK_NAME "@user_script"

struct compiled {
	uint8_t sha[HASH_SHA1_SIZE];
	char name[SHA_TEXT + 1];
	int function; /* reference in the state's registry; 0: the place is free */
	uint32_t flags;
	enum script_reach reach;
};

/* A text whose SHA-1 was computed: its hash, and the SHA-1 by which the arena knows it. */
struct known_text {
	uint64_t hash;
	uint8_t sha[HASH_SHA1_SIZE];
	bool is_used;
};

static struct compiled cache[PLACES];
static uint64_t cache_number; /* of the state whose references they are */
static struct known_text known[PLACES];

/* ---- SHA-1 ---- */

/* SHA-1 is slow; most texts were seen before and lie in the arena, so that comparing tells. */
static void find_sha(const struct exec *x, const struct arg *text, uint8_t sha[HASH_SHA1_SIZE])
{
	uint64_t hash = hash_xxh3(text->ptr, text->len);
	struct known_text *k = &known[hash % PLACES];
	if (k->is_used && k->hash == hash) {
		const struct script_text *t = scripts_find(x->sh, k->sha);
		if (t && t->len == text->len && memcmp(t->bytes, text->ptr, text->len) == 0) {
			memcpy(sha, k->sha, HASH_SHA1_SIZE);
			return;
		}
	}
	hash_sha1(text->ptr, text->len, sha);
	*k = (struct known_text){ .hash = hash, .is_used = true };
	memcpy(k->sha, sha, HASH_SHA1_SIZE);
}

/* ---- compiling ---- */

/* What compile() is about; it runs in protected mode. */
static struct {
	const uint8_t *text;
	uint32_t len;
	struct compiled *place;
	char error[SCRIPT_ERROR_MAX]; /* empty: none */
} compiling;

static int compile(lua_State *L)
{
	struct compiled *c = compiling.place;
	luaL_checkstack(L, 4, NULL);
	if (script_sandbox_load(L, (const char *)compiling.text, compiling.len, CHUNK_NAME) !=
	    LUA_OK) {
		const char *text = lua_tostring(L, -1);
		snprintf(compiling.error, sizeof(compiling.error), "%s",
			 text ? text : "not enough memory");
		return 0;
	}
	bool is_analysed = script_run.x->shards > 1 && compiling.len <= ANALYSED_BYTES_MAX;
	enum script_reach reach = is_analysed ? reach_analyse(L) : SCRIPT_REACH_ANY;
	int old = c->function;
	c->function = luaL_ref(L, LUA_REGISTRYINDEX);
	c->reach = reach;
	if (old != 0)
		luaL_unref(L, LUA_REGISTRYINDEX, old);
	return 0;
}

static struct compiled *place_of(const uint8_t sha[HASH_SHA1_SIZE])
{
	uint32_t bits;
	(void)engine_state(&script_engine);
	if (cache_number != script_engine.number) {
		memset(cache, 0, sizeof(cache));
		cache_number = script_engine.number;
	}
	memcpy(&bits, sha, sizeof(bits));
	return &cache[bits % PLACES];
}

/* Answers why the first line cannot be; false then. */
static bool read_line(struct exec *x, const uint8_t *text, uint32_t len, uint32_t *flags,
		      uint32_t *skip)
{
	struct script_line line;
	script_line_read(text, len, &line, skip);
	*flags = line.is_there ? line.flags : SCRIPT_IS_PLAIN;
	if (!line.is_there)
		return true;
	if (line.error[0] == 0 && (line.engine_len != 3 || memcmp(line.engine, "lua", 3) != 0))
		snprintf(line.error, sizeof(line.error),
			 "Unexpected engine in script shebang: #!%.*s",
			 line.engine_len < 64 ? (int)line.engine_len : 64,
			 (const char *)line.engine);
	else if (line.error[0] == 0 && line.name)
		snprintf(line.error, sizeof(line.error), "Unknown lua shebang option: name=%.*s",
			 line.name_len < 64 ? (int)line.name_len : 64, (const char *)line.name);
	if (line.error[0])
		exec_errorf(x, "ERR %s", line.error);
	return line.error[0] == 0;
}

/* The compiled script, or NULL with the error answered. */
static const struct compiled *get_compiled(struct exec *x, const uint8_t sha[HASH_SHA1_SIZE],
					   const uint8_t *text, uint32_t len)
{
	struct compiled *c = place_of(sha);
	uint32_t flags, skip;
	if (c->function != 0 && memcmp(c->sha, sha, HASH_SHA1_SIZE) == 0)
		return c;
	if (!read_line(x, text, len, &flags, &skip))
		return NULL;
	script_run_reset(x, &script_engine, "");
	compiling.text = text + skip;
	compiling.len = len - skip;
	compiling.place = c;
	compiling.error[0] = 0;
	bool is_done = engine_try(compile);
	script_run.x = NULL;
	if (script_run.lacks_memory && (!is_done || compiling.error[0])) {
		exec_error(x, ERR_OOM_NODE);
		return NULL;
	}
	if (!is_done || compiling.error[0]) {
		exec_errorf(x, "ERR Error compiling script (new function): %s",
			    is_done ? compiling.error : "not enough memory");
		return NULL;
	}
	memcpy(c->sha, sha, HASH_SHA1_SIZE);
	num_format_hex(c->name, sha, HASH_SHA1_SIZE);
	c->flags = flags;
	return c;
}

/* ---- running ---- */

static int push_script(lua_State *L)
{
	script_sandbox_push_globals(L);
	lua_pushliteral(L, "KEYS");
	engine_push_keys(L);
	lua_rawset(L, -3);
	lua_pushliteral(L, "ARGV");
	engine_push_values(L);
	lua_rawset(L, -3);
	lua_pop(L, 1);
	lua_rawgeti(L, LUA_REGISTRYINDEX, script_run.function);
	return 0;
}

/* Does nothing if c is NULL: the text was not found or did not compile. */
static void run(struct exec *x, const struct compiled *c, uint32_t keys)
{
	if (!c || !script_prepare(x, &script_engine, c->name, c->flags))
		return;
	script_run.keys = keys;
	script_run.function = c->function;
	x->reach = (uint8_t)c->reach;
	engine_run(push_script);
}

/* For a node with one shard. With several, the proxy stores texts and reports their use, but it
 * does so before their transaction, and so before a flush in that. */
static void cache_text(struct exec *x, const uint8_t sha[HASH_SHA1_SIZE], const struct arg *text)
{
	if (scripts_find(x->sh, sha) ||
	    (memory_allows(x->sh, text->len) &&
	     arena_has_room_for_block(x->sh, sizeof(struct script_text) + text->len) &&
	     get_compiled(x, sha, text->ptr, text->len)))
		(void)scripts_put(x->sh, sha, text->ptr, text->len, false);
}

void script_run_eval(struct exec *x)
{
	const struct arg *text = &x->argv[1];
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t keys;
	if (!script_read_numkeys(x, ERR_NOT_INT, &keys))
		return;
	if (text->len > SCRIPT_BYTES_MAX) {
		exec_error(x, ERR_SCRIPT_TOO_LONG);
		return;
	}
	find_sha(x, text, sha);
	if (x->shards == 1 || scripts_were_just_flushed(x->sh))
		cache_text(x, sha, text);
	if (!x->is_error)
		run(x, get_compiled(x, sha, text->ptr, text->len), keys);
}

static bool run_borrowed(struct exec *x, const uint8_t sha[HASH_SHA1_SIZE], uint32_t keys)
{
	struct buf text;
	buf_init(&text);
	bool is_found = scripts_borrow(x->sh, x->shards, sha, &text);
	const struct compiled *c =
		is_found ? get_compiled(x, sha, (uint8_t *)text.data, (uint32_t)text.len) : NULL;
	buf_free(&text);
	run(x, c, keys);
	return is_found;
}

void script_run_evalsha(struct exec *x)
{
	uint8_t sha[HASH_SHA1_SIZE];
	uint32_t keys = 0;
	bool is_sha = script_sha_parse(&x->argv[1], sha);
	if (x->argv[1].len == SHA_TEXT && !script_read_numkeys(x, ERR_NOT_INT, &keys))
		return;
	const struct script_text *t = is_sha ? scripts_find(x->sh, sha) : NULL;
	if (!t && is_sha && run_borrowed(x, sha, keys))
		return;
	if (!t && is_sha && script_find_again(x))
		t = scripts_find(x->sh, sha);
	if (x->needs_all)
		return;
	if (t && x->shards == 1)
		scripts_use(x->sh, t);
	if (!t)
		exec_error(x, ERR_NO_SCRIPT);
	else
		run(x, get_compiled(x, sha, t->bytes, t->len), keys);
}

/* ---- SCRIPT LOAD ---- */

void script_run_load(struct exec *x)
{
	const struct arg *text = &x->argv[2];
	uint8_t sha[HASH_SHA1_SIZE];
	char name[SHA_TEXT + 1];
	if (text->len > SCRIPT_BYTES_MAX) {
		exec_error(x, ERR_SCRIPT_TOO_LONG);
		return;
	}
	find_sha(x, text, sha);
	const struct script_text *t = scripts_find(x->sh, sha);
	bool is_kept = t && t->is_kept;
	if ((!is_kept && !heap_may_keep_code(x, sizeof(*t) + text->len)) ||
	    !get_compiled(x, sha, text->ptr, text->len))
		return;
	const struct arg argv[] = { arg_of_text("shard_script_put"), arg_of_text("keep"), *text };
	if (!command_run_or_abort(x, COMMAND_shard_script_put, 3, argv))
		return;
	num_format_hex(name, sha, HASH_SHA1_SIZE);
	resp_write_bulk(x->reply, name, SHA_TEXT);
}
