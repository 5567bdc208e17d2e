/* Sends records from the local backlogs to one peer. The backlog is the only queue.
 *
 * A cursor normally passes each record once and sends this node's deltas and messages. PEER_PULL
 * rewinds it: until it is back, it also sends the deltas of any origin that the peer lacks and can
 * apply.
 *
 * A transaction that is not durable leaves in one message, so that a power failure here leaves no
 * half of it on the peer. Every shard runs cross-shard transactions in key order, so the one with
 * the lowest key can always bring all its participants' cursors to its parts.
 *
 * A primary of all keys sends all shards' records up to a cut in one message, so that its replicas
 * can stay prefixes of its history. It says when a message ends elsewhere (prefix/peer_cuts.c).
 *
 * A large transaction is sent in two passes. The first reads its deltas from the backlog in pieces,
 * as the link has room, and leaves the cursor alone. The second is the ordinary one, with stubs in
 * place of the deltas, so all the rules above hold for any size.
 *
 * Invariant: a cursor is never ahead of `live` or `published`, so a replay repeats no published
 * message. A partition is replayed only while its cursor has a replay end.
 */
#include "sync/sync.h"

#include "bulkhead/base/scratch.h"
#include "bulkhead/store/channels.h"
#include "bulkhead/store/tx.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

/* Most backlog bytes to pass in one step, sent or not. */
enum { PASS_BYTES_MAX = 4 * WINDOW_BYTES };
enum { BATCH_BYTES_MIN = CHUNK_BYTES / 16 };
/* A transaction whose deltas on one shard take more leaves in pieces. */
enum { WHOLE_FRAME_BYTES_MAX = 1 << 20, DELTA_PIECE_BYTES = 64 << 10 };
/* A peer that merges large deltas more slowly than this counts as stalled. */
enum { MERGED_BYTES_PER_US = 2 };
/* The records up to a cut leave without the rest if they exceed this. */
enum { CUT_BYTES_MAX = 32 << 20 };
/* With appendfsync always, they wait for one slow disk this long. No client has had its replies. */
enum { DISK_PATIENCE_US = 100 * 1000 };

struct reader {
	struct worker_channel *channel;
	struct cursor *cursor;
	uint64_t durable_lsn;
	bool sends_only_durable;
	struct wire rest;
	struct backlog_record head;
	uint64_t head_bytes; /* 0: not decoded yet */
};

struct batch {
	struct mesh *m;
	struct peer_link *link;
	struct buf *out; /* the message, which begins at `begin` and takes the pieces */
	size_t begin;
	struct buf *records; /* the same, or link_push.unsent while they wait for a cut */
	uint64_t passed;
	uint64_t room;
	bool marks_parts;
	struct reader *reader; /* by shard */
	struct buf head, part; /* of the piece that is being made */
};

void push_open(const struct mesh *m, struct peer_link *l)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct cursor *c = &l->push.cursor[i];
		c->position = c->live = c->published =
			load_acquire(&m->channel[i].page->replica.committed);
	}
}

void push_on_pull(struct peer_link *l, struct wire *in)
{
	while (in->left > 0) {
		struct vector v;
		unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		if (partset_has(&l->push.replaying, p) ||
		    !vector_includes(&v, stored_get(&l->push.theirs[p])))
			l->push.resume[p] = 0;
		stored_set(&l->push.theirs[p], &v);
		partset_remove(&l->push.replaying, p);
		partset_add(&l->push.requested, p);
		l->push.has_more = true;
	}
}

static void begin_replay(struct peer_link *l, const struct worker_channel *channel)
{
	struct cursor *c = &l->push.cursor[channel->shard];
	if (c->replay_end != 0 || !channel->has_reported ||
	    partset_next(&l->push.requested, channel->first) >= channel->end)
		return;
	c->replay_end = load_acquire(&channel->page->replica.committed);
	c->replayed_frame = (struct frame){ 0 };
	size_t begin = peer_begin(link_out(l), PEER_REPLAY_BEGIN);
	PARTSET_RANGE (p, &l->push.requested, channel->first, channel->end) {
		wire_put_u8(link_out(l), p);
		partset_remove(&l->push.requested, p);
		partset_add(&l->push.replaying, p);
		c->position = num_min(c->position, l->push.resume[p]);
		l->push.resume[p] = c->replay_end;
	}
	wire_end_section(link_out(l), begin);
}

