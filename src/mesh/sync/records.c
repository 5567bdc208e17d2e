/* Turns records into the jobs of bulkhead/mesh/file.h.
 *
 *   record:  length u32 | CRC-32C of the payload u64 | payload
 */
#include "sync/sync.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"

enum {
	READ_BYTES = 2 << 20, /* more than the largest record */
	WRITE_BYTES = WINDOW_BYTES,
	/* No progress is reported during a sync, so each has to be short. */
	UNSYNCED_BYTES_MAX = 16 << 20,
};

void mesh_file_attach(struct mesh *m)
{
	m->spool.stage = SPOOL_SCANNING;
	m->redo.has_file = true;
	if ((m->causal == NULL || m->consensus != NULL) &&
	    m->members.table.data_state == DATA_LOADING) {
		m->loading.stage = LOAD_SCANNING;
		m->integrity.state = DATA_LOADING;
	}
	m->redo.file.job.file = MESH_FILE_OF_REDO;
	/* Nothing has been read. */
	m->spool.file.job.kind = m->redo.file.job.kind = MESH_FILE_WRITE;
	if (m->loading.stage == LOAD_IDLE)
		records_clear(&m->redo.file);
}

struct mesh_file_job *mesh_file_take(struct mesh *m)
{
	struct record_file *f = m->redo.file.state != FILE_IDLE ? &m->redo.file : &m->spool.file;
	if (f->state != FILE_HAS_JOB || m->spool.file.state == FILE_AT_WORK)
		return NULL;
	f->state = FILE_AT_WORK;
	return &f->job;
}

void mesh_file_done(struct mesh *m, int error)
{
	struct record_file *f = m->redo.file.state == FILE_AT_WORK ? &m->redo.file : &m->spool.file;
	BH_ASSERT(f->state == FILE_AT_WORK);
	f->state = FILE_IDLE;
	if (error != 0)
		f->error = error;
	else if (f->job.kind == MESH_FILE_SYNC)
		f->synced = f->end;
	if (error != 0 || f->job.kind != MESH_FILE_READ)
		buf_clear(&f->job.bytes);
}

static void forget_read(struct record_file *f)
{
	BH_ASSERT(f->state == FILE_IDLE);
	if (f->job.kind == MESH_FILE_READ)
		buf_free(&f->job.bytes);
	f->job.kind = MESH_FILE_WRITE;
}

static void start_write(struct record_file *f, bool syncs)
{
	forget_read(f);
	f->job.kind = syncs ? MESH_FILE_SYNC : MESH_FILE_WRITE;
	f->job.offset = f->end - f->job.bytes.len;
	f->state = FILE_HAS_JOB;
}

void records_append(struct record_file *f, struct slice record)
{
	struct buf *out = &f->job.bytes;
	forget_read(f);
	const size_t before = out->len, begin = wire_begin_section(out);
	wire_put_u64(out, crc32c(0, record.ptr, record.len));
	buf_append(out, record.ptr, record.len);
	wire_end_section(out, begin);
	BH_ASSERT(out->len - before <= READ_BYTES);
	f->end += out->len - before;
	if (out->len >= WRITE_BYTES)
		start_write(f, f->end - f->synced >= UNSYNCED_BYTES_MAX);
}

bool records_sync(struct record_file *f)
{
	if (f->synced != f->end)
		start_write(f, true);
	return f->synced == f->end;
}

void records_clear(struct record_file *f)
{
	BH_ASSERT(f->state == FILE_IDLE);
	buf_free(&f->job.bytes);
	f->end = f->synced = 0;
	f->error = 0;
	start_write(f, false);
}

void records_rewind(struct record_file *f, uint64_t end)
{
	BH_ASSERT(end <= f->end);
	forget_read(f);
	buf_free(&f->job.bytes);
	f->error = 0;
	if (end == f->end)
		return;
	f->end = end;
	f->synced = num_min(f->synced, end);
	start_write(f, false);
}

/* Returns false if the bytes that were read last do not hold a valid record at that offset. */
static bool decode(const struct mesh_file_job *job, uint64_t *offset, struct slice *ret)
{
	struct wire in = wire_of(slice_of_buf(&job->bytes));
	(void)wire_take(&in, *offset - job->offset);
	struct wire record = wire_of(wire_section(&in));
	const uint64_t crc = wire_u64(&record);
	if (in.is_bad || record.is_bad || crc != crc32c(0, record.at, record.left))
		return false;
	*ret = wire_take(&record, record.left);
	*offset = job->offset + job->bytes.len - in.left;
	return true;
}

enum record_result records_read(struct record_file *f, uint64_t *offset, struct slice *ret)
{
	struct mesh_file_job *job = &f->job;
	const bool has_read = job->kind == MESH_FILE_READ;
	BH_ASSERT(f->state == FILE_IDLE);
	if (has_read && *offset >= job->offset && decode(job, offset, ret))
		return RECORD_READ;
	if (has_read && *offset == job->offset)
		return RECORD_MISSING;
	if (!has_read && job->bytes.len > 0) {
		start_write(f, false);
		return RECORD_PENDING;
	}
	buf_clear(&job->bytes);
	buf_reserve(&job->bytes, READ_BYTES);
	job->bytes.len = READ_BYTES;
	job->kind = MESH_FILE_READ;
	job->offset = *offset;
	f->state = FILE_HAS_JOB;
	return RECORD_PENDING;
}
