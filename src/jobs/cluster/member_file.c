#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/mesh/table.h"
#include "bulkhead/store/vector.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/state_file.h"

#include "jobs-local.h"

#define FILE_NAME MEMBER_FILE_NAME

static struct {
	struct member_table table;
	struct buf text; /* of the table */
	bool is_new;     /* at this start, gossip had never saved the table */
	bool is_dirty;   /* the file does not have the text yet */
	int error;       /* of the last attempt to write it */
	/* The save that gossip waits for. */
	uint64_t version;
	uint32_t generation;
} members;

static struct succession {
	struct leadership_record last;
	uint64_t lossless_term;
} successions[BH_PARTITIONS];

static void confirm(const struct node *node)
{
	if (members.generation != 0 &&
	    members.generation == role_status(node, ROLE_GOSSIP, 0).generation)
		role_send(node, ROLE_GOSSIP, 0, CONTROL_MEMBERS_SAVED, &members.version,
			  sizeof(members.version), -1);
}

static void on_saved(void *arg, int err)
{
	const struct node *node = arg;

	if (err != 0 && members.error == 0 && members.generation != 0)
		log_error("cannot write %s/" FILE_NAME ": %s; joins, leaves and replication to new "
			  "members wait until a retry succeeds",
			  node->dir, strerror(-err));
	members.error = err;
	members.is_dirty = err != 0;
	if (err == 0)
		confirm(node);
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };

static void save(void)
{
	members.is_dirty = true;
	state_file_save(&file, members.text.data, members.text.len);
}

/* At startup, when saving is synchronous. */
static void save_table(const struct node *node)
{
	buf_clear(&members.text);
	membership_encode(&members.table, &members.text);
	save();
	if (members.error != 0)
		fatal(EX_CANTCREAT, "cannot write %s/" FILE_NAME ": %s", node->dir,
		      strerror(-members.error));
}

/* Returns false if there is no file. */
static bool read_file(const struct node *node)
{
	buf_clear(&members.text);
	int err = io_read_file(FILE_NAME, MEMBERSHIP_TEXT_MAX, &members.text);

	if (err == -ENOENT)
		return false;
	const bool is_original = err != 0 || state_file_strip_origin(&file, &members.text);

	if (err != 0 || !membership_decode(slice_of_buf(&members.text), &members.table))
		fatal(EX_CONFIG,
		      "cannot read %s/" FILE_NAME ": %s; restore it, or remove it so that the node "
		      "learns the members from its peers again",
		      node->dir,
		      err != 0 ? strerror(-err) : "it is corrupt or from a newer version");
	if (!is_original && members.table.vote_state.recovery != RECOVERING_VOTES) {
		log_warn("the data directory is a copy and may be old, so this node has no vote "
			 "until it has caught up");
		members.table.vote_state.recovery = RECOVERING_VOTES;
		members.is_dirty = true;
	}
	return true;
}

static bool is_member_with_peers(void)
{
	const struct member_table *t = &members.table;
	bool has_peers = false;

	for (const struct member *row = t->row; row < t->row + t->rows; row++) {
		if (row->node_id != t->node_id)
			has_peers |= !member_is_removed(row);
		else if (member_is_removed(row))
			return false;
	}
	return has_peers;
}

static bool has_primary(const struct settings *s)
{
	const struct cluster_mode mode = cluster_mode(s);
	return mode.is_member &&
	       (mode.has_consensus ||
		membership_writers(&members.table, mode.prefers_primary, mode.has_auto_writers)
			.has_primary);
}

