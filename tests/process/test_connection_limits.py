"""maxclients counts the clients that are there, and a connection that cannot be served gets an error."""
import contextlib
import os
import resource
import signal
import socket

import pytest
import redis

import harness
from harness import await_event, receive_line, resp
from support.blocking import HEALTHY, STALLED
from support.listeners import FULL
from support.processes import stopped_worker

LIMIT = 20


def ping(s):
    with contextlib.suppress(OSError):
        s.sendall(b"PING\r\n")
    return receive_line(s)


def give_up(connect, kind, request, watcher):
    """Three times maxclients clients send the request and leave."""
    for _ in range(6):
        for _ in range(LIMIT // 2):
            with connect(kind) as s:
                assert ping(s) == b"+PONG\r\n"
                s.sendall(request)
        await_event("they do not count", lambda: watcher.info("clients")["connected_clients"] == 1)


@pytest.mark.real_time("network")
@pytest.mark.parametrize("kind, request_", [
    ("tcp", resp("INCR", STALLED)),
    ("tls", resp("INCR", STALLED) + resp("QUIT")),
    ("unix", resp("BLPOP", STALLED, 0)),
    ("tcp", resp("EVAL", "return 1", 1, STALLED) + resp("PING")),
], ids=["plain", "quit", "blocking", "suspended"])
def test_clients_that_gave_up_leave_their_places(make_listening, kind, request_):
    node, connect = make_listening(proxies=2, maxclients=LIMIT)
    watcher = node.client()
    with stopped_worker(node):
        give_up(connect, kind, request_, watcher)
        assert len(watcher.client_list()) <= 1 + LIMIT
        with connect(kind) as half_closed:
            half_closed.sendall(resp("INCR", HEALTHY) + resp("ECHO", "x") + resp("EXISTS", "{b}none"))
            socket.socket.shutdown(half_closed, socket.SHUT_WR)
            await_event("the healthy shard serves", lambda: watcher.get(HEALTHY) == "1")
            await_event("it does not count", lambda: watcher.info("clients")["connected_clients"] == 1)
            os.kill(node.pid("worker", 0), signal.SIGCONT)
            assert harness.receive(half_closed, lambda data: b":0" in data) == b":1\r\n$1\r\nx\r\n:0\r\n"


def test_a_paused_command_of_a_client_that_left_does_not_run(make_listening):
    node, connect = make_listening(maxclients=LIMIT)
    watcher = node.client()
    watcher.execute_command("CLIENT", "PAUSE", 600_000, "WRITE")
    give_up(connect, "tcp", resp("INCR", "k"), watcher)
    watcher.client_unpause()
    assert watcher.incr("k") == 1


@pytest.mark.real_time("kernel")
@pytest.mark.parametrize("proxies", [1, 2])
def test_the_open_file_limit_lowers_maxclients(make_listening, proxies):
    node, connect = make_listening(proxies=proxies, rlimits={resource.RLIMIT_NOFILE: 160})
    watcher = node.client()
    limit = int(watcher.config_get("maxclients")["maxclients"])
    assert 80 * proxies < limit < 160 * proxies
    assert f"maxclients is lowered from 10000 to {limit} " in node.log()
    with pytest.raises(redis.ResponseError, match=f"at most {limit}"):
        watcher.config_set("maxclients", limit + 1)
    with stopped_worker(node):
        for _ in range(limit - 1):  # their descriptors are needed below
            with connect("tcp") as s:
                s.sendall(resp("PING") + resp("INCR", STALLED))
                assert receive_line(s) == b"+PONG\r\n"
        await_event("they do not count", lambda: watcher.info("clients")["connected_clients"] == 1)
        for _ in range(limit - 1):
            assert ping(node.connect()) == b"+PONG\r\n"
    for kind in ("tcp", "tls", "unix"):
        with connect(kind) as s:
            assert receive_line(s) == FULL


def test_descriptors_run_out_below_maxclients(make_cluster):
    node = make_cluster()
    pid = node.pid("proxy", 0)
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (64, limits[1]))
    replies = [ping(node.connect()) for _ in range(80)]
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    assert replies[0] == b"+PONG\r\n" and replies[-10:] == [FULL] * 10
    assert ping(node.connect()) == b"+PONG\r\n"
