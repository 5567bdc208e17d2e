/* The last test before EXEC is refused: can all key commands run first (ADR 166)?
 *
 * The topics of transaction_lead.c are coarse, so that planning takes little time. This walk keeps
 * what the proxy commands so far would have changed, and compares each key command with all of it.
 */
#include "multi/transaction-local.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/arg.h"
#include "pubsub/pubsub.h"
#include "routing/scripts.h"

enum { WORK_MAX = 1 << 24, BYTES_PER_WORK = 64 }; /* comparisons of short names */

struct listening {
	struct arg name;
	enum channel_kind kind;
	bool was_on, is_on; /* before EXEC, and at the present place */
};

struct moved_key {
	struct arg name;
	unsigned db;
	bool stays; /* COPY */
};

struct changes {
	struct buf channels, keys;
	struct settings settings;
	uint64_t work;
};

struct keys {
	const struct key_ref *at;
	uint32_t count;
};

static struct keys keys_of(const struct transaction_item *it)
{
	static struct scratch room;
	struct key_ref *keys = scratch_take(&room, it->q.argc * sizeof(*keys));
	const int n = command_keys(it->cmd, it->q.argc, it->argv, keys, it->q.argc);
	return (struct keys){ keys, n > 0 ? MIN((uint32_t)n, it->q.argc) : 0 };
}

/* Beyond the limit all names count as equal, which ends the walk. */
static bool is_same(struct changes *s, struct arg a, struct arg b)
{
	s->work += 1 + (a.len == b.len ? a.len / BYTES_PER_WORK : 0);
	return s->work > WORK_MAX || (a.len == b.len && memcmp(a.ptr, b.ptr, a.len) == 0);
}

static bool names_key(struct changes *s, const struct transaction_item *it, struct keys keys,
		      struct arg name)
{
	for (uint32_t i = 0; i < keys.count; i++) {
		if (is_same(s, it->argv[keys.at[i].index], name))
			return true;
	}
	return false;
}

/* ---- proxy commands ---- */

static struct listening *channels_of(const struct changes *s, size_t *ret_count)
{
	*ret_count = s->channels.len / sizeof(struct listening);
	return (struct listening *)(void *)s->channels.data;
}

static void add_present_channels(struct changes *s, const struct client *c, enum channel_kind kind)
{
	struct arg *names = pubsub_names(c, kind);
	for (unsigned i = 0; i < pubsub_count(c, kind); i++)
		buf_append(&s->channels, &(struct listening){ names[i], kind, true, true },
			   sizeof(struct listening));
	mem_free(names);
}

static void subscribe(struct changes *s, const struct transaction_item *it, enum channel_kind kind,
		      bool is_on)
{
	size_t count;
	struct listening *all = channels_of(s, &count);
	for (size_t i = 0; it->q.argc == 1 && i < count; i++, s->work++)
		all[i].is_on &= all[i].kind != kind;
	for (const struct arg *name = it->argv + 1; name < it->argv + it->q.argc; name++) {
		size_t i = 0;
		all = channels_of(s, &count);
		while (i < count && !(is_same(s, all[i].name, *name) && all[i].kind == kind))
			i++;
		if (s->work > WORK_MAX)
			return;
		if (i < count)
			all[i].is_on = is_on;
		else
			buf_append(&s->channels, &(struct listening){ *name, kind, false, is_on },
				   sizeof(struct listening));
	}
}

static void migrate(struct changes *s, const struct transaction_item *it)
{
	enum { FIRST_OPTION = 6 };
	bool stays = false;
	for (uint32_t i = FIRST_OPTION; i < it->q.argc && !arg_is(&it->argv[i], "keys"); i++) {
		stays |= arg_is(&it->argv[i], "copy");
		i += arg_is(&it->argv[i], "auth") ? 1 : arg_is(&it->argv[i], "auth2") ? 2 : 0;
	}
	const struct keys keys = keys_of(it);
	for (uint32_t i = 0; i < keys.count; i++) {
		const struct moved_key key = { it->argv[keys.at[i].index], it->q.db, stays };
		buf_append(&s->keys, &key, sizeof(key));
	}
}

