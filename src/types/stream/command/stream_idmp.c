/* Idempotent producers: the options IDMP and IDMPAUTO of XADD, XCFGSET and XIDMPRECORD. */
#include "bulkhead/base/hash.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/stream/command/stream_args.h"

/* ---- XADD ---- */

bool stream_idempotency_option(struct exec *x, uint32_t *i, struct idempotency *o)
{
	const struct arg *a = &x->argv[*i];
	const bool is_auto = *i + 1 < x->argc && exec_arg_is(a, "idmpauto");
	if (!is_auto && (*i + 2 >= x->argc || !exec_arg_is(a, "idmp")))
		return false;
	if (o->record.producer.len > 0)
		exec_error(x, "ERR syntax error, IDMP/IDMPAUTO specified multiple times");
	else if (a[1].len == 0)
		exec_errorf(x, "ERR syntax error, %s requires a non-empty producer ID",
			    is_auto ? "IDMPAUTO" : "IDMP");
	else if (!is_auto && a[2].len == 0)
		exec_error(x, "ERR syntax error, IDMP requires a non-empty idempotent ID");
	o->record.producer = stream_arg_name(&x->argv[++*i]);
	if (!is_auto)
		o->record.iid = stream_arg_name(&x->argv[++*i]);
	return true;
}

/* The order of the fields does not matter. The digest is Redis', because RDB files carry it. */
void stream_idempotency_digest(const struct exec *x, uint32_t first, struct idempotency *o)
{
	uint64_t sum[2] = { 0 }, parity[2] = { 0 }, pair[2];
	if (o->record.iid.len > 0)
		return;
	for (const struct arg *a = &x->argv[first]; a < &x->argv[x->argc]; a += 2) {
		hash_xxh3_pair(a[0].ptr, a[0].len, a[1].ptr, a[1].len, pair);
		for (unsigned i = 0; i < 2; i++) {
			sum[i] += pair[i];
			parity[i] ^= pair[i];
		}
	}
	for (unsigned i = 0; i < 2; i++)
		o->digest[i] = sum[i] ^ (parity[1 - i] << 1 | parity[1 - i] >> 63);
	o->record.iid = (struct stream_name){ (const uint8_t *)o->digest, sizeof(o->digest) };
}

static bool find_live(const struct exec *x, const struct stream *s,
		      const struct stream_idmp_record *r, struct stream_idmp_record *ret)
{
	return stream_idmp_find(s, r, ret) && !stream_idmp_has_expired(x->sh, s, ret->id);
}

bool stream_reply_duplicate(struct exec *x, struct stream_edit *ed, const struct idempotency *o)
{
	struct stream_idmp_record first;
	if (!find_live(x, ed->stream, &o->record, &first))
		return false;
	struct stream_idmp_facts facts = ed->stream->idmp->facts;
	facts.duplicates++;
	mut_idmp_set(ed, &facts, false);
	reply_stream_id(x, first.id);
	return true;
}

/* ---- XCFGSET, XIDMPRECORD ---- */

/* Argument i as a limit, into *value, which is 0 unless the option was given before. */
static void read_limit(struct exec *x, uint32_t i, bool is_duration, uint64_t *value)
{
	const char *name = is_duration ? "IDMP-DURATION" : "IDMP-MAXSIZE";
	const int max = is_duration ? STREAM_IDMP_DURATION_MAX_S : STREAM_IDMP_SIZE_MAX;
	int64_t v = 0;
	if (*value != 0)
		exec_errorf(x, "ERR %s specified multiple times", name);
	else if (exec_i64(x, i, NULL, &v) && (v < 1 || v > max))
		exec_errorf(x, "ERR %s must be between 1 and %d %s", name, max,
			    is_duration ? "seconds" : "entries");
	*value = (uint64_t)v;
}

/* Producer, idempotent id and entry, from argument i on. */
static bool read_record(struct exec *x, uint32_t i, struct stream_idmp_record *ret)
{
	*ret = (struct stream_idmp_record){ .producer = stream_arg_name(&x->argv[i]),
					    .iid = stream_arg_name(&x->argv[i + 1]) };
	if (!exec_stream_id(x, i + 2, false, &ret->id))
		return false;
	if (ret->producer.len == 0 || ret->iid.len == 0)
		exec_errorf(x, "ERR %s ID must be non-empty",
			    ret->producer.len == 0 ? "producer" : "idempotent");
	return !x->is_error;
}

/* The import's XCFGSET key RESTORE pid iid id: XIDMPRECORD, also for an entry that was removed. */
static void restore_record(struct exec *x)
{
	struct stream_idmp_record r;
	struct stream_edit ed;
	struct key k;
	if (!read_record(x, 3, &r) || !stream_open(x, 1, ERR_NO_KEY, &k, &ed))
		return;
	mut_idmp_add(&ed, &r);
	resp_write_ok(x->reply);
}

void run_xcfgset(struct exec *x)
{
	enum { RESTORE_ARGS = 6 };
	struct key k;
	struct stream_edit ed;
	uint64_t duration_s = 0, max_size = 0;
	if (x->argc == RESTORE_ARGS && exec_arg_is(&x->argv[2], "restore")) {
		restore_record(x);
		return;
	}
	if (!stream_open(x, 1, ERR_NO_KEY, &k, &ed))
		return;
	if (x->argc == 2)
		exec_error(x, "ERR At least one parameter must be specified");
	for (uint32_t i = 2; i < x->argc && !x->is_error; i += 2) {
		if (i + 1 < x->argc && exec_arg_is(&x->argv[i], "idmp-duration"))
			read_limit(x, i + 1, true, &duration_s);
		else if (i + 1 < x->argc && exec_arg_is(&x->argv[i], "idmp-maxsize"))
			read_limit(x, i + 1, false, &max_size);
		else
			exec_error(x, ERR_SYNTAX);
	}
	if (x->is_error)
		return;
	const struct stream_idmp_facts old = stream_idmp_facts_of(x->sh, ed.stream);
	struct stream_idmp_facts facts = old;
	facts.duration_s = duration_s != 0 ? duration_s : old.duration_s;
	facts.max_size = max_size != 0 ? max_size : old.max_size;
	/* Each producer may set the limits when it starts, without losing the others' records. */
	if (facts.duration_s != old.duration_s || facts.max_size != old.max_size)
		mut_idmp_set(&ed, &facts, true);
	resp_write_ok(x->reply);
}

/* During an import nothing expires here, so a record may be one that its source no longer has. */
void run_xidmprecord(struct exec *x)
{
	struct stream_idmp_record old, r;
	struct stream_edit ed;
	struct key k;
	if (!read_record(x, 2, &r) || !stream_open(x, 1, ERR_NO_KEY, &k, &ed))
		return;
	const bool exists = find_live(x, ed.stream, &r, &old);
	const bool is_same = exists && stream_id_compare(old.id, r.id) == 0;
	if (!stream_has_entry(ed.stream, r.id)) {
		exec_error(x, "ERR No such message in stream");
	} else if (exists && !is_same && !x->sh->is_importing) {
		exec_error(x,
			   "ERR IID already exists for this producer with a different stream ID");
	} else {
		if (!is_same)
			mut_idmp_add(&ed, &r);
		resp_write_ok(x->reply);
	}
}
