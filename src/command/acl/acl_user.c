/* A user's rules, from words and back into words. */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "acl/acl_local.h"

#define SYNTAX "Syntax error"
#define AFTER_ALL_KEYS \
	"Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not " \
	"have any effect. Try 'resetkeys' to start with an empty list of patterns"
#define AFTER_ALL_CHANNELS \
	"Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does " \
	"not have any effect. Try 'resetchannels' to start with an empty list of channels"
#define NOT_A_HASH \
	"The password hash must be exactly 64 characters and contain only lowercase hexadecimal " \
	"characters"
#define NO_SUCH_PASSWORD "The password you are trying to remove from the user does not exist"

enum { HASH_DIGITS = 2 * HASH_SHA256_SIZE };

bool acl_is_word(const void *p, size_t len)
{
	const unsigned char *at = p;
	for (size_t i = 0; i < len; i++) {
		if (at[i] == 0 || at[i] == ' ' || (at[i] >= '\t' && at[i] <= '\r'))
			return false;
	}
	return true;
}

int acl_compare(const struct arg *a, const struct arg *b)
{
	uint32_t common = a->len < b->len ? a->len : b->len;
	int order = common > 0 ? memcmp(a->ptr, b->ptr, common) : 0;
	return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

/* ---- patterns ---- */

static void forget_patterns(struct acl_patterns *p, bool is_all)
{
	for (uint32_t i = 0; i < p->count; i++)
		mem_free(p->at[i].text);
	mem_free(p->at);
	*p = (struct acl_patterns){ .is_all = is_all };
}

/* Returns the access that the pattern gives now. */
static uint32_t add_pattern(struct acl_patterns *p, const char *text, size_t len, uint32_t access)
{
	for (uint32_t i = 0; i < p->count; i++) {
		struct acl_pattern *one = &p->at[i];
		if (one->len == len && memcmp(one->text, text, len) == 0)
			return one->access |= access;
	}
	p->at = mem_realloc(p->at, (p->count + 1) * sizeof(*p->at));
	char *copy = mem_calloc(1, len + 1);
	memcpy(copy, text, len);
	p->at[p->count++] = (struct acl_pattern){ copy, (uint32_t)len, access };
	return access;
}

/* "~a", "%R~a"; also "%R", which is "%R~". */
static const char *apply_key(struct acl_selector *s, const char *rule, size_t len)
{
	uint32_t access = 0;
	size_t at = 1;
	if (*rule == '~')
		access = ACL_MAY_ALL;
	for (; *rule == '%' && at < len && rule[at] != '~'; at++) {
		if ((rule[at] | 0x20) == 'r' && !(access & ACL_MAY_READ))
			access |= ACL_MAY_READ;
		else if ((rule[at] | 0x20) == 'w' && !(access & ACL_MAY_WRITE))
			access |= ACL_MAY_WRITE;
		else
			return SYNTAX;
	}
	if (access == 0)
		return SYNTAX;
	at += *rule == '%' && at < len;
	if (s->keys.is_all)
		return AFTER_ALL_KEYS;
	access = add_pattern(&s->keys, rule + at, len - at, access);
	if (len - at == 1 && rule[at] == '*' && access == ACL_MAY_ALL)
		forget_patterns(&s->keys, true);
	return NULL;
}

static const char *apply_channel(struct acl_selector *s, const char *rule, size_t len)
{
	if (s->channels.is_all)
		return AFTER_ALL_CHANNELS;
	(void)add_pattern(&s->channels, rule + 1, len - 1, 0);
	return NULL;
}

/* ---- selectors ---- */

static void init_selector(struct acl_selector *s, bool opens_channels)
{
	*s = (struct acl_selector){ .channels.is_all = opens_channels };
	acl_rules_begin(s, false);
}

static void free_selector(struct acl_selector *s)
{
	acl_rules_free(s);
	forget_patterns(&s->keys, false);
	forget_patterns(&s->channels, false);
}

static void clear_selectors(struct acl_user *u)
{
	while (u->selector_count > 1)
		free_selector(&u->selectors[--u->selector_count]);
}

static const char *apply_to_selector(struct acl_selector *s, const struct arg *a)
{
	const char *rule = (const char *)a->ptr;
	if (!acl_is_word(a->ptr, a->len))
		return SYNTAX;
	if (arg_is(a, "allkeys") || arg_is(a, "~*"))
		forget_patterns(&s->keys, true);
	else if (arg_is(a, "resetkeys"))
		forget_patterns(&s->keys, false);
	else if (arg_is(a, "allchannels") || arg_is(a, "&*"))
		forget_patterns(&s->channels, true);
	else if (arg_is(a, "resetchannels"))
		forget_patterns(&s->channels, false);
	else if (arg_is(a, "allcommands"))
		acl_rules_begin(s, true);
	else if (arg_is(a, "nocommands"))
		acl_rules_begin(s, false);
	else if (a->len > 0 && (*rule == '~' || *rule == '%'))
		return apply_key(s, rule, a->len);
	else if (a->len > 0 && *rule == '&')
		return apply_channel(s, rule, a->len);
	else if (a->len > 0 && (*rule == '+' || *rule == '-'))
		return acl_rule_apply(s, rule, a->len);
	else if (!arg_is(a, "alldbs")) /* Valkey's; here every user has all databases */
		return SYNTAX;
	return NULL;
}

/* The next word between blanks; false: there is none. */
static bool next_word(const char **at, const char *end, struct arg *ret)
{
	while (*at < end && **at == ' ')
		++*at;
	const char *begin = *at;
	while (*at < end && **at != ' ')
		++*at;
	*ret = (struct arg){ (const uint8_t *)begin, (uint32_t)(*at - begin) };
	return *at > begin;
}

/* "(~a +get)" */
static const char *add_selector(struct acl_user *u, const struct arg *a, bool opens_channels)
{
	const char *at = (const char *)a->ptr + 1, *end = (const char *)a->ptr + a->len - 1;
	struct acl_selector s;
	struct arg word;
	const char *error = NULL;
	init_selector(&s, opens_channels);
	while (!error && next_word(&at, end, &word)) {
		/* Where the selector is shown, it would end there. */
		bool is_end = word.ptr[word.len - 1] == ')';
		error = is_end ? ACL_UNMATCHED : apply_to_selector(&s, &word);
	}
	if (error) {
		free_selector(&s);
		return error;
	}
	u->selectors = mem_realloc(u->selectors, (u->selector_count + 1) * sizeof(s));
	u->selectors[u->selector_count++] = s;
	return NULL;
}

/* ---- passwords ---- */

static bool read_hash(const struct arg *digits, uint8_t out[HASH_SHA256_SIZE])
{
	if (digits->len != HASH_DIGITS)
		return false;
	for (size_t i = 0; i < HASH_DIGITS; i++) {
		uint8_t c = digits->ptr[i];
		bool is_letter = c >= 'a' && c <= 'f';
		if (!is_letter && !(c >= '0' && c <= '9'))
			return false;
		uint8_t digit = (uint8_t)(is_letter ? c - 'a' + 10 : c - '0');
		out[i / 2] = (uint8_t)(i % 2 ? out[i / 2] | digit : digit << 4);
	}
	return true;
}

void acl_write_hash(const uint8_t hash[HASH_SHA256_SIZE], char dst[HASH_DIGITS])
{
	for (size_t i = 0; i < HASH_DIGITS; i++)
		dst[i] = "0123456789abcdef"[hash[i / 2] >> (i % 2 ? 0 : 4) & 15];
}

static void forget_passwords(struct acl_user *u, bool has_nopass)
{
	mem_free(u->passwords);
	u->passwords = NULL;
	u->password_count = 0;
	u->has_nopass = has_nopass;
}

/* Its place, or that behind the last one. */
static uint32_t find_password(const struct acl_user *u, const uint8_t hash[HASH_SHA256_SIZE])
{
	uint32_t i = 0;
	while (i < u->password_count && memcmp(u->passwords[i], hash, HASH_SHA256_SIZE) != 0)
		i++;
	return i;
}

/* ">password", "<password", "#hash" or "!hash" */
static const char *apply_password(struct acl_user *u, const struct arg *a)
{
	char kind = (char)a->ptr[0];
	const struct arg rest = { a->ptr + 1, a->len - 1 };
	uint8_t hash[HASH_SHA256_SIZE];
	if (rest.len > ACL_PASSWORD_MAX)
		return "The password is too long";
	if (kind == '>' || kind == '<')
		hash_sha256(rest.ptr, rest.len, hash);
	else if (!read_hash(&rest, hash))
		return NOT_A_HASH;
	uint32_t at = find_password(u, hash);
	if (kind == '>' || kind == '#') {
		u->has_nopass = false;
		if (at < u->password_count)
			return NULL;
		u->passwords = mem_realloc(u->passwords, (at + 1) * sizeof(hash));
		memcpy(u->passwords[u->password_count++], hash, sizeof(hash));
		return NULL;
	}
	if (at == u->password_count)
		return NO_SUCH_PASSWORD;
	u->password_count--;
	memmove(u->passwords[at], u->passwords[at + 1], (u->password_count - at) * sizeof(hash));
	return NULL;
}

bool acl_user_has_password(const struct acl_user *u, const struct arg *password)
{
	uint8_t hash[HASH_SHA256_SIZE];
	bool is_right = false;
	if (password->len > ACL_PASSWORD_MAX)
		return false;
	hash_sha256(password->ptr, password->len, hash);
	for (uint32_t i = 0; i < u->password_count; i++) {
		volatile uint8_t differ = 0;
		for (size_t k = 0; k < sizeof(hash); k++)
			differ = differ | (uint8_t)(hash[k] ^ u->passwords[i][k]);
		is_right |= differ == 0;
	}
	return is_right;
}

/* ---- users ---- */

void acl_user_init(struct acl_user *u, bool opens_channels)
{
	*u = (struct acl_user){ .selectors = mem_alloc(sizeof(*u->selectors)),
				.selector_count = 1 };
	init_selector(&u->selectors[0], opens_channels);
}

void acl_user_free(struct acl_user *u)
{
	clear_selectors(u);
	free_selector(&u->selectors[0]);
	mem_free(u->selectors);
	mem_free(u->passwords);
	*u = (struct acl_user){ 0 };
}

static void reset(struct acl_user *u, bool opens_channels)
{
	acl_user_free(u);
	acl_user_init(u, opens_channels);
}

static const char *apply(struct acl_user *u, const struct arg *a, bool opens_channels)
{
	char first = a->len > 0 ? (char)a->ptr[0] : 0;
	if (arg_is(a, "on") || arg_is(a, "off"))
		u->is_on = arg_is(a, "on");
	else if (arg_is(a, "nopass") || arg_is(a, "resetpass"))
		forget_passwords(u, arg_is(a, "nopass"));
	else if (arg_is(a, "sanitize-payload") || arg_is(a, "skip-sanitize-payload"))
		u->skips_sanitize = arg_is(a, "skip-sanitize-payload");
	else if (arg_is(a, "clearselectors"))
		clear_selectors(u);
	else if (arg_is(a, "reset"))
		reset(u, opens_channels);
	else if (first == '>' || first == '<' || first == '#' || first == '!')
		return apply_password(u, a);
	else if (first == '(' && a->ptr[a->len - 1] == ')')
		return add_selector(u, a, opens_channels);
	else if (a->len > 0) /* an empty one is none, as in Redis */
		return apply_to_selector(&u->selectors[0], a);
	return NULL;
}

/* The arguments from rules[*i] on up to the one that ends with ')', in one. */
static bool join_selector(uint32_t n, const struct arg *rules, uint32_t *i, struct buf *joined)
{
	for (uint32_t k = *i; k < n; k++) {
		if (k > *i)
			buf_append_str(joined, " ");
		buf_append(joined, rules[k].ptr, rules[k].len);
		if (rules[k].len > 0 && rules[k].ptr[rules[k].len - 1] == ')') {
			*i = k;
			return true;
		}
	}
	return false;
}

const char *acl_user_apply(struct acl_user *u, uint32_t n, const struct arg *rules,
			   bool opens_channels, struct buf *blamed)
{
	const char *why = NULL;
	for (uint32_t i = 0; i < n && !why; i++) {
		struct buf joined = { 0 };
		struct arg rule = rules[i];
		if (rule.len > 0 && rule.ptr[0] == '(') {
			if (join_selector(n, rules, &i, &joined))
				rule = (struct arg){ (const uint8_t *)joined.data,
						     (uint32_t)joined.len };
			else
				why = ACL_UNMATCHED;
		}
		if (!why)
			why = apply(u, &rule, opens_channels);
		if (why && blamed)
			buf_append(blamed, rule.ptr, rule.len);
		buf_free(&joined);
	}
	return why;
}

const char *acl_user_parse(struct acl_user *u, const char *text, size_t len, bool opens_channels)
{
	struct arg *rules = mem_alloc((len / 2 + 2) * sizeof(*rules));
	const char *at = text;
	uint32_t n = 0;
	while (next_word(&at, text + len, &rules[n]))
		n++;
	const char *why = acl_user_apply(u, n, rules, opens_channels, NULL);
	mem_free(rules);
	return why;
}
