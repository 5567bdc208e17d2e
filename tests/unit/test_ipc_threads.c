/*
 * Proxy and worker as two threads of one process, so that ThreadSanitizer sees both ends of every
 * barrier: sleeps and wake-ups over real eventfds, requests and replies through small rings that
 * are full most of the time. In any build it also counts lost wake-ups: a side that sleeps looks
 * only when it is woken, so one lost wake-up stops both until poll() times out.
 */
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/proxypage.h"
#include "test_base.h"
#include "test_ipc_link.h"

#define RING 1024u
#define REQUESTS 60000u
#define WAIT_MS 30000

struct side {
	struct sleep_word sleep; /* own; the other side reads it */
	struct doorbell bell;    /* to the other side */
	int own_fd;
	uint64_t sleeps, lost;
};

static struct test_link l;
static struct side proxy, worker;

/* Sleeps unless `tail` has moved past `seen`. */
static void wait_for(struct side *s, const _Atomic uint64_t *tail, uint64_t seen)
{
	struct pollfd p = { .fd = s->own_fd, .events = POLLIN };

	sleep_word_begin(&s->sleep);
	if (atomic_load_explicit(tail, memory_order_acquire) == seen) {
		s->sleeps++;
		if (poll(&p, 1, WAIT_MS) == 0)
			s->lost++;
	}
	sleep_word_end(&s->sleep);
	doorbell_clear(s->own_fd);
}

static void answer(const struct request_head *head)
{
	struct reply_head reply = { .kind = REPLY_INLINE, .token = head->token };

	reply.len = l.body.argv[1].len;
	l.reply_tail = reply_ring_write(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail, &reply,
					l.body.argv[1].ptr);
}

static bool reply_fits(void)
{
	return reply_ring_room(l.replies, l.reply_tail, reply_head_load(l.reader.ring)) >=
	       2 * reply_record_bytes(64);
}

/* When its replies do not fit it goes on without sleeping: only the request side is measured
 * then. */
static void *run_worker(void *unused)
{
	uint64_t served = 0;

	while (served < REQUESTS) {
		uint64_t tail = request_reader_tail(&l.reader), before = served;
		struct request_head head;

		while (reply_fits() &&
		       request_ring_next(&l.reader, tail, &l.applied, &head) == RING_RECORD) {
			BH_ASSERT(request_body_load(&l.reader, l.applied, &head, &l.body));
			BH_ASSERT(head.token == served);
			answer(&head);
			l.applied += head.bytes;
			served++;
		}
		reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, l.applied);
		reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail);
		doorbell_ring(&worker.bell);
		if (before == served && reply_fits())
			wait_for(&worker, &l.reader.ring->tail, l.applied);
	}
	return unused;
}

static uint32_t send_some(uint32_t sent)
{
	for (; sent < REQUESTS; sent++) {
		char text[64];
		struct request_source args[2] = { { "ECHO", 4, 0 }, { text, 0, 0 } };
		struct request_head head;

		memset(text, 'a' + (int)(sent % 26), sizeof(text));
		args[1].len = sent % 50;
		head = link_head(args, 2);
		head.token = sent;
		if (!request_writer_put(&l.writer, &head, args))
			break;
		request_writer_publish(&l.writer);
	}
	return sent;
}

static uint32_t receive_some(uint32_t received)
{
	uint64_t tail = reply_reader_tail(&l.reply_reader);
	struct reply_head head;
	const uint8_t *payload;

	while (reply_ring_next(&l.reply_reader, tail, &l.reply_head, &head, &payload) ==
	       RING_RECORD) {
		BH_ASSERT(head.token == received && head.len == received % 50);
		for (uint32_t i = 0; i < head.len; i++)
			BH_ASSERT(payload[i] == 'a' + received % 26);
		l.reply_head += head.bytes;
		received++;
	}
	reply_reader_release(l.requests, LINK_SHARD, l.reply_head);
	return received;
}

