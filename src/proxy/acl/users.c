/* Users in the proxy: a sorted array, brought up to date by one pass over the new text or patch.
 * Who has not changed keeps its place in memory, because clients point there.
 */
#include "acl/acl.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/acl_login.h"
#include "bulkhead/command/permission.h"
#include "bulkhead/ipc/users.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "session/session.h"

static struct {
	struct user **at;
	size_t count;
	struct user *by_default;
	bool are_awaited;
} users;

size_t users_count(void)
{
	return users.count;
}

const struct user *users_at(size_t i)
{
	return users.at[i];
}

const struct user *users_default(void)
{
	return users.by_default;
}

bool users_are_awaited(void)
{
	return users.are_awaited;
}

bool users_are_open(void)
{
	const struct acl_user *u = &users.by_default->rights;
	return u->has_nopass && u->is_on;
}

/* Returns the index of the first user whose name is not smaller. */
static size_t lower_bound(struct user *const *all, size_t count, const struct arg *name)
{
	size_t low = 0, high = count;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (acl_compare(&all[middle]->name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

const struct user *users_find(const struct arg *name)
{
	size_t i = lower_bound(users.at, users.count, name);
	return i < users.count && acl_compare(&users.at[i]->name, name) == 0 ? users.at[i] : NULL;
}

void users_assign(struct client *c, const struct user *u)
{
	c->user = u;
	if (u->is_unlimited)
		c->flags &= ~(uint32_t)CLIENT_RESTRICTED;
	else
		c->flags |= CLIENT_RESTRICTED;
}

/* ---- clients whose user has changed ---- */

/* Somebody who is subscribed to what he may not hear any more is disconnected, as in Redis. */
static bool hears_too_much(const struct client *c)
{
	static const enum channel_kind kinds[] = { CHANNEL_EXACT, CHANNEL_PATTERN, CHANNEL_SHARD };
	bool is_denied = false;
	for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]) && !is_denied; k++) {
		unsigned n = pubsub_count(c, kinds[k]);
		struct arg *names = n > 0 ? pubsub_names(c, kinds[k]) : NULL;
		for (unsigned i = 0; i < n && !is_denied; i++)
			is_denied = !acl_allows_channel(&c->user->rights, &names[i],
							kinds[k] == CHANNEL_PATTERN);
		mem_free(names);
	}
	return is_denied;
}

/* Who has asked for the change, maybe in a transaction, gets its answer first. */
static void disconnect(struct client *c)
{
	const struct command *cmd = c->last_command;
	bool has_asked =
		c->wait == WAIT_ANSWER && cmd && (cmd->parent == COMMAND_acl || c->answering);
	if (has_asked)
		client_end(c);
	else
		client_dismiss(c);
}

void users_enforce(struct client *c)
{
	users_assign(c, c->user);
	if (!(c->flags & CLIENT_RESTRICTED))
		return;
	if (pubsub_is_on(c) && hears_too_much(c))
		disconnect(c);
	else if (c->wait == WAIT_DATA)
		blocked_judge(c, users_refusal);
}

/* One pass, however many users there are. */
static void each_client_whose_user(enum user_fate fate, void (*fn)(struct client *))
{
	if (!proxy.is_going)
		return; /* there are none yet */
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (c->user->fate == fate)
			fn(c);
	}
}

static void lose_user(struct client *c)
{
	users_assign(c, users.by_default);
	c->flags &= ~(uint32_t)CLIENT_AUTHENTICATED;
	disconnect(c);
}

/* Which password a client has used is not kept, so all clients of the user must log in again. */
static void end_login(struct client *c)
{
	if (c->flags & CLIENT_AUTHENTICATED)
		lose_user(c);
	else
		users_enforce(c);
}

/* ---- a new set ---- */

static void free_rights(struct user *u)
{
	acl_user_free(&u->rights);
	buf_clear(&u->rules);
	buf_clear(&u->selectors);
}

