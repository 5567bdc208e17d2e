#include "admin/admin-local.h"

#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/mesh/mesh.h"

enum { ASK_AGAIN_MS = 5000, GOSSIP_WAIT_MS = 60000 };

struct cluster_command {
	uint64_t started_ms, answered_ms;
	uint64_t asked_ms; /* 0: no question is outstanding */
	uint32_t generation;
	bool is_first;
	uint64_t printed; /* hash of the last answer */
	char line[ADMIN_REQUEST_MAX + 2];
};

static void ask(struct admin_client *client)
{
	struct cluster_command *c = client->cluster_command;
	struct slot *gossip = &client->sup->gossip;
	const uint64_t now_ms = clock_mono_ms();
	const struct control_cluster head = { .id = client->id,
					      .elapsed_ms = now_ms - c->started_ms,
					      .is_first = c->is_first };

	if (now_ms - c->answered_ms > GOSSIP_WAIT_MS) {
		admin_fail(client, EX_UNAVAILABLE,
			   "gossip does not answer; see bulkheadctl status\n");
		return;
	}
	if (gossip->policy.state != SLOT_UP ||
	    (c->asked_ms != 0 && c->generation == gossip->generation &&
	     now_ms - c->asked_ms < ASK_AGAIN_MS))
		return;
	c->asked_ms = now_ms;
	c->generation = gossip->generation;
	channel_send_tail(&gossip->channel, CONTROL_CLUSTER, &head, sizeof(head), c->line,
			  strlen(c->line), -1);
}

void cluster_command_start(struct admin_client *client, uint32_t words, const char *const *word)
{
	struct cluster_command *c = mem_calloc(1, sizeof(*c));
	size_t len = 0;

	for (uint32_t i = 0; i < words; i++)
		len += (size_t)snprintf(c->line + len, sizeof(c->line) - len, "%s ", word[i]);
	c->started_ms = c->answered_ms = clock_mono_ms();
	c->is_first = true;
	client->cluster_command = c;
	ask(client);
}

static bool is_waiting(const struct admin_client *client)
{
	return client && client->cluster_command && !client->is_ended && !client->is_gone;
}

void cluster_command_tick(const struct node *node)
{
	(void)node;
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (is_waiting(client))
			ask(client);
	}
}

static void print(struct admin_client *client, struct slice answer, bool is_error)
{
	struct buf text = { 0 };

	for (size_t i = 0; i < answer.len; i++) {
		uint8_t byte = answer.ptr[i];

		wire_put_u8(&text, byte == '\n' || (byte >= ' ' && byte <= '~') ? byte : '?');
	}
	if (is_error)
		admin_err(client, "%.*s", (int)text.len, text.data);
	else
		admin_text(client, &text);
	buf_free(&text);
}

void cluster_command_take(struct slot *gossip, const struct control_message *msg)
{
	const struct control_cluster *head = (const void *)msg->payload;
	const struct slice answer = { msg->payload + sizeof(*head), msg->head.len - sizeof(*head) };
	const bool is_final = head->result != MESH_PENDING && head->result != MESH_NOT_STARTED;
	const uint64_t hash = hash_xxh3(answer.ptr, answer.len);
	struct admin_client *client = admin_find(head->id);
	struct cluster_command *c;

	(void)gossip;
	if (!is_waiting(client))
		return;
	c = client->cluster_command;
	if (answer.len > 0 && hash != c->printed)
		print(client, answer, is_final && head->result != MESH_DONE);
	c->printed = hash;
	c->asked_ms = 0;
	c->answered_ms = clock_mono_ms();
	c->is_first &= head->result == MESH_NOT_STARTED;
	if (is_final)
		admin_end(client,
			  head->result == MESH_USAGE ? EX_USAGE : head->result != MESH_DONE);
}
