/*
 * The settings: table, values, computed defaults, command line, changes at run time, CONFIG GET and
 * SET. The texts of CONFIG SET errors are the answers of redis-server 7.0.15 to the same arguments,
 * apart from limits that differ. Files are in test_settings_files.c.
 */
#include <check.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/settings.h"

#include "../../src/base/settings/settings-local.h"

static struct settings s;
static struct buf out;
static char reason[SETTINGS_REASON_MAX];

static void setup(void)
{
	settings_init_defaults(&s);
	buf_init(&out);
	reason[0] = '\0';
}

static void teardown(void)
{
	buf_free(&out);
}

/* The buffer's bytes as a string, good until the buffer changes. */
static const char *text_of(struct buf *b)
{
	buf_reserve(b, 1);
	b->data[b->len] = '\0';
	return b->data;
}

static const char *get(const char *name)
{
	static char value[SETTINGS_VALUE_MAX];
	int id = settings_find(name, strlen(name));

	ck_assert_msg(id >= 0, "no setting %s", name);
	ck_assert_uint_eq(settings_get(&s, (enum settings_id)id, value), strlen(value));
	return value;
}

static bool parse(const char *text)
{
	buf_clear(&out);
	return settings_parse_text(&s, "f", text, strlen(text), &out);
}

static void assert_same(const struct settings *a, const struct settings *b)
{
	for (int id = 0; id < SETTINGS_COUNT; id++)
		ck_assert_msg(settings_equal(a, b, (enum settings_id)id), "%s differs",
			      settings_name((enum settings_id)id));
}

/* ---- Table ---------------------------------------------------------------------------- */

START_TEST(rows_are_well_formed)
{
	for (int id = 0; id < SETTINGS_COUNT; id++) {
		const struct settings_row *row = &settings_rows[id];
		size_t help_len = strlen(row->help);

		ck_assert_int_eq(settings_find(row->name, strlen(row->name)), id);
		if (row->alias[0])
			ck_assert_int_eq(settings_find(row->alias, strlen(row->alias)), id);
		ck_assert_uint_eq(strspn(row->name, "abcdefghijklmnopqrstuvwxyz-"),
				  strlen(row->name));
		/* To an enumeration, "auto" is a word like any other. */
		if (strcmp(row->default_text, "auto") == 0 && row->kind != KIND_ENUM)
			ck_assert(row->flags & SETTING_AUTO);
		ck_assert_msg(help_len > 10 && row->help[help_len - 1] == '.', "%s", row->name);
		for (int later = id + 1; later < SETTINGS_COUNT; later++)
			if (strcmp(settings_rows[later].section, row->section) == 0)
				ck_assert_str_eq(settings_rows[later - 1].section, row->section);
	}
}
END_TEST

START_TEST(a_row_is_found_by_both_names)
{
	struct settings_row row = settings_rows[SETTING_ID_port];

	row.name = "new-name";
	row.alias = "old-name";
	ck_assert_int_eq(settings_row_match(&row, "New-Name", 8), 0);
	ck_assert_int_eq(settings_row_match(&row, "OLD-name", 8), 1);
	ck_assert_int_eq(settings_row_match(&row, "new-name2", 9), -1);
	ck_assert_int_eq(settings_row_match(&row, "new-nam", 7), -1);
	ck_assert_int_eq(settings_row_match(&row, "", 0), -1);
	row.alias = "";
	ck_assert_int_eq(settings_row_match(&row, "", 0), -1);
	ck_assert_int_eq(settings_find("", 0), -1);
}
END_TEST

