"""admin-port, StatsD, and the alert rules and dashboard that use their metrics."""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import redis

import certificates
import harness
import manual
from harness import await_event
from monitoring import Browser, monitor_pid, parse, promtool, request, scrape

ALERTS = harness.TOP / "conf/prometheus-alerts.yml"
DASHBOARD = harness.TOP / "conf/grafana-dashboard.json"
MARKUP = "<img/src=x><b>&amp;"
# Error codes that scripts make up. The metrics count them as "other".
CODES = [b'A"}\\', b"\xff\x1b[2J", b"a:1|c,b#", MARKUP.encode()]


def send_error_codes(node):
    connection = node.connect()
    replies = connection.makefile("rb")
    script = b"return {err = ARGV[1] .. ' text'}"
    for code in CODES:
        connection.sendall(b"".join([b"*4\r\n", *(b"$%d\r\n%s\r\n" % (len(w), w) for w in (b"EVAL", script, b"0", code))]))
        assert replies.readline().startswith(b"-" + code)
    replies.close()


def await_sample(node, series, value):
    return await_event(f"{series} is {value}", lambda: (m := scrape(node)).get(series) == value and m, every=0.02)


def await_status(node, path, status, text=""):
    def is_answered():
        answer = request(node, path)
        return answer[0] == status and text in answer[1]
    await_event(f"{path} gives {status} {text}", is_answered, every=0.02)


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


@pytest.fixture
def node(make_cluster):
    return make_cluster(admin_port=harness.free_port())


def test_off_by_default(make_cluster):
    node = make_cluster()
    assert len(harness.children_of(node.process.pid)) == node.shards + node.proxies
    assert parse(node.ctl("metrics"))["ready"] == 1


def test_metrics_count_what_clients_did(node):
    client = node.client()
    keys = node.keys_on(0, 3) + node.keys_on(1, 5)
    for key in keys:
        client.set(key, "value")
        client.get(key)
    client.get("absent")
    node.client(db=3).set(keys[0], "value", ex=1000)
    with pytest.raises(redis.ResponseError):
        client.lpush(keys[0], "x")
    send_error_codes(node)
    client.echo("last")
    metrics = await_sample(node, 'command_calls_total{command="echo"}', 1)
    expected = {'shard_keys{shard="0"}': 4, 'shard_keys{shard="1"}': 5, 'shard_expiring_keys{shard="0"}': 1,
                'db_keys{db="0"}': 8, 'db_keys{db="3"}': 1, "keyspace_hits_total": 8, "keyspace_misses_total": 1,
                'command_calls_total{command="get"}': 9, 'command_duration_seconds_count{command="set"}': 9,
                'command_duration_seconds_bucket{command="set",le="+Inf"}': 9, "connected_clients": 3,
                'command_errors_total{command="lpush"}': 1, 'errors_total{code="WRONGTYPE"}': 1,
                'errors_total{code="other"}': len(CODES)}
    assert {series: metrics.get(series) for series in expected} == expected
    assert not [series for series in metrics if keys[0] in series]

    client.eval("local t = os.clock() while os.clock() - t < 0.08 do end", 1, keys[-1])
    slow = await_sample(node, 'command_duration_seconds_count{command="eval"}', len(CODES) + 1)
    assert slow['command_duration_seconds_sum{command="eval"}'] >= 0.07
    for name, labels in (("command", 'command="eval"'), ("process_command", 'role="worker",slot="1"')):
        assert (slow[f'{name}_duration_seconds_bucket{{{labels},le="0.065536"}}'] <
                slow[f'{name}_duration_seconds_count{{{labels}}}'])


