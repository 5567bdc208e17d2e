"""Random queries agree with a brute-force model (search_model.py) under writes, transactions, expiry and kills."""
import concurrent.futures
import random
import threading

import pytest
import redis

from harness import await_event, long_or_short, seeded
from search_model import FIELDS, Hashes, Json, Query, definition, random_document

KEYS = [f"doc:{n}" for n in range(60)] + ["other:1", "other:2"]
TTL_MS = 5


def create_indexes(client, algorithm):
    for kind in (Hashes, Json):
        client.execute_command(*definition(kind, algorithm))
    retry(client.execute_command, "FT.SEARCH", "JSON", "*", "TIMEOUT", 0)


def start(make_cluster, shards, algorithm):
    node = make_cluster(shards, 1, enable_debug_command="yes")
    node.expect_errors("killed by SIGKILL")
    client = node.client(decode_responses=False)
    create_indexes(client, algorithm)
    return node, client


def retry(call, *args):
    """Repeats a call that a kill has interrupted."""
    def attempt():
        try:
            return [call(*args)]
        except redis.ConnectionError:
            return None
        except redis.ResponseError as error:
            if "TRYAGAIN" not in str(error):
                raise
            return None
    return await_event("a reply", attempt)[0]


def send(client, commands, is_transaction, raise_on_error=True):
    pipeline = client.pipeline(transaction=is_transaction)
    for command in commands:
        pipeline.execute_command(*command)
    return pipeline.execute(raise_on_error)


def random_write(rng):
    """Many of these fail, because the key is missing or has another type."""
    kind, (key, other), field = rng.choice((Hashes, Json)), rng.sample(KEYS, 2), rng.choice(list(FIELDS))
    document = random_document(rng)
    if rng.random() < 0.004:
        return rng.choice((["FLUSHDB"], ["SWAPDB", 0, 1]))
    if rng.random() < 0.5:
        return rng.choice((kind.write(key, document), kind.update(key, dict([rng.choice(list(document.items()))]))))
    return rng.choice((
        ["DEL", key], ["UNLINK", key, other], ["SET", key, "a string", "PX", TTL_MS], ["RENAME", key, other],
        ["COPY", key, other, "REPLACE"], ["MOVE", key, 1], ["COPY", key, other, "DB", 1, "REPLACE"],
        ["HDEL", key, field], ["HINCRBY", key, "price", 1], ["JSON.DEL", key, "$." + field], ["JSON.NUMINCRBY", key, "$.price", 1],
        ["JSON.STRAPPEND", key, "$.body", '" red"'], ["PEXPIRE", key, TTL_MS], ["EXPIRE", key, 10 ** 6], ["PERSIST", key],
        ["HPEXPIRE", key, TTL_MS, "FIELDS", 1, field], ["HPEXPIRE", key, TTL_MS, "FIELDS", 6, "note", *FIELDS],
        ["HEXPIRE", key, 10 ** 6, "FIELDS", 1, field], ["HPERSIST", key, "FIELDS", 1, field],
        ["EVAL", "redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')", 2, key, other]))


def await_deadlines(client):
    def now_ms():
        seconds, microseconds = client.time()
        return seconds * 1000 + microseconds // 1000
    last = now_ms() + TTL_MS
    await_event("the last deadline", lambda: now_ms() > last + 1)


def read_documents(client, kind):
    types = send(client, [["TYPE", key] for key in KEYS], False)
    return {key: kind.read(client, key) for key, found in zip(KEYS, types) if found == kind.type}


def kill(node, rng, role):
    node.await_all_up()
    return node.kill(role, rng.randrange(node.shards) if role == "worker" else 0)[0]


@pytest.mark.parametrize("shards, algorithm", [(1, "HNSW"), (4, "FLAT")])
def test_searches_agree_with_the_keys_after_any_command(make_cluster, shards, algorithm):
    """The keys are read after the searches, so nothing has deleted the expired ones before."""
    rng = seeded()
    node, client = start(make_cluster, shards, algorithm)
    found = 0
    for step in range(long_or_short(400, 45)):
        client.execute_command("DEBUG", "SET-ACTIVE-EXPIRE", step % 2)
        writes = [random_write(rng) for _ in range(25)]
        send(client, writes, rng.random() < 0.4, raise_on_error=False)
        if ["FLUSHDB"] in writes:  # it drops the indexes, as in Redis
            create_indexes(client, algorithm)
        killed = kill(node, rng, ("worker", "search")[step // 15 % 2]) if step % 15 == 7 else None
        await_deadlines(client)
        queries = [Query(rng, kind, algorithm) for kind in (Hashes, Json) * 4]
        replies = [retry(client.execute_command, *query.command) for query in queries]
        if killed:
            node.await_successor(killed)
        stored = {kind: read_documents(client, kind) for kind in (Hashes, Json)}
        for query, reply in zip(queries, replies):
            query.check(reply, [stored[query.kind]])
            found += reply[0]
    assert found > 200


class Writer:
    """Runs one transaction after another. Each can be repeated, so an interrupted one leaves no doubt."""

    def __init__(self, client, kind, seed):
        self.client, self.kind, self.rng = client, kind, random.Random(seed)
        self.states, self.acknowledged = [{}], 0
        self.should_stop = threading.Event()

    def next_transaction(self):
        state, commands = dict(self.states[-1]), []
        for key in self.rng.sample(KEYS[:24], self.rng.randint(1, 5)):
            document, chance = random_document(self.rng), self.rng.random()
            if key in state and chance < 0.3:  # no indexed field changes
                state[key] = {**state[key], "note": document["note"]}
                commands.append(self.kind.update(key, {"note": document["note"]}))
            elif chance < 0.9:
                state[key] = document
                commands += [["DEL", key], self.kind.write(key, document)]
            else:
                state.pop(key, None)
                commands.append(["PEXPIREAT", key, 1])
        self.states.append(state)
        return commands

    def run(self):
        while not self.should_stop.is_set():
            retry(send, self.client, self.next_transaction(), True)
            self.acknowledged += 1


@pytest.mark.real_time("races")
@pytest.mark.parametrize("shards, kind, algorithm", [(2, Json, "FLAT"), (5, Hashes, "HNSW")])
def test_a_search_sees_the_state_after_some_concurrent_transaction(make_cluster, shards, kind, algorithm):
    rng = seeded()
    node, client = start(make_cluster, shards, algorithm)
    writer = Writer(node.client(), kind, rng.random())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(writer.run)
        try:
            for role in ("worker", "search", "proxy", "worker") * long_or_short(8, 1):
                await_event("more writes", lambda goal=writer.acknowledged + 10: writer.acknowledged >= goal or writing.done())
                killing = pool.submit(kill, node, random.Random(rng.random()), role)
                for _ in range(150):
                    query, first = Query(rng, kind, algorithm), writer.acknowledged
                    reply = retry(client.execute_command, *query.command)
                    query.check(reply, writer.states[first:])
                node.await_successor(killing.result())
        finally:
            writer.should_stop.set()
        writing.result()
    assert retry(read_documents, client, kind) == writer.states[-1]


def test_the_model_notices_half_a_transaction(make_cluster):
    _, client = start(make_cluster, 1, "FLAT")
    rng = random.Random(1)
    before, after = ({key: random_document(rng) for key in KEYS[:2]} for _ in range(2))
    send(client, [Hashes.write("doc:0", after["doc:0"]), Hashes.write("doc:1", before["doc:1"])], True)
    with pytest.raises(AssertionError, match="fits none of 2 states"):
        for _ in range(100):
            query = Query(rng, Hashes, "FLAT")
            query.check(client.execute_command(*query.command), [before, after])
