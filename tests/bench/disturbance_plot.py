"""Draws the result of disturbance.py as SVG: one panel per event, with p99 latency over time on a log scale."""
import collections
import html
import math
from typing import Iterator, Sequence

Line = Sequence[tuple[float, float, bool]]  # per request: due time and latency in seconds, and whether it failed

LEGEND = [("Valkey 9.1, other keys", "#8b949e"), ("Bulkhead, disturbed shard", "#e07b00"),
          ("Bulkhead, other shards", "#1f63c6")]
TICKS = [(1e-4, "0.1 ms"), (1e-3, "1 ms"), (1e-2, "10 ms"), (1e-1, "100 ms"), (1.0, "1 s"), (10.0, "10 s")]
LOWEST_S, HIGHEST_S = 3e-5, 10.0
BEGIN_S, BUCKET_S = -1.0, 0.1
COLUMNS, WIDTH, HEIGHT = 5, 156, 110  # of a panel
LEFT, TOP, GAP_X, GAP_Y = 54, 72, 14, 56


def y_of(latency: float) -> float:
    return HEIGHT * math.log(HIGHEST_S / min(max(latency, LOWEST_S), HIGHEST_S)) / math.log(HIGHEST_S / LOWEST_S)


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{html.escape(words)}</text>'


def draw_line(line: Line, index: int, scale: float) -> Iterator[str]:
    """Buckets without a successful request leave a gap. Those with failures get a bar above the panel."""
    latencies: dict[int, list[float]] = collections.defaultdict(list)
    failed = set()
    whole_buckets = math.floor((max((due for due, _, _ in line), default=0) - BEGIN_S) / BUCKET_S)
    for due, latency, has_failed in line:
        bucket = math.floor((due - BEGIN_S) / BUCKET_S)
        if not 0 <= bucket < whole_buckets:
            continue
        if has_failed:
            failed.add(bucket)
        else:
            latencies[bucket].append(latency)
    step, colour = BUCKET_S * scale, LEGEND[index][1]
    curve = "".join(f"{'L' if bucket - 1 in latencies else 'M'}{(bucket + 0.5) * step:.1f} "
                    f"{y_of(sorted(values)[int(0.99 * len(values))]):.1f}" for bucket, values in sorted(latencies.items()))
    bars = "".join(f"M{bucket * step:.1f} {-3 - 4 * index}h{step + 0.2:.1f}" for bucket in sorted(failed))
    yield f'<path d="{curve}" stroke="{colour}" stroke-width="1.4" stroke-linejoin="round"/>'
    yield f'<path d="{bars}" stroke="{colour}" stroke-width="3.5"/>'


def draw_panel(title: str, lines: list[Line], has_labels: bool) -> Iterator[str]:
    end_s = max(due for line in lines for due, _, _ in line)
    scale = WIDTH / (end_s - BEGIN_S)
    yield text(0, -18, title, 'font-weight="bold"')
    for latency, label in TICKS:
        yield f'<path d="M0 {y_of(latency):.1f}h{WIDTH}" stroke="#e4e7eb"/>'
        if has_labels:
            yield text(-6, y_of(latency) + 4, label, 'text-anchor="end"')
    yield f'<path d="M{-BEGIN_S * scale:.1f} 0v{HEIGHT}" stroke="#b6bdc6" stroke-dasharray="2 3"/>'
    for second in range(0, math.ceil(end_s - 0.2), math.ceil(end_s / 4)):
        yield text((second - BEGIN_S) * scale, HEIGHT + 13, f"{second} s", 'text-anchor="middle"')
    for index, line in enumerate(lines):
        yield from draw_line(line, index, scale)


def draw(panels: dict[str, list[Line]]) -> str:
    width = LEFT + COLUMNS * (WIDTH + GAP_X)
    height = TOP + math.ceil(len(panels) / COLUMNS) * (HEIGHT + GAP_Y) - 30
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" fill="none">',
             "<style>text { font-family: sans-serif; font-size: 11px; fill: #30363d }</style>",
             f'<rect width="{width}" height="{height}" fill="white"/>',
             text(LEFT, 16, "p99 latency per 100 ms. The event begins at 0 s. Bars above a panel mark failed requests.")]
    for i, (label, colour) in enumerate(reversed(LEGEND)):
        parts += [f'<path d="M{LEFT + 200 * i} 29h18" stroke="{colour}" stroke-width="2"/>', text(LEFT + 200 * i + 24, 33, label)]
    for i, (title, lines) in enumerate(panels.items()):
        row, column = divmod(i, COLUMNS)
        parts += [f'<g transform="translate({LEFT + column * (WIDTH + GAP_X)} {TOP + row * (HEIGHT + GAP_Y)})">',
                  *draw_panel(title, lines, column == 0), "</g>"]
    return "\n".join([*parts, "</svg>\n"])
