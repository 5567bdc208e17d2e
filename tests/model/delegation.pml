/* Delegated commands (PROTOCOLS 4, "Delegation").
 *
 * A coordinator runs N commands in one transaction. It has the keys 0 and 1, and its participant the
 * key 2. A command uses the participant's key, one of the coordinator's, or both. One that uses both
 * runs on either shard. On the participant it reads the coordinator's key, and may return a command
 * that changes it. The two shards never run at the same time, so one process stands for both.
 * fence.pml verifies the commit.
 *
 * ORDER     A command finds each of its keys with exactly the writes of the earlier commands.
 * COMPLETE  At the decision, every key has all its writes.
 *
 * Mutants:
 *   NO_LENDING   the coordinator uses a key while a delegated command has it
 *   ONLY_WRITES  a key is lent only to a command that changes it
 *   EARLY_END    a loan ends with the participant's answer, before the returned commands have run
 *   NO_RETURN    the coordinator decides without the returned commands
 */
#define N 4
#define THEIRS 2
#define NONE 3

typedef Command { byte key, finds_ours, finds_theirs; bool writes }

Command deferred[N];
byte count;
byte wanted[3], done[3];	/* writes of each key: by the commands so far, and in its arena */
byte returned[2];
bool is_lent[2];

/* The participant runs all deferred commands. */
inline round_trip() {
	i = 0;
	do
	:: i < count ->
		assert(done[THEIRS] == deferred[i].finds_theirs);
		done[THEIRS]++;
		if
		:: deferred[i].key != NONE ->
			assert(done[deferred[i].key] == deferred[i].finds_ours);
			returned[deferred[i].key] = returned[deferred[i].key] + deferred[i].writes
		:: else
		fi;
		i++
	:: else -> break
	od;
#ifdef EARLY_END
	is_lent[0] = false; is_lent[1] = false;
#endif
	count = 0
}

inline finish() {
	round_trip();
	done[0] = done[0] + returned[0]; done[1] = done[1] + returned[1];
	returned[0] = 0; returned[1] = 0;
	is_lent[0] = false; is_lent[1] = false
}

inline defer(ours) {
	deferred[count].key = ours;
	deferred[count].finds_ours = wanted[key];
	deferred[count].finds_theirs = wanted[THEIRS];
	deferred[count].writes = writes;
	wanted[THEIRS]++;
	count++
}

inline make_way() {
#ifdef NO_LENDING
	skip
#else
	if
	:: is_lent[key] -> finish()
	:: else
	fi
#endif
}

active proctype transaction() {
	byte n, i, key;
	bool writes;

	do
	:: n < N ->
		if :: key = 0 :: key = 1 fi;
		if :: writes = false :: writes = true fi;
		if
		:: defer(NONE)
		:: skip; make_way();	/* a delegated command */
			defer(key);
#ifdef ONLY_WRITES
			is_lent[key] = is_lent[key] || writes;
#else
			is_lent[key] = true;
#endif
			wanted[key] = wanted[key] + writes
		:: skip; make_way();	/* a command of the coordinator */
			if
			:: round_trip();	/* in its handler, to read the participant's key */
				assert(done[THEIRS] == wanted[THEIRS])
			:: skip
			fi;
			assert(done[key] == wanted[key]);
			done[key] = done[key] + writes;
			wanted[key] = wanted[key] + writes
		fi;
		n++
	:: else -> break
	od;
#ifdef NO_RETURN
	round_trip();
#else
	finish();
#endif
	assert(done[0] == wanted[0] && done[1] == wanted[1] && done[THEIRS] == wanted[THEIRS])
}
