/* A node that has diverged saves its writes, and takes the primary's copy
 * (src/mesh/sync/diverged, src/jobs/cluster/unsent_links.c, src/libexec/export/unsent.c).
 *
 * A vector is a set of writes and a term. Each of two partitions has a write that the successor has
 * got, and one that it has not. The successor then writes too. At any step the node may lose power,
 * and the successor may fail: the next primary has any earlier state of the history, or has got the
 * unsent writes from a replica. Checkpoints are left out: the links stay if one hides a write.
 *
 * KEPT: a write that a replacement has dropped is in the links or in the file of transactions.
 * CONVERGES: without further faults, the node ends with the primary's data and without links.
 *
 * Mutants:
 *   NO_SYNC        the WAL is linked without its unsynced end
 *   EARLY_REPLACE  a partition is replaced before the links are durable
 *   NO_RECHECK     it is replaced by a later primary's copy, which lacks a write that was not saved
 *   EARLY_UNLINK   the links go before the file is durable
 */
#define SENT 1
#define UNSENT 2
#define LATER 4
#define MASK(p) (7 << 3 * (p))
#define BOTH(w) ((w) | (w) << 3)
#define INCLUDES(a, b) (((b) & ~(a)) == 0)

byte history = BOTH(SENT), history_term = 1;            /* the primary's */
byte data = BOTH(SENT | UNSENT), term[2];               /* the node's memory */
byte wal = BOTH(SENT), wal_term[2];                     /* and its disk */
byte asked, saved;                                      /* gossip's: writes that the primary lacks */
byte new_links, links, written, file;                   /* of such writes; two are not yet durable */
byte dropped, crashes = 1;
mtype = { IDLE, SYNCING, LINKING, RENAMING };
mtype stage = IDLE;

#define LACKED(p) (data & ~history & MASK(p))
#define HAS_DIVERGED(p) (term[p] < history_term && LACKED(p) != 0)
#define TO_SAVE(p) (HAS_DIVERGED(p) && !INCLUDES(saved, LACKED(p)) -> LACKED(p) : 0)

#if defined(EARLY_REPLACE)
#define IS_SAVED(p) INCLUDES(saved | new_links, LACKED(p))
#elif defined(NO_RECHECK)
#define IS_SAVED(p) ((saved & MASK(p)) != 0)
#else
#define IS_SAVED(p) INCLUDES(saved, LACKED(p))
#endif
#ifdef EARLY_UNLINK
#define EXPORTED (file | written)
#else
#define EXPORTED file
#endif

inline sync_wal()
{
	wal = data; wal_term[0] = term[0]; wal_term[1] = term[1]
}

inline take(p)
{
	dropped = dropped | LACKED(p);
	data = data & ~MASK(p) | history & MASK(p);
	term[p] = history_term
}

#define IS_BEHIND(p) (!HAS_DIVERGED(p) && (term[p] < history_term || (history & ~data & MASK(p)) != 0))

active proctype cluster()
{
	do
	:: d_step { !(history & LATER) -> history = history | BOTH(LATER) }
	:: atomic { history_term == 1 ->
		history_term = 2;
		if
		:: skip
		:: history = BOTH(SENT)
		:: history = 0
		:: history = BOTH(SENT | UNSENT)
		fi }
	:: d_step { crashes > 0 ->
		crashes--;
		data = wal; term[0] = wal_term[0]; term[1] = wal_term[1];
		stage = IDLE; asked = 0; saved = 0; new_links = 0; written = 0 }
	:: break
	od
}

active proctype node()
{
	do
	:: d_step { stage == IDLE && (TO_SAVE(0) | TO_SAVE(1)) != 0 ->
		asked = TO_SAVE(0) | TO_SAVE(1); stage = SYNCING }
	:: d_step { stage == SYNCING ->
#ifndef NO_SYNC
		sync_wal();
#endif
		stage = LINKING }
	:: d_step { stage == LINKING -> new_links = wal & asked; stage = RENAMING }
	:: d_step { stage == RENAMING ->
		links = links | new_links; saved = saved | asked; new_links = 0; asked = 0; stage = IDLE }
	:: d_step { HAS_DIVERGED(0) && IS_SAVED(0) || IS_BEHIND(0) -> take(0) }
	:: d_step { HAS_DIVERGED(1) && IS_SAVED(1) || IS_BEHIND(1) -> take(1) }
	:: d_step { wal != data -> sync_wal() }
	:: d_step { !INCLUDES(file | written, links) -> written = written | links }
	:: d_step { written != 0 -> file = file | written; written = 0 }
	:: d_step { links != 0 && INCLUDES(EXPORTED, links) -> links = 0 }
	:: timeout -> assert(data == history && links == 0); break
	od
}

active proctype observer()
{
end:	atomic { !INCLUDES(links | file, dropped) -> assert(false) }
}
