/*
 * BLPOP a b, with a on shard A and b on shard B, without two-phase commit (ADR 16).
 *
 * The proxy reads both keys directly. If it finds nothing, it queues a watch on each shard and rings
 * no doorbell. If it finds b, B pops it and then checks that a has not changed. Another proxy's
 * client pushes to a and then reads b directly; or it pushes to a and to b in one batch.
 *
 *   PRIORITY  b is not popped if the push to a is ordered before the pop
 *   FIRST     a push that was sent after the client had blocked tells it before it is answered
 *   PROGRESS  the client gets an element
 *   TURN      an early attempt, sent without a notice, pops only for a told client
 *
 * Mutants: NO_VERSION (B does not compare a's sequence lock), CHECK_FIRST (it does so before it
 * locks b), NO_HORIZON (it ignores a batch that A has yet to run), NO_EPOCH (the proxy never rings),
 * EPOCH_LATE (it reads the sleep epochs after the keys), NO_DRAIN (a push passes a queued watch),
 * NO_TURN (an early attempt always runs), LOST_NOTICE (the proxy ignores a notice during one).
 */

#define A 0
#define B 1

byte elements[2], version[2];
bool is_asleep[2], bell[2];
bool has_new_epoch[2]; /* since the proxy read it */
bool has_push[2], has_watch[2], has_attempt[2]; /* in the rings */
bool is_watched[2];                             /* in the workers' tables */
bool is_told, is_blocked, is_served, is_early;
bool has_turn[2];
bool is_batch;      /* with has_push[A]: the write horizon of a is beyond A's `done` */
bool follows_block; /* the push was sent while the client was blocked */
bool a_is_first;    /* somebody has seen b's element after the push to a */
byte assumed;       /* a's version, in the request to B */

inline ring(s)
{
	bell[s] = bell[s] || is_asleep[s]
}

inline tell(s)
{
	if
	:: is_watched[s] && elements[s] > 0 -> is_watched[s] = false; is_told = true; has_turn[s] = true
	:: else
	fi
}

inline take_watch(s)
{
	is_watched[s] = is_watched[s] || has_watch[s];
	has_turn[s] = has_turn[s] && !has_watch[s];
	has_watch[s] = false;
	tell(s)
}

inline validate()
{
#ifndef NO_HORIZON
	holds = holds && (s == A || !(is_batch && has_push[A]));
#endif
#ifndef NO_VERSION
	holds = holds && (s == A || version[A] == assumed);
#endif
}

proctype worker(byte s)
{
	bool holds;
	do
	:: atomic { has_watch[s] -> take_watch(s) }
	:: has_push[s] ->
#ifndef NO_DRAIN
		atomic { take_watch(s) };
#endif
		atomic { elements[s]++; version[s] = version[s] + 2 };
		atomic {
			tell(s);
			assert(!follows_block || is_told || !is_blocked);
			has_push[s] = false }
	:: has_attempt[s] ->
		holds = elements[s] > 0;
#ifndef NO_TURN
		holds = holds && (!is_early || has_turn[s]);
#endif
#ifdef CHECK_FIRST
		validate();
		version[s]++;
#else
		version[s]++;
		validate();
#endif
		atomic {
			if
			:: holds ->
				assert(s == A || !(a_is_first || is_batch));
				assert(!is_early || has_turn[s]);
				elements[s]--;
				is_served = true
			:: else
			fi;
			version[s]++;
			has_attempt[s] = false; holds = false }
	/* doorbell.pml has the steps of going to sleep. */
	:: atomic { !(has_watch[s] || has_push[s] || has_attempt[s]) ->
		is_asleep[s] = true; has_new_epoch[s] = true };
end:		atomic { bell[s] -> bell[s] = false; is_asleep[s] = false; has_new_epoch[s] = true }
	od
}

inline read_key(s)
{
	seen[s] = version[s];
	if
	:: seen[s] % 2 == 1 || elements[s] > 0 -> home = s; goto attempt
	:: else
	fi
}

inline watch(s)
{
	has_watch[s] = true;
#ifndef NO_EPOCH
	bell[s] = bell[s] || (has_new_epoch[s] && is_asleep[s])
#endif
}

proctype proxy()
{
	byte seen[2], home, attempts;
peek:
	atomic { has_new_epoch[A] = false; has_new_epoch[B] = false };
	read_key(A);
	read_key(B);
#ifdef EPOCH_LATE
	atomic { has_new_epoch[A] = false; has_new_epoch[B] = false };
#endif
	watch(A);
	watch(B);
	is_blocked = true;
	if
	:: true
	:: true ->
		atomic {
			if
			:: home = A
			:: home = B
			fi;
			is_early = true; assumed = seen[A]; has_attempt[home] = true; ring(home) };
		atomic { !has_attempt[home] -> is_early = false };
#ifdef LOST_NOTICE
		is_told = false;
#endif
		if
		:: is_served -> goto done
		:: else
		fi
	fi;
	atomic { is_told -> is_told = false; is_blocked = false };
	goto peek;
attempt:
	atomic { assumed = seen[A]; has_attempt[home] = true; ring(home); attempts++ };
	!has_attempt[home];
	if
	:: !is_served && attempts < 2 -> goto peek
	:: else /* served, or left to a two-phase commit */
	fi;
done:
	skip
}

init
{
	atomic {
		if
		:: is_batch = true
		:: elements[B] = 1
		:: true
		fi;
		run worker(A); run worker(B); run proxy() };
	atomic {
		follows_block = is_blocked;
		has_push[A] = true; ring(A);
		if
		:: is_batch -> has_push[B] = true; ring(B)
		:: else
		fi };
	!has_push[A];
	a_is_first = version[B] % 2 == 0 && elements[B] > 0
}
