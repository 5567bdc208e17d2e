/*
 * The settings in files: parsing, what the machine's files say, CONFIG REWRITE, text between
 * processes, and the generated documentation. The random tests print their seed.
 */
#include <check.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/settings.h"

#include "../../src/base/settings/settings-local.h"
#include "settings_pages.h"

#define RANDOM_ROUNDS 300

static struct settings s;
static struct buf out;
static char reason[SETTINGS_REASON_MAX];
static char dir[] = "/tmp/test_settings.XXXXXX";

static void setup(void)
{
	settings_init_defaults(&s);
	buf_init(&out);
	reason[0] = '\0';
	ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void teardown(void)
{
	char command[sizeof(dir) + 16];

	buf_free(&out);
	snprintf(command, sizeof(command), "rm -rf %s", dir);
	ck_assert_int_eq(system(command), 0);
}

/* The buffer's bytes as a string, good until the buffer changes. */
static const char *text_of(struct buf *b)
{
	buf_reserve(b, 1);
	b->data[b->len] = '\0';
	return b->data;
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

/* ---- Machine ------------------------------------------------------------------------------ */

static void write_file(const char *name, const char *text)
{
	char command[PATH_MAX + 32], path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	snprintf(command, sizeof(command), "mkdir -p $(dirname %s)", path);
	ck_assert_int_eq(system(command), 0);
	f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	ck_assert_int_ge(fputs(text, f), 0);
	fclose(f);
}

START_TEST(machine_with_cgroup_2)
{
	struct settings_machine m;

	write_file("proc/self/cgroup", "0::/a/b\n");
	write_file("sys/fs/cgroup/a/b/memory.max", "max\n");
	write_file("sys/fs/cgroup/a/memory.max", "104857600\n");
	write_file("sys/fs/cgroup/a/b/cpu.max", "50000 100000\n");
	settings_machine_read(dir, &m);
	ck_assert_int_eq(m.cpus, 1);
	ck_assert_uint_eq(m.memory_bytes, 104857600);
	write_file("sys/fs/cgroup/memory.max", "10485760\n");
	settings_machine_read(dir, &m);
	ck_assert_uint_eq(m.memory_bytes, 10485760);
	write_file("sys/fs/cgroup/a/b/memory.high", "max\n");
	write_file("sys/fs/cgroup/a/memory.high", "5242880\n");
	settings_machine_read(dir, &m);
	ck_assert_uint_eq(m.memory_bytes, 5242880);
}
END_TEST

START_TEST(machine_with_cgroup_1)
{
	struct settings_machine m;

	write_file("proc/self/cgroup",
		   "9:name=systemd:/\n4:memory:/x/elsewhere\n2:cpu,cpuacct:/y\n0::/\n");
	write_file("sys/fs/cgroup/memory/memory.limit_in_bytes", "20971520\n");
	write_file("sys/fs/cgroup/cpu/y/cpu.cfs_quota_us", "1\n");
	write_file("sys/fs/cgroup/cpu/y/cpu.cfs_period_us", "100000\n");
	settings_machine_read(dir, &m);
	ck_assert_int_eq(m.cpus, 1);
	ck_assert_uint_eq(m.memory_bytes, 20971520);
	write_file("sys/fs/cgroup/memory/x/memory.limit_in_bytes", "9223372036854771712\n");
	write_file("sys/fs/cgroup/memory/x/elsewhere/memory.limit_in_bytes", "10485760\n");
	settings_machine_read(dir, &m);
	ck_assert_uint_eq(m.memory_bytes, 10485760);
	write_file("sys/fs/cgroup/memory/memory.stat",
		   "cache 1\nhierarchical_memory_limit 5242880\n");
	settings_machine_read(dir, &m);
	ck_assert_uint_eq(m.memory_bytes, 5242880);
}
END_TEST

START_TEST(machine_without_limits)
{
	struct settings_machine bare, odd;

	settings_machine_read(dir, &bare);
	ck_assert_int_ge(bare.cpus, 1);
	ck_assert_uint_gt(bare.memory_bytes, 64 << 20);
	write_file("proc/self/cgroup", "\nx\n0:\n0::\n7:cpu:/c\n0::/../..\n");
	write_file("sys/fs/cgroup/memory.max", "-1\n");
	write_file("sys/fs/cgroup/cpu.max", "max 100000\n");
	write_file("sys/fs/cgroup/cpu/c/cpu.cfs_quota_us", "-1\n");
	write_file("sys/fs/cgroup/cpu/c/cpu.cfs_period_us", "100000\n");
	settings_machine_read(dir, &odd);
	ck_assert_int_eq(odd.cpus, bare.cpus);
	ck_assert_uint_eq(odd.memory_bytes, bare.memory_bytes);
}
END_TEST

/* ---- Files ---------------------------------------------------------------------------- */

START_TEST(good_file)
{
	ck_assert(
		parse("\xef\xbb\xbf# comment\r\n; another\r\n\r\nmaxclients = 9\r\n[Server]\r\n"
		      "  Port:7000\r\nbind = ::1 *\r\n[cluster]\nshards=5\n[log]\n"
		      "logfile = a ; b # c\n[server]\nrequirepass = \" \"x\" \"\npidfile = \"\""));
	ck_assert_msg(out.len == 0, "%s", text_of(&out));
	ck_assert_int_eq(s.maxclients, 9);
	ck_assert_int_eq(s.port, 7000);
	ck_assert_int_eq(s.bind.count, 2);
	ck_assert_int_eq(s.shards, 5);
	ck_assert_str_eq(s.logfile, "a ; b # c");
	ck_assert_str_eq(s.requirepass, " \"x\" ");
}
END_TEST

START_TEST(every_error_is_listed)
{
	struct settings before = s;

	ck_assert(!parse("port = 1\nporrt = 2\nPORT = 3\ntimeout = soon\n[cluster]\ndatabases = 1\n"
			 "shards = 0\nno value here\nrequirepass = \"\x01\"\n[own]\n"
			 "databases = 1\n"));
	ck_assert_str_eq(
		text_of(&out),
		"f:2: unknown setting 'porrt'\n"
		"f:3: setting 'PORT' was already set in line 1\n"
		"f:4: bad value 'soon' for timeout: argument couldn't be parsed into an integer\n"
		"f:7: bad value '0' for shards: argument must be between 1 and 64 inclusive\n"
		"f:11: setting 'databases' was already set in line 6\n"
		"f:8: neither [section] nor name = value nor a comment\n");
	ck_assert_mem_eq(&s, &before, sizeof(s));
}
END_TEST

START_TEST(a_bad_password_is_not_shown)
{
	char text[700];

	memset(text, 'x', sizeof(text));
	memcpy(text, "requirepass = ", 14);
	text[sizeof(text) - 1] = '\0';
	ck_assert(!parse(text));
	ck_assert_str_eq(text_of(&out), "f:1: bad value for requirepass: argument must not be "
					"longer than 512 characters\n");
}
END_TEST

START_TEST(lines_are_whole_or_refused)
{
	char text[9000];

	/* longer than inih takes by default, and the rest must not become a line of its own */
	memset(text, '#', sizeof(text));
	memcpy(text + 4000, "\nport = 7001\n", 13);
	text[4013] = '\0';
	ck_assert_msg(parse(text), "%s", text_of(&out));
	ck_assert_int_eq(s.port, 7001);
	memset(text, '#', sizeof(text));
	memcpy(text + 8000, "\nport = 7002\n", 13);
	text[8013] = '\0';
	ck_assert(!parse(text));
	ck_assert_str_eq(text_of(&out), "f:1: line is longer than 4094 bytes\n");
	buf_clear(&out);
	ck_assert(!settings_parse_text(&s, "f", "hz = 5\nport = 1\0002\nx", 19, &out));
	ck_assert_str_eq(text_of(&out), "f:2: line has a NUL byte\n"
					"f:3: neither [section] nor name = value nor a comment\n");
	ck_assert_int_eq(s.port, 7001);
	ck_assert_int_eq(s.hz, 10);
}
END_TEST

START_TEST(the_list_of_errors_is_bounded)
{
	struct buf text;
	int lines = 0;

	buf_init(&text);
	for (int i = 0; i < 1000; i++)
		buf_append_str(&text, "x = 1\n");
	ck_assert(!settings_parse_text(&s, "f", text.data, text.len, &out));
	for (const char *p = text_of(&out); (p = strchr(p, '\n')); p++)
		lines++;
	ck_assert_int_eq(lines, SETTINGS_ERRORS_MAX + 1);
	ck_assert_ptr_nonnull(strstr(out.data, "f: 980 more errors\n"));
	buf_free(&text);
}
END_TEST

START_TEST(empty_and_missing_files)
{
	char path[PATH_MAX], expected[PATH_MAX];

	ck_assert(settings_parse_text(&s, "f", NULL, 0, &out));
	write_file("empty", "");
	write_file("good", "[server]\nport = 7003\n");
	snprintf(path, sizeof(path), "%s/empty", dir);
	ck_assert(settings_parse_file(&s, path, NULL, &out));
	snprintf(path, sizeof(path), "%s/good", dir);
	ck_assert(settings_parse_file(&s, path, NULL, &out));
	ck_assert_int_eq(s.port, 7003);
	snprintf(path, sizeof(path), "%s/x", dir);
	ck_assert(!settings_parse_file(&s, path, NULL, &out));
	snprintf(expected, sizeof(expected), "%.64s/x: cannot be read: No such file or directory\n",
		 dir);
	ck_assert_str_eq(text_of(&out), expected);
	ck_assert(!settings_parse_file(&s, dir, NULL, &out));
}
END_TEST

/* Each at the line that it has in the file. */
START_TEST(users_are_lines_of_the_file)
{
	char path[PATH_MAX];
	struct buf users = { 0 };

	write_file("users", "port = 7004\n\n[users]\nuser = a on >x +@all\n[server]\ntimeout = 5\n"
			    "[users]\nuser=b off\n");
	snprintf(path, sizeof(path), "%s/users", dir);
	ck_assert_msg(settings_parse_file(&s, path, &users, &out), "%s", text_of(&out));
	ck_assert_str_eq(text_of(&users), "\n\n\nuser a on >x +@all\n\n\n\nuser b off\n");
	ck_assert_int_eq(s.port, 7004);
	buf_free(&users);
}
END_TEST

static void assert_rewritten(const char *users_text, const char *before, const char *after)
{
	struct buf users = { 0 }, text = { 0 };
	char path[PATH_MAX];

	write_file("rewritten", before);
	snprintf(path, sizeof(path), "%s/rewritten", dir);
	buf_append_str(&users, users_text);
	ck_assert_msg(settings_rewrite_file(&s, &users, path, reason), "%s", reason);
	ck_assert_int_eq(io_read_file(path, SETTINGS_FILE_MAX, &text), 0);
	ck_assert_str_eq(text_of(&text), after);
	buf_free(&users);
	buf_free(&text);
}

START_TEST(users_are_rewritten)
{
	settings_init_defaults(&s);
	assert_rewritten("user a on\nuser b off\n", "# x\n",
			 "# x\n\n[users]\nuser = a on\nuser = b off\n");
	assert_rewritten("user a on\nuser b off\n",
			 "[users]\n# mine\nuser = z on\n[server]\n\n[users]\n  USER : y on\n",
			 "[users]\n# mine\nuser = a on\nuser = b off\n[server]\n\n[users]\n");
	assert_rewritten("", "[users]\nuser = z on", "[users]\n");
}
END_TEST

/* ---- Random values ------------------------------------------------------------------------ */

static const char *random_text(char dst[64])
{
	static const char bytes[] = "ab \t\"';#=[]:\\%\x01\xff\v";
	int len = rand() % 20;

	for (int i = 0; i < len; i++)
		dst[i] = bytes[(size_t)rand() % (sizeof(bytes) - 1)];
	dst[len] = '\0';
	return dst;
}

/* Gives one random setting a random value in its range, in any of its forms. */
static void set_random(struct settings *any)
{
	enum settings_id id = (enum settings_id)(rand() % SETTINGS_COUNT);
	const struct settings_row *row = &settings_rows[id];
	uint64_t spread = (uint64_t)row->max - (uint64_t)row->min;
	char text[SETTINGS_VALUE_MAX];

	if (row->flags & SETTING_HIDDEN) /* CONFIG cannot change it */
		return;
	switch (row->kind) {
	case KIND_BOOL:
		strcpy(text, rand() % 2 ? "yes" : "no");
		break;
	case KIND_STRING:
		random_text(text);
		break;
	case KIND_ADDRS:
		sprintf(text, "%s10.1.2.%d ::%x", rand() % 2 ? "-" : "", rand() % 256,
			rand() % 65536);
		break;
	case KIND_OUTPUT_LIMITS:
		sprintf(text, "%s %dmb %d %d", rand() % 2 ? "replica" : "normal", rand() % 9,
			rand(), rand());
		break;
	case KIND_PERCENTILES:
		sprintf(text, "%d %d.%d", rand() % 101, rand() % 100, rand() % 1000);
		break;
	case KIND_NOTIFY:
		sprintf(text, "KE%.*s", rand() % 4, "lxn");
		break;
	case KIND_ENUM:
		settings_value_format(row, settings_field(any, row), text);
		if (rand() % 2)
			sscanf(row->unit, "%*s %127s", text);
		break;
	default:
		spread = spread > 0 ? (uint64_t)rand() % spread : 0;
		sprintf(text, "%lld", (long long)((uint64_t)row->min + spread));
		break;
	}
	if (settings_set_row(any, id, text, reason) && (row->flags & SETTING_AUTO) && rand() % 2)
		ck_assert(settings_set_row(any, id, "auto", reason));
}

/* SEED in the environment repeats a run. */
static void seed(void)
{
	const char *given = getenv("SEED");
	unsigned v = given ? (unsigned)strtoul(given, NULL, 10) : (unsigned)getpid();

	srand(v);
	printf("SEED=%u\n", v);
}

START_TEST(encoding_is_exact)
{
	struct settings copy;
	struct buf errors;

	seed();
	buf_init(&errors);
	for (int round = 0; round < RANDOM_ROUNDS; round++) {
		set_random(&s);
		settings_resolve(&s);
		buf_clear(&out);
		settings_encode(&s, SETTING_ROLE_ALL, &out);
		memset(&copy, 0xff, sizeof(copy));
		ck_assert(settings_decode(&copy, out.data, out.len, &errors));
		assert_same(&s, &copy);
	}
	buf_free(&errors);
}
END_TEST

/* ---- CONFIG REWRITE ------------------------------------------------------------------- */

static const char *rewrite(const char *text)
{
	buf_clear(&out);
	ck_assert_msg(settings_rewrite(&s, text, strlen(text), &out, reason), "%s", reason);
	return text_of(&out);
}

START_TEST(rewrite_keeps_what_people_wrote)
{
	static const char text[] = "# head\n\n[server]\n  Port : 6379 \n; about memory\n"
				   "maxmemory =1gb\n\n# next\n[cluster]\nshards = auto";

	s.maxmemory = 1 << 30;
	s.is_auto[SETTING_ID_maxmemory] = false;
	ck_assert_str_eq(rewrite(text), text);
	ck_assert_str_eq(rewrite(""), "[server]\nmaxmemory = 1073741824\n");
	s.port = 7;
	s.hz = 100;
	s.shards = 3;
	s.is_auto[SETTING_ID_shards] = false;
	s.quarantine_seconds = 1;
	strcpy(s.logfile, " x");
	ck_assert_str_eq(rewrite(text),
			 "# head\n\n[server]\n  port = 7\n; about memory\nmaxmemory =1gb\n"
			 "hz = 100\n\n# next\n[cluster]\nshards = 3\nquarantine-seconds = 1\n"
			 "\n[log]\nlogfile = \" x\"\n");
}
END_TEST

START_TEST(rewrite_leaves_settings_in_their_sections)
{
	s.port = 7;
	s.hz = 100;
	s.shards = 3;
	s.is_auto[SETTING_ID_shards] = false;
	ck_assert_str_eq(rewrite("[server]\nshards = 2\n[own]\nport = 1\n"),
			 "[server]\nshards = 3\nhz = 100\n[own]\nport = 7\n");
}
END_TEST

START_TEST(rewrite_to_the_default_and_back_to_auto)
{
	ck_assert_str_eq(rewrite("hz = 99\r\nmaxmemory = 5\r\n#x"),
			 "hz = 10\r\nmaxmemory = auto\r\n#x");
	ck_assert_str_eq(rewrite("[server]\n[log]\nloglevel = debug\n[server]\n# end"),
			 "[server]\n[log]\nloglevel = notice\n[server]\n# end");
	s.hz = 11;
	ck_assert_str_eq(rewrite("[server]\n[log]\n[server]\n# end"),
			 "[server]\n[log]\n[server]\nhz = 11\n# end");
	ck_assert_str_eq(rewrite("[server]"), "[server]\nhz = 11\n");
	ck_assert_str_eq(rewrite("\xef\xbb\xbf"
				 "hz = 12"),
			 "\xef\xbb\xbf"
			 "hz = 11");
	ck_assert(!settings_rewrite(&s, "hz=1\nx", 6, &out, reason));
	ck_assert_str_eq(reason, "configuration file:2: neither [section] nor name = value nor a "
				 "comment");
}
END_TEST

/* Whatever the file said and whatever is in effect: afterwards the file says what is in effect. */
START_TEST(rewrite_is_exact)
{
	struct settings other, read;
	struct buf text, again;

	seed();
	buf_init(&text);
	buf_init(&again);
	for (int round = 0; round < RANDOM_ROUNDS; round++) {
		settings_init_defaults(&other);
		settings_init_defaults(&read);
		settings_init_defaults(&s);
		buf_clear(&text);
		buf_clear(&again);
		for (int i = rand() % 30; i > 0; i--)
			set_random(rand() % 2 ? &other : &s);
		settings_resolve(&s);
		ck_assert(settings_rewrite(&other, "[log]\n#\n\n", 9, &text, reason));
		rewrite(text_of(&text));
		ck_assert(settings_parse_text(&read, "f", out.data, out.len, &again));
		settings_resolve(&read);
		assert_same(&s, &read);
		ck_assert_mem_eq(s.is_auto, read.is_auto, sizeof(s.is_auto));
		ck_assert(settings_rewrite(&s, out.data, out.len, &again, reason));
		ck_assert_str_eq(text_of(&again), text_of(&out));
	}
	buf_free(&text);
	buf_free(&again);
}
END_TEST

START_TEST(rewrite_of_a_file)
{
	char path[PATH_MAX], link[PATH_MAX], listing[PATH_MAX + 32];
	struct stat st;

	write_file("c/bulkhead.conf", "[server]\nhz = 1 \n");
	snprintf(path, sizeof(path), "%.64s/c/bulkhead.conf", dir);
	snprintf(link, sizeof(link), "%.64s/link", dir);
	ck_assert_int_eq(chmod(path, 0640), 0);
	ck_assert_int_eq(symlink("c/bulkhead.conf", link), 0);
	s.timeout = 3;
	ck_assert_msg(settings_rewrite_file(&s, NULL, link, reason), "%s", reason);
	ck_assert_int_eq(io_read_file(path, 1000, &out), 0);
	ck_assert_str_eq(text_of(&out), "[server]\nhz = 10\ntimeout = 3\n");
	ck_assert_int_eq(lstat(link, &st), 0);
	ck_assert(S_ISLNK(st.st_mode));
	ck_assert_int_eq(stat(path, &st), 0);
	ck_assert_uint_eq(st.st_mode & 07777, 0640);
	snprintf(listing, sizeof(listing), "test $(ls %.64s/c | wc -l) = 1", dir);
	ck_assert_int_eq(system(listing), 0);
	write_file("c/bulkhead.conf", "oops\n");
	ck_assert(!settings_rewrite_file(&s, NULL, path, reason));
	ck_assert_ptr_nonnull(strstr(reason, "file:1:"));
	snprintf(path, sizeof(path), "%.64s/none", dir);
	ck_assert(!settings_rewrite_file(&s, NULL, path, reason));
	ck_assert_ptr_nonnull(strstr(reason, "No such file"));
}
END_TEST

/* ---- Any bytes ------------------------------------------------------------------------ */

START_TEST(any_text_is_parsed_or_refused)
{
	static const char *const pieces[] = { "port",   "=",           ":",  "[",    "]",
					      "server", "\n",          "\r", " ",    "\"",
					      "1",      "requirepass", ";",  "#",    "\xef\xbb\xbf",
					      "auto",   "maxmemory",   "\t", "bind", "*",
					      "-" };
	char text[64];
	struct buf result;

	seed();
	buf_init(&result);
	for (int round = 0; round < 20 * RANDOM_ROUNDS; round++) {
		char *exact;
		size_t len = 0;

		for (int i = rand() % 8; i > 0; i--)
			len += (size_t)sprintf(
				text + len, "%s",
				pieces[(size_t)rand() % (sizeof(pieces) / sizeof(pieces[0]))]);
		exact = malloc(len ? len : 1);
		memcpy(exact, text, len);
		buf_clear(&out);
		buf_clear(&result);
		settings_init_fixed(&s);
		if (settings_parse_text(&s, "f", exact, len, &out)) {
			ck_assert(settings_rewrite(&s, exact, len, &result, reason));
			ck_assert_uint_eq(result.len, len);
		} else {
			ck_assert_uint_gt(out.len, 0);
		}
		free(exact);
	}
	buf_free(&result);
}
END_TEST

/* ---- Documentation -------------------------------------------------------------------- */

static void print(void (*fn)(FILE *f), struct buf *dst)
{
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);

	fn(f);
	fclose(f);
	buf_append(dst, text, len);
	free(text);
}

static void assert_committed(const char *name, void (*fn)(FILE *f))
{
	const char *top = getenv("srcdir");
	char path[PATH_MAX];
	struct buf expected;

	buf_init(&expected);
	print(fn, &expected);
	snprintf(path, sizeof(path), "%s/%s", top ? top : ".", name);
	buf_clear(&out);
	ck_assert_msg(io_read_file(path, SETTINGS_FILE_MAX, &out) == 0, "%s cannot be read", path);
	ck_assert_msg(expected.len == out.len && memcmp(expected.data, out.data, out.len) == 0,
		      "%s is not what settings.def says", path);
	buf_free(&expected);
}

START_TEST(committed_files_are_up_to_date)
{
	assert_committed("conf/bulkhead.conf", settings_print_example);
	assert_committed("docs/man/bulkhead.conf.5.in", settings_print_man);
}
END_TEST

/* As it is, and with every line taken out of its comment, the example gives the defaults. */
START_TEST(example_gives_the_defaults)
{
	struct settings defaults = s;
	struct buf errors;
	int settings = 0;

	buf_init(&errors);
	print(settings_print_example, &out);
	ck_assert(settings_parse_text(&s, "example", out.data, out.len, &errors));
	ck_assert_mem_eq(&s, &defaults, sizeof(s));
	for (size_t i = 1; i + 1 < out.len; i++) {
		if (out.data[i] == '#' && out.data[i + 1] >= 'a' && out.data[i + 1] <= 'z' &&
		    out.data[i - 1] == '\n') {
			out.data[i] = ' ';
			settings++;
		}
	}
	for (int id = 0; id < SETTINGS_COUNT; id++)
		settings -= !(settings_rows[id].flags & SETTING_INERT);
	ck_assert_int_eq(settings, 1); /* a user */
	ck_assert(settings_parse_text(&s, "example", out.data, out.len, &errors));
	buf_free(&errors);
	settings_resolve(&s);
	ck_assert_mem_eq(&s, &defaults, sizeof(s));
}
END_TEST

START_TEST(documents_are_complete)
{
	void (*const prints[])(FILE * f) = { settings_print_help, settings_print_example };

	for (size_t i = 0; i < 2; i++) {
		buf_clear(&out);
		print(prints[i], &out);
		for (int id = 0; id < SETTINGS_COUNT; id++)
			if (prints[i] == settings_print_help ||
			    !(settings_rows[id].flags & SETTING_INERT))
				ck_assert_ptr_nonnull(
					strstr(text_of(&out), settings_rows[id].name));
	}
}
END_TEST

static TCase *machine_cases(void)
{
	TCase *tc = tcase_create("machine");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, machine_with_cgroup_2);
	tcase_add_test(tc, machine_with_cgroup_1);
	tcase_add_test(tc, machine_without_limits);
	return tc;
}

