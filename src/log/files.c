/* All files of a log, one after the other.
 *
 * Where no valid frame stands, either the machine stopped while that was being written, and then
 * nobody had been told that it was safe; or something that was safe is gone. Frames say how far the
 * log was final when they were written, and the last file's mark says it for the time after them:
 * if any of these is beyond the place, it was safe.
 */
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/log/reader.h"

enum { BLANK_CHUNK = 64 << 10 };

/* ---- which ones there are ---- */

static int read_head(const struct wal_files *files, uint64_t number, struct wal_segment *ret,
		     enum wal_head_state *ret_state, struct log_point *ret_complete)
{
	struct wal_file f = { .number = number, .fd = files->open(files->arg, number) };
	if (f.fd < 0)
		return f.fd;
	*ret = (struct wal_segment){ .number = number };
	int err = wal_read_head(files->io, &f, files->shard, ret_state, &ret->shards, &ret->stable);
	if (err == 0 && *ret_state == WAL_HEAD_GOOD && ret_complete != NULL)
		err = wal_read_complete(files->io, &f, ret_complete);
	ret->begin = f.begin;
	files->io->close(f.fd);
	return err;
}

static void add(struct wal_index *index, const struct wal_segment *s)
{
	while (index->count > 0 && index->segment[index->count - 1].begin >= s->begin)
		index->count--;
	index->segment = mem_realloc(index->segment, (index->count + 1) * sizeof(*s));
	index->segment[index->count++] = *s;
	index->emptied = 0;
}

static void leave_out_covered(struct wal_index *index, uint64_t base)
{
	size_t n = 0;
	while (n + 1 < index->count && index->segment[n + 1].begin <= base)
		n++;
	if (n == 0)
		return;
	index->count -= n;
	memmove(index->segment, index->segment + n, index->count * sizeof(index->segment[0]));
}

/* One whose head makes no sense was given up before it counted; if not, frames are missing, and
 * that is noticed. */
void wal_find_segments(const struct wal_files *files, struct wal_index *ret)
{
	*ret = (struct wal_index){ 0 };
	for (uint64_t number = files->first; number <= files->last; number++) {
		enum wal_head_state state;
		struct wal_segment s;
		int err = read_head(files, number, &s, &state, &ret->complete);
		if (err == 0 && state == WAL_HEAD_GOOD)
			add(ret, &s);
		if (err == 0 && state == WAL_HEAD_BAD && number == files->first)
			ret->is_first_damaged = true;
		if (err == 0 && state == WAL_HEAD_NONE && number < files->last)
			ret->emptied = number;
		if (ret->emptied != 0 && number == files->first)
			ret->is_first_damaged = true;
		if (err == 0 && state != WAL_HEAD_FOREIGN)
			continue;
		ret->end = (struct wal_end){ .verdict = err ? WAL_NO_DISK : WAL_DAMAGED,
					     .number = number,
					     .error = -err };
		return;
	}
	leave_out_covered(ret, files->base);
}

void wal_index_fini(struct wal_index *index)
{
	mem_free(index->segment);
	index->segment = NULL;
}

/* ---- reading ---- */

/* Does a frame behind the reader's place say that the log was final beyond that? It may begin
 * anywhere, in what may be a client's data. Almost nothing there looks like a position of the last
 * few bytes, but much like the length of a frame, whose checksum would have to be computed. */
static bool was_final_behind(const struct wal_reader *r)
{
	struct wal_reader at;
	struct wal_view v;
	enum wal_next next;
	wal_reader_init(&at, r->io, &r->file, r->lsn, UINT64_MAX);
	at.stable_min = r->lsn + 1;
	while ((next = wal_read_next(&at, &v)) == WAL_BAD_FRAME && at.data.len - at.done >= 8) {
		at.lsn += 8;
		at.done += 8;
	}
	wal_reader_fini(&at);
	return next == WAL_FRAME;
}

/* Was the log final beyond its end, in a file whose head is damaged? */
static void look_behind(const struct wal_files *files, uint64_t number, struct wal_end *end)
{
	for (; number <= files->last && end->verdict != WAL_DAMAGED; number++) {
		struct wal_segment s;
		struct wal_reader r;
		enum wal_head_state state;
		if (read_head(files, number, &s, &state, NULL) != 0 || state != WAL_HEAD_BAD)
			continue;
		struct wal_file f = { .number = number,
				      .fd = files->open(files->arg, number),
				      .begin = end->lsn };
		if (f.fd < 0)
			continue;
		wal_reader_init(&r, files->io, &f, end->lsn, UINT64_MAX);
		if (s.stable > end->lsn || was_final_behind(&r)) {
			end->verdict = WAL_DAMAGED;
			end->number = number;
			end->offset = 0;
		}
		wal_reader_fini(&r);
		files->io->close(f.fd);
	}
}

