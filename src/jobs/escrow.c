#include "escrow.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "process/spawn.h"
#include "shm/segments.h"
#include "wal/logswitch_state.h"

#define PROGRAM "bulkhead-escrow"
enum {
	/* That operations may take to become final: where clients wait meanwhile, a tick; where
	 * they do not, each shard syncs once a second. */
	ALWAYS_MS = TICK_MS * 3 / 4,
	OTHERWISE_MS = 1300,
	PAUSE_MS = 1000,   /* after a failure */
	FINISH_MS = 10000, /* that the node's end waits for a disk */
	YIELD_MS = 2000,   /* that an agent may run while a worker waits for it */
};

struct escrow_agent {
	struct disk_job job; /* opens the WAL directory for the next agent */
	bool is_starting;    /* that job is under way */
	bool has_yielded;
	uint64_t started_ms;
	struct supervisor *sup;
	struct child child;
	struct channel channel;
	struct control_escrow order; /* of the last one */

	struct watched {
		uint64_t key, since_ms; /* the shard's last operation at that time */
		uint64_t owed;          /* key of its last part in the escrow; 0: none */
	} shard[BH_SHARDS_MAX];
	uint64_t key;        /* the largest that an escrow was ordered for */
	bool needs_stand_in; /* for a shard without a worker */
	uint64_t next_ms;    /* none is started before */
	uint64_t finish_ms;  /* when the node ends at the latest; 0: it does not yet */
	bool has_finished;
	bool has_saved_last; /* the agent that ran after all roles had ended has succeeded */
};

static void on_message(void *arg, struct control_message *msg)
{
	struct escrow_agent *a = arg;
	struct node_escrow *words = &a->sup->node.clock_page->escrow;
	const struct control_escrow_made *made = control_payload(msg, sizeof(*made));

	if (msg->fd >= 0)
		close(msg->fd);
	if (msg->head.type != CONTROL_ESCROW_MADE || !made)
		return;
	for (uint32_t s = 0; s < a->sup->node.shards; s++) {
		atomic_store_explicit(&words->kept[s], made->kept[s], memory_order_release);
		doorbell_kick(a->sup->segments.shard[s].bell);
		if (made->owed[s] != 0 && a->shard[s].owed == 0)
			log_info("shard %u lags in cross-shard transactions: its pending writes "
				 "are saved in " LOG_DIR "/" ESCROW_NAME
				 ", and the other shards continue",
				 s);
		a->shard[s].owed = made->owed[s];
	}
	words->bytes = made->bytes;
	words->made++;
	words->is_missing = 0;
}

static void on_broken(void *arg, const char *why)
{
	(void)arg;
	log_warn(PROGRAM ": %s", why);
}

static void note_failure(struct escrow_agent *a)
{
	a->sup->node.clock_page->escrow.failures++;
	a->sup->node.clock_page->escrow.is_missing = a->order.key != 0;
	if (a->order.is_last)
		log_error("the end of the WALs, or their escrow file, cannot be written: unless "
			  "shared memory is preserved, the last writes may be LOST");
	a->needs_stand_in |= a->order.key == 0;
	a->next_ms = clock_mono_ms() + PAUSE_MS;
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct escrow_agent *a = owner;

	if (info->si_code != CLD_EXITED && !a->has_yielded)
		log_error(PROGRAM " (pid %d) was killed by signal %d", (int)info->si_pid,
			  info->si_status);
	if (info->si_status != 0)
		note_failure(a);
	a->has_saved_last = a->order.is_last && info->si_status == 0;
	channel_finish(&a->channel);
	if (a->finish_ms != 0)
		escrow_turn(a->sup);
}

/* 0 or a negative errno. */
static int spawn(struct escrow_agent *a)
{
	char *argv[] = { (char *)PROGRAM, NULL };
	struct helper h = { .argv = argv, .out = STDERR_FILENO };
	int pair[2], err;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	h.in = h.hold = pair[1];
	err = child_start(a->sup, &a->child, &h);
	close(pair[1]);
	if (err != 0) {
		close(pair[0]);
		return err;
	}
	a->started_ms = clock_mono_ms();
	a->has_yielded = false;
	io_set_nonblock(pair[0], true);
	channel_open(&a->channel, pair[0], 0);
	return 0;
}

