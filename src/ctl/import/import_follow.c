/*
 * Follows a running Redis, as a replica does:
 *
 *   REPLCONF, PSYNC id offset → CONTINUE: commands from that offset on
 *                             → FULLRESYNC id offset: an RDB file, then commands
 *
 * Every second it is told how far we are (REPLCONF ACK), which counts only what the server has
 * answered, so that WAIT at the source says the truth. A second connection asks for the offset that
 * the source has reached: that is how far we are behind, and, when the operator ends it, where to
 * stop.
 *
 * A broken connection is made anew, and goes on where it broke if the source still has what was
 * missed. Else everything begins again, on an emptied server, provided that the source has all that
 * the server has. Each full sync makes the source fork, so those that lead nowhere are retried
 * after growing pauses, and only a few times.
 */

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/tls/stream.h"
#include "import/import.h"

enum {
	TICK_MS = 100,
	ACK_MS = 1000,
	ASK_MS = 5000,
	HUNG_MS = 1000, /* without an answer or data: REPLICAOF stops waiting for the master */
	WAL_POLL_MS = 10,
	RECONNECT_MS = 1000,
	LARGE_BYTES = 4 << 20, /* of a command whose buffer is freed */
	LARGE_SHARE = 16,      /* 1/n of node-memory, from which its copies matter */
	MEASURED_MS = 450,     /* in which a server measures its memory twice */
	FULL_SYNCS_MAX = 3,    /* in a row without catching up */
	RESTARTS_MAX = 5,      /* likewise, for failures of the cluster */
	ID_BYTES = 40,
	MARK_BYTES = 40,
	LINE_BYTES = 1024,
};

/* Valkey sends its own RDB format only to replicas that announce such a version, and cannot send
 * field TTLs in any other. */
#define VALKEY_VERSION "9.2.0"

enum phase {
	PHASE_GREETING,
	PHASE_LOADING,
	PHASE_SPOOLED, /* the file has arrived, and is loaded from its temporary copy */
	PHASE_STREAM,
};

struct source {
	struct import *im;
	char address[300];
	char *user, *password;
	int fd;
	struct tls_session *tls; /* NULL: plain TCP */
	struct input in;
	int spool_fd;
	enum phase phase;
	bool is_wanted;    /* an acknowledgement, at once */
	uint64_t heard_ms; /* since when it is waited for */
	uint64_t acked_ms;
	/* where we are in its history */
	char id[ID_BYTES + 1];
	char copied_id[ID_BYTES + 1];  /* of the last complete copy; "": there has been none */
	uint64_t offset;               /* behind the last command that was passed on */
	unsigned full_syncs;           /* since we last caught up */
	unsigned restarts;             /* likewise */
	uint64_t milestone;            /* an offset of the source to catch up with; 0: none */
	bool is_starting_over;         /* the flush that is due must spare other clients' writes */
	struct import_history history; /* only of a replica */
	struct import_offset asked;
	uint64_t reached; /* its last answer */
	struct import_wal wal;
	bool is_wal_due;
	/* the end */
	bool is_ending, asks_goal, has_goal;
	uint64_t goal; /* offset */
};

/* ---- the URL ---- */

static void decode(char *s)
{
	char *out = s;

	for (; *s; s++, out++) {
		if (*s == '%' && num_parse_hex(s + 1, 1, (uint8_t *)out))
			s += 2;
		else
			*out = *s;
	}
	*out = '\0';
}

