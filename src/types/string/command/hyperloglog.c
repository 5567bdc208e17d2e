/* The commands on HyperLogLogs, which are strings of the form that hll.h describes.
 *
 * A dense value is changed register by register where it lies; a sparse one, which is short, in a
 * copy, of which then the part that differs is written. What is found to be corrupt half-way undoes
 * the command. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/edits.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/watch.h"
#include "exec/exec.h"
#include "types/common/command/handler.h"
#include "types/string/command/hll.h"

static const char error_corrupt[] = "INVALIDOBJ Corrupted HLL object detected";

/* A worker runs one command at a time. */
static struct hll work;
_Static_assert(sizeof(work.bytes) <= EDITS_STRING_MAX, "for mut_string_update()");

/* ---- keys ---- */

/* The value of a key; false after an error was answered. A missing key has none: *ret is NULL. */
static bool read_value(struct exec *x, const struct entry *e, const uint8_t **ret,
		       uint64_t *ret_len)
{
	static char digits[24]; /* no integer is long enough */
	*ret = NULL;
	*ret_len = 0;
	if (!e)
		return true;
	if (!exec_is_string(x, e))
		return false;
	*ret = entry_string(e, digits, ret_len);
	if (hll_is_one(*ret, *ret_len))
		return true;
	return refuse(x, "WRONGTYPE Key is not a valid HyperLogLog string value.");
}

/* Copies the value, or an empty one, to `work`. False: no valid one is so long. */
static bool take_copy(struct exec *x, const uint8_t *bytes, uint64_t len)
{
	if (!bytes) {
		hll_init(&work);
		return true;
	}
	if (len > sizeof(work.bytes))
		return refuse(x, error_corrupt);
	memcpy(work.bytes, bytes, len);
	work.len = (uint32_t)len;
	return true;
}

static void fill(uint8_t *bytes, uint64_t len, void *arg)
{
	const struct hll *h = arg;
	memcpy(bytes, h->bytes, len);
}

static void write_whole(struct exec *x, const struct key *k, struct entry *e)
{
	replicated_intend_hll(x->sh, work.len);
	mut_string_fill(x->sh, x->db, k, e, work.len, TTL_KEEP, fill, &work);
}

static struct entry *write_part(struct exec *x, const struct key *k, struct entry *e,
				uint64_t offset, const void *bytes, uint64_t len)
{
	replicated_intend_hll(x->sh, len);
	return mut_string_patch(x->sh, x->db, k, e, offset, bytes, len);
}

/* A string that this command looked at is "raw" from then on. */
static struct entry *make_raw(struct exec *x, const struct key *k, struct entry *e)
{
	if (entry_encoding(e) >= ENCODING_RAW)
		return e;
	return write_part(x, k, e, entry_string_length(e), NULL, 0);
}

/* Writes `work` over the key's value, as much of it as differs. */
static void store(struct exec *x, const struct key *k, struct entry *e)
{
	char digits[24];
	uint64_t len = 0;
	const uint8_t *old = e ? entry_string(e, digits, &len) : NULL;
	if (len == 0) {
		write_whole(x, k, e);
	} else if (len == work.len && memcmp(old, work.bytes, len) == 0) {
		(void)make_raw(x, k, e);
	} else {
		replicated_intend_hll(x->sh, work.len);
		(void)mut_string_update(x->sh, x->db, k, e, work.bytes, work.len);
	}
}

/* ---- PFADD ---- */

static struct entry *raise_in_place(struct exec *x, const struct key *k, struct entry *e,
				    const struct arg *element, bool *changed)
{
	char digits[24];
	uint64_t len, count;
	uint8_t value;
	unsigned i = hll_hash(element->ptr, element->len, &value);
	const uint8_t *bytes = entry_string(e, digits, &len);
	if (hll_dense_get(bytes, i) >= value)
		return e;
	struct hll_patch patch = hll_dense_patch(bytes, i, value);
	if (!*changed && hll_cached(bytes, &count)) {
		uint8_t header[HLL_HEADER_BYTES];
		memcpy(header, bytes, sizeof(header));
		hll_outdate(header);
		e = write_part(x, k, e, sizeof(header) - 1, header + sizeof(header) - 1, 1);
	}
	*changed = true;
	return write_part(x, k, e, patch.at, patch.bytes, patch.len);
}

