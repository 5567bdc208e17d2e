/* The shardpages say how many indexes there are. So it makes no difference whether a definition has
 * come from a client, a peer, an import or the WAL.
 */
#include "search/search-local.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/supervisor/disk.h"

#include "admin/admin-local.h"
#include "process/process-local.h"

#define CACHE_FILE "search.cache"

enum {
	RETIRE_MS = 3000, /* without an index; applications often drop one and create it again */
	OPEN_MS = 1000,
};

static struct {
	struct disk_job job;
	struct supervisor *sup;
	enum { CACHE_CLOSED, CACHE_OPENING, CACHE_SETTLED } state;
	int fd;
} cache = { .fd = -1 };

static uint64_t wanted_ms; /* when the process was last needed */
static bool is_asked_for;  /* by a proxy, since then */

/* Sets the size that is reserved for the indexes. No search process may be running. */
static void reserve(const struct supervisor *sup, const struct search_cache_head *head)
{
	struct searchpage *page = region_map(sup->segments.search, 0, SEARCHPAGE_BYTES, true);

	if (!page)
		return;
	page->data_bytes = page->built_data_bytes = head->built_data_bytes;
	page->charged_bytes = page->built_bytes = head->built_bytes;
	page->built_names = head->built_names;
	page->data_bytes_max = page->expansion = page->headroom_bytes = 0;
	region_unmap(page, SEARCHPAGE_BYTES);
}

/* ---- the graph cache ---- */

/* The file may be of other data, as after a restore, so no key is evicted on its word. */
void search_reserve_memory(const struct supervisor *sup)
{
	const int fd = openat(sup->node.dir_fd, CACHE_FILE,
			      O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct search_cache_head head;

	if (fd < 0)
		return;
	if (SEARCH_IS_BUILT && read(fd, &head, sizeof(head)) == (ssize_t)sizeof(head) &&
	    head.check == ~(head.built_bytes + head.built_data_bytes + head.built_names)) {
		if (sup->node.settings.maxmemory_policy != POLICY_NOEVICTION)
			head.built_bytes = 0;
		reserve(sup, &head);
	}
	close(fd);
}

static int open_cache(struct disk_job *job)
{
	const int fd = openat(cache.sup->node.dir_fd, CACHE_FILE,
			      O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	(void)job;
	return fd < 0 ? -errno : fd;
}

/* The process also works without the file, so it does not wait for a stalled disk. */
static void stop_waiting(struct disk_job *job)
{
	(void)job;
	cache.state = CACHE_SETTLED;
	search_reconcile(&cache.sup->node);
}

static void on_opened(struct disk_job *job, int result)
{
	if (result >= 0)
		cache.fd = result;
	else if (!cache.sup->node.is_dir_read_only)
		log_warn("cannot open %s/" CACHE_FILE
			 ": %s; HNSW graphs are built anew at each start",
			 cache.sup->node.dir, strerror(-result));
	stop_waiting(job);
}

static void begin_opening(struct supervisor *sup)
{
	cache.sup = sup;
	cache.state = CACHE_OPENING;
	cache.job = (struct disk_job){ .what = "opening " CACHE_FILE,
				       .run = open_cache,
				       .done = on_opened,
				       .timed_out = stop_waiting,
				       .timeout_ms = OPEN_MS };
	disk_submit(DISK_BULK, &cache.job);
}

void search_greet(struct slot *search)
{
	if (cache.fd >= 0)
		channel_send(&search->channel, CONTROL_SEARCH_CACHE, NULL, 0, cache.fd);
	saved_indexes_pass_on(search);
}

/* ---- the process ---- */

/* A worker that is recovering may not have loaded its definitions yet. */
static bool has_index(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (sup->worker[i].policy.state == SLOT_UP
			    ? node_shard_page(&sup->node, i)->search.index_count > 0
			    : sup->node.has_search)
			return true;
	}
	return false;
}

static bool is_wanted(const struct supervisor *sup)
{
	return SEARCH_IS_BUILT && has_index(sup);
}

void search_check_health(const struct node *node, struct health *h)
{
	if (node->search_page->indexes == 0 && is_wanted(supervisor_of(node)))
		health_add(h, HEALTH_INDEX_BUILDING, "the search process starts",
			   "an index is being built");
}

static void publish_readiness(const struct supervisor *sup)
{
	const struct searchpage *page = sup->node.search_page;
	const bool cannot_search = (page->indexes == 0 && has_index(sup)) ||
				   page->indexes_building + page->indexes_failed > 0;

	if (sup->node.clock_page->cannot_search != cannot_search)
		sup->node.clock_page->cannot_search = cannot_search;
}

static bool is_any_restart_running(void)
{
	for (struct admin_client *client = admin_next(NULL); client; client = admin_next(client)) {
		if (client->job)
			return true;
	}
	return false;
}

static void start(struct supervisor *sup)
{
	if (cache.state == CACHE_CLOSED) {
		begin_opening(sup);
	} else if (cache.state == CACHE_SETTLED) {
		sup->node.has_search = true;
		policy_init(&sup->search.policy);
		slot_event(&sup->search, SLOT_START);
	}
}

static void connect_slot(struct slot *search, struct slot *peer)
{
	const struct control_bell to_peer = { ROLE_SEARCH, 0 },
				  to_search = { peer->role, peer->index };
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
		log_warn("cannot connect %s to the search process: %m", slot_name(peer));
		return;
	}
	channel_send(&peer->channel, CONTROL_SEARCH_LINK, &to_peer, sizeof(to_peer), pair[0]);
	channel_send(&search->channel, CONTROL_SEARCH_LINK, &to_search, sizeof(to_search), pair[1]);
	close(pair[0]);
	close(pair[1]);
	peer->search_generation = search->generation;
}

