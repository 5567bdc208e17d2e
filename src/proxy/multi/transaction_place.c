/* Proxy commands that the cut leaves on the wrong side of a key command (ADR 166). Such a command
 * is *placed*: the request has a command at its place, which does the shards' part.
 *
 *   INFO, MEMORY, LATENCY HISTOGRAM   shard_info        takes the shards' figures
 *   SLOWLOG, other LATENCY            shard_info        only marks the place
 *   CONFIG SET                        shard_settings    applies to the rest of the request
 *   CONFIG RESETSTAT                  shard_resetstat
 *
 * The proxy still runs the command itself, in order with its other ones. What it records of the key
 * commands comes as notes, with a REPLY_PLACE at each place, and takes effect in that order too.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/resp/writer.h"
#include "reply/pending.h"
#include "routing/route.h"
#include "routing/shards.h"
#include "stats/latency.h"
#include "stats/slowlog.h"
#include "stats/stats.h"

void transaction_places_free(struct transaction *t)
{
	if (t->settings)
		settings_wipe(t->settings);
	mem_free(t->settings);
	t->settings = NULL;
	latency_note(LATENCY_COMMAND, t->usec);
	t->usec = 0;
	if (t->sender) {
		transaction_apply_notes(NULL, t, true);
		buf_free(&t->notes);
		slow_sender_unref(t->sender);
		t->sender = NULL;
		t->noted = 0;
	}
}

bool transaction_is_report(const struct command *cmd)
{
	return cmd->id == COMMAND_info ||
	       (transaction_is_of_statistics(cmd) && command_is_query(cmd));
}

bool transaction_is_of_statistics(const struct command *cmd)
{
	return cmd->id == COMMAND_info || cmd->id == COMMAND_config_resetstat ||
	       (cmd->where == RUN_PROXY &&
		(cmd->parent == COMMAND_slowlog || cmd->parent == COMMAND_latency ||
		 cmd->parent == COMMAND_memory));
}

void transaction_places_plan(struct transaction *t, size_t first_key, size_t last_key)
{
	struct transaction_item it;
	transaction_places_free(t);
	t->reset_at = SIZE_MAX;
	t->last_key = last_key;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		const bool is_reset = it.cmd->id == COMMAND_config_resetstat;
		const bool is_set = it.cmd->id == COMMAND_config_set;
		if (!is_set && !transaction_is_of_statistics(it.cmd))
			continue;
		/* A shard that is down must fail only the reset. */
		it.q.is_placed = it.q.shard != REFUSED &&
				 (begin < t->cut ? begin > first_key : begin < last_key) &&
				 (!is_reset || shards_serving() == route_all_shards());
		memcpy(t->queue.data + begin, &it.q, sizeof(it.q));
		if (is_set && it.q.is_placed && !t->settings)
			t->settings = mem_memdup(&proxy.settings, sizeof(proxy.settings));
		if (is_reset && it.q.is_placed && begin < t->reset_at)
			t->reset_at = begin;
		t->ends_with_place |=
			it.cmd->parent == COMMAND_latency && last_key > 0 && begin >= last_key;
	}
	t->places_behind = t->settings != NULL;
}

/* ---- notes ---- */

bool transaction_keeps_note(const struct pending *p, const struct reply_head *head,
			    const uint8_t *payload)
{
	struct transaction *t = transaction_of_request(p);
	if (!t)
		return false;
	if (!payload) { /* EXEC's own time counts at its end */
		t->usec = p->usec;
		return true;
	}
	if (!t->sender)
		t->sender = slow_sender_create(p->client);
	buf_append(&t->notes, head, sizeof(*head));
	buf_append(&t->notes, payload, head->len);
	return true;
}

static void apply_place(const uint8_t *payload, size_t len)
{
	struct reply_place place = { 0 };
	memcpy(&place, payload, len < sizeof(place) ? len : sizeof(place));
	latency_note(LATENCY_COMMAND, place.usec[0]);
	latency_note(LATENCY_FAST_COMMAND, place.usec[1]);
}

void transaction_apply_notes(struct client *c, struct transaction *t, bool is_to_end)
{
	const struct pending from = { .client = c, .sender = t->sender };
	struct reply_head head = { 0 };
	while (t->noted < t->notes.len && (is_to_end || head.kind != REPLY_PLACE)) {
		memcpy(&head, t->notes.data + t->noted, sizeof(head));
		const uint8_t *payload = (const uint8_t *)t->notes.data + t->noted + sizeof(head);
		t->noted += sizeof(head) + head.len;
		if (head.kind == REPLY_SLOW)
			slowlog_from_shard(&from, &head, payload);
		else if (head.kind == REPLY_FAILED)
			stats_count_errors((const char *)payload, head.len, head.usec);
		else
			apply_place(payload, head.len);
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
	if (!take_prefix(&line, "cmdstat_") && !take_prefix(&line, "latency_percentiles_usec_"))
		return take_prefix(&line, "used_memory") || take_prefix(&line, "allocator_") ||
		       take_prefix(&line, "mem_fragmentation_") || take_prefix(&line, "db") ||
		       take_prefix(&line, "keyspace_") || take_prefix(&line, "expired_") ||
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

static void merge_info(struct buf *out, struct arg own, struct arg placed)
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

void transaction_merge_report(struct buf *out, const struct command *cmd, struct arg own,
			      struct arg placed)
{
	if (cmd->id == COMMAND_info)
		merge_info(out, own, placed);
	else if (own.ptr[0] == '-' || placed.len == 0)
		buf_append(out, own.ptr, own.len);
	else
		buf_append(out, placed.ptr, placed.len);
}
