#include "sentinel/sentinel.h"

#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "reply/reply.h"

enum { SUBSCRIPTIONS_MAX = 64, NAME_BYTES_MAX = 62 };

/* A client has one only while `count` is above 0. */
struct sentinel_channels {
	unsigned count;
	struct interest {
		bool is_pattern;
		uint8_t len;
		char name[NAME_BYTES_MAX];
	} channel[SUBSCRIPTIONS_MAX];
};

static unsigned count_of(const struct client *c)
{
	return c->sentinel_channels ? c->sentinel_channels->count : 0;
}

/* `name` NULL: any of the kind. */
static struct interest *find(const struct client *c, bool is_pattern, const struct arg *name)
{
	for (unsigned i = 0; i < count_of(c); i++) {
		struct interest *ch = &c->sentinel_channels->channel[i];
		if (ch->is_pattern == is_pattern &&
		    (!name || (ch->len == name->len && memcmp(ch->name, name->ptr, ch->len) == 0)))
			return ch;
	}
	return NULL;
}

static void confirm(struct client *c, const char *word, const struct arg *name, unsigned count)
{
	struct buf *out = client_reply(c);
	resp_write_push_head(out, c->resp, 3);
	resp_write_bulk_str(out, word);
	if (name)
		resp_write_bulk(out, name->ptr, name->len);
	else
		resp_write_nil(out, c->resp);
	resp_write_int(out, count);
	client_reply_end(c);
}

static bool fit(const struct client *c, bool is_pattern, uint32_t count, const struct arg *names)
{
	unsigned total = count_of(c);
	for (uint32_t i = 0; i < count; i++) {
		total += find(c, is_pattern, &names[i]) == NULL;
		if (names[i].len > NAME_BYTES_MAX || total > SUBSCRIPTIONS_MAX)
			return false;
	}
	return true;
}

void channels_subscribe(struct client *c, bool is_pattern, uint32_t count, const struct arg *names)
{
	if (!fit(c, is_pattern, count, names)) {
		client_errorf(c, "ERR sentinel-port allows %d subscriptions of up to %d bytes each",
			      SUBSCRIPTIONS_MAX, NAME_BYTES_MAX);
		return;
	}
	if (!c->sentinel_channels)
		c->sentinel_channels = mem_calloc(1, sizeof(*c->sentinel_channels));
	struct sentinel_channels *all = c->sentinel_channels;
	for (const struct arg *name = names; name < names + count; name++) {
		if (!find(c, is_pattern, name)) {
			struct interest *ch = &all->channel[all->count++];
			ch->is_pattern = is_pattern;
			ch->len = (uint8_t)name->len;
			memcpy(ch->name, name->ptr, name->len);
		}
		confirm(c, is_pattern ? "psubscribe" : "subscribe", name, all->count);
	}
}

static void drop(struct client *c, struct interest *ch)
{
	struct sentinel_channels *all = c->sentinel_channels;
	*ch = all->channel[--all->count];
	if (all->count == 0)
		channels_forget(c);
}

void channels_unsubscribe(struct client *c, bool is_pattern, uint32_t count,
			  const struct arg *names)
{
	const char *word = is_pattern ? "punsubscribe" : "unsubscribe";
	struct interest *ch;
	if (count == 0 && !find(c, is_pattern, NULL))
		confirm(c, word, NULL, count_of(c));
	while (count == 0 && (ch = find(c, is_pattern, NULL)) != NULL) {
		confirm(c, word, &(struct arg){ (const uint8_t *)ch->name, ch->len },
			count_of(c) - 1);
		drop(c, ch);
	}
	for (uint32_t i = 0; i < count; i++) {
		if ((ch = find(c, is_pattern, &names[i])) != NULL)
			drop(c, ch);
		confirm(c, word, &names[i], count_of(c));
	}
}

/* Only the reply to CLIENT LIST or KILL can be overtaken. A subscriber needs RESP3 for those, and
 * so can tell a message from a reply. */
void channels_deliver(struct client *c, const char *channel, const char *message)
{
	const size_t len = strlen(channel);
	for (unsigned i = 0; i < count_of(c); i++) {
		const struct interest *ch = &c->sentinel_channels->channel[i];
		if (ch->is_pattern ? !glob_match(ch->name, ch->len, channel, len, false)
				   : ch->len != len || memcmp(ch->name, channel, len) != 0)
			continue;
		struct buf *out = output_tail(&c->out);
		resp_write_push_head(out, c->resp, ch->is_pattern ? 4 : 3);
		resp_write_bulk_str(out, ch->is_pattern ? "pmessage" : "message");
		if (ch->is_pattern)
			resp_write_bulk(out, ch->name, ch->len);
		resp_write_bulk_str(out, channel);
		resp_write_bulk_str(out, message);
		client_wrote(c);
	}
}

void channels_forget(struct client *c)
{
	mem_free(c->sentinel_channels);
	c->sentinel_channels = NULL;
}
