/* A torn replica can return to whole transactions (src/mesh/sync/whole/undo.c).
 *
 * Two transactions each have a part in two partitions. The replica merges one in a round, or its parts
 * loosely, each at any time or never. A round may be abandoned, and merged later. The replica may lose
 * its power, and with it what one shard's WAL has not synced. It may also lose the file. In the end
 * the primary is gone, and the replica leads unless it is stuck. A set of parts is a mask.
 *
 * WHOLE: the replica leads with both parts of each transaction, or with none.
 * KEPT:  and with each part that it has acknowledged, unless its power has failed.
 * Not modelled: a forced failover of a stuck replica, which keeps the part and reports it.
 *
 * Mutants:
 *   NO_UNDO      a torn replica leads with what it has
 *   OPEN_ROUND   a base is saved while an abandoned round may yet be merged
 *   LATE_ROUND   a round begins while the file is open
 *   NO_WAL       a loose part is merged before the WAL has all that the bases have
 *   EARLY_CLOSE  the file is closed before the WAL is durable
 *   EARLY_ACK    the replica acknowledges a write that a base lacks
 *   STUCK_LEADS  a torn replica leads although it has lost the file
 */
#define A 5 /* the partitions */
#define B 10
#define FIRST 3 /* the transactions */
#define SECOND 12
#define HAS_WHOLE(set, t) (((set) & (t)) == 0 || ((set) & (t)) == (t))
#define IS_WHOLE(set) (HAS_WHOLE(set, FIRST) && HAS_WHOLE(set, SECOND))

byte data, durable, loose, staged, acked;
byte saved, base, logged; /* logged: what the rounds had merged at the opening */
bool is_open, is_used, has_failed, is_void;

#ifdef OPEN_ROUND
#define IS_QUIET true
#else
#define IS_QUIET (staged == 0)
#endif
#ifdef LATE_ROUND
#define MAY_STAGE true
#else
#define MAY_STAGE (!is_open)
#endif
#ifdef NO_WAL
#define IS_LOGGED true
#else
#define IS_LOGGED ((logged & ~durable) == 0)
#endif
#ifdef EARLY_CLOSE
#define IS_DURABLE true
#else
#define IS_DURABLE (durable == data)
#endif
#ifdef EARLY_ACK
#define ACKED data
#else
#define ACKED (IS_STUCK -> 0 : data & ~saved)
#endif
#ifdef STUCK_LEADS
#define IS_STUCK false
#else
#define IS_STUCK (is_void && !IS_WHOLE(data))
#endif

inline save(p) {
	d_step { is_open && !is_void && IS_QUIET && !(saved & p) ->
		saved = saved | p; base = base | (data & p); logged = data & ~loose }
}

inline feed(part) {
	d_step { (is_void || (saved & part) && IS_LOGGED) && !(data & part) ->
		data = data | part; loose = loose | part; is_used = true }
}

/* A round is found on both shards or on none. The table says whether the file is in use. */
inline fail(kept) {
	d_step { !has_failed ->
		has_failed = true; staged = 0; data = durable | (data & loose & kept); durable = data;
		if
		:: !is_used -> is_open = false; saved = 0; base = 0
		:: else
		fi
	}
}

active proctype replica() {
	do
	:: d_step { MAY_STAGE && staged == 0 && !(data & FIRST) -> staged = FIRST }
	:: d_step { MAY_STAGE && staged == 0 && !(data & SECOND) -> staged = SECOND }
	:: d_step { staged != 0 -> data = data | staged; staged = 0 }
	:: d_step { staged != 0 -> staged = 0 }
	:: d_step { !is_open -> is_open = true }
	:: save(A)
	:: save(B)
	:: feed(1)
	:: feed(2)
	:: feed(4)
	:: feed(8)
	:: d_step { durable = data }
	:: d_step { acked = acked | ACKED }
	:: d_step { is_open && IS_WHOLE(data) && IS_DURABLE ->
		is_open = false; is_used = false; is_void = false; saved = 0; base = 0 }
	:: d_step { is_used && !is_void -> is_void = true; saved = 0; base = 0 }
	:: fail(A)
	:: fail(B)
	:: staged == 0 && !IS_STUCK -> break
	od;
#ifndef NO_UNDO
	data = (data & ~saved) | base;
#endif
	assert(IS_WHOLE(data));
	assert(has_failed || (acked & ~data) == 0)
}
