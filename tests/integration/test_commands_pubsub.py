"""Publish and subscribe: on redis-server, on one shard, and with channels, publishers and subscribers spread over
four shards and two proxies."""
import pytest

from servers import await_event, keys_on
from wire import Closed, Push, ReplyError

A, B, C, D = CHANNELS = [keys_on(shard, 4, 1, "channel")[0] for shard in range(4)]
OOM = "OOM command not allowed"


def b(*words):
    return [w if isinstance(w, bytes) else str(w).encode() for w in words]


def subscribe(wire, kind, *names):
    """The counts that confirm it."""
    wire.send(kind, *names)
    got = [wire.read() for _ in names]
    assert [g[0] for g in got] == b(kind.lower()) * len(names)
    assert [g[1] for g in got] == b(*names)
    return [g[2] for g in got]


def connections_of_all_proxies(server, count=4, resp=2):
    return [server.wire(resp) for _ in range(count * server.proxies)]


@pytest.mark.parametrize("resp", [2, 3])
def test_everybody_gets_everything_once_and_in_order(server, resp):
    wires = connections_of_all_proxies(server, resp=resp)
    publisher = server.wire()
    for wire in wires:
        assert subscribe(wire, "SUBSCRIBE", *CHANNELS) == [1, 2, 3, 4]
    for i in range(50):
        for channel in CHANNELS:
            assert publisher("PUBLISH", channel, f"{channel} {i}") == len(wires)
    for wire in wires:
        got = [wire.read() for _ in range(50 * 4)]
        assert {type(g) for g in got} == {Push if resp == 3 else list}
        for channel in CHANNELS:
            assert [g for g in got if g[1] == channel.encode()] == \
                [b("message", channel, f"{channel} {i}") for i in range(50)]
    assert publisher("PUBLISH", "nobody", "x") == 0


def test_patterns_and_channels_of_one_client(server):
    wire, publisher = server.wire(), server.wire()
    assert subscribe(wire, "SUBSCRIBE", A, "other") == [1, 2]
    assert subscribe(wire, "PSUBSCRIBE", "chan*", "*") == [3, 4]
    assert subscribe(wire, "SSUBSCRIBE", A, D) == [1, 2]
    assert publisher("PUBLISH", A, "m") == 3
    assert sorted(wire.read() for _ in range(3)) == sorted(
        [b("message", A, "m"), b("pmessage", "chan*", A, "m"), b("pmessage", "*", A, "m")])
    assert publisher("SPUBLISH", A, "s") == 1
    assert wire.read() == b("smessage", A, "s")
    assert publisher("PUBLISH", D, "m") == 2
    assert sorted(wire.read() for _ in range(2)) == sorted(
        [b("pmessage", "chan*", D, "m"), b("pmessage", "*", D, "m")])
    wire.send("PUNSUBSCRIBE", "chan*")
    assert wire.read() == [b"punsubscribe", b"chan*", 3]
    assert publisher("PUBLISH", B, "m") == 1
    assert wire.read() == b("pmessage", "*", B, "m")
    wire.send("UNSUBSCRIBE")
    assert sorted(wire.read() for _ in range(2)) in (
        sorted([[b"unsubscribe", A.encode(), 2], [b"unsubscribe", b"other", 1]]),
        sorted([[b"unsubscribe", A.encode(), 1], [b"unsubscribe", b"other", 2]]))
    assert publisher("PUBLISH", A, "m") == 1


def test_replies_without_a_change(server):
    wire = server.wire()
    assert subscribe(wire, "SUBSCRIBE", A, A, B, A) == [1, 1, 2, 2]
    assert wire("UNSUBSCRIBE", "none") == [b"unsubscribe", b"none", 2]
    assert wire("PUNSUBSCRIBE") == [b"punsubscribe", None, 2]
    assert wire("SUNSUBSCRIBE") == [b"sunsubscribe", None, 0]
    wire.send("UNSUBSCRIBE", A, A, B)
    assert [wire.read()[2] for _ in range(3)] == [1, 1, 0]
    assert wire("UNSUBSCRIBE") == [b"unsubscribe", None, 0]
    assert wire("GET", "none") is None  # it is an ordinary connection again
    assert subscribe(wire, "PSUBSCRIBE", "", "[", "\\") == [1, 2, 3]


