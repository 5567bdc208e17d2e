"""The definitions of search indexes on their way from and to Redis."""
import pathlib
import shutil
import subprocess

import pytest

from servers import ReplyError, await_event  # first, for the path
import rdb
import rdb_indexes
from rdb_indexes import SAMPLE_COMMANDS, STORES_ALL, field, index, module_data, sample
from support.exports import ctl as run_export, load
from support.feed import RawReplica, await_caught_up, call, problems
from support.imports import ctl as run_import, fake_master, import_ok, key, rdb_file
from wire import encode

PRODUCT = key(b"p:1", b"\x04\x02" + b"".join(map(rdb.text, [b"title", b"Hut", b"price", b"5"])))
NUMBER = field("n", "NUMERIC")
REDIS_8 = pathlib.Path(__file__).resolve().parents[1] / "fixtures" / "redis8"


@pytest.fixture
def big_node(start):
    """Not the shared one, where the search process would outlive the test."""
    return start("four_shards")


@pytest.fixture
def path(tmp_path):
    return tmp_path / "indexes.rdb"


def definitions(wire):
    """Returns what FT.INFO says about the definition of each index, and of the sample's alias."""
    parts = ("index_name", "index_options", "index_definition", "attributes", "stopwords_list")
    found = {}
    for name in [*wire("FT._LIST"), "store"]:
        info = wire("FT.INFO", name)
        found[name] = [value for part, value in zip(info[::2], info[1::2]) if part in parts]
        assert len(found[name]) >= 4
    return found


def names(wire):
    return sorted(name if isinstance(name, str) else name.decode() for name in wire("FT._LIST"))


def create_sample(wire):
    for command in SAMPLE_COMMANDS:
        wire(*command.split())
    return definitions(wire)


def finds_product(wire):
    return wire.any("FT.SEARCH", "store", "hut", "NOCONTENT") == [1, b"p:1"]


def test_every_version_of_the_format_is_imported(big_node, path):
    wire = big_node.wire()
    expected = create_sample(wire)
    for version in range(22, 28):
        path.write_bytes(rdb_file(module_data(version, sample(version)), PRODUCT, module_data(0, [], name="scdtype00")))
        assert "2 search indexes" in import_ok(big_node, "--flush", path)
        assert definitions(wire) == expected and finds_product(wire)


def test_each_loss_is_named(big_node, path):
    lost = {"shapes": field("s", "GEOSHAPE", 1), "sounds": field("t", "TEXT", 0, 1.0, flags=rdb_indexes.PHONETIC),
            "vamana": field("v", "VECTOR", 8, 2, 3, 0, 0, 2, 0, 0, [1] * 5, 0.01)}
    lost |= {f"more{i}": lost["shapes"] for i in range(45)}
    path.write_bytes(rdb_file(module_data(26, [
        *(index(26, name, [one]) for name, one in lost.items()),
        index(26, "kept", [NUMBER], flags=STORES_ALL | rdb_indexes.HAS_SYNONYMS),
        index(26, "brief", [NUMBER], flags=STORES_ALL | rdb_indexes.IS_TEMPORARY, aliases=["short"]),
        index(26, "hanzi", [NUMBER], language=4)]), PRODUCT))
    code, _, errors = run_import(big_node, path)
    assert code == 1
    for name in [*lost, "brief", "hanzi"]:
        assert f"search index {name}: Unsupported" in errors
    assert "synonyms of search index kept" in errors and "search alias short" in errors
    assert names(big_node.wire()) == ["kept"] and call(big_node, "DBSIZE") == 1


@pytest.mark.parametrize("data, reason", [(module_data(99, sample(27)), "unknown version"), (module_data(26, sample(23)), "cannot be read"),
                                          (module_data(26, [["i", 0, 2**62]]), "cannot be read")], ids=["newer", "mislabeled", "short"])
