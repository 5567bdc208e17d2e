/* What the slow log, MONITOR and ACL LOG are told of commands that a request runs: EXEC's, and
 * scripts'.
 *
 * They are noted while the request runs, and go to its proxy in front of the reply. So nobody hears
 * of what is undone and run again. A note that finds no room is dropped, but those for the audit
 * log have extra room here, and go into the ring first. Those that are dropped even so are counted,
 * and the supervisor gets the counts.
 */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/audit.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/procfd.h"
#include "request/request.h"

enum { NOTES_BYTES_MAX = 1 << 20, DENIALS_MAX = 64, DENIED_NAME_MAX = 256, ERROR_SHOWN_MAX = 40 };

/* One of them in w->notes; its payload follows. */
struct note {
	uint16_t kind, flags; /* of its record */
	uint32_t usec, len;
};

/* Events that the audit log lacks, by enum audit_kind: of the running request, and of earlier ones
 * until the supervisor has been told. */
static uint64_t dropped[AUDIT_COMMAND + 1], untold[AUDIT_COMMAND + 1];

static struct reply_place next_place;
static uint32_t last_place;     /* the number of its command in EXEC */
static size_t omitted_call_end; /* in w->notes */

static void count_dropped(uint16_t kind)
{
	dropped[AUDIT_DENIAL] += kind == REPLY_DENIED;
	dropped[AUDIT_COMMAND] += kind == REPLY_AUDITED;
}

/* argc, then length and bytes of each argument: at most `args`, and `bytes` of each. */
static void pack(struct buf *out, const struct exec *x, uint32_t args, uint32_t bytes)
{
	buf_append(out, &x->argc, sizeof(x->argc));
	for (uint32_t i = 0; i < x->argc && i < args; i++) {
		uint32_t len = x->argv[i].len;
		buf_append(out, &len, sizeof(len));
		buf_append(out, x->argv[i].ptr, len < bytes ? len : bytes);
	}
}

void calls_pack_slow(struct buf *out, const struct exec *x)
{
	pack(out, x, SLOW_ARGS_MAX, SLOW_ARG_BYTES);
}

/* Returns false if the request's notes have no room for it. */
static bool note(struct worker *w, const struct note *n, const struct buf *payload)
{
	const size_t bytes_max = n->kind == REPLY_AUDITED ? 2 * NOTES_BYTES_MAX : NOTES_BYTES_MAX;
	if (w->notes.len + sizeof(*n) + payload->len > bytes_max) {
		count_dropped(n->kind);
		return false;
	}
	buf_append(&w->notes, n, sizeof(*n));
	buf_append(&w->notes, payload->data, payload->len);
	return true;
}

static void note_place(struct worker *w)
{
	last_place = w->running ? w->running->queued : 0;
	note(w,
	     &(struct note){ .kind = REPLY_PLACE, .usec = last_place, .len = sizeof(next_place) },
	     &(struct buf){ .data = (char *)&next_place, .len = sizeof(next_place) });
	next_place = (struct reply_place){ 0 };
}

static void note_slow(struct worker *w, const struct exec *x, uint64_t usec)
{
	struct buf line = { 0 };
	if (w->running && w->running->queued != last_place)
		note_place(w); /* commands of the proxy may stand before this one */
	calls_pack_slow(&line, x);
	struct note n = { .kind = REPLY_SLOW,
			  .flags = x->in_script ? REPLY_OF_SCRIPT : 0,
			  .usec = usec > UINT32_MAX ? UINT32_MAX : (uint32_t)usec,
			  .len = (uint32_t)line.len };
	note(w, &n, &line);
	buf_free(&line);
}

/* A call without arguments tells MONITOR that calls are missing at its place. It may exceed the
 * limit on the notes, because another one follows only after a note that was within it. */
static void note_omitted_call(struct worker *w)
{
	const struct note n = { .kind = REPLY_CALLED,
				.len = sizeof(struct reply_called) + sizeof(uint32_t) };
	if (w->notes.len > 0 && w->notes.len == omitted_call_end)
		return;
	buf_append(&w->notes, &n, sizeof(n));
	buf_append(&w->notes, &(struct reply_called){ 0 }, sizeof(struct reply_called));
	buf_append(&w->notes, &(uint32_t){ 0 }, sizeof(uint32_t));
	omitted_call_end = w->notes.len;
}

static void note_called(struct worker *w, const struct exec *x)
{
	struct buf line = { 0 };
	struct reply_called head = { .time_us = clock_real_us(), .db = x->db };
	if (args_bytes(x->argc, x->argv) > NOTES_BYTES_MAX) {
		note_omitted_call(w);
		return;
	}
	buf_append(&line, &head, sizeof(head));
	pack(&line, x, UINT32_MAX, UINT32_MAX);
	struct note n = { .kind = REPLY_CALLED, .len = (uint32_t)line.len };
	if (note(w, &n, &line))
		omitted_call_end = 0;
	else
		note_omitted_call(w);
	buf_free(&line);
}

bool calls_are_watched(const struct worker *w)
{
	for (unsigned i = 0; i < w->proxy_count; i++) {
		if (w->proxypages[i]->stats.monitor_clients > 0)
			return true;
	}
	return false;
}

/* The same error again is no note of its own, but counted: a script may meet it in a loop. */
void calls_note_error(void *arg, const char *text, size_t len)
{
	struct worker *w = arg;
	size_t before = w->notes.len;
	struct note last, n = { .kind = REPLY_FAILED,
				.usec = 1,
				.len = (uint32_t)(len < ERROR_SHOWN_MAX ? len : ERROR_SHOWN_MAX) };
	if (w->last_error_at < before) {
		char *at = w->notes.data + w->last_error_at;
		memcpy(&last, at, sizeof(last));
		if (last.len == n.len && memcmp(at + sizeof(last), text, n.len) == 0) {
			last.usec++;
			memcpy(at, &last, sizeof(last));
			return;
		}
	}
	note(w, &n, &(struct buf){ .data = (char *)(uintptr_t)text, .len = n.len });
	if (w->notes.len > before)
		w->last_error_at = before;
}