/* redis[s]://[[user]:password@]host[:port][/db]. The password is wiped from the command line. */
static bool read_url(struct source *s, char *url)
{
	const char *scheme = import_tls_is_url(url) ? "rediss://" : "redis://";
	char *host = url + strlen(scheme), *at, *slash, *colon;
	uint64_t db;

	if (strncmp(url, scheme, strlen(scheme)) != 0)
		return import_fail(s->im, EX_USAGE,
				   "the URL must begin with redis:// or rediss://");
	at = strrchr(host, '@');
	if (at) {
		*at = '\0';
		s->user = strdup(host);
		memset(host, '*', strlen(host));
		colon = strchr(s->user, ':');
		if (!colon)
			return import_fail(s->im, EX_USAGE,
					   "the URL has a user name but no password");
		*colon = '\0';
		s->password = colon + 1;
		decode(s->password);
		decode(s->user);
		host = at + 1;
	}
	slash = strchr(host, '/');
	if (slash && slash[1]) {
		if (!num_parse_u64(slash + 1, strlen(slash + 1), &db) || db > INT32_MAX)
			return import_fail(s->im, EX_USAGE,
					   "the URL has an invalid database number");
		s->im->only_db = db;
	}
	if (slash)
		*slash = '\0';
	colon = strrchr(host, ':');
	snprintf(s->address, sizeof(s->address), "%s%s", host,
		 colon && !strchr(colon, ']') ? "" : ":6379");
	return *host || import_fail(s->im, EX_USAGE, "the URL names no host");
}

/* ---- the connection ---- */

static void say(struct source *s, uint32_t argc, const char *const *argv)
{
	struct buf out;

	buf_init(&out);
	resp_write_array_head(&out, argc);
	for (uint32_t i = 0; i < argc; i++)
		resp_write_bulk_str(&out, argv[i]);
	for (size_t at = 0; at < out.len;) {
		ssize_t n = tls_stream_send(s->tls, s->fd, out.data + at, out.len - at);

		if (n >= 0)
			at += (size_t)n;
		else if (errno == EAGAIN)
			(void)tls_stream_poll(s->tls, s->fd, POLLOUT, -1);
		else
			break; /* reading will tell */
	}
	buf_free(&out);
}

static uint64_t applied_offset(const struct source *s)
{
	const struct client *server = s->im->server;

	return server->sent == server->answered ? s->offset : server->applied;
}

static void report_phase(const struct source *s)
{
	static const enum follower_state states[] = { [PHASE_GREETING] = FOLLOWER_CONNECTING,
						      [PHASE_LOADING] = FOLLOWER_SYNCING,
						      [PHASE_SPOOLED] = FOLLOWER_LOADING,
						      [PHASE_STREAM] = FOLLOWER_CONNECTED };

	if (!s->im->server->failure[0])
		import_replica_report(s->im, states[s->phase], applied_offset(s));
}

static void acknowledge(struct source *s)
{
	char offset[NUM_I64_MAX], durable[NUM_I64_MAX];
	const char *const argv[] = { "REPLCONF", "ACK", offset, "FACK", durable };

	num_format_i64(offset, (int64_t)applied_offset(s));
	num_format_i64(durable, (int64_t)s->wal.durable);
	say(s, s->wal.durable != 0 ? 5 : 3, argv);
	s->is_wanted = false;
}

/* Under steady writes the lag is never zero, so reaching an earlier offset counts too. */
static void note_reached(struct source *s, uint64_t reached)
{
	s->reached = reached;
	if (s->milestone == 0)
		s->milestone = reached;
	if (s->offset >= s->milestone)
		s->full_syncs = s->restarts = 0;
}

/* Keeps the lag current. The goal is the answer to a question from after the order to end. */
static void watch_offset(struct source *s, uint64_t now)
{
	struct import_offset *o = &s->asked;
	const bool needs_goal = s->is_ending && !s->has_goal;
	uint64_t reached;

	if (!o->is_pending && (now - o->asked_ms >= (needs_goal ? TICK_MS : ACK_MS) ||
			       (needs_goal && !s->asks_goal))) {
		import_offset_ask(o);
		s->asks_goal = needs_goal;
	}
	if (import_offset_take(o, &reached)) {
		note_reached(s, reached);
		if (s->asks_goal) {
			s->has_goal = true;
			s->goal = reached;
		}
	}
	if (o->is_pending && s->heard_ms > o->asked_ms + ASK_MS)
		import_offset_close(o); /* only this connection hangs */
	s->im->lag = s->reached > s->offset ? (int64_t)(s->reached - s->offset) : 0;
}

/* The question would become a part of an open transaction, so it may have to wait for EXEC. */
static void watch_wal(struct source *s)
{
	s->is_wal_due = s->im->is_in_transaction;
	if (s->im->is_replica && !s->is_wal_due)
		s->is_wanted |= import_replica_watch_wal(s->im, &s->wal, s->offset, s->is_wanted);
}

