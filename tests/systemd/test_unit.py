"""The packaged service under its unit."""
import json
import re

import pytest

FILL = "redis-cli mset " + " ".join(f"k{i} {i}" for i in range(100))


def status(guest):
    return json.loads(guest.run("bulkheadctl status --json"))


def workers(guest):
    return [role for role in status(guest)["roles"] if role["role"] == "worker"]


def has_the_data(guest):
    return guest.run("redis-cli mget " + " ".join(f"k{i}" for i in range(100))).split() == list(map(str, range(100)))


def test_journal(guest, service):
    service()
    guest.run(f"kill -9 {workers(guest)[0]['pid']}")
    guest.wait_for("bulkheadctl crash list | grep SIGKILL")
    entries = [json.loads(line) for line in guest.journal("-t bulkhead -o json --output-fields MESSAGE,PRIORITY").splitlines()]
    found = {(*re.match(r"bulkhead-([a-z]+)\S* (\w+): ", e["MESSAGE"]).groups(), e["PRIORITY"]) for e in entries}
    assert found >= {("supervisor", "info", "6"), ("worker", "info", "6"), ("supervisor", "error", "3")}


def test_bulkheadctl_tells_other_users_what_to_do(guest, service):
    service()
    assert "run this as root" in guest.fails("cd /; setpriv --reuid nobody bulkheadctl status")
    guest.run("cd /; setpriv --reuid bulkhead bulkheadctl status")


@pytest.mark.parametrize("owner", ["bulkhead:bulkhead", "root:bulkhead"])
def test_acl_save_and_config_rewrite(guest, service, owner):
    service()
    guest.configure("[server]\naclfile = /etc/bulkhead/users.acl\n")
    guest.run(f"cd /etc/bulkhead; : >users.acl; chown {owner} *; chmod 640 *; systemctl restart bulkhead")
    assert guest.run("""redis-cli acl setuser app on '>secret' +ping; redis-cli acl save
        redis-cli config set maxclients 77; redis-cli config rewrite""").split() == ["OK"] * 4
    assert guest.run("stat -c %G:%a /etc/bulkhead/*").split() == ["bulkhead:640"] * 2
    guest.run("systemctl stop bulkhead; systemctl start bulkhead")
    assert guest.run("redis-cli auth app secret; redis-cli config get maxclients").split() == ["OK", "maxclients", "77"]


def test_password_survives_a_reload_and_the_supervisor(guest, service):
    service()
    guest.run("redis-cli set k v; redis-cli config set requirepass secret; systemctl reload bulkhead")
    assert "NOAUTH" in guest.run("redis-cli get k")
    guest.run("systemctl kill --kill-who=main --signal=KILL bulkhead")
    guest.wait_for("bulkheadctl status --json | grep '\"took_over\":true'")
    assert "NOAUTH" in guest.run("redis-cli get k")
    assert guest.run("REDISCLI_AUTH=secret redis-cli get k") == "v"


@pytest.mark.parametrize("mistake, cause", [
    ("[server]\nmaxmemroy = 1gb", "bulkhead.conf:4: "),
    ("[cluster]\nshards = 7", "shards is 7"),
    ("[log]\nlogfile = /var/log/bulkhead.log", "ReadWritePaths="),
    ("[server]\ndir = /srv/data", "ReadWritePaths=")])
def test_restart_fails_with_the_cause_and_keeps_the_data(guest, service, mistake, cause):
    good = "[server]\nappendonly = no\n"
    service(good)
    guest.run(FILL)
    guest.configure(f"{good}{mistake}\n")
    guest.fails("systemctl restart bulkhead")
    assert cause in guest.journal("-p err")
    guest.fails("systemctl restart bulkhead")
    guest.wait_for("[ $(systemctl show --value -p NRestarts bulkhead) -gt 1 ]")
    guest.configure(good)
    guest.run("systemctl restart bulkhead")
    assert has_the_data(guest)


def test_start_with_a_typo_fails_for_good(guest, service):
    service()
    guest.run("systemctl stop bulkhead")
    guest.configure("[server]\nmaxmemroy = 1gb\n")
    guest.fails("systemctl start bulkhead")
    assert (guest.show("ActiveState"), guest.show("ExecMainStatus")) == ("failed", "78")


def test_restart_reshards(guest, service):
    service("[cluster]\nshards = 2\n")
    guest.run(FILL)
    guest.configure("[cluster]\nshards = 3\n")
    guest.run("systemctl restart bulkhead")
    assert len(workers(guest)) == 3 and has_the_data(guest)
    guest.run("systemctl restart bulkhead")
    assert [worker["start"] for worker in workers(guest)] == ["warm"] * 3 and has_the_data(guest)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_an_online_reshard_outlasts_a_restart(guest, service, appendonly):
    service(f"[cluster]\nshards = 2\n[server]\nappendonly = {appendonly}\n")
    guest.run(FILL)
    for count in (3, 1):
        guest.run(f"bulkheadctl reshard {count}; redis-cli set later {count}; systemctl restart bulkhead")
        assert [worker["start"] for worker in workers(guest)] == ["warm"] * count
        assert has_the_data(guest) and guest.run("redis-cli get later") == str(count)
        assert f"the configuration has shards = 2, but the node keeps the {count} shards" in guest.journal()
    guest.run("systemctl stop bulkhead; systemctl start bulkhead")
    assert len(workers(guest)) == 1 and (appendonly == "no" or has_the_data(guest))