/* A copy, without the parts, good until the next call; NULL: the shard does not write this log yet.
 * Its worker may be changing the words. They only decide when an agent is started. */
static const struct log_words *read_words(const struct supervisor *sup, uint32_t shard)
{
	static struct log_words log;
	const size_t bytes = offsetof(struct log_words, part);
	ssize_t got = pread(sup->segments.shard[shard].page_ro, &log, bytes,
			    offsetof(struct shardpage, log));

	return got == (ssize_t)bytes && log.is_complete && log.number == sup->log.number ? &log
											 : NULL;
}

/* Gossip must know which transactions a recovery may redo before the agent looks at any. */
static void raise_key_bound(const struct escrow_agent *a, uint64_t key)
{
	_Atomic uint64_t *bound = &a->sup->node.clock_page->escrow.key_bound;

	for (uint32_t s = 0; s < a->sup->node.shards; s++) {
		const struct log_words *log = read_words(a->sup, s);

		if (log && key != 0 && log->key_base + key > *bound)
			*bound = log->key_base + key;
		if (log && a->finish_ms != 0 && log->committed_key > *bound)
			*bound = log->committed_key;
	}
}

static int open_wal_directory(struct disk_job *job)
{
	const struct escrow_agent *a = (struct escrow_agent *)job;

	return log_open_name(a->sup->node.dir_fd, logswitch_dir(), O_RDONLY | O_DIRECTORY);
}

static void on_directory_opened(struct disk_job *job, int dir)
{
	struct escrow_agent *a = (struct escrow_agent *)job;
	/* The WAL may have been switched meanwhile, or the node may have stopped. */
	const bool is_wanted = a->order.log == a->sup->log.number && !a->has_finished &&
			       !a->sup->node.is_now && (a->order.is_last || a->finish_ms == 0);
	int err = dir < 0 ? dir : 0;

	a->is_starting = false;
	if (is_wanted && err == 0)
		err = spawn(a);
	if (is_wanted && err == 0) {
		raise_key_bound(a, a->order.key);
		segments_send_agent(a->sup, &a->channel);
		channel_send(&a->channel, CONTROL_ESCROW, &a->order, sizeof(a->order), dir);
	} else if (is_wanted) {
		log_warn("cannot start " PROGRAM ": %s", strerror(-err));
		note_failure(a);
	}
	if (dir >= 0)
		close(dir);
}

/* In strong mode a stalled shard stops all commits anyway, and an escrow could not redo a round. */
static bool keeps_parts(const struct supervisor *sup)
{
	return !cluster_mode(&sup->node.settings).has_consensus;
}

static void start(struct escrow_agent *a, uint64_t key)
{
	a->order = (struct control_escrow){ .abi = BH_ABI,
					    .shards = a->sup->node.shards,
					    .log = a->sup->log.number,
					    .is_last = a->finish_ms != 0,
					    .keeps_parts = keeps_parts(a->sup),
					    .key = key };
	a->needs_stand_in = false;
	a->is_starting = true;
	a->job = (struct disk_job){ .what = "opening the WAL directory",
				    .run = open_wal_directory,
				    .done = on_directory_opened };
	disk_submit(DISK_DATA, &a->job);
}

static bool is_idle(const struct escrow_agent *a)
{
	return a->child.pid == 0 && !a->is_starting;
}

bool escrow_is_idle(const struct supervisor *sup)
{
	return is_idle(sup->escrow);
}

void escrow_reset(struct supervisor *sup)
{
	memset(sup->escrow->shard, 0, sizeof(sup->escrow->shard));
	sup->node.clock_page->escrow.bytes = 0;
}

void escrow_yield(struct supervisor *sup)
{
	struct escrow_agent *a = sup->escrow;

	if (a->child.pid == 0 || a->has_yielded || clock_mono_ms() - a->started_ms < YIELD_MS)
		return;
	log_warn(PROGRAM " (pid %d) keeps a worker from starting; sending SIGKILL",
		 (int)a->child.pid);
	a->has_yielded = true;
	child_signal(&a->child, SIGKILL);
}

/* Is every operation up to the key in all of its rings, or known to be void? The agent hears of no
 * proxy that dies later. */
