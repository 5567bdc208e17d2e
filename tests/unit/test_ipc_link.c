#include "bulkhead/ipc/link.h"

#include <errno.h>
#include <string.h>

#include "test_base.h"
#include "test_child.h"
#include "test_ipc_link.h"

#define RING 1024u
#define SLAB 65536u

static struct test_link l;

static enum ring_result next(struct request_head *head)
{
	return request_ring_next(&l.reader, request_reader_tail(&l.reader), &l.applied, head);
}

static void done_with(const struct request_head *head)
{
	l.applied += head->bytes;
	reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, l.applied);
}

/* ---- segments ---- */

START_TEST(test_sizes)
{
	ck_assert(link_sizes_valid(1, 1024, 0));
	ck_assert(link_sizes_valid(64, LINK_RING_BYTES_MAX, LINK_SLAB_BYTES_MAX));
	ck_assert(!link_sizes_valid(0, 1024, 0));
	ck_assert(!link_sizes_valid(65, 1024, 0));
	ck_assert(!link_sizes_valid(1, 512, 0));
	ck_assert(!link_sizes_valid(1, 1025, 0));
	ck_assert(!link_sizes_valid(1, 3072, 0));
	ck_assert(!link_sizes_valid(1, 2u * LINK_RING_BYTES_MAX, 0));
	ck_assert(!link_sizes_valid(1, 1024, 4096));
	ck_assert(!link_sizes_valid(1, 1024, LINK_SLAB_BYTES_MAX + 65536));
	ck_assert_uint_eq(request_segment_bytes(1, 1024, 0), 131072);
	ck_assert_uint_eq(request_segment_bytes(64, 1024, 65536), 196608);
	ck_assert_uint_eq(request_segment_bytes(2, 65536, 65536), 262144);
	ck_assert_uint_eq(reply_segment_bytes(1024), 131072);
	ck_assert_uint_eq(reply_segment_bytes(4096), 65536 + 64 * 4096);
}
END_TEST

static bool reader_takes(const struct request_segment *seg, uint64_t bytes)
{
	struct request_reader r;

	return request_reader_init(&r, seg, bytes, LINK_SHARD, LINK_SLOT, LINK_GENERATION);
}

