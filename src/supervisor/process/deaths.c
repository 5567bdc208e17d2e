/*
 * Deaths, by pidfd and waitid(2): no SIGCHLD, no race with a recycled process id.
 *
 * Only after waitid, or early_exit.c's equivalent proof, may this process look at what the dead one
 * wrote: its crash page here, its bakery page in proxydeath.c. The page is another process's data,
 * perhaps damaged by the very fault it describes, so it is copied, bounded and printed escaped, and
 * nothing in it can do more harm than a wrong log line and a choice between warm and cold.
 */
#include "process/process-local.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/config/changes.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/supervisor/cgroup.h"

#include "crossshard/crossshard-local.h"
#include "search/search-local.h"

/* What is known about one death. */
struct death {
	siginfo_t info;
	bool is_page_own; /* the crash page belongs to this process */
	bool has_message; /* in that page, from a fault or from fatal() */
	uint32_t phase, panicked;
	bool is_asked; /* by an operator, or by the node's end */
	bool is_oom_kill;
	bool was_granted; /* it had GO, so it had something to finish */
};

/* "SIGSEGV"; a static buffer. */
static const char *signal_name(int sig)
{
	static char text[16];
	const char *abbreviation = sigabbrev_np(sig);

	if (abbreviation)
		snprintf(text, sizeof(text), "SIG%s", abbreviation);
	else
		snprintf(text, sizeof(text), "signal %d", sig);
	return text;
}

static bool is_signalled(const struct death *d)
{
	return d->info.si_code != CLD_EXITED;
}

static bool is_clean(const struct death *d)
{
	if (is_signalled(d) || d->info.si_status != 0 || d->panicked != 0)
		return false;
	return !d->was_granted || (d->is_page_own && d->phase == CRASH_PHASE_DONE);
}

/* True for an end by fatal(): the process saw what was wrong outside it and left on its own
 * terms. */
static bool is_fatal_exit(const struct death *d)
{
	return !is_signalled(d) && d->info.si_status >= EX__BASE && d->info.si_status <= EX__MAX;
}

/* A fault of its own, which makes all that it has written suspect. Other signals are sent by
 * somebody and say nothing about the memory. */
static bool is_fault(int sig)
{
	switch (sig) {
	case SIGSEGV:
	case SIGBUS:
	case SIGILL:
	case SIGFPE:
	case SIGABRT:
	case SIGTRAP:
	case SIGSYS:
		return true;
	default:
		return false;
	}
}

static bool is_killed(const struct death *d)
{
	return is_signalled(d) && d->panicked == 0 && !is_fault(d->info.si_status);
}

/*
 * Warm is a whitelist (PROTOCOLS 2). fatal() is on it because it is no sign of a damaged memory: it
 * is the way out when an allocation or a descriptor is refused, and the open transaction is rolled
 * back as after SIGKILL.
 */
static bool is_whitelisted(const struct death *d)
{
	return d->panicked == 0 && (is_clean(d) || is_killed(d) || is_fatal_exit(d));
}

/* Ended by the SIGABRT, or the SIGKILL after it, that answered its silence; a panic of its own is
 * none. */
static bool is_stalled(const struct slot *slot, const struct death *d)
{
	return slot->was_stalled && is_signalled(d) &&
	       ((d->info.si_status == SIGABRT && d->panicked == SIGABRT) ||
		d->info.si_status == SIGKILL);
}

/* A crash soon after a check may come from corruption that the check has missed. */
static bool was_verified_lately(const struct slot *slot)
{
	enum { LATELY_MS = 10 * 60 * 1000 };

	if (slot->role != ROLE_WORKER)
		return false;
	const uint64_t verified_ms = node_shard_page(&slot->sup->node, slot->index)->verified_ms;

	return verified_ms != 0 && clock_mono_ms() - verified_ms < LATELY_MS;
}

/* A worker that has broken a rule or tried a forbidden system call may have been taken over, and no
 * check of its arena would show that. */
static bool may_verify(const struct slot *slot, const struct death *d)
{
	return slot->sup->node.settings.worker_crash == WORKER_CRASH_VERIFY &&
	       !slot->policy.is_blamed && !(is_signalled(d) && d->info.si_status == SIGSYS) &&
	       !was_verified_lately(slot);
}

static enum slot_event classify(const struct death *d)
{
	if (is_clean(d))
		return SLOT_EXIT_CLEAN;
	if (is_killed(d))
		return SLOT_EXIT_KILLED;
	if (!is_signalled(d) && d->info.si_status == EX_CONFIG)
		return SLOT_EXIT_CONFIG;
	return SLOT_EXIT_CRASH;
}

