/* The interface of src/mesh/membership, with a section for each file. */
#ifndef BULKHEAD_MESH_MEMBERSHIP_MEMBERSHIP_H
#define BULKHEAD_MESH_MEMBERSHIP_MEMBERSHIP_H

#include "bulkhead/crdt/delta.h"
#include "state/mesh.h"

/* ---- absence.c ---- */

/* Tells the workers which members are away, so that they can drop history (ADR 82). */

/* Returns the earliest last contact with a member that has no link and is not away yet; 0 if there
 * was none with it, and UINT64_MAX without such a member. */
uint64_t absence_contact_ms(const struct mesh *m);
/* Sends WORKER_MEMBERS where it has changed. */
void absence_tick(struct mesh *m);

/* ---- addresses.c ---- */

void seeds_configure(struct mesh *m, const struct mesh_options *options);
void seeds_restore(struct mesh *m, const struct member_table *saved);
void seeds_describe(const struct mesh *m, struct member_table *ret);
void seeds_tick(struct mesh *m);
struct address *seeds_find(const struct mesh *m, const char *text);
/* Returns the seed with that text, which may be new, or NULL if there are too many. */
struct address *seeds_add(struct mesh *m, const char *text);
/* Returns true if the seed may lead to a member that is not connected. */
bool address_is_pending(const struct mesh *m, const struct address *a);
/* Ends an attempt to connect; an established link stays. */
void address_abandon(struct mesh *m, struct address *a);
void address_note_hello(struct mesh *m, struct address *a, const struct identity *remote);
void addresses_note_link(struct mesh *m, struct peer *peer, const struct identity *remote);

/* ---- cluster_id.c ---- */

/* Returns false, and ends the connection, if it leads to another cluster. */
bool cluster_id_check(struct mesh *m, struct mesh_stream *s);
/* A member says that the cluster has that id, which may be 0. */
void cluster_id_adopt(struct mesh *m, uint64_t id);
void cluster_id_tick(struct mesh *m, uint64_t membership_hash);

/* ---- forms.c ---- */

/* What the members ask for, as of one step. */
struct form_policy {
	enum { FORMS_STAY, FORMS_TO_PLAIN, FORMS_TO_MERGEABLE } goal;
	unsigned conversions; /* that may still begin */
};

struct form_policy forms_policy(const struct mesh *m);
/* For a partition that this node writes: returns true if it should be plain. */
bool forms_choose(const struct mesh *m, struct form_policy *policy, unsigned p);
/* A worker could not convert a partition. */
void forms_note_refusal(struct mesh *m, unsigned p, enum refusal refusal);

/* Returns true if this node or a peer has a plain partition. */
bool forms_has_plain(const struct mesh *m);
/* Returns true if this node has one, and no peer a later copy of it. */
bool forms_need_primary(const struct mesh *m);
/* Another cluster asks to merge. Returns false while the partitions have yet to be converted. */
bool forms_admit_merge(struct mesh *m);

void forms_send(const struct mesh *m, struct peer_link *l);
void forms_on_wish(struct link_forms *forms, struct wire *in);
/* Returns true if every node that is connected has its partitions in mergeable form. */
bool forms_permit_writers(const struct mesh *m);

/* ---- leave.c ---- */

void leave_tick(struct mesh *m);
void leave_reset(struct mesh *m);
void leave_send(const struct mesh *m, struct peer_link *l);
/* Returns true once the peer has the goal on disk. */
bool leave_is_confirmed(const struct mesh *m, const struct peer_link *l);
bool leave_is_receiver(const struct mesh *m, const struct peer_link *l);
/* Returns in how many partitions the peer has not reached the goal. */
unsigned leave_missing(const struct mesh *m, const struct peer_link *l);

/* ---- members.c ---- */

typedef void link_destroy_fn(struct mesh *m, struct peer_link *l);

void members_open(struct mesh *m, const struct member_table *saved);
void members_configure(struct mesh *m, const struct mesh_options *options);
/* Ends the links of removed members with `destroy_link`, which belongs to a higher layer. */
void members_tick(struct mesh *m, link_destroy_fn *destroy_link);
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
/* The result of members_send(), without sending. */
bool members_may_send(const struct mesh *m, const struct peer_link *l);
void members_on_rows(struct mesh *m, struct peer_link *l, struct wire *in);
/* A peer has said PEER_BYE_REMOVED. */
void members_on_removed(struct mesh *m);
void members_note_unlink(struct peer_link *l);

/* Returns true if the connection is to an incarnation that has been removed. */
bool members_is_banned(const struct mesh *m, const struct mesh_stream *s);

/* ---- origins.c ---- */

