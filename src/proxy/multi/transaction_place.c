/* Proxy commands that the cut leaves on the wrong side of a key command (ADR 166). Such a command
 * is *placed*: the request has a command at its place, which does the shards' part.
 *
 *   INFO, MEMORY, LATENCY HISTOGRAM   shard_info        takes the shards' figures
 *   SLOWLOG, other LATENCY            shard_info        only marks the place
 *   CONFIG SET                        shard_settings    applies to the rest of the request
 *   CONFIG RESETSTAT                  shard_resetstat
 *   MIGRATE and subscriptions         shard_overtaken   only if no cut suits them
 *
 * The proxy still runs the command itself, in order with its other ones. What it records of the key
 * commands comes as notes, and takes effect in that order too. A REPLY_PLACE among them says which
 * command the request had reached: there is one at each place, and before each slow command.
 */
#include "multi/transaction-local.h"

#include <inttypes.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/resp/writer.h"
#include "routing/routing.h"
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
		transaction_apply_notes(NULL, t, UINT32_MAX);
		transaction_count_errors(t);
		buf_free(&t->notes);
		slow_sender_unref(t->sender);
		t->sender = NULL;
		t->noted = t->counted = t->noted_commands = 0;
	}
}

static bool is_of_statistics(const struct command *cmd)
{
	return cmd->id == COMMAND_info || cmd->id == COMMAND_config_resetstat ||
	       (cmd->where == RUN_PROXY &&
		(cmd->parent == COMMAND_slowlog || cmd->parent == COMMAND_latency ||
		 cmd->parent == COMMAND_memory));
}

bool transaction_is_report(const struct command *cmd)
{
	return cmd->id == COMMAND_info || (is_of_statistics(cmd) && command_is_query(cmd));
}

bool transaction_is_of_logs(const struct command *cmd)
{
	return (cmd->parent == COMMAND_slowlog || cmd->parent == COMMAND_latency) &&
	       !command_is_query(cmd);
}

void transaction_places_plan(struct transaction *t, size_t first_key, size_t last_key)
{
	struct transaction_item it;
	transaction_places_free(t);
	t->reset_at = SIZE_MAX;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		const bool is_reset = it.cmd->id == COMMAND_config_resetstat;
		const bool is_set = it.cmd->id == COMMAND_config_set;
		const bool is_in_order = !t->obstacle && transaction_can_be_overtaken(it.cmd);
		if (!is_set && !is_of_statistics(it.cmd) && !transaction_can_be_overtaken(it.cmd))
			continue;
		/* A shard that is down must fail only the reset. */
		it.q.is_placed = it.q.shard != REFUSED && !is_in_order &&
				 (begin < t->cut ? begin > first_key : begin < last_key) &&
				 (!is_reset || shards_serving() == route_all_shards());
		memcpy(t->queue.data + begin, &it.q, sizeof(it.q));
		t->has_places |= it.q.is_placed;
		if (is_set && it.q.is_placed && !t->settings)
			t->settings = mem_memdup(&proxy.settings, sizeof(proxy.settings));
		if (is_reset && it.q.is_placed && begin < t->reset_at)
			t->reset_at = begin;
		t->ends_with_place |=
			it.cmd->parent == COMMAND_latency && last_key > 0 && begin >= last_key;
	}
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

/* Returns the payload of the note at *at, which moves on. */
static const char *next_note(const struct transaction *t, size_t *at, struct reply_head *ret)
{
	const char *payload = t->notes.data + *at + sizeof(*ret);
	memcpy(ret, t->notes.data + *at, sizeof(*ret));
	*at += sizeof(*ret) + ret->len;
	return payload;
}

static void apply_place(const char *payload, size_t len)
{
	struct reply_place place = { 0 };
	memcpy(&place, payload, len < sizeof(place) ? len : sizeof(place));
	latency_note(LATENCY_COMMAND, place.usec[0]);
	latency_note(LATENCY_FAST_COMMAND, place.usec[1]);
}

