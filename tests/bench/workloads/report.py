"""The Markdown tables."""
import statistics
from collections.abc import Callable
from typing import NamedTuple

from workloads.loads import Load
from workloads.nodes import Setup

RATE_REACHED = 0.9


class Result(NamedTuple):
    cpu_us: float
    wakeups: float
    primary_cpu_us: float
    per_second: float
    p50_ms: float
    p99_ms: float


def print_row(*cells: str) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


def print_head(*cells: str) -> None:
    print()
    print_row(*cells)
    print("|---" * len(cells) + "|")


def figure(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


class Comparison:
    """Loads on several setups, of which the first is the base of the ratios."""

    def __init__(self, title: str, loads: list[Load], setups: list[Setup]) -> None:
        self.title, self.loads, self.setups = title, loads, setups
        self.rounds: dict[tuple[Load, Setup], list[Result]] = {(load, setup): [] for load in loads for setup in setups}

    def values(self, load: Load, setup: Setup, field: str) -> list[float]:
        return [getattr(result, field) for result in self.rounds[load, setup]]

    def ratio(self, load: Load, setup: Setup, field: str) -> float:
        return statistics.median(own / base for own, base in zip(self.values(load, setup, field), self.values(load, self.setups[0], field)))

    def mark(self, load: Load, setup: Setup) -> str:
        return " †" if statistics.median(self.values(load, setup, "per_second")) < RATE_REACHED * (load.rate or 0) else ""

    def print_table(self, title: str, field: str, loads: list[Load], worst: Callable[..., Load] = max) -> None:
        if not loads:
            return
        base, *others = self.setups
        columns = {setup: {load: self.ratio(load, setup, field) for load in loads} for setup in others}
        print_head(title, *(setup.title for setup in self.setups))
        for load in loads:
            print_row(str(load), figure(statistics.median(self.values(load, base, field))) + self.mark(load, base),
                      *(f"{ratios[load]:.2f} ×{self.mark(load, setup)}" for setup, ratios in columns.items()))
        if others and len(loads) > 1:
            print_row("**geometric mean**", "", *(f"**{statistics.geometric_mean(ratios.values()):.2f} ×**" for ratios in columns.values()))
            worst_rows = ((worst(ratios, key=ratios.get), ratios) for ratios in columns.values())
            print_row("worst", "", *(f"{ratios[load]:.2f} × ({load})" for load, ratios in worst_rows))

    def print(self) -> None:
        paced = [load for load in self.loads if load.rate]
        print(f"\n### {self.title}")
        alone = [load for load in self.loads if not load.application.is_crowded]
        self.print_table("CPU per request or job, µs", "cpu_us", alone)
        if self.setups[0].hosts > 1:
            self.print_table("CPU of the primary alone, µs", "primary_cpu_us", self.loads)
        self.print_table("requests or jobs per second", "per_second", [load for load in self.loads if not load.rate], min)
        self.print_table("wake-ups per request or job", "wakeups", [load for load in paced if load in alone])
        self.print_table("median latency, ms", "p50_ms", paced)
        self.print_table("99th percentile of the latency, ms", "p99_ms", paced)
        if any(self.mark(*cell) for cell in self.rounds):
            print(f"\n† Less than {100 * RATE_REACHED:.0f} % of the rate was reached.", flush=True)
