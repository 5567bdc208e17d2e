/* Finds the configured files with secrets that every local user may read. It looks again while one
 * is exposed, so that a chmod clears the condition. */
#include "config-local.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/supervisor/disk.h"

enum { EXPOSED_BYTES = 1024, AGAIN_TICKS = 5 };

struct check {
	struct disk_job job;
	struct buf paths; /* one on each line, and a NUL; a relative one is in dir */
	char exposed[EXPOSED_BYTES];
};

static char exposed[EXPOSED_BYTES];
static unsigned running;

static int run(struct disk_job *job)
{
	struct check *c = (struct check *)job;
	char *rest = NULL;
	struct stat st;

	for (char *path = strtok_r(c->paths.data, "\n", &rest); path;
	     path = strtok_r(NULL, "\n", &rest)) {
		const size_t used = strlen(c->exposed);

		if (stat(path, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IROTH))
			snprintf(c->exposed + used, sizeof(c->exposed) - used, "%s%s",
				 used > 0 ? ", " : "", path);
	}
	return 0;
}

static void on_done(struct disk_job *job, int result)
{
	struct check *c = (struct check *)job;

	if (result == 0)
		memcpy(exposed, c->exposed, sizeof(exposed));
	running--;
	buf_free(&c->paths);
	mem_free(c);
}

void secret_files_check(const struct node *node)
{
	const struct settings *s = &node->settings;
	const char *const named[] = { node->given_settings.secret_files,
				      s->aclfile,
				      s->cluster_secret_file,
				      s->tls_key_file,
				      s->tls_client_key_file,
				      s->archive_credentials,
				      s->otlp_headers_file };
	struct buf paths = { 0 };

	for (size_t i = 0; i < sizeof(named) / sizeof(named[0]); i++) {
		if (named[i][0])
			buf_printf(&paths, "%s\n", named[i]);
	}
	if (paths.len == 0 && running == 0) {
		exposed[0] = '\0';
		return;
	}
	struct check *c = mem_calloc(1, sizeof(*c));

	buf_append(&paths, "", 1);
	c->paths = paths;
	c->job = (struct disk_job){ .what = "checking the files with secrets",
				    .run = run,
				    .done = on_done };
	running++;
	disk_submit(DISK_CONFIG, &c->job);
}

void secret_files_tick(const struct node *node)
{
	static unsigned ticks;

	if (exposed[0] && running == 0 && ++ticks % AGAIN_TICKS == 0)
		secret_files_check(node);
}

void secret_files_check_health(const struct node *node, struct health *h)
{
	(void)node;
	if (exposed[0])
		health_add(h, HEALTH_SECRET_EXPOSED, exposed,
			   "every local user may read a file with secrets; run chmod o= on it");
}
