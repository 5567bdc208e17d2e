/* Writing to clients: replies collect in c->out and leave with one write(2) per client and turn of
 * the loop, within the limits on what a client may be owed. A write is at most a slice, and the
 * more clients there are that are owed more, the smaller is the slice: what one turn takes does not
 * depend on what they ask for.
 */
#include "bulkhead/base/log.h"
#include "client/client.h"
#include "dispatch.h"
#include "session/session.h"

enum {
	SLICE_BYTES_MIN = 16 << 10,
	SLICE_BYTES_MAX = 1 << 20, /* while the turn has moved little */
	HOLD_BYTES_MAX = 16 << 10, /* output of a client that is held back */
};
#define HOLD_S 0.001 /* the longest that most are */
enum { PIPELINE_HOLD_MS = 10 };

/* ---- limits ---- */

static const struct settings_output_limit *output_limit(const struct client *c)
{
	enum settings_client_class class = CLIENT_CLASS_NORMAL;
	if (c->flags & (CLIENT_MONITOR | CLIENT_TAKES_RDB))
		class = CLIENT_CLASS_REPLICA;
	else if ((c->pubsub || c->sentinel_channels) && proxy.client_hooks->is_subscriber(c))
		class = CLIENT_CLASS_PUBSUB;
	return &proxy.settings.client_output_buffer_limit.of[class];
}

static bool over_hard_limit(const struct client *c)
{
	uint64_t limit = output_limit(c)->hard_bytes;
	return limit && client_owed(c) > limit;
}

static bool over_soft_limit(struct client *c)
{
	const struct settings_output_limit *limit = output_limit(c);
	if (!limit->soft_bytes || client_owed(c) <= limit->soft_bytes) {
		c->soft_limit_since_ms = 0;
		return false;
	}
	if (!c->soft_limit_since_ms)
		c->soft_limit_since_ms = proxy.mono_ms;
	return proxy.mono_ms - c->soft_limit_since_ms >= (uint64_t)limit->soft_seconds * 1000;
}

/* The client of a deleted user is owed replies from before. */
static bool over_unauthenticated_limit(const struct client *c)
{
	return !(c->flags & CLIENT_AUTHENTICATED) && !c->is_dismissed &&
	       client_owed(c) > UNAUTH_OUTPUT_MAX;
}

static void close_over_limit(struct client *c)
{
	log_warn("client %llu closed: output buffer over its limit",
		 (unsigned long long)c->public_id);
	proxy_stats()->output_buffer_limit_disconnections++;
	client_close(c);
}

void client_output_cron(void)
{
	/* Monitors and subscribers have limits of their own. */
	if (!proxy.monitors && proxy_stats()->pubsub_clients == 0 &&
	    !proxy.settings.client_output_buffer_limit.of[CLIENT_CLASS_NORMAL].soft_bytes)
		return;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (client_owed(c) > 0 && over_soft_limit(c))
			close_over_limit(c);
	}
}

/* ---- sending ---- */

static void release(struct client *c)
{
	if (!(c->flags & CLIENT_HOLDS_OUTPUT))
		return;
	c->flags &= ~(uint32_t)CLIENT_HOLDS_OUTPUT;
	list_remove(&c->held);
}

static size_t slice_bytes(void)
{
	size_t n = proxy.writers ? PROXY_TURN_BYTES / proxy.writers : PROXY_TURN_BYTES;
	if (n < SLICE_BYTES_MIN)
		return SLICE_BYTES_MIN;
	size_t most = proxy.turn_bytes < PROXY_TURN_BYTES ? SLICE_BYTES_MAX : OUTPUT_SLICE_BYTES;
	return n < most ? n : most;
}

/* One slice. False: the client has been closed. */
static bool send_slice(struct client *c, size_t *sent)
{
	enum output_result r = c->is_unreachable
				       ? OUTPUT_FAILED
				       : output_send(&c->out, c->fd, c->tls, slice_bytes(), sent);
	if (r == OUTPUT_LOST)
		log_warn("client %llu closed in the middle of a reply: its shard lost the rest "
			 "in a cold start",
			 (unsigned long long)c->public_id);
	if (r != OUTPUT_SENT) {
		output_fini(&c->out);
		output_init(&c->out);
		c->is_unreachable = true;
		*sent = 0;
	}
	if (r == OUTPUT_LOST || (r == OUTPUT_FAILED && (c->flags & CLIENT_TAKES_RDB))) {
		client_close(c);
		return false;
	}
	if (*sent > 0) {
		c->written_ms = proxy.mono_ms;
		c->total_out += *sent;
		proxy_stats()->net_output_bytes += *sent;
		proxy_stats()->writes++;
	}
	return true;
}

