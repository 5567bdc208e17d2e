/* The mesh's end of the socket to a worker (crdt/port.h), and its view of that shard. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "core.h"

/* Between polls while deltas are being merged. Bounds the delay of an acknowledgement. */
enum { POLL_US = 2000 };

struct mesh_stream *mesh_attach_worker(struct mesh *m, unsigned shard)
{
	BH_ASSERT(shard < m->self.shards && m->port[shard].stream == NULL);
	struct port *port = &m->port[shard];
	port->stream = mem_calloc(1, sizeof(*port->stream));
	port->stream->port = port;
	port->wants_poll = true;
	return port->stream;
}

void port_detach(struct mesh *m, struct port *port)
{
	fifo_free(&port->stream->in);
	fifo_free(&port->stream->out);
	mem_free(port->stream);
	port->stream = NULL;
	port->is_ready = port->is_polling = port->is_sleeping = port->is_withdrawn = false;
	port->heard_ms = port->settled_ms = 0;
	buf_free(&port->dump.state);
	port->dump.stage = DUMP_NONE;
	PARTSET_RANGE (p, &m->repairing, port->first, port->end)
		repair_cancel(m, p);
	causal_abandon_round(m);
}

bool ports_have_reported(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!m->port[i].has_reported)
			return false;
	}
	return true;
}

uint64_t port_durable_lsn(const struct port *port)
{
	bool has_wal = atomic_load_explicit(&port->page->log.number, memory_order_acquire) != 0;
	return has_wal ? load_acquire(&port->page->log.stable) : UINT64_MAX;
}

/* Recovery runs an escrowed part again under a new dot unless the WAL has it, so a peer's copy
 * would be a second one. The agent saves only parts that have not run when it looks, which is after
 * the bound has been raised: a part that had run before this check is covered or never saved. */
static bool may_be_redone(const struct mesh *m, const struct log_words *log)
{
	if (m->escrow_key_bound == NULL || FAULT_BREAKS("mesh.escrow"))
		return false;
	uint64_t bound = atomic_load(m->escrow_key_bound);
	uint64_t synced_key = load_acquire(&log->synced_key);
	uint64_t last_key = __atomic_load_n(&log->last_key, __ATOMIC_RELAXED);
	return bound != 0 && (load_acquire(&log->open_key) <= bound ||
			      (synced_key < bound && synced_key < last_key));
}

bool port_sends_only_durable(const struct mesh *m, const struct port *port)
{
	return m->sends_only_durable || may_be_redone(m, &port->page->log);
}

static void end_batch(struct port *port)
{
	if (port->open_batch != 0)
		wire_end_section(&port->stream->out.buf, port->open_batch);
	port->open_batch = 0;
}

void port_put_delta(struct port *port, struct slice delta)
{
	struct buf *out = &port->stream->out.buf;
	if (out->len - port->open_batch + delta.len > CHUNK_BYTES)
		end_batch(port);
	if (port->open_batch == 0)
		port->open_batch = port_begin(out, PORT_DELTAS);
	wire_put_bytes(out, delta);
	port->wants_poll = true;
}

void port_put(struct port *port, enum port_type type, struct slice fields)
{
	struct buf *out = &port->stream->out.buf;
	end_batch(port);
	size_t begin = port_begin(out, type);
	buf_append(out, fields.ptr, fields.len);
	wire_end_section(out, begin);
}

/* The shorter of the state and the queued output is copied into the buffer of the other. */
void port_put_state(struct port *port, struct buf *state)
{
	struct fifo *out = &port->stream->out;
	if (state->len <= fifo_len(out)) {
		port_put(port, PORT_STATE_PUT, slice_of_buf(state));
		return;
	}
	end_batch(port);
	size_t begin = port_begin(&out->buf, PORT_STATE_PUT) - out->head;
	struct slice queued = fifo_bytes(out);
	buf_reserve(state, queued.len);
	memmove(state->data + queued.len, state->data, state->len);
	memcpy(state->data, queued.ptr, queued.len);
	state->len += queued.len;
	wire_end_section(state, begin);
	fifo_free(out);
	out->buf = *state;
	buf_init(state);
}

