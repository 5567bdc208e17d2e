/* Reservations of node-memory (include/bulkhead/ipc/ledger.h).
 *
 * Two holders reserve, allocate and free memory while the supervisor measures them, one word at a
 * time.
 *
 * Property: the holders never have more than LIMIT together.
 *
 * Mutants:
 *   CHECK_FIRST     a holder loads the other's words before it stores its booking
 *   MEASURED_FIRST  it loads the other's measurement before its booking
 *   EARLY_DROP      it drops its booking before a measurement has seen the memory
 *
 * Abstractions: a holder knows its own size exactly, and after freeing memory it reserves again
 * only once that has been measured. */
#define LIMIT 3

byte held[2], booked[2], measured[2];
bit is_measuring[2];

#define MAX(a, b) ((a) > (b) -> (a) : (b))

active [2] proctype holder()
{
	byte total, b, m;
end:	do
	:: held[_pid] < LIMIT ->
		total = held[_pid] + 1;
#ifndef CHECK_FIRST
		booked[_pid] = total;
#endif
#ifdef MEASURED_FIRST
		m = measured[1 - _pid];
		b = booked[1 - _pid];
#else
		b = booked[1 - _pid];
		m = measured[1 - _pid];
#endif
		atomic {
			if
			:: total + MAX(b, m) <= LIMIT -> held[_pid] = total
			:: else
			fi;
			assert(held[0] + held[1] <= LIMIT);
			booked[_pid] = held[_pid];
			total = 0; b = 0; m = 0
		}
#ifdef EARLY_DROP
	:: booked[_pid] = 0
#else
	:: measured[_pid] >= held[_pid] -> booked[_pid] = 0
#endif
	:: held[_pid] = 0;
		measured[_pid] == 0 && !is_measuring[_pid]
	od
}

active proctype supervisor()
{
	byte i, seen;
end:	do
	:: atomic { seen = held[i]; is_measuring[i] = 1 };
		atomic { measured[i] = seen; is_measuring[i] = 0; seen = 0; i = 1 - i }
	od
}
