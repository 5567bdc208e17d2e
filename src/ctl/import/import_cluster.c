/*
 * Keeps an import connected to the primary of a cluster (ADR 122). It needs only client
 * connections, because the node on this host may be the one that fails.
 *
 *   handover        The old primary says that no unanswered request has run, and its successor has
 *                   all others. The rest is sent there, so each command runs exactly once.
 *   anything else   Nobody knows which writes the primary has. A file import fails. A live one
 *                   flushes and copies again, if no other client has written.
 *   a failed primary returns
 *                   Its unsent writes merge, and survive the earlier flush: one more copy.
 *
 * A second connection renews the lease (ipc/import.h) and notices a primary that has gone silent.
 * Where each partition has its own primary, the same rules hold for each (import_partitions.c).
 */
#include "import/import_cluster.h"

#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/import.h"

enum {
	ANSWER_MS = 3000,
	PAUSE_MS = 50,
	SEARCH_MS = 300000, /* for a primary, before the import fails */
	DEPOSED_LOOKS = 5,  /* at a newer term, while the old primary says nothing */
	MERGED_LOOKS = 3,   /* at a returned member, which first has to report its writes */
};

/* ---- the members ---- */

static uint64_t number(const json_t *object, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(object, name));
}

/* Adds a new id. Returns NULL for 0, and if there is no room. */
static struct cluster_node *find_node(struct import_cluster *c, uint64_t id)
{
	for (unsigned i = 0; i < c->count; i++) {
		if (c->node[i].id == id)
			return &c->node[i];
	}
	if (id == 0 || c->count > MEMBERS_MAX)
		return NULL;
	c->node[c->count].id = (unsigned)id;
	return &c->node[c->count++];
}

static void take_member(struct import_cluster *c, const json_t *member)
{
	struct cluster_node *n = find_node(c, number(member, "id"));
	const char *host = json_string_value(json_object_get(member, "host"));
	const uint64_t port = number(member, "port"), tls_port = number(member, "tls_port");

	if (n && !json_is_true(json_object_get(member, "merged")))
		n->merged_looks = 0;
	if (!n || n == c->node || !host || !host[0])
		return;
	n->uses_tls = tls_port != 0 && (port == 0 || c->prefers_tls);
	snprintf(n->address, sizeof(n->address),
		 strchr(host, ':') ? "[%s]:%" PRIu64 : "%s:%" PRIu64, host,
		 n->uses_tls ? tls_port : port);
}

static struct leader read_leader(struct import_cluster *c, const json_t *record)
{
	return (struct leader){ find_node(c, number(record, "primary")), number(record, "term"),
				json_is_true(json_object_get(record, "handed_over")) };
}

/* Returns false if the member's record of the partition is out of date. */
static bool take_leader(struct import_cluster *c, struct leader *known, struct leader next,
			uint64_t lossless_term)
{
	if (known->node && (next.term < known->term ||
			    (next.term == known->term && next.node->id < known->node->id)))
		return false;
	/* A node that is alone leads in term 0, and goes on in term 1. */
	const bool is_same =
		next.node == known->node && (next.term == known->term || next.term == 1);

	if (known->node && !is_same && !(lossless_term <= known->term && known->term < next.term)) {
		c->has_failed_over |= c->has_begun;
		known->node->has_late_writes |= known->node != next.node && known->node->has_led;
		known->node->merged_looks = 0;
	}
	*known = next;
	return true;
}

static void take_partitions(struct import_cluster *c, const json_t *records,
			    struct cluster_node *member)
{
	c->led = (struct partset){ 0 };
	c->latest = (struct leader){ 0 };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const json_t *record = json_array_get(records, p);
		const struct leader next = read_leader(c, record);

		if (!next.node)
			continue;
		c->latest.node = member;
		if (take_leader(c, &c->leader[p], next, number(record, "lossless_term")) &&
		    next.node == member)
			partset_add(&c->led, p);
	}
}

bool import_cluster_renew(struct import_cluster *c, struct client *member)
{
	const struct buf *reply =
		client_call_args(member, 2, (const char *const[]){ "CRDT.IMPORT", c->token });
	struct resp_head head;
	json_t *view = NULL;

	if (reply && resp_read_head(reply->data, reply->len, &head) == RESP_READ_DONE &&
	    head.type == '$' && head.value > 0)
		view = json_loadb(reply->data + head.bytes, (size_t)head.value, 0, NULL);
	if (!view) {
		snprintf(c->error, sizeof(c->error), "%.*s", reply ? (int)reply->len - 3 : 200,
			 reply ? reply->data + 1 : member->failure);
		return false;
	}
	const json_t *members = json_object_get(view, "members");

	if (c->count == 0)
		c->is_partitioned = json_is_true(json_object_get(view, "is_partitioned"));
	for (size_t i = 0; i < json_array_size(members); i++)
		take_member(c, json_array_get(members, i));
	if (c->is_partitioned)
		take_partitions(c, json_object_get(view, "partitions"),
				find_node(c, number(json_array_get(members, 0), "id")));
	else
		c->latest = read_leader(c, view);
	c->merges_late_writes = json_is_true(json_object_get(view, "merges_late_writes"));
	c->has_other_writes |= json_is_true(json_object_get(view, "has_other_writes"));
	c->has_lapsed |= c->has_lease && clock_mono_ms() - c->renewed_ms > IMPORT_LEASE_MS;
	if (c->latest.node) /* else the member may be cut off from the others */
		c->renewed_ms = clock_mono_ms();
	json_decref(view);
	return true;
}

