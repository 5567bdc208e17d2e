/* Commands that one shard runs for several (PROTOCOLS 4) and that left no trace, because one of the
 * shards died or was late: they are sent again, until that has been tried for too long. And scripts
 * that came to a key of a shard that took no part: then all shards take part. Their client waits
 * meanwhile with its next commands, so the order of its commands stays. The members of an aborted
 * group are sent again too, each when its client's earlier requests have been answered.
 */
#ifndef BULKHEAD_PROXY_ROUTING_AGAIN_H
#define BULKHEAD_PROXY_ROUTING_AGAIN_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/ipc/link_request.h"

struct arg;
struct pending;

/* Of a pop on several shards: narrow.h. */
struct narrowing {
	unsigned attempts; /* on one shard, since it was received or woken */
	uint64_t home;     /* that shard's bit, if the last attempt was one of them; else 0 */
};

/* Keeps what p's command needs to be sent again. p must own its slab blocks already, including the
 * body at head->body_unit, if there is one: they stay there. `flags` (enum command_flag) are those
 * of what it runs. */
void again_keep(struct pending *p, const struct request_head *head, uint32_t flags,
		const struct request_source *args, uint32_t argc);
/* All parts have answered and the shard that ran the command has undone it. False: it has been
 * tried for too long, or nobody waits for it and it cannot write. */
bool again_begin(struct pending *p);
/* Returns true if the reply only ends a step (TRAIT_RUNS_IN_STEPS), and prepares the next one. */
bool again_takes_step(struct pending *p, const char *reply, size_t len);
/* The attempt has needed another shard after `usec`: that of `key`, or all if it is empty. Chooses
 * the shards for again_begin(). */
void again_widen(struct pending *p, const struct arg *key, uint32_t usec);
/* The same, now, for a command that has found nothing: a first attempt of its own. p may be
 * answered at once, with an error. */
void again_now(struct pending *p);
/* p, the kept request of its client's running command, joins the open group. `is_follower`: that
 * has an earlier request of the client. */
void again_make_member(struct pending *p, bool is_follower);
/* Returns true if p is a member that is parsed again, not sent again, after an abort. */
bool again_is_speculative(const struct pending *p);
/* For a member of a group that is not published: sends it at once, or when its turn comes. */
void again_send_alone(struct pending *p);
void again_send_in_turn(struct pending *p);
/* Withdraws p's request if it is queued for that shard, and the shard has no worker. */
void again_withdraw(struct pending *p, unsigned shard);
/* The request as it was sent, and its arguments: the caller frees the array, but its bytes are
 * p's. */
const struct request_head *again_head(const struct pending *p);
struct arg *again_args(const struct pending *p, uint32_t *ret_argc);
const struct request_source *again_sources(const struct pending *p);
struct narrowing *again_narrowing(const struct pending *p);
uint64_t again_argument_bytes(const struct pending *p);
struct arg again_arg(const struct pending *p, uint32_t i);
/* If p has been slow and has no line for the slow log yet, makes one from the kept request. */
void again_keep_for_slowlog(struct pending *p);
/* An argument is another one from now on. False: there is no such argument. */
bool again_change(struct pending *p, uint32_t i, const void *bytes, uint32_t len);
/* p will take long: its arguments go to private memory, and their place in the slab is given
 * back. */
void again_leave_slab(struct pending *p);
/* Memory that is kept for p's command, without its long arguments in the slab. */
size_t again_bytes(const struct pending *p);
/* p is answered, or its client gone. */
void again_end(struct pending *p);
/* Returns true if no retry waits to be sent, except for the end of a pause. */
bool again_is_idle(void);
/* Once a turn: sends what had to wait. Returns true if a request has ended, which may be what
 * another one waits for. */
bool again_step(void);

#endif