def test_counts_and_lists(server):
    wires, asker = connections_of_all_proxies(server), server.wire()
    for i, wire in enumerate(wires):
        subscribe(wire, "SUBSCRIBE", A, B, f"own {i}")
        subscribe(wire, "SSUBSCRIBE", C)
        subscribe(wire, "PSUBSCRIBE", "p*", f"q{i % 2}*")
    n = len(wires)
    names = sorted(b(A, B, *(f"own {i}" for i in range(n))))
    assert sorted(asker("PUBSUB", "CHANNELS")) == names
    assert sorted(asker("PUBSUB", "CHANNELS", "channel*")) == sorted(b(A, B))
    assert asker("PUBSUB", "CHANNELS", "x*") == []
    assert asker("PUBSUB", "SHARDCHANNELS") == [C.encode()]
    assert asker("PUBSUB", "SHARDCHANNELS", "x*") == []
    assert asker("PUBSUB", "NUMSUB") == []
    assert asker("PUBSUB", "NUMSUB", A, "none", B, "own 0", A) == \
        [A.encode(), n, b"none", 0, B.encode(), n, b"own 0", 1, A.encode(), n]
    assert asker("PUBSUB", "SHARDNUMSUB", C, A) == [C.encode(), n, A.encode(), 0]
    assert asker("PUBSUB", "NUMPAT") == 3
    stats = server.info("stats")
    assert (stats["pubsub_channels"], stats["pubsub_patterns"]) == (str(n + 2), "3")
    assert stats["pubsubshard_channels"] == "1"
    for wire in wires[1:]:
        wire.close()
    await_event("those who left are not counted", lambda: asker("PUBSUB", "NUMSUB", A, B) ==
                [A.encode(), 1, B.encode(), 1])
    await_event("nor are their patterns", lambda: asker("PUBSUB", "NUMPAT") == 2)
    await_event("nor their channels", lambda: sorted(asker("PUBSUB", "CHANNELS")) == sorted(b(A, B, "own 0")))
    stats = server.info("stats")
    assert (stats["pubsub_channels"], stats["pubsub_patterns"]) == ("3", "2")


def test_a_subscriber_may_run_little_with_resp2(server):
    wire = server.wire()
    subscribe(wire, "SUBSCRIBE", A)
    for words in (("GET", "x"), ("MULTI",), ("HELLO", 3), ("CLIENT", "LIST"), ("PUBSUB", "NUMPAT")):
        with pytest.raises(ReplyError, match=r"ERR Can't execute '\S+': only \(P\|S\)SUBSCRIBE / "
                           r"\(P\|S\)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"):
            wire(*words)
    assert wire("PING") == [b"pong", b""]
    assert wire("PING", "x") == [b"pong", b"x"]
    assert subscribe(wire, "SSUBSCRIBE", A) == [1]
    assert wire("UNSUBSCRIBE", A) == [b"unsubscribe", A.encode(), 0]
    with pytest.raises(ReplyError, match="ERR Can't execute"):
        wire("GET", "x")
    assert wire("RESET") == "RESET"
    assert wire("GET", "x") is None
    assert wire("PING") == "PONG"
    other = server.wire()
    await_event("its shard has heard of it", lambda: other("PUBSUB", "SHARDNUMSUB", A)[1] == 0)
    assert subscribe(wire, "SUBSCRIBE", A) == [1]
    assert wire("QUIT") == "OK"


def test_with_resp3_everything_goes_on(server):
    wire = server.wire(3)
    assert subscribe(wire, "SUBSCRIBE", A) == [1]
    assert wire("PING") == "PONG"
    assert wire("SET", "key", "value") == "OK"
    wire.send("PUBLISH", A, "to myself")
    got = [wire.read(), wire.read()]
    assert Push(b("message", A, "to myself")) in got and 1 in got
    wire.send("GET", "key")
    assert wire.read() == b"value"
    wire.send("HELLO", 2)
    assert isinstance(wire.read(), list)
    with pytest.raises(ReplyError, match="ERR Can't execute"):
        wire("GET", "key")


def test_reply_off_is_not_for_subscribers(server):
    wire, publisher = server.wire(), server.wire()
    wire.send("CLIENT", "REPLY", "OFF")
    assert subscribe(wire, "SUBSCRIBE", A) == [1]
    assert publisher("PUBLISH", A, "m") == 1
    assert wire.read() == b("message", A, "m")
    wire.send("UNSUBSCRIBE", A)
    assert wire.read() == [b"unsubscribe", A.encode(), 0]
    wire.send("PING")
    wire.send("CLIENT", "REPLY", "ON")
    assert wire.read() == "OK"


