/* The order of member rows, and their text. The supervisor links this file too.
 *
 *   bulkhead-members 1
 *   node ID INCARNATION writable|read-only CLUSTER-NAME
 *   member ID STATE REMOVED-MS VERSION ADDRESS
 *   protocol VERSION .
 *   pins VERSION ID... .
 *   seed ID ADDRESS
 *   end
 *
 * Invariant: the order of rows is total, so the result of merging does not depend on their arrival.
 */
#include "bulkhead/mesh/table.h"

#include <inttypes.h>

#include "bulkhead/base/num.h"
#include "bulkhead/crdt/channel.h"
#include "bulkhead/store/vector.h"

#define FIRST_LINE "bulkhead-members 1\n"

/* `peers` has at most 2000 bytes. */
_Static_assert(MEMBER_ROWS_MAX *(54 + MEMBER_ADDRESS_SIZE) + MEMBERSHIP_SEEDS_MAX * 12 + 2000 +
			       BH_PARTITIONS * 5 + 300 <=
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
	memcpy(ret, wire_take(in, len).ptr, len);
	ret[len] = '\0';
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

unsigned protocol_decode(struct wire *in)
{
	if (!skip(in, "protocol "))
		return PEER_VERSION_OLDEST;
	unsigned version = (unsigned)read_number(in, PEER_VERSION_OLDEST, PEER_VERSION);
	return wire_require(in, skip(in, ".\n")) && !in->is_bad ? version : PEER_VERSION_OLDEST;
}

void membership_encode(const struct member_table *ms, struct buf *out)
{
	buf_printf(out, FIRST_LINE "node %u %" PRIu64 " %s %s\n", ms->node_id, ms->incarnation,
		   ms->is_read_only ? "read-only" : "writable", ms->cluster_name);
	for (unsigned i = 0; i < ms->rows; i++)
		member_encode(&ms->row[i], out);
	protocol_encode(ms->protocol, out);
	pins_encode(&ms->pins, out);
	for (unsigned i = 0; i < ms->seeds; i++)
		buf_printf(out, "seed %u %s\n", ms->seed[i].node_id, ms->seed[i].address);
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
	ret->protocol = protocol_decode(&in);
	(void)pins_decode(&in, &ret->pins);
	while (ret->seeds < MEMBERSHIP_SEEDS_MAX && skip(&in, "seed ")) {
		struct membership_seed *seed = &ret->seed[ret->seeds++];
		seed->node_id = (unsigned)read_number(&in, 1, NODE_ID_MAX);
		read_word(&in, "\n", seed->address, sizeof(seed->address));
	}
	return skip(&in, "end\n") && in.left == 0;
}
