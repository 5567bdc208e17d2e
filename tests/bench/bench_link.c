/* Nanoseconds per round through a link, in one process: the proxy's side writes a request, the
 * worker's side reads it and loads its body, writes a reply, the proxy's side reads that. No other
 * process, no sleeping, warm caches: this is the cost of the code, not of moving cache lines
 * between cores. Each figure is the best of many slices, so that other load on the machine does not
 * show.
 *
 *   bench_link [rounds]
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/link.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/region.h"

enum { RING = 1 << 20, SLAB = 1 << 20, BATCH = 16, SLOT = 0, GENERATION = 1 };
enum { PROXIES = 4, SLICES = 200 };

struct bench {
	struct request_segment *requests;
	struct reply_segment *replies;
	struct request_writer writer;
	struct request_reader reader;
	struct reply_reader reply_reader;
	struct request_body body;
	struct sleep_word sleep;
	struct doorbell bell;
	uint64_t applied, reply_tail, reply_head;
	uint64_t sum; /* keeps the work from being optimised away */
};

static void *segment(uint64_t bytes)
{
	int fd = region_create("bench", bytes);
	void *base = fd >= 0 ? region_map(fd, 0, bytes, true) : NULL;

	if (base == NULL)
		fatal(EX_OSERR, "bench_link: cannot map %llu bytes", (unsigned long long)bytes);
	return base;
}

static void bench_open(struct bench *b)
{
	uint64_t request_bytes = request_segment_bytes(1, RING, SLAB);
	uint64_t reply_bytes = reply_segment_bytes(RING);

	memset(b, 0, sizeof(*b));
	b->requests = segment(request_bytes);
	b->replies = segment(reply_bytes);
	request_segment_init(b->requests, SLOT, GENERATION, 1, RING, SLAB);
	reply_segment_init(b->replies, 0, RING);
	reply_ring_begin(b->replies, SLOT, GENERATION);
	request_writer_init(&b->writer, b->requests, 0, &b->replies->ring[SLOT][GENERATION]);
	BH_ASSERT(request_reader_init(&b->reader, b->requests, request_bytes, 0, SLOT, GENERATION));
	BH_ASSERT(
		reply_reader_init(&b->reply_reader, b->replies, reply_bytes, 0, SLOT, GENERATION));
	request_body_init(&b->body);
	b->bell.fd = doorbell_create();
	b->bell.sleeper = &b->sleep;
}

static void proxy_sends(struct bench *b, uint64_t token, const struct request_source *args,
			uint32_t argc)
{
	struct request_head head = {
		.kind = REQUEST_SINGLE,
		.token = token,
		.argc = argc,
		.resp = 2,
		.body_bytes = (uint32_t)request_body_bytes(args, argc),
	};

	BH_ASSERT(request_writer_put(&b->writer, &head, args));
	request_writer_publish(&b->writer);
}

static void worker_turn(struct bench *b)
{
	static const char ok[] = "+OK\r\n";
	uint64_t tail = request_reader_tail(&b->reader);
	struct request_head head;

	while (request_ring_next(&b->reader, tail, &b->applied, &head) == RING_RECORD) {
		struct reply_head reply = { .kind = REPLY_INLINE,
					    .token = head.token,
					    .len = sizeof(ok) - 1 };

		BH_ASSERT(request_body_load(&b->reader, b->applied, &head, &b->body));
		b->sum += b->body.argv[head.argc - 1].ptr[0];
		BH_ASSERT(reply_ring_room(b->replies, b->reply_tail,
					  reply_head_load(b->reader.ring)) >=
			  2 * reply_record_bytes(reply.len));
		b->reply_tail =
			reply_ring_write(b->replies, SLOT, GENERATION, b->reply_tail, &reply, ok);
		b->applied += head.bytes;
	}
	reply_ring_consume(b->replies, SLOT, GENERATION, b->applied);
	reply_ring_publish(b->replies, SLOT, GENERATION, b->reply_tail);
}

static void proxy_receives(struct bench *b)
{
	uint64_t tail = reply_reader_tail(&b->reply_reader);
	struct reply_head head;
	const uint8_t *payload;

	while (reply_ring_next(&b->reply_reader, tail, &b->reply_head, &head, &payload) ==
	       RING_RECORD) {
		b->sum += head.token + payload[0];
		b->reply_head += head.bytes;
	}
	reply_reader_release(b->requests, 0, b->reply_head);
}

/* ---- measuring ---- */

