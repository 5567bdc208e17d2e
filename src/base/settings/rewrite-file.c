/* Replacing the configuration file in one step (base/newfile.h). Supervisor only. */
#include "settings-local.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/newfile.h"

/* Gives the new file the owner and mode of the old one, before it has any content. Only root can
 * give a file away: otherwise it becomes ours, and no other group inherits the old one's access.
 * Other users lose theirs if the file has secrets. */
static int take_over_rights(int fd, const struct stat *old, bool has_secrets)
{
	mode_t mode = old->st_mode & (has_secrets ? 07770 : 07777);
	struct stat st;

	if (fchown(fd, old->st_uid, old->st_gid) != 0)
		(void)!fchown(fd, (uid_t)-1, old->st_gid);
	if (fstat(fd, &st) != 0)
		return -errno;
	if (st.st_uid != old->st_uid)
		mode |= S_IRUSR | S_IWUSR;
	if (st.st_gid != old->st_gid)
		mode = (mode & ~(mode_t)S_IRWXG) | (mode & S_IRWXO) << 3;
	return fchmod(fd, mode) == 0 ? 0 : -errno;
}

/* `path` is absolute and has no symbolic link in it. */
static int replace_file(const char *path, const struct buf *text, bool has_secrets)
{
	struct newfile f;
	struct stat old;
	char pid[24];
	int error;
	bool is_new = stat(path, &old) != 0;

	if (is_new && errno != ENOENT)
		return -errno;
	snprintf(pid, sizeof(pid), "%ld", (long)getpid());
	error = newfile_open(&f, path, pid);
	if (error != 0)
		return error;
	if (!is_new)
		error = take_over_rights(f.fd, &old, has_secrets);
	if (error == 0)
		error = io_write_all(f.fd, text->data, text->len);
	if (error == 0)
		return newfile_keep(&f);
	newfile_drop(&f);
	return error;
}

int settings_replace_file(const char *path, const struct buf *text)
{
	char real[PATH_MAX], dir[PATH_MAX];
	const char *slash = strrchr(path, '/');

	if (realpath(path, real))
		return replace_file(real, text, true);
	if (errno != ENOENT)
		return -errno;
	snprintf(dir, sizeof(dir), "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
	if (!realpath(dir, real))
		return -errno;
	if (strlen(real) + strlen(slash ? slash : path) + 2 > sizeof(real))
		return -ENAMETOOLONG;
	strcat(real, "/");
	strcat(real, slash ? slash + 1 : path);
	return replace_file(real, text, true);
}

/* The file's text brought up to date. */
static bool rewrite(const struct settings *s, const struct buf *users, const struct buf *old,
		    struct buf *text, char reason[SETTINGS_REASON_MAX])
{
	struct buf rest = { 0 };
	bool is_good = settings_rewrite(s, old->data, old->len, users ? &rest : text, reason);

	if (is_good && users && !settings_rewrite_users(users, &rest, text))
		is_good = settings_refuse(reason, "a user's rules are too long for a line of a "
						  "configuration file: use an ACL file (aclfile)");
	buf_wipe(&rest);
	return is_good;
}

static bool has_any_secret(const struct settings *s)
{
	int id = 0;

	while (id < SETTINGS_COUNT && !settings_has_secret(s, id))
		id++;
	return id < SETTINGS_COUNT;
}

bool settings_rewrite_file(const struct settings *s, const struct buf *users, const char *path,
			   char reason[SETTINGS_REASON_MAX])
{
	char real[PATH_MAX];
	struct buf old, text;
	int error;
	bool is_good;

	if (!realpath(path, real))
		return settings_refuse(reason, "%.256s: %s", path, strerror(errno));
	buf_init(&old);
	buf_init(&text);
	error = io_read_file(real, SETTINGS_FILE_MAX, &old);
	if (error == 0 && settings_is_redis_syntax(old.data, old.len))
		is_good = settings_rewrite_redis(s, users, path, &old, &text, reason);
	else
		is_good = error == 0 && rewrite(s, users, &old, &text, reason);
	if (is_good && (old.len != text.len || memcmp(old.data, text.data, old.len) != 0))
		error = replace_file(real, &text, users || has_any_secret(s));
	if (error != 0)
		is_good = settings_refuse(reason, "%.256s: %s", path, strerror(-error));
	buf_wipe(&old);
	buf_wipe(&text);
	return is_good;
}
