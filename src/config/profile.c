/*
 * A profile is a register that has its member's id as the name:
 *
 *   section of settings | section of users | digest of the users that did not fit, u64
 *   | flags, u8, unless they are 0
 *
 * Each section holds pairs of byte strings: a name and a value. A setting that only one of two
 * profiles has is not compared, so that releases may list different ones.
 *
 * Gossip and the peers can read profiles, so a secret appears only as 16 bits of a hash. That
 * cannot confirm a guessed password, and misses one difference in 65,536.
 */
#include "config-local.h"

#include <stdarg.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/store/vector.h"

enum { LISTED_BYTES_MAX = 48 << 10, SHOWN_BYTES_MAX = 64 };

/* With different values, a failover changes what clients may do or how safe their data is. Those
 * that keep two nodes from connecting, such as `consistency`, need no warning. */
static const enum settings_id agreed[] = {
	SETTING_ID_acl_pubsub_default,
	SETTING_ID_appendfsync,
	SETTING_ID_client_output_buffer_limit,
	SETTING_ID_client_query_buffer_limit,
	SETTING_ID_cluster_enabled,
	SETTING_ID_databases,
	SETTING_ID_down_after_ms,
	SETTING_ID_failover_quorum,
	SETTING_ID_maxclients,
	SETTING_ID_maxmemory,
	SETTING_ID_maxmemory_policy,
	SETTING_ID_min_replicas_max_lag,
	SETTING_ID_min_replicas_to_write,
	SETTING_ID_node_memory,
	SETTING_ID_notify_keyspace_events,
	SETTING_ID_peer_expire_hold,
	SETTING_ID_protected_mode,
	SETTING_ID_proto_max_bulk_len,
	SETTING_ID_rename_command,
	SETTING_ID_replicate_users,
	SETTING_ID_replication_factor_max,
	SETTING_ID_script_memory,
	SETTING_ID_sentinel_auth,
	SETTING_ID_sentinel_master_name,
	SETTING_ID_sentinel_maxclients,
	SETTING_ID_sentinel_requirepass,
	SETTING_ID_timeout,
	SETTING_ID_tls_auth_clients,
	SETTING_ID_tls_auth_clients_user,
};

struct profile {
	struct wire settings, users;
	uint64_t unlisted;
	unsigned flags;
};

struct pair {
	struct slice name, value; /* the name is empty at the end of the section */
};

static struct buf own;
static uint64_t own_generation;
static unsigned own_flags;

/* ---- this node's profile ---- */

static void put_setting(const struct settings *s, enum settings_id id, struct buf *out)
{
	char scratch[SETTINGS_VALUE_MAX];
	const char *text = config_value(s, id, scratch);
	/* For this setting, `auto` gives different values on nodes that are otherwise equal. */
	const struct slice value =
		slice_of_string(id == SETTING_ID_replicate_users ? scratch : text);
	const uint16_t digest = (uint16_t)hash_xxh3(value.ptr, value.len);
	const struct slice hidden = { (const uint8_t *)&digest, sizeof(digest) };

	wire_put_bytes(out, slice_of_string(settings_name(id)));
	wire_put_bytes(out, settings_flags(id) & SETTING_SENSITIVE ? hidden : value);
}

/* Returns the passwords' digest in the low 16 bits, and that of the other rules above them. The
 * order of the passwords does not matter. */
static uint64_t digest_user(const struct users_entry *user)
{
	const uint8_t *at = user->rules.ptr, *end = at + user->rules.len;
	uint64_t rules = crc64_jones(0, user->name.ptr, user->name.len), passwords = 0, hash[2];

	while (at < end) {
		const uint8_t *blank = memchr(at, ' ', (size_t)(end - at));
		const size_t len = (size_t)((blank ? blank + 1 : end) - at);

		if (at[0] == '#' ||
		    slice_equals((struct slice){ at, len }, slice_of_string("nopass "))) {
			hash_xxh3_pair(user->name.ptr, user->name.len, at, len, hash);
			passwords += hash[0];
		} else {
			rules = crc64_jones(rules, at, len);
		}
		at += len;
	}
	return rules << 16 | (uint16_t)passwords;
}

