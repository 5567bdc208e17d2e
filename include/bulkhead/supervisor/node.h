/*
 * What the supervisor's process knows about the node as a whole. Code in src/config, src/jobs and
 * src/report gets it as `const struct node *`, and may keep that pointer.
 *
 * It holds only facts that many modules need. A module keeps its own state in its own file.
 * Everything here belongs to the event loop's thread.
 */
#ifndef BULKHEAD_SUPERVISOR_NODE_H
#define BULKHEAD_SUPERVISOR_NODE_H

#include <ev.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/operation.h"

#if defined(HEADER_SSL_H) || defined(OPENSSL_SSL_H) || defined(lua_h)
#error "the supervisor must not contain OpenSSL or Lua"
#endif

enum { TICK_MS = 200 };

struct node;
struct shard_hooks;

enum {
	/* port, tls-port, sentinel-port and primary-port; unixsocket and that of bulkheadctl */
	LISTENERS_MAX = 4 * SETTINGS_ADDRS_MAX + 2,
	LISTENER_TEXT_MAX = 108, /* the path of a Unix socket */
};

/* The relay gets LISTENER_PRIMARY, and the proxies all others. */
enum listener_type {
	LISTENER_TCP,
	LISTENER_TLS,
	LISTENER_SENTINEL,
	LISTENER_PRIMARY,
	LISTENER_UNIX,
	LISTENER_CTL,
};

struct listener {
	enum listener_type type;
	int fd;
	bool is_kept;                 /* it was in the service manager's store already */
	char text[LISTENER_TEXT_MAX]; /* "127.0.0.1:6379" */
};

/* Requests from a lower layer to a higher one. All members are required. */
struct node_hooks {
	/* Stops the node in order: proxies first, then workers. Idempotent. */
	void (*stop)(const struct node *node);
	/* Completes the start after Redis files have been loaded. */
	void (*loaded)(const struct node *node);
	/* Reports that a job has ended for which a stop may be waiting. */
	void (*helper_ended)(const struct node *node);
	/* Sets the exit code of the stop to come. */
	void (*set_exit_code)(const struct node *node, int code);
	/* Adds the memory that saves take in files, and the part of a proxy's that is a loan. */
	void (*add_job_memory)(const struct node *node, uint64_t *bytes, uint64_t *loan_bytes);
	/* Sends GO to the processes that need not wait any longer. */
	void (*retry_handshakes)(const struct node *node);
	/* Continues the change of settings that a job has delayed. */
	void (*resume_settings)(void);
	/* Changes settings as CONFIG SET would. The text has "name = value" lines. */
	void (*change_settings)(const struct node *node, const char *text, size_t len);
};

struct node {
	struct ev_loop *loop;
	const struct node_hooks *hooks;
	const struct shard_hooks *shard_hooks; /* shards.h */
	uint64_t started_ms;                   /* monotonic */
	uint32_t tick_ms; /* between the last two ticks; more than TICK_MS under load */

	/* In force: every live proxy and worker has acknowledged them. Once processes run, only
	 * src/config changes them. */
	struct settings settings;
	struct buf users;             /* one line for each, as in an ACL file */
	uint64_t settings_generation; /* grows with each change of either */
	bool is_changing_settings;    /* a change is undecided */
	bool is_appendonly_proposed;  /* the processes have been asked to change that setting */
	int certificates;             /* the TLS bundle in use (base/credentials.h), or -1 */
	/* As the files, the environment and the command line gave them last. */
	struct settings given_settings;
	struct buf given_users;

	char dir[1024]; /* the data directory, which is the working directory; absolute */
	int dir_fd;
	bool is_dir_read_only; /* a cache without lock, control socket and state files */

	uint32_t listeners;
	struct listener listener[LISTENERS_MAX];

	uint32_t shards, proxies;
	uint32_t shard_swaps; /* grows when a reshard replaces the shards */
	bool has_gossip;      /* node-id is set */
	bool has_search;      /* there are indexes */

	/* Shared memory. Each part of the clock page has one module that writes it. Other processes
	 * write the other pages, so what is read there must be validated. */
	struct clockpage *clock_page;
	const struct gossippage *gossip_page;
	const struct searchpage *search_page;
	const struct proxypage *proxy_page[BH_PROXIES_MAX];
	uint64_t arena_page_bytes; /* that the kernel gave at the last probe; 0: not known */

	bool is_adopted;     /* the shared memory is an earlier supervisor's */
	bool is_after_crash; /* the last node in this directory did not end in order */
	bool was_ready;      /* startup has completed, perhaps with shards down */
	bool has_reshard;    /* one is running */
	bool is_stopping;
	bool is_now; /* the stop waits for nobody */
	struct upgrade_state upgrade;
};

/* Returns the header of a shard's page, or a page of zeros while that cannot be mapped. The pointer
 * is valid until a reshard replaces the shards. */
const struct shardpage *node_shard_page(const struct node *node, uint32_t shard);

/* "tcp", "tls", "sentinel", "primary", "unix" or "ctl". */
const char *listener_type_name(const struct listener *listener);

/* "127.0.0.1:6379, 2 shards, 1 proxy" */
void node_describe(const struct node *node, char *dst, size_t size);

/* Returns MESH_CAUGHT_UP on a standalone node. */
enum mesh_catch_up gossip_catch_up(const struct node *node);

/* Returns the number of crashes since their list was last cleared. */
uint64_t crashes_total(const struct node *node);

/* Copies n bytes as printable text, so that they cannot control the operator's terminal. */
void crash_escape(const void *text, size_t n, char *dst, size_t size);

/* Unlike `is_stopping`, this includes the wait for lagging peers that comes before the stop. */
static inline bool is_shutting_down(const struct node *node)
{
	return node->is_stopping || node->clock_page->shutdown.is_waiting;
}

/* Returns true while a reshard has paused the clients. Nothing that depends on the shards may begin
 * then, because they are about to be replaced. */
static inline bool is_switching_shards(const struct node *node)
{
	return node->has_reshard && node->clock_page->is_resharding;
}

#endif
