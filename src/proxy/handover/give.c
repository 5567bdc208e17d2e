/* 1. Drain. Connections that cannot be passed on (TLS, SYNC, Sentinel, the loader) are ended
 *    between two requests. All others are served as usual.
 * 2. Freeze. No client starts a command; blocked commands are cancelled and kept as input. The
 *    requests in flight are answered. An ended connection is passed on as a bare socket with its
 *    unsent bytes, so that nobody waits for a slow reader.
 * 3. Send. Nothing is read from the reply rings any more: the successor continues there.
 */
#include "handover/handover.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/handover.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/net/linger.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/tls/session.h"
#include "client/client.h"
#include "control/relay.h"
#include "drain.h"
#include "holds.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "search/search.h"
#include "session/session.h"
#include "util/util.h"

enum {
	DRAIN_MS_MAX = 1000,   /* nobody accepts connections meanwhile */
	ABSENT_SHARD_MS = 500, /* that frozen clients wait for a shard without a worker */
	SEARCH_MS = 500,       /* and for searches that the successor cannot repeat */
	SEND_RETRY_US = 200,
};

static struct control_handover order;
static int file = -1;

void handover_order(struct control_message *msg)
{
	order = *(const struct control_handover *)(const void *)msg->payload;
	file = msg->fd;
	msg->fd = -1;
}

/* ---- draining and freezing ---- */

static bool can_be_passed(const struct client *c)
{
	return !c->tls && !c->is_sentinel && !(c->flags & CLIENT_TAKES_RDB) &&
	       c->user != &loader_user;
}

/* Makes a client that only sends `output`, which it takes over. */
static void adopt_socket(int fd, struct buf *output)
{
	struct client *c = client_create(&(struct accepted){ .fd = fd });
	c->flags |= CLIENT_AUTHENTICATED; /* for the output limit */
	output_add(&c->out, chunk_bytes(output));
	client_end(c);
}

static void reduce_to_socket(struct client *c)
{
	struct buf output = { 0 };
	(void)output_take(&c->out, &output); /* if a reply is lost, the stream ends there */
	if (c->tls)
		tls_seal(c->tls, &output);
	adopt_socket(client_detach(c), &output);
}

static void freeze(struct client *c)
{
	if (c->flags & CLIENT_FROZEN)
		return;
	c->flags |= CLIENT_FROZEN;
	client_update_reader(c);
	if (can_be_passed(c)) {
		blocked_suspend(c);
		searches_suspend(c);
	} else {
		client_end(c);
	}
}

static bool is_between_requests(const struct client *c)
{
	return c->wait == WAIT_DATA ||
	       (c->in_at == c->in.len && c->parser.big_count == 0 && !c->transaction);
}

/* Returns true when freezing everybody would not have to wait for long. */
static bool drain_step(void)
{
	bool is_done = true;
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (can_be_passed(c)) {
			is_done &= c->wait != WAIT_ANSWER || searches_is_awaited(c);
			continue;
		}
		/* An RDB file may still complete. A replica that has its own can resume later. */
		if ((c->flags & CLIENT_TAKES_RDB) ? c->wait != WAIT_ANSWER : is_between_requests(c))
			freeze(c);
		is_done &= (c->flags & CLIENT_FROZEN) && !c->first;
	}
	return is_done;
}

/* Closes the clients that the successor will not get, while the shards can still be told. */
static void close_surplus(bool is_late)
{
	uint64_t bytes = 0, count = 0;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		size_t size = client_memory(c);
		if (c->first && !is_late)
			continue;
		/* Half, because the file's encoding may take more than the memory. */
		bool fits = size <= RECORD_BYTES_MAX / 2 &&
			    bytes + size <= HANDOVER_FILE_BYTES / 2 &&
			    count < order.connections_max;
		if (can_be_passed(c) && fits && !c->first) {
			bytes += size;
			count++;
			continue;
		}
		if (fits && !c->first) {
			reduce_to_socket(c); /* which joins the end of the list */
			continue;
		}
		log_warn("client %llu closed by the restart: %s", (unsigned long long)c->public_id,
			 c->first ? "its request did not finish in time"
				  : "too many connections or buffered bytes to hand over");
		proxy.page->handover_closed++;
		client_close(c);
	}
}

