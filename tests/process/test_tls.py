"""TLS for clients and MIGRATE, against sandboxed proxies."""
import contextlib
import os
import re
import resource
import shutil
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import harness
import pytest
import redis
from certificates import RSA, Authority, Identity, openssl
from harness import await_event

TLS_1_2, TLS_1_3 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
both_versions = pytest.mark.parametrize("version", [TLS_1_2, TLS_1_3], ids=["1.2", "1.3"])


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"))


@pytest.fixture(scope="module")
def other_ca(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("other"))


@pytest.fixture
def make_node(make_cluster, ca):
    def make(identity=None, **settings):
        defaults = {"tls_port": harness.free_port(), "tls_auth_clients": "no", **ca.settings(identity)}
        return make_cluster(**{**defaults, **settings})
    return make


def connect_tcp(node):
    return socket.create_connection(("127.0.0.1", node.settings["tls_port"]), timeout=60)


def connect(node, context, **options):
    return context.wrap_socket(connect_tcp(node), server_hostname="127.0.0.1", **options)


def call(s, line):
    s.sendall(line.encode() + b"\r\n")
    return s.recv(16384).decode()


def is_served(node, context):
    try:
        with connect(node, context) as s:
            return call(s, "PING") == "+PONG\r\n"
    except (ssl.SSLError, ConnectionError):
        return False


def server_name(node, ca):
    with connect(node, ca.context()) as s:
        return s.getpeercert()["subject"][0][0][1]


def await_log(node, text):
    await_event(f"the log has {text!r}", lambda: text in node.log())


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        await_event("the process is stopped", lambda: harness.process_state(pid) == "T")
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


class ManualClient(contextlib.AbstractContextManager):
    """Sends its records only on flush(), so that a test decides which of them arrive together."""

    def __init__(self, node, context):
        self.socket, self.incoming, self.outgoing = connect_tcp(node), ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="127.0.0.1")

    def __exit__(self, *_):
        self.socket.close()

    def flush(self):
        if self.outgoing.pending:
            self.socket.sendall(self.outgoing.read())

    def start(self, operation):
        with contextlib.suppress(ssl.SSLWantReadError):
            operation()
        self.flush()

    def complete(self, operation):
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                self.flush()
                received = self.socket.recv(65536)
                assert received, "closed without close_notify"
                self.incoming.write(received)

    def read_to_end(self):
        text = b""
        with contextlib.suppress(ssl.SSLZeroReturnError):
            while more := self.complete(self.tls.read):
                text += more
        return text


# ---- authentication ----


@both_versions
def test_client_certificate_modes(make_node, ca, other_ca, version):
    node = make_node()
    clients = [ca.context(identity, version) for identity in (ca.server, None, other_ca.server, ca.issue("old", -1))]
    for mode, served in (("yes", 1), ("optional", 2), ("no", 4)):
        node.client().config_set("tls-auth-clients", mode)
        assert [is_served(node, client) for client in clients] == [i < served for i in range(4)], mode
    for cause in ("sent no certificate", "unknown CA", "certificate has expired"):
        await_log(node, cause)
    assert node.client().info("stats")["tls_handshakes_failed"] == 5


def test_redis_cli(make_node, ca):
    node = make_node(tls_auth_clients="optional")
    command = ["redis-cli", "-p", str(node.settings["tls_port"]), "--tls", "--cacert", ca.cert]
    for options in ([], ["--cert", ca.server.cert, "--key", ca.server.key]):
        subprocess.run([*command, *options, "INCR", "n"], check=True, timeout=60)
    assert node.client().get("n") == "2"
    assert [listener["type"] for listener in node.status()["listeners"]] == ["tcp", "tls"]


def test_common_name_selects_the_user(make_node, ca):
    node = make_node(tls_auth_clients="optional", requirepass="secret")
    admin, alice = node.client(password="secret"), ca.issue("alice")
    admin.execute_command("ACL SETUSER alice on +acl|whoami")
    admin.execute_command("ACL SETUSER bob off +@all")

    def ask(identity, line="ACL WHOAMI"):
        with connect(node, ca.context(identity)) as s:
            return call(s, line)
    assert ask(alice).startswith("-NOAUTH")
    admin.config_set("tls-auth-clients-user", "CN")
    assert ask(alice) == "$5\r\nalice\r\n"
    assert ask(alice, "GET k").startswith("-NOPERM")
    for identity in (None, ca.issue("bob"), ca.issue("nobody")):
        assert ask(identity).startswith("-NOAUTH")
    assert admin.info("stats")["acl_access_denied_tls_cert"] == 2


