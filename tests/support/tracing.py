"""A mock OTLP collector."""
import http.server
import json
import re
import threading
import time

import pytest

from harness import await_event

# pylint: disable=redefined-outer-name
SPAN_FIELDS = {"traceId", "spanId", "name", "kind", "startTimeUnixNano", "endTimeUnixNano", "attributes"}


def attributes(owner):
    found = {}
    for item in owner["attributes"]:
        ((kind, value),) = item["value"].items()
        assert isinstance(value, str)  # 64-bit integers too
        found[item["key"]] = {"stringValue": str, "intValue": int}[kind](value)
    return found


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):  # pylint: disable=invalid-name
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status, headers, answer = self.server.answers.pop(0) if self.server.answers else (200, {}, {})
        self.server.requests.append((self.path, self.headers, body, time.monotonic()))
        self.server.is_open.wait()
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass


class Collector(http.server.ThreadingHTTPServer):
    """Gives the `answers` in turn, and then accepts everything. Answers nothing while `is_open` is clear."""

    def __init__(self, port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.answers, self.requests, self.is_open = [], [], threading.Event()
        self.is_open.set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.is_open.set()
        self.shutdown()
        self.server_close()

    def spans(self, name):
        found = []
        for path, headers, body, _ in list(self.requests):
            assert path == "/v1/traces" and headers["Content-Type"] == "application/json"
            (resource,) = json.loads(body)["resourceSpans"]
            (scope,) = resource["scopeSpans"]
            assert scope["spans"]
            for span in scope["spans"]:
                assert set(span) - {"status"} == SPAN_FIELDS and span["kind"] == 2
                assert re.fullmatch("[0-9a-f]{32} [0-9a-f]{16}", f"{span['traceId']} {span['spanId']}")
                assert span["startTimeUnixNano"].isdigit() and span["endTimeUnixNano"].isdigit()
                if span["name"] == name:
                    found.append({**span, **attributes(span), **attributes(resource["resource"])})
        return found

    def await_span(self, name):
        return await_event(f"a span of {name}", lambda: self.spans(name))[0]


@pytest.fixture
def collector():
    with Collector() as made:
        yield made


def tracing(make_cluster, url, **settings):
    return make_cluster(otlp_endpoint=url, environment={"no_proxy": "127.0.0.1"}, **{"slowlog_log_slower_than": -1, **settings})
