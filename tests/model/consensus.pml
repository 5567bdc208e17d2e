/* Strong mode (src/mesh/consensus/): elections, commits, leases, forgetting and changes of voters.
 *
 * Each write adds one bit to the primary's data, so a copy is its own vector. A vote, an
 * acknowledgement or a grant counts for its receiver however the sender has changed since. Time is
 * reduced to its order: a primary stops counting a grant or a vote before the sender's wait ends.
 * Node 0 begins as the primary of term 1. VOTERS, CANDIDATES and MOVABLE are sets of nodes: the first
 * voters, the nodes that may campaign, and those that may be added or removed.
 *
 * Assumption: the nodes that have lost their promises, and do not count again yet, are fewer than
 * half of the voters. Otherwise nobody may remember an election, and its term can be used twice.
 *
 * ONE PRIMARY: a term has at most one.
 * DURABLE: a commit includes all earlier commits, unless at least half of the voters have lost writes
 * and an election has reported a possible loss.
 * FRESH: a primary that has a lease and has committed a cut has all commits.
 * SAME: a replica that acknowledges a cut has exactly the primary's data.
 *
 * Mutants:
 *   NO_MAJORITY    a cut is committed without a majority
 *   NO_LABEL       a vote ignores the candidate's latest cut
 *   NO_WAIT        a node votes while a lease that it granted runs
 *   NO_TRUNCATE    a replica keeps the writes that the new primary lacks
 *   NO_SYNC        a restart loses a promise unnoticed
 *   VOTE_FORGOT    the vote of a node that may have lost writes counts
 *   ACK_FORGOT     the acknowledgement of a node that may have lost promises counts
 *   REGAIN_EARLY   such a node votes again before a cut is committed without it
 *   CHANGE_EARLY   the voters change again before a majority has the last change
 *   NO_VOTERS      a vote ignores the age of the candidate's voters
 *   HALF_ERASED    the assumption does not hold
 */
#ifndef N
#define N 3
#endif
#ifndef TERMS
#define TERMS 3
#endif
#ifndef WRITES
#define WRITES 1
#endif
#ifndef CRASHES
#define CRASHES 0
#endif
#ifndef CHANGES
#define CHANGES 0
#endif
#ifndef LEASES
#define LEASES 1
#endif
#ifndef VOTERS
#define VOTERS 7
#endif
#ifndef CANDIDATES
#define CANDIDATES 31
#endif
#ifndef MOVABLE
#define MOVABLE 31
#endif
#define NOBODY N
#define BIT(n) (1 << (n))
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1) + ((set) >> 4))
#define IS_MAJORITY(set, n) (2 * COUNT((set) & voters[n]) > COUNT(voters[n]))
#define VOICE(n) (BIT(me) & voters[n]) /* answers that cannot matter are not stored, to save states */
#define INCLUDES(a, b) (((b) & ~(a)) == 0)
#define PAIR(term, number) ((term) * 8 + (number))
#define TERM_OF(pair) ((pair) / 8)

#define REPLICA 0
#define CANDIDATE 1
#define PRIMARY 2
#define WHOLE 0
#define LOST_WRITES 1
#define LOST_PROMISES 2

byte term[N] = 1, memory[N], voters[N] = VOTERS, age[N] = PAIR(1, 0); /* the vote state */
byte data[N], label[N] = PAIR(1, 0);
byte role[N], holder[N] = NOBODY;
byte votes[N], whole_votes[N];             /* of a candidate */
byte base[N], base_term[N] = 1;           /* of a primary */
byte acks[N], grants[N], installed[N];     /* of its latest cut, its lease and its voters */
bool is_active[N], is_committed[N];        /* a cut of its term; the latest one */
byte is_fresh[N];                          /* nodes that restarted before its latest cut */
byte committed, committed_term, led = BIT(1), writes, crashes, changes, forgetful;
byte crashed, erased;                      /* nodes that ever lost writes; that lack promises */
byte fewest_voters = COUNT(VOTERS);
hidden byte i;

