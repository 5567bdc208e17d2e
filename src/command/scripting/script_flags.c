/* The words of a script's first line. */
#include "bulkhead/command/script_flags.h"

#include <stdio.h>
#include <string.h>

static const char *const words[SCRIPT_FLAG_COUNT] = {
	"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys",
};

const char *script_flag_word(unsigned i)
{
	return words[i];
}

static bool is_word(const void *p, size_t len, const char *word)
{
	return len == strlen(word) && memcmp(p, word, len) == 0;
}

uint32_t script_flag_of(const void *word, size_t len)
{
	for (unsigned i = 0; i < SCRIPT_FLAG_COUNT; i++) {
		if (is_word(word, len, words[i]))
			return 1u << i;
	}
	return 0;
}

/* "a,b"; false with the error set. */
static bool read_flags(const uint8_t *p, uint32_t len, struct script_line *l)
{
	l->has_flags = true;
	for (uint32_t at = 0; at < len;) {
		const uint8_t *comma = memchr(p + at, ',', len - at);
		uint32_t n = comma ? (uint32_t)(comma - p) - at : len - at;
		uint32_t flag = script_flag_of(p + at, n);
		if (flag == 0) {
			snprintf(l->error, sizeof(l->error),
				 "Unexpected flag in script shebang: %.*s", n < 64 ? (int)n : 64,
				 (const char *)p + at);
			return false;
		}
		l->flags |= flag;
		at += n + 1;
	}
	return true;
}

static bool read_word(const uint8_t *p, uint32_t len, struct script_line *l)
{
	if (len > 6 && memcmp(p, "flags=", 6) == 0)
		return read_flags(p + 6, len - 6, l);
	if (is_word(p, len, "flags=")) {
		l->has_flags = true;
		return true;
	}
	if (len >= 5 && memcmp(p, "name=", 5) == 0) {
		if (l->name != NULL) {
			snprintf(l->error, sizeof(l->error),
				 "Invalid metadata value, name argument was "
				 "given multiple times");
			return false;
		}
		l->name = p + 5;
		l->name_len = len - 5;
		return true;
	}
	snprintf(l->error, sizeof(l->error), "Unknown lua shebang option: %.*s",
		 len < 64 ? (int)len : 64, (const char *)p);
	return false;
}

void script_line_read(const uint8_t *text, uint32_t len, struct script_line *ret,
		      uint32_t *ret_bytes)
{
	*ret = (struct script_line){ .flags = 0 };
	*ret_bytes = 0;
	if (len < 2 || memcmp(text, "#!", 2) != 0)
		return;
	const uint8_t *end = memchr(text, '\n', len);
	ret->is_there = true;
	if (!end) {
		snprintf(ret->error, sizeof(ret->error), "Invalid script shebang");
		return;
	}
	const uint8_t *p = text + 2;
	*ret_bytes = (uint32_t)(end - text);
	while (p < end) {
		const uint8_t *word = p;
		while (p < end && *p != ' ' && *p != '\r' && *p != '\t')
			p++;
		uint32_t n = (uint32_t)(p - word);
		if (p < end)
			p++;
		if (ret->engine == NULL) {
			ret->engine = word;
			ret->engine_len = n;
		} else if (n > 0 && !read_word(word, n, ret)) {
			return;
		}
	}
}
