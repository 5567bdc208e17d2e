/*
 * After a failover, a replica continues on the promoted one (ADR 265).
 *
 * The old master's stream has LEN transactions. Each changes no data, or is a write, or is a write
 * that tests the replicas. Data is the set of the changes that a server has applied. Server 0 is
 * promoted, and server 1 asks it to continue. One of them may be a Redis, which may discard a test
 * and then gets nothing more. An old master is like a replica that has the whole stream.
 *
 *   SAME  a replica that continues ends with the new master's data
 *
 * Mutants: ANY_WRITER (a change beside the follower goes unnoticed), ANY_GAP (so does one between two
 * followers), COUNT_OPEN (the offset includes a transaction that was not executed), ANY_SINCE (a
 * replica goes back over a write), SERVE_TESTED (a Redis continues from the end of a test, or
 * before it), OFFER_TESTED (a replica continues on a Redis from the end of a test), TRUST_TESTS (it
 * applies a test that a Redis passes on).
 */

#define LEN 3
#define NOBODY 2
#define LOCAL(s) (16 << (s)) /* a client's write, an eviction, a skipped command, a reloaded shard */
#define GAP(s) (64 << (s))   /* a change after the link has ended */

mtype = { QUIET, WRITE, TEST };

mtype stream[LEN];
byte redis; /* which server is one */
byte data[2], offset[2], since[2], tested[2];
bool has_history[2];
byte fed; /* the changes in the feed of server 0, or in its own stream if it is a Redis */

inline apply(s) {
	if
	:: stream[offset[s]] != QUIET -> data[s] = data[s] | 1 << offset[s]; since[s] = offset[s] + 1
	:: else
	fi;
	if
	:: stream[offset[s]] == TEST -> tested[s] = offset[s] + 1
	:: else
	fi;
	offset[s]++
}

inline follow(s) {
	has_history[s] = true;
	do
	:: offset[s] < LEN -> apply(s)
	:: offset[s] < LEN && redis == s && stream[offset[s]] == TEST -> offset[s]++; break
#ifdef COUNT_OPEN
	:: offset[s] < LEN && redis != s -> offset[s]++; break
#endif
	:: redis != s && !(data[s] & LOCAL(s)) ->
		data[s] = data[s] | LOCAL(s);
#ifndef ANY_WRITER
		has_history[s] = false
#endif
	:: break
	od
}

init {
	byte i, from;
	bool continues;

	select (redis : 0 .. NOBODY);
	for (i : 0 .. LEN - 1) {
		if
		:: stream[i] = QUIET
		:: stream[i] = WRITE
		:: stream[i] = TEST
		fi
	}
	follow(0);
	follow(1);
	if
	:: data[0] = data[0] | GAP(0); fed = GAP(0)
	:: skip
	fi;
	if
	:: redis != 1 ->
		data[1] = data[1] | GAP(1);
#ifndef ANY_GAP
		has_history[1] = false
#endif
	:: skip
	fi;

	/* PSYNC */
	from = offset[1];
#ifdef ANY_SINCE
	since[1] = 0;
#endif
	if
	:: redis == NOBODY && since[1] <= offset[0] && from > offset[0] -> from = offset[0]
	:: else
	fi;
	continues = has_history[0] && has_history[1] && from <= offset[0];
#ifndef SERVE_TESTED
	continues = continues && (redis != 1 || from > tested[0]);
#endif
#ifndef OFFER_TESTED
	continues = continues && (redis != 0 || from > tested[1]);
#endif

	/* The backlog, and then the new master's own stream. */
	offset[1] = from;
	do
	:: continues && offset[1] < offset[0] ->
		if
		:: redis == 1 && stream[offset[1]] == TEST -> offset[1]++ /* nobody checks this one */
#ifndef TRUST_TESTS
		:: redis == 0 && stream[offset[1]] == TEST -> continues = false
		:: redis != 0 || stream[offset[1]] != TEST -> apply(1)
#else
		:: apply(1)
#endif
		fi
	:: else -> break
	od;
	assert(!continues || (data[1] | fed) == data[0]) /* SAME */
}
