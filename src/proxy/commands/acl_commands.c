/* ACL. What changes users is done by the supervisor, which tells every proxy before it answers;
 * everything else is known here.
 */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/permission.h"
#include "bulkhead/ipc/users.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "commands.h"
#include "control/relay.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

enum { GENPASS_BITS = 256, GENPASS_BITS_MAX = 4096 };

void proxy_acl_whoami(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	resp_write_bulk(client_reply(c), c->user->name.ptr, c->user->name.len);
	client_reply_end(c);
}

void proxy_acl_users(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	resp_write_array_head(out, users_count());
	for (size_t i = 0; i < users_count(); i++)
		resp_write_bulk(out, users_at(i)->name.ptr, users_at(i)->name.len);
	client_reply_end(c);
}

void proxy_acl_list(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c), line = { 0 };
	(void)argc;
	(void)argv;
	resp_write_array_head(out, users_count());
	for (size_t i = 0; i < users_count(); i++) {
		const struct user *u = users_at(i);
		buf_clear(&line);
		buf_append_str(&line, "user ");
		buf_append(&line, u->name.ptr, u->name.len);
		buf_append_str(&line, " ");
		buf_append(&line, u->rules.data, u->rules.len);
		resp_write_bulk(out, line.data, line.len);
	}
	buf_free(&line);
	client_reply_end(c);
}

/* ---- GETUSER ---- */

static void write_flags(struct buf *out, int resp, const struct acl_user *u)
{
	resp_write_set_head(out, resp, u->has_nopass ? 3 : 2);
	resp_write_bulk_str(out, u->is_on ? "on" : "off");
	if (u->has_nopass)
		resp_write_bulk_str(out, "nopass");
	resp_write_bulk_str(out, acl_sanitize_word(u));
}

static void write_part(struct buf *out, const char *name, const struct acl_selector *s,
		       void (*describe)(const struct acl_selector *, struct buf *))
{
	struct buf text = { 0 };
	describe(s, &text);
	resp_write_bulk_str(out, name);
	resp_write_bulk(out, text.data, text.len);
	buf_free(&text);
}

static void write_selector(struct buf *out, const struct acl_selector *s)
{
	write_part(out, "commands", s, acl_describe_commands);
	write_part(out, "keys", s, acl_describe_keys);
	write_part(out, "channels", s, acl_describe_channels);
}

void proxy_acl_getuser(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct user *user = users_find(&argv[2]);
	struct buf *out = client_reply(c);
	(void)argc;
	if (!user) {
		resp_write_nil(out, c->resp);
		client_reply_end(c);
		return;
	}
	const struct acl_user *u = &user->rights;
	resp_write_map_head(out, c->resp, 6);
	resp_write_bulk_str(out, "flags");
	write_flags(out, c->resp, u);
	resp_write_bulk_str(out, "passwords");
	resp_write_array_head(out, u->password_count);
	for (uint32_t i = 0; i < u->password_count; i++) {
		char digits[2 * HASH_SHA256_SIZE];
		acl_write_hash(u->passwords[i], digits);
		resp_write_bulk(out, digits, sizeof(digits));
	}
	write_selector(out, &u->selectors[0]);
	resp_write_bulk_str(out, "selectors");
	resp_write_array_head(out, u->selector_count - 1);
	for (uint32_t i = 1; i < u->selector_count; i++) {
		resp_write_map_head(out, c->resp, 3);
		write_selector(out, &u->selectors[i]);
	}
	client_reply_end(c);
}

/* ---- CAT, GENPASS, DRYRUN ---- */

static void write_category(struct client *c, uint32_t category)
{
	struct buf *out = client_reply(c);
	size_t at = out->len, n = 0;
	for (size_t i = 0; i < COMMAND__COUNT; i++) {
		const struct command *cmd = &command_table[i];
		if (!(cmd->acl & category) || (cmd->flags & CMD_INTERNAL))
			continue;
		resp_write_bulk_str(out, cmd->name);
		n++;
	}
	resp_insert_head(out, at, 2, '*', n);
	client_reply_end(c);
}

void proxy_acl_cat(struct client *c, uint32_t argc, const struct arg *argv)
{
	if (argc > 3) {
		reply_wrong_subcommand(c, "ACL", &argv[1]);
		return;
	}
	if (argc == 2) {
		struct buf *out = client_reply(c);
		uint32_t used = acl_used_categories();
		resp_write_array_head(out, (unsigned)__builtin_popcount(used));
		for (; used; used &= used - 1)
			resp_write_bulk_str(out, acl_category_names[__builtin_ctz(used)]);
		client_reply_end(c);
		return;
	}
	const uint32_t category = acl_find_category((const char *)argv[2].ptr, argv[2].len);
	if (category) {
		write_category(c, category);
		return;
	}
	client_errorf(c, "ERR Unknown category '%.*s'", ARG_ECHO(&argv[2]));
}

