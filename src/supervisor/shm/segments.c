/*
 * Shared segments (PROTOCOLS 1, 3, 6). The supervisor creates each one, or takes it over from an
 * earlier node (ADR 6), and keeps a writable and a read-only descriptor; a role gets the writable
 * one of what it owns and the read-only one of what it may see. It maps only the clock page and the
 * node page (its own) and, read-only, crash pages and bakery pages.
 *
 * The headers of a bakery page are written here, before any process can see the page, so that a
 * worker never meets a page without a magic number. All other segments are laid out by their first
 * writer.
 */
#include "shm/shm-local.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/consumers.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/supervisor/fdstore.h"

#include "process/process-local.h"

enum { NAME_BYTES = SEGMENT_NAME_BYTES };
#define MEMFD_PREFIX "bulkhead-"

/* ---- making them, or taking them over -------------------------------------------------------- */

int segments_create_pair(const char *name, uint64_t bytes, int *fd, int *fd_ro)
{
	char memfd_name[sizeof(MEMFD_PREFIX) + NAME_BYTES];
	int rw, ro;

	snprintf(memfd_name, sizeof(memfd_name), MEMFD_PREFIX "%s", name);
	rw = region_create(memfd_name, bytes);
	if (rw < 0)
		return rw;
	ro = region_reopen_readonly(rw);
	if (ro < 0) {
		close(rw);
		return ro;
	}
	*fd = rw;
	*fd_ro = ro;
	return 0;
}

/* The earlier node's segment of this name. */
static void must_take_back(const char *name, uint64_t bytes, int *fd, int *fd_ro)
{
	char memfd_name[sizeof(MEMFD_PREFIX) + NAME_BYTES];
	const char *why = "the service manager did not return it";
	int rw = fdstore_take(name), ro;

	snprintf(memfd_name, sizeof(memfd_name), MEMFD_PREFIX "%s", name);
	if (rw >= 0)
		why = region_refusal(rw, memfd_name, bytes);
	if (why)
		fatal(EX_DATAERR, "cannot take over segment %s of the previous instance: %s", name,
		      why);
	ro = region_reopen_readonly(rw);
	if (ro < 0)
		fatal(EX_OSERR, "cannot reopen segment %s: %s", name, strerror(-ro));
	*fd = rw;
	*fd_ro = ro;
}

static void store(struct supervisor *sup, const char *name, int fd)
{
	int err;

	if (nodepage_is_torn(&sup->node))
		return;
	err = fdstore_put(name, fd, true);
	if (err != 0)
		nodepage_tear(sup, name, err);
}

void segments_name(char name[SEGMENT_NAME_BYTES], const char *kind, uint32_t index, uint32_t set)
{
	if (set == 0)
		snprintf(name, NAME_BYTES, "%s-%u", kind, index);
	else
		snprintf(name, NAME_BYTES, "%s-%u.%u", kind, index, set);
}

static void must_have(struct supervisor *sup, bool is_kept, const char *kind, uint32_t index,
		      uint32_t set, uint64_t bytes, int *fd, int *fd_ro)
{
	char name[NAME_BYTES];
	int err;

	segments_name(name, kind, index, set);
	if (is_kept) {
		must_take_back(name, bytes, fd, fd_ro);
		return;
	}
	err = segments_create_pair(name, bytes, fd, fd_ro);
	if (err != 0)
		fatal(EX_OSERR, "cannot create the shared segment %s of %llu bytes: %s", name,
		      (unsigned long long)bytes, strerror(-err));
	store(sup, name, *fd);
}

static int must_create_bell(void)
{
	int fd = doorbell_create();

	if (fd < 0)
		fatal(EX_OSERR, "cannot create an eventfd: %s", strerror(-fd));
	return fd;
}

static void *must_map(int fd, uint64_t bytes, bool writable, const char *kind)
{
	void *p = region_map(fd, 0, bytes, writable);

	if (!p)
		fatal(EX_OSERR, "cannot map a %s: %m", kind);
	return p;
}

static void have_crashpage(struct slot *slot, bool is_kept, uint32_t set)
{
	int ro;

	must_have(slot->sup, is_kept, slot->role == ROLE_WORKER ? "crash-worker" : "crash-proxy",
		  slot->index, set, CRASHPAGE_BYTES, &slot->crashpage_fd, &ro);
	slot->crashpage = must_map(ro, CRASHPAGE_BYTES, false, "crash page");
	close(ro);
}

