/* A lease is a register with the importer's token as its name, and the wall-clock time of its last
 * renewal as its body. So it outlives the member that granted it, and any member can end it.
 *
 * A mark says that another client has written during a lease. It is a register of its own, so that
 * no renewal on another member overwrites it. Its name is the token and a zero byte. */

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/mesh/page.h"

#include "jobs-local.h"

enum { TOKEN_BYTES = sizeof(uint64_t), MARK_BYTES = TOKEN_BYTES + 1 };

static uint64_t holding_token; /* of the import for which writes wait, or IMPORT_NO_LEASE */

static struct slice name_mark(struct slice token, uint8_t name[MARK_BYTES])
{
	memcpy(name, token.ptr, TOKEN_BYTES);
	name[TOKEN_BYTES] = 0;
	return (struct slice){ name, MARK_BYTES };
}

static bool is_present(struct slice name)
{
	const struct definition_notice *n = registers_find(DEFINITION_IMPORT, name);

	return n && n->state.is_present;
}

static void write_time(struct slice name)
{
	const uint64_t now_ms = clock_real_ms();

	registers_write(DEFINITION_IMPORT, name, now_ms,
			(struct slice){ (const uint8_t *)&now_ms, sizeof(now_ms) });
}

static void mark_other_leases(struct slice token)
{
	const struct definition_notice *n;
	uint8_t name[MARK_BYTES];

	for (size_t i = 0; (n = registers_at(DEFINITION_IMPORT, i)); i++) {
		if (!n->state.is_present || n->name.len != TOKEN_BYTES ||
		    slice_equals(n->name, token))
			continue;
		const struct slice mark = name_mark(n->name, name);

		if (!is_present(mark))
			write_time(mark);
	}
}

static void hold_writes(const struct node *node, uint64_t token)
{
	holding_token = token;
	node->clock_page->import.holds_writes = token != IMPORT_NO_LEASE;
}

/* Marks the leases for writes whose IMPORT_NOTE_WRITE may still be on its way. */
static void look_at_writes(const struct node *node)
{
	static const uint8_t nobody[TOKEN_BYTES];
	static uint64_t seen = UINT64_MAX;
	uint64_t writes = 0;

	for (uint32_t i = 0; i < node->proxies; i++)
		writes += node->proxy_page[i]->client_writes;
	if (writes > seen)
		mark_other_leases((struct slice){ nobody, sizeof(nobody) });
	seen = writes;
}

static bool has_expired(const struct definition_notice *lease)
{
	struct wire body = wire_of(lease->body);
	const uint64_t renewed_ms = wire_u64(&body), now_ms = clock_real_ms();

	return (now_ms > renewed_ms ? now_ms - renewed_ms : renewed_ms - now_ms) > IMPORT_LEASE_MS;
}

static uint64_t dbs_of(const struct definition_notice *lease)
{
	uint64_t token;

	memcpy(&token, lease->name.ptr, sizeof(token));
	return token & IMPORT_TOKEN_RESERVES ? token & IMPORT_TOKEN_DBS : 0;
}

void import_lease_review(const struct node *node)
{
	static bool was_held;
	struct node_import *import = &node->clock_page->import;
	const struct definition_notice *lease;
	bool is_held = false;
	uint64_t dbs = 0;

	look_at_writes(node);
	for (size_t i = 0; (lease = registers_at(DEFINITION_IMPORT, i)); i++) {
		if (lease->name.len == MARK_BYTES &&
		    is_present((struct slice){ lease->name.ptr, TOKEN_BYTES }))
			continue;
		/* The lowest version spares a renewal that this node has not heard of. */
		if (lease->state.is_present && has_expired(lease)) {
			registers_remove(DEFINITION_IMPORT, lease->name, 0, REMOVAL_BRIEF);
		} else if (lease->state.is_present && lease->name.len == TOKEN_BYTES) {
			is_held = true;
			dbs |= dbs_of(lease);
		}
	}
	import->leased_dbs = dbs;
	if (!is_present((struct slice){ (const uint8_t *)&holding_token, TOKEN_BYTES }))
		hold_writes(node, IMPORT_NO_LEASE);
	if (is_held && !was_held) {
		import->holders++;
		log_info("import mode: keys do not expire during the import into the cluster");
	} else if (was_held && !is_held) {
		import->holders--;
		log_info("the import into the cluster has ended");
	}
	was_held = is_held;
}