/* What has to happen from time to time, whatever is waited for. */
static void tick(struct source *s)
{
	if (s->phase == PHASE_STREAM)
		watch_wal(s);
	if (s->is_wanted || clock_mono_ms() - s->acked_ms >= ACK_MS) {
		(void)client_call(s->im->server, "PING"); /* its idle clients are disconnected */
		if (s->phase == PHASE_STREAM && !s->im->server->failure[0])
			acknowledge(s);
		if (s->phase == PHASE_SPOOLED) /* the source drops a silent replica */
			say(s, 3, (const char *const[]){ "REPLCONF", "ACK", "0" });
		s->acked_ms = clock_mono_ms();
	}
	if (s->phase == PHASE_STREAM) {
		s->is_ending |= import_interrupts > 0 || s->im->until_synced;
		watch_offset(s, clock_mono_ms());
	}
	import_cluster_tick(s->im);
	import_progress(s->im);
	report_phase(s);
}

/* Returns true if a replica that is to end waits in vain for its goal, as in a failover. */
static bool is_goal_unknown(const struct source *s)
{
	const uint64_t now = clock_mono_ms(), since = s->asked.unanswered_ms;
	const bool is_silent = since != 0 && now - since >= HUNG_MS && now - s->heard_ms >= HUNG_MS;

	return s->im->is_replica && s->is_ending && !s->has_goal &&
	       (s->asked.is_denied || is_silent);
}

static bool is_at_end(const struct source *s)
{
	return s->has_goal && s->offset >= s->goal && !s->im->is_in_transaction;
}

/* Is there a reason to wait for no more bytes? */
static bool is_over(const struct source *s)
{
	return s->im->failure[0] || s->im->server->failure[0] || is_at_end(s) ||
	       import_interrupts > 1 || (import_interrupts > 0 && s->phase != PHASE_STREAM) ||
	       clock_mono_ms() - s->heard_ms > FOLLOWER_SILENCE_MS;
}

static size_t fill(void *arg, void *dst, size_t n)
{
	struct source *s = arg;
	struct pollfd p[3] = { { .fd = s->fd, .events = POLLIN },
			       { .events = POLLIN },
			       { .events = POLLIN } };

	s->heard_ms = clock_mono_ms();
	for (;;) {
		ssize_t got;

		tick(s);
		if (is_over(s))
			return 0;
		got = tls_stream_recv(s->tls, s->fd, dst, n);
		if (got > 0) {
			s->im->bytes += (size_t)got;
			return (size_t)got;
		}
		if (got == 0 || (errno != EAGAIN && errno != EINTR) || is_goal_unknown(s))
			return 0;
		if (s->phase == PHASE_STREAM && s->asked.is_denied)
			note_reached(s, s->offset); /* nothing more has arrived */
		client_flush(s->im->server);
		p[1].fd = s->im->server->fd; /* a handover changes it */
		p[2].fd = s->asked.is_pending ? s->asked.client->fd : -1;
		(void)poll(p, 3, TICK_MS);
	}
}

/* Final on the first connection; later ones are retried. */
static void report_unreachable(struct source *s, const char *error)
{
	if (s->id[0] == '\0') {
		(void)import_fail(s->im, EX_UNAVAILABLE, "%s", error);
		return;
	}
	import_progress_end(s->im);
	fprintf(stderr, "%s\n", error);
}

static void disconnect(struct source *s)
{
	char error[sizeof(s->address) + TLS_ERROR_MAX] = "";

	/* In TLS 1.3 the refusal of our certificate arrives after the handshake. */
	if (s->tls && tls_error(s->tls)[0])
		snprintf(error, sizeof(error), "%s: TLS: %s", s->address, tls_error(s->tls));
	else if (s->fd >= 0 && s->phase == PHASE_GREETING &&
		 clock_mono_ms() - s->heard_ms > FOLLOWER_SILENCE_MS)
		snprintf(error, sizeof(error), "%s: no answer for %d s", s->address,
			 FOLLOWER_SILENCE_MS / 1000);
	if (error[0])
		report_unreachable(s, error);
	tls_session_destroy(s->tls);
	s->tls = NULL;
	if (s->fd >= 0)
		close(s->fd);
	s->fd = -1;
	input_fini(&s->in);
	if (s->asked.is_pending)
		import_offset_close(&s->asked);
	if (s->im->is_replica && s->phase == PHASE_STREAM) {
		import_history_end(s->im, &s->history, s->id[0] != '?');
		s->offset = s->history.at.offset;
	}
	/* Sentinel chooses among the replicas by this offset. */
	client_finish(s->im->server);
	import_replica_report(s->im, FOLLOWER_CONNECTING, applied_offset(s));
}

