/* Scans a partition for an audit, in short steps between which clients write.
 *
 * Invariant: a key that is not written during the scan is digested exactly once. Any other key lies
 * in a dirty bucket, which is not compared.
 */
#include "audit/audit.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/audit.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "plain/plain.h"
#include "replica-local.h"

#ifdef BH_TINY_SLABS
enum { STEP_WORK = 8 };
#else
enum { STEP_WORK = 1024 };
#endif
/* Of each database, the visible table and the hidden ones that go by the key's own name. */
enum { TABLES_PER_DB = 1 + HIDDEN_DERIVED, TABLES = BH_MEMBER_DBS * TABLES_PER_DB };

/* ---- the walk ---- */

static unsigned db_of_table(unsigned table)
{
	unsigned db = table / TABLES_PER_DB, hidden = table % TABLES_PER_DB;
	return hidden == 0 ? db : hidden_db(db, hidden - 1);
}

struct listing {
	const struct shard *sh;
	struct audit *a;
	uint64_t seen;
};

/* Skips what a shrunken table shows again, and what an earlier table has. */
static void list_name(void *item, void *arg)
{
	struct listing *l = arg;
	struct audit *a = l->a;
	const struct slice name = slice_of_entry_key(item);
	const struct key k = key_in_partition(a->partition, name);
	l->seen++;
	if (dict_position(k.hash) < a->cursor ||
	    (a->is_listing &&
	     !buckets_have(&a->wanted, audit_bucket_of(a, a->table / TABLES_PER_DB, &k))))
		return;
	for (unsigned t = a->table - a->table % TABLES_PER_DB; t < a->table; t++) {
		if (keyspace_find(l->sh, db_of_table(t), &k) != NULL)
			return;
	}
	wire_put_bytes(&a->names, name);
}

/* Returns the work done. */
static uint64_t list_names(const struct replica *r, struct audit *a)
{
	const struct keyspace *ks = keyspace_at(r->sh, db_of_table(a->table), a->partition);
	struct listing l = { r->sh, a, 0 };
	buf_clear(&a->names);
	a->next_name = 0;
	a->names_table = a->table;
	a->cursor = ks != NULL ? dict_scan(&ks->keys, a->cursor, list_name, &l) : 0;
	a->table += a->cursor == 0;
	return l.seen + (a->cursor != 0);
}

static void finish_key(struct audit *a, unsigned db, const struct key *k)
{
	unsigned bucket = audit_bucket_of(a, db, k);
	if (!a->is_listing) {
		a->sum[bucket] += digest_mix(audit_name_hash(a, db, k), a->digest.sum);
		return;
	}
	if (a->list.len + k->len > AUDIT_BYTES_MAX) {
		buckets_add(&a->dirty, bucket);
		return;
	}
	wire_put_varint(&a->list, bucket);
	wire_put_u8(&a->list, db);
	wire_put_bytes(&a->list, (struct slice){ k->ptr, k->len });
	wire_put_u64(&a->list, a->digest.sum);
	wire_put_varint(&a->list, a->digest.bytes);
}

/* Continues with the next name. Returns the work done. */
static uint64_t digest_name(struct replica *r, struct audit *a)
{
	struct wire names = wire_of(slice_of_buf(&a->names));
	(void)wire_take(&names, a->next_name);
	const struct key k = key_in_partition(a->partition, wire_bytes(&names));
	unsigned db = a->names_table / TABLES_PER_DB;
	if (buckets_have(&a->dirty, audit_bucket_of(a, db, &k)))
		a->digest = (struct digest){ 0 };
	else if (a->digest.types == 0)
		digest_begin(r, db, &k, &a->digest);
	a->digest.work = 1;
	if (a->digest.types != 0)
		digest_step(r, db, &k, &a->digest);
	if (a->digest.types == 0) {
		finish_key(a, db, &k);
		a->keys++;
		a->next_name = a->names.len - names.left;
	}
	return a->digest.work;
}

static bool has_walked(const struct audit *a)
{
	return a->table == TABLES && a->next_name == a->names.len;
}

static void walk(struct replica *r, struct audit *a)
{
	for (uint64_t work = 0; work < STEP_WORK && !has_walked(a);)
		work += a->next_name < a->names.len ? digest_name(r, a) : list_names(r, a);
}

/* ---- requests ---- */

static void put_dirty(const struct audit *a, struct buf *out)
{
	size_t begin = wire_begin_section(out);
	for (unsigned i = 0; i < AUDIT_BUCKETS / 64; i++) {
		for (uint64_t left = a->dirty.word[i]; left != 0; left &= left - 1)
			wire_put_varint(out, i * 64 + (unsigned)__builtin_ctzll(left));
	}
	wire_end_section(out, begin);
}

static enum audit_result serve_scan(struct replica *r, struct audit *a, struct buf *out)
{
	walk(r, a);
	wire_put_vector(out, replicated_vector(r->sh, a->partition));
	return has_walked(a) ? AUDIT_DONE : AUDIT_AGAIN;
}

