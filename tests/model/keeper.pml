/* A rejected transaction is saved once, whichever primaries judge it (src/mesh/sync/late/keeper.c).
 *
 * The transaction has a part in each of two partitions. Two primaries judge it, and the second
 * replaces the first at any time. Each may find a conflict or none. An accepted transaction merges in
 * one step, and a rejected one partition by partition. The second primary may lack the first one's
 * merges of a rejected one. The late node may lead instead while it has taken nothing back. An operator
 * replays each released file, and removes it. A set of parts is a mask.
 *
 * ONCE:  the transaction is applied or replayed at most once.
 * WHOLE: it is applied whole or not at all.
 * KEPT:  once it is merged, it is applied, or in a file, or replayed.
 *
 * Mutants:
 *   JUDGE_SAVES    each primary has its own files and tags
 *   NO_REVOKE      the late node takes a text after another primary has recalled the tags
 *   EARLY_RELEASE  it releases a file while it still has the writes
 *   FORGET         the tags go with the released file
 */
#define ALL 3

mtype = { NONE, RECALLED, SAVING, REJECTED, ENDED };
mtype stage[2] = NONE;
bool has_seen[2];
byte primary;             /* 2 is the late node */
byte merged, applied;     /* in the primary's history */
byte taken, recaller = 2; /* the late node's */
byte pending, released, replayed;
bool has_tags, has_restored;

#ifdef JUDGE_SAVES
#define RECALLS false
#else
#define RECALLS (pending > 0 || has_tags)
#endif
#ifdef NO_REVOKE
#define MAY_SEND true
#else
#define MAY_SEND (recaller == me)
#endif
#ifdef EARLY_RELEASE
#define MAY_RELEASE true
#else
#define MAY_RELEASE (taken == ALL)
#endif

proctype judge(byte me) {
end:	do
	:: d_step { stage[me] == NONE && primary == me && merged != ALL ->
		has_seen[me] = RECALLS; recaller = me; stage[me] = RECALLED }
	:: d_step { stage[me] == RECALLED && has_seen[me] -> stage[me] = REJECTED }
	:: d_step { stage[me] == RECALLED && !has_seen[me] -> stage[me] = SAVING }
	:: d_step { stage[me] == RECALLED && !has_seen[me] && primary == me ->
		applied = (has_restored -> 0 : ALL & ~merged); merged = ALL; stage[me] = ENDED }
	:: d_step { stage[me] == SAVING && MAY_SEND && primary != 2 -> pending++; stage[me] = REJECTED }
	:: d_step { stage[me] == REJECTED && primary == me -> merged = merged | 1 }
	:: d_step { stage[me] == REJECTED && primary == me -> merged = merged | 2 }
	od
}

init {
	atomic { run judge(0); run judge(1) }
end:	do
	:: d_step { primary == 0 -> primary = 1 }
	:: d_step { primary == 0 && applied == 0 -> primary = 1; merged = 0; has_restored = taken == ALL }
	:: d_step { primary != 2 && taken == 0 -> primary = 2; applied = ALL; merged = ALL; pending = 0 }
	:: d_step { primary != 2 && (merged & ~taken) -> taken = taken | merged }
	:: d_step { pending > 0 && MAY_RELEASE ->
		pending--; released++;
#ifndef FORGET
		has_tags = true
#endif
	}
	:: d_step { released > 0 -> released--; replayed++ }
	:: d_step {
		assert(replayed + (applied != 0 -> 1 : 0) <= 1);
		assert(applied == 0 || applied == ALL);
		assert(merged != ALL || applied != 0 || pending + released + replayed > 0)
	}
	od
}
