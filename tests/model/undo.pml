/*
 * undo.pml - dropping undo records from an open transaction (PROTOCOLS 1, store/tx/undo_index.c).
 *
 * A record is two cells, an image and a foot.  Any subset of the records is needed.  The worker may
 * be killed after any store, and its successor then reads the area from undo_len down.
 *
 * Property
 *   ROLLBACK   the successor finds only whole records, newest first, and all that are needed.
 *
 * Mutants
 *   COPY_BEFORE_GAP   a record is copied over records that are still reachable.
 *   NO_ROOM_FOR_FOOT  the copy may overwrite the gap's foot.
 */
#define RECORDS 7
#define IMAGE(r) (r)
#define FOOT(r) (50 + (r))
#define GAP(cells) (100 + (cells))
#ifdef NO_ROOM_FOR_FOOT
#define ROOM 2
#else
#define ROOM 3
#endif

byte area[2 * RECORDS];
byte undo_len = 2 * RECORDS;
byte needed;

inline make_gap()
{
	if
	:: 2 * r > kept -> area[2 * r - 1] = GAP(2 * r - kept)
	:: else
	fi
}

proctype worker()
{
	byte r, kept;
	for (r : 0 .. RECORDS - 1) {
		if
		:: (needed >> r) & 1 ->
#ifndef COPY_BEFORE_GAP
			make_gap();
#endif
			if
			:: 2 * r - kept >= ROOM ->
				area[kept] = IMAGE(r);
				area[kept + 1] = FOOT(r);
				kept = kept + 2
			:: else -> kept = 2 * r + 2
			fi
		:: else
		fi
	}
	undo_len = kept
}

init {
	byte i, top, found, newer = RECORDS;
	atomic {
		for (i : 0 .. RECORDS - 1) {
			area[2 * i] = IMAGE(i);
			area[2 * i + 1] = FOOT(i);
			if
			:: needed = needed | (1 << i)
			:: skip
			fi
		}
		run worker()
	}
	d_step {
		top = undo_len;
		do
		:: top == 0 -> break
		:: else ->
			i = area[top - 2];
			assert(i < newer && area[top - 1] == FOOT(i));
			newer = i;
			found = found | (1 << i);
			top = top - 2;
			if
			:: top > 0 && area[top - 1] > GAP(0) -> top = top - (area[top - 1] - GAP(0))
			:: else
			fi
		od;
		assert((found & needed) == needed)
	}
}
