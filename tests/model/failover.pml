/* What a failover keeps, and what WAIT says of it (src/mesh/primary/).
 *
 * Node 0 is the primary and has made one write. It may be suspected at any time while it goes on
 * sending, receiving acknowledgements and answering WAIT. The replicas 1 and 2 hear each other. A
 * replica's gossip process receives the write, and its worker applies it unless it runs a script.
 * A script ends only if it is cancelled. primary.pml covers rival records and restarts.
 *
 * AHEAD: the successor has what the other replica had received when it agreed.
 * CONFIRMED: if WAIT has counted a replica, the successor has the write.
 * LIVE: a replica leads in the end.
 *
 * Mutants:
 *   SKIP_BUSY     the successor does not wait for a replica that runs a script
 *   APPLIED_ONLY  a replica agrees although its worker has yet to apply a write
 *   ACK_FIRST     an acknowledgement overtakes the record of the successor
 *   UNSETTLED     WAIT counts acknowledgements although the successor may lack the write
 *   LATE_LOSS     the former primary replaces its copy before it publishes the loss
 *   NO_CANCEL     a script that is in the way goes on
 */
#define OTHER (3 - successor)

byte successor, scripts;
bool knows_record[3], received[3], applied[3], is_busy[3], leads;
bool was_ahead; /* the other replica had received the write when it agreed */
bool has_agreed, reported; /* the other replica, as the successor last heard */
bool is_acked, is_replaced, is_loss_published, is_confirmed; /* on node 0 */

#ifdef APPLIED_ONLY
#define AGREES knows_record[OTHER]
#else
#define AGREES (knows_record[OTHER] && (!received[OTHER] || applied[OTHER] || applied[successor]))
#endif
#ifdef SKIP_BUSY
#define HAS_ALL (!reported || applied[successor] || is_busy[OTHER])
#else
#define HAS_ALL (!reported || applied[successor])
#endif
#ifdef ACK_FIRST
#define MAY_ACK(n) true
#else
#define MAY_ACK(n) (!knows_record[n] || knows_record[0])
#endif
#ifdef UNSETTLED
#define IS_SETTLED true
#else
#define IS_SETTLED (!knows_record[0] || is_replaced || (leads && applied[successor]))
#endif
#define IS_LOST (leads && !applied[successor])
#ifdef LATE_LOSS
#define MAY_REPLACE IS_LOST
#else
#define MAY_REPLACE is_loss_published
#endif
#ifdef NO_CANCEL
#define IS_IN_THE_WAY(n) false
#else
#define IS_IN_THE_WAY(n) \
	(!leads && (successor == 0 -> is_busy[3 - (n)] : successor == (n) || (received[n] && !applied[successor])))
#endif

/* A node that leads takes no write of an earlier term. The other one does, until it has the term. */
#define REPLICA(n) \
	:: d_step { !received[n] && !is_replaced && !(leads && successor == n) -> received[n] = true } \
	:: d_step { received[n] && !applied[n] && !is_busy[n] -> applied[n] = true } \
	:: d_step { applied[n] && !is_acked && MAY_ACK(n) -> is_acked = true } \
	:: d_step { scripts < 3 && !is_busy[n] -> scripts++; is_busy[n] = true } \
	:: d_step { is_busy[n] && IS_IN_THE_WAY(n) -> is_busy[n] = false } \
	:: d_step { successor == 0 && !is_busy[n] -> successor = n; knows_record[n] = true }

active proctype cluster() {
	do
	REPLICA(1)
	REPLICA(2)
	:: d_step { successor != 0 && !knows_record[OTHER] ->
		knows_record[OTHER] = true;
		was_ahead = received[OTHER]
	}
	:: d_step { successor != 0 && (has_agreed != AGREES || reported != applied[OTHER]) ->
		has_agreed = AGREES;
		reported = applied[OTHER]
	}
	:: d_step { successor != 0 && !leads && has_agreed && HAS_ALL && !is_busy[successor] &&
		    received[successor] == applied[successor] ->
		leads = true;
		assert(!was_ahead || applied[successor]);
		assert(!is_confirmed || applied[successor])
	}
	:: d_step { successor != 0 && !knows_record[0] -> knows_record[0] = true }
	:: d_step { IS_LOST && !is_loss_published -> is_loss_published = true }
	:: d_step { MAY_REPLACE && knows_record[0] && !is_replaced -> /* nothing is left to acknowledge */
		is_replaced = true;
		is_acked = true
	}
	:: d_step { is_acked && IS_SETTLED && !is_loss_published && !is_confirmed ->
		is_confirmed = true;
		assert(!IS_LOST)
	}
	:: timeout -> break
	od;
	assert(leads)
}
