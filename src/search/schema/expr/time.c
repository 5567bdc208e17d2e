/* The time functions of expressions, on Unix seconds in UTC. An invalid time gives NULL.
 *
 * glibc's gmtime_r() and timegm(), and the conversion %s, take a global lock and read the time
 * zone's file, which the sandbox forbids. So the calendar is computed here.
 */
#include "expr-local.h"

#include <math.h>
#include <time.h>

#include "bulkhead/base/num.h"
#include "bulkhead/search/schema/arguments.h"

enum {
	MINUTE_S = 60,
	HOUR_S = 60 * MINUTE_S,
	DAY_S = 24 * HOUR_S,
	TM_YEAR_BASE = 1900,
	EPOCH_YEAR = 1970,
	EPOCH_WEEKDAY = 4,
	TEXT_BYTES = 1024, /* of a format or a formatted time */
};

#define SECONDS_MAX 1e16 /* the year fits an int */

enum part { MINUTE, HOUR, DAY, MONTH, YEAR, DAY_OF_WEEK, DAY_OF_MONTH, DAY_OF_YEAR, MONTH_OF_YEAR };

static int64_t floor_divide(int64_t a, int64_t b)
{
	return a / b - (a % b < 0);
}

static int64_t leap_years_through(int64_t year)
{
	return floor_divide(year, 4) - floor_divide(year, 100) + floor_divide(year, 400);
}

/* Returns the days from the epoch to the first of a month; January is 0. */
static int64_t first_day(int64_t year, int month)
{
	static const int before[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334 };
	return (year - EPOCH_YEAR) * 365 + before[month] + leap_years_through(year - (month < 2)) -
	       leap_years_through(EPOCH_YEAR);
}

static struct tm calendar_time(int64_t seconds)
{
	const int64_t day = floor_divide(seconds, DAY_S), weekday = day + EPOCH_WEEKDAY;
	const int second = (int)(seconds - day * DAY_S);
	int64_t year = EPOCH_YEAR + (int64_t)((double)day / 365.2425) + 1;
	while (first_day(year, 0) > day)
		year--;
	int month = 11;
	while (month > 0 && first_day(year, month) > day)
		month--;
	return (struct tm){
		.tm_year = (int)(year - TM_YEAR_BASE),
		.tm_mon = month,
		.tm_mday = (int)(day - first_day(year, month)) + 1,
		.tm_yday = (int)(day - first_day(year, 0)),
		.tm_wday = (int)(weekday - floor_divide(weekday, 7) * 7),
		.tm_hour = second / HOUR_S,
		.tm_min = second % HOUR_S / MINUTE_S,
		.tm_sec = second % MINUTE_S,
		.tm_zone = "GMT",
	};
}

static bool to_seconds(const struct expr_value *v, int64_t *ret)
{
	double number;
	if (!expr_to_number(v, &number) || !(fabs(number) <= SECONDS_MAX))
		return false;
	*ret = (int64_t)number;
	return true;
}

static bool run_part(struct expr_call *call)
{
	int64_t s;
	if (!to_seconds(call->args, &s) || s < 0)
		return true;
	const struct tm tm = calendar_time(s);
	const int64_t parts[] = {
		[MINUTE] = s - s % MINUTE_S,
		[HOUR] = s - s % HOUR_S,
		[DAY] = s - s % DAY_S,
		[MONTH] = first_day(tm.tm_year + TM_YEAR_BASE, tm.tm_mon) * DAY_S,
		[YEAR] = tm.tm_year + TM_YEAR_BASE,
		[DAY_OF_WEEK] = tm.tm_wday,
		[DAY_OF_MONTH] = tm.tm_mday,
		[DAY_OF_YEAR] = tm.tm_yday,
		[MONTH_OF_YEAR] = tm.tm_mon,
	};
	call->result = expr_number((double)parts[call->function->variant]);
	return true;
}

