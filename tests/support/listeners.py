"""A node that listens on TCP, TLS and a Unix socket."""
import socket
import ssl

import pytest

import harness
from certificates import Authority

FULL = b"-ERR max number of clients reached\r\n"


@pytest.fixture
def make_listening(make_cluster, tmp_path, tmp_path_factory):
    """Returns a node, and a function that connects to its "tcp", "tls" or "unix" listener."""
    def make(**settings):
        tls_port, path = harness.free_port(), tmp_path_factory.mktemp("s") / "socket"
        node = make_cluster(tls_port=tls_port, tls_auth_clients="no", unixsocket=path,
                            **Authority(tmp_path).settings(None), **settings)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

        def connect(kind):
            s = socket.socket(socket.AF_UNIX if kind == "unix" else socket.AF_INET)
            s.settimeout(60)
            s.connect(str(path) if kind == "unix" else ("127.0.0.1", tls_port if kind == "tls" else node.port))
            return context.wrap_socket(s) if kind == "tls" else s
        return node, connect
    return make
