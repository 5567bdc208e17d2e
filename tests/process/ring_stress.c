/*
 * A producer and a consumer, two processes over real memfds and eventfds, and a consumer that is
 * killed with SIGKILL at random moments and replaced by a successor that continues from the
 * committed position.
 *
 *	ring_stress [seconds [seed]]
 *
 * The consumer commits as a worker does: position, reply tail and count change together, by one
 * store that says which of two copies is valid; only then does it give request bytes back and
 * publish replies. So, wherever it dies, every request must be executed exactly once and answered
 * exactly once, in order. Requests and replies identify themselves: their sizes, their place (ring
 * or slab) and every byte follow from the sequence number.
 *
 * A process that sleeps looks only when it is woken. One that times out although there was
 * something for it has lost a wake-up; the test fails if that ever happens. A successor looks
 * everywhere when it starts and would hide the loss, so nobody is killed during the second half of
 * the time. Both are pinned, to two cores if there are two, so that the two ends of each barrier
 * run at the same time.
 */
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/region.h"

#define RING 16384u
#define SLAB (1u << 20)
#define SLAB_PLACE 4096u /* one per request under way */
#define WINDOW (SLAB / SLAB_PLACE - 1)
#define REPLY_MAX 512u
#define WAIT_MS 1500
#define KILL_EVERY_US_MAX 6000

enum { SLOT = 1, GENERATION = 1, ARGS_MAX = 5 };

/* What must outlive the consumer; it is the only writer. */
struct committed {
	uint64_t count, applied, reply_tail;
};

struct state {
	_Atomic uint64_t version; /* copy[version % 2] is valid */
	struct committed copy[2];
	struct sleep_word consumer_sleep;
	_Atomic uint64_t consumer_lost, consumer_sleeps;
	/* The producer's part. */
	struct sleep_word producer_sleep;
	_Atomic uint64_t producer_lost, producer_sleeps;
	_Atomic uint64_t answered;
	/* The parent's part. */
	_Atomic bool stop;
};

static struct {
	int requests, replies, state, producer_bell, consumer_bell;
} fds;

static struct request_segment *requests;
static struct reply_segment *replies;
static struct state *state;

/* ---- what request number n looks like ---- */

struct shape {
	uint32_t argc;
	uint32_t len[ARGS_MAX];
	bool in_slab[ARGS_MAX];
	bool body_in_slab;
	uint32_t reply_len;
};

static uint64_t mix(uint64_t n)
{
	n = (n ^ n >> 30) * 0xbf58476d1ce4e5b9ull;
	n = (n ^ n >> 27) * 0x94d049bb133111ebull;
	return n ^ n >> 31;
}

static struct shape shape_of(uint64_t n)
{
	uint64_t bits = mix(n + 1);
	struct shape s = { .argc = 1 + (uint32_t)(bits % ARGS_MAX), .reply_len = bits >> 20 & 255 };

	s.body_in_slab = (bits >> 8 & 31) == 0;
	for (uint32_t i = 0; i < s.argc; i++) {
		uint64_t more = mix(n * ARGS_MAX + i);

		s.len[i] =
			(more & 7) == 0 ? (uint32_t)(more >> 8) % 600 : (uint32_t)(more >> 8) % 40;
		s.in_slab[i] = i == 1 && (more >> 32 & 15) == 0 && !s.body_in_slab;
		if (s.in_slab[i])
			s.len[i] = (uint32_t)(more >> 8) % SLAB_PLACE;
		else if (s.len[i] >= REQUEST_INLINE_MAX)
			s.len[i] = REQUEST_INLINE_MAX - 1;
	}
	return s;
}

static uint8_t byte_of(uint64_t n, uint32_t arg, uint32_t k)
{
	return (uint8_t)(n * 31 + arg * 7 + k + (n >> 8));
}

static void fill(uint8_t *p, uint64_t n, uint32_t arg, uint32_t len)
{
	for (uint32_t k = 0; k < len; k++)
		p[k] = byte_of(n, arg, k);
}

static void verify(const uint8_t *p, uint64_t n, uint32_t arg, uint32_t len)
{
	for (uint32_t k = 0; k < len; k++)
		if (p[k] != byte_of(n, arg, k))
			panic("number %llu, argument %u, byte %u is wrong", (unsigned long long)n,
			      arg, k);
}

static uint32_t place_of(uint64_t n)
{
	return (uint32_t)(1 + n % WINDOW) * (SLAB_PLACE / SLAB_UNIT);
}

/* ---- both processes ---- */

static void *must_map(int fd, bool writable)
{
	void *p = region_map(fd, 0, (uint64_t)region_bytes(fd), writable);

	if (!p)
		fatal(EX_OSERR, "ring_stress: cannot map: errno %d", errno);
	return p;
}