@pytest.mark.real_time("network")
def test_http_is_read_only_and_survives_bad_requests(node):
    port = node.settings["admin_port"]
    status, text, headers = request(node, "/")
    assert status == 200 and "<title>" in text and "default-src 'none'" in headers["Content-Security-Policy"]
    before = monitor_pid(node, "http")
    assert request(node, "/?a=b", "HEAD")[:2] == (200, "")
    assert request(node, "/metrics", "POST")[0] == 405
    assert request(node, "/../bulkhead.conf")[0] == 404
    with pytest.raises(ConnectionRefusedError):
        request(node, "/", host="127.0.0.2")
    idle = [socket.create_connection(("127.0.0.1", port)) for _ in range(20)]
    for junk in (b"PING\r\n\r\n", b"\x16\x03\x01\x02\x00" + bytes(range(256)), b"GET /" + 100000 * b"a", b"GET / HT",
                 b"POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 9999999999\r\n\r\nabc"):
        with socket.create_connection(("127.0.0.1", port), timeout=60) as s, contextlib.suppress(OSError):
            s.sendall(junk)
            s.shutdown(socket.SHUT_WR)
            s.recv(4096)
    await_status(node, "/healthz", 200, "ok")
    for s in idle:
        s.close()
    assert monitor_pid(node, "http") == before


def test_probes_answer_while_processes_are_down(make_cluster):
    node = make_cluster(admin_port=harness.free_port(), worker_frozen_ms=0, publish_stall_ms=0, worker_stall_ms=3600000)
    await_status(node, "/healthz", 200, "ok")
    with stopped(node.pid("worker", 1)):
        await_status(node, "/healthz", 503, "degraded\nworker 1: frozen\n")
        await_status(node, "/readyz", 200)
        metrics = await_sample(node, 'process_up{role="worker",slot="1"}', 0)
        assert metrics['process_up{role="worker",slot="0"}'] == 1
        with stopped(node.pid("proxy")):
            await_status(node, "/readyz", 503, "proxy 0: frozen")
            await_status(node, "/livez", 200)
    await_status(node, "/healthz", 200)
    with stopped(node.process.pid):
        for path in ("/livez", "/readyz", "/healthz", "/metrics"):
            await_status(node, path, 503, "the supervisor does not answer")
    node.await_successor(node.kill("worker", 0)[0])
    node.ctl("restart", "worker", "0")
    metrics = await_sample(node, 'process_restarts_total{role="worker",slot="0"}', 2)
    assert metrics['process_deaths_total{role="worker",slot="0"}'] == 1


@pytest.mark.parametrize("sig", [signal.SIGKILL, signal.SIGSTOP])
def test_monitor_is_replaced(node, sig):
    before = monitor_pid(node, "http")
    if sig == signal.SIGSTOP:
        node.client().config_set("worker-stall-ms", 2000)
        # The supervisor applies the new limit after the monitor's next request.
        node.client().echo("after")
        await_sample(node, 'command_calls_total{command="echo"}', 1)
    os.kill(before, sig)
    await_event("a new monitor", lambda: monitor_pid(node, "http") not in (0, before), every=0.1)
    await_status(node, "/livez", 200)


def test_monitor_follows_an_upgrade_and_a_rotated_log(make_cluster, tmp_path):
    log = tmp_path / "server.log"
    node = make_cluster(admin_port=harness.free_port(), logfile=log)
    node.client().set("key", 1)
    node.ctl("upgrade")
    await_sample(node, 'db_keys{db="0"}', 1)
    before = monitor_pid(node, "http")
    log.rename(tmp_path / "server.log.1")
    await_event("a new monitor", lambda: monitor_pid(node, "http") != before, every=0.1)
    await_status(node, "/livez", 200)
    assert os.readlink(f"/proc/{monitor_pid(node, 'http')}/fd/2") == str(log)
    assert node.stop() == 0


@pytest.mark.real_time("sandbox")
def test_monitor_ends_with_the_supervisor(node):
    pid = monitor_pid(node, "http")
    await_status(node, "/livez", 200)
    assert "memfd" not in Path(f"/proc/{pid}/maps").read_text()
    node.remember_pids()
    node.process.kill()
    node.process.wait()
    await_event("all have exited", lambda: not any(map(harness.is_alive, node.known_pids)))


@pytest.mark.parametrize("settings, cause", [
    (["port=7000", "admin-port=7000"], "admin-port"), (["statsd-address=localhost"], "host:port"),
    (["statsd-prefix=a:b"], "statsd-prefix"), (["statsd-tags=a|b"], "statsd-tags"),
    (["statsd-tags=a:b", "statsd-format=plain"], "dogstatsd")])
