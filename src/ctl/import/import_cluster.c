/*
 * Keeps an import connected to the primary of a cluster (ADR 122). It needs only client
 * connections, because the node on this host may be the one that fails.
 *
 *   handover        The old primary says that no unanswered request has run, and its successor has
 *                   all others. The rest is sent there, so each command runs exactly once.
 *   anything else   Nobody knows which writes the primary has. A file import fails. A live one
 *                   flushes and copies again, if no other client has written. Their writes wait
 *                   from that check to the end of the flush.
 *
 * Where each partition has its own primary, the same rules hold for each (import_partitions.c).
 */
#include "import/import_cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/import.h"

/* Returns a connection to the primary, which c->latest describes. NULL: the import has failed. */
static struct client *connect_primary(struct import *im)
{
	struct import_cluster *c = im->cluster;
	struct primary_search search = import_cluster_begin_search();

	import_cluster_close_watch(c);
	snprintf(c->error, sizeof(c->error), "the cluster has none");
	do {
		const struct cluster_node *n = import_cluster_choose(c);
		struct client *member = import_cluster_connect(im, n);

		if (member && c->latest.node == n) {
			im->evicted_before = client_info(member, "stats", "evicted_keys");
			if (!member->failure[0])
				return member;
		}
		if (member)
			client_close(member);
	} while (import_cluster_continue_search(im, &search));
	return NULL;
}

/* ---- changes of the primary ---- */

static void on_wait(void *im)
{
	import_cluster_tick(im);
}

static bool is_successor(const struct import_cluster *c)
{
	return c->latest.was_handed_over && c->latest.term == c->used.term + 1;
}

static struct client *on_handover(void *arg)
{
	struct import *im = arg;
	struct import_cluster *c = im->cluster;
	struct client *next = connect_primary(im);

	if (next && (!is_successor(c) || (c->is_flushing && c->has_other_writes))) {
		client_close(next);
		return NULL;
	}
	if (next) {
		c->used = c->latest;
		c->deposed_looks = 0;
		import_progress_end(im);
		fprintf(stderr, "handover: continuing on node %u\n", c->used.node->id);
	}
	return next;
}

static void replace_server(struct import *im, struct client *next)
{
	client_close(im->server);
	im->server = next;
	im->selected_db = 0;
	im->is_in_transaction = false;
}

static bool reconnect_partitions(struct import *im)
{
	struct import_cluster *c = im->cluster;

	c->has_begun = c->has_failed_over = false;
	replace_server(im, import_router_open(im));
	c->has_begun = import_partitions_connect(im);
	if (c->has_begun && !im->is_dry_run)
		fputs("importing into the primary of each partition\n", stderr);
	return c->has_begun;
}

void import_cluster_disconnect(struct import *im)
{
	if (im->cluster->is_partitioned)
		import_partitions_close(im->cluster);
	else
		(void)shutdown(im->server->fd, SHUT_RDWR);
}

bool import_cluster_reconnect(struct import *im)
{
	struct import_cluster *c = im->cluster;

	if (c->is_partitioned)
		return reconnect_partitions(im);
	struct client *next = connect_primary(im);

	if (!next)
		return false;
	c->used = c->latest;
	c->deposed_looks = 0;
	replace_server(im, next);
	next->follower = (struct client_follower){ on_handover, on_wait, im };
	if (!im->is_dry_run)
		fprintf(stderr, "importing into the primary, node %u\n", c->used.node->id);
	return true;
}

static bool renew_on_primaries(struct import *im)
{
	struct import_cluster *c = im->cluster;

	return (c->is_partitioned ? import_partitions_renew(im)
				  : import_cluster_renew(c, im->server)) ||
	       import_fail(im, EX_UNAVAILABLE, "%s", c->error);
}