static void pin(unsigned nth)
{
	cpu_set_t allowed, one;

	sched_getaffinity(0, sizeof(allowed), &allowed);
	if ((unsigned)CPU_COUNT(&allowed) <= nth)
		return;
	for (unsigned cpu = 0; cpu < CPU_SETSIZE; cpu++) {
		if (!CPU_ISSET(cpu, &allowed) || nth-- != 0)
			continue;
		CPU_ZERO(&one);
		CPU_SET(cpu, &one);
		sched_setaffinity(0, sizeof(one), &one);
		return;
	}
}

struct sleeper {
	struct sleep_word *word;
	int fd;
	_Atomic uint64_t *sleeps, *lost;
	bool entitled; /* every wait ends with something to do */
};

/* Sleeps until rung, unless *tail has moved past `seen` in the meantime. The producer always waits
 * for a reply; the consumer is entitled to one more request only if it is there. */
static void sleep_until_rung(const struct sleeper *s, const _Atomic uint64_t *tail, uint64_t seen)
{
	struct pollfd p = { .fd = s->fd, .events = POLLIN };

	sleep_word_begin(s->word);
	if (atomic_load_explicit(tail, memory_order_acquire) == seen) {
		(*s->sleeps)++;
		if (poll(&p, 1, WAIT_MS) == 0 && (s->entitled || atomic_load(tail) != seen))
			(*s->lost)++;
	}
	sleep_word_end(s->word);
	doorbell_clear(s->fd);
}

/* ---- consumer ---- */

struct consumer {
	struct request_reader reader;
	struct request_body body;
	struct doorbell bell;
	struct committed now;
	uint64_t version;
};

/* Deaths come at any time, but mostly while a process waits: so it waits, now and then, where it
 * matters. */
static void dawdle(const struct consumer *c)
{
	struct timespec pause = { .tv_nsec = 100000 };

	if (mix(c->now.count ^ (uint64_t)getpid() << 32) % 128 == 0)
		nanosleep(&pause, NULL);
}

static void commit(struct consumer *c)
{
	state->copy[(c->version + 1) % 2] = c->now;
	atomic_store_explicit(&state->version, ++c->version, memory_order_release);
}

static void execute(struct consumer *c, const struct request_head *head)
{
	struct shape s = shape_of(head->token);
	uint8_t answer[REPLY_MAX];
	struct reply_head reply = { .kind = REPLY_INLINE,
				    .token = head->token,
				    .len = s.reply_len };

	if (head->token != c->now.count)
		panic("request %llu instead of %llu", (unsigned long long)head->token,
		      (unsigned long long)c->now.count);
	BH_ASSERT(c->body.argc == s.argc);
	for (uint32_t i = 0; i < s.argc; i++) {
		BH_ASSERT(c->body.argv[i].len == s.len[i]);
		verify(c->body.argv[i].ptr, head->token, i, s.len[i]);
	}
	fill(answer, head->token, ARGS_MAX, s.reply_len);
	c->now.reply_tail =
		reply_ring_write(replies, SLOT, GENERATION, c->now.reply_tail, &reply, answer);
	c->now.applied += head->bytes;
	c->now.count++;
}

static void publish(struct consumer *c)
{
	dawdle(c);
	reply_ring_consume(replies, SLOT, GENERATION, c->now.applied);
	reply_ring_publish(replies, SLOT, GENERATION, c->now.reply_tail);
	dawdle(c);
	doorbell_ring(&c->bell);
}

static bool reply_fits(const struct consumer *c)
{
	return reply_ring_room(replies, c->now.reply_tail, reply_head_load(c->reader.ring)) >=
	       2 * reply_record_bytes(REPLY_MAX);
}

/* Up to a handful of requests: commits are many, and a death often hits a batch half done. */
static unsigned serve(struct consumer *c)
{
	uint64_t tail = request_reader_tail(&c->reader);
	unsigned served = 0;

	while (served < 8 && reply_fits(c)) {
		struct request_head head;
		enum ring_result r = request_ring_next(&c->reader, tail, &c->now.applied, &head);

		if (r == RING_EMPTY)
			break;
		BH_ASSERT(r == RING_RECORD);
		BH_ASSERT(request_body_load(&c->reader, c->now.applied, &head, &c->body));
		execute(c, &head);
		dawdle(c);
		commit(c);
		served++;
	}
	return served;
}