/* No role ever sees it; the descriptor stays open for the next supervisor. */
static void have_crash_log(struct supervisor *sup)
{
	int fd, fd_ro;

	must_have(sup, sup->node.is_adopted, "crashes", 0, 0, CRASHLOG_BYTES, &fd, &fd_ro);
	sup->segments.crashes_map = must_map(fd, CRASHLOG_BYTES, true, "crash list");
	close(fd_ro);
}

static void have_shard(struct supervisor *sup, uint32_t i)
{
	struct segments *seg = &sup->segments;
	struct shard_segments *s = &seg->shard[i];
	bool is_kept = sup->node.is_adopted;
	const uint32_t set = seg->node_map->shard_set;

	must_have(sup, is_kept, "arena", i, set, seg->arena_bytes, &s->arena, &s->arena_ro);
	must_have(sup, is_kept, "shardpage", i, set, SHARDPAGE_BYTES, &s->page, &s->page_ro);
	must_have(sup, is_kept, "replies", i, set, seg->replies_bytes, &s->replies, &s->replies_ro);
	s->bell = must_create_bell();
	have_crashpage(&sup->worker[i], is_kept, set);
}

static void write_proxypage_header(int fd, uint32_t slot)
{
	struct proxypage *page = must_map(fd, PROXYPAGE_BYTES, true, "ticket page");

	page->abi = BH_ABI;
	page->slot = slot;
	page->magic = PROXYPAGE_MAGIC;
	munmap(page, PROXYPAGE_BYTES);
}

static void requests_name(char name[NAME_BYTES], uint32_t slot, uint64_t generation)
{
	snprintf(name, NAME_BYTES, "requests-%u.%llu", slot, (unsigned long long)generation);
}

static struct node_requests *requests_note(struct supervisor *sup, uint32_t slot,
					   uint64_t generation)
{
	return &sup->segments.node_map->requests[slot][generation % BH_RING_GENERATIONS];
}

/* An earlier node's request segments are dead, unless an upgrade hands them over. One whose death
 * was not noted is the newest, and its page is as it left it: nobody could get the page before the
 * death was noted. */
static void take_back_requests(struct supervisor *sup, uint32_t slot, uint32_t place,
			       bool keeps_link)
{
	struct proxy_segments *p = &sup->segments.proxy[slot];
	struct node_requests *note = &sup->segments.node_map->requests[slot][place];
	struct request_generation *req = &p->requests[place];
	uint64_t generation = atomic_load_explicit(&note->generation, memory_order_acquire);
	uint64_t fate = atomic_load_explicit(&note->fate, memory_order_acquire);
	char name[NAME_BYTES];

	if (generation == 0)
		return;
	requests_name(name, slot, generation);
	req->generation = generation;
	req->bytes = fdstore_bytes(name);
	must_take_back(name, req->bytes, &req->fd, &req->fd_ro);
	if (!(fate & NODEPAGE_DEAD)) {
		if (keeps_link)
			return;
		fate = NODEPAGE_DEAD | atomic_load_explicit(&sup->node.proxy_page[slot]->intent,
							    memory_order_acquire);
		if (fate != NODEPAGE_DEAD)
			log_warn("proxy %u of the previous instance died while publishing "
				 "ticket %llu: that cross-shard transaction is aborted",
				 slot, (unsigned long long)(fate & ~NODEPAGE_DEAD));
	}
	atomic_store_explicit(&note->fate, fate, memory_order_release);
	req->is_dead = true;
	req->void_from = fate & ~NODEPAGE_DEAD;
	if (generation > p->dead_generation)
		p->dead_generation = generation;
}

static int hangup_sets[BH_PROXIES_MAX]; /* ipc/consumers.h */

