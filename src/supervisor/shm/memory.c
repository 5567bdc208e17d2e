/*
 * The node's books. An OOM kill frees no shared memory, so the node must notice before the kernel
 * does; and the kernel's own figures for a control group cannot be used, because after a warm
 * restart of the service the arenas are charged to the group that is gone.
 *
 * The supervisor holds a descriptor of every segment, and fstat(2) tells what each one takes,
 * including pages that the allocator keeps free and holes that a reader filled. What is private,
 * and page tables, /proc tells per process. Shared pages are counted once, with their segment;
 * program text, which the page cache can drop, not at all; the kernel's socket buffers, which have
 * limits of their own, neither.
 *
 * Readers decide what follows from the figures (worker/memory/budget.c, proxy/budget.c). Here they
 * are only logged.
 */
#include "shm/shm-local.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/machine.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/ledger.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/proc.h"
#include "bulkhead/supervisor/service.h"

#define PROC_FILE_MAX 8192
#define STAT_BLOCK_BYTES 512 /* whatever st_blksize says */
#define MIB (1u << 20)

/* ---- processes ------------------------------------------------------------------------------ */

/* The number behind "Name:" in /proc/PID/status, in bytes; 0 if it is not there. */
static uint64_t status_field(const char *text, const char *name)
{
	const char *at = strstr(text, name);
	uint64_t kib = 0;

	if (at)
		sscanf(at + strlen(name), "%" SCNu64, &kib);
	return kib * 1024;
}

struct process_memory memory_of_process(pid_t pid)
{
	struct process_memory m = { 0 };
	char path[64];
	struct buf file;

	buf_init(&file);
	snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
	if (io_read_file(path, PROC_FILE_MAX, &file) == 0) {
		buf_append(&file, "", 1);
		m.private_bytes = status_field(file.data, "\nRssAnon:");
		m.shared_bytes = status_field(file.data, "\nRssShmem:");
		m.table_bytes = status_field(file.data, "\nVmPTE:");
	}
	buf_free(&file);
	return m;
}

/* ---- memory that requests and clients hold briefly, and memory that stays (ADR 62) ---- */

/* Measurements that memory has to last before keys are evicted for it; and the same while the node
 * is full, when writes wait. */
enum { TRANSIENT_SAMPLES = 20, TRANSIENT_SAMPLES_FULL = 10 };

/* All zero at first. */
struct transient {
	uint64_t bytes[TRANSIENT_SAMPLES]; /* a ring of the last measurements */
	uint64_t count;
	uint64_t full_count; /* of the last ones in a row */
};

/* Adds a measurement of all memory that requests and clients can drive, without what long-running
 * requests have added. Returns how much of it has lasted. */
static uint64_t transient_add(struct transient *t, uint64_t bytes, bool is_full)
{
	t->bytes[t->count++ % TRANSIENT_SAMPLES] = bytes;
	t->full_count = is_full ? t->full_count + 1 : 0;
	uint64_t samples = t->full_count >= TRANSIENT_SAMPLES_FULL ? TRANSIENT_SAMPLES_FULL
								   : TRANSIENT_SAMPLES;
	uint64_t least = bytes;
	for (uint64_t age = 1; age < samples && age < t->count; age++) {
		uint64_t earlier = t->bytes[(t->count - 1 - age) % TRANSIENT_SAMPLES];
		least = earlier < least ? earlier : least;
	}
	return least;
}

/* ---- the loan for a state sync ---- */

/* The buffers of a state sync borrow the memory above 90 % of node-memory, as an export does. So a
 * full node evicts no key and refuses no write for them, as the source or as the receiver.
 *
 * The loan is the growth of the heaps of gossip and the workers since before the state sync.
 */

/* Measurements after a state sync, until the processes have returned its buffers. */
enum { REPAYMENT_SAMPLES = 20 };

static bool is_syncing(const struct gossippage *page)
{
	const struct mesh_status *s = &page->status[atomic_load(&page->status_version) & 1].mesh;

	for (unsigned i = 0; i < s->peer_count && i < MESH_STATUS_MAX; i++) {
		if (s->peer[i].sync_total > 0 || s->peer[i].is_copying ||
		    s->peer[i].state == MESH_PEER_PAUSED)
			return true;
	}
	return false;
}

