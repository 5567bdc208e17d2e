"""What Sentinel clients and monitoring tools send, and what they read from the replies. Each is named beside its exchange."""
import contextlib
import json
import os
import re
import signal
import time

import pytest

import harness
import monitoring
from harness import await_event, is_closed, receive, receive_line, resp
from support.discovery import NAME, ask, await_primary, connect, start
from support.failover import ask as send, await_spread, call, connection, fail_over, owner_of

WHERE = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
PATIENT = {"writers": "primary", "down_after_milliseconds": 120000}  # so that a loaded machine causes no failover


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def replication(node):
    return node.redis.info("replication")


def rows(info):
    return {info[f"slave{i}"]["port"]: info[f"slave{i}"] for i in range(info["connected_slaves"])}


def raw(node, *commands):
    """The replies of a Sentinel to a pipeline."""
    with connect(node, "sentinel_port") as s:
        s.sendall(b"".join(resp(*words) for words in (*commands, ["QUIT"])))
        return receive(s, lambda data: False)


def test_exchanges_of_clients_and_exporters(make_mesh):
    mesh = start(make_mesh([1, 1, 1], start=False, **PATIENT))
    primary = await_primary(mesh)
    near, far = (node for node in mesh if node is not primary)
    address = ["127.0.0.1", str(primary.port)]

    # Lettuce and go-redis begin with HELLO 3, and then expect maps of strings.
    replies = raw(near, ["HELLO", 3, "AUTH", "default", "any", "SETNAME", "app"], ["CLIENT", "SETINFO", "LIB-NAME", "go-redis(,go1.24)"],
                  WHERE, ["sentinel", "sentinels", NAME], ["sentinel", "replicas", NAME],
                  ["subscribe", "+switch-master", "+replica-reconf-done"])
    assert replies.startswith(b"%6") and b"+OK\r\n" + resp(*address) + b"*2\r\n%14" in replies
    assert b"*2\r\n%21" in replies and replies.count(b">3\r\n") == 2 and b"\n-" not in replies
    # rueidis turns its cache on at every server.
    replies = raw(near, ["HELLO", 3], ["CLIENT", "TRACKING", "ON", "OPTIN"], ["CLIENT", "NO-TOUCH", "ON"], ["CLIENT", "NO-EVICT", "ON"], WHERE)
    assert b"+OK\r\n" * 3 + resp(*address) in replies
    # StackExchange.Redis tells a Sentinel by MASTERS and redis_mode, and sends all of this in its handshake.
    replies = raw(near, ["SENTINEL", "MASTERS"], ["INFO", "replication"], ["INFO", "server"], ["PING"], ["SUBSCRIBE", "__Booksleeve_MasterChanged"])
    assert replies.startswith(b"*1\r\n*40") and b"\nredis_mode:sentinel\r" in replies and b"\n-" not in replies
    # Predis reads by position, and Redisson takes only replicas that name the same master.
    listed = ask(near, "SENTINEL", "slaves", NAME)
    assert {(row[3], row[5], row[9]) for row in listed} == {("127.0.0.1", str(node.port), "slave") for node in (near, far)}
    for row in map(pairs, listed):
        assert [row["master-host"], row["master-port"], row["master-link-status"]] == [*address, "ok"]
    # redis_exporter, and Valkey's names
    master = pairs(ask(near, "SENTINEL", "PRIMARIES")[0])
    assert (master["quorum"], master["down-after-milliseconds"]) == ("2", "120000")
    assert pairs(ask(near, "SENTINEL", "config", "get", "*"))["announce-hostnames"] == "no"
    assert ask(near, "SENTINEL", "CONFIG", "GET", "other") == []
    assert re.search(r"^connected_clients:[1-9]", ask(near, "INFO", "ALL"), re.M)
    assert ask(near, "SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", NAME) == address

    far.redis.execute_command("CONFIG SET replica-announce-ip localhost replica-announce-port 7 replica-priority 5")
    near.redis.config_set("replica-announced", "no")
    await_event("the settings are announced", lambda: [
        (row["name"], row["slave-priority"]) for row in map(pairs, ask(primary, "SENTINEL", "REPLICAS", NAME))] == [("localhost:7", "5")], every=0.02)
    assert replication(far)["slave_priority"] == 5 and replication(near)["replica_announced"] == 0
    # Without Sentinel, Lettuce finds replicas in INFO, and skips a line with any other character.
    assert re.search(r"^slave\d:ip=localhost,port=7,[a-z,=\d]+\r$", call(primary, "INFO", "replication"), re.M)

    with connect(near, "sentinel_port") as events:
        events.sendall(resp("PSUBSCRIBE", "*"))
        receive_line(events)
        far.redis.config_set("replica-priority", 0)
        await_event("the priority is announced", lambda: all(
            pairs(row)["slave-priority"] == "0" for row in ask(near, "SENTINEL", "REPLICAS", NAME)), every=0.02)
        await_event("it is named", lambda: primary.ctl("cluster", "failover", "--to", str(far.node_id), check=False).returncode == 0, every=0.1)
        # Lettuce matches the start of +switch-master, and "@ NAME " in the others.
        heard = receive(events, lambda data: f"@ {NAME} localhost 7".encode() in data)
        assert f"\n{NAME} 127.0.0.1 {primary.port} localhost 7\r".encode() in heard


