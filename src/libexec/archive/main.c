/* bulkhead-archiver: copies the logs and checkpoints of a server that runs to an archive (ADR 24),
 * and makes a server's directory from one.
 *
 * The supervisor starts it where the setting `archive` is given. It opens the files of the log for
 * reading and nothing else of the server's, shares no memory with it, and holds no lock: whatever
 * it does or does not do, no request waits. `bulkheadctl restore` is the other way.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "archive-local.h"
#include "bulkhead/base/cmdline.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/logfile.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/base/url.h"
#include "bulkhead/ipc/service.h"
#include "bulkhead/log/names.h"

static const char usage[] =
	"usage: bulkheadctl restore --from ARCHIVE --dir DIR [--to-time TIME] [--history N]\n"
	"                           [--endpoint URL] [--region REGION] [--credentials FILE]\n"
	"                           [--jobs N] [--retries N] [--accept-data-loss]\n"
	"       bulkheadctl restore --from ARCHIVE --list ...\n"
	"\n"
	"  Creates a data directory from an archive, with the latest state or the state at\n"
	"  TIME. --list shows the archive's timelines (histories) and their time ranges.\n"
	"\n"
	"  ARCHIVE       a directory, or s3://BUCKET/PREFIX\n"
	"  DIR           created if missing; must not contain a wal directory. Run as root,\n"
	"                the files go to the owner of DIR, or to the user " SERVICE_USER " if DIR\n"
	"                is new.\n"
	"  TIME          RFC 3339, such as 2026-05-17T08:21:03Z or\n"
	"                2026-05-17T10:21:03.250+02:00, or Unix time in seconds or\n"
	"                milliseconds\n"
	"  N             a timeline from --list; default: the newest that covers TIME, or\n"
	"                else the one that ends last; required if that one was begun by a\n"
	"                server without data\n"
	"  --endpoint    S3 endpoint if not AWS, such as https://minio.example:9000\n"
	"  --region      default: $AWS_REGION, $AWS_DEFAULT_REGION or us-east-1\n"
	"  --credentials a file with aws_access_key_id and aws_secret_access_key; default:\n"
	"                the keys or the role in the AWS_* variables, or ~/.aws/credentials.\n"
	"                $AWS_PROFILE selects a profile of the file.\n"
	"  --jobs        objects fetched at once, 1 to 64; default: 8\n"
	"  --retries     per object, if the store is overloaded or unreachable; default: 8\n"
	"  --accept-data-loss\n"
	"                restore a member's archive although it lacks a partition\n"
	"  An interrupted restore resumes when it is run again with the same DIR.\n"
	"  Exit codes: 0 success; 65 archive incomplete or corrupt; 66 no such archive;\n"
	"  69 archive unreachable or access denied; 73 DIR cannot be written; 78 invalid\n"
	"  options.\n";

enum { JOBS_DEFAULT = 8, JOBS_MAX = 64, RETRIES_DEFAULT = 8, RETRIES_MAX = 1000000 };

struct options {
	bool is_restore, is_list, accepts_loss;
	bool is_staged, is_empty; /* for bulkheadctl cluster restore */
	bool is_trial, is_probe;  /* for bulkheadctl verify-backup, and for bulkheadd --check */
	struct place_options place;
	const char *dir, *time, *jobs, *retries, *compression;
	uint64_t history, interval_s, keep_s, switched_ms, rewritten_ms;
};

static _Noreturn void die_usage(void)
{
	fputs(usage, stderr);
	exit(EX_USAGE);
}

static void parse(struct options *o, int argc, char **argv)
{
	bool wants_help = false;
	const struct cmdline_option options[] = {
		{ "from", .text = &o->place.to },
		{ "dir", .text = &o->dir },
		{ "to-time", .text = &o->time },
		{ "endpoint", .text = &o->place.endpoint },
		{ "region", .text = &o->place.region },
		{ "credentials", .text = &o->place.credentials },
		{ "history", .number = &o->history, .max = UINT64_MAX },
		{ "jobs", .text = &o->jobs },
		{ "retries", .text = &o->retries },
		{ "list", .flag = &o->is_list },
		{ "empty", .flag = &o->is_empty },
		{ "accept-data-loss", .flag = &o->accepts_loss },
		{ "help", .flag = &wants_help },
		/* Only the supervisor gives these; see struct archiver. */
		{ "interval", .number = &o->interval_s, .max = UINT64_MAX },
		{ "keep", .number = &o->keep_s, .max = UINT64_MAX },
		{ "switched", .number = &o->switched_ms, .max = UINT64_MAX },
		{ "rewritten", .number = &o->rewritten_ms, .max = UINT64_MAX },
		{ "compression", .text = &o->compression },
		{ 0 },
	};
	const char *verb = argc > 1 ? argv[1] : "";

	o->is_probe = strcmp(verb, "probe") == 0;
	o->is_trial = strcmp(verb, "trial") == 0;
	o->is_staged = strcmp(verb, "stage") == 0;
	o->is_restore = o->is_trial || o->is_staged || strcmp(verb, "restore") == 0;
	const int verbs = o->is_restore || o->is_probe;

	if (cmdline_parse(argc - verbs, argv + verbs, options, NULL))
		die_usage();
	if (wants_help) {
		fputs(usage, stdout);
		exit(EX_OK);
	}
	if (((o->is_list || o->accepts_loss) && !o->is_restore) || (o->is_empty && !o->is_staged))
		die_usage();
	if ((!o->place.to[0] && !o->is_empty) || (!o->dir && !o->is_list && !o->is_probe))
		die_usage();
}

static struct moment parse_time(const char *text)
{
	struct moment moment = { UINT64_MAX, UINT64_MAX };