def test_chain_encrypted_key_and_ca_directory(make_node, ca, other_ca, tmp_path):
    intermediate = Authority(tmp_path / "intermediate", ca)
    leaf = intermediate.issue("leaf", passphrase="open sesame")
    leaf.cert.write_text(leaf.cert.read_text() + intermediate.cert.read_text())
    shutil.copy(other_ca.cert, tmp_path / "trusted.pem")
    shutil.copy(ca.cert, tmp_path / "retired.pem.bak")
    node = make_node(leaf, tls_key_file_pass="open sesame", tls_ca_cert_file="", tls_ca_cert_dir=tmp_path,
                     tls_auth_clients="yes")
    assert is_served(node, ca.context(other_ca.server))
    assert not is_served(node, ca.context(ca.server))
    assert node.client().config_set("tls-cert-file", str(leaf.cert))
    assert "sesame" not in str(node.client().config_get("*")) + node.log()


def test_an_intermediate_in_the_ca_file_is_sent(make_node, ca, tmp_path):
    intermediate = Authority(tmp_path / "intermediate", ca)
    node = make_node(intermediate.server)
    assert not is_served(node, ca.context())
    node.client().config_set("tls-ca-cert-file", str(intermediate.cert))
    assert is_served(node, ca.context())


def test_protocols_and_ciphers(make_node, ca):
    ciphers = {TLS_1_2: "ECDHE-ECDSA-AES128-GCM-SHA256", TLS_1_3: "TLS_CHACHA20_POLY1305_SHA256"}
    node = make_node(tls_ciphers=ciphers[TLS_1_2] + ":HIGH", tls_ciphersuites=ciphers[TLS_1_3],
                     tls_prefer_server_ciphers="yes")
    for name, allowed, refused in (("TLSv1.2", TLS_1_2, TLS_1_3), ("TLSv1.3", TLS_1_3, TLS_1_2)):
        node.client().config_set("tls-protocols", name)
        assert not is_served(node, ca.context(version=refused))
        with connect(node, ca.context()) as s:
            assert (s.version(), s.cipher()[0]) == (name, ciphers[allowed])


@both_versions
def test_sessions_resume_across_proxies_until_a_reload(make_node, ca, version):
    node = make_node(tls_auth_clients="yes", tls_auth_clients_user="CN")
    node.client().execute_command("ACL SETUSER server on +@all")
    context = ca.context(ca.server, version)

    def visit(session, is_resumed):
        with connect(node, context, session=session) as s:
            assert call(s, "ACL WHOAMI") == "$6\r\nserver\r\n"
            assert s.session_reused == is_resumed
            return s.session
    session = visit(None, False)
    node.ctl("restart", "proxy", "0")
    session = visit(session, True)
    node.ctl("upgrade")
    session = visit(session, True)
    node.ctl("reload")
    visit(session, False)
    node.client().config_set("tls-session-caching", "no")
    visit(visit(None, False), False)
    assert node.client().info("stats")["tls_handshakes_resumed"] == 2


# ---- reload ----


@pytest.mark.parametrize("config", ["", "[server]\n"], ids=["options", "file"])
def test_reload_keeps_connections_and_refuses_a_bad_file(make_node, ca, tmp_path, config):
    live = Identity(tmp_path / "live.crt", tmp_path / "live.key")

    def install(name):
        for source, target in zip(ca.issue(name), live):
            shutil.copy(source, target)
    install("first")
    node = make_node(live, config=config, proxies=2, tls_auto_reload_interval=0)
    with connect(node, ca.context()) as established:
        assert node.ctl("reload", "--dry-run") == "no setting or user would change\n"
        install("second")
        assert node.ctl("reload", "--dry-run") == "the TLS certificates, keys or options would change\n"
        assert server_name(node, ca) == "first"
        node.ctl("reload")
        assert server_name(node, ca) == "second"
        install("third")
        node.client().config_set("tls-cert-file", str(live.cert))
        live.cert.write_text(live.cert.read_text()[:200])
        node.expect_errors("reload refused")
        refused = node.ctl("reload", check=False)
        assert refused.returncode == 1 and f"{live.cert}: invalid certificate" in refused.stderr
        assert node.client().config_set("timeout", 1000)
        assert call(established, "PING") == "+PONG\r\n"
    node.ctl("restart", "proxy", "0")
    for slot in (0, 1):
        with stopped(node.pid("proxy", slot)):
            assert server_name(node, ca) == "third"