static void note_change(struct changes *s, const struct transaction_item *it)
{
	const unsigned id = it->cmd->id;
	if (id == COMMAND_subscribe || id == COMMAND_unsubscribe)
		subscribe(s, it, CHANNEL_EXACT, id == COMMAND_subscribe);
	else if (id == COMMAND_psubscribe || id == COMMAND_punsubscribe)
		subscribe(s, it, CHANNEL_PATTERN, id == COMMAND_psubscribe);
	else if (id == COMMAND_sunsubscribe)
		subscribe(s, it, CHANNEL_SHARD, false);
	else if (id == COMMAND_migrate)
		migrate(s, it);
	else if (id == COMMAND_config_set)
		transaction_apply_config_set(&s->settings, it);
}

/* ---- key commands ---- */

static bool uses_two_dbs(const struct command *cmd)
{
	return cmd->id == COMMAND_move || cmd->id == COMMAND_copy;
}

static bool matches(struct changes *s, struct arg pattern, struct arg name)
{
	s->work += 1 + (uint64_t)(pattern.len + 1) * (name.len + 1) / BYTES_PER_WORK;
	return s->work > WORK_MAX || glob_match((const char *)pattern.ptr, pattern.len,
						(const char *)name.ptr, name.len, false);
}

/* Returns true if the subscription can cover a channel that begins with the prefix. */
static bool may_begin_with(const struct listening *ch, const char *prefix)
{
	for (uint32_t i = 0; prefix[i] != '\0'; i++) {
		if (i == ch->name.len)
			return false;
		if (ch->kind == CHANNEL_PATTERN && memchr("*?[\\", ch->name.ptr[i], 4))
			return true;
		if (ch->name.ptr[i] != (uint8_t)prefix[i])
			return false;
	}
	return ch->kind != CHANNEL_SHARD;
}

static bool covers(struct changes *s, const struct listening *ch, struct arg name)
{
	return ch->kind == CHANNEL_PATTERN ? matches(s, ch->name, name)
					   : is_same(s, ch->name, name);
}

static bool may_hear_keyspace(struct changes *s, const struct listening *ch,
			      const struct transaction_item *it, struct keys keys)
{
	struct buf name = { 0 };
	bool may = keys.count == 0 || uses_two_dbs(it->cmd);
	for (uint32_t i = 0; i < keys.count && !may; i++) {
		const struct arg key = it->argv[keys.at[i].index];
		buf_clear(&name);
		buf_printf(&name, "__keyspace@%u__:", (unsigned)it->q.db);
		buf_append(&name, key.ptr, key.len);
		s->work += name.len / BYTES_PER_WORK;
		may = covers(s, ch, (struct arg){ (const uint8_t *)name.data, (uint32_t)name.len });
	}
	buf_free(&name);
	return may;
}

static bool ends_with(struct arg name, const char *end)
{
	const size_t len = strlen(end);
	return name.len >= len && memcmp(name.ptr + name.len - len, end, len) == 0;
}

/* Expiry and eviction have no place in a transaction: they may come at any time. */
static bool may_hear_write(struct changes *s, const struct listening *ch,
			   const struct transaction_item *it, struct keys keys)
{
	const uint64_t events = (uint64_t)s->settings.notify_keyspace_events;
	if (!(events & ~(uint64_t)(NOTIFY_CHANNELS | NOTIFY_EXPIRED | NOTIFY_EVICTED)))
		return false;
	if ((events & NOTIFY_SUBKEY_CHANNELS) && may_begin_with(ch, "__subkey"))
		return true;
	if ((events & NOTIFY_KEYEVENT) && may_begin_with(ch, "__keyevent@") &&
	    !ends_with(ch->name, ":expired") && !ends_with(ch->name, ":evicted"))
		return true;
	return (events & NOTIFY_KEYSPACE) && may_begin_with(ch, "__keyspace@") &&
	       may_hear_keyspace(s, ch, it, keys);
}