	if (text && !moment_parse(text, &moment)) {
		fprintf(stderr,
			"invalid time %s; expected a format like 2026-05-17T08:21:03Z, "
			"2026-05-17T10:21:03.250+02:00 or 1779006063\n",
			text);
		exit(EX_USAGE);
	}
	return moment;
}

static unsigned parse_count(const char *name, const char *text, unsigned min, unsigned max)
{
	uint64_t n;

	if (!num_parse_u64(text, strlen(text), &n) || n < min || n > max)
		fatal(EX_USAGE, "%s takes a number from %u to %u", name, min, max);
	return (unsigned)n;
}

static void take_endpoint_variable(struct place_options *place)
{
	const char *ignores = aws_variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
	const char *endpoint = aws_configured_endpoint("AWS_ENDPOINT_URL_S3");
	static char copy[PATH_MAX];

	if (strncmp(place->to, "s3://", 5) != 0 || place->endpoint[0] || !endpoint ||
	    (ignores && strcasecmp(ignores, "true") == 0))
		return;
	snprintf(copy, sizeof(copy), "%s", endpoint);
	place->endpoint = copy;
}

/* The arguments are changed in place, so that `ps` does not show a password either. */
static void hide_userinfo(const struct place_options *place)
{
	if (strncmp(place->to, "s3://", 5) == 0)
		url_mask_userinfo((char *)place->to);
	if (url_strip_userinfo((char *)place->endpoint))
		log_warn("the user and password in the S3 endpoint are ignored; credentials come "
			 "from the credentials file or the environment");
}

static void run_restore(const struct options *o)
{
	const struct moment time = parse_time(o->time);
	struct restore_request r = {
		.dir = o->dir,
		.history = o->history,
		.time_ms = time.last_ms,
		.earliest_ms = time.first_ms,
		.is_trial = o->is_trial,
		.is_staged = o->is_staged,
		.accepts_loss = o->accepts_loss,
		.jobs = o->jobs ? parse_count("--jobs", o->jobs, 1, JOBS_MAX) : JOBS_DEFAULT,
		.retries = o->retries ? parse_count("--retries", o->retries, 0, RETRIES_MAX)
				      : RETRIES_DEFAULT,
	};

	r.place = o->is_empty ? NULL : place_open(&o->place);
	if (o->is_list)
		restore_list(&r);
	else
		restore(&r);
}

/* The manifest is only read, because a running server may be writing to the same archive. */
static void probe_manifest(struct place *p)
{
	struct buf text = { 0 };
	struct manifest m = { 0 };
	int err = place_get(p, MANIFEST_NAME, &text, NULL);
	const char *why = err == 0 ? manifest_read(&m, text.data, text.len) : NULL;

	if (err != 0 && err != -ENOENT)
		fatal(EX_CONFIG, "archive: %s", place_why(p));
	if (why)
		fatal(EX_CONFIG, "the archive's manifest %s", why);
	manifest_fini(&m);
	buf_free(&text);
}

/* Does what an archiver needs to do, and leaves nothing behind. Ends the process if that fails. */
static void run_probe(const struct options *o)
{
	struct place *p = place_open(&o->place);
	struct buf written = { 0 }, read = { 0 };
	char name[OBJECT_NAME_MAX];
	uint64_t random;

	probe_manifest(p);
	rand_bytes(&random, sizeof(random));
	snprintf(name, sizeof(name), "check-%016" PRIx64, random);
	buf_append_str(&written, "Written by bulkheadd --check; it can be deleted.\n");
	if (place_put(p, name, &written, NULL) != 0 || place_get(p, name, &read, NULL) != 0 ||
	    place_remove(p, name) != 0)
		fatal(EX_CONFIG, "archive: %s", place_why(p));
	if (read.len != written.len || memcmp(read.data, written.data, read.len) != 0)
		fatal(EX_CONFIG, "archive: the store returns other data than it was given");
	buf_free(&written);
	buf_free(&read);
	place_close(p);
}

static _Noreturn void archive(const struct options *o)
{
	static struct archiver a;

	a.member.written_until_ms = UINT64_MAX;
	a.interval_ms = o->interval_s * 1000;
	a.keep_ms = o->keep_s * 1000;
	a.switched_ms = o->switched_ms;
	a.rewritten_ms = o->rewritten_ms;
	a.compresses = o->compression && strcmp(o->compression, "zstd") == 0;
	a.dir_fd = open(o->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (a.dir_fd < 0)
		fatal(EX_NOINPUT, "cannot open the directory %s: %m", o->dir);
	a.shards = log_count_shards(a.dir_fd);
	if (a.shards == 0)
		fatal(EX_NOINPUT, "there is no WAL in %s", o->dir);
	a.dir = o->dir;
	snprintf(a.name, sizeof(a.name), "%s%s%s", o->place.to, o->place.endpoint[0] ? " at " : "",
		 o->place.endpoint);
	a.place = place_open(&o->place);
	archiver_run(&a);
}

int main(int argc, char **argv)
{
	struct options o = { .place = {
				     .to = "", .endpoint = "", .region = "", .credentials = "" } };

	log_open("archiver", -1);
	logfile_follow();
	signal(SIGPIPE, SIG_IGN);
	parse(&o, argc, argv);
	take_endpoint_variable(&o.place);
	hide_userinfo(&o.place);
	if (!o.is_restore && !o.is_probe)
		archive(&o);
	log_set_level(LOG_LEVEL_WARN); /* it speaks to a person */
	if (o.is_probe)
		run_probe(&o);
	else
		run_restore(&o);
	return EX_OK;
}
