"""Settings of Redis that protect data or access have their effect."""
import pytest
import redis

from harness import await_event

STALE = "replica-serve-stale-data is set to 'no'"


def is_refused(call):
    try:
        call()
    except redis.ResponseError as error:
        return STALE in str(error)
    return False


def test_a_replica_without_its_master_refuses_reads(make_cluster):
    master = make_cluster(shards=1)
    master.client().set("stock", 3)
    replica = make_cluster(shards=1, replicaof=f"127.0.0.1 {master.port}", replica_serve_stale_data="no")
    client = replica.client()
    await_event("the link is up", lambda: client.info("replication")["master_link_status"] == "up", every=0.02)
    queued = redis.Connection(port=replica.port)
    for words in ("MULTI",), ("GET", "stock"):
        queued.send_command(*words)
        queued.read_response()
    assert client.get("stock") == "3" and master.stop() == 0
    await_event("the link is down", lambda: client.info("replication")["master_link_status"] == "down", every=0.02)
    queued.send_command("EXEC")
    calls = (lambda: client.get("stock"), lambda: client.keys(), client.ping, queued.read_response,
             lambda: client.eval("return redis.call('GET', KEYS[1])", 1, "stock"))
    assert [is_refused(call) for call in calls] == [True] * len(calls)
    queued.disconnect()
    assert client.config_set("replica-serve-stale-data", "yes") and client.get("stock") == "3"
    assert client.config_set("replica-serve-stale-data", "no") and client.execute_command("REPLICAOF", "NO", "ONE")
    assert client.get("stock") == "3" and replica.stop() == 0


def test_a_member_without_its_primary_refuses_reads(make_mesh):
    mesh = make_mesh([1, 1], writers="primary", down_after_milliseconds=120000, replica_serve_stale_data="no")

    def roles():
        return sorted(node.redis.info("replication").get("master_link_status", "master") for node in mesh)

    await_event("one follows the other", lambda: roles() == ["master", "up"], every=0.02)
    primary, replica = sorted(mesh, key=lambda node: node.redis.info("replication")["role"])
    primary.redis.set("stock", 3)
    await_event("the replica has it", lambda: replica.redis.get("stock") is not None, every=0.02)
    primary.crash()
    await_event("reads are refused", lambda: is_refused(lambda: replica.redis.get("stock")), every=0.02)


def test_filters_take_their_parameters_from_the_settings(make_cluster):
    node = make_cluster(shards=1, config="bf-error-rate 0.0001\nbf-initial-size 5000\nbf-expansion-factor 4\ncf-initial-size 64\n"
                                         "cf-bucket-size 4\ncf-max-iterations 7\ncf-expansion-factor 2\n")
    client = node.client()
    client.response_callbacks.clear()
    call = client.execute_command
    call("BF.MADD", "b", *(f"old:{i}" for i in range(4000)))
    assert sum(call("BF.MEXISTS", "b", *(f"new:{i}" for i in range(20000)))) <= 2
    assert call("BF.INFO", "b", "CAPACITY") == [5000] and call("BF.INFO", "b", "EXPANSION") == [4]
    call("CF.ADD", "c", "item")
    info = call("CF.INFO", "c")
    assert dict(zip(info[::2], info[1::2])).items() >= {"Number of buckets": 16, "Bucket size": 4, "Expansion rate": 2, "Max iterations": 7}.items()
    call("CONFIG", "SET", "cf-max-expansions", 1)
    with pytest.raises(redis.ResponseError, match="Maximum expansions reached"):
        call("CF.ADD", "c", "another")
    for rate in "0", "1", "nan", "1%":
        with pytest.raises(redis.ResponseError, match="between 0 and 1"):
            call("CONFIG", "SET", "bf-error-rate", rate)