def test_unreadable_definitions_do_not_stop_the_keys(big_node, path, data, reason):
    path.write_bytes(rdb_file(data, PRODUCT))
    code, _, errors = run_import(big_node, path)
    assert code == 1 and reason in errors
    assert not names(big_node.wire()) and call(big_node, "DBSIZE") == 1
    call(big_node, *"FT.CREATE i SCHEMA title TEXT".split())
    assert call(big_node, *"FT.SEARCH i * NOCONTENT".split()) == [1, b"p:1"]


def test_an_existing_index_is_replaced_only_on_request(big_node, path):
    wire = big_node.wire()
    wire("FT.CREATE", "shop", "SCHEMA", "n", "NUMERIC")
    path.write_bytes(rdb_file(module_data(26, sample(26)), PRODUCT))
    import_ok(big_node, "--db", "1", path)
    assert names(wire) == ["shop"]
    assert "search index shop: Index already exists" in run_import(big_node, path)[2]
    assert not finds_product(wire)
    wire("FT.ALIASADD", "own", "shop")
    import_ok(big_node, "--replace", path)
    assert finds_product(wire)
    assert wire("FT.SEARCH", "own", "hut", "NOCONTENT") == [1, b"p:1"]


def uses(wire):
    info = wire("FT.INFO", "i")
    return int(info[info.index("number_of_uses") + 1])


def test_a_replayed_creation_does_not_hide_another_schema(big_node, tmp_path):
    wire, log = big_node.wire(), tmp_path / "commands.aof"
    wire(*"FT.CREATE i SCHEMA old TAG".split())
    wire(*"FT.ALIASADD own i".split())
    assert isinstance(wire.any(*"FT.TAGVALS own new".split()), ReplyError)
    log.write_bytes(b"".join(encode(*line.split()) for line in ["MULTI", "FT._CREATEIFNX i SCHEMA new TAG", "EXEC"]))
    code, _, errors = run_import(big_node, log)
    assert code == 1 and "Index i already exists with another definition" in errors
    import_ok(big_node, "--replace", log)
    import_ok(big_node, log)
    before = uses(wire)
    import_ok(big_node, "--replace", log)
    assert uses(wire) > before, "an equal index is not built again"
    wire("HSET", "k", "new", "x")
    assert wire("FT.SEARCH", "own", "@new:{x}", "NOCONTENT") == [1, b"k"]
    wire(*"ACL SETUSER u on nopass ~* +@all -ft.dropindex".split())
    wire("AUTH", "u", "x")
    assert "NOPERM" in str(wire.any(*"FT.CREATE i _REPLACE SCHEMA n TAG".split()))


def test_a_dump_is_loaded_at_startup(start):
    node = start("one_shard", appendonly="no")
    assert node.stop() == 0
    (node.directory / "dump.rdb").write_bytes(rdb_file(module_data(23, sample(23)), PRODUCT))
    node.start_again()
    assert finds_product(node.wire())
    before = definitions(node.wire())
    call(node, "SAVE")
    assert node.stop() == 0
    node.start_again()
    assert definitions(node.wire()) == before and finds_product(node.wire())


def test_an_unsupported_index_in_the_dump_stops_the_start(start):
    node = start("one_shard", appendonly="no")
    assert node.stop() == 0
    dump, data = node.directory / "dump.rdb", rdb_file(module_data(26, [index(26, "shapes", [field("s", "GEOSHAPE", 1)])]), PRODUCT)
    dump.write_bytes(data)
    node.allowed_errors += ["dump.rdb", "GEOSHAPE"]
    node.launch()
    assert node.process.wait(60) == 78 and "search index shapes: Unsupported" in node.log()
    assert dump.read_bytes() == data


def run_lines(node, name):
    return subprocess.run(["redis-cli", "-p", str(node.port), "--no-raw"], input=(REDIS_8 / name).read_bytes(),
                          capture_output=True, timeout=60, check=True).stdout


