/* Applying effects to strings. */
#include "apply-local.h"
#include "bulkhead/base/edits.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

static bool add(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	char digits[NUM_I64_MAX];
	uint64_t len;
	int64_t value = 0, result;
	if (old) {
		const uint8_t *text = entry_string(old, digits, &len);
		if (!num_parse_i64((const char *)text, len, &value))
			return false;
	}
	if (__builtin_add_overflow(value, e->delta, &result))
		return false;
	return apply_stamp(sh, mut_counter_add(sh, e->db, k, old, e->delta, result), e);
}

static bool edit(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	static uint8_t value[EDITS_STRING_MAX];
	char digits[NUM_I64_MAX];
	uint64_t len;
	if (old == NULL || e->count > sizeof(value))
		return false;
	const uint8_t *text = entry_string(old, digits, &len);
	const struct arg script = { e->value, (uint32_t)e->value_len };
	return len <= sizeof(value) &&
	       edits_apply((struct arg){ text, (uint32_t)len }, script, value,
			   (uint32_t)e->count) &&
	       apply_stamp(sh, mut_string_update(sh, e->db, k, old, value, (uint32_t)e->count), e);
}

bool apply_string(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	switch (e->kind) {
	case EFFECT_STRING_SET:
		old = mut_string_set(sh, e->db, k, old, e->value, e->value_len, e->expire_ms);
		return apply_stamp(sh, old, e);
	case EFFECT_STRING_PATCH:
		old = mut_string_patch(sh, e->db, k, old, e->offset, e->value, e->value_len);
		return apply_stamp(sh, old, e);
	case EFFECT_STRING_EDIT:
		return edit(sh, e, k, old);
	case EFFECT_COUNTER_ADD:
		return add(sh, e, k, old);
	case EFFECT_COUNTER_ADD_FLOAT:
		old = mut_counter_add_float(sh, e->db, k, old, (const char *)e->delta_text,
					    e->delta_text_len, (const char *)e->value,
					    e->value_len);
		return apply_stamp(sh, old, e);
	default:
		BH_NEVER("no effect on a string");
	}
}
