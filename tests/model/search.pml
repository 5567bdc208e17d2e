/* How search follows the shards (src/search/changes): two workers with one key each, a writer, and the
 * search process with one client.
 *
 * Transaction n sets both keys to n. It reaches the workers in the same order as the cuts, which
 * order.pml justifies. There is one fault: a worker is killed in a transaction or with an answer in
 * flight, or its ring is full.
 *
 *   FRESH     a match sees every transaction that was acknowledged before the search began
 *   ATOMIC    it sees the same transactions on both shards
 *   CONTENT   the content of its hits is that of the match
 *   PROGRESS  a pinned attempt succeeds, unless there was a fault
 */
#ifndef WRITES
#define WRITES 3
#endif
#ifndef SEARCHES
#define SEARCHES 2
#endif
#define NONE 255

mtype = { WRITE, CUT, PINNED_CUT, EMPTY, WAITING, SENT };
chan requests[2] = [2] of { mtype, byte };
byte acknowledged, replied[2];
bool had_fault;

/* The arenas and shardpages. */
byte data[2], cut[2], changed_after[2];
bool is_open[2], is_lost[2];
mtype ring[2] = EMPTY;

/* A worker's private memory, and its answer to a cut. */
byte pinned[2], version[2] = NONE, batch[2] = NONE;
bool has_answered[2], says_lost[2];

/* The search process. */
byte indexed[2], clock, last_cut;

inline note(s)
{
	changed_after[s] = cut[s];
	if
#ifdef MERGE_WITH_SENT
	:: ring[s] = (ring[s] == SENT -> SENT : WAITING)
#else
	:: ring[s] = WAITING
#endif
	:: !had_fault ->
		had_fault = true;
#ifndef SILENT_OVERFLOW
		is_lost[s] = true
#endif
	fi
}

inline replace_worker(s)
{
	had_fault = true;
	version[s] = NONE;
	changed_after[s] = cut[s];
#ifndef PIN_SURVIVES
	pinned[s] = 0;
#endif
#ifndef FORGET_SENT
	ring[s] = (ring[s] == SENT -> WAITING : ring[s])
#endif
}

inline take(s, into)
{
	if
	:: ring[s] == WAITING -> into = data[s]; ring[s] = SENT
	:: else
	fi
}

active [2] proctype worker()
{
	byte n;
	mtype kind;
end:	do
	:: atomic {
		requests[_pid]?<WRITE, n> ->
#if defined(KEEP_LATEST)
		version[_pid] = data[_pid];
#elif !defined(NO_VERSION)
		version[_pid] = (pinned[_pid] && version[_pid] == NONE -> data[_pid] : version[_pid]);
#endif
		is_open[_pid] = true;
		data[_pid] = n;
#ifndef NOTE_LATE
		note(_pid)
#endif
	   }
	   atomic {
		if
		:: requests[_pid]?_, _ -> replied[_pid] = n
		:: !had_fault -> data[_pid] = n - 1; replace_worker(_pid)
		fi;
		is_open[_pid] = false;
		n = 0
	   }
#ifdef NOTE_LATE
	   atomic { note(_pid) }
#endif
	:: atomic {
		(requests[_pid]?[CUT, n] || requests[_pid]?[PINNED_CUT, n]) ->
		requests[_pid]?kind, cut[_pid];
		take(_pid, batch[_pid]);
		pinned[_pid] = (kind == PINNED_CUT -> cut[_pid] : 0);
		version[_pid] = NONE;
		says_lost[_pid] = is_lost[_pid];
		has_answered[_pid] = true;
		kind = 0
	   }
	od
}

active proctype writer()
{
	do
	:: atomic {
		acknowledged < WRITES ->
		requests[0]!WRITE, acknowledged + 1;
		requests[1]!WRITE, acknowledged + 1
	   }
	   atomic { replied[0] > acknowledged && replied[1] > acknowledged -> acknowledged++ }
	:: else -> break
	od
}

inline fetch(s)
{
	if
	:: atomic {
		!is_open[s] && ring[s] == WAITING ->
		last_cut = 0;
		if
		:: take(s, indexed[s])
		:: !had_fault -> ring[s] = SENT; replace_worker(s)
		fi
	   }
	:: skip
	fi
}

inline apply(s)
{
	atomic {
		has_answered[s] ->
		indexed[s] = (batch[s] != NONE -> batch[s] : indexed[s]);
		batch[s] = NONE;
		has_answered[s] = false
	}
}

inline scan(s)
{
	atomic { !is_open[s] -> is_lost[s] = false; ring[s] = EMPTY; indexed[s] = data[s] }
}

inline make_cut(kind)
{
	do
	:: atomic {
		clock++;
		requests[0]!kind, clock;
#ifdef UNORDERED_CUT
	   }
	   atomic {
#endif
		requests[1]!kind, clock
	   }
	   apply(0);
#ifdef FETCH_IN_CUT
	   fetch(0);
#endif
	   apply(1);
	   if
	   :: says_lost[0] || says_lost[1] ->
		scan(0);
		scan(1);
#ifdef NO_CUT_AFTER_SCAN
		break
#endif
	   :: else -> break
	   fi
	od;
	last_cut = clock
}

#define IS_UNCHANGED(s) (!is_lost[s] && changed_after[s] < last_cut)

inline load(s)
{
	atomic {
		!is_open[s] ->
		if
#ifdef NO_VALIDATION
		:: true ->
#else
		:: IS_UNCHANGED(s) ->
#endif
			assert(data[s] == indexed[s]) /* CONTENT */
#ifndef NO_PIN
		:: !is_lost[s] && pinned[s] == last_cut ->
			assert((version[s] != NONE -> version[s] : data[s]) == indexed[s])
#endif
		:: else -> is_stale = true
		fi
	}
}

active proctype search()
{
	byte searches, at_least;
	bool is_current, is_stale, is_pinned;
	do
	:: searches < SEARCHES ->
		fetch(0);
		at_least = acknowledged;
		is_current = IS_UNCHANGED(0);
		is_current = is_current && IS_UNCHANGED(1);
		if
		:: is_pinned || !is_current -> make_cut((is_pinned -> PINNED_CUT : CUT))
		:: else
		fi;
		d_step {
			assert(indexed[0] >= at_least); /* FRESH */
			assert(indexed[0] == indexed[1]); /* ATOMIC */
			at_least = 0
		}
		load(0);
		load(1);
		d_step {
			assert(!(is_stale && is_pinned) || had_fault); /* PROGRESS */
			searches = searches + !is_stale;
			is_pinned = is_stale;
			is_stale = false
		}
	:: else -> break
	od
}