def check_moved_from_redis_8(node):
    """The answers equal those of Redis, and the definitions those that the same commands make here."""
    expected = (REDIS_8 / "replies.txt").read_bytes()
    wire = node.wire()
    assert run_lines(node, "queries.txt") == expected and isinstance(wire.any("FT.INFO", "gone"), ReplyError)
    assert "not imported" not in node.log()
    moved = definitions(wire)
    wire("FLUSHALL")
    assert b"(error)" not in run_lines(node, "before.txt") + run_lines(node, "after.txt")
    assert definitions(wire) == moved and run_lines(node, "queries.txt") == expected


@pytest.mark.parametrize("name", ["dump.rdb", "appendonlydir"])
def test_files_of_redis_8_are_imported(big_node, name):
    import_ok(big_node, REDIS_8 / name)
    check_moved_from_redis_8(big_node)


@pytest.mark.parametrize("name, copy, appendonly", [("dump.rdb", shutil.copy, "no"), ("appendonlydir", shutil.copytree, "yes")], ids=["rdb", "aof"])
def test_files_of_redis_8_are_loaded_at_startup(start, name, copy, appendonly):
    node = start("one_shard", appendonly="no")
    assert node.stop() == 0
    copy(REDIS_8 / name, node.directory / name)
    node.settings["appendonly"] = appendonly
    node.start_again()
    check_moved_from_redis_8(node)


def test_replicaof_follows_redis_8(big_node):
    wire = big_node.wire()
    with fake_master((REDIS_8 / "psync.bin").read_bytes()) as port:
        wire("REPLICAOF", "127.0.0.1", port)
        await_event("the last write", lambda: wire.any("EXISTS", "last") == 1)
        wire("REPLICAOF", "NO", "ONE")
    check_moved_from_redis_8(big_node)


def test_replicated_commands_without_an_equivalent_are_named(big_node, tmp_path):
    lost = ["_FT.SYNUPDATE i group a b", "_FT.DICTADD words a", "_FT.DICTDEL words a", "FT.SUGADD s a 1", "FT.SUGDEL s a", "_SET k v"]
    log = tmp_path / "commands.aof"
    log.write_bytes(b"".join(encode(*line.split()) for line in ["MULTI", *lost, "SET kept 1", "EXEC"]))
    code, _, errors = run_import(big_node, log)
    assert code == 1 and all(line.split()[0] in errors for line in lost) and call(big_node, "KEYS", "*") == [b"kept"]


def test_replicaof_follows_the_commands_that_redis_stack_replicates(start):
    commands = ["SELECT 0", "FT._CREATEIFNX new SCHEMA a TAG", "FT._CREATEIFNX new SCHEMA a TAG", "FT._ALTERIFNX new SCHEMA ADD b TAG",
                "FT._ALIASADDIFNX latest shop", "FT.ALIASUPDATE latest new", "FT._ALIASADDIFNX gone new", "FT._ALIASDELIFX gone",
                "FT._CREATEIFNX old SCHEMA price NUMERIC", "FT._DROPIFX old _FORCEKEEPDOCS", "MULTI", "FT._DROPINDEXIFX notes _FORCEKEEPDOCS",
                "FT._CREATEIFNX shapes SCHEMA s GEOSHAPE", "HSET last b x", "EXEC"]
    node = start("four_shards")
    wire, data = node.wire(), rdb_file(module_data(23, sample(23)), PRODUCT)
    stream = b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (b"a" * 40, len(data), data) + b"".join(encode(*line.split()) for line in commands)
    with fake_master(stream) as port:
        wire("REPLICAOF", "127.0.0.1", port)
        await_event("the last write", lambda: wire.any("EXISTS", "last") == 1)
        assert names(wire) == ["new", "shop"] and finds_product(wire)
        assert wire("FT.SEARCH", "latest", "@b:{x}", "NOCONTENT") == [1, b"last"]
        assert isinstance(wire.any("FT.INFO", "gone"), ReplyError)
        await_event("the log names the index", lambda: "not imported: search index shapes" in node.log())
        assert node.log().count("not imported:") == 1
        assert node.stop() == 0