def test_bad_settings(settings, cause):
    done = subprocess.run([harness.BIN / "bulkheadd", "--check", *(f"--set={s}" for s in settings)],
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 78 and cause in done.stderr


def test_port_in_use(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        node = harness.Cluster(tmp_path, admin_port=port)
        node.launch()
        assert node.process.wait(60) == 75
    assert f"admin-port 127.0.0.1:{port}" in node.log()


@pytest.mark.real_time("network")
@pytest.mark.parametrize("settings, keys, calls, code, p99", [
    ({"statsd_tags": "env:test, team:a"}, r"bulkhead\.shard_keys:7\|g\|#shard:1,env:test,team:a",
     r"bulkhead\.command_calls:(\d+)\|c\|#command:set,env:test,team:a", r"bulkhead\.errors:[1-4]\|c\|#code:other,env.*",
     r"bulkhead\.command_duration_seconds\.p99:\d+\.\d+\|g\|#command:set,env.*"),
    ({"statsd_format": "plain", "statsd_prefix": "a.b"}, r"a\.b\.shard_keys\.1:7\|g", r"a\.b\.command_calls\.set:(\d+)\|c",
     r"a\.b\.errors\.other:[1-4]\|c", r"a\.b\.command_duration_seconds\.p99\.set:\d+\.\d+\|g")], ids=["dogstatsd", "plain"])
def test_statsd(make_cluster, settings, keys, calls, code, p99):
    lines = []

    def matches(pattern):
        return [m for line in lines if (m := re.fullmatch(pattern, line))]

    def receive_until(condition):
        def receive():
            datagram = server.recv(65536)
            assert len(datagram) <= 1432
            lines.extend(datagram.decode("ascii").split("\n"))
            return condition()
        await_event("the expected lines", receive, every=0)

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        server.settimeout(60)
        node = make_cluster(statsd_address=f"localhost:{server.getsockname()[1]}", statsd_interval=1, **settings)
        receive_until(lambda: lines)
        send_error_codes(node)
        for key in node.keys_on(1, 7):
            node.client().set(key, 1)
        receive_until(lambda: matches(keys) and matches(code) and matches(p99) and "0" in [m[1] for m in matches(calls)][-1:]
                      and sum(int(m[1]) for m in matches(calls)) >= 7)
    assert sum(int(m[1]) for m in matches(calls)) == 7
    assert len(matches(r"[\w.-]+:[\d.]+\|[cg](\|#[\w:,./-]+)?")) == len(lines)


@pytest.fixture
def mesh(make_mesh, tmp_path):
    """Two nodes; the first has every feature that adds metrics."""
    made = make_mesh([2, 1], start=False, relayed=True)
    (tmp_path / "archive").mkdir()
    made[0].settings.update(admin_port=harness.free_port(), archive=tmp_path / "archive", tls_port=harness.free_port(),
                            **certificates.Authority(tmp_path / "ca").settings())
    return made.start()


@pytest.mark.real_time("programs")
def test_rules_and_dashboard_use_existing_metrics(mesh, make_mesh, tmp_path):
    node, peer = mesh
    label = f'{{peer="127.0.0.1:{mesh.relays[node, peer].port}"}}'
    send_error_codes(node)
    await_sample(node, "peer_up" + label, 1)
    mesh.partition([node], [peer])
    node.redis.set("key", "value")
    await_sample(node, "peer_up" + label, 0)
    await_event("lag", lambda: scrape(node).get("peer_lag_bytes" + label), every=0.02)
    text = node.ctl("metrics")
    promtool("check", "metrics", text=text)
    assert 86400 < parse(text)["tls_certificate_expiry_timestamp_seconds"] - node.redis.time()[0] <= 2 * 86400
    assert re.search(r"^127\.0\.0\.1:\d+ +(down|connecting) ", node.ctl("top", "--interval", "0.1"), re.M)

    (primary,) = make_mesh([1], writers="primary")  # only such a cluster has the metrics of failovers
    names = {"bulkhead_" + series.partition("{")[0] for series in parse(text) | parse(primary.ctl("metrics"))}
    for path in (ALERTS, DASHBOARD, harness.TOP / "docs/operate/MONITORING.md", harness.TOP / "docs/operate/RUNBOOK.md"):
        assert set(re.findall(r"\bbulkhead_\w*[a-z]\b", path.read_text())) <= names | {
            name.removesuffix("_bucket") for name in names}, path
    queries = [target["expr"].replace("$__rate_interval", "1m") for panel in json.loads(DASHBOARD.read_text())["panels"]
               for target in panel["targets"]]
    rules = [{"record": f"query{i}", "expr": query} for i, query in enumerate(queries)]
    (tmp_path / "queries.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", ALERTS, tmp_path / "queries.yml")


# Per alert and series: values each minute that must not fire it, and values that must.
ALERT_CASES = {
    "Down": {'up{job="bulkhead"}': ("1x60", "0x60")},
    "Degraded": {'bulkhead_health_condition_info{condition="max_clients",severity="error"}': ("1 stale", "1x60")},
    "Warning": {'bulkhead_health_condition_info{condition="save_failed",severity="warning"}': ("1 stale", "1x60")},
    "WALStalled": {'bulkhead_health_condition_info{condition="wal_stalled",severity="error"}': ("1 stale", "1x60")},
    "ShardBusy": {'bulkhead_health_condition_info{condition="shard_busy",severity="error"}': ("1 stale", "1x60")},
    "ArchiveFailing": {'bulkhead_health_condition_info{condition="archive_failed",severity="warning"}': ("1 stale", "1x60")},
    "ProcessDown": {"bulkhead_process_up": ("1x29 0 1x30", "0x60")},
    "ProcessDied": {"bulkhead_process_deaths_total": ("3x60", "0x25 1x35")},
    "WALFailing": {"bulkhead_shard_wal_failed": ("0x60", "1x60")},
    "CheckpointFailing": {"bulkhead_shard_checkpoint_failed": ("0x60", "1x60")},
    "ArchiveBehind": {"bulkhead_archive_reached_timestamp_seconds": ("0+60x60", "-900x60")},
    "MemoryHigh": {"bulkhead_node_memory_used_bytes": ("85x60", "85x60"), "bulkhead_node_memory_limit_bytes": ("0x60", "100x60")},
    "OutOfMemory": {"bulkhead_shard_out_of_memory": ("0x60", "1x60")},
    "SlowCommands": {'bulkhead_process_command_duration_seconds_bucket{le="0.008192"}': ("0+100x60", "0+90x60"),
                     'bulkhead_process_command_duration_seconds_bucket{le="0.016384"}': ("0+100x60", "0+100x60"),
                     'bulkhead_process_command_duration_seconds_bucket{le="+Inf"}': ("0+100x60", "0+100x60")},
    "SlowRequests": {'bulkhead_request_duration_seconds_bucket{le="0.065536"}': ("0+100x60", "0+90x60"),
                     'bulkhead_request_duration_seconds_bucket{le="0.131072"}': ("0+100x60", "0+100x60"),
                     'bulkhead_request_duration_seconds_bucket{le="+Inf"}': ("0+100x60", "0+100x60")},
    "ProcessSaturated": {"bulkhead_process_cpu_seconds_total": ("0+30x60", "0+59x60")},
    "TooManyClients": {"bulkhead_connected_clients": ("50x60", "95x60"), "bulkhead_max_clients": ("100x60", "100x60")},
    "CertificateExpiring": {"bulkhead_tls_certificate_expiry_timestamp_seconds": ("2000000x60", "1000000x60")},
    "PeerDown": {'bulkhead_peer_up{peer="a"}': ("1x60", "0x60")},
    "PeerLagging": {'bulkhead_peer_lag_seconds{peer="b"}': ("0x60", "20x60"), 'bulkhead_peer_up{peer="b"}': ("1x60", "1x60")},
    "PartitionsUnavailable": {"bulkhead_cluster_unavailable_partitions": ("0x60", "3x60")},
    "DataDiverged": {"bulkhead_audit_divergences_total": ("3x60", "0x20 1x40")},
}


@pytest.mark.real_time("cpu")
def test_every_alert_fires_and_has_a_runbook_entry(tmp_path):
    alerts = re.findall(r"alert: Bulkhead(\w+)", ALERTS.read_text())
    assert sorted(alerts) == sorted(ALERT_CASES)
    anchors = [f"bulkhead{alert.lower()}" for alert in alerts]
    assert re.findall(r"runbook: operate/RUNBOOK\.md#(\w+)", ALERTS.read_text()) == anchors
    assert set(anchors) <= set(map(manual.anchor, manual.HEADING.findall((harness.TOP / "docs/operate/RUNBOOK.md").read_text())))
    tests = [{"interval": "1m",
              "input_series": [{"series": series, "values": values[fires]}
                               for case in ALERT_CASES.values() for series, values in case.items()],
              "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "30m",
                                    "exp_samples": [{"labels": f'{{alertname="Bulkhead{alert}"}}', "value": 1}
                                                    for alert in alerts if fires]}]} for fires in (0, 1)]
    (tmp_path / "tests.yml").write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": tests}))
    promtool("test", "rules", tmp_path / "tests.yml")