static TCase *file_cases(void)
{
	TCase *tc = tcase_create("file");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, good_file);
	tcase_add_test(tc, every_error_is_listed);
	tcase_add_test(tc, a_bad_password_is_not_shown);
	tcase_add_test(tc, lines_are_whole_or_refused);
	tcase_add_test(tc, the_list_of_errors_is_bounded);
	tcase_add_test(tc, empty_and_missing_files);
	tcase_add_test(tc, users_are_lines_of_the_file);
	tcase_add_test(tc, users_are_rewritten);
	tcase_add_test(tc, encoding_is_exact);
	tcase_add_test(tc, any_text_is_parsed_or_refused);
	return tc;
}

static TCase *rewrite_cases(void)
{
	TCase *tc = tcase_create("rewrite");

	tcase_set_timeout(tc, 120); /* seconds under a sanitizer */

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, rewrite_keeps_what_people_wrote);
	tcase_add_test(tc, rewrite_leaves_settings_in_their_sections);
	tcase_add_test(tc, rewrite_to_the_default_and_back_to_auto);
	tcase_add_test(tc, rewrite_is_exact);
	tcase_add_test(tc, rewrite_of_a_file);
	return tc;
}

static TCase *documentation_cases(void)
{
	TCase *tc = tcase_create("documentation");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, committed_files_are_up_to_date);
	tcase_add_test(tc, example_gives_the_defaults);
	tcase_add_test(tc, documents_are_complete);
	return tc;
}

int main(void)
{
	Suite *suite = suite_create("settings_files");
	SRunner *sr;
	int failed;

	suite_add_tcase(suite, machine_cases());
	suite_add_tcase(suite, file_cases());
	suite_add_tcase(suite, rewrite_cases());
	suite_add_tcase(suite, documentation_cases());
	sr = srunner_create(suite);
	srunner_run_all(sr, CK_ENV);
	failed = srunner_ntests_failed(sr);
	srunner_free(sr);
	return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
