"""However a connection ends, the commands that were accepted run, and every reply reaches a client that reads on."""
import contextlib
import signal
import socket
import struct
import subprocess

import pytest
import redis

import harness
from harness import await_event, receive, receive_line, resp
from modes import COLUMNS, MODES, writer_of
from monitoring import program
from support.blocking import POPS, STALLED, STREAM, await_clients, has_job
from support.discovery import await_primary, connect as connect_to, start
from support.listeners import FULL
from support.processes import Outage, stopped, stopped_worker
from support.strong import serving_primary
from support.wires import call, connect as connect_to_each, pipeline

JOB = b"x" * 100_000
JOB_REPLY = b"$%d\r\n%s\r\n" % (len(JOB), JOB)
FEW, MANY = 10, 120  # jobs that fit in the server's socket, and that do not
POP = resp("LPOP", "jobs")


def prefetch(consumer, admin, count, then=b""):
    admin.rpush("jobs", *[JOB] * count)
    consumer.sendall(POP * count + then)
    await_event("all jobs have left the queue", lambda: admin.llen("jobs") == 0)


def consume(consumer):
    """Reads to the end and counts the jobs. It goes on sending, which resets a connection that was simply closed."""
    data = bytearray()
    with contextlib.suppress(ConnectionResetError), consumer:
        while True:
            with contextlib.suppress(OSError):
                consumer.sendall(POP)
            if not (more := consumer.recv(1 << 16)):
                break
            data += more
    return data.count(JOB_REPLY)


def reset(s):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    s.close()


def await_alone(admin):
    await_event("the other clients are gone", lambda: len(admin.client_list()) == 1)


@pytest.mark.parametrize("kind", ["tcp", "tls", "unix"])
def test_replies_outlast_the_connection(make_listening, kind):
    node, connect = make_listening()
    admin = node.client()
    causes = {
        "QUIT": (resp("QUIT"), lambda: None),
        "protocol error": (b"*1\r\n$x\r\n", lambda: None),
        "CLIENT KILL": (b"", lambda: admin.client_kill_filter(_type="normal")),
        "deleted user": (b"", lambda: admin.acl_deluser("worker")),
        "restart": (b"" if kind == "tls" else resp("QUIT"), lambda: node.ctl("restart", "proxy", "0")),
        "upgrade": (b"" if kind == "tls" else resp("QUIT"), lambda: node.ctl("upgrade")),
    }
    for cause, (last_request, end) in causes.items():
        for count in FEW, MANY:
            admin.execute_command("ACL SETUSER worker on nopass ~* +@all")
            consumer = connect(kind)
            consumer.sendall(resp("AUTH", "worker", ""))
            prefetch(consumer, admin, count, last_request)
            end()
            assert consume(consumer) == count, cause


def test_replies_outlast_the_idle_timeout(make_cluster):
    node = make_cluster()
    admin, consumer = node.client(), node.connect()
    prefetch(consumer, admin, FEW)
    admin.config_set("timeout", 1)
    await_alone(admin)
    assert consume(consumer) == FEW


def test_replies_outlast_a_shutdown(make_listening):
    node, connect = make_listening(shutdown_deadline_ms=120_000)
    admin, idle = node.client(), connect("tcp")
    consumers = [(connect(kind), count) for kind in ("tcp", "unix") for count in (FEW, MANY)]
    for consumer, count in consumers:
        prefetch(consumer, admin, count)
    node.process.send_signal(signal.SIGTERM)
    with idle:
        assert harness.is_closed(idle)
        assert [consume(consumer) for consumer, _ in consumers] == [count for _, count in consumers]
        assert node.process.wait(30) == 0
    assert "silent connections that had recent replies" in node.log()


@pytest.mark.real_time("programs")
def test_redis_gives_a_silent_consumer_no_time_at_a_shutdown(tmp_path):
    """It loses popped jobs there even if it reads to the end."""
    port = harness.free_port()
    admin = redis.Redis("127.0.0.1", port)

    def is_up():
        with contextlib.suppress(redis.ConnectionError):
            return admin.ping()
        return False

    with subprocess.Popen([program("redis-server"), "--bind", "127.0.0.1", "--port", str(port), "--dir", tmp_path]) as server:
        try:
            await_event("it is up", is_up, every=0.05)
            consumer = socket.create_connection(("127.0.0.1", port), 60)
            prefetch(consumer, admin, MANY)
        finally:
            server.terminate()
    assert server.returncode == 0 and consume(consumer) < MANY


def test_a_client_that_does_not_read_holds_nothing_for_long(make_cluster):
    node = make_cluster(shutdown_deadline_ms=2000)
    admin = node.client()
    assert admin.ping()
    before = harness.open_files(node.pid("proxy"))
    prefetch(node.connect(), admin, MANY)
    assert admin.client_kill_filter(_type="normal") == 1
    assert admin.client_kill_filter(_type="normal") == 0 and admin.info("clients")["connected_clients"] == 1
    await_event("its socket is closed", lambda: harness.open_files(node.pid("proxy")) == before, 30)
    prefetch(node.connect(), admin, MANY)
    assert node.stop() == 0