static void have_proxy(struct supervisor *sup, uint32_t i, bool keeps_link)
{
	struct proxy_segments *p = &sup->segments.proxy[i];
	bool is_kept = sup->node.is_adopted && i < sup->segments.node_map->shape.proxies;

	must_have(sup, is_kept, "proxypage", i, 0, PROXYPAGE_BYTES, &p->page, &p->page_ro);
	if (!is_kept)
		write_proxypage_header(p->page, i);
	sup->node.proxy_page[i] = must_map(p->page_ro, PROXYPAGE_BYTES, false, "ticket page");
	p->bell = must_create_bell();
	hangup_sets[i] = epoll_create1(EPOLL_CLOEXEC);
	if (hangup_sets[i] < 0)
		fatal(EX_OSERR, "cannot create an epoll instance: %s", strerror(errno));
	have_crashpage(&sup->proxy[i], is_kept, 0);
	for (uint32_t g = 0; is_kept && g < BH_RING_GENERATIONS; g++)
		take_back_requests(sup, i, g, keeps_link);
}

/* A proxy judges its connections by the gossip page before it hands them over, but gossip ends
 * later. For a loss that it has found in between, the new page says that any write may be lost. */
static void restore_losses(const struct segments *seg)
{
	const uint64_t loss_ms = seg->node_map->loss_ms;

	if (loss_ms == 0)
		return;
	struct gossippage *page = must_map(seg->gossip, GOSSIPPAGE_BYTES, true, "gossip page");

	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		page->losses.of[p].found_ms = loss_ms;
	page->losses.latest_ms = loss_ms;
	munmap(page, GOSSIPPAGE_BYTES);
}

/* Creates the page and the crash page of gossip or search, and returns the former. They hold
 * nothing that must survive the supervisor, so the service manager gets no copy. */
static const void *create_pages(struct slot *slot, uint64_t bytes, int *fd, int *fd_ro)
{
	const char *role = role_name(slot->role);
	char name[NAME_BYTES];
	int ro = -1;

	snprintf(name, sizeof(name), "%spage-0", role);
	int err = segments_create_pair(name, bytes, fd, fd_ro);

	snprintf(name, sizeof(name), "crash-%s-0", role);
	if (err == 0)
		err = segments_create_pair(name, CRASHPAGE_BYTES, &slot->crashpage_fd, &ro);
	if (err != 0)
		fatal(EX_OSERR, "cannot create the shared segments of %s: %s", role,
		      strerror(-err));
	slot->crashpage = must_map(ro, CRASHPAGE_BYTES, false, "crash page");
	close(ro);
	snprintf(name, sizeof(name), "%s page", role);
	return must_map(*fd_ro, bytes, false, name);
}

void segments_open(struct supervisor *sup, bool (*keeps_link)(const struct slot *proxy))
{
	const struct settings *s = &sup->node.settings;
	struct segments *seg = &sup->segments;

	seg->arena_bytes = (uint64_t)s->arena_gib << 30;
	seg->replies_bytes = reply_segment_bytes(reply_ring_bytes_for((uint32_t)s->ring_bytes));
	seg->requests_bytes =
		request_segment_bytes(BH_SHARDS_MAX, (uint32_t)s->ring_bytes, s->slab_bytes);
	must_have(sup, sup->node.is_adopted, "clock", 0, 0, CLOCKPAGE_BYTES, &seg->clock,
		  &seg->clock_ro);
	sup->node.clock_page = must_map(seg->clock, CLOCKPAGE_BYTES, true, "clock page");
	have_crash_log(sup);
	for (uint32_t i = 0; i < sup->node.shards; i++)
		have_shard(sup, i);
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		have_proxy(sup, i, keeps_link(&sup->proxy[i]));
	if (sup->node.has_gossip) {
		sup->node.gossip_page =
			create_pages(&sup->gossip, GOSSIPPAGE_BYTES, &seg->gossip, &seg->gossip_ro);
		restore_losses(seg);
		seg->gossip_bell = must_create_bell();
	}
	sup->node.search_page =
		create_pages(&sup->search, SEARCHPAGE_BYTES, &seg->search, &seg->search_ro);
}

/* ---- handing out -------------------------------------------------------------------------- */

void segments_send(struct channel *to, enum segment_kind kind, uint32_t index, uint64_t bytes,
		   bool writable, int fd)
{
	struct control_segment msg = {
		.kind = kind, .index = index, .bytes = bytes, .writable = writable
	};

	channel_send(to, CONTROL_SEGMENT, &msg, sizeof(msg), fd);
}