START_TEST(choices_match_their_enumerations)
{
	ck_assert(settings_set(&s, "maxmemory-policy", "volatile-lru", reason));
	ck_assert_int_eq(s.maxmemory_policy, POLICY_VOLATILE_LRU);
	ck_assert(settings_set(&s, "maxmemory-policy", "volatile-ttl", reason));
	ck_assert_int_eq(s.maxmemory_policy, POLICY_VOLATILE_TTL);
	ck_assert(settings_set(&s, "maxmemory-policy", "allkeys-lfu", reason));
	ck_assert_int_eq(s.maxmemory_policy, POLICY_ALLKEYS_LFU);
	ck_assert(settings_set(&s, "maxmemory-policy", "noeviction", reason));
	ck_assert_int_eq(s.maxmemory_policy, POLICY_NOEVICTION);
	ck_assert(settings_set(&s, "loglevel", "debug", reason));
	ck_assert_int_eq(s.loglevel, LOGLEVEL_DEBUG);
	ck_assert(settings_set(&s, "loglevel", "warning", reason));
	ck_assert_int_eq(s.loglevel, LOGLEVEL_WARNING);
	ck_assert(settings_set(&s, "enable-debug-command", "local", reason));
	ck_assert_int_eq(s.enable_debug_command, DEBUG_COMMAND_LOCAL);
	ck_assert(settings_set(&s, "enable-debug-command", "yes", reason));
	ck_assert_int_eq(s.enable_debug_command, DEBUG_COMMAND_YES);
}
END_TEST

/* ---- Values --------------------------------------------------------------------------- */

static const struct {
	const char *name, *text, *value; /* value: as CONFIG GET prints it */
} good_values[] = {
	{ "timeout", "0", "0" },
	{ "timeout", "2147483647", "2147483647" },
	{ "TIMEOUT", "7", "7" },
	{ "slowlog-log-slower-than", "-1", "-1" },
	{ "latency-monitor-threshold", "9223372036854775807", "9223372036854775807" },
	{ "latency-tracking", "NO", "no" },
	{ "loglevel", "NOTICE", "notice" },
	{ "maxmemory", "1k", "1000" },
	{ "maxmemory", "1GB", "1073741824" },
	{ "maxmemory", "18446744073709551615", "18446744073709551615" },
	{ "node-memory", "9223372036854775807", "9223372036854775807" },
	{ "huge-pages", "YES", "yes" },
	{ "maxmemory-clients", "5%", "5%" },
	{ "maxmemory-clients", "100%", "100%" },
	{ "maxmemory-clients", "0%", "0" },
	{ "maxmemory-clients", "3mb", "3145728" },
	{ "ring-bytes", "64kb", "65536" },
	{ "requirepass", "", "" },
	{ "requirepass", " a;\"b# ", " a;\"b# " },
	{ "bind", "::1 -10.0.0.1\t* ::* fe80::1%lo", "::1 -10.0.0.1 * ::* fe80::1%lo" },
	{ "client-output-buffer-limit", "normal 1mb 2mb 3 slave 1k 2kb 4",
	  "normal 1048576 2097152 3 slave 1000 2048 4 pubsub 33554432 8388608 60" },
	{ "bind", "LocalHost 127.0.0.1 -db-1.example", "127.0.0.1 -db-1.example" },
	{ "notify-keyspace-events", "", "" },
	{ "notify-keyspace-events", "KEA", "AKE" },
	{ "notify-keyspace-events", "mEnKg$lshzxetd", "AnKEm" },
	{ "notify-keyspace-events", "xKKx", "xK" },
	{ "client-output-buffer-limit", "NORMAL 1 2 3 normal 4 5 6",
	  "normal 4 5 6 slave 268435456 67108864 60 pubsub 33554432 8388608 60" },
};

START_TEST(good_value)
{
	ck_assert_msg(settings_set(&s, good_values[_i].name, good_values[_i].text, reason), "%s",
		      reason);
	ck_assert_str_eq(get(good_values[_i].name), good_values[_i].value);
	/* the printed form is a good form too and means the same */
	ck_assert(settings_set(&s, good_values[_i].name, good_values[_i].value, reason));
	ck_assert_str_eq(get(good_values[_i].name), good_values[_i].value);
}
END_TEST

#define NOT_INTEGER "argument couldn't be parsed into an integer"
#define NOT_MEMORY "argument must be a memory value"

