"""More remedies for one node (see test_remedies.py): faults of its processes, its files and its surroundings."""
import contextlib
import os
import platform
import re
import resource
import signal
import socket
import socketserver
import struct
import subprocess
import sys
import threading

import pytest
import redis

import harness
import plain_client
from cluster import Relay
from harness import BIN, NOT_ARCHIVED, await_event, free_port, socket_pairs
from installation import replace, restore, set_constant
from monitoring import monitor_pid, program
from support import archives
from support.archives import archived, await_archived
from support.blocking import POPS, await_clients, has_job
from support.cgroups import Group
from support.cluster_archives import take_time
from support.health import await_conditions, conditions
from support.memory import MIB, memory
from support.processes import restart_with, stopped
from support.programs import check_variables
from support.remedies import KEYS, advised, attempt, await_logged, refused_start
from support.search_process import COUNT, fill, indexed, with_bug
from support.service_manager import assert_held
from support.shared_memory import TICKET, Page
from support.tracing import tracing
from support.wires import connect as connect_to_each, pipeline

NOBODY = 65534
WRITE = 1  # the system call on x86-64


def has_keys(node):
    return node.client().mget(list(KEYS)) == list(KEYS.values())


def await_condition(node, name, seconds=60.0, every=0.02):
    return await_event(f"health reports {name}", lambda: next((c for c in conditions(node) if c["condition"] == name), None), seconds, every)


# ---- programs of another version ----

ORDER_OF_ABI_0 = 'exec "$REAL" "$@" 0<>/dev/zero'


def control_of_abi_0(fd, offset):
    """The same for control messages (ipc/control.h) on `fd`, with the ABI at `offset`. Only the order brings a directory."""
    return f"""exec {sys.executable} -IS -c '
import os, socket, stat, sys
control, (ours, theirs) = socket.socket(fileno={fd}), socket.socketpair(type=socket.SOCK_SEQPACKET)
is_order = False
while not is_order:
    message, fds, _, _ = socket.recv_fds(control, 65536, 1)
    is_order = bool(fds) and stat.S_ISDIR(os.fstat(fds[0]).st_mode)
    socket.send_fds(ours, [message[:{offset}] + bytes(4) + message[{offset} + 4:] if is_order else message], fds)
os.dup2(theirs.fileno(), {fd})
os.execv(sys.argv[1], sys.argv[1:])' "$REAL" "$@"
"""


def complete_the_installation(node, path):
    advice = await_logged(node, f"{path.name} is from another version")
    restore(path)
    node.ctl(*advised(advice, "upgrade"))


@pytest.mark.parametrize("command, name", [("export", "export"), ("reshard", "export"), ("migrate", "migrate")])
def test_a_helper_of_another_version(make_cluster, programs_dir, tmp_path, command, name):
    """The node is a cache, so a restart would be no remedy."""
    def use():
        if command != "migrate":
            return node.ctl(command, tmp_path / "dump.rdb" if command == "export" else "2", check=False).returncode == 0
        return attempt(lambda: node.client().migrate("127.0.0.1", target.port, "k1", 0, 60000, copy=True))

    path = programs_dir / f"bulkhead-{name}"
    replace(path, control_of_abi_0(0, 32) if command == "reshard" else ORDER_OF_ABI_0)
    node, target = make_cluster(shards=1, programs=programs_dir), make_cluster(shards=1)
    node.expect_errors(name, command)
    node.client().mset(KEYS)
    assert not use()
    complete_the_installation(node, path)
    assert use() and has_keys(node) and node.stop() == 0


