"""An S3 store that is as strict as AWS' where s3rver is not: it checks signatures (version 4) and what was signed, and
knows the conditions If-Match and If-None-Match. It fails where a test says so."""
import base64
import contextlib
import hashlib
import hmac
import re
import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

KEY, SECRET = "strict", "secret/+="
# The first two come instead of what was asked for, the others when that has been done.
FAULTS = ["error", "cut", "error afterwards", "lost reply", "half a reply"]


def _hmac(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def signature(method, path, headers, authorization):
    """What the request should have been signed with (AWS' "Signature Version 4 signing process")."""
    scope, signed = re.match(r"AWS4-HMAC-SHA256 Credential=[^/]+/([^,]+), ?SignedHeaders=([^,]+)", authorization).groups()
    lines = [f"{name}:{' '.join(headers[name].split())}" for name in signed.split(";")]
    request = "\n".join([method, path, "", *lines, "", signed, headers["x-amz-content-sha256"]])
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    key = f"AWS4{SECRET}".encode()
    for part in scope.split("/"):
        key = _hmac(key, part)
    return _hmac(key, text).hex()


class Handler(BaseHTTPRequestHandler):
    """One connection."""
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    fault = None  # of the request at hand

    def handle(self):
        with contextlib.suppress(OSError):  # a client may go at any time
            super().handle()

    def answer(self, status, body=b"", **headers):
        if self.fault in ("cut", "lost reply") or (self.fault == "half a reply" and not body):
            self.close_connection = True
            return
        if self.fault == "error afterwards":
            status, body, headers = 500, b"<Error><Code>InternalError</Code></Error>", {}
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.fault == "half a reply":
            self.close_connection = True
            body = body[:len(body) // 2]
        if self.command != "HEAD":
            self.wfile.write(body)

    def refuse(self, status, code):
        self.answer(status, f"<Error><Code>{code}</Code><Message>as the test says</Message></Error>".encode())

    def is_signed(self, body):
        authorization = self.headers.get("Authorization", "")
        return f"Credential={KEY}/" in authorization and \
            self.headers["x-amz-content-sha256"] == hashlib.sha256(body).hexdigest() and \
            authorization.endswith(signature(self.command, self.path, self.headers, authorization))

    def handle_one(self):
        store = self.server.store
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if not self.is_signed(body):
            self.refuse(403, "SignatureDoesNotMatch")
            return
        store.region = self.headers["Authorization"].split("/")[2]
        store.before_request(self.command, self.path)
        if self.headers.get("x-amz-security-token") != store.token:
            self.refuse(400, "ExpiredToken")
            return
        with store.lock:
            there = store.objects.get(self.path)
            self.fault = store.choose_fault(self.command, self.path)
            if self.fault in ("error", "cut"):
                self.refuse(503, "SlowDown")
            elif self.command == "PUT":
                self.put(store, there, body)
            elif self.command == "DELETE":
                store.objects.pop(self.path, None)
                self.answer(204)
            elif there is None:
                self.refuse(*((404, "NoSuchKey") if store.may_list else (403, "AccessDenied")))
            else:
                self.answer(200, there[1], ETag=there[0])

    def put(self, store, there, body):
        if self.headers.get("Content-MD5") != base64.b64encode(hashlib.md5(body).digest()).decode():
            self.refuse(400, "InvalidRequest")  # as a bucket with Object Lock does
            return
        wanted = self.headers.get("If-Match")
        if wanted and store.refusals > 0:
            store.refusals -= 1
            there = ('"another"', there[1])
        if (wanted and (there is None or store.if_match_form(there[0]) != wanted)) or \
                (self.headers.get("If-None-Match") and there):
            self.refuse(412, "PreconditionFailed")
            return
        store.conditions += wanted is not None
        store.objects[self.path] = (f'"{hashlib.md5(body).hexdigest()}"', body)
        self.answer(200, ETag=store.objects[self.path][0])

    do_GET = do_HEAD = do_PUT = do_DELETE = handle_one

    def log_message(self, *_):
        pass


def make_certificate(path, address=None, issuer=None):
    """That of an authority, or with an issuer that of a server. Its key lies beside it."""
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
               "-subj", f"/CN={path.stem}", "-out", path, "-keyout", path.with_suffix(".key")]
    if issuer:
        command += ["-CA", issuer, "-CAkey", issuer.with_suffix(".key"), "-addext", f"subjectAltName=IP:{address}",
                    "-addext", "basicConstraints=CA:FALSE"]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    return path


class Store:
    """Objects by path, on a port of its own; with a certificate over https."""

    def __init__(self, certificate=None):
        self.objects = {}
        self.refusals = 0  # so many conditions fail, as if somebody else had been faster
        self.conditions = 0  # that were kept
        self.choose_fault = lambda method, path: None  # or one of FAULTS; called under the lock
        self.before_request = lambda method, path: None  # called without the lock
        self.may_list = True  # otherwise a missing object is refused, as on AWS
        self.region = None  # of the last signature
        self.token = None  # the session token that requests must carry
        self.if_match_form = lambda etag: etag  # the only one that matches
        self.lock = threading.Lock()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.server.store = self
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificate, certificate.with_suffix(".key"))
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server.server_port}"

    def close(self):
        self.server.shutdown()
        self.server.server_close()
