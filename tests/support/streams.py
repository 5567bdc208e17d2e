"""Streams and their consumer groups."""


def read_new(client, key, **options):
    """Returns the milliseconds of the ids that the group delivers."""
    reply = client.xreadgroup("g", "c", {key: ">"}, **options)
    return [int(next(iter(fields.values()))) for _, entries in reply for _, fields in entries]


def add(client, key, ms):
    client.xadd(key, {"ms": ms}, id=ms)


def groups(node, key):
    """Everything about the groups, with the times of deliveries and of consumers."""
    client = node.client()
    client.response_callbacks.clear()
    return client.execute_command("XINFO", "STREAM", key, "FULL", "COUNT", 0)[-1]