def test_an_escrow_agent_of_another_version(make_cluster, programs_dir, tmp_path):
    """The agent writes the WAL of a shard whose worker is held."""
    path, switch = programs_dir / "bulkhead-escrow", tmp_path / "workers-fail"
    replace(path, control_of_abi_0(3, 16))
    replace(programs_dir / "bulkhead-worker", f'[[ -e {switch} && $1 != --* ]] && exit 78\nexec "$REAL" "$@"')
    node = make_cluster(programs=programs_dir, appendonly="yes", appendfsync="no")
    node.expect_errors("escrow", "worker 1", "shards are down")
    client, (key,) = node.client(), node.keys_on(1, 1)

    def hold_after_a_write(value):
        client.set(key, value)
        await_event("the write is not synced", lambda: client.info("persistence")["log_unsynced_bytes"] > 0, every=0.02)
        switch.touch()
        node.kill("worker", 1)
        await_event("it is held", lambda: node.slot("worker", 1)["state"] == "held")
        switch.unlink()

    hold_after_a_write("first")
    complete_the_installation(node, path)
    assert client.get(key) == "first"
    hold_after_a_write("second")
    await_event("the agent has saved the WAL", lambda: client.info("persistence")["log_unsynced_bytes"] == 0, every=0.05)
    restart_with(node, node.settings)
    assert node.client().get(key) == "second"


def test_an_archive_of_a_newer_release(make_cluster, programs_dir, place, tmp_path):
    """The older release is an archiver that knows only the first format."""
    def files():
        return {path: path.read_bytes() for path in place.rglob("*") if path.is_file()}

    set_constant(programs_dir / "bulkhead-archiver", "manifest_version_max", 1)
    node = make_cluster(shards=1, **archived(place))
    node.expect_errors("archive")
    assert node.client().set("first", 1) and node.stop() == 0
    before, node.programs = files(), programs_dir
    node.start_again()
    node.client().mset(KEYS)
    await_logged(node, "use the release that wrote it")
    assert node.stop() == NOT_ARCHIVED and files() == before
    node.programs = BIN
    node.start_again()
    assert node.stop() == 0
    archives.restore(place, tmp_path / "node1")
    assert make_cluster(shards=1, appendonly="yes").client().dbsize() == len(KEYS) + 1


# ---- processes that have gone wrong ----


def test_a_corrupt_sequence_counter(service):
    """The service manager keeps the shared memory of a cache across a restart, but not across a stop."""
    last_ticket, ticket_limit = 2**53 - 1, 0x100  # docs/internals/SHM-LAYOUT.md
    node = service()
    node.client().mset(KEYS)
    Page(node, 0, "supervisor", "clock").write(ticket_limit, last_ticket)
    Page(node, 0).write(TICKET, last_ticket - 2)
    with pytest.raises(redis.ResponseError, match="sequence counter; enable the WAL, then stop and start the server"):
        for _ in range(3):
            node.client().mset(KEYS)
    client = node.client()
    assert client.config_set("appendonly", "yes") and client.set("last", 1) and client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    assert node.stop() == 0
    node.manager.forget()
    node.settings["appendonly"] = "yes"
    node.start_again()
    assert has_keys(node) and node.client().mset(KEYS) and node.client().get("last") == "1" and node.stop() == 0


@pytest.mark.real_time("ptrace")
@pytest.mark.skipif(platform.machine() != "x86_64", reason="inject knows the registers of x86-64 only")
@pytest.mark.parametrize("role", ["gossip", "search"])
def test_a_malformed_message_to_a_worker(make_mesh, role):
    node, peer = make_mesh([1, 1])
    node.expect_errors("malformed message")
    client = indexed(node, 3)
    pid = node.pid(role)
    known = socket_pairs(pid)
    node.ctl("restart", "worker", "0")
    (fd,) = await_event("it has a socket to the new worker", lambda: [fd for name, fd in socket_pairs(pid).items() if name not in known])
    assert harness.inject(pid, WRITE, fd, "@", 4) == ("result", 4)  # a message of length 0
    assert "restart" in await_logged(node, "malformed message from")
    node.ctl("restart", role)
    fill(client, [3])
    assert client.wait(1, 50000) == 1 and peer.redis.dbsize() == 4 and client.execute_command(*COUNT) == [4]


