/* A configuration can be older than the last failover, or newer: a template still names the first
 * master, while a Helm chart names the current one. Following a master replaces the data, and
 * ignoring a current one makes a second master. So a promoted server remembers the masters that it
 * has left, until they have copied its data. At a start with replicaof, it then does this:
 *
 *   the configured master   the server had a replica   it starts as
 *   is not remembered       either                     a replica of that master
 *   is remembered           no                         a master: nothing can have replaced it
 *   is remembered           yes                        a replica that does not connect
 *
 * A start that takes over the memory of a promoted server stays a master. The file's lines are:
 *
 *   partial          The data is half of a full sync. This is durable before the flush, and stays
 *                    until the WAL has all new data.
 *   from HOST PORT   The server is a replica. A start without replicaof completes partial data
 *                    from there.
 *   master           The server is a promoted master.
 *   left HOST PORT   A remembered master.
 *   followed         The server has had a replica since its promotion.
 *
 * Earlier releases wrote a NUL after `partial`.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/feed/reader.h"
#include "bulkhead/ipc/follower.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/state_file.h"

#include "jobs-local.h"

#define FILE_NAME FOLLOWER_FILE_NAME

enum {
	FILE_BYTES_MAX = 4096,
	LEFT_MAX = 8,
	ADDRESS_BYTES = sizeof(((struct settings *)0)->replicaof),
};

static struct {
	char master[ADDRESS_BYTES];         /* the one that it follows, or "" */
	char left[LEFT_MAX][ADDRESS_BYTES]; /* the oldest first */
	unsigned left_count;
	bool is_followed;
} role;

static unsigned find_left(const char *address)
{
	unsigned i = 0;

	while (i < role.left_count && strcmp(role.left[i], address) != 0)
		i++;
	return i;
}

/* Returns false if the address was not remembered. */
static bool forget_left(const char *address)
{
	const unsigned i = find_left(address);

	if (i == role.left_count)
		return false;
	memmove(role.left[i], role.left[i + 1], (size_t)(--role.left_count - i) * ADDRESS_BYTES);
	return true;
}

/* A full list keeps its oldest entries, because a template names the first master. */
static void remember_left(const char *address)
{
	if (!address[0] || find_left(address) < role.left_count)
		return;
	role.left_count -= role.left_count == LEFT_MAX;
	snprintf(role.left[role.left_count++], ADDRESS_BYTES, "%s", address);
}

static bool is_promoted(void)
{
	return !role.master[0] && (role.left_count > 0 || role.is_followed);
}

/* `master` is "" for none. */
static void set_master(const char *master)
{
	char former[ADDRESS_BYTES];

	memcpy(former, role.master, sizeof(former));
	remember_left(former);
	snprintf(role.master, sizeof(role.master), "%s", master);
	forget_left(master);
	role.is_followed &= !master[0];
}

static void (*on_partial_noted)(const struct node *node, bool is_recorded);

static void on_saved(void *arg, int err)
{
	static bool is_failing;
	void (*done)(const struct node *, bool) = on_partial_noted;
	const struct node *node = arg;

	if (err != 0 && !is_failing)
		log_error("cannot update %s/" FILE_NAME ": %s", node->dir, strerror(-err));
	is_failing = err != 0;
	on_partial_noted = NULL;
	if (done)
		done(node, err == 0);
}

static struct state_file file = { .name = FILE_NAME,
				  .what = "writing " FILE_NAME,
				  .on_saved = on_saved };

static void save(const struct node *node, bool is_partial)
{
	struct buf text = { 0 };

	if (is_partial)
		buf_append_str(&text, FOLLOWER_FILE_PARTIAL);
	if (role.master[0])
		buf_printf(&text, "from %s\n", role.master);
	if (is_promoted() && !node->settings.replicaof[0])
		buf_append_str(&text, "master\n");
	for (unsigned i = 0; i < role.left_count; i++)
		buf_printf(&text, "left %s\n", role.left[i]);
	if (role.is_followed)
		buf_append_str(&text, "followed\n");
	state_file_take(&file, &text);
}

void follower_file_note_partial(const struct node *node,
				void (*done)(const struct node *node, bool is_recorded))
{
	on_partial_noted = done;
	save(node, true);
}

void follower_file_note_master(const struct node *node)
{
	if (node->is_dir_read_only)
		return;
	on_partial_noted = NULL;
	save(node, node->clock_page->follower.is_partial);
}

void follower_file_note_role(const struct node *node)
{
	set_master(node->settings.replicaof);
	follower_file_note_master(node);
}

/* Returns true if a replica has changed what the file should say. One without a port, such as an
 * import, cannot be promoted. */
