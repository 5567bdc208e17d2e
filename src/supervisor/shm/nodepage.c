#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/rule.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/notify.h"

#include "supervisor.h"

#define STORE_NAME "node"
#define SEGMENT_NAME "bulkhead-node"

/* Waiting for the last process of an earlier node: how often to look, and to say so. */
enum { LOOK_EVERY_MS = 5, SAY_EVERY_MS = 5000, SAY_FIRST_MS = 1000 };

/* ---- facts as words ------------------------------------------------------------------------- */

enum { MODE_SHIFT = 32, SKIP_BIT = 40, GRANTED_BIT = 41, READY_BIT = 42 };

uint64_t nodepage_pack(struct node_process p)
{
	return p.generation | (uint64_t)p.start.mode << MODE_SHIFT |
	       (uint64_t)p.start.skip_open << SKIP_BIT | (uint64_t)p.was_granted << GRANTED_BIT |
	       (uint64_t)p.was_ready << READY_BIT;
}

struct node_process nodepage_unpack(uint64_t word)
{
	return (struct node_process){
		.generation = (uint32_t)word,
		.start = { .mode = (enum start_mode)(word >> MODE_SHIFT & 0xff),
			   .skip_open = word >> SKIP_BIT & 1 },
		.was_granted = word >> GRANTED_BIT & 1,
		.was_ready = word >> READY_BIT & 1,
	};
}

void nodepage_note(const struct slot *slot, bool was_granted, bool was_ready)
{
	struct nodepage *page = slot->sup->segments.node_map;
	_Atomic uint64_t *word =
		slot->role == ROLE_WORKER ? &page->worker[slot->index] : &page->proxy[slot->index];
	struct node_process p = { .generation = slot->generation,
				  .start = slot->start,
				  .was_granted = was_granted,
				  .was_ready = was_ready };

	/* Nothing of gossip and search is handed to the next supervisor. */
	if (role_is_essential(slot->role))
		atomic_store_explicit(word, nodepage_pack(p), memory_order_release);
}

/* ---- does it fit ---------------------------------------------------------------------------- */

static bool is_number_changed(const char *name, uint64_t is, uint64_t wanted, const char *unit,
			      char *reason, size_t size)
{
	if (is == wanted)
		return false;
	snprintf(reason, size, "%s is %llu%s, but the data in memory was created with %llu%s", name,
		 (unsigned long long)wanted, unit, (unsigned long long)is, unit);
	return true;
}

bool nodepage_refuses(const struct nodepage *page, const struct node_shape *wanted,
		      uint64_t layout_hash, char *reason, size_t size)
{
	const struct node_shape *is = &page->shape;

	if (page->magic != NODEPAGE_MAGIC) {
		snprintf(reason, size, "the node page is corrupt");
		return true;
	}
	if (page->abi != BH_ABI || page->layout_hash != layout_hash) {
		snprintf(reason, size,
			 "the data in memory was created by another version of Bulkhead (abi "
			 "%u, layout %016llx; this is abi %u, layout %016llx)",
			 page->abi, (unsigned long long)page->layout_hash, BH_ABI,
			 (unsigned long long)layout_hash);
		return true;
	}
	if (!command_numbers_extend(command_numbers(), &page->commands, reason, size))
		return true;
	if (is->shards < 1 || is->shards > BH_SHARDS_MAX || is->proxies < 1 ||
	    is->proxies > BH_PROXIES_MAX) {
		snprintf(reason, size, "the node page is corrupt");
		return true;
	}
	if (wanted->proxies < is->proxies) {
		snprintf(reason, size,
			 "proxies is %u, but the node in memory has %u; reducing it requires a "
			 "full stop",
			 wanted->proxies, is->proxies);
		return true;
	}
	return is_number_changed("shards", is->shards, wanted->shards, "", reason, size) ||
	       is_number_changed("arena-gib", is->arena_bytes >> 30, wanted->arena_bytes >> 30, "",
				 reason, size) ||
	       is_number_changed("ring-bytes", is->ring_bytes, wanted->ring_bytes, "", reason,
				 size);
}

