"""admin-port has no authentication: clients can neither occupy it nor publish their data on it."""
import contextlib
import re
import socket

import pytest
import redis

import harness
import plain_client
from harness import await_event
from monitoring import monitor_pid, parse, request


def test_unfinished_requests_make_way_for_probes(make_cluster):
    node = make_cluster(admin_port=harness.free_port())
    await_event("it serves", lambda: request(node, "/livez")[0] == 200)
    before, slow = monitor_pid(node, "http"), []
    with contextlib.ExitStack() as stack:
        def connect():
            return stack.enter_context(socket.create_connection(("127.0.0.1", node.settings["admin_port"]), timeout=60))

        for _ in range(300):
            slow.append(connect())
            slow[-1].sendall(b"GET /")
        probe = connect()
        probe.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
        probe.settimeout(0.2)

        def drip_and_receive():
            """The slow connections never become idle, so no timeout frees their places."""
            for s in slow:
                with contextlib.suppress(OSError):
                    s.sendall(b"a")
            with contextlib.suppress(TimeoutError):
                return probe.recv(4096)
            return None
        assert re.match(rb"HTTP/1\.. 200 ", await_event("the probe's answer", drip_and_receive))
    assert request(node, "/livez")[0] == 200 and monitor_pid(node, "http") == before


def test_errors_of_scripts_neither_show_nor_displace_the_servers(make_cluster):
    node = make_cluster(proxies=2, admin_port=harness.free_port())
    connections = node.connect_to_proxies(1)
    for i, (s,) in connections.items():
        for k in range(150):
            s.sendall(harness.resp("EVAL", "return redis.error_reply(KEYS[1] .. ' is locked')", "1", f"SECRET{i}X{k}"))
            assert harness.receive_line(s).startswith(b"-SECRET")
    client = node.client()
    client.config_set("maxmemory", 1)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for k in range(100000):
            client.set(k, 1)
    text = node.ctl("metrics")
    assert {series: n for series, n in parse(text).items() if series.startswith("errors_total")} == {
        'errors_total{code="OOM"}': 1, 'errors_total{code="other"}': 300}
    assert "SECRET" not in text + request(node, "/metrics")[1] + request(node, "/page.json")[1]
    errors = client.info("errorstats")
    assert plain_client.error_count(errors, "SECRET0X0") == plain_client.error_count(errors, "OOM") == 1


def test_the_list_of_error_codes_is_complete():
    """An error text is a capitalized word followed by a sentence, where an error is sent or defined."""
    pattern = re.compile(r'(?:\b(?!log_)\w*(?:error|refuse|fail)\w*\([^";]*|#define ERR_\w+[\s\\]+|\[\] =\s+)"-?([A-Z]{3,}) [A-Za-z%]')
    sources = [path for folder in ("include", "src/command", "src/types", "src/proxy", "src/worker", "src/script")
               for path in (harness.TOP / folder).rglob("*.[ch]")]
    found = {code for path in sources for code in pattern.findall(path.read_text())}
    listed = set(re.findall(r'"([A-Z]+)",', (harness.TOP / "src/info/error_codes.c").read_text()))
    assert {"ERR", "OOM", "WRONGTYPE"} <= found
    assert found - listed <= {"JSON", "SCRIPT"}  # words of other errors, not codes
