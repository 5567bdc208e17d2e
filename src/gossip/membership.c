/* Between the mesh and the supervisor: the member table, which the supervisor saves, and the
 * subcommands of `bulkheadctl cluster`. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/mesh/colocation.h"
#include "gossip.h"

_Static_assert(sizeof(uint64_t) + MEMBERSHIP_TEXT_MAX <= CONTROL_PAYLOAD_MAX, "fits a message");

static struct slice tail_of(const struct control_message *msg, size_t head_bytes)
{
	return (struct slice){ msg->payload + head_bytes, msg->head.len - head_bytes };
}

void membership_take(struct gossip *g, const struct control_message *msg)
{
	if (!membership_decode(tail_of(msg, sizeof(uint64_t)), &g->membership))
		panic("malformed member table from the supervisor");
}

/* One request is outstanding at a time; a full socket is tried again at the next step. */
void membership_save(struct gossip *g)
{
	uint64_t version = mesh_membership_version(g->mesh);
	if (g->is_saving || version == g->saved_version)
		return;
	struct buf text = { 0 };
	mesh_membership(g->mesh, &g->membership);
	membership_encode(&g->membership, &text);
	g->is_saving = control_send(PROCFD_CONTROL, g->generation, CONTROL_MEMBERS, &version,
				    sizeof(version), text.data, text.len, -1) == 0;
	buf_free(&text);
}

void membership_request_rule(const struct gossip *g)
{
	const char *rule = mesh_rule_to_adopt(g->mesh);
	if (rule != NULL)
		(void)control_send(PROCFD_CONTROL, g->generation, CONTROL_COLOCATE, rule,
				   strlen(rule), NULL, 0, -1);
}

void membership_report_complete(struct gossip *g)
{
	if (!g->is_complete && colocate_current.text[0] == '\0' && mesh_poll_complete(g->mesh))
		g->is_complete = control_send(PROCFD_CONTROL, g->generation, CONTROL_COLOCATE, NULL,
					      0, NULL, 0, -1) == 0;
}

void membership_on_saved(struct gossip *g, const struct control_message *msg)
{
	memcpy(&g->saved_version, msg->payload, sizeof(g->saved_version));
	mesh_membership_saved(g->mesh, g->saved_version);
	g->is_saving = false;
}

/* The supervisor asks again if the answer is lost. */
void membership_run_command(struct gossip *g, const struct control_message *msg)
{
	struct control_cluster head;
	struct buf line = { 0 }, out = { 0 };
	char *rest = NULL;
	memcpy(&head, msg->payload, sizeof(head));
	buf_append(&line, msg->payload + sizeof(head), msg->head.len - sizeof(head));
	buf_append(&line, "", 1);
	struct mesh_command command = { .is_first = head.is_first != 0,
					.elapsed_ms = head.elapsed_ms,
					.out = &out };
	for (char *word = strtok_r(line.data, " ", &rest);
	     word != NULL && command.words < MESH_COMMAND_WORDS_MAX;
	     word = strtok_r(NULL, " ", &rest))
		command.word[command.words++] = word;
	head.result = mesh_command(g->mesh, &command);
	if (head.result == MESH_DONE)
		publish_status(g); /* the operator's next command may read it at once */
	size_t room = CONTROL_PAYLOAD_MAX - sizeof(head);
	(void)control_send(PROCFD_CONTROL, g->generation, CONTROL_CLUSTER, &head, sizeof(head),
			   out.data, out.len < room ? out.len : room, -1);
	buf_free(&line);
	buf_free(&out);
}

static bool is_wildcard(const char *host)
{
	return strcmp(host, "*") == 0 || strcmp(host, "::*") == 0 || strcmp(host, "0.0.0.0") == 0 ||
	       strcmp(host, "::") == 0;
}

static bool is_loopback(const char *host)
{
	return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0;
}

/* Prefers an address that other machines can reach. Returns "" while none is known. */
static const char *own_host(const struct gossip *g)
{
	const struct settings_addrs *bind = &g->settings.peer_bind;
	bool has_wildcard = false;
	for (int i = 0; i < bind->count; i++) {
		const char *host = bind->addr[i].text;
		if (!is_wildcard(host) && !is_loopback(host) && !bind->addr[i].is_optional)
			return host;
		has_wildcard |= is_wildcard(host);
	}
	return has_wildcard || bind->count == 0 ? g->local_host : bind->addr[0].text;
}

const char *membership_own_address(const struct gossip *g)
{
	static char address[MEMBER_ADDRESS_SIZE];
	const char *given = g->settings.peer_announce_address, *host = own_host(g);
	if (g->settings.peer_port == 0 || strcmp(given, "none") == 0)
		return "";
	if (given[0] != '\0')
		return given;
	if (host[0] == '\0')
		return NULL;
	snprintf(address, sizeof(address), strchr(host, ':') != NULL ? "[%s]:%d" : "%s:%d", host,
		 g->settings.peer_port);
	return address;
}

void membership_note_socket(struct gossip *g, int fd)
{
	union socket_address local = { .v6 = { 0 } };
	socklen_t len = sizeof(local);
	char host[INET6_ADDRSTRLEN];
	bool is_known = g->local_host[0] != '\0';
	if ((is_known && !is_loopback(g->local_host)) || getsockname(fd, &local.any, &len) != 0)
		return;
	socket_address_host(&local, host);
	if (is_known && is_loopback(host))
		return;
	memcpy(g->local_host, host, sizeof(host));
	attach_configure_mesh(g);
}