def test_search_runs_under_the_unit(guest, service):
    service()
    guest.run("""redis-cli FT.CREATE i SCHEMA t TEXT v VECTOR HNSW 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2
        redis-cli HSET d:1 t running v ab; redis-cli HSET d:2 t runs v yz""")
    for event in ("true", "bulkheadctl restart search", "systemctl restart bulkhead"):
        guest.run(event)
        assert guest.run("redis-cli FT.SEARCH i '(run)=>[KNN 1 @v $p]' PARAMS 2 p zz NOCONTENT DIALECT 2").split() == ["1", "d:2"]
    assert guest.journal("-p err") == ""


def test_dir_is_followed(guest, service):
    service()
    guest.run(f"{FILL}; install -d -o bulkhead /srv/data")
    guest.configure("[server]\ndir = /srv/data\n")
    guest.override("ReadWritePaths=/srv/data")
    guest.run("systemctl restart bulkhead; systemctl reload bulkhead")
    guest.wait_for("ls /srv/data/wal")
    guest.run("systemctl stop bulkhead; rm -r /var/lib/bulkhead/wal; bulkheadctl export dump.rdb; grep k99 dump.rdb")
    guest.run("systemctl start bulkhead")
    assert has_the_data(guest) and guest.run("redis-cli config get dir").split() == ["dir", "/srv/data"]


def test_logfile_and_logrotate(guest, service):
    log = "/var/log/bulkhead/bulkhead.log"
    service(f"[log]\nlogfile = {log}\n")
    guest.run(f"systemctl restart bulkhead; logrotate --force /etc/logrotate.conf; grep ' ready: ' {log}.1")
    guest.wait_for(f"grep reopened {log}")
    guest.run("redis-cli set k v; redis-cli save")
    guest.wait_for(f"grep -E '^[0-9]{{4}}-.*Z bulkhead-worker' {log}")


def test_unix_socket_and_pid_file(guest, service):
    service("[server]\nunixsocket = /run/bulkhead/bulkhead.sock\npidfile = /run/bulkhead/bulkhead.pid\n")
    assert guest.run("systemctl restart bulkhead; redis-cli -s /run/bulkhead/bulkhead.sock ping") == "PONG"
    assert guest.run("cat /run/bulkhead/bulkhead.pid") == guest.show("MainPID")


def test_limits(guest, service):
    service(unit="LimitSTACK=infinity")
    guest.run(f"{FILL}; bulkheadctl export dump.rdb; systemctl stop bulkhead")
    for setting in ("LimitAS=", "LimitFSIZE="):
        guest.override(setting + "1G")
        guest.fails("systemctl start bulkhead")
        assert guest.show("ActiveState") == "failed" and setting in guest.show("StatusText")


def test_exporter_has_a_low_priority(guest, service):
    """A reader that does not read keeps the exporter alive."""
    service()
    guest.run("redis-cli set k \"$(head -c 60000 /dev/urandom | base64 -w0)\"; "
              "redis-cli eval 'for i = 1, 300 do redis.call(\"copy\", \"k\", i) end' 0")
    assert guest.run(r"""exec 3<>/dev/tcp/127.0.0.1/6379; printf 'SYNC\r\n' >&3
        until ps -o ni= -C bulkhead-export; do sleep 0.2; done""") == "10"


def oom_kills(guest):
    return guest.run("grep oom_kill /proc/vmstat")


def test_memory_max(guest, service):
    """A full node can be exported. With a lower limit, its recovery fails once and names the limit."""
    service(unit="MemoryMax=256M")
    kills = oom_kills(guest)
    assert "OOM" in guest.run("seq 3000 | sed 's/.*/SETRANGE k& 100000 x/' | redis-cli | sort -u")
    keys = guest.run("redis-cli dbsize")
    guest.run("bulkheadctl export dump.rdb; systemctl stop bulkhead")
    guest.override("MemoryMax=128M")
    guest.fails("systemctl start bulkhead")
    assert guest.show("ActiveState") == "failed" and "does not fit into the 128 MiB" in guest.journal("-p err")
    assert oom_kills(guest) == kills
    guest.override("MemoryMax=256M")
    assert guest.run("systemctl start bulkhead; redis-cli dbsize") == keys


def test_restart_with_a_shard_that_cannot_recover(guest, service):
    service("[cluster]\nshards = 2\n")
    guest.run(f"{FILL}; redis-cli save")
    guest.wait_for("[ $(ls /var/lib/bulkhead/wal/shard-0/ | grep -c '^0*1.log') = 0 ]")
    guest.run(f"""printf damage | dd of=$(ls /var/lib/bulkhead/wal/shard-0/*.checkpoint) bs=1 seek=200 conv=notrunc
        kill -SEGV {workers(guest)[0]['pid']}""")
    guest.wait_for("bulkheadctl status | grep held")
    for _ in range(5):
        guest.run("systemctl restart bulkhead")
    assert (guest.show("ActiveState"), guest.show("NRestarts")) == ("active", "0")
    assert "degraded" in guest.fails("bulkheadctl health") and "egraded" in guest.show("StatusText")
    assert guest.run("redis-cli set a 1; redis-cli get a").split() == ["OK", "1"]  # slot 15495, on shard 1


def test_auxiliary_programs_run_under_the_unit(guest, service):
    service()
    guest.configure("[monitoring]\nadmin-port = 9121\n[server]\narchive = /srv/archive\narchive-interval = 1\n")
    guest.override("ReadWritePaths=/srv/archive")
    guest.run("install -d -o bulkhead /srv/archive; systemctl restart bulkhead")
    guest.run(f"{FILL}; bulkheadctl restart --rolling; bulkheadctl checkpoint")
    guest.wait_for(r"exec 3<>/dev/tcp/127.0.0.1/9121; printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3; grep ' 200 ' <&3")
    guest.wait_for("""rm -rf /srv/restored; bulkheadctl restore --from /srv/archive --dir /srv/restored
        bulkheadctl --dir /srv/restored export - | grep -a k99""")
    assert guest.journal("-p err") == ""
