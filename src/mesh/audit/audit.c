/* Coordinates audits, one partition at a time. Of the connected nodes that hold a partition, the
 * one with the lowest id does so. An unknown member (membership/unawaited.c) does not know that an
 * audit is due, so its id is passed over for that pass.
 *
 *   SCAN → SUMS → END                          the copies agree
 *   SCAN → SUMS → LIST → (GET → PUT)… → END    some keys differ
 *
 * A round that loses a participant is given up; the next pass comes back to its partition.
 *
 * Invariant: a round's first copy is this node's, and at most one round runs at a time.
 */
#include "audit/audit.h"

#include "bulkhead/base/log.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "state/lookup.h"
#include "util/containers.h"
#include "util/util.h"

#define SCAN_LIMIT_US (3600 * 1000000ull)
#define TOO_LARGE "it is too large to keep a copy of; write the key again"
enum { ANSWER_LIMIT_US = 10 * 1000 * 1000, LOGGED_KEYS_MAX = 16, NAME_SIZE = 96 };
/* With the dots of small elements, the state of such a key can exceed the limit. */
enum { MAY_BE_LARGE_BYTES = AUDIT_BYTES_MAX / 32 };

static struct finding *current_finding(const struct audit_round *round)
{
	return (struct finding *)(void *)round->findings.data + round->next_finding;
}

static size_t findings_left(const struct audit_round *round)
{
	return round->findings.len / sizeof(struct finding) - round->next_finding;
}

/* Returns NULL unless it is the connection that the round began with. */
static struct peer_link *link_of_copy(const struct mesh *m, const struct audit_copy *copy)
{
	struct peer_link *l = link_of_node(m, copy->node_id);
	return l != NULL && l->stream->opened_us == copy->opened_us ? l : NULL;
}

static bool is_addressed(const struct audit_round *round, unsigned i)
{
	if (round->head.op == AUDIT_GET)
		return i == round->source;
	return round->head.op != AUDIT_PUT ||
	       current_finding(round)->digest[i] != current_finding(round)->digest[round->source];
}

/* Frees the fields. */
static void ask(struct mesh *m, enum audit_op op, struct buf *fields)
{
	struct audit_round *round = &m->audit.round;
	struct buf request = { 0 };
	round->head.op = op;
	round->asked_us = m->now.mono_us;
	wire_put_audit_head(&request, &round->head);
	buf_append(&request, fields->data, fields->len);
	for (unsigned i = 0; i < round->copies; i++) {
		struct audit_copy *copy = &round->copy[i];
		struct peer_link *l = link_of_copy(m, copy);
		copy->is_awaited = is_addressed(round, i);
		copy->result = AUDIT_DONE;
		if (copy->is_awaited && i == 0) {
			struct wire in = wire_of(slice_of_buf(&request));
			audit_relay_on_request(m, m->self.node_id, &in);
		} else if (copy->is_awaited && l != NULL) {
			link_put(l, PEER_AUDIT, slice_of_buf(&request));
		}
	}
	buf_free(&request);
	buf_free(fields);
}

void audit_on_answer(struct mesh *m, unsigned node_id, struct wire *in)
{
	struct audit_round *round = &m->audit.round;
	const struct audit_head head = wire_audit_head(in);
	unsigned result = wire_u8(in);
	const struct slice fields = wire_take(in, in->left);
	if (!wire_require(in, result <= AUDIT_FAILED && result != AUDIT_AGAIN) ||
	    head.round != round->head.round || head.op != round->head.op || head.op == AUDIT_END)
		return;
	for (struct audit_copy *copy = round->copy; copy < round->copy + round->copies; copy++) {
		if (copy->node_id != node_id || !copy->is_awaited)
			continue;
		copy->is_awaited = false;
		copy->result = result;
		buf_clear(&copy->answer[head.op]);
		buf_append(&copy->answer[head.op], fields.ptr, fields.len);
		wake_in(m, 0);
	}
}

/* ---- beginning and ending ---- */

static void begin_round(struct mesh *m, unsigned p)
{
	struct audit_round *round = &m->audit.round;
	unsigned copies = 1;
	bool has_writes = stored_get(&m->partition[p].applied)->count > 0, has_all = true;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!ownership_shares(m, l, p))
			continue;
		if (l->peer->node_id < m->self.node_id && l->peer->node_id != m->audit.unknown_id)
			return;
		if (!l->report.has_arrived || partset_has(&l->repair.catching_up, p) ||
		    report_shard(l, p)->is_stalled || l->report.refusal != REFUSAL_NONE)
			has_all = false;
		else
			round->copy[copies++] =
				(struct audit_copy){ .node_id = l->peer->node_id,
						     .opened_us = l->stream->opened_us };
	}
	if (copies == 1 || !has_writes || partset_has(&m->paused, p))
		return;
	round->copy[0].node_id = m->self.node_id;
	round->copies = copies;
	round->has_all_copies = has_all && members_hash(m) != 0;
	round->head = (struct audit_head){ p, m->self.instance + ++m->audit.rounds, AUDIT_SCAN };
	ask(m, AUDIT_SCAN, &(struct buf){ 0 });
}

