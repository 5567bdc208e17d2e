# command: the command table and one file per group of commands.
noinst_LIBRARIES += src/command/libcommand.a
COMMAND_LIBS = src/command/libcommand.a src/rdb/librdb.a $(LZF_LIBS) $(EFFECT_LIBS) $(RESP_LIBS) \
	$(PCRE2_LIBS)
COMMAND_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/command
src_command_libcommand_a_SOURCES = \
	include/bulkhead/command/acl.h \
	include/bulkhead/command/channels.h \
	include/bulkhead/command/debug_protocol.h \
	include/bulkhead/command/exec.h \
	include/bulkhead/command/fingerprint.h \
	include/bulkhead/command/migrate.h \
	include/bulkhead/command/modules.h \
	include/bulkhead/command/permission.h \
	include/bulkhead/command/redis_version.h \
	include/bulkhead/command/redo.h \
	include/bulkhead/command/run.h \
	include/bulkhead/command/scope.h \
	include/bulkhead/command/script_flags.h \
	include/bulkhead/command/script_store.h \
	include/bulkhead/command/numbers.def \
	include/bulkhead/command/numbers.h \
	include/bulkhead/command/table.def \
	include/bulkhead/command/table.h \
	include/bulkhead/command/transaction.h \
	src/command/acl/acl_check.c \
	src/command/acl/acl_describe.c \
	src/command/acl/acl_local.h \
	src/command/acl/acl_rules.c \
	src/command/acl/acl_user.c \
	src/command/acl/permission.c \
	src/command/exec/exec-local.h \
	src/command/exec/exec.c \
	src/command/exec/handlers.c \
	src/command/exec/handlers.h \
	src/command/exec/redo.c \
	src/command/exec/remote.c \
	src/command/exec/remote.h \
	src/command/exec/run.c \
	src/command/exec/transaction.c \
	src/command/exec/transaction_check.c \
	src/command/exec/wait.c \
	src/command/exec/watch.c \
	src/command/exec/watch_id.h \
	src/command/generic/dump.c \
	src/command/generic/dump.h \
	src/command/generic/expire.c \
	src/command/generic/generic.c \
	src/command/generic/generic_move.c \
	src/command/generic/migrate.c \
	src/command/generic/object.c \
	src/command/generic/scan.c \
	src/command/generic/scan_cursor.h \
	src/command/generic/scope.c \
	src/command/generic/scope.h \
	src/command/generic/sort.c \
	src/command/generic/sort.h \
	src/command/generic/sort_pattern.c \
	src/command/pubsub/channels.c \
	src/command/pubsub/tracking.c \
	src/command/scripting/functions.c \
	src/command/scripting/script_flags.c \
	src/command/scripting/script_local.h \
	src/command/scripting/scripts.c \
	src/command/server/debug.c \
	src/command/server/debug_diverge.c \
	src/command/server/debug_protocol.c \
	src/command/server/resetstat.c \
	src/command/server/server.c \
	include/bulkhead/command/arg.h \
	include/bulkhead/command/queries.h \
	src/command/table/absent.c \
	src/command/table/arg.c \
	src/command/table/finders.h \
	src/command/table/fingerprint.c \
	src/command/table/keys.c \
	src/command/table/lookup.c \
	src/command/table/modules.c \
	src/command/table/numbers.c \
	src/command/table/renames.c \
	src/command/table/renames.h \
	src/command/table/table.c \
	src/command/util/collection_scan.c \
	src/command/util/pattern.h \
	src/command/util/collection_scan.h \
	src/command/util/kept_text.c \
	src/command/util/kept_text.h
src_command_libcommand_a_CPPFLAGS = $(COMMAND_CPPFLAGS)