static void end_replay(struct peer_link *l, const struct worker_channel *channel)
{
	size_t begin = peer_begin(link_out(l), PEER_REPLAY_END);
	PARTSET_RANGE (p, &l->push.replaying, channel->first, channel->end) {
		wire_put_u8(link_out(l), p);
		partset_remove(&l->push.replaying, p);
	}
	wire_end_section(link_out(l), begin);
	l->push.cursor[channel->shard].replay_end = 0;
}

/* Returns the position up to which records may be sent. */
static uint64_t end_of(const struct cursor *c, const struct worker_channel *channel)
{
	return c->limit != 0 ? num_min(c->limit - 1, channel->committed) : channel->committed;
}

static bool is_at_end(const struct cursor *c, const struct worker_channel *channel)
{
	return c->position >= end_of(c, channel);
}

static void move_to(struct cursor *c, uint64_t position)
{
	c->position = position;
	c->live = num_max(c->live, position);
	c->published = num_max(c->published, position);
}

/* Returns the record at the cursor, or NULL at the end. Of a large delta it has only the head. */
static const struct backlog_record *peek(struct reader *r)
{
	struct cursor *c = r->cursor;
	struct worker_channel *channel = r->channel;
	while (r->head_bytes == 0) {
		if (is_at_end(c, channel))
			return NULL;
		if (c->replay_end == 0 && channel_has_only_merged(channel, c->position)) {
			move_to(c, end_of(c, channel));
		} else if (backlog_next(&r->rest, &r->head) ||
			   channel_read_backlog(channel, c->position, WHOLE_FRAME_BYTES_MAX,
						&r->head, &r->rest)) {
			r->head_bytes = r->head.bytes;
		} else {
			/* Overwritten. Live deltas after a gap are useless: the peer will pull. */
			uint64_t oldest = load_acquire(&channel->page->replica.begin);
			bool continues = c->replay_end != 0 && oldest > c->position;
			c->has_skipped = true;
			move_to(c, continues ? oldest : channel->committed);
		}
	}
	return &r->head;
}

/* Returns true if the peer has pulled the delta's partition and lacks it. */
static bool is_pulled(const struct mesh *m, const struct peer_link *l, struct slice bytes,
		      struct delta *ret)
{
	const struct link_push *push = &l->push;
	struct wire head = wire_of(bytes);
	unsigned p = wire_u8(&head);
	if (!partset_has(&push->replaying, p) ||
	    vector_covers(stored_get(&push->theirs[p]), wire_u64(&head)) ||
	    terms_withhold(m, l, p) || !delta_decode(bytes, ret))
		return false;
	/* The backlog outlives a dropped copy, whose writes may have been given up for lost. */
	return m->ownership.factor == 0 ||
	       vector_covers(stored_get(&m->partition[p].fed), ret->span.last);
}

/* Returns true if the peer has pulled the delta, and notes that it gets it. */
static bool replay_takes(const struct mesh *m, struct peer_link *l, const struct reader *r)
{
	struct link_push *push = &l->push;
	struct delta delta;
	if (!is_pulled(m, l, r->head.payload, &delta))
		return false;
	const unsigned p = delta.partition;
	const struct vector *theirs = stored_get(&push->theirs[p]);
	if (!vector_includes(theirs, &delta.context)) {
		push->resume[p] = num_min(push->resume[p], r->cursor->position);
		return false;
	}
	stored_add(&push->theirs[p], &delta.span);
	return true;
}

static bool is_delta(const struct backlog_record *record)
{
	return record->kind == BACKLOG_OWN || record->kind == BACKLOG_MERGED;
}

static bool may_have_subscribers(const struct peer_link *l, struct slice publish)
{
	struct wire in = wire_of(publish);
	unsigned p = wire_u8(&in);
	return wire_u8(&in) != CHANNEL_SHARD || partset_has(&l->ownership.wants, p);
}

static bool is_full(const struct batch *b)
{
	return b->out->len - b->begin >= b->room || b->passed >= PASS_BYTES_MAX ||
	       b->link->push.unsent.len >= CUT_BYTES_MAX;
}

/* ---- pieces ---- */

/* A replay may interrupt the pieces of a live transaction, which then go on where they were. */
static struct frame *frame_at(struct cursor *c)
{
	return c->position < c->live ? &c->replayed_frame : &c->live_frame;
}

/* Finds the transaction that begins with the delta at the cursor. An own one has one delta per
 * partition, in ascending order. */