def test_the_port_answers_what_redis_sentinel_answers(make_mesh):
    """The replies are those of Redis Sentinel 8.8."""
    (node,) = start(make_mesh([1], start=False, writers="primary"))
    await_primary([node])
    for text, reply in [("ACL WHOAMI", "default"), ("CLIENT GETREDIR", -1), ("CLIENT UNBLOCK 1", 0), ("CLIENT REPLY ON", "OK"),
                        ("CLIENT TRACKINGINFO", ["flags", ["off"], "redirect", -1, "prefixes", []]), ("COMMAND INFO get", [None]),
                        ("COMMAND DOCS get", []), ("COMMAND GETKEYS get k", "Invalid command specified"),
                        ("COMMAND GETKEYSANDFLAGS ping k", "The command has no key arguments"),
                        ("COMMAND LIST FILTERBY PATTERN pi*", ["ping"]), ("SENTINEL PENDING-SCRIPTS", []), ("SENTINEL FLUSHCONFIG", "OK"),
                        ("SENTINEL RESET *", 1), ("SENTINEL RESET other", 0),
                        ("SENTINEL RESET", "wrong number of arguments for 'sentinel|reset' command"),
                        ("ACL", "wrong number of arguments for 'acl' command"), ("ACL x", "unknown subcommand 'x'. Try ACL HELP."),
                        ("COMMAND x", "unknown subcommand 'x'. Try COMMAND HELP."), ("CLIENT x", "unknown subcommand 'x'. Try CLIENT HELP.")]:
        assert ask(node, *text.split()) == reply, text
    assert all(ask(node, word, "HELP")[0].startswith(f"{word} <subcommand>") for word in ("ACL", "CLIENT", "COMMAND"))
    assert len(ask(node, "ACL", "GENPASS")) == 64 and "admin" in ask(node, "ACL", "CAT")
    assert " cmd=client|info user=default " in ask(node, "CLIENT", "INFO")
    assert raw(node, ["CLIENT", "REPLY", "SKIP"], ["PING", "a"], ["PING", "b"]) == b"$1\r\nb\r\n+OK\r\n"
    assert "monitor each other" in ask(node, "SENTINEL", "REMOVE", NAME)


