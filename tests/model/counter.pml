/*
 * A counter whose reset parts are dropped while their owner is away (src/crdt/cell/cell.h, ADR 82).
 *
 * The owner increments, is cut off, notices that after a while, and goes on incrementing. The other
 * node deletes the counter and, once the owner has noticed, drops the parts that it has reset. They
 * then exchange deltas or states. Increments are numbered from 0, and a set has a bit for each. A
 * part is named by its first increment.
 *
 *   NO RETURN  an increment that a DEL has seen never counts again
 *   KEPT       any other counts if the owner made it after noticing
 *   REPORTED   and else it counts, or the owner reports its loss
 *   AGREEMENT  both nodes end with the same sum
 *
 * Mutants: REVIVE (an increment recreates a dropped part: 40, DEL and 1 give 41), SAME_PART (the
 * owner goes on with its old part), SILENT (it reports nothing).
 */

#ifndef INCREMENTS /* at most 8 */
#define INCREMENTS 4
#endif
#define BIT(k) (1 << (k))
#define OWNER 0
#define OTHER 1

typedef Cell {
	byte vector, parts;
	byte added[INCREMENTS], reset[INCREMENTS]
};

Cell node[2];
byte part_of[INCREMENTS], total[INCREMENTS]; /* the deltas */
byte made, received, current;
byte removed;         /* the parts that OTHER has dropped */
bool has_noticed, needs_part = true, has_reported;
byte deleted, noticed; /* ghosts: increments that a DEL saw; those made after noticing */
hidden byte i, sum[2];

inline increment()
{
	if
	:: needs_part -> current = made; needs_part = false
	:: else
	fi;
	node[OWNER].parts = node[OWNER].parts | BIT(current);
	node[OWNER].added[current] = node[OWNER].added[current] | BIT(made);
	node[OWNER].vector = node[OWNER].vector | BIT(made);
	noticed = noticed | has_noticed << made;
	part_of[made] = current;
	total[made] = node[OWNER].added[current];
	made++
}

#ifdef REVIVE
#define CREATES(k) true
#else
#define CREATES(k) (part_of[k] == k)
#endif

inline receive()
{
	if
	:: CREATES(received) || node[OTHER].parts & BIT(part_of[received]) ->
		node[OTHER].parts = node[OTHER].parts | BIT(part_of[received]);
		node[OTHER].added[part_of[received]] = total[received]
	:: else
	fi;
	node[OTHER].vector = node[OTHER].vector | BIT(received);
	received++
}

/* The owner learns of the resets and drops; the deltas and the state have the same effect. */
inline catch_up()
{
	for (i : 0 .. INCREMENTS - 1) {
		node[OWNER].reset[i] = node[OWNER].reset[i] | node[OTHER].reset[i];
		if
		:: removed & node[OWNER].parts & BIT(i) ->
#ifndef SILENT
			has_reported = has_reported || (node[OWNER].added[i] & ~node[OTHER].vector) != 0;
#endif
			node[OWNER].parts = node[OWNER].parts & ~BIT(i)
		:: else
		fi
	}
}

inline add_up(n)
{
	sum[n] = 0;
	for (i : 0 .. INCREMENTS - 1) {
		sum[n] = sum[n] | (node[n].parts & BIT(i) -> node[n].added[i] & ~node[n].reset[i] : 0)
	}
}

active proctype cluster()
{
	do
	:: d_step { made < INCREMENTS -> increment() }
	:: d_step { received < made && !has_noticed -> receive() }
	:: d_step {
		!has_noticed -> has_noticed = true;
#ifndef SAME_PART
		needs_part = true
#endif
	}
	:: d_step {
		deleted = node[OTHER].vector;
		for (i : 0 .. INCREMENTS - 1) {
			node[OTHER].reset[i] = node[OTHER].added[i]
		}
		i = 0
	}
	:: d_step {
		has_noticed ->
		for (i : 0 .. INCREMENTS - 1) {
			if
			:: node[OTHER].parts & BIT(i) && node[OTHER].added[i] == node[OTHER].reset[i] ->
				removed = removed | BIT(i);
				node[OTHER].parts = node[OTHER].parts & ~BIT(i);
				node[OTHER].added[i] = 0;
				node[OTHER].reset[i] = 0
			:: else
			fi
		}
		i = 0
	}
	:: break
	od;
	skip;
	d_step {
		catch_up();
		for (i : 1 .. INCREMENTS) {
			if
			:: received < made -> receive()
			:: else
			fi
		}
		add_up(OWNER);
		add_up(OTHER);
		assert((sum[OTHER] & deleted) == 0);                                /* NO RETURN */
		assert((noticed & ~sum[OTHER]) == 0);                               /* KEPT */
		assert(has_reported || (sum[OTHER] | deleted) == node[OWNER].vector); /* REPORTED */
		assert(sum[OWNER] == sum[OTHER])                                    /* AGREEMENT */
	}
}