#ifdef NO_MAJORITY
#define IS_HELD(n) true
#else
#define IS_HELD(n) IS_MAJORITY(acks[n], n)
#endif
#ifdef NO_LABEL
#define IS_CURRENT true
#else
#define IS_CURRENT (label[peer] >= label[me])
#endif
#ifdef NO_VOTERS
#define KNOWS_VOTERS true
#else
#define KNOWS_VOTERS (age[peer] >= age[me])
#endif
#ifdef NO_WAIT
#define IS_FREE true
#else
#define IS_FREE (holder[me] == NOBODY)
#endif
#define SERVES(n) (LEASES && is_active[n] && IS_MAJORITY(grants[n], n))
#ifdef NO_TRUNCATE
#define MUST_TRUNCATE false
#else
#define MUST_TRUNCATE \
	(TERM_OF(label[me]) != term[peer] && \
	 (TERM_OF(label[me]) == base_term[peer] -> !INCLUDES(base[peer], data[me]) \
						  : data[me] != base[peer]))
#endif
#ifdef VOTE_FORGOT
#define MAY_VOTE true
#else
#define MAY_VOTE (memory[me] == WHOLE)
#endif
#ifdef ACK_FORGOT
#define MAY_ACK true
#else
#define MAY_ACK (memory[me] != LOST_PROMISES)
#endif
#ifdef REGAIN_EARLY
#define IS_CONFIRMED true
#else
#define IS_CONFIRMED (memory[me] == LOST_WRITES || is_committed[peer])
#endif
#ifdef CHANGE_EARLY
#define IS_SETTLED true
#else
#define IS_SETTLED (IS_MAJORITY(installed[me], me) && is_committed[me])
#endif
#ifdef HALF_ERASED
#define IS_MINORITY(set, count) true
#else
#define IS_MINORITY(set, count) (2 * COUNT(set) < (count))
#endif
#define MAY_LOSE (!IS_MAJORITY(whole_votes[me], me) && !IS_MAJORITY(~crashed, me))

inline step_down() {
	role[me] = REPLICA;
	votes[me] = 0; whole_votes[me] = 0; base[me] = 0; base_term[me] = 1;
	acks[me] = 0; grants[me] = 0; installed[me] = 0; is_fresh[me] = 0;
	is_active[me] = false; is_committed[me] = false
}

inline vote_for(candidate) {
	votes[candidate] = votes[candidate] | VOICE(candidate);
	whole_votes[candidate] = whole_votes[candidate] | (MAY_VOTE -> VOICE(candidate) : 0)
}

inline make_cut(position) {
	label[me] = position;
	acks[me] = BIT(me);
	is_committed[me] = false;
	is_fresh[me] = forgetful
}

/* A node that restarts keeps the grants that it made, by waiting. */
inline crash(loss) {
	crashes++;
	step_down();
	data[me] = 0; label[me] = (loss == LOST_WRITES -> PAIR(1, 0) : 0);
	memory[me] = (loss > memory[me] -> loss : memory[me]);
	forgetful = forgetful | BIT(me);
	for (i : 0 .. N - 1) { is_fresh[i] = is_fresh[i] & ~BIT(me) }
	crashed = crashed | BIT(me);
	erased = erased | (loss == LOST_PROMISES -> BIT(me) : 0)
}

inline drop_votes(n) {
	votes[n] = votes[n] & ~BIT(me);
	whole_votes[n] = whole_votes[n] & ~BIT(me)
}

