/* A file is collected in memory, and gets its name only when it is whole and durable. Names begin
 * with the time, so they sort in the order in which the files should be replayed.
 */
#include "gossip/unsent_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/mesh/unsent.h"
#include "disk/disk.h"

#define SUFFIX ".resp"
#define FILE_BYTES_MAX (2ull << 30)

enum {
	COUNT_PERIOD_MS = 1000,
	ERROR_SHOWN_MS = 5000,
	TAG_BYTES_MAX = 32 << 20, /* the writes of further files may be saved again */
	TAG_PIECE_BYTES = CONTROL_PAYLOAD_MAX - sizeof(struct control_unsent),
};

_Static_assert(TAG_PIECE_BYTES % sizeof(uint64_t) == 0, "a piece has whole tags");

struct save {
	struct disk_job job;
	struct slot *gossip;
	uint32_t generation;
	struct control_unsent head;
	struct buf text; /* or the tags that have been read */
	char path[64];
};

static struct {
	struct buf text; /* the pieces so far */
	struct buf tags; /* until gossip has them all */
	uint64_t named_ms, counted_ms, failed_ms;
	unsigned count;
	int error;
	bool is_counting;
} files;

/* An operator may have edited the file, so anything else at its start means that it has none. */
static void read_tags(DIR *dir, const char *name, struct buf *out)
{
	const int fd = openat(dirfd(dir), name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
	char digits[UNSENT_TAG_DIGITS + 1] = "", *end;
	int head_len = 0;

	if (file == NULL) {
		if (fd >= 0)
			close(fd);
		return;
	}
	if (fscanf(file, "*2 $4 ECHO $%*[0-9] " UNSENT_TAGS_PREFIX "%n", &head_len) == EOF)
		head_len = 0;
	while (head_len > 0 && out->len < TAG_BYTES_MAX &&
	       fread(digits, UNSENT_TAG_DIGITS, 1, file) == 1) {
		const uint64_t tag = strtoull(digits, &end, 16);

		if (*end != '\0')
			break;
		buf_append(out, &tag, sizeof(tag));
	}
	fclose(file);
}

/* Returns the number of files. `tags` may be NULL. */
static int list_files(struct buf *tags)
{
	DIR *dir = opendir(UNSENT_DIR);
	int count = 0;

	if (dir == NULL)
		return errno == ENOENT ? 0 : -errno;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const char *suffix = strrchr(e->d_name, '.');

		if (suffix == NULL || strcmp(suffix, SUFFIX) != 0)
			continue;
		count++;
		if (tags != NULL)
			read_tags(dir, e->d_name, tags);
	}
	closedir(dir);
	return count;
}

static int count_files(struct disk_job *job)
{
	(void)job;
	return list_files(NULL);
}

static void on_counted(struct disk_job *job, int result)
{
	(void)job;
	files.is_counting = false;
	files.counted_ms = clock_mono_ms();
	if (result >= 0)
		files.count = (unsigned)result;
}

void unsent_files_open(void)
{
	on_counted(NULL, count_files(NULL));
}

void unsent_files_tick(void)
{
	static struct disk_job job;

	if (files.count == 0 || files.is_counting ||
	    clock_mono_ms() - files.counted_ms < COUNT_PERIOD_MS)
		return;
	files.is_counting = true;
	job = (struct disk_job){ .what = "listing " UNSENT_DIR,
				 .run = count_files,
				 .done = on_counted };
	disk_submit(DISK_STATE, &job);
}

unsigned unsent_files_count(void)
{
	return files.count;
}

int unsent_files_error(void)
{
	return clock_mono_ms() - files.failed_ms < ERROR_SHOWN_MS ? files.error : 0;
}

static int make_directory(void)
{
	if (mkdir(UNSENT_DIR, 0700) != 0 && errno != EEXIST)
		return -errno;
	const int parent = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int err = parent >= 0 && fsync(parent) == 0 ? 0 : -errno;

	if (parent >= 0)
		close(parent);
	return err;
}

