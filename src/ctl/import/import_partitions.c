/*
 * Keeps a connection, or link, to the primary of each partition, and runs requests there (ADR 122).
 *
 * A node that loses a partition ends its link with ERR_STEPPED_DOWN, so the unanswered requests can
 * be sent again. Following MOVED would not do: a later request of the pipeline may have run.
 *
 * Invariants: a partition's requests use a link only after its node has said on that link that it
 * leads the partition. Each of the partition's terms since the import began, or started over, came
 * from a handover. Between calls no request is unanswered.
 */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/import.h"
#include "import/import_cluster.h"

#define EACH_NODE(n, c) for (struct cluster_node *n = (c)->node; n < (c)->node + (c)->count; n++)

/* ---- links ---- */

static bool is_used(const struct import_cluster *c, const struct cluster_node *n)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (c->route[p] == n)
			return true;
	}
	return false;
}

static void close_link(struct import_cluster *c, struct cluster_node *n)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (c->route[p] == n)
			c->route[p] = NULL;
	}
	if (n->link)
		client_close(n->link);
	n->link = NULL;
}

void import_partitions_close(struct import_cluster *c)
{
	EACH_NODE (n, c)
		close_link(c, n);
}

/* Closes the links that have ended or lead nothing. */
static void review_links(struct import *im)
{
	struct import_cluster *c = im->cluster;
	char why[sizeof(im->server->failure) + 32];

	EACH_NODE (n, c) {
		if (!n->link)
			continue;
		client_flush(n->link);
		if (n->link->failure[0] && !n->link->has_stepped_down && is_used(c, n)) {
			snprintf(why, sizeof(why), "node %u: %s", n->id, n->link->failure);
			client_lose(im->server, why);
		}
		if (n->link->failure[0] || !is_used(c, n))
			close_link(c, n);
	}
	if (c->has_failed_over)
		client_lose(im->server, FAILED_OVER);
	if (c->is_flushing && c->has_other_writes)
		client_lose(im->server, "another client has written before the flush");
}

static void on_wait(void *arg)
{
	struct import *im = arg;

	import_cluster_tick(im);
	if (import_interrupts > 1)
		client_lose(im->server, "interrupted");
	EACH_NODE (n, im->cluster) {
		if (n->link && im->server->failure[0])
			client_lose(n->link, "abandoned");
	}
}

static void count_evictions(struct import *im, struct cluster_node *n)
{
	const uint64_t evicted = client_info(n->link, "stats", "evicted_keys");

	if (n->link->failure[0] || n->link->answer.data[0] == '-')
		return;
	if (n->knows_evicted && evicted > n->evicted)
		im->evicted += evicted - n->evicted;
	n->evicted = evicted;
	n->knows_evicted = true;
}

static bool open_link(struct import *im, struct cluster_node *n)
{
	n->link = import_cluster_connect(im, n);
	n->db = 0;
	if (!n->link || n->link->in.len > 0) /* it has stepped down already */
		return false;
	n->link->follower = (struct client_follower){ .on_wait = on_wait, .arg = im };
	count_evictions(im, n);
	return true;
}

/* Routes to the node those partitions that it leads and that have no route. */
static void ask_node(struct import *im, struct cluster_node *n)
{
	struct import_cluster *c = im->cluster;

	if ((n->link || open_link(im, n)) && import_cluster_renew(c, n->link)) {
		PARTSET_EACH (p, &c->led) {
			if (!c->route[p] && c->leader[p].node == n)
				c->route[p] = n;
		}
	}
	review_links(im);
}

static unsigned find_unrouted(const struct import_cluster *c)
{
	unsigned p = 0;

	while (p < BH_PARTITIONS && c->route[p])
		p++;
	return p;
}

bool import_partitions_connect(struct import *im)
{
	struct import_cluster *c = im->cluster;
	struct primary_search search = import_cluster_begin_search();

	review_links(im);
	for (unsigned p; !im->server->failure[0] && (p = find_unrouted(c)) < BH_PARTITIONS;) {
		snprintf(c->error, sizeof(c->error), "partition %u has none", p);
		if (c->leader[p].node)
			ask_node(im, c->leader[p].node);
		if (c->route[p])
			continue;
		if (import_cluster_continue_search(im, &search))
			ask_node(im, &c->node[c->next_asked++ % c->count]);
	}
	return !im->server->failure[0];
}