/* ---- the greeting ---- */

/* The next line that is not empty, terminated; NULL: the connection broke. */
static const char *read_line(struct source *s, char line[LINE_BYTES])
{
	size_t len;
	const char *p;

	do {
		p = input_line(&s->in, LINE_BYTES - 1, &len);
		if (!p)
			return NULL;
		memcpy(line, p, len);
		line[len] = '\0';
	} while (len == 0);
	return line;
}

/* Is the reply an error that passes by itself? Then it is shown, and the source is tried again. */
static bool is_not_ready(struct source *s, const char *line)
{
	static const char *const errors[] = { "-BUSY ",   "-ERR max number of clients",
					      "-LOADING", "-MASTERDOWN",
					      "-MISCONF", "-NOMASTERLINK",
					      "-OOM",     "-TRYAGAIN" };

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		if (strncmp(line, errors[i], strlen(errors[i])) == 0) {
			import_progress_end(s->im);
			fprintf(stderr, "waiting for %s: %s\n", s->address, line + 1);
			return true;
		}
	}
	return false;
}

/* Says it and expects no error. */
static bool greet(struct source *s, uint32_t argc, const char *const *argv)
{
	char line[LINE_BYTES];

	say(s, argc, argv);
	if (!read_line(s, line))
		return false;
	if (line[0] == '-' && !is_not_ready(s, line))
		return import_fail(s->im, EX_NOPERM, "%s refuses %s: %s", s->address, argv[0],
				   line + 1);
	return line[0] != '-';
}

static bool log_in(struct source *s)
{
	const char *const named[] = { "AUTH", s->user, s->password };
	const char *const plain[] = { "AUTH", s->password };

	if (!s->password)
		return true;
	return s->user[0] ? greet(s, 3, named) : greet(s, 2, plain);
}

/* Redis answers with an error, which does not matter. */
static bool announce_version(struct source *s)
{
	char line[LINE_BYTES];

	say(s, 3, (const char *const[]){ "REPLCONF", "version", VALKEY_VERSION });
	return read_line(s, line) != NULL;
}

/* Sentinel finds replicas at the addresses that they announce. An import announces none. */
static bool announce_self(struct source *s)
{
	const struct import_address *self = import_replica_address(s->im);
	const char *const argv[] = { "REPLCONF", "capa",       "eof",      "capa",
				     "psync2",   "capa",       "bulkhead", "listening-port",
				     self->port, "ip-address", self->host };

	return greet(s, 7u + (self->port[0] ? 2 : 0) + (self->host[0] ? 2 : 0), argv);
}

static bool connect_source(struct source *s)
{
	static const char *const ping[] = { "PING" };
	char error[256];

	s->phase = PHASE_GREETING;
	s->fd = import_tls_connect(&s->im->tls, s->address, &s->tls, error, sizeof(error));
	input_init(&s->in, fill, s);
	if (s->fd < 0) {
		report_unreachable(s, error);
		return false;
	}
	return log_in(s) && greet(s, 1, ping) && announce_self(s) && announce_version(s);
}

/* ---- the first copy ---- */

static bool receive_file(struct source *s, const char *mark)
{
	const uint8_t *end;
	bool has_commands;

	if (!import_rdb(s->im, &s->in, &has_commands)) {
		if (s->in.has_ended && s->im->code == EX_DATAERR) { /* not the file's fault */
			s->im->failure[0] = '\0';
			s->im->code = 0;
		}
		return false;
	}
	s->im->bytes_expected = 0;
	end = mark[0] ? input_take(&s->in, MARK_BYTES) : (const uint8_t *)mark;
	if (end && memcmp(end, mark, strlen(mark)) != 0)
		return import_fail(s->im, EX_PROTOCOL,
				   "%s: the RDB transfer has no valid end marker", s->address);
	return end != NULL;
}

