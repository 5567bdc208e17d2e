"""SCAN: its guarantee (what was there from the first call to the last is returned), whatever else happens
to the table meanwhile."""
import random
import threading

import pytest

from servers import keys_on
from wire import Connection, Status


def scan_all(wire, *options):
    """All names of a complete iteration, in order and with repetitions, and the number of calls."""
    cursor, found, calls = b"0", [], 0
    while True:
        cursor, names = wire("SCAN", cursor, *options)
        found += names
        calls += 1
        assert calls < 100000, "SCAN does not end"
        if cursor == b"0":
            return found, calls


def fill(wire, count, prefix="key"):
    for begin in range(0, count, 1000):
        wire("MSET", *[w for i in range(begin, min(count, begin + 1000))
                       for w in (f"{prefix}:{i}", i)])


@pytest.mark.parametrize("count", [0, 1, 10, 1000, 5000])
@pytest.mark.parametrize("options", [(), ("COUNT", 1), ("COUNT", 100), ("COUNT", 100000)])
def test_every_key_is_found(wire, count, options):
    if count:
        fill(wire, count)
    found, calls = scan_all(wire, *options)
    assert sorted(set(found)) == sorted(b"key:%d" % i for i in range(count))
    assert len(found) == len(set(found)), "a key came twice though nothing changed"
    if count >= 1000 and not options:
        assert calls >= 20


def test_match_and_type(wire):
    fill(wire, 300)
    fill(wire, 20, "other")
    assert len(set(scan_all(wire, "MATCH", "other:*")[0])) == 20
    assert set(scan_all(wire, "MATCH", "key:29?", "COUNT", 7)[0]) == {b"key:29%d" % i for i in range(10)}
    assert len(set(scan_all(wire, "TYPE", "string")[0])) == 320
    assert scan_all(wire, "TYPE", "list")[0] == []
    assert scan_all(wire, "MATCH", "none")[0] == []


def test_errors(wire):
    assert wire.error("SCAN", "x") == "ERR invalid cursor"
    assert wire.error("SCAN", "1 ") == "ERR invalid cursor"
    assert wire.error("SCAN", "0", "COUNT", 0) == "ERR syntax error"
    assert wire.error("SCAN", "0", "COUNT", -1) == "ERR syntax error"
    assert wire.error("SCAN", "0", "COUNT", "x") == "ERR value is not an integer or out of range"
    assert wire.error("SCAN", "0", "MATCH") == "ERR syntax error"
    assert wire.error("SCAN", "0", "WHAT", "x") == "ERR syntax error"
    assert wire.error("SCAN") == "ERR wrong number of arguments for 'scan' command"


@pytest.mark.parametrize("cursor", [1, 2**16, 2**32, 2**47, 2**48 - 1, 2**48, 255 << 48, 256 << 48, 2**63,
                                    2**64 - 1, (255 << 48) + 2**48 - 1])
def test_any_cursor_is_harmless(wire, cursor):
    """Cursors come back from clients, so they may be anything; iterating from any of them ends."""
    fill(wire, 500)
    calls = 0
    while True:
        cursor, names = wire("SCAN", cursor)
        calls += 1
        assert calls < 10000
        assert all(n.startswith(b"key:") for n in names)
        if cursor == b"0":
            break


def test_databases_are_scanned_apart(wire):
    fill(wire, 100)
    wire("SELECT", 3)
    fill(wire, 50, "three")
    assert len(scan_all(wire)[0]) == 50
    wire("SELECT", 0)
    assert len(scan_all(wire)[0]) == 100


