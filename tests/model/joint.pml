/* A joint round (src/crdt/joint.c), from its point on. Three workers each prepare a share or fail
 * to, vote, and wait for the outcome. Two are killed, at any step. A successor may never start.
 *
 * WHOLE:    no shard commits its share while another rolls it back for good.
 * PROGRESS: no living worker waits for ever.
 *
 * Mutants:
 *   NO_WAIT      a prepared worker commits at once
 *   VOTE_FIRST   a vote is read before the mark of its worker's death
 *   NO_DEATH     a dead worker's vote is awaited
 *   NO_VETO      a successor tries the merge again
 *   NO_FOLLOW    a successor rolls back what was prepared
 */
#define SHARDS 3
#define NONE 0
#define FOR 1
#define AGAINST 2
#define PREPARED 1
#define COMMITTED 2
#define ABORTED 3

byte vote[SHARDS], share[SHARDS], kills;
bool is_dead[SHARDS];

#define ANY(s) (share[0] == s || share[1] == s || share[2] == s)

inline end_as(outcome)
{
	d_step { share[me] = outcome; assert(!(ANY(COMMITTED) && ANY(ABORTED))) }
}

inline may_die()
{
	if
	:: d_step { kills < 2 -> kills++; is_dead[me] = true; i = 0; dead = false }; goto down
	:: skip
	fi
}

#ifdef NO_DEATH
#define IS_DEAD(s) false
#else
#define IS_DEAD(s) is_dead[s]
#endif

active [SHARDS] proctype worker()
{
	byte me = _pid, i;
	bool dead;
merge:	may_die();
	if
	:: share[me] = PREPARED; may_die(); vote[me] = FOR
	:: vote[me] = AGAINST
	fi;
	may_die();
await:
#ifdef NO_WAIT
	i = (vote[me] == FOR -> SHARDS : 0);
#endif
	do
	:: i == SHARDS -> may_die(); end_as(COMMITTED); goto done
	:: i < SHARDS ->
#ifdef VOTE_FIRST
		if
		:: vote[i] == FOR -> i++
		:: vote[i] != FOR -> vote[i] == AGAINST || IS_DEAD(i) || vote[i] == FOR;
			if
			:: vote[i] == AGAINST || IS_DEAD(i) -> break
			:: else
			fi
		fi
#else
		d_step { vote[i] != NONE || IS_DEAD(i) -> dead = IS_DEAD(i) };
		if
		:: vote[i] == FOR -> i++
		:: else -> break
		fi
#endif
	od;
	may_die();
	end_as(ABORTED);
	goto done;
down:	if
	:: goto done /* the shard stays down */
	:: vote[me] == NONE ->
#ifdef NO_VETO
		is_dead[me] = false;
		goto merge
#else
		vote[me] = AGAINST
#endif
	:: vote[me] != NONE
	fi;
#ifdef NO_FOLLOW
	end_as(ABORTED);
	goto done;
#endif
	is_dead[me] = false;
	goto await;
done:	skip
}