static void send_requests(struct channel *to, uint32_t slot, const struct request_generation *req,
			  bool writable)
{
	struct control_segment msg = {
		.kind = SEGMENT_REQUESTS,
		.index = slot,
		.generation = req->generation,
		.bytes = req->bytes,
		.writable = writable,
		.dead = req->is_dead,
		.void_from = req->void_from,
	};

	channel_send(to, CONTROL_SEGMENT, &msg, sizeof(msg), writable ? req->fd : req->fd_ro);
}

static void send_bell(struct slot *to, enum role role, uint32_t index, int fd)
{
	struct control_bell msg = { .role = role, .index = index };

	channel_send(&to->channel, CONTROL_BELL, &msg, sizeof(msg), fd);
}

static void send_common(struct slot *to)
{
	segments_send(&to->channel, SEGMENT_CRASHPAGE, to->index, CRASHPAGE_BYTES, true,
		      to->crashpage_fd);
	segments_send(&to->channel, SEGMENT_CLOCK, 0, CLOCKPAGE_BYTES, false,
		      to->sup->segments.clock_ro);
	if (role_is_essential(to->role))
		segments_send(&to->channel, SEGMENT_SEARCHPAGE, 0, SEARCHPAGE_BYTES, false,
			      to->sup->segments.search_ro);
}

static void send_proxypages(struct slot *to)
{
	struct supervisor *sup = to->sup;

	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		const struct proxy_segments *p = &sup->segments.proxy[i];
		bool is_own = to->role == ROLE_PROXY && to->index == i;

		segments_send(&to->channel, SEGMENT_PROXYPAGE, i, PROXYPAGE_BYTES, is_own,
			      is_own ? p->page : p->page_ro);
	}
}

void segments_send_worker(struct slot *worker)
{
	struct supervisor *sup = worker->sup;
	const struct segments *seg = &sup->segments;
	const struct shard_segments *s = &seg->shard[worker->index];

	send_common(worker);
	segments_send(&worker->channel, SEGMENT_ARENA, worker->index, seg->arena_bytes, true,
		      s->arena);
	segments_send(&worker->channel, SEGMENT_SHARDPAGE, worker->index, SHARDPAGE_BYTES, true,
		      s->page);
	segments_send(&worker->channel, SEGMENT_REPLIES, worker->index, seg->replies_bytes, true,
		      s->replies);
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		send_bell(worker, ROLE_WORKER, i, seg->shard[i].bell);
		if (i == worker->index)
			continue;
		/* For operations over several shards: ipc/fence.h. */
		segments_send(&worker->channel, SEGMENT_ARENA, i, seg->arena_bytes, false,
			      seg->shard[i].arena_ro);
		segments_send(&worker->channel, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, false,
			      seg->shard[i].page_ro);
	}
	send_proxypages(worker);
	if (sup->node.has_gossip)
		segments_send(&worker->channel, SEGMENT_GOSSIPPAGE, 0, GOSSIPPAGE_BYTES, false,
			      seg->gossip_ro);
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		const struct proxy_segments *p = &seg->proxy[i];

		send_bell(worker, ROLE_PROXY, i, p->bell);
		send_bell(worker, ROLE_PROXY, HANGUP_SET_INDEX + i, hangup_sets[i]);
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			const struct request_generation *req = &p->requests[g];

			if (req->generation != 0 && !(req->drained >> worker->index & 1))
				send_requests(&worker->channel, i, req, false);
		}
	}
}

void segments_send_agent(const struct node *node, struct channel *to)
{
	const struct segments *seg = &supervisor_of(node)->segments;

	segments_send(to, SEGMENT_CLOCK, 0, CLOCKPAGE_BYTES, false, seg->clock_ro);
	for (uint32_t i = 0; i < node->shards; i++) {
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, true, seg->shard[i].page);
		segments_send(to, SEGMENT_REPLIES, i, seg->replies_bytes, false,
			      seg->shard[i].replies_ro);
	}
	for (uint32_t i = 0; i < node->proxies; i++) {
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			if (seg->proxy[i].requests[g].generation != 0)
				send_requests(to, i, &seg->proxy[i].requests[g], false);
		}
	}
}

