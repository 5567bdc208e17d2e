/* The supervisor's part in membership, the operator's commands, and the faults made of them.
 *
 * Random runs remove only nodes of the upper half, on the word of the lower half, so that a cluster
 * always remains. A removed node is replaced by an empty one that has a single seed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "causal.h"
#include "sim.h"

const char *node_address(unsigned index)
{
	static char text[NODES_MAX][8];
	snprintf(text[index], sizeof(text[index]), index < LISTED_MAX ? "%c" : "#%u",
		 index < LISTED_MAX ? 'a' + index : index);
	return text[index];
}

unsigned node_index(const char *address)
{
	return address[0] == '#' ? (unsigned)strtoul(address + 1, NULL, 10)
				 : (unsigned)(address[0] - 'a');
}

const struct mesh_status *node_status(const struct node *n)
{
	static struct mesh_status status;
	mesh_status(n->mesh, &status);
	return &status;
}

/* ---- the member file ---- */

void membership_erase(struct node *n)
{
	struct member_file *f = &n->members;
	buf_free(&f->on_disk);
	buf_free(&f->in_flight);
	f->incarnation = node_wall_ms(n);
	f->is_read_only = f->has_left = false;
	f->is_joining = f->is_doomed;
}

bool membership_read(const struct node *n, struct member_table *ret)
{
	char next[32];
	const size_t len = (size_t)snprintf(next, sizeof(next), "protocol %d", NEXT_VERSION);
	struct buf text = { 0 };
	buf_append(&text, n->members.on_disk.data, n->members.on_disk.len);
	char *line = text.len > 0 ? memmem(text.data, text.len, next, len) : NULL;
	if (line != NULL)
		line[len - 1]--;
	const bool is_valid = membership_decode(slice_of_buf(&text), ret);
	ret->protocol += line != NULL;
	buf_free(&text);
	return is_valid;
}

const struct member_table *membership_load(struct node *n)
{
	static struct member_table table;
	struct member_file *f = &n->members;
	memset(&table, 0, sizeof(table));
	table.incarnation = f->incarnation;
	if (f->on_disk.len > 0)
		BH_ASSERT(membership_read(n, &table));
	if (f->is_copy)
		table.vote_state.recovery = RECOVERING_VOTES;
	f->is_read_only = table.is_read_only;
	f->version = f->due_us = 0;
	return &table;
}

/* What a node has handed over survives the failure of its receivers' power. */
static void check_handover(const struct node *n)
{
	for (unsigned i = 0; i < sim.writes && sim.disk_lost_us < n->members.leave_us; i++) {
		const struct write *write = &sim.write[i];
		bool is_safe = sim.is_strong || write->origin != n->index ||
			       !node_has(&sim.node[n->index], i);
		EACH_NODE (other)
			is_safe = is_safe || (other != n && node_has(other, i));
		sim_require(is_safe, "node %u left without handing over write %u", n->id, i);
	}
}

static void begin_save(struct node *n)
{
	static struct member_table table;
	struct member_file *f = &n->members;
	mesh_membership(n->mesh, &table);
	buf_clear(&f->in_flight);
	membership_encode(&table, &f->in_flight);
	f->version = mesh_membership_version(n->mesh);
	f->is_read_only = table.is_read_only;
	f->due_us = sim.now_us < f->slow_until_us ? f->slow_until_us : sim.now_us + MS;
	if (table.row[0].state != MEMBER_LEFT || f->has_left)
		return;
	f->has_left = true;
	sim.leaves++;
	check_handover(n);
	/* Once per command. The cut hides the end of the leave, so an empty successor repeats it,
	 * and the faults would never end. */
	const bool cuts_power = sim.cuts_power_after_leave && f->left_us <= f->leave_us;
	f->left_us = sim.now_us;
	EACH_NODE (other) {
		if (other != n && cuts_power && sim.now_us >= other->clock_safe_us)
			disk_power_off(other, LOSE_TAIL, 10 * MS);
		lower(&other->due_us, sim.now_us);
	}
	check_handover(n);
}

static bool is_connected_to_all(const struct node *n)
{
	const struct mesh_status *status = node_status(n);
	unsigned online = 0, wanted = 0;
	EACH_NODE (other)
		wanted += !other->members.is_doomed;
	for (unsigned i = 0; i < status->peer_count; i++) {
		const struct mesh_peer_status *peer = &status->peer[i];
		online += peer->state == MESH_PEER_ONLINE &&
			  !sim.node[peer->node_id - 1].members.is_doomed;
	}
	return online >= wanted;
}

void membership_step(struct node *n)
{
	struct member_file *f = &n->members;
	if (f->due_us != 0 && sim.now_us >= f->due_us) {
		buf_clear(&f->on_disk);
		buf_append(&f->on_disk, f->in_flight.data, f->in_flight.len);
		mesh_membership_saved(n->mesh, f->version);
		f->is_copy = false;
		f->due_us = 0;
		n->step_us = sim.now_us;
	}
	if (f->due_us == 0 && f->version != mesh_membership_version(n->mesh))
		begin_save(n);
	if (f->due_us != 0)
		lower(&n->due_us, f->due_us);
	f->is_joining = f->is_joining && !is_connected_to_all(n);
}

/* ---- the operator ---- */