static bool is_gated(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (node_shard_page(&sup->node, i)->gate.is_closed & GATE_MERGING)
			return true;
	}
	return false;
}

/* Returns the bytes that a state sync borrows. Once per measurement, after that of the slots. */
static uint64_t sync_loan_measure(struct supervisor *sup)
{
	static struct transient history;
	static uint64_t usual_bytes, samples_left;
	struct slot *slot;
	uint64_t bytes = 0;

	if (!sup->node.has_gossip)
		return 0;
	slots_each(slot, i, sup)
	{
		if (slot->pid > 0 && (slot->role == ROLE_WORKER || slot->role == ROLE_GOSSIP))
			bytes += slot->measured.private_bytes;
	}
	if (is_syncing(sup->node.gossip_page) || is_gated(sup))
		samples_left = REPAYMENT_SAMPLES;
	if (samples_left == 0) {
		usual_bytes = transient_add(&history, bytes, false);
		return 0;
	}
	samples_left--;
	return bytes > usual_bytes ? bytes - usual_bytes : 0;
}

/* ---- the sum -------------------------------------------------------------------------------- */

/* What the log said last about node-memory. Percent: where the way down is reported. */
static enum memory_state { MEMORY_EASY, MEMORY_TIGHT, MEMORY_FULL } logged_state;
enum { MEMORY_TIGHT_UNTIL = 85, MEMORY_FULL_UNTIL = 95 };

static struct {
	uint64_t lowest;        /* since the node became full; 0: it is not */
	uint64_t reclaim_steps; /* of all workers at that time */
	uint32_t stalled;       /* measurements since then */
} full;

struct figures {
	uint64_t arenas, shardpages, replies, requests, pages, page_tables, private;
	uint64_t of_holder[LEDGER_HOLDERS];
	bool has_process[LEDGER_HOLDERS];
	/* What requests can drive besides data, by shard and for all proxies. */
	uint64_t of_shard[BH_SHARDS_MAX], of_proxies, of_searches;
	uint64_t data_of_shard[BH_SHARDS_MAX];
	uint64_t data, overhead, stuck, promised;
	uint64_t indexes, obsolete; /* in the search process */
	/* The indexes' size for this data, the part of it that has no pages yet, and the part of
	 * `indexes` that is for keys which are gone. */
	uint64_t charge, unbuilt, outdated, headroom;
	uint64_t loans, buffer_loans; /* the second are part of the first, and of `of_shard` */
};

static uint64_t segment_bytes(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? (uint64_t)st.st_blocks * STAT_BLOCK_BYTES : 0;
}

static void add_shard(const struct supervisor *sup, uint32_t i, struct figures *f)
{
	const struct shardpage *header = node_shard_page(&sup->node, i);
	uint64_t arena = segment_bytes(sup->segments.shard[i].arena);
	uint64_t page = segment_bytes(sup->segments.shard[i].page);
	uint64_t data = header->usage.data_bytes;
	uint64_t recent = header->claim.recent_bytes;
	uint64_t not_data = arena > data ? arena - data : 0;
	uint64_t loan = f->has_process[i] ? header->claim.loan_bytes : 0;

	f->data_of_shard[i] = data;
	f->data += data;
	f->overhead += header->claim.overhead_bytes;
	f->stuck += header->claim.stuck_bytes;
	/* A shard that recovers keeps its former figure. */
	f->promised += data - MIN(data, arena);
	f->of_holder[i] += arena + page;
	f->arenas += arena;
	f->shardpages += page;
	f->replies += segment_bytes(sup->segments.shard[i].replies);
	f->of_shard[i] += page + (recent < not_data ? recent : not_data);
	f->loans += MIN(loan, f->of_shard[i]);
	f->buffer_loans += MIN(loan, f->of_shard[i]);
}

