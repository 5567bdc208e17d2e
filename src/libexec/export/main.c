/* bulkhead-export: writes the data of a server as an RDB file of Redis, from its checkpoints and
 * logs (ADR 22). It is started for one file and then ends; ipc/export.h says how.
 *
 *   open the newest checkpoints → [running: READY → order] → open the logs → [stopped: cut them]
 *   → for each shard: load some of its keys, write them, forget them (batch.c)
 *
 * No worker takes part: what it costs is the disk, a processor, and the memory that it was allowed.
 * It never changes a file of the server.
 *
 * With --snapshot it reads the workers' snapshots instead (ADR 37, 68).
 *
 * With --verify it writes nothing, and only shows that the data loads.
 *
 * With --scratch the file is only for bulkheadctl to import, so nothing is said about Redis.
 *
 * With --unsent it reads the links of a diverged node, and writes transactions (unsent.c).
 *
 * With --shards it divides the data of a server that is about to start anew (divide.c). The caller
 * has the server's lock. With --standalone too, it does so only to undo an unfinished conversion
 * (revert.c), and exits with 0 if the data is now a standalone node's. With --colocate, it
 * moves the keys for that rule, a member's as writes of --origin (crdt/relocate.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cmdline.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/log_queue.h"
#include "bulkhead/base/machine.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/ipc/unsent.h"
#include "bulkhead/ipc/version.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/newer.h"
#include "bulkhead/log/rule.h"
#include "bulkhead/mesh/table_file.h"
#include "bulkhead/rdb/indexes.h"
#include "bulkhead/rdb/rdb.h"
#include "bulkhead/sandbox/sandbox.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/vector.h"
#include "export-local.h"

enum { MARK_BYTES = 40 };
#define MEMORY_DEFAULT (1ull << 30)
#define ADVICE "Let it catch up with its peers, or export another member"

struct export
{
	const char *dir;
	const char *to; /* name of a file in it; NULL: EXPORT_OUT_FD */
	bool is_running;
	bool is_verifying; /* no RDB file: the data is only loaded and counted */
	bool is_scratch;
	bool is_reverting;   /* --standalone */
	bool is_unsent;      /* no RDB file: DIR is in unsent/ */
	bool has_lock;       /* the caller: nobody else changes the files */
	uint64_t new_shards; /* no RDB file, but logs for so many shards; 0: not so */
	const char *rule;    /* a new placement rule for those; NULL: the same */
	uint64_t origin;
	uint64_t snapshots; /* read the snapshots of this many shards; 0: read the WAL */
	uint64_t memory;    /* for data at a time */
	uint64_t spare;     /* memory that may replace temporary files */
	int to_fd;
	int dir_fd;
	unsigned shards;
	uint64_t flags; /* enum export_flag */
	uint64_t lfu_decay_minutes;
	unsigned version; /* of the RDB file */
	struct source sources[BH_SHARDS_MAX];
	struct survey surveys[BH_SHARDS_MAX];
	struct copy catalog; /* libraries and indexes, which all shards have */
};

/* ---- from where to where -------------------------------------------------------------------- */