bool import_cluster_may_flush(struct import *im)
{
	struct import_cluster *c = im->cluster;

	if (!renew_on_primaries(im))
		return false;
	if (!c->has_other_writes && !c->has_lapsed)
		return true;
	return import_fail(im, EX_UNAVAILABLE,
			   "the import is incomplete, and cannot start over because other clients "
			   "%s; to discard their writes, import again with --flush",
			   c->has_other_writes ? "have written to the cluster"
					       : "may have written while it was out of contact");
}

bool import_cluster_begin_flush(struct import *im)
{
	im->cluster->holds_writes = true;
	im->cluster->is_flushing = import_cluster_may_flush(im);
	return im->cluster->is_flushing;
}

void import_cluster_end_flush(struct import *im)
{
	struct import_cluster *c = im->cluster;
	const bool has_flushed = c->is_flushing;

	c->is_flushing = false;
	/* A member of an older release holds no writes, and none holds those of another import. */
	if (has_flushed && renew_on_primaries(im) && (c->has_other_writes || c->has_lapsed))
		losses_add(&im->losses, "another client's first writes",
			   "they came during the flush, and may have been removed");
	c->holds_writes = false;
	(void)renew_on_primaries(im);
}

bool import_cluster_has_other_writes(const struct import *im)
{
	return im->cluster ? im->cluster->has_other_writes || im->cluster->has_lapsed
			   : im->has_other_writers;
}

/* ---- the start and the end ---- */

bool import_cluster_begin(struct import *im)
{
	struct import_cluster *c = mem_calloc(1, sizeof(*c));

	snprintf(c->token, sizeof(c->token), "%d", IMPORT_NO_LEASE);
	snprintf(c->node[0].address.text, sizeof(c->node[0].address.text), "%s", im->address);
	im->cluster = c;
	members_open(&c->access, im->place, im->server);
	if (import_cluster_renew(c, im->server) && c->count > 0)
		return import_cluster_reconnect(im) ||
		       import_fail(im, EX_UNAVAILABLE, "%s", im->server->failure);
	if (strcmp(c->error, ERR_IMPORT_NO_PRIMARY) != 0)
		fprintf(stderr, "warning: a change of the primary would end this import: %s\n",
			c->error);
	members_close(&c->access);
	mem_free(c);
	im->cluster = NULL;
	return true;
}

bool import_cluster_take_lease(struct import *im, uint64_t reserved_dbs)
{
	struct import_cluster *c = im->cluster;

	if (im->token == 0) {
		rand_bytes(&im->token, sizeof(im->token));
		im->token &= ~IMPORT_TOKEN_DBS;
		im->token |= IMPORT_TOKEN_RESERVES | (reserved_dbs & IMPORT_TOKEN_DBS);
	}
	snprintf(c->token, sizeof(c->token), "%" PRIu64, im->token);
	c->has_lease = true;
	c->renewed_ms = clock_mono_ms();
	return renew_on_primaries(im);
}

void import_cluster_end(struct import *im)
{
	struct import_cluster *c = im->cluster;

	if (!c)
		return;
	const char *const end[] = { "CRDT.IMPORT", c->token, "END" };

	im->server->follower = (struct client_follower){ 0 };
	im->server->timeout_ms = ANSWER_MS;
	if (c->is_partitioned)
		(void)import_partitions_renew(im); /* for the last evictions */
	/* Each primary is told, so that all of them take writes once the import has exited. */
	bool has_ended =
		!c->has_lease || (!c->is_partitioned && client_call_args(im->server, 3, end));

	for (const struct cluster_node *n = c->node; c->has_lease && n < c->node + c->count; n++) {
		if (!n->link)
			continue;
		n->link->follower = (struct client_follower){ 0 };
		n->link->timeout_ms = ANSWER_MS;
		has_ended |= client_call_args(n->link, 3, end) != NULL;
	}
	import_partitions_close(c);
	if (!has_ended) {
		import_cluster_close_watch(c);
		c->watch = import_cluster_connect(im, import_cluster_choose(c));
		if (c->watch)
			(void)client_call_args(c->watch, 3, end);
	}
	import_cluster_close_watch(c);
}
