"""Archives in S3-compatible stores: restores that meet failures, the stores' dialects, and credentials."""
import collections
import contextlib
import json
import os
import re
import socket
import subprocess
import threading
from pathlib import Path

import pytest
from harness import BIN, await_event, free_port, long_or_short
from prerequisites import conda_install
from s3_store import KEY, SECRET
from support.archives import STRICT_KEYS, archived, await_archived, restore, state
from support.object_stores import BAD, BUCKET, GOOD, archiving, manifest
from support.wal import digest, fill

NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "HOME": ""}

# ---- restore ----


_backup = {}


@pytest.fixture
def backup(make_cluster, store):
    """The digest of an archive in `store`. Shard 0 has a checkpoint of three pieces; shard 1 has several WAL objects."""
    if not _backup:
        cluster = make_cluster(shards=2, checkpoint_rate=0, appendonly="yes")
        client = cluster.client()
        for key in cluster.keys_on(0, 33):
            client.set(key, os.urandom(1 << 20))
        assert client.save() and cluster.stop() == 0
        cluster.settings = archived(BUCKET, archive_endpoint=store.url, enable_debug_command="yes")
        cluster.environment = STRICT_KEYS
        cluster.start_again()
        await_event("checkpoints are copied", lambda: manifest(store).count("checkpoint") == 2, 120)
        for number in range(2):
            before = sum("shard-1" in path and path.endswith(".log") for path in list(store.objects))
            cluster.client().set(cluster.keys_on(1, 1)[0], number)
            await_event("a WAL object is added", lambda old=before: old < sum(
                "shard-1" in path and path.endswith(".log") for path in list(store.objects)))
        await_archived(cluster)
        found = digest(cluster)
        assert cluster.stop() == 0
        _backup.update(digest=found, objects=dict(store.objects))
    store.objects = dict(_backup["objects"])
    return _backup["digest"]


def test_restore_retries(backup, store, archive):
    """Every object fails once or twice, in every way."""
    attempts = collections.Counter()

    def choose_fault(_, path):
        attempts[path] += 1
        faults = ["error", "half a reply"] if "checkpoint" in path else ["cut"] if "shard-1" in path else ["error"]
        return faults[attempts[path] - 1] if attempts[path] <= len(faults) else None

    store.choose_fault = choose_fault
    assert digest(archive.start_from(BUCKET, "--endpoint", store.url, environment=STRICT_KEYS)) == backup
    assert min(attempts.values()) >= 2


def test_restore_is_parallel(backup, store, archive):
    """No piece of the large checkpoint is answered before all three are requested."""
    together = threading.Barrier(3, timeout=60)
    store.before_request = lambda _, path: re.search("shard-0.*checkpoint", path) and together.wait()
    assert digest(archive.start_from(BUCKET, "--endpoint", store.url, environment=STRICT_KEYS)) == backup
    assert not together.broken


@pytest.mark.parametrize("failing", ["last piece", "last WAL object", "kill"])
def test_restore_resumes(backup, store, archive, request, tmp_path, failing):
    """The second attempt fetches nothing that the first one has."""
    directory = tmp_path / f"node{len(request.node.clusters)}"
    pattern = r"shard-1.*\.log" if failing == "last WAL object" else "shard-0.*checkpoint"
    victim = max(path for path in store.objects if re.search(pattern, path))
    first, second = [], []
    options = ["--endpoint", store.url, "--jobs", "1", "--retries", "1"]
    if failing == "kill":
        is_reached = threading.Event()
        store.choose_fault = lambda _, path: (is_reached.set() or "error") if path == victim else first.append(path)
        with subprocess.Popen([BIN / "bulkheadctl", "restore", "--from", BUCKET, "--dir", directory, *options,
                               "--retries", "100"], env={**os.environ, **STRICT_KEYS}) as process:
            has_reached = is_reached.wait(60)
            process.kill()
        assert has_reached
    else:
        store.choose_fault = lambda _, path: "error" if path == victim else first.append(path)
        said = restore(BUCKET, directory, *options, environment=STRICT_KEYS, code=69)
        assert "503 SlowDown" in said and "again to resume" in said and said.count("retrying") == 1
    assert not (directory / "wal").exists() and len(first) > 1
    store.choose_fault = lambda _, path: second.append(path)
    assert digest(archive.start_from(BUCKET, "--endpoint", store.url, environment=STRICT_KEYS)) == backup
    assert set(first) & set(second) == {"/b/p/manifest"} and victim in second
    assert not list(directory.rglob("restore-progress"))


