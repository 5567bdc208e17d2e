/*
 * searchd.pml - how the threads of bulkhead-search share an index (pool.c, jobs.c, indexes.c).
 *
 * Two threads serve two searches while a client writes twice.  An atomic block is a section under
 * the mutex.  An event wakes one thread.  The main thread's tick is left out, because it would hide
 * a lost wake-up.  The first search may have an overlay.  search.pml checks the cuts themselves.
 *
 * Properties
 *   EXCLUSIVE  the index has readers, or one writer, or one search with an overlay
 *   EXACT      a match sees the index exactly at a cut, with all writes before its request
 *   PROGRESS   both searches end, though the first keeps its thread until the second has ended
 *
 * Mutants, each of which must fail
 *   IGNORE_READERS  a writer begins during a match
 *   IGNORE_WRITER   a match begins during a change
 *   ANY_BOUNDARY    a search takes a boundary before its mark
 *   KEEP_CUT        a change leaves the index at its boundary
 *   IDLE_WRITER     an index with an empty queue counts as idle, even during a change
 *   NO_SECOND_CUT   a search that has missed its boundary asks for no other
 *   NO_HANDOFF      a thread that takes a task wakes no other
 *   NO_RELEASE      the last reader wakes no thread for the writer
 *   SHARE_OVERLAY   a search with an overlay begins during another match
 *   SHOW_OVERLAY    it does not count as a writer
 */
#define PUT 0 /* any other entry of the queue is a boundary */
#define WRITER 2 /* tasks 0 and 1 are the searches */
#define NONE 3

mtype = { UNSENT, SENT, WAITING, RUNNING, ANSWERED };
mtype job[2] = UNSENT;
byte mark[2], acknowledged[2];

byte written, fetched, applied; /* counts of writes */
byte last_cut = 1, writes_at[8];
bool is_cut_wanted, is_cut_done, event;

chan queue = [8] of { byte };
byte cut = 1, passed_cut = 1, readers;
bool is_writing, has_overlay, is_overlaid, is_claimed;
bool may_skip = true; /* once, only the threads that are reserved for writers are free */

#ifdef IGNORE_READERS
#define NEEDS_WRITER (!is_writing && len(queue) > 0)
#else
#define NEEDS_WRITER (!is_writing && len(queue) > 0 && readers == 0)
#endif
#ifdef IGNORE_WRITER
#define IS_DUE(j) (job[j] == WAITING && last_cut >= mark[j])
#else
#define IS_DUE(j) (job[j] == WAITING && last_cut >= mark[j] && !is_writing)
#endif
#ifdef ANY_BOUNDARY
#define IS_READABLE(j) (IS_DUE(j) && cut != 0)
#else
#define IS_READABLE(j) (IS_DUE(j) && cut >= mark[j])
#endif
#ifdef SHARE_OVERLAY
#define CLAIMS false
#else
#define CLAIMS (has_overlay && IS_READABLE(0) && readers > 0)
#endif
#define IS_READY(j) (IS_READABLE(j) && !CLAIMS)
#ifdef IDLE_WRITER
#define IS_IDLE (len(queue) == 0)
#else
#define IS_IDLE (len(queue) == 0 && !is_writing)
#endif
#define HAS_CHANGED (written > writes_at[last_cut])
#define HAS_MISSED(j) (IS_DUE(j) && cut < mark[j] && passed_cut == last_cut)

inline read_request(j)
{
	if
	:: job[j] == SENT ->
		job[j] = WAITING;
		mark[j] = last_cut + HAS_CHANGED;
		is_cut_wanted = is_cut_wanted || HAS_CHANGED
	:: else
	fi
}

inline step_changes()
{
	do
	:: fetched < written -> fetched++; queue!PUT
	:: else -> break
	od;
	if
	:: is_cut_done ->
		is_cut_done = false;
		is_cut_wanted = false;
		last_cut++;
		writes_at[last_cut] = written;
		if
		:: IS_IDLE -> cut = last_cut; passed_cut = last_cut
		:: else -> queue!last_cut
		fi
	:: else
	fi
}

inline take_task()
{
	is_claimed = is_claimed || CLAIMS;
	if
	:: IS_READY(0) -> task = 0
	:: IS_READY(1) -> task = 1
	:: NEEDS_WRITER && may_skip -> may_skip = false; task = WRITER
	:: !IS_READY(0) && !IS_READY(1) -> task = (NEEDS_WRITER -> WRITER : NONE)
	fi;
#ifndef NO_SECOND_CUT
	is_cut_wanted = is_cut_wanted || ((HAS_MISSED(0) || HAS_MISSED(1)) && HAS_CHANGED);
#endif
	if
	:: task == WRITER -> is_writing = true; queue?entry
	:: task < WRITER -> job[task] = RUNNING; readers++; entry = cut
	:: else
	fi;
	is_overlaid = is_overlaid || (task == 0 && has_overlay);
#ifndef SHOW_OVERLAY
	is_writing = is_writing || is_overlaid;
#endif
#ifndef NO_HANDOFF
	event = event || IS_READY(0) || IS_READY(1) || NEEDS_WRITER
#endif
}

active [2] proctype thread()
{
	byte task = NONE, entry;
end:	do
	:: atomic {
		task == NONE && event ->
		event = false;
		read_request(0);
		read_request(1);
		step_changes();
		take_task()
	   }
	:: task == WRITER ->
		atomic { assert(readers == 0); applied = applied + (entry == PUT) };
		atomic {
			is_writing = false;
			passed_cut = (entry == PUT -> passed_cut : entry);
#ifdef KEEP_CUT
			cut = passed_cut;
#else
			cut = entry;
#endif
			take_task()
		}
	:: task < WRITER ->
		atomic {
			assert((task == 0 && has_overlay -> readers == 1 : !is_writing && !is_overlaid));
			assert(applied == writes_at[entry] && applied >= acknowledged[task]);
			readers--;
#ifndef NO_RELEASE
			event = event || (readers == 0 && (!IS_IDLE || is_claimed));
#endif
			is_claimed = is_claimed && readers > 0;
			is_writing = is_writing && !is_overlaid;
			is_overlaid = false
		};
		atomic { task == 1 || job[1] == ANSWERED -> job[task] = ANSWERED; take_task() }
	od
}

active proctype environment()
{
	if
	:: has_overlay = true
	:: skip
	fi;
	do
	:: atomic { written < 2 -> written++; event = true }
	:: atomic { job[0] == UNSENT -> job[0] = SENT; acknowledged[0] = written; event = true }
	:: atomic { job[1] == UNSENT -> job[1] = SENT; acknowledged[1] = written; event = true }
	:: atomic { is_cut_wanted && !is_cut_done -> is_cut_done = true; event = true }
	:: job[0] == ANSWERED -> break
	od
}
