/*
 * Private to step_kill: a worker's transaction, stopped after every instruction.
 *
 *   step_kill.c   the tracer: which instructions, and what is made of each
 *   step_image.c  the two sets of segments and copies of them
 *   step_shard.c  what runs inside: commands in transactions, the successor's recovery, digests
 *   step_cases.c  the list of what is interrupted
 */
#ifndef BULKHEAD_TESTS_PROCESS_STEP_H
#define BULKHEAD_TESTS_PROCESS_STEP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/shard.h"

#define STEP_ARENA_BYTES (64ull << 20)
#define STEP_NOW_MS UINT64_C(1750000000000) /* the wall clock of every case */
enum { STEP_LATER_MS = 10000 };             /* the command runs so much later than its setup */

/* ---- step_cases.c ---- */

enum outcome {
	BEFORE_OR_AFTER, /* exactly one of two states */
	SAME_CONTENT,    /* background work that changes no key */
	FEWER_KEYS,      /* background work that removes keys, one transaction after the other */
};

struct step_case {
	const char *name;
	const char *setup;   /* commands, separated by "|" */
	const char *command; /* NULL: work */
	void (*work)(struct shard *sh);
	enum outcome outcome;
	bool is_long; /* too many instructions for the short run */
};
extern struct step_case step_cases[];
extern size_t step_case_count;
/* Setup that all cases share: keys of every size and kind. */
extern const char step_base_setup[];
/* Fills step_cases. False, with its name, if a write command has neither a case nor an example. */
bool cases_init(const char **ret_missing);

/* ---- step_image.c ---- */

/* Arena and shardpage of one shard. */
struct segments {
	int arena_fd, page_fd;
	uint8_t *arena, *page; /* mapped by the tracer, anywhere */
	uint64_t high;         /* arena bytes that may be other than zero */
};

/* Everything of them that means something. */
struct image {
	uint8_t *arena, *page, *undo;
	uint64_t arena_len, undo_len;
};

void segments_create(struct segments *s, const char *name);
void image_take(struct image *image, struct segments *s);
/* Like image_take(), if anything differs; returns whether. */
bool image_update(struct image *image, struct segments *s);
void image_restore(const struct image *image, struct segments *s);

/* ---- step_shard.c ---- */

/* What must be equal: the data, and what is committed together with it. */
struct state {
	uint8_t content[KEYSPACE_DIGEST_BYTES];
	uint64_t keys[BH_MEMBER_DBS], expires[BH_MEMBER_DBS];
	uint64_t scripts; /* and functions */
	uint64_t used_bytes, applied, reply_tail, done, hlc;
};
bool state_equal(const struct state *a, const struct state *b);
uint64_t state_keys(const struct state *s);

/* In a child: maps the segments where a worker has them and attaches to what is in them. */
void shard_open(struct shard *sh, const struct segments *s);
void shard_format(struct shard *sh, const struct segments *s);
/* Each command in a transaction of its own. */
void shard_run_all(struct shard *sh, const char *commands);
/* Parses the command first, so that only the transaction lies between the two stops of the
 * tracer. */
void shard_prepare(struct shard *sh, const struct step_case *c);
void shard_run_prepared(struct shard *sh, const struct step_case *c);
/* The successor: recovers; the structure must be whole. Ends the process with a reason if not. */
void shard_recover(struct shard *sh);
void shard_verify(const struct shard *sh, const char *when);
void shard_state(const struct shard *sh, struct state *out);
/* The shard can be worked with: writes, reads, removes, and is whole after it. */
void shard_exercise(struct shard *sh);

#endif
