/* The state of a client that every layer may change: whether it exists, what it waits for, and
 * which socket events it wants. Nothing here runs a command. A client that can continue is queued
 * with client_wake(), and client/client.c runs it from the event loop.
 */
#include "session/session.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/net/linger.h"
#include "bulkhead/net/loop.h"
#include "bulkhead/tls/stream.h"
#include "budget.h"
#include "holds.h"
#include "memory/memory.h"
#include "reply/reply.h"
#include "stats/stats.h"

/* A client whose replies are not known yet is taken for one that asks for long values. Each reply
 * moves what is expected of the next: up at once, down by this part of the difference. */
enum { REPLY_BYTES_FIRST = 1 << 20, REPLY_BYTES_DECAY = 8 };

static struct table by_id, moved_by_public_id;
static struct list hung_up = { &hung_up, &hung_up }; /* oldest first */
static uint64_t hung_up_count;
static uint64_t sentinel_count; /* without those that have hung up */

/* Not in the table of users: nobody can authenticate as it, and ACL changes do not affect it. */
struct user loader_user = { .name = { (const uint8_t *)"(loader)", sizeof("(loader)") - 1 },
			    .is_unlimited = true };

static void publish_count(void)
{
	proxy_stats()->connected_clients = proxy.client_count - hung_up_count - sentinel_count;
	proxy_stats()->sentinel_clients = sentinel_count;
}

static uint64_t hash_id(uint64_t id)
{
	return id / BH_PROXIES_MAX; /* one after the other */
}

struct client *client_find(uint64_t id)
{
	struct table_node *node = table_find(&by_id, hash_id(id));
	struct client *c = node ? list_container(node, struct client, by_id) : NULL;
	return c && c->id == id ? c : NULL;
}

struct client *client_find_public(uint64_t public_id)
{
	struct table_node *node = table_find(&moved_by_public_id, hash_id(public_id));
	struct client *c = client_find(public_id);
	for (; node && !(c && c->public_id == public_id); node = table_find_next(node))
		c = list_container(node, struct client, by_public_id);
	return c && c->public_id == public_id ? c : NULL;
}

uint64_t client_next_id(void)
{
	return ++proxy.page->balance.last_client_number * BH_PROXIES_MAX + proxy.slot;
}

/* The kernel cannot report input that the TLS session has buffered. A fed event is delivered with
 * the next poll, so other clients get their turn first. */
static void report_buffered_input(struct client *c)
{
	if (c->tls && ev_is_active(&c->reader) && tls_has_input(c->tls))
		ev_feed_event(proxy.loop, &c->reader, EV_READ);
}

void client_note_unread(struct client *c)
{
	struct pollfd socket = { .fd = c->fd, .events = POLLRDHUP };
	c->has_left_unread = c->has_left_unread || poll(&socket, 1, 0) > 0;
}

static void start_reading(struct client *c)
{
	if (!ev_is_active(&c->reader) && c->total_in > 0)
		client_note_unread(c);
	ev_io_start(proxy.loop, &c->reader);
	report_buffered_input(c);
}

void client_register(struct client *c)
{
	c->reply_bytes = REPLY_BYTES_FIRST;
	list_init(&c->woken);
	start_reading(c);
	list_init(&c->readable);
	list_append(&proxy.clients, &c->all);
	table_add(&by_id, &c->by_id, hash_id(c->id));
	if (c->public_id != c->id)
		table_add(&moved_by_public_id, &c->by_public_id, hash_id(c->public_id));
	proxy.tls_clients += c->tls != NULL;
	proxy.client_count++;
	sentinel_count += c->is_sentinel;
	publish_count();
}

void client_want_writable(struct client *c, bool on)
{
	if (on == (bool)ev_is_active(&c->writer))
		return;
	proxy.writers += on ? 1u : -1u;
	if (on)
		ev_io_start(proxy.loop, &c->writer);
	else
		ev_io_stop(proxy.loop, &c->writer);
}

/* Memory lent to an unfinished or refused command; what went to a shard has been taken out. */
void client_give_back_bigs(struct client *c)
{
	for (size_t i = 0; i < c->parser.big_count; i++) {
		const struct resp_big *big = &c->parser.bigs[i];
		uint32_t unit = slab_unit_of(big->memory);
		if (unit)
			slab_give(unit);
		else if (big->memory)
			bigmem_give(big->memory, big->len + RESP_BIG_TAIL);
	}
	c->parser.big_count = 0;
	proxy.big_private -= c->big_private;
	proxy.big_missing -= c->big_missing;
	c->big_private = c->big_missing = 0;
}

