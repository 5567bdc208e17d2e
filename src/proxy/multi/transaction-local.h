/* The queue of a MULTI and what is left to do once the shards have answered its EXEC. */
#ifndef BULKHEAD_PROXY_MULTI_TRANSACTION_LOCAL_H
#define BULKHEAD_PROXY_MULTI_TRANSACTION_LOCAL_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/search_place.h"
#include "bulkhead/command/transaction.h"
#include "multi/transaction.h"

/* In the queue; the arguments' lengths (u32 each) and bytes follow, padded to 8. */
struct queued {
	uint16_t command;
	uint16_t db;
	uint8_t shard; /* the one that runs it, NO_SHARD: that of its keys, or REFUSED */
	uint8_t mode; /* that of the connection at its place; 0: the one when the request is sent */
	bool is_placed;   /* a proxy command for which the shards run and answer a command too */
	bool is_unlogged; /* a forecast has refused it, so ACL LOG lacks it until its turn */
	uint32_t argc;
	uint64_t bytes; /* of all of it */
};

enum {
	NO_SHARD = TRANSACTION_BY_KEYS,
	REFUSED = 254, /* since it was queued: EXEC has an error in its place */
};

struct queued_search {
	size_t at; /* in the queue */
	struct search_plan plan;
	struct buf answer; /* if it has run before the transaction */
	struct buf needs;  /* its last answer that began with SEARCH_NEEDS_MARK */
};

struct transaction_searches {
	struct buf all;       /* struct queued_search */
	uint32_t place_count; /* all of them or 0: transaction_searches_place() */
	uint32_t answered;    /* of those, the first so many are ready for the next attempt */
	uint32_t replied;     /* and the first so many are in the reply of EXEC */
	uint32_t attempts;    /* that were undone */
	size_t answer_bytes, needs_bytes;
	bool has_write_after_search; /* or a script */
	bool has_obstacle;           /* a command after the commit, which no search may overtake */
	bool has_had_barrier;
	struct search_overlays overlays;     /* of the last plans */
	const struct queued_search *running; /* NULL unless it has a place */
	struct buf exec;                     /* in RESP, under the name that the client has used */
};

/* The ACL rules of the scripts and index definitions from a place on. */
struct placed_rules {
	size_t at;       /* in the queue: the first of them */
	struct buf text; /* as user.selectors; empty for a user without limits */
};

struct transaction {
	struct buf queue; /* struct queued … */
	uint32_t count, args;
	unsigned db;             /* that the next command is for */
	uint32_t flags;          /* of the shards' commands, without CMD_FREES */
	bool only_frees;         /* all of them that write have it */
	uint64_t channel_shards; /* of its PUBLISH and SPUBLISH commands */
	uint64_t shards;         /* whose keys they have */
	uint32_t home_votes;     /* see vote_for_home() */
	unsigned home;
	uint64_t send_bytes; /* of memory that sending them will take */
	uint32_t of_proxy;   /* commands that no shard runs */
	bool is_spoilt;
	bool has_substitutes; /* commands that were replaced by their shard_command */
	bool is_uncounted;    /* as in Redis, EXEC counts after its commands */
	/* transaction_lead.c */
	size_t cut;        /* in the queue: the proxy commands that begin before it run first */
	bool is_unsent;    /* they are running */
	bool is_leading;   /* the shards' reply has yet to be looked at */
	bool has_set_up;   /* one of them has an effect, so EXEC cannot fail as a whole */
	refusal_fn refuse; /* set if a command may change the rights for the later ones */
	const struct command *obstacle; /* if commands are overtaken: it rules out another cut */
	struct transaction_searches searches;
	/* transaction_forecast.c */
	bool needs_forecast;      /* a command may change the connection before a key command */
	bool tracks_early;        /* the request tracks reads by a forecast */
	struct buf rules;         /* struct placed_rules, in the order of the queue */
	struct buf invalidations; /* see invalid_tell_early() */
	/* transaction_place.c */
	struct settings *settings; /* before EXEC; NULL unless a CONFIG SET is placed */
	size_t reset_at;           /* in the queue: the first placed CONFIG RESETSTAT */
	bool has_places;
	bool ends_with_place;    /* the request does, for a later LATENCY */
	uint64_t sent_us;        /* on the wall clock; 0: the request is not sent yet */
	uint32_t usec;           /* that the request took */
	struct buf notes;        /* of the shards: each a struct reply_head and its payload */
	size_t noted;            /* those up to here have taken effect */
	uint32_t noted_commands; /* they cover so many commands of the request */
	size_t counted;          /* the errors among those from here on are in no statistics yet */
	struct slow_sender *sender; /* if there are notes */
	/* transaction_reply.c */
	struct pending *answer; /* the reply of EXEC, which grows; else NULL */
	struct buf of_shards;   /* elements, up to `used` in the answer */
	size_t used;
	uint32_t elements;       /* that are used */
	size_t rules_used;       /* in `rules` */
	struct buf led;          /* the replies of the commands that ran before the request */
	struct buf steps, views; /* struct step and struct view, until the reply is past the cut */
	size_t step;             /* the current one */
	bool runs_placed;        /* the shards do their part of the running command */
	size_t at;               /* in the queue: the next command */
};

struct transaction_item {
	const struct command *cmd;
	struct queued q;
	const struct arg *argv; /* until the next one */
};

/* Is its reply the proxy's business? */
static inline bool transaction_is_ours(const struct transaction_item *it)
{
	return it->cmd->where == RUN_PROXY || it->q.shard == REFUSED;
}

