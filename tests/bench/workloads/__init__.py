"""What applications cost the server, beside Redis 8.8 and Valkey 9.1, for scripts/bench. docs/reference/BENCHMARKS.md has the method."""
import argparse
import contextlib
import itertools
import os
import shutil
import subprocess
import sys
import time
from types import ModuleType
from typing import Any

from workloads import drivers, loads, nodes, report, traffic

ROUNDS, SECONDS = 3, 1.0  # a whole second includes one sync of the log
NODES = "redis,valkey,2cpus,8cpus,32cpus,3xredis,3x2cpus"
TOOLS = {"bullmq": "node", "sidekiq": "sidekiq", "celery": "celery"}
REST_S, IDLE_S = 3, 2
AFTER_WAIT_S = 1  # for so long after the benchmark's own WAIT, Bulkhead's replicas acknowledge every batch
OVERWRITTEN_BYTES = 300 * 10**6


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--loads", default=",".join([*loads.APPLICATIONS, loads.IDLE]), metavar="NAME[@RATE|@max],...",
                        help="of applications (default: %(default)s)")
    parser.add_argument("--nodes", default=NODES, metavar="[3x]NODE[@DIR],...",
                        help="of applications: redis, valkey, Bulkhead's defaults for a number of CPUs, or SHARDS+PROXIES. 3x adds two replicas, "
                             "and DIR overrides --programs. Ratios are to the first one (default: %(default)s)")


def measure(bench: ModuleType, servers: list[Any], load: loads.Load, seconds: float) -> report.Result:
    os.sync()  # or the previous server's log would be written meanwhile
    with load.application.start(bench, servers[0]) as driver:
        driver.warm_up(load.rate)
        everyone, primary = nodes.Meter(bench, servers), nodes.Meter(bench, servers[:1])
        done = driver.run(load.rate, seconds)
        nodes.await_replicas(servers)
        (cpu_us, wakeups), (primary_cpu_us, _) = everyone.per(done.requests), primary.per(done.requests)
    return report.Result(cpu_us, wakeups, primary_cpu_us, done.per_second, done.p50_ms, done.p99_ms)


def compare(bench: ModuleType, options: argparse.Namespace, comparison: report.Comparison) -> None:
    """Each round has new servers, which take turns at each load."""
    if not comparison.rounds:
        return
    for number in range(1, options.rounds + 1):
        with contextlib.ExitStack() as stack:
            servers = {setup: stack.enter_context(nodes.running(bench, setup)) for setup in comparison.setups}
            for server in itertools.chain.from_iterable(servers.values()):
                nodes.await_compression(server)
            waited_at = dict.fromkeys(servers, time.monotonic())
            for (load, setup), results in comparison.rounds.items():
                if setup.hosts > 1:
                    time.sleep(max(0, waited_at[setup] + AFTER_WAIT_S - time.monotonic()))
                print(f"round {number}, {load}, {setup.title}:", end=" ", file=sys.stderr, flush=True)
                results.append(measure(bench, servers[setup], load, options.seconds or SECONDS))
                waited_at[setup] = time.monotonic()
                print(f"{results[-1].cpu_us:,.1f} µs, {results[-1].per_second:,.0f}/s", file=sys.stderr)
    comparison.print()


def measure_idle(bench: ModuleType, servers: list[Any]) -> list[float]:
    time.sleep(REST_S)
    meter = nodes.Meter(bench, servers)
    time.sleep(IDLE_S)
    cpu_us, wakeups = meter.per(IDLE_S)
    figures = [wakeups, cpu_us / 10**4, nodes.memory_mb(bench, servers)]
    pipeline = drivers.encode(bench, *traffic.overwrites(drivers.placeholders))
    drivers.send_pipelines(bench, servers[0].port, pipeline, OVERWRITTEN_BYTES // len(pipeline.data))
    figures.append(nodes.memory_mb(bench, servers))
    time.sleep(REST_S)
    return [*figures, nodes.memory_mb(bench, servers)]


def print_idle(bench: ModuleType, setups: list[nodes.Setup]) -> None:
    """One server at a time, because PSS divides the pages of a program among all that run it."""
    print("\n### An idle node")
    report.print_head(f"{len(traffic.dataset()):,} keys", "wake-ups per second", "% of a CPU", "MB",
                      f"MB after {OVERWRITTEN_BYTES // 10**6} MB of overwrites", f"MB {REST_S} s later")
    for setup in setups:
        with nodes.running(bench, setup) as servers:
            report.print_row(setup.title, *map(report.figure, measure_idle(bench, servers)))


def provide(bench: ModuleType, names: set[str]) -> None:
    if missing := [tool for name, tool in TOOLS.items() if name in names and not shutil.which(tool)]:
        sys.exit(f"not installed: {', '.join(missing)}; run scripts/deps --bench")
    if "bullmq" in names:
        subprocess.run(["scripts/deps", "--npm"], check=True, cwd=bench.TOP, stdout=sys.stderr)


def run(bench: ModuleType, options: argparse.Namespace) -> None:
    names = options.loads.split(",")
    chosen = [load for name in names if name != loads.IDLE for load in loads.parse(name)]
    setups = list(dict.fromkeys(nodes.parse(bench, options, text) for text in options.nodes.split(",")))
    provide(bench, {load.name for load in chosen})
    crowded = [load for load in chosen if load.application.is_crowded]
    unknown = [load for load in chosen if load.application.has_unknown_names]
    known = [load for load in chosen if load not in crowded + unknown]
    single = [setup for setup in setups if setup.hosts == 1]
    compare(bench, options, report.Comparison("One node", known, single))
    compare(bench, options, report.Comparison("Beside a client with deep pipelines", crowded, single))
    if single:
        one_shard = nodes.parse(bench, options, "1+1")
        others = [setup for setup in single if setup != one_shard and setup.peer != "valkey"]
        compare(bench, options, report.Comparison("Names that no rule knows, against one shard", unknown, [one_shard, *others]))
    if single and loads.IDLE in names:
        print_idle(bench, single)
    compare(bench, options, report.Comparison("A primary and two replicas", known or unknown, [setup for setup in setups if setup.hosts > 1]))