def test_resume_trusts_no_leftovers(backup, store, make_cluster, archive, request, tmp_path):
    """Corrupt ones are found, and those of another archive are not used."""
    def interrupt():
        store.choose_fault = lambda _, path: "error" if path.endswith("000002") else None
        restore(BUCKET, directory, *options, "--jobs", "1", "--retries", "0", environment=STRICT_KEYS, code=69)
        store.choose_fault = lambda *_: None

    (tmp_path / "other").mkdir()
    other = make_cluster(shards=2, enable_debug_command="yes", **archived(tmp_path / "other"))
    other.client().mset({f"other{i}": i for i in range(100)})
    expected = digest(other)
    await_archived(other)
    directory, options = tmp_path / f"node{len(request.node.clusters)}", ["--endpoint", store.url]
    interrupt()
    with open(next(directory.glob("wal.new/shard-0/*.checkpoint")), "r+b") as file:
        file.seek(1 << 20)
        file.write(bytes(64))
    assert "is corrupt" in restore(BUCKET, directory, *options, environment=STRICT_KEYS, code=65)
    assert not (directory / "wal.new").exists()
    interrupt()
    assert digest(archive.start_from(tmp_path / "other")) == expected != backup


def test_restore_does_not_retry_a_refusal(store, tmp_path):
    said = restore(BUCKET, tmp_path / "x", "--endpoint", store.url, code=69,
                   environment={**STRICT_KEYS, "AWS_SECRET_ACCESS_KEY": "wrong"})
    assert "403" in said and "retrying" not in said
    assert "from 1 to 64" in restore(BUCKET, tmp_path / "x", "--endpoint", store.url, "--jobs", "0", code=64)


# ---- dialects ----


def test_a_store_that_wants_no_quotes(make_cluster, store):
    store.if_match_form = lambda etag: etag.strip('"')
    cluster = archiving(make_cluster, store)
    await_event("the manifest is replaced", lambda: state(cluster)["reached_ms"])
    assert store.conditions > 0 and state(cluster)["failures"] == 0


def test_a_store_that_rejects_every_etag(make_cluster, store):
    store.if_match_form = lambda etag: None
    cluster = archiving(make_cluster, store)
    cluster.expect_errors("rejects If-Match")
    assert "rejects If-Match" in await_event("it is reported", lambda: state(cluster)["failure"])
    assert "another archiver" not in cluster.log()


def test_a_concurrent_writer_is_noticed(make_cluster, store):
    """It replaces the manifest between the archiver's read and its write."""
    def interfere(method, path):
        if (method, path) == ("PUT", "/b/p/manifest") and path in store.objects:
            store.before_request = lambda *_: None
            store.objects[path] = ('"theirs"', store.objects[path][1])

    store.before_request = interfere
    cluster = archiving(make_cluster, store)
    cluster.expect_errors("another archiver")
    await_event("it is reported", lambda: "another archiver" in cluster.log())


# ---- credentials ----


def test_a_long_token_is_rotated(make_cluster, store, tmp_path):
    """Without a restart or a failure."""
    def rotate(token):
        (tmp_path / "next").write_text(f"[default]\n{GOOD}aws_session_token = {token}\n")
        (tmp_path / "next").rename(tmp_path / "credentials")
        store.token = token

    rotate("a" * 5000)
    store.before_request = lambda method, _: method == "PUT" and rotate("b+/=" * 3000)
    cluster = archiving(make_cluster, store, environment=NO_KEYS, archive_credentials=tmp_path / "credentials")
    await_event("the archive is written", lambda: state(cluster)["reached_ms"])
    assert len(store.token) == 12000 and state(cluster)["failures"] == 0


ACCEPTED = (66, "404 NoSuchKey")  # the signature is right, and the bucket is empty
PROFILES = [
    (f"[work]\n{BAD}aws_session_token = of-work\n[default]\n{GOOD}", "", ACCEPTED),
    (f"[default]\n{BAD}[work]\n{GOOD}", "work", ACCEPTED),
    (f"[default]\n{BAD}[profile work]\n{GOOD}", "work", ACCEPTED),
    (f"[only]\n{GOOD}", "", ACCEPTED),
    (GOOD, "work", ACCEPTED),
    (GOOD.replace(" ", "\u00a0"), "", ACCEPTED),
    (f"\ufeff [ default ] \n# aws_session_token = x\n{GOOD}".replace("\n", "\r\n"), "", ACCEPTED),
    (f'AWS_ACCESS_KEY_ID="{KEY}"\nAWS_SECRET_ACCESS_KEY={SECRET} # ours', "", ACCEPTED),
    (f"[default]\n{GOOD}", "work", (78, "no profile [work]")),
    (f"[a]\n{GOOD}[b]\n{GOOD}", "", (78, "no profile [default]")),
    (f"[default]\naws_access_key_id = {KEY}\n[b]\n{GOOD}", "", (78, "no aws_secret_access_key in profile default")),
    (f"{BAD}aws_session_token = {'x' * 16384}", "", (78, "token is longer than 16383")),
    ("", "", (78, "no aws_access_key_id")),
]