static struct frame measure_frame(struct batch *b, const struct reader *r)
{
	const uint64_t begin = r->cursor->position;
	uint64_t end = begin + r->head.bytes;
	unsigned partition = r->head.payload.ptr[0];
	struct wire rest = r->rest;
	struct backlog_record next;
	while (r->head.kind == BACKLOG_OWN && end < end_of(r->cursor, r->channel) &&
	       (backlog_next(&rest, &next) ||
		backlog_read_part(r->channel->page, end, 0, 1, &b->head, &next)) &&
	       next.kind == BACKLOG_OWN && next.lsn == r->head.lsn &&
	       next.payload.ptr[0] > partition) {
		partition = next.payload.ptr[0];
		end += next.bytes;
	}
	const bool is_large = end - begin > WHOLE_FRAME_BYTES_MAX;
	return (struct frame){ begin, end, is_large, .next = is_large ? begin : end };
}

/* Returns true if take() will send the delta. A wrong answer costs only a repair. */
static bool will_send(const struct batch *b, const struct cursor *c,
		      const struct backlog_record *record, struct delta *ret)
{
	const struct link_push *push = &b->link->push;
	if (record->kind == BACKLOG_OWN && c->position >= c->live &&
	    partset_has(&b->link->ownership.wants, record->payload.ptr[0]))
		return delta_decode(record->payload, ret);
	return is_pulled(b->m, b->link, record->payload, ret) &&
	       vector_includes(stored_get(&push->theirs[ret->partition]), &ret->context);
}

/* Sends the frame's next piece, or skips a delta. Returns false if that has been overwritten. */
static bool send_piece(struct batch *b, const struct reader *r, struct frame *f)
{
	const struct shardpage *page = r->channel->page;
	struct backlog_record record;
	struct delta delta;
	if (!backlog_read_part(page, f->next, 0, DELTA_HEAD_BYTES_MAX, &b->head, &record))
		return false;
	if (will_send(b, r->cursor, &record, &delta)) {
		if (!backlog_read_part(page, f->next, f->offset, DELTA_PIECE_BYTES, &b->part,
				       &record))
			return false;
		wire_put_u8(b->out, PEER_ITEM_DELTA);
		delta_put_piece(b->out, delta.head, record.payload_bytes, f->offset,
				record.payload);
		b->link->push.merging_us = num_max(b->link->push.merging_us, b->m->now.mono_us);
		f->offset += record.payload.len;
		if (f->offset < record.payload_bytes)
			return true;
	}
	f->next += record.bytes;
	f->offset = 0;
	return true;
}

/* Returns true once the record at the cursor may be taken, and false if the batch is full. */
static bool send_pieces(struct batch *b, struct reader *r)
{
	struct frame *f = frame_at(r->cursor);
	if (!is_delta(&r->head))
		return true;
	if (r->cursor->position < f->begin || r->cursor->position >= f->end)
		*f = measure_frame(b, r);
	r->cursor->blocked_us = 0;
	while (f->next < f->end && !is_full(b)) {
		if (!send_piece(b, r, f))
			f->next = f->end; /* the peer refuses the stubs, and repairs the gap */
	}
	return f->next >= f->end;
}

static void put_stub(struct batch *b, enum peer_item item, const struct delta *delta,
		     uint64_t length)
{
	struct link_push *push = &b->link->push;
	wire_put_u8(b->records, item);
	delta_put_piece(b->records, delta->head, length, length, (struct slice){ 0 });
	push->merging_us =
		num_max(push->merging_us, b->m->now.mono_us) + length / MERGED_BYTES_PER_US;
	if (b->m->consensus != NULL)
		push->merging_index = b->m->consensus->log.held;
}

/* ---- records ---- */

static void put_record(struct batch *b, struct reader *r)
{
	const struct backlog_record *record = &r->head;
	const enum peer_item delta_item = b->marks_parts ? PEER_ITEM_PART : PEER_ITEM_DELTA;
	struct delta delta;
	if (is_delta(record) && frame_at(r->cursor)->is_large) {
		if (delta_decode(record->payload, &delta))
			put_stub(b, delta_item, &delta, record->payload_bytes);
	} else {
		wire_put_u8(b->records, is_delta(record) ? delta_item : PEER_ITEM_PUBLISH);
		wire_put_bytes(b->records, record->payload);
	}
}

