/* A direct read of several shards (PROTOCOLS 3, "Direct reads").
 *
 * A proxy publishes MULTIS transactions, each of which writes its number to `shared` on both shards.
 * Another client writes `own` on shard 0 and, after the reply, on shard 1. A reader looks at both
 * shards. Drawing tickets is verified by order.pml, and one shard's sequence lock by commit.pml.
 *
 * ATOMIC   A validated read sees each transaction on both shards or on neither.
 * CAUSAL   It does not see the client's second write without the first.
 * FRESH    It sees every transaction that was published before it began.
 *
 * Mutants:
 *   HORIZON_FIRST   the horizons are read before the sequence locks
 *   NOHORIZON       they are not compared
 *   ONE_BY_ONE      each shard is read and validated on its own
 *   NOVALIDATE      the sequence locks are not read again
 */
#define MULTIS 2

byte published, last_multi[2];
byte seq[2], done[2], shared[2];
bool own[2];

active proctype proxy() {
	do
	:: published < MULTIS ->
		last_multi[0] = published + 1;
		last_multi[1] = published + 1;
		published++		/* intent = 0 */
	:: else -> break
	od
}

proctype worker(byte s) {
end:	do
	:: done[s] < published -> seq[s]++; shared[s] = done[s] + 1; done[s]++; seq[s]++
	:: !own[s] && (s == 0 || own[0]) -> seq[s]++; own[s] = true; seq[s]++
	od
}

inline begin(s) { atomic { seq[s] % 2 == 0 -> began[s] = seq[s] } }
inline look(s) { saw_shared[s] = shared[s]; saw_own[s] = own[s] }
inline require(condition) { if :: atomic { !(condition) -> goto ask } :: else fi }

inline include(s) {
#ifndef HORIZON_FIRST
	horizon[s] = last_multi[s];
#endif
#ifndef NOHORIZON
	require(done[s] >= horizon[s]);
#endif
	horizon[s] = 0
}

active proctype reader() {
	byte before, began[2], horizon[2], saw_shared[2];
	bool saw_own[2];

	before = published;
#ifdef HORIZON_FIRST
	horizon[0] = last_multi[0];
	horizon[1] = last_multi[1];
#endif
#ifdef ONE_BY_ONE
	begin(0); include(0); look(0); require(seq[0] == began[0]);
	begin(1); include(1); look(1); require(seq[1] == began[1]);
#else
	begin(0); begin(1);
	include(0); include(1);
	look(0); look(1);
#ifndef NOVALIDATE
	require(seq[0] == began[0]); require(seq[1] == began[1]);
#endif
#endif
	assert(saw_shared[0] == saw_shared[1]);	/* ATOMIC */
	assert(saw_own[0] || !saw_own[1]);	/* CAUSAL */
	assert(saw_shared[0] >= before);	/* FRESH */
ask:	skip
}

init { atomic { run worker(0); run worker(1) } }
