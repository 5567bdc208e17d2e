/* What the node tells operators and their tools: health, status, metrics and hot keys. No function
 * blocks or waits for another process. Those with an `out` append to it. */
#ifndef BULKHEAD_REPORT_REPORT_H
#define BULKHEAD_REPORT_REPORT_H

#include "bulkhead/info/figures.h"
#include "bulkhead/ipc/hotkeys.h"
#include "bulkhead/ipc/key_samples.h"
#include "bulkhead/supervisor/admin.h"
#include "bulkhead/supervisor/task.h"

/* ---- tasks ---- */

/* Measures each shard's throughput, and detects stalls that its worker cannot report. */
void watch_tick(const struct node *node);
void watch_check_health(const struct node *node, struct health *h);

/* Finds the partitions that a restore of the cluster has left without data. */
void restore_watch_tick(const struct node *node);
void restore_watch_check_health(const struct node *node, struct health *h);

/* Looks for a colocate rule to recommend while cross-shard requests dominate. */
void colocate_hint_tick(const struct node *node);

/* ---- health ---- */

/* The one evaluation of the node's health (ADR 66). The caller calls health_fini(). */
void health_evaluate(const struct node *node, struct health *ret);
void health_fini(struct health *health);

/* Writes a line for each condition. */
void health_write_text(const struct health *health, struct buf *out);

/* Counts the partitions that replica-priority 0 leaves without a successor for their primary. With
 * `is_own_only`, only those that this node leads. */
unsigned health_count_barred(const struct node *node, bool is_own_only);

/* ---- answers to bulkheadctl ---- */

void status_text(const struct node *node, struct buf *out);
void status_json(const struct node *node, struct buf *out);
/* Reads /proc, which takes well under a millisecond per process. */
void status_ps(const struct node *node, struct buf *out);

/* Draws how far the shards have loaded their files, if stderr is a terminal. The next line of the
 * log covers it. */
void status_draw_progress(const struct node *node);

/* Write all metrics, as the records of metrics/snapshot.h or in Prometheus' text format. */
void exposition_write_samples(const struct node *node, struct buf *out);
void exposition_write_text(const struct node *node, struct buf *out);

/* Runs `bulkheadctl hotkeys`; `argv` are the words after its name. The answer comes later. */
void hotkeys_run(const struct node *node, struct admin_client *client, uint32_t argc,
		 const char *const *argv);
void hotkeys_take_samples(const struct node *node, const struct role_status *from,
			  const struct control_message *msg);
void hotkeys_take_report(const struct node *node, const struct role_status *from,
			 const struct control_message *msg);

/* ---- only on a member of a cluster ---- */

#define AWAITS_CLUSTER_TEXT "the node is empty and has not met its cluster"
#define AWAITS_CLUSTER_ADVICE \
	"start a member that has the data, or for a new cluster every node in peers"

/* Copies the status that gossip has published. Returns false if it is stale. */
bool cluster_status_read(const struct node *node, struct figure_source *v);

void cluster_status_text(const struct node *node, struct buf *out);
void cluster_status_json(const struct node *node, struct buf *out);

#endif
