/* State sync in pieces (src/crdt/copy).
 *
 * The source has a value of two elements, and each write adds to one of them, so an effect that is
 * lost or repeated shows. Its vector is the number of writes. A piece has one record: an element as
 * the cursor finds it, or a write to an element behind the cursor. The link breaks, either worker
 * dies, and the receiver's clients write until the moment of the adoption.
 *
 * EXACT: an adopted copy is the source's value as of the vector that came with it.
 * NO LOSS: it has all of the receiver's own writes.
 *
 * Mutants:
 *   NO_FOLLOW    writes behind the cursor are not sent
 *   EARLY_LAST   a piece is the last although followed writes wait
 *   SAME_ID      a new worker's copy has the id of its predecessor's
 *   FROM_SENT    after a break the source continues where it had stopped
 *   KEEP_STAGED  a new copy is stored on top of the remains of an earlier one
 *   NO_FINISH    the adoption ignores writes since the copy was ready
 */
#define WRITES 2
#define FAULTS 2
#define NOTHING 0
#define WEIGHT(i) (1 + 7 * (i))

/* the source; a value is the sum of its elements' weights */
byte element[2] = 1, writes, history[WRITES + 1] = 9;
byte id, ids, cursor, stream[2 + WRITES], length;
/* its gossip process */
bool is_wanted;
byte wanted_id, sent;
chan pieces = [2] of { byte, byte, byte, bool, byte };
/* the receiver */
byte staged, staged_id, offset, theirs, own, rebased;
bool is_complete, is_asking = true;
byte faults;

inline disconnect() {
	do
	:: pieces ? _, _, _, _, _
	:: empty(pieces) -> break
	od;
	is_wanted = false;
	is_asking = true
}

inline write(i) {
	element[i]++;
	writes++;
	history[writes] = history[writes - 1] + WEIGHT(i);
#ifndef NO_FOLLOW
	if
	:: id != 0 && i < cursor -> stream[length] = WEIGHT(i); length++
	:: else
	fi
#endif
}

#ifdef EARLY_LAST
#define IS_LAST (cursor == 2)
#else
#define IS_LAST (cursor == 2 && sent == length)
#endif

active proctype source() {
	byte record, at;
end:	do
	:: atomic { writes < WRITES -> if :: write(0) :: write(1) fi }
	:: atomic { is_wanted && nfull(pieces) ->
		if
		:: id == 0 || id != wanted_id || sent > length ->
			ids++;
			id = ids;
			wanted_id = id;
			cursor = 0; length = 0; sent = 0
		:: else
		fi;
		if
		:: sent == length && cursor < 2 ->
			stream[length] = element[cursor] * WEIGHT(cursor);
			length++;
			cursor++
		:: else
		fi;
		at = sent;
		if
		:: sent < length -> record = stream[sent]; sent++
		:: else -> record = NOTHING
		fi;
		pieces ! id, at, record, IS_LAST, writes;
		is_wanted = !IS_LAST;
		record = 0; at = 0
	}
	:: atomic { faults < FAULTS -> faults++; disconnect() }
	:: atomic { faults < FAULTS -> /* the worker dies */
		faults++;
		id = 0;
#ifdef SAME_ID
		ids = 0;
		/* another request has begun a copy */
		ids++; id = ids; cursor = 1; length = 1; stream[0] = element[0];
#endif
		disconnect()
	}
	od
}

active proctype receiver() {
	byte piece_id, at, record, vector;
	bool is_last;
end:	do
	:: atomic { is_asking ->
		is_asking = false;
		if
		:: is_complete -> staged_id = 0; offset = 0; is_complete = false
		:: else
		fi;
		is_wanted = true;
		wanted_id = staged_id;
#ifndef FROM_SENT
		sent = offset
#endif
	}
	:: atomic { pieces ? piece_id, at, record, is_last, vector ->
		if
		:: at == 0 ->
#ifndef KEEP_STAGED
			staged = 0;
#endif
			staged_id = piece_id; offset = 0; rebased = 0
		:: else
		fi;
#ifndef FROM_SENT
		assert(piece_id == staged_id && at == offset);
#endif
		staged = staged + record;
		offset = at + (record != NOTHING);
		is_complete = is_last;
		theirs = vector;
		piece_id = 0; at = 0; record = 0; vector = 0; is_last = false
	}
	:: atomic { own < 2 -> own++ }
	:: atomic { is_complete && rebased < own -> rebased++ }
	:: atomic { faults < FAULTS -> /* the worker dies; the staged data stays */
		faults++;
		staged_id = 0; offset = 0; is_complete = false;
		disconnect()
	}
	:: atomic { is_complete && rebased == own -> /* ready; the adoption is a later request */
		if :: own < 2 -> own++ :: skip fi;
#ifndef NO_FINISH
		rebased = own;
#endif
		assert(staged == history[theirs]); /* EXACT */
		assert(rebased == own);            /* NO LOSS */
		break
	}
	od
}