static void set_rules(struct user *u, const struct arg *rules)
{
	const char *text = (const char *)rules->ptr;
	acl_user_init(&u->rights, false);
	const char *why = acl_user_parse(&u->rights, text, rules->len, false);
	if (why) {
		/* Who cannot be read is off, and the others can go on. */
		log_error("the user '%.*s' is disabled: %s", (int)u->name.len,
			  (const char *)u->name.ptr, why);
		acl_user_free(&u->rights);
		acl_user_init(&u->rights, false);
	}
	buf_append(&u->rules, text, rules->len);
	buf_append(&u->selectors, u->name.ptr, u->name.len);
	buf_append_str(&u->selectors, " ");
	acl_describe_selectors(&u->rights, &u->selectors);
	u->is_unlimited = acl_user_is_unlimited(&u->rights);
}

static struct user *create(const struct arg *name, const struct arg *rules)
{
	struct user *u = mem_calloc(1, sizeof(*u));
	u->name = (struct arg){ mem_memdup(name->ptr, name->len), name->len };
	set_rules(u, rules);
	return u;
}

void users_destroy(struct user *u)
{
	free_rights(u);
	buf_free(&u->rules);
	buf_free(&u->selectors);
	mem_free((void *)(uintptr_t)u->name.ptr);
	mem_free(u);
}

static bool has_costly_pattern(uint32_t n, const struct arg *rules)
{
	for (uint32_t i = 0; i < n; i++) {
		const char *text = (const char *)rules[i].ptr;
		if (glob_is_too_costly(text, rules[i].len, false) && *text != '>' && *text != '<')
			return true;
	}
	return false;
}

static bool apply_rules(const struct user *old, uint32_t n, const struct arg *rules,
			bool opens_channels, struct buf *out)
{
	struct acl_user next;
	struct buf blamed = { 0 };
	acl_user_init(&next, !old && opens_channels);
	const char *why =
		old ? acl_user_parse(&next, old->rules.data, old->rules.len, false) : NULL;
	if (!why)
		why = acl_user_apply(&next, n, rules, opens_channels, &blamed);
	const int len = blamed.len < ARG_ECHO_MAX ? (int)blamed.len : ARG_ECHO_MAX;
	if (!why)
		acl_user_describe(&next, out);
	else if (strcmp(why, ACL_UNMATCHED) == 0)
		buf_printf(out, "ERR " ACL_UNMATCHED " starting at '%.*s'.", len, blamed.data);
	else
		buf_printf(out, "ERR Error in ACL SETUSER modifier '%.*s': %s", len, blamed.data,
			   why);
	buf_wipe(&blamed);
	acl_user_free(&next);
	return !why;
}

bool users_try_rules(const struct arg *name, const struct user *old, uint32_t n,
		     const struct arg *rules, bool opens_channels, struct buf *out)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < n; i++)
		bytes += (uint64_t)rules[i].len + 1;
	if (bytes > ACL_USER_BYTES_MAX)
		buf_printf(out, "ERR the rules take more than %d bytes", ACL_USER_BYTES_MAX);
	else if (!acl_is_word(name->ptr, name->len))
		buf_append_str(out, "ERR Usernames can't contain spaces or null characters");
	else if (name->len == 0 || name->len > ACL_NAME_MAX)
		buf_printf(out, "ERR Usernames have 1 to %d bytes", ACL_NAME_MAX);
	else if (has_costly_pattern(n, rules))
		buf_append_str(out, ERR_GLOB_TOO_COSTLY);
	else
		return apply_rules(old, n, rules, opens_channels, out);
	return false;
}

struct user *users_draft(const struct arg *name, const struct user *old, uint32_t n,
			 const struct arg *rules, bool opens_channels)
{
	struct buf text = { 0 };
	struct user *u = NULL;
	if (users_try_rules(name, old, n, rules, opens_channels, &text) &&
	    text.len <= ACL_USER_BYTES_MAX)
		u = create(name, &(struct arg){ (const uint8_t *)text.data, (uint32_t)text.len });
	buf_free(&text);
	return u;
}

