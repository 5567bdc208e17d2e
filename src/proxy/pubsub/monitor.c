/* MONITOR: every command that any proxy runs, as a line to every MONITOR client of any proxy.
 *
 * Nothing happens here unless proxy.is_monitored. Lines for MONITOR clients of another proxy
 * collect in that proxy's feed, and go as one message at the end of the loop's turn, if the last
 * has been taken. Commands never wait for somebody who watches them, so a feed that is full loses
 * lines. One line in their place says so.
 */
#include "pubsub/pubsub.h"

#include <ev.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/wire.h"
#include "control/relay.h"

/* Stands for missing lines. It is shown as a command, because libraries parse every line as one. */
#define GAP_TEXT "(commands omitted)"
static const struct arg gap = { (const uint8_t *)GAP_TEXT, sizeof(GAP_TEXT) - 1 };

struct feed {
	struct buf lines;
	bool is_under_way;  /* a message has not been taken yet */
	bool ends_with_gap; /* the last line that was added says that some are missing */
	uint64_t dropped;
};

static struct list monitors = { &monitors, &monitors };
static struct feed feeds[BH_PROXIES_MAX];
static struct buf partial[BH_PROXIES_MAX]; /* begin of a line, from each other proxy */
static uint32_t watched_by;                /* slots with MONITOR clients */
static struct ev_prepare before_sleep;

/* ---- who watches ---- */

void monitor_recount(void)
{
	uint64_t all = proxy.monitors;
	watched_by = 0;
	for (unsigned slot = 0; slot < proxy.page_count; slot++) {
		uint64_t n = proxy.pages[slot]->stats.monitor_clients;
		if (slot == proxy.slot || n == 0)
			continue;
		watched_by |= 1u << slot;
		all += n;
	}
	proxy_stats()->monitors_all = all;
	proxy.is_monitored = all > 0;
}

static void changed(void)
{
	proxy_stats()->monitor_clients = proxy.monitors;
	monitor_recount();
}

void monitor_attach(struct client *c)
{
	c->flags |= CLIENT_MONITOR;
	list_init(&c->monitor);
	proxy.monitors++;
	changed();
}

void monitor_begin(struct client *c)
{
	list_remove(&c->monitor);
	list_append(&monitors, &c->monitor);
}

void monitor_detach(struct client *c)
{
	c->flags &= ~(uint32_t)CLIENT_MONITOR;
	list_remove(&c->monitor);
	proxy.monitors--;
	changed();
}

void monitor_answer_recount(const struct relay_question *q)
{
	(void)q;
	monitor_recount();
}

/* ---- lines ---- */

void quote_append(struct buf *out, const void *p, size_t n)
{
	static const char hex[] = "0123456789abcdef";
	static const char names[UINT8_MAX + 1] = {
		['\n'] = 'n', ['\r'] = 'r',  ['\t'] = 't', ['\a'] = 'a',
		['\b'] = 'b', ['\\'] = '\\', ['"'] = '"',
	};
	const uint8_t *s = p;
	buf_reserve(out, n + 2);
	buf_append(out, "\"", 1);
	for (size_t i = 0; i < n; i++) {
		const size_t begin = i;
		while (i < n && s[i] >= 0x20 && s[i] <= 0x7e && !names[s[i]])
			i++;
		if (i > begin)
			buf_append(out, s + begin, i - begin);
		if (i == n)
			break;
		if (names[s[i]]) {
			const char pair[2] = { '\\', names[s[i]] };
			buf_append(out, pair, 2);
		} else {
			const char code[4] = { '\\', 'x', hex[s[i] >> 4], hex[s[i] & 15] };
			buf_append(out, code, 4);
		}
	}
	buf_append(out, "\"", 1);
}

void monitor_line(struct buf *out, uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		  const struct arg *argv)
{
	buf_printf(out, "+%llu.%06llu [%u %s]", (unsigned long long)(now_us / 1000000),
		   (unsigned long long)(now_us % 1000000), db, peer);
	for (uint32_t i = 0; i < argc; i++) {
		/* An escaped byte takes at most four. */
		size_t room =
			out->len < MONITOR_LINE_BYTES ? (MONITOR_LINE_BYTES - out->len) / 4 : 0;
		buf_append(out, " ", 1);
		quote_append(out, argv[i].ptr, argv[i].len < room ? argv[i].len : room);
		if (argv[i].len > room) {
			buf_printf(out, " \"... (%zu more bytes, %u more arguments)\"",
				   argv[i].len - room, argc - i - 1);
			break;
		}
	}
	buf_append(out, "\r\n", 2);
}

static void show(const char *text, size_t len)
{
	struct push_piece lines = { .bytes = text, .len = len };
	list_each (it, &monitors) {
		push_pieces(list_container(it, struct client, monitor), &lines, 1);
		proxy_worked(len);
	}
	shared_unref(lines.shared);
}

/* Sends one message of lines to `slot` if it has taken the last. */
static void send_lines(unsigned slot)
{
	struct feed *f = &feeds[slot];
	size_t n = f->lines.len < RELAY_CHUNK_BYTES ? f->lines.len : RELAY_CHUNK_BYTES;
	if (f->is_under_way || n == 0 || !relay_tell(slot, RELAY_MONITOR_TEXT, f->lines.data, n))
		return;
	f->is_under_way = true;
	buf_consume(&f->lines, n);
	f->ends_with_gap &= f->lines.len > 0; /* a client that attaches later must be told too */
}

