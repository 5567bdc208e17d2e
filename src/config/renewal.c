/* Takes renewed TLS files into use without a command.
 *
 * Programs that renew certificates write several files, one after the other, and a truncated chain
 * or list of authorities can be valid. So changed files count only when two reads in a row have
 * found the same content. They then pass the checks of a reload.
 */
#include "config-local.h"

#include <stdio.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/supervisor/disk.h"

/* Refused files are tried again after this many reads: a certificate may not be valid yet. */
enum { RETRY_READS = 6 };

struct reading {
	struct disk_job job;
	const struct node *node;
	struct settings settings;
	int bundle;
	char error[CREDENTIALS_ERROR_MAX];
};

static bool is_reading;
static int changed = -1; /* what the last read found, if that is not in use; -1 also if it failed */
static unsigned reads;   /* in a row that have found this */
static char refusal[CREDENTIALS_ERROR_MAX];

static int read_files(struct disk_job *job)
{
	struct reading *r = (struct reading *)job;

	r->bundle = certificates_read(&r->settings, r->node->dir, r->error);
	return 0;
}

static bool are_equal(int bundle, int other)
{
	return bundle < 0 || other < 0 ? bundle == other : credentials_are_equal(bundle, other);
}

static void forget_change(void)
{
	if (changed >= 0)
		close(changed);
	changed = -1;
	reads = 0;
	refusal[0] = '\0';
}

/* Takes over `bundle`, which is -1 if the files cannot be read. */
static void note_read(const struct node *node, int bundle)
{
	if (!are_equal(bundle, changed))
		forget_change();
	if (changed >= 0)
		close(changed);
	changed = bundle;
	if (are_equal(changed, node->certificates))
		forget_change();
	else if (reads++ % RETRY_READS == 1 && !node->is_stopping)
		settings_sync_submit(CHANGE_RENEWAL, 0, NULL, 0);
}

static void on_read(struct disk_job *job, int result)
{
	struct reading *r = (struct reading *)job;

	if (result == 0)
		note_read(r->node, r->bundle);
	is_reading = false;
	settings_wipe(&r->settings);
	mem_free(r);
}

void renewal_tick(const struct node *node)
{
	static uint64_t read_ms;
	const uint64_t interval_ms = 1000ull * (uint64_t)node->settings.tls_auto_reload_interval;

	if (node->certificates < 0 || interval_ms == 0 || read_ms == 0) {
		forget_change();
		read_ms = clock_mono_ms();
		return;
	}
	if (is_reading || node->is_stopping || clock_mono_ms() - read_ms < interval_ms)
		return;
	struct reading *r = mem_calloc(1, sizeof(*r));

	r->job = (struct disk_job){ .what = "reading the certificates",
				    .run = read_files,
				    .done = on_read };
	r->node = node;
	r->settings = node->settings;
	read_ms = clock_mono_ms();
	is_reading = true;
	disk_submit(DISK_CONFIG, &r->job);
}

void renewal_done(const char *error)
{
	snprintf(refusal, sizeof(refusal), "%s", error ? error : "");
}

void renewal_check_health(const struct node *node, struct health *h)
{
	(void)node;
	if (refusal[0])
		health_add(h, HEALTH_CERTIFICATE_REFUSED, refusal,
			   "changed TLS files cannot be used; the previous ones stay in use");
}