void member_file_open(const struct node *node)
{
	const struct settings *s = &node->settings;
	struct member_table *table = &members.table;
	bool exists;

	if (!cluster_mode(s).is_member)
		return;
	(void)unlinkat(node->dir_fd, LOG_DIR "/" WAL_DETACHED_NAME, 0);
	file.has_origin = cluster_mode(s).has_consensus;
	exists = read_file(node);
	members.is_new = table->rows == 0;
	if (members.is_new)
		table->writers = (struct writers_mode){ 0, cluster_mode(s).prefers_primary };
	former_names_open(node, table->cluster_name);
	if (exists && (table->node_id != (unsigned)s->node_id ||
		       strcmp(table->cluster_name, s->cluster_name) != 0)) {
		/* Alone, it would be a second primary beside that of its former cluster. */
		if (s->peers[0] == '\0' && is_member_with_peers())
			fatal(EX_CONFIG,
			      "this directory belongs to node %u of cluster %s, which has other "
			      "members. Restore that node-id and cluster-name, or list the new "
			      "cluster in peers. To start a new cluster from its data, remove "
			      "%s/" FILE_NAME,
			      table->node_id, table->cluster_name, node->dir);
		log_warn("node-id or cluster-name has changed: the saved members of node %u in "
			 "cluster %s are dropped",
			 table->node_id, table->cluster_name);
		table->rows = table->seeds = 0;
		table->cluster_id = 0;
		table->is_read_only = false;
		table->writers.version = 0;
		table->vote_state = (struct vote_state){ 0 };
		memset(table->primary, 0, sizeof(table->primary));
	}
	if (!exists && log_count_shards(node->dir_fd) == 0)
		table->incarnation = clock_real_ms();
	table->node_id = (unsigned)s->node_id;
	snprintf(table->cluster_name, sizeof(table->cluster_name), "%s", s->cluster_name);
	buf_clear(&members.text);
	membership_encode(table, &members.text);
	file.arg = (void *)node;
	if (table->rule_change.rule_hash % 2 == 0 && table->rule_change.refuses_writes)
		colocation_note_postponed();
	if (cluster_mode(s).has_auto_writers && !has_primary(s))
		log_warn("writers is not set, and this cluster takes writes on every node, so a "
			 "lock can have several holders; set writers = primary for locks and "
			 "queues, or writers = any to keep this");
	if (!exists || members.is_dirty)
		save_table(node);
}

void member_file_restore(const struct node *node, uint64_t cluster_id)
{
	struct member_table *table = &members.table;

	if (!member_file_exists(node)) /* an earlier removal of its id must not ban it */
		table->incarnation = clock_real_ms();
	member_file_open(node);
	table->cluster_id = cluster_id;
	table->dropped = table->lost = (struct partset){ 0 };
	table->data_state = DATA_WHOLE;
	table->was_empty = false;
	table->rule_change = (struct rule_change){ 0 };
	table->vote_state = (struct vote_state){ 0 };
	memset(table->primary, 0, sizeof(table->primary));
	save_table(node);
}

const struct leadership_record *member_file_leader(unsigned partition)
{
	return &members.table.primary[partition];
}

uint64_t member_file_lossless_term(unsigned partition)
{
	return successions[partition].lossless_term;
}

static void note_successions(void)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct leadership_record *next = &members.table.primary[p];
		struct succession *s = &successions[p];

		if (leadership_rank(next) == leadership_rank(&s->last))
			continue;
		if (!reason_is_handover(next->reason) || next->reason == REASON_UNHEALTHY)
			s->lossless_term = next->term;
		else if (next->term != s->last.term + 1)
			s->lossless_term = next->term - 1;
		s->last = *next;
	}
}

bool member_file_exists(const struct node *node)
{
	return faccessat(node->dir_fd, FILE_NAME, F_OK, 0) == 0;
}

void member_file_remove(const struct node *node)
{
	if (unlinkat(node->dir_fd, FILE_NAME, 0) != 0)
		log_warn("cannot remove %s/" FILE_NAME ", which slows every start: %m", node->dir);
}

static void publish_repairs(const struct node *node)
{
	const uint64_t shards = membership_lost_shards(&members.table, node->shards);

	if (atomic_exchange(&node->clock_page->repairing_shards, shards) != shards)
		roles_announce_shards(node);
}

bool member_file_is_saved(void)
{
	return !members.is_dirty;
}

void member_file_publish(const struct node *node)
{
	_Atomic uint64_t *since_ms = &node->clock_page->leaving_since_ms;

	node->clock_page->expects_primary = has_primary(&node->settings);
	node->clock_page->is_changing_rule = members.table.rule_change.refuses_writes;
	node->clock_page->lacks_partitions =
		!partset_is_empty(&members.table.dropped) || members.table.data_state != DATA_WHOLE;
	publish_repairs(node);
	note_successions();
	if (members.table.is_read_only != (*since_ms != 0))
		*since_ms = members.table.is_read_only ? clock_mono_ms() : 0;
}

bool member_file_is_new(void)
{
	return members.is_new;
}

bool member_file_has_cluster_id(void)
{
	return cluster_id_in_force(members.table.cluster_id) != 0;
}

bool member_file_lacks_cluster_id(void)
{
	return is_member_with_peers() && !member_file_has_cluster_id();
}