def test_a_document_that_crashes_the_search_process(make_cluster, tmp_path):
    programs = with_bug(tmp_path / "bin", "index_document", "trap")
    node = make_cluster(shards=1, programs=programs, core_dump="no")
    node.expect_errors("search 0")
    client = indexed(node, 0)
    fill(client, [7])
    await_condition(node, "document_quarantined")
    with pytest.raises(redis.ResponseError, match="'d:7' .* change or delete it"):
        client.execute_command(*COUNT)
    assert client.delete("d:7")
    assert client.execute_command(*COUNT) == [0]
    await_event("the error ends", lambda: all(c["condition"] != "document_quarantined" for c in conditions(node)), every=0.05)
    await_conditions(node)


def test_a_saturated_worker(make_cluster, programs_dir, tmp_path):
    """Only the first worker reports that it is always busy."""
    switch = tmp_path / "busy"
    switch.touch()
    replace(programs_dir / "bulkhead-worker", f'[ -e {switch} ] && export LD_PRELOAD="{harness.TOOLS}/busy_cpu.so $LD_PRELOAD"\nexec "$REAL" "$@"')
    node = make_cluster(shards=1, programs=programs_dir)
    switch.unlink()
    node.client().mset(KEYS)
    advice = await_condition(node, "worker_saturated", 120, every=2)["text"]
    node.ctl(*advised(advice, "reshard", N=2))
    assert has_keys(node) and all(node.shard_info(shard)["keys"] > len(KEYS) / 4 for shard in (0, 1))
    await_event("the warning ends", lambda: not conditions(node), every=1)
    assert node.stop() == 0


