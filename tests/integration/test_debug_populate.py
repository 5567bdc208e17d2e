"""DEBUG POPULATE."""


def test_names_and_values(wire):
    wire("SET", "key:1", "kept")
    for words in (100,), (10, "short", 3), (10, "long", 9):
        assert wire("DEBUG", "POPULATE", *words) == "OK"
    assert wire("DBSIZE") == 120
    assert wire("MGET", "key:0", "key:1", "key:99", "short:9", "long:9") == [
        b"value:0", b"kept", b"value:99", b"val", b"value:9\0\0"]


def test_limits(node):
    wire = node.wire()
    assert wire.error("DEBUG", "POPULATE", 10**7 + 1) == "ERR count must be at most 10000000"
    assert wire.error("DEBUG", "POPULATE", 1, "p" * 1025) == "ERR prefix must be at most 1024 bytes"
    assert wire.error("DEBUG", "POPULATE", 1, "p", 2**40) == "ERR size must be at most proto-max-bulk-len"
    assert wire.error("DEBUG", "POPULATE", 1, "p", 1, "more") == "ERR syntax error"
    assert wire("DBSIZE") == 0


def test_keys_reach_the_wal(start):
    wire = start("four_shards", appendonly="yes").wire()
    assert wire("DEBUG", "POPULATE", 1000) == wire("DEBUG", "LOADAOF") == "OK"
    assert wire("DBSIZE") == 1000
