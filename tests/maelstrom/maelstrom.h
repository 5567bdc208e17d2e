/* bulkhead-maelstrom: one shard, its replica and the mesh in one process, without a WAL. Clients
 * and peers are reached through Maelstrom's JSON messages (docs/internals/MAELSTROM.md).
 *
 *   main.c       messages on standard input and output
 *   workloads.c  a client's request as a command
 *   node.c       the shard, and its channel to the mesh
 *   replies.c    replies that wait for a majority
 *   transport.c  the mesh's streams over messages that may be lost, repeated or reordered
 */
#ifndef BULKHEAD_MAELSTROM_MAELSTROM_H
#define BULKHEAD_MAELSTROM_MAELSTROM_H

#include <jansson.h>

#include "bulkhead/mesh/mesh.h"
#include "bulkhead/mesh/page.h"

enum { NODES_MAX = MEMBERSHIP_SEEDS_MAX };

/* Maelstrom's error codes. */
enum {
	ERROR_TIMEOUT = 0,
	ERROR_NOT_SUPPORTED = 10,
	ERROR_UNAVAILABLE = 11,
	ERROR_MALFORMED = 12,
	ERROR_ABORT = 14,
	ERROR_NO_KEY = 20,
	ERROR_PRECONDITION = 22,
};

/* ---- main.c ---- */
/* Takes the reference to the body. */
void message_send(const char *dest, json_t *body);
json_t *message_error(int code, const char *text);

/* ---- workloads.c ---- */
struct workload;
/* Returns NULL if there is none of that name. */
const struct workload *workload_find(const char *name);
bool workload_is_linearizable(const struct workload *w);
/* Returns the body of the reply. */
json_t *workload_serve(const struct workload *w, const char *type, const json_t *request);

/* ---- node.c ---- */
/* `names` are those of all nodes, of which this one has the index `self`. */
struct mesh *node_open(const char *const *names, unsigned count, unsigned self, bool is_strong);
/* Runs a command, given as words up to a NULL. The RESP2 reply is valid until the next one. */
struct slice node_run(const char *name, ...) __attribute__((sentinel));
/* Runs the mesh and the replica. Returns the time by which to call it again. */
uint64_t node_step(uint64_t now_us);

/* Strong mode. What a reply depends on: the data as of the last command. */
struct node_point {
	uint64_t leadership, position;
};
/* Returns whether this node is the primary, and has its lease. */
bool node_leads(uint64_t now_us);
struct node_point node_point(void);
enum commit_state node_commit_state(struct node_point point, uint64_t now_us);

/* ---- replies.c ---- */
bool replies_have_room(void);
/* Right after the reply's command, if there is room. Takes the reference to the body. */
void replies_hold(const char *dest, json_t *body, uint64_t now_us);
/* Sends those that may leave, or errors in their place. Returns the time by which to call it
 * again. */
uint64_t replies_release(uint64_t now_us);

/* ---- transport.c ---- */
/* The names must stay valid. */
void transport_open(struct mesh *m, const char *const *names, unsigned count);
/* Returns false if the segment is malformed, or not from a node. */
bool transport_receive(const char *from, json_t *segment);
/* Dials and sends. Returns the time by which to call it again. */
uint64_t transport_send(uint64_t now_us);

#endif
