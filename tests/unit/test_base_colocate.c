#include "bulkhead/base/colocate.h"

#include <regex.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/buf.h"
#include "test_base.h"

#define COUNT(array) (sizeof(array) / sizeof(*(array)))

static struct colocate_rule rule;
static char reason[COLOCATE_REASON_SIZE];

static bool parse(const char *text)
{
	return colocate_parse(text, strlen(text), &rule, reason);
}

static const char *tag_of(const char *name)
{
	static char text[128];
	const struct colocate_tag tag = colocate_tag_of(&rule, (const uint8_t *)name, strlen(name));
	snprintf(text, sizeof(text), "%.*s", (int)tag.len, tag.ptr);
	return text;
}

START_TEST(test_default_joins_the_keys_of_each_library)
{
	/* The tag, then names. */
	static const char *const families[][12] = {
		{ "bull:mail", "bull:mail:", "bull:mail:wait", "bull:mail:17",
		  "bull:mail:17:lock" },
		{ "bq:mail", "bq:mail:id", "bq:mail:jobs", "bq:mail:waiting", "bq:mail:active" },
		{ "queue", "queues", "queue:default", "queue:a:b", "schedule", "retry", "dead",
		  "processes", "stat:processed", "stat:failed:2026-12-31" },
		{ "celery", "celery", "celery\006\0263", "unacked", "unacked_index" },
		{ "mail", "mail", "mail\006\0269" },
		{ "celery-taskset-meta-7", "celery-taskset-meta-7", "celery-taskset-meta-7.j" },
		{ "rq", "rq:queues", "rq:queue:high", "rq:job:17", "rq:worker:w", "rq:wip:high",
		  "rq:job::17:dependencies", "rq:queue:high:intermediate" },
		{ "resque", "resque:queues", "resque:queue:mail", "resque:worker:h:1:mail" },
		{ "queues:a", "queues:a", "queues:a:notify" },
		{ "x_database_queues:a", "x_database_queues:a", "x_database_queues:a:reserved" },
		{ "x-database-queues:a", "x-database-queues:a", "x-database-queues:a:delayed" },
		{ "horizon", "horizon:17", "horizon:recent_jobs" },
		{ "x_horizon", "x_horizon:17", "x_horizon:queue:a" },
		{ "immich_bull:ocr", "immich_bull:ocr:wait", "immich_bull:ocr:17" },
		{ "bullmq:mail", "bullmq:mail:wait", "bullmq:mail:17:lock" },
		{ "sidekiq", "sidekiq:queues", "sidekiq:queue:low", "sidekiq:schedule" },
		{ "dramatiq", "dramatiq", "dramatiq:default.msgs", "dramatiq:__heartbeats__" },
		{ "arq", "arq:queue", "arq:job:17", "arq:in-progress:17" },
		{ "saq", "saq:job:default:17", "saq:default:queued" },
		{ "b_api", "b_api_settings", "b_api_job_weights", "b_api_job_expirations",
		  "b_api_job_clients", "b_api_client_running", "b_api_client_num_queued",
		  "b_api_client_last_registered", "b_api_client_last_seen" },
	};
	ck_assert(parse(COLOCATE_OF_NEW_DATA));
	for (size_t i = 0; i < COUNT(families); i++) {
		for (const char *const *name = &families[i][1]; *name != NULL; name++)
			ck_assert_str_eq(tag_of(*name), families[i][0]);
	}
}
END_TEST

START_TEST(test_default_leaves_other_keys_alone)
{
	static const char *const names[] = { "",
					     ":",
					     "cache:1",
					     "session:1",
					     "bulletin:1:2",
					     "queue1",
					     "retry:17",
					     "deadline",
					     "stat:visits",
					     "celery-task-meta-7",
					     "x_database_x_cache_:user:1" };
	ck_assert(parse(COLOCATE_OF_NEW_DATA));
	for (size_t i = 0; i < COUNT(names); i++)
		ck_assert_str_eq(tag_of(names[i]), names[i]);
}
END_TEST

START_TEST(test_default_keeps_its_released_patterns)
{
	ck_assert(parse("default"));
	ck_assert_uint_eq(strlen(rule.text), 257);
	ck_assert_str_eq(tag_of("dramatiq:default"), "dramatiq:default");
}
END_TEST

START_TEST(test_first_match_with_a_tag_wins)
{
	ck_assert(parse("a:{*}:* a:*=rest a:b:c=never"));
	ck_assert_str_eq(tag_of("a:b:c"), "b");
	ck_assert_str_eq(tag_of("a::c"), "rest");
	ck_assert_str_eq(tag_of("a:b"), "rest");
}
END_TEST

START_TEST(test_texts_are_canonical)
{
	static const char *const cases[][2] = { { "", "none" },
						{ " NONE\t", "none" },
						{ "Default", "default" },
						{ "LIBRARIES a=b default",
						  "libraries a=b default" },
						{ " a=b \t default  {c}* ", "a=b default {c}*" } };
	char text[COLOCATE_TEXT_SIZE];
	for (size_t i = 0; i < COUNT(cases); i++) {
		ck_assert(parse(cases[i][0]));
		ck_assert_str_eq(rule.value, cases[i][1]);
		ck_assert(!strstr(rule.text, "default") && !strstr(rule.text, "none"));
		ck_assert(parse(memcpy(text, rule.text, sizeof(text))));
		ck_assert_str_eq(rule.value, cases[i][1]);
	}
}
END_TEST