def check_status_page(mesh, browser):
    node, peer = mesh
    origin = f"http://127.0.0.1:{node.settings['admin_port']}/"

    def await_page(what, condition):
        await_event(what, lambda: node.redis.set(keys[0], 1) and condition(), every=0.1)

    def worker():
        return next((row for row in browser.rows("processes") if row["process"] == "worker 1"), {})

    keys = node.keys_on(0, 1)
    node.redis.mset(dict.fromkeys(node.keys_on(1, 1200), 1))
    send_error_codes(node)
    browser.open(origin)
    await_page("the shard's keys", lambda: worker().get("keys") == "1,200")
    await_page("a peer", lambda: [row["state"] for row in browser.rows("peers")] == ["online"])
    await_page("the errors", lambda: [row["code"] for row in browser.rows("errors")] == ["other"])
    fill = f"fillTable(e.id, [0], [['x', () => {json.dumps(MARKUP)}]]) || e.rows[1].textContent"
    assert browser.select("#commands", fill) == [MARKUP]
    for plot in ("throughput", "latency", "lag"):
        await_page(f"a line in {plot}", lambda plot=plot: browser.select(f"#{plot} .line0", "e.getBBox().width > 0") == [True])
    assert browser.select("#state") == ["ok"]

    node.await_successor(node.kill("worker", 1)[0])
    await_page("the restart", lambda: worker()["restarts"] == "1" and browser.select("#latency .restart"))
    assert "SIGKILL" in worker()["last exit"]
    mesh.partition([node], [peer])
    await_page("lag", lambda: any(row["state"] != "online" and row["lag"] != "0" for row in browser.rows("peers")))
    await_page("the warning", lambda: browser.select("#state") == ["ok with warnings"])
    assert [row["condition"] for row in browser.rows("conditions")] == ["peer_down"]
    browser.screenshot(node.directory / "status-page.png")
    assert not browser.seen("Runtime.exceptionThrown")
    assert not [entry for entry in browser.seen("Log.entryAdded") if entry["entry"]["source"] != "network"]
    assert all(sent["request"]["url"].startswith((origin, "data:")) for sent in browser.seen("Network.requestWillBeSent"))

    node.stop()
    await_event("the warning", lambda: browser.select("#offline", "e.hidden") == [False], every=0.1)
    assert browser.select("#state") == ["unreachable"]


