/*
 * Waiting for other members: the acknowledgements of definitions (src/mesh/sync/definition_acks.c),
 * and the read barrier (mesh/barrier.h). Two clients each begin to wait at some time, and go on when
 * a round that began later has passed. Links and channels keep their order.
 *
 * By default the clients change a definition on node A, and wait for node B's worker. With -DREAD
 * they write to the primary of a partition, which may move from B to C, and then search on A.
 *
 *   SEEN      after the wait, that worker or A has the client's change
 *   PROGRESS  every wait ends, without a time limit
 *
 * Mutants: OLD_BARRIER (one that began before the wait counts). Definitions: ONE_POLL, OLD_POLL (it
 * was sent before the barrier began), ASK_FIRST (before the offers), NO_SOURCE (B answers while it
 * waits for a body), NO_HOLDER (or for its worker). With -DREAD: UNSCANNED (the goal lacks committed
 * writes), NO_LEASE (a former primary sets it).
 */

#define CLIENTS 2

byte wanted, began, passed; /* numbers of barriers */
byte changes;               /* that the clients have committed */
byte seen;                  /* of those, by the other side */

#define may_begin (began == passed && wanted > passed)

#ifdef READ
byte primary, committed[2], scanned[2]; /* 0: B; 1: C */
#endif

active [CLIENTS] proctype client()
{
	byte own, needed;

	d_step {
		changes++;
		own = changes;
#ifdef READ
		committed[primary] = changes
#endif
	};
	d_step {
#ifdef OLD_BARRIER
		needed = passed + 1;
#else
		needed = began + 1;
#endif
		wanted = (needed > wanted -> needed : wanted)
	};
	passed >= needed;
	assert(seen >= own) /* SEEN */
}

#ifdef READ

#define NONE 255

chan asks[2] = [1] of { byte };
chan answers = [1] of { byte };

active [2] proctype peer()
{
	byte self = _pid - CLIENTS, position;

end:	do
	:: d_step { scanned[self] < committed[self]; scanned[self] = committed[self] }
	:: d_step { /* a handover */
		self == 0 && primary == 0;
		committed[1] = committed[0];
		scanned[1] = committed[0];
		primary = 1
	}
	:: asks[self] ? _ ->
		position = committed[self];
#ifndef UNSCANNED
		scanned[self] = (position > scanned[self] -> position : scanned[self]);
#endif
#ifdef NO_LEASE
		answers ! scanned[self]
#else
		answers ! (primary == self -> scanned[self] : NONE)
#endif
	od
}

active proctype gossip_a()
{
	byte believed, goal;

end:	do
	:: may_begin ->
		began++;
		do
		:: asks[believed] ! 0;
			answers ? goal;
			if
			:: goal == NONE -> believed = primary
			:: else -> break
			fi
		od;
		seen = (goal > seen -> goal : seen); /* the deltas arrive */
		passed = began
	od
}

#else

mtype = { POLL, POLLED, OFFER, ASK, BODY, QUESTION, HELD };

chan to_worker_a = [3] of { mtype, byte };
chan from_worker_a = [4] of { mtype, byte };
chan to_b = [5] of { mtype, byte };
chan from_b = [4] of { mtype, byte };

active proctype worker_a()
{
end:	do
	:: atomic { to_worker_a ? POLL, _ -> from_worker_a ! OFFER, changes; from_worker_a ! POLLED, 0 }
	:: atomic { to_worker_a ? ASK, _ -> from_worker_a ! BODY, changes }
	od
}

#ifdef ONE_POLL
#define POLLS 1
#else
#define POLLS 2
#endif

#ifdef ASK_FIRST
#define has_offered true
#else
#define has_offered (offered == known)
#endif

active proctype gossip_a()
{
	byte known, offered, asked, polls, version, ticks;
	bool is_polling, counts;

end:	do
	:: d_step {
		may_begin;
		began++;
		polls = 0;
#ifdef OLD_POLL
		counts = true
#else
		counts = false
#endif
	}
	:: atomic {
		!is_polling && (ticks == 0 || (began > passed && polls < POLLS)) ->
		ticks = 1;
		is_polling = true;
		counts = true;
		to_worker_a ! POLL, 0
	}
	:: atomic { from_worker_a ? POLLED, _ -> is_polling = false; polls = polls + (counts && polls < POLLS) }
	:: atomic {
		from_worker_a ? OFFER, version ->
		if
		:: version > known -> to_worker_a ! ASK, 0
		:: else
		fi;
		version = 0
	}
	:: from_worker_a ? BODY, known
	:: atomic { offered < known -> offered = known; to_b ! OFFER, known }
	:: atomic { from_b ? ASK, _ -> to_b ! BODY, known }
	:: atomic { began > asked && polls == POLLS && has_offered -> asked = began; to_b ! QUESTION, began }
	:: from_b ? HELD, passed
	od
}

#ifdef NO_SOURCE
#define has_bodies true
#else
#define has_bodies (known >= awaited)
#endif

#ifdef NO_HOLDER
#define is_held true
#else
#define is_held (seen == known)
#endif

active proctype gossip_b()
{
	byte known, awaited, requested;

end:	do
	:: atomic {
		to_b ? OFFER, awaited ->
		if
		:: awaited > known -> from_b ! ASK, 0
		:: else
		fi
	}
	:: to_b ? BODY, known
	:: d_step { seen < known; seen = known } /* its worker merges, and offers it */
	:: to_b ? QUESTION, requested
	:: atomic { requested != 0 && has_bodies && is_held -> from_b ! HELD, requested; requested = 0 }
	od
}

#endif
