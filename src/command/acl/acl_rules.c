/* A selector's rules about commands: a bit for each row of the command table says what they come
 * to, and the rules themselves are kept to be shown.
 *
 * As in Redis, a rule takes the place of an earlier one of the same name, and of those of its
 * subcommands. So there are never more than the table has rows and categories, however often a user
 * is changed, and what is shown has the same effect as all that was ever said.
 *
 * A container has no bit: it stands for its subcommands.
 *
 * A rule about a command or category that only Redis has changes no bit. It is kept, so that a
 * saved file still denies that command in Redis, or in a later release that has it.
 */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/mem.h"
#include "acl/acl_local.h"

enum {
	FIRST_ARGS_MAX = 256,
	ABSENT = UINT16_MAX, /* as a rule's command; its first_arg is the name */
};

const char *const acl_category_names[ACL_CATEGORIES] = {
	"keyspace",   "read",        "write",     "set",         "sortedset",  "list",
	"hash",       "string",      "bitmap",    "hyperloglog", "geo",        "stream",
	"pubsub",     "admin",       "fast",      "slow",        "blocking",   "dangerous",
	"connection", "transaction", "scripting", "array",       "bloom",      "cms",
	"cuckoo",     "json",        "search",    "tdigest",     "timeseries", "topk",
};
_Static_assert(ACL_TOPK == 1u << (ACL_CATEGORIES - 1), "a name for each");

typedef uint64_t command_bits[ACL_COMMAND_WORDS];

static bool has_bit(const uint64_t *bits, unsigned row)
{
	return bits[row / 64] >> (row % 64) & 1;
}

static void set_bit(uint64_t *bits, unsigned row)
{
	bits[row / 64] |= 1ull << (row % 64);
}

static command_bits of_category[ACL_CATEGORIES];
static uint32_t used_categories;

__attribute__((constructor)) static void sort_by_category(void)
{
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		if (cmd->where == RUN_CONTAINER || (cmd->flags & CMD_INTERNAL))
			continue;
		used_categories |= cmd->acl;
		for (unsigned i = 0; i < ACL_CATEGORIES; i++) {
			if (cmd->acl >> i & 1)
				set_bit(of_category[i], row);
		}
	}
}

uint32_t acl_used_categories(void)
{
	return used_categories;
}

uint32_t acl_find_category(const char *name, size_t len)
{
	for (unsigned i = 0; i < ACL_CATEGORIES; i++) {
		if (strlen(acl_category_names[i]) == len &&
		    strncasecmp(name, acl_category_names[i], len) == 0)
			return used_categories & 1u << i;
	}
	return 0;
}

/* Subcommands stand behind their command, which may be one itself: COMMAND. */
static void bits_of(const struct acl_rule *r, uint64_t *bits)
{
	unsigned row = r->command;
	if (r->category) {
		memcpy(bits, of_category[__builtin_ctz(r->category)], sizeof(command_bits));
		return;
	}
	memset(bits, 0, sizeof(command_bits));
	if (command_table[row].where != RUN_CONTAINER)
		set_bit(bits, row);
	for (row++; row < COMMAND__COUNT; row++) {
		if (command_table[row].parent == (int)r->command)
			set_bit(bits, row);
	}
}

static bool has_first_arg(const struct acl_rule *r, const char *arg, size_t len)
{
	return r->first_arg && strlen(r->first_arg) == len &&
	       strncasecmp(r->first_arg, arg, len) == 0;
}

/* Is r about the same as `later`, or about a part of that by its name? */
static bool is_replaced(const struct acl_rule *r, const struct acl_rule *later)
{
	if (r->category || later->category)
		return r->category == later->category;
	if (later->first_arg)
		return r->command == later->command &&
		       has_first_arg(r, later->first_arg, strlen(later->first_arg));
	return r->command == later->command ||
	       (r->command != ABSENT && command_table[r->command].parent == (int)later->command);
}

static void forget_replaced(struct acl_selector *s, const struct acl_rule *later)
{
	uint32_t kept = 0;
	for (uint32_t i = 0; i < s->rule_count; i++) {
		if (is_replaced(&s->rules[i], later))
			mem_free(s->rules[i].first_arg);
		else
			s->rules[kept++] = s->rules[i];
	}
	s->rule_count = kept;
}

static void add(struct acl_selector *s, struct acl_rule r)
{
	command_bits bits;
	if (!r.first_arg) {
		bits_of(&r, bits);
		for (unsigned i = 0; i < ACL_COMMAND_WORDS; i++)
			s->commands[i] =
				r.allows ? s->commands[i] | bits[i] : s->commands[i] & ~bits[i];
	}
	forget_replaced(s, &r);
	s->rules = mem_realloc(s->rules, (s->rule_count + 1) * sizeof(*s->rules));
	s->rules[s->rule_count++] = r;
}

void acl_rules_free(struct acl_selector *s)
{
	for (uint32_t i = 0; i < s->rule_count; i++)
		mem_free(s->rules[i].first_arg);
	mem_free(s->rules);
	s->rules = NULL;
	s->rule_count = 0;
}

void acl_rules_begin(struct acl_selector *s, bool allows_all)
{
	acl_rules_free(s);
	s->allows_all = allows_all;
	memset(s->commands, allows_all ? 0xff : 0, sizeof(s->commands));
}

