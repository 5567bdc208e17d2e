# worker: owns one shard and executes its commands. It must never link the network modules.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/worker/libworker.a
WORKER_LIBS = src/worker/libworker.a src/info/libinfo.a src/replica/libreplica.a $(SCRIPT_LIBS) $(LOG_LIBS) $(SANDBOX_LIBS) $(EV_LIBS)
src_worker_libworker_a_SOURCES = \
	src/worker/ahead.c \
	src/worker/ahead.h \
	src/worker/attach.c \
	src/worker/blob.c \
	src/worker/budget.c \
	src/worker/calls.c \
	src/worker/defragger.c \
	src/worker/defragger.h \
	src/worker/crash.c \
	src/worker/eviction.c \
	src/worker/eviction.h \
	src/worker/fence-local.h \
	src/worker/fence.c \
	src/worker/fence_home.c \
	src/worker/fence_part.c \
	src/worker/fence_recover.c \
	src/worker/links.c \
	src/worker/log-local.h \
	src/worker/log.c \
	src/worker/log_checkpoint.c \
	src/worker/log_escrow.c \
	src/worker/log_files.c \
	src/worker/log_load.c \
	src/worker/log_thread.c \
	src/worker/messages.c \
	src/worker/order.c \
	src/worker/replication.c \
	src/worker/replication.h \
	src/worker/reply.c \
	src/worker/rules.c \
	src/worker/saver-local.h \
	src/worker/saver.c \
	src/worker/saver_rules.c \
	src/worker/saver_thread.c \
	src/worker/script.c \
	src/worker/serve.c \
	src/worker/stop.c \
	src/worker/successor.c \
	src/worker/upkeep.c \
	src/worker/usage.c \
	src/worker/usage.h \
	src/worker/waiters-local.h \
	src/worker/waiters.c \
	src/worker/waiters_serve.c \
	src/worker/worker.h

pkglibexec_PROGRAMS += src/bulkhead-worker
src_bulkhead_worker_SOURCES = src/worker/main.c
src_bulkhead_worker_LDFLAGS = $(HOT_LINK_OPTIONS)
src_bulkhead_worker_LDADD = $(WORKER_LIBS)
