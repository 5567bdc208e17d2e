"""Vector search on Fashion-MNIST, beside hnswlib and faiss: a part of `scripts/bench --only search`.

Both graphs have M 16 and EF_CONSTRUCTION 200, and each is queried at the smallest ef that reaches the recall. The peers run in this
process, and hnswlib gets all queries in one call. Bulkhead gets one query at a time over TCP, and is charged for the CPU of all its processes.
"""
import gzip
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import faiss
import hnswlib
import numpy as np
import redis

DATA = Path("/usr/share/datasets/fashion-mnist")
CTL = Path(__file__).resolve().parents[2] / "src/bulkheadctl"
DIM, K, RECALL = 784, 10, 0.95
EFS = (10, 11, 12, 13, 14, 16, 20, 30, 50, 100)
CHECKED = 1000  # queries whose exact answers are computed
Row = tuple[str, str, str, str]


def images(name: str, scale: float) -> np.ndarray:
    pixels = np.frombuffer(gzip.decompress((DATA / f"{name}-images-idx3-ubyte.gz").read_bytes()), np.uint8, offset=16).reshape(-1, DIM)
    return pixels[:max(int(len(pixels) * scale), CHECKED)].astype(np.float32)


def distances(queries: np.ndarray, vectors: np.ndarray) -> np.ndarray:
    """Returns the squared distances, less a constant for each query. einsum is faster than Debian's default BLAS."""
    return np.hstack([(block * block).sum(1) - 2 * np.einsum("qd,nd->qn", queries[:CHECKED], block)
                      for block in np.array_split(vectors, len(vectors) // 100)])


def nearest(table: np.ndarray, step: int = 1) -> list[set[int]]:
    """Returns each query's nearest among the vectors whose number is a multiple of `step`."""
    return [set(np.argpartition(row[::step], K - 1)[:K] * step) for row in table]


def recall(answers: Iterable[Iterable[int]], exact: list[set[int]]) -> float:
    return sum(len(right.intersection(answer)) for answer, right in zip(answers, exact)) / K / len(exact)


def timed(clock: Callable[[], float], action: Callable[[], Any]) -> tuple[float, Any]:
    before = clock()
    result = action()
    return clock() - before, result


def private_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text(encoding="ascii").split("RssAnon:")[1].split()[0]) / 1024


def tune(ask: Callable[[np.ndarray, int], Any], clock: Callable[[], float], queries: np.ndarray, exact: list[set[int]]) -> tuple[int, str]:
    """Returns the smallest sufficient ef, and a table cell with its cost."""
    ef = next((ef for ef in EFS if recall(ask(queries[:CHECKED], ef), exact) >= RECALL), EFS[-1])
    seconds, answers = timed(clock, lambda: ask(queries, ef))
    return ef, f"{seconds / len(queries) * 1e6:.0f} µs; {recall(answers, exact):.3f} at ef {ef}"


class Index:
    def __init__(self, server: Any, algorithm: str) -> None:
        self.server = server
        self.client = redis.Redis(port=server.port)
        self.client.execute_command(*"FT.CREATE i PREFIX 1 d: SCHEMA mod2 TAG mod100 TAG v VECTOR".split(), algorithm,
                                    6, "TYPE", "FLOAT32", "DIM", DIM, "DISTANCE_METRIC", "L2")

    def info(self, field: bytes) -> float:
        reply = self.client.execute_command("FT.INFO", "i")
        return float(reply[reply.index(field) + 1])

    def pid(self, role: str) -> int:
        status = subprocess.run([CTL, "--dir", self.server.dir, "status", "--json"], check=True, capture_output=True).stdout
        return next(each["pid"] for each in json.loads(status)["roles"] if each["role"] == role)

    def write(self, vectors: np.ndarray, step: int = 1) -> None:
        """Returns when all vectors are linked."""
        pipeline = self.client.pipeline(transaction=False)
        for n in range(0, len(vectors), step):
            pipeline.hset(f"d:{n}", mapping={"mod2": n % 2, "mod100": n % 100, "v": vectors[n].tobytes()})
            if len(pipeline) == 100:
                pipeline.execute()
        pipeline.execute()
        assert self.count() == len(vectors)
        while self.info(b"vectors_unlinked"):
            time.sleep(0.1)

    def count(self) -> int:
        return self.client.execute_command("FT.SEARCH", "i", "*", "LIMIT", 0, 0, "TIMEOUT", 60000)[0]

    def ask(self, queries: np.ndarray, ef: int = 0, condition: str = "*", depth: int = 1) -> list[list[int]]:
        text = f"{condition}=>[KNN {K} @v $q{f' EF_RUNTIME {ef}' if ef else ''} AS d]"
        pipeline, replies = self.client.pipeline(transaction=False), []
        for at in range(0, len(queries), depth):
            for query in queries[at:at + depth]:
                pipeline.execute_command("FT.SEARCH", "i", text, "PARAMS", 2, "q", query.tobytes(), "SORTBY", "d", "RETURN", 1, "d",
                                         "TIMEOUT", 60000, "DIALECT", 2)
            replies += pipeline.execute()
        return [[int(key[2:]) for key in reply[1::2]] for reply in replies]


def measure_hnswlib(vectors: np.ndarray, queries: np.ndarray, exact: list[set[int]]) -> tuple[float, float, str]:
    """Returns the CPU seconds of building, the MiB of the index, and the cost of a query."""
    before = private_mib(os.getpid())
    peer = hnswlib.Index("l2", DIM)
    peer.init_index(len(vectors), M=16, ef_construction=200)
    seconds, _ = timed(time.process_time, lambda: peer.add_items(vectors))

    def ask(some: np.ndarray, ef: int) -> np.ndarray:
        peer.set_ef(ef)
        return peer.knn_query(some, K, num_threads=1)[0]

    return seconds, private_mib(os.getpid()) - before, tune(ask, time.process_time, queries, exact)[1]


def kills(index: Index, queries: np.ndarray) -> Iterator[Row]:
    count = index.count()
    for role, goal in (("worker", "milliseconds; none"), ("search", "5 s")):
        os.kill(index.pid(role), signal.SIGKILL)
        began = time.monotonic()
        index.client.mset({f"probe:{n}": n for n in range(32)})
        assert len(index.ask(queries[:1])[0]) == K and index.count() == count
        seconds = time.monotonic() - began
        yield (f"kill -9 of the {role} process: time to write and search; vectors to link again",
               f"{seconds * 1000:,.0f} ms; {index.info(b'vectors_unlinked'):,.0f}", "", goal)


def graph_rows(index: Index, vectors: np.ndarray, queries: np.ndarray, table: np.ndarray) -> Iterator[Row]:
    exact, cpu = nearest(table), index.server.cpu
    peer_seconds, peer_mib, peer_query = measure_hnswlib(vectors, queries, exact)
    seconds, _ = timed(cpu, lambda: index.write(vectors))
    yield f"HNSW: CPU to store and index {len(vectors):,} vectors", f"{seconds:.1f} s", f"hnswlib {peer_seconds:.1f} s", "no more"
    ef, cell = tune(index.ask, cpu, queries, exact)
    yield f"CPU of a query; recall@{K}", cell, f"hnswlib {peer_query}", f"no more; {RECALL}"
    seconds, _ = timed(cpu, lambda: index.ask(queries, ef, depth=50))
    yield "CPU of a query in a pipeline of 50", f"{seconds / len(queries) * 1e6:.0f} µs", "", ""
    for step in (100, 2):
        seconds, answers = timed(cpu, lambda: index.ask(queries[:CHECKED], ef, f"@mod{step}:{{0}}"))
        yield (f"CPU and recall with a filter that passes {100 // step} %",
               f"{seconds / CHECKED * 1e6:.0f} µs; {recall(answers, nearest(table, step)):.3f}", "", f"recall {RECALL}")

    def memory() -> str:
        return f"{index.info(b'vector_index_sz_mb'):.0f}; {private_mib(index.pid('search')):.0f} MiB"

    yield "memory of the vector index; of its whole process", memory(), f"hnswlib {peer_mib:.0f} MiB", "1.3 ×"
    yield from kills(index, queries)

    # Every other document gets the image of another one, one level brighter.
    vectors, table = vectors.copy(), table.copy()
    vectors[::2] = vectors[::2][::-1] + 1
    table[:, ::2] = distances(queries, vectors[::2])
    index.write(vectors, step=2)
    yield ("recall and memory after half of the vectors were replaced",
           f"{recall(index.ask(queries[:CHECKED], ef), nearest(table)):.3f}; {memory()}", "", f"{RECALL}; level")


def flat_row(index: Index, vectors: np.ndarray, queries: np.ndarray, table: np.ndarray) -> Row:
    index.write(vectors)
    seconds, answers = timed(index.server.cpu, lambda: index.ask(queries))
    faiss.omp_set_num_threads(1)
    peer = faiss.IndexFlatL2(DIM)
    peer.add(vectors)
    peer_seconds, _ = timed(time.process_time, lambda: [peer.search(query[None], K) for query in queries])
    return ("FLAT: CPU of a query; recall", f"{seconds / len(queries) * 1000:.1f} ms; {recall(answers, nearest(table)):.3f}",
            f"faiss {peer_seconds / len(queries) * 1000:.1f} ms", "no more")


def isolation_row(index: Index, query: np.ndarray) -> Row:
    """Times SETs during a search that is made of enough scans to take a second, and then for as long without it."""
    def sets(is_done: Callable[[], bool]) -> str:
        times = []
        while not times or not is_done():
            times.append(timed(time.monotonic, lambda: index.client.set(f"probe:{len(times) % 32}", 1))[0] * 1000)
        return f"{np.percentile(times, 99):.2f}; {max(times):.1f} ms"

    connection = index.client.connection_pool.make_connection()
    for scans in (2 ** n for n in range(3, 9)):
        text = "|".join(f"(@v:[VECTOR_RANGE {n} $q])" for n in range(scans))
        connection.send_command("FT.SEARCH", "i", text, "PARAMS", 2, "q", query.tobytes(), "TIMEOUT", 60000, "DIALECT", 2)
        seconds, during = timed(time.monotonic, lambda: sets(connection.can_read))
        connection.read_response()
        if seconds >= 1:
            break
    end = time.monotonic() + seconds
    return f"SET during a search of {seconds:.1f} s: p99; longest", during, f"no search: {sets(lambda: time.monotonic() > end)}", "no delay"


def rows(start: Callable[[], Any], scale: float) -> Iterator[Row]:
    vectors, queries = images("train", scale), images("t10k", scale)
    table = distances(queries, vectors)
    yield from graph_rows(Index(start(), "HNSW"), vectors, queries, table)
    flat = Index(start(), "FLAT")
    yield flat_row(flat, vectors, queries[:100], table[:100])
    yield isolation_row(flat, queries[0])
