/* Compressed input: gzip is decompressed as it is read, other formats are only recognized.
 * gzdopen() does not fit, because it reads the descriptor itself. While the import waits for a pipe
 * it must renew its lease and notice Ctrl-C, and it may have to copy the pipe to a file. */
#include "import/import-local.h"

#include <limits.h>
#include <sysexits.h>

#define ZLIB_CONST
#include <zlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

enum { GZIP_WRAPPER = 16 }; /* added to the window size */

struct import_gzip {
	struct import *im;
	struct input *raw, plain;
	z_stream z;
	bool is_in_member; /* a file is one or more members */
};

static bool begins_with(struct input *in, const char *magic)
{
	const uint8_t *p = input_take(in, strlen(magic));

	input_rewind(in);
	in->has_ended = false;
	return p && memcmp(p, magic, strlen(magic)) == 0;
}

const char *import_packed_format(struct input *in)
{
	static const struct {
		const char *magic, *name;
	} formats[] = {
		{ "\x1f\x8b", "gzip" },        { "BZh", "bzip2" },
		{ "\xfd\x37zXZ", "xz" },       { "\x28\xb5\x2f\xfd", "zstd" },
		{ "\x04\x22\x4d\x18", "lz4" }, { "PK\x03\x04", "zip" },
	};
	uint8_t first;

	if (!input_peek(in, &first))
		return NULL;
	for (size_t i = 0; i < sizeof(formats) / sizeof(formats[0]); i++) {
		if (first == (uint8_t)formats[i].magic[0] && begins_with(in, formats[i].magic))
			return formats[i].name;
	}
	return NULL;
}

/* Hands the next compressed bytes to zlib. Returns false at their end. */
static bool feed(struct import_gzip *g)
{
	uint8_t first;

	input_release(g->raw);
	if (!input_peek(g->raw, &first))
		return false;
	g->z.avail_in = (uInt)input_buffered(g->raw);
	g->z.next_in = input_take(g->raw, g->z.avail_in);
	return true;
}

static size_t fill(void *arg, void *dst, size_t n)
{
	struct import_gzip *g = arg;
	const uInt room = n < UINT_MAX ? (uInt)n : UINT_MAX;

	g->z.next_out = dst;
	g->z.avail_out = room;
	while (g->z.avail_out == room && !g->im->failure[0]) {
		const bool has_input = g->z.avail_in > 0 || feed(g);
		int result;

		if (!has_input && (!g->is_in_member || import_interrupts > 0))
			break;
		result = inflate(&g->z, Z_NO_FLUSH);
		g->is_in_member = result != Z_STREAM_END;
		if (result == Z_STREAM_END)
			(void)inflateReset(&g->z);
		else if (result == Z_BUF_ERROR)
			(void)import_fail(g->im, EX_DATAERR, "the gzip data is truncated");
		else if (result != Z_OK)
			(void)import_fail(g->im, EX_DATAERR, "the gzip data is corrupt: %s",
					  g->z.msg ? g->z.msg : zError(result));
	}
	return g->im->failure[0] ? 0 : room - g->z.avail_out;
}

struct input *import_gzip_open(struct import *im, struct input *raw)
{
	struct import_gzip *g = mem_calloc(1, sizeof(*g));

	g->im = im;
	g->raw = raw;
	if (inflateInit2(&g->z, MAX_WBITS + GZIP_WRAPPER) != Z_OK)
		fatal(EX_OSERR, "cannot initialize zlib");
	input_init(&g->plain, fill, g);
	return &g->plain;
}

void import_gzip_close(struct input *plain)
{
	struct import_gzip *g = plain->arg;

	(void)inflateEnd(&g->z);
	input_fini(plain);
	mem_free(g);
}
