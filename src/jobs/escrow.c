#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/cut.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

#define PROGRAM "bulkhead-escrow"
enum {
	/* That operations may take to become final: where clients wait meanwhile, a tick; where
	 * they do not, each shard syncs once a second. */
	WAITING_MS = TICK_MS * 3 / 4,
	OTHERWISE_MS = 1300,
	PAUSE_MS = 1000,   /* after a failure */
	FINISH_MS = 10000, /* that the node's end waits for a disk */
	YIELD_MS = 2000,   /* that an agent may run while a worker waits for it */
};

static struct {
	bool is_starting; /* the WAL directory is being opened for it */
	bool has_yielded;
	uint64_t started_ms;
	struct channel channel;
	struct control_escrow order; /* of the last one */

	struct watched {
		uint64_t key, since_ms; /* the shard's last operation at that time */
		uint64_t owed;          /* key of its last part in the escrow; 0: none */
	} shard[BH_SHARDS_MAX];
	/* The largest WAL key that had been begun then, while a shard lacked a part. */
	struct {
		uint64_t key, since_ms;
	} lag;
	uint64_t bound;      /* the WAL key up to which the running agent saves parts, at least */
	uint64_t key;        /* the largest that an escrow was ordered for */
	bool needs_stand_in; /* for a shard without a worker */
	uint64_t next_ms;    /* none is started before */
	uint64_t finish_ms;  /* when the node ends at the latest; 0: it does not yet */
	bool has_finished;
	bool has_saved_last; /* the agent that ran after all roles had ended has succeeded */
	const struct node *node;
} agent;

static void on_message(void *arg, struct control_message *msg)
{
	const struct node *node = agent.node;
	struct node_escrow *words = &node->clock_page->escrow;
	const struct control_escrow_made *made = control_payload(msg, sizeof(*made));

	(void)arg;
	if (msg->fd >= 0)
		close(msg->fd);
	if (msg->head.type != CONTROL_ESCROW_MADE || !made)
		return;
	for (uint32_t s = 0; s < node->shards; s++) {
		atomic_store_explicit(&words->kept[s], made->kept[s], memory_order_release);
		role_wake(node, ROLE_WORKER, s);
		if (made->owed[s] != 0 && agent.shard[s].owed == 0)
			log_info("shard %u lags in cross-shard transactions: its pending writes "
				 "are saved in " LOG_DIR "/" ESCROW_NAME
				 ", and the other shards continue",
				 s);
		agent.shard[s].owed = made->owed[s];
	}
	if (agent.bound > words->key)
		words->key = agent.bound;
	words->bytes = made->bytes;
	words->made++;
	words->is_missing = words->is_pending = 0;
}

static void on_broken(void *arg, const char *why)
{
	(void)arg;
	log_warn(PROGRAM ": %s", why);
}

static void note_failure(const struct node *node)
{
	node->clock_page->escrow.failures++;
	node->clock_page->escrow.is_missing = agent.order.key != 0;
	if (agent.order.is_last)
		log_error("the end of the WALs, or their escrow file, cannot be written: unless "
			  "shared memory is preserved, the last writes may be LOST");
	agent.needs_stand_in |= agent.order.key == 0;
	agent.next_ms = clock_mono_ms() + PAUSE_MS;
}

static void turn(const struct node *node);

static void on_death(const struct service *s)
{
	if (s->signal != 0 && !agent.has_yielded)
		log_error(PROGRAM " (pid %d) was killed by signal %d", (int)s->pid, s->signal);
	if (s->exit_code != 0)
		note_failure(s->node);
	agent.has_saved_last = agent.order.is_last && s->exit_code == 0;
	channel_finish(&agent.channel);
	if (agent.finish_ms != 0)
		turn(s->node);
}

const struct service_calls escrow_calls = { .on_exit = on_death };

/* 0 or a negative errno. */
static int spawn(const struct node *node)
{
	int link;
	const struct launch launch = {
		.in = FD_LINK, .out = STDERR_FILENO, .extra = FD_LINK, .ret_link = &link
	};
	const int err = service_spawn(node, SERVICE_ESCROW, &launch);

	if (err != 0)
		return err;
	agent.started_ms = clock_mono_ms();
	agent.has_yielded = false;
	channel_open(&agent.channel, link, 0);
	return 0;
}

/* A copy, without the parts, good until the next call; NULL: the shard does not write this log yet.
 * Its worker may be changing the words. They only decide when an agent is started. */
static const struct log_words *read_words(const struct node *node, uint32_t shard)
{
	static struct log_words log;

	memcpy(&log, &node_shard_page(node, shard)->log, offsetof(struct log_words, part));
	return log.is_complete && log.number == logswitch.number ? &log : NULL;
}