proctype node(byte me) {
end:	do
	:: d_step {
		role[me] != PRIMARY && IS_FREE && (voters[me] & CANDIDATES & BIT(me)) && term[me] < TERMS ->
		step_down(); role[me] = CANDIDATE; term[me]++; vote_for(me)
	}
	:: d_step {
		role[me] == CANDIDATE &&
		(IS_MAJORITY(whole_votes[me], me) || INCLUDES(votes[me], voters[me])) ->
		assert(!(led & BIT(term[me]))); /* ONE PRIMARY */
		led = led | BIT(term[me]);
		committed = (MAY_LOSE -> committed & data[me] : committed);
		step_down(); role[me] = PRIMARY;
		memory[me] = WHOLE; forgetful = forgetful & ~BIT(me); erased = erased & ~BIT(me);
		base[me] = data[me]; base_term[me] = TERM_OF(label[me]);
		age[me] = PAIR(term[me], age[me] % 8);
		grants[me] = BIT(me); installed[me] = BIT(me);
		make_cut(PAIR(term[me], 0))
	}
	:: d_step {
		role[me] == PRIMARY && writes < WRITES ->
		data[me] = data[me] | BIT(writes); writes++; make_cut(label[me] + 1)
	}
	:: d_step { role[me] == PRIMARY && (forgetful & ~is_fresh[me]) -> make_cut(label[me] + 1) }
	:: d_step {
		role[me] == PRIMARY && !is_committed[me] && IS_HELD(me) ->
		is_active[me] = true; is_committed[me] = true; acks[me] = 0;
		if
		:: term[me] >= committed_term ->
			assert(INCLUDES(data[me], committed)); /* DURABLE */
			committed = data[me]; committed_term = term[me]
		:: else -> assert(INCLUDES(committed, data[me]))
		fi
	}
	:: d_step { SERVES(me) && !INCLUDES(data[me], committed) -> assert(false) /* FRESH */ }
	:: d_step {
		holder[me] != NOBODY ->
		grants[holder[me]] = grants[holder[me]] & ~BIT(me); holder[me] = NOBODY
	}
	:: d_step { crashes < CRASHES -> crash(LOST_WRITES) }
	:: d_step {
		crashes < CRASHES && IS_MINORITY(erased | BIT(me), fewest_voters) ->
		crash(LOST_PROMISES); term[me] = 0; voters[me] = 0; age[me] = 0
	}
#ifdef NO_SYNC
	:: d_step { role[me] == REPLICA && term[me] > TERM_OF(label[me]) -> term[me]-- }
#endif
	od
}

/* What a node does about one peer. */
proctype link(byte me; byte peer) {
end:	do
	:: d_step {
		role[peer] == CANDIDATE && term[peer] > term[me] && IS_FREE && IS_CURRENT &&
		KNOWS_VOTERS ->
		step_down(); term[me] = term[peer]; vote_for(peer)
	}
	:: d_step {
		role[me] != PRIMARY && age[peer] > age[me] ->
		step_down(); voters[me] = voters[peer]; age[me] = age[peer]
	}
	:: d_step {
		role[peer] == PRIMARY && term[peer] >= term[me] ->
		step_down(); term[me] = term[peer];
		holder[me] = (LEASES -> peer : NOBODY);
		grants[peer] = grants[peer] | (MAY_ACK && LEASES -> BIT(me) : 0);
		installed[peer] = installed[peer] |
			(MAY_ACK && age[me] == age[peer] && changes < CHANGES -> VOICE(peer) : 0)
	}
	:: d_step {
		role[peer] == PRIMARY && term[peer] == term[me] ->
		step_down();
		data[me] = (MUST_TRUNCATE -> data[peer] : data[me] | data[peer]);
		label[me] = label[peer];
		assert(data[me] == data[peer]); /* SAME */
		acks[peer] = acks[peer] | (MAY_ACK && !is_committed[peer] -> VOICE(peer) : 0)
	}
	:: d_step {
		memory[me] != WHOLE && role[peer] == PRIMARY && term[peer] == term[me] &&
		(is_fresh[peer] & BIT(me)) && label[me] == label[peer] && IS_CONFIRMED ->
		for (i : 0 .. N - 1) { drop_votes(i) }
		memory[me] = WHOLE; forgetful = forgetful & ~BIT(me); erased = erased & ~BIT(me)
	}
	:: d_step {
		is_active[me] && changes < CHANGES && (MOVABLE & BIT(peer)) && IS_SETTLED &&
		IS_MINORITY(erased, COUNT(voters[me] ^ BIT(peer))) ->
		changes++; voters[me] = voters[me] ^ BIT(peer); age[me]++;
		fewest_voters = (COUNT(voters[me]) < fewest_voters -> COUNT(voters[me]) : fewest_voters);
		installed[me] = BIT(me);
		make_cut(label[me] + 1)
	}
	od
}

init {
	byte a, b;
	atomic {
		role[0] = PRIMARY; is_active[0] = true; is_committed[0] = true;
		installed[0] = VOTERS; grants[0] = 1;
		for (a : 0 .. N - 1) {
			run node(a);
			for (b : 0 .. N - 1) {
				if
				:: a != b -> run link(a, b)
				:: else
				fi
			}
		}
	}
}