def test_renewed_files_come_into_use_by_themselves(make_node, ca, tmp_path):
    def conditions():
        return {c["condition"]: c["detail"] for c in node.status()["conditions"]}
    live, renewed = Identity(tmp_path / "live.crt", tmp_path / "live.key"), ca.issue("renewed")
    for source, target in zip(ca.issue("first"), live):
        shutil.copy(source, target)
    node = make_node(live, tls_auto_reload_interval=1)
    with connect(node, ca.context()) as established:
        for step, cause in (lambda: shutil.copy(renewed.cert, live.cert), "does not match"), (live.key.unlink, "No such file"):
            step()
            await_event("the files are refused", lambda: cause in conditions().get("certificate_refused", ""), every=0.1)
            assert server_name(node, ca) == "first"
        shutil.copy(renewed.key, live.key)
        await_event("the renewed certificate is served", lambda: server_name(node, ca) == "renewed", every=0.1)
        assert "certificate_refused" not in conditions() and call(established, "PING") == "+PONG\r\n"
    assert node.log().count("certificates reloaded") == 1


def test_a_member_refuses_a_certificate_that_its_peers_would(make_mesh, ca):
    (node,) = make_mesh([1], cluster_secret="", tls_peer_names="other .db.example", **ca.settings(ca.issue("a", hosts="DNS:a.db.example")))

    def switch(cert, key):
        node.redis.execute_command("CONFIG", "SET", "tls-cert-file", str(cert), "tls-key-file", str(key))
    with pytest.raises(redis.ResponseError, match="has none of tls-peer-names"):
        switch(*ca.issue("application", hosts="DNS:app.example"))
    switch(*ca.issue("other"))


def test_an_upgrade_reads_changed_certificates(make_node, ca, other_ca, tmp_path):
    live = Identity(tmp_path / "live.crt", tmp_path / "live.key")
    for source, target in zip(ca.server, live):
        shutil.copy(source, target)
    node = make_node(live)
    for source, target in zip(other_ca.server, live):
        shutil.copy(source, target)
    node.ctl("upgrade")
    assert is_served(node, other_ca.context()) and not is_served(node, ca.context())


def test_bad_settings_are_refused_at_start_and_at_run_time(make_node, ca, other_ca, tmp_path):
    os.mkfifo(tmp_path / "fifo")
    with open(tmp_path / "huge", "wb") as huge:
        huge.truncate(9 << 20)
    node = make_node(tls_auth_clients="optional")
    before = node.client().config_get("*")
    options = [f"--set={name.replace('_', '-')}={value}" for name, value in node.settings.items()]
    for name, value, message in [
            ("tls-cert-file", tmp_path / "missing", "{}: No such file"),
            ("tls-cert-file", tmp_path / "fifo", "{}: not a regular file"),
            ("tls-cert-file", tmp_path / "huge", "{}: larger than 8 MiB"),
            ("tls-cert-file", ca.server.key, "{}: no PEM certificate"),
            ("tls-cert-file", "", "are required"),
            ("tls-key-file", ca.cert, "{}: no valid PEM private key"),
            ("tls-key-file", other_ca.server.key, "{}: private key does not match"),
            ("tls-key-file", ca.issue("locked", passphrase="secret").key, "{}: wrong or missing passphrase"),
            ("tls-ca-cert-file", "", "unless tls-auth-clients is no"),
            ("tls-ca-cert-dir", tmp_path, "{}: no PEM certificate"),
            ("tls-client-key-file", ca.key, "must be set together"),
            ("tls-dh-params-file", ca.cert, "{}: no usable DH parameters"),
            ("tls-protocols", "TLSv1.1", "unsupported protocol '{}'"),
            ("tls-ciphers", "rot13", "cipher in '{}'"),
            ("tls-ciphersuites", "rot13", "cipher suite in '{}'")]:
        with pytest.raises(redis.ResponseError, match=re.escape(message.format(value))):
            node.client().execute_command("CONFIG", "SET", "timeout", 1000, name, str(value))
        checked = subprocess.run([harness.BIN / "bulkheadd", "--check", *options, f"--set={name}={value}"],
                                 capture_output=True, text=True, timeout=60, check=False)
        assert checked.returncode == 78 and message.format(value) in checked.stderr
    assert node.client().config_get("*") == before
    assert is_served(node, ca.context())