static size_t fill_from_spool(void *arg, void *dst, size_t n)
{
	struct source *s = arg;
	ssize_t got;

	tick(s);
	if (import_interrupts > 0)
		return 0;
	got = read(s->spool_fd, dst, n);
	if (got < 0)
		(void)import_fail(s->im, EX_IOERR, "cannot read the temporary copy: %s",
				  strerror(errno));
	return got > 0 ? (size_t)got : 0;
}

static void on_backup_wait(void *s)
{
	tick(s);
}

static bool flush(struct source *s)
{
	if (import_interrupts > 0 || !import_replica_may_flush(s->im))
		return false;
	s->phase = PHASE_SPOOLED;
	if (s->im->is_replica) /* what others have written goes with the flush */
		(void)client_call(s->im->server, "REPLCONF FOLLOW");
	if (s->is_starting_over)
		return import_flush_again(s->im);
	return import_backup_create(s->im, on_backup_wait, s) && import_flush(s->im);
}

/* A replica serves its new data only when a crash can no longer leave half of it. */
static bool await_wal(struct source *s)
{
	enum follower_sync state = import_replica_ask_wal(s->im, true);

	while (state == FOLLOWER_UNSYNCED && import_interrupts == 0) {
		tick(s);
		(void)poll(NULL, 0, WAL_POLL_MS);
		state = import_replica_ask_wal(s->im, false);
	}
	if (state == FOLLOWER_WAL_FAILS)
		return import_fail(s->im, EX_IOERR, "the WAL cannot be written");
	return state != FOLLOWER_UNSYNCED;
}

/* Replaces the server's data, but only after the whole file has arrived and is valid. */
static bool replace_data(struct source *s, const char *mark)
{
	struct import *im = s->im;
	struct import_spool spool;
	struct input in;
	bool has_commands, is_good;

	if (!import_spool_begin(&spool, im, &s->in))
		return false;
	im->doing = "validating";
	im->is_checking = true;
	is_good = receive_file(s, mark);
	im->is_checking = false;
	s->spool_fd = import_spool_end(&spool);
	is_good = is_good && flush(s);
	if (is_good) {
		s->is_starting_over = false;
		im->doing = "loading";
		input_init(&in, fill_from_spool, s);
		is_good = import_rdb(im, &in, &has_commands) && (!im->is_replica || await_wal(s));
		input_fini(&in);
	}
	close(s->spool_fd);
	return is_good;
}

/* "$1234" or "$EOF:" and a mark that follows the file. */
static bool load(struct source *s)
{
	char line[LINE_BYTES], mark[MARK_BYTES + 1] = "";

	s->im->doing = "waiting for the source's RDB file";
	if (!read_line(s, line))
		return false;
	if (line[0] != '$')
		return import_fail(s->im, EX_PROTOCOL, "%s did not send an RDB file: %s",
				   s->address, line);
	if (strncmp(line, "$EOF:", 5) == 0)
		snprintf(mark, sizeof(mark), "%.*s", MARK_BYTES, line + 5);
	else
		s->im->bytes_expected = s->im->bytes + strtoull(line + 1, NULL, 10);
	s->im->doing = "loading";
	input_release(&s->in);
	return s->im->is_flush_due ? replace_data(s, mark) : receive_file(s, mark);
}

/* A replica passes on its master's stream and id. Following the server's own stream would flush the
 * server and then repeat each write forever. */
static bool refuse_own_stream(const struct source *s)
{
	char line[sizeof("redis_replid:") + ID_BYTES];
	const struct buf *info = client_call(s->im->server, "INFO replication");

	snprintf(line, sizeof(line), "redis_replid:%s", s->id);
	return info && memmem(info->data, info->len, line, strlen(line)) &&
	       !import_fail(s->im, EX_PROTOCOL,
			    "%s is this server or its replica; a loop is not supported",
			    s->address);
}

/* A source with another replication id has restarted or was replaced, so the server may hold the
 * only copy of the data. REPLICAOF follows its master regardless, as a Redis replica does. */