static bool meets_channel(struct changes *s, const struct listening *ch,
			  const struct transaction_item *it, struct keys keys)
{
	const unsigned id = it->cmd->id;
	const bool is_of_shards = id == COMMAND_spublish || id == COMMAND_pubsub_shardnumsub ||
				  id == COMMAND_pubsub_shardchannels;
	if (it->cmd->flags & CMD_SCRIPT)
		return true;
	if (it->cmd->where != RUN_CHANNEL && it->cmd->parent != COMMAND_pubsub)
		return (it->cmd->flags & CMD_WRITE) && may_hear_write(s, ch, it, keys);
	if (is_of_shards != (ch->kind == CHANNEL_SHARD))
		return false;
	if (it->cmd->where == RUN_CHANNEL)
		return covers(s, ch, it->argv[1]);
	if (id == COMMAND_pubsub_numpat || ch->kind == CHANNEL_PATTERN)
		return id == COMMAND_pubsub_numpat && ch->kind == CHANNEL_PATTERN;
	if (id == COMMAND_pubsub_channels || id == COMMAND_pubsub_shardchannels)
		return it->q.argc == 2 || matches(s, it->argv[2], ch->name);
	for (uint32_t i = 2; i < it->q.argc; i++) {
		if (is_same(s, ch->name, it->argv[i]))
			return true;
	}
	return false;
}

static bool meets_key(struct changes *s, const struct moved_key *key,
		      const struct transaction_item *it, struct keys keys)
{
	const struct command *cmd = it->cmd;
	if (cmd->where == RUN_CHANNEL || cmd->parent == COMMAND_pubsub ||
	    cmd->parent == COMMAND_script || cmd->parent == COMMAND_function)
		return false;
	if (key->stays && !(cmd->flags & CMD_WRITE) &&
	    !scripts_may_write(cmd, it->q.argc, it->argv))
		return false;
	if (keys.count == 0 || (cmd->flags & CMD_SCRIPT))
		return true;
	return (key->db == it->q.db || uses_two_dbs(cmd)) && names_key(s, it, keys, key->name);
}

static bool meets_change(struct changes *s, const struct transaction_item *it)
{
	const struct keys keys = keys_of(it);
	const struct moved_key *moved = (const void *)s->keys.data;
	size_t count;
	const struct listening *channels = channels_of(s, &count);
	for (size_t i = 0; i < count; i++, s->work++) {
		if (channels[i].is_on != channels[i].was_on &&
		    meets_channel(s, &channels[i], it, keys))
			return true;
	}
	for (size_t i = 0; i < s->keys.len / sizeof(*moved); i++, s->work++) {
		if (meets_key(s, &moved[i], it, keys))
			return true;
	}
	return s->settings.replica_read_only != proxy.settings.replica_read_only &&
	       proxy.settings.replicaof[0] != '\0' &&
	       scripts_may_write(it->cmd, it->q.argc, it->argv);
}

bool transaction_keys_may_lead(const struct client *c, const struct transaction *t, size_t last_key)
{
	struct changes s = { .settings = proxy.settings };
	struct transaction_item it;
	bool may = true;
	add_present_channels(&s, c, CHANNEL_EXACT);
	add_present_channels(&s, c, CHANNEL_PATTERN);
	add_present_channels(&s, c, CHANNEL_SHARD);
	for (size_t at = 0; may && at < last_key && transaction_next(t, &at, &it);) {
		if (!transaction_is_ours(&it))
			may = !meets_change(&s, &it);
		else if (it.q.shard != REFUSED)
			note_change(&s, &it);
		may &= s.work <= WORK_MAX;
	}
	buf_free(&s.channels);
	buf_free(&s.keys);
	settings_wipe(&s.settings);
	return may;
}
