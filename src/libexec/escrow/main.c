/* bulkhead-escrow: puts on the disk what shards that are down or busy have not, so that the others
 * need not wait for them (log/escrow.h, ADR 28). The supervisor starts it for one escrow:
 *
 *   SEGMENT … → ESCROW, with the log's directory → [the file is written] → ESCROW_MADE → its end
 *
 * It needs nothing of any worker, and may be killed at any time.
 */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sysexits.h>
#include <unistd.h>

#include "agent.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/log/names.h"

enum {
	AGAIN_MS = 5,
	PATIENCE_MS = 5000, /* for logs that are not synced; who waits will ask again */
};

static void take_segment(struct agent *a, const struct control_segment *seg, int fd)
{
	bool is_page = seg->kind == SEGMENT_SHARDPAGE; /* undo records name its words by address */
	void *p = region_map(fd, is_page ? BH_SHARDPAGE_BASE + seg->index * BH_SHARDPAGE_STRIDE : 0,
			     seg->bytes, seg->writable);
	if (!p)
		fatal(EX_OSERR, "cannot map segment %u/%u: %m", seg->kind, seg->index);
	close(fd);
	BH_ASSERT(seg->index < BH_SHARDS_MAX && a->request_count < BH_LINKS_MAX);
	if (is_page)
		a->shard[seg->index].page = p;
	else if (seg->kind == SEGMENT_REPLIES)
		a->shard[seg->index].replies = p;
	else if (seg->kind == SEGMENT_CLOCK)
		a->clock = p;
	else
		a->requests[a->request_count++] = (struct agent_requests){ *seg, p };
}

/* Returns the log's directory. */
static int take_order(struct agent *a)
{
	static struct control_message msg;
	int got;
	while ((got = control_recv(PROCFD_CONTROL, &msg)) == 1 && msg.head.type == CONTROL_SEGMENT)
		take_segment(a, (const void *)msg.payload, msg.fd);
	if (got != 1 || msg.head.type != CONTROL_ESCROW)
		fatal(EX_USAGE, "no request received: this program is started by bulkheadd");
	memcpy(&a->order, msg.payload, sizeof(a->order));
	if (a->order.abi != BH_ABI)
		fatal(EX_CONFIG, "bulkhead-escrow" VERSION_MISMATCH);
	return msg.fd;
}

static void open_dirs(struct agent *a, int dir)
{
	char name[LOG_NAME_BYTES];
	if (flock(dir, LOCK_EX) != 0) /* the agent of an earlier supervisor may still be dying */
		fatal(EX_OSERR, "cannot lock the WAL directory: %m");
	for (unsigned s = 0; s < a->order.shards; s++) {
		snprintf(name, sizeof(name), "shard-%u", s);
		a->shard[s].dir = openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (a->shard[s].dir < 0) /* which may be why the others need an escrow */
			log_warn("cannot open " LOG_DIR "/%s: %m", name);
	}
}

/* It must say all that the last one did. */
static uint64_t choose_key(const struct agent *a, int dir)
{
	uint64_t key = a->shard[0].page->log.key_base + a->order.key;
	struct escrow last;
	(void)escrow_read(log_open_name(dir, ESCROW_NAME, O_RDONLY), false, &last);
	for (unsigned s = 0; a->order.is_last && s < a->order.shards; s++) {
		if (a->shard[s].page->log.committed_key > key)
			key = a->shard[s].page->log.committed_key;
	}
	return last.head.key > key ? last.head.key : key;
}

static bool fill(struct agent *a, struct escrow *e)
{
	uint64_t until_ms = clock_mono_ms() + (a->order.is_last ? 0 : PATIENCE_MS);
	unsigned shard;
	for (unsigned s = 0; s < a->order.shards; s++)
		a->shard[s].released = a->shard[s].page->log.released;
	while (!survey_all(a, e, &shard)) {
		if (clock_mono_ms() >= until_ms) {
			log_warn("shard %u: WAL not synced; on shards that share a transaction "
				 "with it, later writes are not durable",
				 shard);
			return false;
		}
		(void)poll(NULL, 0, AGAIN_MS);
	}
	e->head.made_ms = clock_real_ms();
	return true;
}

static void save(const struct agent *a, struct escrow *e, int dir)
{
	struct control_escrow_made made = { .bytes = e->parts.len };
	int err = escrow_save(e, dir);
	if (err != 0)
		fatal(EX_IOERR, LOG_DIR "/" ESCROW_NAME " cannot be written: %s", strerror(-err));
	for (unsigned s = 0; s < a->order.shards; s++) {
		made.kept[s] = e->head.kept[s];
		made.owed[s] = e->head.owed[s];
	}
	(void)control_send(PROCFD_CONTROL, 0, CONTROL_ESCROW_MADE, &made, sizeof(made), NULL, 0,
			   -1);
}

int main(void)
{
	static struct agent a;
	static struct escrow e;
	region_require_window();
	log_open("escrow", -1);
	int dir = take_order(&a);
	open_dirs(&a, dir);
	for (unsigned s = 0; s < a.order.shards; s++)
		(void)stand_in(&a, s);
	if (!a.order.keeps_parts || (a.order.key == 0 && !a.order.is_last))
		return EX_OK;
	e.head.key = choose_key(&a, dir);
	if (!fill(&a, &e))
		return EX_TEMPFAIL;
	/* That all logs have everything the next start sees for itself. */
	if (!a.order.is_last || e.parts.len > 0)
		save(&a, &e, dir);
	return EX_OK;
}