static bool may_replace_copy(struct source *s)
{
	const char *why = NULL;

	if (s->im->is_replica)
		return true;
	if (s->copied_id[0] && strcmp(s->copied_id, s->id) != 0)
		why = "it has restarted or was replaced, and may have lost data";
	else if (s->im->has_other_writers)
		why = "clients may have written to the other members";
	return !why || import_fail(s->im, EX_UNAVAILABLE,
				   "%s cannot resume its stream, and %s. The server keeps what it "
				   "has; to replace that, import again with --flush",
				   s->address, why);
}

static bool begin_anew(struct source *s, const char *line)
{
	uint64_t offset;

	if (sscanf(line, "+FULLRESYNC %40s %" SCNu64, s->id, &offset) != 2)
		return import_fail(s->im, EX_PROTOCOL, "%s answers PSYNC with: %s", s->address,
				   line);
	if (s->im->is_in_transaction)
		(void)client_call(s->im->server, "DISCARD");
	s->im->is_in_transaction = false;
	if (refuse_own_stream(s))
		return false;
	s->im->selected_db = IMPORT_DB_NONE;
	if (s->offset > 0 || s->im->keys > 0 || s->im->libraries > 0 || s->im->indexes > 0)
		s->is_starting_over = true;
	if (s->is_starting_over) {
		if (!may_replace_copy(s))
			return false;
		import_progress_end(s->im);
		fprintf(stderr, "full resync: flushing the server and copying all data again\n");
		s->im->is_flush_due = true;
	}
	s->im->indexes = 0;
	s->im->keys = s->im->libraries = s->im->commands = s->im->server->refused_keys = 0;
	s->offset = s->milestone = s->reached = 0;
	s->wal = (struct import_wal){ 0 };
	s->full_syncs++;
	s->phase = PHASE_LOADING;
	if (!load(s)) {
		s->id[0] = '?'; /* half a copy is nothing to go on from */
		s->id[1] = '\0';
		return false;
	}
	s->offset = s->im->server->applied = offset;
	import_backup_settle(s->im);
	if (s->im->is_replica) {
		buf_free(&s->history.backlog);
		s->history = (struct import_history){ .at.db = s->im->stream_db };
		import_history_begin(s->im, &s->history, s->id, offset);
	}
	return true;
}

/* ---- a partial resync ---- */

/* The place in a stream that PSYNC asks to continue from. */
struct offer {
	const char *id; /* NULL: none */
	uint64_t offset;
	bool is_inherited; /* from an earlier follower, or from the server as a master */
	bool has_since;    /* the master is a Bulkhead, which may name another offset */
};

static bool make_offer(struct source *s, struct offer *o)
{
	const struct feed_history *at = &s->history.at;
	char line[LINE_BYTES];
	uint64_t likely = s->offset;

	o->is_inherited = s->im->is_replica && s->id[0] == '\0' &&
			  import_history_follow(s->im, &s->history, &likely);
	if (!o->is_inherited && (s->id[0] == '\0' || s->id[0] == '?'))
		return true;
	if (s->im->is_replica) {
		say(s, 3, (const char *const[]){ "REPLCONF", "psync-since", "1" });
		if (!read_line(s, line))
			return false;
		o->has_since = line[0] == '+';
	}
	o->id = o->is_inherited ? at->replid : s->id;
	o->offset = o->has_since ? at->offset : likely;
	if (o->is_inherited && !o->has_since && o->offset <= at->tested)
		o->id = NULL; /* that Redis may have discarded the last transaction */
	return true;
}

/* The same stream goes on whatever has happened to the data, as in Redis. Another one goes on only
 * from an exact copy. */