bool import_partitions_renew(struct import *im)
{
	struct import_cluster *c = im->cluster;
	bool has_all = import_partitions_connect(im);

	EACH_NODE (n, c) {
		if (!n->link || im->server->failure[0])
			continue;
		has_all &= import_cluster_renew(c, n->link) || n->link->has_stepped_down;
		count_evictions(im, n);
	}
	c->polled_ms = clock_mono_ms();
	c->has_lapsed |= c->has_lease && c->polled_ms - c->renewed_ms > IMPORT_LEASE_MS;
	return import_partitions_connect(im) && has_all; /* a new link renews the lease too */
}

/* ---- requests ---- */

static void send_request(struct cluster_node *n, const struct routed_request *r)
{
	if (n->db != r->db) {
		resp_write_bulk_int(client_begin(n->link, "SELECT", 1), (int64_t)r->db);
		client_sent(n->link, ABOUT_COMMAND, (uint32_t)r->db, 0, "SELECT", strlen("SELECT"));
		n->db = r->db;
	}
	client_put(n->link, r->bytes, r->len);
	client_sent(n->link, ABOUT_FORWARDED, 0, 0, NULL, 0);
}

static bool take_reply(struct cluster_node *n, struct routed_request *r, struct buf *replies)
{
	const struct buf *answer = &n->link->answer;
	size_t len;

	if (n->taken == answer->len ||
	    resp_skip(answer->data + n->taken, answer->len - n->taken, &len) != RESP_READ_DONE)
		return false;
	r->reply_at = replies->len;
	r->reply_len = len;
	buf_append(replies, answer->data + n->taken, len);
	n->taken += len;
	return true;
}

/* Sends the requests that have no reply. Returns true if all have one now. */
static bool attempt(struct import_cluster *c, struct routed_request *requests, size_t count,
		    struct buf *replies)
{
	bool has_all = true;

	EACH_NODE (n, c) {
		n->taken = 0;
		if (n->link)
			buf_clear(&n->link->answer);
	}
	for (struct routed_request *r = requests; r < requests + count; r++) {
		if (r->reply_len == 0)
			send_request(c->route[r->partition], r);
	}
	EACH_NODE (n, c) {
		if (n->link)
			client_flush(n->link);
	}
	EACH_NODE (n, c) {
		if (n->link)
			client_finish(n->link);
	}
	for (struct routed_request *r = requests; r < requests + count; r++)
		has_all &= r->reply_len != 0 || take_reply(c->route[r->partition], r, replies);
	return has_all;
}

bool import_partitions_run(struct import *im, struct routed_request *requests, size_t count,
			   struct buf *replies)
{
	while (import_partitions_connect(im)) {
		if (attempt(im->cluster, requests, count, replies))
			return true;
	}
	return false;
}

bool import_partitions_try_whole(struct import *im, const struct parsed_request *q, struct buf *out)
{
	struct import_cluster *c = im->cluster;
	struct routed_request whole = q->whole;

	if (!import_partitions_connect(im))
		return false;
	for (int i = 1; i < q->key_count; i++) {
		if (c->route[parsed_partition(q, i)] != c->route[whole.partition])
			return false;
	}
	return attempt(c, &whole, 1, out);
}

size_t import_partitions_broadcast(struct import *im, const struct routed_request *request,
				   struct buf *replies)
{
	struct import_cluster *c = im->cluster;
	struct routed_request copies[BH_PARTITIONS];

	while (import_partitions_connect(im)) {
		bool is_included[MEMBERS_MAX + 1] = { false };
		size_t count = 0;

		for (unsigned p = 0; p < BH_PARTITIONS; p++) {
			if (is_included[c->route[p] - c->node])
				continue;
			is_included[c->route[p] - c->node] = true;
			copies[count] = *request;
			copies[count++].partition = p;
		}
		buf_clear(replies);
		if (attempt(c, copies, count, replies))
			return count;
	}
	return 0;
}
