"""Following the advice in a log line or an error message."""
import contextlib
import re

import redis

from harness import await_event

KEYS = {f"k{i}": "v" * 100 for i in range(100)}


def advised(text, verb, **placeholders):
    """Returns the words of the last bulkheadctl command in the text that begins with that verb."""
    words = re.findall(rf"bulkheadctl ({verb}(?: (?:--[a-z-]+|\d+|[A-Z]+)\b)*)", text)[-1].split()
    return [str(placeholders.get(word, word)) for word in words]


def await_logged(node, text):
    return await_event(f"the log says {text}", lambda: next((line for line in node.log().splitlines() if text in line), None))


def export_of(make_cluster, path):
    source = make_cluster(shards=1)
    source.client().mset(KEYS)
    source.ctl("export", path)
    return path


def refused_start(node, text):
    """Returns the line that says why."""
    node.expect_errors(text)
    node.launch()
    assert node.process.wait(60) == 78
    return await_logged(node, text)


def attempt(call):
    """Returns None if the command fails."""
    with contextlib.suppress(redis.RedisError):
        return call()
    return None
