/* The command table: lookup, arity, keys and fingerprints of every row. */
#include "bulkhead/base/hash.h"
#include "bulkhead/command/table.h"

#include <stdio.h>
#include <strings.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/fingerprint.h"
#include "bulkhead/command/permission.h"
#include "test_base.h"

enum { WORDS_MAX = 16, ARGC_MAX = 24 };

struct words {
	struct arg arg[WORDS_MAX];
	uint32_t n;
};

static struct words split(const char *line)
{
	struct words w = { .n = 0 };
	while (*line) {
		size_t len = strcspn(line, " ");
		w.arg[w.n++] = (struct arg){ .ptr = (const uint8_t *)line, .len = (uint32_t)len };
		line += len + (line[len] == ' ');
	}
	return w;
}

static const struct command *find_bytes(const void *name, uint32_t len)
{
	bool unknown_sub = true;
	const struct arg a = { .ptr = name, .len = len };
	const struct command *cmd = command_find(1, &a, &unknown_sub);
	ck_assert(!unknown_sub);
	return cmd;
}

static bool is_internal(const struct command *cmd)
{
	return (cmd->flags & CMD_INTERNAL) != 0;
}

/* ---- lookup ---- */

/* Writes a row's words ("client list") with the case of each letter chosen by `bits`. */
static void spell(const struct command *cmd, uint64_t bits, char text[128])
{
	snprintf(text, 128, "%s", cmd->name);
	for (size_t i = 0; text[i]; i++) {
		if (text[i] == '|')
			text[i] = ' ';
		else if (text[i] >= 'a' && text[i] <= 'z' && (bits >> i % 64 & 1))
			text[i] = (char)(text[i] - 'a' + 'A');
	}
}

START_TEST(test_table_finds_every_row_in_any_case)
{
	struct rng rng;
	char text[128];
	rng_seed(&rng, 7);
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		uint64_t spellings[] = { 0, UINT64_MAX, rng_u64(&rng), rng_u64(&rng) };
		for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
			bool unknown_sub;
			spell(cmd, spellings[i], text);
			struct words w = split(text);
			const struct command *found = command_find(w.n, w.arg, &unknown_sub);
			ck_assert_msg(found == (is_internal(cmd) ? NULL : cmd), "%s", text);
			ck_assert(!unknown_sub);
		}
		ck_assert_ptr_eq(command_by_name(cmd->name, strlen(cmd->name)),
				 is_internal(cmd) ? NULL : cmd);
	}
}
END_TEST

/* No neighbour of a name is a name: letters are compared as letters, lengths count. */
START_TEST(test_table_finds_nothing_else)
{
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const char *name = command_table[row].name;
		char text[64] = { 0 };
		size_t len = strlen(name);
		if (command_table[row].parent >= 0 || is_internal(&command_table[row]))
			continue;
		memcpy(text, name, len);
		ck_assert_ptr_null(find_bytes(text, (uint32_t)len + 1)); /* a NUL behind it */
		for (size_t i = 0; i < len; i++) {
			for (unsigned c = 0; c < 256; c++) {
				text[i] = (char)c;
				const struct command *found = find_bytes(text, (uint32_t)len);
				if (found)
					ck_assert_int_eq(strcasecmp(found->name, text), 0);
			}
			text[i] = name[i];
		}
	}
	char letters[300];
	memset(letters, 'g', sizeof(letters));
	for (uint32_t len = 0; len <= sizeof(letters); len++)
		ck_assert_ptr_null(find_bytes(letters, len));
	ck_assert_ptr_null(find_bytes("client|list", 11));
	ck_assert_ptr_null(find_bytes("list", 4));
	ck_assert_ptr_null(command_by_name("client|", 7));
	ck_assert_ptr_null(command_by_name("|list", 5));
	ck_assert_ptr_null(command_by_name("client|nope", 11));
	ck_assert_ptr_null(command_by_name("get|list", 8));
	ck_assert_ptr_null(command_by_name("", 0));
}
END_TEST

START_TEST(test_table_containers)
{
	bool unknown_sub = false;
	struct words w = split("client nope");
	ck_assert_ptr_eq(command_find(2, w.arg, &unknown_sub), &command_table[COMMAND_client]);
	ck_assert(unknown_sub);
	ck_assert_ptr_eq(command_find(1, w.arg, &unknown_sub), &command_table[COMMAND_client]);
	ck_assert(!unknown_sub);
	w = split("get list");
	ck_assert_ptr_eq(command_find(2, w.arg, &unknown_sub), &command_table[COMMAND_get]);
	ck_assert(!unknown_sub);
	ck_assert_ptr_null(command_find(0, NULL, &unknown_sub));
}
END_TEST

/* ---- rows ---- */