/* Passes the record that peek() returned. */
static void take(struct batch *b, struct reader *r)
{
	struct cursor *c = r->cursor;
	const struct backlog_record *record = &r->head;
	bool is_live = c->position >= c->live;
	bool sends = c->replay_end != 0 && is_delta(record) && replay_takes(b->m, b->link, r);
	if (record->kind == BACKLOG_OWN && is_live) {
		struct wire head = wire_of(record->payload);
		sends |= partset_has(&b->link->ownership.wants, wire_u8(&head));
		c->taken_ms = tx_stamp_ms(wire_u64(&head));
	} else if (record->kind == BACKLOG_PUBLISH) {
		sends = (c->position >= c->published || FAULT_BREAKS("mesh.publish_once")) &&
			!holds_messages_for(b->m, b->link) &&
			may_have_subscribers(b->link, record->payload);
	}
	if (sends)
		put_record(b, r);
	c->has_skipped |= record->kind == BACKLOG_OMITTED;
	move_to(c, c->position + r->head_bytes);
	c->blocked_us = 0;
	b->passed += r->head_bytes;
	r->head_bytes = 0;
}

/* Passes the records of one WAL frame, as far as a message can hold them. */
static void take_frame(struct batch *b, struct reader *r)
{
	uint64_t lsn = r->head.lsn, key = r->head.key;
	while (b->out->len - b->begin + b->link->push.unsent.len < WHOLE_DELTA_BYTES_MAX &&
	       peek(r) != NULL && r->head.lsn == lsn && r->head.key == key && send_pieces(b, r))
		take(b, r);
}

static bool awaits_fsync(const struct reader *r)
{
	return r->sends_only_durable && r->head.lsn >= r->durable_lsn &&
	       !FAULT_BREAKS("mesh.durable");
}

/* A primary's shard has its part in the backlog before any other commits. So a crashed one without
 * further records was only read, although it ends the transaction only after its recovery. */
static bool has_no_more_parts(const struct mesh *m, const struct reader *r)
{
	const struct channel_crash *crash = &r->channel->crash;
	return (m->crashes.abandoned_shards >> r->channel->shard & 1) && crash->is_stopped &&
	       r->cursor->position >= crash->backlog_end;
}

static bool take_cross_shard(struct batch *b, uint64_t key, uint64_t shards)
{
	for (unsigned i = 0; i < b->m->self.shards; i++) {
		struct reader *r = &b->reader[i];
		if (!(shards >> i & 1) || has_no_more_parts(b->m, r))
			continue;
		if ((peek(r) != NULL ? r->head.key : r->channel->committed_done) < key ||
		    (peek(r) != NULL && r->head.key == key && awaits_fsync(r)))
			return false;
	}
	bool has_pieces = true;
	for (unsigned i = 0; i < b->m->self.shards; i++) {
		struct reader *r = &b->reader[i];
		if ((shards >> i & 1) && peek(r) != NULL && r->head.key == key)
			has_pieces &= send_pieces(b, r);
	}
	if (!has_pieces)
		return true;
	uint64_t before = b->passed;
	for (unsigned i = 0; i < b->m->self.shards; i++) {
		struct reader *r = &b->reader[i];
		if ((shards >> i & 1) && peek(r) != NULL && r->head.key == key)
			take_frame(b, r);
	}
	return b->passed != before;
}

/* A shard that is down must not hold up the durable writes of the others, unless a successor would
 * then be left with a part of a transaction. */
static bool may_split(const struct batch *b, const struct reader *r)
{
	return r->head.lsn < r->durable_lsn &&
	       (!prefix_applies(b->m) || r->cursor->position < r->cursor->live);
}

/* Returns false if the record at the cursor has to wait. */
static bool take_next(struct batch *b, struct reader *r)
{
	/* A message of a cross-shard transaction can announce a write on another shard. */
	if (r->head.kind == BACKLOG_PUBLISH && r->head.shards != 0 && awaits_fsync(r))
		return false;
	if (!is_delta(&r->head) || may_split(b, r)) {
		if (send_pieces(b, r))
			take(b, r);
		return true;
	}
	if (awaits_fsync(r))
		return false;
	if (r->head.shards != 0)
		return take_cross_shard(b, r->head.key, r->head.shards);
	take_frame(b, r);
	return true;
}

/* Returns true if the record at the cursor, or another part of its transaction, is not durable. */
static bool awaits_disk(struct batch *b, const struct reader *r)
{
	for (unsigned i = 0; i < b->m->self.shards; i++) {
		struct reader *other = &b->reader[i];
		if ((r->head.shards >> i & 1) && peek(other) != NULL && awaits_fsync(other))
			return true;
	}
	return awaits_fsync(r);
}

