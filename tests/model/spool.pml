/* A node compares a partition with a peer's, and merges the diff in place from a file
 * (src/crdt/diff, src/crdt/in_place.c, src/mesh/sync/spool.c).
 *
 * There are two units, each a version that only grows. The source writes during the comparison, and
 * may go away for good. The receiver loses power, which returns its WAL and its file to their last
 * syncs, independently.
 *
 * WHOLE: without a mark, the data is what the vector says.
 * LIVE:  the node never comes to rest with a mark, even without the source.
 *
 * Mutants:
 *   NO_RESEND    a unit that the source writes behind the walk is not sent again
 *   NO_MARK      the mark is not in the WAL
 *   NO_SYNC      the merge begins before the file is durable
 *   EARLY_CLEAR  the file is emptied before the merge is durable
 */
#define FAULTS 2
#define WRITES 3
#define ALL 3
/* A state has the version of each unit in four bits. */
#define MASK(u) (15 << 4 * (u))
#define COPY(to, from, u) to = to & ~MASK(u) | from & MASK(u)

byte source, writes, faults;
bool has_source = true;
byte data, vector, mark;             /* the worker's; the mark is the goal, or 0 */
byte wal_data, wal_vector, wal_mark; /* durable */
byte diff, goal, disk_diff, disk_goal; /* the file; it is complete once it has a goal */
byte compared, merged;               /* a bit per unit */

#define COMPARES (has_source && goal == 0 && mark == 0 && vector != source)
#define MERGES (mark != 0 && goal == mark)
#ifdef NO_SYNC
#define IS_SYNCED true
#else
#define IS_SYNCED (disk_goal == goal)
#endif
#ifdef EARLY_CLEAR
#define IS_SETTLED true
#else
#define IS_SETTLED (wal_vector == vector)
#endif
#ifdef NO_MARK
#define LOGGED_MARK 0
#else
#define LOGGED_MARK mark
#endif

active [2] proctype unit()
{
end:	do
	:: d_step { has_source && writes < WRITES -> writes++; source = source + (1 << 4 * _pid)
#ifndef NO_RESEND
		; compared = compared & ~(1 << _pid)
#endif
	}
	:: d_step { COMPARES && !(compared >> _pid & 1) ->
		COPY(diff, source, _pid); compared = compared | 1 << _pid }
	:: d_step { MERGES && !(merged >> _pid & 1) ->
		COPY(data, diff, _pid); merged = merged | 1 << _pid }
	od
}

active proctype node()
{
	do
	:: d_step { COMPARES && compared == ALL -> goal = source; compared = 0 }
	:: d_step { disk_goal != goal -> disk_goal = goal; disk_diff = diff }
	:: d_step { goal > vector && mark == 0 && IS_SYNCED -> mark = goal; merged = 0 }
	:: d_step { MERGES && merged == ALL -> vector = mark; mark = 0 }
	:: d_step { wal_data != data || wal_vector != vector || wal_mark != LOGGED_MARK ->
		wal_data = data; wal_vector = vector; wal_mark = LOGGED_MARK }
	:: d_step { goal != 0 && goal <= vector && IS_SETTLED -> goal = 0 }
	:: timeout -> assert(mark == 0); break
	od
}

active proctype world()
{
	do
	:: d_step { faults < FAULTS -> faults++; data = wal_data; vector = wal_vector;
		mark = wal_mark; diff = disk_diff; goal = disk_goal; compared = 0; merged = 0 }
	:: d_step { has_source -> has_source = false }
	:: break
	od
}

active proctype observer()
{
	assert(mark != 0 || data == vector)
}
