"""Counting how often processes wake up."""
import time
from pathlib import Path

from harness import require_real_time


def wakeups(*pids, threads="*"):
    require_real_time("cpu")
    return sum(int(line.split()[1]) for pid in pids for status in Path(f"/proc/{pid}/task").glob(f"{threads}/status")
               for line in status.read_text().splitlines() if line.startswith("voluntary"))


def write_steadily(client, writes):
    for i in range(writes):
        client.set("key", i)
        time.sleep(0.002)