static struct node_shape shape_of(const struct settings *s)
{
	return (struct node_shape){ .shards = (uint32_t)s->shards,
				    .proxies = (uint32_t)s->proxies,
				    .arena_bytes = (uint64_t)s->arena_gib << 30,
				    .ring_bytes = (uint64_t)s->ring_bytes };
}

/* "auto" leaves the choice to us, and what lies in memory has chosen. */
static struct node_shape shape_wanted(const struct settings *s, const struct node_shape *kept)
{
	struct node_shape shape = shape_of(s);

	if (s->is_auto[SETTING_ID_shards])
		shape.shards = kept->shards;
	if (s->is_auto[SETTING_ID_proxies])
		shape.proxies = kept->proxies;
	if (s->is_auto[SETTING_ID_arena_gib])
		shape.arena_bytes = kept->arena_bytes;
	return shape;
}

static uint32_t page_state(const struct supervisor *sup)
{
	return atomic_load_explicit(&sup->segments.node_map->state, memory_order_acquire);
}

static bool is_rule_changed(struct supervisor *sup, char *reason, size_t size)
{
	const char *text = sup->segments.node_map->colocate;
	struct colocate_rule kept;

	if (!colocate_parse(text, strnlen(text, COLOCATE_TEXT_SIZE), &kept, NULL)) {
		snprintf(reason, size, "the node page is corrupt");
		return true;
	}
	/* Only the WAL can be rewritten, and after a crash the memory has more. */
	if (colocation_choose(&sup->node, kept.value) && colocation_was_postponed() &&
	    page_state(sup) != NODEPAGE_SAVED)
		colocation_postpone(&sup->node, kept.value);
	if (!colocation_choose(&sup->node, kept.value))
		return false;
	snprintf(reason, size,
		 "colocate is '%.200s'%s, but the data in memory was created with '%.200s'",
		 sup->node.settings.colocate,
		 cluster_mode(&sup->node.settings).has_cluster_protocol ? " in cluster mode" : "",
		 kept.value);
	return true;
}

/* ---- the lifeline --------------------------------------------------------------------------- */

/* A lock on an open file of its own: whoever holds the descriptor holds it, nobody else can let go
 * of it. */
static int lock_page(const struct supervisor *sup, int how)
{
	int fd = region_reopen_readonly(sup->segments.node), err;

	if (fd < 0)
		return fd;
	if (flock(fd, how | LOCK_NB) == 0)
		return fd;
	err = -errno;
	close(fd);
	return err;
}

int nodepage_lifeline(const struct supervisor *sup)
{
	return lock_page(sup, LOCK_SH);
}

static void await_end_of_earlier_node(struct supervisor *sup)
{
	const struct timespec pause = { .tv_nsec = LOOK_EVERY_MS * 1000000 };
	uint64_t begin_ms = clock_mono_ms(), say_ms = begin_ms + SAY_FIRST_MS;
	int fd;

	/* An upgrade has seen every role exit, but their descriptors may not be closed yet. */
	while ((fd = lock_page(sup, fdstore_is_from_upgrade() ? LOCK_SH : LOCK_EX)) ==
	       -EWOULDBLOCK) {
		uint64_t now_ms = clock_mono_ms();

		if (now_ms >= say_ms) {
			log_warn("waiting for the last process of the previous instance to "
				 "exit; if it does not, find it with: pgrep -a bulkhead-");
			notify_send("EXTEND_TIMEOUT_USEC=%d\nSTATUS=Waiting for the last "
				    "process of the previous instance to exit",
				    4 * SAY_EVERY_MS * 1000);
			say_ms = now_ms + SAY_EVERY_MS;
		}
		nanosleep(&pause, NULL);
	}
	if (fd < 0)
		fatal(EX_OSERR, "cannot lock the node page: %s", strerror(-fd));
	/* Ours from now on, as one of many. */
	if (flock(fd, LOCK_SH) != 0)
		fatal(EX_OSERR, "cannot lock the node page: %m");
	sup->lifeline_fd = fd;
}

/* ---- the page ------------------------------------------------------------------------------- */

static void map_page(struct supervisor *sup)
{
	sup->segments.node_map = region_map(sup->segments.node, 0, NODEPAGE_BYTES, true);
	if (!sup->segments.node_map)
		fatal(EX_OSERR, "cannot map the node page: %m");
}