static const struct {
	const char *name, *text, *reason;
} bad_values[] = {
	{ "timeout", "-1", "argument must be between 0 and 2147483647 inclusive" },
	{ "timeout", "99999999999999999", "argument must be between 0 and 2147483647 inclusive" },
	{ "timeout", "99999999999999999999", NOT_INTEGER },
	{ "timeout", "abc", NOT_INTEGER },
	{ "timeout", " 5", NOT_INTEGER },
	{ "timeout", "05", NOT_INTEGER },
	{ "timeout", "+5", NOT_INTEGER },
	{ "timeout", "", NOT_INTEGER },
	{ "timeout", "auto", NOT_INTEGER },
	{ "slowlog-max-len", "-1", "argument must be between 0 and 1000000 inclusive" },
	{ "slowlog-log-slower-than", "-5",
	  "argument must be between -1 and 9223372036854775807 inclusive" },
	{ "port", "99999999", "argument must be between 0 and 65535 inclusive" },
	{ "maxmemory", "abc", NOT_MEMORY },
	{ "maxmemory", "-1", NOT_MEMORY },
	{ "maxmemory", "1.5gb", NOT_MEMORY },
	{ "maxmemory", "1 gb", NOT_MEMORY },
	{ "maxmemory", "", NOT_MEMORY },
	{ "maxmemory", "18446744073709551616", NOT_MEMORY },
	{ "client-query-buffer-limit", "1",
	  "argument must be between 1048576 and 9223372036854775807 inclusive" },
	{ "client-query-buffer-limit", "9999999999gb",
	  "argument must be between 1048576 and 9223372036854775807 inclusive" },
	{ "maxmemory-clients", "101%", "percentage argument must be less or equal to 100" },
	{ "maxmemory-clients", "5.5%", "argument must be a memory or percent value" },
	{ "maxmemory-clients", "-5", "argument must be a memory or percent value" },
	{ "maxmemory-clients", "%", "argument must be a memory or percent value" },
	{ "ring-bytes", "65537", "argument must be a power of two" },
	{ "ring-bytes", "32kb", "argument must be between 65536 and 67108864 inclusive" },
	{ "latency-tracking", "maybe", "argument must be 'yes' or 'no'" },
	{ "latency-tracking", "", "argument must be 'yes' or 'no'" },
	{ "loglevel", "x",
	  "argument(s) must be one of the following: debug, verbose, notice, warning, nothing" },
	{ "loglevel", "debug verbose",
	  "argument(s) must be one of the following: debug, verbose, notice, warning, nothing" },
	{ "maxmemory-policy", "foo",
	  "argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, "
	  "volatile-ttl, volatile-lrm, allkeys-lru, allkeys-lfu, allkeys-random, allkeys-lrm, "
	  "noeviction" },
	{ "requirepass", "a\nb", "argument must not contain a line break" },
	{ "requirepass", "a\r", "argument must not contain a line break" },
	{ "dir", "", "argument must not be empty" },
	{ "bind", "", "argument must name at least one address" },
	{ "bind", "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17",
	  "'1' is not an IP address, a host name, * or ::*" },
	{ "bind", "10.0.0.256", "'10.0.0.256' is not an IP address, a host name, * or ::*" },
	{ "bind", "1.2.3.4%lo", "'1.2.3.4%lo' is not an IP address, a host name, * or ::*" },
	{ "bind", "fe80::1%", "'fe80::1%' is not an IP address, a host name, * or ::*" },
	{ "bind", "::1 -::1", "address '::1' is given twice" },
	{ "bind",
	  "1.1.1.1 1.1.1.2 1.1.1.3 1.1.1.4 1.1.1.5 1.1.1.6 1.1.1.7 1.1.1.8 1.1.1.9 1.1.1.10 "
	  "1.1.1.11 1.1.1.12 1.1.1.13 1.1.1.14 1.1.1.15 1.1.1.16 1.1.1.17",
	  "Too many bind addresses specified." },
	{ "client-output-buffer-limit", "",
	  "Wrong number of arguments in buffer limit configuration." },
	{ "client-output-buffer-limit", "normal 1 2",
	  "Wrong number of arguments in buffer limit configuration." },
	{ "client-output-buffer-limit", "master 1 2 3",
	  "Invalid client class specified in buffer limit configuration." },
	{ "client-output-buffer-limit", "normal 1mb 2mb x",
	  "Error in hard, soft or soft_seconds setting in buffer limit configuration." },
	{ "client-output-buffer-limit", "normal 1 2 3 pubsub 1 2 -3",
	  "Error in hard, soft or soft_seconds setting in buffer limit configuration." },
	{ "notify-keyspace-events", "KEw",
	  "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'." },
	{ "notify-keyspace-events", "K E",
	  "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'." },
	{ "nosuch", "1", "unknown setting 'nosuch'" },
};

