/*
 * One bit of a string whose write stamps are dropped early (src/types/string/crdt/patch.h, ADR 82).
 *
 * Any node may drop the bit's stamp at any time, while others are cut off and still writing. It
 * keeps only the set of dropped writes. Deltas arrive in causal order, and states at any time.
 * Writes are numbered in the order of their stamps, and a set of writes has a bit for each.
 *
 *   LATEST WINS  a node shows the latest write that it has received, or has marked the bit as
 *                unordered
 *
 * A node clears the mark by writing the bit again, which is an ordinary write. So nodes with equal
 * vectors and no marks agree.
 *
 * Mutants: NO_MARK (a late delta is taken as if it were in order), HIGHER_FLOOR (a state merge
 * believes the side that has dropped the later stamp), NO_WITNESS (it forgets what the other side
 * has dropped), DROP_MARK (the mark is dropped with the stamp), STATE_UNMARKED (a state lacks it).
 */

#ifndef NODES
#define NODES 2
#endif
#ifndef WRITES /* at most 7 */
#define WRITES 3
#endif
#define BIT(w) (1 << (w))
#define NONE 0 /* no range; writes are numbered from 1 */

typedef Replica {
	byte vector, dropped;
	byte floor; /* above every dropped stamp */
	byte range;
	bit value, is_unordered
};

Replica node[NODES];
byte context[WRITES + 1];
byte ones; /* the writes of a 1 */
byte issued;
hidden byte i, latest, ours_win, theirs_win;

inline check(n)
{
	latest = 0;
	for (i : 1 .. WRITES) {
		latest = (node[n].vector & BIT(i) -> i : latest)
	}
	assert(node[n].is_unordered || node[n].value == (ones >> latest & 1)) /* LATEST WINS */
}

#ifdef NO_MARK
#define IS_LATE(n, w) false
#else
#define IS_LATE(n, w) (w < node[n].floor && (node[n].dropped & ~context[w]) != 0)
#endif

inline apply(n, w)
{
	if
	:: w > node[n].range ->
		node[n].is_unordered = IS_LATE(n, w) && (node[n].range == NONE || node[n].is_unordered);
		node[n].range = w;
		node[n].value = ones >> w & 1
	:: else
	fi;
	node[n].vector = node[n].vector | BIT(w);
	check(n)
}

inline write(n, v)
{
	issued++;
	context[issued] = node[n].vector;
	ones = ones | v << issued;
	apply(n, issued)
}

#define IS_EXACT(x) (node[x].range != NONE && !node[x].is_unordered)
#define HAS_RANGE(x, y) \
	(node[y].range == NONE || node[x].vector & BIT(node[y].range) || node[x].range >= node[y].range)
#ifdef HIGHER_FLOOR
#define HAS_DROPPED(x, y) (node[x].floor >= node[y].floor)
#else
#define HAS_DROPPED(x, y) ((node[y].dropped & ~node[x].vector) == 0)
#endif
/* The latest write of either side is known to be at x. */
#define WINS(x, y) \
	(HAS_RANGE(x, y) && \
	 (IS_EXACT(y) || HAS_DROPPED(x, y) || IS_EXACT(x) && node[x].range >= node[y].floor))

inline merge(n, from)
{
	ours_win = WINS(n, from);
	theirs_win = WINS(from, n);
	if
	:: theirs_win && (!ours_win || node[n].is_unordered) ->
		node[n].value = node[from].value;
		node[n].range = node[from].range;
#ifdef STATE_UNMARKED
		node[n].is_unordered = false
#else
		node[n].is_unordered = node[from].is_unordered
#endif
	:: !theirs_win && !ours_win ->
		node[n].value = node[n].value | node[from].value; /* any choice will do */
		node[n].range = (node[n].range > node[from].range -> node[n].range : node[from].range);
		node[n].is_unordered = true
	:: else
	fi;
#ifndef NO_WITNESS
	node[n].dropped = node[n].dropped | node[from].dropped;
#endif
	node[n].floor = (node[n].floor > node[from].floor -> node[n].floor : node[from].floor);
	node[n].vector = node[n].vector | node[from].vector;
	check(n)
}

#ifdef DROP_MARK
#define MAY_DROP(n) (node[n].range != NONE)
#else
#define MAY_DROP(n) IS_EXACT(n)
#endif

#define SELF _pid
active [NODES] proctype replica()
{
end:	do
	:: d_step { issued < WRITES -> write(SELF, 0) }
	:: d_step { issued < WRITES -> write(SELF, 1) }
	:: d_step {
		MAY_DROP(SELF) ->
		node[SELF].dropped = node[SELF].dropped | BIT(node[SELF].range);
		node[SELF].floor = (node[SELF].floor > node[SELF].range -> node[SELF].floor
									 : node[SELF].range + 1);
		node[SELF].range = NONE;
		node[SELF].is_unordered = false;
		check(SELF)
	}
	:: d_step { node[SELF].floor = issued + 1 } /* it drops the stamps of other bits */
	:: d_step { merge(SELF, (SELF + 1) % NODES) }
	:: d_step { merge(SELF, (SELF + NODES - 1) % NODES) }
	od
}

/* One process for each delta and receiver. */
#define TO (_pid % NODES)
#define WRITE (_pid / NODES)
active [NODES * WRITES] proctype delivery()
{
end:	do
	:: d_step {
		WRITE <= issued && (node[TO].vector & BIT(WRITE)) == 0 &&
		(context[WRITE] & ~node[TO].vector) == 0 -> apply(TO, WRITE)
	}
	od
}
