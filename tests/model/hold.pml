/* Held replies under `consistency = strong` (worker/request/hold.c, proxy/direct.c): one shard of a
 * primary, the commit words that its gossip process publishes, and a client.
 *
 * The client sends REQUESTS requests, each after the answer to the last: a write, a read by the
 * worker, or a direct read. Data are sets of writes, a bit each. The election is not modelled, only
 * its promise: another node can write only while this one has no lease. This node may notice that at
 * any later time, replace its data and be elected again. The worker can be killed once.
 *
 *   COMMITTED  a reply shows only writes that a majority holds
 *   FRESH      a reply shows every write that a majority held when the request was sent
 *   PROGRESS   every request is answered, perhaps with an error
 */
#ifndef REQUESTS
#define REQUESTS 2
#endif
#define FOREIGN 128

byte log; /* what a majority holds */
bool is_deposed;

/* The gossip page. */
byte leadership = 1, position;
bool has_lease = true;

/* The arena, the shardpage and the rings outlive the worker. */
byte data, last, held_leadership = 1;
mtype = { NONE, READ, WRITE, HELD, PUBLISHED };
mtype ring = NONE;
byte number, reply;
bool is_flagged, was_killed;

inline may_die()
{
	if
	:: d_step { !was_killed -> was_killed = true }; goto start
	:: skip
	fi
}

/* Replies from another leadership period are flagged before the new one is recorded. */
inline follow_leadership()
{
	seen = leadership;
	if
	:: seen != held_leadership ->
#ifdef RECORD_FIRST
		held_leadership = seen;
		may_die();
#endif
#ifndef NO_FLAG
		is_flagged = is_flagged || ring == HELD;
#endif
		may_die();
		held_leadership = seen
	:: else
	fi;
	seen = 0
}

/* The leadership period is loaded last: it vouches for the position and the lease. */
inline confirm(at, since, ok)
{
#ifdef LEADERSHIP_FIRST
	ok = since != 0 && leadership == since;
#else
	ok = since != 0;
#endif
#ifndef NO_COMMIT
	ok = ok && position >= at;
#endif
#ifndef NO_LEASE
	ok = ok && has_lease;
#endif
#ifndef LEADERSHIP_FIRST
	ok = ok && leadership == since
#endif
}

active proctype worker()
{
	byte seen, awaited;
	bool ok;
start:
#ifdef SUCCESSOR_FORGETS
	awaited = 0;
#else
	awaited = last;
#endif
#ifdef PRIVATE_LEADERSHIP
	held_leadership = leadership;
#endif
end:	do
	:: ring == READ || ring == WRITE ->
#ifndef FOLLOW_LATE
		follow_leadership();
#endif
		d_step {
			if
			:: ring == WRITE -> data = data | (1 << number); last++
			:: else
			fi;
			reply = data;
			awaited = last;
			is_flagged = false
		};
#ifdef FOLLOW_LATE
		follow_leadership();
#endif
		ring = HELD;
		may_die()
	:: ring == HELD ->
		follow_leadership();
		confirm(awaited, held_leadership, ok);
		if
		:: d_step { ok || is_flagged -> ok = false; ring = PUBLISHED }
		:: d_step { !ok -> is_flagged = true; ring = PUBLISHED } /* it has waited too long */
		:: !ok
		fi
	od
}

active proctype client()
{
	byte before, saw, since, at;
	bool ok;
	do
	:: number == REQUESTS -> break
	:: number < REQUESTS ->
		before = log;
		if
		:: if
			:: ring = READ
			:: ring = WRITE
			fi;
			d_step { ring == PUBLISHED -> ring = NONE; saw = reply; ok = !is_flagged }
		::
#ifdef DIRECT_LATE
			d_step { saw = data; at = last };
			since = leadership;
#else
			since = leadership;
			d_step { saw = data; at = last }; /* under the sequence lock */
#endif
			confirm(at, since, ok)
		fi;
		d_step {
			assert(!ok || (saw & ~log) == 0);    /* COMMITTED */
			assert(!ok || (before & ~saw) == 0); /* FRESH */
			before = 0; saw = 0; since = 0; at = 0; ok = false;
			number++
		}
	od
}

active proctype gossip()
{
	byte cut, at;
end:	do
	:: d_step { position < last -> cut = data; at = last };
		if
		:: d_step { !is_deposed -> log = cut; cut = 0 }; position = at; at = 0
		:: is_deposed -> break
		fi
	:: d_step { !is_deposed -> has_lease = !has_lease }
	:: is_deposed -> break
	od;
	leadership = 0;
	d_step { data = log; last++ }; /* the partitions are replaced */
	d_step { log = data; position = last }; /* the first cut of its next term */
	has_lease = true;
	leadership = 2
}

active proctype other_node()
{
end:	d_step { !has_lease -> is_deposed = true; log = log | FOREIGN }
}
