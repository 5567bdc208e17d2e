/*
 * The crash list keeps the last CRASHES_MAX deaths that nobody asked for. The quarantine keeps
 * request fingerprints: one that crashed a worker twice within ten minutes is refused by all
 * proxies for the penalty time, which doubles with every further crash. A kill from outside says
 * nothing about the request that happened to run, so only faults count. A request that crashed a
 * peer is refused at once, because its client is about to repeat it here.
 *
 * An entry whose time is over stays in the table, without effect, as the memory of its penalty;
 * when the table is full the one that ended first makes room.
 *
 * Both lists lie in a segment that the service manager keeps (ADR 6), so that a request that
 * crashes workers is still known to the next supervisor. This one can be killed at any instruction:
 * an entry is named by its first word, which is 0 while the others are written. Only supervisors
 * ever write the segment, but maybe one of another build: what it says is looked at once, by
 * crashes_open().
 */
#include "process/process-local.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/culprit.h"

struct quarantined {
	_Atomic uint64_t fingerprint; /* 0: free */
	uint64_t until_ms;            /* monotonic; past: no effect */
	uint64_t peer_crash_ms;       /* the latest culprit.time_ms that was acted on */
	uint32_t shard, crashes, penalty_s;
	char command[32];
};

#define CRASHLOG_MAGIC 0x676c687372634275ull

struct crash_log {
	uint64_t magic;
	uint32_t crash_bytes, quarantined_bytes; /* sizes of the entries */
	_Atomic uint64_t first_id;               /* smaller ones have been cleared */
	uint64_t next_id;                        /* follows from the entries */
	struct {
		_Atomic uint64_t id; /* the crash with id i is at ring[i % CRASHES_MAX] */
		struct crash crash;
	} ring[CRASHES_MAX];
	struct quarantined quarantine[QUARANTINE_MAX];
	struct shard_loss last_loss[LOSS_KINDS];
};
_Static_assert(sizeof(struct crash_log) <= CRASHLOG_BYTES, "fits its segment");

/* ---- what is kept --------------------------------------------------------------------------- */

/* NULL: it was forgotten, or the supervisor died while it was written. */
static const struct crash *crash_at(const struct crash_log *log, uint64_t id)
{
	uint64_t is = atomic_load_explicit(&log->ring[id % CRASHES_MAX].id, memory_order_acquire);

	return is == id && id >= log->first_id ? &log->ring[id % CRASHES_MAX].crash : NULL;
}

static uint64_t first_id(const struct crash_log *log)
{
	uint64_t oldest = log->next_id > CRASHES_MAX ? log->next_id - CRASHES_MAX : 1;

	return log->first_id > oldest ? log->first_id : oldest;
}

static void store_crash(struct crash_log *log, const struct crash *crash)
{
	uint64_t id = log->next_id++, at = id % CRASHES_MAX;

	atomic_store_explicit(&log->ring[at].id, 0, memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst);
	log->ring[at].crash = *crash;
	log->ring[at].crash.id = id;
	atomic_store_explicit(&log->ring[at].id, id, memory_order_release);
}

/* `q` becomes the entry of a fingerprint, with nothing else in it. */
static void store_quarantined(struct quarantined *q, uint64_t fingerprint)
{
	atomic_store_explicit(&q->fingerprint, 0, memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst);
	q->until_ms = q->peer_crash_ms = 0;
	q->shard = q->crashes = q->penalty_s = 0;
	memset(q->command, 0, sizeof(q->command));
	atomic_store_explicit(&q->fingerprint, fingerprint, memory_order_release);
}

static bool is_terminated(const char *text, size_t size)
{
	return memchr(text, '\0', size) != NULL;
}

static bool is_crash_whole(const struct crash *c, uint64_t id)
{
	return c->id == id &&
	       (role_is_essential(c->role) || c->role == ROLE_GOSSIP || c->role == ROLE_SEARCH) &&
	       c->slot < BH_SHARDS_MAX && is_terminated(c->cause, sizeof(c->cause)) &&
	       is_terminated(c->text, sizeof(c->text)) &&
	       is_terminated(c->request.command, sizeof(c->request.command));
}

static bool is_quarantined_whole(const struct quarantined *q)
{
	return (q->shard < BH_SHARDS_MAX || q->shard == QUARANTINE_ALL_SHARDS) &&
	       is_terminated(q->command, sizeof(q->command));
}

