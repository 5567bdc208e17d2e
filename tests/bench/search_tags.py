"""Rows of the search benchmark: a tag lookup in a small and a large index, and memory under constant replacement."""
import random
import statistics
import time
from typing import Iterable, Iterator

import redis

DEFINITION = "FT.CREATE {0} PREFIX 1 {0}: SCHEMA owner TAG state TAG created NUMERIC SORTABLE"
PER_OWNER = 5
ROUNDS = 9


def write(client: redis.Redis, index: str, numbers: range, replaces: int = 0) -> Iterator[float]:
    """Adds documents, and deletes those that are `replaces` older. Yields the time of a search after each batch."""
    connection = client.connection_pool.make_connection()
    for at in range(0, len(numbers), 500):
        batch = numbers[at:at + 500]
        lines = "".join(f"HSET {index}:{n} owner u{n // PER_OWNER} state s{n % 2} created {n} body 'item w{n} w{n % 999}'\r\n" +
                        (f"DEL {index}:{n - replaces}\r\n" if replaces else "") for n in batch)
        connection.send_packed_command([f"CLIENT REPLY OFF\r\n{lines}CLIENT REPLY ON\r\n".encode()])
        connection.read_response()
        began = time.monotonic()
        assert client.execute_command("FT.SEARCH", index, "*", "LIMIT", 0, 0) == [replaces or batch.stop]
        yield time.monotonic() - began
    connection.disconnect()


def cpu_us(server, client: redis.Redis, index: str, query: str, owners: Iterable[int]) -> float:
    before = server.cpu()
    totals = [client.execute_command("FT.SEARCH", index, query % owner, "NOCONTENT")[0] for owner in owners]
    assert all(0 < total <= PER_OWNER for total in totals)
    return (server.cpu() - before) / len(totals) * 1e6


def lookups(server, scale: float) -> Iterator[tuple[str, str, str, str]]:
    """Queries two indexes of one server in turn, so that the machine's noise and a checkpoint hit both alike."""
    client = redis.Redis(port=server.port)
    sizes = {"s": max(int(10_000 * scale), 100), "l": max(int(1_000_000 * scale), 1000)}
    for index, size in sizes.items():
        client.execute_command(*DEFINITION.format(index).split())
        list(write(client, index, range(size)))
    queries = {"a tag lookup": "@owner:{u%d}", "the same with two broad filters": "@owner:{u%d} @state:{s1} @created:[0 +inf]"}
    for name, query in queries.items():
        rounds = [[cpu_us(server, client, index, query, random.choices(range(size // PER_OWNER), k=max(int(5000 * scale), 1000)))
                   for index, size in sizes.items()] for _ in range(ROUNDS)]
        yield (f"CPU of {name}, in {sizes['s']:,}; {sizes['l']:,} documents",
               "; ".join(f"{statistics.median(costs):.0f} µs" for costs in zip(*rounds)), "", "the same")


def replacement(server, scale: float) -> Iterator[tuple[str, str, str, str]]:
    client = redis.Redis(port=server.port)
    client.execute_command(*DEFINITION.format("d").split(), "body", "TEXT")
    count = max(int(100_000 * scale), 1000)
    list(write(client, "d", range(count)))
    sizes, waits = [], []
    for first, end in ((1, 3), (3, 5), (5, 9), (9, 17)):
        waits += write(client, "d", range(first * count, end * count), replaces=count)
        sizes.append(f"{server.pss() / 2 ** 20:.0f} MiB")
    yield f"memory of the node after {count:,} documents were replaced 2; 4; 8; 16 times", "; ".join(sizes), "", "level"
    yield "the longest search meanwhile, each after 1,000 writes", f"{max(waits) * 1000:.0f} ms", "", "no long pause"


def rows(start, scale: float) -> Iterator[tuple[str, str, str, str]]:
    yield from lookups(start(), scale)
    yield from replacement(start(), scale)
