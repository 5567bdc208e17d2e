#include "persist/persist.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/info/checkpoints.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/net/loop.h"
#include "control/outbox.h"
#include "proxy.h"
#include "reply/reply.h"
#include "report/report.h"
#include "routing/routing.h"
#include "session/session.h"

#define BUSY "ERR another export is in progress, try again later"
#define FAILED "ERR the export has failed: see the server's log"
#define LATE "ERR the shards do not answer, or their WALs cannot be written: try again later"
#define LOADING "LOADING a full sync from the master is replacing the data"

#define LOOK_S 0.01 /* while something is waited for that nobody tells */
#define SIGN_S 10.0 /* that we live, to a client that waits for the first byte */
enum {
	READ_BYTES = 256 << 10,
	OWED_MAX = 1 << 20, /* to the client: then it reads first */
	PATIENCE_MS = 60000,
	WAL_MS = 2000, /* for the WALs; then the data comes from the workers' memory */
};
/* Others' requests to the supervisor have smaller numbers. */
#define FIRST_ID (1ull << 63)

enum stage {
	STAGE_NONE,
	STAGE_ASKED,   /* the supervisor */
	STAGE_STARTS,  /* the exporter */
	STAGE_HOLDS,   /* it has its checkpoints: the shards are to be asked where their logs end */
	STAGE_MARKS,   /* they have been */
	STAGE_WRITES,  /* the logs are written up to there */
	STAGE_ORDERED, /* the file comes */
};

static struct {
	enum stage stage;
	struct client *client; /* NULL: the file is for rdb-on-save */
	uint64_t id, since_ms;
	uint64_t wished_ms; /* when the client has sent its command */
	const char *greeting;
	bool has_begun;   /* the client has been sent something of the file */
	bool is_copying;  /* the workers are making a snapshot for it */
	bool has_instant; /* the observer has been told */
	uint64_t taken;   /* by the client, when it was looked after last */
	int fd;
	ev_io reader;
	ev_timer timer;
	struct pending *marks; /* the question to the shards */
	struct export_order order;
} x = { .id = FIRST_ID, .fd = -1 };

/* A client that waits until another export has ended. */
struct wish {
	struct list link;
	struct client *client;
	uint32_t flags;
	const char *greeting;
	uint64_t since_ms;
};
static struct list wishes = { &wishes, &wishes };

static const struct export_observer *observer; /* of exports with EXPORT_FOR_REPLICA */

/* ---- the end ---- */

static void end(void)
{
	if (x.fd >= 0) {
		loop_unwatch(&x.reader);
		close(x.fd); /* the exporter ends by that, if it has not */
	}
	ev_timer_stop(proxy.loop, &x.timer);
	if (x.marks)
		x.marks->on_done = NULL;
	x.marks = NULL;
	x.client = NULL;
	x.fd = -1;
	x.is_copying = false;
	x.stage = STAGE_NONE;
}

static void drop(struct wish *w)
{
	list_remove(&w->link);
	mem_free(w);
}

void export_forget(const struct client *c)
{
	if (x.client == c)
		end();
	list_each_safe (it, &wishes) {
		struct wish *w = list_container(it, struct wish, link);
		if (w->client == c)
			drop(w);
	}
}

/* c goes on with other commands. */
static void refuse(struct client *c, uint32_t flags, const char *error)
{
	if (flags & EXPORT_FOR_REPLICA) {
		observer->end(c, error);
		return;
	}
	c->flags &= ~(uint32_t)CLIENT_TAKES_RDB;
	client_end_wait(c, WAIT_ANSWER);
	client_error(c, error);
	client_wake(c);
}

/* Does the export still depend on the workers? Once the exporter has its input, it does not. */
static bool needs_shards(void)
{
	if (x.stage != STAGE_ORDERED)
		return x.stage != STAGE_NONE;
	return x.is_copying &&
	       atomic_load_explicit(&proxy.clock->exports.begun_ms, memory_order_acquire) == 0;
}

/* Returns an error that names a shard which the export should not wait for any longer, or NULL. A
 * slow script gets more time than a shard that is down. */
static const char *find_obstacle(void)
{
	static char text[96];
	if (!needs_shards())
		return NULL;
	const char *outage = shards_outage();
	if (outage || proxy.mono_ms - x.since_ms <= PATIENCE_MS)
		return outage;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (!shards_refusal(i))
			continue;
		snprintf(text, sizeof(text),
			 "BUSY shard %u is running a script; see bulkheadctl health", i);
		return text;
	}
	return NULL;
}

