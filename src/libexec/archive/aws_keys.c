/* The parser does not use inih, which cuts a section's name to 49 bytes and does not report an
 * empty section. Either could select the keys of another profile than the one that was named. */
#include "archive-local.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/lines.h"

#define DEFAULT_PROFILE "default"
enum { FILE_BYTES_MAX = 1 << 20 };

struct span {
	const char *at;
	size_t len;
};

struct profile {
	struct span key, secret, token;
};

struct scan {
	struct profile wanted, unnamed, other;
	bool has_wanted;
	unsigned sections;
};

bool aws_refuse(char error[AWS_ERROR_MAX], const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(error, AWS_ERROR_MAX, format, ap);
	va_end(ap);
	return false;
}

const char *aws_variable(const char *name)
{
	const char *value = getenv(name);

	return value && value[0] ? value : NULL;
}

const char *aws_configured_endpoint(const char *variable)
{
	return aws_variable(aws_variable(variable) ? variable : "AWS_ENDPOINT_URL");
}

void aws_default_endpoint(const char *service, const char *region, char url[AWS_ENDPOINT_MAX])
{
	snprintf(url, AWS_ENDPOINT_MAX, "https://%.8s.%.63s.amazonaws.com%s", service, region,
		 strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
}

static bool is_no_break_space(const char *at, const char *end)
{
	return end - at >= 2 && memcmp(at, LINES_NO_BREAK_SPACE, 2) == 0;
}

static struct span trim(const char *at, const char *end)
{
	while (at < end && (isspace((unsigned char)*at) || is_no_break_space(at, end)))
		at += isspace((unsigned char)*at) ? 1 : 2;
	while (end > at && (isspace((unsigned char)end[-1]) ||
			    (end - at >= 2 && is_no_break_space(end - 2, end))))
		end -= isspace((unsigned char)end[-1]) ? 1 : 2;
	return (struct span){ at, (size_t)(end - at) };
}

static bool is_name(struct span s, const char *name)
{
	return s.len == strlen(name) && strncasecmp(s.at, name, s.len) == 0;
}

/* The first word, without quotes. Only a comment can follow it. */
static struct span value_of(struct span s)
{
	size_t len = 0;

	while (len < s.len && !isspace((unsigned char)s.at[len]))
		len++;
	if (len >= 2 && (s.at[0] == '"' || s.at[0] == '\'') && s.at[len - 1] == s.at[0])
		return (struct span){ s.at + 1, len - 2 };
	return (struct span){ s.at, len };
}

static void take_pair(struct profile *p, struct span line)
{
	const char *equals = line.at;
	struct span name, value;

	/* The AWS CLI also takes a colon. */
	while (equals < line.at + line.len && *equals != '=' && *equals != ':')
		equals++;
	if (equals == line.at + line.len)
		return;
	name = trim(line.at, equals);
	value = value_of(trim(equals + 1, line.at + line.len));
	if (is_name(name, "aws_access_key_id"))
		p->key = value;
	else if (is_name(name, "aws_secret_access_key"))
		p->secret = value;
	else if (is_name(name, "aws_session_token") || is_name(name, "aws_security_token"))
		p->token = value;
}

/* "[NAME]", or "[profile NAME]" as in ~/.aws/config. */
static bool is_section_of(struct span line, const char *profile)
{
	static const char prefix[] = "profile ";
	const char *end = memchr(line.at, ']', line.len);
	struct span name = trim(line.at + 1, end ? end : line.at + line.len);

	if (name.len > strlen(prefix) && memcmp(name.at, prefix, strlen(prefix)) == 0)
		name = trim(name.at + strlen(prefix), name.at + name.len);
	return name.len == strlen(profile) && memcmp(name.at, profile, name.len) == 0;
}

static void scan_file(const struct buf *text, const char *profile, struct scan *s)
{
	const char *pos = text->data;
	struct profile *current = &s->unnamed;
	struct text_line raw;

	while (lines_next(&pos, text->data + text->len, &raw)) {
		struct span line = trim(raw.start, raw.start + raw.len);

		if (line.len > 0 && line.at[0] == '[') {
			current = is_section_of(line, profile) ? &s->wanted : &s->other;
			s->has_wanted |= current == &s->wanted;
			s->sections++;
		} else {
			take_pair(current, line);
		}
	}
}

static const struct profile *choose(const struct scan *s, bool is_explicit)
{
	if (s->has_wanted)
		return &s->wanted;
	if (s->sections == 0 || (!is_explicit && s->unnamed.key.len > 0))
		return &s->unnamed;
	return s->sections == 1 && !is_explicit ? &s->other : NULL;
}

static bool check_value(struct span s, size_t size, const char *name, const char *source,
			char *error)
{
	if (s.len >= size)
		return aws_refuse(error, "%.300s: %s is longer than %zu bytes", source, name,
				  size - 1);
	for (size_t i = 0; i < s.len; i++) {
		if (iscntrl((unsigned char)s.at[i]))
			return aws_refuse(error, "%.300s: %s contains a control character", source,
					  name);
	}
	return true;
}

static bool copy_profile(const struct profile *p, const char *source, struct aws_keys *out,
			 char *error)
{
	if (!check_value(p->key, sizeof(out->key), "the access key", source, error) ||
	    !check_value(p->secret, sizeof(out->secret), "the secret key", source, error) ||
	    !check_value(p->token, sizeof(out->token), "the session token", source, error))
		return false;
	memset(out, 0, sizeof(*out));
	memcpy(out->key, p->key.at, p->key.len);
	memcpy(out->secret, p->secret.at, p->secret.len);
	if (p->token.len > 0)
		memcpy(out->token, p->token.at, p->token.len);
	return true;
}

static struct span span_of(const char *value)
{
	return value ? trim(value, value + strlen(value)) : (struct span){ "", 0 };
}

bool aws_keys_set(const char *key, const char *secret, const char *token, const char *source,
		  struct aws_keys *out, char error[AWS_ERROR_MAX])
{
	const struct profile p = { span_of(key), span_of(secret), span_of(token) };

	if (p.key.len == 0 || p.secret.len == 0)
		return aws_refuse(error, "no S3 credentials: %s gave no %s", source,
				  p.key.len == 0 ? "access key id" : "secret access key");
	return copy_profile(&p, source, out, error);
}

static const char *profile_name(void)
{
	const char *named = aws_variable("AWS_PROFILE");

	return named ? named : DEFAULT_PROFILE;
}

static bool parse_file(const struct buf *text, const char *path, struct aws_keys *out, char *error)
{
	const bool is_explicit = aws_variable("AWS_PROFILE") != NULL;
	const char *name = profile_name();
	const struct profile *p;
	struct scan s = { 0 };

	scan_file(text, name, &s);
	p = choose(&s, is_explicit);
	if (!p)
		return aws_refuse(error, "%.300s has no profile [%.64s]; AWS_PROFILE selects one",
				  path, name);
	if (p->key.len == 0 || p->secret.len == 0)
		return aws_refuse(error, "%.300s has no %s%s%.64s", path,
				  p->key.len == 0 ? "aws_access_key_id" : "aws_secret_access_key",
				  s.has_wanted ? " in profile " : "", s.has_wanted ? name : "");
	return copy_profile(p, path, out, error);
}

bool aws_keys_are_in(const char *path)
{
	struct buf text = { 0 };
	struct scan s = { 0 };

	buf_reserve(&text, 0);
	if (!lines_read_file(path, FILE_BYTES_MAX, &text))
		scan_file(&text, profile_name(), &s);
	buf_wipe(&text);
	return s.wanted.key.len > 0;
}

bool aws_keys_read(const char *path, struct aws_keys *out, char error[AWS_ERROR_MAX])
{
	struct buf text = { 0 };
	const char *cause;
	bool is_good;

	buf_reserve(&text, 0);
	cause = lines_read_file(path, FILE_BYTES_MAX, &text);
	is_good =
		cause ? aws_refuse(error, "cannot read the credentials in %.300s: %s", path, cause)
		      : parse_file(&text, path, out, error);
	buf_wipe(&text);
	return is_good;
}