/* Adds the elements to `work`. False: aborted. */
static bool raise_in_copy(struct exec *x, bool *changed)
{
	uint32_t bytes_max = x->sh->limits.hll_sparse_bytes;
	for (uint32_t arg = 2; arg < x->argc; arg++) {
		uint8_t value;
		unsigned i = hll_hash(x->argv[arg].ptr, x->argv[arg].len, &value);
		struct hll_cursor start = HLL_CURSOR_START;
		enum hll_result result = hll_raise(&work, i, value, bytes_max, &start);
		if (result == HLL_FULL)
			result = hll_make_dense(&work)
					 ? hll_raise(&work, i, value, bytes_max, &start)
					 : HLL_CORRUPT;
		if (result == HLL_CORRUPT) {
			exec_abort(x, error_corrupt);
			return false;
		}
		*changed |= result == HLL_CHANGED;
	}
	return true;
}

void run_pfadd(struct exec *x)
{
	struct key k;
	const uint8_t *bytes;
	uint64_t len;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!read_value(x, e, &bytes, &len))
		return;
	bool changed = bytes == NULL;
	if (bytes && hll_is_dense(bytes)) {
		for (uint32_t arg = 2; arg < x->argc; arg++)
			e = raise_in_place(x, &k, e, &x->argv[arg], &changed);
	} else {
		if (!take_copy(x, bytes, len) || !exec_may_store(x, HLL_DENSE_BYTES, 1) ||
		    !raise_in_copy(x, &changed))
			return;
		if (changed)
			hll_outdate(work.bytes);
		store(x, &k, e);
	}
	if (changed)
		exec_notify(x, &k, NOTIFY_STRING, "pfadd");
	resp_write_int(x->reply, changed);
}

/* ---- PFCOUNT ---- */

static void count_one(struct exec *x)
{
	struct key k;
	const uint8_t *bytes;
	uint64_t len, count = 0;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!read_value(x, e, &bytes, &len))
		return;
	const bool may_cache = !x->may.is_read_only && !shard_is_fenced(x->sh, k.partition);
	if (bytes && hll_cached(bytes, &count)) {
		if (may_cache)
			(void)make_raw(x, &k, e);
	} else if (bytes) {
		uint8_t header[HLL_HEADER_BYTES];
		const size_t at = HLL_HEADER_BYTES - sizeof(count);
		if (!hll_count(bytes, len, &count)) {
			exec_error(x, error_corrupt);
			return;
		}
		hll_set_cached(header, count);
		if (may_cache)
			write_part(x, &k, e, at, header + at, sizeof(count));
	}
	resp_write_int(x->reply, (int64_t)count);
}

/* Raises the registers to those of the keys from argument `from` on. False after an error. */
static bool merge_keys(struct exec *x, uint32_t from, uint8_t registers[HLL_REGISTERS],
		       bool *ret_any_dense)
{
	for (uint32_t i = from; i < x->argc; i++) {
		struct key k;
		const uint8_t *bytes;
		uint64_t len;
		exec_key(x, i, &k);
		if (!read_value(x, exec_lookup(x, &k), &bytes, &len))
			return false;
		if (!bytes)
			continue;
		*ret_any_dense |= hll_is_dense(bytes);
		if (!hll_merge(registers, bytes, len))
			return refuse(x, error_corrupt);
	}
	return true;
}

void run_pfcount(struct exec *x)
{
	uint8_t registers[HLL_REGISTERS] = { 0 };
	bool any_dense = false;
	if (x->argc == 2)
		count_one(x);
	else if (merge_keys(x, 1, registers, &any_dense))
		resp_write_int(x->reply, (int64_t)hll_count_registers(registers));
}

/* ---- PFMERGE ---- */

/* Raises `work`, whose registers are not above these, as a sparse value as long as that works. */
static void raise_to(struct exec *x, const uint8_t registers[HLL_REGISTERS], bool is_dense)
{
	struct hll_cursor cursor = HLL_CURSOR_START;
	uint32_t bytes_max = x->sh->limits.hll_sparse_bytes;
	static const uint8_t zeros[16]; /* most registers of a sparse value */
	for (unsigned from = 0; from < HLL_REGISTERS && !is_dense; from += sizeof(zeros)) {
		if (memcmp(registers + from, zeros, sizeof(zeros)) == 0)
			continue;
		for (unsigned i = from; i < from + sizeof(zeros) && !is_dense; i++)
			is_dense = registers[i] > 0 && hll_raise(&work, i, registers[i], bytes_max,
								 &cursor) == HLL_FULL;
	}
	if (is_dense)
		hll_pack(&work, registers);
	hll_outdate(work.bytes);
}

