/* A definition that loses against a change made apart from it (src/mesh/sync/late/displaced.c).
 *
 * Node 0 has written LOSER, and node 2 WINNER, both on top of BASE. The nodes then meet, and pass
 * states to each other in any order. Any gossip process may restart once, which loses its table,
 * what it knows of its peers, and a text that is not yet in a file. A node may have had LOSER
 * before the meeting. A node that has received LOSER stores it before it restarts.
 *
 * KEPT: LOSER is in a shard or in a file.
 * ENDS: in the end every shard has WINNER.
 *
 * Mutants:
 *   EARLY_ANSWER  the peer answers before its file is durable
 *   NO_COLLECT    gossip takes an offer before it has its workers' states
 *   ONLY_ORIGIN   a node that has not written LOSER gives it up without asking
 */
#define NOTHING 0
#define BASE 1
#define LOSER 2
#define WINNER 3
#define NODES 3

byte shard[NODES], table[NODES];
byte offerers[NODES]; /* a bit for each peer that has offered LOSER */
bool is_collected[NODES], is_judged[NODES], has_text[NODES];
bool has_file, has_restarted;

#ifdef EARLY_ANSWER
#define IS_DURABLE(n) true
#else
#define IS_DURABLE(n) !has_text[n]
#endif
#ifdef NO_COLLECT
#define MAY_TAKE(n) true
#else
#define MAY_TAKE(n) is_collected[n]
#endif
#ifdef ONLY_ORIGIN
#define IN_DOUBT(n) (table[n] == LOSER && n == 0)
#else
#define IN_DOUBT(n) (table[n] == LOSER)
#endif
#define KEEPS(n, peer) (IN_DOUBT(n) && !(offerers[n] & 1 << peer))

inline take(n, state)
{
	is_judged[n] = is_judged[n] || table[n] == LOSER;
	table[n] = state
}

proctype node(byte n)
{
end:	do
	:: atomic {
		!is_collected[n] ->
		if
		:: shard[n] > table[n] -> take(n, shard[n])
		:: else
		fi;
		is_collected[n] = true
	}
	:: atomic {
		table[n] > shard[n] ->
		shard[n] = table[n];
		assert(has_file || shard[0] == LOSER || shard[1] == LOSER || shard[2] == LOSER) /* KEPT */
	}
	:: atomic { has_text[n] -> has_file = true; has_text[n] = false }
	:: atomic {
		!has_restarted && (table[n] != LOSER || shard[n] == LOSER) ->
		has_restarted = true;
		table[n] = NOTHING;
		offerers[n] = 0;
		is_collected[n] = false;
		is_judged[n] = false;
		has_text[n] = false
	}
	od
}

proctype link(byte n; byte peer)
{
end:	do
	:: atomic { table[peer] > table[n] && MAY_TAKE(n) && !KEEPS(n, peer) -> take(n, table[peer]) }
	:: atomic { table[peer] == LOSER && KEEPS(n, peer) -> offerers[n] = offerers[n] | 1 << peer }
	:: atomic { /* the question */
		table[peer] == WINNER && KEEPS(n, peer) && !is_judged[peer] ->
		is_judged[peer] = true;
		has_text[peer] = true
	}
	:: atomic { /* its answer */
		table[peer] == WINNER && KEEPS(n, peer) && is_judged[peer] && IS_DURABLE(peer) ->
		offerers[n] = offerers[n] | 1 << peer
	}
	od
}

init
{
	atomic {
		shard[0] = LOSER;
		if
		:: shard[1] = BASE
		:: shard[1] = LOSER
		:: shard[1] = WINNER
		fi;
		shard[2] = WINNER;
		run node(0); run node(1); run node(2);
		run link(0, 1); run link(0, 2); run link(1, 0); run link(1, 2); run link(2, 0); run link(2, 1)
	}
	timeout;
	assert(shard[0] == WINNER && shard[1] == WINNER && shard[2] == WINNER) /* ENDS */
}