/* Gossip must know which transactions a recovery may redo before the agent looks at any. */
static void raise_key_bound(const struct node *node, uint64_t key)
{
	_Atomic uint64_t *bound = &node->clock_page->escrow.key_bound;

	for (uint32_t s = 0; s < node->shards; s++) {
		const struct log_words *log = read_words(node, s);

		if (log && key != 0 && log->key_base + key > *bound)
			*bound = log->key_base + key;
		if (log && agent.finish_ms != 0 && log->committed_key > *bound)
			*bound = log->committed_key;
	}
}

/* The agent waits until all that the shards have logged and acknowledged is on the disks. */
static void ask_for_syncs(const struct node *node)
{
	node->clock_page->escrow.is_pending = 1;
	for (uint32_t s = 0; s < node->shards; s++)
		role_wake(node, ROLE_WORKER, s);
}

static int open_wal_directory(const struct node *node)
{
	return log_open_name(node->dir_fd, logswitch.dir, O_RDONLY | O_DIRECTORY);
}

static void on_directory_opened(const struct node *node, int dir)
{
	/* The WAL may have been switched meanwhile, or the node may have stopped. */
	const bool is_wanted = agent.order.log == logswitch.number && !agent.has_finished &&
			       !node->is_now && (agent.order.is_last || agent.finish_ms == 0);
	int err = dir < 0 ? dir : 0;

	agent.is_starting = false;
	if (is_wanted && err == 0)
		err = spawn(node);
	if (is_wanted && err == 0) {
		raise_key_bound(node, agent.order.key);
		agent.bound = node_shard_page(node, 0)->log.key_base + agent.order.key;
		if (agent.order.key != 0)
			ask_for_syncs(node);
		segments_send_agent(node, &agent.channel);
		channel_send(&agent.channel, CONTROL_ESCROW, &agent.order, sizeof(agent.order),
			     dir);
	} else if (is_wanted) {
		log_warn("cannot start " PROGRAM ": %s", strerror(-err));
		note_failure(node);
	}
	if (dir >= 0)
		close(dir);
}

/* In strong mode a stalled shard stops all commits anyway, and an escrow could not redo a round. */
static bool keeps_parts(const struct node *node)
{
	return !cluster_mode(&node->settings).has_consensus;
}

static void start(const struct node *node, uint64_t key)
{
	agent.order = (struct control_escrow){ .abi = BH_ABI,
					       .shards = node->shards,
					       .log = logswitch.number,
					       .is_last = agent.finish_ms != 0,
					       .keeps_parts = keeps_parts(node),
					       .key = key };
	agent.needs_stand_in = false;
	agent.is_starting = true;
	disk_call(DISK_DATA, node, "opening the WAL directory", open_wal_directory,
		  on_directory_opened);
}

bool escrow_is_idle(void)
{
	return service_pid(SERVICE_ESCROW) == 0 && !agent.is_starting;
}

void escrow_reset(const struct node *node)
{
	memset(agent.shard, 0, sizeof(agent.shard));
	node->clock_page->escrow.bytes = 0;
}

void escrow_yield(void)
{
	if (service_pid(SERVICE_ESCROW) == 0 || agent.has_yielded ||
	    clock_mono_ms() - agent.started_ms < YIELD_MS)
		return;
	log_warn(PROGRAM " (pid %d) keeps a worker from starting; sending SIGKILL",
		 (int)service_pid(SERVICE_ESCROW));
	agent.has_yielded = true;
	service_signal(SERVICE_ESCROW, SIGKILL);
}

/* Is every operation up to the key in all of its rings, or known to be void? The agent hears of no
 * proxy that dies later. */
static bool is_published(const struct node *node, uint64_t key)
{
	uint64_t live = 0;
	unsigned slot;

	for (uint32_t i = 0; i < node->proxies; i++)
		live |= (uint64_t)role_status(node, ROLE_PROXY, i).is_granted << i;
	return key <= bakery_bound(node->proxy_page, node->proxies) &&
	       bakery_settled(node->proxy_page, node->proxies, live, key, &slot);
}

/* The key up to which the shard needs a new escrow; 0: it needs none. One that has paid what it
 * owed does, too: its data shall not stay there. */
static uint64_t look_at(const struct node *node, uint32_t shard, uint64_t now_ms)
{
	const struct log_words *log = read_words(node, shard);
	uint64_t kept = node->clock_page->escrow.kept[shard];
	uint64_t wait_ms = node->settings.appendfsync == FSYNC_ALWAYS ? WAITING_MS : OTHERWISE_MS;
	struct watched *w = &agent.shard[shard];

	if (!log)
		return 0;
	if (w->key <= kept || w->key <= log->key_base ||
	    (w->key <= log->synced_key && w->key < log->open_key)) {
		w->key = log->committed_key;
		w->since_ms = now_ms;
	} else if (now_ms - w->since_ms >= wait_ms && w->key <= log->disk_key) {
		return log->disk_key - log->key_base;
	}
	return w->owed != 0 && w->owed <= log->disk_key ? agent.key : 0;
}

