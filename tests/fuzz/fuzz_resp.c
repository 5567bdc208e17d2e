/*
 * libFuzzer target for everything in src/resp that reads bytes of others.
 *
 * Input: two bytes choose the size of the pieces and who is asked, the rest is the stream.
 * Properties: pieces give the same commands as the whole; arguments lie in the bytes received or in
 * the memory lent; an error is one line; the skipper agrees with itself in pieces, stays inside its
 * input, and what it accepts can be walked head by head; a written error is exactly one reply.
 * ASan and UBSan do the rest: every buffer is as long as its bytes.
 */
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/resp/parser.h"
#include "bulkhead/resp/writer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct resp_limits limits = {
	.max_bulk_bytes = 1 << 17,
	.max_args = 1 << 20,
	.big_arg_bytes = 32,
};

struct outcome {
	size_t commands;
	size_t bytes; /* of the stream, consumed by complete commands */
	enum resp_result last;
	struct buf said; /* every argument with its length, then the error */
};

static void note_command(struct outcome *o, const struct resp_parser *p, const char *query,
			 size_t query_len)
{
	size_t big = 0;

	o->commands++;
	BH_ASSERT(p->argc > 0 && p->consumed <= query_len);
	for (size_t i = 0; i < p->argc; i++) {
		const struct resp_arg *arg = &p->argv[i];

		if (big < p->big_count && p->bigs[big].index == i) {
			BH_ASSERT(arg->ptr == p->bigs[big].memory && arg->len == p->bigs[big].len);
			big++;
		} else {
			BH_ASSERT(arg->ptr >= query && arg->ptr + arg->len <= query + p->consumed);
		}
		buf_append(&o->said, &arg->len, sizeof(arg->len));
		buf_append(&o->said, arg->ptr, arg->len);
	}
	BH_ASSERT(big == p->big_count);
}

static void give_back(const struct resp_parser *p)
{
	for (size_t i = 0; i < p->big_count; i++)
		mem_free(p->bigs[i].memory);
}

/* Parses the stream in pieces of `piece` bytes, of which the cursor gets its part if asked. */
static void run(const char *stream, size_t size, size_t piece, bool use_cursor,
		bool is_unauthenticated, struct outcome *o)
{
	struct resp_parser p;
	char *query = mem_memdup("", 0);
	size_t query_len = 0, sent = 0, lent = 0;

	*o = (struct outcome){ .last = RESP_MORE };
	resp_parser_init(&p, &limits);
	p.is_unauthenticated = is_unauthenticated;
	for (;;) {
		char *cursor;
		size_t n, want;

		o->last = resp_parse(&p, query, query_len);
		if (o->last == RESP_COMMAND)
			note_command(o, &p, query, query_len);
		if (o->last == RESP_COMMAND || o->last == RESP_EMPTY) {
			char *rest = mem_memdup(query + p.consumed, query_len - p.consumed);

			give_back(&p);
			mem_free(query);
			query = rest;
			query_len -= p.consumed;
			o->bytes += p.consumed + lent;
			lent = 0;
			continue;
		}
		if (o->last == RESP_BIG) {
			BH_ASSERT(p.big_len >= limits.big_arg_bytes);
			BH_ASSERT(p.big_len <= limits.max_bulk_bytes);
			resp_parser_big_memory(&p, mem_alloc(p.big_len + RESP_BIG_TAIL));
			continue;
		}
		if (o->last == RESP_ERROR || sent == size)
			break;
		n = size - sent < piece ? size - sent : piece;
		cursor = resp_parser_big_cursor(&p, &want);
		if (cursor && use_cursor) {
			n = n < want ? n : want;
			memcpy(cursor, stream + sent, n);
			resp_parser_big_advance(&p, n);
			lent += n;
		} else {
			char *more = mem_alloc(query_len + n);

			memcpy(more, query, query_len);
			memcpy(more + query_len, stream + sent, n);
			mem_free(query);
			query = more;
			query_len += n;
		}
		sent += n;
	}
	if (o->last == RESP_ERROR) {
		BH_ASSERT(strlen(p.error) < RESP_ERROR_BYTES_MAX);
		BH_ASSERT(!strpbrk(p.error, "\r\n"));
		buf_append_str(&o->said, p.error);
	}
	give_back(&p);
	resp_parser_fini(&p);
	mem_free(query);
}

static void check_parser(const char *stream, size_t size, size_t piece, unsigned int choice)
{
	struct outcome whole, pieces;
	const bool is_unauthenticated = choice & 1;

	run(stream, size, size ? size : 1, false, is_unauthenticated, &whole);
	run(stream, size, piece, choice & 2, is_unauthenticated, &pieces);
	BH_ASSERT(whole.commands == pieces.commands);
	BH_ASSERT(whole.bytes == pieces.bytes && whole.bytes <= size);
	BH_ASSERT(whole.last == pieces.last);
	BH_ASSERT(whole.said.len == pieces.said.len);
	BH_ASSERT(whole.said.len == 0 ||
		  memcmp(whole.said.data, pieces.said.data, whole.said.len) == 0);
	buf_free(&whole.said);
	buf_free(&pieces.said);
}

/* An accepted reply, without the skipper: head after head, counting what is owed. */
static void walk(const char *p, size_t size)
{
	size_t at = 0;
	uint64_t owed = 1;

	while (owed > 0) {
		struct resp_head h;

		BH_ASSERT(resp_read_head(p + at, size - at, &h) == RESP_READ_DONE);
		at += h.bytes;
		owed--;
		if (h.is_nil)
			continue;
		if (strchr("$!=", h.type))
			at += (size_t)h.value + 2;
		else if (strchr("*~>", h.type))
			owed += (uint64_t)h.value;
		else if (h.type == '%')
			owed += 2 * (uint64_t)h.value;
		else if (h.type == '|')
			owed += 2 * (uint64_t)h.value + 1;
	}
	BH_ASSERT(at == size);
}

static void check_skipper(const char *stream, size_t size, size_t piece)
{
	struct resp_skipper s;
	size_t used = 0, used_pieces = 0, n = 0;
	const enum resp_read whole = resp_skip(stream, size, &used);
	enum resp_read r;

	resp_skipper_init(&s);
	do {
		char *copy;

		n = size - n < piece ? size : n + piece;
		copy = mem_memdup(stream, n);
		r = resp_skipper_next(&s, copy, n, &used_pieces);
		mem_free(copy);
	} while (r == RESP_READ_MORE && n < size);
	BH_ASSERT(r == whole);
	if (whole == RESP_READ_DONE) {
		BH_ASSERT(used == used_pieces && used > 0 && used <= size);
		walk(stream, used);
	}
}

static void check_writer(const char *stream, size_t size)
{
	struct buf b;
	size_t used;

	buf_init(&b);
	resp_write_error_n(&b, stream, size);
	BH_ASSERT(resp_skip(b.data, b.len, &used) == RESP_READ_DONE && used == b.len);
	buf_clear(&b);
	resp_write_verbatim(&b, 3, "txt", stream, size);
	resp_insert_head(&b, 0, 3, '>', 1);
	BH_ASSERT(resp_skip(b.data, b.len, &used) == RESP_READ_DONE && used == b.len);
	buf_free(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *stream;
	size_t piece;

	if (size < 2)
		return 0;
	piece = 1 + data[0];
	stream = mem_memdup(data + 2, size - 2);
	check_parser(stream, size - 2, piece, data[1]);
	check_skipper(stream, size - 2, piece);
	check_writer(stream, size - 2);
	mem_free(stream);
	return 0;
}
