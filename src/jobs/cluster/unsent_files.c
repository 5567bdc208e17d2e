/* A file is collected in memory, and gets its name only when it is whole and durable. Names begin
 * with the time, so they sort in the order in which the files should be replayed.
 *
 * A file with tags is pending at first (mesh/unsent.h). When it is released, its tags are copied to
 * TAGS_PATH, so that they outlast the operator's removal of the file.
 *
 * CHECK_PATH sorts last. Its replay fails if the files before it have ended within a value.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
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
#include "bulkhead/crdt/unfinished.h"
#include "bulkhead/mesh/unsent.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

#define SUFFIX ".resp"
#define PENDING_SUFFIX ".pending"
#define APPLIED_SUFFIX ".applied"
#define TAGS_PATH UNSENT_DIR "/.tags"
#define CHECK_PATH UNSENT_DIR "/check" SUFFIX

enum {
	COUNT_PERIOD_MS = 1000,
	ERROR_SHOWN_MS = 5000,
	TAG_BYTES_MAX = 32 << 20, /* the writes of further files may be saved again */
	RELEASED_TAG_BYTES_MAX = 8 << 20,
	TAG_PIECE_BYTES = CONTROL_PAYLOAD_MAX - sizeof(struct control_unsent),
};

_Static_assert(TAG_PIECE_BYTES % sizeof(uint64_t) == 0, "a piece has whole tags");

struct save {
	struct disk_job job;
	const struct node *node;
	uint32_t generation;
	struct control_unsent head;
	struct buf text; /* or the tags that have been read */
	char path[64];
	uint64_t term[BH_PARTITIONS]; /* the tags in a request, or 0 */
	unsigned released, applied;   /* files */
};

static struct {
	struct buf text; /* the pieces so far */
	struct buf tags; /* until gossip has them all */
	uint64_t named_ms, counted_ms, failed_ms;
	unsigned count;
	int error;
	bool is_counting;
} files;