static void check_names(const struct command *cmd)
{
	if (cmd->parent < 0) {
		ck_assert_ptr_null(strchr(cmd->name, '|'));
		ck_assert_str_eq(cmd->display, cmd->name);
		return;
	}
	const struct command *parent = &command_table[cmd->parent];
	char full[128];
	ck_assert_int_lt(cmd->parent, cmd->id);
	ck_assert_int_eq(parent->parent, -1);
	snprintf(full, sizeof(full), "%s|%s", parent->name, cmd->display);
	ck_assert_str_eq(cmd->name, full);
}

static void check_keys(const struct command *cmd)
{
	bool has_keys = cmd->first_key != 0 || cmd->find_keys != NULL;
	ck_assert_int_eq(cmd->first_key != 0, cmd->key_step != 0);
	ck_assert_int_eq(has_keys, cmd->key_flags != 0);
	/* Internal rows may name their shard; scripts and indexes are the same on all. */
	if (!(cmd->flags & CMD_INTERNAL) && !(cmd->acl & (ACL_SCRIPTING | ACL_SEARCH)) &&
	    (cmd->where == RUN_ONE || cmd->where == RUN_SPLIT || cmd->where == RUN_HOME))
		ck_assert_msg(has_keys, "%s runs where its keys are", cmd->name);
	if (cmd->where == RUN_ALL || cmd->where == RUN_SCAN || cmd->where == RUN_CONTAINER)
		ck_assert_msg(!has_keys, "%s", cmd->name);
	if (cmd->where == RUN_SPLIT) /* the proxy cuts the arguments at the keys */
		ck_assert_msg(cmd->last_key == -1 && !cmd->find_keys, "%s", cmd->name);
}

START_TEST(test_table_rows_are_consistent)
{
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		ck_assert_uint_eq(cmd->id, row);
		ck_assert_int_ne(cmd->arity, 0);
		check_names(cmd);
		check_keys(cmd);
		ck_assert_msg(!(cmd->flags & CMD_WRITE) || !(cmd->flags & CMD_READONLY), "%s",
			      cmd->name);
		/* Handlers of scripts are of a folder above, which a worker adds. */
		bool runs_in_shard = cmd->where != RUN_PROXY && cmd->where != RUN_CONTAINER &&
				     cmd->where != RUN_SCRIPT && cmd->where != RUN_HOME_ALL;
		ck_assert_msg(runs_in_shard == (command_handler((uint16_t)row) != NULL), "%s",
			      cmd->name);
		ck_assert_msg((cmd->where == RUN_SPLIT) <= (cmd->merge != MERGE_NONE), "%s",
			      cmd->name);
		if (!is_internal(cmd)) {
			bool is_fast = (cmd->flags & CMD_FAST) != 0;
			ck_assert_msg(!(cmd->acl & ACL_FAST) == !is_fast, "%s", cmd->name);
			ck_assert_msg(!(cmd->acl & ACL_SLOW) == is_fast, "%s", cmd->name);
		}
		ck_assert(cmd->group[0] && cmd->since[0] && cmd->summary[0]);
		ck_assert(!cmd->complexity || cmd->complexity[0]);
	}
	ck_assert_ptr_null(command_handler(COMMAND__COUNT));
	ck_assert_ptr_null(command_handler(UINT16_MAX));
}
END_TEST

START_TEST(test_table_hides_newer_commands)
{
	command_hide_from(COMMAND_get);
	ck_assert_ptr_null(command_by_name("get", 3));
	ck_assert_ptr_eq(command_by_name("append", 6), &command_table[COMMAND_append]);
	command_hide_from(COMMAND__COUNT);
	ck_assert_ptr_eq(command_by_name("get", 3), &command_table[COMMAND_get]);
}
END_TEST

/* The hash changes only together with BH_ABI; a new command leaves it as it is. */
START_TEST(test_table_keeps_its_numbers)
{
	enum { FIXED = 535 };
	struct buf names = { 0 };
	for (unsigned number = 0; number < FIXED; number++)
		buf_printf(&names, "%s ", command_table[number].name);
	ck_assert_uint_eq(hash_xxh3(names.data, names.len), 5589142850704321076ull);
	buf_free(&names);
}
END_TEST

START_TEST(test_table_arity)
{
	const struct command *get = &command_table[COMMAND_get], *set = &command_table[COMMAND_set];
	ck_assert(!command_arity_ok(get, 1) && command_arity_ok(get, 2) &&
		  !command_arity_ok(get, 3));
	ck_assert(!command_arity_ok(set, 2) && command_arity_ok(set, 3) &&
		  command_arity_ok(set, 1000000) && command_arity_ok(set, UINT32_MAX));
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		uint32_t least = (uint32_t)(cmd->arity < 0 ? -cmd->arity : cmd->arity);
		ck_assert(!command_arity_ok(cmd, least - 1) && command_arity_ok(cmd, least));
		ck_assert(command_arity_ok(cmd, least + 1) == (cmd->arity < 0));
	}
}
END_TEST