def test_an_export_keeps_and_prints_the_definitions(start, path):
    node, redis = start("four_shards"), start("redis")
    wire = node.wire()
    wire("FT.CREATE", b'odd "\\\xff', "FILTER", "@title != 'a b'", "SCHEMA", "title", "TAG")
    expected = create_sample(wire)
    wire("HSET", "p:1", "title", "Hut", "price", 5)
    code, commands, errors = run_export(node, path)
    assert code == 0 and "without its search indexes" in errors
    load(redis, path)
    assert call(redis, "KEYS", "*") == [b"p:1"]
    import_ok(node, "--flush", path)
    assert definitions(wire) == expected and finds_product(wire)
    wire("FLUSHALL")
    subprocess.run(["redis-cli", "-p", str(node.port)], input=commands, capture_output=True, timeout=60, check=True)
    assert definitions(wire) == expected


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_the_feed_has_old_and_new_definitions(start, appendonly):
    def next_commands():
        commands = [words for words in replica.batch() if words[0] != b"REPLCONF"]
        for _ in range(5):
            replica.acknowledge()
        return commands

    node = start("four_shards", appendonly=appendonly)
    wire = node.wire()
    wire("FT.CREATE", "i", "SKIPINITIALSCAN", "SCHEMA", "a", "GEO")
    wire("FT.ALIASADD", "alias", "i")
    replica = RawReplica(node.connect())
    replica.acknowledge()
    create, alias = next_commands()
    assert create == b"FT._CREATEIFNX i ON HASH PREFIX 1  LANGUAGE english SCORE 1 SCHEMA a AS a GEO".split(b" ")
    assert alias == [b"FT._ALIASADDIFNX", b"alias", b"i"]
    wire("FT.ALTER", "i", "SCHEMA", "ADD", "b", "GEO")
    commands = []
    while not commands:
        commands = next_commands()
        while commands[:2] == [create, alias]:  # a repetition has no effect on a replica
            del commands[:2]
    assert commands == [[b"FT._DROPINDEXIFX", b"i", b"_FORCEKEEPDOCS"], create + b"b AS b GEO".split(), alias]
    wire("FT.ALIASUPDATE", "alias", "i")
    assert await_event("the alias moves", next_commands) == [[b"FT._ALIASDELIFX", b"alias"], alias]
    wire("SELECT", 1)
    wire("FLUSHDB")
    while replica.command()[0] != b"DEL":  # the end of the check that the replica has this database
        pass
    assert next_commands() == [[b"FLUSHDB", b"ASYNC"], create + b"b AS b GEO".split(), alias]
    replica.close()


def test_a_replica_gets_the_definitions_or_is_refused(start):
    node, follower, redis = start("four_shards"), start("one_shard"), start("redis")
    wire = node.wire()
    create_sample(wire)
    call(follower, "REPLICAOF", "127.0.0.1", node.port)
    await_event("the follower has the file", lambda: b"master_link_status:up" in call(follower, "INFO", "replication"))
    wire("FT.ALTER", "shop", "SCHEMA", "ADD", "more", "TAG")
    wire("FT.DROPINDEX", "notes")
    wire("SET", "last", 1)
    await_event("the last write", lambda: call(follower, "EXISTS", "last"))
    assert definitions(follower.wire()) == definitions(wire) and "not imported" not in follower.log()
    call(follower, "REPLICAOF", "NO", "ONE")
    call(redis, "REPLICAOF", "127.0.0.1", node.port)
    await_event("health has the reason", lambda: "lacks the search module" in problems(node), every=0.02)
    wire("FT.DROPINDEX", "shop")
    call(redis, "REPLICAOF", "NO", "ONE")
    call(redis, "REPLICAOF", "127.0.0.1", node.port)
    await_caught_up(node, redis)
