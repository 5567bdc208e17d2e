/* The placement rule: patterns that give names without a hash tag an implicit one (ADR 117).
 * docs/use/COLOCATION.md has the syntax.
 *
 * The rule decides partitions, so it belongs to the dataset. A process that handles keys or data
 * files calls colocate_use() first; until then it has the empty rule. Any process; no I/O.
 */
#ifndef BULKHEAD_BASE_COLOCATE_H
#define BULKHEAD_BASE_COLOCATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct buf;

enum { COLOCATE_TEXT_SIZE = 1024, COLOCATE_PATTERNS_MAX = 64, COLOCATE_REASON_SIZE = 256 };

#define COLOCATE_NONE "none"
#define COLOCATE_DEFAULT "default"
#define COLOCATE_LIBRARIES "libraries"
#define COLOCATE_OF_NEW_DATA COLOCATE_DEFAULT " " COLOCATE_LIBRARIES

struct colocate_pattern {
	uint16_t token;        /* its first one */
	uint16_t tag, tag_len; /* of a fixed tag in the rule's text; 0, 0 if braces mark the tag */
};

struct colocate_rule {
	/* Both are canonical, and parse to this rule. `text` lists every pattern, for files and
	 * peers. `value` is for people, and uses the words above. */
	char text[COLOCATE_TEXT_SIZE], value[COLOCATE_TEXT_SIZE];
	/* The rest is private. By byte, a bit for each pattern that allows it as a name's first
	 * byte, and as the second and fourth last of the name's first part. A colon stands for a
	 * byte that the part is too short to have. */
	uint64_t first[256], second_last[256], fourth_last[256];
	struct colocate_pattern pattern[COLOCATE_PATTERNS_MAX];
	uint16_t token[COLOCATE_TEXT_SIZE];
	unsigned patterns, tokens;
};

struct colocate_tag {
	const uint8_t *ptr;
	size_t len;
};

/* The rule of this process. Only colocate_use() and colocate_use_parsed() write it. */
extern struct colocate_rule colocate_current;

/* Parses `len` bytes, and trusts nothing. Returns false if they are malformed; then *ret is
 * undefined, and `reason`, unless NULL, has COLOCATE_REASON_SIZE bytes that name the remedy. */
bool colocate_parse(const char *text, size_t len, struct colocate_rule *ret, char *reason);

/* Makes a valid text the rule of this process. Other threads may run only if it is unchanged. */
void colocate_use(const char *text);
void colocate_use_parsed(const struct colocate_rule *rule);

/* Appends bytes as a literal part of a pattern. */
void colocate_escape(struct buf *out, const void *bytes, size_t len);

/* Tries the patterns whose bits are set; for colocate_tag_of(). */
struct colocate_tag colocate_match(const struct colocate_rule *rule, uint64_t patterns,
				   const uint8_t *name, size_t len);

/* Returns the implicit tag, or the whole name if no pattern matches. Linear in `len`. Three bytes
 * rule out most names. */
static inline struct colocate_tag colocate_tag_of(const struct colocate_rule *rule,
						  const uint8_t *name, size_t len)
{
	uint64_t patterns = len > 0 ? rule->first[name[0]] : 0;
	if (patterns != 0) {
		const uint8_t *colon = memchr(name, ':', len);
		const size_t part = colon != NULL ? (size_t)(colon - name) : len;
		patterns &= rule->second_last[part >= 2 ? name[part - 2] : ':'];
		if (patterns != 0)
			patterns &= rule->fourth_last[part >= 4 ? name[part - 4] : ':'];
	}
	return patterns != 0 ? colocate_match(rule, patterns, name, len)
			     : (struct colocate_tag){ name, len };
}

#endif
