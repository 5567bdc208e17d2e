# Non-recursive: one make knows every dependency, so a parallel build is correct and nothing is built
# twice. Each folder brings one fragment, local.mk, which lists its C files by name. A module's fragment
# defines <MODULE>_LIBS: its archive and those below it. A program or module can only link what its own
# fragment names, so the layering of docs/ARCHITECTURE.md holds at link time too.

# Every source file sees config.h first: a switch such as --enable-tiny-slabs changes the layout of
# shared structures, so no file may miss it by forgetting an #include.
AM_CPPFLAGS = -include $(top_builddir)/include/bulkhead/config.h \
	-I$(top_builddir)/include -I$(top_srcdir)/include -I$(top_srcdir)/src $(CHECK_INCLUDES)
# The prefix map keeps __FILE__ in assertions the same wherever the tree was built.
AM_CFLAGS = -std=gnu11 -pipe -fmacro-prefix-map=$(top_srcdir)/= \
	$(WARN_CFLAGS) $(WERROR_CFLAGS) $(SAN_CFLAGS) $(LTO_CFLAGS)
LINK_OPTIONS = -Wl,--as-needed $(SAN_LDFLAGS)
AM_LDFLAGS = $(LINK_OPTIONS) $(NO_LTO_LDFLAGS)
# For what runs commands. A later -flto does not undo a -fno-lto.
HOT_LINK_OPTIONS = $(LINK_OPTIONS) $(LTO_LDFLAGS)

noinst_LIBRARIES =
noinst_PROGRAMS =
bin_PROGRAMS =
sbin_PROGRAMS =
pkglibexec_PROGRAMS =
check_PROGRAMS =
EXTRA_PROGRAMS =
TESTS =
CLEANFILES =
EXTRA_DIST = CHANGELOG.md CONTRIBUTING.md LICENSE README.md .clang-format .clang-format-ignore .clang-tidy .dockerignore .editorconfig

# Modules, from the bottom up.
include src/base/local.mk
include src/ipc/local.mk
include src/sandbox/local.mk
include src/net/local.mk
include src/tls/local.mk
include src/resp/local.mk
include src/json/local.mk
include src/store/local.mk
include src/effect/local.mk
include src/rdb/local.mk
include src/feed/local.mk
include src/search/local.mk
include src/log/local.mk
include src/command/local.mk
include src/info/local.mk
include src/metrics/local.mk
include src/script/local.mk
include src/crdt/local.mk
include src/mesh/local.mk
include src/redis_cluster/local.mk
include src/types/local.mk

# Roles and tools: one program each.
include src/supervisor/local.mk
include src/jobs/local.mk
include src/config/local.mk
include src/report/local.mk
include src/proxy/local.mk
include src/worker/local.mk
include src/gossip/local.mk
include src/libexec/escrow/local.mk
include src/libexec/export/local.mk
include src/libexec/archive/local.mk
include src/libexec/migrate/local.mk
include src/libexec/trainer/local.mk
include src/libexec/monitor/local.mk
include src/libexec/relay/local.mk
include src/libexec/tracer/local.mk
include src/ctl/local.mk
include tests/maelstrom/local.mk

include tests/local.mk
include conf/local.mk
include docs/local.mk
include scripts/local.mk

# The fragments do not list the headers and tables of src and include: the compiler tells make who uses them,
# and this rule puts them into the tarball.
dist-hook: dist-headers
.PHONY: dist-headers
dist-headers:
	(cd $(top_srcdir) && find src include \( -name '*.h' -o -name '*.def' \) ! -path include/bulkhead/config.h | \
		tar -c -h -f - -T -) | tar -x -f - -C "$(distdir)"

lint:
	$(top_srcdir)/scripts/lint
.PHONY: lint
