"""The manual's commands and configuration examples work as printed, and its links resolve. See manual.py."""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest
import redis

import harness
import manual
import plain_client
import s3_store
import tutorial
from prerequisites import npm_install

DATA = {f"key:{i}": f"value:{i}" for i in range(50)}
CTL = "bulkheadctl --dir /var/lib/bulkhead"
TESTED = {"CONFIGURATION.md#configure", "BACKUP.md#archive-to-a-directory"}  # by the fixtures
TESTED.add("BACKUP.md#restore-a-cluster")  # by test_cluster_restore.py
TESTED.add("PRODUCTION.md#make-the-certificates")  # by test_production.py


def follows(*sections):
    """Runs a test once per section, and records that their commands are tested."""
    TESTED.update(sections)
    return pytest.mark.parametrize("section", sections)


@pytest.fixture
def operator(tmp_path_factory):
    made = manual.Operator(tmp_path_factory.mktemp("m"))  # socket paths are limited to 107 bytes
    yield made
    made.end()


@pytest.fixture
def configured(operator):
    operator.follow("CONFIGURATION.md#configure")
    return operator


@pytest.fixture
def running(configured):
    configured.start()
    configured.client().mset(DATA)
    return configured


@pytest.fixture
def archived(configured):
    configured.follow("BACKUP.md#archive-to-a-directory")
    configured.start("bulkheadd --config /etc/bulkhead/bulkhead.conf --set archive-interval=1")
    configured.client().mset(DATA)
    await_archive(configured)
    return configured


def await_archive(operator):
    """Waits until the archive covers all of the current second, and returns that second."""
    client = operator.client()
    now = client.time()[0]
    harness.await_event("the archive", lambda: client.info("persistence")["archive_reached_time"] > now, every=0.05)
    return now


def contents(operator):
    client = operator.client()
    return {key: client.get(key) for key in client.keys()}


def corrupt(operator, pattern, text):
    """Overwrites `text` in the files of shard 0 that match `pattern`."""
    files = [path for path in (operator.data / "wal/shard-0").glob(pattern) if text in path.read_bytes()]
    assert files
    for path in files:
        path.write_bytes(path.read_bytes().replace(text, b"?" * len(text)))


def break_shard(operator, pattern, text):
    """Stops the server and corrupts shard 0, so that the next start fails as RECOVERY.md says."""
    operator.stop()
    corrupt(operator, pattern, text)
    assert "wal/shard-0/" in operator.run("bulkheadd --config /etc/bulkhead/bulkhead.conf", status=78)


def checkpoint(operator):
    """Writes a checkpoint and waits until recovery can no longer do without it."""
    operator.run(f"{CTL} checkpoint")
    harness.await_event("WAL deletion", lambda: not (operator.data / "wal/shard-0/000000000001.log").exists())


@follows("README.md#bulkhead")
def test_quick_start(operator, section):
    operator.start("bulkheadd --dir data")
    operator.follow(section)
    assert contents(operator) == {"greeting": "hello"}


@follows("SEARCH.md#a-product-search")
def test_product_search(operator, section):
    operator.follow(section)
    assert operator.client().dbsize() == 3


@follows("SEARCH.md#highlights-and-summaries")
def test_highlights(operator, section):
    operator.follow("SEARCH.md#a-product-search")
    operator.follow(section)  # compares the output with the manual's
    assert operator.client().hget("product:3", "name") == "Running jacket"


@follows("UNSENT.md#replay-saved-writes")
def test_replay_unsent_writes(running, section):
    """test_diverged.py replays files that a primary has written."""
    (running.data / "unsent").mkdir()
    (running.data / "unsent/1.resp").write_bytes(b"*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*1\r\n$4\r\nEXEC\r\n")
    assert "give --dir" in running.run("bulkheadctl --dir /etc unsent list", status=66)
    running.follow(section)
    assert running.client().get("n") == "1"


@follows("SEARCH.md#a-semantic-cache")
def test_semantic_cache(running, section):
    running.follow(section)
    assert running.client().ttl("cache:1") > 0