static bool resume_replica(struct source *s, const struct offer *o, bool is_other, uint64_t offset)
{
	struct import *im = s->im;
	struct import_history *h = &s->history;
	const bool is_doubtful = is_other && !o->has_since && offset <= h->at.tested;

	if (o->is_inherited && refuse_own_stream(s))
		return false;
	if ((!import_history_resume(im) && (is_other || o->is_inherited)) || is_doubtful) {
		snprintf(s->id, sizeof(s->id), "?");
		return false;
	}
	if (is_other) {
		h->doubts_tests = !o->has_since;
		if (o->has_since) /* its earlier offsets need not be those of the last master */
			h->at.replid[0] = '\0';
		s->wal = (struct import_wal){ 0 };
		s->milestone = s->reached = 0;
	}
	import_history_begin(im, h, s->id, offset);
	s->offset = im->server->applied = offset;
	im->stream_db = h->at.db;
	im->keeps_libraries = false;
	return true;
}

/* +CONTINUE [id [offset]] */
static bool resume(struct source *s, const struct offer *o, const char *line)
{
	char id[ID_BYTES + 1];
	uint64_t offset = o->offset;

	if (!o->id)
		return import_fail(s->im, EX_PROTOCOL, "%s answers PSYNC with: %s", s->address,
				   line);
	if (sscanf(line, "+CONTINUE %40s %" SCNu64, id, &offset) < 1 || strlen(id) != ID_BYTES)
		snprintf(id, sizeof(id), "%s", o->id);
	const bool is_other = strcmp(id, o->id) != 0;

	memcpy(s->id, id, sizeof(id));
	return !s->im->is_replica || resume_replica(s, o, is_other, offset);
}

/* False: the connection broke, or the import has failed. */
static bool synchronize(struct source *s)
{
	char line[LINE_BYTES], next[NUM_I64_MAX] = "-1", since[NUM_I64_MAX];
	const char *argv[] = { "PSYNC", "?", next, "SINCE", since };
	struct offer o = { 0 };

	if (!make_offer(s, &o))
		return false;
	if (o.id) {
		argv[1] = o.id;
		num_format_i64(next, (int64_t)o.offset + 1);
	}
	num_format_i64(since, (int64_t)s->history.at.since);
	say(s, o.has_since ? 5 : 3, argv);
	if (!read_line(s, line) || is_not_ready(s, line))
		return false;
	return strncmp(line, "+CONTINUE", 9) == 0 ? resume(s, &o, line) : begin_anew(s, line);
}

/* ---- commands ---- */

/* A replica's follower counts against node-memory. The server has a large command twice while it
 * queues it, and EXEC copies it again. So that must wait until the first copies are gone from the
 * server's measurement, or the replica would refuse a value that its master has taken. */
static void release_large(struct source *s, size_t len, uint64_t node_bytes)
{
	input_shrink(&s->in);
	if (!s->im->is_in_transaction || node_bytes == 0 || len < node_bytes / LARGE_SHARE)
		return;
	client_finish(s->im->server);
	(void)poll(NULL, 0, MEASURED_MS);
}

/* Until the end, a broken connection or a failure. */
static void run_stream(struct source *s)
{
	const uint64_t node_bytes =
		s->im->is_replica ? client_info(s->im->server, "memory", "node_memory") : 0;

	memcpy(s->copied_id, s->id, sizeof(s->id));
	s->phase = PHASE_STREAM;
	s->asked.asked_ms = 0;
	s->im->doing = "following";
	s->is_wanted = true; /* the source sends nothing before */
	report_phase(s);
	input_release(&s->in);
	while (!is_at_end(s)) {
		const uint64_t begin = input_offset(&s->in);
		enum import_command c = import_next_command(s->im, &s->in, s->offset);

		if (c != IMPORT_COMMAND_RUN && c != IMPORT_COMMAND_ACK)
			return;
		const size_t len = input_offset(&s->in) - begin;

		s->offset += len;
		if (s->im->is_replica &&
		    !import_history_add(s->im, &s->history, input_last(&s->in, len), len,
					c == IMPORT_COMMAND_ACK)) {
			snprintf(s->id, sizeof(s->id), "?");
			return;
		}
		if (len >= LARGE_BYTES)
			release_large(s, len, node_bytes);
		s->is_wanted |= c == IMPORT_COMMAND_ACK;
		if (c == IMPORT_COMMAND_ACK && s->im->is_replica && !s->im->is_in_transaction)
			import_replica_note_getack(s->im, &s->wal);
		if (s->is_wal_due)
			watch_wal(s);
	}
}

