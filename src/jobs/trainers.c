/* Starts a trainer for each worker that asks, one at a time, and decides which keys it may learn
 * from (ipc/trainer.h, ADR 262).
 *
 * A user who stores a guess can tell from its size whether the dictionary contains it. So a
 * dictionary is trained only from keys that every user who can write may also read. That is exact
 * if those users who may not read all keys have the same patterns. Otherwise no key is used.
 */
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/trainer.h"
#include "bulkhead/ipc/version.h"

#include "jobs-local.h"

#define ALL_KEYS "* "

static uint64_t waiting; /* a bit for each shard */
static struct buf patterns;
static uint64_t patterns_generation = UINT64_MAX;

/* ---- the audience ---- */

static bool skip_prefix(const char **at, const char *end, const char *prefix)
{
	const size_t len = strlen(prefix);
	const bool has_it = (size_t)(end - *at) >= len && memcmp(*at, prefix, len) == 0;

	*at += has_it ? len : 0;
	return has_it;
}

/* Takes a user's line, and collects the patterns that it may read. Returns true if it may write
 * some key, and may not read all. Parsing the commands too would take long for 10,000 users. */
static bool is_restricted_writer(const char *at, const char *end, struct buf *readable)
{
	bool writes = false, reads_all = false;

	buf_clear(readable);
	for (unsigned word = 0; at < end; word++, at++) {
		const char *word_end = memchr(at, ' ', (size_t)(end - at));
		word_end = word_end != NULL ? word_end : end;
		(void)skip_prefix(&at, word_end, "(");
		const bool is_rule = word >= 2; /* after "user NAME" */
		const bool does_both = is_rule && skip_prefix(&at, word_end, "~");
		if (does_both || (is_rule && skip_prefix(&at, word_end, "%R~"))) {
			reads_all |= word_end - at == 1 && *at == '*';
			buf_append(readable, at, (size_t)(word_end - at));
			buf_append_str(readable, " ");
		} else {
			writes |= is_rule && skip_prefix(&at, word_end, "%W~");
		}
		writes |= does_both;
		at = word_end;
	}
	return writes && !reads_all;
}

static void find_patterns(const struct buf *users)
{
	struct buf readable = { 0 };
	bool is_restricted = false;

	buf_clear(&patterns);
	buf_append_str(&patterns, ALL_KEYS);
	for (size_t at = 0; at < users->len && patterns.len > 0;) {
		const char *line = users->data + at, *end = memchr(line, '\n', users->len - at);
		at = (size_t)(end + 1 - users->data);
		if (!is_restricted_writer(line, end, &readable))
			continue;
		const bool is_same = readable.len == patterns.len &&
				     memcmp(readable.data, patterns.data, patterns.len) == 0;
		buf_clear(&patterns);
		if ((!is_restricted || is_same) && readable.len <= TRAINER_PATTERNS_MAX)
			buf_append(&patterns, readable.data, readable.len);
		is_restricted = true;
	}
	buf_free(&readable);
}

void trainers_follow_users(const struct node *node)
{
	if (patterns_generation == node->settings_generation)
		return;
	patterns_generation = node->settings_generation;
	find_patterns(&node->users);
	node->clock_page->dictionary_audience = hash_xxh3(patterns.data, patterns.len);
}

/* ---- the processes ---- */

static int greet(const struct node *node, int link)
{
	trainers_follow_users(node);
	const struct trainer_greeting greeting = { node->clock_page->dictionary_audience, BH_ABI,
						   (uint32_t)patterns.len };
	const int err = io_write_all(link, &greeting, sizeof(greeting));

	return err != 0 ? err : io_write_all(link, patterns.data, patterns.len);
}

static void start_next(const struct node *node)
{
	static unsigned shard;
	int link;
	const struct launch launch = {
		.args = { node->settings.sandbox ? TRAINER_SANDBOX_OPTION : NULL },
		.in = FD_LINK,
		.out = FD_LINK,
		.greet = greet,
		.ret_link = &link,
	};

	while (waiting != 0 && service_pid(SERVICE_TRAINER) == 0) {
		shard = (shard + 1) % BH_SHARDS_MAX;
		if (!(waiting >> shard & 1))
			continue;
		waiting &= ~(1ull << shard);
		const int err = service_spawn(node, SERVICE_TRAINER, &launch);
		if (err != 0) {
			log_warn("cannot start bulkhead-trainer: %s", strerror(-err));
			role_send(node, ROLE_WORKER, shard, CONTROL_TRAIN, NULL, 0, -1);
			continue;
		}
		role_send(node, ROLE_WORKER, shard, CONTROL_TRAINER, NULL, 0, link);
		close(link);
	}
}

static void on_exit_of_trainer(const struct service *s)
{
	if (s->signal != 0 || s->exit_code != 0)
		log_warn("bulkhead-trainer has ended with %s", service_ending(s));
	start_next(s->node);
}

const struct service_calls trainer_calls = { .on_exit = on_exit_of_trainer };

void trainers_asked(const struct node *node, const struct role_status *from,
		    const struct control_message *msg)
{
	(void)msg;
	waiting |= 1ull << from->index;
	start_next(node);
}
