/* In strong mode a reply waits until a majority has all that its command wrote or read, and leaves
 * only under the lease. Replies wait in the order of their commands. */
#include "maelstrom.h"

enum { HELD_MAX = 4096, PATIENCE_US = 2500 * 1000 };

static struct held {
	json_t *dest, *body;
	struct node_point point;
	uint64_t deadline_us;
} held[HELD_MAX];
static uint64_t first, end;

bool replies_have_room(void)
{
	return end - first < HELD_MAX;
}

void replies_hold(const char *dest, json_t *body, uint64_t now_us)
{
	held[end++ % HELD_MAX] =
		(struct held){ json_string(dest), body, node_point(), now_us + PATIENCE_US };
}

static void give_up(struct held *h)
{
	json_t *error = message_error(ERROR_TIMEOUT, "no majority: the request may take effect");
	json_object_set(error, "in_reply_to", json_object_get(h->body, "in_reply_to"));
	json_decref(h->body);
	h->body = error;
}

uint64_t replies_release(uint64_t now_us)
{
	for (; first < end; first++) {
		struct held *h = &held[first % HELD_MAX];
		enum commit_state state = node_commit_state(h->point, now_us);
		if (state == COMMIT_PENDING && now_us < h->deadline_us)
			return h->deadline_us;
		if (state != COMMIT_DONE)
			give_up(h);
		message_send(json_string_value(h->dest), h->body);
		json_decref(h->dest);
	}
	return UINT64_MAX;
}