def test_a_certificate_set_at_run_time_survives_a_crash_and_a_reload(make_cluster, ca):
    settings = {**ca.settings(ca.issue("configured", passphrase="other")), "tls_key_file_pass": "other"}
    lines = "".join(f"{name.replace('_', '-')} = {value}\n" for name, value in settings.items())
    node = make_cluster(config="[server]\n" + lines, tls_port=harness.free_port(), tls_auth_clients="no")
    cert, key = ca.issue("rotated", passphrase="secret")
    node.client().execute_command("CONFIG", "SET", "tls-cert-file", str(cert), "tls-key-file", str(key),
                                  "tls-key-file-pass", "secret")
    node.process.kill()
    node.process.wait()
    node.start_again()
    assert server_name(node, ca) == "rotated"
    node.ctl("reload")
    assert server_name(node, ca) == "rotated"


@pytest.mark.parametrize("before, after, expected", [("on", "off", "-NOAUTH"), ("off", "on", "+PONG")])
def test_a_certificate_logs_in_by_the_clusters_users(make_mesh, ca, before, after, expected):
    a, b = mesh = make_mesh([1, 1], start=False, replicate_users="yes", requirepass="pw", config=f"user = server {before} +ping\n")
    b.settings.update(ca.settings(None), tls_port=harness.free_port(), tls_auth_clients_user="CN", consistency_wait=3600)
    mesh.start()
    b.stop()
    a.client(password="pw").execute_command("ACL SETUSER server", after)
    a.stop()
    with connect(b.start_syncing(), ca.context(ca.server)) as s:
        assert call(s, "ACL WHOAMI").startswith("-LOADING")
        a.start()
        b.await_catch_up()
        assert call(s, "PING").startswith(expected)


def test_an_expired_certificate_starts_but_does_not_reload(make_node, ca):
    expired = ca.issue("expired", days=-1)
    node = make_node(expired)
    assert f"{expired.cert}: the certificate has expired" in node.log()

    def switch(cert, key):
        node.client().execute_command("CONFIG", "SET", "tls-cert-file", str(cert), "tls-key-file", str(key))
    switch(*ca.server)
    with pytest.raises(redis.ResponseError, match="has expired"):
        switch(*expired)
    assert 86400 < node.client().info("stats")["tls_server_cert_expires_in_seconds"] <= 2 * 86400


def test_status_names_the_certificate_in_use(make_node, ca):
    def await_shown(pair):
        text = subprocess.run(["openssl", "x509", "-in", pair.cert, "-noout", "-serial", "-enddate", "-dateopt", "iso_8601"],
                              capture_output=True, text=True, check=True).stdout
        serial, expiry = re.fullmatch(r"serial=(\w+)\nnotAfter=(.*)Z\n", text).groups()
        await_event("status shows it", lambda: re.findall(r"^certificate: (.*)", node.ctl("status"), re.M) == [
            f"serial {serial}, expires {expiry} UTC"], every=0.05)

    first, second = ca.issue("first"), ca.issue("second")
    node = make_node(first)
    await_shown(first)
    node.client().execute_command("CONFIG", "SET", "tls-cert-file", str(second.cert), "tls-key-file", str(second.key))
    await_shown(second)


# ---- traffic ----


@both_versions
def test_pipelines_with_large_values(make_node, ca, version):
    """Nothing is read until everything is sent, so the proxy's writes are short."""
    node, rng = make_node(), harness.seeded()
    requests = replies = b""
    for size in [6 << 20, 0, 16383, 16384, 16385, 65536] + [rng.randrange(200000) for _ in range(20)]:
        bulk = b"$%d\r\n%s\r\n" % (size, rng.randbytes(size))
        requests += b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n" + bulk + b"GET k\r\n" + 100 * b"PING\r\n"
        replies += b"+OK\r\n" + bulk + 100 * b"+PONG\r\n"
    with connect(node, ca.context(version=version)) as s, s.makefile("rb") as received:
        s.sendall(requests + b"QUIT\r\n")
        is_equal = received.read() == replies + b"+OK\r\n"
    assert is_equal


def test_requests_and_close_notify_in_the_last_handshake_packet(make_node, ca):
    with ManualClient(make_node(), ca.context()) as client:
        client.complete(client.tls.do_handshake)
        for request in (b"INCR n\r\n", b"INCR n\r\n", b"BLPOP empty 0\r\n"):
            client.tls.write(request)
        client.start(client.tls.unwrap)
        assert client.read_to_end() == b":1\r\n:2\r\n"


