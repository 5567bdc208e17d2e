/*
 * Replication of one set member (store/vector.h, crdt/delta.h, src/crdt/object/object.h).
 *
 * Nodes add and remove the member. Deltas are lost, duplicated, reordered and relayed; a dumped
 * state may be merged at any later time. A node can lose the tail of its WAL, start a new epoch and
 * later merge its epochs. Dots are bits, so a span or a vector is the set of dots that it covers.
 *
 *   ADD WINS  a node holds exactly the adds that it has received and that no write it has received
 *             had observed
 *   EXACT     a vector covers exactly the writes that its node has received, apart from those that
 *             no node can receive any more
 *
 * Together they imply that nodes with equal vectors hold equal values.
 *
 * Mutants: NO_CONTEXT (a delta is applied before its context), REAPPLY (a duplicate is applied),
 * REMOVE_ALL (a write removes dots that it had not seen), MERGE_UNION (a state merge removes
 * nothing), JOIN_FIRST (it judges by the joined vector), SAME_EPOCH (recovery continues the old
 * span), MERGE_HELD (a merge of epochs covers a lost write that a peer holds), MERGE_IN_FLIGHT (or
 * one that is still in the network).
 */

#ifndef NODES /* 2 or 3 */
#define NODES 2
#endif
#ifndef DOTS /* writes and merges; at most 8 */
#define DOTS 3
#endif
#ifndef CRASHES
#define CRASHES 1
#endif
#ifndef FRAGILE /* nodes below this number may crash */
#define FRAGILE 1
#endif
#define BIT(d) (1 << (d))

typedef Partition {
	byte vector;
	byte live;    /* dots of the member */
	byte received /* ghost: writes that took effect here */
};

Partition node[NODES], disk[NODES], dump;
byte own[NODES];  /* dots of all epochs */
byte epoch[NODES]; /* dots of the current span */

/* Deltas, by dot. */
byte context[DOTS], span[DOTS];
byte adds, merges, in_flight;
byte observed[DOTS]; /* ghost */

byte issued, crashes;
hidden byte i, bits;

inline copy(to, from)
{
	to.vector = from.vector;
	to.live = from.live;
	to.received = from.received
}

/* bits = the writes that a node has, or can still receive. */
inline surviving()
{
	bits = in_flight | dump.received;
	for (i : 0 .. NODES - 1) {
		bits = bits | node[i].received
	}
}

inline check(n)
{
	bits = node[n].received & adds;
	for (i : 0 .. DOTS - 1) {
		bits = bits & ~(node[n].received & BIT(i) -> observed[i] : 0)
	}
	assert(node[n].live == bits); /* ADD WINS */
	surviving();
	assert((node[n].vector & bits) == node[n].received) /* EXACT */
}

inline apply(n, d)
{
#ifdef REMOVE_ALL
	bits = 255;
#else
	bits = context[d] | span[d];
#endif
	node[n].live = node[n].live & ~(merges & BIT(d) -> 0 : bits) | adds & BIT(d);
	node[n].vector = node[n].vector | span[d];
	node[n].received = node[n].received | BIT(d);
	check(n)
}

inline issue(n)
{
	own[n] = own[n] | BIT(issued);
	epoch[n] = epoch[n] | BIT(issued);
	span[issued] = epoch[n];
	context[issued] = node[n].vector;
	observed[issued] = (merges & BIT(issued) -> 0 : node[n].received);
	in_flight = in_flight | BIT(issued);
	apply(n, issued);
	issued++
}

inline merge(n)
{
#ifdef JOIN_FIRST
	node[n].vector = node[n].vector | dump.vector;
#endif
#ifdef MERGE_UNION
	node[n].live = node[n].live | dump.live;
#else
	node[n].live = node[n].live & dump.live | node[n].live & ~dump.vector |
		       dump.live & ~node[n].vector;
#endif
	node[n].vector = node[n].vector | dump.vector;
	node[n].received = node[n].received | dump.received;
	check(n)
}

#define LOST(n) (own[n] & ~node[n].received)
#ifdef MERGE_HELD
#define HELD 0
#else
#define HELD (node[0].received | node[1].received | node[NODES - 1].received | dump.received)
#endif

#ifdef NO_CONTEXT
#define HAS_CONTEXT(n, d) true
#else
#define HAS_CONTEXT(n, d) ((context[d] & ~node[n].vector) == 0)
#endif
#ifdef REAPPLY
#define IS_NEW(n, d) true
#else
#define IS_NEW(n, d) ((node[n].vector & BIT(d)) == 0)
#endif

#define SELF _pid
active [NODES] proctype replica()
{
end:	do
	:: d_step { issued < DOTS -> adds = adds | BIT(issued); issue(SELF) }
	:: d_step { issued < DOTS && node[SELF].live != 0 -> issue(SELF) }
	:: d_step { copy(dump, node[SELF]) }
	:: d_step { merge(SELF) }
	:: d_step { SELF < FRAGILE && crashes < CRASHES -> copy(disk[SELF], node[SELF]) }
	:: d_step {
		SELF < FRAGILE && crashes < CRASHES ->
		crashes++;
#ifndef SAME_EPOCH
		epoch[SELF] = 0;
#endif
		copy(node[SELF], disk[SELF])
	}
	:: d_step {
		/* The earlier epochs are stable: no write that they lost can arrive any more. */
		issued < DOTS && epoch[SELF] != own[SELF] && (LOST(SELF) & HELD) == 0 ->
#ifndef MERGE_IN_FLIGHT
		in_flight = in_flight & ~LOST(SELF);
#endif
		epoch[SELF] = own[SELF];
		merges = merges | BIT(issued);
		issue(SELF)
	}
	od
}

/* One process for each delta and receiver. */
#define TO (_pid % NODES)
#define DOT (_pid / NODES - 1)
active [NODES * DOTS] proctype delivery()
{
end:	do
	:: d_step {
		in_flight & BIT(DOT) && IS_NEW(TO, DOT) && HAS_CONTEXT(TO, DOT) ->
		apply(TO, DOT)
	}
	od
}
