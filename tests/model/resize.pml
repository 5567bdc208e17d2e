/*
 * Resizing the replication backlog (crdt/backlog.h); backlog.pml has its transactions.
 *
 * The worker appends records of one cell, and changes the ring's size in between. It can die at any
 * step of a change. A reader copies concurrently.
 *
 *   INTACT  a validated read returns the record at its position
 *
 * Mutants: NO_COUNTER and NO_SIZE (the reader does not check that word again), SIZE_EARLY (the size
 * changes before the records move), NO_MULTIPLE (neither size is a multiple of the other).
 */

#define SMALL 2
#ifdef NO_MULTIPLE
#define LARGE 3
#else
#define LARGE 4
#endif
#define RECORDS 7
#define RESIZES 3

byte ring[LARGE]; /* a record is its position plus 1 */
byte begin, end, resizes, size = SMALL;

active proctype worker()
{
	byte from, to, at;

	do
	:: end < RECORDS ->
		begin = (end + 1 - begin > size -> end + 1 - size : begin);
		ring[end % size] = end + 1;
		end++
	:: resizes < RESIZES ->
		d_step { from = size; to = SMALL + LARGE - size };
		begin = (end - begin > SMALL -> end - SMALL : begin);
#ifdef SIZE_EARLY
		size = to;
#endif
		for (at : begin .. end - 1) {
			ring[at % to] = ring[at % from];
			if
			:: skip
			:: goto killed
			fi
		}
		resizes++;
		if
		:: size = to
		:: goto killed
		fi;
		for (at : size .. LARGE - 1) {
			ring[at] = 0
		}
killed:		skip
	:: break
	od
}

active proctype reader()
{
	byte position, record, seen_resizes, seen_size;
	bool is_stable;

end_idle:
	do
	:: position < end ->
		seen_resizes = resizes;
		seen_size = size;
		record = ring[position % seen_size];
#ifdef NO_SIZE
		is_stable = true;
#else
		is_stable = size == seen_size;
#endif
#ifndef NO_COUNTER
		is_stable = is_stable && resizes == seen_resizes;
#endif
		d_step {
			assert(!is_stable || position < begin || record == position + 1); /* INTACT */
			position = position + is_stable;
			record = 0;
			seen_resizes = 0;
			seen_size = 0;
			is_stable = false
		}
	od
}