static _Noreturn void run_consumer(void)
{
	static struct consumer c;
	struct sleeper sleeper;

	requests = must_map(fds.requests, false);
	replies = must_map(fds.replies, true);
	state = must_map(fds.state, true);
	BH_ASSERT(request_reader_init(&c.reader, requests, (uint64_t)region_bytes(fds.requests), 0,
				      SLOT, GENERATION));
	request_body_init(&c.body);
	c.bell = (struct doorbell){ .fd = fds.producer_bell, .sleeper = &state->producer_sleep };
	c.version = atomic_load_explicit(&state->version, memory_order_acquire);
	c.now = state->copy[c.version % 2];
	sleeper = (struct sleeper){ &state->consumer_sleep, fds.consumer_bell,
				    &state->consumer_sleeps, &state->consumer_lost, false };
	sleep_word_end(&state->consumer_sleep);
	publish(&c); /* what the predecessor committed and may not have published */
	for (;;) {
		if (serve(&c) != 0)
			publish(&c);
		else if (reply_fits(&c))
			sleep_until_rung(&sleeper, &c.reader.ring->tail, c.now.applied);
	}
}

/* ---- producer ---- */

struct producer {
	struct request_writer writer;
	struct reply_reader reader;
	struct doorbell bell;
	uint64_t sent, received, reply_head;
	uint8_t *slab;
};

static bool send_one(struct producer *p)
{
	struct shape s = shape_of(p->sent);
	uint32_t unit = place_of(p->sent);
	uint8_t *place = p->slab + (uint64_t)unit * SLAB_UNIT;
	static uint8_t bytes[ARGS_MAX][SLAB_PLACE];
	struct request_source args[ARGS_MAX];
	struct request_head head = {
		.kind = REQUEST_SINGLE, .resp = 2, .token = p->sent, .argc = s.argc
	};

	for (uint32_t i = 0; i < s.argc; i++) {
		fill(s.in_slab[i] ? place : bytes[i], p->sent, i, s.len[i]);
		args[i] = (struct request_source){ bytes[i], s.len[i], s.in_slab[i] ? unit : 0 };
	}
	head.body_bytes = (uint32_t)request_body_bytes(args, s.argc);
	head.body_unit = s.body_in_slab ? unit : 0;
	if (s.body_in_slab)
		request_body_write(place, head.body_bytes, args, head.argc);
	if (!request_writer_put(&p->writer, &head, args))
		return false;
	request_writer_publish(&p->writer);
	p->sent++;
	return true;
}

static void receive(struct producer *p)
{
	uint64_t tail = reply_reader_tail(&p->reader);
	struct reply_head head;
	const uint8_t *payload;
	enum ring_result r;

	while ((r = reply_ring_next(&p->reader, tail, &p->reply_head, &head, &payload)) ==
	       RING_RECORD) {
		if (head.token != p->received)
			panic("reply %llu instead of %llu", (unsigned long long)head.token,
			      (unsigned long long)p->received);
		BH_ASSERT(head.len == shape_of(head.token).reply_len);
		verify(payload, head.token, ARGS_MAX, head.len);
		p->reply_head += head.bytes;
		p->received++;
	}
	BH_ASSERT(r == RING_EMPTY);
	reply_reader_release(requests, 0, p->reply_head);
	atomic_store_explicit(&state->answered, p->received, memory_order_relaxed);
}

/* Times of bursts, which fill the ring, alternate with times of few requests under way, in which
 * each side mostly finds nothing, sleeps, and depends on the other (or on its successor) to be
 * woken. */
static void produce(struct producer *p, const struct sleeper *sleeper, struct rng *rng)
{
	uint64_t turns = 0, window = WINDOW;
	bool stop = false;

	while (!stop || p->received < p->sent) {
		uint64_t burst = rng_below(rng, 40), before = p->received;

		if (turns++ % 1024 == 0)
			window = rng_below(rng, 2) == 0 ? WINDOW : 1 + rng_below(rng, 4);
		stop = state->stop;
		while (!stop && burst-- != 0 && p->sent - p->received < window && send_one(p))
			;
		doorbell_ring(&p->bell);
		receive(p);
		if (p->received == before && p->received < p->sent)
			sleep_until_rung(sleeper, &p->reader.ring->tail, p->reply_head);
	}
}

static _Noreturn void run_producer(uint64_t seed)
{
	static struct producer p;
	struct sleeper sleeper;
	struct rng rng;

	requests = must_map(fds.requests, true);
	replies = must_map(fds.replies, false);
	state = must_map(fds.state, true);
	request_writer_init(&p.writer, requests, 0, &replies->ring[SLOT][GENERATION]);
	BH_ASSERT(reply_reader_init(&p.reader, replies, (uint64_t)region_bytes(fds.replies), 0,
				    SLOT, GENERATION));
	p.bell = (struct doorbell){ .fd = fds.consumer_bell, .sleeper = &state->consumer_sleep };
	p.slab = (uint8_t *)requests + requests->slab_offset;
	sleeper = (struct sleeper){ &state->producer_sleep, fds.producer_bell,
				    &state->producer_sleeps, &state->producer_lost, true };
	rng_seed(&rng, seed);
	produce(&p, &sleeper, &rng);
	_exit(0);
}