static void fail(const char *symptom)
{
	struct client *c = x.client;
	bool has_begun = x.has_begun;
	const char *obstacle = find_obstacle(), *error = obstacle ? obstacle : symptom;
	end();
	if (!c)
		log_warn("no RDB file after this checkpoint: %s", error);
	else if (has_begun && !(x.order.flags & EXPORT_FOR_REPLICA))
		client_close(c); /* so that it cannot take a part for the whole */
	else
		refuse(c, x.order.flags, error);
}

/* ---- the file ---- */

static void pass_on(struct buf *bytes)
{
	struct client *c = x.client;
	if (x.order.flags & EXPORT_FOR_REPLICA) {
		if (!x.has_instant) { /* the bytes are EXPORT_READY */
			x.has_instant = true;
			observer->instant(c, x.is_copying);
			return;
		}
		observer->bytes(c, bytes);
	}
	x.has_begun = true;
	x.is_copying = false;
	c->active_ms = proxy.mono_ms;
	output_add(&c->out, chunk_bytes(bytes));
	client_wrote(c);
	if (client_owed(c) >= OWED_MAX)
		ev_io_stop(proxy.loop, &x.reader);
}

static void complete(void)
{
	struct client *c = x.client;
	if (!x.has_begun) {
		fail(FAILED);
		return;
	}
	end();
	if (x.order.flags & EXPORT_FOR_REPLICA)
		observer->end(c, NULL);
	else
		client_end(c);
}

void export_proceed(void)
{
	const char ready = EXPORT_READY;
	if (write(x.fd, &ready, 1) != 1)
		fail(FAILED);
}

/* Once the exporter has ended, a restart no longer waits. So the rest of the file, at most a socket
 * buffer, moves to the client's output, which a handover keeps. */
void export_step(void)
{
	if (x.stage == STAGE_ORDERED && !ev_is_active(&x.reader) &&
	    (client_owed(x.client) < OWED_MAX / 2 ||
	     atomic_load_explicit(&proxy.clock->exports.begun_ms, memory_order_acquire) == 0))
		ev_io_start(proxy.loop, &x.reader);
}

/* ---- the order ---- */

static void give_order(void)
{
	x.order.abi = BH_ABI;
	x.order.shards = proxy.shard_count;
	if (write(x.fd, &x.order, sizeof(x.order)) != (ssize_t)sizeof(x.order)) {
		fail(FAILED);
		return;
	}
	if (!x.client) {
		end();
		return;
	}
	x.stage = STAGE_ORDERED;
	buf_append_str(output_tail(&x.client->out), x.greeting);
	x.has_begun = x.greeting[0] != '\0';
	client_wrote(x.client);
	x.timer.repeat = SIGN_S;
	ev_timer_again(proxy.loop, &x.timer);
}

/* False: some log is not written up to its mark. */
static bool are_written(void)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		if (atomic_load_explicit(&log->written, memory_order_acquire) < x.order.position[i])
			return false;
	}
	return true;
}

/* An array of numbers, one for each shard. */
static bool take_marks(const struct buf *reply)
{
	uint64_t count;
	size_t at = 0;
	bool is_valid = merge_read_number(reply, &at, '*', &count) && count == proxy.shard_count;
	for (unsigned i = 0; is_valid && i < proxy.shard_count; i++)
		is_valid = merge_read_number(reply, &at, ':', &x.order.position[i]);
	return is_valid;
}

static void on_marks(struct pending *p, void *arg)
{
	(void)arg;
	x.marks = NULL;
	if (take_marks(&p->reply))
		x.stage = STAGE_WRITES;
	else
		x.since_ms = 0; /* the timer ends it */
}

/* One operation over all shards: whatever was answered before is in front of its place in each log,
 * and of another operation over several shards all or nothing. */
static void mark(void)
{
	static const char name[] = "shard_log_end";
	const struct arg argv = { (const uint8_t *)name, sizeof(name) - 1 };
	/* A replica's full sync may have begun since the export was admitted. */
	if (loader_is_active()) {
		fail(LOADING);
		return;
	}
	x.marks = route_for_nobody(&command_table[COMMAND_shard_log_end], 0, 1, &argv);
	x.stage = STAGE_HOLDS;
	if (!x.marks)
		return; /* there is no room now: the timer comes again */
	x.marks->on_done = on_marks;
	x.stage = STAGE_MARKS;
}