def test_in_a_transaction(server):
    wire, publisher = server.wire(), server.wire()
    subscribe(wire, "SUBSCRIBE", A, B)
    subscribe(wire, "SSUBSCRIBE", C)
    publisher("MULTI")
    for words in (("SET", D, 1), ("PUBLISH", A, "a"), ("PUBLISH", B, "b"), ("SPUBLISH", C, "c"), ("INCR", D),
                  ("PUBLISH", A, "a2"), ("PUBSUB", "NUMSUB", A, B, C), ("PUBSUB", "NUMPAT"),
                  ("PUBSUB", "SHARDCHANNELS")):
        assert publisher(*words) == "QUEUED"
    assert publisher("EXEC") == ["OK", 1, 1, 1, 2, 1, [A.encode(), 1, B.encode(), 1, C.encode(), 0], 0, [C.encode()]]
    assert sorted(wire.read() for _ in range(4)) == sorted(
        [b("message", A, "a"), b("message", A, "a2"), b("message", B, "b"), b("smessage", C, "c")])
    publisher("MULTI")
    publisher("PUBLISH", A, "never")
    publisher("DISCARD")
    assert publisher("PUBLISH", A, "next") == 1
    assert wire.read() == b("message", A, "next")


def test_in_a_transaction_without_a_home(server):
    """Each shard gets its own commands; who has the message sees all of the transaction."""
    wire, publisher, reader = server.wire(), server.wire(), server.wire()
    subscribe(wire, "SUBSCRIBE", *CHANNELS)
    for i in range(200):
        publisher("MULTI")
        for name in (A, B, C, D):
            publisher("SET", name, i)
        publisher("PUBLISH", CHANNELS[i % 4], i)
        publisher("SPUBLISH", CHANNELS[i % 3], i)
        publisher.send("EXEC")
        assert wire.read() == b("message", CHANNELS[i % 4], i)
        assert reader("MGET", A, B, C, D) == b(i, i, i, i)
        assert publisher.read() == ["OK"] * 4 + [1, 0]


@pytest.mark.parametrize("size", [0, 100, 2047, 2048, 70_000, 3_000_000])
def test_messages_of_all_sizes(server, size):
    wires = [server.wire(resp) for resp in (2, 3) for _ in range(2 * server.proxies)]
    for wire in wires:
        subscribe(wire, "SUBSCRIBE", A)
        subscribe(wire, "PSUBSCRIBE", "channel*")
    message = bytes(i * 7 % 251 for i in range(size))
    publisher = server.wire()
    for i in range(3):
        assert publisher("PUBLISH", A, message + b"%d" % i) == 2 * len(wires)
    for wire in wires:
        for i in range(3):
            got = [wire.read(), wire.read()]
            assert [A.encode(), message + b"%d" % i] in [list(g[1:]) for g in got]
            assert [b"channel*", A.encode(), message + b"%d" % i] in [list(g[1:]) for g in got]


def test_pipelines(server):
    wire, publisher = server.wire(), server.wire()
    wire.send("SUBSCRIBE", A, B, C, D)
    wire.send("UNSUBSCRIBE", A)
    wire.send("SUBSCRIBE", A)
    wire.send("PING")
    got = [wire.read() for _ in range(7)]
    assert [g[2] for g in got[:6]] == [1, 2, 3, 4, 3, 4] and got[6] == [b"pong", b""]
    for i in range(1000):
        publisher.send("PUBLISH", CHANNELS[i % 4], i)
        publisher.send("SET", f"key{i}", i)
    assert [publisher.read() for _ in range(2000)] == [1, "OK"] * 1000
    got = [wire.read() for _ in range(1000)]
    for channel in CHANNELS:
        mine = [int(g[2]) for g in got if g[1] == channel.encode()]
        assert mine == sorted(mine) and len(mine) == 250


@pytest.mark.parametrize("prefix", ["", "P", "S"])
def test_pipelined_commands_of_one_name(server, prefix):
    """They are told to the shards together, but answered as if one by one; an error keeps its place."""
    wire, publisher = server.wire(), server.wire()
    names = [f"channel{i}".encode() for i in range(3000)]
    joins, leaves = f"{prefix}SUBSCRIBE", f"{prefix}UNSUBSCRIBE"
    got = wire.pipeline([(joins, name) for name in names[:100]] + [(joins,)] + [(joins, name) for name in names[99:]])
    assert "wrong number of arguments" in str(got.pop(100))
    assert [(g[1], g[2]) for g in got] == [(names[i], i + 1) for i in [*range(100), *range(99, 3000)]]
    assert publisher.pipeline([("SPUBLISH" if prefix == "S" else "PUBLISH", name, 1) for name in names[::10]]) == [1] * 300
    assert [wire.read()[-2] for _ in range(300)] == names[::10]
    got = wire.pipeline([(leaves, name) for name in [names[0], *names[:-1]]] + [(leaves,), ("PING",)])
    assert [(g[1], g[2]) for g in got[:-1]] == [(names[i], 2999 - i) for i in [0, *range(3000)]] and got[-1] == "PONG"
    assert publisher("SPUBLISH" if prefix == "S" else "PUBLISH", names[5], 1) == 0


