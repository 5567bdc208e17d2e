/* A replica in strong mode merges a cut in place, and can return to the one before it
 * (src/mesh/sync/rollback).
 *
 * Each partition holds the old cut, the new cut or nothing, and its vector tells which. There is no
 * memory for a partition twice. The majority needs this replica. The primary goes and returns, and
 * the node loses power, which may drop what the file has not synced.
 *
 * WHOLE: while the gate is open, all partitions are at the cut that the node names.
 * LIVE:  the node never comes to rest behind a closed gate, even if the primary stays away.
 *
 * Mutants:
 *   NO_RESTORE  the node waits for a primary
 *   NO_SYNC     a partition is dropped before its copy is durable
 *   LATE_HEAD   the gate closes before the file names the cut
 *   EARLY_OPEN  the gate opens once one partition is restored
 *   NO_KEEP     the file is discarded when a primary returns
 */
#define FAULTS 4
#define HEAD 4
#define BIT(p) (1 << (p))

mtype = { OLD, NEW, EMPTY };
mtype data[2] = OLD, cut = OLD;
byte written, durable; /* records of the file, a bit each */
bool is_closed, has_primary = true;
byte faults;

#define ALL_ARE(state) (data[0] == state && data[1] == state)
#define LACKS(bits) ((written & (bits)) == 0)
#ifdef NO_SYNC
#define MAY_DROP(p) (written & BIT(p))
#else
#define MAY_DROP(p) (durable & BIT(p))
#endif
#ifdef LATE_HEAD
#define MAY_CLOSE true
#else
#define MAY_CLOSE (durable & HEAD)
#endif
#ifdef NO_RESTORE
#define RESTORES false
#else
#define RESTORES (!has_primary && is_closed && !LACKS(HEAD))
#endif
#ifdef EARLY_OPEN
#define IS_RESTORED (data[0] == OLD)
#else
#define IS_RESTORED ALL_ARE(OLD)
#endif
#define FOLLOWS (has_primary && cut == OLD)

active [2] proctype partition()
{
end:	do
	:: d_step { FOLLOWS && !LACKS(HEAD) && LACKS(BIT(_pid)) && data[_pid] == OLD ->
		written = written | BIT(_pid) }
	:: d_step { FOLLOWS && is_closed && data[_pid] == OLD && MAY_DROP(_pid) ->
		data[_pid] = EMPTY }
	:: d_step { FOLLOWS && data[_pid] == EMPTY -> data[_pid] = NEW }
	:: d_step { RESTORES && data[_pid] == NEW && !LACKS(BIT(_pid)) -> data[_pid] = EMPTY }
	:: d_step { RESTORES && data[_pid] == EMPTY && !LACKS(BIT(_pid)) -> data[_pid] = OLD }
	od
}

active proctype node()
{
	do
	:: d_step { FOLLOWS && !is_closed && written == 0 -> written = HEAD }
	:: d_step { durable != written -> durable = written }
	:: d_step { FOLLOWS && !is_closed && MAY_CLOSE -> is_closed = true }
	:: d_step { FOLLOWS && ALL_ARE(NEW) -> cut = NEW; is_closed = false; written = 0 }
	:: d_step { RESTORES && IS_RESTORED -> is_closed = false }
	:: timeout -> assert(!is_closed); break
	od
}

active proctype world()
{
	do
	:: d_step { faults < FAULTS -> faults++; written = durable }
	:: d_step { faults < FAULTS -> faults++; has_primary = !has_primary
#ifdef NO_KEEP
		; written = (has_primary -> 0 : written)
#endif
	}
	:: break
	od
}

active proctype observer()
{
	assert(is_closed || ALL_ARE(cut))
}