void origins_put(const struct mesh *m, struct buf *out);
void origins_read(struct wire *in, struct origins *ret);
void origins_add(struct mesh *m, struct nodeset *set, unsigned node_id);
/* Ends the connection and returns false if it would merge two standalone datasets. */
bool origins_check(struct mesh *m, struct mesh_stream *s);
void origins_adopt(struct mesh *m, const struct origins *theirs);
void origins_send(const struct mesh *m, struct peer_link *l);
/* Returns true if the node with these origins has writes that this node has not made. */
bool origins_have_foreign_writes(const struct mesh *m, const struct origins *origins);

/* ---- reach.c ---- */

/* Returns down-after-milliseconds if it delays failovers, and else 0. */
static inline uint64_t reach_delay_us(const struct mesh *m)
{
	return m->members.detection.setting_us > PEER_DOWN_US ? m->members.detection.setting_us : 0;
}

/* Returns the stamp to echo for a lease that is shorter than usual by that much. The holder counts
 * from the stamp, so it needs no knowledge of this node's settings. */
static inline uint64_t reach_backdate(uint64_t stamp, uint64_t by_us)
{
	return FAULT_BREAKS("detection.backdate") ? stamp : stamp - num_min(stamp, by_us);
}

void reach_configure(struct mesh *m, const struct mesh_options *options);
/* `l` may be NULL. */
bool reach_hears(const struct mesh *m, const struct peer_link *l);
/* Returns the link to a node that hears the peer, or NULL. */
const struct peer_link *reach_relay(const struct mesh *m, const struct peer *peer);
/* Returns true if this node or any node that it hears hears the member. */
bool reach_is_up(const struct mesh *m, unsigned node_id);
/* Returns true while a node that is not connected may still turn out to be reachable. */
bool reach_expects_link(const struct mesh *m);
/* Returns false while a member hears another node with that id. May end the connection. */
bool reach_check(struct mesh *m, struct mesh_stream *s);
void reach_tick(struct mesh *m);
void reach_note_unlink(struct mesh *m, const struct peer_link *l);
void reach_forget(struct mesh *m, const struct peer *peer);
void reach_send(const struct mesh *m, struct peer_link *l);
void reach_on_reach(struct mesh *m, struct peer_link *l, struct wire *in);

/* ---- unawaited.c ---- */

/* Notices data that the stable watermark did not wait for. */

/* Takes the members of the saved table as the awaited ones. */
void unawaited_init(struct mesh *m);
/* Records that the shard's stable watermark has advanced. */
void unawaited_note_stable(struct mesh *m, const struct worker_channel *channel);
/* Returns true if every shard's watermark has advanced with the present member table. */
bool unawaited_has_settled(const struct mesh *m);
/* Compares a vector of the worker with the partition's `applied`, which it is about to replace. */
void unawaited_note_vector(struct mesh *m, unsigned p, const struct vector *v);
/* Takes an epoch of this node that a peer has more of. */
void unawaited_note_lost_epoch(struct mesh *m, uint64_t epoch_start_ms);
/* Judges a node by the HELLO of its first link. */
enum acquaintance unawaited_judge(const struct mesh *m, const struct mesh_stream *s);
/* Reports the next unknown member that a watermark has passed. Returns its id, or 0. */
unsigned unawaited_report_member(struct mesh *m);

/* Return true if the partition must be saved before it takes that vector, delta, or any peer's. */
bool unawaited_blocks_vector(const struct mesh *m, unsigned p, const struct vector *v);
bool unawaited_blocks_delta(const struct mesh *m, const struct delta *delta);
bool unawaited_must_save(const struct mesh *m, unsigned p);
/* Records that the partition's keys are in durable files. */
void unawaited_note_saved(struct mesh *m, unsigned p);

/* ---- version.c ---- */

/* Returns false, and ends the connection, if the two nodes have no version to share. */
bool version_check(struct mesh *m, struct mesh_stream *s);
/* A member says that the cluster uses that version. */
void version_adopt(struct mesh *m, unsigned version);
void version_tick(struct mesh *m);
/* Call it before a step sends the workers anything that a peer has caused. */
void version_tell_workers(struct mesh *m);

/* ---- vetting.c ---- */

/* After the member table has been opened. */
void vetting_init(struct mesh *m);
void vetting_open(struct mesh *m, struct peer_link *l);
/* After the input of a step. */
void vetting_step(struct mesh *m);

static inline bool vetting_is_on(const struct mesh *m)
{
	return m->members.vetting.stage == VETTING_ON;
}

/* Returns true while the link's further messages must stay unread. `l` may be NULL. */
static inline bool vetting_holds_input(const struct mesh *m, const struct peer_link *l)
{
	return vetting_is_on(m) && l != NULL && l->is_vetted && l->has_members;
}

#endif
