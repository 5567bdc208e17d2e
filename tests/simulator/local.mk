# The deterministic simulator: a library for LD_PRELOAD, and its driver.
EXTRA_PROGRAMS += tests/simulator/preload.so
process-programs: tests/simulator/preload.so

tests_simulator_preload_so_SOURCES = \
	tests/simulator/preload/clock.c \
	tests/simulator/preload/control.c \
	tests/simulator/preload/disk.c \
	tests/simulator/preload/machine.c \
	tests/simulator/preload/network.c \
	tests/simulator/preload/poll.c \
	tests/simulator/preload/process.c \
	tests/simulator/preload/sandbox.c \
	tests/simulator/preload/scheduler.c \
	tests/simulator/preload/streams.c \
	tests/simulator/preload/threads.c \
	tests/simulator/preload/transfer.c \
	tests/simulator/preload/world.h
tests_simulator_preload_so_CFLAGS = -std=gnu11 $(WARN_CFLAGS) $(WERROR_CFLAGS) -fPIC -fvisibility=hidden \
	-fno-sanitize=all -U_FORTIFY_SOURCE
# Its calls to itself must not reach another preloaded library, which may be the caller.
tests_simulator_preload_so_LDFLAGS = -shared -Wl,-Bsymbolic-functions -fno-sanitize=all
tests_simulator_preload_so_LDADD =

EXTRA_DIST += \
	tests/simulator/__main__.py \
	tests/simulator/applications/__init__.py \
	tests/simulator/applications/base.py \
	tests/simulator/applications/bursts.py \
	tests/simulator/applications/caches.py \
	tests/simulator/applications/churn.py \
	tests/simulator/applications/counters.py \
	tests/simulator/applications/documents.py \
	tests/simulator/applications/history.py \
	tests/simulator/applications/jobs.py \
	tests/simulator/applications/messages.py \
	tests/simulator/applications/monitoring.py \
	tests/simulator/applications/pages.py \
	tests/simulator/applications/serial.py \
	tests/simulator/applications/totals.py \
	tests/simulator/bulk.py \
	tests/simulator/client.py \
	tests/simulator/conftest.py \
	tests/simulator/copies.py \
	tests/simulator/deployment.py \
	tests/simulator/disk.py \
	tests/simulator/faults.py \
	tests/simulator/health.py \
	tests/simulator/launch.py \
	tests/simulator/loop.py \
	tests/simulator/members.py \
	tests/simulator/modes.py \
	tests/simulator/network.py \
	tests/simulator/node.py \
	tests/simulator/operations.py \
	tests/simulator/passwords.py \
	tests/simulator/plan.py \
	tests/simulator/prefixes.py \
	tests/simulator/process_tests.py \
	tests/simulator/report.py \
	tests/simulator/shrink.py \
	tests/simulator/spare.py \
	tests/simulator/test_planted.py \
	tests/simulator/test_prefixes.py \
	tests/simulator/test_seeds.py \
	tests/simulator/trial.py \
	tests/simulator/waiting.list \
	tests/simulator/waiting.py \
	tests/simulator/world.py
