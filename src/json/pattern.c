/* PCRE2 without JIT, which the sandbox forbids. Its match limit starts over at each position of
 * each subject, so a callout before every item of the pattern counts the work instead. */
#include "pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "bulkhead/base/mem.h"

enum { CACHED_MAX = 16, HEAP_KIB_MAX = 8192, ITEM_WORK = 8, COMPILE_WORK = 256 };

struct pattern {
	struct buf text; /* with a terminator after its length */
	bool is_anchored;
	pcre2_code *code; /* NULL: invalid */
};

struct json_patterns {
	int64_t *work;
	pcre2_match_context *context;
	pcre2_match_data *data;
	const struct pattern *running;
	size_t position; /* in the subject, at the last callout */
	size_t compiled;
	struct pattern cache[CACHED_MAX];
};

static int charge_item(pcre2_callout_block *call, void *arg)
{
	struct json_patterns *p = arg;
	const char *item = p->running->text.data + call->pattern_position;
	const size_t position = call->current_position, left = call->subject_length - position;
	size_t read = 1 + (position > p->position ? position - p->position : 0);
	/* An item such as a{5000} can read that much, and then fail without moving. */
	const char *brace = memrchr(item, '{', call->next_item_length);
	if (brace != NULL) {
		const size_t repeats = strtoul(brace + 1, NULL, 10);
		read += repeats < left ? repeats : left;
	}
	p->position = position;
	*p->work -= (int64_t)(ITEM_WORK + read + call->next_item_length);
	return *p->work < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

static void *allocate(size_t bytes, void *arg)
{
	(void)arg;
	return mem_alloc(bytes);
}

static void release(void *block, void *arg)
{
	(void)arg;
	mem_free(block);
}

struct json_patterns *json_patterns_create(int64_t *work)
{
	struct json_patterns *p = mem_calloc(1, sizeof(*p));
	pcre2_general_context *heap = pcre2_general_context_create(allocate, release, NULL);
	p->work = work;
	p->context = pcre2_match_context_create(heap);
	p->data = pcre2_match_data_create(1, heap);
	pcre2_general_context_free(heap);
	(void)pcre2_set_heap_limit(p->context, HEAP_KIB_MAX);
	(void)pcre2_set_callout(p->context, charge_item, p);
	return p;
}

void json_patterns_destroy(struct json_patterns *p)
{
	for (size_t i = 0; i < CACHED_MAX; i++) {
		buf_free(&p->cache[i].text);
		pcre2_code_free(p->cache[i].code);
	}
	pcre2_match_data_free(p->data);
	pcre2_match_context_free(p->context);
	mem_free(p);
}

static pcre2_code *compile(const struct pattern *pattern, int64_t *work)
{
	const uint32_t options = PCRE2_UTF | PCRE2_UCP | PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT |
				 PCRE2_NEVER_BACKSLASH_C |
				 (pattern->is_anchored ? PCRE2_ANCHORED | PCRE2_ENDANCHORED : 0);
	uint32_t backreferences = 0;
	size_t offset, bytes = 0;
	int error;
	*work -= COMPILE_WORK * (int64_t)(1 + pattern->text.len);
	if (*work < 0)
		return NULL;
	pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern->text.data, pattern->text.len, options,
					 &error, &offset, NULL);
	if (code == NULL) {
		*work = error == PCRE2_ERROR_PATTERN_TOO_LARGE ? -1 : *work;
		return NULL;
	}
	(void)pcre2_pattern_info(code, PCRE2_INFO_SIZE, &bytes);
	*work -= ITEM_WORK * (int64_t)bytes;
	/* Redis has no backreferences either, and a callout cannot see what they cost. */
	(void)pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &backreferences);
	if (backreferences == 0)
		return code;
	pcre2_code_free(code);
	return NULL;
}

static const struct pattern *look_up(struct json_patterns *p, struct json_bytes text,
				     bool is_anchored)
{
	for (size_t i = 0; i < p->compiled && i < CACHED_MAX; i++) {
		if (p->cache[i].is_anchored == is_anchored &&
		    json_bytes_equal(json_bytes_of(&p->cache[i].text), text))
			return &p->cache[i];
	}
	struct pattern *pattern = &p->cache[p->compiled++ % CACHED_MAX];
	pcre2_code_free(pattern->code);
	buf_clear(&pattern->text);
	buf_reserve(&pattern->text, text.len + 1);
	buf_append(&pattern->text, text.ptr, text.len);
	pattern->text.data[text.len] = '\0';
	pattern->is_anchored = is_anchored;
	pattern->code = compile(pattern, p->work);
	return pattern;
}

bool json_patterns_match(struct json_patterns *p, struct json_bytes pattern, bool is_anchored,
			 struct json_bytes subject)
{
	p->running = look_up(p, pattern, is_anchored);
	p->position = 0;
	if (p->running->code == NULL)
		return false;
	const int result = pcre2_match(p->running->code, (PCRE2_SPTR)subject.ptr, subject.len, 0, 0,
				       p->data, p->context);
	if (result < 0 && result != PCRE2_ERROR_NOMATCH)
		*p->work = -1;
	return result >= 0;
}