START_TEST(test_request_reply_and_sleep)
{
	uint32_t sent = 0, received = 0;
	pthread_t thread;

	link_open(&l, RING, 0, UINT64_MAX - 2047, (1ull << 32) - 2048);
	proxy.own_fd = doorbell_create();
	worker.own_fd = doorbell_create();
	proxy.bell = (struct doorbell){ .fd = worker.own_fd, .sleeper = &worker.sleep };
	worker.bell = (struct doorbell){ .fd = proxy.own_fd, .sleeper = &proxy.sleep };
	ck_assert_int_eq(pthread_create(&thread, NULL, run_worker, NULL), 0);
	while (received < REQUESTS) {
		uint32_t sent_before = sent, received_before = received;

		sent = send_some(sent);
		doorbell_ring(&proxy.bell);
		received = receive_some(received);
		if (received < REQUESTS && sent == sent_before && received == received_before)
			wait_for(&proxy, &l.reply_reader.ring->tail, l.reply_head);
	}
	ck_assert_int_eq(pthread_join(thread, NULL), 0);
	ck_assert_uint_eq(proxy.lost + worker.lost, 0);
	ck_assert_uint_gt(proxy.sleeps + worker.sleeps, 10);
	close(proxy.own_fd);
	close(worker.own_fd);
	link_close(&l);
}
END_TEST

/* ---- fences ---- */

/*
 * Two threads meet, and then each stores to one word and loads the other's: at least one must see
 * the other's store. The first thread adjusts its delay until it sees it every other time, so that
 * the two pairs overlap in every way there is; without a fence an x86 breaks the rule several times
 * in a second. On one core there is nothing to see.
 */
struct litmus {
	bool (*first)(uint32_t round);  /* tells whether it saw the other's store */
	void (*second)(uint32_t round); /* at the same time, in the other thread */
	void (*second_ends)(uint32_t round);
	bool (*holds)(uint32_t round, bool seen);
	const void *first_loads, *second_loads;
	_Alignas(64) _Atomic uint32_t arrived[2]; /* what each side has reached */
	_Alignas(64) _Atomic uint32_t last_round;
};

#define LITMUS_MS 1000u
#define JITTER 8u
#define DELAY_MAX 4000u

static void pin_thread(unsigned nth)
{
	cpu_set_t allowed, one;

	sched_getaffinity(0, sizeof(allowed), &allowed);
	for (unsigned cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!CPU_ISSET(cpu, &allowed) || nth-- != 0)
			continue;
		CPU_ZERO(&one);
		CPU_SET(cpu, &one);
		pthread_setaffinity_np(pthread_self(), sizeof(one), &one);
		return;
	}
}

/* Spins, because a thread that yields comes back too late to be simultaneous; but not for ever. */
static void meet(struct litmus *t, unsigned side, uint32_t step)
{
	atomic_store_explicit(&t->arrived[side], step, memory_order_release);
	for (unsigned spins = 1;
	     atomic_load_explicit(&t->arrived[!side], memory_order_acquire) < step; spins++)
		if (spins % 100000 == 0)
			sched_yield();
}

/* Each side waits by reading what it is going to load: with that line in its own cache and the one
 * that it stores to in the other's, its load overtakes its store whenever nothing forbids it. */
static void delay(const void *word, uint32_t n)
{
	const _Atomic uint32_t *w = word;

	while (n-- != 0)
		(void)atomic_load_explicit(w, memory_order_relaxed);
}

static void *run_second(void *arg)
{
	struct litmus *t = arg;

	pin_thread(1);
	for (uint32_t round = 1; round <= atomic_load(&t->last_round); round++) {
		meet(t, 1, 2 * round - 1);
		delay(t->second_loads, 1 + round % JITTER);
		t->second(round);
		meet(t, 1, 2 * round);
		if (t->second_ends)
			t->second_ends(round);
	}
	return NULL;
}