static bool is_published(const struct supervisor *sup, uint64_t key)
{
	const struct proxypage *pages[BH_PROXIES_MAX];
	uint64_t live = 0;
	unsigned slot;

	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		pages[i] = sup->node.proxy_page[i];
		live |= (uint64_t)sup->proxy[i].is_granted << i;
	}
	return key <= bakery_bound(pages, sup->node.proxies) &&
	       bakery_settled(pages, sup->node.proxies, live, key, &slot);
}

/* The key up to which the shard needs a new escrow; 0: it needs none. One that has paid what it
 * owed does, too: its data shall not stay there. */
static uint64_t look_at(struct escrow_agent *a, uint32_t shard, uint64_t now_ms)
{
	const struct log_words *log = read_words(a->sup, shard);
	uint64_t kept = a->sup->node.clock_page->escrow.kept[shard];
	uint64_t wait_ms =
		a->sup->node.settings.appendfsync == FSYNC_ALWAYS ? ALWAYS_MS : OTHERWISE_MS;
	struct watched *w = &a->shard[shard];

	if (!log)
		return 0;
	if (w->key <= kept || w->key <= log->key_base ||
	    (w->key <= log->synced_key && w->key < log->open_key)) {
		w->key = log->committed_key;
		w->since_ms = now_ms;
	} else if (now_ms - w->since_ms >= wait_ms && w->key <= log->disk_key) {
		return log->disk_key - log->key_base;
	}
	return w->owed != 0 && w->owed <= log->disk_key ? a->key : 0;
}

void escrow_turn(struct supervisor *sup)
{
	struct escrow_agent *a = sup->escrow;
	uint64_t now_ms = clock_mono_ms(), key = 0;

	if (a->finish_ms != 0 && !a->has_finished)
		sup->node.hooks->helper_ended(&sup->node); /* or has had its time */
	if (a->finish_ms != 0)
		return;
	a->needs_stand_in &= logswitch_is_on(sup);
	for (uint32_t s = 0; s < sup->node.shards && logswitch_is_on(sup) && keeps_parts(sup);
	     s++) {
		uint64_t needed = look_at(a, s, now_ms);

		if (needed > key && is_published(sup, needed))
			key = needed;
	}
	if (key == 0)
		sup->node.clock_page->escrow.is_missing = 0;
	if (key > a->key)
		a->key = key;
	if ((key != 0 || a->needs_stand_in) && is_idle(a) && now_ms >= a->next_ms)
		start(a, key != 0 ? a->key : 0);
}

void escrow_stand_in(struct supervisor *sup)
{
	sup->escrow->needs_stand_in = true;
	escrow_turn(sup);
}

void escrow_open(struct supervisor *sup)
{
	struct escrow_agent *a = sup->escrow = mem_calloc(1, sizeof(*a));

	a->sup = sup;
	programs_require(PROGRAM);
	channel_init(&a->channel, sup->node.loop, on_message, on_broken, a);
	a->child = (struct child){ .owner = a, .on_death = on_death };
}

/* It would do no harm, but it holds somebody's data. */
void escrow_discharge(const struct supervisor *sup)
{
	if (!sup->node.is_adopted && logswitch_has_all(sup) && sup->escrow->key == 0)
		disk_remove(sup->node.dir_fd, LOG_DIR "/" ESCROW_NAME);
}

static bool is_all_final(const struct supervisor *sup)
{
	for (uint32_t s = 0; s < sup->node.shards; s++) {
		const struct log_words *log = read_words(sup, s);

		if (log && log->stable != log->end)
			return false;
	}
	return true;
}

bool escrow_finish(struct supervisor *sup)
{
	struct escrow_agent *a = sup->escrow;

	if (a->finish_ms == 0)
		a->finish_ms = clock_mono_ms() + FINISH_MS;
	if (is_idle(a) && !a->order.is_last && logswitch_has_all(sup) && !is_all_final(sup))
		start(a, 0);
	a->has_finished = is_idle(a) || clock_mono_ms() >= a->finish_ms;
	return !a->has_finished;
}

bool escrow_is_all_durable(const struct supervisor *sup)
{
	for (uint32_t s = 0; s < sup->node.shards; s++) {
		const struct log_words *log = read_words(sup, s);

		if (sup->worker[s].start.mode != START_WARM || !log || log->synced != log->end)
			return false;
	}
	return logswitch_has_all(sup) && (is_all_final(sup) || sup->escrow->has_saved_last);
}
