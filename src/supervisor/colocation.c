/* With `colocate = auto`, the first of these applies: none in cluster mode; the rule that the node
 * has just adopted; that of its data; the default.
 *
 * When a cluster changes its rule, one member's copy of the moved keys replaces all others
 * (crdt/relocate.c), so that member must hold every partition. Only a replication factor drops
 * partitions, and it needs the empty rule. So data with that rule counts as partial, unless a file
 * marks it as complete.
 */
#include "bulkhead/supervisor/colocation.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"
#include "bulkhead/supervisor/state_file.h"

#define ADOPTED_NAME "colocate"
#define MARK_NAME COLOCATION_MARK_NAME
#define MARK_TEXT "This node holds all partitions.\n"

/* A node adopts only once, so two peers with different rules cannot keep it restarting. */
static bool is_rule_final;
static bool is_marked, is_postponed, was_postponed;

bool colocation_may_adopt(const struct node *node)
{
	return node->settings.is_auto[SETTING_ID_colocate] &&
	       !cluster_mode(&node->settings).has_cluster_protocol && !is_rule_final;
}

void colocation_forbid_adoption(void)
{
	is_rule_final = true;
}

bool colocation_choose(struct node *node, const char *stored)
{
	if (colocation_may_adopt(node))
		snprintf(node->settings.colocate, sizeof(node->settings.colocate), "%s", stored);
	return strcmp(node->settings.colocate, stored) != 0;
}

/* A member adopts a rule only if it has no keys. Hash slots need the new rule, so they wait too. */
void colocation_postpone(struct node *node, const char *stored)
{
	struct settings *s = &node->settings;

	if (is_rule_final)
		return;
	log_warn("postponing the change to colocate '%s', because a member may lack this node's "
		 "last writes. The node refuses writes, and restarts by itself once all members "
		 "have them",
		 s->colocate);
	snprintf(s->colocate, sizeof(s->colocate), "%s", stored);
	cluster_mode_drop_slots(s);
	is_postponed = is_rule_final = true;
}

bool colocation_is_postponed(void)
{
	return is_postponed;
}

void colocation_note_postponed(void)
{
	was_postponed = true;
}

bool colocation_was_postponed(void)
{
	return was_postponed;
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

static void take_adopted(struct node *node)
{
	const int fd = fdstore_take(ADOPTED_NAME);
	char text[COLOCATE_TEXT_SIZE];
	struct colocate_rule rule;

	if (fd < 0)
		return;
	const ssize_t len = pread(fd, text, sizeof(text), 0);

	close(fd);
	if (len > 0 && colocate_parse(text, (size_t)len, &rule, NULL))
		is_rule_final = !colocation_choose(node, rule.value);
}

static void remove_mark(const struct node *node)
{
	if (is_marked && (unlinkat(node->dir_fd, MARK_NAME, 0) != 0 || fsync(node->dir_fd) != 0))
		fatal(EX_IOERR, "cannot remove %s/" MARK_NAME ": %m", node->dir);
	is_marked = false;
}

void colocation_open(struct node *node)
{
	take_adopted(node);
	is_marked = faccessat(node->dir_fd, MARK_NAME, F_OK, 0) == 0;
	if (log_count_shards(node->dir_fd) == 0)
		remove_mark(node);
}

void colocation_start(const struct node *node)
{
	colocate_use(node->settings.colocate);
	if (!cluster_mode(&node->settings).has_all_keys)
		remove_mark(node);
}

bool colocation_is_complete(void)
{
	return is_marked || colocate_current.text[0] != '\0';
}

static void on_marked(void *arg, int err)
{
	(void)arg;
	is_marked = err == 0;
}

static struct state_file mark = { .name = MARK_NAME,
				  .what = "writing " MARK_NAME,
				  .on_saved = on_marked };

void colocation_note_complete(void)
{
	if (!is_marked)
		state_file_save(&mark, MARK_TEXT, strlen(MARK_TEXT));
}
