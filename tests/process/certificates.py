"""Certificate authorities for tests and benchmarks, made with openssl(1)."""
import collections
import ssl
import subprocess
import tempfile
import time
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
        if days < 0:
            self._sign_expired(request, days, made.cert)
        else:
            openssl("x509", "-req", "-CA", self.cert, "-CAkey", self.key, "-days", days, "-copy_extensions", "copy",
                    "-out", made.cert, stdin=request)
        return made

    def _sign_expired(self, request, days, cert):
        """Only `openssl ca` takes dates in the past in both OpenSSL 3.0 and 3.5."""
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + n * 86400)) for n in (days - 1, days))
        with tempfile.TemporaryDirectory() as scratch:
            config, index, csr = (Path(scratch, name) for name in ("config", "index", "csr"))
            config.write_text(f"[ca]\ndatabase = {index}\nserial = {scratch}/serial\ncopy_extensions = copy\n"
                              "policy = names\n[names]\ncommonName = supplied\n")
            index.touch()
            csr.write_bytes(request)
            openssl("ca", "-batch", "-notext", "-config", config, "-name", "ca", "-cert", self.cert, "-keyfile", self.key, "-md", "sha256",
                    "-rand_serial", "-startdate", start, "-enddate", end, "-outdir", scratch, "-in", csr, "-out", cert)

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