static void describe_cause(const struct death *d, char *dst, size_t size)
{
	if (d->is_oom_kill)
		snprintf(dst, size,
			 "killed by SIGKILL from the OOM killer (memory limit %" PRIu64 " MiB)",
			 cgroup_memory()->bytes >> 20);
	else if (is_signalled(d))
		snprintf(dst, size, "killed by %s%s%s", signal_name(d->info.si_status),
			 d->info.si_code == CLD_DUMPED ? ", core dumped" : "",
			 d->panicked == UINT32_MAX ? ", panic" : "");
	else if (d->info.si_status == 0 && !is_clean(d))
		snprintf(dst, size, "exited prematurely with code 0");
	else if (d->info.si_status == EX_CONFIG && !d->has_message)
		snprintf(dst, size,
			 "exit %d: it rejected its configuration or data files, see its "
			 "messages in the server log",
			 d->info.si_status);
	else
		snprintf(dst, size, "exit %d", d->info.si_status);
}

static void read_crashpage(const struct slot *slot, struct death *d)
{
	const struct crashpage *page = slot->crashpage;

	if (page->magic != CRASHPAGE_MAGIC || page->generation != slot->generation ||
	    page->pid != slot->pid)
		return;
	d->is_page_own = true;
	d->phase = atomic_load_explicit(&page->phase, memory_order_acquire);
	d->panicked = atomic_load_explicit(&page->panicked, memory_order_acquire);
	d->has_message = page->text[0] != '\0';
}

static void describe_crash(const struct slot *slot, const struct death *d, struct crash *c)
{
	*c = (struct crash){
		.time_ms = clock_real_ms(),
		.mono_ms = clock_mono_ms(),
		.role = slot->role,
		.slot = slot->index,
		.generation = slot->generation,
		.pid = slot->pid,
		.signal = is_signalled(d) ? d->info.si_status : 0,
		.exit_code = is_signalled(d) ? 0 : d->info.si_status,
		.is_core_dumped = d->info.si_code == CLD_DUMPED,
		.phase = d->phase,
	};
	describe_cause(d, c->cause, sizeof(c->cause));
	if (!d->is_page_own)
		return;
	if (d->panicked != 0 || is_fatal_exit(d))
		memcpy(c->text, slot->crashpage->text, sizeof(c->text) - 1);
	if (d->panicked == 0)
		return;
	c->is_external = slot->crashpage->is_external != 0;
	c->request = slot->crashpage->request;
	c->request.command[sizeof(c->request.command) - 1] = '\0';
}

/* One line that says what happened and what comes next. */
static void log_death(const struct slot *slot, const struct crash *c)
{
	char request[512];
	const char *next = "";
	const char *again = slot->start.mode == START_COLD && was_verified_lately(slot)
				    ? "; it has crashed again within 10 minutes of the last check"
				    : "";

	crash_request_text(&c->request, request, sizeof(request));
	if (slot->role == ROLE_WORKER && !slot->sup->node.is_stopping && !slot->has_lost_memory)
		next = slot->start.mode == START_VERIFY
			       ? "; its data in shared memory will be verified"
		       : slot->start.mode != START_COLD
			       ? "; its data is intact in shared memory (warm start)"
		       : logswitch_has_shard(slot->index)
			       ? "; its data must be recovered from disk (cold start)"
			       : "; its data is LOST (cold start)";
	log_error("%s: %s%s%s%s%s%s%s", slot_label(slot), c->cause,
		  request[0] ? " while running " : "", request, c->text[0] ? ": " : "", c->text,
		  again, next);
}

/* If the supervisor ended the process, the slot has the reason and the crash record gets it.
 * Otherwise the slot gets its reason from the record. */
static void explain(struct slot *slot, const struct death *d, struct crash *c)
{
	char how[sizeof(c->cause)], text[sizeof(slot->reason) - sizeof(c->cause) - 2];

	if (slot->policy.is_blamed || slot->was_halted) {
		memcpy(how, c->cause, sizeof(how));
		snprintf(c->cause, sizeof(c->cause), "%s%.52s; %.32s",
			 slot->was_stalled ? "stalled: " : "", slot->reason, how);
		return;
	}
	crash_escape(c->text, is_fatal_exit(d) ? strlen(c->text) : 0, text, sizeof(text));
	snprintf(slot->reason, sizeof(slot->reason), "%s%s%s", c->cause, text[0] ? ": " : "", text);
}