static void open_dir(struct export *x)
{
	x->dir_fd = open(x->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (x->dir_fd < 0)
		fatal(EX_NOINPUT, "cannot open the directory %s: %m", x->dir);
}

static void count_shards(struct export *x)
{
	log_refuse_unreadable(x->dir_fd, x->dir, EX_NOINPUT);
	x->shards = log_count_shards(x->dir_fd);
	if (x->shards == 0)
		fatal(EX_NOINPUT,
		      "there is no WAL in %s: a stopped server that ran with appendonly = no has "
		      "only the RDB file of its last save, if any",
		      x->dir);
}

static void await_replica(void)
{
	char ready = EXPORT_READY;
	if (io_write_all(EXPORT_ORDERS_FD, &ready, 1) != 0 ||
	    read(EXPORT_ORDERS_FD, &ready, 1) != 1)
		exit(EX_IOERR); /* nobody wants it any more */
}

static void take_order(struct export *x)
{
	const char ready = EXPORT_READY;
	struct export_order order;
	size_t got = 0;
	if (x->snapshots == 0 && io_write_all(EXPORT_ORDERS_FD, &ready, 1) != 0)
		exit(EX_IOERR); /* nobody wants it any more */
	while (got < sizeof(order)) {
		const ssize_t n = TEMP_FAILURE_RETRY(
			read(EXPORT_ORDERS_FD, (char *)&order + got, sizeof(order) - got));
		if (n <= 0)
			exit(EX_IOERR);
		got += (size_t)n;
	}
	if (order.abi != BH_ABI || order.shards != x->shards)
		fatal(EX_CONFIG, "bulkhead-export" VERSION_MISMATCH);
	x->flags |= order.flags;
	for (unsigned i = 0; i < x->shards; i++)
		x->sources[i].limit = order.position[i];
}

/* A server that begins now leaves alone what was opened, so the lock is not held for longer. */
static int lock_stopped(const struct export *x)
{
	int fd = openat(x->dir_fd, SERVER_LOCK_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0 && errno != ENOENT)
		fatal(EX_NOPERM, "cannot open %s/%s: %m", x->dir, SERVER_LOCK_NAME);
	if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0)
		fatal(EX_TEMPFAIL,
		      "a server is running in %s, but its control socket does not answer", x->dir);
	return fd;
}

/* A snapshot has names only in the data directory. If it is elsewhere, that disk has failed. */
static bool is_dir_usable(const struct export *x)
{
	struct stat st;
	return x->snapshots == 0 || (fstat(x->sources[0].file.fd, &st) == 0 && st.st_nlink > 0);
}

static uint64_t file_bytes(const struct export *x)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < x->shards; i++)
		bytes += source_bytes(&x->sources[i]);
	return bytes;
}

static void open_temp_files(const struct export *x)
{
	const uint64_t bytes = file_bytes(x);
	temp_open(is_dir_usable(x) ? x->dir : NULL, bytes, x->spare);
	temp_heap_install(x->memory);
	spool_configure(x->memory / 2 / BATCH_PARTS_MAX, bytes);
}

/* Everything is open. What comes now was written by workers. */
static void shut_in(struct export *x)
{
	if (x->to)
		x->to_fd = file_begin(x->dir_fd, x->dir, x->to, x->snapshots != 0);
	open_temp_files(x);
	sandbox_enter_exporter();
}

/* Such an export would look like a good backup, and might replace the dump that failed to load. */
static void refuse_incomplete(const struct export *x)
{
	bool has_files = false;
	for (unsigned i = 0; i < x->shards; i++)
		has_files |= x->sources[i].files.last > 0;
	if (!has_files || faccessat(x->dir_fd, WAL_LOADING_PATH, F_OK, 0) == 0)
		fatal(EX_NOINPUT, "nothing to export: no server has completed its start in %s",
		      x->dir);
}

/* A member can be without partitions while it copies them from a peer. An export of its files
 * would look like a good backup, so it fails instead. */
static void refuse_lacking_member(const char *dir)
{
	static struct member_table table;
	if (!membership_read(dir, &table))
		return;
	if (table.data_state != DATA_WHOLE)
		fatal(EX_DATAERR,
		      "this node lacks data: it is in the middle of a state sync. " ADVICE);
	partset_join(&table.dropped, &table.lost);
	if (!partset_is_empty(&table.dropped))
		fatal(EX_DATAERR,
		      "this node lacks data: it awaits a copy of %u of its partitions. " ADVICE,
		      partset_count(&table.dropped));
}

