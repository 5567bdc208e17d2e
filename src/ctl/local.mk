# ctl: bulkheadctl.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/ctl/libctl.a
CTL_LIBS = src/ctl/libctl.a src/net/libnet.a src/metrics/libmetrics.a src/log/liblog.a $(TLS_LIBS) $(COMMAND_LIBS) $(RDB_LIBS) \
	$(RESP_LIBS) $(IPC_LIBS) $(JANSSON_LIBS) $(ZLIB_LIBS) $(EV_LIBS)
CTL_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/ctl $(JANSSON_CFLAGS) $(ZLIB_CFLAGS)
src_ctl_libctl_a_SOURCES = \
	src/ctl/client.c \
	src/ctl/cluster.c \
	src/ctl/cluster_restore.c \
	src/ctl/control.c \
	src/ctl/export.c \
	src/ctl/export_file.c \
	src/ctl/import/import.c \
	src/ctl/import/import_backup.c \
	src/ctl/import/import_cluster.c \
	src/ctl/import/import_commands.c \
	src/ctl/import/import_files.c \
	src/ctl/import/import_follow.c \
	src/ctl/import/import_gzip.c \
	src/ctl/import/import_history.c \
	src/ctl/import/import_indexes.c \
	src/ctl/import/import_members.c \
	src/ctl/import/import_offset.c \
	src/ctl/import/import_partitions.c \
	src/ctl/import/import_pieces.c \
	src/ctl/import/import_rdb.c \
	src/ctl/import/import_replica.c \
	src/ctl/import/import_report.c \
	src/ctl/import/import_router.c \
	src/ctl/import/import_server.c \
	src/ctl/import/import_spanning.c \
	src/ctl/import/import_spool.c \
	src/ctl/import/import_strings.c \
	src/ctl/import/import_tls.c \
	src/ctl/login.c \
	src/ctl/losses.c \
	src/ctl/members.c \
	src/ctl/options.c \
	src/ctl/prefix_table.c \
	src/ctl/prefixes.c \
	src/ctl/program.c \
	src/ctl/replay.c \
	src/ctl/selection.c \
	src/ctl/shadow/call.c \
	src/ctl/shadow/compare.c \
	src/ctl/shadow/judge.c \
	src/ctl/shadow/keys.c \
	src/ctl/shadow/mirror.c \
	src/ctl/shadow/relay.c \
	src/ctl/shadow/replies.c \
	src/ctl/shadow/report.c \
	src/ctl/shadow/rewrite.c \
	src/ctl/shadow/rules.c \
	src/ctl/shadow/shadow.c \
	src/ctl/shadow/tap.c \
	src/ctl/shadow/wire.c \
	src/ctl/top.c \
	src/ctl/top_frame.c \
	src/ctl/trial.c \
	src/ctl/unsent/file.c \
	src/ctl/unsent/replay.c \
	src/ctl/unsent/unsent.c
src_ctl_libctl_a_CPPFLAGS = $(CTL_CPPFLAGS) -DPKGLIBEXECDIR='"$(pkglibexecdir)"'

bin_PROGRAMS += src/bulkheadctl
src_bulkheadctl_SOURCES = src/ctl/main.c
src_bulkheadctl_CPPFLAGS = $(CTL_CPPFLAGS)
nodist_src_bulkheadctl_SOURCES = $(COMMIT_SOURCE)
src_bulkheadctl_LDADD = $(CTL_LIBS)