void segments_send_shards(struct slot *proxy)
{
	struct supervisor *sup = proxy->sup;
	const struct segments *seg = &sup->segments;

	for (uint32_t i = 0; i < sup->node.shards; i++) {
		const struct shard_segments *s = &seg->shard[i];

		segments_send(&proxy->channel, SEGMENT_ARENA, i, seg->arena_bytes, false,
			      s->arena_ro);
		segments_send(&proxy->channel, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, false,
			      s->page_ro);
		segments_send(&proxy->channel, SEGMENT_REPLIES, i, seg->replies_bytes, false,
			      s->replies_ro);
		send_bell(proxy, ROLE_WORKER, i, s->bell);
	}
}

void segments_send_proxy(struct slot *proxy)
{
	struct supervisor *sup = proxy->sup;
	const struct segments *seg = &sup->segments;
	const struct request_generation *req = segments_live_requests(proxy);

	BH_ASSERT(req);
	send_common(proxy);
	segments_send_shards(proxy);
	send_proxypages(proxy);
	if (sup->node.has_gossip) {
		segments_send(&proxy->channel, SEGMENT_GOSSIPPAGE, 0, GOSSIPPAGE_BYTES, false,
			      seg->gossip_ro);
		send_bell(proxy, ROLE_GOSSIP, 0, seg->gossip_bell);
	}
	send_bell(proxy, ROLE_PROXY, proxy->index, seg->proxy[proxy->index].bell);
	send_bell(proxy, ROLE_PROXY, HANGUP_SET_INDEX + proxy->index, hangup_sets[proxy->index]);
	send_requests(&proxy->channel, proxy->index, req, true);
	for (uint32_t i = 0; i < sup->node.listeners; i++) {
		struct control_bell msg = { .role = ROLE_PROXY, .index = i };

		if (sup->node.listener[i].type != LISTENER_PRIMARY)
			channel_send(&proxy->channel, CONTROL_LISTENER, &msg, sizeof(msg),
				     sup->node.listener[i].fd);
	}
}

void segments_send_gossip(struct slot *gossip)
{
	struct supervisor *sup = gossip->sup;
	const struct segments *seg = &sup->segments;
	struct channel *to = &gossip->channel;

	send_common(gossip);
	segments_send(to, SEGMENT_GOSSIPPAGE, 0, GOSSIPPAGE_BYTES, true, seg->gossip);
	for (uint32_t i = 0; i < sup->node.shards; i++)
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, false,
			      seg->shard[i].page_ro);
	send_proxypages(gossip);
	send_bell(gossip, ROLE_GOSSIP, 0, seg->gossip_bell);
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		send_bell(gossip, ROLE_PROXY, i, seg->proxy[i].bell);
	for (uint32_t i = 0; i < sup->peer_listeners; i++) {
		struct control_bell msg = { .role = ROLE_GOSSIP, .index = i };

		channel_send(to, CONTROL_LISTENER, &msg, sizeof(msg), sup->peer_listener[i]);
	}
}

void segments_send_search(struct slot *search)
{
	const struct segments *seg = &search->sup->segments;
	struct channel *to = &search->channel;

	send_common(search);
	send_proxypages(search);
	segments_send(to, SEGMENT_SEARCHPAGE, 0, SEARCHPAGE_BYTES, true, seg->search);
	for (uint32_t i = 0; i < search->sup->node.shards; i++) {
		segments_send(to, SEGMENT_ARENA, i, seg->arena_bytes, false,
			      seg->shard[i].arena_ro);
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_BYTES, false,
			      seg->shard[i].page_ro);
	}
}

/* ---- request segments --------------------------------------------------------------------- */

struct request_generation *segments_requests(struct supervisor *sup, uint32_t slot,
					     uint64_t generation)
{
	struct request_generation *req =
		&sup->segments.proxy[slot].requests[generation % BH_RING_GENERATIONS];

	return req->generation == generation && generation != 0 ? req : NULL;
}

struct request_generation *segments_live_requests(const struct slot *proxy)
{
	struct request_generation *requests = proxy->sup->segments.proxy[proxy->index].requests;

	for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
		if (requests[g].generation != 0 && !requests[g].is_dead)
			return &requests[g];
	}
	return NULL;
}