static void open_sources(struct export *x)
{
	open_dir(x);
	count_shards(x);
	log_refuse_newer(x->dir_fd, x->dir);
	int lock = x->is_running || x->has_lock ? -1 : lock_stopped(x);
	for (unsigned i = 0; i < x->shards; i++)
		source_open(&x->sources[i], x->dir_fd, i, x->is_running);
	if (x->is_running)
		take_order(x);
	(void)wal_use_rule(x->dir_fd);
	for (unsigned i = 0; i < x->shards; i++)
		source_open_log(&x->sources[i]);
	if (x->is_running)
		close(EXPORT_HOLD_FD);
	int escrow = x->is_running ? -ENOENT
				   : log_open_name(x->dir_fd, LOG_DIR "/" ESCROW_NAME, O_RDONLY);
	if (x->new_shards == 0) {
		refuse_incomplete(x);
		refuse_lacking_member(x->dir);
		shut_in(x);
	} else {
		divide_limit_memory(x->dir, file_bytes(x), x->memory);
	}
	if (!x->is_running)
		cut_logs(x->sources, x->shards, escrow);
	if (lock >= 0)
		close(lock);
}

/* An export to a client does not need the server's directory, whose disk may have failed. */
static void open_snapshots(struct export *x)
{
	x->shards = (unsigned)x->snapshots;
	for (unsigned i = 0; i < x->shards; i++)
		source_open_snapshot(&x->sources[i], i);
	if (x->to) {
		open_dir(x);
	} else {
		log_queue_start_for_logfile();
		log_set_level(LOG_LEVEL_WARN); /* a pending line would keep it from exiting */
		take_order(x);
	}
	shut_in(x);
}

/* ---- the file ------------------------------------------------------------------------------- */

/* Which keys may be evicted does not matter here. */
static enum evict_policy policy_of(const struct export *x)
{
	if (x->flags & EXPORT_LRU)
		return EVICT_ALLKEYS_LRU;
	return x->flags & EXPORT_LFU ? EVICT_ALLKEYS_LFU : EVICT_NONE;
}

/* Reads all files once, so that corruption is found before anything is written. */
static void survey_shards(struct export *x)
{
	batch_configure(x->memory / 2, policy_of(x), (unsigned)x->lfu_decay_minutes);
	for (unsigned i = x->flags & EXPORT_ONLY_LIBRARIES ? 1 : x->shards; i-- > 0;) {
		copy_begin(&x->catalog, COPY_OF_CATALOG, source_bytes(&x->sources[i]));
		survey_shard(&x->surveys[i], &x->sources[i], &x->catalog);
		if (!x->is_verifying && x->catalog.sh.arena->root->member.is_partial)
			fatal(EX_DATAERR,
			      "this node lacks data: it has a part of a peer's state. " ADVICE);
		if (i > 0)
			copy_end(&x->catalog);
	}
}

/* Valkey has no idempotency records. */
static unsigned version_of_shard(struct export *x, unsigned shard)
{
	struct output o;
	if (!x->surveys[shard].may_need_newer_version)
		return RDB_VERSION_WRITTEN;
	output_begin(&o, -1, RDB_VERSION_IDMP);
	keys_write(&x->surveys[shard].all, &o);
	output_end(&o);
	if (o.save.has_idmp && (!(x->flags & EXPORT_VALKEY) || (x->flags & EXPORT_FOR_REPLICA)))
		return RDB_VERSION_IDMP;
	if (!o.save.has_field_ttls)
		return RDB_VERSION_WRITTEN;
	return x->flags & EXPORT_VALKEY ? RDB_VERSION_VALKEY : RDB_VERSION_FIELD_TTL;
}

/* Returns the oldest version that can hold the data, because more servers load it. */
static unsigned choose_version(struct export *x)
{
	unsigned version = RDB_VERSION_WRITTEN;
	if (x->flags & EXPORT_ONLY_LIBRARIES)
		return version;
	for (unsigned i = 0; i < x->shards && version < RDB_VERSION_IDMP; i++) {
		const unsigned needed = version_of_shard(x, i);
		version = needed > version ? needed : version;
	}
	return version;
}