int client_detach(struct client *c)
{
	const int fd = c->fd;
	c->flags |= CLIENT_CLOSING;
	client_want_writable(c, false);
	loop_unwatch(&c->reader);
	consumers_remove(c);
	list_remove(&c->readable);
	list_remove(&c->woken);
	table_remove(&by_id, &c->by_id);
	if (c->public_id != c->id)
		table_remove(&moved_by_public_id, &c->by_public_id);
	pending_abandon(c);
	proxy.client_hooks->unsubscribe(c);
	move_end(c);
	client_give_back_bigs(c);
	proxy.client_hooks->close(c);
	client_dequeue(c);
	if (c->flags & CLIENT_DIRTY)
		list_remove(&c->dirty);
	if (c->flags & CLIENT_HOLDS_OUTPUT)
		list_remove(&c->held);
	list_remove(&c->all);
	list_append(&proxy.closing, &c->all);
	if (c->flags & CLIENT_HUNG_UP) {
		list_remove(&c->hung_up);
		hung_up_count--;
	} else {
		sentinel_count -= c->is_sentinel;
	}
	proxy.tls_clients -= c->tls != NULL;
	proxy.client_count--;
	publish_count();
	tls_session_destroy(c->tls);
	c->tls = NULL;
	c->fd = -1;
	return fd;
}

/* Returns true if the client may still be working through its replies. Any other should learn from
 * its next write that the connection has ended. */
static bool needs_grace(const struct client *c)
{
	return (c->flags & CLIENT_CLOSE_AFTER_REPLY) && !(c->flags & CLIENT_REPLY_OFF) &&
	       c->parser.error[0] == '\0' && proxy.mono_ms - c->written_ms < LINGER_GRACE_MS;
}

void client_close(struct client *c)
{
	if (c->flags & CLIENT_CLOSING)
		return;
	const bool has_grace = needs_grace(c);
	if (output_bytes(&c->out) == 0)
		linger_close(client_detach(c), has_grace);
	else
		close(client_detach(c));
}

void client_uncount(struct client *c)
{
	if (c->flags & (CLIENT_HUNG_UP | CLIENT_CLOSING))
		return;
	c->flags |= CLIENT_HUNG_UP;
	list_append(&hung_up, &c->hung_up);
	hung_up_count++;
	sentinel_count -= c->is_sentinel;
	publish_count();
}

bool client_close_hung_up(void)
{
	if (list_empty(&hung_up))
		return false;
	client_close(list_container(hung_up.next, struct client, hung_up));
	return true;
}

void client_note_hangup(struct client *c)
{
	if (c->flags & (CLIENT_HUNG_UP | CLIENT_CLOSING))
		return;
	if (hung_up_count * proxy_count_in_use() >= (uint64_t)proxy.settings.maxclients)
		(void)client_close_hung_up();
	client_uncount(c);
}

/* Large arguments of the command that is being received. */
size_t client_announced_bytes(const struct client *c)
{
	size_t bytes = 0;
	for (size_t i = 0; i < c->parser.big_count; i++)
		bytes += c->parser.bigs[i].len;
	return bytes;
}

size_t client_input_memory(const struct client *c)
{
	return c->in.cap + client_announced_bytes(c);
}

size_t client_memory(const struct client *c)
{
	return sizeof(*c) + client_input_memory(c) + output_memory(&c->out) + c->pending_bytes +
	       c->pending_count * sizeof(struct pending) + proxy.client_hooks->memory(c) +
	       c->parser.argv_cap * sizeof(struct resp_arg);
}

size_t client_owed(const struct client *c)
{
	return output_bytes(&c->out) + c->pending_bytes;
}

void client_park(struct client *c)
{
	if (c->wait == WAIT_PARKED)
		return;
	client_begin_wait(c, WAIT_PARKED);
	list_append(&proxy.parked[c->waits_for], &c->waiting);
	proxy_stats()->parked++;
}

void client_dequeue(struct client *c)
{
	if (c->wait == WAIT_PAUSED) {
		pause_forget(c);
	} else if (c->wait == WAIT_PARKED) {
		list_remove(&c->waiting);
		client_end_wait(c, WAIT_PARKED);
	}
}

void client_restart_parser(struct client *c)
{
	const bool is_unauthenticated = c->parser.is_unauthenticated;
	resp_parser_fini(&c->parser);
	c->parser.is_unauthenticated = is_unauthenticated;
}

void client_rewind(struct client *c, size_t in_at, uint64_t total_commands)
{
	client_dequeue(c);
	move_end(c);
	client_restart_parser(c);
	c->flags |= CLIENT_BARRIER;
	c->is_holding = false;
	c->in_at = in_at;
	c->total_commands = total_commands;
}

