"""Installing, upgrading and removing."""
import json
import os
import re
import subprocess

import pytest
from conftest import await_event


def check_new_installation(guest, prefix, config):
    assert guest.run("redis-cli set k v") == "OK"
    assert json.loads(guest.run("bulkheadctl status --json"))["state"] == "ready"
    assert guest.run(f"stat -c %U:%a {config}") == "bulkhead:640"
    assert guest.run("redis-cli config set maxclients 77; redis-cli config rewrite").split() == ["OK", "OK"]
    guest.run(f"grep 'maxclients = 77' {config}; systemctl restart bulkhead; bulkheadctl export dump.rdb")
    assert guest.run("redis-cli get k") == "v"
    guest.run(f"ls {prefix}/share/man/man8/bulkheadd.8* {prefix}/share/bash-completion/completions/bulkheadctl")


def test_install_remove_purge(guest):
    guest.purge()
    guest.run("dpkg -i bulkhead.deb; systemctl is-active bulkhead; systemctl is-enabled bulkhead")
    assert guest.run("systemd-analyze verify --man=no bulkhead.service; dpkg --verify bulkhead") == ""
    assert guest.journal("-p warning") == ""
    check_new_installation(guest, "/usr", "/etc/bulkhead/bulkhead.conf")
    guest.run("ls /usr/share/doc/bulkhead/docs/operate/SERVICE.md")

    guest.run("dpkg --remove bulkhead; ! pgrep -u bulkhead")
    guest.run("dpkg -i bulkhead.deb")
    assert guest.run("redis-cli get k; redis-cli config get maxclients").split() == ["v", "maxclients", "77"]

    assert "/var/lib/bulkhead was kept" in guest.run("dpkg --purge bulkhead")
    assert guest.run("find /etc /usr /var/lib /var/log -name '*bulkhead*' -prune") == "/var/lib/bulkhead"


def upload_newer(guest, tmp_path):
    """The same programs in other files, under a higher version."""
    tree = tmp_path / "tree"
    subprocess.run(["dpkg-deb", "--raw-extract", os.environ["BULKHEAD_DEB"], tree], check=True)
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r"^Version: .*", r"\g<0>+1", control.read_text(), flags=re.M))
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, tmp_path / "newer.deb"], check=True)
    guest.upload(tmp_path / "newer.deb", "newer.deb")


def test_upgrade_replaces_every_process_and_keeps_connections(guest, service, tmp_path):
    upload_newer(guest, tmp_path)
    service("[server]\nappendonly = no\n")
    output = guest.run(r"""exec 3<>/dev/tcp/127.0.0.1/6379
        printf 'SELECT 5\r\nINCR n\r\n' >&3; read -r <&3; read -r <&3
        dpkg -i newer.deb
        printf 'INCR n\r\n' >&3; read -r reply <&3; echo "$reply" """)
    assert output.endswith(":2") and "not upgraded" not in output
    programs = guest.run("for pid in $(pgrep -u bulkhead); do readlink /proc/$pid/exe; done")
    assert "/usr/sbin/bulkheadd" in programs and "(deleted)" not in programs
    assert (guest.show("ActiveState"), guest.show("NRestarts")) == ("active", "0")
    guest.run("systemctl reload bulkhead; systemctl restart bulkhead")
    assert guest.run("redis-cli -n 5 get n; stat -c %U /etc/bulkhead/bulkhead.conf").split() == ["2", "bulkhead"]


def test_a_package_over_a_running_cache_loses_nothing(guest, service, tmp_path):
    """A worker is killed after each step. Between unpacking and configuring, the node runs programs that have no name."""
    def worker():
        return next(role for role in json.loads(guest.run("bulkheadctl status --json"))["roles"] if role["role"] == "worker")

    def kill_and_check(is_pending):
        pid = worker()["pid"]
        guest.run(f"kill -KILL {pid}")
        await_event("the worker is back", lambda: (now := worker())["pid"] != pid and now["state"] == "up")
        assert guest.run("redis-cli mget $(seq -f k%g 100)").split() == [str(i) for i in range(1, 101)]
        assert guest.run("redis-cli config get maxclients; redis-cli config get hz").split() == ["maxclients", "77", "hz", "20"]
        assert ("upgrade_pending" in guest.run("bulkheadctl status --json")) == is_pending

    upload_newer(guest, tmp_path)
    service("[server]\nappendonly = no\n[cluster]\nshards = 2\n")
    guest.run("redis-cli mset $(for i in $(seq 100); do echo k$i $i; done)")
    guest.run("redis-cli -e config set maxclients 77; redis-cli -e config rewrite; redis-cli -e config set hz 20")
    kill_and_check(False)
    guest.run("dpkg --unpack newer.deb")
    kill_and_check(True)
    guest.run("systemctl kill --kill-who=main --signal=KILL bulkhead")
    guest.wait_for("bulkheadctl status --json | grep '\"took_over\":true' && redis-cli -e ping")
    kill_and_check(True)
    assert "not upgraded" not in guest.run("dpkg --force-confold --configure bulkhead")
    kill_and_check(False)
    guest.run("systemctl reload bulkhead; grep 'maxclients = 77' /etc/bulkhead/bulkhead.conf")
    kill_and_check(False)
    assert guest.show("NRestarts") == "1"


@pytest.mark.skipif("BULKHEAD_BUILD" not in os.environ, reason="--deb names no build directory")
def test_make_install(guest, tmp_path):
    """The machine has no compiler, so the files are staged here, and it runs the commands of the last step."""
    make = ["make", "-s", "-C", os.environ["BULKHEAD_BUILD"], "prefix=/usr/local"]
    subprocess.run([*make, "install-strip", f"DESTDIR={tmp_path}"], check=True)
    hook = subprocess.run([*make, "-n", "install-data-hook"], check=True, capture_output=True, text=True).stdout
    guest.purge()
    guest.upload(tmp_path / "usr/local", "local")
    try:
        guest.run(f"cp -r local /usr; rm -r local\n{hook}\nsystemctl start bulkhead")
        check_new_installation(guest, "/usr/local", "/usr/local/etc/bulkhead/bulkhead.conf")
    finally:
        guest.purge()