/* Only the member table has a term's reason, and it may be older or newer than the routes. */
static void describe_partitions(const struct mesh_routes *routes, struct buf *out)
{
	json_begin_array(out, "partitions");
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *record = member_file_leader(p);
		const unsigned index = routes->primary[p];

		json_begin_object(out, NULL);
		if (index != ROUTE_NONE && routes->term[p] == record->term &&
		    (record->term == 0 || routes->node[index].node_id == record->node_id) &&
		    (index != 0 || partset_has(&routes->writable, p))) {
			json_put_uint(out, "primary", routes->node[index].node_id);
			json_put_uint(out, "term", record->term);
			json_put_uint(out, "lossless_term", member_file_lossless_term(p));
		}
		json_end_object(out);
	}
	json_end_array(out);
}

static void describe(const struct node *node, const struct mesh_status *mesh,
		     const struct mesh_routes *routes, struct slice token, struct buf *out)
{
	uint8_t mark[MARK_BYTES];
	const struct primary_share *sole = &mesh->primary.sole;
	const struct route_node *primary = routes_sole_primary(routes);
	/* The status is up to a period older than the routes. */
	const bool is_known = primary && primary->node_id == sole->node_id &&
			      routes->term[0] == sole->term &&
			      (primary != routes->node || partset_has(&routes->writable, 0));

	json_begin_object(out, NULL);
	json_put_uint(out, "primary", is_known ? sole->node_id : 0);
	json_put_uint(out, "term", sole->term);
	json_put_bool(out, "handed_over",
		      reason_is_handover(sole->reason) && sole->reason != REASON_UNHEALTHY);
	json_put_bool(out, "is_partitioned", !cluster_mode(&node->settings).has_one_role);
	describe_partitions(routes, out);
	json_put_bool(out, "has_other_writes", is_present(name_mark(token, mark)));
	json_begin_array(out, "members");
	for (const struct route_node *n = routes->node; n < routes->node + routes->node_count;
	     n++) {
		json_begin_object(out, NULL);
		json_put_uint(out, "id", n->node_id);
		json_put_string(out, "host", n->endpoint.host);
		json_put_uint(out, "port", n->endpoint.port);
		json_put_uint(out, "tls_port", n->endpoint.tls_port);
		json_end_object(out);
	}
	json_end_array(out);
	json_end_object(out);
}

/* Returns NULL or an error for the client. */
static const char *renew(const struct node *node, struct slice token, bool wants_lease,
			 struct buf *reply)
{
	static struct mesh_routes routes;
	const struct gossippage *page = node->gossip_page;
	struct gossip_status status;
	struct buf json = { 0 };

	if (!node->has_gossip || gossippage_routes(page, &routes) == 0 || !routes.has_primary)
		return ERR_IMPORT_NO_PRIMARY;
	if (!gossippage_status(page, clock_mono_ms(), &status))
		return "ERR gossip is not running";
	if (wants_lease && !registers_find(DEFINITION_IMPORT, token) &&
	    registers_at(DEFINITION_IMPORT, IMPORT_TOKENS_MAX - 1))
		return "ERR too many imports have run recently";
	if (wants_lease)
		write_time(token);
	describe(node, &status.mesh, &routes, token, &json);
	buf_printf(reply, "$%zu\r\n%.*s\r\n", json.len, (int)json.len, json.data);
	buf_free(&json);
	return NULL;
}

void import_lease_take_request(const struct node *node, const struct role_status *from,
			       const struct control_message *msg)
{
	const struct control_request *request = (const void *)msg->payload;
	const struct import_lease_request *lease = (const void *)(request + 1);
	const struct slice token = { (const uint8_t *)&lease->token, sizeof(lease->token) };
	struct buf reply = { 0 };

	if (holding_token == IMPORT_NO_LEASE || holding_token == lease->token)
		hold_writes(node, lease->action == IMPORT_HOLD ? lease->token : IMPORT_NO_LEASE);
	look_at_writes(node);
	const char *error = lease->action == IMPORT_RENEW || lease->action == IMPORT_HOLD
				    ? renew(node, token, lease->token != IMPORT_NO_LEASE, &reply)
				    : NULL;
	const struct control_request result = { .id = request->id, .result = error != NULL };

	mark_other_leases(token); /* to them, this import is another client too */
	if (lease->action == IMPORT_END && registers_find(DEFINITION_IMPORT, token))
		registers_remove(DEFINITION_IMPORT, token, clock_real_ms(), REMOVAL_BRIEF);
	import_lease_review(node);
	registers_send(node);
	if (lease->action == IMPORT_NOTE_WRITE)
		return;
	role_send_tail(node, ROLE_PROXY, from->index, CONTROL_RESULT, &result, sizeof(result),
		       error ? error : reply.data, error ? strlen(error) : reply.len);
	buf_free(&reply);
}