START_TEST(bad_value)
{
	struct settings before = s;

	ck_assert(!settings_set(&s, bad_values[_i].name, bad_values[_i].text, reason));
	ck_assert_str_eq(reason, bad_values[_i].reason);
	ck_assert_mem_eq(&s, &before, sizeof(s));
}
END_TEST

START_TEST(strings_have_a_longest_length)
{
	char text[600];

	memset(text, 'x', sizeof(text));
	text[512] = '\0';
	ck_assert(settings_set(&s, "requirepass", text, reason));
	ck_assert_str_eq(s.requirepass, text);
	text[512] = 'x';
	text[513] = '\0';
	ck_assert(!settings_set(&s, "requirepass", text, reason));
	ck_assert_str_eq(reason, "argument must not be longer than 512 characters");
}
END_TEST

/* The largest values of the list kinds must fit the buffer every caller has. */
START_TEST(longest_lists_fit)
{
	char text[SETTINGS_VALUE_MAX] = "", all[32];

	for (int i = 0; i < SETTINGS_ADDRS_MAX; i++)
		sprintf(text + strlen(text),
			"%s-fd00:1111:2222:3333:4444:5555:6666:77%02d%%abcdefghijklmno",
			i ? " " : "", i + 10);
	ck_assert_msg(settings_set(&s, "bind", text, reason), "%s", reason);
	ck_assert_str_eq(get("bind"), text);
	sprintf(all, "%llu", ULLONG_MAX);
	sprintf(text, "normal %s %s %lld slave %s %s %lld pubsub %s %s %lld", all, all, LLONG_MAX,
		all, all, LLONG_MAX, all, all, LLONG_MAX);
	ck_assert(settings_set(&s, "client-output-buffer-limit", text, reason));
	ck_assert_str_eq(get("client-output-buffer-limit"), text);
}
END_TEST

/* ---- Defaults that depend on the machine ---------------------------------------------- */

static const struct {
	int cpus, proxies, shards, spin_usec;
} machines[] = {
	{ 1, 1, 2, 0 },  { 2, 1, 2, 50 },   { 3, 1, 2, 50 },    { 4, 2, 2, 50 },
	{ 8, 4, 2, 50 }, { 32, 16, 2, 50 }, { 256, 16, 2, 50 },
};

START_TEST(processes_follow_the_cpus)
{
	struct settings_machine m = { .cpus = machines[_i].cpus, .memory_bytes = 8ull << 30 };

	settings_resolve_for(&s, &m);
	ck_assert_int_eq(s.proxies, machines[_i].proxies);
	ck_assert_int_eq(s.shards, machines[_i].shards);
	ck_assert_int_eq(s.spin_usec, machines[_i].spin_usec);
	ck_assert_uint_eq(s.maxmemory, 6ull << 30);
	ck_assert_uint_eq(s.node_memory, 8ull << 30);
	ck_assert_int_eq(s.arena_gib, 64);
}
END_TEST