static void free_round(struct audit_round *round)
{
	for (unsigned i = 0; i < round->copies; i++) {
		for (unsigned op = 0; op < AUDIT__COUNT; op++)
			buf_free(&round->copy[i].answer[op]);
	}
	buf_free(&round->findings);
	*round = (struct audit_round){ 0 };
}

static void end_round(struct mesh *m, bool is_complete)
{
	struct audit_round *round = &m->audit.round;
	struct buf fields = { 0 };
	unsigned p = round->head.partition;
	bool may_have_more = round->repaired > 0;
	wire_put_u8(&fields, is_complete);
	wire_put_varint(&fields, round->divergent);
	wire_put_varint(&fields, round->unrepaired);
	wire_put_bytes(&fields, slice_of_string(round->report));
	ask(m, AUDIT_END, &fields);
	free_round(round);
	if (may_have_more)
		begin_round(m, p);
}

/* Spreads the partitions over the interval. A restarted process begins with another one. */
static void schedule(struct mesh *m)
{
	struct mesh_audit *a = &m->audit;
	if (a->pass_us == 0 || a->interval_ms == 0 || a->passed == BH_PARTITIONS) {
		a->pass_us = m->now.mono_us;
		a->passed = 0;
	}
	while (a->interval_ms != 0 && a->round.copies == 0 && a->passed < BH_PARTITIONS &&
	       elapsed_us(m, a->pass_us) >= (a->passed + 1) * a->interval_ms * 1000 / BH_PARTITIONS)
		begin_round(m, (m->self.instance / 2 + a->passed++) % BH_PARTITIONS);
}

/* Audits all partitions without pauses once an unknown member is back and all are online. */
static void hurry(struct mesh *m)
{
	struct mesh_audit *a = &m->audit;
	const unsigned unknown_id = unawaited_report_member(m);
	if (unknown_id != 0) {
		a->unknown_id = unknown_id;
		a->hurried = 0;
	}
	while (a->unknown_id != 0 && a->round.copies == 0 && unawaited_has_settled(m) &&
	       members_hash(m) != 0) {
		if (a->interval_ms == 0 || a->hurried == BH_PARTITIONS)
			a->unknown_id = 0;
		else
			begin_round(m, a->hurried++);
	}
}

/* ---- repairs ---- */

static void append_nodes(const struct audit_round *round, uint64_t digest, struct buf *out)
{
	const char *separator = "";
	for (unsigned i = 0; i < round->copies; i++) {
		if (current_finding(round)->digest[i] != digest)
			continue;
		buf_printf(out, "%s%u", separator, round->copy[i].node_id);
		separator = ",";
	}
}

/* Names the nodes that agree with each other: "1,3 | 2 (missing)". */
static void append_versions(const struct audit_round *round, struct buf *out)
{
	const struct finding *f = current_finding(round);
	for (unsigned i = 0; i < round->copies; i++) {
		unsigned first = 0;
		while (f->digest[first] != f->digest[i])
			first++;
		if (first < i)
			continue;
		buf_append_str(out, i > 0 ? " | " : "");
		append_nodes(round, f->digest[i], out);
		buf_append_str(out, f->digest[i] == 0 ? " (missing)" : "");
	}
}

/* `obstacle` says why the key was not repaired; NULL: it was. */
static void close_finding(struct mesh *m, const char *obstacle)
{
	struct audit_round *round = &m->audit.round;
	const struct finding *f = current_finding(round);
	struct buf text = { 0 };
	char name[NAME_SIZE];
	printable_copy(name, sizeof(name), f->name);
	buf_printf(&text, "key \"%s%s\" in database %u differs between nodes ", log_user_data(name),
		   f->name.len < NAME_SIZE ? "" : "...", f->db);
	append_versions(round, &text);
	if (obstacle != NULL)
		buf_printf(&text, "; not repaired: %s", obstacle);
	else
		buf_printf(&text, "; repaired from node %u", round->copy[round->source].node_id);
	if (round->divergent < LOGGED_KEYS_MAX)
		events_log(m, true, "audit: %.*s", (int)text.len, text.data);
	if (obstacle != NULL || round->unrepaired == 0)
		printable_copy(round->report, sizeof(round->report), slice_of_buf(&text));
	buf_free(&text);
	round->divergent++;
	round->repaired += obstacle == NULL;
	round->unrepaired += obstacle != NULL;
	round->next_finding++;
}

/* The copy of a replaced value is a write, which only the primary can make in strong mode. */
static bool would_lose_value(const struct mesh *m, const struct finding *f, unsigned source)
{
	const struct audit_round *round = &m->audit.round;
	for (unsigned i = 0; m->consensus != NULL && i < round->copies; i++) {
		if (f->digest[i] != 0 && f->digest[i] != f->digest[source] &&
		    round->copy[i].node_id != m->members.table.primary[0].node_id)
			return true;
	}
	return false;
}

