"""Neither secrets nor data reach core dumps, logs, or files that other users can read."""
import contextlib
import resource

import pytest
import redis

from harness import await_event


def test_the_core_limit_is_not_raised(make_cluster):
    node = make_cluster(shards=1, rlimits={resource.RLIMIT_CORE: (0, resource.getrlimit(resource.RLIMIT_CORE)[1])})
    assert {resource.prlimit(pid, resource.RLIMIT_CORE)[0] for pid in node.pids().values()} == {0}


@pytest.mark.parametrize("hides", ["no", "yes"])
def test_keys_stay_out_of_the_log_and_of_crash_reports(make_cluster, hides):
    master = make_cluster(shards=1, databases=32)
    master.client().execute_command("EVAL", "redis.call('SELECT', 20) return redis.call('SET', 'patient:4711', 1)", 0)
    node = make_cluster(shards=1, hide_user_data_from_log=hides, enable_debug_command="yes", core_dump="no", appendonly="yes")
    node.expect_errors("SIGSEGV", "WORKERLOST", "quarantine")
    with contextlib.suppress(redis.ResponseError):
        node.client().execute_command("DEBUG", "SEGFAULT")
    node.await_all_up()
    assert ("key '*redacted*'" in node.log()) == ("key '*redacted*'" in node.ctl("crash", "show", "1")) == (hides == "yes")
    node.client().execute_command("REPLICAOF", "127.0.0.1", master.port)
    await_event("the key of a missing database is reported", lambda: "in database 20" in node.log(), every=0.02)
    assert ("patient" in node.log()) == (hides == "no")
    assert node.stop() == 0
