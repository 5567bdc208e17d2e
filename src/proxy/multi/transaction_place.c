/* Proxy commands that the cut leaves on the wrong side of a key command (ADR 166). Such a command
 * is *placed*: the request has a command at its place, which does the shards' part.
 *
 *   INFO               shard_info        takes the figures about keys and their commands
 *   CONFIG SET         shard_settings    applies to the rest of the request
 *   CONFIG RESETSTAT   shard_resetstat
 *
 * The proxy still runs the command itself, in order with its other ones.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "routing/route.h"
#include "routing/shards.h"

void transaction_places_free(struct transaction *t)
{
	if (t->settings)
		settings_wipe(t->settings);
	mem_free(t->settings);
	t->settings = NULL;
}

void transaction_places_plan(struct transaction *t, size_t first_key, size_t last_key)
{
	struct transaction_item it;
	transaction_places_free(t);
	t->counted_from = 0;
	t->counted_to = SIZE_MAX;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		const bool is_reset = it.cmd->id == COMMAND_config_resetstat;
		const bool is_set = it.cmd->id == COMMAND_config_set;
		if (!is_reset && !is_set && it.cmd->id != COMMAND_info)
			continue;
		/* A shard that is down must fail only the reset. */
		it.q.is_placed = it.q.shard != REFUSED &&
				 (begin < t->cut ? begin > first_key : begin < last_key) &&
				 (!is_reset || shards_serving() == route_all_shards());
		memcpy(t->queue.data + begin, &it.q, sizeof(it.q));
		if (is_set && it.q.is_placed && !t->settings)
			t->settings = mem_memdup(&proxy.settings, sizeof(proxy.settings));
		if (is_reset && begin < t->cut)
			t->counted_from = begin;
		else if (is_reset && begin < t->counted_to)
			t->counted_to = begin;
	}
}

bool transaction_runs_placed(const struct client *c)
{
	return c->answering && c->answering->runs_placed;
}

/* ---- INFO ---- */

static struct arg bulk_text(struct arg reply)
{
	struct resp_head head;
	if (resp_read_head((const char *)reply.ptr, reply.len, &head) != RESP_READ_DONE ||
	    (head.type != '$' && head.type != '=') || head.is_nil)
		return (struct arg){ 0 };
	const uint32_t format = head.type == '=' ? sizeof("txt:") - 1 : 0;
	return (struct arg){ reply.ptr + head.bytes + format, (uint32_t)head.value - format };
}

/* Removes the text up to the end of `end`, or all of it, and returns it. */
static struct arg take(struct arg *text, const char *end)
{
	const uint8_t *found = text->len ? memmem(text->ptr, text->len, end, strlen(end)) : NULL;
	const struct arg part = { text->ptr,
				  found ? (uint32_t)(found - text->ptr + strlen(end)) : text->len };
	if (part.len > 0)
		*text = (struct arg){ text->ptr + part.len, text->len - part.len };
	return part;
}

static bool take_prefix(struct arg *line, const char *prefix)
{
	const size_t len = strlen(prefix);
	if (line->len < len || memcmp(line->ptr, prefix, len) != 0)
		return false;
	*line = (struct arg){ line->ptr + len, line->len - (uint32_t)len };
	return true;
}

/* Returns true for a line of INFO that key commands change while their transaction is open. */
static bool is_about_keys(struct arg line)
{
	if (!take_prefix(&line, "cmdstat_"))
		return take_prefix(&line, "db") || take_prefix(&line, "keyspace_") ||
		       take_prefix(&line, "expired_") ||
		       take_prefix(&line, "rdb_changes_since_last_save:");
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		struct arg rest = line;
		if (take_prefix(&rest, command_table[id].name) && take_prefix(&rest, ":"))
			return command_table[id].where != RUN_PROXY;
	}
	return false;
}

/* Returns the section with the same heading, or nothing. */
static struct arg find_section(struct arg text, struct arg other)
{
	const struct arg heading = take(&other, "\r\n");
	while (text.len > 0) {
		const struct arg section = take(&text, "\r\n\r\n");
		if (section.len >= heading.len &&
		    memcmp(section.ptr, heading.ptr, heading.len) == 0)
			return section;
	}
	return text;
}

void transaction_merge_info(struct buf *out, struct arg own, struct arg placed)
{
	struct buf merged = { 0 };
	struct arg text = bulk_text(own), line;
	if (text.len == 0) {
		buf_append(out, own.ptr, own.len);
		return;
	}
	while (text.len > 0) {
		struct arg section = take(&text, "\r\n\r\n");
		struct arg better = find_section(bulk_text(placed), section);
		while ((line = take(&section, "\r\n")).len > 2) {
			if (better.len == 0 || !is_about_keys(line))
				buf_append(&merged, line.ptr, line.len);
		}
		while ((line = take(&better, "\r\n")).len > 2) {
			if (is_about_keys(line))
				buf_append(&merged, line.ptr, line.len);
		}
		if (text.len > 0)
			buf_append_str(&merged, "\r\n");
	}
	resp_write_verbatim(out, own.ptr[0] == '=' ? 3 : 2, "txt", merged.data, merged.len);
	buf_free(&merged);
}
