/* Private to src/script: Lua states, and the script that runs.
 *
 *   engine.c   states, running a function with everything that can end it
 *   heap.c     their memory, and that of loaded code
 *   call.c     redis.call and redis.pcall
 *   api.c      the rest of the table `redis`
 *   convert.c  replies to Lua values and back
 *   eval.c     EVAL and its kind, SCRIPT LOAD
 *   library.c  FUNCTION LOAD and RESTORE, redis.register_function
 *   fcall.c    FCALL and FCALL_RO
 */
#ifndef BULKHEAD_SCRIPT_ENGINE_H
#define BULKHEAD_SCRIPT_ENGINE_H

#include <lauxlib.h>
#include <lua.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/command/exec.h"
#include "bulkhead/command/script_flags.h"
#include "bulkhead/store/compact.h"

struct library;

enum { SCRIPT_ERROR_MAX = 1024 };

/* A Lua state. */
struct engine {
	lua_State *L; /* NULL: is made when it is needed */
	uint64_t bytes;
	uint64_t number;     /* counts the states: another one knows nothing of what this one did */
	uint64_t live_bytes; /* after the last complete collection */
	uint64_t allowed_bytes; /* for which node-memory has been asked */
	unsigned cycles;        /* since the last script */
};

/* Why a script must end, whatever it does about it. */
enum script_doom {
	DOOM_NONE,
	DOOM_KILLED,
	DOOM_ABORTED,   /* a command could not be undone alone; run.error says why */
	DOOM_NEEDS_ALL, /* runs again with all shards */
	DOOM_TIMEOUT,   /* of FUNCTION LOAD */
};

/* The running script; there is one at a time in a worker. */
struct script_run {
	struct engine *engine;
	struct exec *x;   /* its command; NULL: none runs */
	const char *name; /* for errors: the SHA-1, or the function's name */
	bool is_function;
	bool is_loading;   /* the body of a library: registers functions, calls no commands */
	bool is_read_only; /* may not write */
	bool allows_oom;
	bool is_dirty;     /* it has written, so maxmemory stops it no more */
	bool lacks_memory; /* node-memory had no room for Lua's heap */
	bool has_reply;    /* that of its tail call, or a reference to it */
	unsigned db;
	int resp;             /* of what redis.call() answers */
	uint64_t looked_ns;   /* when it last looked whether it shall end */
	uint64_t deadline_ns; /* while is_loading; in CPU time */
	uint64_t time_us;     /* what TIME has said: for a script it stands still */
	uint32_t keys;        /* of x's arguments */
	int function;         /* reference of what is to be called */
	struct tx_scope *scope;
	enum script_doom doom;
	char error[SCRIPT_ERROR_MAX]; /* last, because script_run_reset() skips it */
};

extern struct script_run script_run;
extern struct engine script_engine, function_engine;

/* Makes x the running script, with nothing else set. */
void script_run_reset(struct exec *x, struct engine *e, const char *name);
/* The engine's state, made if there is none. */
lua_State *engine_state(struct engine *e);
/* Gives the state up: everything that was compiled is forgotten. No script runs. */
void engine_close(struct engine *e);

/* heap.c: the lua_Alloc of the engine `arg`. */
void *heap_allocate(void *arg, void *block, size_t old_size, size_t size);
/* Do compiled scripts take so much that the state should be given up? */
bool heap_is_crowded(const struct engine *e, const struct shard *sh);
/* May every shard keep so many bytes more of loaded code? Answers the error otherwise. */
bool heap_may_keep_code(struct exec *x, uint64_t bytes);
/* Collects all garbage now. */
void heap_collect(struct engine *e);
/* After a script: collects its garbage at once if memory is short. */
void heap_rest(struct engine *e, const struct shard *sh);

/* What runs in protected mode, because Lua may run out of memory anywhere: pushes a function and
 * its arguments and returns how many these are. */
typedef int (*engine_push_fn)(lua_State *L);

/* Runs what `push` pushes as run's script, and turns its result into the reply of run->x, or the
 * error into an error reply. A script that is doomed leaves run->x to be aborted or run again. */
void engine_run(engine_push_fn push);
/* Calls `fn` in protected mode, without arguments and results. False: it failed, and run->error
 * says why. The state is as it was before. */
bool engine_try(lua_CFunction fn);

/* Pushes the error table of `text`, a reply's error ("-ERR x", "ERR x") or words without a code. */
void engine_push_error(lua_State *L, const char *text);
/* Raises it. */
int engine_raise(lua_State *L, const char *text);
/* Looks whether the script shall end, if the last look is some time ago; raises an error if so.
 * Returns the monotonic time in ns. */
uint64_t engine_look(lua_State *L);
/* Ends the script for this reason. */
int engine_doom(lua_State *L, enum script_doom doom, const char *text);

/* api.c: fills the table at the top of the stack. */
void api_open(lua_State *L);
/* What the body of a library may use, likewise. */
void api_open_for_loading(lua_State *L);
/* call.c */
int api_call(lua_State *L);
/* The last error that a command has answered, or was refused with, is the script's reply if that is
 * this object; else it is told now that there was one. */
void call_settle_error(const void *reply);
int api_pcall(lua_State *L);
/* Frees the last command's reply if it was long. */
void call_free_reply(void);
/* The n values on the stack as the arguments of a command, valid until the next call; NULL: one of
 * them is no string or number. */
const struct arg *call_read_args(lua_State *L, int n);
/* library.c */
int api_register_function(lua_State *L);

/* convert.c: pushes the Lua value of the complete reply at `p`. */
void convert_reply(lua_State *L, const char *p, size_t n);
/* Writes the value at the top of the stack as the reply of run.x. Raises errors. */
void convert_value(lua_State *L);

/* Push a table of the script's keys, and of its other arguments. They raise errors, and need two
 * free slots. */
void engine_push_keys(lua_State *L);
void engine_push_values(lua_State *L);
/* The number of keys, argument 2; answers the error otherwise. */
bool script_read_numkeys(struct exec *x, const char *not_int, uint32_t *ret);
/* May the script run at all with these flags? Fills script_run, or answers why not. */
bool script_prepare(struct exec *x, struct engine *e, const char *name, uint32_t flags);

/* library.c: pushes the function of the library, loading it if this state does not know it. Raises
 * errors. */
void library_push_function(lua_State *L, const struct library *lib, const void *name, size_t len);
/* Between requests: frees what the state holds for libraries that were removed or replaced. */
void library_follow(const struct shard *sh);

/* Handlers. */
void script_run_eval(struct exec *x);
void script_run_evalsha(struct exec *x);
void script_run_load(struct exec *x);
void script_run_fcall(struct exec *x);
void script_run_fetch(struct exec *x);
/* The script or function of x is not here. True: now it may be, for others still knew what this
 * shard had lost. With x->needs_all they have to take part first. */
bool script_find_again(struct exec *x);
void script_run_function_load(struct exec *x);
void script_run_function_restore(struct exec *x);

#endif