/* ---- parent ---- */

static int must_create(const char *name, uint64_t bytes)
{
	int fd = region_create(name, bytes);

	if (fd < 0)
		fatal(EX_OSERR, "ring_stress: cannot create a segment: errno %d", -fd);
	return fd;
}

static void create_link(void)
{
	fds.requests = must_create("requests", request_segment_bytes(1, RING, SLAB));
	fds.replies = must_create("replies", reply_segment_bytes(RING));
	fds.state = must_create("state", 65536);
	fds.producer_bell = doorbell_create();
	fds.consumer_bell = doorbell_create();
	requests = must_map(fds.requests, true);
	replies = must_map(fds.replies, true);
	state = must_map(fds.state, true);
	request_segment_init(requests, SLOT, GENERATION, 1, RING, SLAB);
	reply_segment_init(replies, 0, RING);
	reply_ring_begin(replies, SLOT, GENERATION);
}

/* consumer: seed 0 */
static pid_t start(bool consumer, uint64_t seed)
{
	pid_t parent = getpid(), pid = fork();

	if (pid != 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent)
		_exit(1);
	pin(consumer ? 1 : 0);
	if (consumer)
		run_consumer();
	run_producer(seed);
}

/* Returns false if the consumer had died of anything else than our SIGKILL. */
static bool kill_consumer(pid_t pid)
{
	int status;

	kill(pid, SIGKILL);
	if (waitpid(pid, &status, 0) == pid && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL)
		return true;
	printf("the consumer ended with status %#x\n", (unsigned)status);
	return false;
}

/* True if the producer has ended; *failed is set unless it ended well. */
static bool producer_done(pid_t producer, bool *failed)
{
	int status;

	if (waitpid(producer, &status, WNOHANG) != producer)
		return false;
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
		printf("the producer ended with status %#x\n", (unsigned)status);
		*failed = true;
	}
	return true;
}

/* Lets them run until the given time, the producer's end, or the first lost wake-up. */
static bool let_run(pid_t producer, uint64_t until_ms, bool *failed)
{
	while (clock_mono_ms() < until_ms && !state->producer_lost && !state->consumer_lost) {
		if (producer_done(producer, failed))
			return true;
		usleep(2000);
	}
	return false;
}

static bool report(unsigned kills, uint64_t seed)
{
	uint64_t count = state->copy[state->version % 2].count;
	uint64_t lost = state->producer_lost + state->consumer_lost;

	printf("ring_stress: %llu requests executed, %llu answered, %u kills, %llu + %llu sleeps, "
	       "%llu lost wake-ups, seed %llu\n",
	       (unsigned long long)count, (unsigned long long)state->answered, kills,
	       (unsigned long long)state->producer_sleeps,
	       (unsigned long long)state->consumer_sleeps, (unsigned long long)lost,
	       (unsigned long long)seed);
	return lost == 0 && count == state->answered && count > 0 && kills > 0;
}

int main(int argc, char **argv)
{
	uint64_t seconds = argc > 1 ? strtoull(argv[1], NULL, 10) : 5;
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : clock_mono_ns();
	uint64_t begun = clock_mono_ms();
	bool failed = false, done = false;
	pid_t producer, consumer;
	unsigned kills = 0;
	struct rng rng;

	rng_seed(&rng, seed);
	create_link();
	producer = start(false, seed);
	consumer = start(true, 0);
	while (!failed && !done && clock_mono_ms() < begun + seconds * 500) {
		usleep((useconds_t)rng_below(&rng, KILL_EVERY_US_MAX));
		failed = !kill_consumer(consumer);
		consumer = start(true, 0);
		kills++;
		done = producer_done(producer, &failed);
	}
	if (!failed && !done)
		done = let_run(producer, begun + seconds * 1000, &failed);
	state->stop = true;
	doorbell_kick(fds.producer_bell);
	if (!done && !let_run(producer, clock_mono_ms() + WAIT_MS, &failed)) {
		printf("the producer does not get its last replies\n");
		kill(producer, SIGKILL);
		waitpid(producer, NULL, 0);
		failed = true;
	}
	failed |= !kill_consumer(consumer);
	return report(kills, seed) && !failed ? EXIT_SUCCESS : EXIT_FAILURE;
}
