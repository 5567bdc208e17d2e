/* What an import tells the operator while it runs: progress, skipped keys, and its failure. The
 * first failure stands, since later ones are usually its consequences. */
#include "import/import-local.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/rdb/file.h"

enum {
	SHOW_MS = 500,       /* between two looks at a terminal */
	SHOW_LOG_MS = 10000, /* the same for what is no terminal */
	KEY_TEXT_BYTES = 256,
};

volatile int import_interrupts;

bool import_fail(struct import *im, int code, const char *fmt, ...)
{
	va_list args;
	size_t n = 0;

	if (im->failure[0])
		return false;
	if (im->input_name)
		n = (size_t)snprintf(im->failure, sizeof(im->failure) / 2, "%s: ", im->input_name);
	if (n >= sizeof(im->failure) / 2)
		n = 0;
	va_start(args, fmt);
	vsnprintf(im->failure + n, sizeof(im->failure) - n, fmt, args);
	va_end(args);
	im->code = code;
	return false;
}

void import_warn_partial(struct import *im)
{
	if (im->is_partial)
		return;
	im->is_partial = true;
	import_progress_end(im);
	fputs("warning: the source is one node of a cluster and has only its own slots; "
	      "import a dump of each other primary too\n",
	      stderr);
}

uint64_t import_count_evictions(struct import *im, struct client *primary)
{
	const uint64_t evicted =
		primary->router.arg ? 0 : client_info(primary, "stats", "evicted_keys");

	if (evicted > im->evicted_before) {
		im->evicted += evicted - im->evicted_before;
		im->evicted_before = evicted;
	}
	return im->evicted;
}

/* ---- progress ---- */

void import_progress(struct import *im)
{
	const bool is_terminal = isatty(STDERR_FILENO);
	const uint64_t now = clock_mono_ms();
	char share[32] = "", lag[64] = "";

	if (im->is_replica || now - im->shown_ms < (is_terminal ? SHOW_MS : SHOW_LOG_MS))
		return;
	im->shown_ms = now;
	if (im->bytes_expected > 0)
		snprintf(share, sizeof(share), ", %" PRIu64 " %%",
			 100 * im->bytes / im->bytes_expected);
	if (im->lag >= 0)
		snprintf(lag, sizeof(lag), ", %" PRId64 " bytes behind", im->lag);
	fprintf(stderr, "%s%s: %" PRIu64 " keys, %" PRIu64 " commands, %.1f MB%s%s%s",
		is_terminal ? "\r" : "", im->doing, im->keys, im->commands, (double)im->bytes / 1e6,
		share, lag, is_terminal ? "\x1b[K" : "\n");
}

void import_progress_end(struct import *im)
{
	if (isatty(STDERR_FILENO) && im->shown_ms > im->begun_ms)
		fputc('\n', stderr);
}

/* ---- keys ---- */

static const char *describe_key(const struct rdb_file *f, char out[KEY_TEXT_BYTES])
{
	char name[4 * CLIENT_NAME_BYTES + 8];

	losses_quote(name, sizeof(name), f->name.data, f->name.len, CLIENT_NAME_BYTES);
	snprintf(out, KEY_TEXT_BYTES, "key %s in database %" PRIu64, name, f->db);
	return out;
}

void import_lose_key(struct import *im, const struct rdb_file *f, const char *why)
{
	char what[KEY_TEXT_BYTES];

	losses_add(&im->losses, describe_key(f, what), why);
}

void import_key_sent(struct import *im, const struct rdb_file *f)
{
	client_sent(im->server, ABOUT_KEY, (uint32_t)f->db, 0, f->name.data, f->name.len);
}

void import_key_exists(struct import *im, const struct rdb_file *f)
{
	if (im->server->keeps_keys)
		im->server->kept_keys++;
	else
		import_lose_key(im, f, "the key exists already (--replace overwrites)");
	im->server->refused_keys++;
}

void import_fail_in_file(struct import *im, const struct rdb_file *f)
{
	char key[KEY_TEXT_BYTES];

	if (f->is_in_value)
		(void)import_fail(im, EX_DATAERR, "byte %" PRIu64 ": %s (%s, RDB type %u)",
				  f->error_at, f->error, describe_key(f, key), f->kind);
	else
		(void)import_fail(im, EX_DATAERR, "byte %" PRIu64 ": %s", f->error_at, f->error);
}
