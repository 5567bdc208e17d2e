/* The file is one line: the count, and then the superseded counts. */
#include "shard_count.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"

#include "disk/state_file.h"

#define NAME "bulkhead.shards"

enum { FILE_BYTES_MAX = 1024 };

static uint64_t superseded; /* bit n - 1 for the count n */
static bool has_file;       /* at the start */
static int result;

static void on_saved(void *arg, int err)
{
	(void)arg;
	result = err;
}

static struct state_file file = { .name = NAME, .what = "writing " NAME, .on_saved = on_saved };

static bool is_count(long shards)
{
	return shards >= 1 && shards <= BH_SHARDS_MAX;
}

bool shard_count_is_superseded(int shards)
{
	return is_count(shards) && (superseded >> (shards - 1) & 1);
}

/* Returns the count, or 0 if there is no file. */
static int read_file(const struct supervisor *sup)
{
	struct buf text = { 0 };
	const int err = io_read_file(NAME, FILE_BYTES_MAX, &text);
	char *at;

	buf_append(&text, "", 1);
	const long shards = strtol(text.data, &at, 10);

	for (long earlier; is_count(earlier = strtol(at, &at, 10));)
		superseded |= 1ull << (earlier - 1);
	if (err != -ENOENT && (err != 0 || !is_count(shards) || strcmp(at, "\n") != 0))
		fatal(EX_CONFIG, "cannot read %s/" NAME ": %s; set shards and remove that file",
		      sup->dir, err != 0 ? strerror(-err) : "it is corrupt");
	buf_free(&text);
	return (int)shards;
}

void shard_count_open(struct supervisor *sup)
{
	struct settings *s = &sup->settings;
	const int shards = read_file(sup);

	has_file = shards != 0;
	if (!has_file || !(s->is_auto[SETTING_ID_shards] || shard_count_is_superseded(s->shards)))
		return;
	s->shards = shards;
	s->is_auto[SETTING_ID_shards] = true;
}

void shard_count_start(struct supervisor *sup)
{
	const struct settings *given = &sup->given_settings;

	sup->settings.is_auto[SETTING_ID_shards] = given->is_auto[SETTING_ID_shards];
	if (!has_file)
		return;
	if (!given->is_auto[SETTING_ID_shards] && given->shards != (int)sup->shards)
		log_warn("the configuration has shards = %d, but the node keeps the %u shards of "
			 "its last reshard; set shards = %u, or run bulkheadctl reshard %d, or "
			 "remove %s/" NAME " to reshard at the next start",
			 given->shards, sup->shards, sup->shards, given->shards, sup->dir);
	shard_count_save(sup, false);
}

void shard_count_save(const struct supervisor *sup, bool will_change)
{
	const struct settings *given = &sup->given_settings;
	const bool is_named = !given->is_auto[SETTING_ID_shards];
	struct buf text = { 0 };

	if (will_change)
		superseded |= 1ull << (sup->shards - 1) | (uint64_t)is_named << (given->shards - 1);
	else if (is_named && given->shards == (int)sup->shards)
		superseded = 0;
	if (superseded != 0) {
		buf_printf(&text, "%u", sup->shards);
		for (uint64_t left = superseded; left != 0; left &= left - 1)
			buf_printf(&text, " %d", __builtin_ctzll(left) + 1);
		buf_append_str(&text, "\n");
	}
	result = -EINPROGRESS;
	state_file_take(&file, &text);
}

int shard_count_result(void)
{
	return result;
}
