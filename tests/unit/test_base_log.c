#include "bulkhead/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <regex.h>
#include <string.h>

#include "test_base.h"
#include "test_child.h"

static void assert_matches(const char *text, const char *pattern)
{
	regex_t re;

	ck_assert_int_eq(regcomp(&re, pattern, REG_EXTENDED | REG_NOSUB), 0);
	ck_assert_msg(regexec(&re, text, 0, NULL, 0) == 0, "\"%s\" is not /%s/", text, pattern);
	regfree(&re);
}

#define TIME_PATTERN "^20[0-9]{2}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z "

static void log_as_worker(void)
{
	log_open("worker", 3);
	log_warn("key %s of %d", "k", 5);
}

static void log_as_supervisor(void)
{
	log_open("supervisor", -1);
	log_error("x");
}

static void log_unnamed(void)
{
	log_info("x");
}

START_TEST(test_line_has_time_process_level_and_text)
{
	struct child c;

	child_run(&c, log_as_worker);
	assert_matches(c.text, TIME_PATTERN "bulkhead-worker\\[3\\] warning: key k of 5\n$");
	child_run(&c, log_as_supervisor);
	assert_matches(c.text, TIME_PATTERN "bulkhead-supervisor error: x\n$");
	child_run(&c, log_unnamed);
	assert_matches(c.text, TIME_PATTERN "bulkhead info: x\n$");
}
END_TEST

static int evaluated;

static int count_evaluation(void)
{
	return ++evaluated;
}

static void log_at_every_level(void)
{
	log_debug("d%d", count_evaluation());
	log_info("i%d", count_evaluation());
	log_set_level(LOG_LEVEL_ERROR);
	log_warn("w%d", count_evaluation());
	log_error("e%d", count_evaluation());
	log_set_level(LOG_LEVEL_DEBUG);
	log_debug("d%d", count_evaluation());
}

START_TEST(test_level_filters_before_the_arguments)
{
	struct child c;

	child_run(&c, log_at_every_level);
	assert_matches(c.text, "^[^\n]* info: i1\n[^\n]* error: e2\n[^\n]* debug: d3\n$");
}
END_TEST

static void log_controls(void)
{
	log_info("%s", "a\nb\rc\td\x1b[31me\x7f\\ \xc3\xa4");
}

START_TEST(test_control_characters_cannot_split_a_line)
{
	struct child c;

	child_run(&c, log_controls);
	ck_assert_ptr_nonnull(strstr(c.text, " info: a\\nb\\rc\\td\\x1b[31me\\x7f\\\\ \xc3\xa4\n"));
	ck_assert_ptr_eq(strchr(c.text, '\n'), c.text + c.len - 1);
}
END_TEST

static char big[3 * LOG_LINE_MAX];

static void log_big(void)
{
	log_info("%s", big);
}

START_TEST(test_long_line_is_cut_with_a_mark)
{
	struct child c;

	/* Every escape is four characters, so a cut inside one would show at some offset. */
	for (size_t start = 0; start < 8; start++) {
		memset(big, 1, sizeof(big) - 1);
		memset(big, 'x', start);
		child_run(&c, log_big);
		ck_assert_uint_le(c.len, LOG_LINE_MAX);
		ck_assert_uint_gt(c.len, LOG_LINE_MAX - 4);
		ck_assert_str_eq(c.text + c.len - 8, "\\x01...\n");
	}
}
END_TEST

static void log_errno(void)
{
	errno = EACCES;
	log_info("%m");
	if (errno != EACCES)
		_exit(1);
	close(STDERR_FILENO);
	log_info("lost");
	if (errno != EACCES)
		_exit(2);
}

START_TEST(test_errno_survives_and_percent_m_works)
{
	struct child c;

	child_run(&c, log_errno);
	assert_exited(&c, 0);
	ck_assert_ptr_nonnull(strstr(c.text, " info: Permission denied\n"));
}
END_TEST

static void log_into_packets(void)
{
	log_info("one");
	log_info("two");
}

START_TEST(test_one_write_per_line)
{
	/* A packet-mode pipe keeps the borders of writes. */
	int fds[2], saved = dup(STDERR_FILENO);
	char line[LOG_LINE_MAX];

	ck_assert_int_eq(pipe2(fds, O_DIRECT), 0);
	ck_assert_int_ge(dup2(fds[1], STDERR_FILENO), 0);
	log_into_packets();
	ck_assert_int_ge(dup2(saved, STDERR_FILENO), 0);
	for (int i = 0; i < 2; i++) {
		ssize_t n = read(fds[0], line, sizeof(line) - 1);

		ck_assert_int_gt(n, 0);
		line[n] = '\0';
		assert_matches(line, i ? TIME_PATTERN "[^\n]*two\n$" : TIME_PATTERN "[^\n]*one\n$");
	}
	close(fds[0]);
	close(fds[1]);
	close(saved);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_line_has_time_process_level_and_text),
		TEST(test_level_filters_before_the_arguments),
		TEST(test_control_characters_cannot_split_a_line),
		TEST(test_long_line_is_cut_with_a_mark),
		TEST(test_errno_survives_and_percent_m_works),
		TEST(test_one_write_per_line),
	};

	return RUN_TESTS("base/log", tests);
}