/* ---- keys ---- */

/* As COMMAND GETKEYSANDFLAGS of Redis 7.0.15 answers them: index=flags. */
static const struct {
	const char *line, *keys;
} key_cases[] = {
	{ "get a", "1=RO,access" },
	{ "set a b", "1=OW,update" },
	{ "set a b ex 10", "1=OW,update" },
	{ "set a get", "1=OW,update" }, /* a value, not the option */
	{ "set a b GeT", "1=RW,access,update" },
	{ "mset a 1 b 2", "1=OW,update 3=OW,update" },
	{ "msetnx a 1 b 2", "1=OW,insert 3=OW,insert" },
	{ "mget a b c", "1=RO,access 2=RO,access 3=RO,access" },
	{ "del a b", "1=RM,delete 2=RM,delete" },
	{ "exists a a", "1=RO 2=RO" },
	{ "rename a b", "1=RW,access,delete 2=OW,update" },
	{ "renamenx a b", "1=RW,access,delete 2=OW,insert" },
	{ "copy a b db 3 replace", "1=RO,access 2=OW,update" },
	{ "move a 1", "1=RW,access,update" },
	{ "lcs a b idx", "1=RO,access 2=RO,access" },
	{ "lmove a b left right", "1=RW,access,delete 2=RW,insert" },
	{ "rpoplpush a b", "1=RW,access,delete 2=RW,insert" },
	{ "lmpop 2 a b left", "2=RW,access,delete 3=RW,access,delete" },
	{ "lmpop 4 a b left", "" },
	{ "lmpop 0 a b left", "" },
	{ "lmpop x a b left", "" },
	{ "getex a persist", "1=RW,access,update" },
	{ "getdel a", "1=RW,access,delete" },
	{ "append a b", "1=RW,insert" },
	{ "restore a 0 x", "1=OW,update" },
	{ "object encoding a", "2=RO" },
	{ "memory usage a samples 5", "2=RO" },
	{ "debug object a", "2=RO" },
	{ "debug digest-value a b", "2=RO 3=RO" },
	{ "debug digest-value", "" },
	{ "flushall", "" },
	{ "scan 0", "" },
	{ "ping", "" },
};

static void print_flags(char *out, size_t size, uint32_t flags)
{
	static const char *const names[] = { "RW",     "RO",     "OW",     "RM",
					     "access", "update", "insert", "delete" };
	out[0] = '\0';
	for (size_t b = 0; b < sizeof(names) / sizeof(names[0]); b++) {
		if (flags >> b & 1) {
			size_t n = strlen(out);
			snprintf(out + n, size - n, "%s%s", n ? "," : "", names[b]);
		}
	}
}

START_TEST(test_keys_as_redis_finds_them)
{
	for (size_t i = 0; i < sizeof(key_cases) / sizeof(key_cases[0]); i++) {
		struct words w = split(key_cases[i].line);
		struct key_ref refs[WORDS_MAX];
		char text[256] = "", flags[64];
		bool unknown_sub;
		const struct command *cmd = command_find(w.n, w.arg, &unknown_sub);
		int n = command_keys(cmd, w.n, w.arg, refs, WORDS_MAX);
		for (int k = 0; k < n; k++) {
			size_t at = strlen(text);
			print_flags(flags, sizeof(flags), refs[k].flags);
			snprintf(text + at, sizeof(text) - at, "%s%u=%s", k ? " " : "",
				 refs[k].index, flags);
		}
		ck_assert_msg(strcmp(text, key_cases[i].keys) == 0, "%s: %s", key_cases[i].line,
			      text);
	}
}
END_TEST

/* Random lines of any length, with words that look like counts and options: no reference may lie
 * outside the line, nothing may be written behind `max`, and the number must not depend on `max`.
 */
