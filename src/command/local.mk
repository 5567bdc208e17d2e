# command: the command table and one file per group of commands.
noinst_LIBRARIES += src/command/libcommand.a
COMMAND_LIBS = src/command/libcommand.a src/search/schema/libschema.a src/rdb/librdb.a $(LZF_LIBS) $(EFFECT_LIBS) $(RESP_LIBS) \
	$(PCRE2_LIBS)
COMMAND_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/command
src_command_libcommand_a_SOURCES = \
	src/command/acl/acl_check.c \
	src/command/acl/acl_describe.c \
	src/command/acl/acl_edit.c \
	src/command/acl/acl_prefix.c \
	src/command/acl/acl_rules.c \
	src/command/acl/acl_user.c \
	src/command/acl/acl_within.c \
	src/command/acl/permission.c \
	src/command/exec/copies.c \
	src/command/exec/delegation.c \
	src/command/exec/exec.c \
	src/command/exec/handlers.c \
	src/command/exec/overtaken.c \
	src/command/exec/redo.c \
	src/command/exec/remote.c \
	src/command/exec/run.c \
	src/command/exec/transaction.c \
	src/command/exec/transaction_check.c \
	src/command/exec/wait.c \
	src/command/exec/watch.c \
	src/command/generic/dump.c \
	src/command/generic/expire.c \
	src/command/generic/generic.c \
	src/command/generic/generic_move.c \
	src/command/generic/migrate.c \
	src/command/generic/object.c \
	src/command/generic/scan.c \
	src/command/generic/scope.c \
	src/command/generic/sort.c \
	src/command/generic/sort_pattern.c \
	src/command/pubsub/channels.c \
	src/command/pubsub/tracking.c \
	src/command/scripting/functions.c \
	src/command/scripting/library_versions.c \
	src/command/scripting/script_flags.c \
	src/command/scripting/scripts.c \
	src/command/server/debug.c \
	src/command/server/debug_diverge.c \
	src/command/server/debug_protocol.c \
	src/command/server/resetstat.c \
	src/command/server/server.c \
	src/command/table/absent.c \
	src/command/table/arg.c \
	src/command/table/fingerprint.c \
	src/command/table/keys.c \
	src/command/table/lookup.c \
	src/command/table/modules.c \
	src/command/table/numbers.c \
	src/command/table/renames.c \
	src/command/table/table.c \
	src/command/util/collection_scan.c \
	src/command/util/kept_text.c
src_command_libcommand_a_CPPFLAGS = $(COMMAND_CPPFLAGS)
