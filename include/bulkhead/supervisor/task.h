/*
 * A task is a module that runs in the supervisor's event loop. It has one row in the table of
 * src/supervisor/tasks.c, and every member of a row is optional. Each kind of function is called in
 * the order of the rows.
 */
#ifndef BULKHEAD_SUPERVISOR_TASK_H
#define BULKHEAD_SUPERVISOR_TASK_H

#include "bulkhead/supervisor/roles.h"

enum health_kind {
#define CONDITION(id, name, severity) HEALTH_##id,
#include "bulkhead/supervisor/conditions.def"
#undef CONDITION
	HEALTH_KINDS
};

enum {
	HEALTH_TEXT_MAX = 384,
	HEALTH_EVENT_MS = 600000, /* for which an event that leaves no state is reported */
};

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

/* Inserts a condition after the others of its kind, unless one of them has the same text. */
void health_add(struct health *h, enum health_kind kind, const char *detail, const char *format,
		...) __attribute__((format(printf, 4, 5)));

/* Formats "3 s so far". It is returned by value, so that it can be an argument of health_add(). */
struct amount {
	char text[64];
};
struct amount amount(uint64_t n, const char *unit);

struct task {
	/* Runs once, when the shared memory exists and no process has been started. It may block,
	 * and may end the start with fatal(). */
	void (*open)(const struct node *node);
	/* Runs every TICK_MS, also while the node starts and stops. It must not block. */
	void (*tick)(const struct node *node);
	/* Runs once, after the event loop has ended. It does not run if an upgrade has replaced the
	 * program. */
	void (*on_exit)(const struct node *node);
	/* Reports the task's present conditions with health_add(). It reads only memory. */
	void (*check_health)(const struct node *node, struct health *h);
	bool needs_gossip; /* only a member of a cluster has this task */
};

/* For src/supervisor. The rows must outlive the calls below. */
void tasks_open(const struct node *node, const struct task *rows, size_t count);
void tasks_tick(const struct node *node);
void tasks_exit(const struct node *node);

void tasks_check_health(const struct node *node, struct health *h);

#endif
