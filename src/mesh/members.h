/* Membership. Included by core.h.
 *
 *   members.c    the member table, and who is admitted
 *   addresses.c  when to dial which address
 *   reach.c      failure detection
 *   leave.c      the handover of a node that leaves
 *   commands.c   bulkheadctl cluster
 */
#ifndef BULKHEAD_MESH_MEMBERS_H
#define BULKHEAD_MESH_MEMBERS_H

#include "bulkhead/mesh/mesh.h"
#include "bulkhead/mesh/protocol.h"
#include "containers.h"

#define REMOVED_ADVICE \
	"it refuses writes, and can rejoin only with an empty data directory; " \
	"bulkheadctl export can still read its data"

enum { PEER_DOWN_US = 2000 * 1000 }; /* of silence */

struct address;
struct identity;
struct peer_link;
struct peer;

struct leave {
	uint64_t read_only_us; /* since when the workers know; 0: not yet */
	bool has_goal;
	uint64_t round; /* counts goals */
	struct stored_vector goal[BH_PARTITIONS];
};

struct members {
	struct member_table table;           /* row 0 is this node's; the seeds are not kept here */
	uint8_t row_number[NODE_ID_MAX + 1]; /* index + 1 */
	struct peer *peer[MEMBER_ROWS_MAX];
	uint64_t digest; /* of all rows */

	/* `version` counts the changes that have to be saved. The others are values that it had. */
	uint64_t version, saved_version, rows_version, changed_version[MEMBER_ROWS_MAX];
	uint64_t pins_version;
	bool is_stored;        /* the driver saves the table */
	bool is_removal_known; /* a member has refused this node as removed */

	char address[MEMBER_ADDRESS_SIZE]; /* that this node's row should have */
	unsigned announcements;            /* how often it may still be corrected */
	uint64_t reach_version;
	struct leave leave;
};

struct link_reach {
	uint64_t version;                  /* sent */
	uint64_t instance[MESH_PEERS_MAX]; /* that the peer hears, by slot; 0: none */
	uint64_t rival_us;                 /* since when a member hears another node with its id */
};

struct link_leave {
	uint64_t asked, confirmed; /* rounds of this node */
	uint64_t requested;        /* a round of the peer, to confirm once the LSNs are durable */
	uint64_t lsn[BH_SHARDS_MAX];
};

/* ---- members.c ---- */
void members_open(struct mesh *m, const struct member_table *saved);
void members_close(struct mesh *m);
void members_tick(struct mesh *m);
/* Both return NULL for an unknown id. This node and removed ones have a row but no peer. */
const struct member *members_row(const struct mesh *m, unsigned node_id);
struct peer *members_peer(const struct mesh *m, unsigned node_id);
/* With this node, without removed ones. */
unsigned members_count(const struct mesh *m);
/* Lists the members that may own partitions, sorted; at most MEMBERS_MAX. */
unsigned members_placed(const struct mesh *m, uint16_t *ret_ids);
/* Returns a hash of the table and of the identities of all members, or 0 unless all members and
 * seeds are connected and the table is saved. */
uint64_t members_hash(const struct mesh *m);
bool members_are_saved(const struct mesh *m);
void members_merge_pins(struct mesh *m, const struct pins *pins);
void members_set_state(struct mesh *m, unsigned node_id, enum member_state state);
void members_put_hello(const struct mesh *m, struct buf *out);
void members_read_hello(struct mesh_stream *s, struct wire *in);
/* Returns false if the handshake must not go on. May end the connection. */
bool members_check(struct mesh *m, struct mesh_stream *s);
/* Returns NULL if there are too many. */
struct peer *members_admit(struct mesh *m, const struct mesh_stream *s);
/* Sends the membership messages. Returns false while the peer must not be sent any data. */
bool members_send(struct mesh *m, struct peer_link *l, bool is_tick);
void members_on_rows(struct mesh *m, struct peer_link *l, struct wire *in);
/* A peer has said PEER_BYE_REMOVED. */
void members_on_removed(struct mesh *m);
void members_note_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind, const char *cause);
void members_note_unlink(struct peer_link *l);

/* ---- addresses.c ---- */
void seeds_configure(struct mesh *m, const struct mesh_options *options);
void seeds_restore(struct mesh *m, const struct member_table *saved);
void seeds_describe(const struct mesh *m, struct member_table *ret);
void seeds_tick(struct mesh *m);
struct address *seeds_find(const struct mesh *m, const char *text);
/* Returns the seed with that text, which may be new, or NULL if there are too many. */
struct address *seeds_add(struct mesh *m, const char *text);
/* Returns the link to the node that has answered at the address. */
struct peer_link *address_link(const struct mesh *m, const struct address *a);
bool address_is_of_removed(const struct mesh *m, const struct address *a);
/* Returns true if the seed may lead to a member that is not connected. */
bool address_is_pending(const struct mesh *m, const struct address *a);
/* Ends an attempt to connect; an established link stays. */
void address_abandon(struct mesh *m, struct address *a);
void address_note_hello(struct mesh *m, struct address *a, const struct identity *remote);
void address_note_end(struct mesh *m, struct address *a, enum peer_bye kind);
void addresses_note_link(struct mesh *m, struct peer *peer, const struct identity *remote);

/* ---- reach.c ---- */
/* `l` may be NULL. */
bool reach_hears(const struct mesh *m, const struct peer_link *l);
/* Returns the link to a node that hears the peer, or NULL. */
const struct peer_link *reach_relay(const struct mesh *m, const struct peer *peer);
/* Returns true if this node or any node that it hears hears the member. */
bool reach_is_up(const struct mesh *m, unsigned node_id);
/* Returns false while a member hears another node with that id. May end the connection. */
bool reach_check(struct mesh *m, struct mesh_stream *s);
void reach_tick(struct mesh *m);
void reach_forget(struct mesh *m, const struct peer *peer);
void reach_send(const struct mesh *m, struct peer_link *l);
void reach_on_reach(struct mesh *m, struct peer_link *l, struct wire *in);

/* ---- leave.c ---- */
void leave_tick(struct mesh *m);
void leave_reset(struct mesh *m);
void leave_send(const struct mesh *m, struct peer_link *l);
void leave_on_handover(const struct mesh *m, struct peer_link *l, struct wire *in);
bool leave_is_receiver(const struct mesh *m, const struct peer_link *l);
/* Returns in how many partitions the peer has not reached the goal. */
unsigned leave_missing(const struct mesh *m, const struct peer_link *l);

/* ---- commands.c ---- */
/* Appends a line to the output and returns MESH_FAILED. */
enum mesh_result command_fail(const struct mesh_command *c, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

#endif