START_TEST(computed_values_follow_written_ones)
{
	struct settings_machine m = { .cpus = 16, .memory_bytes = 1ull << 40 };

	ck_assert(parse("proxies = 3\nmaxmemory = 10000000001\n"));
	settings_resolve_for(&s, &m);
	ck_assert_int_eq(s.shards, 2);
	ck_assert_int_eq(s.arena_gib, 80);
	ck_assert(parse("maxmemory = 0\nshards = auto\n"));
	settings_resolve_for(&s, &m);
	ck_assert_uint_eq(s.maxmemory, 0);
	ck_assert_int_eq(s.arena_gib, 512);
	ck_assert_int_eq(s.shards, 16);
	ck_assert(parse("maxmemory = 129gb\n"));
	settings_resolve_for(&s, &m);
	ck_assert_int_eq(s.shards, 3);
	ck_assert(parse("node-memory = 1gb\n"));
	settings_resolve_for(&s, &m);
	ck_assert_int_eq(s.shards, 2);
	ck_assert(parse("maxmemory = AUTO\narena-gib = 7"));
	/* If it followed node-memory, an upgrade would evict keys of a full node. */
	settings_resolve_for(&s, &m);
	ck_assert_uint_eq(s.maxmemory, 768ull << 30);
	m.memory_bytes = 3 << 20;
	settings_resolve_for(&s, &m);
	ck_assert_uint_eq(s.maxmemory, 2 << 20);
	ck_assert_int_eq(s.arena_gib, 7);
}
END_TEST

START_TEST(defaults_follow_node_memory)
{
	struct settings_machine m = { .cpus = 64, .memory_bytes = 128 << 20 };

	settings_resolve_for(&s, &m);
	ck_assert(s.proxies == 4 && s.shards == 2 && s.peer_backlog_size == 8 << 20);
	m.memory_bytes = 64ull << 30;
	settings_resolve_for(&s, &m);
	ck_assert(s.proxies == 16 && s.shards == 2 && s.peer_backlog_size == 128 << 20);
	ck_assert(parse("node-memory = 15mb\n"));
	settings_resolve_for(&s, &m);
	ck_assert(s.proxies == 1 && s.shards == 2 && s.peer_backlog_size == 1 << 20);
	ck_assert(parse("node-memory = 0\n"));
	settings_resolve_for(&s, &m);
	ck_assert(s.proxies == 16 && s.shards == 2 && s.peer_backlog_size == 128 << 20);
}
END_TEST

START_TEST(reload_keeps_what_is_fixed)
{
	struct settings_machine m = { .cpus = 2, .memory_bytes = 8ull << 30 };
	struct settings next;

	settings_resolve_for(&s, &m);
	settings_init_fixed(&next);
	ck_assert(settings_set(&next, "maxmemory", "64gb", reason));
	ck_assert(settings_set(&next, "worker-sched-batch", "no", reason));
	m.cpus = 32;
	settings_resolve_for(&next, &m);
	ck_assert(settings_accept_reload(&s, &next, &out));
	ck_assert_uint_eq(next.maxmemory, 64ull << 30);
	ck_assert_int_eq(next.shards, 2);
	ck_assert_int_eq(next.arena_gib, 64);
	ck_assert_int_eq(next.spin_usec, 50);
	ck_assert(settings_set(&next, "port", "1", reason));
	ck_assert(settings_set(&next, "shards", "4", reason));
	ck_assert(!settings_accept_reload(&s, &next, &out));
	ck_assert_str_eq(text_of(&out),
			 "port cannot change from '6379' to '1' while the server runs\n"
			 "shards cannot change from '2' to '4' while the server runs\n");
}
END_TEST

/* ---- Command line --------------------------------------------------------------------- */

static int option(const char *first, const char *second)
{
	char *argv[] = { (char *)first, (char *)second, NULL };
	int argc = second ? 2 : 1, taken = settings_apply_option(&s, NULL, argc, argv, 0, reason);

	if (taken >= 0)
		ck_assert_int_eq(settings_apply_option(NULL, NULL, argc, argv, 0, reason), taken);
	return taken;
}