static void round_batch(struct bench *b, uint64_t i, const struct request_source *args)
{
	for (unsigned j = 0; j < BATCH; j++)
		proxy_sends(b, i + j, args, 3);
	doorbell_ring(&b->bell);
	worker_turn(b);
	doorbell_ring(&b->bell);
	proxy_receives(b);
}

static void bench_rounds(struct bench *b, const char *what, uint32_t value_bytes, uint64_t rounds)
{
	static uint8_t value[REQUEST_INLINE_MAX];
	const struct request_source args[3] = { { "SET", 3, 0 },
						{ "key:000000012345", 16, 0 },
						{ value, value_bytes, 0 } };
	double best = 1e9;

	for (unsigned slice = 0; slice < SLICES; slice++) {
		uint64_t begun = clock_mono_ns();
		double ns;

		for (uint64_t i = 0; i < rounds / SLICES; i += BATCH)
			round_batch(b, i, args);
		ns = (double)(clock_mono_ns() - begun) / (double)(rounds / SLICES);
		best = ns < best ? ns : best;
	}
	printf("%-44s %7.1f ns\n", what, best);
}

/* Times of single batches, so the figures hold a share of the clock's own 25 ns. */
static void bench_halves(struct bench *b, uint64_t rounds)
{
	const struct request_source args[3] = { { "SET", 3, 0 },
						{ "key:000000012345", 16, 0 },
						{ "0123456789012345", 16, 0 } };
	uint64_t best[3] = { UINT64_MAX, UINT64_MAX, UINT64_MAX };

	for (uint64_t i = 0; i < rounds / BATCH; i++) {
		uint64_t t[4];

		t[0] = clock_mono_ns();
		for (unsigned j = 0; j < BATCH; j++)
			proxy_sends(b, j, args, 3);
		t[1] = clock_mono_ns();
		worker_turn(b);
		t[2] = clock_mono_ns();
		proxy_receives(b);
		t[3] = clock_mono_ns();
		for (unsigned k = 0; k < 3; k++)
			if (t[k + 1] - t[k] < best[k])
				best[k] = t[k + 1] - t[k];
	}
	printf("  of it: send %.1f, next + load + reply %.1f, receive %.1f ns\n",
	       (double)best[0] / BATCH, (double)best[1] / BATCH, (double)best[2] / BATCH);
}

typedef void part_fn(struct bench *b, unsigned i);

static struct proxypage pages[PROXIES];
static const struct proxypage *const all_pages[PROXIES] = { &pages[0], &pages[1], &pages[2],
							    &pages[3] };

static inline void part_ring(struct bench *b, unsigned i)
{
	(void)i;
	doorbell_ring(&b->bell);
}

static inline void part_horizon(struct bench *b, unsigned i)
{
	b->sum += bakery_horizon(all_pages, PROXIES, i % BH_SHARDS_MAX);
}

static inline void part_ticket(struct bench *b, unsigned i)
{
	uint64_t key = bakery_begin(&pages[0], all_pages, PROXIES, 0);

	bakery_sent(&pages[0], i % BH_SHARDS_MAX, key);
	bakery_end(&pages[0]);
	b->sum += key;
}

static inline void bench_part(struct bench *b, const char *what, part_fn *part, uint64_t rounds)
{
	double best = 1e9;

	for (unsigned slice = 0; slice < SLICES; slice++) {
		uint64_t begun = clock_mono_ns();
		double ns;

		for (unsigned i = 0; i < rounds / SLICES; i++)
			part(b, i);
		ns = (double)(clock_mono_ns() - begun) / (double)(rounds / SLICES);
		best = ns < best ? ns : best;
	}
	printf("%-44s %7.1f ns\n", what, best);
}

int main(int argc, char **argv)
{
	uint64_t rounds = argc > 1 ? strtoull(argv[1], NULL, 10) : 4000000;
	static struct bench b;

	if (rounds < SLICES * BATCH)
		fatal(EX_USAGE, "usage: bench_link [rounds >= %d]", SLICES * BATCH);
	rounds -= rounds % (SLICES * BATCH);
	bench_open(&b);
	bench_rounds(&b, "round, SET key value(16), batches of 16", 16, rounds);
	if (REQUEST_INLINE_MAX > 1024)
		bench_rounds(&b, "round, SET key value(1024), batches of 16", 1024, rounds);
	bench_halves(&b, rounds);
	bench_part(&b, "doorbell_ring, consumer awake", part_ring, rounds);
	bench_part(&b, "bakery_horizon, 4 proxies", part_horizon, rounds);
	bench_part(&b, "bakery_begin, _sent, _end", part_ticket, rounds);
	return b.sum == 0;
}
