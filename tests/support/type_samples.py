"""A value of each type, and commands that add to it and read it."""
import collections
import re

import harness

# {folder: the reply to TYPE}, from the lowest rank to the highest
TYPES = dict(re.findall(r'^TYPE\(\d+, *\w+, *(\w+), *"(.+?)"', (harness.TOP / "src/types/types.def").read_text(), re.M))
COUNT, WIDTH = 1500, 200  # several pieces of a checkpoint or state sync
# add(i) is the command that adds element i, without its key. find(client, key) returns the i that the value has.
# `create` is a command that must come first. Without `merges`, one side's concurrent additions win.
Sample = collections.namedtuple("Sample", "add find create merges", defaults=[None, True])


def text(i):
    return f"<{i}>".ljust(WIDTH, ".")


def listed_by(name, *rest):
    return lambda client, key: set(map(int, re.findall(r"<(\d+)>", repr(client.execute_command(name, key, *rest)))))


def confirmed_by(name):
    return lambda client, key: {i for i, found in enumerate(client.execute_command(name, key, *range(COUNT + 2))) if found}


SAMPLES = {
    "string": Sample(lambda i: ("SETRANGE", i * WIDTH, text(i)), listed_by("GET")),
    "list": Sample(lambda i: ("RPUSH", text(i)), listed_by("LRANGE", 0, -1)),
    "set": Sample(lambda i: ("SADD", text(i)), listed_by("SMEMBERS")),
    "zset": Sample(lambda i: ("ZADD", i, text(i)), listed_by("ZRANGE", 0, -1)),
    "hash": Sample(lambda i: ("HSET", i, text(i)), listed_by("HVALS")),
    "stream": Sample(lambda i: ("XADD", "*", "f", text(i)), listed_by("XRANGE", "-", "+")),
    "json": Sample(lambda i: ("JSON.SET", f"m{i}", f'"{text(i)}"'), listed_by("JSON.GET"), ("JSON.SET", "$", "{}")),
    "bloom": Sample(lambda i: ("BF.ADD", i), confirmed_by("BF.MEXISTS"), ("BF.RESERVE", 1e-6, 100, "EXPANSION", 700)),
    "cuckoo": Sample(lambda i: ("CF.ADD", i), confirmed_by("CF.MEXISTS"), ("CF.RESERVE", 250000), merges=False),
    "cms": Sample(lambda i: ("CMS.INCRBY", i, 1), confirmed_by("CMS.QUERY"), ("CMS.INITBYDIM", 20000, 4)),
    "topk": Sample(lambda i: ("TOPK.ADD", i), confirmed_by("TOPK.QUERY"), ("TOPK.RESERVE", 2000, 8000, 4, 0.9), merges=False),
}


def add(client, kind, numbers, *keys):
    pipe = client.pipeline(transaction=False)
    for key in keys:
        if (create := SAMPLES[kind].create) and client.type(key) == "none":
            pipe.execute_command(create[0], key, *create[1:])
    for name, *rest in map(SAMPLES[kind].add, numbers):
        for key in keys:
            pipe.execute_command(name, key, *rest)
    pipe.execute()


def holds(client, kind, key, numbers):
    return client.type(key) == TYPES[kind] and SAMPLES[kind].find(client, key) == numbers
