"""Where the archiver gets its S3 keys and region. STS and the container's endpoint are mocks on loopback."""
import contextlib
import datetime
import json
import os
import subprocess
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from harness import BIN, await_event
from s3_store import KEY, SECRET
from support.archives import STRICT_KEYS, await_archived, state
from support.object_stores import BAD, BUCKET, GOOD, archiving

ROLE = "arn:aws:iam::123456789012:role/back+up"


class Handler(BaseHTTPRequestHandler):
    """POST is STS, and GET is the container's endpoint."""

    def answer(self, request, render):
        issuer = self.server
        lifetime = issuer.lifetime
        expiry = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=lifetime)
        status, text = issuer.refusal or (200, render(issuer.store.token or "", expiry.strftime("%Y-%m-%dT%H:%M:%S.%fZ")))
        issuer.requests.append(request)
        issuer.granted = lifetime
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header("Location", issuer.url + "/elsewhere")
            self.end_headers()
            self.wfile.write(text.encode())

    def assume_role(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        self.answer(form, lambda token, expiry: f"""<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult>
            <Credentials><SessionToken>\n{token}\n</SessionToken><SecretAccessKey>{SECRET}</SecretAccessKey>
            <Expiration>{expiry}</Expiration><AccessKeyId>{KEY}</AccessKeyId></Credentials>
            </AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>""")

    def get_credentials(self):
        self.answer({"path": self.path, "token": self.headers["Authorization"]}, lambda token, expiry: json.dumps(
            {"AccessKeyId": KEY, "SecretAccessKey": SECRET, "Token": token, "Expiration": expiry}).replace("/", "\\/"))

    do_POST, do_GET = assume_role, get_credentials

    def log_message(self, *_):
        pass


class Issuer(ThreadingHTTPServer):
    """Gives out the session token that the store expects. `sources` has the variables that lead here."""

    def __init__(self, store, token_file):
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.token_file = store, token_file
        self.requests, self.refusal, self.lifetime, self.granted = [], None, 3600, 0
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.sources = {
            "sts": {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token_file), "AWS_ENDPOINT_URL_STS": self.url},
            "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": self.url + "/v1/credentials",
                          "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token_file)}}

    def rotate(self, identity):
        self.token_file.with_suffix(".new").write_text(identity + "\n")
        self.token_file.with_suffix(".new").rename(self.token_file)


@pytest.fixture
def issuer(store, tmp_path):
    with Issuer(store, tmp_path / "token") as made:
        made.rotate("a.b+c")
        threading.Thread(target=made.serve_forever, args=(0.02,), daemon=True).start()
        yield made
        made.shutdown()


@pytest.fixture
def check(store, tmp_path):
    """Runs bulkheadd --check with these variables, and returns its errors."""
    def run(variables, *options, code=0):
        done = subprocess.run([BIN / "bulkheadd", "--check", "--dir", tmp_path, "--archive", BUCKET, "--archive-endpoint",
                               store.url, *options], env={**os.environ, "HOME": str(tmp_path), **variables},
                              capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode == code and SECRET not in done.stderr and "a.b+c" not in done.stderr, done
        return done.stderr
    return run


def test_requests_for_a_role(check, store, issuer):
    store.token = "t+/=" * 500
    check(issuer.sources["sts"])
    check({**issuer.sources["container"], "AWS_CONTAINER_AUTHORIZATION_TOKEN": "the file comes first"})
    assert "set AWS_CONTAINER_SERVICE_ENDPOINT too" in check({"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/v2/id"}, code=78)
    check({"AWS_CONTAINER_SERVICE_ENDPOINT": issuer.url + "/", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/v2/id",
           "AWS_CONTAINER_AUTHORIZATION_TOKEN": "Basic x"})
    assert issuer.requests == [{"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE,
                                "RoleSessionName": "bulkhead", "WebIdentityToken": "a.b+c"},
                               {"path": "/v1/credentials", "token": "a.b+c"}, {"path": "/v2/id", "token": "Basic x"}]


def test_order_of_the_sources(check, issuer, tmp_path):
    sts, container = issuer.sources.values()
    assert "no S3 credentials" in check({}, code=78)
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws/credentials").write_text(f"[work]\n{GOOD}")
    assert "no S3 credentials" in check({}, code=78), "another tool's profile is not used"
    check({**container, "AWS_PROFILE": "work"})
    assert "no profile [home]" in check({**container, "AWS_PROFILE": "home"}, code=78)
    (tmp_path / ".aws/credentials").write_text(f"[default]\n{BAD}")
    assert "403" in check(container, code=78)
    (tmp_path / "keys").write_text(f"[default]\n{GOOD}".replace(" = ", ": "))
    check({"AWS_SHARED_CREDENTIALS_FILE": "~/keys"})
    check({**sts, **STRICT_KEYS})
    assert "no secret access key" in check({**sts, "AWS_ACCESS_KEY_ID": KEY}, code=78)
    as_on_eks = {name: value for name, value in sts.items() if name != "AWS_ENDPOINT_URL_STS"} | {"AWS_REGION": "eu-west-1"}
    assert "AWS_ENDPOINT_URL_STS=https://sts.eu-west-1.amazonaws.com " in check(as_on_eks, code=78)
    assert not issuer.requests
    check(sts)
    assert len(issuer.requests) == 1


def test_region(check, store, tmp_path):
    (tmp_path / "own.conf").write_text("[server]\narchive-region = ap-south-1\n")
    both = {"AWS_REGION": "eu-central-1", "AWS_DEFAULT_REGION": "eu-west-1"}
    for variables, options, region in (({}, (), "us-east-1"), (both, (), "eu-central-1"),
                                       ({**both, "AWS_REGION": ""}, (), "eu-west-1"),
                                       (both, ("--archive-region", "us-east-1"), "us-east-1"),
                                       (both, ("--config", str(tmp_path / "own.conf")), "ap-south-1"),
                                       ({**both, "BULKHEAD_ARCHIVE_REGION": "auto"}, (), "auto")):
        check({**STRICT_KEYS, **variables}, *options)
        assert store.region == region
    assert "not the name of a region" in check({**STRICT_KEYS, "AWS_REGION": "eu-central-1 "}, code=78)


@pytest.mark.parametrize("source", ["sts", "container"])
def test_failures_are_named(check, issuer, source):
    answers = [(403, "<Error><Code>AccessDenied</Code><Message>no</Message></Error>", "403 AccessDenied: no"),
               (307, "", "credentials: 307"), (200, "{}", "no access key id"), (200, "x" * 100000, "cannot get S3")]
    for status, text, message in answers:
        issuer.refusal = status, text
        assert message in check(issuer.sources[source], code=78)
    issuer.rotate("a\nb")
    assert "one line" in check(issuer.sources[source], code=78)
    issuer.token_file.unlink()
    assert "cannot read the token" in check(issuer.sources[source], code=78)
    assert len(issuer.requests) == len(answers)


def test_keys_are_renewed(make_cluster, store, issuer):
    """Before the store refuses them, with the token file as it is then; and at once when they are revoked."""
    store.token, issuer.lifetime = "first", 1
    node = archiving(make_cluster, store, environment=issuer.sources["sts"])
    await_event("the first keys", lambda: issuer.requests)
    issuer.rotate("next")
    await_event("a renewal", lambda: issuer.requests[-1]["WebIdentityToken"] == "next")
    issuer.lifetime = 3600
    await_event("keys for an hour", lambda: issuer.granted == 3600)
    store.token = "second"
    await_archived(node)
    assert state(node)["failures"] == 0


@pytest.mark.parametrize("line, region", [("", "eu-central-1"), ("archive-region = auto\n", "auto")])
def test_config_get_shows_the_region_in_use(make_cluster, line, region):
    node = make_cluster(1, config="[server]\n" + line, environment={"AWS_REGION": "eu-central-1", "AWS_DEFAULT_REGION": "eu-west-1"})
    node.client().config_rewrite()
    node.ctl("reload")
    assert node.client().config_get("archive-region") == {"archive-region": region}
    assert "eu-central-1" not in (node.directory / "bulkhead.conf").read_text()


@pytest.mark.parametrize("winner", ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "--endpoint"])
def test_the_environment_can_name_the_endpoint(store, winner):
    """Whatever the program chooses, its requests go to the store, which is also its proxy."""
    sources = ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "--endpoint"]
    given = {name: f"{store.url}/{name}" for name in sources[:sources.index(winner) + 1]}
    option = ["--endpoint", given.pop("--endpoint")] if winner == "--endpoint" else []
    paths = []
    store.before_request = lambda _, path: paths.append(path)
    subprocess.run([BIN / "bulkheadctl", "restore", "--from", BUCKET, "--list", "--retries", "0", *option], capture_output=True,
                   env={**STRICT_KEYS, **given, "https_proxy": store.url}, timeout=60, check=False)
    assert paths == [f"/{winner}/b/p/manifest"]