START_TEST(test_request_header_is_validated)
{
	struct request_segment *seg, good;
	struct request_reader r;
	uint64_t bytes;

	link_open(&l, RING, SLAB, 0, 0);
	seg = l.requests;
	bytes = l.request_bytes;
	UNPOISON(seg, bytes);
	memcpy(&good, seg, sizeof(good));
	ck_assert(reader_takes(seg, bytes));
	ck_assert(!reader_takes(seg, bytes - 65536));
	ck_assert(!reader_takes(seg, bytes + 65536));
	ck_assert(!reader_takes(seg, 4096));
	ck_assert(!request_reader_init(&r, seg, bytes, LINK_SHARDS, LINK_SLOT, LINK_GENERATION));
	ck_assert(!request_reader_init(&r, seg, bytes, LINK_SHARD, 0, LINK_GENERATION));
	ck_assert(!request_reader_init(&r, seg, bytes, LINK_SHARD, LINK_SLOT, 1));
#define REFUSED_WITH(member, value) \
	do { \
		seg->member = (value); \
		ck_assert_msg(!reader_takes(seg, bytes), "%s", #member " = " #value); \
		memcpy(seg, &good, sizeof(good)); \
	} while (0)
	REFUSED_WITH(magic, 0);
	REFUSED_WITH(abi, BH_ABI + 1);
	REFUSED_WITH(shards, 0);
	REFUSED_WITH(shards, BH_SHARDS_MAX + 1);
	REFUSED_WITH(shards, UINT32_MAX);
	REFUSED_WITH(ring_bytes, 0);
	REFUSED_WITH(ring_bytes, RING * 128);
	REFUSED_WITH(ring_bytes, RING + 1);
	REFUSED_WITH(ring_bytes, 0x80000000u);
	REFUSED_WITH(slab_bytes, SLAB + 65536);
	REFUSED_WITH(slab_bytes, UINT64_MAX);
	REFUSED_WITH(slab_bytes, 0);
	REFUSED_WITH(slab_offset, 0);
	REFUSED_WITH(slab_offset, UINT64_MAX - 63);
	ck_assert(reader_takes(seg, bytes));
	link_close(&l);
}
END_TEST

/* A proxy that changes its header after the worker has looked only harms itself. */
START_TEST(test_reader_keeps_its_own_sizes)
{
	const struct request_source args[] = { { "GET", 3, 0 }, { "k", 1, 0 } };
	struct request_head head = link_head(args, 2);

	link_open(&l, RING, SLAB, 0, 0);
	ck_assert(request_writer_put(&l.writer, &head, args));
	request_writer_publish(&l.writer);
	UNPOISON(l.requests, 64);
	memset(l.requests, 0xff, 64);
	POISON(l.requests, 64);
	ck_assert_int_eq(next(&head), RING_RECORD);
	ck_assert(request_body_load(&l.reader, l.applied, &head, &l.body));
	ck_assert_ptr_null(request_slab_at(&l.reader, SLAB / SLAB_UNIT, 1));
	link_close(&l);
}
END_TEST

START_TEST(test_reply_header_is_validated)
{
	struct reply_reader r;

	link_open(&l, RING, SLAB, 0, 0);
#define TAKES(bytes, shard) \
	reply_reader_init(&r, l.replies, (bytes), (shard), LINK_SLOT, LINK_GENERATION)
	ck_assert(TAKES(l.reply_bytes, LINK_SHARD));
	ck_assert(!TAKES(l.reply_bytes, LINK_SHARD + 1));
	ck_assert(!TAKES(l.reply_bytes + 65536, LINK_SHARD));
	ck_assert(!TAKES(64, LINK_SHARD));
	l.replies->ring_bytes = RING - 1;
	ck_assert(!TAKES(l.reply_bytes, LINK_SHARD));
	l.replies->ring_bytes = RING * 2;
	ck_assert(!TAKES(l.reply_bytes, LINK_SHARD));
	l.replies->ring_bytes = RING;
	l.replies->abi++;
	ck_assert(!TAKES(l.reply_bytes, LINK_SHARD));
	link_close(&l);
}
END_TEST

/* ---- requests, as they should be ---- */

START_TEST(test_request_arrives_as_sent)
{
	const struct request_source args[] = {
		{ "SET", 3, 0 }, { "", 0, 0 }, { NULL, 100, 5 }, { "0123456789abcdefg", 17, 0 }
	};
	struct request_head head = link_head(args, 4), got;

	link_open(&l, RING, SLAB, 0, 0);
	memset(l.slab + 5 * SLAB_UNIT, 'v', 100);
	head.kind = REQUEST_MULTI;
	head.command = 3;
	head.token = 11;
	head.order = 12;
	head.shards = 7;
	head.client_id = 13;
	head.db = 15;
	head.resp = 3;
	head.flags = REQUEST_NO_TOUCH;
	head.home = 1;
	ck_assert_int_eq(next(&got), RING_EMPTY);
	ck_assert(request_writer_put(&l.writer, &head, args));
	ck_assert_int_eq(next(&got), RING_EMPTY); /* not published */
	request_writer_publish(&l.writer);
	ck_assert_int_eq(next(&got), RING_RECORD);
	head.bytes = request_record_bytes(head.body_bytes);
	ck_assert_mem_eq(&got, &head, sizeof(head));
	ck_assert(request_body_load(&l.reader, l.applied, &got, &l.body));
	ck_assert_uint_eq(l.body.argc, 4);
	for (uint32_t i = 0; i < 4; i++) {
		ck_assert_uint_eq(l.body.argv[i].len, args[i].len);
		if (args[i].unit == 0)
			ck_assert_mem_eq(l.body.argv[i].ptr, args[i].data, args[i].len);
	}
	ck_assert_ptr_eq(l.body.argv[2].ptr, l.slab + 5 * SLAB_UNIT);
	memset(l.ring, 0xee, RING); /* inline arguments are private copies */
	ck_assert_mem_eq(l.body.argv[3].ptr, "0123456789abcdefg", 17);
	done_with(&got);
	ck_assert_int_eq(next(&got), RING_EMPTY);
	link_close(&l);
}
END_TEST

START_TEST(test_no_arguments)
{
	struct request_head head = link_head(NULL, 0), got;

	link_open(&l, RING, SLAB, 0, 0);
	ck_assert(request_writer_put(&l.writer, &head, NULL));
	request_writer_publish(&l.writer);
	ck_assert_int_eq(next(&got), RING_RECORD);
	ck_assert_uint_eq(got.bytes, 64);
	ck_assert(request_body_load(&l.reader, l.applied, &got, &l.body));
	ck_assert_uint_eq(l.body.argc, 0);
	link_close(&l);
}
END_TEST

START_TEST(test_body_in_the_slab)
{
	static char bytes[60];
	struct request_source args[8];
	struct request_head head, got;

	link_open(&l, RING, SLAB, 0, 0);
	memset(bytes, 'x', sizeof(bytes));
	for (uint32_t i = 0; i < 8; i++)
		args[i] = (struct request_source){ bytes, (uint32_t)sizeof(bytes) - i, 0 };
	head = link_head(args, 8);
	ck_assert_uint_gt(head.body_bytes, request_inline_body_max(&l.writer));
	head.body_unit = 9;
	request_body_write(l.slab + 9 * SLAB_UNIT, head.body_bytes, args, head.argc);
	ck_assert(request_writer_put(&l.writer, &head, args));
	request_writer_publish(&l.writer);
	ck_assert_int_eq(next(&got), RING_RECORD);
	ck_assert_uint_eq(got.bytes, 64);
	ck_assert(request_body_load(&l.reader, l.applied, &got, &l.body));
	memset(l.slab, 0, SLAB);
	for (uint32_t i = 0; i < 8; i++) {
		ck_assert_uint_eq(l.body.argv[i].len, args[i].len);
		ck_assert_mem_eq(l.body.argv[i].ptr, bytes, args[i].len);
	}
	link_close(&l);
}
END_TEST

START_TEST(test_ring_fills_and_drains)
{
	struct request_head head = link_head(NULL, 0), got;
	unsigned written = 0, read = 0;

	link_open(&l, RING, SLAB, 0, 0);
	for (; request_writer_put(&l.writer, &head, NULL); written++)
		request_writer_publish(&l.writer);
	ck_assert_uint_eq(written, RING / 64);
	ck_assert(!request_writer_fits(&l.writer, 64));
	ck_assert_ptr_null(request_writer_reserve(&l.writer, 64));
	ck_assert_int_eq(next(&got), RING_RECORD);
	l.applied += got.bytes; /* executed, but not yet given back */
	ck_assert(!request_writer_fits(&l.writer, 64));
	reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, l.applied);
	ck_assert(request_writer_fits(&l.writer, 64));
	ck_assert(!request_writer_fits(&l.writer, 80));
	for (read = 1; next(&got) == RING_RECORD; read++)
		done_with(&got);
	ck_assert_uint_eq(read, written);
	ck_assert(request_writer_fits(&l.writer, RING / 4));
	link_close(&l);
}
END_TEST