/* Drops the entries that cannot be shown or used. Returns how many stay. */
static uint32_t adopt(struct crash_log *log)
{
	uint32_t kept = 0;

	log->next_id = log->first_id;
	for (uint64_t i = 0; i < CRASHES_MAX; i++) {
		uint64_t id = log->ring[i].id;

		if (id == 0)
			continue;
		if (id % CRASHES_MAX != i || !is_crash_whole(&log->ring[i].crash, id)) {
			log->ring[i].id = 0;
			continue;
		}
		if (id >= log->next_id)
			log->next_id = id + 1;
		kept += id >= log->first_id;
	}
	for (uint32_t i = 0; i < QUARANTINE_MAX; i++) {
		struct quarantined *q = &log->quarantine[i];

		if (q->fingerprint != 0 && !is_quarantined_whole(q))
			store_quarantined(q, 0);
		kept += q->fingerprint != 0;
	}
	return kept;
}

void crashes_open(struct supervisor *sup)
{
	struct crash_log *log = sup->crashes = sup->segments.crashes_map;
	bool is_known = log->magic == CRASHLOG_MAGIC && log->first_id != 0 &&
			log->crash_bytes == sizeof(struct crash) &&
			log->quarantined_bytes == sizeof(struct quarantined);

	if (is_known) {
		uint32_t kept = adopt(log);

		if (kept > 0)
			log_info("kept %u entries of the crash list and the quarantine", kept);
		return;
	}
	if (log->magic != 0)
		log_warn("the previous instance's crash list and quarantine have an unknown "
			 "format; clearing both");
	memset(log, 0, sizeof(*log));
	log->crash_bytes = sizeof(struct crash);
	log->quarantined_bytes = sizeof(struct quarantined);
	log->first_id = 1;
	log->next_id = 1;
	log->magic = CRASHLOG_MAGIC;
}

void crash_escape(const void *text, size_t n, char *dst, size_t size)
{
	const uint8_t *bytes = text;
	size_t at = 0;

	for (size_t i = 0; i < n && at + 5 <= size; i++) {
		if (bytes[i] >= 0x20 && bytes[i] < 0x7f && bytes[i] != '\\' && bytes[i] != '\'')
			dst[at++] = (char)bytes[i];
		else
			at += (size_t)snprintf(dst + at, size - at, "\\x%02x", bytes[i]);
	}
	dst[at] = '\0';
}

/* ---- quarantine --------------------------------------------------------------------------- */

static uint32_t active_list(const struct crash_log *log,
			    struct control_quarantine out[QUARANTINE_MAX])
{
	uint64_t now_ms = clock_mono_ms();
	uint32_t n = 0;

	for (uint32_t i = 0; i < QUARANTINE_MAX; i++) {
		const struct quarantined *q = &log->quarantine[i];

		if (q->fingerprint == 0 || q->until_ms <= now_ms)
			continue;
		out[n] = (struct control_quarantine){ .fingerprint = q->fingerprint,
						      .until_ms = q->until_ms,
						      .shard = q->shard,
						      .crashes = q->crashes };
		memcpy(out[n].command, q->command, sizeof(out[n].command));
		n++;
	}
	return n;
}

void quarantine_send(struct slot *proxy)
{
	struct control_quarantine list[QUARANTINE_MAX];
	uint32_t n = active_list(proxy->sup->crashes, list);

	channel_send(&proxy->channel, CONTROL_QUARANTINE, list, n * sizeof(list[0]), -1);
}

static void send_to_all(struct supervisor *sup)
{
	struct control_quarantine list[QUARANTINE_MAX];
	uint32_t n = active_list(sup->crashes, list);

	roles_broadcast(&sup->node, ROLE_PROXY, CONTROL_QUARANTINE, list, n * sizeof(list[0]));
}

/* The entry of a fingerprint, or the one to use for it: free, else the one that ended first.
 * NULL when all entries are in force. */
static struct quarantined *entry_for(struct crash_log *log, uint64_t fingerprint)
{
	struct quarantined *best = NULL;

	for (uint32_t i = 0; i < QUARANTINE_MAX; i++) {
		struct quarantined *q = &log->quarantine[i];

		if (q->fingerprint == fingerprint)
			return q;
		if (!best || q->until_ms < best->until_ms ||
		    (q->fingerprint == 0 && best->fingerprint != 0))
			best = q;
	}
	return best->until_ms < clock_mono_ms() ? best : NULL;
}

static uint32_t crashes_of(const struct crash_log *log, uint64_t fingerprint, uint64_t now_ms)
{
	uint32_t n = 0;

	for (uint64_t id = first_id(log); id < log->next_id; id++) {
		const struct crash *c = crash_at(log, id);

		if (c && c->role != ROLE_PROXY && c->request.fingerprint == fingerprint &&
		    now_ms - c->mono_ms <= QUARANTINE_WINDOW_MS)
			n++;
	}
	return n;
}