def test_the_port_reaches_nothing_of_the_data_ports(make_mesh):
    (node,) = start(make_mesh([1], start=False, writers="primary", proxies=2))
    await_primary([node])
    with connection(node.port) as data, connect(node, "sentinel_port") as watcher:
        send(data, "ACL", "SETUSER", "app", "on", ">pw", "+@read")
        send(data, "CLIENT", "SETNAME", "shop")
        own = dict(field.split("=", 1) for field in send(data, "CLIENT", "INFO").split())
        watcher.sendall(resp("CLIENT", "SETNAME", "watcher"))
        receive_line(watcher)
        listed = ask(node, "CLIENT", "LIST")
        assert "name=watcher" in listed and "name=shop" not in listed and ask(node, "CLIENT", "LIST", "ID", own["id"]) == ""
        assert ask(node, "CLIENT", "KILL", "ID", own["id"]) == 0 and ask(node, "CLIENT", "KILL", own["addr"]) == "No such client"
        for words in ["LIST"], ["KILL", "TYPE", "normal"]:
            assert "no permissions" in ask(node, "CLIENT", *words, username="app", password="pw")
        for text in ("ACL SETUSER x on", "ACL DELUSER app", "ACL LIST", "ACL USERS", "ACL GETUSER app", "ACL LOG", "ACL LOAD", "ACL SAVE",
                     "ACL DRYRUN app GET k", "CLIENT PAUSE 100000", "CLIENT UNPAUSE", "PUBLISH news text", "SHUTDOWN"):
            assert "concerns the whole node" in ask(node, *text.split()), text
        assert ask(node, "CLIENT", "KILL", "TYPE", "normal") >= 1 and is_closed(watcher)
        assert send(data, "CLIENT", "GETNAME") == "shop" and send(data, "ACL", "USERS") == ["app", "default"]


def test_sentinel_failover_is_in_the_audit_log(make_mesh):
    mesh = start(make_mesh([1, 1], start=False, audit_log="audit.json", **PATIENT))
    old = await_primary(mesh)
    (node,) = set(mesh) - {old}
    node.redis.execute_command("ACL SETUSER app on >pw +@read")
    assert "no permissions" in ask(node, "SENTINEL", "FAILOVER", NAME, username="app", password="pw")
    node.redis.config_set("sentinel-requirepass", "own")
    assert ask(node, "SENTINEL", "FAILOVER", NAME, password="own") == "OK"
    node.stop()
    events = [json.loads(line) for line in (node.directory / "audit.json").read_text().splitlines()]
    failovers = [event for event in events if event["action"] == "failover"]
    assert [(event["event"], event["user"], event["result"]) for event in failovers] == [
        ("denial", "app", "denied"), ("command", "app", "failed"), ("command", "(sentinel)", "ok")]
    assert all(event["address"].startswith("127.0.0.1:") for event in failovers)


@pytest.mark.parametrize("has_idle_node", [False, True])
def test_lettuce_finds_a_replica_for_every_master(make_mesh, has_idle_node):
    """With ReadFrom.REPLICA it sends READONLY, reads and SCAN to a line of CLUSTER NODES that names the slot's master."""
    def lines(link):
        return [line.split() for line in send(link, "CLUSTER", "NODES").splitlines()]

    mesh = make_mesh([1, 1, 1], cluster_enabled="yes", **PATIENT)
    await_spread(mesh)
    keys = {f"k{i}" for i in range(20)}
    if has_idle_node:
        fail_over(mesh[2])
        await_event("it has no slots", lambda: all("slave" in call(node, "CLUSTER", "NODES") for node in mesh), every=0.02)
    with connection(mesh[0].port) as link:
        assert len(lines(link)) == 3
        send(link, "CLIENT", "SETINFO", "LIB-NAME", "Lettuce(spring-data-redis_v3.5)")
        shown = lines(link)
    masters = shown[:3]
    assert [line[2] for line in masters] == ["myself,master", "master", "master"] and len({line[0] for line in shown}) == 6
    for key in keys:
        assert call(owner_of(mesh, key), "SET", key, key) == "OK"
    found = []
    for master in masters:
        (replica,) = (line for line in shown if line[3] == master[0])
        assert replica[2] == "slave" and replica[7:] == ["connected"]
        with connection(int(replica[1].split("@")[0].split(":")[1])) as link:
            assert send(link, "READONLY") == "OK"
            its = send(link, "KEYS", "*")
            assert [send(link, "GET", key) for key in its] == its
            assert all(f":{owner_of(mesh, key).port}@" in master[1] for key in its)
            found += its
    assert sorted(found) == sorted(keys)