static void write_out(struct client *c)
{
	size_t sent = 0;
	release(c);
	if (c->flags & CLIENT_OVERFLOWED) {
		client_evict_overflowed(c);
		return;
	}
	/* Before the kernel takes any of it: the limit is for what a client is owed, and does not
	 * depend on the size of a socket's buffer. */
	if (over_hard_limit(c)) {
		close_over_limit(c);
		return;
	}
	do {
		if (!send_slice(c, &sent))
			return;
	} while (proxy.is_stopping && sent > 0);
	if (output_bytes(&c->out) == 0) {
		client_want_writable(c, false);
		if ((c->flags & CLIENT_CLOSE_AFTER_REPLY) && !c->first)
			client_close(c);
		return;
	}
	if (over_soft_limit(c) || over_unauthenticated_limit(c)) {
		close_over_limit(c);
		return;
	}
	client_want_writable(c, true);
}

void client_on_writable(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)loop;
	(void)events;
	write_out(io->data);
}

/* A socket becomes writable only when a third of its buffer is free, so a slow reader's progress
 * shows sooner in an attempt to write. */
void client_ending_cron(void)
{
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!(c->flags & CLIENT_CLOSE_AFTER_REPLY))
			continue;
		write_out(c);
		if (client_is_overdue(c))
			client_close(c);
	}
}

/* ---- holding back ---- */

/* A client that sent several commands at once waits for all of them. What its first shards have
 * answered is held back until the others have, so that it leaves with one write(2) and is read with
 * one read(2); but not for long, and never much. */
static bool may_hold(const struct client *c)
{
	return c->first && output_bytes(&c->out) > 0 && !ev_is_active(&c->writer) &&
	       client_owed(c) < HOLD_BYTES_MAX;
}

/* Under load a pipeline takes longer than HOLD_S, and a second write would add to that load. Redis
 * too answers the commands of one read together, unless one blocks. */
static bool may_hold_longer(const struct client *c)
{
	return may_hold(c) && !c->is_multiplexed &&
	       (c->first->shard_mask != 0 || c->first->is_member) && !c->first->is_waiting &&
	       proxy.mono_ms - c->active_ms < PIPELINE_HOLD_MS;
}

static void on_held_too_long(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	struct list end;
	list_append(&proxy.held, &end);
	while (proxy.held.next != &end) {
		struct client *c = list_container(proxy.held.next, struct client, held);
		list_remove(&c->held);
		list_append(&proxy.held, &c->held);
		if (!may_hold_longer(c))
			write_out(c);
	}
	list_remove(&end);
}

static void hold(struct client *c)
{
	if (c->flags & CLIENT_HOLDS_OUTPUT)
		return;
	c->flags |= CLIENT_HOLDS_OUTPUT;
	list_append(&proxy.held, &c->held);
	if (!ev_is_active(&proxy.held_timer))
		ev_timer_again(proxy.loop, &proxy.held_timer);
}

/* End of the turn: continue what waited for replies, write what there is, free what was closed. */
void client_flush_all(void)
{
	while (!list_empty(&proxy.dirty)) {
		struct client *c = list_container(proxy.dirty.next, struct client, dirty);
		list_remove(&c->dirty);
		c->flags &= ~(uint32_t)CLIENT_DIRTY;
		if (c->answering && c->wait != WAIT_PARKED)
			dispatch_continue(c);
		if (c->flags & CLIENT_CLOSING)
			continue;
		if (client_continue(c)) {
			if (c->flags & CLIENT_CLOSING)
				continue;
			/* Unless it has sent an EXEC that is to be answered in this turn, too. */
			if ((c->flags & CLIENT_DIRTY) && !c->answering) {
				list_remove(&c->dirty);
				c->flags &= ~(uint32_t)CLIENT_DIRTY;
			}
		}
		if (c->is_muted)
			client_end(c);
		if (may_hold(c))
			hold(c);
		else
			write_out(c);
	}
	if (ev_is_active(&proxy.held_timer) && list_empty(&proxy.held))
		ev_timer_stop(proxy.loop, &proxy.held_timer);
	client_free_closed();
}

void client_write_start(void)
{
	list_init(&proxy.held);
	ev_timer_init(&proxy.held_timer, on_held_too_long, HOLD_S, HOLD_S);
}