bool member_file_may_lack_partitions(void)
{
	return is_member_with_peers() &&
	       (!colocation_is_complete() || !partset_is_empty(&members.table.lost));
}

static uint32_t hash_rule(const char *rule)
{
	return crc32c(0, rule, strlen(rule)) | 1;
}

static void set_rule_change(const struct node *node, struct rule_change change)
{
	members.table.rule_change = change;
	save_table(node);
}

static bool is_rule_change_unfinished(void)
{
	return members.table.rule_change.rule_hash % 2 != 0;
}

void member_file_review_rule_change(const struct node *node, const char *stored)
{
	if (is_rule_change_unfinished() &&
	    (stored == NULL || members.table.rule_change.rule_hash != hash_rule(stored)))
		set_rule_change(node, (struct rule_change){ RULE_MAY_CHANGE, false });
}

bool member_file_may_owe_writes(const struct node *node)
{
	return is_member_with_peers() && !cluster_mode(&node->settings).has_consensus &&
	       !is_rule_change_unfinished() &&
	       members.table.rule_change.rule_hash != RULE_MAY_CHANGE;
}

void member_file_begin_run(const struct node *node)
{
	if (colocation_is_postponed())
		set_rule_change(node, (struct rule_change){ RULE_POSTPONED, true });
	else if (members.table.rule_change.rule_hash != 0 && !is_rule_change_unfinished())
		set_rule_change(node, (struct rule_change){ 0 });
}

/* In strong mode only a majority with one rule takes writes, and its data replaces all other. */
void member_file_begin_rule_change(const struct node *node, const char *stored)
{
	const struct settings *s = &node->settings;

	if (!is_member_with_peers() || cluster_mode(s).has_consensus)
		return;
	if (is_rule_change_unfinished() && members.table.rule_change.refuses_writes)
		fatal(EX_CONFIG,
		      "cannot change colocate to '%.64s': the change to '%.64s' is unfinished. "
		      "Complete it on all members first, or rename this node's wal directory so "
		      "that it copies the data of its peers",
		      s->colocate, stored);
	set_rule_change(node, (struct rule_change){ hash_rule(s->colocate), true });
}

void member_file_greet(const struct node *node)
{
	const uint64_t version = 0;

	role_send_tail(node, ROLE_GOSSIP, 0, CONTROL_MEMBERS, &version, sizeof(version),
		       members.text.data, members.text.len);
	if (colocation_may_adopt(node) && !member_file_may_lack_partitions() &&
	    !members.table.rule_change.refuses_writes)
		role_send(node, ROLE_GOSSIP, 0, CONTROL_COLOCATE, NULL, 0, -1);
}

static bool is_id_taken(unsigned node_id)
{
	for (unsigned i = 0; i < members.table.rows; i++) {
		if (members.table.row[i].node_id == node_id)
			return true;
	}
	return node_id == members.table.node_id || node_id == TERM_NODE_ID;
}

/* Members of different releases must agree on this function. */
unsigned member_file_origin(const char *old_rule, const char *new_rule)
{
	const struct member_table *t = &members.table;
	const bool is_alone = t->cluster_id == 0 && t->rows <= 1;
	const uint64_t owner = is_alone ? 2ull * t->node_id : t->cluster_id | 1;
	uint32_t hash = crc32c(0, &owner, sizeof(owner));

	hash = crc32c(hash, old_rule, strlen(old_rule) + 1);
	hash = crc32c(hash, new_rule, strlen(new_rule) + 1);
	while (is_id_taken(hash % NODE_ID_MAX + 1))
		hash++;
	return hash % NODE_ID_MAX + 1;
}

void member_file_take(const struct node *node, const struct role_status *from,
		      const struct control_message *msg)
{
	static struct member_table table;
	const struct slice text = { msg->payload + sizeof(members.version),
				    msg->head.len - sizeof(members.version) };

	if (text.len > MEMBERSHIP_TEXT_MAX || !membership_decode(text, &table)) {
		role_fail(node, ROLE_GOSSIP, 0, "it sent a malformed member table");
		return;
	}
	const bool has_changed = !slice_equals(text, slice_of_buf(&members.text));
	members.table = table;
	buf_clear(&members.text);
	buf_append(&members.text, text.ptr, text.len);
	memcpy(&members.version, msg->payload, sizeof(members.version));
	members.generation = from->generation;
	member_file_publish(node);
	if (has_changed)
		save();
	else if (!members.is_dirty)
		confirm(node);
}
