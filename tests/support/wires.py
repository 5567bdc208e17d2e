"""Plain RESP connections, for tests that control which proxy gets a command, and when."""
import contextlib
import select
from pathlib import Path

from harness import await_event, receive_line, resp
from wire import Connection


def call(wire, *words):
    wire.send(*words)
    return wire.read()


def connect(cluster, per_proxy):
    """Returns a list of connections for each proxy."""
    sockets = cluster.connect_to_proxies(per_proxy)
    wires = [[Connection(0, timeout=60, sock=s) for s in sockets[slot]] for slot in range(2)]
    for wire in wires[0] + wires[1]:
        call(wire, "KEYS", "")  # every shard has attached the proxy
    return wires


def pipeline(wire, *commands):
    wire.sock.sendall(b"".join(resp(*command) for command in commands))


def allow_early_reply(wire):
    """A correct server stays silent; an incorrect one gets time to reply."""
    select.select([wire.sock], [], [], 0.1)


def run(wire, *commands):
    pipeline(wire, *commands)
    return [wire.read() for _ in commands]


def await_pause(cluster):
    """A proxy puts its questions to the others in order, so the second CLIENT LIST follows the pause everywhere."""
    clients = [Connection(0, timeout=60, sock=sockets[0]) for sockets in cluster.connect_to_proxies(1).values()]
    await_event("the pause is asked for", lambda: b"cmd=client|pause" in call(clients[0], "CLIENT", "LIST"))
    for client in clients:
        call(client, "CLIENT", "LIST")


def wire(cluster, protocol=2, sock=None):
    connection = Connection(cluster.port, protocol, sock=sock or cluster.connect())
    assert connection("PING") == "PONG"
    return connection


def await_read(connection):
    """Waits until the kernel's queues are empty at both ends of the connection."""
    ports = {f"0100007F:{address[1]:04X}" for address in (connection.sock.getsockname(), connection.sock.getpeername())}
    await_event("the proxy has read the input", lambda: all(
        row[4] == "00000000:00000000" for row in map(str.split, Path("/proc/net/tcp").read_text().splitlines())
        if set(row[1:3]) == ports))


def send(node, *commands):
    link = node.connect()
    link.sendall(b"".join(resp(*words) for words in commands))
    return link


def lines(link, count):
    """The next replies, which are a line each; fewer if the node closes the connection."""
    data = b""
    with contextlib.suppress(ConnectionResetError):
        while data.count(b"\r\n") < count and (more := link.recv(1 << 16)):
            data += more
    return data.decode().splitlines()


def connect_one(node):
    wire = Connection(0, timeout=60, sock=node.connect())
    call(wire, "KEYS", "")
    return wire


def reply(node, *command):
    with node.connect() as connection:
        connection.sendall(resp(*command))
        return receive_line(connection).split()[0].decode()


def wires(cluster, per_proxy, protocol=2):
    """A list of connections for each proxy."""
    return [[wire(cluster, protocol, sock) for sock in socks] for socks in cluster.connect_to_proxies(per_proxy).values()]