START_TEST(options)
{
	ck_assert_int_eq(option("--port", "7000"), 2);
	ck_assert_int_eq(s.port, 7000);
	ck_assert_int_eq(option("--port=7001", "7000"), 1);
	ck_assert_int_eq(s.port, 7001);
	ck_assert_int_eq(option("--set", "port=7002"), 2);
	ck_assert_int_eq(s.port, 7002);
	ck_assert_int_eq(option("--set=requirepass=a=b", NULL), 1);
	ck_assert_str_eq(s.requirepass, "a=b");
	ck_assert_int_eq(option("--bind", "::1 *"), 2);
	ck_assert_int_eq(option("--shards", "3"), 2);
	ck_assert(!s.is_auto[SETTING_ID_shards]);
	ck_assert_int_eq(option("--shards=auto", NULL), 1);
	ck_assert(s.is_auto[SETTING_ID_shards]);
	ck_assert_int_eq(option("--proxies", "2"), 2);
	ck_assert_int_eq(option("--dir", "/x"), 2);
	ck_assert_str_eq(s.dir, "/x");
	ck_assert_int_eq(option("--config", "x"), 0);
	ck_assert_int_eq(option("--ports", "1"), 0);
	ck_assert_int_eq(option("--hz", "1"), 2);
	ck_assert_int_eq(s.hz, 1);
	ck_assert_int_eq(option("port", "1"), 0);
	ck_assert_int_eq(option("--port", NULL), -1);
	ck_assert_str_eq(reason, "--port needs a value");
	ck_assert_int_eq(option("--port", "x"), -1);
	ck_assert_str_eq(reason, "--port: argument couldn't be parsed into an integer");
	ck_assert_int_eq(option("--set", "hz"), -1);
	ck_assert_str_eq(reason, "--set hz: NAME=VALUE expected");
	ck_assert_int_eq(option("--set", "x=1"), -1);
	ck_assert_str_eq(reason, "--set x: unknown setting");
	ck_assert_int_eq(option("--set", "hz=0"), -1);
	ck_assert_str_eq(reason, "--set hz: argument must be between 1 and 500 inclusive");
}
END_TEST

/* ---- Between processes -------------------------------------------------------------------- */

START_TEST(secrets_stay_where_they_are_needed)
{
	struct settings copy;
	struct buf errors;

	buf_init(&errors);
	ck_assert(settings_set(&s, "requirepass", "hush", reason));
	settings_encode(&s, SETTING_ROLE_WORKER, &out);
	ck_assert_ptr_null(strstr(text_of(&out), "requirepass"));
	ck_assert(settings_decode(&copy, out.data, out.len, &errors));
	ck_assert_int_eq(settings_diff(&s, &copy, NULL, NULL), 1);
	buf_clear(&out);
	settings_encode(&s, SETTING_ROLE_PROXY, &out);
	ck_assert_ptr_nonnull(strstr(text_of(&out), "requirepass = hush\n"));
	ck_assert(!settings_decode(&copy, "port = 1", 8, &errors));
	ck_assert(!settings_decode(&copy, "x = 1", 5, &errors));
	ck_assert_int_eq(copy.port, 6379);
	buf_free(&errors);
}
END_TEST

static void collect(void *arg, enum settings_id id)
{
	buf_printf(arg, "%s ", settings_name(id));
}

START_TEST(changes_travel_as_text)
{
	struct settings next = s, copy = s;
	const char *const bad[] = {
		"port = 1\n",       "hz = 1\nshards = 33\n",    "hz = 1\nhz = 1\n", "x = 1\n",
		"hz = 1\nhz = 0\n", "spin-usec = auto\nhz=2\n", "core-dump = no",
	};

	ck_assert(settings_set(&next, "hz", "20", reason));
	ck_assert(settings_set(&next, "requirepass", " p ", reason));
	ck_assert(settings_set(&next, "maxmemory", "1mb", reason));
	ck_assert_int_eq(settings_diff(&s, &next, collect, &out), 3);
	ck_assert_str_eq(text_of(&out), "requirepass maxmemory hz ");
	buf_clear(&out);
	settings_encode_changes(&s, &next, &out);
	ck_assert_str_eq(text_of(&out), "requirepass = \" p \"\nmaxmemory = 1048576\nhz = 20\n");
	ck_assert(settings_apply_changes(&copy, out.data, out.len, reason));
	assert_same(&next, &copy);
	ck_assert(!copy.is_auto[SETTING_ID_maxmemory]);
	ck_assert(settings_set(&copy, "spin-usec", "3", reason));
	next = copy;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		reason[0] = '\0';
		ck_assert_msg(!settings_apply_changes(&copy, bad[i], strlen(bad[i]), reason), "%s",
			      bad[i]);
		ck_assert_str_ne(reason, "");
		ck_assert_mem_eq(&copy, &next, sizeof(copy));
	}
}
END_TEST

