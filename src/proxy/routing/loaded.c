/* Some clients load their scripts on every connection, or before every call. Each SCRIPT LOAD is a
 * two-phase commit over all shards, so a proxy keeps the texts that it has loaded, with the reply.
 *
 * An entry is valid while scripts_epoch() has the value that it had before the load was sent: any
 * SCRIPT FLUSH or cold start that is ordered after the load changes that value.
 */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"
#include "reply/reply.h"

enum {
	PLACES = 1024,
	TEXT_BYTES_MAX = 256 << 10,
	TOTAL_BYTES_MAX = 4 << 20,
	REPLY_BYTES = sizeof("$40\r\n\r\n") - 1 + 2 * HASH_SHA1_SIZE,
};

struct loaded {
	uint64_t epoch;
	uint32_t len;
	char reply[REPLY_BYTES];
	uint8_t text[];
};

static struct loaded *places[PLACES];
static size_t total_bytes;

static struct loaded **place_of(const void *text, size_t len)
{
	return &places[hash_xxh3(text, len) % PLACES];
}

static void forget(struct loaded **place)
{
	if (*place)
		total_bytes -= (*place)->len;
	mem_free(*place);
	*place = NULL;
}

static void on_done(struct pending *p, void *arg)
{
	struct loaded *s = arg;
	if (p->reply.len != REPLY_BYTES || p->reply.data[0] != '$') {
		mem_free(s);
		return;
	}
	struct loaded **place = place_of(s->text, s->len);
	forget(place);
	for (unsigned i = 0; total_bytes + s->len > TOTAL_BYTES_MAX; i++)
		forget(&places[i]);
	memcpy(s->reply, p->reply.data, REPLY_BYTES);
	total_bytes += s->len;
	*place = s;
}

void loaded_expect(struct client *c, const struct arg *text, uint64_t epoch)
{
	struct pending *p = c->last;
	if (!p || p->command != COMMAND_script_load || p->state != PENDING_OPEN ||
	    text->len > TEXT_BYTES_MAX)
		return;
	struct loaded *s = mem_alloc(sizeof(*s) + text->len);
	*s = (struct loaded){ .epoch = epoch, .len = text->len };
	if (text->len > 0)
		memcpy(s->text, text->ptr, text->len);
	p->on_done = on_done;
	p->on_done_arg = s;
}

bool loaded_has(const struct arg *text)
{
	const struct loaded *s =
		text->len <= TEXT_BYTES_MAX ? *place_of(text->ptr, text->len) : NULL;
	return s && s->len == text->len && s->epoch == scripts_epoch() &&
	       (s->len == 0 || memcmp(s->text, text->ptr, s->len) == 0);
}

bool loaded_answer(struct client *c, const struct arg *text)
{
	if (!loaded_has(text) || shards_first_refusal(route_all_shards()))
		return false;
	buf_append(client_reply(c), (*place_of(text->ptr, text->len))->reply, REPLY_BYTES);
	client_reply_end(c);
	return true;
}
