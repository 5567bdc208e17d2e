"""Requests that an object store refuses or completes late."""
import contextlib
import os
import socket
import subprocess

from harness import BIN, await_event
from s3_store import Store, make_certificate
from support.archives import STRICT_KEYS, Archive, await_archived, now_ms, restore, state
from support.object_stores import BUCKET, archiving, manifest


def secrets_in(store):
    return sum(b"erased" in body for _, body in list(store.objects.values()))


def test_a_put_that_completes_after_its_retry(make_cluster, store, request, tmp_path):
    cluster = archiving(make_cluster, store, appendfsync="always")
    cluster.expect_errors("the archive cannot be written")
    client, late = cluster.client(), {}

    def fail_first_put(method, path):
        if method == "PUT" and path.endswith(".log") and not late:
            late[path] = None
            return "error afterwards"
        return None

    store.choose_fault = fail_first_put
    await_event("the PUT has failed", lambda: client.incr("n") and state(cluster)["failures"])
    late = {path: store.objects[path] for path in late}
    count = [client.incr("n") for _ in range(3)][-1]
    await_archived(cluster)
    store.objects.update(late)
    restored = Archive(request, make_cluster, tmp_path).start_from(
        BUCKET, "--endpoint", store.url, environment=STRICT_KEYS, shards=1)
    assert restored.client().get("n") == str(count)


def prune_until(cluster, store, text):
    """Runs an archiver with a retention of one second on the stopped server's directory."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        process = subprocess.Popen(["timeout", "60", BIN / "bulkhead-archiver", "--from", BUCKET, "--endpoint", store.url, "--dir",
                                    cluster.directory, "--interval", "1", "--keep", "1"], stdin=theirs,
                                   stderr=subprocess.PIPE, text=True, env={**os.environ, **STRICT_KEYS})
    with ours, process:
        assert any(text in line for line in process.stderr)
        process.terminate()


def test_pruning_survives_failures_and_restarts(make_cluster, store, tmp_path):
    cluster = archiving(make_cluster, store, appendfsync="always")
    await_event("three objects", lambda: cluster.client().set("record", "erased") and secrets_in(store) >= 3, every=0.05)
    assert cluster.stop() == 0
    (cluster.directory / "wal").rename(cluster.directory / "old")
    cluster.start_again()
    await_archived(cluster)
    begun_ms = now_ms()
    assert cluster.stop() == 0
    await_event("the first timeline is too old", lambda: now_ms() > begun_ms + 1000)
    before, requests = secrets_in(store), []

    def allow(count, method):
        def choose(this_method, _):
            requests.append(this_method)
            return "error" if this_method == method and requests.count(method) > count else None
        requests.clear()
        store.choose_fault = choose

    allow(2, "PUT")  # joining the archive takes two; the pruned manifest is refused
    prune_until(cluster, store, "cannot delete")
    assert manifest(store).count("history") == 2 and secrets_in(store) == before
    allow(1, "DELETE")
    prune_until(cluster, store, "cannot delete")
    assert manifest(store).count("history") == 1 and secrets_in(store) == before - 1
    allow(2, "HEAD")
    prune_until(cluster, store, "cannot delete")
    store.choose_fault = lambda method, path: None
    cluster.start_again()
    await_event("the rest is deleted", lambda: not secrets_in(store) and not (cluster.directory / "archive-garbage").exists())
    restore(BUCKET, tmp_path / "restored", "--endpoint", store.url, environment=STRICT_KEYS)


def test_an_endpoint_without_a_scheme_uses_tls(store, tmp_path):
    def list_at(url, code, **environment):
        return restore(BUCKET, tmp_path / "unused", "--list", "--retries", "0", "--endpoint", url, code=code,
                       environment={**STRICT_KEYS, **environment})

    requests = []
    store.before_request = lambda *request: requests.append(request)
    assert "https://127.0.0.1" in list_at(store.url.removeprefix("http://"), 69) and not requests
    assert "must begin with https://" in list_at(store.url.replace("http", "ftp"), 78)
    authority = make_certificate(tmp_path / "ca.crt")
    with contextlib.closing(Store(make_certificate(tmp_path / "store.crt", "127.0.0.1", authority))) as secure:
        assert "there is no archive" in list_at(secure.url.removeprefix("https://"), 66, AWS_CA_BUNDLE=str(authority))