def test_a_paused_client_that_leaves_is_noticed(make_node, ca):
    node = make_node()
    admin = node.client()
    admin.execute_command("CLIENT PAUSE 600000 WRITE")
    with ManualClient(node, ca.context()) as client:
        client.complete(lambda: client.tls.write(b"SET k v\r\n"))
        client.flush()
        await_event("the client is paused", lambda: any("b" in c["flags"] for c in admin.client_list()))
        client.start(client.tls.unwrap)
        assert client.read_to_end() == b""
    admin.execute_command("CLIENT UNPAUSE")
    assert admin.get("k") is None


def test_plaintext_and_damaged_records_close_only_their_connection(make_node, ca):
    node = make_node()
    with connect(node, ca.context()) as bystander:
        connect_tcp(node).close()
        with connect_tcp(node) as plain:
            plain.sendall(b"SET k v\r\n")
            await_log(node, "does not speak TLS")
        with ManualClient(node, ca.context()) as client:
            client.complete(lambda: client.tls.write(b"SET k v\r\n"))
            client.socket.sendall(client.outgoing.read()[:-16] + bytes(16))
            with pytest.raises(ssl.SSLError, match="BAD_RECORD_MAC"):
                client.read_to_end()
        assert call(bystander, "GET k") == "$-1\r\n"
        assert "tls_handshakes_failed:1\r\n" in call(bystander, "INFO stats")


# ---- limits ----


def test_maxclients_is_reported_over_tls(make_node, ca):
    node = make_node(maxclients=1)
    with connect(node, ca.context()) as first:
        assert call(first, "PING") == "+PONG\r\n"
        with connect(node, ca.context()) as second:
            assert second.recv(100) == b"-ERR max number of clients reached\r\n"


def test_a_burst_of_handshakes_is_queued(make_node, ca):
    node, context = make_node(), ca.context()
    with contextlib.ExitStack() as stack:
        with stopped(node.pid("proxy")):
            clients = [stack.enter_context(ManualClient(node, context)) for _ in range(60)]
            for client in clients:
                client.start(client.tls.do_handshake)
        for client in clients:
            client.complete(client.tls.do_handshake)
            client.tls.write(b"QUIT\r\n")
            assert client.read_to_end() == b"+OK\r\n"
    stats = node.client().info("stats")
    assert stats["tls_handshakes"] == 60 and stats["tls_handshake_budget_exhausted"] > 0


@pytest.mark.real_time("cpu")
def test_handshakes_run_in_a_background_thread(make_node, ca):
    node, context = make_node(), ca.context()
    threads = {(t / "comm").read_text().strip(): t for t in Path(f"/proc/{node.pid('proxy')}/task").iterdir()}
    thread = threads["tls-handshake"]
    assert os.sched_getscheduler(int(thread.name)) == os.SCHED_BATCH

    def wakeups():
        return int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", (thread / "status").read_text(), re.M).group(1))
    before = wakeups()
    for _ in range(5):
        assert is_served(node, context)
    await_event("the thread has worked", lambda: wakeups() > before)


def test_silent_connections_give_way_and_time_out(make_node, ca):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2048), hard))
    node = make_node(tcp_backlog=2048)
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(connect_tcp(node)) for _ in range(1030)]
        assert is_served(node, ca.context())
        assert "stalled while other connections were waiting" in node.log()
        assert silent[100].recv(1) == b""
    assert node.log().count("TLS handshake with") < 50


def memory_of(pid, dumped_only):
    """The private mappings that the process has written; a core dump omits those with the flag dd."""
    text = Path(f"/proc/{pid}/smaps").read_text()
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for start, end, flags in re.findall(r"^(\w+)-(\w+) rw-p .*?^VmFlags:(.*?)$", text, re.M | re.S):
            if not (dumped_only and "dd" in flags.split()):
                yield os.pread(memory.fileno(), int(end, 16) - int(start, 16), int(start, 16))


