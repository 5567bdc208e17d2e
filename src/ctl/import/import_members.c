/* An import's view of the members of a cluster and of their primaries.
 *
 * Each renewal of the lease (ipc/import.h) is answered with one member's view. A connection that
 * carries no data renews it every second, and so notices a primary that has gone silent. Whenever
 * the cluster may differ from what the import has sent, im->server is marked as lost. */
#include <jansson.h>
#include <poll.h>
#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/import.h"
#include "import/import_cluster.h"

enum {
	PAUSE_MS = 50,
	SEARCH_MS = 300000, /* for a primary, before the import fails */
	DEPOSED_LOOKS = 5,  /* at a newer term, while the old primary says nothing */
};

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

	if (n && n != c->node && host && host[0])
		n->address = members_address(&c->access, host, member);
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

	if (known->node && !is_same && !(lossless_term <= known->term && known->term < next.term))
		c->has_failed_over |= c->has_begun;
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
	const char *const argv[] = { "CRDT.IMPORT", c->token, "HOLD" };
	const struct buf *reply = client_call_args(member, 2u + c->holds_writes, argv);
	json_t *view = members_read_view(reply);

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
	c->has_other_writes |= json_is_true(json_object_get(view, "has_other_writes"));
	c->has_lapsed |= c->has_lease && clock_mono_ms() - c->renewed_ms > IMPORT_LEASE_MS;
	if (c->latest.node) /* else the member may be cut off from the others */
		c->renewed_ms = clock_mono_ms();
	json_decref(view);
	return true;
}

struct client *import_cluster_connect(struct import *im, const struct cluster_node *n)
{
	struct import_cluster *c = im->cluster;
	struct client *member =
		n->address.text[0] ? members_login(&c->access, &n->address, ANSWER_MS, c->error)
				   : NULL;

	if (!member)
		return NULL;
	member->losses = &im->losses;
	if (import_cluster_renew(c, member))
		return member;
	client_close(member);
	return NULL;
}

struct cluster_node *import_cluster_choose(struct import_cluster *c)
{
	struct cluster_node *n =
		c->latest.node ? c->latest.node : &c->node[c->next_asked++ % c->count];

	c->latest.node = NULL;
	return n;
}

void import_cluster_close_watch(struct import_cluster *c)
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

/* ---- changes of the primary ---- */

void import_cluster_tick(struct import *im)
{
	struct import_cluster *c = im->cluster;

	if (!c || im->server->failure[0] || clock_mono_ms() - c->looked_ms < RENEW_MS)
		return;
	if (!c->watch) {
		c->watched = import_cluster_choose(c);
		c->watch = import_cluster_connect(im, c->watched);
	} else if (!import_cluster_renew(c, c->watch)) {
		c->latest.node = NULL;
	}
	if (c->latest.node != c->watched)
		import_cluster_close_watch(c);
	if (c->has_lapsed)
		client_lose(im->server,
			    "the import's lease has lapsed, so keys may have expired early");
	else if (c->latest.term > c->used.term && ++c->deposed_looks > DEPOSED_LOOKS)
		client_lose(im->server, "the primary has been replaced");
	else if (c->has_failed_over)
		client_lose(im->server, FAILED_OVER);
	else if (c->watch && !c->is_partitioned && c->watched == c->used.node)
		(void)import_count_evictions(im, c->watch);
	c->looked_ms = clock_mono_ms();
}
