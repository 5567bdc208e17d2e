/* Figures: what this proxy counts. */
#ifndef BULKHEAD_PROXY_STATS_STATS_H
#define BULKHEAD_PROXY_STATS_STATS_H

#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/info/totals.h"

struct client;
struct command;
struct relay_question;

/* This proxy has run `cmd` itself, in `ns` nanoseconds. Returns the microseconds. */
uint64_t stats_count_command(const struct command *cmd, uint64_t ns);
/* The same for `n` calls of that duration. */
void stats_count_calls(const struct command *cmd, uint64_t ns, unsigned n);
/* The time of a command of several parts, each of which its shard has counted otherwise. */
void stats_count_latency(const struct command *cmd, uint64_t usec);
/* Latency is measured for one request of a client at a time, which in a pipeline is the last one.
 * The first is called after the client's commands have run, unless one is being timed, and the
 * second when c->timed is answered. Both use the clock of the event loop's turn. */
void stats_time_request(struct client *c);
void stats_end_request(struct client *c);
/* An error reply goes to a client; `text` is what follows the '-': "CODE words". */
void stats_count_error(const char *text, size_t len);
/* The same for `n` that commands of a transaction or script have answered. */
void stats_count_errors(const char *text, size_t len, uint64_t n);
/* "WRONGTYPE Operation against" gives WRONGTYPE; a text without a code counts as ERR. */
size_t stats_error_code(const char *text, size_t len, const char **ret);

/* CONFIG RESETSTAT: this proxy's part. The question is empty. */
void stats_answer_reset(const struct relay_question *q);

#endif