@pytest.mark.real_time("memory")
def test_the_private_key_stays_out_of_core_dumps_and_workers(make_node, ca):
    identity = ca.issue("rsa", key=RSA)
    text = openssl("rsa", "-in", identity.key, "-noout", "-text").decode()
    primes = [bytes.fromhex(digits.replace(":", ""))[40:56] for digits in re.findall(r"prime\d:\n((?: .*\n)+)", text)]
    needles = [*primes, *(prime[::-1] for prime in primes), identity.key.read_bytes().splitlines()[15]]
    node = make_node(identity, shards=1)
    node.ctl("reload")
    assert is_served(node, ca.context())

    def has_key(role, dumped_only):
        with stopped(pid := node.pid(role)):
            return any(needle in mapping for mapping in memory_of(pid, dumped_only) for needle in needles)
    assert has_key("proxy", dumped_only=False)
    assert not has_key("proxy", dumped_only=True)
    for role in ("supervisor", "worker"):
        assert not has_key(role, dumped_only=False)
        assert not re.search("libssl|libcrypto|credentials", Path(f"/proc/{node.pid(role)}/maps").read_text())
    assert "credentials" not in str(harness.open_files(node.pid("worker")))


# ---- tools ----


def test_migrate(make_node, ca, other_ca):
    target = make_node(tls_auth_clients="yes", tls_ca_cert_file=other_ca.cert)
    untrusted = make_node(other_ca.server)
    source = make_node(tls_port=0, tls_cluster="yes")
    client, values = source.client(), {"big": "x" * (5 << 20), **{f"k{i}": "v" for i in range(2000)}}
    client.mset(values)

    def migrate(node, keys):
        return client.migrate("127.0.0.1", node.settings["tls_port"], keys, 0, 60000)
    for node, cause in ((untrusted, "remote certificate refused: unknown CA"), (target, "refused our certificate")):
        with pytest.raises(redis.ResponseError, match="IOERR"):
            migrate(node, ["k0"])
        await_log(source, cause)
    client.execute_command("CONFIG", "SET", "tls-client-cert-file", str(other_ca.server.cert),
                           "tls-client-key-file", str(other_ca.server.key))
    migrate(target, list(values))
    assert client.dbsize() == 0 and target.client().mget(list(values)) == list(values.values())
    assert source.stop() == 0


def test_bulkheadctl_with_a_tls_only_node(make_node, ca, tmp_path, monkeypatch):
    node = make_node(port=0, tls_auth_clients="yes", appendonly="yes", requirepass="secret")
    assert [listener["type"] for listener in node.status()["listeners"]] == ["tls", "ctl"]
    assert (node.directory / "bulkhead.ctl-client").stat().st_mode & 0o777 == 0o600
    monkeypatch.setenv("BULKHEAD_PASSWORD", "wrong")
    assert "WRONGPASS" in node.ctl("checkpoint", check=False).stderr
    monkeypatch.setenv("BULKHEAD_PASSWORD", "secret")
    with connect(node, ca.context(ca.server)) as s:
        assert call(s, "AUTH secret") == call(s, "SET k v") == "+OK\r\n"
        node.ctl("checkpoint")
        node.ctl("export", tmp_path / "dump.rdb")
        assert call(s, "DEL k") == ":1\r\n"
        node.ctl("import", tmp_path / "dump.rdb")
        assert call(s, "GET k") == "$1\r\nv\r\n"
    assert node.stop() == 0


def test_peers_present_the_client_certificate(make_mesh, ca):
    cert, key = ca.issue("dialer", usage="clientAuth")
    a, b = make_mesh((1, 1), cluster_secret="", tls_client_cert_file=cert, tls_client_key_file=key,
                     tls_peer_names="dialer listener", **ca.settings(ca.issue("listener", usage="serverAuth")))
    a.client().set("key", "value")
    harness.await_event("the write has arrived", lambda: b.client().get("key") == "value")


@pytest.mark.parametrize("name, hosts", [("application", "DNS:application.example"), ("wildcard", "DNS:*.db.example")])
@pytest.mark.parametrize("is_listener", [False, True], ids=["connects", "accepts"])
def test_a_certificate_of_the_same_ca_admits_only_named_peers(make_mesh, ca, name, hosts, is_listener):
    member, other = mesh = make_mesh((1, 1), start=False, cluster_secret="")
    member.settings.update(ca.settings(ca.issue("member")), tls_peer_names="member one.db.example .nodes.example")
    other.settings.update(ca.settings(ca.issue(name, hosts=hosts)), tls_peer_names="member")
    (other if is_listener else member).settings["peers"] = ""
    for node in mesh:
        node.launch()
    harness.await_event("it is refused", lambda: "it has none of tls-peer-names" in member.log())
    assert member.cluster_status()["members"] == 1

    other.stop()
    other.settings.update(ca.settings(ca.issue("second", hosts="DNS:two.nodes.example")))
    other.launch()
    harness.await_event("a name in the domain is admitted", lambda: member.cluster_status()["members"] == 2)
