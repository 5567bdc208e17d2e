/* Reads the workers' streams, and splits them into the new shards' checkpoints. Each block goes to
 * its file and is loaded into its arena by the code that recovery uses, so both hold the same data.
 *
 * The new arenas are mapped at their final addresses. This process can write nothing of the running
 * shards, so its crash costs only the copy.
 */
#include "export-local.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/ipc/startup.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/log/reshard_stream.h"
#include "bulkhead/log/split.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"

enum { READ_BYTES = 256 << 10, KEEP_BYTES = 1 << 20, FREE_US = 500 };
enum { POLL_MS = 5, REPORT_MS = 1000 };

enum stage { STAGE_HEAD, STAGE_BLOCKS, STAGE_TAIL, STAGE_ENDED };

static struct {
	struct page_set old, new;
	struct split *split;
	struct pollfd socket[BH_SHARDS_MAX];
	unsigned open_streams;
	struct stream {
		enum stage stage;
		struct buf in;
	} stream[BH_SHARDS_MAX];
	struct target {
		struct copy copy;
		void *arena;
		struct checkpoint_reader reader;
	} target[BH_SHARDS_MAX];
	struct buf block;
} b;

static void report(enum reshard_step step, const char *text)
{
	const struct control_reshard msg = { .step = step };
	(void)control_send(STDIN_FILENO, 0, CONTROL_RESHARD, &msg, sizeof(msg), text, strlen(text),
			   -1);
}

static void report_failure(const char *text)
{
	report(RESHARD_FAILED, text);
}

/* ---- the start ---- */

static void take_segment(const struct control_message *msg)
{
	const struct control_segment *seg = (const void *)msg->payload;
	const uint64_t i = seg->index;
	BH_ASSERT(i < BH_SHARDS_MAX);
	if (seg->kind == SEGMENT_CLOCK) {
		const struct clockpage *clock = startup_map(msg, seg, 0, false);
		hash_set_seed(clock->hash_seed);
	} else if (seg->kind == SEGMENT_ARENA) {
		b.target[i].copy.space = seg->bytes;
		b.target[i].arena =
			startup_map(msg, seg, BH_ARENA_BASE + i * BH_ARENA_STRIDE, true);
	} else if (seg->writable) {
		b.new.page[b.new.count++] =
			startup_map(msg, seg, BH_SHARDPAGE_BASE + i * BH_SHARDPAGE_STRIDE, true);
	} else {
		b.old.page[b.old.count++] = startup_map(msg, seg, 0, false);
	}
	close(msg->fd);
}

static void begin(const struct control_message *msg)
{
	const struct reshard_order *order =
		(const void *)(msg->payload + sizeof(struct control_reshard));
	if (order->abi != BH_ABI || order->layout_hash != arena_layout_hash())
		fatal(EX_CONFIG, "bulkhead-export" VERSION_MISMATCH);
	BH_ASSERT(b.open_streams == b.old.count && msg->payload[msg->head.len - 1] == '\0');
	const char *old_rule = (const char *)(order + 1);
	colocate_use(old_rule + strlen(old_rule) + 1);
	b.split = split_create(b.old.count, b.new.count, old_rule);
	for (unsigned i = 0; i < b.new.count; i++) {
		struct target *t = &b.target[i];
		region_advise_huge(t->arena, t->copy.space, order->has_huge_pages != 0);
		copy_format(&t->copy, i, b.new.page[i], t->arena);
		checkpoint_reader_init(&t->reader, &t->copy.sh);
	}
	if (order->has_wal)
		builder_files_open(msg->fd, b.new.count, order->disk_reserve);
	close(msg->fd);
}

static void receive_order(void)
{
	static struct control_message msg;
	const struct control_reshard *order = (const void *)msg.payload;
	while (b.split == NULL) {
		if (control_recv(STDIN_FILENO, &msg) != 1)
			fatal(EX_USAGE, RESHARD_BUILDER_OPTION " needs the orders of bulkheadd");
		if (msg.head.type == CONTROL_SEGMENT)
			take_segment(&msg);
		else if (order->step == RESHARD_STREAM)
			b.socket[b.open_streams++] = (struct pollfd){ msg.fd, POLLIN, 0 };
		else
			begin(&msg);
	}
}

/* ---- the streams ---- */

/* Writes and loads the target's new records. */
static void store(unsigned shard)
{
	struct target *t = &b.target[shard];
	struct shard *sh = &t->copy.sh;
	size_t used;
	split_take(b.split, shard, &b.block);
	if (b.block.len == 0)
		return;
	builder_files_write(shard, &b.block);
	sh->now_ms = clock_real_ms();
	const enum checkpoint_read state =
		checkpoint_read(&t->reader, b.block.data, b.block.len, &used);
	if (state == CHECKPOINT_NO_ROOM)
		fatal(EX_CONFIG, "the data of the new shard %u does not fit into arena-gib", shard);
	if (state == CHECKPOINT_DAMAGED)
		fatal(EX_DATAERR, "cannot load the new shard %u: %s", shard, t->reader.why);
	sh->page->checkpoint.bytes += b.block.len;
	(void)lazyfree_step(sh, FREE_US);
	buf_reset(&b.block, KEEP_BYTES);
}

static void require_valid(bool is_valid, unsigned source)
{
	if (!is_valid)
		fatal(EX_DATAERR, "the copy of shard %u is corrupt", source);
}