/* Starts the fingerprint's next penalty. Returns its entry, or NULL if the table is full. */
static struct quarantined *penalize(struct supervisor *sup, uint64_t fingerprint)
{
	uint32_t base_s = (uint32_t)sup->node.settings.quarantine_seconds;
	struct quarantined *q = entry_for(sup->crashes, fingerprint);

	if (!q) {
		log_error("quarantine is full: fingerprint %016" PRIx64 " was not added",
			  fingerprint);
		return NULL;
	}
	if (q->fingerprint == fingerprint && q->penalty_s > 0) {
		uint32_t cap_s =
			base_s > QUARANTINE_PENALTY_MAX_S ? base_s : QUARANTINE_PENALTY_MAX_S;

		q->penalty_s = q->penalty_s > cap_s / 2 ? cap_s : q->penalty_s * 2;
	} else {
		store_quarantined(q, fingerprint);
		q->penalty_s = base_s;
	}
	q->until_ms = clock_mono_ms() + q->penalty_s * (uint64_t)1000;
	return q;
}

static void judge(struct supervisor *sup, const struct crash *crash)
{
	uint64_t fingerprint = crash->request.fingerprint;
	uint32_t crashes = crashes_of(sup->crashes, fingerprint, crash->mono_ms);

	if (sup->node.settings.quarantine_seconds == 0 || crashes < 2)
		return;
	struct quarantined *q = penalize(sup, fingerprint);

	if (!q)
		return;
	q->shard = crash->role == ROLE_WORKER ? crash->slot : QUARANTINE_ALL_SHARDS;
	q->crashes = crashes;
	memcpy(q->command, crash->request.command, sizeof(q->command));
	log_error("quarantine: '%.32s' with fingerprint %016" PRIx64
		  " crashed %s %u %u times: refused for %u s",
		  q->command, fingerprint, role_name(crash->role), crash->slot, crashes,
		  q->penalty_s);
	send_to_all(sup);
}

/* A peer repeats its reports on each new link. That must neither extend a penalty nor undo an
 * operator's `quarantine clear`. */
static void judge_culprit(struct supervisor *sup, const struct culprit *c)
{
	const uint64_t base_ms = (uint64_t)sup->node.settings.quarantine_seconds * 1000;
	struct quarantined *q = entry_for(sup->crashes, c->fingerprint);
	const bool has_entry = q && q->fingerprint == c->fingerprint;
	char command[4 * sizeof(c->command) + 1];

	if (c->fingerprint == 0 || base_ms == 0 || c->time_ms + base_ms <= clock_real_ms() ||
	    (has_entry && c->time_ms <= q->peer_crash_ms))
		return;
	if (!has_entry || q->until_ms < clock_mono_ms() + base_ms)
		q = penalize(sup, c->fingerprint);
	if (!q)
		return;
	q->peer_crash_ms = c->time_ms;
	q->shard = QUARANTINE_ALL_SHARDS;
	q->crashes++;
	memcpy(q->command, c->command, sizeof(q->command) - 1);
	crash_escape(q->command, strlen(q->command), command, sizeof(command));
	log_error("quarantine: '%s' with fingerprint %016" PRIx64
		  " crashed a worker of node %" PRIu64 ": refused for %u s",
		  command, c->fingerprint, c->node_id, q->penalty_s);
}

void quarantine_take_culprits(struct slot *gossip, const struct control_message *msg)
{
	const struct culprit *list = (const void *)msg->payload;

	for (size_t i = 0; i < msg->head.len / sizeof(*list); i++)
		judge_culprit(gossip->sup, &list[i]);
	send_to_all(gossip->sup);
	channel_send(&gossip->channel, CONTROL_CULPRITS_TAKEN, NULL, 0, -1);
}

void quarantine_list(const struct supervisor *sup, struct buf *out)
{
	struct control_quarantine list[QUARANTINE_MAX];
	uint32_t n = active_list(sup->crashes, list);
	uint64_t now_ms = clock_mono_ms();

	buf_printf(out, "%-16s  %-5s  %-7s  %-9s  %s\n", "fingerprint", "shard", "crashes",
		   "remaining", "command");
	for (uint32_t i = 0; i < n; i++) {
		char shard[16] = "all", command[4 * sizeof(list[i].command) + 1];

		crash_escape(list[i].command, strnlen(list[i].command, sizeof(list[i].command)),
			     command, sizeof(command));
		if (list[i].shard != QUARANTINE_ALL_SHARDS)
			snprintf(shard, sizeof(shard), "%u", list[i].shard);
		buf_printf(out, "%016" PRIx64 "  %-5s  %-7u  %7" PRIu64 " s  %s\n",
			   list[i].fingerprint, shard, list[i].crashes,
			   (list[i].until_ms - now_ms + 999) / 1000, command);
	}
}

