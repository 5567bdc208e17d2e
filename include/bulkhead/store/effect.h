/* An effect: what a mutator changed, in a form that reproduces the change anywhere: log, another
 * shard, a peer. Effects of one partition refer only to state of that partition; across partitions
 * they carry contents. The codec and the applier are in src/effect.
 */
#ifndef BULKHEAD_STORE_EFFECT_H
#define BULKHEAD_STORE_EFFECT_H

#include <stdint.h>

enum effect_kind {
	EFFECT__NONE, /* no effect has this kind */
#define EFFECT(kind, ...) EFFECT_##kind,
#include "bulkhead/store/effect.def"
#undef EFFECT
	EFFECT__COUNT
};

/* In the order of the encoding. */
enum effect_field {
	FIELD_EXPIRE = 1 << 0, /* expire_ms */
	FIELD_OFFSET = 1 << 1,
	FIELD_COUNT = 1 << 2,
	FIELD_DELTA = 1 << 3,
	FIELD_REASON = 1 << 4,
	FIELD_SCORE = 1 << 5,
	FIELD_ID = 1 << 6,
	FIELD_ID2 = 1 << 7,
	FIELD_TEXT = 1 << 8, /* delta_text: a decimal number */
	FIELD_MEMBER = 1 << 9,
	FIELD_VALUE = 1 << 10,
	FIELD_OPERATION = 1 << 11, /* type, operation */
};

enum effect_scope { EFFECT_GLOBAL, EFFECT_LOCAL };
enum effect_visibility {
	EFFECT_VISIBLE,
	EFFECT_UNWATCHED, /* clients can read the change, but it does not abort their EXEC */
	EFFECT_HIDDEN,    /* WATCH, tracking, blocked clients and save points ignore it */
};
enum remove_reason { REMOVE_DELETED, REMOVE_EXPIRED, REMOVE_EVICTED, REMOVE_OVERWRITTEN };
/* The first lies above the visible and the hidden databases (store/replicated.h). */
enum { EFFECT_ALL_DBS = 8191, EFFECT_ALL_PARTITIONS = 256 };

/* The fields that effects of the kind carry (enum effect_field), and who gets them at most. */
unsigned effect_fields(enum effect_kind kind);
enum effect_scope effect_scope(enum effect_kind kind);
/* The type of value that it changes, or -1: any, or none. */
int effect_type(enum effect_kind kind);

static inline enum effect_visibility effect_visibility(enum effect_kind kind)
{
	static const uint8_t of_kind[EFFECT__COUNT] = {
		EFFECT_VISIBLE, /* EFFECT__NONE */
#define EFFECT(kind, type, scope, visibility, fields) EFFECT_##visibility,
#include "bulkhead/store/effect.def"
#undef EFFECT
	};
	return of_kind[kind];
}

/* Of a stream's entry. */
struct stream_id {
	uint64_t ms, seq;
};

/* Fields that the kind does not carry are 0. */
struct effect {
	enum effect_kind kind;
	enum effect_scope scope; /* at least as local as the kind */
	uint16_t partition;      /* or EFFECT_ALL_PARTITIONS: of this shard */
	uint16_t db;
	uint8_t reason;
	uint8_t type, operation; /* of a TYPE_OP */
	uint64_t stamp;
	const uint8_t *key;
	uint32_t key_len;
	uint32_t delta_text_len;
	const uint8_t *delta_text;
	uint64_t expire_ms;
	uint64_t offset, count;
	int64_t delta;
	double score; /* not NaN */
	struct stream_id id, id2;
	const uint8_t *member; /* field of a hash, member of a set, group of a stream */
	uint64_t member_len;
	const uint8_t *value;
	uint64_t value_len;
	/* Not encoded, and valid only during emit(); may be NULL. What the mutator knows of the
	 * previous state, for the type's commands to Redis replicas (feed/type.h). */
	const void *context;
	/* Likewise: the same change in fewer bytes, which the WAL takes instead. */
	const struct effect *shorter;
};

/* Returns effect_type(), or the type that a TYPE_OP names. */
static inline int effect_value_type(const struct effect *e)
{
	return e->kind == EFFECT_TYPE_OP ? e->type : effect_type(e->kind);
}

/* Returns the removal of the source key that a KEY_MOVE implies. */
struct effect effect_source_removal(const struct effect *move);

/* Attached to struct shard when somebody wants effects; called inside the transaction, after the
 * change. Must copy what it keeps. */
struct effect_sink {
	void (*emit)(struct effect_sink *sink, const struct effect *e);
};

/* A sink that comes and goes, in front of what is there: its emit() hands each effect on with
 * effect_tap_pass(). Whatever was attached after it must be a tap too. Worker only. */
struct effect_tap {
	struct effect_sink sink;
	struct effect_sink *behind; /* or NULL */
};
void effect_tap_attach(struct effect_sink **first, struct effect_tap *tap);
void effect_tap_detach(struct effect_sink **first, struct effect_tap *tap);

static inline void effect_tap_pass(const struct effect_tap *tap, const struct effect *e)
{
	if (tap->behind)
		tap->behind->emit(tap->behind, e);
}

#endif