/* These three return how many of the n bytes at p they have used; 0 if they need more. */
static size_t take_head(unsigned source, const char *p, size_t n)
{
	struct reshard_head head;
	if (n < sizeof(head))
		return 0;
	memcpy(&head, p, sizeof(head));
	for (unsigned i = 0; i < b.new.count; i++)
		reshard_stream_apply_head(&b.target[i].copy.sh, &head);
	b.stream[source].stage = STAGE_BLOCKS;
	return sizeof(head);
}

static size_t take_block(unsigned source, const char *p, size_t n)
{
	size_t used = 0;
	const enum checkpoint_read state = split_read(b.split, source, p, n, &used);
	if (split_is_outdated(b.split)) {
		report(RESHARD_OUTDATED, "");
		_exit(EX_TEMPFAIL);
	}
	require_valid(state != CHECKPOINT_DAMAGED, source);
	for (unsigned i = 0; i < b.new.count; i++)
		store(i);
	if (state == CHECKPOINT_COMPLETE)
		b.stream[source].stage = STAGE_TAIL;
	return used;
}

static size_t take_tail(unsigned source, const char *p, size_t n)
{
	const struct shard_range targets = split_overlap(source, b.old.count, b.new.count);
	struct reshard_tail tail;
	if (n < sizeof(tail))
		return 0;
	memcpy(&tail, p, sizeof(tail));
	if (n - sizeof(tail) < tail.script_bytes)
		return 0;
	for (unsigned i = targets.first; i <= targets.last; i++) {
		const struct partition_range share =
			split_share(source, b.old.count, i, b.new.count);
		require_valid(reshard_stream_apply_tail(&b.target[i].copy.sh, &tail,
							p + sizeof(tail), share.first, share.end),
			      source);
	}
	b.stream[source].stage = STAGE_ENDED;
	b.socket[source].fd = -1;
	b.open_streams--;
	return n;
}

static void read_stream(unsigned source)
{
	static size_t (*const take[])(unsigned, const char *, size_t) = {
		[STAGE_HEAD] = take_head, [STAGE_BLOCKS] = take_block, [STAGE_TAIL] = take_tail
	};
	struct stream *s = &b.stream[source];
	size_t at = 0;
	buf_reserve(&s->in, READ_BYTES);
	const ssize_t n = read(b.socket[source].fd, s->in.data + s->in.len, READ_BYTES);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0)
		fatal(EX_TEMPFAIL, "worker %u has stopped copying; see the server log", source);
	s->in.len += (size_t)n;
	for (size_t used = 1; used > 0 && at < s->in.len; at += used)
		used = take[s->stage](source, s->in.data + at, s->in.len - at);
	if (at == s->in.len)
		buf_reset(&s->in, KEEP_BYTES);
	else if (at > 0)
		buf_consume(&s->in, at);
}

static void read_streams(void)
{
	uint64_t reported_ms = 0;
	for (bool was_current = false; b.open_streams > 0;) {
		const bool is_current = builder_files_are_current();
		if (is_current != was_current || clock_mono_ms() - reported_ms >= REPORT_MS) {
			report(is_current ? RESHARD_CURRENT : RESHARD_BEHIND, "");
			reported_ms = clock_mono_ms();
			was_current = is_current;
		}
		if (poll(b.socket, b.old.count, POLL_MS) <= 0)
			continue;
		for (unsigned i = 0; i < b.old.count; i++) {
			if (b.socket[i].revents != 0)
				read_stream(i);
		}
	}
}

/* ---- the end ---- */

/* The node's peak is the sum of its shards' peaks, so each inherits a share by its size. */
static void carry_memory_peak(void)
{
	uint64_t peak = 0, used = 0;
	for (unsigned i = 0; i < b.old.count; i++)
		peak += b.old.page[i]->stats.used_memory_peak;
	for (unsigned i = 0; i < b.new.count; i++)
		used += arena_used_bytes(&b.target[i].copy.sh);
	for (unsigned i = 0; i < b.new.count; i++) {
		const uint64_t own = arena_used_bytes(&b.target[i].copy.sh);
		const uint64_t share = used == 0 ? peak / (b.new.count - i)
						 : (uint64_t)((unsigned __int128)peak * own / used);
		b.new.page[i]->stats.used_memory_peak = share;
		peak -= share;
		used -= own;
	}
}

static void finish(void)
{
	uint64_t keys = 0;
	builder_pages_carry(&b.old, &b.new);
	carry_memory_peak();
	for (unsigned i = 0; i < b.new.count; i++) {
		const struct shardpage *page = b.new.page[i];
		const struct checkpoint_facts facts = { .cut = page->checkpoint.cut,
							.operation = page->log.last_key,
							.keys = shardpage_sum(page, page->keys) };
		tx_check_reset(&b.target[i].copy.sh); /* for builder_pages_carry() */
		split_end(b.split, i, &facts);
		store(i);
		keys += facts.keys;
	}
	if (keys != split_keys(b.split))
		fatal(EX_SOFTWARE, "the new shards have %" PRIu64 " keys instead of %" PRIu64, keys,
		      split_keys(b.split));
	builder_files_sync();
}

_Noreturn void builder_run(void)
{
	fatal_set_hook(report_failure);
	receive_order();
	read_streams();
	finish();
	report(RESHARD_BUILT, "");
	/* The supervisor ends this process later: freeing its page tables would take a CPU now. */
	for (;;)
		pause();
}
