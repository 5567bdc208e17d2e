/* With `colocate = auto`, the first of these applies: none in cluster mode; the rule that the node
 * has just adopted; that of its data; the default.
 *
 * When a cluster changes its rule, one member's copy of the moved keys replaces all others
 * (crdt/relocate.c), so that member must hold every partition. A file marks a directory from its
 * first start with a replication factor until it has caught up without one.
 */
#include "colocation.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"

#include "disk/disk.h"
#include "systemd/fdstore.h"
#include "upgrade/inherit.h"

#define ADOPTED_NAME "colocate"
#define MARK_NAME "bulkhead.partial"

/* A node adopts only once, so two peers with different rules cannot keep it restarting. */
static bool has_adopted;
static bool is_marked;

bool colocation_may_adopt(const struct supervisor *sup)
{
	return sup->settings.is_auto[SETTING_ID_colocate] && !settings_is_cluster(&sup->settings) &&
	       !has_adopted;
}

bool colocation_choose(struct supervisor *sup, const char *stored)
{
	if (colocation_may_adopt(sup))
		snprintf(sup->settings.colocate, sizeof(sup->settings.colocate), "%s", stored);
	return strcmp(sup->settings.colocate, stored) != 0;
}

int colocation_hand_over(const char *rule)
{
	const int fd = memfd_create("bulkhead-colocate", MFD_CLOEXEC);
	const int err = fd < 0 ? -errno : io_write_all(fd, rule, strlen(rule));

	if (err == 0)
		inherit_note(ADOPTED_NAME, fd);
	else if (fd >= 0)
		close(fd);
	return err;
}

static void take_adopted(struct supervisor *sup)
{
	const int fd = fdstore_take(ADOPTED_NAME);
	char text[COLOCATE_TEXT_SIZE];
	struct colocate_rule rule;

	if (fd < 0)
		return;
	const ssize_t len = pread(fd, text, sizeof(text), 0);

	close(fd);
	if (len > 0 && colocate_parse(text, (size_t)len, &rule, NULL))
		has_adopted = !colocation_choose(sup, rule.value);
}

static void open_mark(const struct supervisor *sup)
{
	const bool has_factor = sup->settings.replication_factor != 0;

	if (!has_factor && log_count_shards(sup->dir_fd) == 0)
		(void)unlinkat(sup->dir_fd, MARK_NAME, 0);
	is_marked = faccessat(sup->dir_fd, MARK_NAME, F_OK, 0) == 0;
	if (is_marked || !has_factor)
		return;
	const int fd = openat(sup->dir_fd, MARK_NAME, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0 || close(fd) != 0 || fsync(sup->dir_fd) != 0)
		fatal(EX_CANTCREAT, "cannot create %s/" MARK_NAME ": %m", sup->dir);
}

void colocation_open(struct supervisor *sup)
{
	take_adopted(sup);
	open_mark(sup);
}

bool colocation_is_partial(void)
{
	return is_marked;
}

void colocation_note_caught_up(const struct supervisor *sup)
{
	if (!is_marked || sup->settings.replication_factor != 0)
		return;
	disk_remove(sup->dir_fd, MARK_NAME);
	is_marked = false;
}
