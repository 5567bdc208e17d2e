"""A graceful shutdown waits for a peer that lacks acknowledged writes."""
import signal
import socket
import subprocess

import pytest

import harness
from harness import await_event
from slots import connect
from wire import ReplyError, encode


@pytest.fixture
def lagging(make_mesh):
    """Two nodes, and a function that lets the second merge the first one's write."""
    a, b = make_mesh([2, 1], shutdown_timeout=3600, worker_stall_ms=600000)
    worker, _ = b.kill("worker", 0, signal.SIGSTOP)
    await_event("the worker is stopped", lambda: harness.process_state(worker["pid"]) == "T")
    a.redis.set("key", 1)

    def resume():
        b.kill_slot(worker, signal.SIGCONT)
    yield a, b, resume
    resume()


def test_the_node_stops_once_the_peer_has_its_writes(lagging):
    a, b, resume = lagging
    a.process.terminate()
    a.await_state("stopping")
    writer = connect(a)
    writer.send("SET", "key", 2)
    await_event("the write is held", lambda: a.redis.info("clients")["blocked_clients"] == 1)
    assert a.redis.get("key") == "1" and a.status()["health"] == "stopping"
    resume()
    assert a.process.wait(60) == 0 and "has not acknowledged" not in a.log()
    assert b.redis.get("key") == "1"


def test_abort_cancels_the_wait_and_now_skips_it(lagging):
    a, _, _ = lagging
    wire, stopper, writer = (connect(a) for _ in range(3))
    operator = subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", a.directory, "stop"], stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True)
    a.await_state("stopping")
    stopper.send("SHUTDOWN")
    await_event("the supervisor has the request", lambda: "SHUTDOWN by a client" in a.log())
    writer.send("INCR", "key")
    assert wire("SHUTDOWN", "ABORT") == "OK"
    assert stopper.read() == ReplyError("ERR Errors trying to SHUTDOWN. Check logs.")
    assert "aborted" in operator.communicate(timeout=60)[0] and operator.returncode == 1
    assert writer.read() == 2 and stopper("PING") == "PONG" and a.status()["state"] == "ready"
    assert wire.error("SHUTDOWN", "ABORT") == "ERR No shutdown in progress."

    stopper.send_raw(encode("INCR", "key") + encode("SHUTDOWN", "NOW"))
    assert stopper.read() == 3
    assert a.process.wait(60) == 0


def test_the_wait_has_a_limit(lagging):
    a, _, _ = lagging
    a.redis.config_set("shutdown-timeout", 1)
    assert a.stop() == 0 and "shutdown-timeout has passed" in a.log()


def test_the_ports_are_free_when_stop_returns(make_mesh):
    (node,) = make_mesh([1], admin_port=harness.free_port())
    node.redis.set("key", "v" * (32 << 20))  # freeing it delays the end of the process
    node.ctl("stop")
    for port in node.port, node.peer_port, node.settings["admin_port"]:
        socket.create_server(("127.0.0.1", port)).close()
    assert node.process.wait(60) == 0
