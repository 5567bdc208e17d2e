/*
 * A service is a child program that has no role slot. Each has a row in services.def, and a module
 * that defines its `calls`. The supervisor starts, watches, restarts and reaps the processes under
 * the same policy as the roles, and counts their memory. Functions block only where they say so.
 */
#ifndef BULKHEAD_SUPERVISOR_SERVICE_H
#define BULKHEAD_SUPERVISOR_SERVICE_H

#include <sys/types.h>

#include "bulkhead/supervisor/node.h"

enum service_id {
#define SERVICE(id, ...) SERVICE_##id,
#include "bulkhead/supervisor/services.def"
#undef SERVICE
	SERVICES
};

/* One process of a service, or the place for the next one. */
struct service {
	const struct node *node;
	enum service_id id;
	pid_t pid;         /* 0: none */
	void *owner;       /* from struct launch */
	uint32_t still_ms; /* since its last sign of life */

	/* How it has ended. */
	int exit_code, signal; /* -1 and the signal, or the code and 0 */
	bool was_asked;        /* by service_restart() or service_stop() */
	bool has_timed_out;    /* it was killed after limit_ms */
};

struct service_calls {
	/* With these two, one process is kept running: `start` calls service_spawn() and returns
	 * its result. It is called whenever there is no process, the backoff is over and
	 * `is_wanted` agrees. Without them, the module calls service_spawn() as often as it needs a
	 * process. */
	bool (*is_wanted)(const struct service *s);
	int (*start)(const struct service *s);

	/* The others are optional. */
	void (*on_message)(const struct service *s, const void *data, size_t len); /* on the link */
	/* Returns how long it may give no sign of life before it is killed. */
	uint32_t (*silence_ms)(const struct service *s);
	/* Follows its last message. The process has been reaped, so service_pid() omits it. */
	void (*on_exit)(const struct service *s);
};

#define SERVICE(id, name, program, link, memory, limit_ms, backoff_max_ms, calls) \
	extern const struct service_calls calls;
#include "bulkhead/supervisor/services.def"
#undef SERVICE

struct service_row {
	const char *name; /* in the log and in bulkheadctl ps; NULL: it is not listed */
	const char *program;
	/* Its connection to the supervisor, whose end never blocks. A pipe leads from the child.
	 * LINK_POLLED is a stream that does not block the child either. */
	enum { LINK_NONE, LINK_PIPE, LINK_STREAM, LINK_POLLED, LINK_PACKETS } link;
	/* A loan comes from the reserve above the data's share of node-memory, and includes what
	 * the process maps. CHARGE_LOAD is a loan of private memory that counts only up to 2 %. */
	enum { CHARGE_OWN, CHARGE_LOAN, CHARGE_LOAD } memory;
	/* Kept running: its time to exit after SIGTERM. On demand: its time to live, or 0. */
	uint32_t limit_ms;
	uint32_t backoff_max_ms; /* 0: as for a role */
	const struct service_calls *calls;
};

/* What a child can get in place of a descriptor. */
enum {
	FD_LINK = -1,        /* its end of the link */
	FD_GOSSIP_PAGE = -2, /* read-only */
	/* Only as `in`: a socket with one CONTROL_LISTENER for each listener of that port. */
	FD_PRIMARY_PORT = -3,
	FD_ADMIN_PORT = -4,
	FD_NO_PORT = -5,
	FD_CLIENT = -6, /* only as `in`: a connection to proxy 0, with all permissions */
};

enum { LAUNCH_ARGS_MAX = 24, DECIMAL_BYTES = 24 };

struct launch {
	const char *args[LAUNCH_ARGS_MAX]; /* after the program's name, up to the first NULL */
	/* Copies become its descriptors 0, 1 and 3. With 0, it gets the supervisor's standard
	 * input, standard output and log. Descriptor 2 is the log. */
	int in, out, extra;
	int nice;            /* added to the supervisor's */
	const char *dir;     /* its working directory, if that exists; NULL: the supervisor's */
	bool reads_settings; /* it inherits the variables that hold secret settings */
	/* For a row without a program: the whole command line instead of `args`, and the file. */
	char *const *argv;
	const char *path;
	/* Writes to the link before the process starts. Returns 0 or a negative errno. */
	int (*greet)(const struct node *node, int link);
	/* Gets the supervisor's end of the link, which is then the caller's to read and close. */
	int *ret_link;
	void *owner;
};

/* A number as an argument, valid until the end of the block. */
#define DECIMAL(n) service_decimal((char[DECIMAL_BYTES]){ 0 }, (n))
const char *service_decimal(char text[DECIMAL_BYTES], uint64_t n);

/* Starts a process. Returns 0 or a negative errno. */
int service_spawn(const struct node *node, enum service_id id, const struct launch *launch);
/* The same for the time before the event loop: blocks until the process has ended, and describes
 * that in *ret. No call follows. */
int service_run(const struct node *node, enum service_id id, const struct launch *launch,
		struct service *ret);
/* Takes over a child that has not been reaped. Returns false and sets errno on failure. */
bool service_adopt(const struct node *node, enum service_id id, pid_t pid, void *owner);
/* Keeps the service's program as it is now, even if the node adopts another one. At the start:
 * fatal(EX_OSFILE) if a program is missing. */
void service_pin(const struct node *node, enum service_id id);

const struct service_row *service_row(enum service_id id);
/* Returns the process after `previous`, or the first for NULL. Returns NULL at the end. */
const struct service *service_next(const struct service *previous);
/* These return the service's oldest process, or NULL and 0. */
const struct service *service_find(enum service_id id);
pid_t service_pid(enum service_id id);
bool service_has(enum service_id id, pid_t pid);
/* Returns "exit code 1" or "signal 9", in a static buffer. */
const char *service_ending(const struct service *s);

/* Returns false if there is no process, or its link is full. */
bool service_send(enum service_id id, const void *data, size_t len);
/* Sends the signal to all processes of the service. */
void service_signal(enum service_id id, int signal);
/* Blocks until the oldest process has ended, and describes that in *ret. No call follows. Returns
 * false if it still runs after `timeout_ms`. */
bool service_wait(enum service_id id, int timeout_ms, struct service *ret);
/* Kills the process, and reaps it in the background. No call follows. Not for one that is kept
 * running. */
void service_abandon(enum service_id id);
/* Stops watching a process, which is neither killed nor reaped. Accepts 0. */
void service_release(pid_t pid);
/* Kills the process for good, and waits up to 2 s for its end. No call follows. */
void service_kill(enum service_id id);

/* ---- for a service that is kept running ---- */

/* Replaces or starts the process without a backoff, if one is wanted. The present one gets SIGKILL
 * if `is_now`. Otherwise it gets SIGTERM, again after limit_ms, and SIGKILL 2 s later. */
void service_restart(enum service_id id, bool is_now);
/* Ends the backoff, because its cause may be gone. The next tick starts a process. */
void service_retry(enum service_id id);
/* Ends it for good: SIGTERM, and SIGKILL after limit_ms. Returns true once it is gone. */
bool service_stop(enum service_id id);
/* A sign of life, for a link that the module reads itself. */
void service_note_alive(enum service_id id);
/* The process does its job, so the backoff begins anew. */
void service_note_working(enum service_id id);

/* ---- for src/supervisor ---- */

/* Precedes all other calls. The rows must outlive them. */
void services_install(const struct service_row all[SERVICES]);

/* The row of their task. */
void services_open(const struct node *node);
void services_tick(const struct node *node);
void services_exit(const struct node *node);

#endif
