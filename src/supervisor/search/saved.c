/* Each save gets a new file without a name, and only the next process gets to read it. So nothing
 * stays behind however the node ends, and an image that crashes one process crashes no other.
 *
 * The file has the indexed fields. It is therefore on the disk only if the data is there too. */
#include "search/search-local.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"

#define NAME "search.saved"

static int file = -1;             /* of the last save, until a process takes it */
static uint64_t awaited_until_ms; /* 0: nobody waits for that save */

/* An empty file on the disk, opened early so that no restart waits for that. */
static struct {
	int fd;
	bool was_tried;
} next = { .fd = -1 };

static bool belongs_on_disk(const struct settings *s)
{
	return s->appendonly || settings_has_save_points(s);
}

void saved_indexes_adopt(void)
{
	file = fdstore_take(NAME);
}

static int open_next(const struct node *node)
{
	const int fd = openat(node->dir_fd, NAME,
			      O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd < 0 || unlinkat(node->dir_fd, NAME, 0) == 0)
		return fd < 0 ? -errno : fd;
	close(fd);
	return -EIO;
}

static void on_opened(const struct node *node, int result)
{
	(void)node;
	next.fd = result;
}

void saved_indexes_prepare(const struct supervisor *sup)
{
	if (next.was_tried || !belongs_on_disk(&sup->node.settings))
		return;
	next.was_tried = true;
	disk_call(DISK_BULK, &sup->node, "opening " NAME, open_next, on_opened);
}

static int take_new_file(const struct settings *s)
{
	const int fd = next.fd;

	if (fd < 0 || !belongs_on_disk(s))
		return memfd_create(NAME, MFD_CLOEXEC);
	next.fd = -1;
	next.was_tried = false;
	return fd;
}

void saved_indexes_ask(struct supervisor *sup, enum search_save reason)
{
	struct slot *search = &sup->search;

	if (search->policy.state != SLOT_UP)
		return;
	saved_indexes_pass_on(NULL);
	file = take_new_file(&sup->node.settings);
	if (file < 0) {
		log_warn("cannot create " NAME ": %m; the indexes will be built anew");
	} else {
		inherit_note(NAME, file);
		channel_send(&search->channel, CONTROL_SEARCH_FILE, NULL, 0, file);
	}
	channel_send(&search->channel, CONTROL_SEARCH_SAVE, &(uint8_t){ reason }, 1, -1);
	if (reason == SAVE_FOR_UPGRADE)
		awaited_until_ms =
			clock_mono_ms() + (uint64_t)sup->node.settings.shutdown_deadline_ms;
}

bool saved_indexes_are_awaited(const struct supervisor *sup)
{
	return sup->search.policy.state == SLOT_UP && clock_mono_ms() < awaited_until_ms;
}

void saved_indexes_on_done(struct slot *search, const struct control_message *msg)
{
	(void)search;
	(void)msg;
	awaited_until_ms = 0;
}

void saved_indexes_pass_on(struct slot *search)
{
	awaited_until_ms = 0;
	if (file < 0)
		return;
	if (search)
		channel_send(&search->channel, CONTROL_SEARCH_FILE, NULL, 0, file);
	disk_release(DISK_BULK, file);
	file = -1;
}