bool quarantine_add(struct supervisor *sup, uint64_t fingerprint, uint32_t seconds)
{
	struct quarantined *q = entry_for(sup->crashes, fingerprint);

	if (!q)
		return false;
	store_quarantined(q, fingerprint);
	q->shard = QUARANTINE_ALL_SHARDS;
	q->penalty_s = seconds;
	snprintf(q->command, sizeof(q->command), "(operator)");
	q->until_ms = clock_mono_ms() + seconds * (uint64_t)1000;
	send_to_all(sup);
	return true;
}

uint32_t quarantine_clear(struct supervisor *sup, uint64_t fingerprint, bool is_from_peer)
{
	uint64_t now_ms = clock_mono_ms();
	uint32_t n = 0;

	for (uint32_t i = 0; i < QUARANTINE_MAX; i++) {
		struct quarantined *q = &sup->crashes->quarantine[i];

		if (q->fingerprint == 0 || (fingerprint != 0 && q->fingerprint != fingerprint) ||
		    (is_from_peer && q->crashes == 0))
			continue;
		n += q->until_ms > now_ms;
		q->until_ms = q->penalty_s = 0; /* peer_crash_ms stays */
	}
	for (uint32_t i = 0; i < CRASHES_MAX; i++) {
		struct crash *c = &sup->crashes->ring[i].crash;

		c->is_cleared |= fingerprint == 0 || c->request.fingerprint == fingerprint;
	}
	crashes_tell_peers(sup);
	send_to_all(sup);
	return n;
}

/* ---- crashes ------------------------------------------------------------------------------ */

/* A generation of a slot dies once. */
static bool is_known(const struct crash_log *log, const struct crash *crash)
{
	for (uint64_t id = first_id(log); id < log->next_id; id++) {
		const struct crash *c = crash_at(log, id);

		if (c && c->role == crash->role && c->slot == crash->slot &&
		    c->generation == crash->generation &&
		    (role_is_essential(c->role) || c->pid == crash->pid))
			return true;
	}
	return false;
}

/* A signal from outside interrupts whichever request happens to run, so that has to recur. */
static bool is_culprit(const struct crash_log *log, const struct crash *c, uint64_t now_ms)
{
	return c->role == ROLE_WORKER && c->request.fingerprint != 0 && !c->is_cleared &&
	       now_ms - c->mono_ms <= QUARANTINE_WINDOW_MS &&
	       (!c->is_external || crashes_of(log, c->request.fingerprint, now_ms) >= 2);
}

void crashes_tell_peers(struct supervisor *sup)
{
	_Static_assert((int)CRASHES_MAX <= CULPRITS_MAX, "one message holds all");
	const struct crash_log *log = sup->crashes;
	struct culprit list[CRASHES_MAX];
	size_t n = 0;

	/* The latest first: a peer then ignores earlier crashes of the same request. */
	for (uint64_t id = log->next_id; id-- > first_id(log);) {
		const struct crash *c = crash_at(log, id);

		if (!c || !is_culprit(log, c, clock_mono_ms()))
			continue;
		list[n] = (struct culprit){ .fingerprint = c->request.fingerprint,
					    .time_ms = c->time_ms };
		memcpy(list[n++].command, c->request.command, sizeof(list->command));
	}
	if (sup->node.has_gossip)
		roles_broadcast(&sup->node, ROLE_GOSSIP, CONTROL_CULPRITS, list, n * sizeof(*list));
}

void crashes_add(struct supervisor *sup, const struct crash *crash)
{
	if (is_known(sup->crashes, crash))
		return;
	store_crash(sup->crashes, crash);
	if ((crash->role != ROLE_WORKER && crash->role != ROLE_SEARCH) ||
	    crash->request.fingerprint == 0)
		return;
	judge(sup, crash);
	crashes_tell_peers(sup);
}

void crash_request_text(const struct crash_request *r, char *dst, size_t size)
{
	char command[4 * sizeof(r->command) + 1], key[4 * sizeof(r->key) + 1];

	dst[0] = '\0';
	if (r->fingerprint == 0)
		return;
	crash_escape(r->command, strnlen(r->command, sizeof(r->command)), command, sizeof(command));
	crash_escape(r->key, r->key_len < sizeof(r->key) ? r->key_len : sizeof(r->key), key,
		     sizeof(key));
	snprintf(dst, size, "'%s' with %u arguments, key '%s'", command, r->argc,
		 log_user_data(key));
}