struct client *import_cluster_connect(struct import *im, const struct cluster_node *n)
{
	static const struct import_tls plain;
	struct import_cluster *c = im->cluster;
	struct tls_session *tls;

	if (n->uses_tls && !c->tls.context) {
		memcpy(c->error, c->tls_error, sizeof(c->error));
		return NULL;
	}
	const int fd = n->address[0]
			       ? import_tls_connect(n->uses_tls ? &c->tls : &plain, n->address,
						    &tls, c->error, sizeof(c->error))
			       : -1;
	if (fd < 0)
		return NULL;
	struct client *member = client_adopt(fd, &im->losses);

	member->tls = tls;
	member->timeout_ms = ANSWER_MS;
	if (login_authenticate(member, im->place->user, c->error, sizeof(c->error)) == 0 &&
	    import_cluster_renew(c, member))
		return member;
	client_close(member);
	return NULL;
}

/* Returns the member to ask next: the primary that the last one has named, or else any other. */
static struct cluster_node *choose_node(struct import_cluster *c)
{
	struct cluster_node *n =
		c->latest.node ? c->latest.node : &c->node[c->next_asked++ % c->count];

	c->latest.node = NULL;
	return n;
}

static void close_watch(struct import_cluster *c)
{
	if (c->watch)
		client_close(c->watch);
	c->watch = NULL;
}

struct primary_search import_cluster_begin_search(void)
{
	const uint64_t now_ms = clock_mono_ms();

	return (struct primary_search){ now_ms, now_ms, import_interrupts };
}

bool import_cluster_continue_search(struct import *im, struct primary_search *s)
{
	const uint64_t now_ms = clock_mono_ms();

	if (import_interrupts > 1 ||
	    now_ms - s->begun_ms >= (import_interrupts == s->interrupts ? SEARCH_MS : ANSWER_MS)) {
		im->server->is_lost = false;
		snprintf(im->server->failure, sizeof(im->server->failure),
			 "cannot reach the primary: %.200s", im->cluster->error);
		return false;
	}
	if (now_ms - s->shown_ms > 2 * ANSWER_MS) {
		s->shown_ms = now_ms;
		fprintf(stderr, "waiting for the primary: %s\n", im->cluster->error);
	}
	(void)poll(NULL, 0, PAUSE_MS);
	return true;
}

/* Returns a connection to the primary, which c->latest describes. NULL: the import has failed. */
static struct client *connect_primary(struct import *im)
{
	struct import_cluster *c = im->cluster;
	struct primary_search search = import_cluster_begin_search();