static uint64_t write_file(struct export *x, int fd, const char *now)
{
	struct output o;
	const bool has_keys = !(x->flags & EXPORT_ONLY_LIBRARIES);
	output_begin(&o, fd, x->version);
	rdb_save_aux(&o.save, "ctime", now);
	if (has_keys)
		output_indexes(&o, &x->catalog.sh);
	output_libraries(&o, &x->catalog.sh);
	for (unsigned i = 0; i < x->shards && has_keys; i++)
		keys_write(&x->surveys[i].all, &o);
	/* A bug, but no reason to lose a save: Bulkhead and Redis 7.4 load such a file. */
	if (o.save.has_field_ttls && x->version == RDB_VERSION_WRITTEN)
		log_error("the RDB file has field TTLs, but its header states an older version");
	if (o.has_indexes && fd >= 0 && !x->to && !(x->flags & EXPORT_FOR_REPLICA))
		log_warn(RDB_INDEXES_WARNING);
	output_end(&o);
	return o.bytes;
}

static void put(const char *text, size_t len)
{
	int err = io_write_all(EXPORT_OUT_FD, text, len);
	if (err != 0)
		exit(EX_IOERR); /* nobody reads it any more */
}

/* With what the order wants around it. */
static uint64_t write_out(struct export *x, const char *now)
{
	char head[MARK_BYTES + 16], mark[MARK_BYTES + 1] = "";
	uint8_t random[MARK_BYTES / 2];
	int len = 0;
	if (x->flags & EXPORT_MARKED) {
		rand_bytes(random, sizeof(random));
		num_format_hex(mark, random, sizeof(random));
		len = snprintf(head, sizeof(head), "$EOF:%s\r\n", mark);
	} else if (x->flags & EXPORT_COUNTED) {
		len = snprintf(head, sizeof(head), "$%" PRIu64 "\r\n", write_file(x, -1, now));
	}
	put(head, (size_t)len);
	uint64_t bytes = write_file(x, EXPORT_OUT_FD, now);
	put(mark, strlen(mark));
	return bytes;
}

static uint64_t write_to_name(struct export *x, const char *now)
{
	uint64_t bytes = write_file(x, x->to_fd, now);
	file_end(x->to);
	return bytes;
}

static void write_all(struct export *x)
{
	char now[24];
	uint64_t begun_ms = clock_mono_ms();
	snprintf(now, sizeof(now), "%" PRIu64, clock_real_ms() / 1000);
	if (x->flags & EXPORT_FOR_REPLICA)
		await_replica();
	survey_shards(x);
	x->version = choose_version(x);
	if (x->version == RDB_VERSION_FIELD_TTL && !x->is_scratch)
		log_warn("hashes have field TTLs, so the RDB file needs Redis 7.4 or later; for "
			 "Valkey 9, use bulkheadctl export --format valkey");
	if (x->version == RDB_VERSION_IDMP && !x->is_scratch)
		log_warn("streams use IDMP, so the RDB file needs Redis 8.6 or later; bulkheadctl "
			 "export --format valkey leaves their idempotency records out");
	uint64_t bytes = x->to ? write_to_name(x, now) : write_out(x, now);
	log_info("exported %" PRIu64 " bytes in %" PRIu64 " ms", bytes, clock_mono_ms() - begun_ms);
}

/* A shard that fits is loaded as by recovery, which also checks its key count and metadata. */
static void verify_shard(struct export *x, struct output *o, unsigned shard)
{
	static struct copy copy;
	const struct source *s = &x->sources[shard];
	if (source_bytes(s) * MEMORY_PER_BYTE > x->memory) {
		keys_write(&x->surveys[shard].all, o);
		return;
	}
	copy_begin(&copy, COPY_OF_BATCH, source_bytes(s));
	copy_add(&copy, s, 0, BH_PARTITIONS - 1);
	output_keys(o, &copy.sh);
	copy_end(&copy);
}

static void verify(struct export *x)
{
	struct output o;
	char text[64];
	output_begin(&o, -1, RDB_VERSION_FIELD_TTL);
	survey_shards(x);
	for (unsigned i = 0; i < x->shards; i++)
		verify_shard(x, &o, i);
	output_end(&o);
	put(text, (size_t)snprintf(text, sizeof(text), "Loaded %" PRIu64 " keys.\n", o.keys));
}

