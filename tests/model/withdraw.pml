/* A late node withdraws its unsent writes to one partition, because the primary has no memory to
 * merge them (src/mesh/sync/late/withdraw.c, src/crdt/diff/compare.c).
 *
 * A vector is a set of writes. Two are the late node's own, and one of those is too large to be
 * saved. The third comes from another late node, at any time, and is in no list. A case can end at
 * any step, and the primary then loses a file that it has not synced. The late node keeps a message
 * beyond that, and a comparison beyond its link. If the message says that the primary's file may lack
 * a write, the late node saves its values first (src/crdt/diff/doubt.c).
 *
 * KEPT: every write that the late node has had is still there, or in a durable file.
 *
 * Mutants:
 *   EARLY_TELL  the primary tells before the file is durable
 *   TOO_LARGE   it does not say that a transaction has no commands in the file
 *   FOREIGN     nor that some writes are another node's
 *   EARLY_DROP  the late node drops the partition before its own file is durable
 *   NO_RECHECK  the worker drops a partition that has got a write since the comparison began
 */
#define SMALL 1
#define LARGE 2
#define OTHER 4
#define MUST_SAVE 8
#define INCLUDES(a, b) (((b) & ~(a)) == 0)

mtype = { NONE, LISTED, REJECTED, SAVING, SAVED, TOLD };
mtype stage = NONE;
byte reported, listed, goal, file, durable; /* the primary's */
byte message;                               /* PEER_UNSENT_SAVED, or 0 */
byte has, had, notice, compared, text;      /* the late node's */

#ifdef EARLY_TELL
#define IS_DURABLE (stage == SAVING)
#else
#define IS_DURABLE (stage == SAVED)
#endif
#ifdef TOO_LARGE
#define IS_COMPLETE true
#else
#define IS_COMPLETE INCLUDES(file, listed)
#endif
#ifdef FOREIGN
#define HAS_ONLY_OWN true
#else
#define HAS_ONLY_OWN !(goal & OTHER)
#endif
#ifdef EARLY_DROP
#define HAS_SAVED true
#else
#define HAS_SAVED (text == 0)
#endif
#ifdef NO_RECHECK
#define IS_VALID true
#else
#define IS_VALID INCLUDES(compared, has)
#endif

active proctype primary()
{
end:	do
	:: d_step { stage == NONE && reported != 0 -> listed = has & ~OTHER; stage = LISTED }
	:: d_step { stage == LISTED -> goal = reported; stage = REJECTED }
	:: d_step { stage == REJECTED -> file = listed & ~LARGE; stage = SAVING }
	:: d_step { stage == SAVING -> durable = durable | file; stage = SAVED }
	:: d_step { IS_DURABLE ->
		message = goal | (IS_COMPLETE && HAS_ONLY_OWN -> 0 : MUST_SAVE); stage = TOLD }
	:: d_step { stage != NONE -> stage = NONE; listed = 0; goal = 0; file = 0 }
	od
}

active proctype late()
{
	if
	:: d_step { has = SMALL; had = has }
	:: d_step { has = SMALL | LARGE; had = has }
	fi;
end:	do
	:: d_step { reported != has -> reported = has }
	:: d_step { !(had & OTHER) -> has = has | OTHER; had = had | OTHER }
	:: d_step { message != 0 -> notice = message; message = 0 }
	:: d_step { notice != 0 || message != 0 -> notice = 0; message = 0 }
	:: d_step { notice != 0 && has != 0 && INCLUDES(notice, has) -> compared = notice }
	:: d_step { compared & MUST_SAVE -> text = has; compared = compared & ~MUST_SAVE }
	:: d_step { text != 0 -> durable = durable | text; text = 0 }
	:: d_step { text != 0 -> text = 0; compared = 0 }
	:: d_step { compared != 0 && !(compared & MUST_SAVE) && HAS_SAVED && IS_VALID ->
		has = 0; compared = 0 }
	od
}

active proctype observer()
{
	assert(INCLUDES(has | durable, had))
}