bool segments_can_add_requests(const struct supervisor *sup, uint32_t slot, uint64_t generation)
{
	return sup->segments.proxy[slot].requests[generation % BH_RING_GENERATIONS].generation == 0;
}

/* The store has it before the proxy does: what is published in it must not be forgotten on one
 * shard and remembered on another, and they all forget or remember it together with the store. */
static int store_requests(struct supervisor *sup, const char *name, int fd)
{
	int err = nodepage_is_torn(&sup->node) ? 0 : fdstore_put(name, fd, false);

	if (err == 0 || err == -EAGAIN)
		return err;
	nodepage_tear(sup, name, err);
	return 0;
}

int segments_add_requests(struct slot *proxy)
{
	struct supervisor *sup = proxy->sup;
	struct request_generation *req =
		&sup->segments.proxy[proxy->index]
			 .requests[proxy->generation % BH_RING_GENERATIONS];
	struct node_requests *note = requests_note(sup, proxy->index, proxy->generation);
	uint64_t bytes = sup->segments.requests_bytes;
	char name[NAME_BYTES];
	int fd, fd_ro, err;

	BH_ASSERT(req->generation == 0);
	/* Workers must have been told that all earlier generations are dead. */
	BH_ASSERT(!segments_live_requests(proxy));
	requests_name(name, proxy->index, proxy->generation);
	err = segments_create_pair(name, bytes, &fd, &fd_ro);
	if (err != 0)
		return err;
	err = store_requests(sup, name, fd);
	if (err != 0) {
		close(fd);
		close(fd_ro);
		return err;
	}
	atomic_store_explicit(&note->fate, 0, memory_order_relaxed);
	atomic_store_explicit(&note->generation, proxy->generation, memory_order_release);
	*req = (struct request_generation){
		.generation = proxy->generation, .fd = fd, .fd_ro = fd_ro, .bytes = bytes
	};
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (sup->worker[i].is_granted)
			send_requests(&sup->worker[i].channel, proxy->index, req, false);
	}
	return 0;
}

void segments_note_death(struct supervisor *sup, uint32_t slot,
			 const struct request_generation *req)
{
	struct node_requests *note = requests_note(sup, slot, req->generation);

	BH_ASSERT(req->is_dead);
	atomic_store_explicit(&note->fate, NODEPAGE_DEAD | req->void_from, memory_order_release);
}

/* What the store still has without a note is discarded at the next start; so nothing depends on
 * whether the service manager listens just now. */
void segments_drop_requests(struct supervisor *sup, uint32_t slot, struct request_generation *req)
{
	struct node_requests *note = requests_note(sup, slot, req->generation);
	char name[NAME_BYTES];
	int err;

	BH_ASSERT(req->generation != 0 && req->is_dead);
	atomic_store_explicit(&note->generation, 0, memory_order_release);
	requests_name(name, slot, req->generation);
	err = fdstore_remove(name, false);
	if (err != 0)
		log_debug("the service manager keeps %s: %s", name, strerror(-err));
	close(req->fd);
	close(req->fd_ro);
	*req = (struct request_generation){ 0 };
}

static struct shardpage *shard_pages[BH_SHARDS_MAX];

const struct shardpage *node_shard_page(const struct node *node, uint32_t shard)
{
	static struct shardpage empty;

	if (!shard_pages[shard])
		shard_pages[shard] = region_map(supervisor_of(node)->segments.shard[shard].page_ro,
						0, SHARDPAGE_UNDO_OFFSET, false);
	return shard_pages[shard] ? shard_pages[shard] : &empty;
}

void segments_unmap_shard_pages(void)
{
	for (uint32_t i = 0; i < BH_SHARDS_MAX; i++) {
		region_unmap(shard_pages[i], SHARDPAGE_UNDO_OFFSET);
		shard_pages[i] = NULL;
	}
}

bool segments_have_dead_requests(const struct node *node)
{
	for (uint32_t i = 0; i < node->proxies; i++) {
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			if (supervisor_of(node)->segments.proxy[i].requests[g].is_dead)
				return true;
		}
	}
	return false;
}

int shard_wal_error(const struct node *node, uint32_t shard)
{
	if (supervisor_of(node)->worker[shard].log == 0)
		return 0;
	return (int)log_words_refusal(&node_shard_page(node, shard)->log);
}
