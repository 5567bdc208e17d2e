/*
 * Values as text: one parser and one formatter per kind of setting. The reasons are the ones Redis
 * 7.0 gives for CONFIG SET, because clients and their tests know them.
 *
 * A formatter's text is canonical: parsing it gives the same value, and equal values give equal
 * texts. Everything that compares or sends settings relies on that.
 */
#include "settings-local.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/url.h"
#include "bulkhead/base/panic.h"

bool settings_refuse(char reason[SETTINGS_REASON_MAX], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason, SETTINGS_REASON_MAX, fmt, ap);
	va_end(ap);
	return false;
}

static bool bool_parse(bool *field, const char *text, char *reason)
{
	if (strcasecmp(text, "yes") != 0 && strcasecmp(text, "no") != 0)
		return settings_refuse(reason, "argument must be 'yes' or 'no'");
	*field = strcasecmp(text, "yes") == 0;
	return true;
}

static bool integer_parse(const struct settings_row *row, const char *text, int64_t *out,
			  char *reason)
{
	int64_t v;

	if (!num_parse_i64(text, strlen(text), &v))
		return settings_refuse(reason, "argument couldn't be parsed into an integer");
	if (v < row->min || v > (int64_t)row->max)
		return settings_refuse(reason,
				       "argument must be between %" PRId64 " and %" PRIu64
				       " inclusive",
				       row->min, row->max);
	*out = v;
	return true;
}

static bool int_parse(const struct settings_row *row, void *field, const char *text, char *reason)
{
	int64_t v = 0;

	if (!integer_parse(row, text, &v, reason))
		return false;
	*(int *)field = (int)v;
	return true;
}

static bool bytes_in_range(const struct settings_row *row, uint64_t v, char *reason)
{
	if (v < (uint64_t)row->min || v > row->max)
		return settings_refuse(reason,
				       "argument must be between %" PRId64 " and %" PRIu64
				       " inclusive",
				       row->min, row->max);
	if ((row->flags & SETTING_POWER_OF_TWO) && (v & (v - 1)) != 0)
		return settings_refuse(reason, "argument must be a power of two");
	return true;
}

static bool memory_parse(const struct settings_row *row, void *field, const char *text,
			 char *reason)
{
	uint64_t v;

	if (!num_parse_memory(text, &v))
		return settings_refuse(reason, "argument must be a memory value");
	if (!bytes_in_range(row, v, reason))
		return false;
	*(uint64_t *)field = v;
	return true;
}

static bool memory_or_percent_parse(const struct settings_row *row, void *field, const char *text,
				    char *reason)
{
	size_t len = strlen(text);
	bool is_percent = len > 0 && text[len - 1] == '%';
	uint64_t v;

	if (is_percent ? !num_parse_u64(text, len - 1, &v) : !num_parse_memory(text, &v))
		return settings_refuse(reason, "argument must be a memory or percent value");
	if (is_percent && v > 100)
		return settings_refuse(reason, "percentage argument must be less or equal to 100");
	if (!bytes_in_range(row, v, reason))
		return false;
	*(int64_t *)field = is_percent ? -(int64_t)v : (int64_t)v;
	return true;
}

static size_t memory_or_percent_format(int64_t v, char *dst)
{
	if (v < 0)
		return (size_t)sprintf(dst, "%" PRId64 "%%", -v);
	return num_format_i64(dst, v);
}

/* Finds the next word of a list separated by blanks; returns its length, 0 at the end. */
static size_t next_choice(const char **list)
{
	*list += strspn(*list, " ");
	return strcspn(*list, " ");
}

static bool enum_parse(const struct settings_row *row, void *field, const char *text, char *reason)
{
	const char *p = row->unit;
	size_t n, len = strlen(text);

	for (int i = 0; (n = next_choice(&p)) != 0; i++, p += n) {
		if (n == len && strncasecmp(p, text, n) == 0) {
			*(int *)field = i;
			return true;
		}
	}
	settings_refuse(reason, "argument(s) must be one of the following: ");
	for (p = row->unit; (n = next_choice(&p)) != 0; p += n) {
		size_t used = strlen(reason);

		snprintf(reason + used, SETTINGS_REASON_MAX - used, "%s%.*s",
			 p == row->unit ? "" : ", ", (int)n, p);
	}
	return false;
}

static size_t enum_format(const struct settings_row *row, const void *field, char *dst)
{
	const char *p = row->unit;
	size_t n = next_choice(&p);

	for (int i = *(const int *)field; i > 0 && n != 0; i--) {
		p += n;
		n = next_choice(&p);
	}
	BH_ASSERT(n != 0);
	memcpy(dst, p, n);
	dst[n] = '\0';
	return n;
}

/* A line break could not be written back into the configuration file. */
/* A password in one is never used, so it is not kept: logs, status and CONFIG GET would show it. */
static bool is_s3_url(const struct settings_row *row, const char *text)
{
	return row == &settings_rows[SETTING_ID_archive_endpoint] ||
	       (row == &settings_rows[SETTING_ID_archive] && strncmp(text, "s3://", 5) == 0);
}

