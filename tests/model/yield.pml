/*
 * A pop that follows a push waits for the blocked clients (ADR 16).
 *
 * Two or three clients are blocked on one list. Clients 0 and 2 have keys on other shards too, so the
 * worker only tells their proxy, which then sends the command again, or ends it for another reason.
 * The worker serves client 1 itself. A client of another proxy pushes up to three elements and
 * pops. With -DSTALL the blocked clients' proxy may stop for ever, and a turn may time out.
 *
 *   FIRST     the pop gets no element while a client is blocked
 *   FIFO      client 1 is not served while client 0 is blocked
 *   PROGRESS  the pop is answered
 *
 * FIRST and FIFO hold until a turn has timed out.
 *
 * Mutants: NO_BARRIER (the pop does not wait for the push's reply), NO_WAIT (nor for told_ns),
 * REPLY_FIRST (the reply is published before told_ns), PASS_TOLD (client 1 passes a client that was
 * told), NEW_TIME (a turn that is passed on gets a new time), FORGET_EARLY (keys are withdrawn when
 * their command ends), NO_LIMIT (a turn never times out).
 */

#define N 3
#define IS_LOCAL(i) (i == 1)

mtype = { PUSH, POP, TRY, CANCEL };
mtype = { WAITS, TOLD, LATE, GONE };

chan from_pusher = [2] of { mtype, byte };
chan from_blocked = [4] of { mtype, byte };

byte clock = 1;
byte elements;
byte told_ns;            /* in the shardpage */
bool is_awaited[N] = 1;  /* in the blocked clients' proxypage */
mtype state[N] = WAITS;  /* in the worker's table */
byte since[N];
bool is_blocked[N] = 1;  /* has got nothing, and still wants something */
bool has_news[N], has_tried[N];
bool is_pushed, is_popped, has_timed_out;

#define ARE_SERVED(t) (told_ns == 0 || told_ns > t)

/* waiters_serve_ready(). `from` is the time that a waiter has passed on, or 0. */
inline serve(from)
{
	kept = 0;
	for (i : 0 .. N - 1) {
		if
		:: state[i] == TOLD -> kept++
		:: state[i] == WAITS && elements > kept && IS_LOCAL(i) ->
#ifndef PASS_TOLD
			if
			:: kept > 0 -> break
			:: else
			fi;
#endif
			assert(!is_blocked[0] || has_timed_out);
			elements--;
			is_blocked[i] = false;
			state[i] = GONE
		:: state[i] == WAITS && elements > kept && !IS_LOCAL(i) ->
			clock++;
			since[i] = (from != 0 -> from : clock);
			state[i] = TOLD;
			has_news[i] = true;
			kept++
		:: else
		fi
	}
	told_ns = 0;
	for (i : 0 .. N - 1) {
		if
		:: state[i] == TOLD && (told_ns == 0 || since[i] < told_ns) -> told_ns = since[i]
		:: else
		fi
	}
}

active proctype worker()
{
	byte i, n, kept, passed;
	mtype m;
end:	do
	:: atomic { from_pusher?PUSH(n) -> elements = n };
#ifdef REPLY_FIRST
		is_pushed = true;
#endif
		atomic { serve(0) };
		is_pushed = true
	:: atomic { from_pusher?POP(n) ->
		assert(elements == 0 || has_timed_out ||
		       !(is_blocked[0] || is_blocked[1] || is_blocked[2]));
		elements = (elements > 0 -> elements - 1 : 0);
		is_popped = true }
	:: atomic { from_blocked?TRY(n) ->
		if
		:: elements > 0 -> elements--; is_blocked[n] = false; has_tried[n] = true
		:: else -> assert(has_timed_out)
		fi }
	:: atomic { from_blocked?CANCEL(n) ->
#ifndef NEW_TIME
		passed = (state[n] == TOLD -> since[n] : 0);
#endif
		state[n] = GONE };
		atomic { serve(passed); passed = 0 }
#if defined(STALL) && !defined(NO_LIMIT)
	:: atomic { told_ns != 0 ->
		has_timed_out = true;
		for (i : 0 .. N - 1) {
			state[i] = (state[i] == TOLD && since[i] == told_ns -> LATE : state[i])
		}
		serve(0) }
#endif
	od
}

/* The proxy's part for one blocked client. */
proctype blocked(byte c)
{
	byte ended;
end_waits:
	has_news[c];
	if
	:: from_blocked!TRY(c);
end_tries:	has_tried[c]
	:: is_blocked[c] = false /* a timeout, or an element of another key */
#ifdef STALL
	:: true ->
end_stalls:	false
#endif
	fi;
	ended = clock;
	from_blocked!CANCEL(c);
#ifndef FORGET_EARLY
end_lingers:
	ARE_SERVED(ended);
#endif
	is_awaited[c] = false
}

active proctype pusher()
{
	byte n, arrived;
	atomic {
		run blocked(0);
		if
		:: run blocked(2)
		:: state[2] = GONE; is_blocked[2] = false; is_awaited[2] = false
		fi;
		select (n : 1 .. N) };
	from_pusher!PUSH(n);
	if
	:: is_awaited[0] || is_awaited[2] ->
#ifndef NO_BARRIER
		is_pushed;
#endif
		arrived = clock;
#ifndef NO_WAIT
		ARE_SERVED(arrived)
#endif
	:: else
	fi;
	from_pusher!POP(0);
	is_popped
}
