"""A member takes a shard with damaged files from its peers."""
import concurrent.futures
import contextlib
import itertools
import os
import shutil
import signal
import threading

import pytest
import redis
from harness import await_event, long_or_short, process_state
from modes import MODES, await_copies, await_settled, call, read, write
from support.archives import await_archived, state, verify
from support.shard_damage import DATA, ON_SHARD, checkpoint, corrupt, hold, make_filled, mark_lost
from support.shared_memory import Page


@contextlib.contextmanager
def frozen(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        await_event("it has stopped", lambda: process_state(pid) == "T")
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def repair_when_possible(node):
    """The command waits only a few seconds for an election."""
    def attempt():
        done = node.ctl("cluster", "repair-shard", "0", check=False)
        return "Nothing was changed" not in done.stderr and done

    done = await_event("the peers can send the shard", attempt)
    assert done.returncode == 0 and "shard 0 is repaired" in done.stdout, done


def check_repaired(mesh, name, damaged):
    node = mesh[0]
    node.await_all_up()
    await_settled(mesh)
    await_copies(mesh, len(DATA))
    assert read(mesh, DATA) == DATA
    assert [path.read_bytes() for path in node.directory.glob(f"damaged-shard-0-*/{name}")] == [damaged]


@pytest.mark.parametrize("mode", long_or_short(MODES, ["factor-primary"]))
def test_a_held_shard(make_mesh, mode):
    node, *_ = mesh = make_filled(make_mesh, **MODES[mode])
    call(mesh, "FUNCTION", "LOAD", "REPLACE", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
    assert "checkpoint replaces its files" in node.ctl("cluster", "repair-shard", "0", check=False).stderr
    healthy, damage = node.pid("worker", 1), hold(node)
    assert "cluster repair-shard 0" in node.ctl("health", check=False).stdout
    write(mesh[1:], DATA)
    repair_when_possible(node)
    assert node.pid("worker", 1) == healthy
    node.crash()
    node.start()
    check_repaired(mesh, *damage)
    assert call(mesh, "FCALL", "f", 1, ON_SHARD[0][0]) == 1


@pytest.mark.parametrize("mode", long_or_short(MODES, ["primary"]))
def test_at_a_start(make_mesh, mode):
    node, *_ = mesh = make_filled(make_mesh, **MODES[mode])
    assert node.stop() == 0
    damage = corrupt(node, "*.log")
    node.launch()
    assert node.process.wait(60) == 78 and "--recover=peers" in node.log()
    node.settings["recover"] = "peers"
    node.start()
    check_repaired(mesh, *damage)


def test_an_incomplete_shard_never_serves(make_mesh, tmp_path):
    """The node has failed right after it saved the mark, and starts without its peer. No timeout or restart opens the shard."""
    node, peer = mesh = make_filled(make_mesh, (2, 1), serve_while_syncing="yes")
    node.redis.mset(DATA)  # the healthy shard keeps its part
    assert node.stop() == 0 and peer.stop() == 0
    damage = corrupt(node, "*.log")
    mark_lost(node)
    (tmp_path / "archive").mkdir()
    node.settings.update(archive=tmp_path / "archive", archive_interval=1)
    for is_restart in (False, True):
        if is_restart:
            node.crash()
        node.start_again()
        assert node.client().get(ON_SHARD[1][0]) == DATA[ON_SHARD[1][0]]
        for words in (["GET", ON_SHARD[0][0]], ["SETNX", ON_SHARD[0][0], 1], ["MGET", *DATA], ["KEYS", "*"],
                      ["EVAL", "return redis.call('GET', ARGV[1])", 1, ON_SHARD[1][0], ON_SHARD[0][0]]):
            with pytest.raises(redis.ResponseError, match="WORKERLOST"):
                node.client().execute_command(*words)
        health = node.ctl("health", check=False)
        assert health.returncode == 1 and "copying its data" in health.stdout and not state(node)["pid"]
    assert "a shard is being copied from the peers" in node.ctl("reshard", "3", check=False).stderr
    assert node.ctl("export", str(tmp_path / "partial.rdb"), check=False).returncode not in (0, 64)
    peer.start()
    check_repaired(mesh, *damage)
    await_archived(node)
    assert f"Loaded {len(DATA)} keys" in verify(tmp_path / "archive")


@pytest.mark.parametrize("mode", ["causal", "strong"])
def test_the_other_shards_serve_their_last_cut_during_the_copy(make_mesh, mode):
    """The copy lasts as long as the peers are frozen. Their backlogs are too short for it, so states are merged outside rounds."""
    def get(*keys):
        pipe = node.client().pipeline(transaction=False)
        if mode == "strong":
            pipe.execute_command("READONLY")
        return pipe.mget(keys).execute(raise_on_error=False)[-1]

    node, *peers = mesh = make_filled(make_mesh, consistency=mode, consistency_wait=600, peer_backlog_size="1mb", worker_stall_ms=600000)
    cause, effect, own = ON_SHARD[0][0], *ON_SHARD[1][:2]
    damage = hold(node)
    for _ in range(12):
        call(peers, "SET", cause, "x" * 100000)
    call(peers, "MSET", cause, "new", effect, "new")
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as peers_frozen:
        with frozen(node.pid("worker", 1)):  # no round can run
            repair = pool.submit(repair_when_possible, node)
            await_event("the empty shard is up", lambda: "cold start of shard 0" in node.log())
            for peer in peers:
                peers_frozen.enter_context(frozen(peer.pid("gossip", 0)))
        for _ in range(50):
            assert get(effect) == [DATA[effect]] and "WORKERLOST" in str(get(cause, effect))
        assert "LOADING" not in node.ctl("health", check=False).stdout
        if mode == "causal":
            assert node.client().set(own, "own")
        peers_frozen.close()
        repair.result()
    await_event("the peers' write is visible", lambda: get(cause, effect) == ["new", "new"])
    if mode == "causal":
        await_event("the peers have the node's write", lambda: call(peers, "GET", own) == "own")
    write(mesh, DATA)
    check_repaired(mesh, *damage)


def test_a_restarted_causal_member_refuses_clients_during_the_copy(make_mesh):
    """Its other shards were loaded from files, and may depend on writes that it lacks. The copy lasts as long as the peer is away."""
    node, peer = mesh = make_filled(make_mesh, (2, 1), consistency="causal", consistency_wait=600)
    assert node.stop() == 0 and peer.stop() == 0
    damage = corrupt(node, "*.log")
    mark_lost(node)
    node.launch()
    await_event("the copy begins", lambda: "to copy its data from the peers" in node.log())
    with pytest.raises(redis.BusyLoadingError):
        node.client().get(ON_SHARD[1][0])
    peer.start()
    check_repaired(mesh, *damage)


def test_a_failed_reload_is_not_taken_for_the_data(make_cluster):
    """The supervisor orders a warm start, which turns cold and then meets a damaged file."""
    node = make_cluster(1, appendonly="yes")
    node.expect_errors("incompatible with this build")
    node.client().mset(DATA)
    checkpoint(node)
    name, damaged = corrupt(node, "*.checkpoint")
    Page(node, 0, "worker", "arena").write(0, 0)  # the magic number
    node.kill("worker", 0)
    await_event("the shard is held", lambda: node.slot("worker", 0)["state"] == "held")
    (node.directory / "wal/shard-0" / name).write_bytes(damaged.replace(b"??????", b"value:"))
    node.ctl("restart", "worker", "0")
    assert node.client().mget(list(DATA)) == list(DATA.values())


def test_refused_unless_a_peer_has_the_data(make_mesh):
    """With recover = peers the node logs the cause, and waits."""
    def await_cause(text):
        await_event(text, lambda: f"cannot repair shard 0 yet: {text}" in node.log())

    node, peer = mesh = make_filled(make_mesh, (2, 1), recover="peers")
    assert peer.stop() == 0
    node.await_peers(0)
    damage = hold(node)
    await_cause("no peer is connected")
    (peer.directory / "wal").rename(peer.directory / "good")
    peer.launch()
    await_cause("no connected peer has any data")
    refusal = node.ctl("cluster", "repair-shard", "0", check=False)
    assert refusal.returncode == 1 and "has any data" in refusal.stderr and not list(node.directory.glob("damaged-*"))
    peer.crash()
    shutil.rmtree(peer.directory / "wal")
    (peer.directory / "good").rename(peer.directory / "wal")
    peer.launch()

    def serves():
        assert node.redis.get(ON_SHARD[1][0]) == DATA[ON_SHARD[1][0]]
        with contextlib.suppress(redis.ResponseError):
            assert node.redis.mget(ON_SHARD[0]) == [DATA[key] for key in ON_SHARD[0]]
            return True
        return False

    await_event("the shard serves", serves)
    check_repaired(mesh, *damage)


def test_refused_with_a_single_copy(make_mesh):
    node, _ = make_filled(make_mesh, (2, 1), replication_factor=1, recover="peers")
    hold(node)
    await_event("the cause", lambda: "because replication-factor is 1" in node.log())
    assert not list(node.directory.glob("damaged-*"))
    node.crash()


@pytest.mark.real_time("races")
@pytest.mark.parametrize("mode", long_or_short(["any", "causal", "primary", "strong"], ["strong"]))
def test_under_load_and_kills(make_mesh, mode):
    """No node answers from the incomplete copy, and every write that a peer had confirmed stays."""
    def work():
        for n in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            with contextlib.suppress(redis.RedisError):
                client = clients[n % len(clients)]
                assert client.mget(list(DATA)) == list(DATA.values())
                if client.pipeline(transaction=False).mset(DATA).sadd(log, n).wait(1, 200).execute()[-1]:
                    confirmed.add(str(n))
            done.wait(0.005)

    node, *_ = mesh = make_filled(make_mesh, shard_timeout_ms=500, **MODES[mode])
    filler = long_or_short(50000, 2000)
    call(mesh, "MSET", *(word for i in range(filler) for word in (f"filler:{i}", "x" * 200)))
    await_copies(mesh, len(DATA) + filler)
    log, confirmed, done = f"{{{ON_SHARD[0][0]}}}log", set(), threading.Event()
    clients = [member.client(socket_timeout=2) for member in mesh]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(work)
        try:
            await_event("a write", lambda: confirmed)
            hold(node)
            repair = pool.submit(repair_when_possible, node)
            await_event("the copy begins", lambda: node.slot("worker", 0)["up_ms"])
            node.kill("worker", 0)
            node.kill("gossip", 0)
            repair.result()
        finally:
            done.set()
        load.result()
    await_copies(mesh, len(DATA) + filler + 1)
    await_event("all confirmed writes", lambda: confirmed <= set(call(mesh, "SMEMBERS", log)))
