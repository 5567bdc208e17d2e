/* A round of causal mode on one node (crdt/round.h): gossip stages a peer's write on each of two
 * shards, and the shards merge them and record their cuts at one point of the node's serial order.
 *
 * A client sends REQUESTS requests, each after the reply to the last: a read of one shard, by the
 * worker or directly; a write to one shard; or a cross-shard transaction that reads and writes both.
 * A worker can be killed between any two steps. Gossip can be killed, and its successor runs a
 * second round with the same writes.
 *
 *   ATOMIC    once the client has seen the peer's write on one shard, it sees the other
 *   CUT       the cuts of a round hold a prefix of the client's writes, and whole transactions
 *   PROGRESS  the last round completes
 */
#ifndef REQUESTS
#define REQUESTS 2
#endif
#define EMPTY 0
#define SINGLE 1
#define MULTI 2

/* Shardpages. */
byte staged[2], bounded[2], applied[2], bound[2];
bool merged[2];   /* the peer's write */
byte written[2];  /* the client's writes, a bit per request */
byte cut[2];      /* `written` at the last round */

byte ticket;                  /* the proxy's */
byte ring[2], key[2], number; /* the request in flight */
bool saw[2];                  /* its replies */
byte socket[2];               /* a round that the worker has yet to read */
byte kills;

#define ARMED(s) (staged[s] != applied[s])
#define ALL_STAGED (staged[0] == staged[1])
#define ALL_BOUNDED (bounded[0] == staged[0] && bounded[1] == staged[1])
#ifdef OWN_BOUND
#define POINT(s) bound[s]
#else
#define POINT(s) (bound[0] > bound[1] -> bound[0] : bound[1])
#endif
#ifdef NO_VOTE
#define DECIDED(s) ARMED(s)
#else
#define DECIDED(s) (ARMED(s) && ALL_STAGED)
#endif

inline run_request(s)
{
	d_step {
		saw[s] = merged[s];
		written[s] = written[s] | (1 << number);
		ring[s] = EMPTY
	}
}

inline may_die()
{
	if
	:: d_step { kills == 0 -> kills++ }; goto start
	:: skip
	fi
}

proctype worker(byte s)
{
	byte n;
start:
	/* A successor finishes the vote of its predecessor. */
	if
#ifndef NO_RESUME
	:: bounded[s] != staged[s] -> bound[s] = ticket; bounded[s] = staged[s]
#endif
	:: else
	fi;
end:	do
	:: d_step { socket[s] != 0 -> n = socket[s]; socket[s] = 0 };
#ifdef BOUND_EARLY
		bound[s] = ticket;
		staged[s] = n;
#else
		staged[s] = n;
		may_die();
		bound[s] = ticket;
#endif
		bounded[s] = n;
		n = 0
#ifdef NO_CHECK
	:: ring[s] != EMPTY -> run_request(s)
#else
	:: ring[s] != EMPTY && !DECIDED(s) -> run_request(s)
#endif
	:: DECIDED(s) && ALL_BOUNDED ->
#ifndef NO_ADVANCE
		if
		:: ring[s] == MULTI && key[s] <= POINT(s) -> run_request(s)
		:: else
		fi;
#endif
		merged[s] = true;
		may_die();
		d_step { cut[s] = written[s]; applied[s] = staged[s] }
	od
}

active proctype client()
{
	bool has_seen;
	byte s;
	do
	:: number == REQUESTS -> break
	:: number < REQUESTS ->
		if
		:: s = 0
		:: s = 1
		fi;
		if
#ifdef DIRECT_NO_CHECK
		:: true ->
#else
		:: !ARMED(s) ->
#endif
			d_step { saw[s] = merged[s]; saw[1 - s] = saw[s] }
		:: ring[s] = SINGLE;
			d_step { ring[s] == EMPTY -> saw[1 - s] = saw[s] }
		:: /* A worker that advances waits for a publication, so that is one step here. */
			d_step { ticket++; key[0] = ticket; key[1] = ticket; ring[0] = MULTI; ring[1] = MULTI };
			ring[0] == EMPTY && ring[1] == EMPTY
		fi;
		d_step {
			assert(saw[0] == saw[1] && (saw[0] || !has_seen)); /* ATOMIC */
			has_seen = saw[0];
			s = 0;
			number++
		}
	od
}

/* No write that a cut leaves out is as early as one that is in either cut. */
#define LEFT_OUT ((written[0] & ~cut[0]) | (written[1] & ~cut[1]))
#define IS_PREFIX (LEFT_OUT == 0 || (cut[0] | cut[1]) < (LEFT_OUT & -LEFT_OUT))

active proctype gossip()
{
	atomic { run worker(0); run worker(1) };
	socket[0] = 1;
	if
	:: socket[1] = 1
	:: goto successor
	fi;
	if
	:: applied[0] == 1 && applied[1] == 1 -> goto done
	:: goto successor
	fi;
successor:
	/* It has an answer from every worker on a new socket, and lets a decided round finish. */
	socket[0] == 0 && socket[1] == 0 && worker[2]@end && worker[3]@end;
#ifndef NO_DRAIN
	!(ALL_STAGED && (ARMED(0) || ARMED(1)));
#endif
	socket[0] = 2;
	socket[1] = 2;
	applied[0] == 2 && applied[1] == 2;
done:
	assert(IS_PREFIX) /* CUT */
}