void port_flush(struct mesh *m, struct port *port)
{
	if (port->stream == NULL)
		return;
	end_batch(port);
	if (port->is_ready && !port->is_sleeping && m->links > 0 && m->now.mono_us >= m->batch_us) {
		port_put(port, PORT_SLEEP,
			 (struct slice){ (const uint8_t *)&port->committed,
					 sizeof(port->committed) });
		port->is_sleeping = true;
	}
	if (!port->wants_poll || port->is_polling)
		return;
	if (elapsed_us(m, port->polled_us) < POLL_US) {
		wake_in(m, POLL_US - elapsed_us(m, port->polled_us));
		return;
	}
	port_put(port, PORT_POLL, (struct slice){ 0 });
	port->wants_poll = false;
	port->is_polling = true;
	port->polled_us = m->now.mono_us;
	port->polled_roster = causal_has_leftovers(m) ? 0 : members_roster(m);
}

static unsigned read_partition(const struct port *port, struct wire *in)
{
	unsigned p = wire_u8(in);
	return wire_require(in, p >= port->first && p < port->end) ? p : port->first;
}

static void note_own_stamp(struct mesh *m, unsigned p, uint64_t stamp)
{
	m->partition[p].own_last = max_u64(m->partition[p].own_last, stamp);
	partset_add(&m->written, p);
}

/* Returns false if only the worker can tell what was written next. */
static bool scan_chunk(struct mesh *m, struct port *port, uint64_t *count)
{
	if (!backlog_read(port->page, port->scanned, CHUNK_BYTES, &port->chunk))
		return false;
	uint64_t end = port->scanned + port->chunk.len;
	struct wire records = wire_of(slice_of_buf(&port->chunk));
	struct backlog_record record;
	while (backlog_next(&records, &record) && record.kind != BACKLOG_OMITTED) {
		if (record.kind == BACKLOG_OWN) {
			struct wire head = wire_of(record.payload);
			unsigned p = read_partition(port, &head);
			struct span span = wire_span(&head);
			if (head.is_bad)
				return false;
			stored_add(&m->partition[p].fed, &span);
			note_own_stamp(m, p, span.last);
		}
		port->scanned = end - records.left;
		++*count;
	}
	return port->chunk.len > 0 && port->scanned == end;
}

/* Own writes are noted before they leave, since the peers' next deltas depend on them. */
bool port_scan(struct mesh *m, struct port *port, uint64_t *count)
{
	if (!port->has_reported)
		return false;
	uint64_t before = port->committed;
	port->committed_done = load_acquire(&port->page->replica.committed_done);
	port->committed = load_acquire(&port->page->replica.committed);
	while (port->is_ready && port->scanned < port->committed) {
		if (!scan_chunk(m, port, count)) {
			port->wants_poll = true;
			break;
		}
	}
	return port->committed != before;
}

static void note_vector(struct mesh *m, unsigned p, const struct vector *v)
{
	stored_set(&m->partition[p].applied, v);
	causal_note_vector(m, p);
	if (v->count == 0)
		return;
	stored_join(&m->partition[p].fed, v);
	for (uint64_t i = 0; i < v->count; i++) {
		unsigned node_id = stamp_node(v->span[i].last);
		origins_add(m, &m->origins.seen, node_id);
		if (node_id == m->self.node_id)
			note_own_stamp(m, p, v->span[i].last);
	}
	for (unsigned i = 0; i < m->links; i++) {
		partset_add(&m->link[i]->ack.changed, p);
		report_note_applied(m, m->link[i], p);
	}
}

/* Writes that the worker has lost may still be queued on any connection, and peers rely on vectors
 * that no longer hold. Reconnecting discards both, so within a link vectors only grow. */
static void begin_epoch(struct mesh *m, const struct port *port)
{
	if (FAULT_BREAKS("mesh.epoch"))
		return;
	m->self.epoch++;
	for (unsigned i = 0; i < m->connections; i++) {
		if (m->connection[i]->phase >= PHASE_HELLO_SENT)
			connection_end(m, m->connection[i], PEER_BYE_FAILED,
				       "shard %u of node %u was reloaded; reconnecting",
				       port->shard, m->self.node_id);
	}
}

