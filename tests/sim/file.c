#include "file.h"

#include <errno.h>

#include "bulkhead/mesh/file.h"

enum { JOB_US = 200, SYNC_US = 4000 };

static struct file {
	struct buf bytes;
	size_t durable;
	size_t bytes_max; /* 0: no limit */
} files[NODES_MAX][MESH_FILES];

static struct work {
	struct mesh_file_job *job;
	uint64_t due_us;
} works[NODES_MAX];

void file_attach(struct node *n)
{
	works[n->index].job = NULL;
	mesh_file_attach(n->mesh);
}

static int carry_out(struct file *f, struct mesh_file_job *job)
{
	BH_ASSERT(job->offset <= f->bytes.len);
	if (job->kind == MESH_FILE_READ) {
		if (job->bytes.len > f->bytes.len - job->offset)
			job->bytes.len = f->bytes.len - job->offset;
		if (job->bytes.len > 0)
			memcpy(job->bytes.data, f->bytes.data + job->offset, job->bytes.len);
		return 0;
	}
	if (f->bytes_max != 0 && job->offset + job->bytes.len > f->bytes_max)
		return ENOSPC;
	f->bytes.len = job->offset;
	if (f->durable > job->offset)
		f->durable = job->offset;
	if (job->bytes.len > 0)
		buf_append(&f->bytes, job->bytes.data, job->bytes.len);
	if (job->kind == MESH_FILE_SYNC)
		f->durable = f->bytes.len;
	return 0;
}

bool file_finish_job(struct node *n)
{
	struct work *f = &works[n->index];
	if (f->job == NULL || sim.now_us < f->due_us)
		return false;
	mesh_file_done(n->mesh, carry_out(&files[n->index][f->job->file], f->job));
	f->job = NULL;
	return true;
}

void file_start_job(struct node *n)
{
	struct work *f = &works[n->index];
	if (f->job == NULL && (f->job = mesh_file_take(n->mesh)) != NULL)
		f->due_us = sim.now_us + (f->job->kind == MESH_FILE_SYNC ? SYNC_US : JOB_US);
	if (f->job != NULL)
		lower(&n->due_us, f->due_us);
}

void file_power_off(struct node *n, enum loss loss)
{
	for (struct file *f = files[n->index]; f < files[n->index] + MESH_FILES; f++)
		f->durable = f->bytes.len = loss == LOSE_DISK ? 0 : (f->durable + f->bytes.len) / 2;
}

void file_close(struct node *n)
{
	for (struct file *f = files[n->index]; f < files[n->index] + MESH_FILES; f++) {
		buf_free(&f->bytes);
		*f = (struct file){ 0 };
	}
	works[n->index] = (struct work){ 0 };
}

void file_lose_redo(struct node *n)
{
	struct file *f = &files[n->index][MESH_FILE_OF_REDO];
	f->durable = f->bytes.len = 0;
}

size_t file_redo_bytes(const struct node *n)
{
	return files[n->index][MESH_FILE_OF_REDO].bytes.len;
}

struct buf *file_bytes(struct node *n)
{
	return &files[n->index][sim.is_strong ? MESH_FILE_OF_REDO : MESH_FILE_OF_SYNC].bytes;
}

void file_limit_size(struct node *n, size_t bytes)
{
	for (unsigned i = 0; i < MESH_FILES; i++)
		files[n->index][i].bytes_max = bytes;
}