static void on_readable(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct buf bytes = { 0 };
	char ready;
	(void)loop;
	(void)events;
	if (x.stage != STAGE_ORDERED) {
		ssize_t n = read(io->fd, &ready, 1);
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			return;
		if (n != 1 || ready != EXPORT_READY || x.stage != STAGE_STARTS)
			fail(FAILED);
		else
			mark();
		return;
	}
	buf_reserve(&bytes, READ_BYTES);
	ssize_t n = read(io->fd, bytes.data, READ_BYTES);
	if (n > 0) {
		bytes.len = (size_t)n;
		pass_on(&bytes);
	}
	buf_free(&bytes);
	if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
		complete();
}

/* While the file comes. A client that takes nothing more would keep everybody else waiting. */
static void look_after_client(struct client *c)
{
	if (!x.has_begun) {
		/* As Redis does while it writes its file. */
		buf_append_str(output_tail(&c->out), "\n");
		client_wrote(c);
	} else if (c->total_out != x.taken) {
		x.taken = c->total_out;
		x.since_ms = proxy.mono_ms;
	} else if (client_owed(c) > 0 && proxy.mono_ms - x.since_ms > PATIENCE_MS) {
		log_warn("client %llu closed: it has not read its RDB file for %d s",
			 (unsigned long long)c->public_id, PATIENCE_MS / 1000);
		client_close(c);
	}
}

static bool has_wal_error(void)
{
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		if (atomic_load_explicit(&proxy.shards[i].page->log.error, memory_order_relaxed))
			return true;
	}
	return false;
}

/* Returns true if the export is waiting for a disk that has failed or stalled. Under appendfsync
 * always, the shards' answer waits for the disk too. */
static bool is_wal_failing(void)
{
	bool waits = x.stage == STAGE_STARTS || x.stage == STAGE_WRITES ||
		     (x.stage == STAGE_MARKS && cluster_mode(&proxy.settings).holds_replies);
	return waits && (has_wal_error() || (x.client && proxy.mono_ms - x.since_ms > WAL_MS));
}

static bool ask(uint64_t saves, uint32_t flags);

static void ask_for_snapshot(void)
{
	struct client *c = x.client;
	const uint32_t flags = x.order.flags;
	end();
	if (!ask(0, EXPORT_FROM_SNAPSHOT)) {
		refuse(c, flags, LATE);
		return;
	}
	x.client = c;
	x.order.flags = flags;
}

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	if (x.client && client_has_left(x.client)) {
		client_close(x.client);
	} else if (x.stage == STAGE_ORDERED) {
		look_after_client(x.client);
	} else if (proxy.mono_ms - x.since_ms > PATIENCE_MS) {
		fail(LATE);
	} else if (x.stage == STAGE_HOLDS) {
		mark();
	} else if (x.stage == STAGE_WRITES && are_written()) {
		give_order();
	} else if (is_wal_failing()) {
		if (x.client)
			ask_for_snapshot();
		else
			fail(LATE);
	}
}

/* ---- the begin ---- */

/* False: the supervisor's socket is full. */
static bool ask(uint64_t saves, uint32_t flags)
{
	const struct control_export request = { .request = { .id = ++x.id, .flags = flags },
						.saves = saves };
	if (!outbox_send(CONTROL_EXPORT, &request, sizeof(request), NULL, 0))
		return false;
	x.stage = STAGE_ASKED;
	x.since_ms = proxy.mono_ms;
	x.has_begun = x.has_instant = false;
	x.order = (struct export_order){ 0 };
	ev_timer_init(&x.timer, on_timer, LOOK_S, LOOK_S);
	ev_timer_start(proxy.loop, &x.timer);
	return true;
}

static bool is_free(void)
{
	return x.stage == STAGE_NONE &&
	       atomic_load_explicit(&proxy.clock->exports.begun_ms, memory_order_acquire) == 0;
}

static void begin_next(void)
{
	if (list_empty(&wishes) || !is_free() || shards_outage() ||
	    !ask(0, has_wal_error() ? EXPORT_FROM_SNAPSHOT : 0))
		return;
	struct wish *w = list_container(wishes.next, struct wish, link);
	x.client = w->client;
	x.wished_ms = w->since_ms;
	x.greeting = w->greeting;
	x.order.flags = w->flags;
	drop(w);
}

