/* What a proxy knows of scripts: which texts all shards know, which scripts stay on one, and
 * which shards are occupied by a slow one. */
#ifndef BULKHEAD_PROXY_ROUTING_SCRIPTS_H
#define BULKHEAD_PROXY_ROUTING_SCRIPTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/command/table.h"

struct client;
struct pending;
struct shardpage;

/* A worker has proved `reach` (enum script_reach, not ANY) for the script of p's request. */
void scripts_note_reach(const struct pending *p, unsigned reach);
/* Returns the shard of an EVAL or EVALSHA that provably needs no other shard and publishes nothing.
 * Returns -1 for all other commands. The arity must have been checked. */
int scripts_confined_shard(const struct command *cmd, uint32_t argc, const struct arg *argv);
/* The same question for a call whose declared keys are on one shard. */
struct keyed_call;
bool scripts_is_confined(const struct keyed_call *call);

/* Changes whenever a shard drops a script, and as texts of EVAL accumulate (scripts_put()).
 * It also changes when a skipped shard returns, and with scripts_expect_flush(). */
uint64_t scripts_epoch(void);
/* Before a reshard replaces the shards: keeps that from repeating an earlier value. */
void scripts_forget_shards(void);

/* Sends a shard_script_put to all shards that are available. NULL: there is no room for it now. */
struct pending *scripts_tell_shards(const char *verb, const struct arg *a);
/* The shards that are to run a SCRIPT LOAD: those that are available, or all if none is. */
uint64_t scripts_load_shards(void);

/* Returns true for an EVAL whose text may be unknown to some shard. The arity must have been
 * checked. */
bool scripts_is_new(const struct command *cmd, const struct arg *argv);
/* Call after sending or queueing SCRIPT FLUSH. An EVAL behind it must store its text again, even
 * before a shard has run the flush. */
void scripts_expect_flush(void);
/* Before an EVAL: makes its text known to all shards, if it is not. False: there is no room for
 * that now. Before an EVALSHA: reports the use (used.h). */
bool scripts_announce(const struct command *cmd, const struct arg *text);

/* May the command write, as far as its line tells? For CLIENT PAUSE. */
bool scripts_may_write(const struct command *cmd, uint32_t argc, const struct arg *argv);

/* c is held because its EVALSHA or FCALL may write: asks a shard whether it does, and lets it go on
 * if not. */
void scripts_ask(struct client *c, const struct command *cmd, const struct arg *argv);

/* Before commands are run: looks which shards are occupied. */
void scripts_look(void);
/* The error that commands for one of `shards` get while a slow script occupies it, or NULL. */
const char *scripts_busy(uint64_t shards);
/* Returns true if a script has occupied the shard for SCRIPT_LONG_MS. */
bool scripts_may_become_busy(unsigned shard);
/* The page of a shard that runs a slow script for others and itself, from *at on, which is moved
 * behind it; NULL: there are no more. */
const struct shardpage *scripts_slow(unsigned *at);

/* Has shards that start anew, with nothing, given the scripts and functions of the others. Whenever
 * a shard is up, and from the timer, for it may not be possible at once. */
void scripts_restore(void);

#endif
