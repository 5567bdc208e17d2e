/* The order of member rows, and their text. The supervisor links this file too.
 *
 *   bulkhead-members 1
 *   node ID INCARNATION writable|read-only CLUSTER-NAME
 *   member ID STATE REMOVED-MS VERSION ADDRESS
 *   protocol VERSION .
 *   cluster HEXADECIMAL-ID
 *   pins VERSION ID... .
 *   seed ID ADDRESS
 *   writers VERSION primary|any
 *   ballot TERM VOTE RECOVERY IS-VOLATILE FLOOR-TERM FLOOR-INDEX .
 *   voters TERM VERSION LOSS-TERM ID... .
 *   primary FIRST LAST TERM ID REASON SINCE-MS .
 *   end
 *
 * Invariant: the order of rows is total, so the result of merging does not depend on their arrival.
 */
#include "bulkhead/mesh/table.h"

#include <stdlib.h>

#include "bulkhead/base/num.h"
#include "bulkhead/crdt/channel.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/vector.h"

#define FIRST_LINE "bulkhead-members 1\n"

/* `peers` has at most 2000 bytes. */
_Static_assert(MEMBER_ROWS_MAX * (54 + MEMBER_ADDRESS_SIZE) + MEMBERSHIP_SEEDS_MAX * 12 + 2000 +
			       BH_PARTITIONS * 5 + 800 <=
		       MEMBERSHIP_TEXT_MAX,
	       "holds any table");

const char *member_state_name(enum member_state state)
{
	static const char *const names[] = { "active", "leaving", "left", "forgotten" };
	return state <= MEMBER_FORGOTTEN ? names[state] : "unknown";
}

bool member_supersedes(const struct member *a, const struct member *b)
{
	if (a->removed_ms != b->removed_ms)
		return a->removed_ms > b->removed_ms;
	if (member_is_removed(a) != member_is_removed(b))
		return member_is_removed(b); /* the id has returned since that removal */
	if (a->version != b->version)
		return a->version > b->version;
	if (a->state != b->state)
		return a->state > b->state;
	return strcmp(a->address, b->address) > 0;
}

/* Consumes the text if the input starts with it. */
static bool skip(struct wire *in, const char *text)
{
	size_t len = strlen(text);
	if (in->left < len || memcmp(in->at, text, len) != 0)
		return false;
	(void)wire_take(in, len);
	return true;
}

/* Reads printable characters, possibly none, and the separator that must follow them. */
static void read_word(struct wire *in, const char *separator, char *ret, size_t size)
{
	size_t len = 0;
	while (len < in->left && len < size - 1 && in->at[len] > ' ' && in->at[len] <= '~')
		len++;
	const struct slice word = wire_take(in, len);
	memcpy(ret, word.ptr, word.len);
	ret[word.len] = '\0';
	(void)wire_require(in, skip(in, separator));
}

static uint64_t read_number(struct wire *in, uint64_t min, uint64_t max)
{
	char digits[24];
	uint64_t number = 0;
	read_word(in, " ", digits, sizeof(digits));
	(void)wire_require(in, num_parse_u64(digits, strlen(digits), &number) && number >= min &&
				       number <= max);
	return number;
}

void member_encode(const struct member *row, struct buf *out)
{
	buf_printf(out, "member %u %s %" PRIu64 " %u %s\n", row->node_id,
		   member_state_name(row->state), row->removed_ms, row->version, row->address);
}

bool member_decode(struct wire *in, struct member *ret)
{
	char state[16];
	*ret = (struct member){ 0 };
	(void)wire_require(in, skip(in, "member "));
	ret->node_id = (uint32_t)read_number(in, 1, NODE_ID_MAX);
	read_word(in, " ", state, sizeof(state));
	while (ret->state <= MEMBER_FORGOTTEN && strcmp(state, member_state_name(ret->state)) != 0)
		ret->state++;
	ret->removed_ms = read_number(in, member_is_removed(ret), UINT64_MAX);
	ret->version = (uint32_t)read_number(in, 0, UINT32_MAX);
	read_word(in, "\n", ret->address, sizeof(ret->address));
	return wire_require(in, ret->state <= MEMBER_FORGOTTEN);
}