/* Users between two sets. */
struct roll {
	struct user **at;
	size_t count;
};

static void roll_add(struct roll *r, struct user *const *from, size_t n)
{
	if (n > 0)
		memcpy(r->at + r->count, from, n * sizeof(*from));
	r->count += n;
}

static bool revokes_login(const struct user *u, const struct arg *rules)
{
	struct acl_user next;
	acl_user_init(&next, false);
	const bool revokes = acl_user_parse(&next, (const char *)rules->ptr, rules->len, false) ||
			     acl_login_is_revoked(&u->rights, &next);
	acl_user_free(&next);
	return revokes;
}

/* True if the rules are others. Then it sets the user's fate for enforce_all(). */
static bool change(struct user *u, const struct arg *rules, bool was_missed)
{
	if (u->rules.len == rules->len && memcmp(u->rules.data, rules->ptr, rules->len) == 0)
		return false;
	u->fate = was_missed && revokes_login(u, rules) ? USER_ENDS_LOGINS : USER_CHANGES;
	free_rights(u);
	set_rules(u, rules);
	return true;
}

static void enforce_all(struct user **changed, size_t n, bool was_missed)
{
	if (n > 0)
		each_client_whose_user(USER_CHANGES, users_enforce);
	if (n > 0 && was_missed)
		each_client_whose_user(USER_ENDS_LOGINS, end_login);
	for (size_t i = 0; i < n; i++)
		changed[i]->fate = USER_STAYS;
}

static void destroy_all(struct user **gone, size_t n)
{
	for (size_t i = 0; i < n; i++)
		gone[i]->fate = USER_GOES;
	if (n > 0)
		each_client_whose_user(USER_GOES, lose_user);
	for (size_t i = 0; i < n; i++)
		users_destroy(gone[i]);
}

/* "user NAME RULES\n" */
static const char *read_line(const char *at, const char *end, struct arg *name, struct arg *rules)
{
	const char *newline = memchr(at, '\n', (size_t)(end - at));
	BH_ASSERT(newline && newline - at > 5 && memcmp(at, "user ", 5) == 0);
	const char *begin = at + 5, *blank = memchr(begin, ' ', (size_t)(newline - begin));
	BH_ASSERT(blank);
	*name = (struct arg){ (const uint8_t *)begin, (uint32_t)(blank - begin) };
	*rules = (struct arg){ (const uint8_t *)blank + 1, (uint32_t)(newline - blank - 1) };
	return newline + 1;
}

static size_t count_lines(const char *text, size_t len)
{
	size_t n = 0;
	for (size_t i = 0; i < len; i++)
		n += text[i] == '\n';
	return n;
}

static bool skip_mark(const char **text, size_t *len, const char *mark)
{
	const size_t n = strlen(mark);
	if (*len < n || memcmp(*text, mark, n) != 0)
		return false;
	*text += n;
	*len -= n;
	return true;
}

void users_take(const char *text, size_t len)
{
	static const struct arg by_default = { (const uint8_t *)"default", 7 };
	const bool was_missed = skip_mark(&text, &len, USERS_MISSED);
	const bool is_patch = was_missed || skip_mark(&text, &len, USERS_PATCH);
	if (!is_patch)
		users.are_awaited = skip_mark(&text, &len, USERS_AWAITED);
	const size_t lines = count_lines(text, len);
	struct roll next = { .at = mem_alloc((users.count + lines) * sizeof(struct user *)) };
	struct roll changed = { .at = mem_alloc(lines * sizeof(struct user *)) };
	struct roll gone = { .at = mem_alloc((is_patch ? lines : users.count + 1) *
					     sizeof(struct user *)) };
	struct roll *unnamed = is_patch ? &next : &gone;
	struct user **old = users.at;
	size_t i = 0;
	for (const char *at = text; at < text + len;) {
		struct arg name, rules;
		at = read_line(at, text + len, &name, &rules);
		const size_t skipped =
			i < users.count ? lower_bound(old + i, users.count - i, &name) : 0;
		if (skipped > 0)
			roll_add(unnamed, old + i, skipped);
		i += skipped;
		struct user *u =
			i < users.count && acl_compare(&old[i]->name, &name) == 0 ? old[i++] : NULL;
		if (users_is_deletion(rules.ptr, rules.len)) {
			roll_add(&gone, &u, u != NULL);
			continue;
		}
		if (u && change(u, &rules, was_missed))
			roll_add(&changed, &u, 1);
		next.at[next.count++] = u ? u : create(&name, &rules);
	}
	if (i < users.count)
		roll_add(unnamed, old + i, users.count - i);
	users.at = next.at;
	users.count = next.count;
	/* Users are destroyed last, when the default user is known. */
	users.by_default = (struct user *)(uintptr_t)users_find(&by_default);
	BH_ASSERT(users.by_default);
	enforce_all(changed.at, changed.count, was_missed);
	destroy_all(gone.at, gone.count);
	mem_free(changed.at);
	mem_free(gone.at);
	mem_free(old);
}