static void encode(const struct node *node, struct buf *out)
{
	struct users_entry user;
	uint64_t unlisted = 0;
	size_t begin = wire_begin_section(out);

	for (size_t i = 0; i < sizeof(agreed) / sizeof(agreed[0]); i++)
		put_setting(&node->settings, agreed[i], out);
	wire_end_section(out, begin);
	begin = wire_begin_section(out);
	for (size_t at = 0; users_text_next(&node->users, &at, &user);) {
		const uint64_t digest = digest_user(&user);

		/* Not out->len, so that equal users are cut at the same name on all nodes. */
		if (out->len - begin > LISTED_BYTES_MAX) {
			unlisted += digest;
			continue;
		}
		wire_put_bytes(out, (struct slice){ user.name.ptr, user.name.len });
		wire_put_bytes(out, (struct slice){ (const uint8_t *)&digest, sizeof(digest) });
	}
	wire_end_section(out, begin);
	wire_put_u64(out, unlisted);
	if (own_flags != 0)
		wire_put_u8(out, own_flags);
	BH_ASSERT(out->len < DEFINITION_NOTICE_BYTES_MAX - ACL_NAME_MAX);
}

static struct slice name_of(const uint32_t *node_id)
{
	return (struct slice){ (const uint8_t *)node_id, sizeof(*node_id) };
}

/* ---- comparing ---- */

static struct profile decode(struct slice bytes)
{
	struct wire in = wire_of(bytes);
	struct profile p;

	p.settings = wire_of(wire_section(&in));
	p.users = wire_of(wire_section(&in));
	p.unlisted = wire_u64(&in);
	p.flags = in.left > 0 ? wire_u8(&in) : 0;
	return p;
}

static struct pair next_pair(struct wire *section)
{
	const struct slice name = wire_bytes(section);

	return (struct pair){ name, wire_bytes(section) };
}

/* Returns a pair without a name if the section lacks that one. */
static struct pair find_pair(struct wire section, struct slice name)
{
	struct pair p = next_pair(&section);

	while (p.name.len > 0 && !slice_equals(name, p.name))
		p = next_pair(&section);
	return p;
}

static int shown(struct slice s)
{
	return s.len < SHOWN_BYTES_MAX ? (int)s.len : SHOWN_BYTES_MAX;
}

/* Appends an item to a list, or ends a full list with dots. */
__attribute__((format(printf, 2, 3))) static void add(char list[SLOT_REASON_MAX],
						      const char *format, ...)
{
	size_t len = strlen(list);
	va_list ap;

	if (len > 0 && len < SLOT_REASON_MAX - sizeof(", "))
		len = (size_t)(stpcpy(list + len, ", ") - list);
	va_start(ap, format);
	if (len + (size_t)vsnprintf(list + len, SLOT_REASON_MAX - len, format, ap) >=
	    SLOT_REASON_MAX)
		memcpy(list + SLOT_REASON_MAX - sizeof("..."), "...", sizeof("..."));
	va_end(ap);
	for (char *c = list + len; *c; c++) {
		if (*c < ' ' || *c > '~')
			*c = '?';
	}
}

static void compare_settings(struct wire ours, struct wire theirs, char list[SLOT_REASON_MAX])
{
	for (const enum settings_id *id = agreed; ours.left > 0; id++) {
		const struct pair a = next_pair(&ours), b = find_pair(theirs, a.name);

		if (b.name.len == 0 || slice_equals(a.value, b.value))
			continue;
		if (settings_flags(*id) & SETTING_SENSITIVE)
			add(list, "%s", settings_name(*id));
		else
			add(list, "%s ('%.*s' here, '%.*s' there)", settings_name(*id),
			    shown(a.value), a.value.ptr, shown(b.value), b.value.ptr);
	}
}

static const char *describe_digests(struct slice ours, struct slice theirs)
{
	struct wire a = wire_of(ours), b = wire_of(theirs);
	const uint64_t bits = wire_u64(&a) ^ wire_u64(&b);

	if ((uint16_t)bits == 0)
		return "permissions";
	return bits >> 16 == 0 ? "passwords" : "passwords and permissions";
}