static enum audit_result serve_sums(const struct replica *r, const struct audit *a, struct wire *in,
				    struct buf *out)
{
	struct vector goal;
	if (!wire_vector(in, &goal) || !has_walked(a))
		return AUDIT_FAILED;
	if (!vector_includes(replicated_vector(r->sh, a->partition), &goal) &&
	    !FAULT_BREAKS("audit.fence"))
		return AUDIT_AGAIN;
	wire_put_varint(out, a->keys);
	put_dirty(a, out);
	for (unsigned b = 0; b < AUDIT_BUCKETS; b++) {
		if (a->sum[b] == 0 || buckets_have(&a->dirty, b))
			continue;
		wire_put_varint(out, b);
		wire_put_u64(out, a->sum[b]);
	}
	return AUDIT_DONE;
}

static enum audit_result serve_list(struct replica *r, struct audit *a, struct wire *in,
				    struct buf *out)
{
	if (!a->is_listing) {
		if (!has_walked(a) || !buckets_decode(&a->wanted, wire_take(in, in->left)))
			return AUDIT_FAILED;
		a->is_listing = true;
		a->table = 0;
	}
	walk(r, a);
	if (!has_walked(a))
		return AUDIT_AGAIN;
	put_dirty(a, out);
	buf_append(out, a->list.data, a->list.len);
	return AUDIT_DONE;
}

static enum audit_result serve_get(struct replica *r, const struct audit *a, struct wire *in,
				   struct buf *out)
{
	struct key k;
	size_t start = out->len;
	unsigned db = wire_u8(in);
	if (!key_decode(in, a->partition, &k) || db >= BH_MEMBER_DBS)
		return AUDIT_FAILED;
	if (buckets_have(&a->dirty, audit_bucket_of(a, db, &k)))
		return AUDIT_WRITTEN;
	wire_put_vector(out, replicated_vector(r->sh, a->partition));
	(replica_is_plain(r, a->partition) ? effects_dump_key : merge_dump_key)(r, db, &k, out);
	return out->len - start <= AUDIT_BYTES_MAX ? AUDIT_DONE : AUDIT_FAILED;
}

static enum audit_result serve_put(struct replica *r, const struct audit *a, struct wire *in,
				   struct buf *out)
{
	struct vector seen;
	struct replacement with = { .db = wire_u8(in), .seen = &seen };
	with.digest = wire_u64(in);
	if (!wire_vector(in, &seen) || !key_decode(in, a->partition, &with.key) ||
	    with.db >= BH_MEMBER_DBS)
		return AUDIT_FAILED;
	if (buckets_have(&a->dirty, audit_bucket_of(a, with.db, &with.key)))
		return AUDIT_WRITTEN;
	with.state = *in;
	enum refusal refusal = replace_key(r, &with);
	wire_put_bytes(out, slice_of_buf(&with.saved_as));
	buf_free(&with.saved_as);
	return refusal == REFUSAL_NONE ? AUDIT_DONE : AUDIT_FAILED;
}

/* What is left of a plain partition's metadata differs from node to node. */
static bool can_scan(const struct replica *r, unsigned partition)
{
	return !r->is_unfinished[partition] && (!replica_is_plain(r, partition) ||
						(replicated_membership(r->sh) & MEMBERSHIP_SHED));
}

static enum audit_result serve(struct replica *r, const struct audit_head *head, struct wire *in,
			       enum refusal pressure, struct buf *out)
{
	struct audit *a = r->audit[head->partition];
	if (a == NULL || a->round != head->round) {
		if (head->op != AUDIT_SCAN || !can_scan(r, head->partition))
			return AUDIT_FAILED;
		audit_cancel(r, head->partition);
		a = r->audit[head->partition] = mem_calloc(1, sizeof(*a));
		a->partition = head->partition;
		a->round = head->round;
	}
	switch (head->op) {
	case AUDIT_SCAN:
		return serve_scan(r, a, out);
	case AUDIT_SUMS:
		return serve_sums(r, a, in, out);
	case AUDIT_LIST:
		return serve_list(r, a, in, out);
	case AUDIT_GET:
		return serve_get(r, a, in, out);
	case AUDIT_PUT:
		return pressure == REFUSAL_NONE ? serve_put(r, a, in, out) : AUDIT_FAILED;
	default:
		audit_cancel(r, head->partition);
		return AUDIT_DONE;
	}
}

void audit_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out)
{
	const struct audit_head head = wire_audit_head(in);
	if (!wire_require(in, replica_owns(r, head.partition)))
		return;
	struct wire fields = wire_of(wire_take(in, in->left));
	size_t begin = worker_message_begin(out, WORKER_AUDITED);
	wire_put_audit_head(out, &head);
	size_t result_at = out->len;
	wire_put_u8(out, AUDIT_FAILED);
	enum audit_result result = serve(r, &head, &fields, pressure, out);
	out->data[result_at] = (char)result;
	if (result != AUDIT_DONE)
		out->len = result_at + 1;
	wire_end_section(out, begin);
}