void pins_encode(const struct pins *pins, struct buf *out)
{
	if (pins->version == 0)
		return;
	buf_printf(out, "pins %" PRIu64 " ", pins->version);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		buf_printf(out, "%u ", pins->node[p]);
	buf_append_str(out, ".\n");
}

bool pins_decode(struct wire *in, struct pins *ret)
{
	if (!skip(in, "pins "))
		return false;
	ret->version = read_number(in, 1, INT64_MAX);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		ret->node[p] = (uint16_t)read_number(in, 0, NODE_ID_MAX);
	return wire_require(in, skip(in, ".\n"));
}

void protocol_encode(unsigned version, struct buf *out)
{
	if (version > PEER_VERSION_OLDEST)
		buf_printf(out, "protocol %u .\n", version);
}

unsigned protocol_decode(struct wire *in, unsigned newest)
{
	if (!skip(in, "protocol "))
		return PEER_VERSION_OLDEST;
	unsigned version = (unsigned)read_number(in, PEER_VERSION_OLDEST, newest);
	return wire_require(in, skip(in, ".\n")) && !in->is_bad ? version : PEER_VERSION_OLDEST;
}

void cluster_id_encode(uint64_t id, struct buf *out)
{
	if (id != 0)
		buf_printf(out, "cluster " CLUSTER_ID_FORMAT "\n", id);
}

uint64_t cluster_id_decode(struct wire *in)
{
	char digits[CLUSTER_ID_SIZE];
	if (!skip(in, "cluster "))
		return 0;
	read_word(in, "\n", digits, sizeof(digits));
	bool is_whole = strspn(digits, "0123456789abcdef") == sizeof(digits) - 1;
	return wire_require(in, is_whole) ? strtoull(digits, NULL, 16) : 0;
}

/* A cluster that has never had primaries has no line. */
static void writers_encode(const struct writers_mode *mode, struct buf *out)
{
	if (mode->has_primary || mode->version > 1)
		buf_printf(out, "writers %" PRIu64 " %s\n", mode->version,
			   mode->has_primary ? "primary" : "any");
}

static void writers_decode(struct wire *in, struct writers_mode *ret)
{
	if (!skip(in, "writers "))
		return;
	ret->version = read_number(in, 0, PRIMARY_TERM_MAX);
	ret->has_primary = skip(in, "primary\n");
	(void)wire_require(in, ret->has_primary || skip(in, "any\n"));
}

/* A node that has met no other follows its setting, unless that leaves the mode as it is. */
struct writers_mode membership_writers(const struct member_table *saved, bool prefers_primary,
				       bool is_auto)
{
	if (saved == NULL || (saved->writers.version == 0 && saved->rows <= 1 && !is_auto))
		return (struct writers_mode){ 0, prefers_primary };
	if (saved->writers.version == 0 && !saved->writers.has_primary)
		return (struct writers_mode){ 1, false };
	return saved->writers;
}

/* Only strong mode has these lines. */
static void vote_state_encode(const struct vote_state *b, struct buf *out)
{
	if (b->term != 0)
		buf_printf(out, "ballot %" PRIu64 " %u %u %" PRIu64 " %" PRIu64 " %" PRIu64 " .\n",
			   b->term, b->vote, b->recovery, b->is_volatile, b->floor.term,
			   b->floor.index);
	if (b->voters.term == 0)
		return;
	buf_printf(out, "voters %" PRIu64 " %" PRIu64 " %" PRIu64 " ", b->voters.term,
		   b->voters.version, b->voters.loss_term);
	for (unsigned i = 0; i < b->voters.count; i++)
		buf_printf(out, "%u ", b->voters.id[i]);
	buf_append_str(out, ".\n");
}

