/*
 * A command sees the writes that its proxy received before it (ADR 150).
 *
 * One proxy receives commands for one key, each on its own connection. A write goes into the ring
 * or joins the open group. A read is direct if the key's mark allows it.
 *
 *   ORDER  every command finds all earlier writes
 *
 * Mutants: NO_MARK (reads ignore the mark), PASS_GROUP (a request does not publish the open group),
 * EARLY_MARK (the group's mark is the position before it), READ_FIRST (the value is read before the
 * worker's position), EARLY_POSITION (the worker publishes its position before it writes).
 */

#define COMMANDS 5
#define IN_GROUP 255

chan ring = [COMMANDS] of { bit, byte }; /* whether it writes; the writes before it */
chan group = [COMMANDS] of { byte };
byte value, tail, consumed, mark;

inline publish_group()
{
	if
	:: mark == IN_GROUP ->
		mark = tail;
		do
		:: nempty(group) -> group?seen; ring!1, seen; tail++
		:: empty(group) -> break
		od;
#ifndef EARLY_MARK
		mark = tail
#endif
	:: mark != IN_GROUP
	fi
}

inline send(is_write)
{
#ifndef PASS_GROUP
	publish_group();
#endif
	ring!is_write, writes;
	tail++
}

active proctype proxy()
{
	byte n, writes, seen;
	for (n : 1 .. COMMANDS) {
		if
		:: send(1); writes++; mark = (mark == IN_GROUP -> mark : tail)
		:: group!writes; writes++; mark = IN_GROUP
		:: publish_group()
		:: seen = value;
			if
#ifndef NO_MARK
			:: mark > consumed -> send(0)
#endif
			:: else ->
#ifndef READ_FIRST
				seen = value;
#endif
				assert(seen == writes) /* ORDER */
			fi
		fi
	}
}

active proctype worker()
{
	bit is_write;
	byte earlier;
end:	do
	:: ring?is_write, earlier ->
		assert(value == earlier); /* ORDER */
#ifdef EARLY_POSITION
		consumed++;
		value = value + is_write
#else
		value = value + is_write;
		consumed++
#endif
	od
}
