/* The search is greedy: at a difference, it skips the fewest bytes of both strings after which they
 * agree again. A false match makes the script longer, but never wrong.
 */
#include "bulkhead/base/edits.h"

#include <string.h>
#include <sys/param.h>

enum { HEAD_BYTES = 4, MATCH_BYTES = 5, SHIFT_MAX = 32, COMPARED_AT_ONCE = 128 };

static void advance(struct arg *s, uint32_t len)
{
	s->ptr += len;
	s->len -= len;
}

uint32_t edits_common_prefix(const uint8_t *a, const uint8_t *b, uint32_t len)
{
	uint32_t n = 0;
	while (len - n >= COMPARED_AT_ONCE && memcmp(a + n, b + n, COMPARED_AT_ONCE) == 0)
		n += COMPARED_AT_ONCE;
	while (n < len && a[n] == b[n])
		n++;
	return n;
}

uint32_t edits_common_suffix(const uint8_t *a, const uint8_t *b, uint32_t len)
{
	uint32_t end = len;
	while (end >= COMPARED_AT_ONCE && memcmp(a + end - COMPARED_AT_ONCE,
						 b + end - COMPARED_AT_ONCE, COMPARED_AT_ONCE) == 0)
		end -= COMPARED_AT_ONCE;
	while (end > 0 && a[end - 1] == b[end - 1])
		end--;
	return len - end;
}

struct edit {
	uint32_t skipped, added;
};

static bool agree_after(struct arg from, struct arg to, struct edit e)
{
	return e.skipped + MATCH_BYTES <= from.len && e.added + MATCH_BYTES <= to.len &&
	       memcmp(from.ptr + e.skipped, to.ptr + e.added, MATCH_BYTES) == 0;
}

/* The strings differ at their start. If they are equally long, nothing is likely to have moved. */
static struct edit next_edit(struct arg from, struct arg to)
{
	for (uint32_t n = 1; from.len == to.len && n < MIN(from.len, UINT8_MAX); n++) {
		if (agree_after(from, to, (struct edit){ n, n }))
			return (struct edit){ n, n };
	}
	for (uint32_t sum = 1; from.len != to.len && sum <= SHIFT_MAX; sum++) {
		for (struct edit e = { 0, sum }; e.skipped <= sum; e.skipped++, e.added--) {
			if (agree_after(from, to, e))
				return e;
		}
	}
	return (struct edit){ MIN(from.len, UINT8_MAX), MIN(to.len, UINT8_MAX) };
}

uint32_t edits_find(struct arg from, struct arg to, uint8_t *script, uint32_t cap)
{
	for (uint32_t len = 0;;) {
		const uint32_t kept = edits_common_prefix(from.ptr, to.ptr, MIN(from.len, to.len));
		advance(&from, kept);
		advance(&to, kept);
		if (from.len == 0 && to.len == 0)
			return len;
		const struct edit e = next_edit(from, to);
		const uint8_t head[HEAD_BYTES] = { (uint8_t)kept, (uint8_t)(kept >> 8),
						   (uint8_t)e.skipped, (uint8_t)e.added };
		if (HEAD_BYTES + e.added > cap - len)
			return 0;
		memcpy(script + len, head, HEAD_BYTES);
		memcpy(script + len + HEAD_BYTES, to.ptr, e.added);
		len += HEAD_BYTES + e.added;
		advance(&from, e.skipped);
		advance(&to, e.added);
	}
}

bool edits_apply(struct arg from, struct arg script, uint8_t *out, uint32_t len)
{
	while (script.len >= HEAD_BYTES) {
		const uint32_t kept = script.ptr[0] | (uint32_t)script.ptr[1] << 8;
		const struct edit e = { script.ptr[2], script.ptr[3] };
		advance(&script, HEAD_BYTES);
		if (kept + e.skipped > from.len || e.added > script.len || kept + e.added > len)
			return false;
		out = mempcpy(mempcpy(out, from.ptr, kept), script.ptr, e.added);
		len -= kept + e.added;
		advance(&from, kept + e.skipped);
		advance(&script, e.added);
	}
	if (script.len != 0 || from.len != len)
		return false;
	memcpy(out, from.ptr, len);
	return true;
}
