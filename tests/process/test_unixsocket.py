"""The settings unixsocket and unixsocketperm."""
import contextlib
import os
import socket
import subprocess

import harness
import plain_client
import pytest


@contextlib.contextmanager
def unix_client(node):
    with contextlib.chdir(node.directory):  # the full path may be too long for a socket address
        client = plain_client.Redis(unix_socket_path="redis.sock", socket_timeout=60, decode_responses=True)
        yield client
        client.connection_pool.disconnect()


def test_unix_clients_are_local(make_cluster):
    node = make_cluster(port=0, unixsocket="redis.sock", unixsocketperm="660", enable_debug_command="local")
    assert (node.directory / "redis.sock").stat().st_mode & 0o777 == 0o660
    with unix_client(node) as client:
        info = client.client_info()
        assert (info["addr"], info["flags"]) == ("redis.sock:0", "U")
        assert client.execute_command("DEBUG", "DIGEST") == 40 * "0"
        with client.monitor() as monitor:
            client.set("k", "v")
            seen = monitor.next_command()
            assert (seen["client_type"], seen["client_port"], seen["command"]) == ("unix", "redis.sock", "SET k v")
    assert node.stop() == 0
    assert not [path for path in node.directory.iterdir() if path.is_socket()]


def test_a_stale_socket_is_replaced(make_cluster):
    node = make_cluster(unixsocket="redis.sock")
    node.process.kill()
    node.process.wait()
    node.start_again()
    with unix_client(node) as client:
        assert client.ping()


@pytest.mark.parametrize("options, code, message", [
    (["--unixsocket", "file"], 78, "file: the file exists and is not a socket"),
    (["--unixsocket", "busy"], 75, "busy: in use by another program"),
    (["--unixsocket", "missing/s"], 73, "missing/s: cannot listen: No such file"),
    (["--unixsocket", 108 * "s"], 78, "unixsocket"),
    (["--unixsocketperm", "778"], 78, "octal"),
    (["--unixsocketperm", "1777"], 78, "octal")])
def test_a_bad_setting_is_refused_and_nothing_is_removed(tmp_path, monkeypatch, options, code, message):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").write_text("data")
    with socket.socket(socket.AF_UNIX) as busy:
        busy.bind("busy")
        busy.listen()
        done = subprocess.run([harness.BIN / "bulkheadd", "--dir", tmp_path, "--port", "0", *options],
                              capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code and message in done.stderr
    assert (tmp_path / "file").read_text() == "data" and os.path.exists("busy")