START_TEST(test_refusals_name_the_remedy)
{
	static const char *const cases[][2] = {
		{ "jobs:*", "put braces" },
		{ "{a", "close the brace" },
		{ "a}", "one pair" },
		{ "{}", "one pair" },
		{ "{a}{b}", "one pair" },
		{ "{{a}}", "one pair" },
		{ "{a}=b", "not both" },
		{ "a=", "PATTERN=TAG" },
		{ "=a", "PATTERN=TAG" },
		{ "a=b=c", "\\xHH" },
		{ "a=*", "\\xHH" },
		{ "{*}a*", "one *" },
		{ "{a}\\x4", "\\xHH" },
		{ "{a}\\", "\\xHH" },
		{ "{[ab]}", "\\xHH" },
		{ "{a}\302\240{b}", "\\xHH" },
		{ "{a},{b}", "with spaces" },
		{ "{a} # why", "comment" },
		{ "none {a}", "alone" },
		{ "auto {a}", "alone" },
		{ "default default default default default", "characters" },
	};
	char many[COLOCATE_TEXT_SIZE] = "";
	for (size_t i = 0; i < COUNT(cases); i++)
		ck_assert_msg(!parse(cases[i][0]) && strstr(reason, cases[i][1]), "%s: %s",
			      cases[i][0], reason);
	ck_assert(!colocate_parse("{a}\0", 4, &rule, NULL));
	for (size_t i = 0; i <= COLOCATE_PATTERNS_MAX; i++) {
		sprintf(many + strlen(many), " k%zu=t", i);
		ck_assert(parse(many) == (i < COLOCATE_PATTERNS_MAX));
	}
}
END_TEST

START_TEST(test_any_byte_can_be_escaped)
{
	for (unsigned byte = 0; byte < 256; byte++) {
		const uint8_t name[] = { (uint8_t)byte, 'x' };
		struct buf text = { 0 };
		colocate_escape(&text, name, sizeof(name));
		buf_append_str(&text, "=tag");
		ck_assert(colocate_parse(text.data, text.len, &rule, NULL));
		ck_assert_uint_eq(colocate_tag_of(&rule, name, sizeof(name)).len, strlen("tag"));
		buf_free(&text);
	}
}
END_TEST

static void random_text(char *out, const char *bytes, int len)
{
	for (int i = 0; i < len; i++)
		out[i] = bytes[(size_t)rand() % strlen(bytes)];
	out[len] = '\0';
}

static void compile_regex(const char *pattern, regex_t *ret)
{
	char text[128] = "^", *end = text + 1;
	for (const char *p = pattern; *p != '\0'; p++) {
		if (*p == '*')
			end = stpcpy(end, p[1] == '\0' ? ".*" : "[^:]*");
		else if (*p == '?')
			end = stpcpy(end, "[^:]");
		else
			*end++ = (char)(*p == '{' ? '(' : *p == '}' ? ')' : *p);
	}
	*end = '$';
	ck_assert_int_eq(regcomp(ret, text, REG_EXTENDED), 0);
}

START_TEST(test_matches_like_a_regular_expression)
{
	unsigned matches = 0;
	srand(1);
	for (int i = 0; i < 1000; i++) {
		char part[3][4], pattern[16], name[9];
		regmatch_t found[2];
		regex_t regex;
		for (int j = 0; j < 3; j++)
			random_text(part[j], "aab:*?", rand() % 4);
		snprintf(pattern, sizeof(pattern), "%s{%s}%s", part[0], part[1], part[2]);
		if (!parse(pattern))
			continue;
		compile_regex(pattern, &regex);
		for (int j = 0; j < 200; j++) {
			random_text(name, "aaab:", rand() % 9);
			const struct colocate_tag tag =
				colocate_tag_of(&rule, (const uint8_t *)name, strlen(name));
			if (regexec(&regex, name, 2, found, 0) == 0 &&
			    found[1].rm_eo > found[1].rm_so)
				matches++;
			else
				found[1] = (regmatch_t){ 0, (regoff_t)strlen(name) };
			if ((const char *)tag.ptr != name + found[1].rm_so ||
			    (regoff_t)tag.len != found[1].rm_eo - found[1].rm_so)
				ck_abort_msg("%s gives %s the tag %s", pattern, name, tag_of(name));
		}
		regfree(&regex);
	}
	ck_assert_uint_gt(matches, 1000);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_default_joins_the_keys_of_each_library),
		TEST(test_default_leaves_other_keys_alone),
		TEST(test_default_keeps_its_released_patterns),
		TEST(test_first_match_with_a_tag_wins),
		TEST(test_texts_are_canonical),
		TEST(test_refusals_name_the_remedy),
		TEST(test_any_byte_can_be_escaped),
		TEST(test_matches_like_a_regular_expression),
	};

	return RUN_TESTS("base/colocate", tests);
}
