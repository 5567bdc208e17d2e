# Programs of the process tests: tests/process/conftest.py builds them with scripts/build.
PROCESS_TOOLS = \
	tests/process/big_pages.so \
	tests/process/busy_cpu.so \
	tests/process/clock_shift.so \
	tests/process/cpu_count.so \
	tests/process/mock_cgroup.so \
	tests/process/disk_trace.so \
	tests/process/fake_role \
	tests/process/full_epoll.so \
	tests/process/hung_wal.so \
	tests/process/inject \
	tests/process/load \
	tests/process/reader_stress \
	tests/process/ring_stress \
	tests/process/stalled_disk.so \
	tests/process/step_kill \
	tests/process/tx_kill
EXTRA_PROGRAMS += $(PROCESS_TOOLS)

# A make target, so that the tests need not know the list.
process-programs: $(PROCESS_TOOLS)
.PHONY: process-programs

# No program, but a library for LD_PRELOAD, without libtool.
tests_process_disk_trace_so_SOURCES = tests/process/disk_trace.c
tests_process_disk_trace_so_CFLAGS = -fPIC -fno-sanitize=all
tests_process_disk_trace_so_LDFLAGS = -shared -fno-sanitize=all
tests_process_disk_trace_so_LDADD =

tests_process_big_pages_so_SOURCES = tests/process/big_pages.c
tests_process_big_pages_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_big_pages_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_big_pages_so_LDADD =

tests_process_busy_cpu_so_SOURCES = tests/process/busy_cpu.c
tests_process_busy_cpu_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_busy_cpu_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_busy_cpu_so_LDADD =

tests_process_full_epoll_so_SOURCES = tests/process/full_epoll.c
tests_process_full_epoll_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_full_epoll_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_full_epoll_so_LDADD =

tests_process_clock_shift_so_SOURCES = tests/process/clock_shift.c
tests_process_clock_shift_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_clock_shift_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_clock_shift_so_LDADD =

tests_process_mock_cgroup_so_SOURCES = tests/process/mock_cgroup.c
tests_process_mock_cgroup_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_mock_cgroup_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_mock_cgroup_so_LDADD =
tests_process_cpu_count_so_SOURCES = tests/process/cpu_count.c
tests_process_cpu_count_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_cpu_count_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_cpu_count_so_LDADD =

tests_process_hung_wal_so_SOURCES = tests/process/hung_wal.c
tests_process_hung_wal_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_hung_wal_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_hung_wal_so_LDADD =

tests_process_stalled_disk_so_SOURCES = tests/process/stalled_disk.c
tests_process_stalled_disk_so_CFLAGS = $(tests_process_disk_trace_so_CFLAGS)
tests_process_stalled_disk_so_LDFLAGS = $(tests_process_disk_trace_so_LDFLAGS)
tests_process_stalled_disk_so_LDADD =

tests_process_fake_role_LDADD = $(COMMAND_LIBS) $(IPC_LIBS)
tests_process_inject_LDADD =
tests_process_reader_stress_LDADD = $(STORE_LIBS)
tests_process_ring_stress_LDADD = $(IPC_LIBS)
tests_process_tx_kill_LDADD = $(STORE_LIBS)

tests_process_load_SOURCES = \
	tests/process/load.c \
	tests/process/load.h \
	tests/process/load_check.c \
	tests/process/load_final.c \
	tests/process/load_keys.c \
	tests/process/load_ops.c \
	tests/process/load_report.c \
	tests/process/load_wire.c
tests_process_load_LDADD = $(STORE_LIBS)

tests_process_step_kill_SOURCES = \
	tests/process/step.h \
	tests/process/step_cases.c \
	tests/process/step_image.c \
	tests/process/step_kill.c \
	tests/process/step_shard.c
tests_process_step_kill_LDADD = $(COMMAND_LIBS)