static void make_page(struct supervisor *sup)
{
	int fd = region_create(SEGMENT_NAME, NODEPAGE_BYTES), err;
	struct nodepage *page;

	if (fd < 0)
		fatal(EX_OSERR, "cannot create the node page: %s", strerror(-fd));
	sup->segments.node = fd;
	map_page(sup);
	page = sup->segments.node_map;
	colocate_use(sup->node.settings.colocate);
	page->abi = BH_ABI;
	page->layout_hash = arena_layout_hash();
	page->shape = shape_of(&sup->node.settings);
	memcpy(page->colocate, colocate_current.text, sizeof(page->colocate));
	page->magic = NODEPAGE_MAGIC;
	await_end_of_earlier_node(sup); /* nobody else has it: takes the lock at once */
	err = fdstore_put(STORE_NAME, fd, true);
	if (err != 0)
		nodepage_tear(sup, STORE_NAME, err);
}

static void drop_page(struct supervisor *sup)
{
	region_unmap(sup->segments.node_map, NODEPAGE_BYTES);
	close(sup->lifeline_fd);
	close(sup->segments.node);
	(void)fdstore_remove(STORE_NAME, true);
}

/* The earlier node's page, if it has anything to take over. */
static bool take_page(struct supervisor *sup)
{
	int fd = fdstore_take(STORE_NAME);
	const char *why = region_refusal(fd, SEGMENT_NAME, NODEPAGE_BYTES);
	uint32_t state;

	if (why)
		fatal(EX_DATAERR, "cannot use the node page stored by the service manager: %s",
		      why);
	sup->segments.node = fd;
	await_end_of_earlier_node(sup);
	map_page(sup);
	state = page_state(sup);
	if (state == NODEPAGE_WHOLE || state == NODEPAGE_SAVED)
		return true;
	if (state == NODEPAGE_TORN)
		log_error("the service manager did not keep all of the previous instance's "
			  "memory (is FileDescriptorStoreMax large enough?): %s",
			  sup->node.settings.appendonly ? "recovering the data from disk"
							: "its data is LOST, starting empty");
	drop_page(sup);
	return false;
}

bool nodepage_is_kept(void)
{
	return fdstore_has(STORE_NAME);
}

void nodepage_discard(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);

	if (nodepage_is_kept() && take_page(sup))
		drop_page(sup);
}

/* Resharding is the step that can fail, so the memory is dropped only after it. */
static void recover_instead(struct supervisor *sup, const char *reason,
			    void (*open_wal)(struct node *node))
{
	if (page_state(sup) != NODEPAGE_SAVED || !sup->node.settings.appendonly ||
	    log_count_shards(sup->node.dir_fd) == 0)
		fatal(EX_CONFIG,
		      "%s; this can change only after a graceful shutdown with appendonly = yes; "
		      "undo the change to get the data back",
		      reason);
	log_info("%s: recovering from disk", reason);
	open_wal(&sup->node);
	drop_page(sup);
	make_page(sup);
}

void nodepage_prepare_shards(const struct node *node, uint32_t number, uint32_t count,
			     const char *rule)
{
	struct nodepage *page = supervisor_of(node)->segments.node_map;

	snprintf(page->prepared_colocate, sizeof(page->prepared_colocate), "%s", rule);
	page->prepared = (uint64_t)number << 32 | count;
}

static bool get_prepared_rule(const struct nodepage *page, struct colocate_rule *ret)
{
	const size_t len = strnlen(page->prepared_colocate, sizeof(page->prepared_colocate));

	return len > 0 && colocate_parse(page->prepared_colocate, len, ret, NULL);
}

/* It can be repeated until its last store. */
void nodepage_settle_shards(const struct node *node, bool is_committed)
{
	struct nodepage *page = supervisor_of(node)->segments.node_map;
	struct colocate_rule rule;

	if (is_committed) {
		page->shard_set = (uint32_t)(page->prepared >> 32);
		page->shape.shards = (uint32_t)page->prepared;
	}
	if (is_committed && get_prepared_rule(page, &rule))
		memcpy(page->colocate, rule.text, sizeof(page->colocate));
	for (uint32_t i = 0; i < BH_SHARDS_MAX && is_committed; i++)
		page->worker[i] = nodepage_pack((struct node_process){
			.generation = nodepage_unpack(page->worker[i]).generation,
			.start.mode = START_WARM });
	page->prepared = 0;
}

