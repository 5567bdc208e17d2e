/* A direct read of several partitions (PROTOCOLS 3, "Direct reads").
 *
 * Shard 0 has the partitions 0 and 1, and shard 1 has partition 2. A proxy publishes MULTIS
 * transactions, each of which writes its number to `shared` in all three. Another client writes
 * `own` in both partitions of shard 0 in one transaction and, after the reply, on shard 1. Shard
 * 0's worker may once roll a transaction back, or die in it; a cross-shard one then runs again.
 * A reader looks at two partitions, together or in two commands. Drawing tickets is verified by
 * order.pml, and the undo area by commit.pml.
 *
 * COMMITTED  A validated read sees nothing that is rolled back.
 * ATOMIC     It sees each transaction in both partitions or in neither.
 * CAUSAL     It does not see the client's second write without the first.
 * FRESH      It sees every transaction that was published before it began.
 * MONOTONIC  A later command sees every transaction that an earlier one saw.
 *
 * Mutants:
 *   HORIZON_FIRST   the horizons are read before the sequence locks
 *   NOHORIZON       they are not compared
 *   OPEN_DONE       they are compared with `done`, which a transaction stores before it commits
 *   ONE_BY_ONE      each partition is read and validated on its own
 *   NOVALIDATE      the sequence locks are not read again
 *   LATE_LOCK       a partition is locked after its first change
 *   EARLY_UNLOCK    it is unlocked before the transaction locks the next one
 *   UNDO_UNLOCKED   it is unlocked before the rollback
 */
#ifndef MULTIS
#define MULTIS 1
#endif
#define DIRTY 9
#define SHARD(p) (p / 2)

byte published, last_multi[2], done[2], committed_done[2];
byte seq[3], shared[3];
bool own[3], is_own_answered, has_failed;

active proctype proxy() {
	do
	:: published < MULTIS ->
		last_multi[0] = published + 1;
		last_multi[1] = published + 1;
		published++		/* intent = 0 */
	:: else -> break
	od
}

inline lock(p) { seq[p] = seq[p] | 1 }
inline unlock(p) { seq[p] = seq[p] + seq[p] % 2 }

inline write(p, word, value) {
#ifdef LATE_LOCK
	word = value; lock(p)
#else
	lock(p); word = value
#endif
}

/* The failed attempt writes less than the next one, as a script may. */
inline fail() {
	has_failed = true;
	write(0, shared[0], DIRTY);
	done[0] = done[0] + (done[0] < published);
#ifdef UNDO_UNLOCKED
	unlock(0);
#endif
	d_step { done[0] = committed_done[0]; shared[0] = done[0] }
	unlock(0)
}

active proctype worker0() {
end:	do
	:: done[0] < published ->
		write(0, shared[0], done[0] + 1);
		write(1, shared[1], done[0] + 1);
		done[0]++;
		committed_done[0] = done[0];
		unlock(0); unlock(1)
	:: !has_failed -> fail()
	:: !own[0] ->
		write(0, own[0], true);
#ifdef EARLY_UNLOCK
		unlock(0);
#endif
		write(1, own[1], true);
		unlock(0); unlock(1);
		is_own_answered = true
	od
}

active proctype worker1() {
end:	do
	:: done[1] < published ->
		write(2, shared[2], done[1] + 1);
		done[1]++;
		committed_done[1] = done[1];
		unlock(2)
	:: !own[2] && is_own_answered -> write(2, own[2], true); unlock(2)
	od
}

inline begin(p) { atomic { seq[p] % 2 == 0 -> began[p] = seq[p] } }
inline look(p) { atomic { saw_shared[p] = shared[p]; saw_own[p] = own[p] } }
/* A failed read goes to the worker. */
inline require(condition) { if :: atomic { !(condition) -> goto ask } :: else fi }

inline include(p) {
#ifndef HORIZON_FIRST
	horizon[p] = last_multi[SHARD(p)];
#endif
#if defined(OPEN_DONE)
	require(done[SHARD(p)] >= horizon[p]);
#elif !defined(NOHORIZON)
	require(committed_done[SHARD(p)] >= horizon[p]);
#endif
	horizon[p] = 0
}

inline read_one(p) { begin(p); include(p); look(p); require(seq[p] == began[p]); began[p] = 0 }

active proctype reader() {
	byte a, b, before, began[3], horizon[3], saw_shared[3];
	bool saw_own[3];

	atomic {
		if :: a = 0 :: a = 1 fi;
		b = a + 1;
		before = published
	}
#ifdef HORIZON_FIRST
	horizon[a] = last_multi[SHARD(a)];
	horizon[b] = last_multi[SHARD(b)];
#endif
	if
	:: read_one(a); read_one(b);
		assert(saw_shared[b] >= saw_shared[a] && (b == 2 || saw_own[b] >= saw_own[a]));	/* MONOTONIC */
#ifndef ONE_BY_ONE
		goto ask
#endif
	:: begin(a); begin(b);
		include(a); include(b);
		look(a); look(b);
#ifndef NOVALIDATE
		require(seq[a] == began[a]); require(seq[b] == began[b])
#endif
	fi;
	atomic {
		assert(saw_shared[a] != DIRTY);			/* COMMITTED */
		assert(saw_shared[a] == saw_shared[b]);		/* ATOMIC */
		assert(b == 2 || saw_own[a] == saw_own[b]);
		assert(saw_own[a] || !saw_own[b]);		/* CAUSAL */
		assert(saw_shared[a] >= before)			/* FRESH */
	}
ask:	skip
}
