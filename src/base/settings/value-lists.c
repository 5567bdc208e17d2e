/* Values that are lists: addresses to listen on, output limits of client classes, percentiles,
 * classes of keyspace events. */
#include "settings-local.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/num.h"

#define BLANKS " \t"
#define WORD_MAX 64

/*
 * Copies the next word of *text and moves behind it. Returns its length, 0 at the end. A word that
 * does not fit is cut, so it cannot be a valid address or number, and its full length returned.
 */
static size_t next_word(const char **text, char word[WORD_MAX])
{
	size_t n;

	*text += strspn(*text, BLANKS);
	n = strcspn(*text, BLANKS);
	snprintf(word, WORD_MAX, "%.*s", (int)n, *text);
	*text += n;
	return n;
}

/* The last label begins with a letter, so that a mistyped address is no name. */
static bool is_host_name(const char *text)
{
	const char *dot = strrchr(text, '.');

	return text[strspn(text, SETTINGS_HOST_CHARACTERS)] == '\0' &&
	       isalpha((unsigned char)(dot ? dot[1] : text[0]));
}

static bool is_address(const char *text)
{
	char numeric[INET6_ADDRSTRLEN];
	struct in6_addr addr;
	const char *zone = strchr(text, '%');
	size_t len = zone ? (size_t)(zone - text) : strlen(text);

	if (strcmp(text, "*") == 0 || strcmp(text, "::*") == 0)
		return true;
	if (len >= sizeof(numeric) || (zone && zone[1] == '\0'))
		return false;
	memcpy(numeric, text, len);
	numeric[len] = '\0';
	return inet_pton(AF_INET6, numeric, &addr) == 1 ||
	       (!zone && inet_pton(AF_INET, numeric, &addr) == 1);
}

static bool has_address(const struct settings_addrs *addrs, const char *text)
{
	for (int i = 0; i < addrs->count; i++)
		if (strcasecmp(addrs->addr[i].text, text) == 0)
			return true;
	return false;
}

bool settings_addrs_parse(void *field, const char *text, char *reason)
{
	struct settings_addrs addrs;
	char word[WORD_MAX];
	size_t n;

	memset(&addrs, 0, sizeof(addrs));
	while ((n = next_word(&text, word)) != 0) {
		bool is_optional = word[0] == '-';
		const char *address = word + is_optional;
		struct settings_addr *slot = &addrs.addr[addrs.count];

		if (addrs.count == SETTINGS_ADDRS_MAX)
			return settings_refuse(reason, "Too many bind addresses specified.");
		if (n >= sizeof(word) || (!is_address(address) && !is_host_name(address)))
			return settings_refuse(reason,
					       "'%.*s' is not an IP address, a host name, * or ::*",
					       (int)strcspn(word, "="), word);
		if (strcasecmp(address, "localhost") ==
		    0) /* other code tells loopback by the text */
			address = "127.0.0.1";
		if (has_address(&addrs, address) && strcmp(address, "127.0.0.1") == 0)
			continue;
		if (has_address(&addrs, address))
			return settings_refuse(reason, "address '%s' is given twice", address);
		slot->is_optional = is_optional;
		strcpy(slot->text, address);
		addrs.count++;
	}
	if (addrs.count == 0)
		return settings_refuse(reason, "argument must name at least one address");
	*(struct settings_addrs *)field = addrs;
	return true;
}

size_t settings_addrs_format(const void *field, char *dst)
{
	const struct settings_addrs *addrs = field;
	size_t len = 0;

	dst[0] = '\0';
	for (int i = 0; i < addrs->count; i++)
		len += (size_t)sprintf(dst + len, "%s%s%s", i == 0 ? "" : " ",
				       addrs->addr[i].is_optional ? "-" : "", addrs->addr[i].text);
	return len;
}

/* As Redis prints and takes them; "replica" is the newer word for "slave". */
static const char *const class_names[SETTINGS_CLIENT_CLASSES] = {
	[CLIENT_CLASS_NORMAL] = "normal",
	[CLIENT_CLASS_REPLICA] = "slave",
	[CLIENT_CLASS_PUBSUB] = "pubsub",
};

static int find_class(const char *name)
{
	if (strcasecmp(name, "replica") == 0)
		return CLIENT_CLASS_REPLICA;
	for (int i = 0; i < SETTINGS_CLIENT_CLASSES; i++)
		if (strcasecmp(name, class_names[i]) == 0)
			return i;
	return -1;
}

static bool limit_parse(char words[4][WORD_MAX], struct settings_output_limit *limit)
{
	return num_parse_memory(words[1], &limit->hard_bytes) &&
	       num_parse_memory(words[2], &limit->soft_bytes) &&
	       num_parse_i64(words[3], strlen(words[3]), &limit->soft_seconds) &&
	       limit->soft_seconds >= 0;
}

/* A class that the text does not name keeps its limits; the last of two entries counts. */
bool settings_output_limits_parse(void *field, const char *text, char *reason)
{
	struct settings_output_limits limits = *(struct settings_output_limits *)field;
	char words[4][WORD_MAX];

	do {
		int class;

		for (int i = 0; i < 4; i++)
			if (next_word(&text, words[i]) == 0)
				return settings_refuse(
					reason,
					"Wrong number of arguments in buffer limit configuration.");
		class = find_class(words[0]);
		if (class < 0)
			return settings_refuse(reason,
					       "Invalid client class specified in buffer limit "
					       "configuration.");
		if (!limit_parse(words, &limits.of[class]))
			return settings_refuse(
				reason, "Error in hard, soft or soft_seconds setting in buffer "
					"limit configuration.");
	} while (text[strspn(text, BLANKS)] != '\0');
	*(struct settings_output_limits *)field = limits;
	return true;
}