static void record(struct slot *slot, const struct death *d)
{
	struct crash crash;

	describe_crash(slot, d, &crash);
	explain(slot, d, &crash);
	/* Search starts at any time, so a shutdown may well find it before its HELLO. */
	if (is_clean(d) ||
	    (slot->role == ROLE_SEARCH && d->is_asked && !d->was_granted && is_killed(d))) {
		log_info("%s: %s", slot_label(slot),
			 d->is_asked ? "stopped" : "restarting at its own request");
		return;
	}
	log_death(slot, &crash);
	if (d->is_asked && is_killed(d))
		return;
	slot->deaths++;
	crashes_add(slot->sup, &crash);
}

static void forget_process(struct slot *slot)
{
	ev_io_stop(slot->sup->node.loop, &slot->death);
	early_exit_forget(slot);
	if (slot->role == ROLE_WORKER)
		logfiles_unlock(&slot->sup->node, slot->index);
	close(slot->pidfd);
	slot->pidfd = -1;
	slot->pid = 0;
	slot->is_granted = slot->is_reaped = slot->has_accused = false;
	slot->is_wait_reported = false;
	slot->gossip_generation = slot->search_generation = 0;
	slot->ready_ns = 0;
	slot->still_ms = slot->eof_ms = slot->frozen_ms = 0;
	slot->is_frozen = slot->is_warned = slot->was_stalled = slot->was_halted = false;
	slot->publication = (struct publication_watch){ 0 };
	nodepage_note(slot, false, false);
}

/* Maps the header of the shard's page for writing. The page has one writer at a time. */
static struct shardpage *map_page_of_dead(const struct slot *worker)
{
	const int fd = worker->sup->segments.shard[worker->index].page;
	struct shardpage *page = region_map(fd, 0, SHARDPAGE_UNDO_OFFSET, true);

	BH_ASSERT(worker->pid == 0 || worker->is_reaped);
	if (!page)
		fatal(EX_OSERR, "cannot map the page of shard %u: %m", worker->index);
	return page;
}

/* Aborts an operation over several shards that the dead worker led and had not decided, and wakes
 * those who wait for the decision (PROTOCOLS 4, ipc/fence.h). The supervisor decides for it,
 * because a home that is held has no successor who could. Idempotent. */
static void settle_fence(const struct slot *worker)
{
	const struct supervisor *sup = worker->sup;
	struct shardpage *page = map_page_of_dead(worker);
	const bool is_usable = page->magic == SHARDPAGE_MAGIC && page->abi == BH_ABI;
	const bool is_aborted = is_usable && fence_settle_dead(&page->fence) != 0;

	region_unmap(page, SHARDPAGE_UNDO_OFFSET);
	if (!is_aborted)
		return;
	log_info("%s: the cross-shard transaction it coordinated was rolled back",
		 slot_label(worker));
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (i != worker->index)
			doorbell_kick(sup->segments.shard[i].bell);
	}
}

/* Tells gossip that the shard will be away for a while. */
static void mark_recovering(const struct slot *worker)
{
	if (!worker->sup->node.has_gossip || !policy_is_recovery(worker->start))
		return;
	struct shardpage *page = map_page_of_dead(worker);

	page->is_recovering = true;
	region_unmap(page, SHARDPAGE_UNDO_OFFSET);
	doorbell_kick(worker->sup->segments.gossip_bell);
}

static void buried(struct slot *slot, const struct death *d)
{
	struct policy_death fate = { .was_granted = slot->is_granted,
				     .was_ready = slot->ready_ns != 0,
				     .is_whitelisted = is_whitelisted(d),
				     .was_stalled = is_stalled(slot, d),
				     .was_halted = slot->was_halted,
				     .may_verify = may_verify(slot, d) };
	bool was_granted = slot->is_granted;
	enum slot_event event = classify(d);

	if (slot->role == ROLE_WORKER) {
		slot->start = policy_next_start(slot->start, fate);
		slot->has_lost_memory = !is_signalled(d) && d->info.si_status == EX_DATAERR;
	}
	record(slot, d);
	if (slot->role == ROLE_WORKER) {
		settle_fence(slot);
		mark_recovering(slot);
	}
	forget_process(slot);
	restart_observe(slot, RESTART_STOPPED);
	settings_sync_gone(slot->role, slot->index);
	if (slot->role == ROLE_WORKER) {
		proxydeath_worker_gone(slot);
	} else if (slot->role == ROLE_SEARCH) {
		search_note_death(slot);
	} else if (slot->role == ROLE_GOSSIP) {
		slot->sup->segments.node_map->loss_ms =
			slot->sup->node.gossip_page->losses.latest_ms;
	} else if (slot->role == ROLE_PROXY && was_granted) {
		handover_proxy_gone(slot, event == SLOT_EXIT_CLEAN);
		if (!handover_keeps_link(slot) && !FAULT_BREAKS("proxydeath.begin"))
			proxydeath_begin(slot);
	}
	slot_event(slot, slot->has_lost_memory ? SLOT_EXIT_CONFIG : event);
}