static void on_vectors(struct mesh *m, struct port *port, struct wire *in)
{
	uint64_t clock_ms = wire_u64(in);
	uint64_t position = wire_u64(in);
	port->vectors_lsn = wire_u64(in); /* vectors are reported whether durable or not */
	bool had_data = wire_u8(in) != 0;
	uint64_t arena_epoch = load_acquire(&port->page->arena_epoch);
	bool has_lost = !port->is_ready && port->has_reported && arena_epoch != port->arena_epoch;
	while (in->left > 0) {
		struct vector v;
		unsigned p = read_partition(port, in);
		if (!wire_vector(in, &v))
			break;
		if (!port->is_ready) {
			has_lost |= !vector_includes(&v, stored_get(&m->partition[p].applied));
			stored_free(&m->partition[p].fed);
			m->partition[p].own_last = 0;
			partset_remove(&m->written, p);
		}
		note_vector(m, p, &v);
		partset_add(&m->releasable, p);
	}
	if (has_lost)
		begin_epoch(m, port);
	if (!wire_require(in, port->is_polling))
		return;
	if (!port->is_ready) {
		port->arena_epoch = arena_epoch;
		port->scanned = 0;
		holdings_on_port_ready(m, port);
	}
	port->scanned = max_u64(port->scanned, position);
	port->clock_ms = clock_ms;
	port->roster = port->polled_roster;
	port->answered_us = port->polled_us;
	port->is_polling = false;
	port->is_ready = port->has_reported = true;
	m->had_data |= had_data;
	if (m->had_data)
		origins_add(m, &m->origins.with_data, m->self.node_id);
	else if (ports_have_reported(m))
		origins_add(m, &m->origins.without_data, m->self.node_id);
}

static void on_cut(struct mesh *m, struct port *port, struct wire *in)
{
	uint64_t number = wire_u64(in), position = wire_u64(in);
	port->vectors_lsn = wire_u64(in);
	(void)wire_require(in, m->causal != NULL && port->is_ready);
	while (in->left > 0) {
		struct vector v;
		unsigned p = read_partition(port, in);
		if (!wire_vector(in, &v))
			break;
		note_vector(m, p, &v);
		partset_add(&m->releasable, p);
	}
	if (in->is_bad)
		return;
	port->scanned = max_u64(port->scanned, position);
	port->committed_done = load_acquire(&port->page->replica.committed_done);
	port->committed = max_u64(port->committed, position);
	causal_on_shard_cut(m, port, number, position);
}

static void on_refused(struct mesh *m, struct port *port, struct wire *in)
{
	struct vector v;
	unsigned request = wire_u8(in);
	unsigned p = read_partition(port, in);
	unsigned refusal = wire_u8(in);
	(void)wire_vector(in, &v);
	if (!wire_require(in, refusal != REFUSAL_NONE && refusal < REFUSAL__COUNT))
		return;
	if (request == PORT_STATE_GET) {
		if (wire_require(in, port->dump.stage == DUMP_REQUESTED))
			transfer_refuse(port, refusal);
		return;
	}
	causal_note_refusal(m);
	/* A gap is the echo of an earlier refusal: these deltas were already on their way. */
	if (refusal == REFUSAL_GAP)
		repair_cancel(m, p);
	else
		repair_pause(m, p, refusal, stored_get(&m->partition[p].fed),
			     request == PORT_STATE_PUT);
	if (!FAULT_BREAKS("mesh.retry"))
		stored_set(&m->partition[p].fed, &v);
}

static bool on_message(struct mesh *m, struct port *port, struct slice message)
{
	struct wire in = wire_of(message);
	switch (wire_u8(&in)) {
	case PORT_VECTORS:
		on_vectors(m, port, &in);
		break;
	case PORT_WAKE:
		port->is_sleeping = false;
		break;
	case PORT_STATE:
		transfer_on_dump(port, &in);
		break;
	case PORT_REFUSED:
		on_refused(m, port, &in);
		break;
	case PORT_CUT:
		on_cut(m, port, &in);
		break;
	case PORT_ROUND_DECLINED:
		causal_on_declined(m, &in);
		break;
	case PORT_DROPPED:
		release_on_dropped(m, port, &in);
		break;
	case PORT_AUDITED:
		audit_relay_on_answer(m, port, &in);
		break;
	default:
		return false;
	}
	return wire_require(&in, in.left == 0);
}

void port_read(struct mesh *m, struct port *port)
{
	struct mesh_stream *s = port->stream;
	while (!s->is_finished && fifo_len(&s->in) >= sizeof(uint32_t)) {
		struct wire in = wire_of(fifo_bytes(&s->in));
		uint64_t len = wire_word(&in, sizeof(uint32_t));
		if (len <= PORT_MESSAGE_MAX && len > in.left)
			return;
		if (len > PORT_MESSAGE_MAX || !on_message(m, port, wire_take(&in, len))) {
			status_log(m, true, "malformed message from worker %u", port->shard);
			s->is_finished = true;
			return;
		}
		fifo_consume(&s->in, sizeof(uint32_t) + len);
	}
}
