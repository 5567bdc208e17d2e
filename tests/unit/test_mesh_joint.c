/* A primary names no parts until all shards have reported the outcome of a joint round (ADR 219).
 * The races last microseconds, so the tests play the workers, one step at a time. */
#include "bulkhead/base/mem.h"
#include "state/mesh.h"
#include "sync/whole/group.h"
#include "test_base.h"

enum { SHARDS = 2, ROUND = 7 };

static struct mesh *m;
static struct peer_link replica;
static struct mesh_stream stream;
static struct shardpage pages[SHARDS];

/* The first shard has merged the round, the second has staged it, and a replica has asked. */
static void start(void)
{
	m = mem_calloc(1, sizeof(*m));
	m->self.shards = SHARDS;
	m->now.mono_us = 1;
	m->primary.is_on = true;
	m->primary.active = m->primary.writable = partset_all();
	for (unsigned i = 0; i < SHARDS; i++) {
		pages[i].round = (struct round_words){ .staged = ROUND, .joint = ROUND };
		m->channel[i].page = &pages[i];
		m->channel[i].shard = i;
	}
	pages[0].round.applied = ROUND;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		m->partition[p].channel = &m->channel[p % SHARDS];
	stream = (struct mesh_stream){ 0 };
	replica = (struct peer_link){ .stream = &stream, .members_version = 1 };
	replica.parts.answer = ANSWER_AWAITS_SHARDS;
	m->link[m->links++] = &replica;
}

static void report(unsigned shard)
{
	struct worker_channel *channel = &m->channel[shard];
	channel->is_ready = channel->has_reported = true;
	channel->polled_us = m->now.mono_us;
}

static bool answers(void)
{
	for (unsigned i = 0; i < 3; i++) {
		group_step(m);
		m->now.mono_us += BATCH_US;
	}
	return replica.parts.answer == ANSWER_NONE;
}

static void finish(void)
{
	for (unsigned i = 0; i < 2; i++) {
		report(0);
		report(1);
		(void)answers();
	}
	ck_assert(answers());
	fifo_free(&replica.lanes.queue);
	group_free(m);
	mem_free(m);
}

START_TEST(test_joint_a_new_gossip_process_awaits_the_round_of_its_predecessor)
{
	start();
	report(0);
	ck_assert(!answers());
	pages[1].round.applied = ROUND;
	ck_assert(!answers());
	finish();
}
END_TEST

START_TEST(test_joint_a_shard_may_merge_an_abandoned_round_after_its_report)
{
	start();
	report(0);
	report(1);
	m->group.stage = GROUP_IN_ROUND;
	m->group.joint = JOINT_OPEN;
	m->now.mono_us += 2 * STALL_US;
	ck_assert(!answers());
	report(0);
	report(1);
	ck_assert(!answers());
	pages[1].round.applied = ROUND;
	ck_assert(!answers());
	finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_joint_a_new_gossip_process_awaits_the_round_of_its_predecessor),
		TEST(test_joint_a_shard_may_merge_an_abandoned_round_after_its_report),
	};
	return run_tests("joint", tests, sizeof(tests) / sizeof(*tests));
}
