/* Starts bulkhead-export --reshard, connects the workers to it, and keeps what it reports. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/arena.h"

#include "reshard/reshard-local.h"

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

static void on_death(const struct service *s)
{
	struct reshard *r = s->owner;

	channel_finish(&r->builder.channel);
	reshard_fail(r, PROGRAM " has ended with %s", service_ending(s));
}

const struct service_calls builder_calls = { .on_exit = on_death };

/* It has the workers' priority, because they wait for it. Returns 0 or a negative errno. */
static int spawn(struct reshard *r)
{
	int link;
	const struct launch launch = { .args = { RESHARD_BUILDER_OPTION },
				       .in = FD_LINK,
				       .out = STDERR_FILENO,
				       .ret_link = &link,
				       .owner = r };
	const int err = service_spawn(r->node, SERVICE_BUILDER, &launch);

	if (err != 0)
		return err;
	channel_init(&r->builder.channel, r->node->loop, on_message, on_broken, r);
	channel_open(&r->builder.channel, link, 0);
	r->builder.heard_ms = clock_mono_ms();
	return 0;
}

static int connect_worker(struct reshard *r, uint32_t shard)
{
	const struct control_reshard order = { RESHARD_STREAM, r->spare.number };
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	role_send(r->node, ROLE_WORKER, shard, CONTROL_RESHARD_FD, &order, sizeof(order), pair[0]);
	channel_send(&r->builder.channel, CONTROL_RESHARD_FD, &order, sizeof(order), pair[1]);
	close(pair[0]);
	close(pair[1]);
	return 0;
}

void builder_start(struct reshard *r)
{
	const struct node *node = r->node;
	const struct {
		struct control_reshard head;
		struct reshard_order order;
	} build = { .head.step = RESHARD_BUILD,
		    .order = { .layout_hash = arena_layout_hash(),
			       .abi = BH_ABI,
			       .has_wal = r->has_wal,
			       .has_huge_pages = node->settings.huge_pages,
			       .disk_reserve = r->disk_reserve } };
	struct buf rules = { 0 };
	int err = spawn(r);

	for (uint32_t i = 0; i < r->from && err == 0; i++)
		err = connect_worker(r, i);
	if (err != 0) {
		reshard_fail(r, "cannot start " PROGRAM ": %s", strerror(-err));
		return;
	}
	shard_set_send(node, &r->spare, &r->builder.channel);
	buf_append(&rules, node->settings.colocate, strlen(node->settings.colocate) + 1);
	buf_append(&rules, r->rule, strlen(r->rule) + 1);
	channel_send_tail(&r->builder.channel, CONTROL_RESHARD_FD, &build, sizeof(build),
			  rules.data, rules.len, node->dir_fd);
	buf_free(&rules);
}

unsigned builder_progress(const struct reshard *r)
{
	uint64_t done = 0, all = 0;

	for (uint32_t i = 0; i < r->from; i++) {
		const struct shardpage *page = node_shard_page(r->node, i);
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
		if (node_shard_page(r->node, i)->reshard.backlog > BACKLOG_BYTES_MAX)
			return false;
	}
	return r->builder.state == RESHARD_CURRENT;
}