void client_wake(struct client *c)
{
	if (list_empty(&c->woken) && !(c->flags & CLIENT_CLOSING))
		list_append(&proxy.woken, &c->woken);
}

/* Updates the statistics of a command that other processes have answered. */
static void count_answered(struct pending *p)
{
	const struct command *cmd = &command_table[p->command];
	const uint64_t ns = clock_mono_ns() - p->began_ns, usec = ns / 1000;
	if (p->reply.len > 0 && p->reply.data[0] == '-') {
		stats_count_error(p->reply.data + 1, p->reply.len - 1);
		proxy.page->commands[cmd->id].failed++;
	}
	p->usec = usec < UINT32_MAX ? (uint32_t)usec : UINT32_MAX;
	spans_note(p->client, cmd, usec, p->reply.len > 0 && p->reply.data[0] == '-');
	if (p->client && p->client->answering && proxy.client_hooks->keeps_time(p->client, cmd, ns))
		return;
	latency_command(cmd, stats_count_command(cmd, ns));
	slowlog_several(p);
}

void client_unblock(struct pending *p)
{
	struct client *c = p->client;
	count_answered(p);
	pending_finish(p);
	if (!c || (c->flags & CLIENT_CLOSING))
		return;
	client_end_wait(c, WAIT_ANSWER);
	client_wake(c);
}

void client_note_reply(struct client *c, size_t bytes)
{
	c->last_reply_bytes = bytes;
	if (bytes >= c->reply_bytes)
		c->reply_bytes = bytes;
	else
		c->reply_bytes -=
			(c->reply_bytes - bytes + REPLY_BYTES_DECAY - 1) / REPLY_BYTES_DECAY;
}

/* A command whose arguments are being moved has begun, so it goes on. */
static bool is_next_command_held(const struct client *c)
{
	if (__builtin_expect(!holds_stop(HELD_NEW), 1) || c->move)
		return false;
	return holds_stop(HELD_TAKEN_BACK) || !c->suspended ||
	       c->suspended->number != c->total_commands;
}

bool client_may_run(const struct client *c)
{
	const uint32_t stopped =
		CLIENT_CLOSE_AFTER_REPLY | CLIENT_CLOSING | CLIENT_BARRIER | CLIENT_FROZEN;
	return c->wait == WAIT_NONE && !c->is_muted && !(c->flags & stopped) &&
	       !is_next_command_held(c);
}

/* Many clients read no reply before they have sent their whole pipeline. So one that is suspended
 * until it reads must be able to go on sending. */
static bool is_read_ahead(const struct client *c)
{
	const size_t kept = c->in.len - c->in_at;
	return c->wait == WAIT_PARKED && c->waits_for == WAIT_FOR_TURN &&
	       ev_is_active(&c->writer) && !c->has_sent_all && !c->is_holding &&
	       !c->speculation.is_active && !proxy.is_crowded &&
	       kept < proxy.settings.client_query_buffer_limit / 2 &&
	       budget_allows(POOL_READ_AHEAD, kept + 1);
}

/* A client that waits for data is read on, or its departure would not be noticed: whatever it has
 * sent stands in front of that. So is an ending one, which may not read before it has sent all. */
static bool may_read(const struct client *c)
{
	if (c->flags & CLIENT_CLOSE_AFTER_REPLY)
		return !c->has_sent_all && !(c->flags & CLIENT_CLOSING);
	if ((holds_stop(HELD_INPUT) && !(c->flags & CLIENT_TAKES_RDB)) ||
	    (c->flags & (CLIENT_CLOSING | CLIENT_BARRIER | CLIENT_FROZEN)))
		return false;
	return client_may_run(c) || c->wait == WAIT_DATA || is_read_ahead(c);
}

void client_waits(struct client *c)
{
	if (may_read(c))
		start_reading(c);
}

bool client_has_left(struct client *c)
{
	if (c->tls) {
		bool has_ended = tls_has_ended(c->tls);
		report_buffered_input(c);
		return has_ended;
	}
	char byte;
	ssize_t n = recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
	return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

bool debug_is_allowed(const struct client *c)
{
	int who = proxy.settings.enable_debug_command;
	return who == DEBUG_COMMAND_YES || (who == DEBUG_COMMAND_LOCAL && c->is_local);
}

void client_update_reader(struct client *c)
{
	if (may_read(c))
		start_reading(c);
	else
		ev_io_stop(proxy.loop, &c->reader);
}
