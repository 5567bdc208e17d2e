/* PCRE2 without JIT, which the sandbox forbids. Its match limit starts over at each position of
 * each subject, so a callout before every item of the pattern counts the work instead.
 *
 * Backtracking is fastest for most patterns, but takes cubic time for one like `a.*b.*c`. So it
 * gets an allowance in proportion to the subject. Once a pattern has exceeded that, PCRE2's
 * automaton runs it in one pass over each subject. If the automaton cannot, because of the syntax
 * or the number of states, the pattern backtracks with all the work that is left. All three give
 * the same answer. */
#include "pattern.h"

#include <ctype.h>

#include "bulkhead/base/mem.h"
#include "one_pass.h"

enum {
	CACHED_MAX = 16,
	HEAP_KIB_MAX = 8192,
	ITEM_WORK = 8,
	COMPILE_WORK = 256,
	ALLOWANCE_BASE = 4096,
	ALLOWANCE_PER_BYTE = 24,
	STATES_MAX = 128,
	WORKSPACE_INTS = 2 + 2 * 3 * STATES_MAX, /* two lists of states */
};

struct program {
	struct buf text;  /* with a terminator after its length */
	pcre2_code *code; /* NULL: invalid */
};

struct pattern {
	struct program original, one_pass;
	bool is_anchored;
	enum { WITHIN_ALLOWANCE, IN_ONE_PASS, WITHOUT_ALLOWANCE } method;
};

struct json_patterns {
	int64_t *work;
	pcre2_match_context *context;
	pcre2_match_data *data;
	const struct program *running;
	int64_t work_floor; /* a match stops below it */
	size_t position;    /* in the subject, at the last callout */
	size_t state_count; /* of the automaton, at that position */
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
	return *p->work < p->work_floor ? PCRE2_ERROR_CALLOUT : 0;
}

/* Returns the number of states that an item such as a{2,50} can have at once, or 0. */
static size_t counted_states(const char *item, size_t len)
{
	const char *brace = memrchr(item, '{', len);
	if (brace == NULL || !isdigit((uint8_t)brace[1]))
		return 0;
	char *end;
	size_t most = strtoul(brace + 1, &end, 10);
	if (*end == ',')
		most = isdigit((uint8_t)end[1]) ? strtoul(end + 1, NULL, 10) : STATES_MAX;
	return most < STATES_MAX ? most : STATES_MAX;
}

/* At each position, the automaton compares every state with those before it. */
static int charge_state(pcre2_callout_block *call, void *arg)
{
	struct json_patterns *p = arg;
	const size_t counted = counted_states(p->running->text.data + call->pattern_position,
					      call->next_item_length);
	p->state_count = call->current_position == p->position ? p->state_count + 1 : 1;
	p->position = call->current_position;
	*p->work -= (int64_t)(2 + p->state_count + call->next_item_length / 4 +
			      counted * (2 + counted / 4));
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
	return p;
}

static void forget(struct pattern *pattern)
{
	buf_free(&pattern->original.text);
	buf_free(&pattern->one_pass.text);
	pcre2_code_free(pattern->original.code);
	pcre2_code_free(pattern->one_pass.code);
	*pattern = (struct pattern){ 0 };
}

void json_patterns_destroy(struct json_patterns *p)
{
	for (size_t i = 0; i < CACHED_MAX; i++)
		forget(&p->cache[i]);
	pcre2_match_data_free(p->data);
	pcre2_match_context_free(p->context);
	mem_free(p);
}

static pcre2_code *compile(struct buf *text, uint32_t options, int64_t *work)
{
	options |= PCRE2_UTF | PCRE2_UCP | PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT |
		   PCRE2_NEVER_BACKSLASH_C;
	buf_reserve(text, 1);
	text->data[text->len] = '\0';
	uint32_t backreferences = 0;
	size_t offset, bytes = 0;
	int error;
	*work -= COMPILE_WORK * (int64_t)(1 + text->len);
	if (*work < 0)
		return NULL;
	pcre2_code *code =
		pcre2_compile((PCRE2_SPTR)text->data, text->len, options, &error, &offset, NULL);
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

static struct pattern *look_up(struct json_patterns *p, struct json_bytes text, bool is_anchored)
{
	for (size_t i = 0; i < p->compiled && i < CACHED_MAX; i++) {
		if (p->cache[i].is_anchored == is_anchored &&
		    json_bytes_equal(json_bytes_of(&p->cache[i].original.text), text))
			return &p->cache[i];
	}
	struct pattern *pattern = &p->cache[p->compiled++ % CACHED_MAX];
	forget(pattern);
	buf_append(&pattern->original.text, text.ptr, text.len);
	pattern->is_anchored = is_anchored;
	pattern->original.code =
		compile(&pattern->original.text,
			is_anchored ? PCRE2_ANCHORED | PCRE2_ENDANCHORED : 0, p->work);
	return pattern;
}

/* Returns PCRE2's result. */
static int run(struct json_patterns *p, const struct pattern *pattern, struct json_bytes subject)
{
	const bool is_one_pass = pattern->method == IN_ONE_PASS;
	const int64_t allowance = ALLOWANCE_BASE + ALLOWANCE_PER_BYTE * (int64_t)subject.len;
	int workspace[WORKSPACE_INTS];
	p->running = is_one_pass ? &pattern->one_pass : &pattern->original;
	p->position = p->state_count = 0;
	p->work_floor = pattern->method == WITHIN_ALLOWANCE && *p->work > allowance
				? *p->work - allowance
				: 0;
	(void)pcre2_set_callout(p->context, is_one_pass ? charge_state : charge_item, p);
	if (is_one_pass)
		return pcre2_dfa_match(p->running->code, (PCRE2_SPTR)subject.ptr, subject.len, 0,
				       PCRE2_DFA_SHORTEST, p->data, p->context, workspace,
				       WORKSPACE_INTS);
	return pcre2_match(p->running->code, (PCRE2_SPTR)subject.ptr, subject.len, 0, 0, p->data,
			   p->context);
}

/* Returns false if no other method is left. */
static bool change_method(struct pattern *pattern, int64_t *work)
{
	struct program *one_pass = &pattern->one_pass;
	if (pattern->method == WITHOUT_ALLOWANCE || *work < 0)
		return false;
	const bool tries_one_pass =
		pattern->method == WITHIN_ALLOWANCE &&
		one_pass_translate(pattern->original.code, &pattern->original.text,
				   pattern->is_anchored, &one_pass->text);
	if (tries_one_pass)
		one_pass->code =
			compile(&one_pass->text, PCRE2_ANCHORED | PCRE2_NO_AUTO_POSSESS, work);
	pattern->method =
		tries_one_pass && one_pass->code != NULL ? IN_ONE_PASS : WITHOUT_ALLOWANCE;
	return true;
}

bool json_patterns_match(struct json_patterns *p, struct json_bytes text, bool is_anchored,
			 struct json_bytes subject)
{
	struct pattern *pattern = look_up(p, text, is_anchored);
	if (pattern->original.code == NULL)
		return false;
	do {
		const int result = run(p, pattern, subject);
		if (result >= 0 || result == PCRE2_ERROR_NOMATCH)
			return result >= 0;
	} while (change_method(pattern, p->work));
	*p->work = -1;
	return false;
}
