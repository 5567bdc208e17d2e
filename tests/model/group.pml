/* Groups: requests that share one two-phase commit (PROTOCOLS 4, "Groups").
 *
 * One connection pipelines N commands. Each is local to a shard, multi-shard (it uses both shards), or
 * a script with an undeclared key, which is sent as local and needs both. The proxy may publish its
 * group after any command. Shard 0 coordinates. The verdict is one step here, and a worker's death
 * before it is an abort; fence.pml verifies that. Tickets are in order.pml.
 *
 * ORDER     Each shard commits the commands that use it in the connection's order.
 * ONCE      No command takes effect twice; all do unless the proxy dies.
 * PREFIX    A command commits only if all earlier ones do, also if the proxy dies.
 * BLOCKED   Neither a blocking command nor a later one commits before there is data.
 * PROGRESS  All rings are drained.
 *
 * -DDEATH lets the proxy die at any step. With -DTRIAL, command 1 blocks until data arrives, and
 * the members from it on are parsed again after an abort. Mutants:
 *   SEND_BEHIND    a command is sent while its connection's published group is undecided
 *   RETRY_AT_ONCE  a member is sent again without waiting for the member before it
 *   ORPHAN_RUNS    a member is executed although its group was aborted
 *   NO_CATCH_UP    a multi-shard member does not wait for the participant's earlier members
 *   RUN_AHEAD      the participant runs members that follow a multi-shard member that has not run
 *   FORGET_TAIL    the coordinator decides without the participant's last members
 *   KEEP_POSITION  an abort does not take the ring position back to the first member
 *   EMPTY_COMMITS  (TRIAL) a blocking member that finds nothing does not abort its group
 *   KEEP_FOLLOWERS (TRIAL) the members behind it are parsed again and also sent again
 */
#ifndef N
#define N 3
#endif
#define BIT(i) (1 << (i))
#define BEFORE(i) (BIT(i) - 1)
#define USERS(s) (spread | ((s) == 1 -> on_one : ~on_one))
#define KIND ring[s].kind[ring[s].applied]
#define WHAT ring[s].what[ring[s].applied]
#define RING_OF(i) (multi_shard & BIT(i) -> 0 : (on_one >> (i)) & 1)

mtype = { GROUP, MEMBER, SINGLE, COMMIT, ABORT };

typedef Ring {
	mtype kind[4 * N];
	byte what[4 * N];	/* a command; for GROUP, the set of its members */
	byte tail, applied
}

Ring ring[2];
byte on_one, multi_shard, spread;	/* sets of commands; `spread` holds all that need both shards */
byte kept[2], work[2];		/* committed, and in the open transaction */
byte answered, retried;		/* replies that the proxy has not acted on stay in `retried` */
byte arrived[2], left[2];	/* numbers of groups */
byte due, served;		/* members below `due` are requested; below `served` they have run */
mtype verdict[N + 2];		/* by the group's number */
bool is_early[2];		/* the open transaction has a command that overtook another */
bool is_dead;

#ifdef TRIAL
#define BLOCKING BIT(1)
#else
#define BLOCKING 0
#endif
bool has_data;
#define MAY_RUN(i) (has_data || (BLOCKING & BIT(i)) == 0)
#ifdef EMPTY_COMMITS
#define FINDS_DATA true
#else
#define FINDS_DATA MAY_RUN(WHAT)
#endif

inline put(to, k, w) {
	ring[to].kind[ring[to].tail] = k;
	ring[to].what[ring[to].tail] = w;
	ring[to].tail++
}

inline apply(at, nth) {
	assert(((kept[at] | work[at]) & BIT(nth)) == 0);
	is_early[at] = is_early[at] || (USERS(at) & BEFORE(nth) & ~(kept[at] | work[at])) != 0;
	work[at] = work[at] | BIT(nth)
}

inline keep(by) {
	assert(!is_early[by]);
	assert(has_data || BLOCKING == 0 || work[by] < BLOCKING);
	kept[by] = kept[by] | work[by];
	work[by] = 0
}

/* A request outside a group. One that needs both shards is one step, after the other shard has
 * left the group. */
inline run_alone() {
	assert((BEFORE(WHAT) & ~(kept[0] | kept[1])) == 0);
	apply(s, WHAT);
	keep(s);
	if
	:: spread & BIT(WHAT) -> apply(1 - s, WHAT); keep(1 - s)
	:: else
	fi;
	answered = answered | BIT(WHAT)
}

#ifdef SEND_BEHIND
#define MAY_SEND true
#else
#define MAY_SEND (BEFORE(next) & ~(answered | open)) == 0
#endif
#ifdef RETRY_AT_ONCE
#define HAS_TURN(i) true
#else
#define HAS_TURN(i) (BEFORE(i) & ~answered) == 0
#endif
#define RESEND(i) :: d_step { (retried & ~speculative & BIT(i)) && HAS_TURN(i) -> \
	retried = retried & ~BIT(i); put(RING_OF(i), SINGLE, i) }

