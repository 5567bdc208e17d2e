/* A replica of a primary is a prefix of its history (src/mesh/sync/prefix/, ADR 171).
 *
 * The primary's writes alternate between two partitions, each on its own shard. A set of writes is
 * a mask, and the cuts are its prefixes. There are two scenarios.
 *
 * By default, the replica finds cuts (peer_cuts.c). Writes reach it in the live stream, which may
 * have gaps, and by replays and copies from the primary or from another replica. Any peer may fall
 * silent, and the replica may drop what it holds.
 *
 *   CUT    What a round or a segment adds to the replica's data leaves a cut.
 *
 *   SPLIT_BATCH      a live message ends anywhere
 *   SILENT_GAP       the primary does not say that its stream has a gap
 *   NO_ASK           the replica does not ask after a replay or a copy
 *   ASK_SENDER_ONLY  it asks only the peer that has sent them
 *   EARLY_ANSWER     the primary's answer includes no cut with all that it had when it was asked
 *   NO_HOLD          a round takes all that has arrived
 *   KEEP_SAFE        cuts count as complete after their writes were dropped
 *
 * With REDO, the replica goes from cut to cut by rounds and by segments of the redo file (redo.c,
 * load.c, integrity.c). It may become torn, and then takes writes as they come. At any step it may
 * crash or lose its power, and with that what a WAL, the redo file or the member table has not
 * synced. It may lose the redo file.
 *
 *   WHOLE  A replica that says it is whole has a cut.
 *   ALONE  One that is loading can finish without a peer, unless it has lost the file.
 *   KEPT   Its vectors have what it has acknowledged, unless it is torn or its power has failed.
 *
 *   NO_WAL       a segment ends before the WALs are durable
 *   NO_SYNC      a load begins before the segment is durable
 *   NO_FLAG      a load begins before the member table is saved
 *   EARLY_FEED   a torn node takes writes before the member table is saved
 *   EARLY_WHOLE  the table says WHOLE before the WALs are durable
 *   EARLY_CLEAR  the file is emptied before the table is saved
 *   EARLY_ACK    a node acknowledges the goals of a load
 *   NO_GOALS     it reports the vectors of its workers during a load
 */
#define A 5
#define B 10
#define ALL 15
#define IS_CUT(set) ((((set) + 1) & (set)) == 0)
#define INCLUDES(set, part) (((part) & ~(set)) == 0)
/* A write depends on the previous one of its partition. */
#define FOLLOWS(set, write) (!((set) & (write)) && INCLUDES(set, (write) >> 2))

byte data;

#ifndef REDO

#define LAST 7
#define PRIMARY 0
#define OTHER 1 /* another replica, which has the primary's latest cut */

byte committed, latest, scanned, sent, awaited; /* the primary */
byte fed, safe, theirs[2];
bool must_ask[2], is_asking;

#ifdef EARLY_ANSWER
#define KNOWS_CUT true
#else
#define KNOWS_CUT (INCLUDES(latest, awaited) && INCLUDES(scanned, latest))
#endif

inline feed(writes, write) {
	fed = (((writes) & write) && FOLLOWS(fed, write) -> fed | write : fed)
}

/* A delta that lacks its context is discarded. */
inline receive(peer, writes) {
	theirs[peer] = theirs[peer] | (writes);
	feed(writes, 1); feed(writes, 2); feed(writes, 4)
}

/* A replay is like a copy of what the peer has. */
inline repair(peer, writes) {
	d_step { (writes) & ~fed ->
		receive(peer, writes);
#if defined(ASK_SENDER_ONLY)
		must_ask[peer] = true
#elif !defined(NO_ASK)
		must_ask[peer] = true; must_ask[PRIMARY] = true
#endif
	}
}

inline reach(peer, is_answered) {
	d_step { !must_ask[peer] && is_answered && INCLUDES(fed, theirs[peer]) ->
		safe = safe | theirs[peer] }
}

/* A link keeps its order, so a message arrives in the step that sends it. */
active proctype peers() {
end:	do
	:: d_step { committed != LAST -> committed = 2 * committed + 1 }
	:: d_step { latest != committed -> latest = 2 * latest + 1 }
	:: d_step { scanned = scanned | (committed & A) }
	:: d_step { scanned = scanned | (committed & B) }
	:: d_step { latest & ~sent -> receive(PRIMARY, latest & ~sent); sent = sent | latest }
#ifdef SPLIT_BATCH
	:: d_step { latest & B & ~sent -> receive(PRIMARY, latest & B); sent = sent | (latest & B) }
#endif
	:: d_step { committed & A & ~sent -> /* the backlog has been overwritten */
		sent = sent | (committed & A);
#ifndef SILENT_GAP
		must_ask[PRIMARY] = true
#endif
	}
	:: repair(PRIMARY, committed & A)
	:: repair(PRIMARY, committed & B)
	:: repair(OTHER, latest & A)
	:: repair(OTHER, latest & B)
	:: d_step { is_asking && KNOWS_CUT ->
		theirs[PRIMARY] = theirs[PRIMARY] | scanned; awaited = 0; is_asking = false }
	:: d_step { must_ask[OTHER] -> theirs[OTHER] = latest; must_ask[OTHER] = false }
	od
}

