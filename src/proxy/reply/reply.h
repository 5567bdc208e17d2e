/* The interface of src/proxy/reply, with a section for each file. */
#ifndef BULKHEAD_PROXY_REPLY_REPLY_H
#define BULKHEAD_PROXY_REPLY_REPLY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "proxy.h"

struct buf;
struct chunk;
struct loan;
struct merge;
struct pending;
struct shard_link;

/* ---- reply.c ---- */

/* Queues replies for a client. Nothing here writes to a socket. */

#define ERR_UNCERTAIN \
	"UNCERTAIN no majority has confirmed the command, which may or may not take effect"

/* The values for a "%.*s" that quotes the beginning of a client's argument in an error. */
enum { ARG_ECHO_MAX = 128 };
#define ARG_ECHO(a) (a)->len < ARG_ECHO_MAX ? (int)(a)->len : ARG_ECHO_MAX, (const char *)(a)->ptr

/* Where a reply of the running command goes, in order; end with client_reply_end(). */
struct buf *client_reply(struct client *c);
void client_reply_end(struct client *c);
/* The reply is this argument of the running command, whose memory may go with it. */
void client_reply_arg(struct client *c, const struct arg *a);
/* The reply is what `reply` holds. A long one may take its memory along and leave it empty. */
void client_reply_buf(struct client *c, struct buf *reply);
/* Answers "+OK". */
void reply_ok(struct client *c);
void reply_int(struct client *c, int64_t v);
void client_error(struct client *c, const char *text);
void client_errorf(struct client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Answers the wrong number of arguments for a subcommand whose arity the table cannot express. */
void reply_wrong_subcommand(struct client *c, const char *container, const struct arg *sub);
/* Something was appended to c->out: write it at the end of the turn. */
void client_wrote(struct client *c);

/* ---- loan.c ---- */

/* Long replies that are read where they lie, in their shard's arena, while their client takes them.
 *
 * A loan has the bytes of one REPLY_BLOB. They are its shard's, which can empty its arena at any
 * moment (cold start): so they are only ever copied out in pieces, by loan_read(), which tells when
 * they are gone.
 */

enum {
	LOAN_BYTES_MIN = 256 << 10,     /* shorter replies are copied at once */
	LOAN_COPY_MAX = 4 << 20,        /* this long ones too, when there are too many loans */
	LOAN_COPY_SLICE = 1 << 20,      /* copied in one turn of what has been on loan too long */
	LOANS_WELCOME = LINK_LOANS / 2, /* of one shard; above that the oldest are copied */
};

/* Whether the blob is there, as far as can be seen now. */
bool loan_is_possible(const struct shard_link *l, const struct reply_blob *blob);

/* Appends the bytes of a blob that was possible. False, with nothing appended, if they are gone. */
bool loan_copy(const struct shard_link *l, const struct reply_blob *blob, struct buf *to);

/* Borrows a blob that was possible and whose record ends at `ring_end`, of a shard that has lent
 * less than LINK_LOANS; one reference. */
struct loan *loan_create(struct shard_link *l, const struct reply_blob *blob, uint64_t ring_end);

struct loan *loan_ref(struct loan *loan);
/* Gives the blob back with the last reference. NULL is allowed. */
void loan_unref(struct loan *loan);

size_t loan_len(const struct loan *loan);

/* Copies `n` bytes from offset `at`. False: they are gone, and what was copied is worthless. */
bool loan_read(const struct loan *loan, size_t at, void *to, size_t n);

/* The bytes from offset `at` on for a look at them in place, which means nothing unless
 * loan_is_there() afterwards. */
const char *loan_peek(const struct loan *loan, size_t at);
bool loan_is_there(const struct loan *loan);

/* Nobody will read what lies before offset `at`. */
void loan_used(struct loan *loan, size_t at);

/* Once a turn: copies a slice of what a shard that has lent too much lent first. True if there is
 * more to copy. */
bool loans_step(void);

/* Returns true if no reply lies in an arena. While a reshard pauses, loans_step() sees to that. */
bool loans_are_returned(void);

/* ---- merge.c ---- */

/* Several shards' replies into the one reply that a single Redis would give. */

/* Puts the parts of p, all of which have answered, together: into p->reply, or, if that is long,
 * into p->big, which does it while it is sent. */
void merge_parts(struct pending *p);

/* Is some part an error? */
bool merge_has_error(const struct pending *p);

/* Reads the integer or array head of that type at *at, which moves on. False: there is none. */
bool merge_read_number(const struct buf *reply, size_t *at, char type, uint64_t *ret);

enum merge_result {
	MERGE_MORE,
	MERGE_ENDED,
	MERGE_LOST, /* the rest cannot be made: a shard has lost its part, or sent nonsense */
};

/* Appends about `max` bytes to `bytes`, and maybe sets *piece to what comes behind them. */
enum merge_result merge_next(struct merge *m, struct buf *bytes, size_t max, struct chunk **piece);
void merge_free(struct merge *m);

/* ---- outage.c ---- */

/* Errors that report an outage, and that some clients get as a closed connection instead.
 *
 * Redis has no such errors: when it fails, its connections close. Queue workers reconnect then, but
 * Celery exits at an error that it does not know. A closed connection promises no more than any of
 * these errors does.
 */

/* Returns true if a client of this node finds the primary by connecting again. */
bool outage_clients_rediscover(void);

/* Takes the error that is c's next reply, without its '-'. If the connection is to end in its
 * place, sets c->is_muted; the end of the turn then ends it. `cmd` may be NULL. */
void outage_note_error(struct client *c, const struct command *cmd, const char *text, size_t len);

/* ---- pending.c ---- */

/* Pending replies: the FIFO that keeps the replies of a connection in request order. */

/* Lets the code that keeps a request for later (a retry, a blocking command) follow its pending. */
struct pending_ops {
	/* Optional. Frees that state, just before the pending itself. */
	void (*release)(struct pending *p);
	/* Optional. Called when the reply is no longer needed. */
	void (*abandon)(struct pending *p);
	/* Optional. Returns the bytes that count as the client's while p is open. */
	size_t (*memory)(const struct pending *p);
	/* Optional. Returns true if p keeps waiting although its shard has timed out. */
	bool (*outlasts_outage)(const struct pending *p);
	/* Optional. Finishes p without its absent shard, instead of pending_fail(). */
	void (*give_up)(struct pending *p, const char *not_executed);
};

/* Where a message goes among the replies; see pubsub/push.c. */
enum push_place {
	PUSH_IN_ORDER,     /* in front of the first reply that the shard has not made */
	PUSH_BEHIND_CAUSE, /* behind that one */
	PUSH_LAST,         /* behind all that is under way */
};

/* A pending at the tail of the client's FIFO. Never fails. */
struct pending *pending_create(struct client *c, const struct command *cmd, unsigned parts);
uint64_t pending_token(const struct pending *p);
struct pending *pending_find(uint64_t token);
/* Fast path: writes the whole reply straight to the client's output and frees p. Returns false, and
 * does nothing, unless p is an ordinary single-shard request at the head of its FIFO. */
bool pending_pass_through(struct pending *p, const void *bytes, size_t n);
/* Returns the buffer to which the reply of a shard is appended. */
struct buf *pending_part_begin(struct pending *p, unsigned shard);
/* Returns true if that was the last part. The caller then completes p or sends it again. */
bool pending_part_end(struct pending *p, unsigned shard, bool is_error);
/* Merges the parts, and flushes the replies that are now in order. */
void pending_complete(struct pending *p);
/* All parts have answered and p's command is sent again, in `parts` parts. */
void pending_renew(struct pending *p, unsigned parts);
/* Or, instead of appending: the part's bytes are the loan, which p takes over. */
void pending_part_lend(struct pending *p, unsigned shard, struct loan *loan);
/* Is anybody there to read what p's parts answer? */
bool pending_wants_reply(const struct pending *p);
void pending_free_parts(struct part *parts, unsigned n);
/* Completes p, whose reply has been written to p->reply by the proxy itself. */
void pending_finish(struct pending *p);
/* The running command of c is answered later, by others than shards: until then c runs no more. */
struct pending *pending_block(struct client *c);
/* For an on_done of p, which has a client: moves its reply to a new pending right behind it. The
 * caller finishes that one. */
struct pending *pending_defer_reply(struct pending *p);
/* Have those behind p all been answered? Then their replies become part of p's. */
bool pending_gather(struct pending *p);
/* The client is going away: nobody waits for its pendings any more. */
void pending_abandon(struct client *c);
/* Answers p's client with an error now; the replies of its shards are dropped when they come. */
void pending_fail(struct pending *p, const char *text);
/* The same with the reply that is in p->reply. */
void pending_answer_early(struct pending *p);
/* Returns true if a client waits for p, and is to get an error if a shard does not answer. */
bool pending_may_fail(const struct pending *p);
/* Visits each such pending that waits for `shard`. `visit` may finish it. */
void pending_each_of_shard(unsigned shard, void (*visit)(struct pending *p, void *arg), void *arg);
/* Fails such a pending: with `not_executed` if its request has no effect, else with `otherwise`. */
void pending_give_up(struct pending *p, const char *not_executed, const char *otherwise);
/* The same for every client's request that waits for `shard`. */
void pending_fail_shard(unsigned shard, const char *if_read_only, const char *otherwise);
/* Like pending_count(), without the requests to absent shards that no client waits for. */
uint64_t pending_count_awaited(uint64_t absent_shards);
void pending_keep_slab(struct pending *p, uint32_t unit);
/* Returns the size of the blocks that requests keep, without those of blocking commands. */
uint64_t pending_slab_bytes(void);
/* Frees p's slab blocks, except the first `kept`. */
void pending_give_slab(struct pending *p, uint32_t kept);
uint64_t pending_count(void);
/* Puts bytes of no request between the replies to c, which has pendings: push.c. */
void pending_push(struct client *c, const struct buf *text, unsigned shard, enum push_place place);
/* Call when a shard is sent a request of c that later ones may already follow. c may be NULL. */
void pending_forget_marks(struct client *c);
/* Appends the replies behind p, all finished, to `out`, and forgets their pendings. */
void pending_take_behind(struct pending *p, struct buf *out);
/* Sends what stands behind c's first pending in front of it, as far as it is finished. */
void pending_overtake(struct client *c);
/* Must the client's next command wait until replies have left? */
bool pending_is_crowded(const struct client *c);
/* Asserts the invariants of c's FIFO, in constant time. Not for the callbacks of a pending. */
void pending_assert_order(const struct client *c);

/* ---- unsaved.c ---- */

/* With `appendfsync always` and a failing disk, MISCONF replaces each reply that could show a write
 * which is not on the disk (log/unsynced.h). */

/* Returns the error that replaces a record with REPLY_IS_UNSAVED, or NULL if the record stands. */
const char *unsaved_reply_error(const struct command *cmd, const struct reply_head *head,
				const uint8_t *payload);
/* For a request on several shards, the error depends on whether any of them has changed data. Call
 * the first function with each shard's reply, and the second before they are merged. */
void unsaved_note_part(struct pending *p, const struct reply_head *head);
void unsaved_join_parts(struct pending *p);
/* Returns the error for a read of all shards that does not pass through their workers, or NULL. */
const char *unsaved_read_error(void);

/* ---- written.c ---- */

/* What a connection has written, and whether a failover has lost any of it (ADR 253).
 *
 * WAIT confirms a position in this node's history. A node that has diverged gives that history up,
 * and its peers then acknowledge the position without having the writes. So gossip publishes each
 * such loss first: the partition, and a time before which all writes were kept (mesh/page.h).
 *
 *   SOUND --it wrote such a partition, and was answered after that time--> LOST
 *   LOST --a WAIT has failed--> REPORTED --it writes again--> SOUND, with no writes
 *
 * A write alone does not end LOST, because the WAIT behind it would vouch for the lost one too. An
 * error alone does not, because clients repeat a WAIT that has failed.
 *
 * Only in cluster mode. Without it a node closes its connections instead (redirect/primary.c).
 */

#define WRITTEN_UNANSWERED UINT64_MAX

/* The client is about to write these partitions. A script may write others too. */
void written_note(struct written *w, const struct partset *partitions, bool is_script);

/* All requests of the client have been answered. The turn's time may be from before they ran. */
static inline void written_note_answered(struct written *w)
{
	if (w->answered_us == WRITTEN_UNANSWERED)
		w->answered_us = clock_mono_ns() / 1000;
}

/* Adds all partitions of this node if any script has written beyond its keys since the client's. */
void written_add_undeclared(struct written *w);

/* Returns true in the states LOST and REPORTED. To judge acknowledgements, read those first. */
bool written_is_lost(struct written *w);

/* Without cluster mode: returns true until the latest loss has been taken. WAIT counts nothing new
 * meanwhile. */
bool written_has_untracked_loss(void);
/* Returns when it was found. The caller closes the connections that may have written before. */
uint64_t written_take_untracked_loss(void);

#endif
