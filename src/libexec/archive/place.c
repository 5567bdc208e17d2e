#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "place-local.h"

struct place *place_open(const struct place_options *options)
{
	bool is_s3 = strncmp(options->to, "s3://", 5) == 0;
	struct place *p = is_s3 ? s3_open(options) : directory_open(options);

	p->options = *options;
	return p;
}

struct place *place_clone(const struct place *p)
{
	return place_open(&p->options);
}

void place_close(struct place *p)
{
	p->kind->close(p);
}

const char *place_why(const struct place *p)
{
	return p->why;
}

bool place_is_failure_temporary(const struct place *p)
{
	return p->is_failure_temporary;
}

int place_fail(struct place *p, int error, const char *what, const char *name)
{
	snprintf(p->why, sizeof(p->why), "%s %s: %s", what, name, strerror(-error));
	return error;
}

void place_sum(const struct buf *data, char *text)
{
	uint8_t sum[HASH_SHA256_SIZE];

	hash_sha256(data->data, data->len, sum);
	num_format_hex(text, sum, sizeof(sum));
}

int place_put(struct place *p, const char *name, const struct buf *data, char *version)
{
	return p->kind->put(p, name, data, version);
}

int place_get(struct place *p, const char *name, struct buf *out, char *version)
{
	return p->kind->get(p, name, out, version);
}

int place_check_version(struct place *p, const char *name, const char *version)
{
	char there[PLACE_VERSION_MAX] = "";
	struct buf old = { 0 };
	int err = place_get(p, name, &old, there);

	buf_free(&old);
	if (err != 0 && err != -ENOENT)
		return err;
	return strcmp(there, version) == 0
		       ? 0
		       : place_fail(p, -ESTALE, "another writer has modified", name);
}

int place_size(struct place *p, const char *name, uint64_t *ret)
{
	return p->kind->size(p, name, ret);
}

int place_remove(struct place *p, const char *name)
{
	return p->kind->remove(p, name);
}

void place_remove_partial(struct place *p, const char *name)
{
	if (p->kind->remove_partial)
		p->kind->remove_partial(p, name);
}