/* The command at *at, which moves on; false: there are no more. */
bool transaction_next(const struct transaction *t, size_t *at, struct transaction_item *ret);
void transaction_free(struct transaction *t);
/* Marks the command, which begins at `at`, as REFUSED if `refuse` has an error for it. */
void transaction_judge(struct client *c, struct transaction *t, struct transaction_item *it,
		       size_t at, refusal_fn refuse);
/* Returns the queued.mode for a client with that protocol and those flags. */
uint8_t transaction_mode(int resp, uint32_t flags);
/* Makes the key command that begins at `at` run in the mode that c has now. */
void transaction_keep_mode(const struct client *c, struct transaction *t,
			   struct transaction_item *it, size_t at);

/* Returns the flags of the shards' commands together. */
uint32_t transaction_flags_of(const struct transaction *t);
struct watcher_id transaction_watcher_of(const struct client *c);
/* Keeps c's watcher on its shards until c's last request, which may be retried, has ended. */
void transaction_hold_watcher(struct client *c);

/* Counts a queued command for which the shards count an internal one, which INFO does not show. */
void transaction_count_substitute(const struct command *cmd);

/* Puts the reply of EXEC together, and runs what is the proxy's for it. Takes over t, and the
 * shards' reply (an array; NULL: they had nothing to do). The end of the turn begins with it. */
void transaction_answer(struct client *c, struct transaction *t, struct buf *of_shards);

/* Returns the transaction if p is the request of one that has proxy commands, and else NULL. */
struct transaction *transaction_of_request(const struct pending *p);

/* ---- transaction_request.c ---- */

/* Sends the shards' commands of t, which is c's. A refusal is c's next reply. */
enum dispatch_result transaction_send(struct client *c, const struct transaction *t);
struct transaction_head transaction_head_of(const struct client *c, uint32_t flags, uint32_t count);

/* ---- transaction_forecast.c ---- */

/* Makes the key command that begins at `at` run with the rules of that user. */
void transaction_keep_rules(struct transaction *t, const struct transaction_item *it, size_t at,
			    const struct user *u);
/* Returns the rules that begin at `at`, or NULL. Each walk starts with *used = 0. */
const struct buf *transaction_rules_at(const struct transaction *t, size_t at, size_t *used);
/* Forgets the rules from that place on. */
void transaction_drop_rules(struct transaction *t, size_t from);
/* For an EXEC that fails as a whole, which may depend on a foreseen login: logs those that fail. */
void transaction_log_logins(const struct client *c, const struct transaction *t);
/* Judges the key commands from `from` on, and sets their modes. c has the state of that place. */
void transaction_forecast(const struct client *c, struct transaction *t, size_t from);

/* ---- transaction_order.c ---- */

/* Returns true for MIGRATE, and for a change of subscriptions. */
bool transaction_can_be_overtaken(const struct command *cmd);
/* These append steps for a shard_overtaken. The second returns the shards that they need. */
void transaction_order_begin(const struct client *c, struct buf *out);
uint64_t transaction_order_add(const struct transaction_item *it, struct buf *out);
void transaction_order_end(const struct transaction *t, struct buf *out);

/* ---- transaction_lead.c ---- */

/* Decides which proxy commands run before the key commands. Returns false if their rights cannot
 * be known, and has then answered EXEC with an error. */
bool transaction_lead_plan(struct client *c, struct transaction *t, refusal_fn refuse);
/* Sends the key commands of c->answering, or parks c. Their reply arrives in of_shards. */
void transaction_lead_send(struct client *c);

/* ---- transaction_place.c ---- */

/* Decides which proxy commands are placed, once the cut is known. The first key command begins at
 * `first_key`, and the last one ends at `last_key`. */
void transaction_places_plan(struct transaction *t, size_t first_key, size_t last_key);
void transaction_places_free(struct transaction *t);
/* Returns true if the command shows or resets the slow log or the latency events. */
bool transaction_is_of_logs(const struct command *cmd);
/* Returns true if the shards have a part in the reply of this placed command. */
bool transaction_is_report(const struct command *cmd);
/* Appends that reply to the answer, given the proxy's and the shards'. */
void transaction_merge_report(struct transaction *t, const struct command *cmd, struct arg own,
			      struct arg placed);
/* Logs the notes about the request's first `count` commands. c may be NULL. */
void transaction_apply_notes(struct client *c, struct transaction *t, uint32_t count);
/* Adds the errors among the applied notes to the statistics. */
void transaction_count_errors(struct transaction *t);

/* ---- transaction_search.c ---- */

/* Call it before each command is appended to the queue. */
void transaction_searches_note(struct transaction *t, const struct command *cmd);
/* At EXEC: gives the searches places, unless a single one is all that reads or writes data. */
void transaction_searches_place(struct transaction *t, bool is_watching);
void transaction_searches_free(struct transaction *t);
/* For a walk through the queue: returns the search, and counts it, if `cmd` is one with a place. */
struct queued_search *transaction_searches_next(const struct transaction *t,
						const struct command *cmd, uint32_t *passed);
/* Replaces the plans by those in a reply, or by none. Returns false in the latter case. */
bool transaction_searches_take_plans(struct transaction *t, struct arg reply);
/* Runs the searches that must precede the next attempt. Returns DISPATCH_NEXT once all have their
 * answers, and DISPATCH_DONE if it has answered EXEC with an error. */
enum dispatch_result transaction_searches_run(struct client *c, transaction_run_fn run);
/* Makes all searches wait for the commit, so that an undone attempt can be sent again at once.
 * Returns false, and changes nothing, after an attempt or if a cursor may have to hold its rows. */
bool transaction_searches_postpone(struct transaction *t);
/* Returns true if the shards' reply asks for another attempt. Then that reply is empty, and the
 * client has t again. */
bool transaction_searches_retry(struct client *c, struct transaction *t, struct buf *reply);

#endif
