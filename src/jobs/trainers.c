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
#include "bulkhead/command/acl.h"
#include "bulkhead/ipc/trainer.h"

#include "jobs-local.h"

static uint64_t waiting; /* a bit for each shard */
static struct buf patterns;
static uint64_t patterns_generation = UINT64_MAX;

/* ---- the audience ---- */

static bool allows(const struct acl_selector *s, unsigned command)
{
	return s->commands[command / 64] >> command % 64 & 1;
}

static bool may_write(const struct acl_selector *s)
{
	bool has_key = s->keys.is_all, has_command = false;

	for (uint32_t i = 0; i < s->keys.count; i++)
		has_key |= (s->keys.at[i].access & ACL_MAY_WRITE) != 0;
	for (unsigned i = 0; i < COMMAND__COUNT && has_key && !has_command; i++)
		has_command = (command_table[i].flags & CMD_WRITE) && allows(s, i);
	return has_command;
}

/* Appends the patterns of the keys on which the user may run the command. Returns true if that is
 * every key. */
static bool put_readable(const struct acl_user *u, unsigned command, enum trainer_kind kind,
			 struct buf *out)
{
	bool reads_all = false;

	for (const struct acl_selector *s = u->selectors; s < u->selectors + u->selector_count;
	     s++) {
		if (!allows(s, command))
			continue;
		reads_all |= s->keys.is_all;
		if (s->keys.is_all)
			buf_printf(out, "%c* ", kind);
		for (const struct acl_pattern *p = s->keys.at; p < s->keys.at + s->keys.count;
		     p++) {
			if (!(p->access & ACL_MAY_READ))
				continue;
			reads_all |= p->len == 1 && p->text[0] == '*';
			buf_printf(out, "%c%.*s ", kind, (int)p->len, p->text);
		}
	}
	return reads_all;
}

/* Returns true if the user may write some key, and may not read all. */
static bool is_restricted_writer(const char *rules, size_t len, struct buf *readable)
{
	struct acl_user u;
	bool writes = false;

	buf_clear(readable);
	acl_user_init(&u, false);
	const bool is_known = acl_user_parse(&u, rules, len, false) == NULL;
	for (uint32_t i = 0; i < u.selector_count; i++)
		writes |= may_write(&u.selectors[i]);
	const bool reads_strings =
		is_known && put_readable(&u, COMMAND_get, TRAINER_STRING, readable);
	const bool reads_fields =
		is_known && put_readable(&u, COMMAND_hget, TRAINER_FIELD, readable);
	acl_user_free(&u);
	return !is_known || (writes && !(reads_strings && reads_fields));
}

/* Takes a line "user NAME RULES", and returns where the rules for keys and commands begin. */
static const char *skip_logins(const char *at, const char *end)
{
	for (unsigned words = 0; at < end && (words < 2 || !strchr("~%&+(", *at)); words++) {
		const char *blank = memchr(at, ' ', (size_t)(end - at));
		at = blank != NULL ? blank + 1 : end;
	}
	return at;
}

/* Many users with the same permissions are parsed once. */
static void find_patterns(const struct buf *users)
{
	struct buf readable = { 0 };
	const char *last = "";
	size_t last_len = 0;
	bool is_restricted = false;

	buf_clear(&patterns);
	buf_printf(&patterns, "%c* %c* ", TRAINER_STRING, TRAINER_FIELD);
	for (size_t at = 0; at < users->len && patterns.len > 0;) {
		const char *line = users->data + at, *end = memchr(line, '\n', users->len - at);
		const char *rules = skip_logins(line, end);
		const size_t len = (size_t)(end - rules);
		const bool is_repeated = len == last_len && memcmp(rules, last, len) == 0;

		at = (size_t)(end + 1 - users->data);
		last = rules;
		last_len = len;
		if (is_repeated || !is_restricted_writer(rules, len, &readable))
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
