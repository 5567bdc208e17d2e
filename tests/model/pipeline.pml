/* Connection order across shards (PROTOCOLS 3, "Pipelines").
 *
 * Proxy p has one connection, which pipelines command 0 to shard p, command 1 to the other shard
 * and command 2 to shard p again. The proxy may publish its batch after any command. Drawing a
 * ticket is one step here; order.pml verifies the bakery algorithm.
 *
 * PREFIX    A client that has observed a command observes the connection's earlier ones.
 * SERIAL    One serial order agrees with both connections and both shards.
 * PROGRESS  All rings are drained (no invalid end state).
 *
 * -DDEATH lets proxy 0 die during a publication. Mutants:
 *   NOBATCH    every command is an independent single-shard request
 *   NOCOVER    the batch omits the shard of the connection's previous request
 *   NOBEGIN    a batch's requests run without waiting for its turn
 *   NOHORIZON  a batch does not advance last_multi
 *   NOVOID     a partly published batch is executed
 *   UNCONFINED command 0 is a script that may need another shard, yet is sent ahead (ADR 48)
 */
#define COMMANDS 3
#define RING(p, s) 2 * (p) + (s)
#define SHARD(p, i) (((p) + (i)) % 2)
#define BIT(p, i) (1 << (COMMANDS * (p) + (i)))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define HORIZON(s) MAX(ring[RING(0, s)].last_multi, ring[RING(1, s)].last_multi)
#define SETTLED(k) ((intent[0] == 0 || intent[0] > (k)) && (intent[1] == 0 || intent[1] > (k)))

mtype = { SINGLE, BEGIN, END };

typedef Ring {
	mtype kind[8];
	byte order[8], command[8];
	byte staged, tail, applied, last_multi;
	byte pending;		/* bit k: batch k is visible and its END has not run */
	bool is_open
}

Ring ring[4];
byte ticket, intent[2], void_key, done[2];
byte executed;			/* BIT() of each command that has run */
byte before[2 * COMMANDS];	/* the other connection's commands that ran earlier on the shard */

inline stage(at, what, seq, nth) {
	ring[at].kind[ring[at].staged] = what;
	ring[at].order[ring[at].staged] = seq;
	ring[at].command[ring[at].staged] = nth;
	ring[at].staged++
}

inline join(joined) {
	if
	:: !ring[joined].is_open -> ring[joined].is_open = true; stage(joined, BEGIN, 0, 0)
	:: else
	fi
}

inline may_die() {
#ifdef DEATH
	if
	:: atomic { p == 0 -> void_key = intent[p]; intent[p] = 0; goto dead }
	:: true
	fi
#else
	skip
#endif
}

inline publish_part(r) {
	if
	:: d_step {
		ring[r].is_open ->
		ring[r].is_open = false;
		ring[r].order[ring[r].tail] = intent[p];
		stage(r, END, intent[p], 0);
		ring[r].tail = ring[r].staged;
		ring[r].pending = ring[r].pending | 1 << intent[p]
	   }
#ifndef NOHORIZON
	   ring[r].last_multi = intent[p];
#endif
	   may_die()
	:: else
	fi
}

proctype proxy(byte p) {
	byte i, to, horizon;
	bool is_ordered;

	do
	:: d_step {
		i < COMMANDS ->
		to = RING(p, SHARD(p, i));
#ifndef NOBATCH
		if
		:: i > 0 -> join(to)
		:: else
		fi;
#ifndef NOCOVER
		if
		:: i > 0 && !is_ordered -> join(RING(p, SHARD(p, i - 1)))
		:: else
		fi;
#endif
#endif
		horizon = HORIZON(SHARD(p, i));
		stage(to, SINGLE, horizon, i);
		horizon = 0;
		is_ordered = ring[to].is_open;
		ring[to].tail = (is_ordered -> ring[to].tail : ring[to].staged);
		i++
	   }
	:: d_step { ring[RING(p, 0)].is_open || ring[RING(p, 1)].is_open -> ticket++; intent[p] = ticket }
	   publish_part(RING(p, 0));
	   publish_part(RING(p, 1));
	   intent[p] = 0
	:: else -> break
	od;
dead:	skip
}

#define OWN(p) ring[RING(p, s)]
#define KIND(p) OWN(p).kind[OWN(p).applied]
#define KEY(p) OWN(p).order[OWN(p).applied]
#define HAS_TURN(p) (SETTLED(KEY(p)) && (OWN(1 - p).pending & ((2 << KEY(p)) - 1)) == 0)
#ifdef NOBEGIN
#define IS_FREE(p) (KIND(p) == BEGIN || KEY(p) <= done[s])
#else
#define IS_FREE(p) (KEY(p) <= done[s])
#endif
#define MAY_RUN(p) (OWN(p).applied < OWN(p).tail && (IS_FREE(p) || HAS_TURN(p)))
#define ON_SHARD(p, s) ((p) == (s) -> (BIT(p, 0) | BIT(p, 2)) : BIT(p, 1))

inline serve(p) {
	if
#ifdef UNCONFINED
	:: KIND(p) == SINGLE && p == 0 && OWN(p).command[OWN(p).applied] == 0 -> skip /* rolled back */
#endif
	:: KIND(p) == SINGLE ->
		before[COMMANDS * p + OWN(p).command[OWN(p).applied]] =
			(executed & ON_SHARD(1 - p, s)) >> (COMMANDS * (1 - p));
		executed = executed | BIT(p, OWN(p).command[OWN(p).applied])
	:: KIND(p) == END ->
		done[s] = KEY(p);
		OWN(p).pending = OWN(p).pending & ~(1 << KEY(p))
#ifndef NOVOID
	:: KIND(p) == BEGIN && KEY(p) == void_key -> OWN(p).applied = OWN(p).tail - 2
#endif
	:: else
	fi;
	OWN(p).applied++
}

proctype worker(byte s) {
end:	do
	:: d_step { MAY_RUN(0) -> serve(0) }
	:: d_step { MAY_RUN(1) -> serve(1) }
	od
}

/* Learns of a command by any means, then reads the shard of the one before it. Workers and
 * direct reads both wait for the horizon. */
proctype observer() {
	byte i, horizon;

end:	if
	:: d_step { executed & BIT(0, 1) -> i = 0; horizon = HORIZON(0) }
	:: d_step { executed & BIT(0, 2) -> i = 1; horizon = HORIZON(1) }
	fi;
	d_step { done[SHARD(0, i)] >= horizon -> assert(executed & BIT(0, i)) }
}

init {
	byte a, b;

	atomic { run proxy(0); run proxy(1); run worker(0); run worker(1); run observer() }
	timeout;
	d_step {
		for (a : 0 .. 3) {
			assert(ring[a].applied == ring[a].tail)
		}
		/* A cycle: a follows b or a successor of b, and b follows a or a successor of a. */
		for (a : 0 .. COMMANDS - 1) {
			for (b : 0 .. COMMANDS - 1) {
				assert(before[a] >> b == 0 || before[COMMANDS + b] >> a == 0)
			}
		}
		skip
	}
}
