/* One writer for one partition (src/mesh/primary/).
 *
 * Three nodes. A record is a number, so that the higher one wins. There is one write, so a copy is
 * its own vector. A node acts on what each peer last told it, however old that is. Its worker goes on
 * writing after a revocation until it is polled. The link between nodes 0 and 1 may break, any node
 * may take the next term at any time, and a restart of gossip loses every record since the first.
 *
 * ONE WRITER: a node that may write has the write, and no other may write, unless there was a
 * failover: a node began to lead without hearing every member, and not by a handover to its
 * present gossip process, which the process that wrote the record has announced and whose node the
 * previous record named, while no peer could still use an earlier agreement of the successor. After such
 * a handover a node may pass over any peer's agreement; the code does so only for a silent one.
 *
 * Assumption: an announcement does not arrive after its sender has restarted and agreed to a record.
 *
 * Mutants:
 *   NO_FENCE      the old primary does not wait for its worker
 *   NO_DELIVERY   it names the successor before that has its writes
 *   NO_AGREEMENT  a node leads before its peers have accepted the record
 *   NO_STEP_DOWN  a node leads while a peer's worker may still write
 *   NO_CATCH_UP   it leads without the writes that its peers have reported
 *   NO_INSTANCE   it trusts a record from before its restart
 *   RELAYED       it trusts a handover of which only a third node has told it (needs EVENTS=3)
 *   RIVAL         it trusts a handover although it has accepted a rival's record (likewise)
 *   AGREED        it does so although an earlier primary may still use its agreement (needs EVENTS=4)
 */
#define N 3
#ifndef EVENTS
#define EVENTS 2 /* handovers, elections and restarts */
#endif
#define RECORD(term, node) ((term) * N + (node))
#define NEXT(record, node) RECORD((record) / N + 1, node)
#define HEARS(a, b) (!(is_cut && (a) + (b) == 1))
#define HEARS_ALL(a) (!is_cut || (a) == 2)
#define VIEW(a, b) view[(a) * N + (b)]
#define AGREED_RECORD(a, b) agreed[(a) * N + (b)]
#define P1 ((me + 1) % N)
#define P2 ((me + 2) % N)

/* Only the node that a record names looks at these. */
typedef announcement {
	bool agrees;
	bool vector;
	bool may_write
};

byte record[N] = RECORD(1, 0);
bool is_handed[N]; /* n has handed the record to its node's present process, or is that process */
byte predecessor[N]; /* if the record names n: the node of its previous record */
bool is_active[N], is_handing[N], may_write[N];
byte data[N], polled[N];
announcement view[N * N];
byte agreed[N * N]; /* a former record of a that names b, until b announces a later one; or 0 */
byte written, events;
bool is_cut, has_failed_over;

#ifdef NO_AGREEMENT
#define AGREES(peer) true
#else
#define AGREES(peer) (is_handed[me] || VIEW(me, peer).agrees)
#endif
#ifdef NO_STEP_DOWN
#define IS_FENCED(peer) true
#else
#define IS_FENCED(peer) (!VIEW(me, peer).may_write)
#endif
#ifdef NO_CATCH_UP
#define IS_REACHED(peer) true
#else
#define IS_REACHED(peer) (!(VIEW(me, peer).vector & ~data[me]))
#endif
#define CONFIRMS(peer) (!HEARS(me, peer) || (AGREES(peer) && IS_FENCED(peer) && IS_REACHED(peer)))

#ifdef NO_FENCE
#define IS_STOPPED true
#else
#define IS_STOPPED (!may_write[me])
#endif
#ifdef NO_DELIVERY
#define HAS_ALL(peer) true
#else
#define HAS_ALL(peer) (!(polled[me] & ~VIEW(me, peer).vector))
#endif

inline forget(a, b) {
	VIEW(a, b).agrees = false;
	VIEW(a, b).vector = 0;
	VIEW(a, b).may_write = false
}

inline unlink(a, b) {
	forget(a, b); forget(b, a);
	AGREED_RECORD(a, b) = 0; AGREED_RECORD(b, a) = 0
}