def test_profiles(store, tmp_path):
    """For a restore and for --check, where a relative path is in the data directory."""
    for text, profile, (code, message) in PROFILES:
        (tmp_path / "keys").write_bytes(text.encode())
        environment = {**NO_KEYS, "AWS_PROFILE": profile}
        said = restore(BUCKET, tmp_path / "x", "--endpoint", store.url, "--credentials", tmp_path / "keys",
                       environment=environment, code=code)
        assert message in said and "hunter2" not in said and SECRET not in said
        check = subprocess.run([BIN / "bulkheadd", "--check", "--dir", tmp_path, "--set", f"archive={BUCKET}",
                                "--set", f"archive-endpoint={store.url}", "--set", "archive-credentials=keys"],
                               env={**os.environ, **environment}, capture_output=True, text=True, check=False,
                               timeout=60)
        assert (check.returncode, message in check.stderr) == ((78, True) if code == 78 else (0, False)), text
    assert "no S3 credentials" in restore(BUCKET, tmp_path / "x", "--endpoint", store.url, environment=NO_KEYS, code=78)


def test_a_password_in_the_endpoint_is_never_shown(make_cluster, store, tmp_path):
    endpoint = store.url.replace("//", "//admin:hunter/2@")
    store.choose_fault = lambda method, _: "error" if method == "GET" and store.objects else None
    cluster = archiving(make_cluster, store, archive_endpoint=endpoint)
    cluster.expect_errors("503 SlowDown")
    await_event("a failure names the URL", lambda: store.url in state(cluster)["failure"])
    assert cluster.client().config_get("archive-endpoint") == {"archive-endpoint": store.url.replace("//", "//***@")}
    shown = [cluster.log(), cluster.ctl("status"), cluster.ctl("status", "--json"), str(cluster.client().config_get()),
             (cluster.directory / "archive-notes").read_text(),
             Path(f"/proc/{state(cluster)['pid']}/cmdline").read_text(encoding="utf-8"),
             restore(BUCKET, tmp_path / "x", "--endpoint", endpoint, "--retries", "0", environment=STRICT_KEYS,
                     code=69),
             restore("s3://admin:hunter2@b/p", tmp_path / "x", "--endpoint", store.url, environment=STRICT_KEYS,
                     code=78)]
    assert not [text for text in shown if "hunter" in text]
    assert "password in the S3 endpoint are ignored" in cluster.log()


# ---- a real store ----


@pytest.fixture
def seaweedfs(tmp_path):
    """The endpoint of a SeaweedFS on loopback, without telemetry."""
    def accepts():
        assert process.poll() is None, (tmp_path / "weed.log").read_text()[-3000:]
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", ports["s3.port"])):
            return True
        return False

    weed = conda_install("seaweedfs=4.18") / "weed"
    ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
    (tmp_path / "weed").mkdir()
    (tmp_path / "s3.json").write_text(json.dumps({"identities": [
        {"name": KEY, "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}]}))
    with open(tmp_path / "weed.log", "wb") as log, subprocess.Popen(
            [weed, "server", "-dir=weed", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
             "-master.telemetry=false", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-volume.max=32",
             "-master.volumeSizeLimitMB=256", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
             *(f"-{name}={port}" for name, port in ports.items())],
            cwd=tmp_path, env={"HOME": str(tmp_path)}, stdout=log, stderr=log) as process:
        try:
            await_event("SeaweedFS listens", accepts, 180, every=0.2)
            yield f"http://127.0.0.1:{ports['s3.port']}"
        finally:
            process.kill()


def signed_put(url, *options):
    subprocess.run(["curl", "-sS", "--fail-with-body", "--noproxy", "*", "-X", "PUT", "--aws-sigv4",
                    "aws:amz:us-east-1:s3", "--user", f"{KEY}:{SECRET}", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                    *options, url], check=True, timeout=120)


if long_or_short(True, False):
    @pytest.mark.parametrize("object_lock", [False, True])
    def test_seaweedfs(make_cluster, archive, seaweedfs, object_lock):
        signed_put(f"{seaweedfs}/backup", *(["-H", "x-amz-bucket-object-lock-enabled: true"] if object_lock else []))
        if object_lock:
            signed_put(f"{seaweedfs}/backup?object-lock=", "--data-binary",
                       "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
                       "<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>",
                       "-H", "Content-Type: application/xml")
        cluster = make_cluster(enable_debug_command="yes", environment=STRICT_KEYS,
                               **archived("s3://backup/node", archive_endpoint=seaweedfs, checkpoint_rate=0))
        fill(cluster)
        cluster.client().set("large", os.urandom(40 << 20))
        assert cluster.client().save()
        for i in range(3):
            cluster.client().mset({f"{i}-{j}": j for j in range(100)})
            await_archived(cluster)
        assert state(cluster)["failures"] == 0
        restored = archive.start_from("s3://backup/node", "--endpoint", seaweedfs, environment=STRICT_KEYS)
        assert digest(restored) == digest(cluster)
