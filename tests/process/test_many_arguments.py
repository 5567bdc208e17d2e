"""Commands that the proxy answers take as many arguments as the others."""
import pytest
import redis

import harness

N = 5000  # more ids than a message between proxies holds
NAMES = [f"name-{i:020}" for i in range(N)]
CASES = [
    (["ACL", "SETUSER", "app", "+@all", *[f"~k{i}" for i in range(1100)]], "OK"),
    (["ACL", "DRYRUN", "app", "MGET", *["k7"] * N], "OK"),
    (["ACL", "DELUSER", *NAMES, "app"], 1),
    (["ACL", "DELUSER", *NAMES], 0),
    (["CONFIG", "GET", *NAMES, "time*t"], ["timeout", "0"]),
    (["COMMAND", "INFO", *NAMES], [None] * N),
    (["COMMAND", "DOCS", *NAMES], []),
    (["LATENCY", "RESET", *NAMES], 0),
    (["LATENCY", "HISTOGRAM", *NAMES], []),
    (["INFO", *NAMES], ""),
    (["CLIENT", "KILL", *["ID", 1 << 40] * N], 0),
    (["CLIENT", "LIST", "ID", *range(1 << 40, (1 << 40) + N)], ""),
]


def raw_client(node):
    client = node.client(single_connection_client=True)
    client.response_callbacks.clear()
    return client


def test_alone_in_a_transaction_and_in_a_script(make_cluster):
    client = raw_client(make_cluster(proxies=2))
    for command, expected in CASES:
        assert client.execute_command(*command) == expected, command[:2]
    for command, expected in CASES:
        client.execute_command("MULTI")
        assert client.execute_command(*command) == "QUEUED"
        assert client.execute_command("EXEC") == [expected], command[:2]
    assert client.eval("return #redis.call('COMMAND', 'INFO', unpack(ARGV))", 0, *["get"] * N) == N
    assert client.eval("return redis.call('INFO', unpack(ARGV))", 0, *NAMES) == ""


def test_clients_of_another_proxy(make_cluster):
    node = make_cluster(proxies=2)
    (asker,), (other,) = node.connect_to_proxies(1).values()
    other.sendall(b"CLIENT ID\r\n")
    other_id = int(harness.receive_line(other)[1:])
    asker.sendall(harness.resp("CLIENT", "LIST", "ID", *range(1 << 40, (1 << 40) + N), other_id))
    lines = harness.receive_line(asker).split(b"\r\n")[1].splitlines()
    assert [line.split()[0] for line in lines] == [b"id=%d" % other_id]
    prefixes = [word for name in NAMES for word in ("PREFIX", name)]
    tracking = ["CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", other_id]
    asker.sendall(harness.resp(*tracking, *prefixes))
    assert harness.receive_line(asker) == b"+OK\r\n"
    asker.sendall(harness.resp(*tracking, "PREFIX", "other", "PREFIX", NAMES[77] + "x"))
    assert f"overlaps with an existing prefix '{NAMES[77]}'".encode() in harness.receive_line(asker)


@pytest.mark.real_time("cpu")
def test_cost_stays_bounded(make_cluster):
    client = raw_client(make_cluster())
    for subcommand in ("INFO", "DOCS"):
        with pytest.raises(redis.ResponseError, match="name fewer commands"):
            client.execute_command("COMMAND", subcommand, *["client"] * 50_000)
    prefixes = [word for i in range(100_000) for word in ("PREFIX", f"{i}:")]
    with pytest.raises(redis.ResponseError, match="Prefix '99999:' overlaps with another provided prefix '99999:x'"):
        client.execute_command("CLIENT", "TRACKING", "ON", "BCAST", *prefixes, "PREFIX", "99999:x")