/* ---- CONFIG GET and SET --------------------------------------------------------------- */

#define ARGS_MAX 8

/* Splits "a|b|c"; returns how many. */
static size_t split(const char *text, struct settings_text args[ARGS_MAX])
{
	size_t n = 0;

	for (;;) {
		args[n].data = text;
		args[n].len = strcspn(text, "|");
		text += args[n++].len;
		if (*text++ == '\0')
			return n;
	}
}

#define FAILED(name) "ERR CONFIG SET failed (possibly related to argument '" name "') - "
#define UNKNOWN(name) "ERR Unknown option or number of arguments for CONFIG SET - '" name "'"

static const struct {
	const char *args, *error;
} bad_sets[] = {
	{ "nosuch|1", UNKNOWN("nosuch") },
	{ "t*|4", UNKNOWN("t*") },
	{ "|4", UNKNOWN("") },
	{ "a\r\nb|1", UNKNOWN("a  b") },
	{ "timeout|1|nosuch", "ERR syntax error" },
	{ "nosuch|1|port|3", UNKNOWN("nosuch") },
	{ "timeout|5|timeout|6|nosuch|1", FAILED("timeout") "duplicate parameter" },
	{ "nosuch|1|timeout|5|timeout|6", UNKNOWN("nosuch") },
	{ "timeout|5|port|1|nosuch|1", FAILED("port") "can't set immutable config" },
	{ "timeout|1|TIMEOUT|2", FAILED("TIMEOUT") "duplicate parameter" },
	{ "maxmemory|1gb|maxmemory|2gb", FAILED("maxmemory") "duplicate parameter" },
	{ "TIMEOUT|abc", FAILED("timeout") NOT_INTEGER },
	{ "timeout|x|databases|y", FAILED("databases") "can't set immutable config" },
	{ "hz|20|maxmemory|abc|timeout|x", FAILED("maxmemory") NOT_MEMORY },
	{ "maxmemory|auto", FAILED("maxmemory") NOT_MEMORY },
	{ "databases|17", FAILED("databases") "can't set immutable config" },
	{ "worker-sched-batch|no", FAILED("worker-sched-batch") "can't set immutable config" },
	{ "timeout|-1", FAILED("timeout") "argument must be between 0 and 2147483647 inclusive" },
};

START_TEST(refused_set)
{
	struct settings_text args[ARGS_MAX];
	struct settings before = s;

	ck_assert(!settings_config_set(&s, args, split(bad_sets[_i].args, args), reason));
	ck_assert_str_eq(reason, bad_sets[_i].error);
	ck_assert_mem_eq(&s, &before, sizeof(s));
}
END_TEST

START_TEST(set_of_several)
{
	struct settings_text args[ARGS_MAX];

	ck_assert(
		settings_config_set(&s, args, split("TimeOut|5|hz|20|maxmemory|1k", args), reason));
	ck_assert_int_eq(s.timeout, 5);
	ck_assert_int_eq(s.hz, 20);
	ck_assert_uint_eq(s.maxmemory, 1000);
	ck_assert(!s.is_auto[SETTING_ID_maxmemory]);
	/* Of what is fixed, the value that it has. */
	ck_assert(
		settings_config_set(&s, args, split("port|6379|hz|30|databases|16", args), reason));
	ck_assert_int_eq(s.hz, 30);
	args[1] = (struct settings_text){ "a\0b", 3 };
	args[0] = (struct settings_text){ "requirepass", 11 };
	ck_assert(!settings_config_set(&s, args, 2, reason));
	ck_assert_str_eq(reason, FAILED("requirepass") "argument must not contain a NUL byte");
	args[0] = (struct settings_text){ "hz\0x", 4 };
	ck_assert(!settings_config_set(&s, args, 2, reason));
	ck_assert_str_eq(reason, UNKNOWN("hz"));
}
END_TEST