def test_expired_keys_are_not_returned(wire):
    wire("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    try:
        fill(wire, 50)
        wire.pipeline([("PEXPIRE", f"key:{i}", 1) for i in range(25)])
        while wire("EXISTS", *[f"key:{i}" for i in range(25)]):
            pass
        fill(wire, 0)
        assert sorted(scan_all(wire)[0]) == sorted(b"key:%d" % i for i in range(25, 50))
    finally:
        wire("DEBUG", "SET-ACTIVE-EXPIRE", 1)


def test_keys_removed_during_a_scan(wire):
    """Deleting what is returned, as everybody does, misses nothing; tables shrink meanwhile."""
    fill(wire, 3000)
    cursor, seen = b"0", set()
    while True:
        cursor, names = wire("SCAN", cursor, "COUNT", 50)
        seen.update(names)
        if names:
            wire("DEL", *names)
        if cursor == b"0":
            break
    assert len(seen) == 3000
    assert wire("DBSIZE") == 0


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_the_guarantee_while_the_table_grows_and_shrinks(wire, seed):
    """Between the calls keys come and go by the thousand; those that stay are all returned."""
    rng = random.Random(seed)
    fill(wire, 800, "stays")
    stays = {b"stays:%d" % i for i in range(800)}
    cursor, seen, others, number = b"0", set(), [], 0
    while True:
        cursor, names = wire("SCAN", cursor, "COUNT", rng.choice((1, 10, 30)))
        seen.update(names)
        if cursor == b"0":
            break
        if rng.random() < 0.5 and number < 40000:
            batch = [f"comes:{number + i}" for i in range(rng.choice((10, 300, 2000)))]
            number += len(batch)
            others += batch
            wire("MSET", *[w for n in batch for w in (n, "v")])
        elif others:
            rng.shuffle(others)
            gone, others = others[:len(others) * 3 // 4], others[len(others) * 3 // 4:]
            if gone:
                wire("DEL", *gone)
    assert stays <= seen, f"missed {sorted(stays - seen)[:5]}"
    assert all(n.startswith((b"stays:", b"comes:")) for n in seen)


def test_the_guarantee_under_concurrent_writers(server):
    wire = server.wire()
    fill(wire, 2000, "stays")
    stays = {b"stays:%d" % i for i in range(2000)}
    stop, failures = threading.Event(), []

    def churn(number):
        try:
            with_keys = Connection(server.port)
            rng = random.Random(number)
            while not stop.is_set():
                names = [f"churn:{number}:{rng.randrange(5000)}" for _ in range(400)]
                with_keys("MSET", *[w for n in names for w in (n, "v" * rng.randrange(200))])
                with_keys("DEL", *names)
            with_keys.close()
        except Exception as e:  # pylint: disable=broad-except
            failures.append(e)

    threads = [threading.Thread(target=churn, args=(i,)) for i in range(3)]
    for t in threads:
        t.start()
    try:
        for _ in range(4):
            assert stays <= set(scan_all(wire, "COUNT", 100)[0])
    finally:
        stop.set()
        for t in threads:
            t.join()
    assert not failures


def test_a_cursor_may_change_proxies(big_node):
    """Each call on another proxy: a cursor says all there is to say."""
    wires = [w for [w] in big_node.wires_by_proxy()]
    fill(wires[0], 1000)
    cursor, seen, calls = b"0", [], 0
    while True:
        cursor, names = wires[calls % 2]("SCAN", cursor)
        seen += names
        calls += 1
        if cursor == b"0":
            break
    assert len(seen) == len(set(seen)) == 1000


def test_one_shard_of_four_has_all_keys(big_node):
    wire = big_node.wire()
    for shard in range(4):
        wire("FLUSHALL")
        names = keys_on(shard, 4, 30)
        wire("MSET", *[w for n in names for w in (n, "v")])
        assert sorted(scan_all(wire)[0]) == sorted(n.encode() for n in names)


def test_no_empty_page_in_front_of_the_last(server):
    """Many programs end at one: `while ($keys = $redis->scan($at))`."""
    wire = server.wire()
    assert wire("SCAN", 0) == [b"0", []]
    for shard in range(4):
        [name] = keys_on(shard, 4, 1)
        assert wire.pipeline([("SET", name, 1), ("SCAN", 0)])[1][1] == [name.encode()]
        assert wire("SCAN", 0)[1] == [name.encode()]
        wire("DEL", name)


def test_form_of_the_reply(server):
    for resp in (2, 3):
        wire = server.wire(resp=resp)
        wire("SET", "k", "v")
        assert scan_all(wire)[0] == [b"k"]
        cursor, names = wire("SCAN", 0, "COUNT", 1000)
        assert isinstance(cursor, bytes) and not isinstance(cursor, Status)
        assert isinstance(names, list)


def scan_directly(wire, *words):
    return wire("SCAN", *words)


def scan_in_multi(wire, *words):
    return wire.pipeline([("MULTI",), ("GET", "a"), ("SCAN", *words), ("EXEC",)])[-1][1]


def scan_in_script(wire, *words):
    """On the last shard, with the cursor as a Lua number."""
    return wire("EVAL", "return redis.call('SCAN', tostring(tonumber(ARGV[1])), unpack(ARGV, 2))",
                1, *keys_on(3, 4, 1), *words)


CALLERS = [scan_directly, scan_in_multi, scan_in_script]


@pytest.mark.parametrize("scan", CALLERS)
@pytest.mark.parametrize("count, options", [(0, ()), (4, ()), (20, ("COUNT", 10000))])
def test_a_small_database_takes_one_call(wire, scan, count, options):
    fill(wire, count)
    cursor, names = scan(wire, 0, *options)
    assert (cursor, sorted(names)) == (b"0", sorted(b"key:%d" % i for i in range(count)))


@pytest.mark.parametrize("scan", CALLERS)
def test_pages_are_full_and_cursors_small(wire, scan):
    fill(wire, 5000)
    cursor, found = b"0", []
    while True:
        cursor, names = scan(wire, cursor, "COUNT", 300)
        found += names
        assert int(cursor) < 2**14 and len(names) < 350
        if cursor == b"0":
            break
        assert len(names) >= 300
    assert len(found) == len(set(found)) == 5000


@pytest.mark.parametrize("add, scan, width", [("SADD", "SSCAN", 1), ("HSET", "HSCAN", 2), ("ZADD", "ZSCAN", 2)])
def test_collection_cursors_are_small(wire, add, scan, width):
    wire(add, "k", *(i for i in range(2000) for _ in range(width)))
    cursor, found = b"0", []
    while True:
        cursor, items = wire(scan, "k", cursor, "COUNT", 50)
        found += items[::width]
        assert int(cursor) < 2**12
        if cursor == b"0":
            break
    assert sorted(map(int, found)) == list(range(2000))


def test_scan_sees_earlier_writes_and_no_later_ones(wire):
    names = sorted(keys_on(shard, 4, 1)[0].encode() for shard in range(4))
    commands = [*(("SET", name, 1) for name in names), ("SCAN", 0), *(("DEL", name) for name in names)]
    assert sorted(wire.pipeline(commands)[4][1]) == names
    assert sorted(wire.pipeline([("MULTI",), *commands, ("EXEC",)])[-1][4][1]) == names


def test_a_call_over_shards_counts_once(server):
    wire = server.wire()
    fill(wire, 8)
    wire("CONFIG", "RESETSTAT")
    assert wire("SCAN", 0)[0] == b"0"
    assert server.info("commandstats", wire)["cmdstat_scan"].startswith("calls=1,")
