"""What container platforms expect: JSON logs, a version with its commit, and a clear word about an unfit kernel."""
import ctypes
import errno
import json
import platform
import re
import resource
import struct
import subprocess
import textwrap

import modes
import pytest
from harness import BIN, NOT_ARCHIVED, TOP, await_event, free_port


def test_every_log_line_is_json(make_cluster, tmp_path):
    """Including those of auxiliary programs, and those that quote awkward text."""
    name = 'a"b\\c\x01'
    (tmp_path / "node0").mkdir()
    (tmp_path / "node0/dump.rdb").write_bytes(b"REDIS0009\xff" + bytes(8))
    node = make_cluster(appendonly="yes", log_format="json", admin_port=free_port(), archive=tmp_path / name,
                        loglevel="debug")
    node.allowed_errors.append("archiv")
    await_event("the archiver and the import speak",
                lambda: '"role":"import"' in node.log() and '"level":"error","role":"archiver"' in node.log())
    assert node.stop() == NOT_ARCHIVED
    lines = [json.loads(line) for line in node.log().splitlines()]
    assert {("supervisor", None), ("worker", 0), ("worker", 1)} <= {(line["role"], line.get("slot")) for line in lines}
    assert any(name in line["message"] and line["level"] == "error" for line in lines)
    for line in lines:
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line["time"]) and line["pid"] > 0


def test_a_long_line_and_an_early_error_are_json():
    done = subprocess.run([BIN / "bulkheadd", "--config", "/" + "\x01" * 900], env={"BULKHEAD_LOG_FORMAT": "json"},
                          capture_output=True, text=True, check=False, timeout=60)
    messages = [json.loads(line)["message"] for line in done.stderr.splitlines()]
    assert done.returncode == 66 and messages[0].endswith("\x01...")


@pytest.mark.parametrize("source", ["option", "file"])
def test_lines_about_the_settings_are_json(tmp_path, source):
    """They arise before or while log-format is read. The invalid user ends the start after them."""
    (tmp_path / "redis.conf").write_text("activerehashing yes\n" + ("log-format json\n" if source == "file" else ""))
    done = subprocess.run([BIN / "bulkheadd", tmp_path / "redis.conf", "--dir", tmp_path, "--maxclients", "100000",
                           "--user", "a", "nonsense", *(["--log-format", "json"] if source == "option" else [])],
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200)),
                          capture_output=True, text=True, check=False, timeout=60)
    lines = [json.loads(line) for line in done.stderr.splitlines()]
    assert done.returncode == 78 and [line["level"] for line in lines] == ["info", "warning", "error", "error"]
    assert "no effect" in lines[0]["message"] and lines[1]["message"].startswith("maxclients is lowered")


def test_the_programs_name_their_commit(make_cluster):
    client = make_cluster().client()
    client.set_response_callback("INFO", str)
    text = "".join(subprocess.check_output([BIN / name, "--version"], text=True) for name in ("bulkheadd", "bulkheadctl"))
    (commit,) = set(re.findall(r"^\w+ [\d.]+, abi \d+, commit (\S+)$", text, re.M))
    assert f"bulkhead_commit:{commit}\r\n" in client.info("bulkhead") and text.count(commit) == 2
    if subprocess.run([TOP / "scripts/commit-id"], capture_output=True, check=False).returncode == 0:
        assert re.fullmatch(r"[0-9a-f]{12}(-dirty)?", commit)


def refusing(number, error, argument=None):
    """Returns a function that makes a system call fail in its process: always, or if a word of its arguments fits."""
    def install():
        load, equal, leave = 0x20, 0x15, 0x06
        condition = [(load, 0, 0, 16 + argument[0]), (equal, 0, 1, argument[1])] if argument else []
        rules = [(load, 0, 0, 0), (equal, 0, len(condition) + 1, number), *condition,
                 (leave, 0, 0, 0x50000 | error), (leave, 0, 0, 0x7FFF0000)]
        code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
        prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
        assert prctl(38, word(1), word(0), word(0), word(0)) == 0  # PR_SET_NO_NEW_PRIVS
        assert prctl(22, word(2), struct.pack("HP", len(rules), ctypes.addressof(code)), word(0), word(0)) == 0
    return install


@pytest.mark.real_time("kernel")
@pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers of the system calls are x86-64's")
@pytest.mark.parametrize("name, install", [
    ("close_range", refusing(436, errno.ENOSYS)), ("pidfd_open", refusing(434, errno.EPERM)),
    ("pidfd_send_signal", refusing(424, errno.ENOSYS)), ("waitid", refusing(247, errno.EINVAL)),
    ("memfd_create", refusing(319, errno.ENOSYS)), ("madvise with MADV_REMOVE", refusing(28, errno.EINVAL, (16, 9))),
    ("the addresses", refusing(9, errno.ENOMEM, (24, 0x104022)))], ids=lambda value: value if isinstance(value, str) else "")
def test_an_unfit_kernel_ends_the_start(tmp_path, name, install):
    done = subprocess.run([BIN / "bulkheadd", "--dir", tmp_path, "--port", str(free_port())], preexec_fn=install,
                          capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 78 and f"the kernel does not provide {name}" in done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("manifest", ["Containerfile", "compose.yaml", "kubernetes.yaml"])
def test_the_manifests_name_settings_and_this_version(manifest):
    """The server ignores a variable that names no setting."""
    text = (TOP / "conf" / manifest).read_text()
    settings = set(re.findall(r"^#([a-z-]+) =", (TOP / "conf/bulkhead.conf").read_text(), re.M))
    names = [name.lower().replace("_", "-") for name in re.findall(r"BULKHEAD_(\w+)", text)]
    assert names and all({name, name.removesuffix("-file")} & settings for name in names)
    version = subprocess.check_output([BIN / "bulkheadctl", "--version"], text=True).split()[1].rstrip(",")
    assert set(re.findall(r"bulkhead:(\d+\.\d+\.\d+)", text)) == {version}


def test_a_pod_that_has_left_joins_again_with_its_old_volume(make_mesh):
    script = textwrap.dedent(re.search(r"- \|\n((?: {14}.*\n)+)", (TOP / "conf/kubernetes.yaml").read_text())[1])
    staying, leaving = make_mesh([1, 1], has_member_defaults=True)

    def replace_pod():
        assert leaving.stop() == 0
        subprocess.run(["sh", "-ec", script], cwd=leaving.directory, check=True)
        leaving.start()

    modes.call([staying, leaving], "SET", "k", "v")
    replace_pod()
    assert not list(leaving.directory.glob("left.*"))
    leaving.ctl("cluster", "leave")
    replace_pod()
    await_event("it is a member with the data", lambda: staying.peer(2).get("state") == "online" and leaving.redis.get("k"))
    assert list(leaving.directory.glob("left.*/wal"))