START_TEST(test_keys_of_hostile_lines)
{
	static const char *const words[] = { "0",          "-1",  "1",          "2",
					     "2147483648", "GET", "KEYS",       "STORE",
					     "replace",    "db",  "",           "4294967296",
					     "numkeys",    "k",   "-2147483649" };
	struct arg argv[ARGC_MAX];
	struct rng rng;
	rng_seed(&rng, 11);
	for (unsigned round = 0; round < 400u * COMMAND__COUNT; round++) {
		const struct command *cmd = &command_table[round % COMMAND__COUNT];
		struct key_ref refs[ARGC_MAX + 1], few[ARGC_MAX + 1];
		uint32_t argc = (uint32_t)rng_below(&rng, ARGC_MAX);
		uint32_t max = (uint32_t)rng_below(&rng, ARGC_MAX);
		for (uint32_t i = 0; i < argc; i++) {
			const char *word = words[rng_below(&rng, sizeof(words) / sizeof(words[0]))];
			argv[i].ptr = (const uint8_t *)word;
			argv[i].len = (uint32_t)strlen(word);
		}
		few[max].index = 12345;
		int n = command_keys(cmd, argc, argv, refs, ARGC_MAX);
		ck_assert_int_eq(command_keys(cmd, argc, argv, few, max), n);
		ck_assert_uint_eq(few[max].index, 12345);
		ck_assert_int_ge(n, -1);
		ck_assert_int_lt(n, ARGC_MAX);
		for (int k = 0; k < n; k++) {
			ck_assert(refs[k].index > 0 && refs[k].index < argc);
			ck_assert_uint_ne(refs[k].flags, 0);
		}
		if (command_arity_ok(cmd, argc) && cmd->where == RUN_ONE &&
		    !(cmd->flags & CMD_INTERNAL) && !(cmd->acl & (ACL_SCRIPTING | ACL_SEARCH)))
			ck_assert_int_eq(n, 1);
	}
}
END_TEST

/* ---- fingerprints ---- */

static uint64_t print_of(const char *line)
{
	struct words w = split(line);
	bool unknown_sub;
	return command_fingerprint(command_find(w.n, w.arg, &unknown_sub), w.n, w.arg);
}

START_TEST(test_fingerprint_tells_requests_apart)
{
	ck_assert_uint_eq(print_of("set k 1"), print_of("SET k 2"));
	ck_assert_uint_ne(print_of("set k 1"), print_of("set j 1"));
	ck_assert_uint_ne(print_of("set k 1"), print_of("set k 1 nx"));
	ck_assert_uint_ne(print_of("get k"), print_of("del k"));
	ck_assert_uint_eq(print_of("mset k 1 j 2"), print_of("mset k 1"));
	ck_assert_uint_ne(print_of("flushall"), print_of("flushdb"));
	ck_assert_uint_ne(print_of("object encoding k"), print_of("object encoding j"));
	for (unsigned row = 0; row < COMMAND__COUNT; row++)
		ck_assert_uint_ne(command_fingerprint(&command_table[row], 0, NULL), 0);
}
END_TEST

START_TEST(test_fingerprint_of_long_keys)
{
	static uint8_t a[1 << 20], b[1 << 20];
	struct arg one[] = { { .ptr = a, .len = 3 }, { .ptr = a, .len = sizeof(a) } };
	struct arg other[] = { { .ptr = a, .len = 3 }, { .ptr = b, .len = sizeof(b) - 1 } };
	const struct command *get = &command_table[COMMAND_get];
	ck_assert_uint_ne(command_fingerprint(get, 2, one), command_fingerprint(get, 2, other));
	other[1].len = sizeof(b);
	b[100] = 1;
	ck_assert_uint_ne(command_fingerprint(get, 2, one), command_fingerprint(get, 2, other));
}
END_TEST

/* ---- permissions ---- */

static const char *refusal_of(struct permissions who, const char *line)
{
	struct words w = split(line);
	bool unknown_sub;
	return permission_refusal(&who, command_find(w.n, w.arg, &unknown_sub));
}

START_TEST(test_permissions)
{
	const struct permissions stranger = { .is_authenticated = false },
				 user = { .is_authenticated = true };
	const struct permissions admin = { .is_authenticated = true, .may_debug = true };
	ck_assert_str_eq(refusal_of(stranger, "get k"), "NOAUTH Authentication required.");
	ck_assert_ptr_null(refusal_of(stranger, "auth secret"));
	ck_assert_ptr_null(refusal_of(stranger, "hello 3"));
	ck_assert_ptr_null(refusal_of(user, "get k"));
	ck_assert_ptr_nonnull(strstr(refusal_of(user, "debug segfault"), "ERR DEBUG command not"));
	ck_assert_ptr_nonnull(strstr(refusal_of(stranger, "debug x"), "ERR DEBUG command not"));
	ck_assert_ptr_null(refusal_of(admin, "debug segfault"));
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_table_finds_every_row_in_any_case),
		TEST(test_table_finds_nothing_else),
		TEST(test_table_containers),
		TEST(test_table_rows_are_consistent),
		TEST(test_table_hides_newer_commands),
		TEST(test_table_keeps_its_numbers),
		TEST(test_table_arity),
		TEST(test_keys_as_redis_finds_them),
		TEST(test_keys_of_hostile_lines),
		TEST(test_fingerprint_tells_requests_apart),
		TEST(test_fingerprint_of_long_keys),
		TEST(test_permissions),
	};
	return RUN_TESTS("command_table", tests);
}
