# base: panic, log, memory, buffers, clocks, hashes, numbers, settings. Needs libc, inih and libmd only.
noinst_LIBRARIES += src/base/libbase.a
BASE_LIBS = src/base/libbase.a $(INIH_LIBS) $(MD_LIBS) -lm
src_base_libbase_a_SOURCES = \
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
	src/base/settings/loadmodule.c \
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
	src/base/settings/table.c \
	src/base/settings/tls.c \
	src/base/settings/value-lists.c \
	src/base/settings/value.c \
	src/base/sha.c \
	src/base/spill.c \
	src/base/thread.c \
	src/base/url.c \
	src/base/xxh3.c
if ENABLE_FAULT
src_base_libbase_a_SOURCES += tests/instrument/fault.c
endif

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
