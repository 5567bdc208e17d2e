/*
 * Client requests to argument vectors: multibulk ("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n") and inline
 * ("GET k\r\n") commands, with the limits and the error texts of Redis 7.0. Runs in the proxy, one
 * parser per connection. No I/O; nothing here blocks.
 *
 * The owner keeps the query buffer and calls resp_parse() with everything it has from the first
 * byte of the current command on. Between two calls it may append to the buffer and move it, but
 * not change or drop bytes of an unfinished command.
 *
 *	for (;;) {
 *		switch (resp_parse(p, data, len)) {
 *		case RESP_COMMAND:	run p->argv[0 .. p->argc); then as RESP_EMPTY
 *		case RESP_EMPTY:	data += p->consumed; len -= p->consumed; continue;
 *		case RESP_BIG:		resp_parser_big_memory(p, memory); continue;
 *		case RESP_MORE:		read more, to resp_parser_big_cursor() if it gives one
 *		case RESP_ERROR:	resp_write_error(reply, p->error); close
 *		}
 *	}
 */
#ifndef BULKHEAD_RESP_PARSER_H
#define BULKHEAD_RESP_PARSER_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/arg.h"

struct buf;

/* Bytes of an inline request before its LF, and of the line of a count or length before its CR. */
#define RESP_INLINE_BYTES_MAX 65536

/* What a client may send that has yet to authenticate: arguments, and bytes of each. */
#define RESP_UNAUTH_ARGS_MAX 10
#define RESP_UNAUTH_BULK_BYTES_MAX 16384

/* Bytes behind a big argument's own, for the CR LF that ends it. */
#define RESP_BIG_TAIL 2

#define RESP_ERROR_BYTES_MAX 64

enum resp_result {
	RESP_MORE,    /* the command is not complete: more bytes are needed */
	RESP_COMMAND, /* argv, argc, bigs, big_count and consumed are valid until the next call */
	RESP_BIG,     /* argument number argc has big_len bytes and needs memory of its own */
	RESP_ERROR,   /* error holds the reply; every further call gives RESP_ERROR again */
	RESP_EMPTY,   /* an empty line, "*0" or "*-1": skip consumed bytes, no reply */
};

/*
 * One argument. After RESP_COMMAND it is `ptr`: never NULL, not terminated. Before, it is `offset`,
 * counted from the command's first byte.
 */
struct resp_arg {
	union {
		const char *ptr;
		size_t offset;
	};
	size_t len;
};

/*
 * An argument in memory that the owner lent and takes back: after the command or, if the connection
 * ends first, then. After RESP_COMMAND argv[index].ptr == memory.
 */
struct resp_big {
	size_t index;
	size_t len; /* without the tail */
	void *memory;
};

/* Settings shared by all connections. A change counts for the lines that are read after it. */
struct resp_limits {
	size_t max_bulk_bytes; /* of one argument: proto-max-bulk-len */
	size_t max_args;       /* of one command */
	size_t big_arg_bytes;  /* an argument from this size on is big; SIZE_MAX: none is */
};

/* 512 MiB, INT32_MAX arguments (both as in Redis), 16 KiB. */
extern const struct resp_limits resp_limits_default;

struct resp_parser {
	/* For the owner to set between calls. */
	bool is_unauthenticated; /* the RESP_UNAUTH_ limits apply */

	/* For the owner to read, when enum resp_result says that it is there. */
	struct resp_arg *argv;
	size_t argc;
	size_t consumed; /* bytes of the buffer; what was read to the big cursor does not count */
	size_t big_len;
	struct resp_big *bigs; /* at any time: everything lent to the current command */
	size_t big_count;
	char error[RESP_ERROR_BYTES_MAX]; /* "ERR Protocol error: …" */

	/* The parser's own. */
	const struct resp_limits *limits;
	int state;
	size_t pos;       /* everything before it is done with */
	size_t scan;      /* the end of the line at pos has been searched up to here; >= pos */
	size_t args_left; /* declared and not yet received */
	size_t bulk_len;  /* of the argument being received */
	size_t big_got;   /* bytes of it, tail included, that are in the owner's memory */
	size_t argv_cap;
	size_t bigs_cap;
};

/*
 * Makes `p` ready for the first command of an authenticated client. `limits` must outlive it.
 * Allocates nothing.
 */
void resp_parser_init(struct resp_parser *p, const struct resp_limits *limits);

/* Frees what the parser allocated. Memory in p->bigs is the owner's: take it back before. */
void resp_parser_fini(struct resp_parser *p);

/*
 * Goes on with the command that starts at data[0], of which `len` bytes are here. However they
 * arrive, each byte is looked at a bounded number of times and memory is bounded by the bytes
 * received, not by what they announce.
 *
 * Inline arguments are unquoted in place, so `data` is written to; multibulk bytes stay as they
 * are. A big argument that is here completely stays in the buffer like any other; otherwise
 * RESP_BIG asks for memory, again and again until it is given.
 */
enum resp_result resp_parse(struct resp_parser *p, char *data, size_t len);

/* Returns true if no command has been begun, so that the next one may go to resp_parse_short(). */
bool resp_parser_is_between(const struct resp_parser *p);

/*
 * Parses a complete multibulk command with at most *argc arguments of at most `arg_bytes_max` each,
 * and sets *argc. Returns its length, or 0 for anything else, which resp_parse() has to judge.
 */
size_t resp_parse_short(const char *data, size_t len, uint32_t arg_bytes_max, struct arg *argv,
			uint32_t *argc);

/*
 * After RESP_BIG: lends p->big_len + RESP_BIG_TAIL bytes at `memory` to the argument. Call
 * resp_parse() next, with the same bytes: it copies those that belong there.
 */
void resp_parser_big_memory(struct resp_parser *p, void *memory);

/*
 * After RESP_MORE inside a big argument: where the next bytes of the connection may be read to, and
 * in *want (>= 1) how many at most. NULL in all other cases, with *want untouched. To append to the
 * query buffer instead is always right too, but between two calls of resp_parse() only one of both.
 */
void *resp_parser_big_cursor(const struct resp_parser *p, size_t *want);

/*
 * `n` bytes, at most *want, were put at the cursor. May be repeated; then call resp_parse() with
 * the query buffer as it was.
 */
void resp_parser_big_advance(struct resp_parser *p, size_t n);
/* Returns how many bytes of the lent memory have not been written yet. */
size_t resp_parser_big_missing(const struct resp_parser *p);

/*
 * No more calls for now: gives back the memory that the last command needed for many arguments. It
 * has been run.
 */
void resp_parser_rest(struct resp_parser *p);

/*
 * Appends bytes from which a new parser gets the same commands as this one would from `data`, which
 * is the query buffer as for resp_parse(). They include the big arguments received so far.
 */
void resp_parser_unparse(const struct resp_parser *p, const char *data, size_t len,
			 struct buf *out);

/*
 * How many bytes were received, in a query buffer of `len` bytes and at the big cursor, that belong
 * to no complete argument yet; `len` while a complete command runs. For showing to people.
 */
size_t resp_parser_unparsed(const struct resp_parser *p, size_t len);

#endif