START_TEST(long_arguments_are_refused)
{
	static char big[100000];
	struct settings_text args[2] = { { big, sizeof(big) }, { big, sizeof(big) } };

	memset(big, 'x', sizeof(big));
	ck_assert(!settings_config_set(&s, args, 2, reason));
	ck_assert_uint_lt(strlen(reason), SETTINGS_REASON_MAX);
	args[0] = (struct settings_text){ "requirepass", 11 };
	ck_assert(!settings_config_set(&s, args, 2, reason));
	ck_assert_str_eq(reason, FAILED("requirepass") "argument is too long");
}
END_TEST

static void take_value(void *arg, const char *name, size_t name_len, const char *value,
		       size_t value_len)
{
	buf_append(arg, name, name_len);
	buf_append_str(arg, "=");
	buf_append(arg, value, value_len);
	buf_append_str(arg, "\n");
}

static const struct {
	const char *patterns, *answer;
} gets[] = {
	{ "nosuch", "" },
	{ "TiMEOUT", "TiMEOUT=0\n" },
	{ "timeout|TIMEOUT|[t]imeou?|time*", "timeout=0\n" },
	{ "tim\\eout", "" },
	{ "MAXMEMORY-p*|*memory-cl*", "maxmemory-policy=noeviction\nmaxmemory-clients=0\n" },
	{ "", "" },
	{ "p[o]rt|port", "port=6379\n" },
	{ "proto-*|prot*d-*", "proto-max-bulk-len=536870912\nprotected-mode=yes\n" },
};

START_TEST(config_get)
{
	struct settings_text args[ARGS_MAX];

	settings_config_get(&s, args, split(gets[_i].patterns, args), take_value, &out);
	ck_assert_str_eq(text_of(&out), gets[_i].answer);
}
END_TEST

START_TEST(config_get_all)
{
	struct settings_text all = { "*", 1 };
	int lines = 0;

	settings_config_get(&s, &all, 1, take_value, &out);
	for (const char *p = text_of(&out); (p = strchr(p, '\n')); p++)
		lines++;
	ck_assert_int_ge(lines, SETTINGS_COUNT); /* aliases have lines of their own */
}
END_TEST

#define COUNT(array) ((int)(sizeof(array) / sizeof((array)[0])))

static TCase *value_cases(void)
{
	TCase *tc = tcase_create("value");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, rows_are_well_formed);
	tcase_add_test(tc, a_row_is_found_by_both_names);
	tcase_add_test(tc, choices_match_their_enumerations);
	tcase_add_loop_test(tc, good_value, 0, COUNT(good_values));
	tcase_add_loop_test(tc, bad_value, 0, COUNT(bad_values));
	tcase_add_test(tc, strings_have_a_longest_length);
	tcase_add_test(tc, longest_lists_fit);
	tcase_add_loop_test(tc, processes_follow_the_cpus, 0, COUNT(machines));
	tcase_add_test(tc, computed_values_follow_written_ones);
	tcase_add_test(tc, defaults_follow_node_memory);
	return tc;
}

static TCase *change_cases(void)
{
	TCase *tc = tcase_create("change");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, reload_keeps_what_is_fixed);
	tcase_add_test(tc, options);
	tcase_add_test(tc, secrets_stay_where_they_are_needed);
	tcase_add_test(tc, changes_travel_as_text);
	return tc;
}

static TCase *command_cases(void)
{
	TCase *tc = tcase_create("command");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, refused_set, 0, COUNT(bad_sets));
	tcase_add_test(tc, set_of_several);
	tcase_add_test(tc, long_arguments_are_refused);
	tcase_add_loop_test(tc, config_get, 0, COUNT(gets));
	tcase_add_test(tc, config_get_all);
	return tc;
}

int main(void)
{
	Suite *suite = suite_create("settings");
	SRunner *sr;
	int failed;

	suite_add_tcase(suite, value_cases());
	suite_add_tcase(suite, change_cases());
	suite_add_tcase(suite, command_cases());
	sr = srunner_create(suite);
	srunner_run_all(sr, CK_ENV);
	failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
