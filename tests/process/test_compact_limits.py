"""With the limits of compact encodings at their extremes, a change still costs memory in proportion to its size."""
import pytest

MOST = 2**31 - 1
SETTINGS = {
    **{f"{kind}-max-listpack-{what}": MOST for kind in ("hash", "set", "zset") for what in ("entries", "value")},
    "set-max-intset-entries": MOST, "list-max-listpack-size": MOST, "stream-node-max-bytes": 0, "stream-node-max-entries": 0,
}
MEMBERS = [f"{i * 7919 % 512:03}".ljust(8192, "x") for i in range(512)]  # in no order
# The words in front, the words for one member, and the command that counts.
TYPES = {
    "zset": (["ZADD", "k"], lambda m: [int(m[:3]), m], "ZCARD"),
    "hash": (["HSET", "k"], lambda m: [m[:3], m], "HLEN"),
    "set": (["SADD", "k"], lambda m: [m], "SCARD"),
    "list": (["LPUSH", "k"], lambda m: [m], "LLEN"),
    "stream": (["XADD", "k", "*"], lambda m: ["field", m], "XLEN"),
}


@pytest.fixture
def client(make_cluster):
    client = make_cluster(shards=1, proxies=1, node_memory="128mb", maxmemory="0", appendonly="no").client()
    client.execute_command("CONFIG", "SET", *(word for pair in SETTINGS.items() for word in pair))
    return client


def test_many_members_in_one_command(client):
    for kind in ("zset", "hash", "set", "list"):
        head, words, count = TYPES[kind]
        client.execute_command(*head, *(word for member in MEMBERS for word in words(member)))
        assert client.execute_command(count, "k") == len(MEMBERS), kind
        client.delete("k")


def test_many_commands_in_one_transaction(client):
    changes = {"zset": lambda i: ["ZINCRBY", "k", 300, MEMBERS[i]], "hash": lambda i: ["HSET", "k", f"{i:03}", "x" * 8000],
               "set": lambda i: ["SREM", "k", MEMBERS[i]], "list": lambda i: ["LSET", "k", i, "x" * 8000],
               "stream": lambda i: ["XTRIM", "k", "MAXLEN", len(MEMBERS) - i]}
    for kind, (head, words, count) in TYPES.items():
        pipe = client.pipeline()
        for member in MEMBERS:
            pipe.execute_command(*head, *words(member))
        assert pipe.execute_command(count, "k").execute()[-1] == len(MEMBERS), kind
        for i in range(len(MEMBERS)):
            pipe.execute_command(*changes[kind](i))
        assert len(pipe.execute()) == len(MEMBERS), kind
        client.delete("k")