def test_the_status_page_has_the_cross_shard_share(make_cluster):
    node = make_cluster(admin_port=harness.free_port())
    client, keys = node.client(), node.keys_on(0, 1) + node.keys_on(1, 1)

    def share_after(names):
        client.delete(*names)
        status, text, _ = request(node, "/page.json")
        return json.loads(text)["cross_shard_ratio"] if status == 200 else None
    await_event("all requests are cross-shard", lambda: share_after(keys) == 1, every=0.1)
    await_event("none is", lambda: share_after(keys[:1]) == 0, every=0.1)


def test_status_page(mesh, tmp_path):
    """Its data; in the long run, which installs Chromium, also the page itself."""
    node = mesh[0]
    send_error_codes(node)

    def has_data():
        status, text, _ = request(node, "/page.json")
        page = json.loads(text) if status == 200 else {}
        return page and page["peers"] and page["history"][-1]["per_second"] is not None and page["errors"] and page
    page = await_event("data for the page", has_data, every=0.1)
    assert [(p["role"], p["slot"]) for p in page["processes"]] == [("proxy", "0"), ("worker", "0"), ("worker", "1"), ("gossip", "0")]
    if harness.IS_LONG:
        with contextlib.closing(Browser(tmp_path / "profile")) as browser:
            check_status_page(mesh, browser)
