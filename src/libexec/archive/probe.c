/* Tries an archive before a server relies on it. The manifest is only read, because a running
 * server may be writing to the same archive. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "archive-local.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"

static void read_manifest(struct place *p)
{
	struct buf text = { 0 };
	struct manifest m = { 0 };
	int err = place_get(p, MANIFEST_NAME, &text, NULL);
	const char *why = err == 0 ? manifest_read(&m, text.data, text.len) : NULL;

	if (err != 0 && err != -ENOENT)
		fatal(EX_CONFIG, "archive: %s", place_why(p));
	if (why)
		fatal(EX_CONFIG, "the archive's manifest %s", why);
	manifest_fini(&m);
	buf_free(&text);
}

void archive_probe(struct place *p)
{
	struct buf written = { 0 }, read = { 0 };
	char name[OBJECT_NAME_MAX];
	uint64_t random;

	read_manifest(p);
	rand_bytes(&random, sizeof(random));
	snprintf(name, sizeof(name), "check-%016" PRIx64, random);
	buf_append_str(&written, "Written by bulkheadd --check; it can be deleted.\n");
	if (place_put(p, name, &written, NULL) != 0 || place_get(p, name, &read, NULL) != 0 ||
	    place_remove(p, name) != 0)
		fatal(EX_CONFIG, "archive: %s", place_why(p));
	if (read.len != written.len || memcmp(read.data, written.data, read.len) != 0)
		fatal(EX_CONFIG, "archive: the store returns other data than it was given");
	buf_free(&written);
	buf_free(&read);
}