def test_tutorial(tmp_path_factory):
    reader = tutorial.Reader(tmp_path_factory.mktemp("t"))
    try:
        for block in tutorial.BLOCKS:
            reader.follow(block)
        reader.check("wait")  # every server has stopped
    finally:
        reader.end()


@pytest.mark.real_time("programs")
def test_tutorial_in_javascript(running):
    (script,) = [block.text for block in tutorial.BLOCKS if block.language == "js"]
    running.client().hset("user:1", mapping={"name": "Ada", "city": "London"})
    output = subprocess.check_output(["node", "-e", script.replace("7001", str(running.port))], text=True, timeout=60,
                                     env={**os.environ, "NODE_PATH": str(npm_install("ioredis@5.4.1"))})
    assert output == "Ada lives in London\n"


def test_tutorial_keys_are_where_it_says():
    assert [redis.crc.key_slot(key) // 8192 for key in (b"counter", b"stock:tea", b"cart:1")] == [0, 1, 0]


@follows("OPERATIONS.md#start-and-stop")
def test_start(configured, section):
    configured.follow(section)
    assert configured.client().config_get("maxmemory") == {"maxmemory": str(2 << 30)}


@follows("OPERATIONS.md#inspect", "CONFIGURATION.md#change-settings", "OPERATIONS.md#restart-a-process",
         "UPGRADING.md#upgrade", "DURABILITY.md#checkpoints", "SCRIPTS.md#numbers")
def test_commands_succeed_and_keep_the_data(running, section):
    running.follow(section)
    assert contents(running) == DATA


@follows("REPLICATION.md#set-up-a-cluster")
def test_cluster_member(configured, section):
    configured.placeholders["16379"] = str(harness.free_port())
    assert "node 1 of cluster" in configured.follow(section)
    harness.await_event("it waits for the others",
                        lambda: "has not met its cluster" in configured.run("bulkheadctl --dir /var/lib/bulkhead cluster status"), every=0.05)


def test_timelines_of_concurrent_writes(make_mesh):
    """The timelines use different keys, so they share one network partition."""
    page = (harness.TOP / "docs/reference/MERGING.md").read_text("utf-8")
    timelines = [re.findall(r"^\| (in sync|apart) \|(.*)\|(.*)\|$", table, re.M)
                 for table in page.split("| nodes | node A | node B |")[1:]]
    assert timelines and all(timelines)
    mesh = make_mesh([1, 2], relayed=True)
    time.sleep(0.5)  # for so long after a start, the later write need not win

    def play(rows):
        for _, *cells in rows:
            for node, cell in zip(mesh, cells):
                if cell.strip():
                    command, reply = re.fullmatch(r" `(.*)` → `(.*)` ", cell).groups()
                    node.redis.response_callbacks.clear()
                    got = node.redis.execute_command(*command.split())
                    assert (got.decode() if isinstance(got, bytes) else str(got)) == reply, cell
                    time.sleep(0.002)  # timestamps count milliseconds

    play(rows[0] for rows in timelines if rows[0][0] == "in sync")
    mesh.await_converged()
    mesh.partition(mesh[:1], mesh[1:], mode="silent")
    play(row for rows in timelines for row in rows if row[0] == "apart")
    mesh.heal()
    mesh.await_converged()
    play(rows[-1] for rows in timelines)


@follows("OPERATIONS.md#change-the-number-of-shards")
def test_reshard(running, section):
    running.follow(section)
    assert running.client().config_get("shards") == {"shards": "4"}
    assert contents(running) == DATA


@follows("COLOCATION.md#change-the-rule")
def test_change_the_rule(running, section):
    running.follow(section)
    assert running.client().config_get("colocate") == {"colocate": "default libraries {myq:*}:*"}
    assert contents(running) == DATA


@follows("OPERATIONS.md#reshard-at-startup")
def test_reshard_at_startup(running, section):
    running.follow(section)
    assert running.client().config_get("shards") == {"shards": "4"}
    assert contents(running) == DATA


@follows("DURABILITY.md#enable-the-wal-at-run-time")
def test_enable_wal(configured, section):
    configured.start("bulkheadd --config /etc/bulkhead/bulkhead.conf --set appendonly=no")
    configured.client().mset(DATA)
    configured.follow(section)
    configured.stop()
    configured.start()
    assert contents(configured) == DATA


@follows("BACKUP.md#check-the-archive")
def test_list_archive(archived, section):
    assert re.search(r"^ +1 +2 +\S+Z +\S+Z$", archived.follow(section), re.M)


@follows("BACKUP.md#restore-the-latest-state")
def test_restore(archived, section):
    archived.stop()
    archived.follow(section)
    assert contents(archived) == DATA


@follows("BACKUP.md#restore-to-a-point-in-time")
def test_restore_undoes_a_flush(archived, section):
    before = time.gmtime(await_archive(archived))
    archived.placeholders["2026-05-17T08:21:03Z"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", before)
    archived.client().flushall()
    await_archive(archived)
    archived.follow(section)
    assert contents(archived) == DATA


@follows("BACKUP.md#restore-only-some-keys")
def test_restore_keys(archived, section):
    client = archived.client()
    client.set("invoice:1", "paid")
    before = time.gmtime(await_archive(archived))
    archived.placeholders["2026-05-17T08:21:03Z"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", before)
    client.flushall()
    await_archive(archived)
    assert "db0 invoice:1" in archived.follow(section)
    assert contents(archived) == {"invoice:1": "paid"}


@follows("BACKUP.md#export-an-rdb-file")
def test_export(running, section):
    running.follow(section)
    for name in ("dump.rdb", "remote.rdb"):
        running.client().flushall()
        running.run(f"{CTL} import {name}")
        assert contents(running) == DATA


def make_certificates(operator, directory):
    """Writes one self-signed certificate and its key under all the names that the examples use."""
    operator.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost "
                 "-addext subjectAltName=IP:127.0.0.1 -keyout self.key -out self.crt")
    for name in ("ca.crt", "server.crt", "server.key", "client.crt", "client.key"):
        target = directory / name
        shutil.copy(operator.root / f"self{target.suffix}", target)


def start_redis(operator, *options):
    """Starts a redis-server that holds DATA, in place of the manual's old-host, and returns a client."""
    port = harness.free_port()
    operator.spawn(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--requirepass", "PASSWORD",
                    "--repl-diskless-sync-delay", "0", *options], "Ready to accept")
    operator.placeholders["old-host:6379"] = f"127.0.0.1:{port}"
    client = plain_client.Redis("127.0.0.1", port, password="PASSWORD")
    client.mset(DATA)
    return client


@pytest.mark.real_time("programs")
@follows("MIGRATION.md#import-from-files")
def test_import_file(configured, section):
    start_redis(configured).save()
    configured.start()
    configured.follow(section)
    assert contents(configured) == DATA


def check_live_import(operator, section, source):
    (command,) = [block.text for block in manual.BLOCKS if block.section == section]
    importer = operator.spawn(operator.argv(command))
    harness.await_event("the initial copy", lambda: contents(operator) == DATA, every=0.05)
    source.set("late", "write")
    harness.await_event("replication", lambda: operator.client().get("late"), every=0.05)
    importer.send_signal(signal.SIGINT)
    assert importer.wait(60) == 0


@pytest.mark.real_time("programs")
@follows("MIGRATION.md#import-from-a-running-redis")
def test_import_live(configured, section):
    configured.start()
    check_live_import(configured, section, start_redis(configured))


@follows("MONITORING.md#top-and-hotkeys")
def test_top_and_hotkeys(running, section):
    running.follow(section)


@follows("MONITORING.md#memory-by-prefix")
def test_memory_by_prefix(running, section):
    assert "largest keys" in running.follow(section)


@pytest.mark.real_time("programs")
@follows("TLS.md#tools")
def test_import_over_tls(operator, section):
    make_certificates(operator, operator.root)
    port = str(harness.free_port())
    operator.placeholders["redis.example.com:6380"] = f"127.0.0.1:{port}"
    operator.start("bulkheadd --dir .")
    source = start_redis(operator, "--tls-port", port, "--tls-cert-file", "server.crt", "--tls-key-file", "server.key",
                         "--tls-ca-cert-file", "ca.crt")
    check_live_import(operator, section, source)


@follows("TLS.md#try-it")
def test_tls(operator, section):
    operator.placeholders["6380"] = str(harness.free_port())
    assert operator.follow(section).endswith("PONG\n")


def test_checkpoint_repairs_a_running_shard(running):
    checkpoint(running)
    corrupt(running, "*.checkpoint", b"value:")
    checkpoint(running)
    running.stop()
    running.start()
    assert contents(running) == DATA


@follows("RECOVERY.md#restore-from-the-archive")
def test_repair_from_archive(archived, section):
    break_shard(archived, "*.log", b"value:")
    archived.follow(section)
    assert contents(archived) == DATA


@follows("RECOVERY.md#restore-from-an-rdb-file")
def test_repair_from_export(running, section):
    running.run(f"{CTL} export dump.rdb")
    running.client().save()  # the section moves that file away
    checkpoint(running)
    break_shard(running, "*.checkpoint", b"value:")
    running.follow(section)
    assert contents(running) == DATA


@follows("RECOVERY.md#truncate-the-wal")
def test_repair_by_truncation(running, section):
    client = running.client()
    for key, value in (("b", "corrupted"), ("c", "lost"), ("a", "kept")):  # only a is on shard 1
        client.set(key, value)
        client.execute_command("WAITAOF", 1, 0, 0)
    break_shard(running, "*.log", b"corrupted")
    running.follow(section)
    running.stop()
    running.start()
    assert contents(running) == {**DATA, "a": "kept"}


@follows("RECOVERY.md#discard-the-shard")
def test_repair_by_discarding(running, section):
    checkpoint(running)
    break_shard(running, "*.checkpoint", b"value:")
    refusal = running.run("bulkheadd --config /etc/bulkhead/bulkhead.conf --recover=truncate", status=78)
    assert "restore a backup or discard the shard" in refusal
    running.follow(section)
    running.stop()
    running.start()
    assert contents(running) == {key: value for key, value in DATA.items() if redis.crc.key_slot(key.encode()) >= 8192}


def test_every_command_example_is_tested():
    assert {block.section for block in manual.BLOCKS if block.language in ("sh", "console")} == TESTED


@pytest.mark.parametrize("block", [b for b in manual.BLOCKS if b.language == "ini"], ids=lambda b: b.section)
def test_configuration_example(operator, block):
    (credentials,) = [b.text for b in manual.BLOCKS if "aws_access_key_id =" in b.text]
    operator.config.with_name("s3").write_text(
        credentials.replace("= KEY", f"= {s3_store.KEY}").replace("= SECRET", f"= {s3_store.SECRET}"))
    operator.config.with_name("cluster.secret").write_text(64 * "a")
    make_certificates(operator, operator.config.parent)
    (operator.root / "mnt/backup/node-7").mkdir(parents=True)
    assert not re.search(r"^[^#\n]*=.* #", block.text, re.M), "a trailing comment becomes part of the value"
    with contextlib.closing(s3_store.Store()) as store:  # --check tries the archive
        store.token = "TOKEN"
        text = re.sub(r"(?m)^(archive-endpoint = ).*", rf"\g<1>{store.url}", operator.localize(block.text))
        assert "s3://" not in text or store.url in text, "needs a local stand-in"
        operator.config.write_text(text)
        operator.run("bulkheadd --check --config /etc/bulkhead/bulkhead.conf")


def test_links_resolve():
    broken = []
    forwarding = {harness.TOP / "docs" / page.name for page in manual.MANUAL}
    for page in (*harness.TOP.glob("*.md"), *(harness.TOP / "docs").rglob("*.md")):
        for name, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)#?([^)\s]*)\)", page.read_text("utf-8")):
            target = page.parent / name if name else page
            if not target.exists() or Path(os.path.normpath(target)) in forwarding:
                broken.append(f"{page.name}: {name}")
            elif anchor and anchor not in map(manual.anchor, manual.HEADING.findall(target.read_text("utf-8"))):
                broken.append(f"{page.name}: {name}#{anchor}")
    assert not broken


