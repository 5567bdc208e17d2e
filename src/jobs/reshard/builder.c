/* Starts bulkhead-export --reshard, connects the workers to it, and keeps what it reports. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/arena.h"

#include "process/spawn.h"
#include "reshard/reshard-local.h"
#include "shm/segments.h"

#define PROGRAM "bulkhead-export"

enum { BACKLOG_BYTES_MAX = 256 << 10 }; /* of a shard */

static void on_message(void *arg, struct control_message *msg)
{
	const struct control_reshard *report = (const void *)msg->payload;
	struct reshard *r = arg;

	if (msg->fd >= 0)
		close(msg->fd);
	if (msg->head.type != CONTROL_RESHARD)
		return;
	r->builder.state = (enum reshard_step)report->step;
	r->builder.heard_ms = clock_mono_ms();
	if (report->step == RESHARD_OUTDATED && !r->failure[0]) {
		r->is_outdated = true;
		reshard_fail(r, "FLUSHDB, FLUSHALL or SWAPDB ran during each copy; "
				"repeat the command when they pause");
	}
	if (report->step == RESHARD_FAILED)
		reshard_fail(r, "%.*s", (int)(msg->head.len - sizeof(*report)),
			     (const char *)(report + 1));
}

static void on_broken(void *arg, const char *why)
{
	reshard_fail(arg, PROGRAM ": %s", why);
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct reshard *r = owner;

	channel_finish(&r->builder.channel);
	reshard_fail(r, PROGRAM " has ended with %s %d",
		     info->si_code == CLD_EXITED ? "exit code" : "signal", info->si_status);
}

/* It has the workers' priority, because they wait for it. Returns 0 or a negative errno. */
static int spawn(struct reshard *r)
{
	char *argv[] = { (char *)PROGRAM, (char *)RESHARD_BUILDER_OPTION, NULL };
	struct helper helper = { .argv = argv, .out = STDERR_FILENO, .hold = STDERR_FILENO };
	int pair[2], err;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	helper.in = pair[1];
	r->builder.child =
		(struct child){ .owner = r, .on_death = on_death, .memory = CHILD_MEMORY_PRIVATE };
	err = child_start(r->sup, &r->builder.child, &helper);
	close(pair[1]);
	if (err != 0) {
		close(pair[0]);
		return err;
	}
	io_set_nonblock(pair[0], true);
	channel_init(&r->builder.channel, r->sup->node.loop, on_message, on_broken, r);
	channel_open(&r->builder.channel, pair[0], 0);
	r->builder.heard_ms = clock_mono_ms();
	return 0;
}

static void send_segments(struct reshard *r)
{
	const struct segments *seg = &r->sup->segments;
	struct channel *to = &r->builder.channel;

	segments_send(to, SEGMENT_CLOCK, 0, CLOCKPAGE_BYTES, false, seg->clock_ro);
	for (uint32_t i = 0; i < r->from; i++)
		segments_send(to, SEGMENT_SHARDPAGE, i, SHARDPAGE_UNDO_OFFSET, false,
			      seg->shard[i].page_ro);
	for (uint32_t i = 0; i < r->to; i++) {
		const struct shard_segments *s = &r->spare.shard[i].segments;

		segments_send(to, SEGMENT_ARENA, i, seg->arena_bytes, true, s->arena);
		segments_send(to, SEGMENT_SHARDPAGE, i, seg->page_bytes, true, s->page);
	}
}

static int connect_worker(struct reshard *r, struct slot *worker)
{
	const struct control_reshard order = { RESHARD_STREAM, r->spare.number };
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	channel_send(&worker->channel, CONTROL_RESHARD_FD, &order, sizeof(order), pair[0]);
	channel_send(&r->builder.channel, CONTROL_RESHARD_FD, &order, sizeof(order), pair[1]);
	close(pair[0]);
	close(pair[1]);
	return 0;
}

void builder_start(struct reshard *r)
{
	struct supervisor *sup = r->sup;
	const struct {
		struct control_reshard head;
		struct reshard_order order;
	} build = { .head.step = RESHARD_BUILD,
		    .order = { .layout_hash = arena_layout_hash(),
			       .abi = BH_ABI,
			       .has_wal = r->has_wal,
			       .has_huge_pages = sup->node.settings.huge_pages,
			       .disk_reserve = r->disk_reserve } };
	struct buf rules = { 0 };
	int err = spawn(r);

	for (uint32_t i = 0; i < r->from && err == 0; i++)
		err = connect_worker(r, &sup->worker[i]);
	if (err != 0) {
		reshard_fail(r, "cannot start " PROGRAM ": %s", strerror(-err));
		return;
	}
	send_segments(r);
	buf_append(&rules, sup->node.settings.colocate, strlen(sup->node.settings.colocate) + 1);
	buf_append(&rules, r->rule, strlen(r->rule) + 1);
	channel_send_tail(&r->builder.channel, CONTROL_RESHARD_FD, &build, sizeof(build),
			  rules.data, rules.len, sup->node.dir_fd);
	buf_free(&rules);
}

unsigned builder_progress(const struct reshard *r)
{
	uint64_t done = 0, all = 0;

	for (uint32_t i = 0; i < r->from; i++) {
		const struct shardpage *page = node_shard_page(&r->sup->node, i);
		const uint64_t weight = (page->usage.data_bytes >> 10) + 1;

		if (page->reshard.number == r->spare.number)
			done += weight * MIN(page->reshard.progress, RESHARD_COPIED);
		all += weight;
	}
	return all != 0 ? (unsigned)(done / all) : 0;
}

bool builder_is_current(const struct reshard *r)
{
	for (uint32_t i = 0; i < r->from; i++) {
		if (node_shard_page(&r->sup->node, i)->reshard.backlog > BACKLOG_BYTES_MAX)
			return false;
	}
	return r->builder.state == RESHARD_CURRENT;
}
