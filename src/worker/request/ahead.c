/* Reading ahead in a ring; see the header. */
#include "request/ahead.h"

#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "bulkhead/base/short.h"
#include "bulkhead/command/transaction.h"

/* All bodies should fit the cache. The second limit includes the vector of arguments. */
enum { BODY_BYTES_MAX = 2560, LOADED_BYTES_MAX = 8 << 10 };
_Static_assert(BODY_BYTES_MAX / sizeof(struct request_arg) * sizeof(struct arg) + BODY_BYTES_MAX <=
		       LOADED_BYTES_MAX,
	       "request_body_load() never allocates here");

static void add_key(struct ahead *a, unsigned db, const struct arg *name, uint64_t element_hash)
{
	struct key *k = &a->key[a->key_count];
	if (k > a->key && k[-1].len == name->len && short_equal(k[-1].ptr, name->ptr, name->len)) {
		*k = k[-1];
		k->ptr = name->ptr;
	} else {
		key_init(k, name->ptr, name->len);
	}
	a->wanted[a->key_count++] = (struct prefetch){ k, db, element_hash };
}

/* The first key; or, where keys go on to the last argument, as many as there is room for. */
static void add_keys(struct ahead *a, const struct ahead_record *rec)
{
	const struct command *cmd = &command_table[rec->head.command];
	const struct arg *argv = rec->body.argv;
	uint32_t i = (uint32_t)cmd->first_key, argc = rec->body.argc;
	if (cmd->where == RUN_SCRIPT && argc > 3 && argv[2].len == 1 && argv[2].ptr[0] != '0')
		add_key(a, rec->head.db, &argv[3], 0); /* KEYS[1] */
	if (cmd->id == COMMAND_shard_exec && argc > TRANSACTION_ARGS + 1)
		add_key(a, rec->head.db, &argv[TRANSACTION_ARGS + 1], 0); /* mostly a key */
	if (cmd->first_key <= 0 || i >= argc)
		return;
	if (cmd->last_key == -1) {
		for (; i < argc && a->key_count < PREFETCH_MAX; i += (uint32_t)cmd->key_step)
			add_key(a, rec->head.db, &argv[i], 0);
		return;
	}
	/* What follows the key of a set or a hash is mostly one of its elements. */
	bool has_element = (cmd->acl & (ACL_SET | ACL_HASH)) && i + 1 < argc;
	add_key(a, rec->head.db, &argv[i],
		has_element ? hash_bytes(argv[i + 1].ptr, argv[i + 1].len) : 0);
}

static void load(struct ahead *a, struct ahead_record *rec)
{
	const struct request_head *head = &rec->head;
	rec->body.memory = a->bodies + a->body_bytes;
	rec->body.capacity = LOADED_BYTES_MAX;
	rec->is_loaded = head->kind != REQUEST_SAMPLE && head->command < COMMAND__COUNT &&
			 head->argc > 0 && head->body_bytes <= BODY_BYTES_MAX &&
			 request_body_load(a->reader, rec->position, head, &rec->body) &&
			 rec->body.is_private;
	rec->hashed = a->key + a->key_count;
	if (rec->is_loaded) {
		a->body_bytes += head->argc * sizeof(struct arg) +
				 roundup(head->body_bytes, _Alignof(struct arg));
		add_keys(a, rec);
	}
	rec->hashed_end = a->key + a->key_count;
}

/* Returns what it has found at `position`. */
static enum ring_result read_on(struct ahead *a, uint64_t tail, uint64_t position)
{
	a->count = a->next = a->key_count = 0;
	a->body_bytes = 0;
	while (a->count < AHEAD_RECORDS && a->key_count < PREFETCH_MAX / 2 &&
	       a->body_bytes + LOADED_BYTES_MAX <= AHEAD_BODIES_BYTES) {
		struct ahead_record *rec = &a->record[a->count];
		enum ring_result found = request_ring_next(a->reader, tail, &position, &rec->head);
		if (found != RING_RECORD)
			return a->count > 0 ? RING_RECORD : found;
		rec->position = position;
		position += rec->head.bytes;
		load(a, rec);
		a->count++;
		if (rec->head.kind == REQUEST_BATCH_BEGIN)
			break; /* another link's batch may come first */
		if (rec->head.flags & REQUEST_GROUP)
			break; /* it reads ahead by itself */
	}
	return RING_RECORD;
}

struct ahead_record *ahead_find(struct ahead *a, const struct request_reader *r, uint64_t position)
{
	if (r != a->reader)
		return NULL;
	for (; a->next < a->count; a->next++) {
		if (a->record[a->next].position == position)
			return &a->record[a->next];
	}
	return NULL;
}

enum ring_result ahead_next(struct ahead *a, const struct shard *sh, const struct request_reader *r,
			    uint64_t tail, uint64_t *position, const struct request_head **ret)
{
	const struct ahead_record *rec = ahead_find(a, r, *position);
	if (!rec) {
		a->reader = r;
		enum ring_result found = read_on(a, tail, *position);
		if (found != RING_RECORD)
			return found;
		if (a->key_count > 1)
			(void)keyspace_prefetch(sh, a->wanted, a->key_count);
		rec = &a->record[0];
		*position = rec->position;
	}
	*ret = &rec->head;
	return RING_RECORD;
}