START_TEST(test_consumed_space_waits_for_unread_replies)
{
	struct request_head head = link_head(NULL, 0);

	link_open(&l, RING, SLAB, 0, 0);
	while (request_writer_put(&l.writer, &head, NULL))
		request_writer_publish(&l.writer);
	reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX, reply_ring_bytes_for(RING) / 2 + 16);
	reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, RING);
	ck_assert(!request_writer_fits(&l.writer, 64));
	ck_assert_uint_eq(l.writer.consumed, RING); /* which limits what can be withdrawn */
	l.writer.ring->reply_head = 16;
	ck_assert(request_writer_fits(&l.writer, RING / 4));
	link_close(&l);
}
END_TEST

/* A worker gone wrong must not make the proxy overwrite what it still needs. */
START_TEST(test_writer_distrusts_consumed)
{
	struct request_head head = link_head(NULL, 0);
	_Atomic uint64_t *consumed;

	link_open(&l, RING, SLAB, 0, 0);
	consumed = &l.replies->ring[LINK_SLOT][LINK_INDEX].consumed;
	while (request_writer_put(&l.writer, &head, NULL))
		request_writer_publish(&l.writer);
	*consumed = RING + 64;
	ck_assert(!request_writer_fits(&l.writer, 64));
	*consumed = UINT64_MAX - 63;
	ck_assert(!request_writer_fits(&l.writer, 64));
	*consumed = 128;
	ck_assert(request_writer_fits(&l.writer, 128));
	ck_assert(request_writer_put(&l.writer, &head, NULL));
	request_writer_publish(&l.writer);
	*consumed = 64; /* backwards */
	ck_assert(request_writer_fits(&l.writer, 64));
	ck_assert(!request_writer_fits(&l.writer, 128));
	link_close(&l);
}
END_TEST