def test_client_list_tells(server):
    wire, asker = server.wire(), server.wire()
    ident = wire("CLIENT", "ID")
    subscribe(wire, "SUBSCRIBE", A, B, C)
    subscribe(wire, "PSUBSCRIBE", "p")
    subscribe(wire, "SSUBSCRIBE", A, B)

    def fields():
        text = asker("CLIENT", "LIST", "ID", ident).decode()
        return dict(pair.split("=", 1) for pair in text.split())
    got = fields()
    assert (got["sub"], got["psub"], got["ssub"], got["flags"]) == ("3", "1", "2", "P")
    assert f"id={ident} " in asker("CLIENT", "LIST", "TYPE", "pubsub").decode()
    assert f"id={ident} " not in asker("CLIENT", "LIST", "TYPE", "normal").decode()
    assert server.info("clients")["pubsub_clients" if not server.is_redis else "connected_clients"] != "0"
    wire.send("RESET")
    assert wire.read() == "RESET"
    got = fields()
    assert (got["sub"], got["psub"], got["ssub"], got["flags"]) == ("0", "0", "0", "N")


def test_a_subscriber_that_does_not_read_is_closed(server):
    limit = "client-output-buffer-limit"
    server.config_set(limit, "normal 0 0 0 replica 256mb 64mb 60 pubsub 1mb 0 0" if not server.is_redis
                      else "normal 0 0 0 slave 268435456 67108864 60 pubsub 1048576 0 0")
    wires, publisher = connections_of_all_proxies(server, 2), server.wire()
    for wire in wires:
        subscribe(wire, "SUBSCRIBE", A)
    reader = server.wire(3)
    subscribe(reader, "SUBSCRIBE", A)
    message = "x" * 100_000

    def publish():
        n = publisher("PUBLISH", A, message)
        assert reader.read()[2] == message.encode()
        return n == 1
    await_event("only who reads is left", publish)
    for wire in wires:
        with pytest.raises((Closed, ConnectionError)):
            while True:
                wire.read()


# ---- Bulkhead alone ------------------------------------------------------------------------------


def test_limits(node):
    node.config_set("subscriptions-per-client", 10)
    wire = node.wire()
    assert subscribe(wire, "SUBSCRIBE", *range(8)) == list(range(1, 9))
    with pytest.raises(ReplyError, match="ERR too many subscriptions"):
        wire("PSUBSCRIBE", "a", "b", "c")
    assert subscribe(wire, "PSUBSCRIBE", "a", "b") == [9, 10]
    with pytest.raises(ReplyError, match="ERR the name of a channel is too long"):
        node.wire()("SUBSCRIBE", "x" * 2_000_000)


def test_many_channels_of_one_client(node):
    wire, asker = node.wire(), node.wire()
    names = [f"many:{i}" for i in range(20_000)]
    for at in range(0, len(names), 1000):
        wire.send("SUBSCRIBE", *names[at:at + 1000])
    assert [wire.read()[2] for _ in names] == list(range(1, 20_001))
    assert node.info("stats")["pubsub_channels"] == "20000"
    assert asker("PUBLISH", names[777], "x") == 1
    assert wire.read() == b("message", names[777], "x")
    wire.close()
    await_event("all are forgotten", lambda: node.info("stats")["pubsub_channels"] == "0")
    assert asker("PUBSUB", "CHANNELS") == []


def test_publishers_at_several_proxies_have_one_order(big_node):
    """Whoever has an answer has published before whoever asks then: also if one proxy knows all subscribers, and its
    publishers need no shard, while those of the other do."""
    (near, reader), (far, late) = big_node.wires_by_proxy(2)
    subscribe(reader, "SUBSCRIBE", A)
    subscribe(reader, "PSUBSCRIBE", "chan*")
    for i in range(500):
        assert (near, far)[i % 2]("PUBLISH", A, i) == 2
    assert [reader.read()[-1] for _ in range(1000)] == [b"%d" % (i // 2) for i in range(1000)]
    subscribe(late, "SUBSCRIBE", A)
    assert [wire("PUBLISH", A, "all") for wire in (near, far)] == [3, 3]
    assert [late.read()[-1] for _ in range(2)] == [b"all", b"all"]
