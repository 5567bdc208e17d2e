/*
 * A direct read passes its own proxy's unfinished batch (PROTOCOLS 3, "Direct reads").
 *
 * The keys k and c are on shard 0, and b is on shard 1. One transaction W writes k and c. It comes
 * from our proxy, which may not know that it writes k, or from another one, which may die and be
 * replaced. A connection of our proxy pipelines GET c and SET b, which form a batch. Another one
 * reads b and then k directly.
 *
 *   SERIAL  If GET c has seen W, and the reader has seen b, then the reader sees W.
 *
 * Mutants: NO_MARK (the key's mark is ignored), NO_UNNAMED (so is a write to unknown keys),
 * NOT_ALONE (so is the other proxy), STAMP_FIRST (that reads its horizon before it ceases to be
 * idle), NO_ORPHANS (a dead proxy's ring is ignored).
 */

mtype = { WRITE, BATCH };

chan own = [2] of { mtype };
chan other = [1] of { bit };	/* W's horizon */
bit horizon, done, k, b, is_c_new, is_k_old;
byte tail, consumed, key_mark, unnamed_mark;
bool is_idle = true, has_orphans, is_taken;

#define SERIAL assert(!(is_c_new && is_k_old))

inline may_pass()
{
#ifndef NOT_ALONE
	is_idle;
#endif
#ifndef NO_ORPHANS
	!has_orphans;
#endif
#ifndef NO_UNNAMED
	unnamed_mark <= consumed;
#endif
	skip
}

active proctype proxy()
{
	if
	:: atomic { !is_taken -> is_taken = true; own!WRITE; tail++; key_mark = tail }
	:: atomic { !is_taken -> is_taken = true; own!WRITE; tail++; unnamed_mark = tail }
	:: true
	fi;
	own!BATCH;
	tail++;
	horizon = 1;
	b = 1;			/* shard 1 runs its part, and the reader sees that */
#ifndef NO_MARK
	key_mark <= consumed;
#endif
	if
	:: done == horizon
	:: true -> may_pass()
	fi;
	d_step { is_k_old = !k; SERIAL }
}

active proctype other_proxy()
{
	bit stamp;
end:	atomic { !is_taken -> is_taken = true }
#ifdef STAMP_FIRST
	stamp = horizon;
	is_idle = false;
#else
	is_idle = false;
	stamp = horizon;
#endif
	other!stamp;
	if
	:: k			/* the reply */
	:: has_orphans = true	/* the worker acknowledges the death, and a successor starts */
	fi;
	is_idle = true
}

active proctype worker()
{
end:	do
	:: atomic { own?WRITE -> k = 1 } consumed++
	:: atomic { horizon && own?[BATCH] -> own?BATCH; is_c_new = k; SERIAL } done = 1; consumed++
	:: atomic { other?0 -> k = 1 }
	:: atomic { done && other?[1] -> other?1; k = 1 }
	:: has_orphans && empty(other) -> has_orphans = false
	od
}
