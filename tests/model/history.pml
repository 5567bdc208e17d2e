/* A former primary returns with unsent writes (src/crdt/history, src/mesh/sync/late).
 *
 * Its two unsent transactions wrote the keys A and B, and the key C. The primary's clients write any
 * key at any time. The primary may restart, which loses its record of those writes and its case, and
 * may fail for good; any other node can then be elected. Nodes merge each other's states whenever
 * their vectors allow it. A replica may instead get the merge as a delta, and then keeps its record.
 *
 * A state is the set of keys with a write of a successor, and the set with an unsent write in force.
 * `judged` says that its vector includes the unsent writes and a later term.
 *
 * STANDS: no node with the later term has an unsent write in force that came after a successor's.
 * WHOLE:  it has both A and B of the unsent transaction, or neither, as of the merge.
 * SAVED:  a transaction that is not merged is in the file.
 * ARRIVES: without a restart, C is saved only if a successor has written it.
 *
 * Mutants:
 *   REPLICA_TAKES  a replica merges a late state
 *   FORMER_TAKES   the former primary takes the later term before it is judged
 *   NO_RECHECK     the worker does not check the ruling as it merges
 *   NO_CLOSURE     a conflict rejects only its key
 *   NO_DOUBT       a lost record counts as empty
 *   LATE_SAVE      the merge does not wait for the file
 *   BARE_FORWARD   the delta has the late state without the restores
 */
#define A 1
#define B 2
#define C 4
#define ALL 7
#define FORMER 0
#define NODES 3

byte written[NODES];  /* by a successor */
byte undone[NODES];   /* of those, the keys that an unsent write has changed afterwards */
byte accepted[NODES]; /* by the merge */
bool has_term[NODES], judged[NODES], is_down[NODES], has_record[NODES], has_delta[NODES];
byte base[NODES];     /* of the delta that forwards it: `written` at that time */
byte primary = 1, rejected, file, restarts, ever_written;
bool has_ruling, has_failed;

#define IS_LATE(n) (n == FORMER && !has_term[n])
#ifdef NO_DOUBT
#define TOUCHED (has_record[primary] -> written[primary] : 0)
#else
#define TOUCHED (has_record[primary] -> written[primary] : ALL)
#endif
#ifdef NO_CLOSURE
#define CLOSED(keys) (keys)
#else
#define CLOSED(keys) ((keys) & (A | B) -> (keys) | A | B : (keys))
#endif
#ifdef NO_RECHECK
#define STILL_HOLDS true
#else
#define STILL_HOLDS ((TOUCHED & ~rejected) == 0)
#endif
#ifdef LATE_SAVE
#define IS_SAVED true
#else
#define IS_SAVED ((rejected & ~file) == 0)
#endif
#define HAS_CASE (primary != FORMER && !judged[primary] && IS_LATE(FORMER))

inline check(n)
{
	assert(undone[n] == 0);
	assert((accepted[n] & (A | B)) == 0 || (accepted[n] & (A | B)) == (A | B));
	assert(!judged[n] || (accepted[n] | file) == ALL);
	assert(restarts > 0 || has_failed || (file & C & ~ever_written) == 0)
}

/* An ordinary merge of the unsent writes, without a ruling. */
inline merge_unjudged(n)
{
	undone[n] = written[n];
	accepted[n] = ALL;
	judged[n] = true;
	has_term[n] = true
}

active [NODES] proctype node()
{
	byte me = _pid, from;
	atomic {
		has_term[me] = me != FORMER;
		has_record[me] = has_term[me]
	}
end:	do
	:: atomic { /* state sync */
		!is_down[me] && has_term[1] && has_term[2] ->
		select (from : 0 .. 2);
		if
		:: from == me || is_down[from]
		:: from != me && !is_down[from] && has_term[from] && (has_term[me] || judged[from]) ->
			written[me] = written[me] | written[from];
			undone[me] = undone[me] | undone[from];
			accepted[me] = (judged[me] -> accepted[me] : accepted[from]);
			has_record[me] = has_record[me] && judged[me] == judged[from];
			judged[me] = judged[me] || judged[from];
			has_term[me] = true
#ifdef REPLICA_TAKES
		:: IS_LATE(from) && me != FORMER && me != primary && !judged[me] -> merge_unjudged(me)
#endif
#ifdef FORMER_TAKES
		:: IS_LATE(me) && from != me ->
			written[me] = written[from];
			merge_unjudged(me)
#endif
		:: else
		fi;
		from = 0;
		check(me)
	}
	:: atomic { /* the primary's stream, up to the delta that forwards its merge */
		!is_down[me] && has_term[me] && !judged[me] && !is_down[primary] && has_delta[primary] ->
		written[me] = written[me] | base[primary];
#ifdef BARE_FORWARD
		merge_unjudged(me);
#else
		accepted[me] = accepted[primary];
		undone[me] = undone[me] | (written[me] & accepted[me]);
		judged[me] = true;
#endif
		check(me)
	}
	:: atomic { /* a late node is not elected while another can lead */
		is_down[primary] && !is_down[me] && has_term[me] -> primary = me
	}
	od
}

inline write(key)
{
	written[primary] = written[primary] | key;
	ever_written = ever_written | key
}

active proctype leader()
{
	has_term[1] && has_term[2];
end:	do
	:: atomic { !is_down[primary] -> write(A) }
	:: atomic { !is_down[primary] -> write(C) }
	:: atomic {
		!is_down[primary] && HAS_CASE ->
		rejected = rejected | TOUCHED;
		rejected = CLOSED(rejected);
		has_ruling = true
	}
	:: atomic { !is_down[primary] && has_ruling -> file = file | rejected }
	:: atomic { /* the merge, which restores the rejected keys */
		!is_down[primary] && HAS_CASE && has_ruling && IS_SAVED && STILL_HOLDS ->
		accepted[primary] = ALL & ~rejected;
		undone[primary] = written[primary] & ~rejected;
		judged[primary] = true;
		base[primary] = written[primary];
		has_delta[primary] = true;
		has_ruling = false;
		check(primary)
	}
	:: atomic {
		!is_down[primary] && restarts < 1 ->
		restarts++;
		has_record[primary] = false;
		has_ruling = false;
		rejected = 0
	}
	:: atomic {
		!has_failed ->
		has_failed = true;
		is_down[primary] = true;
		has_ruling = false;
		rejected = 0
	}
	od
}
