/* Dropping a copy of a partition (src/mesh/placement/release.c).
 *
 * Two nodes disagree freely about which of them owns the partition, and change their minds. Node 0
 * starts with a durable write; a late client write can still reach it after it has asked to drop
 * its copy. Writes are bits, so a copy is its own vector. Messages are delayed, and node 1 can lose
 * what it has not synced, which also ends the connection.
 *
 * NO LOSS: a write that was once durable is always durable on some node.
 *
 * Mutants:
 *   ANY_HOLDER   a node confirms although it is not an owner
 *   KEEP_ROUND   a node that becomes an owner again keeps its request
 *   OLD_ROUND    a confirmation counts for any request
 *   NOT_DURABLE  a node confirms what it has only in memory
 *   DROP_LATE    the copy is dropped although it has grown since the request
 */
#define CHANGES 4
#define other (1 - me)

bool owner[2] = { true, false };
byte memory[2] = { 1, 0 };
byte disk[2] = { 1, 0 };
byte promised = 1;

byte round[2], rounds[2], asked[2];
bool confirmed[2];
byte pending_round[2], pending[2]; /* the other node's request */
byte changes;

chan requests[2] = [2] of { byte, byte };
chan answers[2] = [2] of { byte };

inline cancel(n) {
	round[n] = 0;
	asked[n] = 0;
	confirmed[n] = false
}

active [2] proctype node() {
	byte me = _pid, r;
end:	do
	:: d_step { changes < CHANGES ->
		changes++;
		owner[me] = !owner[me];
#ifndef KEEP_ROUND
		cancel(me)
#endif
	}
	:: d_step { memory[other] & ~memory[me] -> memory[me] = memory[me] | memory[other] }
	:: d_step { memory[me] & ~disk[me] -> disk[me] = memory[me] }
	:: d_step { me == 0 && promised == 1 ->
		memory[me] = memory[me] | 2;
		disk[me] = memory[me];
		promised = 3
	}
	:: atomic { !owner[me] && memory[me] != asked[me] && rounds[me] < 2 && nfull(requests[other]) ->
		rounds[me]++;
		round[me] = rounds[me];
		asked[me] = memory[me];
		confirmed[me] = false;
		requests[other]!round[me], asked[me]
	}
	:: requests[me]?pending_round[me], pending[me]
	:: atomic { pending_round[me] != 0 && nfull(answers[other]) &&
#ifndef ANY_HOLDER
		owner[me] &&
#endif
#ifdef NOT_DURABLE
		!(pending[me] & ~memory[me]) ->
#else
		!(pending[me] & ~disk[me]) ->
#endif
		answers[other]!pending_round[me];
		pending_round[me] = 0;
		pending[me] = 0
	}
	:: atomic { answers[me]?r ->
#ifdef OLD_ROUND
		confirmed[me] = round[me] != 0;
#else
		confirmed[me] = confirmed[me] || r == round[me];
#endif
		r = 0
	}
	:: d_step { confirmed[me] && !owner[me] ->
		if
#ifndef DROP_LATE
		:: memory[me] & ~asked[me] -> skip
#endif
		:: else -> memory[me] = 0; disk[me] = 0
		fi;
		cancel(me);
		assert(!(promised & ~(disk[0] | disk[1])))
	}
	:: d_step { me == 1 && memory[me] != disk[me] ->
		memory[me] = disk[me];
		cancel(0);
		cancel(1);
		pending_round[0] = 0; pending_round[1] = 0;
		do
		:: nempty(requests[0]) -> requests[0]?_, _
		:: nempty(requests[1]) -> requests[1]?_, _
		:: nempty(answers[0]) -> answers[0]?_
		:: nempty(answers[1]) -> answers[1]?_
		:: empty(requests[0]) && empty(requests[1]) && empty(answers[0]) && empty(answers[1]) -> break
		od;
		skip
	}
	od
}
