/* Clients that wait for data: BLPOP and its kind, XREAD and XREADGROUP with BLOCK; WAIT, WAITAOF.
 *
 * Such a command is a pending like any other, whose reply takes its time. While it waits, its
 * client runs nothing else.
 *
 *   one shard       the shard answers when there is something (worker/blocking/waiters.c). Its
 *                   successor does not know of it and is sent the command again.
 *   several shards  each shard tells when one of its keys may be worth it, and the command is tried
 *                   again, usually on that shard alone (narrow.c); with nothing to show it goes on
 *                   waiting. Later commands on its keys wait for that attempt (yield.h).
 *
 * A timeout, CLIENT UNBLOCK or the end of the connection sends a cancellation after the command.
 * Only its answer ends the waiting, for the shard may have served it before.
 */
#ifndef BULKHEAD_PROXY_ROUTING_BLOCKED_H
#define BULKHEAD_PROXY_ROUTING_BLOCKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "proxy.h"

struct client;
struct peer_wait;
struct pending;
struct saving;

struct unblock_order {
	uint64_t client;
	uint32_t with_error, pad;
};

void blocked_start(void);
/* Is this a command that waits if there is nothing? */
bool blocked_may_wait(const struct command *cmd, uint32_t argc, const struct arg *argv);
/* Does c wait, and will it be answered only when something happens? */
bool blocked_is_idle(const struct client *c);
/* Returns true if c has blocked several times, as a queue's consumer does. */
bool blocked_is_consumer(const struct client *c);
/* Must a new one wait until those before it have been sent to the shard's new worker? */
bool blocked_must_queue(unsigned shard);
/* p's command, which may wait, has been sent, and again_keep() has its arguments. */
void blocked_begin(struct pending *p);
/* Returns the arrival_us for the request of c's running command. */
uint32_t blocked_arrival(const struct client *c);
/* Waits for peers (WAIT) and takes over `wait`. A timeout of 0 is none. */
void blocked_begin_peers(struct pending *p, struct peer_wait *wait, uint64_t timeout_ms);
/* Waits for the disks (WAITAOF), and then ends the saving. */
void blocked_begin_saving(struct pending *p, const struct saving *saving, uint64_t timeout_ms);
/* The shard says that p's request waits; `bytes` are a struct reply_waiting and what follows it.
 * Returns false if they are malformed, or if the request cannot wait. Never frees p. */
bool blocked_waiting(struct pending *p, const uint8_t *bytes, size_t len);
/* All parts have answered, and the home that there is nothing. False: p is to be answered. */
bool blocked_found_nothing(struct pending *p);
/* The same after direct reads, before which the workers had these quiet_epoch()s. p has a client,
 * and may be finished on return. */
void blocked_found_empty(struct pending *p, uint64_t timeout_ms, const uint32_t *epochs);
/* Sends an early attempt (early.c) for the first client that waits for the key with this
 * hash_bytes(), if it is a consumer. */
void blocked_try_early(unsigned shard, unsigned db, uint64_t hash);
/* A worker has returned p's request. Returns true if that was an early attempt of a client that has
 * not been notified; p then waits on, or is finished. */
bool blocked_was_too_early(struct pending *p);
/* Before p is sent again. Returns true if it was finished instead, because its client has timed out
 * or left since it was woken. */
bool blocked_gives_up(struct pending *p);
/* Returns true if p was woken to take something, and has to wait like a new command. In strong mode
 * a pop between the drain and the end of a handover would be answered with UNCERTAIN. */
bool blocked_awaits_primary(const struct pending *p);
/* The shard has a new worker, or will have none: `text` is then the error to answer. */
void blocked_shard_up(unsigned shard);
void blocked_shard_held(unsigned shard, const char *text);
/* The node hands over without the shard: ends the commands that only wait for its confirmation. */
void blocked_shard_abandoned(unsigned shard);
/* Once a turn: sends what could not be sent. Returns the shards for which blocked_must_queue()
 * has ended. */
uint64_t blocked_step(void);

/* c waits and its user's rules have changed: a command that they forbid ends with an error. */
void blocked_judge(struct client *c, refusal_fn refuse);
/* Ends the wait with this error, unless the command is served first. */
void blocked_deny(struct pending *p, const char *error);

/* Cancels c's blocked command, if any. Unless a shard has served it first, it gets no reply and
 * goes to c->suspended. */
void blocked_suspend(struct client *c);
/* Makes the client's last command, given in RESP, its next one again. */
void blocked_take_back(struct client *c, const char *command, size_t len, uint64_t deadline_ms,
		       uint64_t arrival);
/* Keeps c's blocking command, if any, from waiting. It is answered if a shard serves it before the
 * cancellation. Otherwise it gets no reply, and the connection ends. */
void blocked_recall(struct client *c);
/* Returns true if p, which is blocked, is a WAITAOF that waits for this node's disk. */
bool blocked_awaits_disk(const struct pending *p);
/* Returns true if c->suspended describes c's next command. */
bool blocked_is_suspended(const struct client *c);
/* Returns true if that command was blocked, and is not a search or an EXEC. */
bool blocked_has_waited(const struct client *c);
/* Answers that command if it waits for data and its deadline has passed. Returns true then, and the
 * caller removes the command. */
bool blocked_time_out(struct client *c);
/* If c's next command blocks, it has this deadline instead of its timeout. */
void blocked_expect(struct client *c, uint64_t deadline_ms, uint64_t arrival);

/* CLIENT UNBLOCK: 1 if the client waits, else 0. A command that its shard has not seen yet counts
 * as waiting, because it would otherwise block after the order to end it. */
uint64_t blocked_unblock(const struct unblock_order *order);
void blocked_unblock_answer(const struct relay_question *q);

#endif