@pytest.mark.parametrize("mode", [{"writers": "primary"}, {"consistency": "strong"}], ids=["primary", "strong"])
def test_replies_outlast_a_handover(make_mesh, mode):
    mesh = start(make_mesh([1] * 3, start=False, **mode))
    primary = serving_primary(mesh)
    replica = next(node for node in mesh if node is not primary)
    admin, idle = primary.client(), primary.connect()
    admin.set("job", JOB)
    consumers = [(s, count) for count in (FEW, MANY) for s in (primary.connect(), connect_to(replica, "primary_port"))]
    for consumer, count in consumers:
        consumer.sendall(resp("GET", "job") * count + resp("INCR", "served"))
    await_event("all replies are due", lambda: admin.get("served") == "4")
    await_event("it hands over", lambda: primary.ctl("cluster", "failover", check=False).returncode == 0, every=0.1)
    assert harness.is_closed(idle)
    assert serving_primary(mesh).client().blpop("nothing", 0.5) is None  # longer than the relay waits for a dead primary
    assert [consume(consumer) for consumer, _ in consumers] == [count for _, count in consumers]


def test_a_client_may_send_its_whole_pipeline_before_it_reads(make_cluster):
    node = make_cluster()
    consumer = node.connect()
    prefetch(consumer, node.client(), MANY, resp("QUIT") + resp("SET", "late", JOB) * 200)
    assert consume(consumer) == MANY and not node.client().exists("late")


def test_a_refused_client_can_send_its_request_and_read_why(make_listening):
    node, connect = make_listening(maxclients=1)
    assert node.client().ping()
    for kind in "tcp", "tls", "unix":
        with connect(kind) as s:
            s.sendall(resp("SET", "key", JOB * 100))
            assert receive_line(s) == FULL


def test_a_killed_client_gets_the_reply_that_is_in_flight(make_cluster):
    node = make_cluster()
    admin, consumer = node.client(), node.connect()
    admin.rpush(STALLED, "job")
    with stopped_worker(node):
        consumer.sendall(resp("LPOP", STALLED))
        await_event("it is queued", lambda: any(c["cmd"] == "lpop" for c in admin.client_list()))
        assert admin.client_kill_filter(_type="normal") == 1
    assert receive(consumer, lambda data: False) == b"$3\r\njob\r\n"


# INFO and a script with an undeclared key make later commands wait, so replies fail while input is left.
PIPELINE = 100 * (resp("SET", "a", 1) + resp("RENAME", "a", "b") + resp("TIME") + resp("INFO", "keyspace") +
                  resp("EVAL", "return redis.call('RPUSH', 'jobs', redis.call('INCR', KEYS[1]))", 1, "id") +
                  resp("BLMOVE", "jobs", "done", "LEFT", "RIGHT", 0))


def check_pipeline_runs(admin, connect):
    for leave in socket.socket.close, reset:
        admin.flushall()
        producer = connect()
        if producer.family != socket.AF_UNIX:
            producer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # or its own kernel drops the end
        producer.sendall(resp("PING"))
        assert receive_line(producer) == b"+PONG\r\n"
        producer.sendall(PIPELINE + resp("BLPOP", "jobs", 0) + resp("SET", "after", 1))
        leave(producer)
        await_alone(admin)
        assert admin.lrange("done", 0, -1) == [str(n + 1) for n in range(100)] and not admin.exists("after")


@pytest.mark.real_time("network")
@pytest.mark.parametrize("kind", ["tcp", "tls", "unix"])
def test_commands_outlast_their_sender(make_listening, kind):
    node, connect = make_listening(shards=4)
    check_pipeline_runs(node.client(), lambda: connect(kind))


@pytest.mark.real_time("network")
def test_commands_outlast_a_sender_on_primary_port(make_mesh):
    node = await_primary(start(make_mesh([4], start=False, writers="primary")))
    check_pipeline_runs(node.redis, lambda: connect_to(node, "primary_port"))


@pytest.mark.real_time("network")
@pytest.mark.parametrize("kind", ["tcp", "tls", "unix"])
def test_input_in_the_socket_outlasts_a_failed_write(make_listening, kind):
    node, connect = make_listening()
    admin, producer = node.client(), connect(kind)
    with stopped_worker(node):
        producer.sendall(resp("INCR", STALLED) + resp("INFO", "keyspace") + PIPELINE[:1000])
        await_event("it is suspended", lambda: any(c["cmd"] == "info" for c in admin.client_list()))
        producer.sendall(PIPELINE[1000:])
        socket.socket.shutdown(producer, socket.SHUT_WR)
        await_event("all has arrived", lambda: admin.info("clients")["connected_clients"] == 1)
        reset(producer)
    await_event("all has run", lambda: admin.llen("done") == 100)


