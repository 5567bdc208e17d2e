/* The successor does not know the files as they were before. So this process reads them, and runs
 * the resolver as the successor's start will. */
#include "config-local.h"

#include <string.h>

/* As the last check has read them. They may be valid only for the successor, and so unknown. */
static struct {
	bool are_known;
	struct settings settings;
	struct buf users;
} files;

/* The reads in progress. They end in this order. */
static struct buf readers;

struct reader {
	const struct node *node;
	edits_fn done;
	uint64_t tag;
};

static void on_read(const char *error, const struct config_loaded *loaded)
{
	struct reader reader;

	memcpy(&reader, readers.data, sizeof(reader));
	buf_consume(&readers, sizeof(reader));
	files.are_known = !error;
	if (!error) {
		files.settings = *loaded->settings;
		users_copy(&files.users, loaded->users);
	}
	reader.done(reader.node, reader.tag);
}

void edits_read(struct node *node, edits_fn done, uint64_t tag)
{
	const struct reader reader = { node, done, tag };

	buf_append(&readers, &reader, sizeof(reader));
	config_files_run(node, CONFIG_FILES_LOAD, on_read);
}

/* The caller calls config_outcome_fini() in either case. */
static bool foresee(const struct node *node, struct config_outcome *ret)
{
	const struct config_inputs in = { .event = CONFIG_START,
					  .base = { &node->given_settings, &node->given_users },
					  .running = { &node->settings, &node->users },
					  .files = { &files.settings, &files.users },
					  .history = replicated_users_history(node) };

	*ret = (struct config_outcome){ 0 };
	return files.are_known && config_resolve(&in, ret);
}

bool edits_drop_wal(const struct node *node)
{
	struct config_outcome out;
	const bool drops = foresee(node, &out) && !out.settings.appendonly;

	config_outcome_fini(&out);
	return drops;
}

void edits_audit(const struct node *node)
{
	struct config_outcome out;

	if (!node->settings.audit_log[0])
		return;
	/* In this order, an edit that removes audit-log is recorded too. */
	if (foresee(node, &out))
		config_report_audit("files", &files.settings, &node->given_settings, &out.patch);
	else
		audit_log_add(&(struct audit_event){
			.kind = AUDIT_CHANGE, .result = AUDIT_UNKNOWN, .action = "files" });
	config_outcome_fini(&out);
}
