/* The node-wide rules that hold or refuse a request. They can change between two attempts, so first
 * attempts (dispatch.c) and retries (again.c) both ask here. The node's role is checked by the
 * worker, on every attempt. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_ADMIT_H
#define BULKHEAD_PROXY_ROUTING_ADMIT_H

#include "proxy.h"

/* The rules, in the order in which they apply. */
enum admission {
	ADMIT_RUN,
	ADMIT_READ_ONLY,   /* refused: the node follows a Redis */
	ADMIT_UNSAVED,     /* refused: stop-writes-on-bgsave-error */
	ADMIT_NO_REPLICAS, /* refused: min-replicas-to-write */
	ADMIT_PAUSED,      /* held: CLIENT PAUSE, MIGRATE or a shutdown */
	ADMIT_EVICTING,    /* held: a full cache makes room first */
	ADMIT_INDEXING,    /* held: the search process catches up first */
};

typedef void (*admit_visit_fn)(const struct command *cmd, uint32_t argc, const struct arg *argv,
			       void *arg);

struct admit_request {
	/* Of all its commands (enum command_flag). CMD_MAY_REPLICATE includes scripts that may
	 * write. */
	uint32_t flags;
	bool is_of_loader;
	/* Visits its commands: itself, or those of an EXEC. */
	void (*each)(const void *source, admit_visit_fn visit, void *arg);
	const void *source;
};

/* Returns true if no rule is in force, so that the caller need not describe its request. */
bool admit_is_open(void);
/* Returns the first rule that stops the request, or ADMIT_RUN. */
enum admission admit(const struct admit_request *r);

#endif