static bool has_waited_for_absent_shard(uint64_t frozen_ms)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		uint64_t down_ms = proxy.shards[s].down_since_ms;
		uint64_t since_ms = down_ms > frozen_ms ? down_ms : frozen_ms;
		if (proxy.shards[s].state != SHARD_UP &&
		    clock_mono_ms() >= since_ms + ABSENT_SHARD_MS)
			return true;
	}
	return false;
}

static void settle(void (*turn)(void))
{
	uint64_t begin_ms = clock_mono_ms();
	uint64_t drain_ms = order.drain_ms / 2 < DRAIN_MS_MAX ? order.drain_ms / 2 : DRAIN_MS_MAX;
	while (!drain_step() && clock_mono_ms() - begin_ms < drain_ms && !proxy.is_orphan)
		turn();
	uint64_t frozen_ms = clock_mono_ms();
	hold_set(HOLD_EXIT, HELD_INPUT | HELD_NEW | HELD_TAKEN_BACK, HOLD_UNTIL_ENDED);
	do {
		/* Each time: a TLS handshake may have ended. */
		list_each (it, &proxy.clients)
			freeze(list_container(it, struct client, all));
		if (clock_mono_ms() - frozen_ms >= SEARCH_MS)
			searches_interrupt();
		client_flush_all();
		close_surplus(false);
		if (drain(DRAIN_LINK))
			break;
		turn();
	} while (clock_mono_ms() - begin_ms < order.drain_ms && !proxy.is_orphan &&
		 !has_waited_for_absent_shard(frozen_ms));
	close_surplus(true);
	while (linger_count() > 0 && proxy.client_count < order.connections_max)
		adopt_socket(linger_take(), &(struct buf){ 0 });
	client_free_closed();
}

/* ---- records ---- */

static void write_input(const struct client *c, bool is_blocked, struct buf *out)
{
	const struct resp_parser *p = &c->parser;
	size_t at = c->in_at;
	if (c->flags & CLIENT_CLOSE_AFTER_REPLY)
		return;
	if (is_blocked)
		buf_append(out, c->suspended->command, c->suspended->len);
	if (c->is_holding) {
		resp_write_array_head(out, p->argc);
		for (size_t i = 0; i < p->argc; i++)
			resp_write_bulk(out, p->argv[i].ptr, p->argv[i].len);
		at += p->consumed;
	}
	resp_parser_unparse(p, c->in.data + at, c->in.len - at, out);
}

static void write_subscriptions(const struct client *c, enum channel_kind kind, struct buf *out)
{
	unsigned n = pubsub_count(c, kind);
	if (n == 0)
		return;
	struct arg *names = pubsub_names(c, kind);
	request_text_write(out, n, names);
	mem_free(names);
}

static struct record_head head_of(const struct client *c)
{
	struct record_head head = {
		.id = c->id,
		.public_id = c->public_id,
		.created_ms = c->created_ms,
		.active_ms = c->active_ms,
		.total_in = c->total_in,
		.total_out = c->total_out,
		.total_commands = c->total_commands,
		.watched_shards = c->watch.shards,
		/* After a refused WATCH, a count that never matches keeps EXEC from running. */
		.watched_keys = c->watch.has_failed || c->watch.named > INT32_MAX
					? INT32_MAX
					: (uint64_t)c->watch.named,
		.watch_serial = c->watch.ended,
		.redirect = c->tracking.redirect,
		.public_redirect = c->tracking.public_redirect,
		.flags = record_pack_flags(c->flags),
		.marks = (c->is_unix ? MARK_UNIX : 0u) | (c->is_local ? MARK_LOCAL : 0u) |
			 (c->is_holding ? MARK_BEGUN : 0u) | (c->transaction ? MARK_MULTI : 0u) |
			 (c->is_pinned ? MARK_PINNED : 0u) |
			 (transaction_is_spoilt(c) ? MARK_MULTI_FAILED : 0u),
		.written = c->written,
		.tracking = c->tracking.options,
		.db = c->db,
		.resp = (uint32_t)c->resp,
		.replconf = c->replconf,
		.last_command = c->last_command ? c->last_command->id : BH_COMMANDS_MAX,
	};
	if (blocked_is_suspended(c)) {
		head.marks |= MARK_BEGUN | MARK_BLOCKED;
		head.marks |= c->suspended->ends_with_error ? MARK_UNBLOCKED : 0;
		head.deadline_ms = c->suspended->deadline_ms;
		head.arrival = c->suspended->arrival;
	}
	return head;
}

