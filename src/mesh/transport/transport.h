/* The interface of src/mesh/transport, with a section for each file. */
#ifndef BULKHEAD_MESH_TRANSPORT_TRANSPORT_H
#define BULKHEAD_MESH_TRANSPORT_TRANSPORT_H

#include "state/mesh.h"

/* ---- channel.c ---- */

void channel_put_delta(struct worker_channel *channel, struct slice delta);
void channel_put(struct worker_channel *channel, enum worker_message type, struct slice fields);
/* Completes the message that channel_put_delta() has begun, if any. */
void channel_end_batch(struct worker_channel *channel);
/* Returns true for a state that only names a copy or a diff in the worker. */
bool state_is_reference(struct slice state);
/* May take over the memory of `state`. The caller frees what is left. */
void channel_put_state(struct worker_channel *channel, struct buf *state);
/* Returns the LSN before which the WAL is durable. */
uint64_t channel_durable_lsn(const struct worker_channel *channel);
/* Returns true if what the worker has published so far may leave only once it is durable. */
bool channel_sends_only_durable(const struct mesh *m, const struct worker_channel *channel);
bool channels_have_reported(const struct mesh *m);
/* Returns true once each worker has answered a poll from that time on, and else asks for one. */
bool channels_have_answered(struct mesh *m, uint64_t since_us);
/* Returns true while the worker's disk is too far behind for more pieces of a state sync. */
bool channel_waits_for_disk(const struct mesh *m, struct worker_channel *channel);
/* Returns true if the backlog has only merged deltas between that position and `committed`. Only a
 * replay needs those, so a replica does not read its backlog. */
bool channel_has_only_merged(const struct worker_channel *channel, uint64_t position);
/* Reads a backlog record, and some later ones for backlog_next(), into the channel's `chunk`. Of
 * a delta above `whole_bytes_max` it reads only the head. Returns false if there is no record. */
bool channel_read_backlog(struct worker_channel *channel, uint64_t position,
			  uint64_t whole_bytes_max, struct backlog_record *ret,
			  struct wire *ret_rest);

/* ---- connection.c ---- */

struct mesh_stream *connection_create(struct mesh *m, const char *address);
/* Tells the peer and the operator why. The link stays until the step has handled all input. */
void connection_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
void connection_tick(struct mesh *m, struct mesh_stream *s);
/* Ends the connection and returns false if the peer's clock is too far ahead. */
bool connection_check_clock(struct mesh *m, struct mesh_stream *s, uint64_t wall_ms);
void connection_refuse_duplicate(struct mesh *m, struct mesh_stream *s);
/* Records why the connection ended, and when to dial again. */
void connection_note_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind,
			 const char *cause);

/* ---- durable.c ---- */

/* Asks the peer to confirm when all that it has reported or acknowledged so far is durable. Returns
 * the number of the request. */
uint64_t durable_ask(struct peer_link *l);
/* An answer also stands for all earlier requests. */
static inline bool durable_is_confirmed(const struct peer_link *l, uint64_t request)
{
	return l->durable.confirmed >= request;
}

void durable_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in);
void durable_on_answer(struct peer_link *l, struct wire *in);
/* Answers the peer's request once it can, and reports the syncs that the peer has asked for. */
void durable_step(struct mesh *m, struct peer_link *l);

/* ---- flow.c ---- */

void flow_open(const struct mesh *m, struct peer_link *l);
void flow_on_received(const struct mesh *m, struct peer_link *l, struct wire *in);
/* Before the link's output of a step: confirms its input, and grants credit. */
void flow_confirm(const struct mesh *m, struct peer_link *l);
/* Returns true if only a confirmation shows that the peer reads, not a successful write. */
bool flow_awaits_confirmation(const struct peer_link *l);
/* Returns how many bytes of deltas or states the link takes now, at most WINDOW_BYTES. */
uint64_t flow_room(const struct peer_link *l);
/* Returns how many queued bytes may enter the stream now, at most WINDOW_BYTES. */
uint64_t flow_stream_room(const struct peer_link *l);
/* Returns true if the peer had credit for the message at the head of the link's input. */
bool flow_admits_input(const struct peer_link *l);
/* After a step, if deltas or states are still waiting for the link. */
void flow_note_backlog(const struct mesh *m, struct peer_link *l);
/* Returns true if the link has capacity to spare for messages that may be lost. */
bool flow_takes_hints(const struct mesh *m, const struct peer_link *l);
/* Says what keeps the link's writes waiting, if anything does. */
void flow_describe(const struct mesh *m, const struct peer_link *l, char ret[MESH_ERROR_SIZE]);

/* ---- lanes.c ---- */

void lanes_close(struct peer_link *l);
/* Passes the messages of link_out() to the connection, as far as flow control allows. */
void lanes_flush(struct peer_link *l);
/* Returns the buffer for a message that may overtake those of link_out(). Returns NULL if the
 * caller has to try again in a later step. */
struct buf *lanes_urgent_out(struct peer_link *l);
/* Keeps urgent messages from overtaking those that are in link_out() now. */
void lanes_put_barrier(struct peer_link *l);
/* Returns true if the fragment completes a message. The caller frees it. */
bool lanes_on_fragment(struct peer_link *l, struct wire *in, struct buf *ret_message);

#endif