static void repair_next(struct mesh *m)
{
	struct audit_round *round = &m->audit.round;
	while (findings_left(round) > 0) {
		const struct finding *f = current_finding(round);
		int source = audit_choose_source(f, round->copies);
		if (!round->has_all_copies) {
			close_finding(m, "some members are not online");
		} else if (source < 0) {
			close_finding(m,
				      "no version has a majority; write or delete the key again");
		} else if (f->bytes > AUDIT_BYTES_MAX) {
			close_finding(m, TOO_LARGE);
		} else if (would_lose_value(m, f, (unsigned)source)) {
			close_finding(m,
				      "a replica cannot keep a copy of its value in strong mode; "
				      "write the key again");
		} else {
			struct buf fields = { 0 };
			round->source = (unsigned)source;
			wire_put_u8(&fields, f->db);
			wire_put_bytes(&fields, f->name);
			ask(m, AUDIT_GET, &fields);
			return;
		}
	}
	end_round(m, true);
}

static void put_state(struct mesh *m)
{
	const struct audit_round *round = &m->audit.round;
	const struct finding *f = current_finding(round);
	const struct buf *state = &round->copy[round->source].answer[AUDIT_GET];
	struct buf fields = { 0 };
	wire_put_u8(&fields, f->db);
	wire_put_u64(&fields, f->digest[round->source]);
	buf_append(&fields, state->data, state->len);
	ask(m, AUDIT_PUT, &fields);
}

static void continue_repair(struct mesh *m, enum audit_result result)
{
	const struct audit_round *round = &m->audit.round;
	if (result == AUDIT_DONE && round->head.op == AUDIT_GET) {
		put_state(m);
		return;
	}
	if (result == AUDIT_WRITTEN)
		close_finding(m, "it was being written; the next audit retries");
	else if (round->head.op == AUDIT_GET && current_finding(round)->bytes > MAY_BE_LARGE_BYTES)
		close_finding(m, TOO_LARGE);
	else
		close_finding(m, result == AUDIT_DONE ? NULL : "a node could not send or store it");
	repair_next(m);
}

/* ---- comparing ---- */

static bool join_vectors(const struct audit_round *round, struct buf *out)
{
	struct vector all, one;
	all.count = 0;
	for (unsigned i = 0; i < round->copies; i++) {
		struct wire in = wire_of(slice_of_buf(&round->copy[i].answer[AUDIT_SCAN]));
		if (!wire_vector(&in, &one) || !vector_join(&all, &one))
			return false;
	}
	wire_put_vector(out, &all);
	return true;
}

/* All answers are in; `result` is the worst. */
static void advance(struct mesh *m, enum audit_result result)
{
	struct audit_round *round = &m->audit.round;
	enum audit_op op = round->head.op;
	struct buf fields = { 0 };
	bool is_done = result == AUDIT_DONE;
	if (op == AUDIT_GET || op == AUDIT_PUT) {
		continue_repair(m, result);
	} else if (is_done && op == AUDIT_SCAN && join_vectors(round, &fields)) {
		ask(m, AUDIT_SUMS, &fields);
	} else if (is_done && op == AUDIT_SUMS && audit_compare_sums(round, &fields)) {
		if (fields.len > 0)
			ask(m, AUDIT_LIST, &fields);
		else
			end_round(m, true);
	} else if (is_done && op == AUDIT_LIST && audit_compare_lists(round)) {
		repair_next(m);
	} else {
		end_round(m, false);
	}
}

static void review(struct mesh *m)
{
	const struct audit_round *round = &m->audit.round;
	unsigned p = round->head.partition;
	bool is_walking = round->head.op == AUDIT_SCAN || round->head.op == AUDIT_LIST;
	bool is_lost =
		elapsed_us(m, round->asked_us) > (is_walking ? SCAN_LIMIT_US : ANSWER_LIMIT_US);
	bool is_waiting = false;
	enum audit_result worst = AUDIT_DONE;
	for (unsigned i = 0; i < round->copies; i++) {
		const struct audit_copy *copy = &round->copy[i];
		const struct peer_link *l = link_of_copy(m, copy);
		is_lost |= i > 0 && (l == NULL || !ownership_shares(m, l, p) ||
				     report_shard(l, p)->is_stalled);
		is_waiting |= copy->is_awaited;
		worst = copy->result > worst ? copy->result : worst;
	}
	if (is_lost)
		end_round(m, false);
	else if (!is_waiting)
		advance(m, worst);
}

void audit_step(struct mesh *m, bool is_tick)
{
	if (m->audit.round.copies > 0)
		review(m);
	if (is_tick) {
		hurry(m);
		schedule(m);
	}
	audit_relay_step(m);
}