static void compare_users(struct profile ours, struct profile theirs, char list[SLOT_REASON_MAX])
{
	struct pair a = next_pair(&ours.users), b = next_pair(&theirs.users);

	while (a.name.len > 0 || b.name.len > 0) {
		int order = definition_name_compare(a.name, b.name);

		if ((a.name.len == 0 && ours.unlisted != 0) ||
		    (b.name.len == 0 && theirs.unlisted != 0))
			break;
		if (a.name.len == 0 || b.name.len == 0)
			order = -order; /* the end of a list comes after all names */
		if (order < 0)
			add(list, "%.*s (only here)", shown(a.name), a.name.ptr);
		else if (order > 0)
			add(list, "%.*s (only there)", shown(b.name), b.name.ptr);
		else if (!slice_equals(a.value, b.value))
			add(list, "%.*s (%s)", shown(a.name), a.name.ptr,
			    describe_digests(a.value, b.value));
		if (order <= 0)
			a = next_pair(&ours.users);
		if (order >= 0)
			b = next_pair(&theirs.users);
	}
	if (!list[0] && ours.unlisted != theirs.unlisted)
		add(list, "there are too many users to name which; compare ACL LIST");
}

/* ---- the interface ---- */

static uint64_t equal_ms[NODE_ID_MAX + 1]; /* when the member's profile last was like ours */

static struct slice without_flags(struct slice profile)
{
	return (struct slice){ profile.ptr, profile.len - (decode(profile).flags != 0) };
}

static void note_equal_profiles(void)
{
	const struct definition_notice *n;

	for (size_t i = 0; (n = registers_at(DEFINITION_PROFILE, i)); i++) {
		struct wire name = wire_of(n->name);
		const uint64_t node_id = wire_word(&name, sizeof(uint32_t));

		if (node_id <= NODE_ID_MAX &&
		    slice_equals(without_flags(n->body), without_flags(slice_of_buf(&own))))
			equal_ms[node_id] = clock_mono_ms();
	}
}

void profile_tick(const struct node *node)
{
	const unsigned flags = (users_wait_is_confirmed(node) ? 0 : PROFILE_USERS_UNCONFIRMED) |
			       (users_default_is_tentative() ? PROFILE_USERS_TENTATIVE : 0) |
			       (restore_was_empty() ? PROFILE_RESTORED_EMPTY : 0);
	const uint32_t node_id = (uint32_t)node->settings.node_id;
	const struct definition_notice *published =
		registers_find(DEFINITION_PROFILE, name_of(&node_id));

	if (own_generation != node->settings_generation || own_flags != flags) {
		own_flags = flags;
		own_generation = node->settings_generation;
		buf_clear(&own);
		encode(node, &own);
	}
	/* After the clock was set back, a peer can also return the profile of an earlier run. */
	if (!published || !slice_equals(published->body, slice_of_buf(&own)))
		registers_write(DEFINITION_PROFILE, name_of(&node_id), clock_real_ms(),
				slice_of_buf(&own));
	note_equal_profiles();
}

bool profile_flags(uint32_t node_id, unsigned *ret)
{
	const struct definition_notice *n = registers_find(DEFINITION_PROFILE, name_of(&node_id));

	if (n)
		*ret = decode(n->body).flags;
	return n != NULL;
}

bool profile_has_setting(uint32_t node_id, enum settings_id id, const char *value)
{
	const struct definition_notice *n = registers_find(DEFINITION_PROFILE, name_of(&node_id));
	const struct slice name = slice_of_string(settings_name(id));

	return n && slice_equals(find_pair(decode(n->body).settings, name).value,
				 slice_of_string(value));
}

void profile_compare(uint32_t node_id, struct profile_differences *ret)
{
	enum { GRACE_MS = 1000 }; /* for a change that is on its way to all members */
	const struct definition_notice *n = registers_find(DEFINITION_PROFILE, name_of(&node_id));

	ret->settings[0] = ret->users[0] = '\0';
	if (!n || own.len == 0 || node_id > NODE_ID_MAX ||
	    clock_mono_ms() < equal_ms[node_id] + GRACE_MS)
		return;
	const struct profile ours = decode(slice_of_buf(&own)), theirs = decode(n->body);

	compare_settings(ours.settings, theirs.settings, ret->settings);
	compare_users(ours, theirs, ret->users);
}
