#include <errno.h>
#include <string.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/mesh/table.h"
#include "bulkhead/supervisor/state_file.h"

#include "jobs-local.h"

#define FILE_NAME "bulkhead.former-names"

enum { NAMES_MAX = 4 };

static struct buf names;

static void on_saved(void *arg, int err)
{
	const struct node *node = arg;

	if (err != 0)
		log_warn("cannot write %s/" FILE_NAME ": %s", node->dir, strerror(-err));
}

static struct state_file file = {
	.name = FILE_NAME, .what = "writing " FILE_NAME, .on_saved = on_saved, .is_tried_once = true
};

static void add(const struct settings *s, const char *name)
{
	buf_printf(&names, "%s\n", name);
	if (s->sentinel_port != 0 && s->sentinel_master_name[0] == '\0')
		log_warn("Sentinel clients may also ask for the former cluster-name %s, which new "
			 "members do not know: set sentinel-master-name to the name in use",
			 name);
}

void former_names_open(const struct node *node, const char *previous)
{
	const struct settings *s = &node->settings;
	const bool is_renamed = previous[0] != '\0' && strcmp(previous, s->cluster_name) != 0;
	struct buf text = { 0 };
	const int err = io_read_file(FILE_NAME, NAMES_MAX * MEMBERSHIP_NAME_SIZE, &text);
	unsigned count = is_renamed;

	if (err != 0 && err != -ENOENT)
		log_warn("cannot read %s/" FILE_NAME ": %s", node->dir, strerror(-err));
	buf_clear(&names);
	if (is_renamed)
		add(s, previous);
	buf_append(&text, "", 1);
	for (char *rest = text.data; err == 0 && rest && count < NAMES_MAX;) {
		const char *name = strsep(&rest, "\n");

		if (name[0] && strcmp(name, previous) != 0 && strcmp(name, s->cluster_name) != 0) {
			add(s, name);
			count++;
		}
	}
	buf_free(&text);
	file.arg = (void *)node;
	if (is_renamed)
		state_file_save(&file, names.data, names.len);
}

const struct buf *former_names(void)
{
	return &names;
}
