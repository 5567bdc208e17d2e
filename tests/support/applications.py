"""What the tests with real queue libraries need from the machine."""
import subprocess

import pytest

import harness
from applications import hosts
from monitoring import program
from prerequisites import unavailable

WAYS = ["sentinel", "primary-port", "haproxy"]


def provide(*command):
    done = subprocess.run(command, cwd=harness.TOP, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        unavailable(f"{' '.join(command)} failed: {' '.join(done.stdout.split())[-300:]}")


@pytest.fixture(scope="module")
def applications():
    for name in ("celery", "haproxy", "ip", "node", "sidekiq"):
        program(name)
    provide(*hosts.ISOLATED, "ip", "link", "add", "type", "veth")
    provide("scripts/deps", "--npm")