def test_a_node_that_is_cut_off(make_mesh):
    mesh = start(make_mesh([1, 1, 1], start=False, relayed=True, **PATIENT), "admin_port")
    primary = await_primary(mesh)
    other, alone = (node for node in mesh if node is not primary)
    mesh.partition([primary, other])
    await_event("the master is down", lambda: "status=sdown" in ask(alone, "INFO"), every=0.02)
    await_event("it is not ready", lambda: monitoring.request(alone, "/readyz")[0] == 503, every=0.05)
    assert ask(alone, *WHERE) == ["127.0.0.1", str(primary.port)]
    master = pairs(ask(alone, "SENTINEL", "MASTER", NAME))
    assert master["flags"] == "s_down,master,disconnected" and int(master["last-ok-ping-reply"]) > 0
    assert str(primary.port) not in [row[5] for row in ask(alone, "SENTINEL", "REPLICAS", NAME)]
    await_event("the link is down", lambda: replication(alone).get("master_link_down_since_seconds"), every=0.05)
    await_event("the others are ready", lambda: monitoring.request(other, "/readyz")[0] == 200, every=0.05)

    # Predis asks the next Sentinel only if the connection fails, and Lettuce only if the handshake does.
    alone.crash()
    alone.start()
    for words in WHERE, ["SENTINEL", "SENTINELS", NAME], ["HELLO", 3]:
        assert raw(alone, ["PING"], words) == b"+PONG\r\n"
    mesh.heal()
    await_event("it is ready again", lambda: monitoring.request(alone, "/readyz")[0] == 200, every=0.05)
    if harness.IS_LONG:  # it takes 5 s
        mesh.partition([primary, other], [other, alone])
        await_event("a broken link is enough", lambda: monitoring.request(alone, "/readyz")[0] == 503, every=0.05)