def send_until_queued(admin, s, *commands):
    s.sendall(b"".join(resp(*command) for command in commands))
    await_event("it is queued", lambda: any(c["cmd"] == commands[-1][0].lower() for c in admin.client_list()))


def check_job_stays(node, stall, commands, leave=socket.socket.close):
    """During the stall, a consumer sends the commands and leaves. Then a job is pushed."""
    admin = node.client()
    push = ("ZADD", STALLED, 1, "job") if commands[-1][0].startswith("BZ") else ("LPUSH", STALLED, "job")
    with stall:
        consumer, producer = node.connect(), node.connect()
        send_until_queued(admin, consumer, *commands)
        leave(consumer)
        await_event("it has left", lambda: admin.info("clients")["connected_clients"] == 2)
        send_until_queued(admin, producer, push)
    assert receive_line(producer) == b":1\r\n"
    producer.close()
    await_alone(admin)
    assert admin.delete(STALLED) == 1, commands
    admin.connection_pool.disconnect()


@pytest.mark.real_time("network")
@pytest.mark.parametrize("leave", [socket.socket.close, reset])
@pytest.mark.parametrize("keys", [[STALLED], [STALLED, "a"]])
def test_a_pop_takes_no_job_that_came_after_its_client_left(make_cluster, leave, keys):
    """The proxy may hold or retry a pop on several shards, for example until a new worker has attached its rings."""
    node = make_cluster()
    check_job_stays(node, stopped_worker(node), [("BRPOP", *keys, 0)], leave)


@pytest.mark.parametrize("mode", COLUMNS)
def test_a_pop_on_a_member_takes_no_job_that_came_after_its_client_left(make_mesh, mode):
    node = writer_of(make_mesh((2, 2, 2), **MODES[mode]))
    for keys in [STALLED], [STALLED, "a"]:
        check_job_stays(node, stopped_worker(node), [("BRPOP", *keys, 0)])


@pytest.mark.real_time("network")
@pytest.mark.parametrize("leave", [socket.socket.close, reset])
def test_a_pop_behind_a_slow_command_takes_no_job_for_a_client_that_left(make_cluster, leave):
    node = make_cluster()
    for pop in [("BRPOP", STALLED, "a", 0), ("BLPOP", STALLED, 0), ("BLMPOP", 0, 2, "a", STALLED, "LEFT"),
                ("BZPOPMIN", STALLED, "a", 0), ("BZMPOP", 0, 2, STALLED, "a", "MAX"),
                ("BLMOVE", STALLED, "a", "LEFT", "LEFT", 0), ("BRPOPLPUSH", STALLED, "{b}taken", 0)]:
        check_job_stays(node, stopped_worker(node), [("DEL", "{b}none", "a"), pop], leave)


def test_a_pop_in_an_outage_takes_no_job_for_a_client_that_left(make_cluster, tmp_path):
    outage = Outage(make_cluster, tmp_path, shards=2, shard_timeout_ms=0)

    @contextlib.contextmanager
    def stall():
        outage.begin(0)
        yield
        outage.end(0)
    check_job_stays(outage.cluster, stall(), [("BRPOP", STALLED, "a", 0)])


@pytest.mark.real_time("network")
def test_a_retried_pop_takes_no_job_for_a_client_that_left(make_cluster):
    """The proxy sees an element, but a rival's request is first in the ring."""
    node = make_cluster()

    @contextlib.contextmanager
    def stall():
        with node.connect() as rival:
            rival.sendall(resp("WATCH", STALLED, "a") + resp("LPUSH", STALLED, "first"))
            receive(rival, lambda data: data.endswith(b":1\r\n"))
            with stopped_worker(node):
                rival.sendall(resp("LPOP", STALLED))
                rival.shutdown(socket.SHUT_WR)
                yield
            assert receive(rival, lambda data: False) == b"$5\r\nfirst\r\n"
    check_job_stays(node, stall(), [("BRPOP", STALLED, "a", 0)])


@pytest.mark.real_time("network")
def test_a_late_pop_serves_a_client_that_stays_or_has_pushed(make_cluster):
    node = make_cluster()
    admin, stays, half_closed = node.client(), node.connect(), node.connect()
    admin.rpush(STALLED, "job")
    with stopped_worker(node):
        send_until_queued(admin, stays, ("DEL", "{b}none", "a"), ("BRPOP", STALLED, "a", 0))
        send_until_queued(admin, half_closed, ("RPUSH", "{b}own", "job"), ("BLPOP", "{b}own", "a", 0))
        half_closed.shutdown(socket.SHUT_WR)
    assert receive(stays, lambda data: b"job" in data) == b":0\r\n" + resp(STALLED, "job")
    assert receive(half_closed, lambda data: False) == b":1\r\n" + resp("{b}own", "job")