static void run_litmus(struct litmus *t)
{
	uint64_t end = clock_mono_ms() + LITMUS_MS;
	uint32_t broken = 0, seen = 0, my_delay = 0, round;
	pthread_t thread;

	atomic_store(&t->last_round, UINT32_MAX);
	ck_assert_int_eq(pthread_create(&thread, NULL, run_second, t), 0);
	pin_thread(0);
	for (round = 1; round <= atomic_load(&t->last_round); round++) {
		bool saw;

		if (round % 64 == 0 && clock_mono_ms() >= end)
			atomic_store(&t->last_round, round);
		meet(t, 0, 2 * round - 1);
		delay(t->first_loads, 1 + my_delay);
		saw = t->first(round);
		meet(t, 0, 2 * round);
		broken += !t->holds(round, saw);
		seen += saw;
		if (saw)
			my_delay -= my_delay > 0;
		else
			my_delay += my_delay < DELAY_MAX;
	}
	ck_assert_int_eq(pthread_join(thread, NULL), 0);
	printf("%u rounds, seen in %u\n", round - 1, seen);
	ck_assert_msg(broken == 0, "broken in %u of %u rounds", broken, round - 1);
}

/* ---- the doorbell's two fences ---- */

static _Alignas(64) _Atomic uint64_t round_tail;
static _Alignas(64) uint64_t rings_after[2]; /* of even and odd rounds */
static struct side bell_side;

static bool fall_asleep(uint32_t round)
{
	sleep_word_begin(&bell_side.sleep);
	return atomic_load_explicit(&round_tail, memory_order_acquire) == round;
}

static void publish_and_ring(uint32_t round)
{
	atomic_store_explicit(&round_tail, round, memory_order_release);
	doorbell_ring(&bell_side.bell);
	rings_after[round % 2] = bell_side.bell.rings;
}

static bool tail_or_sleeper_was_seen(uint32_t round, bool saw_tail)
{
	bool was_rung = rings_after[round % 2] != rings_after[!(round % 2)];

	sleep_word_end(&bell_side.sleep);
	return saw_tail || was_rung;
}

START_TEST(test_tail_or_sleeper_is_seen)
{
	static struct litmus t = {
		.first = fall_asleep,
		.second = publish_and_ring,
		.holds = tail_or_sleeper_was_seen,
		.first_loads = &round_tail,
		.second_loads = &bell_side.sleep.epoch,
	};

	if (sysconf(_SC_NPROCESSORS_ONLN) < 2)
		return;
	bell_side.bell = (struct doorbell){ .fd = doorbell_create(), .sleeper = &bell_side.sleep };
	run_litmus(&t);
	close(bell_side.bell.fd);
}
END_TEST

/* ---- the bakery's two fences ---- */

#define BAKERY_MS 700u

static struct proxypage pages[2];
static const struct proxypage *const all_pages[2] = { &pages[0], &pages[1] };
static _Alignas(64) uint64_t key_of_0, key_of_1;

/* Slot 1 publishes, and as a worker would, asks at once whether everything up to its key is
 * there. */
static bool take_ticket_and_settle(uint32_t round)
{
	unsigned blocker;

	(void)round;
	key_of_1 = bakery_begin(&pages[1], all_pages, 2, 0);
	bakery_end(&pages[1]);
	return !bakery_settled(all_pages, 2, UINT64_MAX, key_of_1, &blocker);
}

/* Slot 0 wins against slot 1 if both take the same ticket. */
static void take_ticket(uint32_t round)
{
	(void)round;
	key_of_0 = bakery_begin(&pages[0], all_pages, 2, 0);
}

static void end_ticket(uint32_t round)
{
	(void)round;
	bakery_end(&pages[0]);
}

static bool settled_means_no_smaller_key(uint32_t round, bool saw_intent)
{
	(void)round;
	return saw_intent || key_of_0 > key_of_1;
}