proctype proxy() {
	byte next, open, i;
	byte speculative, taken;	/* speculative members; those taken back, whose replies are dropped */
	bool has_failed;

end:	do
	:: d_step { next < N && MAY_SEND && taken == 0 && !(has_failed && next == 1) ->
		open = open | BIT(next);
		speculative = (open & BLOCKING -> open & ~BEFORE(1) : speculative);
		next++ }
#ifdef TRIAL
	:: d_step { (retried & speculative & BLOCKING) && HAS_TURN(1) && !has_failed ->
		has_failed = true;
#ifdef KEEP_FOLLOWERS
		speculative = BLOCKING;
#endif
		taken = speculative;
		next = 1 }
	:: d_step { (retried & taken) != 0 ->
		i = retried & taken;
		retried = retried & ~i;
		taken = taken & ~i;
		speculative = speculative & ~i;
		i = 0 }
	:: d_step { has_failed && next == 1 && taken == 0 -> put(RING_OF(1), SINGLE, 1); next++ }
#endif
	:: d_step {
		open != 0 ->
		put(0, GROUP, open);
		put(1, GROUP, open);
		for (i : 0 .. N - 1) {
			if
			:: open & BIT(i) -> put(RING_OF(i), MEMBER, i)
			:: else
			fi
		}
		i = 0;
		open = 0
	   }
	RESEND(0)
	RESEND(1)
	RESEND(2)
	RESEND(3)
#ifdef DEATH
	:: is_dead = true; break
#endif
	od
}

#define HAS_RECORD (ring[s].applied < ring[s].tail)
#define HAS_MEMBER (HAS_RECORD && KIND == MEMBER)
#define REMOTE (members & on_one & ~multi_shard)

#ifdef NO_CATCH_UP
#define HAS_CAUGHT_UP true
#else
#define HAS_CAUGHT_UP (REMOTE & BEFORE(WHAT) & ~BEFORE(served)) == 0
#endif
#ifdef RUN_AHEAD
#define IS_DUE (due > 0)
#else
#define IS_DUE (WHAT < due)
#endif
#ifdef FORGET_TAIL
#define IS_PREPARED (served == due)
#else
#define IS_PREPARED (served == N)
#endif

inline coordinate() {
	do
	:: d_step { arrived[1] == number && HAS_MEMBER && (spread & BIT(WHAT)) == 0 && FINDS_DATA ->
		apply(0, WHAT); ring[s].applied++ }
	:: d_step { arrived[1] == number && HAS_MEMBER && (multi_shard & BIT(WHAT)) && due < WHAT ->
		due = WHAT }
	:: d_step { arrived[1] == number && HAS_MEMBER && (multi_shard & BIT(WHAT)) && HAS_CAUGHT_UP &&
		FINDS_DATA ->
		apply(0, WHAT); apply(1, WHAT); ring[s].applied++ }
	/* After the last multi-shard member, the shards run in parallel. */
	:: d_step { arrived[1] == number && due < N && (members & multi_shard & ~work[0]) == 0 -> due = N }
	:: d_step { arrived[1] == number && !HAS_MEMBER && IS_PREPARED ->
		verdict[number] = COMMIT; answered = answered | members }
	   break
	:: verdict[number] = ABORT; break /* an undeclared key, no data, a limit, or a death */
	od
}

inline take_part() {
	do
	:: d_step { verdict[number] == 0 && HAS_MEMBER && IS_DUE && (spread & BIT(WHAT)) == 0 &&
		FINDS_DATA ->
		apply(1, WHAT); ring[s].applied++ }
	:: d_step { verdict[number] == 0 && served < due && !(HAS_MEMBER && WHAT < due) ->
		served = due }
	:: verdict[number] != 0 -> break
	od
}

proctype worker(byte s) {
	byte number, members, first;

end:	do
	:: d_step { HAS_RECORD && KIND == SINGLE && left[1 - s] >= number && MAY_RUN(WHAT) ->
		run_alone(); ring[s].applied++ }
	:: d_step { HAS_MEMBER ->
#ifdef ORPHAN_RUNS
		run_alone();
#else
		retried = retried | BIT(WHAT);
#endif
		ring[s].applied++ }
	:: d_step { HAS_RECORD && KIND == GROUP ->
		number++;
		members = WHAT;
		ring[s].applied++;
		first = ring[s].applied;
		arrived[s] = number;
		due = (s == 1 -> 0 : due);
		served = (s == 1 -> 0 : served) }
	   if
	   :: s == 0 -> coordinate()
	   :: else -> take_part()
	   fi;
	   skip;
	   d_step {
		if
		:: verdict[number] == COMMIT -> keep(s)
		:: else ->
			work[s] = 0;
			is_early[s] = false;
#ifndef KEEP_POSITION
			ring[s].applied = first
#endif
		fi;
		left[s] = number
	   }
	od
}

init {
	byte i;

	atomic {
		for (i : 0 .. N - 1) {
			if
			:: skip
			:: on_one = on_one | BIT(i)
			:: spread = spread | BIT(i)
			:: spread = spread | BIT(i); on_one = on_one | BIT(i)
			:: spread = spread | BIT(i); multi_shard = multi_shard | BIT(i)
			fi
		}
		run proxy(); run worker(0); run worker(1)
	}
#ifdef TRIAL
	has_data = true;
#endif
	timeout;
	d_step {
		assert(ring[0].applied == ring[0].tail && ring[1].applied == ring[1].tail);
		assert(kept[0] == (USERS(0) & answered) && kept[1] == (USERS(1) & answered));
		assert((answered & (answered + 1)) == 0);
		assert(is_dead || answered == BEFORE(N))
	}
}
