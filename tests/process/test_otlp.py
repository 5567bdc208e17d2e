"""Spans for slow and sampled commands, against a collector that checks OTLP's JSON encoding."""
import os
import signal
import subprocess
import time

import pytest
import redis
from harness import BIN, await_event, free_port
from monitoring import monitor_pid
from support.tracing import Collector, tracing


def test_headers_are_read_again(make_cluster, collector, tmp_path):
    (tmp_path / "headers").write_text("X-Api-Key: old\n")
    node = tracing(make_cluster, collector.url, otlp_headers_file=tmp_path / "headers", otlp_sample_one_in=1)
    for command, text, key in (("TTL", "X-Api-Key: old", "old"), ("TYPE", "\ufeffX-Api-Key: new", "new"), ("STRLEN", "no colon", "new")):
        (tmp_path / "next").write_text(text, "utf-8")
        (tmp_path / "next").rename(tmp_path / "headers")
        node.ctl("reload")
        node.client().execute_command(command, "a")
        collector.await_span(command)
        assert collector.requests[-1][1]["X-Api-Key"] == key


def test_slow_and_sampled_commands(make_cluster, collector, tmp_path):
    (tmp_path / "headers").write_text("X-Api-Key: hunter2\r\n\n")
    node = tracing(make_cluster, collector.url + "/", otlp_headers_file=tmp_path / "headers", otlp_service_name='a"b',
                   enable_debug_command="yes")
    client = node.client()
    client.strlen("neither slow nor sampled")
    client.config_set("slowlog-log-slower-than", 50000)
    before = time.time_ns() // 1000 * 1000
    client.execute_command("DEBUG", "SLEEP", 0.1)
    span = collector.await_span("DEBUG SLEEP")
    assert before <= int(span["startTimeUnixNano"]) + 10**7 <= int(span["endTimeUnixNano"]) - 8 * 10**7 <= time.time_ns()
    assert (span["bulkhead.reason"], span["service.name"], span["db.system.name"]) == ("slow", 'a"b', "redis")
    assert f"{span['client.address']}:{span['client.port']}" == client.client_info()["addr"]
    assert collector.requests[0][1]["X-Api-Key"] == "hunter2"

    client.config_set("slowlog-log-slower-than", -1)
    client.config_set("otlp-sample-one-in", 1)
    client.mset({f"secret{i}": "secret" for i in range(20)})
    client.get("secret0")
    client.client_getname()
    with pytest.raises(redis.ResponseError):
        client.lpush("secret0", 1)
    with pytest.raises(redis.ResponseError):
        client.sunion([f"secret{i}" for i in range(20)])
    assert collector.await_span("LPUSH")["status"] == collector.await_span("SUNION")["status"] == {"code": 2}
    for name in ("MSET", "GET", "CLIENT GETNAME"):
        (span,) = collector.spans(name)
        assert span["bulkhead.reason"] == "sampled" and "status" not in span

    client.config_set("otlp-sample-one-in", 4)
    for _ in range(800):
        client.echo(1)
    client.config_set("otlp-sample-one-in", 1)
    client.time()
    collector.await_span("TIME")
    assert 100 < len(collector.spans("ECHO")) < 300  # eight standard deviations
    assert not collector.spans("STRLEN") and not any(b"secret" in request[2] for request in collector.requests)


def test_what_is_retried(make_cluster, collector):
    node = tracing(make_cluster, collector.url + "/v1/traces")
    collector.answers += [(503, {"Retry-After": "1"}, {}), (400, {}, {}),
                          (200, {}, {"partialSuccess": {"rejectedSpans": "1", "errorMessage": "no"}})]
    client = node.client()
    client.config_set("otlp-sample-one-in", 1)
    await_event("the retry", lambda: len(collector.requests) > 1)
    first, second = collector.requests[:2]
    assert first[2] == second[2] and second[3] - first[3] >= 0.99
    for command in ("TIME", "DBSIZE"):
        client.execute_command(command)
        collector.await_span(command)
    bodies = [request[2] for request in collector.requests[1:]]
    assert len(set(bodies)) == len(bodies)
    assert "HTTP status 503" in node.log() and "spans were dropped" in node.log()


@pytest.mark.parametrize("trouble", ["absent", "silent", "stopped tracer"])
def test_clients_never_wait_for_the_collector(make_cluster, trouble):
    port = free_port()
    node = tracing(make_cluster, f"http://127.0.0.1:{port}", otlp_sample_one_in=1)
    client = node.client()

    def load():
        pipeline = client.pipeline(transaction=False)
        for _ in range(3000):
            pipeline.incr("n")
        assert pipeline.execute()[-1] == 3000

    if trouble == "absent":
        load()
        await_event("the warning", lambda: "otlp-endpoint: " in node.log())
    with Collector(port) as collector:
        if trouble == "silent":
            collector.is_open.clear()
            await_event("a request hangs", lambda: client.ping() and collector.requests)
            load()
            collector.is_open.set()
        if trouble == "stopped tracer":
            tracer = monitor_pid(node, "otlp")
            os.kill(tracer, signal.SIGSTOP)
            load()
            os.kill(tracer, signal.SIGKILL)
        await_event("spans arrive again", lambda: client.time() and collector.spans("TIME"), every=0.2)


@pytest.mark.parametrize("url", ["127.0.0.1:4318", "http://", "file:///x", "http://user:hunter2@127.0.0.1"])
def test_a_bad_endpoint(url):
    done = subprocess.run([BIN / "bulkheadd", "--check", "--otlp-endpoint", url], capture_output=True, text=True,
                          check=False, timeout=60)
    assert done.returncode == 78 and "otlp-endpoint" in done.stderr and "hunter2" not in done.stderr