static void add_segments(const struct supervisor *sup, struct figures *f)
{
	const struct segments *seg = &sup->segments;

	f->pages += segment_bytes(seg->clock);
	if (sup->node.has_gossip)
		f->pages += segment_bytes(seg->gossip);
	for (uint32_t i = 0; i < sup->node.shards; i++)
		add_shard(sup, i, f);
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		const struct proxy_segments *p = &seg->proxy[i];

		f->pages += segment_bytes(p->page);
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			const uint64_t bytes = p->requests[g].generation != 0
						       ? segment_bytes(p->requests[g].fd)
						       : 0;

			f->requests += bytes;
			f->of_holder[LEDGER_FIRST_PROXY + i] += bytes;
		}
	}
}

static void add_process(struct figures *f, pid_t pid)
{
	struct process_memory m = memory_of_process(pid);

	f->private += m.private_bytes;
	f->page_tables += m.table_bytes;
}

static bool is_idle(const struct slot *slot)
{
	return slot->pid > 0 &&
	       atomic_load_explicit(&slot->crashpage->is_idle, memory_order_relaxed);
}

/* Returns the process's private bytes. One that has slept since its last measurement keeps it. */
static uint64_t add_slot(struct figures *f, struct slot *slot)
{
	const uint64_t beat = is_idle(slot) ? slot->crashpage->heartbeat : 0;

	if (beat == 0 || beat != slot->measured.beat || slot->pid != slot->measured.pid) {
		const struct process_memory m = memory_of_process(slot->pid);

		slot->measured.pid = slot->pid;
		slot->measured.beat = beat;
		slot->measured.private_bytes = m.private_bytes;
		slot->measured.table_bytes = m.table_bytes;
	}
	f->private += slot->measured.private_bytes;
	f->page_tables += slot->measured.table_bytes;
	return slot->measured.private_bytes;
}

static void add_holder(struct figures *f, unsigned holder, const struct slot *slot, uint64_t bytes)
{
	f->of_holder[holder] += bytes;
	f->has_process[holder] = slot->pid > 0;
}

/* The startup import holds one whole value at a time. If all of a large one counted, a full node
 * could not load its own save. */
static void add_service(struct figures *f, const struct service *s)
{
	enum { LOAD_SHARE = 50 }; /* 2 %, between the lines for loaded data and for requests */
	const struct service_row *row = service_row(s->id);
	const struct process_memory m = memory_of_process(s->pid);
	const uint64_t limit = s->node->clock_page->memory.limit;
	uint64_t bytes = m.private_bytes + (row->memory == CHARGE_LOAN ? m.shared_bytes : 0);

	if (row->memory == CHARGE_LOAD && limit != 0)
		bytes = MIN(bytes, limit / LOAD_SHARE);
	f->private += bytes;
	f->page_tables += m.table_bytes;
	f->loans += row->memory != CHARGE_OWN ? bytes + m.table_bytes : 0;
}

static void add_processes(struct supervisor *sup, struct figures *f)
{
	struct slot *slot;

	add_process(f, getpid());
	sup->node.hooks->add_job_memory(&sup->node, &f->private, &f->loans);
	slots_each(slot, i, sup)
	{
		f->pages += segment_bytes(slot->crashpage_fd);
		uint64_t bytes = slot->pid > 0 ? add_slot(f, slot) : 0;

		if (slot->role == ROLE_WORKER) {
			f->of_shard[slot->index] += bytes;
			add_holder(f, slot->index, slot, bytes);
		} else if (slot->role == ROLE_PROXY) {
			f->of_proxies += bytes;
			add_holder(f, LEDGER_FIRST_PROXY + slot->index, slot, bytes);
		} else if (slot->role == ROLE_SEARCH) {
			const struct searchpage *page = sup->node.search_page;
			const uint64_t indexes = page->index_bytes;

			f->of_searches = bytes > indexes ? bytes - indexes : 0;
			f->indexes = bytes - f->of_searches;
			f->obsolete = MIN(f->of_searches, page->obsolete_bytes);
			f->of_searches -= f->obsolete;
			f->loans += MIN(bytes, page->loan_bytes);
			add_holder(f, LEDGER_SEARCH, slot, bytes);
		}
	}
	for (const struct service *s = service_next(NULL); s; s = service_next(s))
		add_service(f, s);
	f->loans += sync_loan_measure(sup);
}

