"""Clients of admin-port: plain HTTP, Prometheus' text format, and headless Chromium."""
import base64
import contextlib
import fcntl
import http.client
import itertools
import json
import os
import re
import select
import shutil
import subprocess

from prerequisites import unavailable

# Without these, Chromium contacts its vendor's servers.
CHROMIUM_FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
                  "--disable-component-update", "--disable-sync", "--no-proxy-server",
                  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


def request(node, path, method="GET", body=None, host="127.0.0.1"):
    """(status, text, headers)"""
    with contextlib.closing(http.client.HTTPConnection(host, node.settings["admin_port"], timeout=60)) as connection:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode(), response.headers


def parse(text):
    """{'shard_keys{shard="0"}': 3.0, …}"""
    lines = [line.rpartition(" ") for line in text.splitlines() if line.startswith("bulkhead_")]
    samples = {series.removeprefix("bulkhead_"): float(value) for series, _, value in lines}
    assert len(samples) == len(lines), "a series occurs twice"
    return samples


def scrape(node):
    """Empty if the supervisor was too slow."""
    return parse(request(node, "/metrics")[1])


def monitor_pid(node, mode):
    found = re.search(rf"^ *(\d+)  {mode} ", node.ctl("ps"), re.M)
    return int(found[1]) if found else 0


def program(name):
    return shutil.which(name) or unavailable(f"{name} is not installed")


def promtool(*words, text=None):
    done = subprocess.run([program("promtool"), *map(str, words)], input=text, capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


class Browser:
    """One tab, driven with the DevTools protocol over the pipes on Chromium's descriptors 3 and 4."""

    def __init__(self, profile):
        its_input, self.output = os.pipe()
        self.input, its_output = os.pipe()
        self.received, self.ids, self.events = b"", itertools.count(1), []

        def place_pipes():
            for target, fd in enumerate([fcntl.fcntl(fd, fcntl.F_DUPFD, 5) for fd in (its_input, its_output)], 3):
                os.dup2(fd, target)
        self.process = subprocess.Popen(
            [program("chromium"), *CHROMIUM_FLAGS, "--remote-debugging-pipe", f"--user-data-dir={profile}",
             *(["--no-sandbox"] if os.geteuid() == 0 else []), "about:blank"],
            preexec_fn=place_pipes, close_fds=False, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(its_input)
        os.close(its_output)
        self.session = {}

    def open(self, url):
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        for domain in ("Log", "Runtime", "Network"):
            self.call(f"{domain}.enable")
        self.call("Page.navigate", url=url)

    def _receive(self):
        while b"\0" not in self.received:
            assert select.select([self.input], [], [], 120)[0], "Chromium does not answer"
            data = os.read(self.input, 1 << 20)
            assert data, "Chromium has exited"
            self.received += data
        message, _, self.received = self.received.partition(b"\0")
        return json.loads(message)

    def call(self, method, **params):
        number = next(self.ids)
        os.write(self.output, json.dumps({"id": number, "method": method, "params": params, **self.session}).encode() + b"\0")
        while (message := self._receive()).get("id") != number:
            self.events.append(message)
        assert "result" in message, message
        return message["result"]

    def select(self, selector, expression="e.textContent"):
        """The expression's value for each matching element e."""
        script = f"[...document.querySelectorAll({json.dumps(selector)})].map(e => {expression})"
        return self.call("Runtime.evaluate", expression=script, returnByValue=True)["result"]["value"]

    def rows(self, table):
        """The rows of a table, each as {heading: text}."""
        rows = self.select(f"#{table} tr", "[...e.cells].map(cell => cell.textContent)")
        return [dict(zip(rows[0], row)) for row in rows[1:]]

    def seen(self, method):
        return [event["params"] for event in self.events if event.get("method") == method]

    def screenshot(self, path):
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot", captureBeyondViewport=True)["data"]))

    def close(self):
        """Chromium exits when its pipes close."""
        os.close(self.output)
        os.close(self.input)
        try:
            self.process.wait(60)
        finally:
            self.process.kill()
