/* Keeps two standalone datasets from being merged by accident: if one is a copy of the other, its
 * lists and counters would double.
 *
 * Two nodes are refused if each holds converted data that the other has never seen. Which nodes
 * were converted with data spreads from peer to peer, ahead of the data. That knowledge is not
 * stored, so after a restart a node in our vectors is suspected until some peer knows better. Two
 * suspicions alone refuse nothing: any network partition can cause them.
 *
 * Invariant: the three sets only grow, and each change is sent ahead of the deltas that follow it.
 */
#include "membership/membership.h"

#include "transport/transport.h"

enum { WORDS = sizeof(struct nodeset) / sizeof(uint64_t) };

static uint64_t bit_in_word(unsigned node_id, unsigned word)
{
	return node_id / 64 == word ? 1ull << node_id % 64 : 0;
}

void origins_put(const struct mesh *m, struct buf *out)
{
	wire_put_u8(out, m->origins.merge_data);
	nodeset_put(out, &m->origins.seen);
	nodeset_put(out, &m->origins.with_data);
	nodeset_put(out, &m->origins.without_data);
}

void origins_read(struct wire *in, struct origins *ret)
{
	ret->merge_data = wire_u8(in) != 0;
	nodeset_read(in, &ret->seen);
	nodeset_read(in, &ret->with_data);
	nodeset_read(in, &ret->without_data);
}

void origins_send(const struct mesh *m, struct peer_link *l)
{
	if (l->origins_version == m->origins_version || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	l->origins_version = m->origins_version;
	size_t begin = peer_begin(link_out(l), PEER_ORIGINS);
	origins_put(m, link_out(l));
	wire_end_section(link_out(l), begin);
}

static void add_bits(struct mesh *m, uint64_t *word, uint64_t bits)
{
	m->origins_version += (bits & ~*word) != 0;
	*word |= bits;
}

void origins_add(struct mesh *m, struct nodeset *set, unsigned node_id)
{
	add_bits(m, &set->word[node_id / 64], 1ull << node_id % 64);
}

void origins_adopt(struct mesh *m, const struct origins *theirs)
{
	for (unsigned i = 0; i < WORDS; i++) {
		add_bits(m, &m->origins.with_data.word[i], theirs->with_data.word[i]);
		add_bits(m, &m->origins.without_data.word[i], theirs->without_data.word[i]);
	}
}

struct dataset {
	unsigned node_id; /* 0: none */
	bool is_certain;
};

/* Returns standalone data that the node `holder` has or may have, and the other side has not. */
static struct dataset find_unshared(unsigned holder, const struct origins *has,
				    const struct origins *other)
{
	struct dataset found = { 0 };
	for (unsigned i = 0; i < WORDS; i++) {
		uint64_t shared = other->seen.word[i] | other->with_data.word[i];
		uint64_t cleared = has->without_data.word[i] | other->without_data.word[i];
		uint64_t certain = has->with_data.word[i] & ~shared;
		uint64_t suspected =
			(has->seen.word[i] | bit_in_word(holder, i)) & ~shared & ~cleared;
		if (certain != 0)
			return (struct dataset){ i * 64 + (unsigned)__builtin_ctzll(certain),
						 true };
		if (suspected != 0)
			found.node_id = i * 64 + (unsigned)__builtin_ctzll(suspected);
	}
	return found;
}

bool origins_check(struct mesh *m, struct mesh_stream *s)
{
	if (m->origins.merge_data || s->origins.merge_data)
		return true;
	struct dataset ours = find_unshared(m->self.node_id, &m->origins, &s->origins);
	struct dataset theirs = find_unshared(s->remote.node_id, &s->origins, &m->origins);
	if (ours.node_id == 0 || theirs.node_id == 0 || (!ours.is_certain && !theirs.is_certain))
		return true;
	if (ours.is_certain && theirs.is_certain)
		connection_end(m, s, PEER_BYE_REFUSED,
			       "nodes %u and %u both had standalone data; start one of them empty, "
			       "or set cluster-merge-data to merge both datasets",
			       ours.node_id, theirs.node_id);
	else
		connection_end(
			m, s, PEER_BYE_REFUSED,
			"node %u had standalone data, and node %u may have had some too; wait "
			"until it is up, or set cluster-merge-data",
			ours.is_certain ? ours.node_id : theirs.node_id,
			ours.is_certain ? theirs.node_id : ours.node_id);
	return false;
}

bool origins_have_foreign_writes(const struct mesh *m, const struct origins *origins)
{
	struct nodeset others = origins->seen;
	uint64_t any = 0;
	others.word[m->self.node_id / 64] &= ~(1ull << m->self.node_id % 64);
	for (unsigned i = 0; i < sizeof(others.word) / sizeof(*others.word); i++)
		any |= others.word[i];
	return any != 0;
}