static void add_charge(const struct searchpage *page, uint64_t limit, struct figures *f)
{
	BH_ASSERT(page != NULL); /* else GCC 14 warns of a null access */
	const uint64_t charged = page->charged_bytes, headroom = page->headroom_bytes;
	const uint64_t held = MIN(charged, f->indexes);

	f->charge = searchpage_charge(page, f->data);
	f->unbuilt = f->charge - MIN(f->charge, f->indexes);
	f->outdated = held - MIN(held, f->charge);
	f->headroom = MIN(headroom, limit / SEARCH_DOCUMENT_SHARE);
}

/* Returns the part of `loans` that is granted. That is at most the memory between the two lines, so
 * a full node is always tight. */
static uint64_t granted(uint64_t loans, uint64_t limit)
{
	return MIN(loans, limit / 100 * (NODE_FULL_PERCENT - NODE_TIGHT_PERCENT));
}

/* What a worker takes during one request is transient, however long the request runs. */
static void publish_transient(const struct supervisor *sup, const struct figures *f)
{
	static struct transient history;
	static struct {
		uint64_t loop_turns, bytes;
	} between[BH_SHARDS_MAX]; /* when the worker was last seen to get on */
	struct node_memory *m = &sup->node.clock_page->memory;
	uint64_t bytes = f->of_proxies + f->of_searches + f->requests, running = 0;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct shardpage *header = node_shard_page(&sup->node, i);
		uint64_t turns = header->stats.loop_turns;

		if (turns != between[i].loop_turns || f->of_shard[i] < between[i].bytes ||
		    header->open_link == UINT64_MAX)
			between[i].bytes = f->of_shard[i];
		between[i].loop_turns = turns;
		bytes += between[i].bytes;
		running += f->of_shard[i] - between[i].bytes;
	}
	/* A loan must not be deducted a second time. */
	bytes -= MIN(bytes,
		     granted(f->loans, m->limit) - granted(f->loans - f->buffer_loans, m->limit));
	bool is_full = node_memory_room(m, NODE_FULL_PERCENT) < 0;
	uint64_t lasting = transient_add(&history, bytes, is_full);

	bytes += f->obsolete + f->outdated;
	atomic_store_explicit(&m->transient, running + bytes - lasting, memory_order_relaxed);
}

/* Indexes that have lost their process will need their memory again. */
static void publish_reserved(const struct supervisor *sup, const struct figures *f)
{
	BH_ASSERT(sup->node.search_page != NULL); /* else GCC 14 warns of a null access */
	const uint64_t bytes = f->unbuilt + f->headroom;

	if (bytes == sup->node.search_page->reserved_bytes)
		return;
	struct searchpage *page = region_map(sup->segments.search, 0, SEARCHPAGE_BYTES, true);

	if (!page)
		return;
	page->reserved_bytes = bytes;
	region_unmap(page, SEARCHPAGE_BYTES);
}

static void publish_ledger(struct clockpage *page, const struct figures *f, uint64_t used)
{
	struct node_ledger *ledger = clockpage_ledger(page);

	for (unsigned i = 0; i < LEDGER_HOLDERS; i++) {
		store_if_changed(&ledger->measured[i],
				 f->of_holder[i] | (f->has_process[i] ? 0 : LEDGER_IS_VACANT));
		used -= f->of_holder[i];
	}
	ledger->rest_bytes = used;
	ledger->promised_bytes = f->promised;
}

/* Returns what is left below `percent` for arenas and indexes, once transient memory is gone. */
static int64_t left_for_data(const struct node_memory *m, const struct figures *f, unsigned percent)
{
	return node_memory_room(m, percent) +
	       (int64_t)(m->transient + f->arenas + f->charge - f->unbuilt);
}

