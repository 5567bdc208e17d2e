/* A transaction stays whole on a replica (src/mesh/sync/whole/).
 *
 * One transaction has a part in each of two partitions. The primary's shards commit them at different
 * times. The replica gets both in one live message, or, if the stream has skipped them, each by repair.
 * The deltas that forward a joint round come like the latter.
 * It may give up waiting at any time, and the primary may fail at any time. A set of parts is a mask.
 *
 * WHOLE: a replica that is not torn has both parts or none. So has a reader, and a successor.
 *
 * Mutants:
 *   NO_ASK        the replica does not ask for the parts after a repair
 *   EARLY_ANSWER  the primary answers while a shard has yet to commit
 *   NO_DEBT       a flush does not make the replica torn
 *   FORGET        the end of the link cancels the wait for an answer
 */
#define ALL 3
#define AWAITS (must_ask || is_asking)
#define HAVE_ARRIVED (!AWAITS && !(theirs & ~(data | group)))
#define IS_TORN (is_unknown || has_fed || (needed & ~data))

byte committed, data, group, theirs, needed, answer;
bool is_up = true, is_skipped, must_ask, is_asking, has_answer, has_fed, is_unknown;

active proctype primary() {
end:	do
	:: d_step { is_up && !(committed & 1) -> committed = committed | 1 }
	:: d_step { is_up && !(committed & 2) -> committed = committed | 2 }
	:: d_step { is_up && !is_skipped -> is_skipped = true }
#ifdef EARLY_ANSWER
	:: d_step { is_up && is_asking && !has_answer -> answer = committed; has_answer = true }
#else
	:: d_step { is_up && is_asking && !has_answer && (committed == 0 || committed == ALL) ->
		answer = committed;
		has_answer = true
	}
#endif
	:: d_step { is_up -> /* the link ends */
		is_up = false;
		group = (HAVE_ARRIVED -> group : 0);
#ifndef FORGET
		is_unknown = has_fed && AWAITS;
#endif
		needed = (has_fed -> needed | theirs : needed);
		has_fed = false
	}
	od
}

inline repair(part) {
	group = group | part;
#ifndef NO_ASK
	must_ask = true
#endif
}

active proctype replica() {
end:	do
	:: d_step { is_up && !is_skipped && committed == ALL -> theirs = ALL; group = ALL & ~data }
	:: d_step { is_up && is_skipped && (committed & ~(data | group) & 1) -> repair(1) }
	:: d_step { is_up && is_skipped && (committed & ~(data | group) & 2) -> repair(2) }
	:: d_step { is_up && must_ask && !is_asking -> must_ask = false; is_asking = true }
	:: d_step { is_up && has_answer -> theirs = theirs | answer; has_answer = false; is_asking = false }
	:: d_step { group != 0 && HAVE_ARRIVED -> data = data | group; needed = needed | theirs; group = 0 }
	:: d_step { group != 0 -> group = 0 } /* a worker declines the round */
	:: d_step { is_up && group != 0 -> /* it cannot wait any longer */
		data = data | group;
		group = 0;
#ifndef NO_DEBT
		has_fed = true
#endif
	}
	:: d_step { has_fed -> needed = needed | theirs; has_fed = AWAITS }
	:: assert(IS_TORN || data == 0 || data == ALL)
	od
}
