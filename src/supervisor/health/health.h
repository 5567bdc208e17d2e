/* The one evaluation of the node's health (ADR 66). `bulkheadctl health` and `status` print it; the
 * probes, the status page, `top` and the alerts get it through the metrics. Supervisor only. */
#ifndef BULKHEAD_SUPERVISOR_HEALTH_HEALTH_H
#define BULKHEAD_SUPERVISOR_HEALTH_HEALTH_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

enum health_kind {
#define CONDITION(id, name, severity) HEALTH_##id,
#include "health/conditions.def"
#undef CONDITION
	HEALTH_KINDS
};

enum { HEALTH_TEXT_MAX = 384 };

struct health_condition {
	enum health_kind kind;
	/* Becomes a metric label on a port without authentication. So it holds nothing that clients
	 * wrote, and no figure that changes while the condition lasts. */
	char text[HEALTH_TEXT_MAX];
	char detail[SLOT_REASON_MAX]; /* only for the control socket; may be empty */
};

struct health {
	const char *state; /* "ok" (perhaps with warnings), "degraded", "starting" or "stopping" */
	bool is_ok, is_degraded;
	bool is_impaired; /* it is ok for programs, but people are told of harm to the data */
	/* In the order of conditions.def, so errors come first. At most one of each kind for each
	 * process or peer, and no two with the same text. */
	struct health_condition *condition;
	size_t count;
};

/* Reads only memory, so it never blocks. The caller calls health_fini(). */
void health_evaluate(struct supervisor *sup, struct health *ret);
void health_fini(struct health *health);

/* Counts the partitions that replica-priority 0 leaves without a successor for their primary. With
 * `is_own_only`, only those that this node leads. */
unsigned health_count_barred(const struct supervisor *sup, bool is_own_only);

const char *health_kind_name(enum health_kind kind);
const char *health_severity_name(enum health_kind kind); /* "error" or "warning" */

/* Appends a line for each condition. */
void health_write_text(const struct health *health, struct buf *out);

/* Appends the members "health" and "conditions" to an open object. */
void health_write_json(const struct health *health, struct buf *out);

#endif