static void format_time(uint64_t ms, char dst[32])
{
	time_t seconds = (time_t)(ms / 1000);
	struct tm tm;

	gmtime_r(&seconds, &tm);
	strftime(dst, 32, "%Y-%m-%dT%H:%M:%SZ", &tm);
}

void crashes_list(const struct supervisor *sup, struct buf *out)
{
	const struct crash_log *log = sup->crashes;

	buf_printf(out, "%-4s  %-20s  %-10s  %-10s  %-16s  %s\n", "id", "time", "role",
		   "generation", "fingerprint", "cause");
	for (uint64_t id = first_id(log); id < log->next_id; id++) {
		const struct crash *c = crash_at(log, id);
		char when[32], role[32], fingerprint[20] = "-";

		if (!c)
			continue;
		format_time(c->time_ms, when);
		snprintf(role, sizeof(role), "%s %u", role_name(c->role), c->slot);
		if (c->request.fingerprint != 0)
			snprintf(fingerprint, sizeof(fingerprint), "%016" PRIx64,
				 c->request.fingerprint);
		buf_printf(out, "%-4" PRIu64 "  %-20s  %-10s  %-10u  %-16s  %s\n", c->id, when,
			   role, c->generation, fingerprint, c->cause);
	}
}

bool crashes_show(const struct supervisor *sup, uint64_t id, struct buf *out)
{
	static const char *const phases[] = { "starting", "loading",  "running",
					      "busy",     "stopping", "done" };
	const struct crash *c = crash_at(sup->crashes, id);
	char when[32], request[512], text[4 * CRASH_TEXT_MAX];

	if (!c || id == 0)
		return false;
	format_time(c->time_ms, when);
	crash_request_text(&c->request, request, sizeof(request));
	crash_escape(c->text, strlen(c->text), text, sizeof(text));
	buf_printf(out, "crash        %" PRIu64 "\ntime         %s\nrole         %s %u\n", c->id,
		   when, role_name(c->role), c->slot);
	buf_printf(out, "pid          %d\ngeneration   %u\ncause        %s\nphase        %s\n",
		   c->pid, c->generation, c->cause,
		   c->phase < sizeof(phases) / sizeof(phases[0]) ? phases[c->phase] : "unknown");
	buf_printf(out, "core dumped  %s\nlast words   %s\n", c->is_core_dumped ? "yes" : "no",
		   text[0] ? text : "(none)");
	buf_printf(out, "request      %s\n", request[0] ? request : "(none was running)");
	if (c->request.fingerprint != 0)
		buf_printf(out, "fingerprint  %016" PRIx64 "\nclient       %" PRIu64 "\n",
			   c->request.fingerprint, c->request.client_id);
	return true;
}

void crashes_note_loss(struct supervisor *sup, enum loss_kind kind, uint32_t shard)
{
	struct shard_loss *last = &sup->crashes->last_loss[kind];

	*last = (struct shard_loss){ last->count + 1, shard, clock_mono_ms() };
}

void crashes_check_health(const struct node *node, struct health *h)
{
	const struct shard_loss *last = supervisor_of(node)->crashes->last_loss;
	const struct shard_loss loss = last[LOSS_OF_KEYS], part = last[LOSS_OF_PART];

	if (loss.count != 0 && clock_mono_ms() - loss.mono_ms < HEALTH_EVENT_MS)
		health_add(h, HEALTH_DATA_LOST, amount(loss.count, "so far").text,
			   "shard %u has lost its keys in a crash, because it has no WAL",
			   loss.shard);
	if (part.count != 0 && clock_mono_ms() - part.mono_ms < HEALTH_EVENT_MS)
		health_add(h, HEALTH_DATA_LOST, amount(part.count, "so far").text,
			   "shard %u has lost its part of a cross-shard write, which "
			   "crashed it twice; see bulkheadctl crash list",
			   part.shard);
}

void crashes_clear(struct supervisor *sup)
{
	memset(sup->crashes->last_loss, 0, sizeof(sup->crashes->last_loss));
	sup->crashes->first_id = sup->crashes->next_id;
}

uint64_t crashes_total(const struct node *node)
{
	return supervisor_of(node)->crashes->next_id - supervisor_of(node)->crashes->first_id;
}

uint32_t crashes_count(const struct supervisor *sup)
{
	const struct crash_log *log = sup->crashes;
	uint32_t n = 0;

	for (uint64_t id = first_id(log); id < log->next_id; id++)
		n += crash_at(log, id) != NULL;
	return n;
}