static int write_file(struct disk_job *job)
{
	const struct save *s = (struct save *)job;
	struct newfile file;
	int err = make_directory();

	if (err == 0)
		err = newfile_open(&file, s->path, "new");
	if (err != 0)
		return err;
	err = io_write_all(file.fd, s->text.data, s->text.len);
	if (err == 0)
		return newfile_keep(&file);
	newfile_drop(&file);
	return err;
}

static void on_written(struct disk_job *job, int result)
{
	struct save *s = (struct save *)job;

	if (result == 0)
		log_warn("writes of a former primary were not applied; they are saved in %s",
			 s->path);
	else if (unsent_files_error() != -result)
		log_error("cannot save the writes of a former primary in %s: %s", s->path,
			  strerror(-result));
	files.count += result == 0;
	files.error = -result;
	files.failed_ms = clock_mono_ms();
	s->head.offset = result == 0 ? s->head.total : 0;
	if (s->gossip->generation == s->generation)
		channel_send(&s->gossip->channel, CONTROL_UNSENT, &s->head, sizeof(s->head), -1);
	buf_free(&s->text);
	mem_free(s);
}

static void save(struct slot *gossip, struct control_unsent head)
{
	struct save *s = mem_calloc(1, sizeof(*s));
	const uint64_t now_ms = clock_real_ms();

	files.named_ms = now_ms > files.named_ms ? now_ms : files.named_ms + 1;
	s->job = (struct disk_job){ .what = "writing to " UNSENT_DIR,
				    .run = write_file,
				    .done = on_written };
	s->gossip = gossip;
	s->generation = gossip->generation;
	s->head = head;
	s->text = files.text;
	files.text = (struct buf){ 0 };
	snprintf(s->path, sizeof(s->path), UNSENT_DIR "/%" PRIu64 SUFFIX, files.named_ms);
	disk_submit(DISK_STATE, &s->job);
}

static void send_tags(struct slot *gossip, struct control_unsent head)
{
	const size_t at = MIN(head.offset, files.tags.len);
	const size_t len = MIN(files.tags.len - at, TAG_PIECE_BYTES);

	head.offset = at + len < files.tags.len ? at + len : 0;
	channel_send_tail(&gossip->channel, CONTROL_UNSENT, &head, sizeof(head),
			  slice_of_buf(&files.tags).ptr + at, len, -1);
	if (head.offset == 0)
		buf_free(&files.tags);
}

static int collect_tags(struct disk_job *job)
{
	return list_files(&((struct save *)job)->text);
}

/* Without a readable directory, saving a write twice is better than never merging it. */
static void on_collected(struct disk_job *job, int result)
{
	struct save *s = (struct save *)job;

	(void)result;
	buf_free(&files.tags);
	files.tags = s->text;
	if (s->gossip->generation == s->generation)
		send_tags(s->gossip, s->head);
	mem_free(s);
}

/* On the queue of the saves, so that it finds a file that an earlier case has begun. */
static void recall(struct slot *gossip, struct control_unsent head)
{
	struct save *s = mem_calloc(1, sizeof(*s));

	s->job = (struct disk_job){ .what = "reading " UNSENT_DIR,
				    .run = collect_tags,
				    .done = on_collected };
	s->gossip = gossip;
	s->generation = gossip->generation;
	s->head = head;
	disk_submit(DISK_STATE, &s->job);
}

void unsent_files_take(struct slot *gossip, const struct control_message *msg)
{
	struct control_unsent head;
	const size_t len = msg->head.len - sizeof(head);

	memcpy(&head, msg->payload, sizeof(head));
	if (head.total == 0) {
		(head.offset == 0 ? recall : send_tags)(gossip, head);
		return;
	}
	if (head.offset == 0)
		buf_free(&files.text);
	if (head.offset == files.text.len && head.offset + len <= head.total &&
	    head.total <= FILE_BYTES_MAX)
		buf_append(&files.text, msg->payload + sizeof(head), len);
	else
		buf_free(&files.text);
	head.offset = files.text.len;
	if (head.offset == head.total)
		save(gossip, head);
	else
		channel_send(&gossip->channel, CONTROL_UNSENT, &head, sizeof(head), -1);
}