void proxy_acl_genpass(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t bits = GENPASS_BITS;
	uint8_t random[GENPASS_BITS_MAX / 8];
	char digits[GENPASS_BITS_MAX / 4 + 1];
	if (argc > 3) {
		reply_wrong_subcommand(c, "ACL", &argv[1]);
		return;
	}
	if (argc == 3 && !arg_int(&argv[2], INT64_MIN, INT64_MAX, &bits)) {
		client_error(c, "ERR value is not an integer or out of range");
		return;
	}
	if (bits <= 0 || bits > GENPASS_BITS_MAX) {
		client_error(c,
			     "ERR ACL GENPASS argument must be the number of bits for the output "
			     "password, a positive number up to 4096");
		return;
	}
	size_t n = ((size_t)bits + 3) / 4;
	rand_bytes(random, (n + 1) / 2);
	num_format_hex(digits, random, (n + 1) / 2);
	resp_write_bulk(client_reply(c), digits, n);
	client_reply_end(c);
	explicit_bzero(random, sizeof(random));
	explicit_bzero(digits, sizeof(digits));
}

static void write_verdict(struct client *c, const struct arg *user, enum acl_verdict verdict,
			  const struct command *cmd, const struct arg *object)
{
	struct buf text = { 0 };
	switch (verdict) {
	case ACL_ALLOWED:
		reply_ok(c);
		return;
	case ACL_DENIED_SORT_BY:
	case ACL_DENIED_SORT_GET:
		buf_printf(&text, "User %.*s has no permissions to use the %s option of SORT",
			   (int)user->len, (const char *)user->ptr,
			   verdict == ACL_DENIED_SORT_BY ? "BY" : "GET");
		break;
	case ACL_DENIED_COMMAND:
		buf_append_str(&text, permission_denial(user, cmd, verdict));
		break;
	case ACL_DENIED_KEY:
	case ACL_DENIED_CHANNEL:
		buf_printf(&text, "User %.*s has no permissions to access the '", (int)user->len,
			   (const char *)user->ptr);
		buf_append(&text, object->ptr, object->len);
		buf_append_str(&text, verdict == ACL_DENIED_KEY ? "' key" : "' channel");
		break;
	}
	resp_write_bulk(client_reply(c), text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}

/* Only the shards know which keys an index has. `argv` is that of ACL DRYRUN. */
static void dry_run_on_index(struct client *c, const struct user *user, const struct command *cmd,
			     uint32_t argc, const struct arg *argv)
{
	const struct command *ask = &command_table[COMMAND_shard_search_dryrun];
	struct arg *words = mem_alloc((argc + 1) * sizeof(*words));
	words[0] = arg_of_text(ask->name);
	words[1] = user->name;
	words[2] = (struct arg){ (const uint8_t *)user->selectors.data + user->name.len,
				 (uint32_t)user->selectors.len - user->name.len };
	words[3] = arg_of_text(cmd->name);
	memcpy(words + 4, argv + 3, (argc - 3) * sizeof(*words));
	if (route(c, ask, argc + 1, words) == DISPATCH_PARK)
		client_park(c);
	mem_free(words);
}

void proxy_acl_dryrun(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct user *user = users_find(&argv[2]);
	bool unknown_sub = false;
	const struct command *cmd = command_find(argc - 3, argv + 3, &unknown_sub);
	uint32_t index = 0;
	if (!user) {
		client_errorf(c, "ERR User '%.*s' not found", ARG_ECHO(&argv[2]));
		return;
	}
	if (!cmd || unknown_sub) {
		client_errorf(c, "ERR Command '%.*s' not found", ARG_ECHO(&argv[3]));
		return;
	}
	if (!command_arity_ok(cmd, argc - 3)) {
		client_errorf(c, "ERR wrong number of arguments for '%s' command", cmd->name);
		return;
	}
	const struct permissions may = { .user = &user->rights };
	enum acl_verdict verdict = permission_judge(&may, cmd, argc - 3, argv + 3, &index);
	const bool names_index = (cmd->flags & CMD_NEEDS_RULES) || (cmd->traits & TRAIT_SEARCHES);
	if (verdict == ACL_ALLOWED && names_index && !user->is_unlimited)
		dry_run_on_index(c, user, cmd, argc, argv);
	else
		write_verdict(c, &user->name, verdict, cmd, &argv[3 + index]);
}

/* ---- LOG ---- */

static const char *const reason_names[] = {
	[ACL_LOG_COMMAND] = "command",
	[ACL_LOG_KEY] = "key",
	[ACL_LOG_CHANNEL] = "channel",
	[ACL_LOG_AUTH] = "auth",
};
static const char *const context_names[] = {
	[ACL_LOG_TOPLEVEL] = "toplevel",
	[ACL_LOG_MULTI] = "multi",
	[ACL_LOG_LUA] = "lua",
};

static void write_text(struct buf *out, const char *name, const struct arg *value)
{
	resp_write_bulk_str(out, name);
	resp_write_bulk(out, value->ptr, value->len);
}

static void write_entry(struct buf *out, int resp, const struct acl_entry *e)
{
	uint64_t age = proxy.now_ms > e->updated_ms ? proxy.now_ms - e->updated_ms : 0;
	resp_write_map_head(out, resp, 10);
	resp_write_bulk_str(out, "count");
	resp_write_int(out, (int64_t)e->count);
	resp_write_bulk_str(out, "reason");
	resp_write_bulk_str(out, reason_names[e->reason]);
	resp_write_bulk_str(out, "context");
	resp_write_bulk_str(out, context_names[e->context]);
	write_text(out, "object", &e->object);
	write_text(out, "username", &e->user);
	resp_write_bulk_str(out, "age-seconds");
	resp_write_double(out, resp, (double)age / 1000);
	write_text(out, "client-info", &e->client);
	resp_write_bulk_str(out, "entry-id");
	resp_write_int(out, (int64_t)e->id);
	resp_write_bulk_str(out, "timestamp-created");
	resp_write_int(out, (int64_t)e->created_ms);
	resp_write_bulk_str(out, "timestamp-last-updated");
	resp_write_int(out, (int64_t)e->updated_ms);
}

static void log_done(const struct relay_result *r)
{
	const struct acl_entry *entries;
	uint64_t max;
	memcpy(&max, r->question, sizeof(max));
	size_t n = acl_log_collect(r->answers, r->answer_count, &entries);
	n = n < max ? n : (size_t)max;
	resp_write_array_head(r->reply, n);
	for (size_t i = 0; i < n; i++)
		write_entry(r->reply, r->resp, &entries[i]);
}

void proxy_acl_log(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t max = 10;
	if (argc > 3) {
		reply_wrong_subcommand(c, "ACL", &argv[1]);
	} else if (argc == 3 && arg_is(&argv[2], "reset")) {
		relay_apply(c, RELAY_ACL_LOG_RESET, NULL, 0);
	} else if (argc == 3 && !arg_int(&argv[2], INT64_MIN, INT64_MAX, &max)) {
		client_error(c, "ERR value is not an integer or out of range");
	} else {
		uint64_t n = max < 0 ? 0 : (uint64_t)max;
		relay_ask(c, RELAY_ACL_LOG_GET, &n, sizeof(n), log_done);
	}
}

/* ---- changes ---- */

/* The supervisor only ever sees what a password hashes to. */
static void pack_rule(struct buf *packed, const struct arg *rule)
{
	char hash[1 + 2 * HASH_SHA256_SIZE];
	uint8_t bytes[HASH_SHA256_SIZE];
	if (rule->len == 0 || (*rule->ptr != '>' && *rule->ptr != '<')) {
		users_pack(packed, rule->ptr, rule->len);
		return;
	}
	hash_sha256(rule->ptr + 1, rule->len - 1, bytes);
	hash[0] = *rule->ptr == '>' ? '#' : '!';
	acl_write_hash(bytes, hash + 1);
	users_pack(packed, hash, sizeof(hash));
}

void proxy_acl_setuser(struct client *c, uint32_t argc, const struct arg *argv)
{
	const bool opens_channels = proxy.settings.acl_pubsub_default == ACL_PUBSUB_ALLCHANNELS;
	struct buf packed = { 0 }, text = { 0 };
	const bool is_valid = users_try_rules(&argv[2], users_find(&argv[2]), argc - 3, argv + 3,
					      opens_channels, &text);
	if (!is_valid)
		client_errorf(c, "%.*s", (int)text.len, text.data);
	buf_wipe(&text);
	if (!is_valid)
		return;

	users_pack(&packed, "setuser", 7);
	users_pack(&packed, argv[2].ptr, argv[2].len);
	for (uint32_t i = 3; i < argc; i++)
		pack_rule(&packed, &argv[i]);
	changes_submit(c, argc, argv, &packed);
	buf_free(&packed);
}

void proxy_acl_deluser(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf packed = { 0 };
	users_pack(&packed, "deluser", 7);
	const size_t head_len = packed.len;
	for (uint32_t i = 2; i < argc; i++) {
		if (arg_equals(&argv[i], "default")) {
			client_error(c, "ERR The 'default' user cannot be removed");
			buf_free(&packed);
			return;
		}
		if (users_find(&argv[i])) /* the request has room for only some thousand */
			users_pack(&packed, argv[i].ptr, argv[i].len);
	}
	/* It may repeat an UNCERTAIN deletion. No user has the empty name. */
	if (packed.len == head_len && relay_has_uncommitted_users())
		users_pack(&packed, "", 0);
	if (packed.len == head_len)
		reply_int(c, 0);
	else
		changes_submit(c, argc, argv, &packed);
	buf_free(&packed);
}

static void ask_about_file(struct client *c, const char *what)
{
	struct buf packed = { 0 };
	users_pack(&packed, what, strlen(what));
	relay_request(c, CONTROL_USERS, packed.data, packed.len);
	buf_free(&packed);
}

void proxy_acl_load(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	ask_about_file(c, "load");
}

void proxy_acl_save(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	ask_about_file(c, "save");
}