enum mesh_result membership_command(struct node *n, const char *line, uint64_t elapsed_ms)
{
	static struct buf out;
	char words[64], *rest = NULL;
	struct mesh_command c = { .is_first = elapsed_ms == 0,
				  .elapsed_ms = elapsed_ms,
				  .out = &out };
	snprintf(words, sizeof(words), "%s", line);
	for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
		c.word[c.words++] = word;
	if (strcmp(line, "leave") == 0 && node_status(n)->member_state == MEMBER_ACTIVE)
		n->members.leave_us = sim.now_us;
	buf_clear(&out);
	enum mesh_result result = mesh_command(n->mesh, &c);
	buf_append(&out, "", 1);
	sim.answer = out.data;
	sim_trace("node %u: cluster %s: %s", n->id, line, sim.answer);
	return result;
}

static struct node *upper_node(void)
{
	return &sim.node[sim.nodes - 1 - below(sim.nodes / 2)];
}

static void doom(struct node *n)
{
	n->members.is_doomed = n->has_partial_list = true;
}

static bool leave(void)
{
	struct node *n = upper_node();
	if (n->mesh == NULL || membership_command(n, "leave", 0) != MESH_PENDING)
		return false;
	doom(n);
	sim.cuts_power_after_leave = one_in(2);
	return true;
}

static bool cancel_leave(void)
{
	if (!leave())
		return false;
	sim_run(below(1500) * MS);
	EACH_NODE (leaver) {
		if (leaver->mesh != NULL && leaver->members.is_doomed)
			(void)membership_command(leaver, "leave --cancel", 0);
	}
	return true;
}

static bool forget(struct node *target, const char *option)
{
	struct node *n = &sim.node[below((sim.nodes + 1) / 2)];
	char line[64];
	/* A ban is a time. From a slow clock, it misses a directory created since then. */
	if (sim.now_us < n->clock_wrong_until_us && (n->jump_ms < 0 || n->frozen_ms != 0))
		return false;
	snprintf(line, sizeof(line), "forget %u --accept-data-loss %s", target->id, option);
	if (n->mesh == NULL || membership_command(n, line, 0) != MESH_PENDING)
		return false;
	doom(target);
	causal_note_forgotten(target);
	return true;
}

static bool forget_live(void)
{
	return forget(upper_node(), "--force");
}

/* The node goes on writing, and returns after the others' stable watermarks have passed it. */
static bool forget_isolated(void)
{
	struct node *n = upper_node();
	EACH_NODE (other) {
		other->blocked_until_us[n->index] = n->blocked_until_us[other->index] =
			sim.now_us + 6 * SECOND;
	}
	for (unsigned i = 0; i < 4; i++)
		workload_random(n);
	sim_run(2500 * MS);
	return forget(n, "");
}

static bool replace(struct node *n)
{
	if (n->mesh == NULL || node_status(n)->member_state < MEMBER_LEFT ||
	    sim.now_us < n->clock_safe_us)
		return false;
	n->listed = 1;
	disk_power_off(n, LOSE_DISK, 10 * MS);
	sim.joins++;
	return true;
}

static bool replace_removed(void)
{
	bool has_fired = false;
	EACH_NODE (n)
		has_fired |= replace(n);
	return has_fired;
}

static bool slow_save(void)
{
	struct node *n = &sim.node[below(sim.nodes)];
	n->members.slow_until_us = sim.now_us + below(3000) * MS;
	return true;
}

static struct {
	const char *name;
	bool (*inject)(void);
	uint64_t count;
} faults[] = {
	{ "leave", leave, 0 },
	{ "cancel_leave", cancel_leave, 0 },
	{ "forget_live", forget_live, 0 },
	{ "forget_isolated", forget_isolated, 0 },
	{ "replace_removed", replace_removed, 0 },
	{ "slow_save", slow_save, 0 },
};

void membership_inject(void)
{
	unsigned i = below(COUNT_OF(faults));
	if (faults[i].inject()) {
		faults[i].count++;
		sim_trace("FAULT %s", faults[i].name);
	}
}

uint64_t membership_report(void)
{
	uint64_t lowest = UINT64_MAX;
	for (size_t i = 0; i < COUNT_OF(faults); i++) {
		printf("%10" PRIu64 " %s\n", faults[i].count, faults[i].name);
		lower(&lowest, faults[i].count);
	}
	return lowest;
}

/* Nodes that lost their disks may have formed a new cluster while the old members were away. */
static void unite_clusters(void)
{
	uint64_t id = 0;
	EACH_NODE (n) {
		uint64_t own = n->mesh != NULL ? strtoull(node_status(n)->cluster_id, NULL, 16) : 0;
		if (id != 0 && own != 0 && own != id && sim.disk_lost_us != 0) {
			EACH_NODE (any) {
				any->merge_data = true;
				node_configure(any);
			}
		}
		id = id != 0 ? id : own;
	}
}

bool membership_is_whole(void)
{
	unite_clusters();
	bool is_whole = true;
	EACH_NODE (n) {
		if (n->mesh == NULL || (n->members.is_doomed && replace(n)))
			is_whole = false;
		else
			is_whole &= node_status(n)->member_state == MEMBER_ACTIVE;
	}
	return is_whole;
}