static void on_before_sleep(struct ev_loop *loop, struct ev_prepare *w, int events)
{
	(void)events;
	for (unsigned slot = 0; slot < BH_PROXIES_MAX; slot++)
		send_lines(slot);
	ev_prepare_stop(loop, w);
}

/* `line` NULL: it was too long to be made. */
static void add_to_feed(unsigned slot, const struct buf *line)
{
	struct feed *f = &feeds[slot];
	const bool fits = line && f->lines.len + line->len <= MONITOR_BACKLOG_BYTES;
	if (!fits && f->dropped++ % 100000 == 0)
		log_warn("MONITOR clients of proxy %u are too slow: lines are dropped", slot);
	if (fits)
		buf_append(&f->lines, line->data, line->len);
	else if (!f->ends_with_gap)
		monitor_line(&f->lines, clock_real_us(), 0, "0.0.0.0:0", 1, &gap);
	f->ends_with_gap = !fits;
	if (!ev_is_active(&before_sleep)) {
		ev_prepare_init(&before_sleep, on_before_sleep);
		ev_prepare_start(proxy.loop, &before_sleep);
	}
}

/* A line that no feed takes is made only if a client here has room for it. */
static bool is_wanted(uint32_t argc, const struct arg *argv)
{
	size_t bytes = 0;
	bool any = false;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	if (bytes <= MONITOR_BACKLOG_BYTES)
		return true;
	bytes = 4 * bytes < MONITOR_LINE_BYTES ? 4 * bytes : MONITOR_LINE_BYTES; /* all escaped */
	list_each (it, &monitors)
		any |= push_admit(list_container(it, struct client, monitor), bytes, bytes);
	return any;
}

/* To all who watch, here and elsewhere. */
static void feed(uint64_t now_us, unsigned db, const char *peer, uint32_t argc,
		 const struct arg *argv)
{
	static struct buf line;
	crashpage_beat(proxy.crash); /* the lines of one EXEC can take seconds */
	buf_clear(&line);
	if (is_wanted(argc, argv)) {
		monitor_line(&line, now_us, db, peer, argc, argv);
		show(line.data, line.len);
	}
	for (unsigned slot = 0; slot < BH_PROXIES_MAX; slot++) {
		if (watched_by >> slot & 1)
			add_to_feed(slot, line.len > 0 ? &line : NULL);
	}
	buf_trim(&line, MONITOR_BACKLOG_BYTES);
}

void monitor_feed(const struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv)
{
	struct redacted r;
	char path[sizeof("unix:") + sizeof(c->peer)];
	if (c->is_unix)
		snprintf(path, sizeof(path), "unix:%.*s", (int)(strlen(c->peer) - strlen(":0")),
			 c->peer);
	argv = redact(&r, cmd, argc, argv);
	feed(clock_real_us(), c->db, c->is_unix ? path : c->peer, argc, argv);
	redact_end(&r);
}

/* Of argc arguments; false: the bytes are not that. */
static bool read_args(const uint8_t *p, size_t len, uint32_t argc, struct arg *argv)
{
	struct wire in = wire_of((struct slice){ p, len });
	for (uint32_t i = 0; i < argc; i++) {
		const struct slice word = wire_section(&in);
		argv[i] = (struct arg){ word.ptr, (uint32_t)word.len };
	}
	return !in.is_bad && in.left == 0;
}

void monitor_take_called(const uint8_t *payload, size_t len)
{
	struct reply_called head;
	uint32_t argc = 0;
	size_t begin = sizeof(head) + sizeof(argc);
	if (len >= begin) {
		memcpy(&head, payload, sizeof(head));
		memcpy(&argc, payload + sizeof(head), sizeof(argc));
	}
	/* Each argument takes room for its length at least. */
	struct arg *argv =
		argc <= len / sizeof(uint32_t) ? mem_alloc((argc + 1) * sizeof(*argv)) : NULL;
	if (argv && argc > 0 && read_args(payload + begin, len - begin, argc, argv))
		feed(head.time_us, (unsigned)head.db, "lua", argc, argv);
	else if (argc == 0 && len == begin) /* the worker has omitted some of a script's calls */
		feed(clock_real_us(), 0, "lua", 1, &gap);
	else
		log_warn("a shard sent a malformed line for MONITOR");
	mem_free(argv);
}

/* ---- from other proxies ---- */

void monitor_take_text(const struct relay_question *q)
{
	struct buf *b = &partial[q->from];
	(void)relay_tell(q->from, RELAY_MONITOR_TAKEN, NULL, 0);
	if (b->len + q->len > MONITOR_BACKLOG_BYTES + RELAY_CHUNK_BYTES) {
		log_warn("proxy %u sent an unterminated or oversized MONITOR line", q->from);
		buf_free(b);
		return;
	}
	buf_append(b, q->bytes, q->len);
	size_t whole = b->len;
	while (whole > 0 && b->data[whole - 1] != '\n')
		whole--;
	show(b->data, whole);
	buf_consume(b, whole);
}

void monitor_text_taken(const struct relay_question *q)
{
	feeds[q->from].is_under_way = false;
	send_lines(q->from);
}

void monitor_peer_started(unsigned slot)
{
	struct feed *f = &feeds[slot];
	buf_free(&f->lines);
	f->is_under_way = f->ends_with_gap = false;
	buf_free(&partial[slot]);
	monitor_recount();
}