static void voters_decode(struct wire *in, struct voters *ret)
{
	if (!skip(in, "voters "))
		return;
	ret->term = read_number(in, 1, PRIMARY_TERM_MAX);
	ret->version = read_number(in, 0, UINT64_MAX);
	ret->loss_term = read_number(in, 0, PRIMARY_TERM_MAX);
	for (uint64_t id = 0; ret->count < VOTERS_ROOM && !in->is_bad; ret->count++) {
		if (id != 0 && in->left > 0 && *in->at == '.')
			break;
		id = read_number(in, id + 1, NODE_ID_MAX);
		ret->id[ret->count] = (uint16_t)id;
	}
	(void)wire_require(in, skip(in, ".\n"));
}

static void vote_state_decode(struct wire *in, struct vote_state *ret)
{
	if (skip(in, "ballot ")) {
		ret->term = read_number(in, 1, PRIMARY_TERM_MAX);
		ret->vote = (uint32_t)read_number(in, 0, NODE_ID_MAX);
		ret->recovery = (uint32_t)read_number(in, 0, RECOVERED);
		ret->is_volatile = read_number(in, 0, 1);
		ret->floor.term = read_number(in, 0, PRIMARY_TERM_MAX);
		ret->floor.index = read_number(in, 0, UINT64_MAX);
		(void)wire_require(in, skip(in, ".\n"));
	}
	voters_decode(in, &ret->voters);
}

/* Rows that do not fit are left out, and learned from the peers again. */
static void primaries_encode(const struct leadership_record *records, size_t len_max,
			     struct buf *out)
{
	enum { LINE_BYTES_MAX = 80 };
	for (unsigned first = 0, last = 0; first < BH_PARTITIONS; first = ++last) {
		const struct leadership_record *record = &records[first];
		while (last + 1 < BH_PARTITIONS && leadership_equals(record, &records[last + 1]))
			last++;
		if (record->term != 0 && out->len + LINE_BYTES_MAX <= len_max)
			buf_printf(out, "primary %u %u %" PRIu64 " %u %u %" PRIu64 " .\n", first,
				   last, record->term, record->node_id, record->reason,
				   record->since_ms);
	}
}

static void primaries_decode(struct wire *in, struct leadership_record *ret)
{
	while (skip(in, "primary ")) {
		struct leadership_record record = { 0 };
		uint64_t first = read_number(in, 0, BH_PARTITIONS - 1);
		uint64_t last = read_number(in, first, BH_PARTITIONS - 1);
		record.term = read_number(in, 1, PRIMARY_TERM_MAX);
		record.node_id = (uint16_t)read_number(in, 1, NODE_ID_MAX);
		record.reason = (uint8_t)read_number(in, 0, REASON__COUNT - 1);
		record.since_ms = read_number(in, 0, UINT64_MAX);
		while (!in->is_bad && first <= last)
			ret[first++] = record;
		(void)wire_require(in, skip(in, ".\n"));
	}
}

uint64_t membership_lost_shards(const struct member_table *table, unsigned shards)
{
	uint64_t lost = 0;
	PARTSET_EACH (p, &table->lost)
		lost |= 1ull << partition_shard(p, shards);
	return lost;
}

static void partitions_encode(const char *label, const struct partset *set, struct buf *out)
{
	if (partset_is_empty(set))
		return;
	buf_append_str(out, label);
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		buf_printf(out, "%" PRIu64 " ", set->word[i]);
	buf_append_str(out, ".\n");
}

static void partitions_decode(struct wire *in, const char *label, struct partset *ret)
{
	if (!skip(in, label))
		return;
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		ret->word[i] = read_number(in, 0, UINT64_MAX);
	(void)wire_require(in, skip(in, ".\n"));
}