START_TEST(test_positions_of_another_generation_are_void)
{
	struct request_head head = link_head(NULL, 0);
	struct reply_head reply = { .kind = REPLY_INLINE };
	struct request_writer w;
	struct reply_reader r;

	link_open(&l, RING, SLAB, 0, 0);
	reply_ring_begin(l.replies, LINK_SLOT, LINK_GENERATION - BH_RING_GENERATIONS);
	reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, 512);
	reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX, 512);
	UNPOISON(l.requests, 64);
	request_writer_init(&w, l.requests, LINK_SHARD, &l.replies->ring[LINK_SLOT][LINK_INDEX]);
	ck_assert(reply_reader_init(&r, l.replies, l.reply_bytes, LINK_SHARD, LINK_SLOT,
				    LINK_GENERATION));
	for (unsigned i = 0; i < RING / 64; i++) {
		ck_assert(request_writer_put(&w, &head, NULL));
		request_writer_publish(&w);
	}
	ck_assert(!request_writer_fits(&w, 64));
	ck_assert_uint_eq(reply_reader_tail(&r), 0);

	reply_ring_begin(l.replies, LINK_SLOT, LINK_GENERATION);
	ck_assert(!request_writer_fits(&w, 64));
	reply_ring_consume(l.replies, LINK_SLOT, LINK_INDEX, 64);
	ck_assert(request_writer_fits(&w, 64));
	ck_assert_uint_eq(reply_reader_tail(&r), 0);
	reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX,
			   reply_ring_write(l.replies, LINK_SLOT, LINK_INDEX, 0, &reply, NULL));
	ck_assert_uint_eq(reply_reader_tail(&r), 32);
	link_close(&l);
}
END_TEST

static void put_too_large(void)
{
	link_open(&l, RING, SLAB, 0, 0);
	request_writer_reserve(&l.writer, RING / 4 + 16);
}

static void put_wrong_body_bytes(void)
{
	const struct request_source args[] = { { "GET", 3, 0 } };
	struct request_head head = link_head(args, 1);

	link_open(&l, RING, SLAB, 0, 0);
	head.body_bytes++;
	request_writer_put(&l.writer, &head, args);
}

static void put_long_inline(void)
{
	static char bytes[REQUEST_INLINE_MAX];
	const struct request_source args[] = { { bytes, REQUEST_INLINE_MAX, 0 } };
	struct request_head head = link_head(args, 1);

	link_open(&l, RING * 64, SLAB, 0, 0);
	request_writer_put(&l.writer, &head, args);
}

START_TEST(test_misuse_by_the_proxy_panics)
{
	void (*const misuse[])(void) = { put_too_large, put_wrong_body_bytes, put_long_inline };
	struct child c;

	for (unsigned i = 0; i < 3; i++) {
		child_run(&c, misuse[i]);
		assert_killed_by(&c, SIGABRT);
	}
}
END_TEST

/* ---- hostile heads ---- */

static const struct request_source hostile_args[] = { { "SET", 3, 0 }, { "k", 1, 0 } };

/* A valid record at the start of the ring, which the caller then spoils. */
static struct request_head *published_record(void)
{
	struct request_head head = link_head(hostile_args, 2);

	l.applied = 0;
	l.writer.tail = l.writer.consumed = l.writer.reusable = 0;
	BH_ASSERT(request_writer_put(&l.writer, &head, hostile_args));
	request_writer_publish(&l.writer);
	return (struct request_head *)(void *)l.ring;
}