void search_reconcile(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	struct slot *search = &sup->search, *peer;

	if (sup->node.is_stopping || is_switching_shards(&sup->node))
		return;
	publish_readiness(sup);
	if (!sup->node.was_ready)
		return;
	if (is_wanted(sup) || (SEARCH_IS_BUILT && is_asked_for)) {
		wanted_ms = clock_mono_ms();
		is_asked_for = false;
		saved_indexes_prepare(sup);
		if (search->policy.state == SLOT_DOWN)
			start(sup);
	} else if (search->policy.state == SLOT_DOWN) {
		if (sup->node.has_search || sup->node.search_page->charged_bytes != 0)
			reserve(sup, &(struct search_cache_head){ 0 });
		saved_indexes_pass_on(NULL);
		sup->node.has_search = false;
		search->died_ns = search->paused_ns = 0;
	} else if (search_is_open(sup) && clock_mono_ms() - wanted_ms >= RETIRE_MS &&
		   !is_any_restart_running()) {
		log_info("there is no index left; stopping the search process");
		slot_event(search, SLOT_SHUTDOWN);
	}
	if (search->policy.state != SLOT_UP)
		return;
	slots_each(peer, i, sup)
	{
		if (role_is_essential(peer->role) && peer->policy.state == SLOT_UP &&
		    peer->search_generation != search->generation)
			connect_slot(search, peer);
	}
}

void search_ask_for(struct slot *proxy, const struct control_message *msg)
{
	(void)msg;
	is_asked_for = true;
	search_reconcile(&proxy->sup->node);
}

bool search_is_open(const struct supervisor *sup)
{
	return sup->node.has_search && !sup->search.policy.is_closing;
}

void search_note_death(struct slot *search)
{
	struct searchpage *page =
		region_map(search->sup->segments.search, 0, SEARCHPAGE_BYTES, true);

	if (!page)
		return;
	const uint64_t headroom_bytes = page->headroom_bytes;

	page->waited_ms = page->documents_deferred = page->documents_too_large = 0;
	page->booked_bytes = page->loan_bytes = page->obsolete_bytes = 0;
#define FIGURE(name, help) page->name = strstr(#name, "_total") ? page->name : 0;
#include "bulkhead/ipc/searchpage.def"
#undef FIGURE
	page->headroom_bytes = headroom_bytes;
	region_unmap(page, SEARCHPAGE_BYTES);
}
