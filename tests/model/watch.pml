/*
 * A WATCH that the proxy answers while the shard's worker rests (ADR 13).
 *
 * The client sends WATCH, reads the key directly, and sends EXEC. Meanwhile the worker may change
 * the key for a timer, a peer or another proxy, and it may be replaced.
 *
 *   SOUND   EXEC runs only if the key is as the client has read it
 *   EXACT   EXEC fails only if the key has changed since the WATCH was sent, or the worker has died
 *
 * Mutants: NO_CONFIRM (the proxy does not look at the worker again after it has queued the WATCH),
 * NO_DRAIN (a worker that wakes changes the key first), DRAIN_FIRST (it reads the ring before it
 * shows that it is awake), ANY_WORKER (a successor accepts its predecessor's WATCH).
 */

byte version;            /* of the key */
byte generation = 1;     /* of the worker */
byte resting;            /* the generation of the worker that rests, or 0 */
bool has_watch, has_exec; /* in the ring */
byte addressee;          /* the generation in the WATCH */
bool is_watched, is_dirty, has_run;

inline take_watch()
{
	atomic {
#ifdef ANY_WORKER
		is_watched = is_watched || has_watch;
#else
		is_watched = is_watched || (has_watch && addressee == generation);
#endif
		has_watch = false
	}
}

inline may_change()
{
	atomic {
		if
		:: version < 2 -> version++; is_dirty = is_dirty || is_watched
		:: true
		fi
	}
}

byte sent, seen;

active proctype worker()
{
end:	do
	:: resting = generation;
	   if
	   :: generation == 1 -> /* it is killed in its sleep */
		atomic { generation++; is_watched = false; is_dirty = false };
		resting = 0
	   :: true ->
#ifdef DRAIN_FIRST
		take_watch();
		resting = 0
#else
		resting = 0;
#ifndef NO_DRAIN
		take_watch()
#endif
#endif
	   fi;
	   may_change();
	   take_watch();
	   atomic {
		if
		:: has_exec && !has_watch ->
			has_run = is_watched && !is_dirty;
			assert(!has_run || version == seen);                   /* SOUND */
			assert(has_run || version != sent || generation != 1); /* EXACT */
			break
		:: else
		fi
	   }
	od
}

active proctype proxy()
{
	atomic { resting != 0 -> addressee = resting; sent = version };
	has_watch = true;
#ifndef NO_CONFIRM
	if
	:: resting == addressee
	:: else -> !has_watch /* the client waits for the worker's reply */
	fi;
#endif
	seen = version;
	has_exec = true
}
