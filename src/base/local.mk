# base: panic, log, memory, buffers, clocks, hashes, numbers, settings. Needs libc, inih and libmd only.
noinst_LIBRARIES += src/base/libbase.a
BASE_LIBS = src/base/libbase.a $(INIH_LIBS) $(MD_LIBS) -lm
src_base_libbase_a_SOURCES = \
	include/bulkhead/base/arg.h \
	include/bulkhead/base/bits.h \
	include/bulkhead/base/buf.h \
	include/bulkhead/base/bytes.h \
	include/bulkhead/base/clock.h \
	include/bulkhead/base/cluster_mode.h \
	include/bulkhead/base/cmdline.h \
	include/bulkhead/base/colocate.def \
	include/bulkhead/base/colocate.h \
	include/bulkhead/base/commit.h \
	include/bulkhead/base/credentials.h \
	include/bulkhead/base/edits.h \
	include/bulkhead/base/fault.h \
	include/bulkhead/base/glob.h \
	include/bulkhead/base/hash.h \
	include/bulkhead/base/inline.h \
	include/bulkhead/base/input.h \
	include/bulkhead/base/install.h \
	include/bulkhead/base/io.h \
	include/bulkhead/base/json.h \
	include/bulkhead/base/lines.h \
	include/bulkhead/base/list.h \
	include/bulkhead/base/log.h \
	include/bulkhead/base/log_queue.h \
	include/bulkhead/base/logfile.h \
	include/bulkhead/base/machine.h \
	include/bulkhead/base/mem.h \
	include/bulkhead/base/mem_large.h \
	include/bulkhead/base/murmur.h \
	include/bulkhead/base/net.h \
	include/bulkhead/base/newfile.h \
	include/bulkhead/base/num.h \
	include/bulkhead/base/panic.h \
	include/bulkhead/base/password_note.h \
	include/bulkhead/base/peers.h \
	include/bulkhead/base/pools.def \
	include/bulkhead/base/pools.h \
	include/bulkhead/base/proctitle.h \
	include/bulkhead/base/rand.h \
	include/bulkhead/base/replicaof.h \
	include/bulkhead/base/resident.h \
	include/bulkhead/base/scratch.h \
	include/bulkhead/base/settings-redis.def \
	include/bulkhead/base/settings.def \
	include/bulkhead/base/search_options.h \
	include/bulkhead/base/settings.h \
	include/bulkhead/base/spill.h \
	include/bulkhead/base/thread.h \
	include/bulkhead/base/url.h \
	src/base/bits.c \
	src/base/buf.c \
	src/base/clock.c \
	src/base/cmdline.c \
	src/base/colocate.c \
	src/base/commit.c \
	src/base/crc.c \
	src/base/crc32c.c \
	src/base/credentials.c \
	src/base/edits.c \
	src/base/fault.c \
	src/base/glob.c \
	src/base/hash.c \
	src/base/inline.c \
	src/base/input.c \
	src/base/install.c \
	src/base/io.c \
	src/base/json.c \
	src/base/lines.c \
	src/base/log.c \
	src/base/log_queue.c \
	src/base/log_stdio.c \
	src/base/mem.c \
	src/base/net.c \
	src/base/newfile.c \
	src/base/num.c \
	src/base/panic.c \
	src/base/proctitle.c \
	src/base/rand.c \
	src/base/resident.c \
	src/base/scratch.c \
	src/base/settings/auto.c \
	src/base/settings/check.c \
	src/base/settings/config.c \
	src/base/settings/directives.c \
	src/base/settings/docs.c \
	src/base/settings/encode.c \
	src/base/settings/environment.c \
	src/base/settings/file.c \
	src/base/settings/ineffective.c \
	src/base/settings/loglevel.c \
	src/base/settings/machine.c \
	src/base/settings/monitoring.c \
	src/base/settings/loadmodule.c \
	src/base/settings/loadmodule.h \
	src/base/settings/option.c \
	src/base/settings/redis-file.c \
	src/base/settings/replicaof.c \
	src/base/settings/replication.c \
	src/base/settings/rewrite-file.c \
	src/base/settings/rewrite-redis.c \
	src/base/settings/rewrite-users.c \
	src/base/settings/rewrite.c \
	src/base/settings/save-points.c \
	src/base/settings/sentinel-file.c \
	src/base/settings/settings-local.h \
	src/base/settings/table.c \
	src/base/settings/tls.c \
	src/base/settings/value-lists.c \
	src/base/settings/value.c \
	src/base/sha.c \
	src/base/siphash.h \
	src/base/spill.c \
	src/base/thread.c \
	src/base/url.c \
	src/base/xxh3.c

# The commit is asked for at every build, but the file changes only with it. If there is no answer, as for
# root in a user's checkout, the last one stays. scripts/package reads the comment.
COMMIT_SOURCE = src/base/commit_id.c
CLEANFILES += $(COMMIT_SOURCE)
$(COMMIT_SOURCE): ask-for-commit
	@$(MKDIR_P) src/base; \
	id=$$($(top_srcdir)/scripts/commit-id) || { test ! -e $@ || exit 0; id='0 unknown'; }; \
	text=$$(printf '/* commit-id: %s */\nconst char build_commit[] = "%s";' "$$id" "$${id#* }"); \
	test "$$text" = "$$(cat $@ 2>/dev/null)" || printf '%s\n' "$$text" >$@
ask-for-commit:
.PHONY: ask-for-commit