_Static_assert(sizeof(((struct settings *)0)->colocate) == COLOCATE_TEXT_SIZE &&
		       COLOCATE_REASON_SIZE <= SETTINGS_REASON_MAX,
	       "a rule and its refusal fit");

static bool rule_parse(char field[COLOCATE_TEXT_SIZE], const char *text, char *reason)
{
	struct colocate_rule rule;

	if (!colocate_parse(text, strlen(text), &rule, reason))
		return false;
	memcpy(field, rule.value, sizeof(rule.value));
	return true;
}

static bool string_parse(const struct settings_row *row, void *field, const char *text,
			 char *reason)
{
	size_t len = strlen(text);

	if (len < (uint64_t)row->min)
		return settings_refuse(reason, "argument must not be empty");
	if (len > row->max)
		return settings_refuse(reason,
				       "argument must not be longer than %" PRIu64 " characters",
				       row->max);
	if (strpbrk(text, "\r\n"))
		return settings_refuse(reason, "argument must not contain a line break");
	if (row == &settings_rows[SETTING_ID_colocate])
		return rule_parse(field, text, reason);
	memset(field, 0, row->size);
	memcpy(field, text, len);
	if (row == &settings_rows[SETTING_ID_replicaof])
		settings_normalize_replicaof(field, row->size);
	if (is_s3_url(row, text))
		url_mask_userinfo(field);
	return true;
}

static bool parse(const struct settings_row *row, void *field, const char *text, char *reason)
{
	switch (row->kind) {
	case KIND_BOOL:
		return bool_parse(field, text, reason);
	case KIND_INT:
		return int_parse(row, field, text, reason);
	case KIND_I64:
		return integer_parse(row, text, field, reason);
	case KIND_MEMORY:
		return memory_parse(row, field, text, reason);
	case KIND_MEMORY_OR_PERCENT:
		return memory_or_percent_parse(row, field, text, reason);
	case KIND_ENUM:
		return enum_parse(row, field, text, reason);
	case KIND_STRING:
		return string_parse(row, field, text, reason);
	case KIND_ADDRS:
		return settings_addrs_parse(field, text, reason);
	case KIND_OUTPUT_LIMITS:
		return settings_output_limits_parse(field, text, reason);
	case KIND_PERCENTILES:
		return settings_percentiles_parse(row, field, text, reason);
	case KIND_NOTIFY:
		return settings_notify_parse(field, text, reason);
	}
	BH_NEVER("not a kind of setting");
}

bool settings_value_parse(const struct settings_row *row, void *field, const char *text,
			  char reason[SETTINGS_REASON_MAX])
{
	if (!(row->flags & SETTING_FIXED))
		return parse(row, field, text, reason);
	if (strcasecmp(text, row->default_text) != 0)
		return settings_refuse(reason, "only '%s' is supported. %s", row->default_text,
				       row->help);
	return parse(row, field, row->default_text, reason);
}

const char *settings_value_clamp(const struct settings_row *row, const char *text,
				 char scratch[SETTINGS_NUMBER_MAX])
{
	/* For the others with a minimum of 1, Redis refuses 0 too. */
	const bool takes_zero = row == &settings_rows[SETTING_ID_hz] ||
				row == &settings_rows[SETTING_ID_tcp_backlog];
	uint64_t v;

	if (!(row->flags & SETTING_CLAMPED) || !num_parse_memory(text, &v) || v > INT64_MAX)
		return text;
	if (v <= row->max && !(v == 0 && takes_zero))
		return text;
	snprintf(scratch, SETTINGS_NUMBER_MAX, "%" PRIu64, v == 0 ? (uint64_t)row->min : row->max);
	return scratch;
}

size_t settings_value_format(const struct settings_row *row, const void *field,
			     char dst[SETTINGS_VALUE_MAX])
{
	switch (row->kind) {
	case KIND_BOOL:
		return strlen(strcpy(dst, *(const bool *)field ? "yes" : "no"));
	case KIND_INT:
		return num_format_i64(dst, *(const int *)field);
	case KIND_I64:
		return num_format_i64(dst, *(const int64_t *)field);
	case KIND_MEMORY:
		return (size_t)sprintf(dst, "%" PRIu64, *(const uint64_t *)field);
	case KIND_MEMORY_OR_PERCENT:
		return memory_or_percent_format(*(const int64_t *)field, dst);
	case KIND_ENUM:
		return enum_format(row, field, dst);
	case KIND_STRING:
		return strlen(strcpy(dst, field));
	case KIND_ADDRS:
		return settings_addrs_format(field, dst);
	case KIND_OUTPUT_LIMITS:
		return settings_output_limits_format(field, dst);
	case KIND_PERCENTILES:
		return settings_percentiles_format(field, dst);
	case KIND_NOTIFY:
		return settings_notify_format(field, dst);
	}
	BH_NEVER("not a kind of setting");
}