active proctype replica() {
end:	do
	:: d_step { must_ask[PRIMARY] && !is_asking ->
		must_ask[PRIMARY] = false; is_asking = true; awaited = committed }
	:: reach(PRIMARY, !is_asking)
	:: reach(OTHER, true)
	:: d_step {
#ifdef NO_HOLD
		data = fed;
#else
		data = data | (fed & safe);
#endif
		assert(IS_CUT(data))
	}
	:: d_step {
		fed = data;
#ifndef KEEP_SAFE
		safe = 0
#endif
	}
	od
}

#else

#define WHOLE 0
#define LOADING 1
#define TORN 2

/* It has a copy of the partitions in `copied`, and of the others the deltas after `from`. */
typedef segment { byte from, goal, copied };
#define PARTITIONS(set) ((((set) & A) -> A : 0) | (((set) & B) -> B : 0))
#define CHANGED(s) (s.copied | PARTITIONS(s.goal & ~s.from))

segment sealed, filed, load;        /* written, durable, being applied; a goal of 0 means none */
byte durable, rounded;              /* what the WALs have synced; what rounds have added since */
byte state, table, saved, acked;

#ifdef NO_WAL
#define MAY_SEAL true
#else
#define MAY_SEAL (durable == data)
#endif
#ifdef NO_FLAG
#define MAY_LOAD (state == LOADING)
#else
#define MAY_LOAD (state == LOADING && saved == table)
#endif
#ifdef EARLY_FEED
#define MAY_FEED (state == TORN)
#else
#define MAY_FEED (state == TORN && saved == table)
#endif
#ifdef EARLY_WHOLE
#define MAY_RECORD true
#else
#define MAY_RECORD (durable == data)
#endif
#ifdef EARLY_CLEAR
#define MAY_CLEAR (table != LOADING)
#else
#define MAY_CLEAR (table != LOADING && saved == table)
#endif
#ifdef EARLY_ACK
#define MAY_ACK (state != TORN)
#else
#define MAY_ACK (state == WHOLE)
#endif
#ifdef NO_GOALS
#define VECTORS data
#else
#define VECTORS (data | (load.goal & CHANGED(load)))
#endif

inline clear(s) {
	s.from = 0; s.goal = 0; s.copied = 0
}

inline copy(to, s) {
	to.from = s.from; to.goal = s.goal; to.copied = s.copied
}

inline seal(cut, partitions) {
	d_step { state == WHOLE && !sealed.goal && (cut) <= ALL && MAY_SEAL ->
		sealed.goal = cut; sealed.from = data; sealed.copied = partitions }
}

inline load_copy(p) {
	d_step { MAY_LOAD && (load.copied & p) && !INCLUDES(data, load.goal & p) ->
		data = ((data & p) -> data & ~p : data | (load.goal & p)) } /* drops it, or fills it */
}

inline take(write) {
	d_step { FOLLOWS(data, write) &&
		 (MAY_FEED || MAY_LOAD && (load.goal & ~load.from & ~load.copied & write)) ->
		data = data | write }
}

inline restart() {
	clear(sealed); clear(load);
	table = saved; state = saved;
	if
	:: state == LOADING -> assert(filed.goal); copy(load, filed)
	:: else -> clear(filed)
	fi
}

/* Recovery keeps or drops a round as a whole, and nothing else relates the shards' WALs. */
inline lose_power(kept) {
	d_step { kept == 0 || INCLUDES(kept, rounded) ->
		data = (data & kept) | (durable & ~kept);
		durable = data; rounded = 0; acked = 0;
		restart()
	}
}

active proctype replica() {
end:	do
	:: d_step { state == WHOLE && !sealed.goal && data != ALL ->
		rounded = rounded | (data + 1); data = 2 * data + 1 }
	:: seal(2 * data + 1, 0)
	:: seal(4 * data + 3, 0)
	:: seal(2 * data + 1, PARTITIONS(data + 1))
	:: seal(4 * data + 3, A)
	:: seal(4 * data + 3, ALL)
	:: d_step { sealed.goal -> copy(filed, sealed) }
	:: d_step { sealed.goal && state == WHOLE ->
		copy(load, sealed); state = LOADING; table = LOADING;
#ifndef NO_SYNC
		copy(filed, sealed); clear(sealed)
#endif
	}
	:: load_copy(A)
	:: load_copy(B)
	:: take(1)
	:: take(2)
	:: take(4)
	:: take(8)
	:: d_step { state == LOADING && INCLUDES(data, load.goal & CHANGED(load)) ->
		state = WHOLE; clear(load) }
	:: d_step { state != TORN -> state = TORN; table = TORN; acked = 0; clear(sealed); clear(load) }
	:: d_step { state == TORN && IS_CUT(data) -> state = WHOLE }
	:: d_step { durable = data; rounded = 0 }
	:: d_step { state == WHOLE && MAY_RECORD -> table = WHOLE }
	:: d_step { saved = table }
	:: d_step { state != LOADING && !sealed.goal && MAY_CLEAR -> clear(filed) }
	:: d_step { MAY_ACK -> acked = acked | VECTORS }
	:: d_step { restart() }
	:: lose_power(0)
	:: lose_power(A)
	:: lose_power(B)
	:: d_step { saved == LOADING -> /* it restarts without the file */
		restart(); clear(filed); clear(load); state = TORN; table = TORN; saved = TORN; acked = 0 }
	:: d_step {
		assert(state != WHOLE || IS_CUT(data));
		assert(INCLUDES(data, load.from & ~load.copied));
		assert(state == TORN || INCLUDES(VECTORS, acked))
	}
	od
}

#endif
