/* Counts of outcomes by command, with the first difference of each. */
#ifndef BULKHEAD_CTL_SHADOW_REPORT_H
#define BULKHEAD_CTL_SHADOW_REPORT_H

#include "shadow/call.h"

enum outcome {
	OUTCOME_SAME,
	OUTCOME_DIFFERENT,
	OUTCOME_INCONCLUSIVE, /* different, but concurrency or timing can explain it */
	OUTCOME_SKIPPED,      /* not mirrored, by rule */
	OUTCOME_DROPPED,      /* not mirrored or not answered: the secondary was slow or down */
	OUTCOME__COUNT,
};

/* Counts the call and its parts. */
void report_count(const struct call *c, enum outcome outcome);
/* Counts one call as different; `reply` is the secondary's. */
void report_difference(const struct call *c, const char *reply, size_t len);
void report_message(bool is_from_primary);

/* Differences of this command are inconclusive. False if there are too many unknown names. */
bool report_ignore(const char *command);

/* A line on standard error, unless writing it would block. */
void report_notice(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* To standard output. Returns the number of differences. */
uint64_t report_print(bool is_json);

#endif
