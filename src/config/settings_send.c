/* Each process gets a sealed memfd, its blob, with the "name = value" lines that it needs to know:
 * a worker never sees a password. Behind them and a NUL, proxies find the users. A proposal has
 * only the users that it changes. All of them go to a proxy that starts, and after a rollback. */
#include "config-local.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/users.h"

enum { INDEXES = MAX(BH_SHARDS_MAX, BH_PROXIES_MAX) };

/* Sealed memfds; -1: none. Gossip and search get the workers'. */
struct blobs {
	int proxy, worker;
};

/* The proxies' blob in force has all users, so it exists only while it is being sent. */
static struct blobs in_force = { -1, -1 }, proposed = { -1, -1 };
static uint64_t sent[ROLE__COUNT][INDEXES]; /* the generation that each process was told last */
static bool holds_logins;                   /* USERS_AWAITED */

/* Returns a blob with the settings for `roles`, or a negative errno. Unless `users` is NULL, they
 * follow after a NUL and `mark`. */
static int open_blob(const struct settings *s, unsigned roles, const char *mark,
		     const struct buf *users)
{
	const unsigned seals = F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE;
	struct buf text;
	int fd = memfd_create("bulkhead-settings", MFD_CLOEXEC | MFD_ALLOW_SEALING), err;

	if (fd < 0)
		return -errno;
	buf_init(&text);
	settings_encode(s, roles, &text);
	if (users) {
		buf_append(&text, "", 1);
		buf_append_str(&text, mark);
		buf_append(&text, users->data, users->len);
	}
	err = io_write_all(fd, text.data, text.len);
	buf_wipe(&text);
	/* It may hold a password: nobody opens it again through /proc. */
	if (err == 0 && (fcntl(fd, F_ADD_SEALS, seals) != 0 || fchmod(fd, 0) != 0))
		err = -errno;
	/* Readers share this file position. */
	if (err == 0 && lseek(fd, 0, SEEK_SET) != 0)
		err = -errno;
	if (err != 0) {
		close(fd);
		return err;
	}
	return fd;
}

static int open_worker_blob(const struct settings *s)
{
	return open_blob(s, SETTING_ROLE_WORKER | SETTING_ROLE_GOSSIP, NULL, NULL);
}

static void close_blob(int *blob)
{
	if (*blob >= 0)
		close(*blob);
	*blob = -1;
}

static void send_blob(const struct node *node, enum role role, uint32_t index,
		      const struct blobs *blobs, uint64_t generation)
{
	const struct control_config msg = { .config_generation = generation };

	sent[role][index] = generation;
	role_send(node, role, index, CONTROL_CONFIG, &msg, sizeof(msg),
		  role == ROLE_PROXY ? blobs->proxy : blobs->worker);
}

/* ---- the settings in force ---- */

void settings_send_renew(const struct node *node)
{
	if (in_force.worker < 0)
		holds_logins = users_wait_holds_logins(node);
	close_blob(&in_force.proxy);
	close_blob(&in_force.worker);
	in_force.worker = open_worker_blob(&node->settings);
	if (in_force.worker < 0)
		fatal(EX_OSERR, "cannot create the settings blob: %s", strerror(-in_force.worker));
}

bool settings_send_prepare(const struct node *node, uint32_t proxy)
{
	char why[SLOT_REASON_MAX];

	if (in_force.proxy < 0)
		in_force.proxy = open_blob(&node->settings, SETTING_ROLE_PROXY,
					   holds_logins ? USERS_AWAITED : "", &node->users);
	if (in_force.proxy >= 0)
		return true;
	snprintf(why, sizeof(why), "cannot send it the settings: %s", strerror(-in_force.proxy));
	role_fail(node, ROLE_PROXY, proxy, why);
	return false;
}

void settings_send_greet(const struct node *node, enum role role, uint32_t index)
{
	send_blob(node, role, index, &in_force, node->settings_generation);
	close_blob(&in_force.proxy);
	certificates_send(node, role, index);
}

void settings_send_converge(const struct node *node)
{
	struct role_status p;

	roles_each(p, i, node)
	{
		if (p.is_granted && sent[p.role][p.index] != node->settings_generation &&
		    (p.role != ROLE_PROXY || settings_send_prepare(node, p.index)))
			send_blob(node, p.role, p.index, &in_force, node->settings_generation);
	}
	close_blob(&in_force.proxy);
}

bool settings_send_admit_logins(const struct node *node)
{
	if (!holds_logins || users_wait_holds_logins(node))
		return false;
	holds_logins = false;
	close_blob(&in_force.proxy);
	return true;
}

/* ---- a proposal ---- */

int settings_send_stage(const struct settings *next, bool is_of_users, const char *mark,
			const struct buf *patch)
{
	proposed.proxy = open_blob(next, SETTING_ROLE_PROXY, mark, patch);
	if (proposed.proxy < 0 || is_of_users)
		return MIN(proposed.proxy, 0);
	const int worker = open_worker_blob(next);

	if (worker < 0)
		close_blob(&proposed.proxy);
	proposed.worker = worker;
	return MIN(worker, 0);
}

bool settings_send_propose(const struct node *node, const struct role_status *process,
			   uint64_t generation)
{
	if (process->role != ROLE_PROXY && proposed.worker < 0) {
		sent[process->role][process->index] = generation; /* nothing changes for it */
		return false;
	}
	/* Nothing waits for gossip and search, which are told only the outcome. */
	if (!process->is_granted || !role_is_essential(process->role))
		return false;
	send_blob(node, process->role, process->index, &proposed, generation);
	return true;
}

void settings_send_settle(bool is_accepted)
{
	if (is_accepted && proposed.worker >= 0) {
		close_blob(&in_force.worker);
		in_force.worker = proposed.worker;
		proposed.worker = -1;
	}
	close_blob(&in_force.proxy);
	close_blob(&proposed.proxy);
	close_blob(&proposed.worker);
}
