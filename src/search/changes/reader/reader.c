/* The sockets to the workers, and the batches that come through them.
 *
 * A shard has at most one FETCH or cut unapplied, which limits the memory of both ends. A session
 * outlives a worker: its successor continues from the position that the next FETCH acknowledges.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "reader/reader-local.h"

enum {
	READ_BYTES = 256 << 10,
	KEEP_BYTES = 512 << 10, /* of an empty buffer */
	STEP_RECORDS = 512,     /* of each shard */
	UNACKNOWLEDGED_BYTES = 32 << 10,
	RETRY_MS = 20,
	BUSY_PERIOD_MS = 100,
};

/* The clock puts its numbers above those of an earlier process, whose cuts may still be queued. */
static void begin_session(struct changes_reader *r)
{
	const uint64_t now_ns = clock_mono_ns();
	r->clock = r->clock > now_ns ? r->clock : now_ns;
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		const uint64_t cut = r->views[l->shard].page->search.cut;
		r->clock = r->clock > cut ? r->clock : cut;
		l->is_in_session = false;
	}
	r->session = ++r->clock;
	r->begun_shards = 0;
	r->is_at_cut = false;
	reader_abandon_cut(r);
	for (size_t i = 0; i < r->count; i++)
		reader_begin_scan(r, r->by_id[i]);
}

/* ---- batches ---- */

static void apply_record(struct changes_reader *r, struct worker_link *l, struct wire *in)
{
	const enum changes_record type = wire_u8(in);
	if (type == CHANGES_CATALOG) {
		reader_apply_catalog(r, l, wire_section(in));
		return;
	}
	if (type == CHANGES_ADDED) {
		reader_apply_added(r, l, wire_section(in));
		return;
	}
	if (type == CHANGES_REPLACED) {
		reader_scan_partition(r, wire_u8(in));
		return;
	}
	const struct followed *f = reader_find_index(r, wire_u64(in));
	struct changes_key key = { .name = read_word(in),
				   .is_deadline_only = type == CHANGES_DEADLINE };
	if (type != CHANGES_REMOVE)
		key.deadline_ms = wire_u64(in);
	if (type == CHANGES_PUT)
		key.document = word_of_slice(wire_section(in));
	if (type == CHANGES_REFUSE)
		key.omission = OMISSION_TOO_LARGE;
	if (type == CHANGES_DEFER)
		key.omission = OMISSION_NO_MEMORY;
	BH_ASSERT(!in->is_bad);
	if (f == NULL || f->index == NULL)
		return; /* if shard 0 gets it later, a scan follows */
	r->is_at_cut &= f->unscanned != 0;
	if (type == CHANGES_REMOVE)
		r->host.remove(f->index, key.name);
	else
		r->host.put(f->index, &key);
}

static void end_batch(struct changes_reader *r, struct worker_link *l,
		      const struct batch_head *head)
{
	l->is_fetching &= head->cut != 0;
	if (head->session != r->session)
		return;
	/* A shard that begins the session twice has got a new shardpage. */
	if ((head->flags & BATCH_IS_LOST) ||
	    ((head->flags & BATCH_IS_FIRST) && (r->begun_shards >> l->shard & 1))) {
		r->restarts++;
		begin_session(r);
		return;
	}
	l->received = head->position;
	l->has_news |= (head->flags & (BATCH_HAS_MORE | BATCH_IS_STALLED)) != 0;
	l->is_in_session |= !(head->flags & BATCH_IS_STALLED);
	r->begun_shards |= (uint64_t)l->is_in_session << l->shard;
	if (head->flags & BATCH_IS_STALLED)
		l->retry_ms = r->now_ms + RETRY_MS;
	if (head->cut == 0)
		reader_advance_scan(r, l->shard, head->cursor);
	else if (head->cut == r->cut.number && head->flags != 0)
		reader_abandon_cut(r);
	else if (head->cut == r->cut.number)
		r->cut.missing_shards &= ~(1ull << l->shard);
}