static void unfinished_work_encode(const struct member_table *ms, struct buf *out)
{
	partitions_encode("dropped ", &ms->dropped, out);
	partitions_encode("lost ", &ms->lost, out);
	const struct partset all = partset_all();
	if (ms->data_state == DATA_TORN)
		partitions_encode("torn ", &all, out);
	else if (ms->data_state == DATA_LOADING)
		buf_append_str(out, "loading .\n");
	if (ms->data_state == DATA_TORN && ms->was_empty)
		buf_append_str(out, "was-empty .\n");
	if (ms->rule_change.rule_hash != 0)
		buf_printf(out, "rule-change %u %d .\n", ms->rule_change.rule_hash,
			   ms->rule_change.refuses_writes);
}

static void unfinished_work_decode(struct wire *in, struct member_table *ret)
{
	partitions_decode(in, "dropped ", &ret->dropped);
	partitions_decode(in, "lost ", &ret->lost);
	struct partset torn = { 0 };
	partitions_decode(in, "torn ", &torn);
	if (!partset_is_empty(&torn))
		ret->data_state = DATA_TORN;
	else if (skip(in, "loading .\n"))
		ret->data_state = DATA_LOADING;
	ret->was_empty = ret->data_state == DATA_TORN && skip(in, "was-empty .\n");
	if (skip(in, "rule-change ")) {
		ret->rule_change.rule_hash = (uint32_t)read_number(in, 1, UINT32_MAX);
		ret->rule_change.refuses_writes = read_number(in, 0, 1) != 0;
		(void)wire_require(in, skip(in, ".\n"));
	}
}

void membership_encode(const struct member_table *ms, struct buf *out)
{
	const size_t len_max = out->len + MEMBERSHIP_TEXT_MAX - sizeof("end\n");
	buf_printf(out, FIRST_LINE "node %u %" PRIu64 " %s %s\n", ms->node_id, ms->incarnation,
		   ms->is_read_only ? "read-only" : "writable", ms->cluster_name);
	for (unsigned i = 0; i < ms->rows; i++)
		member_encode(&ms->row[i], out);
	protocol_encode(ms->protocol, out);
	cluster_id_encode(ms->cluster_id, out);
	pins_encode(&ms->pins, out);
	for (unsigned i = 0; i < ms->seeds; i++)
		buf_printf(out, "seed %u %s\n", ms->seed[i].node_id, ms->seed[i].address);
	unfinished_work_encode(ms, out);
	writers_encode(&ms->writers, out);
	vote_state_encode(&ms->vote_state, out);
	primaries_encode(ms->primary, len_max, out);
	buf_append_str(out, "end\n");
}

bool membership_decode(struct slice text, struct member_table *ret)
{
	struct wire in = wire_of(text);
	memset(ret, 0, sizeof(*ret));
	(void)wire_require(&in, skip(&in, FIRST_LINE "node "));
	ret->node_id = (unsigned)read_number(&in, 1, NODE_ID_MAX);
	ret->incarnation = read_number(&in, 0, UINT64_MAX);
	ret->is_read_only = skip(&in, "read-only ");
	(void)wire_require(&in, ret->is_read_only || skip(&in, "writable "));
	read_word(&in, "\n", ret->cluster_name, sizeof(ret->cluster_name));
	while (ret->rows < MEMBER_ROWS_MAX && in.left > 0 && *in.at == 'm')
		(void)member_decode(&in, &ret->row[ret->rows++]);
	ret->protocol = protocol_decode(&in, PEER_VERSION);
	ret->cluster_id = cluster_id_decode(&in);
	(void)pins_decode(&in, &ret->pins);
	while (ret->seeds < MEMBERSHIP_SEEDS_MAX && skip(&in, "seed ")) {
		struct membership_seed *seed = &ret->seed[ret->seeds++];
		seed->node_id = (unsigned)read_number(&in, 1, NODE_ID_MAX);
		read_word(&in, "\n", seed->address, sizeof(seed->address));
	}
	unfinished_work_decode(&in, ret);
	writers_decode(&in, &ret->writers);
	vote_state_decode(&in, &ret->vote_state);
	primaries_decode(&in, ret->primary);
	return skip(&in, "end\n") && in.left == 0;
}