#define VIOLATES(...) \
	do { \
		struct request_head *h = published_record(), got; \
		ck_assert_int_eq(next(&got), RING_RECORD); \
		__VA_ARGS__; \
		ck_assert_msg(next(&got) == RING_VIOLATION, "%s", #__VA_ARGS__); \
	} while (0)

START_TEST(test_malformed_heads)
{
	link_open(&l, RING, SLAB, 0, 0);
	VIOLATES(h->bytes = 0);
	VIOLATES(h->bytes = 16);
	VIOLATES(h->bytes += 1);
	VIOLATES(h->bytes += 16);
	VIOLATES(h->bytes -= 16);
	VIOLATES(h->bytes = UINT32_MAX);
	VIOLATES(h->bytes = RING * 2);
	VIOLATES(h->kind = REQUEST_PAD);
	VIOLATES(h->kind = REQUEST_PAD, h->bytes = RING);
	VIOLATES(h->kind = REQUEST_JOINT + 1);
	VIOLATES(h->kind = REQUEST_JOINT); /* not a member */
	VIOLATES(h->flags = REQUEST_GROUP);
	VIOLATES(h->kind = UINT16_MAX);
	VIOLATES(h->command = BH_COMMANDS_MAX);
	VIOLATES(h->db = BH_DBS);
	VIOLATES(h->resp = 0);
	VIOLATES(h->resp = 4);
	VIOLATES(h->flags = 0x8000);
	VIOLATES(h->kind = REQUEST_MULTI, h->shards = 0);
	VIOLATES(h->kind = REQUEST_MULTI, h->shards = 1);
	VIOLATES(h->kind = REQUEST_MULTI, h->shards = 2 | 1ull << LINK_SHARDS);
	VIOLATES(h->argc = 3);
	VIOLATES(h->argc = UINT32_MAX);
	VIOLATES(h->argc = REQUEST_ARGC_MAX + 1);
	VIOLATES(h->argc = 0x20000001); /* 8 * argc overflows 32 bits */
	VIOLATES(h->body_bytes += 16);
	VIOLATES(h->body_bytes = UINT32_MAX);
	VIOLATES(h->body_bytes = UINT32_MAX - 63); /* the record's size overflows 32 bits */
	VIOLATES(h->body_unit = 1); /* a record with its body in the slab is the head alone */
	VIOLATES(h->body_unit = 1, h->bytes = 64, h->body_bytes = SLAB);
	VIOLATES(h->body_unit = SLAB / SLAB_UNIT, h->bytes = 64);
	VIOLATES(h->body_unit = UINT32_MAX, h->bytes = 64, h->body_bytes = UINT32_MAX);
	link_close(&l);
}
END_TEST

START_TEST(test_malformed_positions)
{
	struct request_head got;

	link_open(&l, RING, SLAB, 0, 0);
	published_record();
#define TAIL_VIOLATES(value) \
	do { \
		l.requests->ring[LINK_SHARD].tail = (value); \
		ck_assert_msg(next(&got) == RING_VIOLATION, "tail = %s", #value); \
	} while (0)
	TAIL_VIOLATES(1);
	TAIL_VIOLATES(8);
	TAIL_VIOLATES(16);
	TAIL_VIOLATES(64); /* cuts the record off */
	TAIL_VIOLATES(RING + 16);
	TAIL_VIOLATES(UINT64_MAX - 15); /* backwards */
	TAIL_VIOLATES(1ull << 32);
	link_close(&l);
}
END_TEST

START_TEST(test_pads)
{
	struct request_head head = link_head(NULL, 0), got, *pad;

	/* 48 bytes left: too few for a head, so only a PAD may be there, and it is not read
	 * beyond. */
	link_open(&l, RING, SLAB, RING - 48, 0);
	ck_assert(request_writer_put(&l.writer, &head, NULL));
	request_writer_publish(&l.writer);
	pad = (struct request_head *)(void *)(l.ring + RING - 48);
	ck_assert_uint_eq(pad->bytes, 48);
	ck_assert_int_eq(next(&got), RING_RECORD);
	ck_assert_uint_eq(l.applied, RING);
	l.applied = RING - 48;
	pad->bytes = 32; /* a PAD goes to the very end */
	ck_assert_int_eq(next(&got), RING_VIOLATION);
	pad->bytes = 64;
	ck_assert_int_eq(next(&got), RING_VIOLATION);
	pad->bytes = 48;
	pad->kind = REQUEST_SINGLE;
	ck_assert_int_eq(next(&got), RING_VIOLATION);
	pad->kind = REQUEST_PAD;
	((struct request_head *)(void *)l.ring)->kind = REQUEST_PAD; /* a second one */
	ck_assert_int_eq(next(&got), RING_VIOLATION);
	link_close(&l);

	/* A ring of nothing but one PAD is strange but harmless. */
	link_open(&l, RING, SLAB, 0, 0);
	pad = (struct request_head *)(void *)l.ring;
	*pad = (struct request_head){ .bytes = RING, .kind = REQUEST_PAD };
	l.requests->ring[LINK_SHARD].tail = RING;
	ck_assert_int_eq(next(&got), RING_EMPTY);
	ck_assert_uint_eq(l.applied, RING);
	link_close(&l);
}
END_TEST

/* ---- hostile bodies ---- */

#define BODY_VIOLATES(...) \
	do { \
		struct request_head *h = published_record(), got; \
		struct request_arg *t = (struct request_arg *)(void *)(h + 1); \
		ck_assert_int_eq(next(&got), RING_RECORD); \
		ck_assert(request_body_load(&l.reader, 0, &got, &l.body)); \
		__VA_ARGS__; \
		ck_assert_msg(!request_body_load(&l.reader, 0, &got, &l.body), "%s", \
			      #__VA_ARGS__); \
		ck_assert_uint_eq(l.body.argc, 0); \
	} while (0)

START_TEST(test_malformed_argument_tables)
{
	link_open(&l, RING, SLAB, 0, 0);
	BODY_VIOLATES(t[0].len = 4); /* more inline bytes than there are */
	BODY_VIOLATES(t[1].len = 0); /* fewer */
	BODY_VIOLATES(t[0].len = UINT32_MAX);
	BODY_VIOLATES(t[0].len = UINT32_MAX - 2, t[1].len = 7); /* right only modulo 2^32 */
	BODY_VIOLATES(t[0].len = REQUEST_INLINE_MAX);
	BODY_VIOLATES(t[0].unit = 1); /* its 3 bytes are left over */
	BODY_VIOLATES(t[0] = (struct request_arg){ SLAB, 1 }, t[1].len = 4);
	BODY_VIOLATES(t[0] = (struct request_arg){ SLAB - SLAB_UNIT + 1, 1 }, t[1].len = 4);
	BODY_VIOLATES(t[0] = (struct request_arg){ 1, SLAB / SLAB_UNIT }, t[1].len = 4);
	BODY_VIOLATES(t[0] = (struct request_arg){ 0, SLAB / SLAB_UNIT + 1 }, t[1].len = 4);
	BODY_VIOLATES(t[0] = (struct request_arg){ UINT32_MAX, UINT32_MAX }, t[1].len = 4);
	link_close(&l);
}
END_TEST

START_TEST(test_slab_bounds)
{
	link_open(&l, RING, SLAB, 0, 0);
	ck_assert_ptr_eq(request_slab_at(&l.reader, 1, SLAB - SLAB_UNIT), l.slab + SLAB_UNIT);
	ck_assert_ptr_null(request_slab_at(&l.reader, 1, SLAB - SLAB_UNIT + 1));
	ck_assert_ptr_null(request_slab_at(&l.reader, 0, 1));
	ck_assert_ptr_nonnull(request_slab_at(&l.reader, SLAB / SLAB_UNIT, 0));
	ck_assert_ptr_null(request_slab_at(&l.reader, SLAB / SLAB_UNIT + 1, 0));
	ck_assert_ptr_null(request_slab_at(&l.reader, UINT32_MAX, UINT32_MAX));
	link_close(&l);
}
END_TEST

START_TEST(test_body_memory_shrinks_again)
{
	const uint32_t argc = 200000;
	struct request_source *args = calloc(argc, sizeof(*args));
	struct request_head head = link_head(args, argc), got;

	link_open(&l, RING, 32 * SLAB, 0, 0);
	head.body_unit = 1;
	request_body_write(l.slab + SLAB_UNIT, head.body_bytes, args, head.argc);
	ck_assert(request_writer_put(&l.writer, &head, args));
	request_writer_publish(&l.writer);
	ck_assert_int_eq(next(&got), RING_RECORD);
	ck_assert(request_body_load(&l.reader, l.applied, &got, &l.body));
	ck_assert_uint_eq(l.body.argc, argc);
	ck_assert_uint_gt(l.body.capacity, 1 << 20);
	published_record();
	ck_assert_int_eq(next(&got), RING_RECORD);
	ck_assert(request_body_load(&l.reader, l.applied, &got, &l.body));
	ck_assert_uint_le(l.body.capacity, 1 << 20);
	free(args);
	link_close(&l);
}
END_TEST

/* ---- replies ---- */

static void reply(uint16_t kind, const void *payload, uint32_t len)
{
	struct reply_head head = { .kind = kind, .token = len, .len = len, .usec = 5 };

	l.reply_tail =
		reply_ring_write(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail, &head, payload);
	reply_ring_publish(l.replies, LINK_SLOT, LINK_INDEX, l.reply_tail);
}

static enum ring_result next_reply(struct reply_head *head, const uint8_t **payload)
{
	return reply_ring_next(&l.reply_reader, reply_reader_tail(&l.reply_reader), &l.reply_head,
			       head, payload);
}

START_TEST(test_reply_arrives_as_written)
{
	struct reply_blob blob = { BH_ARENA_BASE, 1 << 20, 3 };
	struct reply_head head;
	const uint8_t *payload;

	link_open(&l, RING, SLAB, 0, UINT64_MAX - 31);
	ck_assert_int_eq(next_reply(&head, &payload), RING_EMPTY);
	reply(REPLY_INLINE, "+OK\r\n", 5);
	reply(REPLY_BLOB, &blob, sizeof(blob));
	reply(REPLY_SLOW, NULL, 0);
	ck_assert_int_eq(next_reply(&head, &payload), RING_RECORD);
	ck_assert_uint_eq(head.token, 5);
	ck_assert_uint_eq(head.usec, 5);
	ck_assert_mem_eq(payload, "+OK\r\n", 5);
	l.reply_head += head.bytes;
	ck_assert_int_eq(next_reply(&head, &payload), RING_RECORD);
	ck_assert_uint_eq(head.kind, REPLY_BLOB);
	ck_assert_uint_eq((uintptr_t)payload % _Alignof(struct reply_blob), 0);
	ck_assert_mem_eq(payload, &blob, sizeof(blob));
	l.reply_head += head.bytes;
	ck_assert_int_eq(next_reply(&head, &payload), RING_RECORD);
	l.reply_head += head.bytes;
	ck_assert_int_eq(next_reply(&head, &payload), RING_EMPTY);
	reply_reader_release(l.requests, LINK_SHARD, l.reply_head);
	ck_assert_uint_eq(reply_head_load(l.reader.ring), l.reply_tail);
	link_close(&l);
}
END_TEST

START_TEST(test_loans)
{
	int number[LINK_LOANS];

	link_open(&l, RING, SLAB, 0, 0);
	ck_assert_uint_eq(reply_loans_ended(l.reader.ring), 0);
	for (int i = 0; i < LINK_LOANS; i++) {
		number[i] = reply_loan_begin(l.requests, LINK_SHARD, 16 * (uint64_t)(i + 1));
		ck_assert_int_ge(number[i], 0);
	}
	ck_assert_int_eq(reply_loan_begin(l.requests, LINK_SHARD, 16 * (LINK_LOANS + 1)), -1);
	for (int i = 0; i < LINK_LOANS; i++)
		ck_assert(reply_is_lent(l.reader.ring, 16 * (uint64_t)(i + 1)));
	ck_assert(!reply_is_lent(l.reader.ring, 16 * (LINK_LOANS + 1)));
	reply_loan_end(l.requests, LINK_SHARD, number[7]);
	ck_assert_uint_eq(reply_loans_ended(l.reader.ring), 1);
	ck_assert(!reply_is_lent(l.reader.ring, 16 * 8));
	ck_assert(reply_is_lent(l.reader.ring, 16 * 7));
	ck_assert_int_eq(reply_loan_begin(l.requests, LINK_SHARD, 16 * 200), number[7]);
	ck_assert(reply_is_lent(l.reader.ring, 16 * 200));
	link_close(&l);
}
END_TEST

START_TEST(test_reply_room_and_hostile_reply_head)
{
	link_open(&l, RING, SLAB, 0, 0);
	ck_assert_uint_eq(reply_ring_room(l.replies, 0, 0), RING);
	ck_assert_uint_eq(reply_ring_room(l.replies, 100, 0), RING - 100);
	ck_assert_uint_eq(reply_ring_room(l.replies, RING, 0), 0);
	ck_assert_uint_eq(reply_ring_room(l.replies, 4, UINT64_MAX - 3), RING - 8);
	ck_assert_uint_eq(reply_ring_room(l.replies, RING + 1, 0), 0);
	ck_assert_uint_eq(reply_ring_room(l.replies, 0, 16), 0);
	ck_assert(reply_head_valid(l.replies, RING, 0));
	ck_assert(!reply_head_valid(l.replies, RING + 1, 0));
	ck_assert(!reply_head_valid(l.replies, 0, 16)); /* ahead of the tail */
	link_close(&l);
}
END_TEST

START_TEST(test_rest)
{
	enum { TICKS = 10, MUCH = 1 << 20 };
	struct ring_rest rest = { 0 };
	unsigned trims = 0;

	for (unsigned i = 0; i < 3 * TICKS; i++)
		trims += ring_rest_tick(&rest, MUCH, i >= TICKS);
	ck_assert_uint_eq(trims, 1); /* and not while it holds something, nor twice */
	for (unsigned i = 0; i < 3 * TICKS; i++)
		trims += ring_rest_tick(&rest, MUCH + 16, true);
	ck_assert_uint_eq(trims, 1); /* too little has gone through */
	for (unsigned i = 0; i < 3 * TICKS; i++)
		trims += ring_rest_tick(&rest, 2 * MUCH + i / 5 * 16, true);
	ck_assert_uint_eq(trims, 1); /* it is not still */
	for (unsigned i = 0; i < 3 * TICKS; i++)
		trims += ring_rest_tick(&rest, 3 * MUCH, true);
	ck_assert_uint_eq(trims, 2);
}
END_TEST

#define REPLY_VIOLATES(...) \
	do { \
		struct reply_head *h = (struct reply_head *)(void *)l.reply_ring, got; \
		const uint8_t *payload; \
		l.reply_tail = l.reply_head = 0; \
		reply(REPLY_INLINE, "+OK\r\n", 5); \
		ck_assert_int_eq(next_reply(&got, &payload), RING_RECORD); \
		ck_assert_uint_eq(h->bytes, 32); \
		__VA_ARGS__; \
		ck_assert_msg(next_reply(&got, &payload) == RING_VIOLATION, "%s", #__VA_ARGS__); \
	} while (0)

START_TEST(test_malformed_replies)
{
	link_open(&l, RING, SLAB, 0, 0);
	REPLY_VIOLATES(h->bytes = 0);
	REPLY_VIOLATES(h->bytes = 16);
	REPLY_VIOLATES(h->bytes += 1);
	REPLY_VIOLATES(h->bytes += 16);
	REPLY_VIOLATES(h->bytes = UINT32_MAX);
	REPLY_VIOLATES(h->len = 9);
	REPLY_VIOLATES(h->len = UINT32_MAX);
	REPLY_VIOLATES(h->len = UINT32_MAX - 23, h->bytes = 0);
	REPLY_VIOLATES(h->kind = REPLY_PAD);
	REPLY_VIOLATES(h->kind = REPLY__LAST + 1);
	REPLY_VIOLATES(h->kind = REPLY_BLOB);
	REPLY_VIOLATES(h->flags = REPLY_FLAGS_ALL + 1);
	REPLY_VIOLATES(l.replies->ring[LINK_SLOT][LINK_INDEX].tail = 16);
	REPLY_VIOLATES(l.replies->ring[LINK_SLOT][LINK_INDEX].tail = 33);
	REPLY_VIOLATES(l.replies->ring[LINK_SLOT][LINK_INDEX].tail = RING + 16);
	REPLY_VIOLATES(l.replies->ring[LINK_SLOT][LINK_INDEX].tail = UINT64_MAX - 15);
	link_close(&l);
}
END_TEST

START_TEST(test_old_arrivals_keep_their_time)
{
	const uint64_t second_ns = 1000000000, arrival_ns = 9876543210987000;

	for (uint64_t age_s = 1; age_s < 2000000; age_s *= 2) {
		const uint64_t now_ns = arrival_ns + age_s * second_ns;
		struct request_head head = { 0 };

		head.arrival_us = request_pack_arrival(arrival_ns, now_ns);
		ck_assert_uint_eq(request_arrival_us(&head, now_ns + 1800 * second_ns),
				  age_s < 300 ? 9876543210987 : 9876543210000);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_sizes),
		TEST(test_request_header_is_validated),
		TEST(test_reader_keeps_its_own_sizes),
		TEST(test_reply_header_is_validated),
		TEST(test_request_arrives_as_sent),
		TEST(test_no_arguments),
		TEST(test_body_in_the_slab),
		TEST(test_ring_fills_and_drains),
		TEST(test_consumed_space_waits_for_unread_replies),
		TEST(test_writer_distrusts_consumed),
		TEST(test_positions_of_another_generation_are_void),
		TEST(test_misuse_by_the_proxy_panics),
		TEST(test_malformed_heads),
		TEST(test_malformed_positions),
		TEST(test_pads),
		TEST(test_malformed_argument_tables),
		TEST(test_slab_bounds),
		TEST(test_body_memory_shrinks_again),
		TEST(test_reply_arrives_as_written),
		TEST(test_loans),
		TEST(test_reply_room_and_hostile_reply_head),
		TEST(test_rest),
		TEST(test_malformed_replies),
		TEST(test_old_arrivals_keep_their_time),
	};

	return RUN_TESTS("ipc/link", tests);
}