void run_pfmerge(struct exec *x)
{
	struct key k;
	uint8_t registers[HLL_REGISTERS] = { 0 };
	const uint8_t *bytes;
	uint64_t len;
	bool is_dense = false;
	if (!merge_keys(x, 1, registers, &is_dense))
		return;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!read_value(x, e, &bytes, &len) || !take_copy(x, bytes, len) ||
	    !exec_may_store(x, HLL_DENSE_BYTES, 1))
		return;
	raise_to(x, registers, is_dense);
	store(x, &k, e);
	watch_touch(x->sh, x->db, &k);
	exec_notify(x, &k, NOTIFY_STRING, "pfadd"); /* as Redis names it */
	resp_write_ok(x->reply);
}

/* ---- PFDEBUG, PFSELFTEST ---- */

enum { REGISTER_REPLY_BYTES = 6 };

static void reply_registers(struct exec *x)
{
	if (!exec_may_reply(x, (uint64_t)HLL_REGISTERS * REGISTER_REPLY_BYTES))
		return;
	resp_write_array_head(x->reply, HLL_REGISTERS);
	for (unsigned i = 0; i < HLL_REGISTERS; i++)
		resp_write_int(x->reply, hll_dense_get(work.bytes, i));
}

/* The runs of a sparse value: z for a short one of zeros, Z for a long one, v for others. */
static void reply_runs(struct exec *x)
{
	static char text[HLL_REGISTERS * 8];
	size_t n = 0;
	struct hll_run run;
	for (uint32_t at = HLL_HEADER_BYTES; at < work.len; at += run.size) {
		if (!hll_run_read(work.bytes, work.len, at, &run) || n + 16 > sizeof(text)) {
			exec_error(x, error_corrupt);
			return;
		}
		n += (size_t)(run.value ? snprintf(text + n, 16, "v:%u,%u ", run.value, run.len)
					: snprintf(text + n, 16, "%c:%u ",
						   run.size == 1 ? 'z' : 'Z', run.len));
	}
	resp_write_bulk(x->reply, text, n > 0 ? n - 1 : 0);
}

/* Makes the key's value dense; *ret tells if it was not. False after an error. */
static bool make_dense(struct exec *x, const struct key *k, struct entry *e, bool *ret)
{
	*ret = !hll_is_dense(work.bytes);
	if (!*ret)
		return true;
	if (!exec_may_store(x, HLL_DENSE_BYTES, 1))
		return false;
	if (!hll_make_dense(&work))
		return refuse(x, error_corrupt);
	write_whole(x, k, e);
	return true;
}

void run_pfdebug(struct exec *x)
{
	struct key k;
	const uint8_t *bytes;
	uint64_t len;
	bool was_sparse;
	exec_key(x, 2, &k);
	struct entry *e = exec_lookup_write(x, &k);
	if (!e) {
		exec_error(x, "ERR The specified key does not exist");
		return;
	}
	if (!read_value(x, e, &bytes, &len) || !take_copy(x, bytes, len))
		return;
	e = make_raw(x, &k, e);
	const struct arg *what = &x->argv[1];
	if (exec_arg_is(what, "getreg")) {
		if (make_dense(x, &k, e, &was_sparse))
			reply_registers(x);
	} else if (exec_arg_is(what, "todense")) {
		if (make_dense(x, &k, e, &was_sparse))
			resp_write_int(x->reply, was_sparse);
	} else if (exec_arg_is(what, "encoding")) {
		resp_write_simple(x->reply, hll_is_dense(work.bytes) ? "dense" : "sparse");
	} else if (!exec_arg_is(what, "decode")) {
		exec_errorf(x, "ERR Unknown PFDEBUG subcommand '%.*s'", (int)what->len,
			    (const char *)what->ptr);
	} else if (hll_is_dense(work.bytes)) {
		exec_error(x, "ERR HLL encoding is not sparse");
	} else {
		reply_runs(x);
	}
}

void run_pfselftest(struct exec *x)
{
	const char *failure = hll_selftest();
	if (failure)
		exec_errorf(x, "TESTFAILED %s", failure);
	else
		resp_write_ok(x->reply);
}