/* Each shard's WAL counts to its end: a part of a transaction is worth more than none. */
static int export_unsent(struct export *x)
{
	open_dir(x);
	count_shards(x);
	(void)wal_use_rule(x->dir_fd);
	for (unsigned i = 0; i < x->shards; i++) {
		source_open(&x->sources[i], x->dir_fd, i, false);
		source_open_log(&x->sources[i]);
	}
	unsent_open(x->dir_fd, x->dir, x->memory);
	shut_in(x);
	return unsent_export(x->sources, x->shards) ? EX_OK : UNSENT_EXIT_INCOMPLETE;
}

static void parse(struct export *x, int argc, char **argv)
{
	const struct cmdline_option options[] = {
		{ "running", .flag = &x->is_running },
		{ "stopped", .flag = &x->has_lock },
		{ "verify", .flag = &x->is_verifying },
		{ "scratch", .flag = &x->is_scratch },
		{ "standalone", .flag = &x->is_reverting },
		{ "unsent", .flag = &x->is_unsent },
		{ "to", .text = &x->to },
		{ "colocate", .text = &x->rule },
		{ "memory", .number = &x->memory, .min = 1, .max = UINT64_MAX },
		{ "spare", .number = &x->spare, .max = UINT64_MAX },
		{ "shards", .number = &x->new_shards, .min = 1, .max = BH_SHARDS_MAX },
		{ "origin", .number = &x->origin, .max = NODE_ID_MAX },
		{ "snapshot", .number = &x->snapshots, .min = 1, .max = BH_SHARDS_MAX },
		{ "flags", .number = &x->flags, .max = UINT32_MAX },
		{ "lfu-decay", .number = &x->lfu_decay_minutes, .max = INT_MAX },
		{ 0 },
	};
	const char *error = cmdline_parse(argc, argv, options, &x->dir);
	if (error)
		fatal(EX_USAGE, "%s", error);
	if (!x->dir || ((x->is_reverting || x->rule) && x->new_shards == 0))
		fatal(EX_USAGE,
		      "usage: bulkhead-export [--running | --stopped] [--memory BYTES]\n"
		      "                       [--spare BYTES] [--snapshot SHARDS]\n"
		      "                       [--flags N] [--lfu-decay MINUTES] DIR [--to NAME]\n"
		      "       bulkhead-export --stopped --shards N [--standalone] DIR\n"
		      "       bulkhead-export --stopped --shards N --colocate RULE\n"
		      "                       --origin N DIR\n"
		      "       bulkhead-export --verify DIR\n"
		      "       bulkhead-export --unsent DIR\n"
		      "(started by bulkheadd and bulkheadctl)");
}

/* All files of the logs are open at a time. */
static void raise_open_files(void)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
}

int main(int argc, char **argv)
{
	static struct export x = { .memory = MEMORY_DEFAULT, .spare = UINT64_MAX };
	region_require_window();
	log_open("export", -1);
	signal(SIGPIPE, SIG_IGN);
	raise_open_files();
	if (argc == 2 && strcmp(argv[1], RESHARD_BUILDER_OPTION) == 0)
		builder_run();
	if (machine_memory_bytes() / 2 < x.memory)
		x.memory = machine_memory_bytes() / 2;
	parse(&x, argc, argv);
	if (!x.is_running && !x.has_lock)
		log_set_level(LOG_LEVEL_WARN); /* it speaks to a person */
	if (x.is_unsent)
		return export_unsent(&x);
	if (x.snapshots != 0)
		open_snapshots(&x);
	else
		open_sources(&x);
	const unsigned new_shards = (unsigned)x.new_shards;
	if (x.is_reverting)
		return revert_conversion(x.dir_fd, x.sources, x.shards, new_shards) ? EX_OK
										    : EX_CONFIG;
	if (x.rule)
		divide_by_rule(x.dir_fd, x.sources, x.shards, new_shards, x.rule,
			       (unsigned)x.origin);
	else if (new_shards != 0)
		divide(x.dir_fd, x.sources, x.shards, new_shards, NULL);
	else if (x.is_verifying)
		verify(&x);
	else
		write_all(&x);
	return EX_OK;
}