	close_watch(c);
	snprintf(c->error, sizeof(c->error), "the cluster has none");
	do {
		const struct cluster_node *n = choose_node(c);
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

static void look_at_primary(struct import *im)
{
	struct import_cluster *c = im->cluster;
	const uint64_t evicted =
		c->is_partitioned ? 0 : client_info(c->watch, "stats", "evicted_keys");
	char why[128];

	if (evicted > im->evicted_before) {
		im->evicted += evicted - im->evicted_before;
		im->evicted_before = evicted;
	}
	for (struct cluster_node *n = c->node; n < c->node + c->count; n++) {
		if (!n->has_late_writes || ++n->merged_looks <= MERGED_LOOKS)
			continue;
		n->has_late_writes = false;
		snprintf(why, sizeof(why),
			 "node %u may have brought back writes from before its failure", n->id);
		client_lose(im->server, why);
	}
}

void import_cluster_tick(struct import *im)
{
	struct import_cluster *c = im->cluster;

	if (!c || im->server->failure[0] || clock_mono_ms() - c->looked_ms < RENEW_MS)
		return;
	if (!c->watch) {
		c->watched = choose_node(c);
		c->watch = import_cluster_connect(im, c->watched);
	} else if (!import_cluster_renew(c, c->watch)) {
		c->latest.node = NULL;
	}
	if (c->latest.node != c->watched)
		close_watch(c);
	if (c->has_lapsed)
		client_lose(im->server,
			    "the import's lease has lapsed, so keys may have expired early");
	else if (c->latest.term > c->used.term && ++c->deposed_looks > DEPOSED_LOOKS)
		client_lose(im->server, "the primary has been replaced");
	else if (c->has_failed_over)
		client_lose(im->server, FAILED_OVER);
	else if (c->watch && (c->is_partitioned ? c->has_begun : c->watched == c->used.node))
		look_at_primary(im);
	c->looked_ms = clock_mono_ms();
}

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

	if (next && !is_successor(c)) {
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
	if (c->has_begun)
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
	if (c->used.node && c->used.node != c->latest.node && !is_successor(c)) {
		c->used.node->has_late_writes = c->merges_late_writes;
		c->used.node->merged_looks = 0;
	}
	c->used = c->latest;
	c->deposed_looks = 0;
	replace_server(im, next);
	client_follow(next, &(struct client_follower){ on_handover, on_wait, im });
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

bool import_cluster_flush_again(struct import *im)
{
	if (!import_cluster_may_flush(im) || !import_flush(im) || !renew_on_primaries(im))
		return false;
	/* A proxy reports a write before it runs, so any that the flush removed is known. */
	if (im->cluster->has_other_writes)
		losses_add(&im->losses, "another client's first writes",
			   "they came during the flush, and may have been removed");
	return true;
}

/* ---- the start and the end ---- */

static bool is_set(struct client *server, const char *name)
{
	char value[8];

	return strcmp(client_setting(server, name, value, sizeof(value)), "yes") == 0;
}

/* Members are reached with the certificates of the node on this host. */
static void open_tls(struct import *im)
{
	static const char *const names[CREDENTIAL__COUNT] = {
		[CREDENTIAL_CERT] = "tls-cert-file",
		[CREDENTIAL_KEY] = "tls-key-file",
		[CREDENTIAL_CLIENT_CERT] = "tls-client-cert-file",
		[CREDENTIAL_CLIENT_KEY] = "tls-client-key-file",
		[CREDENTIAL_CA] = "tls-ca-cert-file",
		[CREDENTIAL_CA_DIR] = "tls-ca-cert-dir",
	};
	static char paths[CREDENTIAL__COUNT][PATH_MAX];
	struct import_cluster *c = im->cluster;
	const int dir = control_open_directory(im->place);
	char value[PATH_MAX / 2];

	for (int kind = 0; kind < CREDENTIAL__COUNT; kind++) {
		if (!names[kind] ||
		    !client_setting(im->server, names[kind], value, sizeof(value))[0])
			continue;
		if (value[0] == '/')
			snprintf(paths[kind], PATH_MAX, "%s", value);
		else
			snprintf(paths[kind], PATH_MAX, "/proc/self/fd/%d/%s", dir, value);
		c->tls.paths[kind] = paths[kind];
	}
	c->tls.accepts_any_name = c->tls.paths[CREDENTIAL_CA] || c->tls.paths[CREDENTIAL_CA_DIR];
	c->prefers_tls = is_set(im->server, "tls-replication") || is_set(im->server, "tls-cluster");
	snprintf(c->tls_error, sizeof(c->tls_error),
		 "it needs TLS, and this node has no certificate");
	if (c->tls.paths[CREDENTIAL_CERT])
		(void)import_tls_open(&c->tls, c->tls_error);
	if (dir >= 0)
		close(dir);
}

bool import_cluster_begin(struct import *im)
{
	struct import_cluster *c = mem_calloc(1, sizeof(*c));

	snprintf(c->token, sizeof(c->token), "%d", IMPORT_NO_LEASE);
	snprintf(c->node[0].address, sizeof(c->node[0].address), "%s", im->address);
	im->cluster = c;
	open_tls(im);
	if (import_cluster_renew(c, im->server) && c->count > 0)
		return import_cluster_reconnect(im) ||
		       import_fail(im, EX_UNAVAILABLE, "%s", im->server->failure);
	if (strcmp(c->error, ERR_IMPORT_NO_PRIMARY) != 0)
		fprintf(stderr, "warning: a change of the primary would end this import: %s\n",
			c->error);
	tls_context_destroy(c->tls.context);
	mem_free(c);
	im->cluster = NULL;
	return true;
}

bool import_cluster_take_lease(struct import *im)
{
	struct import_cluster *c = im->cluster;
	uint64_t token;

	rand_bytes(&token, sizeof(token));
	snprintf(c->token, sizeof(c->token), "%" PRIu64, token >> 1 | 1);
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
	import_partitions_close(c);
	if (c->has_lease && (c->is_partitioned || !client_call_args(im->server, 3, end))) {
		close_watch(c);
		c->watch = import_cluster_connect(im, choose_node(c));
		if (c->watch)
			(void)client_call_args(c->watch, 3, end);
	}
	for (const struct cluster_node *n = c->node; n < c->node + c->count; n++) {
		if (!n->has_late_writes)
			continue;
		im->code = im->code ? im->code : 1;
		fprintf(stderr,
			"warning: node %u failed as the primary, and may repeat imported "
			"commands when it returns; empty its data directory first, "
			"or import again\n",
			n->id);
	}
	close_watch(c);
}