static void publish_allowances(struct clockpage *page, const struct figures *f, unsigned shards)
{
	const struct node_memory *m = &page->memory;

	if (m->limit == 0)
		return;
	/* The search process does not return so few gaps, and they must not keep the node full. */
	const uint64_t kept = f->obsolete <= m->limit / SEARCH_GAP_SHARE ? f->obsolete : 0;
	const struct allowance_figures figures = {
		.limit = m->limit,
		.tight_bytes = left_for_data(m, f, NODE_TIGHT_PERCENT),
		.full_bytes = left_for_data(m, f, NODE_FULL_PERCENT) - (int64_t)kept,
		.index_bytes = f->charge,
		.headroom_bytes = f->headroom,
		.data_bytes = f->data,
		.overhead_bytes = f->overhead,
		.stuck_bytes = f->stuck,
	};

	for (unsigned i = 0; i < shards; i++)
		page->allowance_bytes[i] = allowance_of(&figures, f->data_of_shard[i]);
}

static void publish(struct clockpage *page, const struct figures *f, unsigned shards,
		    uint64_t limit)
{
	struct node_memory *m = &page->memory;
	uint64_t used = f->arenas + f->shardpages + f->replies + f->requests + f->pages +
			f->page_tables + f->private;
	uint64_t sample = atomic_load_explicit(&m->sample, memory_order_relaxed);

	atomic_store_explicit(&m->limit, limit, memory_order_relaxed);
	atomic_store_explicit(&m->arenas, f->arenas, memory_order_relaxed);
	atomic_store_explicit(&m->shardpages, f->shardpages, memory_order_relaxed);
	atomic_store_explicit(&m->replies, f->replies, memory_order_relaxed);
	atomic_store_explicit(&m->requests, f->requests, memory_order_relaxed);
	atomic_store_explicit(&m->pages, f->pages, memory_order_relaxed);
	atomic_store_explicit(&m->page_tables, f->page_tables, memory_order_relaxed);
	atomic_store_explicit(&m->private, f->private, memory_order_relaxed);
	atomic_store_explicit(&m->without_loans, used - MIN(used, granted(f->loans, limit)),
			      memory_order_relaxed);
	atomic_store_explicit(&m->used, used, memory_order_relaxed);
	publish_allowances(page, f, shards);
	publish_ledger(page, f, used);
	atomic_store_explicit(&m->sample, sample + 1, memory_order_release);
}

/* ---- telling --------------------------------------------------------------------------------- */

static void log_figures(const struct node_memory *m, const char *what)
{
	uint64_t used = m->used, limit = m->limit;

	log_warn("memory: %" PRIu64 " of %" PRIu64 " MiB of node-memory are used (arenas %" PRIu64
		 ", requests %" PRIu64 ", private %" PRIu64 " MiB): %s",
		 used / MIB, limit / MIB, m->arenas / MIB, m->requests / MIB, m->private / MIB,
		 what);
}

/* A node that works at a line crosses it all the time: the log hears of the way up, and of the
 * way down only with some distance. */
static void report(struct supervisor *sup)
{
	const struct node_memory *m = &sup->node.clock_page->memory;
	enum memory_state state = logged_state;

	if (node_memory_room(m, NODE_FULL_PERCENT) < 0)
		state = MEMORY_FULL;
	else if (node_memory_room(m, NODE_TIGHT_PERCENT) < 0)
		state = state == MEMORY_FULL && node_memory_room(m, MEMORY_FULL_UNTIL) < 0
				? MEMORY_FULL
				: MEMORY_TIGHT;
	else if (node_memory_room(m, MEMORY_TIGHT_UNTIL) >= 0)
		state = MEMORY_EASY;
	else if (state == MEMORY_FULL)
		state = MEMORY_TIGHT;
	if (state == logged_state)
		return;
	if (state == MEMORY_FULL)
		log_figures(m, "nearly exhausted, only reads and deletions are accepted");
	else if (state == MEMORY_TIGHT && logged_state == MEMORY_EASY)
		log_figures(m, "writes that need more memory are rejected");
	else if (state == MEMORY_EASY)
		log_info("memory: usage is back below the limit");
	logged_state = state;
}

enum { PROGRESS_BYTES = 256 << 10, STUCK_SAMPLES = 25 };

