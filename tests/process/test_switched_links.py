"""A reload follows symbolic links as they are at that moment."""
import os
import shutil
import socket
import ssl

import pytest
import redis
from certificates import Authority
from harness import Cluster, free_port


class Volume:
    """A directory that is updated as Kubernetes does it: each file is a link through ..data, which is switched."""

    def __init__(self, path):
        self.path, self.version = path, 0
        path.mkdir()

    def publish(self, files):
        self.version += 1
        target = self.path / f"..v{self.version}"
        target.mkdir()
        for name, text in files.items():
            (target / name).write_text(text)
            if not (self.path / name).is_symlink():
                (self.path / name).symlink_to(f"..data/{name}")
        (self.path / "..new").symlink_to(target.name)
        os.rename(self.path / "..new", self.path / "..data")
        shutil.rmtree(self.path / f"..v{self.version - 1}", ignore_errors=True)


@pytest.fixture
def volume(tmp_path):
    return Volume(tmp_path / "volume")


@pytest.fixture
def start(tmp_path):
    class Node(Cluster):
        arguments = ()

        def _command(self):
            return [*super()._command(), *map(str, self.arguments)]

    made = []

    def make(*arguments, **settings):
        made.append(Node(tmp_path / "node", shards=1, **settings))
        made[-1].arguments = arguments
        return made[-1].start()

    yield make
    for node in made:
        node.end()


def accepts(node, password):
    try:
        return node.client(password=password).ping()
    except (redis.AuthenticationError, redis.ResponseError):
        return False


@pytest.mark.parametrize("option, name, files", [
    ("--config", "main", {"main": "[server]\nrequirepass = {}\n"}),
    ("--config", "..data/main", {"main": "requirepass {}\n"}),
    ("--config", "main", {"main": "include secret\n", "secret": "requirepass {}\n"}),
    ("--aclfile", "users", {"users": "user default on >{} ~* +@all\n"})])
def test_new_password(start, volume, option, name, files):
    volume.publish({file: text.format("old") for file, text in files.items()})
    node = start(option, os.path.relpath(volume.path / name) if option == "--config" else volume.path / name)
    assert accepts(node, "old")
    volume.publish({file: text.format("new") for file, text in files.items()})
    node.ctl("reload")
    assert accepts(node, "new") and not accepts(node, "old")


def test_include_is_beside_the_target_and_rewrite_keeps_the_link(start, volume, tmp_path):
    volume.publish({"main": "include more\n", "more": "hz 12\n"})
    (tmp_path / "link").symlink_to(volume.path / "main")
    client = start("--config", tmp_path / "link").client()
    assert client.config_get("hz") == {"hz": "12"}
    client.config_set("hz", 13)
    client.config_rewrite()
    assert (tmp_path / "link").is_symlink() and "hz 13" in (volume.path / "..data/main").read_text()


def test_new_certificate_and_users_without_a_configuration_file(start, volume, tmp_path):
    def publish(authority, password):
        volume.publish({"tls.crt": authority.server.cert.read_text(), "tls.key": authority.server.key.read_text(),
                        "users": f"user default on >{password} ~* +@all\n"})

    def handshake(authority):
        with socket.create_connection(("127.0.0.1", port), 60) as s:
            authority.context().wrap_socket(s, server_hostname="127.0.0.1").close()

    old, new, port = Authority(tmp_path / "old"), Authority(tmp_path / "new"), free_port()
    publish(old, "old")
    node = start(tls_port=port, tls_auth_clients="no", tls_cert_file=volume.path / "tls.crt",
                 tls_key_file=volume.path / "tls.key", aclfile=volume.path / "users")
    handshake(old)
    node.client(password="old").config_set("hz", 12)
    publish(new, "new")
    node.ctl("reload")
    handshake(new)
    with pytest.raises(ssl.SSLCertVerificationError):
        handshake(old)
    assert node.client(password="new").config_get("hz") == {"hz": "12"} and not accepts(node, "old")
