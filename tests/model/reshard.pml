/*
 * The switch of an online reshard (jobs/reshard/switch.c).
 *
 * Each of two proxies has a client that writes, and one that is blocked; that of proxy 0 came first.
 * Every write serves one blocked client. A set of shards is one worker here, and its data is the
 * number of writes that it has run. The WAL is synced before each reply.
 *
 * The reshard can be abandoned before its commit. One proxy can die. At any step the supervisor can
 * die, which keeps the memory, or the power can fail.
 *
 *   ONCE     the shards that serve have run every write exactly once
 *   DURABLE  so have the files after a power failure, and the memory that a successor takes over
 *   MATCH    that memory belongs to the WAL directory
 *   ORDER    the blocked client that came first is served first
 *
 * Mutants: NO_PAUSE, NO_ATTACH and NO_RESTORE (the supervisor does not wait for that step),
 * NO_FILE_SYNC, NO_DIR_SYNC, NO_PREPARE (the node page learns of the commit only afterwards), and
 * KEEP_RING (a new worker drains the ring of a proxy that died before it attached).
 */

#define OLD 0
#define NEW 1
#define WRITES 2
#define ALL(step) ((done[0] == step || dead[0]) && (done[1] == step || dead[1]))

mtype = { serve, pause, detach, attach, restore };

mtype order = serve, done[2] = serve;
bool dead[2], is_blocked[2] = true, is_registered[2] = true;
byte tail[2], applied[4]; /* of the request rings; the latter by set and proxy */
bit uses[2];              /* the set to which a proxy is attached */
byte sent, data[2], synced[2], acked;
bool runs = true, is_prepared;
bit page, dir, durable_dir; /* the set that the node page and the directory `wal` name */

#define IS_IDLE(p) (applied[2 * uses[p] + p] == tail[p])

active[2] proctype proxy()
{
	byte writes;

end:	do
	:: d_step {
		!dead[_pid] && done[_pid] == serve && order != attach && writes < WRITES ->
		writes++;
		tail[_pid]++;
		sent++
	}
	:: d_step {
		!dead[_pid] && done[_pid] != order && (order == serve || IS_IDLE(_pid)) ->
		if
		:: order == detach -> is_registered[_pid] = false
		:: order == pause
		:: else ->
			if
			:: uses[_pid] != page -> uses[_pid] = page; tail[_pid] = 0
			:: else
			fi;
			is_registered[_pid] = is_blocked[_pid] && order != attach
		fi;
		done[_pid] = order
	}
	:: d_step {
		!dead[0] && !dead[1] ->
		dead[_pid] = true;
		is_blocked[_pid] = false;
		is_registered[_pid] = false
	}
	od
}

#ifdef KEEP_RING
#define HAS_WORK(p) (runs && applied[2 * page + p] < tail[p])
#else
#define HAS_WORK(p) (runs && applied[2 * page + p] < tail[p] && (!dead[p] || uses[p] == page))
#endif

inline run_write(p)
{
	applied[2 * page + p]++;
	data[page]++;
	synced[page]++;
	acked++;
	assert(data[page] == acked && acked <= sent); /* ONCE */
	if
	:: is_registered[0] -> is_registered[0] = false; is_blocked[0] = false
	:: !is_registered[0] && is_registered[1] ->
		assert(!is_blocked[0] || dead[0] || dead[1]); /* ORDER */
		is_registered[1] = false;
		is_blocked[1] = false
	:: else
	fi
}

active proctype worker()
{
end:	do
	:: d_step { HAS_WORK(0) -> run_write(0) }
	:: d_step { HAS_WORK(1) -> run_write(1) }
	od
}

active proctype supervisor()
{
	order = pause;
#ifndef NO_PAUSE
	if
	:: ALL(pause)
	:: goto resume
	fi;
#endif
	order = detach;
	if
	:: ALL(detach)
	:: goto register
	fi;
	d_step { !HAS_WORK(0) && !HAS_WORK(1) -> runs = false; data[NEW] = data[OLD] }
	if
	:: skip
	:: goto start
	fi;
#ifndef NO_FILE_SYNC
	synced[NEW] = data[NEW];
#endif
#ifndef NO_PREPARE
	is_prepared = true;
#endif
	if
	:: dir = NEW
	:: is_prepared = false; goto start
	fi;
#ifndef NO_DIR_SYNC
	durable_dir = NEW;
#endif
	page = NEW;
	is_prepared = false;
	order = attach;
#ifndef NO_ATTACH
	ALL(attach);
#endif
start:	runs = true;
register:
	order = restore;
#ifndef NO_RESTORE
	ALL(restore);
#endif
resume:	order = serve
}

/* What the next start would find if everything ended now. */
active proctype crash()
{
	d_step {
		assert(synced[dir] == acked && synced[durable_dir] == acked); /* DURABLE */
		assert(data[(is_prepared -> dir : page)] == acked);
		assert(is_prepared || page == dir) /* MATCH */
	}
}