START_TEST(test_intent_or_ticket_is_seen)
{
	static struct litmus t = {
		.first = take_ticket_and_settle,
		.second = take_ticket,
		.second_ends = end_ticket,
		.holds = settled_means_no_smaller_key,
		.first_loads = &pages[0].intent,
		.second_loads = &pages[1].ticket,
	};

	if (sysconf(_SC_NPROCESSORS_ONLN) < 2)
		return;
	for (unsigned slot = 0; slot < 2; slot++)
		proxypage_own(&pages[slot], slot);
	run_litmus(&t);
}
END_TEST

static _Atomic uint64_t
	posted[2]; /* what would be in a ring: the last key published by each slot */
static _Atomic bool bakery_stop;

/* The pause between ticket and tail is what writing the record takes, and sometimes a lost time
 * slice. */
static void *publish_multis(void *arg)
{
	unsigned slot = (unsigned)(uintptr_t)arg;
	uint64_t last = 0;

	for (uint32_t i = 0; !atomic_load_explicit(&bakery_stop, memory_order_relaxed); i++) {
		uint64_t key = bakery_begin(&pages[slot], all_pages, 2, 0);

		BH_ASSERT(key > last && key > bakery_horizon(all_pages, 2, slot));
		delay(&posted[slot], i % 64);
		if (i % 1024 == slot)
			sched_yield();
		atomic_store_explicit(&posted[slot], key, memory_order_release);
		bakery_sent(&pages[slot], slot, key);
		bakery_end(&pages[slot]);
		last = key;
	}
	return NULL;
}

/* The worker's rule: once bakery_settled(key) was true, the rings hold everything up to `key`, so
 * what turns up later is larger. Returns false if it was not settled. */
static bool settle_and_watch(unsigned known, unsigned watched)
{
	unsigned blocker;
	uint64_t key = atomic_load_explicit(&posted[known], memory_order_acquire), before, now;

	ck_assert_uint_ge(bakery_bound(all_pages, 2), key);
	if (!bakery_settled(all_pages, 2, UINT64_MAX, key, &blocker))
		return false;
	before = atomic_load_explicit(&posted[watched], memory_order_acquire);
	for (int i = 0; i < 2000; i++) {
		now = atomic_load_explicit(&posted[watched], memory_order_acquire);
		if (now == before)
			continue;
		ck_assert_msg(now > key, "key %#llx of slot %u came after %#llx was settled",
			      (unsigned long long)now, watched, (unsigned long long)key);
		break;
	}
	return true;
}

START_TEST(test_no_smaller_key_after_settled)
{
	uint64_t end = clock_mono_ms() + BAKERY_MS;
	unsigned settled = 0, tried = 0;
	pthread_t thread[2];

	for (unsigned slot = 0; slot < 2; slot++)
		proxypage_own(&pages[slot], slot);
	for (uintptr_t slot = 0; slot < 2; slot++)
		ck_assert_int_eq(pthread_create(&thread[slot], NULL, publish_multis, (void *)slot),
				 0);
	/* However the machine divides its time: until both cases have been seen. */
	while (clock_mono_ms() < end || settled == 0 || settled == tried)
		for (unsigned i = 0; i < 64; i++, tried++)
			settled += settle_and_watch(i % 2, (i + 1) % 2);
	atomic_store(&bakery_stop, true);
	for (unsigned slot = 0; slot < 2; slot++)
		ck_assert_int_eq(pthread_join(thread[slot], NULL), 0);
	printf("%u of %u times settled, last ticket %llu\n", settled, tried,
	       (unsigned long long)(bakery_bound(all_pages, 2) >> 8));
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_request_reply_and_sleep),
		TEST(test_tail_or_sleeper_is_seen),
		TEST(test_intent_or_ticket_is_seen),
		TEST(test_no_smaller_key_after_settled),
	};

	return RUN_TESTS("ipc/threads", tests);
}
