"""Software that was written for Redis: BullMQ, whose scripts make up the names of most of their keys."""
import json
import os
import subprocess
from pathlib import Path

import pytest
from prerequisites import npm_install

BULLMQ = "bullmq@5.81.6"


@pytest.fixture(scope="session")
def modules():
    return npm_install(BULLMQ)


@pytest.mark.real_time("programs")
@pytest.mark.parametrize("colocate", ["default", "none"])
def test_bullmq(make_cluster, modules, colocate):
    """A worker dies in the middle. Each job is done once, and no client hears of it."""
    cluster = make_cluster(shards=4, proxies=2, colocate=colocate)
    program = ["timeout", "120", "node", Path(__file__).with_name("job_queue.js"), str(cluster.port)]
    with subprocess.Popen(program, text=True, stdout=subprocess.PIPE,
                          env={**os.environ, "JOB_QUEUE_MODULES": f"{modules}/"}) as jobs:
        assert jobs.stdout.readline() == "half\n"
        slot, _ = cluster.kill("worker", *cluster.shards_of("bull:work"))
        report = json.loads(jobs.stdout.readline())
    cluster.await_successor(slot)
    assert report == {"done": {"simple": 25, "late": 25, "urgent": 25, "fails once": 25, "parent": 10, "child": 30},
                      "completed": 140, "others": 0, "complaints": []}