/* Returns false if the file has nothing but its tags. */
static bool read_tags(DIR *dir, const char *name, struct buf *out)
{
	const int fd = openat(dirfd(dir), name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
	char digits[UNSENT_TAG_DIGITS + 1] = "", *end;
	int head_len = 0;

	if (file == NULL) {
		if (fd >= 0)
			close(fd);
		return true;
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
	const bool has_commands = head_len == 0 || !feof(file);

	fclose(file);
	return has_commands;
}

static void read_released_tags(struct buf *out)
{
	FILE *file = fopen(TAGS_PATH, "re");

	if (file == NULL)
		return;
	for (uint64_t tag; out->len < TAG_BYTES_MAX && fread(&tag, sizeof(tag), 1, file) == 1;)
		buf_append(out, &tag, sizeof(tag));
	fclose(file);
}

/* Returns the name of the next file with that suffix, or NULL. */
static const char *next_file(DIR *dir, const char *suffix)
{
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const char *dot = strrchr(e->d_name, '.');

		if (dot != NULL && strcmp(dot, suffix) == 0)
			return e->d_name;
	}
	return NULL;
}

static int count_files(struct disk_job *job)
{
	DIR *dir = opendir(UNSENT_DIR);
	int count = 0;

	(void)job;
	if (dir == NULL)
		return errno == ENOENT ? 0 : -errno;
	while (next_file(dir, SUFFIX) != NULL)
		count++;
	closedir(dir);
	return count;
}

static void on_counted(struct disk_job *job, int result)
{
	(void)job;
	files.is_counting = false;
	files.counted_ms = clock_mono_ms();
	if (result >= 0)
		files.count = (unsigned)result;
}

void unsent_files_open(const struct node *node)
{
	(void)node;
	on_counted(NULL, count_files(NULL));
}

void unsent_files_tick(const struct node *node)
{
	static struct disk_job job;

	(void)node;
	if (files.count == 0 || files.is_counting ||
	    clock_mono_ms() - files.counted_ms < COUNT_PERIOD_MS)
		return;
	files.is_counting = true;
	job = (struct disk_job){ .what = "listing " UNSENT_DIR,
				 .run = count_files,
				 .done = on_counted };
	disk_submit(DISK_STATE, &job);
}

static unsigned unsent_files_count(void)
{
	return files.count;
}

static int unsent_files_error(void)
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

static int replace_file(const char *path, const char *bytes, size_t len)
{
	struct newfile file;
	int err = newfile_open(&file, path, "new");

	if (err != 0)
		return err;
	err = io_write_all(file.fd, bytes, len);
	if (err == 0)
		return newfile_keep(&file);
	newfile_drop(&file);
	return err;
}

static int write_check(void)
{
	static const char script[] =
		"local names = redis.call('SMEMBERS', KEYS[1])\n"
		"if #names > 0 then\n"
		"  return redis.error_reply('ERR a file is missing from the replay; ' ..\n"
		"                           'not restored: ' .. table.concat(names, ', '))\n"
		"end\n";
	struct buf text = { 0 };

	buf_printf(&text,
		   "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"
		   "*4\r\n$4\r\nEVAL\r\n$%zu\r\n%s\r\n$1\r\n1\r\n$%zu\r\n%s\r\n",
		   strlen(script), script, strlen(UNFINISHED_KEY), UNFINISHED_KEY);
	const int err = replace_file(CHECK_PATH, text.data, text.len);

	buf_free(&text);
	return err;
}

static int write_file(struct disk_job *job)
{
	const struct save *s = (struct save *)job;
	int err = make_directory();

	if (err == 0 && memmem(s->text.data, s->text.len, UNFINISHED_KEY, strlen(UNFINISHED_KEY)))
		err = write_check();
	return err != 0 ? err : replace_file(s->path, s->text.data, s->text.len);
}

static bool has_tags(const struct buf *text)
{
	static const char head[] = "*2\r\n$4\r\nECHO\r\n";

	return text->len > strlen(head) && memcmp(text->data, head, strlen(head)) == 0;
}

static void on_written(struct disk_job *job, int result)
{
	struct save *s = (struct save *)job;
	const bool is_released = result == 0 && !has_tags(&s->text);

	if (is_released)
		log_warn("writes of a former primary or of a lost disk were not applied; they are "
			 "saved in %s",
			 s->path);
	else if (result != 0 && unsent_files_error() != -result)
		log_error("cannot save the writes of a former primary in %s: %s", s->path,
			  strerror(-result));
	files.count += is_released;
	files.error = -result;
	files.failed_ms = clock_mono_ms();
	s->head.offset = result == 0 ? s->head.total : 0;
	if (role_status(s->node, ROLE_GOSSIP, 0).generation == s->generation)
		role_send(s->node, ROLE_GOSSIP, 0, CONTROL_UNSENT, &s->head, sizeof(s->head), -1);
	buf_free(&s->text);
	mem_free(s);
}

static void save(const struct node *node, struct control_unsent head)
{
	struct save *s = mem_calloc(1, sizeof(*s));
	const uint64_t now_ms = clock_real_ms();

	files.named_ms = now_ms > files.named_ms ? now_ms : files.named_ms + 1;
	s->job = (struct disk_job){ .what = "writing to " UNSENT_DIR,
				    .run = write_file,
				    .done = on_written };
	s->node = node;
	s->generation = role_status(node, ROLE_GOSSIP, 0).generation;
	s->head = head;
	s->text = files.text;
	files.text = (struct buf){ 0 };
	snprintf(s->path, sizeof(s->path), UNSENT_DIR "/%" PRIu64 "%s", files.named_ms,
		 has_tags(&s->text) ? PENDING_SUFFIX : SUFFIX);
	disk_submit(DISK_STATE, &s->job);
}

static void send_tags(const struct node *node, struct control_unsent head)
{
	const size_t at = MIN(head.offset, files.tags.len);
	const size_t len = MIN(files.tags.len - at, TAG_PIECE_BYTES);

	head.offset = at + len < files.tags.len ? at + len : 0;
	role_send_tail(node, ROLE_GOSSIP, 0, CONTROL_UNSENT, &head, sizeof(head),
		       slice_of_buf(&files.tags).ptr + at, len);
	if (head.offset == 0)
		buf_free(&files.tags);
}

/* Without a readable directory, saving a write twice is better than never merging it. */
static int collect_tags(struct disk_job *job)
{
	struct save *s = (struct save *)job;
	DIR *dir = opendir(UNSENT_DIR);

	if (dir == NULL)
		return 0;
	for (const char *name; (name = next_file(dir, PENDING_SUFFIX)) != NULL;)
		(void)read_tags(dir, name, &s->text);
	closedir(dir);
	read_released_tags(&s->text);
	return 0;
}

static int keep_tags(const uint64_t *tag, const uint64_t *end)
{
	struct buf all = { 0 };

	read_released_tags(&all);
	for (; tag < end; tag++) {
		if (!(*tag & UNSENT_TAG_OF_TERM))
			buf_append(&all, tag, sizeof(*tag));
	}
	const size_t len = MIN(all.len, RELEASED_TAG_BYTES_MAX);
	const int err = len > 0 ? replace_file(TAGS_PATH, all.data + all.len - len, len) : 0;

	buf_free(&all);
	return err;
}

/* Returns the suffix that a pending file with these tags is to have. If a node is to lead with
 * only some of its writes, the operator has to see the others. */
static const char *choose_suffix(const struct save *s, const uint64_t *tag, const uint64_t *end)
{
	bool has_all = true, has_any = false, leads = false;

	for (; tag < end && (*tag & UNSENT_TAG_OF_TERM); tag++) {
		const uint64_t present = s->term[unsent_tag_partition(*tag)];
		const bool has = present == 0 || (present & ~UNSENT_TAG_LEADS) == *tag;

		has_all &= has;
		has_any |= has;
		leads |= has && (present & UNSENT_TAG_LEADS);
	}
	if (leads)
		return has_all ? APPLIED_SUFFIX : SUFFIX;
	return has_any ? PENDING_SUFFIX : SUFFIX;
}

/* Returns 1 if the file stays pending, 0 if not, or -errno. */
static int settle_file(struct save *s, DIR *dir, const char *name)
{
	struct buf tags = { 0 };
	const bool has_commands = read_tags(dir, name, &tags);
	const uint64_t *first = (const void *)slice_of_buf(&tags).ptr;
	const uint64_t *end = first + tags.len / sizeof(*first);
	const char *suffix = choose_suffix(s, first, end);
	const bool releases = strcmp(suffix, SUFFIX) == 0;
	const int err = releases ? keep_tags(first, end) : 0;
	char target[NAME_MAX + 1];

	buf_free(&tags);
	if (err != 0 || strcmp(suffix, PENDING_SUFFIX) == 0)
		return err != 0 ? err : 1;
	snprintf(target, sizeof(target), "%.*s%s", (int)(strrchr(name, '.') - name), name, suffix);
	if ((has_commands ? renameat(dirfd(dir), name, dirfd(dir), target)
			  : unlinkat(dirfd(dir), name, 0)) != 0)
		return -errno;
	*(releases ? &s->released : &s->applied) += has_commands;
	return fsync(dirfd(dir)) == 0 ? 0 : -errno;
}

static int settle_files(struct disk_job *job)
{
	struct save *s = (struct save *)job;
	DIR *dir = opendir(UNSENT_DIR);
	int err = 0;

	if (dir == NULL)
		return 0;
	for (const char *name; (name = next_file(dir, PENDING_SUFFIX)) != NULL;) {
		const int result = settle_file(s, dir, name);

		if (result != 0 && s->text.len == 0)
			wire_put_u64(&s->text, UNSENT_TAG_OF_TERM);
		err = MIN(err, result);
	}
	closedir(dir);
	return err;
}

static void on_collected(struct disk_job *job, int result)
{
	struct save *s = (struct save *)job;

	if (s->released > 0)
		log_warn("writes of a former primary were not applied; they are saved in %u files "
			 "in " UNSENT_DIR,
			 s->released);
	if (s->applied > 0)
		log_warn("the new primary has the writes that an earlier one had rejected, so "
			 "do not replay " UNSENT_DIR "/*" APPLIED_SUFFIX);
	if (result != 0) {
		log_error("cannot save the writes of a former primary in " UNSENT_DIR ": %s",
			  strerror(-result));
		files.error = -result;
		files.failed_ms = clock_mono_ms();
	}
	files.count += s->released;
	buf_free(&files.tags);
	files.tags = s->text;
	if (role_status(s->node, ROLE_GOSSIP, 0).generation == s->generation)
		send_tags(s->node, s->head);
	mem_free(s);
}

/* On the queue of the saves, so that it finds a file that an earlier case has begun. */
static void recall(const struct node *node, struct control_unsent head, struct wire terms)
{
	struct save *s = mem_calloc(1, sizeof(*s));

	s->job = (struct disk_job){ .what = "reading " UNSENT_DIR,
				    .run = terms.left > 0 ? settle_files : collect_tags,
				    .done = on_collected };
	while (terms.left >= sizeof(uint64_t)) {
		const uint64_t tag = wire_u64(&terms);

		s->term[unsent_tag_partition(tag)] = tag;
	}
	s->node = node;
	s->generation = role_status(node, ROLE_GOSSIP, 0).generation;
	s->head = head;
	disk_submit(DISK_STATE, &s->job);
}

void unsent_files_take(const struct node *node, const struct role_status *from,
		       const struct control_message *msg)
{
	struct control_unsent head;
	const size_t len = msg->head.len - sizeof(head);

	(void)from;
	memcpy(&head, msg->payload, sizeof(head));
	if (head.total == 0) {
		if (head.offset == 0)
			recall(node, head,
			       wire_of((struct slice){ msg->payload + sizeof(head), len }));
		else
			send_tags(node, head);
		return;
	}
	if (head.offset == 0)
		buf_free(&files.text);
	if (head.offset == files.text.len && head.offset + len <= head.total &&
	    head.total <= UNSENT_TEXT_BYTES_MAX)
		buf_append(&files.text, msg->payload + sizeof(head), len);
	else
		buf_free(&files.text);
	head.offset = files.text.len;
	if (head.offset == head.total)
		save(node, head);
	else
		role_send(node, ROLE_GOSSIP, 0, CONTROL_UNSENT, &head, sizeof(head), -1);
}

void unsent_files_check_health(const struct node *node, struct health *h)
{
	if (!node->was_ready)
		return;
	if (unsent_files_error() != 0)
		health_add(h, HEALTH_UNSENT_WRITES, strerror(unsent_files_error()),
			   "a former primary or a returning member cannot catch up, because its "
			   "conflicting writes cannot be saved in " UNSENT_DIR "/");
	if (unsent_files_count() > 0)
		health_add(
			h, HEALTH_UNSENT_WRITES, amount(unsent_files_count(), "files").text,
			"writes of a former primary or of a lost disk were not applied; review the "
			"files in " UNSENT_DIR "/ of the data directory, and remove them");
}
