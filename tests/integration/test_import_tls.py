"""bulkheadctl import --from rediss://, with a real Redis as the source."""
import signal
import subprocess

import pytest
from servers import Node, RedisServer

import harness
from certificates import Authority


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"))


@pytest.fixture
def source(tmp_path, ca):
    port = harness.free_port()
    server = RedisServer(tmp_path / "source", tls_port=port, repl_diskless_sync_delay=0, **ca.settings()).start()
    server.url = f"rediss://127.0.0.1:{port}"
    yield server
    server.end()


@pytest.fixture
def target(tmp_path):
    node = Node(tmp_path / "target", 2, 1).start()
    yield node
    node.end()


def test_follows_and_reconnects(source, target, ca, monkeypatch):
    theirs, ours = source.client(), target.client(decode_responses=False)
    big = harness.seeded().randbytes(3 << 20)
    theirs.set("snapshot", big)
    cert, key = ca.issue("importer", passphrase="secret")
    monkeypatch.setenv("BULKHEAD_KEY_PASSPHRASE", "secret")
    with subprocess.Popen([harness.BIN / "bulkheadctl", "--dir", target.directory, "import", "--from", source.url,
                           "--cacert", ca.cert, "--cert", cert, "--key", key]) as process:
        try:
            harness.await_event("the snapshot is imported", lambda: ours.exists("snapshot"))
            theirs.set("streamed", big)
            assert theirs.wait(1, 50000) == 1
            assert theirs.client_kill_filter(_type="slave") == 1
            theirs.set("missed", "v")
            harness.await_event("the import has reconnected", lambda: ours.exists("missed"))
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 0
        finally:
            process.kill()
    assert ours.mget("snapshot", "streamed") == [big, big]


def test_refusals_name_their_cause_and_keep_the_data(source, target, ca):
    target.client().set("precious", "v")
    identity = ["--cert", ca.server.cert, "--key", ca.server.key]
    for url, options, code, message in [
            (source.url, identity, 69, "unknown CA"),
            (source.url, ["--cacert", ca.cert], 69, "requires a client certificate"),
            (source.url, ["--cacert", ca.cert, "--sni", "other.test", *identity], 69, "hostname mismatch"),
            (source.url.replace("127.0.0.1", "localhost"), ["--cacert", ca.cert, *identity], 69, "hostname mismatch"),
            (source.url, ["--cacert", ca.key], 78, f"{ca.key}: no PEM certificate"),
            (source.url, identity[:2], 78, "private key"),
            (f"redis://127.0.0.1:{source.port}", ["--cacert", ca.cert], 64, "TLS options require")]:
        done = target.ctl("import", "--flush", "--until-synced", "--from", url, *options, check=False)
        assert done.returncode == code and message in done.stderr, done.stderr
    assert target.client().exists("precious")


@pytest.mark.parametrize("trust", ["system", "insecure"])
def test_without_cacert(source, target, ca, monkeypatch, trust):
    source.client().config_set("tls-auth-clients", "no")
    source.client().set("k", "v")
    if trust == "system":
        monkeypatch.setenv("SSL_CERT_FILE", str(ca.cert))
    target.ctl("import", "--until-synced", "--from", source.url, *(["--insecure"] if trust == "insecure" else []))
    assert target.client().exists("k")


def test_replicaof_uses_tls(source, tmp_path, ca):
    source.client().set("snapshot", 1)
    cert, key = ca.issue("replica", passphrase="secret", usage="clientAuth")
    replica = Node(tmp_path / "replica", 2, 1, **ca.settings(ca.issue("front", usage="serverAuth")), tls_client_cert_file=cert,
                   tls_client_key_file=key, tls_client_key_file_pass="secret", rename_command='FLUSHALL ""').start()
    try:
        client = replica.client()
        client.config_set("tls-replication", "yes", "tls-ca-cert-file", str(Authority(tmp_path / "other").cert))
        client.execute_command("REPLICAOF", "127.0.0.1", source.url.rpartition(":")[2])
        harness.await_event("the master is distrusted", lambda: "certificate" in replica.log_path.read_text().rpartition("replicaof")[2])
        assert client.get("snapshot") is None
        client.config_set("tls-ca-cert-file", str(ca.cert))
        harness.await_event("the link is up", lambda: client.info("replication").get("master_link_status") == "up")
        source.client().set("streamed", 2)
        harness.await_event("the write has arrived", lambda: client.mget("snapshot", "streamed") == ["1", "2"])
    finally:
        replica.end()