static const struct log_words *live_words(void *unused, unsigned shard)
{
	(void)unused;
	return &node_shard_page(agent.node, shard)->log;
}

/* Proxies withhold replies while a shard lacks a part that another one has logged (ADR 241).
 * Returns the key of the escrow that ends such a wait, once it has lasted for a tick; or 0. */
static uint64_t look_at_lag(const struct node *node, uint64_t now_ms)
{
	const struct wal_peers peers = { .shards = node->shards, .of = live_words };
	struct wal_live_cut cut;
	uint64_t key = 0;

	if (!logswitch_has_all() || cluster_mode(&node->settings).holds_replies)
		return 0;
	wal_cut_take_kept(&peers, node->clock_page->escrow.key, &cut);
	if (cut.lagging == 0 || agent.lag.key <= cut.point.key) {
		agent.lag.key = cut.lagging != 0 ? cut.begun_key : 0;
		agent.lag.since_ms = now_ms;
	}
	for (uint32_t s = 0; s < node->shards && now_ms - agent.lag.since_ms >= WAITING_MS; s++) {
		const struct log_words *log = read_words(node, s);

		if (log && log->announced_key > log->key_base)
			key = MAX(key, log->announced_key - log->key_base);
	}
	return key != 0 && is_published(node, key) ? key : 0;
}

static void turn(const struct node *node)
{
	uint64_t now_ms = clock_mono_ms(), key;

	if (agent.finish_ms != 0 && !agent.has_finished)
		node->hooks->helper_ended(node); /* or has had its time */
	if (agent.finish_ms != 0)
		return;
	agent.needs_stand_in &= logswitch_is_on();
	key = look_at_lag(node, now_ms);
	for (uint32_t s = 0; s < node->shards && logswitch_is_on() && keeps_parts(node); s++) {
		uint64_t needed = look_at(node, s, now_ms);

		if (needed > key && is_published(node, needed))
			key = needed;
	}
	if (key == 0)
		node->clock_page->escrow.is_missing = 0;
	if (key > agent.key)
		agent.key = key;
	if ((key != 0 || agent.needs_stand_in) && escrow_is_idle() && now_ms >= agent.next_ms)
		start(node, key != 0 ? agent.key : 0);
}

void escrow_stand_in(const struct node *node)
{
	agent.needs_stand_in = true;
	turn(node);
}

void escrow_tick(const struct node *node)
{
	if (escrow_is_idle())
		node->clock_page->escrow.is_pending = 0;
	if (!is_switching_shards(node))
		turn(node);
}

void escrow_open(const struct node *node)
{
	agent.node = node;
	channel_init(&agent.channel, node->loop, on_message, on_broken, NULL);
}

void escrow_check_health(const struct node *node, struct health *h)
{
	if (node->settings.appendonly && node->clock_page->escrow.is_missing)
		health_add(h, HEALTH_ESCROW_FAILED, "",
			   "pending cross-shard transactions cannot be saved; see the server log");
}

/* It would do no harm, but it holds somebody's data. */
void escrow_discharge(const struct node *node)
{
	if (!node->is_adopted && logswitch_has_all() && agent.key == 0)
		disk_remove(node->dir_fd, LOG_DIR "/" ESCROW_NAME);
}

static bool is_all_final(const struct node *node)
{
	for (uint32_t s = 0; s < node->shards; s++) {
		const struct log_words *log = read_words(node, s);

		if (log && log->stable != log->end)
			return false;
	}
	return true;
}

bool escrow_finish(const struct node *node)
{
	if (agent.finish_ms == 0)
		agent.finish_ms = clock_mono_ms() + FINISH_MS;
	if (escrow_is_idle() && !agent.order.is_last && logswitch_has_all() && !is_all_final(node))
		start(node, 0);
	agent.has_finished = escrow_is_idle() || clock_mono_ms() >= agent.finish_ms;
	return !agent.has_finished;
}

bool escrow_is_all_durable(const struct node *node)
{
	for (uint32_t s = 0; s < node->shards; s++) {
		const struct log_words *log = read_words(node, s);

		if (role_status(node, ROLE_WORKER, s).start_mode != START_WARM || !log ||
		    log->synced != log->end)
			return false;
	}
	return logswitch_has_all() && (is_all_final(node) || agent.has_saved_last);
}