static bool give_up(struct source *s)
{
	const char *cause =
		s->phase == PHASE_STREAM
			? "it drops the connection before the import catches up; raise its "
			  "client-output-buffer-limit for replicas and its repl-backlog-size"
			: "it closes the connection before its RDB file is complete; its log has "
			  "the cause, such as a failed save or the client-output-buffer-limit for "
			  "replicas";

	return import_fail(s->im, EX_UNAVAILABLE, "%s: giving up after %u full syncs: %s",
			   s->address, s->full_syncs, cause);
}

/* Can it still go on, perhaps over another connection? */
static bool may_go_on(struct source *s)
{
	if (s->im->failure[0] || s->im->server->failure[0] || is_at_end(s))
		return false;
	if (import_interrupts == 0 && s->full_syncs >= FULL_SYNCS_MAX)
		return give_up(s);
	if (import_interrupts != 1)
		return import_interrupts == 0;
	if (s->id[0] && s->id[0] != '?')
		(void)import_fail(s->im, 1,
				  "%s does not answer: all received data was imported, but its "
				  "latest writes may be missing",
				  s->address);
	return false;
}

/* A signal ends the pause. */
static void back_off(const struct source *s)
{
	const bool has_forked = s->phase != PHASE_GREETING && s->full_syncs > 0;

	(void)poll(NULL, 0, has_forked ? RECONNECT_MS << (s->full_syncs - 1) : RECONNECT_MS);
}

/* Prepares a full sync into the cluster's present primary. Not after Ctrl-C: the clients may be
 * using the cluster by then. */
static bool start_over(struct source *s)
{
	struct import *im = s->im;

	if (import_interrupts > 0 || s->restarts++ == RESTARTS_MAX)
		return false;
	import_progress_end(im);
	fprintf(stderr, "%s; starting over\n", im->server->failure);
	/* Requests that the old connection has delivered must run before the flush. */
	import_cluster_disconnect(im);
	(void)poll(NULL, 0, RECONNECT_MS * (int)s->restarts);
	if (!import_cluster_reconnect(im))
		return false;
	im->failure[0] = '\0';
	im->code = 0;
	im->is_flush_due = s->is_starting_over = true;
	snprintf(s->id, sizeof(s->id), "?");
	s->full_syncs = 0;
	s->is_ending = s->asks_goal = s->has_goal = false;
	/* Asked early too, to spare the source a fork. */
	return import_cluster_may_flush(im) || im->server->is_lost;
}

static void follow(struct source *s)
{
	for (;;) {
		if (connect_source(s) && synchronize(s))
			run_stream(s);
		disconnect(s);
		import_cluster_tick(s->im);
		if (s->im->server->is_lost && start_over(s))
			continue;
		if (!may_go_on(s))
			return;
		import_progress_end(s->im);
		fprintf(stderr, "lost the connection to %s; reconnecting\n", s->address);
		s->im->doing = "connecting";
		back_off(s);
	}
}

static bool open_tls(struct import *im, const char *url)
{
	char error[TLS_ERROR_MAX];

	return !import_tls_is_url(url) || import_tls_open(&im->tls, error) ||
	       import_fail(im, EX_CONFIG, "%s", error);
}

/* Whether the source says how far it is shows before the long copy. */
static void inspect(struct source *s)
{
	struct import_offset *o = &s->asked;
	uint64_t reached;

	*o = (struct import_offset){
		.im = s->im, .address = s->address, .user = s->user, .password = s->password
	};
	import_offset_ask(o);
	if (!o->client)
		return;
	o->client->timeout_ms = ASK_MS;
	client_finish(o->client);
	if (import_offset_take(o, &reached) &&
	    client_info(o->client, "cluster", "cluster_enabled") != 0)
		import_warn_partial(s->im);
}

bool import_follow(struct import *im, char *url)
{
	struct source s = { .im = im, .fd = -1 };
	bool is_ready = read_url(&s, url) && open_tls(im, url) && import_begin_commands(im);

	if (is_ready)
		inspect(&s);
	if (is_ready && !im->failure[0])
		follow(&s);
	import_offset_close(&s.asked);
	buf_free(&s.history.backlog);
	free(s.user);
	return is_ready && is_at_end(&s);
}