/* ---- judging ---- */

static enum acl_verdict judge(const struct client *c, const struct command *cmd, uint32_t argc,
			      const struct arg *argv, uint32_t *ret_index)
{
	const struct permissions may = { .user = &c->user->rights };
	return permission_judge(&may, cmd, argc, argv, ret_index);
}

static void note(struct client *c, enum acl_verdict verdict, const struct command *cmd,
		 const struct arg *object)
{
	const struct arg name = arg_of_text(cmd->name);
	if (verdict == ACL_DENIED_SORT_BY || verdict == ACL_DENIED_SORT_GET) {
		audit_refused_option(c, &c->user->name, cmd);
		return;
	}
	acl_log_add(c, &c->user->name,
		    &(struct acl_event){
			    .reason = verdict == ACL_DENIED_KEY       ? ACL_LOG_KEY
				      : verdict == ACL_DENIED_CHANNEL ? ACL_LOG_CHANNEL
								      : ACL_LOG_COMMAND,
			    .context = c->transaction || c->answering ? ACL_LOG_MULTI
								      : ACL_LOG_TOPLEVEL,
			    .object = verdict == ACL_DENIED_COMMAND ? name : *object });
}

bool users_allow(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv)
{
	uint32_t index = 0;
	return judge(c, cmd, argc, argv, &index) == ACL_ALLOWED;
}

const char *users_refusal(struct client *c, const struct command *cmd, uint32_t argc,
			  const struct arg *argv)
{
	static char text[ACL_NAME_MAX + 128];
	uint32_t index = 0;
	enum acl_verdict verdict = judge(c, cmd, argc, argv, &index);
	if (verdict == ACL_ALLOWED)
		return NULL;
	note(c, verdict, cmd, &argv[index]);
	if (verdict == ACL_DENIED_SORT_BY)
		return PERMISSION_SORT_BY;
	if (verdict == ACL_DENIED_SORT_GET)
		return PERMISSION_SORT_GET;
	snprintf(text, sizeof(text), "NOPERM %s", permission_denial(&c->user->name, cmd, verdict));
	return text;
}

#define NOT_ANY_MORE \
	"NOPERM ACLs rules changed between the moment the transaction was accumulated and the " \
	"EXEC call. This command is no longer allowed for the following reason: "

const char *users_refusal_by_exec(const struct client *c, const struct command *cmd, uint32_t argc,
				  const struct arg *argv)
{
	uint32_t index;
	switch (judge(c, cmd, argc, argv, &index)) {
	case ACL_DENIED_COMMAND:
		return NOT_ANY_MORE "no permission to execute the command or subcommand";
	case ACL_DENIED_KEY:
		return NOT_ANY_MORE "no permission to touch the specified keys";
	case ACL_DENIED_CHANNEL:
		return NOT_ANY_MORE "no permission to access one of the channels used as arguments";
	default:
		return NOT_ANY_MORE "no permission";
	}
}
