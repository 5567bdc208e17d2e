/* What the parts of an import into a cluster share. Functions that take `im` report a failure in
 * im->server, and block until the nodes have answered. */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_CLUSTER_H
#define BULKHEAD_CTL_IMPORT_IMPORT_CLUSTER_H

#include "bulkhead/command/table.h"
#include "bulkhead/mesh/table.h"
#include "bulkhead/store/keyspace.h"
#include "import/import-local.h"
#include "ctl-local.h"

enum { RENEW_MS = 1000, ANSWER_MS = 3000 };

#define FAILED_OVER "a partition's primary has changed without a handover"

struct cluster_node {
	unsigned id;
	struct member_address address;
	/* import_partitions.c */
	struct client *link; /* NULL: none */
	uint64_t db;         /* selected on it */
	size_t taken;        /* bytes of link->answer */
	uint64_t evicted;    /* the node's counter */
	bool knows_evicted;
};

struct leader {
	struct cluster_node *node; /* NULL: none at the moment */
	uint64_t term;
	bool was_handed_over;
};

struct import_cluster {
	char token[24];
	struct cluster_node node[MEMBERS_MAX + 1]; /* the one on this host comes first */
	unsigned count, next_asked;
	struct member_access access;
	struct leader used, latest;
	struct client *watch;
	struct cluster_node *watched;
	uint64_t looked_ms, renewed_ms;
	bool has_lease, has_lapsed, has_other_writes;
	bool holds_writes; /* every renewal asks for that */
	bool is_flushing;  /* a new primary that reports other writes must not get the flush */
	unsigned deposed_looks;
	char error[TLS_ERROR_MAX];
	/* Each partition has its own primary. `latest` is then any member that knows of one. */
	bool is_partitioned;
	struct leader leader[BH_PARTITIONS];       /* the newest that any member has named */
	struct partset led;                        /* by the member that answered last */
	struct cluster_node *route[BH_PARTITIONS]; /* whose link takes the requests; or NULL */
	bool has_begun, has_failed_over;           /* the second: since the copy has begun */
	uint64_t polled_ms;
};

struct primary_search {
	uint64_t begun_ms, shown_ms;
	int interrupts;
};

struct routed_request {
	const char *bytes;
	size_t len;
	uint64_t db;
	unsigned partition;
	size_t reply_at, reply_len; /* in the buffer of replies; a length of 0: none yet */
};

struct parsed_request {
	struct routed_request whole; /* for the partition of its first key */
	const struct command *cmd;
	uint32_t argc;
	struct arg *argv;
	int key_count; /* -1: it is malformed */
	struct key_ref *keys;
};

static inline unsigned parsed_partition(const struct parsed_request *q, int key)
{
	const struct arg *name = &q->argv[q->keys[key].index];

	return key_partition(name->ptr, name->len);
}

/* Renews the lease, and learns what that member knows. On failure c->error says why. */
bool import_cluster_renew(struct import_cluster *c, struct client *member);
/* Returns a connection on which the lease has just been renewed, or NULL. */
struct client *import_cluster_connect(struct import *im, const struct cluster_node *n);
/* Returns the member to ask next: the primary that the last one has named, or else any other. */
struct cluster_node *import_cluster_choose(struct import_cluster *c);
void import_cluster_close_watch(struct import_cluster *c);
struct primary_search import_cluster_begin_search(void);
/* Pauses after an attempt to find a primary. Fails if it is time to give up. */
bool import_cluster_continue_search(struct import *im, struct primary_search *s);

/* Waits until every partition has a route. */
bool import_partitions_connect(struct import *im);
/* Renews the lease on every primary, and counts its evictions. False: not all have answered. */
bool import_partitions_renew(struct import *im);
void import_partitions_close(struct import_cluster *c);
/* Runs each request that has no reply exactly once, and appends its reply to `replies`. */
bool import_partitions_run(struct import *im, struct routed_request *requests, size_t count,
			   struct buf *replies);
/* If one node leads all the keys, runs the request there and appends the reply. False: it has not
 * run, or the import has failed. */
bool import_partitions_try_whole(struct import *im, const struct parsed_request *q,
				 struct buf *out);
/* Runs the request on all primaries, and again if one steps down. Replaces `replies`, and returns
 * their number. */
size_t import_partitions_broadcast(struct import *im, const struct routed_request *request,
				   struct buf *replies);

/* Returns a client that stands for all primaries, to become im->server. */
struct client *import_router_open(struct import *im);

/* Runs a request whose keys lie in several partitions. Appends one reply to `out`. */
void import_spanning_run(struct import *im, const struct parsed_request *q, struct buf *out);
/* Appends the first error among the replies to `out`, or else OK. */
void import_join_replies(const struct buf *replies, struct buf *out);

#endif