@pytest.mark.real_time("network")
@pytest.mark.parametrize("leave", [socket.socket.close, reset])
@pytest.mark.parametrize("is_blocked", [True, False])
def test_a_push_on_another_proxy_does_not_pass_the_end_of_a_pop(make_cluster, leave, is_blocked):
    node = make_cluster(proxies=2)
    (near, *consumers), (producer, far, *_) = node.connect_to_proxies(9).values()

    def ask(s, *words):
        s.sendall(resp(*words) + resp("ECHO", "end"))
        return receive(s, lambda data: data.endswith(b"$3\r\nend\r\n"))

    for s in near, far:
        ask(s, "KEYS", "")  # every shard has attached the proxy
    for consumer in consumers:
        if is_blocked:
            consumer.sendall(resp("BRPOP", STALLED, 0))
            await_event("it waits", lambda: b"blocked_clients:1" in ask(near, "INFO", "clients"))
        with stopped_worker(node):
            if not is_blocked:
                consumer.sendall(resp("BRPOP", STALLED, 0))
            await_event("it is queued", lambda: b"cmd=brpop" in ask(near, "CLIENT", "LIST"))
            count = next(line for line in ask(near, "INFO", "clients").split() if line.startswith(b"connected_clients"))
            leave(consumer)
            await_event("it has left", lambda before=count: before not in ask(near, "INFO", "clients").split())
            ask(near, "PING")  # that turn of the proxy has ended
            producer.sendall(resp("LPUSH", STALLED, "job"))
            await_event("it is queued", lambda: b"cmd=lpush" in ask(far, "CLIENT", "LIST"))
        assert receive_line(producer) == b":1\r\n"
        await_event("the pop has ended", lambda: b"cmd=brpop" not in ask(near, "CLIENT", "LIST"))
        assert ask(producer, "DEL", STALLED).startswith(b":1\r\n")


def empty_the_queues(admin, push):
    call(admin, "FLUSHALL")
    for key in (STALLED, "a") * (push is STREAM):
        call(admin, "XGROUP", "CREATE", key, "g", "$", "MKSTREAM")


@pytest.mark.real_time("network")
@pytest.mark.parametrize("leave", [socket.socket.close, reset])
def test_a_pop_takes_no_job_before_its_proxy_has_seen_the_close(make_cluster, leave):
    node = make_cluster(proxies=2)
    consumers, (producer, *_) = connect_to_each(node, len(POPS))
    for consumer, (push, pop) in zip(consumers, POPS):
        empty_the_queues(producer, push)
        pipeline(consumer, pop)
        await_clients(producer, "blocked_clients", 1)
        with stopped(node, "proxy", 0):
            leave(socket.socket(fileno=consumer.sock.detach()))
            pipeline(producer, push)
            producer.read()
        await_clients(producer, "blocked_clients", 0)
        assert has_job(producer, push), pop


@pytest.mark.real_time("network")
@pytest.mark.parametrize("is_there", [True, False])
def test_a_delayed_pop_of_a_half_closed_client_takes_only_an_earlier_job(make_cluster, is_there):
    """The pop is still in the socket, behind a command that suspends the client."""
    node = make_cluster(shards=2, proxies=2)
    (near, *consumers), (admin, *_) = connect_to_each(node, len(POPS) + 1)
    for consumer, (push, pop) in zip(consumers, POPS):
        empty_the_queues(admin, push)
        if is_there:
            call(admin, *map(str, push))
        with stopped(node, "worker", 1):
            pipeline(consumer, ("INCR", "{a}slow"), ("INFO", "keyspace"))
            await_event("it is suspended", lambda: b"cmd=info" in call(admin, "CLIENT", "LIST"))
            pipeline(consumer, pop, ("ECHO", "after"))
            consumer.sock.shutdown(socket.SHUT_WR)
            for _ in range(2):  # its proxy has polled its sockets, and that turn has ended
                call(near, "PING")
            if not is_there:
                call(admin, *map(str, push))
        replies = receive(consumer.sock, lambda data: False)
        assert (b"job" in replies, b"after" in replies, not has_job(admin, push)) == (is_there,) * 3, pop


@pytest.mark.real_time("network")
def test_a_half_closed_pipeline_pops_all_that_it_has_pushed(make_cluster):
    keys, client = [f"{{b}}{number}" for number in range(600)], make_cluster().connect()
    client.sendall(b"".join([resp("RPUSH", key, "job") for key in keys] + [resp("BLPOP", key, 0) for key in keys]))
    client.shutdown(socket.SHUT_WR)
    assert receive(client, lambda data: False).count(b"job") == len(keys)
