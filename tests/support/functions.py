"""Function libraries on the members of a cluster."""
from harness import await_event


def library(name, result, padding=0):
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)\n--{'x' * padding}"


def function(node, *words):
    client = node.client(decode_responses=False)
    client.response_callbacks.clear()
    return client.execute_command("FUNCTION", *words)


def results(node, name):
    """What the function returns for keys of all shards; None where it is missing."""
    pipe = node.redis.pipeline(transaction=False)
    for key in range(24):
        pipe.fcall(name, 1, key)
    return {None if "Function not found" in str(reply) else reply for reply in pipe.execute(raise_on_error=False)}


def await_result(nodes, name, result):
    for node in nodes:
        await_event(f"{name} gives {result} on node {node.node_id}", lambda: results(node, name) == {result}, every=0.02)
