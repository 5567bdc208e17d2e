/*
 * Consistent cuts across the shards' logs (include/bulkhead/log/cut.h, ADR 240).
 *
 * A client sends WRITES writes, each to any shard, and each on the connection of the previous one
 * or on a new one. A write that follows an unanswered one on another shard shares a batch with that
 * shard. Workers read and store one word at a time.
 *
 * Without LIVE, recovery runs at the end on every combination of prefixes of the logs. That covers
 * a power failure at any moment, and an archive at any stage.
 *
 *   PREFIX  a kept write has all that precede it, and a batch is kept on all its shards or on none
 *   FINAL   a section is kept if the logs have whole what it needs
 *   AGAIN   if only some shards have truncated when the power fails again, the result is the same
 *
 * With LIVE, a reader takes a cut from the published words while the workers run or stand still.
 *
 *   PREFIX  as above
 *   FRESH   the cut has all that was acknowledged before, unless a shard lacked a part of a batch
 *
 * Mutants: NO_LINK (pipelines share no batch), NO_KEY (a point has no key), COUNT_LATE (it is
 * published after the needs are read), NO_NEEDS (a short log is taken for idle), FIRST_ABOVE (a log
 * is cut at its first section above the point), NO_COMPLETE (a truncated log does not record the
 * point), WHOLE_ONLY (a need beyond a truncated batch is never met); ENDS_FIRST (the reader takes
 * the positions before the point), NO_WAIT (it ignores a missing part).
 */

#ifndef NS
#define NS 2 /* or 3 */
#endif
#ifndef WRITES
#define WRITES 3
#endif
#define FRAMES (2 * WRITES)
#define NONE 15 /* above every key */
#define POINT(key, count) ((key) * 16 + (count))
#define KEY_OF(point) ((point) / 16)
#define BIT(i) (1 << (i))
#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* A batch is two frames: one that begins its section and may have a write, and its end. */
typedef frame { byte write; byte point; bool is_end; byte need[NS] }
typedef shard_log { frame at[FRAMES]; byte length; byte wanted[NS] }
shard_log wal[NS];

byte begun[NS], count[NS], released[NS], committed_key[NS];

chan ring[NS] = [WRITES] of { byte, byte }; /* the batch's key or 0; the write or 0 */
byte shards_of[WRITES + 1]; /* by key */
byte before[WRITES + 1];    /* by write: those that precede it, a bit each */
byte acknowledged, queued;
bool is_sent;

active proctype client()
{
	byte i, s, previous, key;
	bool is_same;
	do
	:: atomic { i < WRITES ->
		i++;
		previous = s;
		if
		:: s = 0; is_same = false
		:: i > 1 -> select(s : 1 .. NS - 1); is_same = false
		:: i > 1 && !(acknowledged & BIT(i - 1)) -> select(s : 0 .. NS - 1); is_same = true
		fi;
		before[i] = acknowledged | (is_same -> before[i - 1] | BIT(i - 1) : 0);
		if
#ifndef NO_LINK
		:: is_same && s != previous ->
			key++;
			shards_of[key] = BIT(s) | BIT(previous);
			ring[previous]!key, 0;
			ring[s]!key, i;
			queued = queued + 2
#endif
		:: else -> ring[s]!0, i; queued++
		fi;
		previous = 0;
		is_same = false }
	:: atomic { i == WRITES -> is_sent = true; s = 0; break }
	od
}

#define NEXT wal[s].at[wal[s].length]
#if NS == 2
#define FOR_OTHERS(body) d_step { body }
#else
#define FOR_OTHERS(body) d_step { body; p++ }; d_step { body; p = 0 }
#endif
#define OTHER ((s + 1 + p) % NS)

active [NS] proctype worker()
{
	byte s = _pid - 1, key, write, k, c, p;
end:	do
	:: ring[s]?key, write ->
		if
		:: d_step { key != 0 -> begun[s] = key; k = key }
		:: d_step { key == 0 -> k = begun[s]; c = count[s] };
			FOR_OTHERS(k = MAX(k, begun[OTHER]); c = MAX(c, count[OTHER]));
#ifdef COUNT_LATE
			c++
#else
			d_step { c++; count[s] = c }
#endif
		fi;
#ifndef LIVE
		FOR_OTHERS(NEXT.need[OTHER] = released[OTHER]);
#endif
		d_step {
#ifdef NO_KEY
			k = key;
#endif
			count[s] = MAX(count[s], c);
			NEXT.write = write;
			NEXT.point = POINT(k, c);
#ifdef LIVE
			for (p : 0 .. NS - 1) {
				wal[s].wanted[p] = (shards_of[key] & BIT(p) -> key : wal[s].wanted[p])
			}
#endif
			p = 0; k = 0; c = 0;
			wal[s].length++;
			released[s] = wal[s].length;
			acknowledged = acknowledged | (write != 0 -> BIT(write) : 0);
			write = 0;
			queued = queued - (key == 0)
		};
		if
		:: d_step { key != 0 ->
			NEXT.is_end = true;
			NEXT.point = POINT(key, 0);
			wal[s].length++;
			released[s] = wal[s].length;
			committed_key[s] = key;
			key = 0;
			queued-- }
		:: else
		fi
	od
}

hidden byte ends[NS], limit[NS], kept, has_end, has_any, q, r, e, n, is_over;

/* Each log up to its last section before ends[] that is at or below the point. */
#ifdef FIRST_ABOVE
#define IS_BELOW(bound) (wal[q].at[e].point <= bound && limit[q] == e)
#else
#define IS_BELOW(bound) (wal[q].at[e].point <= bound)
#endif
inline find_limits(bound)
{
	for (q : 0 .. NS - 1) {
		limit[q] = 0;
		e = 0;
		do
		:: e < ends[q] -> limit[q] = (IS_BELOW(bound) -> e + 1 : limit[q]); e++
		:: else -> break
		od
	}
}

