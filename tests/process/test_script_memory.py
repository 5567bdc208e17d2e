"""Loaded scripts and function libraries count against node-memory, and return their memory when they are removed."""
import pytest
from harness import await_event
from support.membership import await_online
from support.memory import KIB_TEXT, LIMIT, MIB, OOM_NODE, Node, staying_below
from support.replies import answer_of

OVER_SHARE = ("OOM loaded scripts and functions would take more than an eighth of 'node-memory'. "
              "Use SCRIPT FLUSH or FUNCTION DELETE.")


def code(kind, i, kib):
    body = f"return #'{i:06}{KIB_TEXT * kib}'"
    return body if kind == "SCRIPT" else f"#!lua name=l{i}\nredis.register_function('f{i}', function() {body} end)"


def load_until_refused(client, kind, kib):
    """Returns the first error."""
    for first in range(0, 100000 // kib, 10):
        pipe = client.pipeline(transaction=False)
        for i in range(first, first + 10):
            pipe.execute_command(kind, "LOAD", code(kind, i, kib))
        for reply in pipe.execute(raise_on_error=False):
            if isinstance(reply, Exception):
                return str(reply)
    return None


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("kind, kib", [("SCRIPT", 100), ("SCRIPT", 4), ("FUNCTION", 100)])
def test_loaded_code_of_a_cache_gets_a_share(make_cluster, kind, kib):
    node = Node(make_cluster)
    with staying_below(node.cluster, LIMIT):
        assert load_until_refused(node.client, kind, kib) == OVER_SHARE
    again = ["REPLACE"] if kind == "FUNCTION" else []
    assert node.client.execute_command(kind, "LOAD", *again, code(kind, 0, kib))  # it takes nothing more
    assert node.client.eval(code("SCRIPT", 999999, kib), 0) == 6 + 1000 * kib
    node.client.execute_command(kind, "FLUSH")
    assert node.client.execute_command(kind, "LOAD", code(kind, 999999, kib))
    node.check()


@pytest.mark.real_time("memory")
def test_a_restore_beyond_the_share_restores_nothing(make_cluster):
    node = Node(make_cluster, "noeviction")
    node.client.config_set("node-memory", str(4 * LIMIT))
    await_event("the limit is raised", lambda: node.cluster.status()["memory"]["limit"] > LIMIT, every=0.05)
    for i in range(8):
        node.client.execute_command("FUNCTION", "LOAD", code("FUNCTION", i, 900))
    payload = node.cluster.client(decode_responses=False).execute_command("FUNCTION", "DUMP")
    node.client.execute_command("FUNCTION", "FLUSH")
    node.client.config_set("maxmemory-policy", "allkeys-lru")
    node.client.config_set("node-memory", str(LIMIT))

    def is_refused():
        node.client.execute_command("FUNCTION", "FLUSH")
        return answer_of(node.client, "FUNCTION", "RESTORE", payload) == OVER_SHARE
    await_event("the lower limit applies", is_refused, every=0.3)
    assert node.client.execute_command("FUNCTION", "LIST") == []
    assert node.client.info("stats")["evicted_keys"] == 0


@pytest.mark.real_time("memory")
@pytest.mark.parametrize("kind", ["SCRIPT", "FUNCTION"])
def test_loaded_code_stops_where_data_stops(make_cluster, kind):
    node = Node(make_cluster, "noeviction")
    with staying_below(node.cluster, LIMIT):
        assert load_until_refused(node.client, kind, 100) == OOM_NODE
    assert node.client.info("memory")["used_memory_scripts"] > LIMIT / 8
    node.client.execute_command(kind, "FLUSH")
    node.check()
    assert node.client.info("memory")["used_memory_vm_eval"] < MIB


# ---- the variables of libraries --------------------------------------------------------------------


def hoarder(name):
    return (f"#!lua name={name}\nlocal t = {{}} redis.register_function('{name}', "
            "function(keys, args) t[#t + 1] = string.rep('x', args[1]) return #t end)")


def heap(client):
    return client.info("memory")["used_memory_vm_functions"]


def hoard(client):
    """On both shards."""
    for key in ["{a}", "{b}"] * 8:
        client.fcall("big", 1, key, MIB // 2)
    assert heap(client) > 8 * MIB


@pytest.mark.real_time("memory")
def test_a_removed_library_returns_its_variables(make_cluster):
    node = Node(make_cluster, "noeviction")
    client = node.client
    client.function_load(hoarder("other"))
    removals = [("DELETE", "big"), ("LOAD", "REPLACE", hoarder("big")), ("LOAD", "REPLACE", hoarder("big") + " "), ("FLUSH", "SYNC")]
    for count, words in enumerate(removals, 1):
        client.function_load(hoarder("big"), replace=True)
        hoard(client)
        assert client.fcall("other", 1, "{a}", 1) == count  # another library keeps its own
        client.execute_command("FUNCTION", *words)
        await_event(f"{words[:2]} frees the heap", lambda: heap(client) < MIB, every=0.02)
    node.check()


def test_a_flush_on_a_peer_returns_the_variables(make_mesh):
    a, b = make_mesh([2, 2])
    await_online([a, b])
    a.redis.function_load(hoarder("big"))
    await_event("the library arrives", lambda: all(answer_of(b.redis, "FCALL", "big", 1, key, 1) != "Function not found"
                                                   for key in ("{a}", "{b}")), every=0.02)
    hoard(b.redis)
    a.redis.function_flush()
    await_event("the heap is freed", lambda: heap(b.redis) < MIB, every=0.02)


@pytest.mark.real_time("memory")
def test_the_variables_of_libraries_displace_no_keys(make_cluster):
    node = Node(make_cluster)
    node.client.function_load(hoarder("big"))
    counts = [node.client.fcall("big", 1, "{a}", MIB // 2) for _ in range(200)]
    assert 8 < max(counts) < 50
    node.check()