def test_each_guarantee_names_its_tests():
    rows = re.findall(r"^(?:\| .* ){5}\| (.*) \|$", (harness.TOP / "docs/use/GUARANTEES.md").read_text("utf-8"), re.M)[1:]
    assert rows
    for cell in rows:
        tests = re.findall(r"`(test_\w+\.py)::(\w+)`", cell)
        assert tests, cell
        for file, name in tests:
            assert f"def {name}(" in (harness.TOP / "tests/process" / file).read_text("utf-8"), name


def test_the_index_lists_every_page():
    index = (harness.TOP / "docs/README.md").read_text("utf-8")
    assert not [page.name for page in manual.MANUAL if f"]({page.parent.name}/{page.name})" not in index]


def test_a_file_name_identifies_a_page():
    """Messages, and the sections in this file, name a page without its folder."""
    assert len({page.name for page in manual.MANUAL}) == len(manual.MANUAL)


def test_files_name_pages_that_exist():
    pages = {str(page.relative_to(harness.TOP)) for page in manual.MANUAL} | {"docs/ARCHITECTURE.md"}
    known = pages | {page.name for page in manual.MANUAL}
    named = {(path.name, name) for folder in ("conf", "docs/man") for path in (harness.TOP / folder).rglob("*") if path.is_file()
             for name in re.findall(r"[\w/]*[A-Z]+\.md", path.read_text("latin-1"))}
    assert named
    assert not [(file, name) for file, name in named if name not in known and f"docs/{name}" not in pages]


