/* Translates the effects that belong to no type, and passes the others to their type. */
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/replaced.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/value.h"
#include "feed-local.h"

enum {
	COMMAND_BYTES_MIN = 24, /* for a key of a partition */
	RESTORE_COPIES = 2,     /* the payload, and its copy in the ring */
	SIZE_SAMPLES = 64,
};

static const struct feed_type *const types[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) &folder##_feed,
#include "types/types.def"
#undef TYPE
};

const struct entry *feed_entry(const struct feed *f, const struct effect *e)
{
	struct key k;
	key_init(&k, e->key, e->key_len);
	return keyspace_find(f->sh, e->db, &k);
}

static void change_value(struct feed *f, const struct effect *e)
{
	if (e->kind == EFFECT_TTL_SET && e->expire_ms == 0) {
		feed_command(f, e, feed_optional(f, FEED_PERSIST), 0);
	} else if (e->kind == EFFECT_TTL_SET) {
		feed_command(f, e, feed_optional(f, FEED_PEXPIREAT), 1);
		feed_int(f, (int64_t)e->expire_ms);
	} else {
		const int type = e->kind == EFFECT_STRING_SET ? TYPE_STRING : effect_value_type(e);
		BH_ASSERT(type >= 0);
		const uint64_t before = feed_words(f)->tail.bytes;
		types[type]->translate(f, e);
		/* A batch without the type's commands would pass the test on any replica. */
		if (types[type]->probe != NULL && feed_words(f)->tail.bytes != before)
			feed_require(f, (enum value_type)type);
	}
}

/* ---- whole values ---- */

struct rebuilder {
	struct effect_sink sink;
	struct feed *f;
};

static void rebuild_step(struct effect_sink *sink, const struct effect *e)
{
	change_value(((struct rebuilder *)(void *)sink)->f, e);
}

void feed_rebuild(struct feed *f, const struct effect *e)
{
	struct rebuilder r = { { rebuild_step }, f };
	feed_command(f, e, feed_optional(f, FEED_UNLINK), 0);
	mut_emit_move_target(f->sh, e, &r.sink);
}

void feed_restore(struct feed *f, const struct effect *e, const struct entry *entry)
{
	struct buf payload = { 0 };
	if (!feed_has_room(f, RESTORE_COPIES * value_bytes(f->sh, entry, SIZE_SAMPLES)))
		return;
	rdb_payload_write(&payload, entry);
	feed_command(f, e, feed_optional(f, FEED_RESTORE), 4);
	feed_int(f, (int64_t)entry_expire(entry));
	feed_bytes(f, payload.data, payload.len);
	feed_text(f, "REPLACE");
	feed_text(f, "ABSTTL");
	buf_free(&payload);
}

void feed_translate_key(struct feed *f, const struct effect *e)
{
	const struct entry *entry = feed_entry(f, e);
	if (entry == NULL) {
		feed_command(f, e, feed_optional(f, FEED_UNLINK), 0);
		return;
	}
	const struct feed_type *type = types[entry_type(entry)];
	(type->restore != NULL ? type->restore : feed_restore)(f, e, entry);
	/* A failed RESTORE would go unnoticed, but an unknown command aborts the transaction. */
	if (type->probe != NULL) {
		feed_require(f, entry_type(entry));
		feed_command(f, e, type->probe, 0);
	}
}

static void move_key(struct feed *f, const struct effect *e)
{
	const struct effect from = { .db = (uint16_t)e->offset,
				     .key = e->member,
				     .key_len = (uint32_t)e->member_len };
	if (feed_is_stale(f, &from) || feed_is_stale(f, e)) {
		feed_resend(f, &from);
		feed_resend(f, e);
	} else if (from.db == e->db) {
		feed_command(f, &from, feed_optional(f, FEED_RENAME), 1);
		feed_bytes(f, e->key, e->key_len);
	} else { /* no command changes both the database and the name */
		feed_require_db(f, e->db);
		feed_command(f, &from, feed_optional(f, FEED_MOVE), 1);
		feed_int(f, e->db);
	}
}

/* ---- whole databases ---- */

/* Every shard closes its segment at FLUSHALL and the like. The last shard writes the command, which
 * thus follows all earlier writes in the stream, and precedes all later ones. */