/* Records that were read before a scan began do no harm within a session: if their key has changed
 * since, another record follows. */
static void apply_batch(struct changes_reader *r, struct worker_link *l)
{
	struct wire all = wire_of(slice_of_buf(&l->batches)), in = wire_of(wire_section(&all));
	struct batch_head head;
	(void)wire_u8(&in);
	BH_ASSERT(in.left >= sizeof(head));
	memcpy(&head, in.at, sizeof(head));
	(void)wire_take(&in, sizeof(head) + l->applied);
	const uint64_t left = in.left;
	for (unsigned i = 0; head.session == r->session && in.left > 0; i++) {
		if (i == STEP_RECORDS) {
			l->applied += left - in.left;
			return;
		}
		apply_record(r, l, &in);
	}
	l->applied = 0;
	buf_drain(&l->batches, l->batches.len - all.left, KEEP_BYTES);
	end_batch(r, l, &head);
}

static bool needs_fetch(const struct changes_reader *r, struct worker_link *l)
{
	return !l->is_in_session || l->has_news ||
	       l->received + CHANGES_WINDOW_BYTES / r->shards < l->goal ||
	       l->received - l->acknowledged > UNACKNOWLEDGED_BYTES ||
	       reader_next_scan(r, l) != NULL;
}

/* Between two cuts each shard gets a turn, so that constant searches do not stop a scan. */
static void fetch(struct changes_reader *r)
{
	const bool is_cut_due = reader_is_cut_due(r);
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->fd < 0 || l->is_fetching || r->now_ms < l->retry_ms ||
		    (is_cut_due && !l->has_turn) || !needs_fetch(r, l))
			continue;
		const size_t begin = begin_message(&l->out, CHANGES_FETCH);
		wire_put_u64(&l->out, r->session);
		wire_put_u64(&l->out, r->is_holding ? l->held : l->received);
		reader_request_scan(r, l);
		wire_end_section(&l->out, begin);
		l->acknowledged = l->received;
		l->is_fetching = true;
		l->has_news = l->has_turn = false;
	}
}

/* ---- sockets ---- */

static void watch(const struct changes_reader *r, struct worker_link *l, int operation)
{
	struct epoll_event event = { EPOLLIN | (l->awaits_room ? EPOLLOUT : 0), { .ptr = l } };
	if (epoll_ctl(r->epoll_fd, operation, l->fd, &event) < 0)
		fatal(EX_OSERR, "cannot watch the socket of shard %u: %s", l->shard,
		      strerror(errno));
}

static void disconnect(struct changes_reader *r, struct worker_link *l)
{
	if (l->fd < 0)
		return;
	watch(r, l, EPOLL_CTL_DEL);
	close(l->fd);
	buf_free(&l->in);
	buf_free(&l->out);
	buf_free(&l->batches);
	snapshot_log_clear(&l->snapshots);
	*l = (struct worker_link){ .shard = l->shard,
				   .fd = -1,
				   .catalog = l->catalog,
				   .received = l->received,
				   .held = l->held };
	reader_abandon_cut(r);
	reader_fail_loads(r, l->shard);
}

void changes_connect(struct changes_reader *r, unsigned shard, int fd)
{
	disconnect(r, &r->links[shard]);
	r->links[shard].fd = fd;
	watch(r, &r->links[shard], EPOLL_CTL_ADD);
}

/* Returns false if the first message is incomplete. */
static bool take_message(struct changes_reader *r, struct worker_link *l)
{
	struct wire all = wire_of(slice_of_buf(&l->in)), message = wire_of(wire_section(&all));
	if (all.is_bad)
		return false;
	const enum changes_message type = wire_u8(&message);
	if (type == CHANGES_BATCH && all.left == 0 && l->batches.len == 0) {
		const struct buf empty = l->batches;
		l->batches = l->in;
		l->in = empty;
		return true;
	}
	if (type == CHANGES_BATCH)
		buf_append(&l->batches, l->in.data, l->in.len - all.left);
	else if (type == CHANGES_LOADED)
		reader_take_content(r, l->shard, &message);
	else if (type == CHANGES_SNAPSHOTS)
		reader_take_snapshots(l, &message);
	else
		l->has_news = true;
	buf_drain(&l->in, l->in.len - all.left, KEEP_BYTES);
	return true;
}