static void wish(struct client *c, uint32_t flags, const char *greeting, uint64_t since_ms)
{
	struct wish *w = mem_calloc(1, sizeof(*w));
	w->client = c;
	w->flags = flags;
	w->greeting = greeting;
	w->since_ms = since_ms;
	list_append(&wishes, &w->link);
}

void export_begin(struct client *c, uint32_t flags, const char *greeting)
{
	c->flags |= CLIENT_TAKES_RDB;
	client_begin_wait(c, WAIT_ANSWER);
	wish(c, flags, greeting, proxy.mono_ms);
	begin_next();
}

void export_begin_for_replica(struct client *c, uint32_t flags, const struct export_observer *o)
{
	observer = o;
	export_begin(c, flags | EXPORT_FOR_REPLICA, "");
}

void export_given(struct control_message *msg)
{
	const struct control_export *answer = control_payload(msg, sizeof(*answer));
	if (!answer || answer->request.id != x.id || x.stage != STAGE_ASKED)
		return; /* its client is gone: without us the exporter ends */
	x.fd = msg->fd;
	msg->fd = -1; /* kept */
	x.stage = STAGE_STARTS;
	ev_io_init(&x.reader, on_readable, x.fd, EV_READ);
	ev_io_start(proxy.loop, &x.reader);
	x.is_copying = (answer->request.flags & EXPORT_FROM_SNAPSHOT) != 0;
	if (x.is_copying)
		give_order();
}

bool export_refused(const struct control_message *msg)
{
	const struct control_request *answer = control_payload(msg, sizeof(*answer));
	char text[256];
	if (!answer || answer->id <= FIRST_ID)
		return false;
	if (answer->id != x.id || x.stage != STAGE_ASKED)
		return true;
	snprintf(text, sizeof(text), "%.*s", (int)(msg->head.len - sizeof(*answer)),
		 (const char *)(answer + 1));
	if (answer->result != EXPORT_IS_BUSY) {
		fail(text);
		return true;
	}
	if (x.client) /* another proxy was faster */
		wish(x.client, x.order.flags, x.greeting, x.wished_ms);
	end();
	return true;
}

/* What rdb-on-save asks for. Save points retry a failed file. While writes go on they do so rarely,
 * because each attempt may fill the disk that the WAL needs. */
static void begin_saved(void)
{
	enum { RETRY_MS = 60000, URGENT_RETRY_MS = 5000 };
	static uint64_t asked_ms;
	const struct node_exports *last = &proxy.clock->exports;
	struct checkpoints s;
	if (!proxy.settings.appendonly || proxy.settings.rdb_on_save == RDB_ON_SAVE_NO ||
	    proxy.slot != 0 || !is_free() || loader_is_active())
		return;
	checkpoints_look(stats_view(), &s);
	uint64_t tried = atomic_load_explicit(&last->tried_saves, memory_order_acquire);
	const bool is_urgent = clockpage_save_refuses_writes(proxy.clock, &proxy.settings);
	bool is_retry_due = atomic_load_explicit(&last->has_failed, memory_order_relaxed) != 0 &&
			    proxy.mono_ms - asked_ms > (is_urgent ? URGENT_RETRY_MS : RETRY_MS) &&
			    settings_has_save_points(&proxy.settings);
	if (!s.is_wal_new && (s.rdb_number > tried || is_retry_due) &&
	    ask(s.rdb_number > tried ? s.rdb_number : tried, 0))
		asked_ms = proxy.mono_ms;
}

static bool is_late(const struct wish *w)
{
	return proxy.mono_ms - w->since_ms > PATIENCE_MS;
}

/* One that has left, has waited for too long, or lacks a shard; NULL: there is none. */
static struct wish *find_over(void)
{
	list_each (it, &wishes) {
		struct wish *w = list_container(it, struct wish, link);
		if (is_late(w) || shards_outage() || client_has_left(w->client))
			return w;
	}
	return NULL;
}

void export_cron(void)
{
	struct wish *w;
	if (find_obstacle())
		fail(LATE);
	begin_saved();
	begin_next();
	/* What a client has sent behind its SYNC may end others. */
	while ((w = find_over())) {
		struct client *c = w->client;
		if (client_has_left(c)) {
			client_close(c);
		} else {
			const char *outage = shards_outage();
			const uint32_t flags = w->flags;
			drop(w);
			refuse(c, flags, outage ? outage : BUSY);
		}
	}
}
