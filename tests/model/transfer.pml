/*
 * A connection moves between two running proxies (ADR 118).
 *
 * The source offers one connection, up to twice, and may withdraw an offer at any moment. The
 * supervisor may delay or drop the message, and the target may decline it or die. A third proxy asks
 * both for their clients, as CLIENT LIST and CLIENT KILL do. All shared words are sequentially
 * consistent, as in the code.
 *
 *   ONE    the two proxies never both serve the connection
 *   KEPT   one of them serves it in the end, unless the target has died
 *   FOUND  the question finds it exactly once, unless the target has died
 *
 * Mutants: CHECK_FIRST (the target reads the offer before it announces its decision), NO_WAIT (the
 * source resumes during a decision), ASSUME_TAKEN (it closes its copy then), ANY_TICKET (a late
 * message matches a newer offer), IGNORE_QUESTION (the target takes the connection during a
 * question), NO_SETTLE (the source answers while its offer stands).
 */

mtype = { DECIDING, TAKEN, DECLINED };

chan messages = [2] of { byte };

byte offer;		/* the source's page */
byte verdict_ticket;	/* the target's page: one word with the next */
mtype verdict;
bool is_asking;		/* the third proxy's page */

bool source_serves = true, target_serves, is_target_dead;
bool asks_source, asks_target;
byte found, open_ticket;

#define SAYS(what) (verdict_ticket == open_ticket && verdict == what)

inline settle()
{
	offer = 0;
	atomic { /* one load */
#if !defined(NO_WAIT) && !defined(ASSUME_TAKEN)
		!SAYS(DECIDING) || is_target_dead;
#endif
#ifdef NO_WAIT
		source_serves = !SAYS(TAKEN);
#else
		source_serves = !SAYS(TAKEN) && !SAYS(DECIDING);
#endif
		open_ticket = 0;
		assert(!(source_serves && target_serves))
	}
}

active proctype source()
{
	byte tickets;

end:	do
	:: source_serves && tickets < 2 ->
		tickets++;
		source_serves = false;
		open_ticket = tickets;
		offer = tickets;
		if
		:: messages!tickets
		:: skip
		fi
	:: open_ticket != 0 -> settle()
	:: asks_source ->
#ifndef NO_SETTLE
		if
		:: open_ticket != 0 -> settle()
		:: else
		fi;
#endif
		found = found + source_serves;
		asks_source = false
	od
}

active proctype target()
{
	byte ticket;
	bool takes;

end:	do
	:: messages?ticket ->
#ifdef CHECK_FIRST
		takes = (offer == ticket);
#endif
		atomic { verdict_ticket = ticket; verdict = DECIDING };
#if defined(ANY_TICKET)
		takes = (offer != 0);
#elif !defined(CHECK_FIRST)
		takes = (offer == ticket);
#endif
#ifndef IGNORE_QUESTION
		takes = takes && !is_asking;
#endif
		if
		:: takes ->
			verdict = TAKEN;
			target_serves = true;
			assert(!source_serves)
		:: verdict = DECLINED
		:: is_target_dead = true; break
		fi
	:: asks_target ->
		found = found + target_serves;
		asks_target = false
	od
}

active proctype asker()
{
	is_asking = true;
	asks_source = true;
	asks_target = true;
	!asks_source && (!asks_target || is_target_dead);
	is_asking = false;
	assert(found == 1 || is_target_dead);
	timeout;
	assert(source_serves || target_serves || is_target_dead)
}
