"""Long replies are sent from the arena while it belongs to somebody else: what if its owner, or the borrower, dies
meanwhile?"""
import signal

from harness import await_event, receive, resp

SIZE = 30 << 20


def value_of(shard):
    return (b"%d:" % shard) * (SIZE // 2)


def start_reading(cluster, key, size):
    """A connection that has got the beginning of a long reply and has not read the rest."""
    s = cluster.connect()
    s.sendall(resp("GET", key))
    head = receive(s, lambda data: len(data) > 100)
    assert head.startswith(b"$%d\r\n" % size)
    return s, head


def read_rest(s, head, size):
    whole = len(b"$%d\r\n" % size) + size + 2
    parts, n = [head], len(head)
    s.settimeout(60)
    while n < whole:
        parts.append(s.recv(1 << 20))
        if not parts[-1]:
            return None
        n += len(parts[-1])
    data = b"".join(parts)
    return data[len(b"$%d\r\n" % size):-2]


def lent(cluster):
    return int(cluster.client().info("bulkhead")["replies_lent_bytes"])


def unread(cluster):
    return int(cluster.client().info("memory")["mem_unread_replies"])


def test_its_worker_is_killed(make_cluster):
    """The successor keeps what is on loan, whatever is done to the key, and frees it afterwards."""
    cluster = make_cluster(shards=2, proxies=1)
    client = cluster.client(decode_responses=False)
    key = cluster.keys_on(0, 1)[0]
    value = value_of(0)[:SIZE]
    client.set(key, value)
    s, head = start_reading(cluster, key, SIZE)
    for _ in range(2):
        slot, _ = cluster.kill("worker", 0)
        cluster.await_successor(slot)
        client.delete(key)
        for i in range(40):
            client.set(cluster.keys_on(0, 1, f"other{i}")[0], b"x" * (1 << 20))
        assert unread(cluster) >= SIZE
    assert read_rest(s, head, SIZE) == value
    await_event("the loan has ended", lambda: lent(cluster) == 0)
    await_event("the arena has its memory back", lambda: unread(cluster) == 0)


def test_its_worker_crashes(make_cluster):
    """The arena is emptied under the reply: the client is disconnected and never sees a complete reply with wrong
    bytes; nobody else notices."""
    cluster = make_cluster(shards=2, proxies=1)
    cluster.expect_errors("worker 0", "shard 0", "cold", "signal")
    client = cluster.client(decode_responses=False)
    key, other = cluster.keys_on(0, 1)[0], cluster.keys_on(1, 1)[0]
    value = value_of(1)[:SIZE]
    client.set(key, value)
    client.set(other, value)
    s, head = start_reading(cluster, key, SIZE)
    safe, safe_head = start_reading(cluster, other, SIZE)
    slot, _ = cluster.kill("worker", 0, signal.SIGSEGV)
    cluster.await_successor(slot)
    assert read_rest(s, head, SIZE) is None
    assert read_rest(safe, safe_head, SIZE) == value
    await_event("the loans have ended", lambda: lent(cluster) == 0)
    client.set(key, value)
    assert client.get(key) == value


def test_its_proxy_is_killed(make_cluster):
    """What the dead proxy had borrowed is freed."""
    cluster = make_cluster(shards=2, proxies=2)
    client = cluster.client(decode_responses=False)
    for shard in range(2):
        client.set(cluster.keys_on(shard, 1)[0], value_of(0)[:SIZE])
    readers = [start_reading(cluster, cluster.keys_on(i % 2, 1)[0], SIZE)[0] for i in range(6)]
    assert unread(cluster) >= 6 * SIZE
    for i in range(2):
        slot, _ = cluster.kill("proxy", i)
        cluster.await_successor(slot)
    await_event("the arenas have their memory back", lambda: unread(cluster) == 0)
    for s in readers:
        s.close()
    assert cluster.client(decode_responses=False).get(cluster.keys_on(0, 1)[0]) == value_of(0)[:SIZE]


def test_requests_do_not_outrun_the_reading_of_replies(make_cluster):
    """The proxy copies a limited number of bytes per turn, so replies of this size queue up while it sends more requests."""
    cluster = make_cluster(shards=1, proxies=1, ring_bytes="64kb", appendonly="no")
    value, count = b"x" * 8000, 1000
    cluster.client().set("key", value)
    expected = count * (b"$8000\r\n%s\r\n" % value)
    connections = [cluster.connect() for _ in range(30)]
    for s in connections:
        s.sendall(count * resp("GETRANGE", "key", 0, -1))  # not a direct read
    for s in connections:
        s.settimeout(60)
        assert s.makefile("rb").read(len(expected)) == expected
