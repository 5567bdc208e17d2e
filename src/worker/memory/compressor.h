/* Decides when compression passes run and dictionaries are trained (ADR 262). All functions run
 * between transactions. */
#ifndef BULKHEAD_WORKER_MEMORY_COMPRESSOR_H
#define BULKHEAD_WORKER_MEMORY_COMPRESSOR_H

#include <ev.h>

#include "bulkhead/store/compress.h"
#include "memory/training.h"

struct worker;

/* It runs a pass, waits for the training that has followed one, or does neither. */
struct compressor {
	struct compress_pass pass;
	struct training training;
	bool is_passing;
	bool found_too_little; /* for a dictionary, in the last pass that was filling up */
	unsigned futile;       /* trainings in a row that have found no better dictionary */
	/* The current dictionary's stored bytes for each plain one, after the last training; 0 if
	 * that is not known yet. */
	double trained_ratio;
	/* Values of other dictionaries have had no room to move to the one with this id. */
	uint64_t crowded_id;
	/* The end of the WAL by then. Replaying it would compress all values with that dictionary,
	 * and they would not fit, so a checkpoint has to replace it. */
	uint64_t crowded_lsn;
	/* Monotonic times before which no pass begins, unless it has to make room: when new values
	 * will be idle, and when the cost of the last walk has been spread. */
	uint64_t not_before_ms, rested_ms;
	uint64_t next_slice_ns;
	struct ev_timer wakeup;
	/* When the pass began: */
	uint64_t begun_ms, pending_bytes, data_bytes, retirements, codec_ns;
	uint64_t pass_ns; /* that it has taken since */
	struct codec_stats published;
	uint64_t load_checked_bytes;
};

void compressor_apply_settings(struct worker *w);
/* Frees and retires dictionaries, starts a pass if one is due, and publishes the figures. */
void compressor_tick(struct worker *w);
/* Runs one short slice if it is due. Returns true if it did. */
bool compressor_step(struct worker *w);
/* Returns true if compression is expected to make room, so that eviction or a refusal can wait. */
bool compressor_can_make_room(const struct worker *w);
/* Takes one step towards that, at once. It may sleep briefly for the trainer. */
void compressor_make_room(struct worker *w);
/* Delays a shard that would fill up before its first dictionary is ready. */
void compressor_await_dictionary(struct worker *w);
/* During recovery: near a limit, compresses what has been loaded, and has the rest compressed as it
 * arrives. That blocks until a dictionary has been trained. */
void compressor_follow_load(struct worker *w);

#endif