static bool note_replicas(const struct node *node)
{
	const struct feed_node feed = { .proxies = node->proxy_page, .proxy_count = node->proxies };
	char address[FEED_HOST_MAX + sizeof(" 4294967295")];
	struct feed_replica r;
	bool has_changed = false;

	for (unsigned at = 0; feed_next_replica(&feed, &at, &r);) {
		if (r.state < FEED_COPYING || r.port == 0)
			continue;
		snprintf(address, sizeof(address), "%s %u", r.host, r.port);
		has_changed |=
			(r.state == FEED_ONLINE && forget_left(address)) || !role.is_followed;
		role.is_followed = true;
	}
	return has_changed;
}

void follower_file_tick(const struct node *node)
{
	if (is_promoted() && note_replicas(node))
		follower_file_note_master(node);
}

static void resume_sync(struct node *node, const char *from)
{
	struct master_address master;

	if (!replicaof_parse(from, &master) || cluster_mode(&node->settings).is_member) {
		log_warn("the data is incomplete, because a full sync from a master was "
			 "interrupted. Clients get LOADING until another one completes, or "
			 "REPLICAOF NO ONE accepts the data");
		return;
	}
	log_warn("the full sync from %s was interrupted, so the server stays its replica; "
		 "REPLICAOF NO ONE accepts the incomplete data",
		 from);
	snprintf(node->settings.replicaof, sizeof(node->settings.replicaof), "%s", from);
}

/* Fills `role` and the flags. A missing file is like an empty one. */
static void read_file(const struct node *node, bool *ret_is_partial, bool *ret_was_master)
{
	struct buf text = { 0 };
	const int err = io_read_file(FILE_NAME, FILE_BYTES_MAX, &text);
	char *rest = NULL;

	if (err != 0 && err != -ENOENT)
		fatal(EX_IOERR, "cannot read %s/" FILE_NAME ": %s", node->dir, strerror(-err));
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '\0')
			text.data[i] = '\n';
	}
	buf_append(&text, "", 1);
	*ret_is_partial =
		strncmp(text.data, FOLLOWER_FILE_PARTIAL, strlen(FOLLOWER_FILE_PARTIAL)) == 0;
	*ret_was_master = false;
	for (char *line = strtok_r(text.data, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		if (strncmp(line, "from ", 5) == 0)
			snprintf(role.master, sizeof(role.master), "%s", line + 5);
		if (strncmp(line, "left ", 5) == 0)
			remember_left(line + 5);
		role.is_followed |= strcmp(line, "followed") == 0;
		*ret_was_master |= strcmp(line, "master") == 0;
	}
	buf_free(&text);
}

/* Applies the table above to a promoted server. Returns false if it must not connect. */
static bool choose_role(struct node *node, bool was_master)
{
	const char *configured = node->given_settings.replicaof;
	const bool is_remembered = find_left(configured) < role.left_count;

	if (!(node->is_adopted && was_master) && (!is_remembered || role.is_followed)) {
		memcpy(node->settings.replicaof, configured, ADDRESS_BYTES);
		return !is_remembered;
	}
	log_warn("replicaof %s is ignored, because REPLICAOF has left that master; remove the "
		 "setting, or run REPLICAOF %s to replace the data with the master's",
		 configured, configured);
	memset(node->settings.replicaof, 0, ADDRESS_BYTES);
	return true;
}

bool follower_file_restore(struct node *node)
{
	const char *configured = node->given_settings.replicaof;
	char *master = node->settings.replicaof;
	const bool has_data = node->is_adopted || node->settings.appendonly || loader_is_pending();
	bool is_partial, was_master, may_connect = true;

	file.arg = (void *)node;
	read_file(node, &is_partial, &was_master);
	/* After a crash, `master` is what the last REPLICAOF has set. */
	if (is_promoted() && has_data && configured[0] &&
	    (!master[0] || strcmp(master, configured) == 0))
		may_connect = choose_role(node, was_master);
	else if (role.master[0] && fdstore_is_from_upgrade() &&
		 !cluster_mode(&node->settings).is_member)
		memcpy(master, role.master, ADDRESS_BYTES);
	/* An RDB file never holds half a dataset, so a master may start from one. */
	is_partial &= master[0] || node->is_adopted ||
		      (node->settings.appendonly && !loader_is_pending());
	if (is_partial && !master[0])
		resume_sync(node, role.master);
	node->clock_page->follower.is_partial = is_partial;
	if (may_connect)
		set_master(master);
	if (master[0] || access(FILE_NAME, F_OK) == 0)
		follower_file_note_master(node);
	return may_connect;
}
