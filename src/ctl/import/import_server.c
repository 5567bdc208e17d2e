/* Prepares the server that gets the data: reads its limits, selects and empties its databases, and
 * suspends its expiry. im->server stands for a whole cluster once import_connect() has found
 * one. */
#include "import/import-local.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/import.h"

static bool is_refused(const struct buf *answer)
{
	return !answer || answer->data[0] == '-';
}

static uint64_t read_size(struct import *im, const char *setting, uint64_t fallback)
{
	char value[32];

	(void)client_setting(im->server, setting, value, sizeof(value));
	return value[0] ? strtoull(value, NULL, 10) : fallback;
}

static void read_limits(struct import *im)
{
	enum { HEADROOM = 4096, SMALLEST = 1 << 20 };
	struct settings defaults;
	uint64_t buffer;

	settings_init_defaults(&defaults);
	/* The server's own loader is limited only by the slab, which has power-of-two blocks. */
	if (im->is_startup) {
		const uint64_t half = read_size(im, "slab-bytes", defaults.slab_bytes) / 2;

		for (im->string_max = SMALLEST;
		     2 * im->string_max <= half && im->string_max <= INT32_MAX;)
			im->string_max *= 2;
		im->argument_max = im->request_max = im->string_max;
		im->arguments_max = UINT64_MAX;
		return;
	}
	im->string_max = read_size(im, "proto-max-bulk-len", defaults.proto_max_bulk_len);
	buffer = read_size(im, "client-query-buffer-limit", defaults.client_query_buffer_limit);
	im->arguments_max = buffer - HEADROOM;
	im->argument_max = im->arguments_max < im->string_max ? im->arguments_max : im->string_max;
	im->request_max = buffer / 2 < im->string_max ? buffer / 2 : im->string_max;
}

/* For a server whose CONFIG is disabled or renamed: a binary search with SELECT. */
static uint64_t count_databases(struct client *server)
{
	uint64_t accepted = 0, refused = INT32_MAX;
	char select[32];

	while (refused - accepted > 1) {
		const uint64_t db = (accepted + refused) / 2;

		snprintf(select, sizeof(select), "SELECT %" PRIu64, db);
		if (is_refused(client_call(server, select)))
			refused = db;
		else
			accepted = db;
	}
	(void)client_call(server, "SELECT 0");
	return refused;
}

static bool connect_server(struct import *im)
{
	char error[256];
	int code = 0;

	im->server = im->is_startup
			     ? client_adopt(STDIN_FILENO, NULL)
			     : login(im->address, im->place->user, &code, error, sizeof(error));
	if (!im->server)
		return import_fail(im, code, "%s", error);
	im->server->losses = &im->losses;
	/* The output of an import that the server has started goes to its log. */
	log_hides_user_data =
		im->is_startup &&
		strcmp(client_setting(im->server, "hide-user-data-from-log", error, sizeof(error)),
		       "yes") == 0;
	im->selected_db = 0;
	im->databases = read_size(im, "databases", 0);
	if (client_has_error(im->server, "ERR unknown command"))
		im->databases = count_databases(im->server);
	if (im->databases == 0 && !im->server->failure[0])
		return import_fail(im, EX_NOPERM, "the server rejected CONFIG GET: %.*s",
				   (int)im->server->answer.len - 3, im->server->answer.data + 1);
	read_limits(im);
	return true;
}

bool import_select(struct import *im, uint64_t db, const char **ret_why)
{
	if (!import_wants_db(im, db))
		return false;
	if (db >= im->databases) {
		*ret_why = "the server has no such database";
		return false;
	}
	if ((uint64_t)im->selected_db != db) {
		resp_write_bulk_int(client_begin(im->server, "SELECT", 1), (int64_t)db);
		client_sent(im->server, ABOUT_NOTHING, (uint32_t)db, im->server->applied, NULL, 0);
		im->selected_db = (int64_t)db;
	}
	return true;
}

bool import_flush(struct import *im)
{
	const bool is_all = im->only_db == IMPORT_DB_ALL;
	char select[32];

	/* FLUSHDB is sent only after SELECT has succeeded. */
	snprintf(select, sizeof(select), "SELECT %" PRIu64, im->only_db);
	im->selected_db = IMPORT_DB_NONE;
	if (!is_all && is_refused(client_call(im->server, select)))
		return import_fail(im, EX_UNAVAILABLE, "the server rejected %s", select);
	im->is_flush_due = false;
	if (is_all && im->flushes)
		im->keeps_libraries = false;
	const struct buf *reply = client_call(im->server, is_all ? "FLUSHALL" : "FLUSHDB");

	im->has_flushed |= !reply || !is_refused(reply);
	if (is_refused(reply) ||
	    (!im->keeps_libraries && is_refused(client_call(im->server, "FUNCTION FLUSH"))))
		return import_fail(im, EX_UNAVAILABLE, "the server could not be emptied");
	return true;
}

bool import_flush_again(struct import *im)
{
	if (!im->cluster)
		return import_flush(im); /* no other client could write */
	if (import_cluster_begin_flush(im))
		(void)import_flush(im);
	import_cluster_end_flush(im);
	return !im->failure[0];
}

/* Without an answer it is taken to. */
static bool says(struct import *im, const char *question, const char *text)
{
	const struct buf *answer = client_call(im->server, question);

	return !answer || memmem(answer->data, answer->len, text, strlen(text));
}

static bool has_keys(struct import *im)
{
	char text[32] = "keys=";

	if (im->only_db != IMPORT_DB_ALL)
		snprintf(text, sizeof(text), "db%" PRIu64 ":keys=", im->only_db);
	return says(im, "INFO keyspace", text);
}