/* The logs that have a frame of batch n before ends[], and those that have its last one. */
hidden byte first[NS];
inline find_batch()
{
	has_any = 0;
	has_end = 0;
	for (q : 0 .. NS - 1) {
		e = 0;
		do
		:: e < ends[q] && wal[q].at[e].point != POINT(n, 0) -> e++
		:: else -> break
		od;
		first[q] = e;
		has_any = has_any | (e < ends[q] -> BIT(q) : 0);
		has_end = has_end | (e + 1 < ends[q] -> BIT(q) : 0)
	}
}

inline check_prefix()
{
	kept = 0;
	for (q : 0 .. NS - 1) {
		ends[q] = limit[q];
		e = 0;
		do
		:: e < limit[q] -> kept = kept | BIT(wal[q].at[e].write); e++
		:: else -> break
		od
	}
	for (n : 1 .. WRITES) {
		assert(!(kept & BIT(n)) || (before[n] & ~kept) == 0); /* PREFIX */
		find_batch();
		assert(has_any == 0 || has_end == shards_of[n]) /* PREFIX */
	}
}

#ifdef LIVE

active proctype reader()
{
	byte p, o, k, c, point, known, seen[NS], has[NS];
	bool lacks;
	known = acknowledged;
#ifdef ENDS_FIRST
	for (p : 0 .. NS - 1) { d_step { has[p] = committed_key[p]; seen[p] = released[p] } }
#endif
	for (p : 0 .. NS - 1) { d_step { k = MAX(k, begun[p]); c = MAX(c, count[p]) } }
#ifndef ENDS_FIRST
	for (p : 0 .. NS - 1) { d_step { has[p] = committed_key[p]; seen[p] = released[p] } }
#endif
	skip;
	d_step { /* `wanted` only grows, so a later reading only lowers the point */
		point = POINT(k, c);
#ifndef NO_WAIT
		for (p : 0 .. NS - 1) {
			for (o : 0 .. NS - 1) {
				if
				:: wal[o].wanted[p] > has[p] && KEY_OF(point) > has[p] ->
					point = POINT(has[p], c);
					lacks = true
				:: else
				fi
			}
		}
#endif
		for (q : 0 .. NS - 1) { ends[q] = seen[q] }
		find_limits(point);
		check_prefix();
		assert(lacks || (known & ~kept) == 0); /* FRESH */
		p = 0; o = 0; k = 0; c = 0; point = 0; known = 0; lacks = false;
		for (q : 0 .. NS - 1) { seen[q] = 0; has[q] = 0 }
		skip
	}
}

#else

#define whole ends /* of each log, the frames before its first incomplete batch */
hidden byte length[NS], found[NS], cut_key[NS], complete[NS], result[NS];
hidden byte best, chosen, truncated, is_met, is_whole;

#define NEED wal[q].at[e].need[r]
#define AT wal[q].at[e].point
#if defined(NO_NEEDS)
#define IS_MET true
#elif defined(WHOLE_ONLY)
#define IS_MET (NEED <= whole[r] || AT <= complete[r])
#else
#define IS_MET (NEED <= whole[r] || (KEY_OF(AT) < cut_key[r] && (NEED <= found[r] || AT <= complete[r])))
#endif

inline recover()
{
	for (q : 0 .. NS - 1) { whole[q] = found[q]; cut_key[q] = NONE }
	for (n : 1 .. WRITES) { /* as in log.pml */
		find_batch();
		for (q : 0 .. NS - 1) {
			if
			:: (has_any & BIT(q)) && has_end != shards_of[n] -> whole[q] = first[q]; cut_key[q] = n
			:: else
			fi
		}
	}
	best = 0;
	for (q : 0 .. NS - 1) {
		e = 0;
		do
		:: e < whole[q] ->
			is_met = !wal[q].at[e].is_end;
			for (r : 0 .. NS - 1) { is_met = is_met && IS_MET }
			best = (is_met -> MAX(best, AT) : best);
			e++
		:: else -> break
		od
	}
	find_limits(best)
}

inline check_final()
{
	for (q : 0 .. NS - 1) {
		e = 0;
		is_whole = true;
		do
		:: e < whole[q] ->
			for (r : 0 .. NS - 1) { is_whole = is_whole && NEED <= whole[r] }
			assert(!is_whole || e < limit[q]); /* FINAL */
			e++
		:: else -> break
		od
	}
}

active proctype power_failure()
{
	d_step {
		is_sent && queued == 0;
		for (q : 0 .. NS - 1) { length[q] = 0 }
		is_over = false;
		do
		:: !is_over ->
			for (truncated : 0 .. BIT(NS) - 1) {
				for (q : 0 .. NS - 1) {
					found[q] = (truncated & BIT(q) -> result[q] : length[q]);
#ifndef NO_COMPLETE
					complete[q] = (truncated & BIT(q) -> chosen : 0)
#endif
				}
				recover();
				if
				:: truncated == 0 ->
					chosen = best;
					for (q : 0 .. NS - 1) { result[q] = limit[q] }
					check_final();
					check_prefix()
				:: else -> for (q : 0 .. NS - 1) { assert(limit[q] == result[q]) } /* AGAIN */
				fi
			}
			q = 0;
			do
			:: q < NS && length[q] == wal[q].length -> length[q] = 0; q++
			:: q < NS && length[q] < wal[q].length -> length[q]++; break
			:: q == NS -> is_over = true; break
			od
		:: else -> break
		od;
		skip
	}
}

#endif
