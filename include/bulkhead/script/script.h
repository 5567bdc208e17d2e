/* Scripts and functions in Lua: EVAL, FCALL, SCRIPT LOAD, FUNCTION LOAD and their kind.
 *
 * A script runs in the worker of its home, inside the transaction of its request; what it asks for
 * by redis.call() runs as the commands of an EXEC do (command/run.h). Worker only.
 */
#ifndef BULKHEAD_SCRIPT_SCRIPT_H
#define BULKHEAD_SCRIPT_SCRIPT_H

#include <stdbool.h>
#include <stdint.h>

/* Makes the handlers known to the command table; once, before the first command. */
void script_start(void);

/* What Lua may take for scripts, and as much again for functions. At any time. */
void script_set_memory(uint64_t bytes);

struct settings;
struct shard;

/* Takes the version that scripts see. Call it before the first script or library. */
void script_set_redis_version(const struct settings *s);

/* Between requests: frees what Lua holds for scripts and libraries that are gone. */
void script_follow(const struct shard *sh);

/* Lua collects garbage while scripts run. When none does for a while: a piece of what the last ones
 * have left, some 100 microseconds. False: that is not worth while. */
bool script_idle_step(void);

/* While a script or function runs: returns true unless it has written, or loads a library. */
bool script_has_only_read(void);

/* What Lua takes now. */
uint64_t script_eval_bytes(void);
uint64_t script_function_bytes(void);

#endif
