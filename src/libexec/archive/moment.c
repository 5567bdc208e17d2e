#include "archive-local.h"

#include <ctype.h>
#include <string.h>
#include <time.h>

#include "bulkhead/base/num.h"

#define DIGITS "0123456789"
/* As seconds this would be in the year 5138, and as milliseconds it is in 1973. */
#define MILLISECONDS_MIN 100000000000ull

/* All of these advance *at past what they have read. */

static bool take_char(const char **at, const char *any_of)
{
	const bool is_there = **at != '\0' && strchr(any_of, **at);

	*at += is_there;
	return is_there;
}

static bool take_number(const char **at, int digits, int max, int *ret)
{
	for (*ret = 0; digits > 0; digits--, (*at)++) {
		if (!isdigit((unsigned char)**at))
			return false;
		*ret = *ret * 10 + (**at - '0');
	}
	return *ret <= max;
}

/* Sets *ret to the part of its second that the time stands for. */
static bool take_fraction(const char **at, struct moment *ret)
{
	size_t digits;

	*ret = (struct moment){ 0, 999 };
	if (!take_char(at, ".,"))
		return true;
	digits = strspn(*at, DIGITS);
	for (size_t i = 0; i < 3; i++)
		ret->first_ms = ret->first_ms * 10 + (i < digits ? (uint64_t)((*at)[i] - '0') : 0);
	ret->last_ms = ret->first_ms;
	*at += digits;
	return digits > 0;
}

static bool take_offset(const char **at, int *ret_seconds)
{
	const int sign = **at == '-' ? -1 : 1;
	int hours = 0, minutes = 0;

	if (take_char(at, "+-")) {
		if (!take_number(at, 2, 23, &hours))
			return false;
		if ((take_char(at, ":") || **at) && !take_number(at, 2, 59, &minutes))
			return false;
	} else {
		(void)take_char(at, "Zz");
	}
	*ret_seconds = sign * (hours * 3600 + minutes * 60);
	return true;
}

static bool take_date_and_time(const char **at, int64_t *ret_seconds)
{
	struct tm tm = { 0 };
	int year, month, day;

	if (!take_number(at, 4, 9999, &year) || !take_char(at, "-") ||
	    !take_number(at, 2, 12, &month) || !take_char(at, "-") ||
	    !take_number(at, 2, 31, &day) || !take_char(at, "Tt ") ||
	    !take_number(at, 2, 23, &tm.tm_hour) || !take_char(at, ":") ||
	    !take_number(at, 2, 59, &tm.tm_min) || !take_char(at, ":") ||
	    !take_number(at, 2, 60, &tm.tm_sec))
		return false;
	tm.tm_sec -= tm.tm_sec == 60; /* Unix time repeats the second before a leap second */
	tm.tm_year = year - 1900;
	tm.tm_mon = month - 1;
	tm.tm_mday = day;
	*ret_seconds = timegm(&tm);
	return tm.tm_mon == month - 1; /* timegm() turns 30 February into a day in March */
}

bool moment_parse(const char *text, struct moment *ret)
{
	const size_t digits = strspn(text, DIGITS);
	const bool is_date = text[digits] == '-';
	const char *at = is_date ? text : text + digits;
	struct moment part;
	int64_t seconds;
	int offset = 0;

	if (is_date ? !take_date_and_time(&at, &seconds) : !num_parse_i64(text, digits, &seconds))
		return false;
	if (!is_date && (uint64_t)seconds >= MILLISECONDS_MIN) {
		if (*at == '\0')
			*ret = (struct moment){ (uint64_t)seconds, (uint64_t)seconds };
		return *at == '\0';
	}
	if (!take_fraction(&at, &part) || (is_date && !take_offset(&at, &offset)) || *at != '\0' ||
	    seconds < offset)
		return false;
	ret->first_ms = (uint64_t)(seconds - offset) * 1000 + part.first_ms;
	ret->last_ms = (uint64_t)(seconds - offset) * 1000 + part.last_ms;
	return true;
}
