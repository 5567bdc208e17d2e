"""Files, logs and replication streams that other programs have written; see fixtures/programs/README.md."""
import ast
import gzip
import pathlib

import pytest

from servers import await_event  # first, for the path
import rdb
from support.imports import NEVER, ctl, fake_master, import_ok, key, rdb_file

FIXTURES = pathlib.Path(__file__).resolve().parents[1] / "fixtures" / "programs"


def recorded(name):
    return gzip.decompress((FIXTURES / f"{name}.gz").read_bytes())


def payloads(program):
    return ast.literal_eval(recorded(f"{program}.payloads").decode())


def replies(program):
    return dict(map(ast.literal_eval, recorded(f"{program}.replies").decode().splitlines()))


def ask(wire, command):
    reply = wire(*command)
    return dict(zip(reply[::2], reply[1::2])) if command[0] == "HGETALL" else reply


def check_replies(node, program):
    wire = node.wire()
    for command, reply in replies(program).items():
        assert ask(wire, command) == reply, command


@pytest.mark.parametrize("name", ["redis-8.10.rdb", "redis-8.10.aof", "redisbloom-8.10.aof", "rejson-1.0.rdb"])
def test_file_is_imported(node, name):
    import_ok(node, FIXTURES / f"{name}.gz")
    check_replies(node, name.rpartition(".")[0])


@pytest.mark.parametrize("program", ["redis-8.10", "rejson-1.0"])
def test_large_values_are_imported_in_chunks(big_node, program):
    big_node.config_set("proto-max-bulk-len", "1mb")
    import_ok(big_node, FIXTURES / f"{program}.rdb.gz")
    big_node.wire()("CONFIG", "SET", "proto-max-bulk-len", "512mb")
    check_replies(big_node, program)


@pytest.mark.parametrize("name, file", [("redis-8.10.rdb", "dump.rdb"), ("redisbloom-8.10.aof", "appendonly.aof")])
def test_file_is_loaded_at_startup(start, name, file):
    node = start("one_shard", appendonly="no")
    assert node.stop() == 0
    (node.directory / file).write_bytes(recorded(name))
    node.settings["appendonly"] = "yes"
    node.start_again()
    check_replies(node, name.rpartition(".")[0])


@pytest.mark.parametrize("program", ["redis-8.10", "redisbloom-8.10"])
def test_master_is_followed(start, program):
    node = start("four_shards")
    wire = node.wire()
    with fake_master(recorded(f"{program}.psync")) as port:
        wire("REPLICAOF", "127.0.0.1", port)
        await_event("the last write", lambda: wire.any("EXISTS", "last") == 1)
        wire("REPLICAOF", "NO", "ONE")
    check_replies(node, program)
    assert "not imported" not in node.log()


def test_compact_hashes_are_restored(node):
    wire, expected = node.wire(), replies("redis-8.10")
    assert {tuple(payload[:2]) for payload in payloads("redis-8.10").values()} == {(29, 0), (29, 1), (31, 0), (31, 1)}
    for name, payload in payloads("redis-8.10").items():
        wire("RESTORE", name, 0, payload)
        assert ask(wire, ("HGETALL", name)) == expected["HGETALL", name]


def test_damaged_payloads_are_refused(node):
    wire = node.wire()
    whole = [payload[:-10] for payload in (*payloads("redis-8.10").values(), *payloads("rejson-1.0").values()) if len(payload) < 400]
    twice = b"\x1f\x01\x02" + b"".join(map(rdb.text, [b"a", b"a", b"1", b"2"]))
    bodies = [*(body[:n] for body in whole for n in range(1, len(body))), *(body + b"\0" for body in whole), twice,
              b"\x1f\x01\x00", b"\x1f\x02\x01\x01a\x01v", b"\x20\x00\x01v", b"\x1d\x01\x01\x01a" + rdb.text(rdb.listpack([b"x", b"v"]))]
    assert len(whole) >= 7
    answers = wire.pipeline([("RESTORE", "k", 0, rdb.seal(body, 15)) for body in bodies])
    assert {str(answer) for answer in answers} == {"ERR Bad data format"} and wire("DBSIZE") == 0


TEMPLATE, HASH = b"\xf2\x05\x01\x01a", key(b"h", b"\x20\x05\x01v")


@pytest.mark.parametrize("items, why", [
    ([HASH], "template is missing"), ([TEMPLATE, TEMPLATE, HASH], "defined twice"), ([b"\xf2\x05\x00"], "has no fields"),
    ([TEMPLATE, HASH, b"\xf2\x06\x01\x01a"], "follows the hashes"), ([TEMPLATE, key(b"h", b"\x1e\x01x")], "corrupt compact hash"),
    ([key(b"h", b"\x1f\x01\x01\x01a\x01v")], "only DUMP writes")])
def test_damaged_templates_are_named(big_node, tmp_path, items, why):
    (tmp_path / "f").write_bytes(rdb_file(*items, version=15))
    code, _, err = ctl(big_node, tmp_path / "f")
    assert code == 65 and why in err


def test_path_hash_of_valkey_is_named(big_node):
    code, _, err = ctl(big_node, FIXTURES / "valkey-9.2.rdb.gz")
    assert code == 1 and "key tree in database 0: the type path hash is not supported" in err
    check_replies(big_node, "valkey-9.2")
    wire, dumps = big_node.wire(), payloads("valkey-9.2")
    assert "the type path hash is not supported" in wire.error("RESTORE", "k", 0, dumps["tree"])
    assert wire("RESTORE", "k", 0, dumps["hash"]) == "OK" and wire("HPEXPIRETIME", "k", "FIELDS", 1, "a") == [NEVER]


def test_unknown_formats_are_named(big_node, tmp_path):
    for data, why in [(recorded("valkey-9.2-lz4.rdb"), "save it again with rdbcompression yes"),
                      (rdb_file(version=16), "version 16: Redis is supported up to 8.10"), (rdb_file(version=81), "version 81: Redis"),
                      (b"VALKEY082\xff", "version 82: Valkey is supported up to 9.2"), (b"VALKEY081\xf2", "unknown opcode")]:
        (tmp_path / "f").write_bytes(data)
        code, _, err = ctl(big_node, tmp_path / "f")
        assert code == 65 and why in err
