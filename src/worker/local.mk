# worker: owns one shard and executes its commands. It must never link the network modules.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/worker/libworker.a
WORKER_LIBS = src/worker/libworker.a src/search/changes/libchanges.a src/search/schema/libschema.a src/info/libinfo.a src/feed/libfeed.a $(REDIS_CLUSTER_LIBS) src/crdt/libcrdt.a $(SCRIPT_LIBS) $(LOG_LIBS) src/net/libnet.a $(SANDBOX_LIBS) $(EV_LIBS)
WORKER_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/worker
src_worker_libworker_a_SOURCES = \
	src/worker/attach.c \
	src/worker/blocking/departed.c \
	src/worker/blocking/narrowed.c \
	src/worker/blocking/waiters.c \
	src/worker/blocking/waiters_serve.c \
	src/worker/causal_state.c \
	src/worker/checkpoint/copier.c \
	src/worker/checkpoint/saver.c \
	src/worker/checkpoint/saver_rules.c \
	src/worker/checkpoint/saver_thread.c \
	src/worker/checkpoint/snapshot.c \
	src/worker/crash.c \
	src/worker/crossshard/fence.c \
	src/worker/crossshard/fence_home.c \
	src/worker/crossshard/fence_part.c \
	src/worker/crossshard/fence_recover.c \
	src/worker/crossshard/group.c \
	src/worker/crossshard/order.c \
	src/worker/crossshard/part_reply.c \
	src/worker/crossshard/wait.c \
	src/worker/exit_pipe.c \
	src/worker/format.c \
	src/worker/life.c \
	src/worker/memory/budget.c \
	src/worker/memory/claim.c \
	src/worker/memory/compressor.c \
	src/worker/memory/defragger.c \
	src/worker/memory/eviction.c \
	src/worker/memory/huge_pages.c \
	src/worker/memory/room.c \
	src/worker/memory/training.c \
	src/worker/memory/usage.c \
	src/worker/backlog_expiry.c \
	src/worker/peer_throttle.c \
	src/worker/replication.c \
	src/worker/request/ahead.c \
	src/worker/request/blob.c \
	src/worker/request/calls.c \
	src/worker/request/feed_host.c \
	src/worker/request/hold.c \
	src/worker/request/index_args.c \
	src/worker/request/index_broadcast.c \
	src/worker/request/index_commands.c \
	src/worker/request/index_keys.c \
	src/worker/request/index_rights.c \
	src/worker/request/link_set.c \
	src/worker/request/links.c \
	src/worker/request/loop.c \
	src/worker/request/messages.c \
	src/worker/request/ownership.c \
	src/worker/request/placed.c \
	src/worker/request/publish.c \
	src/worker/request/reply.c \
	src/worker/request/rules.c \
	src/worker/request/run.c \
	src/worker/request/script.c \
	src/worker/request/search_host.c \
	src/worker/request/search_places.c \
	src/worker/request/serve.c \
	src/worker/request/steps.c \
	src/worker/reshard.c \
	src/worker/rest.c \
	src/worker/scheduling.c \
	src/worker/stop.c \
	src/worker/successor.c \
	src/worker/upkeep.c \
	src/worker/wal/log.c \
	src/worker/wal/log_checkpoint.c \
	src/worker/wal/log_escrow.c \
	src/worker/wal/log_files.c \
	src/worker/wal/log_load.c \
	src/worker/wal/log_repair.c \
	src/worker/wal/log_open.c \
	src/worker/wal/log_thread.c \
	src/worker/wal/mirror_file.c \
	src/worker/wal/spill_file.c
src_worker_libworker_a_CPPFLAGS = $(WORKER_CPPFLAGS)

pkglibexec_PROGRAMS += src/bulkhead-worker
src_bulkhead_worker_SOURCES = src/worker/main.c
src_bulkhead_worker_CPPFLAGS = $(WORKER_CPPFLAGS)
src_bulkhead_worker_LDFLAGS = $(HOT_LINK_OPTIONS)
src_bulkhead_worker_LDADD = $(WORKER_LIBS)