static bool terminate(char to[TEXT_BYTES], struct arg text)
{
	if (text.len >= TEXT_BYTES)
		return false;
	memcpy(to, text.ptr, text.len);
	to[text.len] = '\0';
	return true;
}

/* Returns the first conversion %s with glibc's flags, width and modifier, and sets its length; or
 * NULL. */
static char *find_seconds(char *format, size_t *len)
{
	for (char *at = format; (at = strchr(at, '%')) != NULL;) {
		size_t letter = 1 + strspn(at + 1, "_-0^#");
		letter += strspn(at + letter, "0123456789");
		letter += at[letter] == 'E' || at[letter] == 'O';
		if (at[letter] == 's') {
			*len = letter + 1;
			return at;
		}
		at += letter + (at[letter] != '\0');
	}
	return NULL;
}

static bool substitute_seconds(char format[TEXT_BYTES], int64_t seconds)
{
	char digits[NUM_I64_MAX];
	size_t old_len, new_len = num_format_i64(digits, seconds);
	for (char *at; (at = find_seconds(format, &old_len)) != NULL;) {
		if (strlen(format) + new_len >= TEXT_BYTES)
			return false;
		memmove(at + new_len, at + old_len, strlen(at + old_len) + 1);
		memcpy(at, digits, new_len);
	}
	return true;
}

static bool run_timefmt(struct expr_call *call)
{
	char format[TEXT_BYTES], text[TEXT_BYTES];
	int64_t seconds;
	if (!to_seconds(call->args, &seconds) ||
	    !terminate(format, call->count > 1 ? expr_text(&call->args[1]) : word_of("%FT%TZ")) ||
	    !substitute_seconds(format, seconds))
		return true;
	const struct tm tm = calendar_time(seconds);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
	const size_t len = strftime(text, sizeof(text), format, &tm);
#pragma GCC diagnostic pop
	char *copy = expr_call_take(call, len);
	if (copy != NULL && len > 0)
		call->result = expr_string(memcpy(copy, text, len), len);
	return copy != NULL;
}

static bool run_parsetime(struct expr_call *call)
{
	char format[TEXT_BYTES], text[TEXT_BYTES];
	struct tm tm = { 0 };
	size_t len;
	if (!terminate(text, expr_text(call->args)) ||
	    !terminate(format, expr_text(call->args + 1)))
		return true;
	if (find_seconds(format, &len) != NULL)
		return search_fail(call->error, "parsetime does not support %%s; use to_number");
	if (strptime(text, format, &tm) == NULL || tm.tm_mon < 0 || tm.tm_mon > 11)
		return true;
	const int64_t day = first_day(tm.tm_year + TM_YEAR_BASE, tm.tm_mon) + tm.tm_mday - 1;
	const int second = tm.tm_hour * HOUR_S + tm.tm_min * MINUTE_S + tm.tm_sec;
	call->result = expr_number((double)(day * DAY_S + second));
	return true;
}

const struct expr_function expr_time_functions[] = {
	{ "day", 1, 1, "", run_part, .variant = DAY },
	{ "dayofmonth", 1, 1, "", run_part, .variant = DAY_OF_MONTH },
	{ "dayofweek", 1, 1, "", run_part, .variant = DAY_OF_WEEK },
	{ "dayofyear", 1, 1, "", run_part, .variant = DAY_OF_YEAR },
	{ "hour", 1, 1, "", run_part, .variant = HOUR },
	{ "minute", 1, 1, "", run_part, .variant = MINUTE },
	{ "month", 1, 1, "", run_part, .variant = MONTH },
	{ "monthofyear", 1, 1, "", run_part, .variant = MONTH_OF_YEAR },
	{ "parsetime", 2, 2, "ss", .run = run_parsetime },
	{ "timefmt", 1, 2, ".s", .run = run_timefmt },
	{ "year", 1, 1, "", run_part, .variant = YEAR },
	{ 0 },
};