/* Returns false if a shard has lost a part of the client's output. */
static bool write_fields(struct client *c, struct buf field[FIELDS])
{
	buf_append(&field[FIELD_USER], c->user->name.ptr, c->user->name.len);
	buf_append_str(&field[FIELD_NAME], c->name);
	buf_append_str(&field[FIELD_LIB_NAME], c->lib_name);
	buf_append_str(&field[FIELD_LIB_VER], c->lib_ver);
	buf_append_str(&field[FIELD_PEER], c->peer);
	buf_append_str(&field[FIELD_LOCAL], c->local);
	transaction_write_queue(c, &field[FIELD_QUEUE]);
	write_input(c, blocked_is_suspended(c), &field[FIELD_INPUT]);
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++)
		write_subscriptions(c, (enum channel_kind)kind, &field[FIELD_SUBSCRIPTIONS + kind]);
	return output_take(&c->out, &field[FIELD_OUTPUT]);
}

void handover_record(struct client *c, struct record_head *head, struct buf field[FIELDS])
{
	(void)written_is_lost(&c->written); /* a new supervisor's gossip page has fewer details */
	*head = head_of(c);
	if (!write_fields(c, field)) {
		head->flags |= record_pack_flags(CLIENT_CLOSE_AFTER_REPLY);
		buf_clear(&field[FIELD_INPUT]);
	}
	for (unsigned i = 0; i < FIELDS; i++)
		head->len[i] = (uint32_t)field[i].len;
}

/* ---- sending ---- */

/* Blocks until the supervisor takes the message. Returns 0 or a negative errno. */
static int send_message(enum control_type type, const void *payload, size_t len, int fd)
{
	for (;;) {
		int rc = control_send(PROCFD_CONTROL, proxy.generation, type, payload, len, NULL, 0,
				      fd);
		if (rc != -EAGAIN && rc != -ETOOMANYREFS)
			return rc;
		crashpage_beat(proxy.crash);
		usleep(SEND_RETRY_US);
	}
}

static int send_client(struct client *c)
{
	struct record_head head;
	struct buf field[FIELDS] = { 0 };
	struct stat st;
	/* The successor could not answer a request that is still in flight. */
	BH_ASSERT(can_be_passed(c) && !c->first);
	handover_record(c, &head, field);
	if (fstat(c->fd, &st) == 0)
		head.inode = st.st_ino;
	int rc = io_write_all(file, &head, sizeof(head));
	for (unsigned i = 0; i < FIELDS; i++) {
		if (rc == 0)
			rc = io_write_all(file, field[i].data, field[i].len);
		buf_free(&field[i]);
	}
	crashpage_beat(proxy.crash);
	return rc != 0 ? rc : send_message(CONTROL_CONNECTION, NULL, 0, c->fd);
}

static int send_all(void)
{
	struct control_takeover done = { .connections = (uint32_t)proxy.client_count,
					 .keeps_link = drain(DRAIN_LINK) };
	struct handover_head head = { .magic = HANDOVER_MAGIC,
				      .next_client_id = proxy.page->balance.last_client_number,
				      .peers = relay_peers() };
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shard_link *l = &proxy.shards[s];
		/* An epoch of 0 has the successor react to the cold start again. */
		head.shard[s].told_epoch = l->is_emptied ? 0 : l->told_epoch;
		head.shard[s].delivered_stamp = l->delivered_stamp;
	}
	int rc = io_write_all(file, &head, sizeof(head));
	list_each (it, &proxy.clients) {
		if (rc == 0)
			rc = send_client(list_container(it, struct client, all));
	}
	return rc != 0 ? rc : send_message(CONTROL_HANDED_OVER, &done, sizeof(done), -1);
}

bool handover_give(void (*turn)(void))
{
	if (file < 0)
		return false;
	settle(turn);
	int rc = proxy.is_orphan ? 0 : send_all();
	if (rc != 0)
		log_warn("cannot hand over the connections, closing them: %s", strerror(-rc));
	return true;
}
