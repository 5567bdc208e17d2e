/*
 * The replication backlog (crdt/backlog.h).
 *
 * The worker appends records of one cell, overwriting the oldest without waiting. It can roll back
 * between any two stores, as its successor does if it is killed. A reader copies concurrently.
 *
 *   INTACT  a validated read returns the committed records at its position
 *   BOUNDS  `begin` never passes `end`, not even after a rollback
 *
 * Mutants: BEGIN_LATE (the writer overwrites before it moves `begin`), CHECK_EARLY (the reader
 * loads `begin` before it copies), READ_END (it reads up to `end`), UNDO_BEGIN (a rollback restores
 * `begin`), NO_LIMIT (a transaction may overwrite its own records). The first two are also what a
 * missing fence permits.
 */

#define SIZE 4
#define TRANSACTIONS 5
#ifdef NO_LIMIT
#define RECORDS_MAX (SIZE + 1)
#else
#define RECORDS_MAX (SIZE / 2)
#endif

byte ring[SIZE]; /* a record is the number of its transaction */
byte begin, end, committed;
byte history[TRANSACTIONS * RECORDS_MAX]; /* ghost: committed records by position */

inline make_room()
{
	begin = (end + 1 - begin > SIZE -> end + 1 - SIZE : begin)
}

active proctype worker()
{
	byte tx, saved_end, saved_begin;

	for (tx : 1 .. TRANSACTIONS) {
		d_step { saved_end = end; saved_begin = begin }
		do
		:: end - saved_end < RECORDS_MAX ->
#ifndef BEGIN_LATE
			make_room();
#endif
			if
			:: ring[end % SIZE] = tx
			:: goto rollback
			fi;
#ifdef BEGIN_LATE
			make_room();
#endif
			if
			:: end++
			:: goto rollback
			fi
		:: atomic { /* commit */
			do
			:: saved_end < end -> history[saved_end] = tx; saved_end++
			:: else -> break
			od
		   };
		   break
		:: true ->
rollback:		end = saved_end;
#ifdef UNDO_BEGIN
			begin = saved_begin;
#endif
			break
		od;
		assert(begin <= end); /* BOUNDS */
		if
		:: committed = end
		:: skip /* the batch continues */
		fi
	}
}

#ifdef READ_END
#define LIMIT end
#else
#define LIMIT committed
#endif

active proctype reader()
{
	byte position, record;
	bool is_valid;

end_idle:
	do
	:: position < LIMIT ->
#ifdef CHECK_EARLY
		is_valid = position >= begin;
		record = ring[position % SIZE];
#else
		record = ring[position % SIZE];
		is_valid = position >= begin;
#endif
		d_step {
			assert(!is_valid || record == history[position]); /* INTACT */
			position = (is_valid -> position + 1 : begin);
			record = 0;
			is_valid = false
		}
	od
}