/* Grows while workers evict or defragment, which releases memory only some time later. */
static uint64_t reclaim_steps(const struct supervisor *sup)
{
	uint64_t steps = 0;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct shard_stats *stats = &node_shard_page(&sup->node, i)->stats;

		steps += stats->evicted_keys + stats->defrag_hits;
	}
	return steps;
}

/* Counts measurements, not time, so that a stall of the machine is not taken for failure. */
static void judge_progress(struct supervisor *sup)
{
	struct node_memory *m = &sup->node.clock_page->memory;

	if (node_memory_room(m, NODE_FULL_PERCENT) >= 0) {
		full.lowest = full.stalled = 0;
	} else if (full.lowest == 0 || m->used + PROGRESS_BYTES < full.lowest ||
		   reclaim_steps(sup) != full.reclaim_steps) {
		full.reclaim_steps = reclaim_steps(sup);
		full.lowest = m->used;
		full.stalled = 0;
	} else if (full.stalled < STUCK_SAMPLES) {
		full.stalled++;
	}
	atomic_store_explicit(&m->is_stuck, full.stalled == STUCK_SAMPLES, memory_order_relaxed);
}

static long preemptions(void)
{
	struct rusage usage;

	return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nivcsw : 0;
}

/* Processes count their growth from the moment of publication, so what grows between its
 * measurement and then is missed. Therefore slabs, which grow fastest, come last, and a measurement
 * that the scheduler has interrupted is repeated. */
static struct figures measure(struct supervisor *sup)
{
	enum { ATTEMPTS = 3 };

	for (unsigned attempt = 1;; attempt++) {
		struct figures f = { 0 };
		long before = preemptions();

		add_processes(sup, &f);
		add_segments(sup, &f);
		if (attempt == ATTEMPTS || preemptions() == before)
			return f;
	}
}

/* They hold keys and clients to evict, and would see the measurement up to a second later. */
static void wake_idle_processes(struct supervisor *sup)
{
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		if (slot->role == ROLE_WORKER && is_idle(slot))
			doorbell_kick(sup->segments.shard[slot->index].bell);
		else if (slot->role == ROLE_PROXY && is_idle(slot))
			doorbell_kick(sup->segments.proxy[slot->index].bell);
	}
}

void memory_measure(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	struct node_memory *m = &sup->node.clock_page->memory;

	atomic_store(&m->begun, m->sample + 1);
	const uint64_t limit = cgroup_node_limit(sup->node.settings.node_memory);
	struct figures f = measure(sup);

	add_charge(sup->node.search_page, limit, &f);
	publish_transient(sup, &f);
	publish_reserved(sup, &f);
	publish(sup->node.clock_page, &f, sup->node.shards, limit);
	judge_progress(sup);
	report(sup);
	if (node_memory_room(m, NODE_TIGHT_PERCENT) < 0)
		wake_idle_processes(sup);
}

uint64_t memory_available(void)
{
	struct buf file = { 0 };

	(void)io_read_file("/proc/meminfo", PROC_FILE_MAX, &file);
	buf_append(&file, "", 1);
	const uint64_t bytes = status_field(file.data, "\nMemAvailable:");

	buf_free(&file);
	return bytes != 0 ? bytes : UINT64_MAX;
}

uint64_t memory_load_limit(const struct supervisor *sup)
{
	uint64_t setting = cgroup_node_limit(sup->node.settings.node_memory),
		 real = machine_memory_bytes();

	return setting == 0 || setting > real ? setting : real;
}

void memory_probe_pages(struct supervisor *sup)
{
	bool wanted = sup->node.settings.huge_pages;
	int64_t bytes = region_probe_page_bytes(wanted);

	if (bytes < 0) {
		log_debug("cannot determine the page size: %s", strerror((int)-bytes));
		return;
	}
	if ((uint64_t)bytes == sup->node.arena_page_bytes)
		return;
	sup->node.arena_page_bytes = (uint64_t)bytes;
	log_info("arenas use pages of %" PRId64 " KiB", bytes / 1024);
	if (wanted && bytes < REGION_HUGE_BYTES)
		log_warn("huge-pages is yes, but the kernel provides none; set "
			 "/sys/kernel/mm/transparent_hugepage/shmem_enabled to advise");
}
