/* SHUTDOWN. The supervisor stops the node, so the usual answer is that the connection ends. */
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/outbox.h"
#include "reply/reply.h"
#include "session/session.h"

/* A client that is answered only if the shutdown is aborted, or its save fails. */
struct waiter {
	struct list link;
	struct pending *reply;
	uint64_t aborts; /* before its request */
	bool is_abort;
};

static struct list waiters = { &waiters, &waiters };

/* False: not the syntax of SHUTDOWN. */
static bool parse_shutdown(uint32_t argc, const struct arg *argv, uint32_t *flags)
{
	*flags = 0;
	for (uint32_t i = 1; i < argc; i++) {
		if (arg_is(&argv[i], "nosave"))
			*flags |= SHUTDOWN_NOSAVE;
		else if (arg_is(&argv[i], "save"))
			*flags |= SHUTDOWN_SAVE;
		else if (arg_is(&argv[i], "now"))
			*flags |= SHUTDOWN_NOW;
		else if (arg_is(&argv[i], "force"))
			*flags |= SHUTDOWN_FORCE;
		else if (arg_is(&argv[i], "abort"))
			*flags |= SHUTDOWN_ABORT;
		else
			return false;
	}
	return !((*flags & SHUTDOWN_ABORT) && argc > 2) &&
	       (*flags & (SHUTDOWN_SAVE | SHUTDOWN_NOSAVE)) != (SHUTDOWN_SAVE | SHUTDOWN_NOSAVE);
}

/* With a WAL, everything is on disk after the stop unless the disk fails. */
static bool would_lose_data(uint32_t flags)
{
	if (!proxy.settings.appendonly || (flags & (SHUTDOWN_NOSAVE | SHUTDOWN_FORCE)))
		return false;
	if (proxy.clock->escrow.is_missing) {
		log_warn("SHUTDOWN refused: the WALs need an escrow file, which cannot be written");
		return true;
	}
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		uint32_t base = atomic_load_explicit(&log->base, memory_order_acquire);
		uint32_t error = atomic_load_explicit(&log->error, memory_order_acquire);
		if (error == 0 && base == LOG_BASE_COUNTS)
			continue;
		log_warn("SHUTDOWN refused: the WAL of shard %u %s", i,
			 error != 0 ? "cannot be written" : "has no complete first checkpoint yet");
		return true;
	}
	return false;
}

/* Returns false if the request cannot be sent. */
static bool request_and_wait(struct client *c, uint32_t flags)
{
	struct waiter w = { .aborts = proxy.clock->shutdown.aborts,
			    .is_abort = (flags & SHUTDOWN_ABORT) != 0 };
	const struct control_request request = { .flags = flags };
	if (!outbox_send(CONTROL_SHUTDOWN, &request, sizeof(request), NULL, 0))
		return false;
	log_info("SHUTDOWN%s by client %llu at %s", w.is_abort ? " ABORT" : "",
		 (unsigned long long)c->public_id, c->peer);
	w.reply = pending_block(c);
	struct waiter *kept = mem_memdup(&w, sizeof(w));
	list_append(&waiters, &kept->link);
	return true;
}

void shutdown_cron(void)
{
	list_each_safe (it, &waiters) {
		struct waiter *w = list_container(it, struct waiter, link);
		if (w->aborts != proxy.clock->shutdown.aborts && w->is_abort)
			resp_write_ok(&w->reply->reply);
		else if (w->aborts != proxy.clock->shutdown.aborts)
			resp_write_error(&w->reply->reply, ERR_SHUTDOWN);
		else if (w->reply->client && !proxy.is_stopping)
			continue;
		else if (w->reply->client)
			client_end(w->reply->client);
		list_remove(&w->link);
		client_unblock(w->reply);
		mem_free(w);
	}
}

void proxy_shutdown(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint32_t flags;
	if (!parse_shutdown(argc, argv, &flags)) {
		client_error(c, "ERR syntax error");
	} else if (flags & SHUTDOWN_ABORT) {
		if (!proxy.clock->shutdown.is_waiting || !request_and_wait(c, flags))
			client_error(c, "ERR No shutdown in progress.");
	} else if (would_lose_data(flags) || !request_and_wait(c, flags)) {
		client_error(c, ERR_SHUTDOWN);
	}
}
