/* What the files of src/report share. Functions with an `out` append to it. */
#ifndef BULKHEAD_REPORT_REPORT_LOCAL_H
#define BULKHEAD_REPORT_REPORT_LOCAL_H

#include "bulkhead/metrics/snapshot.h"
#include "bulkhead/report/report.h"

/* ---- health/ ---- */

const char *health_kind_name(enum health_kind kind);
const char *health_severity_name(enum health_kind kind); /* "error" or "warning" */

/* Writes the member "conditions" of an open object. */
void health_write_json(const struct health *health, struct buf *out);

/* Returns true if the node's clients get errors that another node may not give. An ordinary
 * failover does not count, because all nodes would fail the probe at once. */
bool readiness_is_lost(const struct node *node);

/* Returns the commands per second of a shard, with the proxies' direct reads. */
uint64_t watch_ops_per_sec(uint32_t shard);

/* What proxies and workers count alike. All zero for other roles. */
struct work {
	uint64_t commands, cpu_us, resident_bytes;
	const struct command_counter *counters;
	const uint64_t (*latency)[LATENCY_BUCKETS];
};
struct work work_of(const struct node *node, enum role role, uint32_t index);

/* ---- figures.c ---- */

/* The node as a whole, at one moment. */
struct reading {
	struct node_view view;
	struct totals totals;
	struct health health;
	struct figures figures;
};

/* The caller calls health_fini(). */
void reading_take(const struct node *node, struct reading *ret);

/* The texts in `ret` are valid until the next call. */
void figures_of_process(const struct node *node, const struct role_status *slot,
			struct figures *ret);

/* Returns "starting", "syncing", "ready" or "stopping". */
const char *node_state(const struct node *node);

/* ---- figure_formats.c ---- */

/* Writes the figures of one JSON object (NULL: the outermost) as members of the open object. */
void figures_write_json(const struct figures *all, const char *object, struct buf *out);
/* The same, as a nested object. */
void figures_write_object(const struct figures *all, const char *object, struct buf *out);
/* Each sample gets the labels that the writer holds. */
void figures_write_metrics(const struct figures *all, struct metrics_writer *w);

/* ---- slot_report.c ---- */

/* Writes "3d 4h", "5m 6s" or "7s". */
void format_age(uint64_t ms, char *dst, size_t size);

/* Returns the name of the slot's state, or "frozen" or "stalled". */
const char *slot_report_state(const struct node *node, const struct role_status *slot);

/* Returns true if the process is up and has a heartbeat. */
bool slot_report_is_up(const struct node *node, const struct role_status *slot);

/* Returns the time since the process became ready, or 0. */
uint64_t slot_report_up_ms(const struct role_status *slot);

/* Returns how a worker was started, such as "warm", or "-". */
const char *slot_report_start(const struct role_status *slot);

/* Returns true if a worker is loading its files, and then how far it is. */
bool slot_report_is_loading(const struct role_status *slot, uint32_t *ret_thousandths);

/* Returns the text for a result of log_words_refusal(). */
const char *slot_report_wal_cause(int refusal);

/* Returns the errno of the WAL write that a loading worker is retrying, or 0. */
int slot_report_awaited_disk(const struct node *node, const struct role_status *slot);

/* Writes what an operator should know about the slot besides its state; may be empty. */
void slot_report_note(const struct node *node, const struct role_status *slot, char *dst,
		      size_t size);

/* ---- search_report.c ---- */

/* Each does nothing on a node without a search process. */
void search_report_health(const struct node *node, struct health *h);
void search_report_text(const struct node *node, struct buf *out);
void search_report_json(const struct node *node, const struct figures *of_node, struct buf *out);
void search_report_metrics(const struct node *node, struct metrics_writer *w);

/* Returns true for a search process that starts for the first index or stops after the last. */
bool search_is_changing(const struct role_status *slot);

/* Writes the note of a search process that is up. */
void search_report_note(const struct node *node, char *dst, size_t size);

/* ---- metrics/ ---- */

typedef void (*hotkeys_samples_fn)(const struct node *node, const struct key_samples *sets,
				   unsigned count);

/* Samples keys for the server itself, or returns false if a measurement is running. `bulkheadctl
 * hotkeys` ends this one early, and `done` then gets no samples. */
bool hotkeys_sample(const struct node *node, uint64_t seconds, hotkeys_samples_fn done);

/* Name a colocate rule that would end most cross-shard requests, if there is one. */
void colocate_hint_text(const struct node *node, struct buf *out);
void colocate_hint_json(const struct node *node, struct buf *out);

#endif