void transaction_apply_notes(struct client *c, struct transaction *t, uint32_t count)
{
	const struct pending from = { .client = c, .sender = t->sender };
	struct reply_head head;
	while (t->noted < t->notes.len && t->noted_commands < count) {
		const char *payload = next_note(t, &t->noted, &head);
		if (head.kind == REPLY_SLOW) {
			slowlog_from_shard(&from, &head, (const uint8_t *)payload);
		} else if (head.kind == REPLY_PLACE) {
			apply_place(payload, head.len);
			t->noted_commands = head.usec;
		}
	}
}

void transaction_count_errors(struct transaction *t)
{
	struct reply_head head;
	while (t->counted < t->noted) {
		const char *text = next_note(t, &t->counted, &head);
		if (head.kind == REPLY_FAILED)
			stats_count_errors(text, head.len, head.usec);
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

/* The errors of earlier key commands, which an INFO before the cut has not seen. */
struct errors {
	struct error_counter codes[ERROR_CODES_MAX];
	uint64_t total;
};

static void find_errors(const struct transaction *t, struct errors *e)
{
	struct reply_head head;
	for (size_t at = t->counted; at < t->noted;) {
		const char *code, *text = next_note(t, &at, &head);
		if (head.kind != REPLY_FAILED)
			continue;
		const size_t len = stats_error_code(text, head.len, &code);
		struct error_counter *c =
			totals_error_counter(e->codes, ERROR_CODES_MAX, code, len);
		if (c)
			c->count += head.usec;
		e->total += head.usec;
	}
}

/* Removes the errors with the code that the text begins with, and returns their number. */
static uint64_t take_errors(struct errors *e, struct arg *text)
{
	const struct arg code = take(text, ":count=");
	const size_t len = code.len - strlen(":count=");
	for (struct error_counter *c = e->codes; c < e->codes + ERROR_CODES_MAX; c++) {
		const uint64_t count = c->count;
		if (count > 0 && strlen(c->code) == len && memcmp(c->code, code.ptr, len) == 0) {
			c->count = 0;
			return count;
		}
	}
	return 0;
}

static void append_with_errors(struct buf *out, struct arg line, struct errors *e)
{
	struct arg rest = line;
	uint64_t count = 0, more = 0;
	if (take_prefix(&rest, "total_error_replies:"))
		more = e->total;
	else if (take_prefix(&rest, "errorstat_"))
		more = take_errors(e, &rest);
	if (more > 0 && num_parse_u64((const char *)rest.ptr, rest.len - 2, &count))
		buf_printf(out, "%.*s%" PRIu64 "\r\n", (int)(line.len - rest.len), line.ptr,
			   count + more);
	else
		buf_append(out, line.ptr, line.len);
}

static void append_new_errors(struct buf *out, const struct errors *e)
{
	for (const struct error_counter *c = e->codes; c < e->codes + ERROR_CODES_MAX; c++) {
		if (c->count > 0)
			buf_printf(out, "errorstat_%s:count=%" PRIu64 "\r\n", c->code, c->count);
	}
}

static void merge_info(struct buf *out, struct arg own, struct arg placed, struct errors *errors)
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
		const bool is_of_errors =
			take_prefix(&(struct arg){ section.ptr, section.len }, "# Errorstats");
		while ((line = take(&section, "\r\n")).len > 2) {
			if (better.len == 0 || !is_about_keys(line))
				append_with_errors(&merged, line, errors);
		}
		if (is_of_errors)
			append_new_errors(&merged, errors);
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

void transaction_merge_report(struct transaction *t, const struct command *cmd, struct arg own,
			      struct arg placed)
{
	struct buf *out = &t->answer->reply;
	if (cmd->id == COMMAND_info) {
		struct errors errors = { 0 };
		find_errors(t, &errors);
		merge_info(out, own, placed, &errors);
	} else if (own.ptr[0] == '-' || placed.len == 0) {
		buf_append(out, own.ptr, own.len);
	} else {
		buf_append(out, placed.ptr, placed.len);
	}
}