static void fill(struct batch *b)
{
	unsigned shards = b->m->self.shards, first = b->link->push.first_shard++;
	uint64_t before;
	do {
		before = b->passed;
		for (unsigned i = 0; i < shards; i++) {
			struct reader *r = &b->reader[(first + i) % shards];
			bool goes_on = true;
			while (goes_on && !is_full(b) && peek(r) != NULL)
				goes_on = take_next(b, r);
			if (goes_on)
				continue;
			r->cursor->awaits_disk = awaits_disk(b, r);
			if (r->cursor->blocked_us == 0)
				r->cursor->blocked_us = b->m->now.mono_us;
		}
	} while (b->passed != before);
}

/* Returns true if the shard's first open transaction, which it has synced, is final (log/parts.h).
 * One participant's verdict is enough unless it may rest on an escrow: recovery could then run this
 * part again because a third shard lacks its own. */
static bool is_known_final(const struct mesh *m, unsigned shard, const struct log_part *part)
{
	bool is_final_for_one = false, is_next_for_all = true;
	if (part->key != part->last_key)
		return false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct log_words *log = &m->channel[i].page->log;
		if (i == shard || !(part->shards >> i & 1))
			continue;
		const bool is_synced = load_acquire(&log->synced_key) >= part->key;
		const uint64_t open_key = load_acquire(&log->open_key);
		is_final_for_one |= is_synced && open_key > part->key;
		is_next_for_all &= is_synced && open_key >= part->key;
	}
	const bool may_be_escrowed =
		m->escrow_key_bound != NULL && part->key <= *m->escrow_key_bound;
	return is_next_for_all || (is_final_for_one && !may_be_escrowed);
}

/* A worker may crash before it learns that a transaction is final. Other shards have acknowledged
 * later writes by then, which must not wait for its successor. */
static uint64_t find_durable_lsn(const struct mesh *m, const struct worker_channel *channel)
{
	const struct log_words *log = &channel->page->log;
	const uint64_t stable = channel_durable_lsn(channel);
	if (!channel->crash.is_stopped)
		return stable;
	const uint64_t head = __atomic_load_n(&log->part_head, __ATOMIC_RELAXED);
	const uint64_t tail = __atomic_load_n(&log->part_tail, __ATOMIC_RELAXED);
	uint64_t lsn = stable;
	for (uint64_t i = head; i < tail && i - head < LOG_PARTS_MAX; i++) {
		const struct log_part part = log->part[i % LOG_PARTS_MAX];
		if (part.end > load_acquire(&log->synced) ||
		    !is_known_final(m, channel->shard, &part))
			break;
		lsn = num_max(lsn, part.end);
	}
	atomic_thread_fence(memory_order_acquire); /* a running worker overwrites the parts */
	return channel->page->is_recovering ? lsn : stable;
}

/* A peer that refuses merges would ask for the same replay without end. */
uint64_t push_oldest_unsent(const struct mesh *m, const struct worker_channel *channel)
{
	uint64_t oldest = UINT64_MAX;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		const struct cursor *c = &l->push.cursor[channel->shard];
		if (sends_writes_to(m, l))
			oldest = num_min(oldest,
					 l->report.refusal == REFUSAL_NONE ? c->position : c->live);
	}
	return oldest;
}

/* ---- cuts ---- */

static bool is_replaying(const struct mesh *m, const struct link_push *push)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (push->cursor[i].replay_end != 0)
			return true;
	}
	return false;
}

static bool has_reached_cut(const struct mesh *m, const struct link_push *push)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct cursor *c = &push->cursor[i];
		const bool is_excused = m->sends_only_durable && c->blocked_us != 0 &&
					c->awaits_disk &&
					(elapsed_us(m, c->blocked_us) > DISK_PATIENCE_US ||
					 m->channel[i].crash.is_stopped);
		if (c->position + 1 != c->limit && !is_excused)
			return false;
	}
	return true;
}

/* A cursor that has skipped records can be beyond every cut so far. It then waits for the next. */
static void choose_cut(const struct mesh *m, struct link_push *push, uint64_t room)
{
	uint64_t from[BH_SHARDS_MAX];
	bool is_beyond = false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct cursor *c = &push->cursor[i];
		is_beyond |= c->live + 1 > c->limit;
		c->limit = num_max(c->limit, c->live + 1);
		from[i] = c->limit - 1;
	}
	const bool replays = is_replaying(m, push);
	push->lacks_cut |= is_beyond;
	if (!replays && !push->lacks_cut && !has_reached_cut(m, push))
		return;
	const uint64_t *cut =
		live_cuts_choose(&m->live_cuts, m->self.shards, from, replays ? UINT64_MAX : room);
	push->lacks_cut &= cut == NULL;
	for (unsigned i = 0; i < m->self.shards && cut != NULL; i++)
		push->cursor[i].limit = cut[i] + 1;
}

