"""Certificate authorities for tests and benchmarks, made with openssl(1)."""
import collections
import ssl
import subprocess
from pathlib import Path

Identity = collections.namedtuple("Identity", "cert key")
EC = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
RSA = ("-newkey", "rsa:2048")


def openssl(*words, stdin=b""):
    return subprocess.run(["openssl", *map(str, words)], input=stdin, capture_output=True, check=True).stdout


class Authority:
    """A CA in a directory of its own; with `parent`, an intermediate one."""

    def __init__(self, directory, parent=None):
        self.directory = Path(directory)
        self.directory.mkdir(exist_ok=True)
        self.cert, self.key = self.directory / "ca.crt", self.directory / "ca.key"
        signer = ("-CA", parent.cert, "-CAkey", parent.key) if parent else ()
        openssl("req", "-x509", *EC, "-nodes", "-subj", f"/CN={self.directory.name}", *signer,
                "-addext", "keyUsage=keyCertSign", "-keyout", self.key, "-out", self.cert)
        self.server = self.issue("server")

    def issue(self, name, days=2, key=EC, passphrase=None, hosts="IP:127.0.0.1", usage=None):
        made = Identity(self.directory / f"{name}.crt", self.directory / f"{name}.key")
        protection = ("-passout", f"pass:{passphrase}") if passphrase else ("-nodes",)
        request = openssl("req", *key, *protection, "-subj", f"/CN={name}", "-addext", f"subjectAltName={hosts}",
                          *(("-addext", f"extendedKeyUsage={usage}") if usage else ()), "-keyout", made.key)
        openssl("x509", "-req", "-CA", self.cert, "-CAkey", self.key, "-days", days, "-copy_extensions", "copy",
                "-out", made.cert, stdin=request)
        return made

    def settings(self, identity=None):
        cert, key = identity or self.server
        return {"tls_cert_file": cert, "tls_key_file": key, "tls_ca_cert_file": self.cert}

    def context(self, identity=None, version=None):
        """For a client that trusts this CA."""
        context = ssl.create_default_context(cafile=self.cert)
        if identity:
            context.load_cert_chain(*identity)
        if version:
            context.minimum_version = context.maximum_version = version
        return context