bool import_has_data(struct import *im)
{
	return has_keys(im) || (im->keeps_libraries && im->only_db == IMPORT_DB_ALL);
}

/* Lets this connection write to reserved databases. The command has that effect although a server
 * without primaries answers it with an error. */
static bool identify_as_import(struct import *im)
{
	(void)client_call(im->server, "CRDT.IMPORT 0");
	if (!client_has_error(im->server, "NOPERM") &&
	    !client_has_error(im->server, "ERR unknown command"))
		return true;
	return import_fail(im, EX_NOPERM,
			   "this import needs the command CRDT.IMPORT; give the user "
			   "+crdt.import +config|set, and do not rename it: %s",
			   client_error(im->server));
}

static bool begin_import_mode(struct import *im, uint64_t reserved_dbs)
{
	char request[64] = ADMIN_IMPORT_MODE;

	/* The server has its own rules for the clients of a replica and during a start. */
	if (!im->is_startup) {
		if (!identify_as_import(im))
			return false;
		snprintf(request, sizeof(request), ADMIN_IMPORT_MODE " %" PRIu64, reserved_dbs);
	}
	if (im->mode_fd >= 0)
		return true;
	im->mode_fd = control_connect(im->place);
	if (im->mode_fd < 0)
		return import_fail(im, EX_UNAVAILABLE, "cannot connect to the control socket: %s",
				   strerror(errno));
	const int code = control_converse(im->mode_fd, request, stderr);

	return code == 0 ||
	       import_fail(im, EX_UNAVAILABLE, "the server refuses import mode%s",
			   code == EX_USAGE ? "; it is older than bulkheadctl, so restart it" : "");
}

/* The answer is not awaited, since only the last keys need the room. */
void import_ask_for_room(struct import *im)
{
	if (im->is_startup || im->cluster || (!im->flushes && has_keys(im)))
		return;
	im->room_fd = control_connect(im->place);
	if (im->room_fd >= 0)
		(void)send(im->room_fd, ADMIN_IMPORT_ROOM, strlen(ADMIN_IMPORT_ROOM), MSG_NOSIGNAL);
}

static bool require_empty(struct import *im)
{
	if (!im->flushes && !im->is_startup && says(im, "INFO persistence", "\nloading:1"))
		return import_fail(im, EX_TEMPFAIL,
				   "the server is still loading its data; try again later");
	if (!im->flushes && has_keys(im))
		return import_fail(
			im, EX_CANTCREAT,
			"the server is not empty, and replaying commands requires an empty one; "
			"use --flush to empty it");
	return true;
}

/* The first check spares the clients of a server that was named by mistake. The second finds what
 * clients have written just before they were shut out. */
bool import_begin_commands(struct import *im)
{
	const uint64_t dbs = im->only_db == IMPORT_DB_ALL ? UINT64_MAX : import_db_bit(im->only_db);

	if (im->selects)
		return import_fail(im, EX_DATAERR,
				   "--match and --exact need an RDB file, not an append-only file");
	if (im->has_begun_commands)
		return true;
	im->has_begun_commands = true;
	return require_empty(im) &&
	       (im->cluster ? import_cluster_take_lease(im, dbs) : begin_import_mode(im, dbs)) &&
	       require_empty(im);
}

void import_end_commands(struct import *im)
{
	char byte;

	import_cluster_end(im);
	if (im->mode_fd < 0)
		return;
	if (shutdown(im->mode_fd, SHUT_WR) == 0)
		(void)!recv(im->mode_fd, &byte, sizeof(byte), 0);
	close(im->mode_fd);
}

bool import_await_wal(struct import *im)
{
	char mode[16];
	const bool never_syncs =
		strcmp(client_setting(im->server, "appendfsync", mode, sizeof(mode)), "no") == 0;

	if ((never_syncs &&
	     is_refused(client_call(im->server, "CONFIG SET appendfsync everysec"))) ||
	    is_refused(client_call(im->server, "WAITAOF 1 0 0")) ||
	    (never_syncs && is_refused(client_call(im->server, "CONFIG SET appendfsync no"))))
		return import_fail(im, EX_IOERR, "the WAL could not be synced");
	return true;
}

/* Checked before the first write: later, the keys of other nodes would be refused one by one. */
static bool takes_all_keys(struct import *im)
{
	/* The pattern may name any key, so only a node that serves all slots accepts it. */
	const char *const probe[] = { "SORT_RO", "bulkhead:import-probe", "BY", "*" };
	const bool has_factor = read_size(im, "replication-factor", 1) != 0;

	if (!has_factor && !im->server->needs_all_slots)
		return true;
	if (client_call_args(im->server, 4, probe) && !client_has_error(im->server, "MOVED") &&
	    !client_has_error(im->server, "CROSSSLOT") &&
	    !client_has_error(im->server, "CLUSTERDOWN"))
		return true;
	return import_fail(
		im, EX_UNAVAILABLE,
		"this node serves only some of the slots; to import into all nodes, every "
		"member needs this release and writers = primary");
}

bool import_connect(struct import *im, bool is_live)
{
	if (!connect_server(im))
		return false;
	if (!im->is_startup && read_size(im, "node-id", 0) != 0) {
		if (!import_cluster_begin(im))
			return false;
		im->has_other_writers = !im->cluster;
		im->server->needs_all_slots = is_live && !im->cluster;
	}
	if (!im->cluster && !takes_all_keys(im))
		return false;
	im->evicted_before = client_info(im->server, "stats", "evicted_keys");
	im->is_flush_due = im->flushes;
	im->server->keeps_keys = im->selects;
	im->keeps_libraries = says(im, "FUNCTION LIST", "library_name");
	return true;
}
