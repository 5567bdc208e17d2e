/* Only an admin client makes this node send a request, and a peer's request reaches nothing but
 * member_commands.c. Nothing is repeated here: bulkheadctl asks again when an answer is overdue. */
#include "admin/admin-local.h"

#include <sysexits.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/report/report.h"

enum { REQUEST = '?' }; /* in the place of an enum admin_answer */

static void list_members(struct admin_client *client, const struct mesh_status *mesh)
{
	admin_out(client, "%d\n", client->sup->node.settings.node_id);
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		if (mesh->peer[i].is_member)
			admin_out(client, "%u\n", mesh->peer[i].node_id);
	}
	admin_end(client, 0);
}

/* A peer whose replication is paused still takes commands, such as a higher maxmemory. */
static bool is_reachable(const struct mesh_status *mesh, uint64_t node_id)
{
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		if (p->is_member && p->node_id == node_id)
			return gossip_peer_is_up(p) || p->state == MESH_PEER_PAUSED;
	}
	return false;
}

void member_requests_run(struct admin_client *client, uint32_t words, const char *const *word)
{
	struct figure_source view;
	char line[ADMIN_REQUEST_MAX + 1];
	uint64_t node_id = 0;

	if (words != 0 && (words != 3 || !num_parse_u64(word[0], strlen(word[0]), &node_id))) {
		admin_fail(client, EX_USAGE, "this request is internal; see bulkheadctl --help\n");
	} else if (node_id == (uint64_t)client->sup->node.settings.node_id) {
		member_commands_run(client, word[1], word[2]);
	} else if (!cluster_status_read(&client->sup->node, &view)) {
		admin_fail(client, EX_TEMPFAIL, "this node's gossip is not running\n");
	} else if (words == 0) {
		list_members(client, &view.status.mesh);
	} else if (!is_reachable(&view.status.mesh, node_id)) {
		admin_fail(client, EX_TEMPFAIL, "it is not connected\n");
	} else {
		client->asked.node_id = (uint32_t)node_id;
		rand_bytes(&client->asked.token, sizeof(client->asked.token));
		snprintf(line, sizeof(line), "%s %s", word[1], word[2]);
		admin_send_to_peer(client->sup, &client->asked, REQUEST, line, strlen(line));
	}
}

void member_requests_tell_all(struct admin_client *client, const char *line)
{
	struct figure_source view;
	const struct mesh_status *mesh = &view.status.mesh;

	if (!client->sup->node.has_gossip)
		return;
	if (!cluster_status_read(&client->sup->node, &view)) {
		admin_err(client, "no other member was told: this node's gossip is not running\n");
		return;
	}
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		const struct admin_peer to = { .node_id = mesh->peer[i].node_id };

		if (!mesh->peer[i].is_member)
			continue;
		if (is_reachable(mesh, to.node_id))
			admin_send_to_peer(client->sup, &to, REQUEST, line, strlen(line));
		else
			admin_err(client, "node %u is not connected; repeat the command there\n",
				  to.node_id);
	}
}

static void take_request(const struct admin_peer *from, char *line)
{
	const char *verb = strsep(&line, " ");
	struct admin_client *client = admin_add_peer(from);

	if (client)
		member_commands_run(client, verb, line ? line : "");
}

static void take_answer(const struct admin_peer *from, unsigned kind, const char *text)
{
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		uint64_t code;

		if (client->asked.node_id != from->node_id || client->asked.token != from->token)
			continue;
		if (kind == ADMIN_END)
			admin_end(client, num_parse_u64(text, strlen(text), &code) ? (uint8_t)code
										   : EX_PROTOCOL);
		else if (kind == ADMIN_OUT)
			admin_out(client, "%s", text);
		else
			admin_err(client, "%s", text);
	}
}

void member_requests_take(struct slot *gossip, const struct control_message *msg)
{
	struct wire in = wire_of((struct slice){ msg->payload, msg->head.len });
	struct admin_peer from = { .node_id = (uint32_t)wire_word(&in, sizeof(uint32_t)) };
	char text[ADMIN_REQUEST_MAX + 1] = "";

	from.token = wire_u64(&in);
	const unsigned kind = wire_u8(&in);

	(void)gossip;
	if (in.is_bad || from.node_id == 0)
		return;
	for (size_t i = 0; i < in.left && i < ADMIN_REQUEST_MAX; i++)
		text[i] = (char)(in.at[i] == '\n' || (in.at[i] >= ' ' && in.at[i] <= '~') ? in.at[i]
											  : '?');
	if (kind == REQUEST)
		take_request(&from, text);
	else
		take_answer(&from, kind, text);
}
