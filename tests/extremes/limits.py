"""The thresholds and the ranges of the settings, read from the sources so that new ones are tried too."""
import functools
import re
import subprocess
from pathlib import Path

from harness import BIN

TOP = Path(__file__).resolve().parents[2]
NUMBER = r"\(?(\d+)u?l*(?: << (\d+))?\)?"
LIMITS = {"INT_MIN": -2**31, "INT_MAX": 2**31 - 1, "UINT32_MAX": 2**32 - 1, "INT64_MAX": 2**63 - 1,
          "UINT64_MAX": 2**64 - 1}

# Settings whose extremes end connections, refuse clients or drop data by design, or that a round chooses itself.
LEFT_ALONE = re.compile(r""".*port | .*-port | tls-(cluster|auth-clients.*) | protected-mode | timeout | maxclients
    | client-query-buffer-limit | proto-max-bulk-len | slab-bytes | subscriptions-per-client | script-memory
    | maxmemory | maxmemory-clients | node-memory | databases | import-mode | shards | proxies | node-id | core-dump
    | replication-factor.* | cluster-enabled | consistency.* | sandbox | huge-pages | loglevel | archive.*
    | log-format | otlp-.*
    | worker-stall.* | worker-frozen-ms | publish-stall-ms | .*-deadline-ms | shard-timeout-ms | busy-reply-threshold
    | [bc]f-.* | spin-usec | writers | min-replicas-to-write""", re.X)


def _number(text):
    if text in LIMITS:
        return LIMITS[text]
    base, shift = re.fullmatch(NUMBER, text.lstrip("-")).groups()
    return (int(base) << int(shift or 0)) * (-1 if text.startswith("-") else 1)


@functools.cache
def thresholds():
    """Every distinct value of a named constant in the C sources, ascending."""
    constant = re.compile(rf"(?:\b[A-Z_]{{4,}} =|#define [A-Z_]+) {NUMBER}\s*(?:[,}}\n]|/\*)")
    found = set()
    for folder in "src", "include":
        for path in (TOP / folder).rglob("*.[ch]"):
            if path.name != "config.h":
                found |= {int(base) << int(shift or 0) for base, shift in constant.findall(path.read_text())}
    return sorted(n for n in found if n >= 8)


def near_threshold(rng, most):
    """A number from 1 to `most` on either side of a threshold. Each power of two is about equally likely."""
    by_magnitude = {}
    for n in thresholds():
        if n <= most:
            by_magnitude.setdefault(n.bit_length(), []).append(n)
    if not by_magnitude:
        return rng.randint(1, max(most, 1))
    group = by_magnitude[rng.choice(sorted(by_magnitude))]
    n = group[0] if rng.random() < 0.6 else rng.choice(group)
    return min(n + rng.choice([-1, 0, 1, 1, rng.randrange(-n // 8, n // 4)]), most + 1)


@functools.cache
def setting_extremes():
    """{name: values} of the numeric, boolean and enumerated settings that the programs know: they may be of a release."""
    row = re.compile(r'SETTING\((INT|I64|MEMORY|BOOL|ENUM),\s*\w+,\s*"([^"]+)",\s*"[^"]*",\s*"[^"]*",\s*([^,]+),\s*([^,]+),'
                     r'\s*"[^"]*",\s*((?:"[^"]*"\s*)+),')
    known = re.findall(r"^ +(?:--)?([a-z0-9-]+)=", subprocess.check_output([BIN / "bulkheadd", "--help"], text=True), re.M)
    found = {}
    for kind, name, least, most, words in row.findall((TOP / "include/bulkhead/base/settings.def").read_text()):
        if LEFT_ALONE.fullmatch(name) or name not in known:
            continue
        if kind in ("BOOL", "ENUM"):
            found[name] = ["yes", "no"] if kind == "BOOL" else "".join(re.findall(r'"([^"]*)"', words)).split()
        else:
            least, most = _number(least), _number(most)
            found[name] = sorted({least, most, *(n for n in (0, 1) if least <= n <= most)})
    return found