static bool is_wal_of_prepared_set(const struct supervisor *sup)
{
	const struct nodepage *page = sup->segments.node_map;
	struct colocate_rule rule;

	return log_count_shards(sup->node.dir_fd) == (uint32_t)page->prepared &&
	       (!get_prepared_rule(page, &rule) ||
		(wal_use_rule(sup->node.dir_fd) && strcmp(colocate_current.text, rule.text) == 0));
}

/* The previous supervisor died while it committed a reshard. Both sets hold the same data, so the
 * one that matches the WAL stays. It may not have synced the exchange of the directories. */
static void resolve_reshard(struct supervisor *sup)
{
	const struct nodepage *page = sup->segments.node_map;

	if (page->magic != NODEPAGE_MAGIC || page->abi != BH_ABI || page->prepared == 0)
		return;
	if (sup->node.settings.appendonly && fsync(sup->node.dir_fd) != 0)
		fatal(EX_IOERR, "cannot sync the directory %s: %m", sup->node.dir);
	nodepage_settle_shards(&sup->node, page->shard_set == page->prepared >> 32 ||
						   !sup->node.settings.appendonly ||
						   is_wal_of_prepared_set(sup));
}

bool nodepage_open(struct supervisor *sup, void (*open_wal)(struct node *node))
{
	struct node_shape wanted;
	char reason[512];

	if (!nodepage_is_kept() || !take_page(sup)) {
		open_wal(&sup->node); /* may choose the number of shards */
		make_page(sup);
		return false;
	}
	resolve_reshard(sup);
	wanted = shape_wanted(&sup->node.settings, &sup->segments.node_map->shape);
	if (nodepage_refuses(sup->segments.node_map, &wanted, arena_layout_hash(), reason,
			     sizeof(reason)) ||
	    is_rule_changed(sup, reason, sizeof(reason))) {
		recover_instead(sup, reason, open_wal);
		return false;
	}
	sup->node.settings.shards = (int)wanted.shards;
	sup->node.settings.proxies = (int)wanted.proxies;
	sup->node.settings.arena_gib = (int)(wanted.arena_bytes >> 30);
	log_info("taking over the shared memory of the previous instance (%u shards)",
		 sup->segments.node_map->shape.shards);
	return true;
}

void nodepage_complete(const struct node *node)
{
	struct supervisor *sup = supervisor_of(node);
	struct nodepage *page = sup->segments.node_map;

	page->shape.proxies = sup->node.proxies;
	/* The count comes last, so that the page is valid if this process is killed in between. */
	memcpy(page->commands.fingerprint, command_numbers()->fingerprint,
	       sizeof(page->commands.fingerprint));
	__atomic_store_n(&page->commands.count, command_numbers()->count, __ATOMIC_RELEASE);
	if (!nodepage_is_torn(&sup->node))
		atomic_store_explicit(&page->state, NODEPAGE_WHOLE, memory_order_release);
}

void nodepage_note_saved(struct supervisor *sup)
{
	if (page_state(sup) == NODEPAGE_WHOLE)
		atomic_store_explicit(&sup->segments.node_map->state, NODEPAGE_SAVED,
				      memory_order_release);
}

void nodepage_abandon(struct supervisor *sup)
{
	atomic_store_explicit(&sup->segments.node_map->state, NODEPAGE_NEW, memory_order_release);
}

bool nodepage_is_torn(const struct node *node)
{
	return atomic_load_explicit(&supervisor_of(node)->segments.node_map->state,
				    memory_order_relaxed) == NODEPAGE_TORN;
}

void nodepage_tear(struct supervisor *sup, const char *name, int err)
{
	struct nodepage *page = sup->segments.node_map;

	log_warn("the service manager did not store '%s' (%s): a restart of the service will "
		 "start %s",
		 name, strerror(-err),
		 sup->node.settings.appendonly ? "with a recovery from disk, which takes longer"
					       : "empty");
	atomic_store_explicit(&page->state, NODEPAGE_TORN, memory_order_release);
}

_Atomic uint64_t *nodepage_wal_state(const struct node *node)
{
	return &supervisor_of(node)->segments.node_map->log;
}
