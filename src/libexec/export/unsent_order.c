/* Merges the shards' parts in the order of the cuts (log/cut.h), or by their stamps where the WAL
 * has no sections. The parts of a cross-shard operation have the same key (log/frame.h), and keys
 * rise in every WAL. A batch of a pipeline counts as one transaction, because the WAL does not show
 * the order within it. On a replica that got a transaction partition by partition, its parts have
 * the same stamp. So have the values that stand for one in a checkpoint.
 *
 * Invariant: each shard's parts keep their order, and no write comes before one that precedes it.
 */
#include <inttypes.h>
#include <string.h>
#include <sysexits.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/tx.h"
#include "unsent-local.h"

enum { WRITE_BYTES = 256 << 10 };

struct queue {
	const char *at, *end; /* `at`: of the first part */
	struct unsent_part first;
};

struct merger {
	struct queue queue[BH_SHARDS_MAX];
	unsigned shards;
	int fd;
	struct buf out;
};

static bool is_empty(const struct queue *q)
{
	return q->at == q->end;
}

static void seek(struct queue *q, const char *at)
{
	q->at = at;
	if (!is_empty(q))
		memcpy(&q->first, at, sizeof(q->first));
}

/* Returns true if another shard may have a part of the same transaction further on. */
static bool must_wait(const struct merger *m, const struct unsent_part *part)
{
	for (unsigned i = 0; i < m->shards; i++) {
		const struct queue *q = &m->queue[i];
		if ((part->shards >> i & 1) && !is_empty(q) && q->first.key < part->key)
			return true;
	}
	return false;
}

static bool is_older(const struct unsent_part *a, const struct unsent_part *b)
{
	if (wal_point_is_below(a->cut, b->cut) || wal_point_is_below(b->cut, a->cut))
		return wal_point_is_below(a->cut, b->cut);
	if (wal_point_is_below(a->point, b->point) || wal_point_is_below(b->point, a->point))
		return wal_point_is_below(a->point, b->point);
	return a->stamp < b->stamp;
}

/* Returns NULL at the end: the part with the lowest key never waits. */
static struct queue *find_oldest(struct merger *m)
{
	struct queue *oldest = NULL;
	for (struct queue *q = m->queue; q < m->queue + m->shards; q++) {
		if (!is_empty(q) && (oldest == NULL || is_older(&q->first, &oldest->first)) &&
		    !must_wait(m, &q->first))
			oldest = q;
	}
	return oldest;
}

static bool is_same_transaction(const struct unsent_part *a, const struct unsent_part *b)
{
	if (a->shards != 0 || b->shards != 0)
		return a->shards == b->shards && a->key == b->key;
	return a->stamp == b->stamp && !a->is_whole && !b->is_whole;
}

static void write_bytes(int fd, const void *bytes, size_t len)
{
	const int err = io_write_all(fd, bytes, len);
	if (err != 0)
		fatal(EX_IOERR, "cannot write the unsent transactions: %s", strerror(-err));
}

static void flush(struct merger *m)
{
	write_bytes(m->fd, m->out.data, m->out.len);
	buf_clear(&m->out);
}

static void put_commands(struct merger *m, const char *commands, size_t len)
{
	if (m->out.len + len >= WRITE_BYTES)
		flush(m);
	if (len >= WRITE_BYTES)
		write_bytes(m->fd, commands, len);
	else
		buf_append(&m->out, commands, len);
}

static void put_word(struct buf *out, const char *command)
{
	resp_write_array_head(out, 1);
	resp_write_bulk_str(out, command);
}

/* Moves the queue's first part to the file. `db` is the selected database. */
static void put_part(struct merger *m, struct queue *q, unsigned *db)
{
	const char *commands = q->at + sizeof(q->first);
	if (q->first.first_db != *db)
		commands_of_select(q->first.first_db, &m->out);
	put_commands(m, commands, q->first.bytes);
	*db = q->first.last_db;
	seek(q, commands + q->first.bytes);
}

static void put_transaction(struct merger *m, struct queue *from)
{
	const struct unsent_part oldest = from->first;
	char time[sizeof(UNSENT_TIME_PREFIX "18446744073709551615")];
	unsigned db = oldest.first_db;
	snprintf(time, sizeof(time), UNSENT_TIME_PREFIX "%" PRIu64, tx_stamp_ms(oldest.stamp));
	commands_of_select(db, &m->out);
	put_word(&m->out, "MULTI");
	resp_write_array_head(&m->out, 2);
	resp_write_bulk_str(&m->out, "ECHO");
	resp_write_bulk_str(&m->out, time);
	if (oldest.is_whole)
		put_part(m, from, &db);
	for (struct queue *q = m->queue; q < m->queue + m->shards; q++) {
		while (!is_empty(q) && is_same_transaction(&q->first, &oldest))
			put_part(m, q, &db);
	}
	put_word(&m->out, "EXEC");
}

void unsent_write_in_order(int fd, struct slice parts, const size_t *ends, unsigned shards)
{
	struct merger m = { .shards = shards, .fd = fd };
	const char *base = (const char *)parts.ptr;
	if (parts.len == 0)
		return;
	for (unsigned i = 0; i < shards; i++) {
		m.queue[i].end = base + ends[i];
		seek(&m.queue[i], base + (i > 0 ? ends[i - 1] : 0));
	}
	for (struct queue *oldest; (oldest = find_oldest(&m)) != NULL;)
		put_transaction(&m, oldest);
	flush(&m);
	buf_free(&m.out);
}