static void on_ended(struct slot *slot, const siginfo_t *info)
{
	struct death d = { .info = *info };

	slot->died_ns = clock_mono_ns();
	slot->paused_ns = slot->asked_ns != 0 ? slot->asked_ns : slot->died_ns;
	slot->asked_ns = 0;
	/* What it said before it died still counts. */
	slot->is_reaped = true;
	channel_finish(&slot->channel);
	d.was_granted = slot->is_granted;
	d.is_asked = slot->policy.is_asked || slot->policy.is_closing;
	d.is_oom_kill = is_signalled(&d) && info->si_status == SIGKILL &&
			cgroup_take_oom_kill(slot_name(slot));
	read_crashpage(slot, &d);
	buried(slot, &d);
}

static void on_death(struct ev_loop *loop, ev_io *w, int events)
{
	struct slot *slot = w->data;
	siginfo_t info;

	(void)loop;
	(void)events;
	if (spawn_has_ended(slot->pidfd, &info))
		on_ended(slot, &info);
}

/* ---- deaths that nobody saw ----------------------------------------------------------------- */

/* The worker said that it serves before its supervisor could note that. */
static bool says_up(const struct slot *worker)
{
	struct segments *seg = &worker->sup->segments;
	const struct shardpage *page =
		region_map(seg->shard[worker->index].page_ro, 0, SHARDPAGE_UNDO_OFFSET, false);
	bool is_up;

	if (!page)
		fatal(EX_OSERR, "cannot map the page of shard %u: %m", worker->index);
	is_up = page->magic == SHARDPAGE_MAGIC &&
		atomic_load_explicit(&page->generation, memory_order_relaxed) ==
			worker->generation &&
		atomic_load_explicit(&page->state, memory_order_acquire) == SHARD_UP;
	region_unmap((void *)(uintptr_t)page, SHARDPAGE_UNDO_OFFSET);
	return is_up;
}

/* The last words of a process whose end nobody saw; false: it has said none. */
static bool read_last_words(const struct slot *slot, struct death *d)
{
	const struct crashpage *page = slot->crashpage;

	if (page->magic != CRASHPAGE_MAGIC || page->generation != slot->generation)
		return false;
	d->is_page_own = true;
	d->phase = atomic_load_explicit(&page->phase, memory_order_acquire);
	d->panicked = atomic_load_explicit(&page->panicked, memory_order_acquire);
	d->info.si_code = CLD_KILLED;
	d->info.si_status = d->panicked == UINT32_MAX ? SIGABRT : (int)d->panicked;
	return d->panicked != 0;
}

static void judge_unseen(struct slot *slot, struct node_process before)
{
	struct death d = { .was_granted = before.was_granted };
	bool has_panicked;
	struct crash crash;

	slot->generation = before.generation;
	has_panicked = before.was_granted && read_last_words(slot, &d);
	if (slot->role == ROLE_WORKER) {
		struct policy_death fate = { .was_granted = before.was_granted,
					     .was_ready = before.was_ready || says_up(slot),
					     .is_whitelisted = !has_panicked,
					     .may_verify = may_verify(slot, &d) };

		slot->start = policy_next_start(before.start, fate);
		settle_fence(slot);
		proxydeath_discard_unattached(slot);
	}
	if (!has_panicked)
		return;
	slot->deaths++;
	slot->pid = slot->crashpage->pid;
	describe_crash(slot, &d, &crash);
	log_death(slot, &crash);
	slot->pid = 0;
	crashes_add(slot->sup, &crash);
}

void deaths_of_earlier_node(struct supervisor *sup)
{
	const struct nodepage *page = sup->segments.node_map;
	struct slot *slot;

	slots_each(slot, i, sup)
	{
		uint64_t word = slot->role == ROLE_WORKER ? page->worker[slot->index]
							  : page->proxy[slot->index];

		if (!role_is_essential(slot->role))
			continue;
		judge_unseen(slot, nodepage_unpack(word));
		nodepage_note(slot, false, false);
	}
}

void deaths_init(struct slot *slot)
{
	ev_init(&slot->death, on_death);
	slot->death.data = slot;
	early_exit_init(slot, on_ended);
}

void deaths_watch(struct slot *slot, int pidfd)
{
	slot->pidfd = pidfd;
	ev_io_set(&slot->death, pidfd, EV_READ);
	/* Before control messages of the same turn: a dead process must not be served. */
	ev_set_priority(&slot->death, 1);
	ev_io_start(slot->sup->node.loop, &slot->death);
}