/* Are there only the zeros that were written ahead? */
static bool is_blank(const struct wal_reader *r)
{
	uint64_t got;
	off_t at = wal_offset(&r->file, r->lsn);
	uint8_t *chunk = mem_alloc(BLANK_CHUNK);
	bool is_zero = true;
	do {
		int err = wal_read_all(r->io, r->file.fd, chunk, BLANK_CHUNK, at, &got);
		is_zero = err == 0 &&
			  (got == 0 || (chunk[0] == 0 && memcmp(chunk, chunk + 1, got - 1) == 0));
		at += (off_t)got;
	} while (is_zero && got == BLANK_CHUNK);
	mem_free(chunk);
	return is_zero;
}

/* Is there a frame by now? Then the log is written while it is read, and this was its end. */
static bool has_gone_on(const struct wal_reader *r)
{
	struct wal_reader again;
	struct wal_view v;
	wal_reader_init(&again, r->io, &r->file, r->lsn, r->limit);
	bool is_frame = wal_read_next(&again, &v) == WAL_FRAME;
	wal_reader_fini(&again);
	return is_frame;
}

static void judge(struct wal_end *end, const struct wal_reader *r, enum wal_next result,
		  bool is_taken, bool is_last)
{
	bool is_promised = end->stable > r->lsn;
	end->error = r->error;
	if (!is_taken)
		end->verdict = WAL_REFUSED;
	else if (result == WAL_UNREADABLE)
		end->verdict = WAL_NO_DISK;
	else if (r->lsn >= r->limit)
		end->verdict = WAL_WHOLE;
	else if (!is_last || is_promised)
		end->verdict = WAL_DAMAGED;
	else if (result == WAL_BAD_FRAME && !is_blank(r) && !has_gone_on(r))
		end->verdict = was_final_behind(r) ? WAL_DAMAGED : WAL_TORN;
}

/* Up to `to`; is_last: nothing says that the log goes as far. */
static void read_segment(const struct wal_files *files, const struct wal_segment *s, uint64_t to,
			 bool is_last, wal_frame_fn *fn, void *arg, struct wal_end *end)
{
	bool is_cut = s->begin < files->base && !FAULT_BREAKS("log.cut");
	uint64_t from = is_cut ? files->base : s->begin;
	struct wal_file f = { .fd = files->open(files->arg, s->number),
			      .number = s->number,
			      .begin = s->begin };
	struct wal_reader r;
	struct wal_view v = { 0 };
	enum wal_next result;
	bool is_taken = true;
	end->number = s->number;
	if (f.fd < 0) {
		end->verdict = WAL_NO_DISK;
		end->error = -f.fd;
		return;
	}
	/* What a mark promised beyond the next file's begin has been given up. */
	end->stable = MAX(end->stable, MIN(s->stable, to));
	wal_reader_init(&r, files->io, &f, from, to);
	while ((result = wal_read_next(&r, &v)) == WAL_FRAME) {
		end->stable = MAX(end->stable, v.stable);
		is_taken = fn(arg, &v);
		if (!is_taken)
			break;
		end->lsn = r.lsn;
		end->key = v.key;
	}
	end->offset = (uint64_t)wal_offset(&f, is_taken ? r.lsn : v.lsn);
	judge(end, &r, result, is_taken, is_last);
	wal_reader_fini(&r);
	files->io->close(f.fd);
}

void wal_read_segments(const struct wal_files *files, const struct wal_index *index, size_t from,
		       uint64_t limit, wal_frame_fn *fn, void *arg, struct wal_end *ret)
{
	struct wal_end end = index->end;
	uint64_t behind = files->first;
	end.begin = files->base;
	if (from < index->count && index->segment[from].begin > files->base)
		end.begin = index->segment[from].begin;
	end.lsn = end.begin;
	end.stable = files->base;
	end.key = files->operation;
	for (size_t i = from; i < index->count && end.verdict == WAL_WHOLE; i++) {
		const struct wal_segment *s = &index->segment[i];
		uint64_t to = i + 1 < index->count ? s[1].begin : UINT64_MAX;
		bool is_last = to >= limit || i + 1 == index->count;
		if (s->begin >= limit)
			break;
		read_segment(files, s, to < limit ? to : limit, is_last, fn, arg, &end);
		behind = s->number + 1;
	}
	if (end.lsn < limit && (end.verdict == WAL_WHOLE || end.verdict == WAL_TORN))
		look_behind(files, behind, &end);
	*ret = end;
}
