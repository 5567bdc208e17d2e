"""Random words as arguments, most of them options somewhere: whatever a command makes of them, proxy and shard must
take the same ones for keys, or the shard drops the proxy, with all of its clients."""
import random

import pytest

from servers import IS_LONG, IS_SANITIZED, environment_seed

WORDS = """streams group count block id store by get limit weights aggregate match withscores keys fields noack left
right min max nx xx gt lt ex px keepttl replace absttl db type storedist bylex byscore rev fromlonlat frommember byradius
bybox km asc desc withdist any alpha sum mkstream entriesread lastid maxlen minid nomkstream idle time retrycount force
justid full and or xor not overflow wrap set u8 i5 refresh idx len minmatchlen withvalues 0 1 2 3 -1 7 100 0-1 5-5 1.5 inf
nan * > $ - + ( [ (1 [a ~ = a b c d e f {a}b {b}c #""".split()
# They end or silence the connection or the server, or take what other tests have.
LEFT_OUT = {"shutdown", "monitor", "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe", "quit", "reset", "hello", "debug", "client", "auth",
            "config", "function", "script", "select", "swapdb", "wait", "waitaof", "asking", "readonly", "readwrite",
            "sync", "psync", "replconf", "save", "replicaof", "slaveof"}


def tokens(docs):
    """The words that stand for options in a reply of COMMAND DOCS."""
    if not isinstance(docs, list):
        return []
    found = [value for name, value in zip(docs, docs[1:]) if name == b"token"]
    return found + [word for part in docs for word in tokens(part)]


def commands_of(wire):
    """Of each: its words, its options, whether it may wait."""
    names = [name for name in wire("COMMAND", "LIST") if name.decode().split("|")[0] not in LEFT_OUT]
    for name, info in zip(names, wire("COMMAND", "INFO", *names)):
        command = name.split(b"|"), tokens(wire("COMMAND", "DOCS", name)), "blocking" in info[2]
        yield from [command] * (5 if "movablekeys" in info[2] else 1)


def test_random_words(node):
    rng = random.Random(environment_seed())
    wire = node.wire()
    commands = sorted(commands_of(wire))
    for _ in range(100000 if IS_LONG else 2000 if IS_SANITIZED else 10000):
        name, options, may_wait = rng.choice(commands)
        arguments = [rng.choice(options if options and rng.random() < 0.5 else WORDS) for _ in range(rng.randrange(9))]
        if name == [b"migrate"]:  # a random word could name another machine, or another service here
            arguments[:2] = ["127.0.0.1", 1]
        in_transaction = may_wait or rng.random() < 0.3
        for command in [["MULTI"], [*name, *arguments], ["EXEC"]] if in_transaction else [[*name, *arguments]]:
            wire.any(*command)


def test_an_option_is_worth_streams(node):
    wire = node.wire()
    for key in ("a", "b", "c"):
        wire("XGROUP", "CREATE", key, "streams", 0, "MKSTREAM")
        wire("XADD", key, "1-1", "f", "v")
        assert wire("XREADGROUP", "COUNT", 1, "GROUP", "streams", "streams", "STREAMS", key, ">") == \
            [[key.encode(), [[b"1-1", [b"f", b"v"]]]]]
