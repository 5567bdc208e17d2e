/*
 * The escrow (include/bulkhead/log/escrow.h, docs/adr/0018).
 *
 * Three shards go through the operations 1 .. OPS that they take part in; any of them may stand
 * still for ever, anywhere. Operation FENCED has a home: it is committed or not, when all have come
 * to it and those that write are prepared. The others run in parts. Meanwhile the agent looks at
 * one shard after the other, and writes the escrow. Then the power fails, at any time, and again,
 * any number of times, while the node starts.
 *
 *   KEPT   what the escrow has promised a shard is in its log after the start
 *   WHOLE  an operation is then in the logs of all that take part, or of none
 *
 * Mutants: UNCHECKED (the agent does not look whether a shard has gone on behind what it has on the
 * disk), CHECK_EARLY (it does, before it reads the ring), ONE_PASS (each shard's disk is looked at
 * with its ring, not all disks first), KEEP_ALL (every shard is promised all up to the escrow's key),
 * NO_EMPTY (nothing is owed by a shard that a home has only read), REDO_EARLY (what is owed is run
 * before all shards have cut their logs).
 */

#define NS 3
#define OPS 3
#ifndef MASK1 /* shards that take part, a bit each */
#define MASK1 6
#endif
#ifndef MASK2
#define MASK2 5
#endif
#ifndef MASK3
#define MASK3 7
#endif
#ifndef FENCED
#define FENCED 1
#endif
#ifndef READER /* the shard that FENCED only reads; NS: none */
#define READER NS
#endif
#define MASK(k) (k == 1 -> MASK1 : (k == 2 -> MASK2 : MASK3))
#define TAKES_PART(s, k) (MASK(k) >> s & 1)
#define SMALLER(a, b) (a < b -> a : b)
/* Sets of operations. */
#define HAS(set, k) (set >> k & 1)
#define UP_TO(k) ((2 << (k)) - 1)
#define LAST(set) (set >= 8 -> 3 : (set >= 4 -> 2 : (set >= 2 -> 1 : 0)))

mtype = { UNDECIDED, COMMIT, ABORT };
mtype verdict = UNDECIDED;
byte at[NS] = 1;   /* the first record of the ring that is not consumed */
byte last_key[NS]; /* also of what is prepared only */
byte log[NS], disk[NS];
byte kept[NS], owed[NS]; /* the escrow's file */
byte promised[NS];
bool has_power = true;

#define IS_READY(s) (!TAKES_PART(s, FENCED) || at[s] == FENCED && (s == READER || last_key[s] == FENCED))

active [NS] proctype worker()
{
end:	do
	:: d_step { has_power && at[_pid] <= OPS && !TAKES_PART(_pid, at[_pid]) -> at[_pid]++ }
	:: d_step { has_power && at[_pid] <= OPS && TAKES_PART(_pid, at[_pid]) &&
		    (at[_pid] != FENCED || verdict == COMMIT) ->
		last_key[_pid] = at[_pid];
		log[_pid] = log[_pid] | 1 << at[_pid];
		at[_pid]++ }
	:: d_step { has_power && at[_pid] == FENCED && verdict == UNDECIDED && !IS_READY(_pid) ->
		last_key[_pid] = FENCED }
	:: d_step { has_power && at[_pid] == FENCED && verdict == ABORT ->
		last_key[_pid] = LAST(log[_pid]);
		at[_pid]++ }
	:: d_step { has_power && disk[_pid] != log[_pid] -> disk[_pid] = log[_pid] }
	od
}

active proctype home()
{
end:	if
	:: atomic { has_power && IS_READY(0) && IS_READY(1) && IS_READY(2) -> verdict = COMMIT }
	:: atomic { has_power -> verdict = ABORT }
	fi
}

#ifdef NO_EMPTY
#define IS_DUE(k) (k != FENCED)
#else
#define IS_DUE(k) (k != FENCED || verdict == COMMIT)
#endif
#define HAS_GONE_ON(s) (SMALLER(last_key[s], key) > safe[s])

/* One attempt, then the starts. */
active proctype agent()
{
	byte key, s, k, safe[NS], found[NS], keeps[NS];
	byte has_cut, has_redone;
	bool is_missing;

	select (key : 1 .. OPS);
#ifndef ONE_PASS
	for (s : 0 .. NS - 1) { safe[s] = SMALLER(LAST(disk[s]), key) }
#endif
	for (s : 0 .. NS - 1) {
#ifdef ONE_PASS
		safe[s] = SMALLER(LAST(disk[s]), key);
#endif
#ifdef CHECK_EARLY
		if :: HAS_GONE_ON(s) -> goto fails :: else fi;
#endif
		for (k : safe[s] + 1 .. key) {
			found[s] = found[s] | (at[s] <= k && TAKES_PART(s, k) && IS_DUE(k)) << k
		}
#if !defined(UNCHECKED) && !defined(CHECK_EARLY)
		if :: HAS_GONE_ON(s) -> goto fails :: else fi
#endif
	}
	atomic {
		for (s : 0 .. NS - 1) {
#ifdef KEEP_ALL
			safe[s] = key;
#endif
			kept[s] = safe[s];
			owed[s] = found[s]
		}
	};
fails:	atomic {
		has_power = false;
		key = 0;
		for (s : 0 .. NS - 1) {
			promised[s] = disk[s] & UP_TO(kept[s]);
			safe[s] = 0; found[s] = 0; at[s] = 0; last_key[s] = 0; log[s] = 0
		}
	};
starts:	atomic { /* as log.pml has it: by the last key of each log, and what is cut before */
		has_cut = 0;
		has_redone = 0;
		for (s : 0 .. NS - 1) { keeps[s] = OPS }
		for (k : 1 .. OPS) {
			is_missing = false;
			for (s : 0 .. NS - 1) {
				is_missing = is_missing || TAKES_PART(s, k) && (LAST(disk[s]) < k || keeps[s] < k)
			}
			for (s : 0 .. NS - 1) {
				if
				:: is_missing && HAS(disk[s], k) && k > kept[s] -> keeps[s] = SMALLER(keeps[s], k - 1)
				:: else
				fi
			}
		}
	};
	do
	:: atomic { has_redone != 7 ->
		select (s : 0 .. NS - 1);
		if
		:: !HAS(has_cut, s) -> disk[s] = disk[s] & UP_TO(keeps[s]); has_cut = has_cut | 1 << s
#ifdef REDO_EARLY
		:: HAS(has_cut, s) ->
#else
		:: has_cut == 7 ->
#endif
			disk[s] = disk[s] | owed[s] & ~UP_TO(LAST(disk[s]));
			has_redone = has_redone | 1 << s
		:: else
		fi }
	:: goto starts
	:: has_redone == 7 -> break
	od;
	atomic {
		for (s : 0 .. NS - 1) { assert((promised[s] & ~disk[s]) == 0) } /* KEPT */
		for (k : 1 .. OPS) {
			s = HAS(disk[0], k) | HAS(disk[1], k) << 1 | HAS(disk[2], k) << 2;
			assert(s == 0 || s == MASK(k)) /* WHOLE */
		}
	}
}