size_t settings_output_limits_format(const void *field, char *dst)
{
	const struct settings_output_limits *limits = field;
	size_t len = 0;

	for (int i = 0; i < SETTINGS_CLIENT_CLASSES; i++) {
		const struct settings_output_limit *limit = &limits->of[i];

		len += (size_t)sprintf(dst + len, "%s%s %" PRIu64 " %" PRIu64 " %" PRId64,
				       i == 0 ? "" : " ", class_names[i], limit->hard_bytes,
				       limit->soft_bytes, limit->soft_seconds);
	}
	return len;
}

/* Ten digits, so that what is kept is what its text says. */
static size_t percentile_format(char dst[NUM_DOUBLE_MAX], double v)
{
	return (size_t)snprintf(dst, NUM_DOUBLE_MAX, "%.10g", v);
}

static bool percentile_parse(const char *word, double *out)
{
	char canonical[NUM_DOUBLE_MAX];
	long double v;

	if (!num_parse_ld(word, strlen(word), &v))
		return false;
	percentile_format(canonical, (double)v);
	*out = strtod(canonical, NULL);
	return true;
}

bool settings_percentiles_parse(const struct settings_row *row, void *field, const char *text,
				char *reason)
{
	struct settings_percentiles p;
	char word[WORD_MAX];
	size_t n;

	memset(&p, 0, sizeof(p));
	while ((n = next_word(&text, word)) != 0) {
		double v;

		if (p.count == SETTINGS_PERCENTILES_MAX)
			return settings_refuse(reason, "at most %d percentiles",
					       SETTINGS_PERCENTILES_MAX);
		if (n >= sizeof(word) || !percentile_parse(word, &v))
			return settings_refuse(reason, "Invalid %s parameters", row->name);
		if (!(v >= 0 && v <= 100))
			return settings_refuse(reason,
					       "%s parameters should sit between [0.0,100.0]",
					       row->name);
		p.at[p.count++] = v;
	}
	*(struct settings_percentiles *)field = p;
	return true;
}

size_t settings_percentiles_format(const void *field, char *dst)
{
	const struct settings_percentiles *p = field;
	size_t len = 0;

	dst[0] = '\0';
	for (int i = 0; i < p->count; i++) {
		if (i > 0)
			dst[len++] = ' ';
		len += percentile_format(dst + len, p->at[i]);
	}
	return len;
}

/* As Redis prints them: "A" stands for the first of these, if all are there. */
static const struct {
	char letter;
	unsigned bit;
} notify_letters[] = {
	{ 'g', NOTIFY_GENERIC },
	{ '$', NOTIFY_STRING },
	{ 'l', NOTIFY_LIST },
	{ 's', NOTIFY_SET },
	{ 'h', NOTIFY_HASH },
	{ 'z', NOTIFY_ZSET },
	{ 'x', NOTIFY_EXPIRED },
	{ 'e', NOTIFY_EVICTED },
	{ 't', NOTIFY_STREAM },
	{ 'd', NOTIFY_MODULE },
	{ 'a', NOTIFY_ARRAY },
	{ 'n', NOTIFY_NEW },
	{ 'o', NOTIFY_OVERWRITTEN },
	{ 'c', NOTIFY_TYPE_CHANGED },
	{ 'K', NOTIFY_KEYSPACE },
	{ 'E', NOTIFY_KEYEVENT },
	{ 'm', NOTIFY_MISS },
	{ 'S', NOTIFY_SUBKEYSPACE },
	{ 'T', NOTIFY_SUBKEYEVENT },
	{ 'I', NOTIFY_SUBKEYSPACEITEM },
	{ 'V', NOTIFY_SUBKEYSPACEEVENT },
};
enum { NOTIFY_LETTERS = sizeof(notify_letters) / sizeof(notify_letters[0]), NOTIFY_IN_A = 10 };

static unsigned all_in_a(void)
{
	unsigned bits = 0;

	for (int i = 0; i < NOTIFY_IN_A; i++)
		bits |= notify_letters[i].bit;
	return bits;
}

bool settings_notify_parse(void *field, const char *text, char *reason)
{
	unsigned bits = 0;

	for (; *text != '\0'; text++) {
		unsigned bit = *text == 'A' ? all_in_a() : 0;

		for (int i = 0; i < NOTIFY_LETTERS; i++)
			if (notify_letters[i].letter == *text)
				bit = notify_letters[i].bit;
		if (bit == 0)
			return settings_refuse(reason, "Invalid event class character. Use "
						       "'Ag$lshzxeKEtmdnocaSTIV'.");
		bits |= bit;
	}
	*(unsigned *)field = bits;
	return true;
}

size_t settings_notify_format(const void *field, char *dst)
{
	unsigned bits = *(const unsigned *)field;
	bool is_all = (bits & all_in_a()) == all_in_a();
	size_t len = 0;

	if (is_all)
		dst[len++] = 'A';
	for (int i = is_all ? NOTIFY_IN_A : 0; i < NOTIFY_LETTERS; i++)
		if (bits & notify_letters[i].bit)
			dst[len++] = notify_letters[i].letter;
	dst[len] = '\0';
	return len;
}