static bool is_last_shard(const struct feed *f)
{
	return f->sh->index + 1 == f->node.shard_count;
}

static void flush(struct feed *f, const struct effect *e)
{
	if (is_last_shard(f)) {
		if (e->db != EFFECT_ALL_DBS)
			feed_select(f, e->db);
		feed_begin(f,
			   feed_optional(f, e->db == EFFECT_ALL_DBS ? FEED_FLUSHALL : FEED_FLUSHDB),
			   1);
		feed_text(f, "ASYNC");
		/* Redis drops its search indexes whichever database is flushed. */
		if (e->db != EFFECT_ALL_DBS && e->db != 0)
			feed_write_catalog(f);
	}
	feed_close_segment(f, false, 0);
}

static void swap(struct feed *f, uint16_t a, uint16_t b)
{
	for (uint32_t i = feed_words(f)->tail.stale_keys; i-- > 0;) {
		struct effect key = feed_stale_key(f, i);
		if (key.db != a && key.db != b)
			continue;
		key.db = key.db == a ? b : a;
		feed_resend(f, &key);
	}
	if (is_last_shard(f)) {
		feed_require_db(f, a > b ? a : b);
		feed_begin(f, feed_optional(f, FEED_SWAPDB), 2);
		feed_int(f, a);
		feed_int(f, b);
	}
	feed_close_segment(f, false, 0);
}

static void send_replaced(const struct effect *key, const struct entry *entry, bool is_old,
			  void *arg)
{
	struct feed *f = arg;
	(void)entry;
	if (feed_is_on(f) && (!is_old || feed_entry(f, key) == NULL))
		feed_translate_key(f, key);
}

/* Redis has no partitions, so each key gets a command. Their number, and so the worker's pause, is
 * limited by how far a replica may lag. A partial shard may drop a partition long before it has the
 * new one, and replicas then keep theirs. */
static void replace_partition(struct feed *f, const struct effect *e)
{
	const uint64_t lag =
		pool_limit(POOL_FEED_LAG, f->sh->node_part_bytes * f->node.shard_count);
	if ((e->kind != EFFECT_FLUSH && f->sh->arena->root->member.is_partial) ||
	    !replaced_visit(f->sh, e, lag / COMMAND_BYTES_MIN, send_replaced, f))
		feed_end(f, FEED_REPLACED);
}

/* All shards have all libraries. Like an export, the feed uses those of shard 0. */
static void change_library(struct feed *f, const struct effect *e)
{
	if (f->sh->index != 0 || feed_translate_catalog(f, e))
		return;
	if (e->kind == EFFECT_LIBRARY_PUT) {
		feed_begin(f, feed_optional(f, FEED_FUNCTION), 3);
		feed_text(f, "LOAD");
		feed_text(f, "REPLACE");
		feed_bytes(f, e->value + e->offset, e->count);
	} else {
		feed_begin(f, feed_optional(f, FEED_FUNCTION), 2);
		feed_text(f, "DELETE");
		feed_bytes(f, e->member, e->member_len);
	}
}

void feed_translate(struct feed *f, const struct effect *e)
{
	if (effect_is_hidden(e) && e->kind != EFFECT_PARTITION_DROP)
		return;
	switch (e->kind) {
	case EFFECT_PARTITION_DROP:
	case EFFECT_PARTITION_ADOPT:
		replace_partition(f, e);
		break;
	case EFFECT_FLUSH:
		if (e->partition == EFFECT_ALL_PARTITIONS)
			flush(f, e);
		else
			replace_partition(f, e);
		break;
	case EFFECT_SWAPDB:
		swap(f, e->db, (uint16_t)e->offset);
		break;
	case EFFECT_LIBRARY_PUT:
	case EFFECT_LIBRARY_REMOVE:
		change_library(f, e);
		break;
	case EFFECT_KEY_MOVE:
		move_key(f, e);
		break;
	case EFFECT_KEY_REMOVE:
		feed_command(f, e, feed_optional(f, FEED_UNLINK), 0);
		break;
	case EFFECT_IMAGE_SET:
		feed_translate_key(f, e);
		break;
	default:
		if (!feed_is_stale(f, e))
			change_value(f, e);
	}
}