static void note_audited(struct worker *w, const struct exec *x)
{
	const struct audit_call head = { x->cmd->id, x->db, x->is_error };
	struct buf payload = { 0 };
	buf_append(&payload, &head, sizeof(head));
	if (x->argc > 1)
		buf_append(&payload, x->argv[1].ptr,
			   x->argv[1].len < DENIED_NAME_MAX ? x->argv[1].len : DENIED_NAME_MAX);
	note(w, &(struct note){ .kind = REPLY_AUDITED, .len = (uint32_t)payload.len }, &payload);
	buf_free(&payload);
}

static void note_latency(struct worker *w, const struct command *cmd, uint64_t usec)
{
	if (cmd->id == COMMAND_shard_info || cmd->id == COMMAND_shard_settings ||
	    cmd->id == COMMAND_shard_resetstat || cmd->id == COMMAND_shard_overtaken ||
	    cmd->id == COMMAND_shard_rules) {
		note_place(w);
		w->last_error_at = SIZE_MAX;
		return;
	}
	uint32_t *longest = &next_place.usec[(cmd->flags & CMD_FAST) != 0];
	if (usec > *longest)
		*longest = usec > UINT32_MAX ? UINT32_MAX : (uint32_t)usec;
	if (placed_settings(w)->latency_tracking)
		w->page->stats.latency[cmd->id][latency_bucket(usec)]++;
}

void calls_note(void *arg, const struct exec *x, uint64_t usec)
{
	struct worker *w = arg;
	int64_t slow = placed_settings(w)->slowlog_log_slower_than;
	note_latency(w, x->cmd, usec);
	crashpage_beat(w->crash);                              /* a long EXEC is no stall */
	if (x->is_error && !x->in_script && x->reply->len > 1) /* of scripts these tell it */
		calls_note_error(w, x->reply->data + 1, x->reply->len - 1);
	if (slow >= 0 && usec >= (uint64_t)slow && !(x->cmd->flags & CMD_SKIP_SLOWLOG))
		note_slow(w, x, usec);
	if (x->in_script && w->script.is_watched &&
	    !(x->cmd->flags & (CMD_SKIP_MONITOR | CMD_ADMIN)))
		note_called(w, x);
	if ((x->cmd->traits & TRAIT_AUDITED) && w->settings.audit_log[0] != '\0' &&
	    (x->cmd->id != COMMAND_ft_create || index_args_replaces(x)))
		note_audited(w, x);
}

void calls_note_denied(void *arg, const struct exec *x, enum acl_verdict verdict, uint32_t index)
{
	struct worker *w = arg;
	struct reply_denied head = { .command = x->cmd->id, .verdict = verdict };
	const struct arg *name = &x->argv[index];
	struct buf payload = { 0 };
	if (w->denials++ >= DENIALS_MAX) {
		count_dropped(REPLY_DENIED);
		return;
	}
	buf_append(&payload, &head, sizeof(head));
	if (index > 0)
		buf_append(&payload, name->ptr,
			   name->len < DENIED_NAME_MAX ? name->len : DENIED_NAME_MAX);
	const uint32_t user_len = x->may.has_placed_rules ? x->may.user_name.len : 0;
	if (user_len > 0)
		buf_append(&payload, x->may.user_name.ptr, user_len);
	struct note n = { .kind = REPLY_DENIED, .usec = user_len, .len = (uint32_t)payload.len };
	note(w, &n, &payload);
	buf_free(&payload);
}

static void tell(struct worker *w, struct link *l, uint64_t token, bool is_audited)
{
	for (size_t at = 0; at < w->notes.len;) {
		struct note n;
		memcpy(&n, w->notes.data + at, sizeof(n));
		at += sizeof(n);
		struct buf payload = { .data = w->notes.data + at, .len = n.len };
		struct reply_head head = {
			.kind = n.kind, .flags = n.flags, .token = token, .usec = n.usec
		};
		if ((n.kind == REPLY_AUDITED) == is_audited && !reply_note(w, l, &head, &payload))
			count_dropped(n.kind);
		at += n.len;
	}
}

void calls_tell(struct worker *w, struct link *l, uint64_t token)
{
	if (w->notes.len == 0)
		return;
	tell(w, l, token, true);
	tell(w, l, token, false);
	if (w->settings.audit_log[0] == '\0')
		return;
	for (unsigned kind = 0; kind <= AUDIT_COMMAND; kind++)
		untold[kind] += dropped[kind];
	calls_report_dropped(w);
}

void calls_report_dropped(const struct worker *w)
{
	for (unsigned kind = AUDIT_DENIAL; kind <= AUDIT_COMMAND; kind++) {
		if (untold[kind] == 0)
			continue;
		const struct audit_event e = { .count = untold[kind],
					       .kind = kind,
					       .result = AUDIT_OMITTED };
		if (control_send(PROCFD_CONTROL, w->generation, CONTROL_AUDIT, &e, sizeof(e), NULL,
				 0, -1) == 0)
			untold[kind] = 0;
	}
}

void calls_forget(struct worker *w)
{
	buf_free(&w->notes);
	w->last_error_at = SIZE_MAX;
	w->denials = 0;
	next_place = (struct reply_place){ 0 };
	last_place = 0;
	memset(dropped, 0, sizeof(dropped));
}