def test_a_process_that_the_oom_killer_has_ended(make_cluster, tmp_path):
    group = Group(tmp_path, 2)
    group.write("memory.max", 200 * MIB)
    node = make_cluster(shards=1, environment=group.environment)
    node.client().mset(KEYS)
    group.count_kills(4)
    node.await_successor(node.kill("worker", 0)[0])
    assert "add memory, or lower node-memory" in await_condition(node, "oom_killed")["text"]
    group.write("memory.max", 400 * MIB)
    await_event("it uses the added memory", lambda: memory(node)["limit"] == 400 * MIB, every=0.1)
    node.client().config_set("node-memory", 100 * MIB)
    await_event("the lower limit applies", lambda: memory(node)["limit"] == 100 * MIB, every=0.1)
    assert has_keys(node)


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("remedy", ["prlimit", "disconnect"])
def test_connections_that_the_supervisor_cannot_hold(make_cluster, remedy):
    node = make_cluster(shards=1)
    clients = [node.client() for _ in range(100)]
    ids = [client.client_id() for client in clients]
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (128, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    advice = node.ctl("restart", "proxy", "0", check=False).stderr
    if remedy == "disconnect":
        before = node.slot("proxy", 0)
        node.expect_errors("proxy 0 .*SIGKILL")
        node.ctl("restart", "proxy", "0", re.search(r"disconnect its clients with (--\w+)", advice)[1])
        assert node.await_successor(before) and node.client().ping()
        return
    subprocess.run(re.search(r"prlimit --pid \d+ --nofile=\d+", advice)[0].split(), check=True, timeout=60)
    node.ctl("restart", "proxy", "0")
    assert [client.client_id() for client in clients] == ids


@pytest.mark.real_time("kernel")
def test_a_recovery_that_exceeds_the_cgroup(make_cluster, tmp_path):
    group = Group(tmp_path, 2)
    node = make_cluster(shards=1, appendonly="yes", environment=group.environment)
    node.expect_errors("cannot start", "exit.* 78", "held")
    client = node.client()
    for key in range(50):
        client.set(key, "v" * MIB)
    assert node.stop() == 0
    group.write("memory.max", 40 * MIB)
    refused_start(node, "of this machine or cgroup; raise the limit")
    group.write("memory.max", 200 * MIB)
    node.start_again()
    assert node.client().dbsize() == 50


def test_a_consumer_that_cannot_be_watched(make_cluster, tmp_path):
    """The kernel's limit is a mock. Once it is raised, the same connection loses no job at its close."""
    is_full = tmp_path / "full"
    is_full.write_text("1")
    node = make_cluster(shards=1, proxies=2, environment={"LD_PRELOAD": str(harness.TOOLS / "full_epoll.so"), "BULKHEAD_FULL": str(is_full)})
    ((consumer,), (producer, *_)), (push, pop) = connect_to_each(node, 1), POPS[0]
    pipeline(consumer, pop)
    await_logged(node, "raise fs.epoll.max_user_watches")
    with is_full.open("r+") as file:
        file.write("0")
    pipeline(producer, push)
    assert producer.read() and consumer.read()
    pipeline(consumer, pop)
    await_clients(producer, "blocked_clients", 1)
    with stopped(node, "proxy", 0):
        socket.socket(fileno=consumer.sock.detach()).close()
        pipeline(producer, push)
        producer.read()
    await_clients(producer, "blocked_clients", 0)
    assert has_job(producer, push)


# ---- files and settings ----


class Unprivileged:
    """In place of a service manager: starts the node so that the modes of files apply to it, also under root."""

    @staticmethod
    def Popen(command, **options):  # pylint: disable=invalid-name
        as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
        return subprocess.Popen([*as_user, *command], **options)


def test_an_unreadable_wal(make_cluster):
    """Only root can give files away, so other users have only the mode to correct."""
    node = make_cluster(shards=1, appendonly="yes", manager=Unprivileged)
    node.expect_errors("Permission denied")
    node.client().mset(KEYS)
    steps = [("chmod 0", "chmod 700"), (f"chown -R {NOBODY}", "chown -R {}")]
    for fault, remedy in steps[:1 + (os.geteuid() == 0)]:
        assert node.stop() == 0
        subprocess.run([*fault.split(), node.directory / "wal"], check=True)
        node.launch()
        assert node.process.wait(60) == 73
        path, uid = re.search(r"cannot read (\S+): .* has uid (\d+)\. .* use chown -R or chmod", node.log_tail(1)).groups()
        subprocess.run([*remedy.format(uid).split(), path], check=True)
        node.start_again()
        assert has_keys(node) and node.client().save()


def test_a_rewrite_that_is_killed_while_the_old_memory_is_kept(service, programs_dir, tmp_path):
    switch = tmp_path / "memory is short"
    replace(programs_dir / "bulkhead-export", f'[ -e "{switch}" ] && kill -KILL $$\nexec "$REAL" "$@"')
    node = service(shards=1, appendonly="yes", programs=programs_dir)
    node.expect_errors("killed by signal 9", "cannot reshard", "still kept in memory")
    assert node.client().mset(KEYS) and node.stop() == 0
    switch.touch()
    node.shards = 2
    assert_held(node, "stop and start the service")
    node.manager.forget()
    switch.unlink()
    node.start_again()
    assert has_keys(node) and node.stop() == 0


def test_an_archive_for_a_cache_whose_memory_was_kept(service, place):
    node = service(shards=1)
    node.client().mset(KEYS)
    assert node.stop() == 0
    node.settings = archived(place)
    node.expect_errors("start once without archive", "the data is still kept in memory")
    node.launch()
    assert node.process.wait(60) == 75 and "start once without archive" in node.log()
    node.settings = {"appendonly": "yes"}
    node.start_again()
    client = node.client()
    assert client.set("last", 1) and client.execute_command("WAITAOF", 1, 0, 0) == [1, 0]
    restart_with(node, archived(place))
    await_archived(node)
    assert has_keys(node)


def test_a_shard_count_that_cannot_be_recorded(make_cluster, programs_dir, tmp_path):
    """The file becomes unwritable when the reshard starts its helper."""
    replace(programs_dir / "bulkhead-export", f'mkdir {tmp_path}/node0/bulkhead.shards.new.tmp\nexec "$REAL" "$@"')
    node = make_cluster(shards=1, appendonly="yes", programs=programs_dir)
    node.expect_errors("bulkhead.shards")
    node.client().mset(KEYS)
    node.shards = int(re.search(r"cannot record the count: .*; set shards = (\d+)", node.ctl("reshard", "2"))[1])
    restart_with(node, node.settings)
    assert has_keys(node) and node.client().config_get("shards") == {"shards": "2"} and "resharding to" not in node.log().rpartition("stopped")[2]


@pytest.mark.parametrize("compression", ["no", "zstd"])
def test_a_corrupt_file_in_the_archive(make_cluster, place, tmp_path, compression):
    """The time must be before the last intact write. A compressed file fails in the download, which does not know that time."""
    node = make_cluster(shards=1, archive_compression=compression, **archived(place))
    node.client().mset(KEYS)
    time_ms = take_time([node])
    node.client().set("last intact", 1)
    await_archived(node)
    intact = set(place.rglob("*.log"))
    node.client().set("later", "v" * 1000)
    assert node.stop() == 0
    for path in set(place.rglob("*.log")) - intact:
        path.write_bytes(path.read_bytes()[:8].ljust(path.stat().st_size, b"x"))
    advice = archives.restore(place, tmp_path / "node1", code=65)
    if compression == "no":
        time_ms = re.search(r"use --to-time (\d+)", advice)[1]
    else:
        assert "restore to an earlier time with --to-time" in advice
    archives.restore(place, tmp_path / "node1", "--to-time", str(time_ms))
    assert has_keys(make_cluster(shards=1, appendonly="yes"))


@pytest.mark.parametrize("limit", ["maxmemory", "node-memory"])
def test_a_copy_of_a_filter_that_could_not_be_filled(make_cluster, limit):
    client = make_cluster(shards=1, **{limit: "64mb"}).client()
    client.execute_command("BF.RESERVE", "filter", 0.01, 10_000_000)
    client.execute_command("BF.ADD", "filter", "item")
    with pytest.raises(redis.ResponseError, match="raise 'maxmemory' or 'node-memory'"):
        for name in range(10):
            client.copy("filter", name)
    client.config_set(limit, "512mb")
    await_event("the copy fits", lambda: attempt(lambda: client.copy("filter", "more")), every=0.05)
    assert client.execute_command("BF.EXISTS", "more", "item")


def test_two_variables_for_one_setting(tmp_path):
    (tmp_path / "port").write_text("7001\n")
    variables = {"BULKHEAD_PORT_FILE": "port", "BULKHEAD_PORT": "7002"}
    code, output = check_variables(tmp_path, variables)
    assert code == 78 and "keep one of them" in output
    for (name, value), port in zip(variables.items(), (7001, 7002)):
        code, output = check_variables(tmp_path, {name: value})
        assert code == 0 and f"port {port}" in output


# ---- other servers ----


def test_dropped_spans(make_cluster, collector):
    """A burst of commands overflows the spans' ring while the tracer does not read it."""
    def spans_of_a_burst(command, last):
        pipeline = client.pipeline(transaction=False)
        for _ in range(3000):
            pipeline.execute_command(command, "key")
        os.kill(tracer, signal.SIGSTOP)
        await_event("the tracer has stopped", lambda: harness.process_state(tracer) == "T")
        pipeline.execute()
        os.kill(tracer, signal.SIGCONT)
        client.config_set("otlp-sample-one-in", 1)
        client.execute_command(last, "key")
        collector.await_span(last)
        return len(collector.spans(command))

    node = tracing(make_cluster, collector.url, otlp_sample_one_in=1)
    client, tracer = node.client(), monitor_pid(node, "otlp")
    assert spans_of_a_burst("TTL", "PTTL") < 3000
    await_logged(node, "raise otlp-sample-one-in")
    os.kill(tracer, signal.SIGKILL)  # a new one reports its first loss at once
    tracer = await_event("there is a new tracer", lambda: (pid := monitor_pid(node, "otlp")) != tracer and pid)
    client.config_set("otlp-sample-one-in", 10)
    assert spans_of_a_burst("STRLEN", "TYPE") > 0 and node.log().count("spans were dropped") == 1


class BusySource(Relay):
    """In front of a Redis server that gets a large write after each snapshot, before the replica has read that."""

    def __init__(self, client, port):
        self.client, self.writes, self._lock = client, 0, threading.Lock()
        super().__init__(port)

    def _pump(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                with self._lock:
                    sink.sendall(data)
                    if b"PSYNC" in data:
                        await_event("the snapshot is sent", lambda: self.client.info("replication").get("slave0", {}).get("state") == "online")
                        self.writes += 1
                        self.client.set("large", str(self.writes % 10) * MIB)
                        self.client.ping()  # Redis closes the replica's connection between two commands
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def source(tmp_path):
    port = free_port()
    options = ["--bind", "127.0.0.1", "--port", str(port), "--dir", tmp_path, "--save", "", "--repl-diskless-sync", "no",
               "--repl-backlog-size", "16kb", "--client-output-buffer-limit", "replica 256kb 0 0"]
    with subprocess.Popen([program("redis-server"), *options], stdout=subprocess.DEVNULL) as server:
        try:
            client = plain_client.Redis("127.0.0.1", port, decode_responses=True, socket_timeout=60)
            await_event("Redis answers", lambda: attempt(client.ping))
            with contextlib.closing(BusySource(client, port)) as relay:
                yield relay
        finally:
            server.kill()


@pytest.mark.real_time("programs")
def test_a_source_that_drops_the_import(make_cluster, source):
    node = make_cluster(shards=1)
    source.client.mset(KEYS)
    words = "import", "--flush", "--from", f"redis://127.0.0.1:{source.port}"
    assert "raise its client-output-buffer-limit for replicas and its repl-backlog-size" in node.ctl(*words, check=False).stderr
    source.client.config_set("client-output-buffer-limit", "replica 8mb 0 0", "repl-backlog-size", "4mb")
    client, writes = node.client(), source.writes
    with subprocess.Popen([BIN / "bulkheadctl", "--dir", node.directory, *words]) as process:
        try:
            await_event("the large write arrives", lambda: attempt(lambda: client.getrange("large", 0, 0)) == str((writes + 1) % 10), every=0.05)
        finally:
            process.send_signal(signal.SIGINT)
    assert process.returncode == 0 and source.writes == writes + 1 and has_keys(node)


def test_a_server_without_import_mode(make_cluster, tmp_path):
    """A stand-in for the control socket answers as the first release does. The restart replaces it."""
    node = make_cluster(shards=1)
    node.client().set("kept", 1)
    (tmp_path / "dump.aof").write_bytes(harness.resp("SET", "imported", 1))
    path, moved = node.directory / "bulkhead.ctl", node.directory / "moved.ctl"

    class Old(socketserver.BaseRequestHandler):
        def handle(self):
            request = self.request.recv(4096)
            if request.startswith(b"hold-import-mode"):
                self.request.send(b"x64")
                return
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as real:
                real.connect(str(moved))
                real.send(request)
                while (answer := real.recv(1 << 17)) and self.request.send(answer) and answer[:1] != b"x":
                    pass

    class Server(socketserver.ThreadingUnixStreamServer):
        socket_type = socket.SOCK_SEQPACKET

    words = "import", "--flush", str(tmp_path / "dump.aof")
    path.rename(moved)
    with Server(str(path), Old) as old:
        threading.Thread(target=old.serve_forever, args=(0.02,), daemon=True).start()
        refused = node.ctl(*words, check=False)
        old.shutdown()
    moved.rename(path)
    assert "it is older than bulkheadctl, so restart it" in refused.stderr and node.client().keys() == ["kept"]
    assert node.stop() == 0
    node.start()
    node.ctl(*words)
    assert node.client().keys() == ["imported"]


# ---- directories and indexes ----


def test_a_wal_directory_that_is_a_link(make_cluster, tmp_path):
    node = make_cluster(shards=1, appendonly="yes")
    assert node.client().mset(KEYS) and node.stop() == 0
    disk = tmp_path / "disk"
    disk.mkdir()
    (node.directory / "wal").symlink_to((node.directory / "wal").rename(disk / "wal"))
    node.shards = 2
    node.expect_errors("is a symlink")
    node.shards = int(re.search(r"set shards back to (\d+)", refused_start(node, "cannot reshard to"))[1])
    node.start_again()
    assert "Link or mount the whole data directory" in node.ctl("reshard", "2", check=False).stderr and node.stop() == 0
    node.log_path.rename(disk / "log")
    node.directory.rename(tmp_path / "old")
    node.directory.symlink_to(disk)
    node.start_again()
    node.ctl("reshard", "2")
    assert has_keys(node) and node.stop() == 0


def test_a_wal_directory_that_was_copied_into_another(make_cluster):
    node = make_cluster(shards=1, appendonly="yes")
    node.expect_errors("nested")
    assert node.client().mset(KEYS) and node.stop() == 0
    wal, copy = node.directory / "wal", node.directory / "copy"
    os.renames(wal.rename(copy), wal / "wal")
    node.launch()
    assert node.process.wait(60) == 73 and "not nested" in node.log()
    (wal / "wal").rename(copy).replace(wal)
    node.start_again()
    assert has_keys(node)


def test_a_state_directory_that_takes_no_link(service, tmp_path):
    (tmp_path / "state/bulkhead.dir").mkdir(parents=True)
    node = service(shards=1, environment={"STATE_DIRECTORY": str(tmp_path / "state")})
    options = re.search(r"bulkheadctl needs (--dir \S+)", node.log())[1].split()
    assert subprocess.check_output([BIN / "bulkheadctl", *options, "health"], timeout=60) == b"ok\n"


def test_an_index_that_the_search_process_cannot_read(make_cluster, programs_dir):
    """The search process is of a version that lacks an option."""
    path = programs_dir / "bulkhead-search"
    path.write_bytes(path.read_bytes().replace(b"NOSTEM\0", b"NOSUCH\0"))
    node = make_cluster(shards=1, programs=programs_dir)
    node.expect_errors("cannot read index")
    client = node.client()
    client.execute_command("FT.CREATE", "i", "SCHEMA", "t", "TEXT", "NOSTEM")
    await_logged(node, "drop it and create it again")
    client.execute_command("FT.DROPINDEX", "i")
    indexed(node, 3)


def test_a_full_vector_field(make_cluster, programs_dir):
    def create(name, prefix):
        client.execute_command("FT.CREATE", name, "PREFIX", 1, prefix, "SCHEMA", "v", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", 1,
                               "DISTANCE_METRIC", "L2")

    set_constant(programs_dir / "bulkhead-search", "vectors_max", 80)
    node = make_cluster(shards=1, programs=programs_dir)
    node.expect_errors("search 0", "a vector field is full")
    client = node.client()
    for i in range(100):
        client.hset(f"d:{i % 2}:{i}", "v", struct.pack("f", i))
    create("all", "d:")
    await_logged(node, "drop its index, and create several with narrower prefixes")
    client.execute_command("FT.DROPINDEX", "all")
    for half in 0, 1:
        create(half, f"d:{half}:")
    for half in 0, 1:
        assert client.execute_command("FT.SEARCH", half, "*=>[KNN 99 @v $v]", "PARAMS", 2, "v", bytes(4), "LIMIT", 0, 0, "DIALECT", 2) == [50]