def test_cited_decisions_are_in_the_index():
    index = set(re.findall(r"^\| \[?(\d+)", (harness.TOP / "docs/adr/README.md").read_text("utf-8"), re.M))
    cited = {(path.name, number)
             for folder in ("docs", "include", "src", "tests") for path in (harness.TOP / folder).rglob("*")
             if path.suffix in (".c", ".def", ".h", ".md", ".pml", ".py")
             for numbers in re.findall(r"\bADR (\d+(?:(?:,| and) \d+)*)", path.read_text("latin-1"))
             for number in re.findall(r"\d+", numbers)}
    assert cited
    assert not [(name, number) for name, number in cited if number not in index]


def test_command_reference_agrees_with_a_member(make_mesh):
    """scripts/lint checks that the page is current. This checks the generator, and its list of refused commands."""
    page = (harness.TOP / "docs/reference/COMMANDS.md").read_text("utf-8")
    in_a_cluster = dict(re.findall(r"^\| \*\*(.+?)\*\*.* \| (.+) \|$", page, re.M))
    for line in page.partition("## Others")[2].splitlines():
        in_a_cluster.update(dict.fromkeys(re.findall(r"\*\*(.+?)\*\*", line), "refused" if "refused" in line else "local"))
    (node,) = make_mesh([2], cluster_enabled="yes")
    node.redis.response_callbacks.clear()
    arities = {}
    for command in node.redis.execute_command("COMMAND"):
        for name, arity, *_ in command[9] + [command] * (not command[9] or command[1] == -1):
            arities[name.upper().replace("|", " ")] = arity
    assert set(in_a_cluster) == set(arities)
    for name, label in in_a_cluster.items():
        if label == "refused" or name.startswith("CLUSTER "):
            words = [*name.split(), "0", "1"][:abs(arities[name])]
            try:
                error = ""
                node.redis.execute_command(*words)
            except redis.ResponseError as reply:
                error = str(reply)
            assert bool(re.search("not supported|cannot be a replica", error)) == (label == "refused"), f"{words}: {error}"


def test_man_page_has_every_server_option(operator):
    options = set(re.findall(r"^  (--[\w-]+)", operator.run("bulkheadd --help"), re.M))
    page = (harness.TOP / "docs/man/bulkheadd.8").read_text("utf-8").replace("\\-", "-")
    assert options
    assert not options - set(re.findall(r"--[\w-]+", page))