@pytest.mark.parametrize("settings", [{}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_offsets_show_what_a_replica_lacks(make_mesh, settings):
    mesh = make_mesh([2, 1, 1], worker_stall_ms=120000, **PATIENT, **settings)
    primary = await_event("there is a primary", lambda: next((n for n in mesh if replication(n)["connected_slaves"] == 2), None), every=0.02)
    fast, slow = (node for node in mesh if node is not primary)
    client = primary.client()

    def await_equal_offsets():
        def agreed():
            infos = [replication(node) for node in mesh]
            seen = {info["master_repl_offset"] for info in infos} | {row["offset"] for info in infos for row in rows(info).values()}
            return len(seen) == len({info["master_replid"] for info in infos}) == 1 and seen.pop()
        return await_event("all offsets are equal", agreed, every=0.02)

    client.set("a", "x" * 1000)
    before = await_equal_offsets()
    assert before > 1000 and call(slow, "ROLE")[3:] == ["connected", before]
    worker = slow.pid("worker")
    os.kill(worker, signal.SIGSTOP)
    try:
        await_event("the worker is stopped", lambda: harness.process_state(worker) == "T")
        assert client.pipeline(transaction=False).set("a", "y" * 1000).wait(1, 0).execute() == [True, 1]
        info = replication(primary)
        assert rows(info)[fast.port]["offset"] == info["master_repl_offset"] > before + 1000
        behind = rows(info)[slow.port]["offset"]
        assert before <= behind < before + 100  # the other shard's part of the pipeline has no write
        assert ["127.0.0.1", str(slow.port), str(behind)] in call(primary, "ROLE")[2]
        await_event("its lag shows", lambda: rows(replication(primary))[slow.port]["lag"] >= 1, every=0.05)
        assert replication(slow)["slave_repl_offset"] <= behind
    finally:
        os.kill(worker, signal.SIGCONT)
    assert await_equal_offsets() > before
    assert client.info("stats")["total_net_repl_output_bytes"] > 2000


@pytest.mark.parametrize("count, settings", [(2, {"writers": "any"}), (2, {"cluster_enabled": "yes", **PATIENT}), (3, {"replication_factor": 2})],
                         ids=["any", "cluster", "factor"])
def test_wait_can_count_all_connected_slaves(make_mesh, count, settings):
    """Redisson waits for that many after it has taken a lock."""
    mesh = make_mesh([1] * count, **settings)

    def lock(node):
        with connection(node.port) as link:
            return isinstance(send(link, "INCR", "lock"), int) and replication(node)["connected_slaves"] == send(link, "WAIT", 1, 1000) == 1

    owner = await_event("a lock is taken and replicated", lambda: next(filter(lock, mesh), None), every=0.05)
    if count == 2:
        assert set(rows(replication(owner))) == {node.port for node in mesh if node is not owner}
    if "cluster_enabled" in settings:  # Lettuce takes a node with offset 0 for one that has no data yet
        await_event("CLUSTER SHARDS has offsets", lambda: all(
            pairs(shard[3][0])["replication-offset"] > 0 for shard in call(owner, "CLUSTER", "SHARDS")), every=0.05)


class Throttle:
    """In place of a relay's recording, it limits the relay to 50 kB/s."""

    def __init__(self):
        self.is_on = True

    def __iadd__(self, data):
        time.sleep(len(data) / 50000 * self.is_on)
        return self


def test_a_primary_without_a_current_replica_is_degraded(make_mesh):
    mesh = make_mesh([1, 1], relayed=True, peer_backlog_size="1mb", failover_quorum=1, **PATIENT)
    primary = await_event("there is a primary", lambda: next((n for n in mesh if replication(n)["connected_slaves"]), None), every=0.02)
    (replica,) = set(mesh) - {primary}
    replica.crash()
    for i in range(80):
        primary.redis.set(f"{{tag}}{i}", os.urandom(50000))
    throttle = Throttle()
    for relay in mesh.relays.values():
        relay.recorded = throttle
    replica.launch()
    await_event("health says so", lambda: "degraded\nno replica is up to date" in primary.ctl("health", check=False).stdout, every=0.1)
    await_event("INFO says so", lambda: replication(primary).get("slave0", {}).get("state") == "send_bulk", every=0.05)
    throttle.is_on = False
    await_event("it has caught up", lambda: primary.ctl("health", check=False).stdout == "ok\n", every=0.1)
    assert primary.redis.info("stats")["sync_full"] >= 1


def test_the_port_has_its_own_password_and_limit(make_mesh):
    (node,) = start(make_mesh([1], start=False, writers="primary", requirepass="data", sentinel_auth="no"))
    await_primary([node])
    admin, failover = node.client(password="data"), ("SENTINEL", "FAILOVER", NAME)
    assert raw(node, *[["SENTINEL", "MASTERS"]] * 20).count(b"runid") == 20
    assert "no permissions" in ask(node, *failover) and ask(node, *failover, password="data").startswith("NOGOODSLAVE")
    assert ask(node, "GET", "k", port="primary_port") == "Authentication required."

    admin.config_set("sentinel-requirepass", "own")
    assert raw(node, ["PING"]).startswith(b"-NOAUTH")  # how Redisson finds out
    assert raw(node, ["AUTH", "data"], ["AUTH", "other", "own"], ["HELLO", 3, "AUTH", "default", "data"]).count(b"-WRONGPASS") == 3
    assert ask(node, *failover, password="own").startswith("NOGOODSLAVE")
    assert "invalid username-password" in ask(node, "PING", port="primary_port", password="own")
    admin.config_set("requirepass", "")
    assert ask(node, *WHERE) == "Authentication required."

    admin.execute_command("CONFIG", "SET", "sentinel-requirepass", "", "maxclients", 8, "sentinel-maxclients", 12)
    with contextlib.ExitStack() as stack:
        watcher = stack.enter_context(connect(node, "sentinel_port"))

        def is_alone():
            watcher.sendall(resp("INFO", "clients"))
            return b"connected_clients:1\r" in receive(watcher, lambda data: data.endswith(b"\r\n\r\n"))
        await_event("earlier connections are closed", is_alone)
        for i in range(12):
            s = stack.enter_context(connect(node, "sentinel_port"))
            s.sendall(resp("PING"))
            assert receive_line(s) == (b"+PONG\r\n" if i < 11 else b"-ERR max number of clients reached\r\n")
        assert is_closed(s) and node.client().info("clients")["connected_clients"] < 8
        assert "sentinel-maxclients is reached" in node.ctl("health", check=False).stdout
