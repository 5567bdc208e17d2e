/*
 * A blocking pop takes no element that was pushed after its client left (ADR 149).
 *
 * The proxy has received a pop, and sends it after any delay. The client leaves at any time; the
 * proxy then cancels the pop or closes the socket, also after any delay, or dies. A push comes
 * through another proxy. The key may have had an element from the start.
 *
 *   KEPT    an element that was pushed after the client left is not popped
 *   SERVED  a pop whose element was there from the start gets it, even after a half-close
 *
 * Mutants: NO_ASK (the worker relies on the cancellation), ASK_EARLY (it asks the kernel before the
 * push), NO_REFILL (a first attempt always takes), ALWAYS_ASK (it never does unasked), NOTE_FIRST (the
 * note is read before the set), CLOSE_FIRST (the socket is closed before the note is written),
 * NO_MARKER (the set does not show the proxy's death).
 */

bool has_left, is_in_set = true, proxy_lives = true, is_noted_closed;
bool has_pop, has_cancel, has_push, is_push_late;

active proctype client()
{
	has_left = true
}

active proctype producer()
{
	atomic { is_push_late = has_left; has_push = true }
}

active proctype proxy()
{
	has_pop = true;
	if
	:: has_left -> has_cancel = true
#ifdef CLOSE_FIRST
	:: is_in_set = false; is_noted_closed = true; has_cancel = true
#else
	:: is_noted_closed = true; is_in_set = false; has_cancel = true
#endif
	:: atomic { proxy_lives = false; is_in_set = false }
	fi
}

#ifdef NO_MARKER
#define SET_SAYS_GONE (is_in_set && has_left)
#else
#define SET_SAYS_GONE ((is_in_set && has_left) || !proxy_lives)
#endif

/* departed_has() */
inline ask()
{
#if defined(NO_ASK) || defined(ASK_EARLY)
	skip
#elif defined(NOTE_FIRST)
	is_gone = is_noted_closed;
	is_gone = is_gone || SET_SAYS_GONE
#else
	is_gone = SET_SAYS_GONE;
	is_gone = is_gone || is_noted_closed
#endif
}

inline take_unless_gone()
{
	assert(is_gone || had_element || !is_push_late); /* KEPT */
	waits = is_gone
}

active proctype worker()
{
	bool had_element, is_refilled, waits, is_gone;
	if
	:: had_element = true
	:: skip
	fi;
end:	do
#ifdef ASK_EARLY
	:: !has_push -> is_gone = SET_SAYS_GONE
#endif
	:: has_push ->
		has_push = false;
		is_refilled = !had_element;
		if
		:: waits -> ask(); take_unless_gone()
		:: else
		fi
	:: has_pop && !had_element && !is_refilled -> has_pop = false; waits = true
	:: has_pop && (had_element || is_refilled) ->
		has_pop = false;
		if
#if defined(ALWAYS_ASK)
		:: ask()
#elif !defined(NO_REFILL)
		:: is_refilled || is_noted_closed -> ask()
#endif
		:: else -> is_gone = false
		fi;
		take_unless_gone();
		assert(!had_element || !waits || is_noted_closed || !proxy_lives) /* SERVED */
	:: has_cancel && !has_pop -> has_cancel = false; waits = false
	od
}
