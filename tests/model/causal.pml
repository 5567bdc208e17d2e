/* Causal mode between nodes (src/mesh/state/causal.h). Three nodes write keys in different
 * partitions. A write depends on all that its node could show. A set of writes is a bit mask, and a
 * round is one step, as round.pml shows.
 *
 * Any write can reach any node that lacks it, alone and at any time: that stands for live deltas,
 * replays and states alike. So can any cut that was ever made. A node may drop what it holds back,
 * close its gate and merge it unordered, or lose any part of its data in a recovery.
 *
 *   CAUSAL  a node that serves clients has every dependency of every write that it has, apart from
 *           dependencies that their origin has lost
 */
#define NODES 3
#ifndef WRITES
#define WRITES 2
#endif
#ifndef CRASHES
#define CRASHES 0
#endif
#define ALL ((1 << WRITES) - 1)

byte data[NODES];    /* in the shards */
byte pending[NODES]; /* received, and held back */
byte unverified[NODES];    /* in the shards, and not known to be complete */
bool closed[NODES];
byte cuts;           /* bit c: some node has sent the cut c, while its gate was open */

byte needs[WRITES], origin[WRITES];
byte writes, lost, crashes;

#define HAS(set, i) ((set) >> (i) & 1)
#define WITHIN(a, b) (((a) & ~(b)) == 0)
#define COMPLETE(n, i) (!HAS(data[n], i) || WITHIN(needs[i], data[n] | lost))

inline check(n)
{
	i = 0;
	do
	:: i < WRITES -> assert(closed[n] || COMPLETE(n, i)); i++ /* CAUSAL */
	:: else -> break
	od;
#ifdef INCONSISTENT_CUT
	cuts = cuts | 1 << data[n];
#else
	cuts = cuts | (closed[n] -> 0 : 1 << data[n]);
#endif
	i = 0;
	c = 0
}

inline merge(n, set)
{
	data[n] = data[n] | set;
	pending[n] = pending[n] & ~set
}

active [NODES] proctype node()
{
	byte i, c;
end:	do
	:: d_step { /* a client's write */
		writes < WRITES && !closed[_pid] ->
		needs[writes] = data[_pid];
		origin[writes] = _pid;
		data[_pid] = data[_pid] | 1 << writes;
		writes++;
		check(_pid)
	}
	:: atomic { /* a delta or a state arrives */
		select(i : 0 .. WRITES - 1);
		pending[_pid] = pending[_pid] | ((data[0] | data[1] | data[2]) & ~data[_pid] & 1 << i);
		i = 0
	}
	:: pending[_pid] = 0 /* a link or a process is lost */
	:: atomic { /* a cut is reached */
		select(c : 1 .. ALL);
		if
#ifdef UNREACHED
		:: HAS(cuts, c) ->
#else
		:: HAS(cuts, c) && WITHIN(c, data[_pid] | pending[_pid]) ->
#endif
			unverified[_pid] = unverified[_pid] & ~c;
#ifdef BEYOND_CUT
			c = pending[_pid];
#endif
			merge(_pid, (c & pending[_pid]))
		:: else
		fi;
		check(_pid)
	}
	:: d_step { /* too much is pending */
		pending[_pid] != 0 ->
#ifndef NO_GATE
		closed[_pid] = true;
#endif
#ifndef NO_UNVERIFIED
		unverified[_pid] = unverified[_pid] | pending[_pid];
#endif
		merge(_pid, pending[_pid]);
		check(_pid)
	}
	:: d_step { /* after asking all members, the node has all they have, whatever their gates */
#ifdef ASK_ONE
		WITHIN(data[(_pid + 1) % NODES], data[_pid]) ->
#else
		WITHIN(data[0] | data[1] | data[2], data[_pid]) ->
#endif
		unverified[_pid] = 0
	}
	:: d_step { closed[_pid] && unverified[_pid] == 0 -> closed[_pid] = false; check(_pid) }
	:: atomic { /* recovery, with another tail on each shard */
		crashes < CRASHES ->
		crashes++;
		select(c : 0 .. ALL);
		do
		:: i < WRITES ->
			lost = lost | (origin[i] == _pid -> data[_pid] & ~c & 1 << i : 0);
			i++
		:: else -> break
		od;
		data[_pid] = data[_pid] & c;
		pending[_pid] = 0;
#ifndef RECOVER_OPEN
		closed[_pid] = true;
		unverified[_pid] = data[_pid];
#endif
		check(_pid)
	}
	od
}
