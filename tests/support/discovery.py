"""The ports on which clients ask for the primary."""
import socket

import redis
import redis.sentinel

import plain_client
from harness import await_event, free_port

NAME = "bulkhead"


def start(mesh, *more_ports):
    for node in mesh:
        node.settings.update({name: free_port() for name in ("sentinel_port", "primary_port", *more_ports)})
    return mesh.start()


def connect(node, port, host="127.0.0.1", **options):
    return socket.create_connection((host, node.settings[port]), timeout=60, **options)


def ask(node, *words, port="sentinel_port", **options):
    """The reply as it is, or the error's text."""
    connection = (plain_client.SSLConnection if "ssl_ca_certs" in options else plain_client.Connection)(
        host="127.0.0.1", port=node.settings[port], socket_timeout=60, decode_responses=True, **options)
    try:
        connection.send_command(*words)
        return connection.read_response()
    except redis.RedisError as error:
        return str(error)
    finally:
        connection.disconnect()


def await_primary(nodes, other_than=None, **options):
    """Waits until all of the nodes name the same one of them, and list the others as healthy replicas."""
    def agreed():
        named = {tuple(ask(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME, **options) or ()) for node in nodes}
        flags = [fields[9] for node in nodes for fields in ask(node, "SENTINEL", "REPLICAS", NAME, **options)]
        return flags.count("slave") == len(nodes) * (len(nodes) - 1) and next(
            (node for node in nodes if named == {("127.0.0.1", str(node.port))} and node is not other_than), None)
    return await_event("the nodes agree on a primary", agreed, every=0.02)
