"""INFO fields that monitoring tools read follow the state that they describe."""
from servers import MIB, await_event, harness


def field(server, wire, name):
    return float(server.info("default", wire)[name])


def await_fields(server, wire, **wanted):
    await_event(f"INFO shows {wanted}", lambda: all(field(server, wire, k) == v for k, v in wanted.items()))


def test_clients_with_a_timeout(server, wire):
    with server.connect() as timed, server.connect() as untimed:
        timed.sendall(harness.resp("BLPOP", "a", "b", "1000"))
        untimed.sendall(harness.resp("BLPOP", "c", "0"))
        await_fields(server, wire, blocked_clients=2, clients_in_timeout_table=1)
        wire("CONFIG", "RESETSTAT")
        wire("RPUSH", "a", "x")
        await_fields(server, wire, blocked_clients=1, clients_in_timeout_table=0)


def test_watchers(node):
    wire, first, second = node.wire(), node.wire(), node.wire()
    first("WATCH", "a", "b")
    first("WATCH", "c")
    second("WATCH", "a", "d")
    wire("CONFIG", "RESETSTAT")
    await_fields(node, wire, watching_clients=2, total_watched_keys=4)
    first.pipeline([("MULTI",), ("GET", "a"), ("EXEC",)])
    await_fields(node, wire, watching_clients=1, total_watched_keys=2)
    wire("MSET", "a", 1, "d", 1)  # the transaction will fail, so its keys need no more watching
    await_fields(node, wire, watching_clients=1, total_watched_keys=0)
    second.close()
    await_fields(node, wire, watching_clients=0, total_watched_keys=0)


def test_recent_buffers(server, wire):
    wire("SET", "k", "v" * (30 * MIB))
    with server.connect() as writer, server.connect() as reader:
        writer.sendall(harness.resp("SET", "other", "v" * (2 * MIB))[:-10])
        reader.sendall(harness.resp("GET", "k"))
        for name in ("client_recent_max_input_buffer", "client_recent_max_output_buffer"):
            await_event(name, lambda name=name: field(server, wire, name) > MIB)


def test_startup_memory_excludes_data(server, wire):
    startup = field(server, wire, "used_memory_startup")
    wire("SET", "k", "v" * (8 * MIB))
    wire("CONFIG", "RESETSTAT")
    assert 0 < startup == field(server, wire, "used_memory_startup") < field(server, wire, "used_memory") - 7 * MIB


def test_expired_share(server, wire):
    wire.pipeline([("SET", f"stays:{i}", 1, "EX", 10000) for i in range(50)])
    await_fields(server, wire, expired_stale_perc=0)

    def has_risen():
        wire.pipeline([("SET", f"goes:{i}", 1, "PX", 5) for i in range(500)])
        return 1 < field(server, wire, "expired_stale_perc") <= 100
    await_event("expired keys are noticed", has_risen, every=0.15)


def test_time_over_maxmemory(node):
    wire = node.wire()
    node.config_set("maxmemory", 1, wire)
    await_event("the time is counted", lambda: field(node, wire, "current_eviction_exceeded_time") >= 200)
    node.config_set("maxmemory", 0, wire)
    await_fields(node, wire, current_eviction_exceeded_time=0)
    assert field(node, wire, "total_eviction_exceeded_time") >= 200
    wire("CONFIG", "RESETSTAT")
    assert field(node, wire, "total_eviction_exceeded_time") == 0


def test_evicted_scripts(node):
    wire = node.wire()
    wire.pipeline([("EVAL", f"return {i}", 0) for i in range(600)])
    # The two figures may be of different shards, and EVAL does not wait until all have stored its script.
    await_event("each script is cached or counted as evicted",
                lambda: field(node, wire, "evicted_scripts") == 600 - field(node, wire, "number_of_cached_scripts") > 0)
