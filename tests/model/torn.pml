/* A torn replica shows no part, and remembers that it is torn (src/mesh/sync/whole/loose.c).
 *
 * Gossip feeds the two parts of a transaction outside a round, each at any time or never. The node may
 * restart, which loses all but the workers' data and the member table. A split read passes its proxy,
 * and then runs on each shard at any time. A set of partitions is a mask.
 *
 * READ: a read that succeeds has both parts or none.
 * LEAD: so has a node that believes that it is whole.
 *
 * Mutants:
 *   OPEN_WHEN_FED  a partition opens before its worker has reported the part
 *   NO_WORKER      only the proxy checks
 *   NO_KEY         the worker runs a read that was sent before the closed partitions changed
 *   NO_SAVE        gossip feeds before the member table is saved
 */
#define ALL 3
#ifdef OPEN_WHEN_FED
#define LACKING (is_unknown -> ALL : (loose -> ALL & ~fed : 0))
#else
#define LACKING (is_unknown -> ALL : (loose -> ALL & ~applied : 0))
#endif
#define CLOSED (loose == ALL -> LACKING : LACKING & ~loose)

byte fed, data, applied, loose, table, saved, closed;
bool is_unknown, is_sent, is_old;

inline publish() {
	is_old = is_old || (is_sent && closed != CLOSED);
	closed = CLOSED
}

inline feed(p) {
	if
#ifndef NO_SAVE
	:: saved & p
#else
	:: table & p
#endif
		-> fed = fed | p; loose = loose | p; publish()
	:: else -> table = table | p
	fi
}

active proctype node() {
end:	do
	:: d_step { !(fed & 1) -> feed(1) }
	:: d_step { !(fed & 2) -> feed(2) }
	:: d_step { saved != table -> saved = table }
	:: d_step { fed & ~data & 1 -> data = data | 1 }
	:: d_step { fed & ~data & 2 -> data = data | 2 }
	:: d_step { applied != data -> applied = data; publish() }
	:: d_step { applied == ALL && !is_unknown -> loose = 0; table = 0; publish() }
	:: d_step { is_unknown -> is_unknown = false; publish() } /* a primary answers */
	:: d_step { !is_sent -> /* a restart */
		fed = data; applied = data; table = saved; loose = saved; is_unknown = saved != 0;
		publish()
	}
	:: assert(is_unknown || loose || data == 0 || data == ALL)
	od
}

inline run_part(p) {
#if defined(NO_KEY)
	is_refused = is_refused || (closed & p);
#elif !defined(NO_WORKER)
	is_refused = is_refused || (closed & p) || is_old;
#endif
	seen = seen | (data & p)
}

active proctype reader() {
	byte seen;
	bool is_refused;
end:	d_step { closed == 0 -> is_sent = true }
	d_step { run_part(1) }
	d_step { run_part(2) }
	assert(is_refused || seen == 0 || seen == ALL)
}