inline set_record(n, value, handed) {
#if !defined(AGREED) && !defined(RIVAL) && !defined(RELAYED)
	AGREED_RECORD(n, record[n] % N) = (record[n] % N != n && HEARS(n, record[n] % N) -> record[n] : 0);
#endif
	forget(n, (n + 1) % N);
	forget(n, (n + 2) % N);
	predecessor[n] = ((value) % N == n -> record[n] % N : n);
	record[n] = value;
	is_handed[n] = handed;
	is_active[n] = false;
	is_handing[n] = false
}

#if defined(RELAYED)
#define BELIEVES(peer) true
#elif defined(RIVAL)
#define BELIEVES(peer) (record[me] % N == peer)
#else
#define BELIEVES(peer) (predecessor[peer] == me && AGREED_RECORD(peer, N - me - peer) == 0)
#endif

inline tell(peer) {
	if
	:: record[me] > record[peer] -> set_record(peer, record[me], false)
	:: else
	fi;
	AGREED_RECORD(peer, me) = (record[me] > AGREED_RECORD(peer, me) -> 0 : AGREED_RECORD(peer, me));
	is_handed[peer] = is_handed[peer] || (record[me] == record[peer] && is_handed[me] && BELIEVES(peer));
	if
	:: record[peer] % N == peer ->
		VIEW(peer, me).agrees = record[me] == record[peer];
		VIEW(peer, me).vector = polled[me];
		VIEW(peer, me).may_write = may_write[me]
	:: else
	fi
}

inline fetch(peer) {
	data[me] = data[me] | data[peer];
	polled[me] = polled[me] | data[peer]
}

inline hand_over(peer) {
	set_record(me, NEXT(record[me], peer), true)
}

inline void_handover(n) {
#ifndef NO_INSTANCE
	is_handed[n] = is_handed[n] && record[n] % N != me
#else
	skip
#endif
}

active [N] proctype node() provided (!has_failed_over) {
	byte me = _pid;
end:	do
	:: d_step { may_write[me] ->
		assert(data[me] == written && !may_write[P1] && !may_write[P2]);
		written = 1;
		data[me] = 1
	}
	:: d_step {
		polled[me] = data[me];
		may_write[me] = is_active[me] && !is_handing[me]
	}
	:: d_step { HEARS(me, P1) -> tell(P1) }
	:: d_step { HEARS(me, P2) -> tell(P2) }
	:: d_step { HEARS(me, P1) -> fetch(P1) }
	:: d_step { HEARS(me, P2) -> fetch(P2) }
	:: d_step { record[me] % N == me && !is_active[me] && CONFIRMS(P1) && CONFIRMS(P2) ->
		has_failed_over = has_failed_over || !(is_handed[me] || HEARS_ALL(me));
		is_active[me] = true;
		may_write[me] = true
	}
	:: d_step { events < EVENTS && is_active[me] && !is_handing[me] ->
		events++;
		is_handing[me] = true
	}
	:: d_step { is_handing[me] && IS_STOPPED && HEARS(me, P1) && HAS_ALL(P1) -> hand_over(P1) }
	:: d_step { is_handing[me] && IS_STOPPED && HEARS(me, P2) && HAS_ALL(P2) -> hand_over(P2) }
	:: d_step { is_handing[me] -> /* the successor does not answer */
		is_handing[me] = false;
		may_write[me] = true
	}
	:: d_step { events < EVENTS && record[me] % N != me ->
		events++;
		set_record(me, NEXT(record[me], me), false)
	}
	:: d_step { events < EVENTS ->
		events++;
#ifdef NO_INSTANCE
		set_record(me, RECORD(1, 0), true);
#else
		set_record(me, RECORD(1, 0), false);
#endif
		polled[me] = data[me];
		void_handover(P1);
		void_handover(P2);
		unlink(P1, me); unlink(P2, me)
	}
	:: d_step { me == 0 && !is_cut ->
		is_cut = true;
		unlink(0, 1)
	}
	od
}