/* Moves the records that have waited into the message, unless the rest of their cut can follow. */
static void end_batch(struct batch *b, size_t empty_len)
{
	const struct mesh *m = b->m;
	struct link_push *push = &b->link->push;
	bool has_skipped = false;
	for (unsigned i = 0; i < m->self.shards; i++)
		has_skipped |= push->cursor[i].has_skipped;
	const bool is_ordered = b->records == &push->unsent && !has_skipped;
	const bool is_at_cut = is_ordered && has_reached_cut(m, push);
	if (is_ordered && !is_at_cut && push->unsent.len < CUT_BYTES_MAX)
		return;
	buf_append(b->out, push->unsent.data, push->unsent.len);
	buf_clear(&push->unsent);
	scratch_shrink(&push->unsent, OUTPUT_BYTES_MAX);
	if (b->marks_parts && !is_at_cut && (has_skipped || b->out->len > empty_len)) {
		wire_put_u8(b->out, PEER_ITEM_DISORDER);
		wire_put_bytes(b->out, (struct slice){ 0 });
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		push->cursor[i].has_skipped = false;
		push->cursor[i].pushed_ms = push->cursor[i].taken_ms;
	}
}

/* ---- a batch ---- */

/* A cursor that waits for a cut is blocked by the shard that lacks a part. */
static void review_cursor(struct mesh *m, struct peer_link *l, const struct worker_channel *channel)
{
	struct cursor *c = &l->push.cursor[channel->shard];
	if (c->replay_end != 0 && c->position >= c->replay_end)
		end_replay(l, channel);
	if (!is_at_end(c, channel)) {
		l->push.has_more = true; /* nothing announces an fsync */
		wake_in(m, num_max(BATCH_US, elapsed_us(m, c->blocked_us) / 4));
	} else if (!prefix_applies(m) || c->position >= channel->committed) {
		c->blocked_us = 0;
	} else if (c->position < m->live_cuts.latest[channel->shard]) {
		c->blocked_us = 0;
		l->push.has_more = true;
		wake_in(m, l->push.unsent.len == 0 && has_reached_cut(m, &l->push) ? 0 : BATCH_US);
	} else if (c->blocked_us == 0) {
		c->blocked_us = m->now.mono_us;
		c->awaits_disk = false;
	}
}

void push_send(struct mesh *m, struct peer_link *l)
{
	struct reader reader[BH_SHARDS_MAX];
	struct batch b = { .m = m, .link = l, .out = link_out(l), .reader = reader };
	b.marks_parts = prefix_applies(m);
	b.room = num_max(flow_room(l), BATCH_BYTES_MIN);
	for (unsigned i = 0; i < m->self.shards; i++) {
		begin_replay(l, &m->channel[i]);
		reader[i] = (struct reader){
			.channel = &m->channel[i],
			.cursor = &l->push.cursor[i],
			/* In strong mode a cut is whole anyway, and leaves before it is durable. */
			.durable_lsn = m->consensus != NULL ? UINT64_MAX
							    : find_durable_lsn(m, &m->channel[i]),
			.sends_only_durable = channel_sends_only_durable(m, &m->channel[i]),
		};
		if (!b.marks_parts && m->causal == NULL)
			l->push.cursor[i].limit = 0;
	}
	if (b.marks_parts)
		choose_cut(m, &l->push, b.room);
	const size_t len_before = b.out->len;
	b.begin = peer_begin(b.out, PEER_BATCH);
	const size_t empty_len = b.out->len;
	b.records = b.marks_parts && !is_replaying(m, &l->push) ? &l->push.unsent : b.out;
	if (b.records == b.out) {
		buf_append(b.out, l->push.unsent.data, l->push.unsent.len);
		buf_clear(&l->push.unsent);
	}
	fill(&b);
	if (is_full(&b))
		wake_in(m, 0);
	end_batch(&b, empty_len);
	buf_free(&b.head);
	buf_free(&b.part);
	wire_end_section(b.out, b.begin);
	if (b.out->len == empty_len)
		b.out->len = len_before;

	l->push.has_more = !partset_is_empty(&l->push.requested);
	for (unsigned i = 0; i < m->self.shards; i++)
		review_cursor(m, l, &m->channel[i]);
}