/* ---- parsing ---- */

static const char *apply_category(struct acl_selector *s, bool allows, const char *name, size_t len)
{
	if (len == 3 && strncasecmp(name, "all", 3) == 0) {
		acl_rules_begin(s, allows);
		return NULL;
	}
	const uint32_t category = acl_find_category(name, len);
	if (!category)
		return ACL_UNKNOWN_COMMAND;
	add(s, (struct acl_rule){ .category = category, .allows = allows });
	return NULL;
}

static uint32_t count_first_args(const struct acl_selector *s)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->rule_count; i++)
		n += s->rules[i].first_arg != NULL;
	return n;
}

static bool has_subcommands(const struct command *cmd)
{
	for (unsigned row = cmd->id + 1u; row < COMMAND__COUNT; row++) {
		if (command_table[row].parent == (int)cmd->id)
			return true;
	}
	return false;
}

/* "select|0": what comes first behind a command that has no subcommands; and DEBUG, which to Redis
 * is one of them. It can only be allowed. */
static const char *apply_first_arg(struct acl_selector *s, bool allows, const char *name,
				   size_t len)
{
	const char *bar = memchr(name, '|', len), *arg = bar ? bar + 1 : NULL;
	const struct command *cmd = bar ? command_by_name(name, (size_t)(bar - name)) : NULL;
	size_t arg_len = bar ? len - (size_t)(arg - name) : 0;
	bool is_container = cmd && has_subcommands(cmd) && cmd->id != COMMAND_debug;
	if (!cmd)
		return ACL_UNKNOWN_COMMAND;
	if (is_container && memchr(arg, '|', arg_len))
		return "Allowing first-arg of a subcommand is not supported";
	if (is_container || !allows || arg_len == 0 || memchr(arg, '|', arg_len))
		return ACL_UNKNOWN_COMMAND;
	if (count_first_args(s) == FIRST_ARGS_MAX)
		return "Too many first arguments";
	char *copy = mem_calloc(1, arg_len + 1);
	memcpy(copy, arg, arg_len);
	add(s, (struct acl_rule){ .command = cmd->id, .allows = true, .first_arg = copy });
	return NULL;
}

static const char *apply_absent(struct acl_selector *s, bool allows, const char *name, size_t len)
{
	if (count_first_args(s) == FIRST_ARGS_MAX)
		return "Too many rules for commands that this server does not have";
	char *copy = mem_calloc(1, len + 1);
	for (size_t i = 0; i < len; i++)
		copy[i] = (char)tolower((unsigned char)name[i]);
	add(s, (struct acl_rule){ .command = ABSENT, .allows = allows, .first_arg = copy });
	return NULL;
}

const char *acl_rule_apply(struct acl_selector *s, const char *rule, size_t len)
{
	bool allows = *rule == '+';
	const char *name = rule + 1;
	len--;
	const struct command *cmd = command_by_name(name, len);
	const bool is_category = len > 0 && *name == '@';
	const bool is_known = cmd || (is_category && acl_find_category(name + 1, len - 1));
	if (!is_known && command_is_absent(name, len))
		return apply_absent(s, allows, name, len);
	if (is_category)
		return apply_category(s, allows, name + 1, len - 1);
	if (!cmd)
		return apply_first_arg(s, allows, name, len);
	add(s, (struct acl_rule){ .command = cmd->id, .allows = allows });
	return NULL;
}

/* ---- judging ---- */

/* In a transaction they stand for what the client has sent. */
static const struct command *as_sent(const struct command *cmd)
{
	if (cmd->id == COMMAND_shard_dbsize)
		return &command_table[COMMAND_dbsize];
	if (cmd->id == COMMAND_shard_randomkey)
		return &command_table[COMMAND_randomkey];
	return cmd;
}

bool acl_rules_allow(const struct acl_selector *s, const struct command *cmd, uint32_t argc,
		     const struct arg *argv)
{
	cmd = as_sent(cmd);
	if (has_bit(s->commands, cmd->id) || (cmd->flags & CMD_NO_AUTH))
		return true;
	for (uint32_t i = s->rule_count; i > 0 && argc > 1; i--) {
		const struct acl_rule *r = &s->rules[i - 1];
		if (r->category & cmd->acl)
			return false; /* it takes back first arguments, too */
		bool is_its =
			!r->category && (r->command == cmd->id || (int)r->command == cmd->parent);
		if (is_its && has_first_arg(r, (const char *)argv[1].ptr, argv[1].len))
			return true;
	}
	return false;
}

void acl_describe_commands(const struct acl_selector *s, struct buf *out)
{
	buf_append_str(out, s->allows_all ? "+@all" : "-@all");
	for (uint32_t i = 0; i < s->rule_count; i++) {
		const struct acl_rule *r = &s->rules[i];
		buf_append_str(out, r->allows ? " +" : " -");
		if (r->category)
			buf_printf(out, "@%s", acl_category_names[__builtin_ctz(r->category)]);
		else if (r->command != ABSENT)
			buf_append_str(out, command_table[r->command].name);
		if (r->first_arg)
			buf_printf(out, "%s%s", r->command == ABSENT ? "" : "|", r->first_arg);
	}
}
