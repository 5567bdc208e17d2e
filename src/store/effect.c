/* What is known of each kind of effect. Any process. */
#include "bulkhead/store/effect.h"

#include "bulkhead/store/entry.h"

static const struct {
	uint16_t fields;
	uint8_t scope;
	int8_t type;
} kinds[EFFECT__COUNT] = {
#define EFFECT(kind, type, scope, visibility, fields) \
	[EFFECT_##kind] = { fields, EFFECT_##scope, type },
#include "bulkhead/store/effect.def"
#undef EFFECT
};

unsigned effect_fields(enum effect_kind kind)
{
	return kinds[kind].fields;
}

enum effect_scope effect_scope(enum effect_kind kind)
{
	return kinds[kind].scope;
}

int effect_type(enum effect_kind kind)
{
	return kinds[kind].type;
}

struct effect effect_source_removal(const struct effect *move)
{
	return (struct effect){ .kind = EFFECT_KEY_REMOVE,
				.scope = effect_scope(EFFECT_KEY_REMOVE),
				.partition = move->partition,
				.db = (uint16_t)move->offset,
				.reason = REMOVE_DELETED,
				.stamp = move->stamp,
				.key = move->member,
				.key_len = (uint32_t)move->member_len };
}

void effect_tap_attach(struct effect_sink **first, struct effect_tap *tap)
{
	tap->behind = *first;
	*first = &tap->sink;
}

void effect_tap_detach(struct effect_sink **first, struct effect_tap *tap)
{
	struct effect_sink **at = first;
	while (*at != &tap->sink)
		at = &((struct effect_tap *)(void *)*at)->behind;
	*at = tap->behind;
}
