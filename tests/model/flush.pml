/*
 * The flush of an import that starts over (ipc/import.h). Two proxies each admit a client's write
 * while the import checks for such writes and flushes.
 *
 *   KEPT  the flush removes no client's write, and every write runs in the end
 *
 * Mutants: NO_HOLD (writes do not wait), NO_RECHECK (a proxy looks at the flag only before it
 * counts), LOOK_FIRST (the supervisor reads the counters before it sets the flag).
 */

bool holds_writes, has_client_data;
byte client_writes[2];

active [2] proctype proxy()
{
	do
	:: !holds_writes ->
		client_writes[_pid]++;
#ifdef NO_RECHECK
		break
#else
		if
		:: !holds_writes -> break
		:: else
		fi
#endif
	od;
	has_client_data = true
}

active proctype import()
{
	byte seen;

#if !defined(NO_HOLD) && !defined(LOOK_FIRST)
	holds_writes = true;
#endif
	seen = client_writes[0];
	seen = seen + client_writes[1];
#ifdef LOOK_FIRST
	holds_writes = true;
#endif
	if
	:: seen == 0 -> assert(!has_client_data) /* the flush */
	:: else
	fi;
	holds_writes = false
}