static void receive(struct changes_reader *r, struct worker_link *l)
{
	buf_reserve(&l->in, READ_BYTES);
	const ssize_t n = read(l->fd, l->in.data + l->in.len, READ_BYTES);
	if (n > 0)
		l->in.len += (size_t)n;
	else if (n == 0 || (errno != EAGAIN && errno != EINTR))
		disconnect(r, l);
	while (take_message(r, l))
		continue;
}

/* After an error, receive() finds the end of the stream. */
static void send_requests(const struct changes_reader *r, struct worker_link *l)
{
	const ssize_t n = l->out.len > 0 ? write(l->fd, l->out.data, l->out.len) : 0;
	buf_drain(&l->out, n > 0 ? (size_t)n : 0, KEEP_BYTES);
	if (l->awaits_room != (l->out.len > 0)) {
		l->awaits_room = l->out.len > 0;
		watch(r, l, EPOLL_CTL_MOD);
	}
}

static int advance(struct changes_reader *r)
{
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->batches.len > 0)
			apply_batch(r, l);
	}
	if (r->cut.number != 0)
		reader_step_cut(r);
	if (r->cut.number == 0) {
		fetch(r);
		reader_step_cut(r);
	}
	bool has_timer = r->wanted_cut > r->last_cut;
	for (const struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->batches.len > 0)
			return 0;
		has_timer |= r->now_ms < l->retry_ms;
	}
	return has_timer ? RETRY_MS : -1;
}

/* Not while it waits for a shard, whose outage must not hold the writers of the others. */
static void report_busy(struct changes_reader *r)
{
	if (r->now_ms < r->busy_ms + BUSY_PERIOD_MS)
		return;
	r->busy_ms = r->now_ms;
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++) {
		if (l->fd >= 0 && l->out.len == 0)
			wire_end_section(&l->out, begin_message(&l->out, CHANGES_BUSY));
	}
}

int changes_step(struct changes_reader *r, enum changes_intake intake)
{
	const bool wants_events = intake >= CHANGES_TAKE_WRITES;
	struct epoll_event events[BH_SHARDS_MAX];
	const int count = epoll_wait(r->epoll_fd, events, BH_SHARDS_MAX, 0);
	r->now_ms = clock_mono_ms();
	r->may_scan = intake == CHANGES_TAKE_SCANS;
	for (int i = 0; i < count; i++)
		receive(r, events[i].data.ptr);
	const int due_ms = wants_events ? advance(r) : BUSY_PERIOD_MS;
	if (!wants_events || due_ms == 0)
		report_busy(r);
	for (struct worker_link *l = r->links; l < r->links + r->shards; l++)
		send_requests(r, l);
	return due_ms;
}

struct changes_reader *changes_create(const struct changes_host *host,
				      const struct arena_view *views, unsigned shards)
{
	struct changes_reader *r = mem_calloc(1, sizeof(*r) + shards * sizeof(r->links[0]));
	r->host = *host;
	r->views = views;
	r->shards = shards;
	r->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (r->epoll_fd < 0)
		fatal(EX_OSERR, "cannot create an epoll descriptor: %s", strerror(errno));
	list_init(&r->loads);
	for (unsigned i = 0; i < shards; i++)
		r->links[i] = (struct worker_link){ .shard = i, .fd = -1 };
	begin_session(r);
	return r;
}

int changes_fd(const struct changes_reader *r)
{
	return r->epoll_fd;
}

uint64_t changes_restarts(const struct changes_reader *r)
{
	return r->restarts;
}
