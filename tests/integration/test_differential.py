"""Random commands against redis-server: every reply of one shard and of four must be Redis' reply, byte by
byte but for the differences that differential.py names.

Debian's Redis 7.0 does not know what is newer, and answers some things in another way. So there are shorter runs against
Redis 7.4 and 8.8, if scripts/newer-redis can get them; BULKHEAD_REFERENCE=PATH names any other from 7.0 on for the first run. A
newer one is also asked for what it knows, and no excuse is made for what only 7.0 does.

Half of the sequences are asked in RESP3. In the test command always the same 10,000 commands at most, fewer if 20
seconds are over; 10 minutes with BULKHEAD_LONG=1 (scripts/test-long tests/integration/test_differential.py), or as many
seconds as BULKHEAD_FUZZ_SECONDS says. A failure prints the seed and the shortest sequence that still differs;
BULKHEAD_SEED=… runs the same commands again.
"""
import os
import random
import time

import pytest

import differential
from differential import Lane, Trouble, shrink_lines, shrink_list, shrink_words
from grammar import Grammar
from prerequisites import unavailable
from servers import IS_LONG, NEWER_SERVER, environment_seed
from support.imports import program_of
from support.lanes import BATCHES, SEQUENCE_MAX, report

IS_SEARCH = IS_LONG or "BULKHEAD_FUZZ_SECONDS" in os.environ
SECONDS = float(os.environ.get("BULKHEAD_FUZZ_SECONDS", 600 if IS_LONG else 20))
COMMANDS_MIN = 1000  # however slow the machine is
COMMANDS_MAX = float("inf") if IS_SEARCH else 10000  # a faster machine must not find what another one does not
NEWER_SECONDS, NEWER_COMMANDS_MAX = (SECONDS, COMMANDS_MAX) if IS_SEARCH else (10, 8000)


def lanes_to(pool, reference, kinds):
    made = [Lane(pool.get(reference), "redis")] + [Lane(pool.get(kind), kind) for kind in kinds]
    yield made
    for lane in made:
        lane.end()
    for kind in [reference, *kinds]:
        pool.check(kind, True)


@pytest.fixture
def lanes(pool):
    yield from lanes_to(pool, "redis", ["one_shard", "four_shards"])


@pytest.fixture
def newer_lanes(pool):
    if not NEWER_SERVER.exists():
        unavailable("Redis 7.4 is missing: scripts/newer-redis installs it with micromamba")
    yield from lanes_to(pool, "newer_redis", ["four_shards"])


def compare(lanes, seconds, commands_max):
    seed = environment_seed()
    rng = random.Random(seed)
    grammar = Grammar(rng, lanes[0].known_commands())
    deadline = time.monotonic() + seconds
    sequences = count = 0
    while count < COMMANDS_MIN or (count < commands_max and time.monotonic() < deadline):
        commands = grammar.sequence(rng.randint(1, SEQUENCE_MAX))
        if rng.random() < 0.5:
            commands.insert(0, [b"hello", b"3"])
        batch = rng.choice(BATCHES)
        try:
            differential.run(lanes, commands, batch)
        except Trouble as trouble:
            pytest.fail(report(lanes, seed, commands, batch, trouble), pytrace=False)
        sequences += 1
        count += len(commands)
    print(f"{count} commands in {sequences} sequences")


def test_random_commands_answer_as_redis_does(lanes):
    compare(lanes, SECONDS, COMMANDS_MAX)


def test_random_commands_answer_as_redis_7_4_does(newer_lanes):
    compare(newer_lanes, NEWER_SECONDS, NEWER_COMMANDS_MAX)


def test_random_commands_answer_as_redis_8_8_does(start):
    latest = [Lane(start("redis", program=program_of("redis-8.8")), "redis"), Lane(start("four_shards"), "four_shards")]
    compare(latest, NEWER_SECONDS, NEWER_COMMANDS_MAX)


def test_the_shrinker_finds_the_shortest_sequence():
    """The helper itself: only SET x, then APPEND x with a value that contains a z, fails."""
    rng = random.Random(5)
    commands = [[b"get", b"%d" % rng.randrange(99)] for _ in range(60)]
    commands.insert(17, [b"set", b"x", b"some value"])
    commands.insert(40, [b"append", b"x", b"long before z and after", *[b"more"] * 3000])

    def fails(attempt):
        is_set = False
        for words in attempt:
            if words[:2] == [b"set", b"x"]:
                is_set = True
            if words[:2] == [b"append", b"x"] and is_set and b"z" in b"".join(words[2:3]):
                return True
        return False

    fewer = shrink_words(shrink_lines(shrink_list(commands, fails), fails), fails)
    assert fewer == [[b"set", b"x", b"1"], [b"append", b"x", b"z"]]


def test_a_wrong_reply_is_seen(peer):
    """The comparison itself: a server that is never told of one command answers otherwise."""
    honest, forgetful = Lane(peer, "redis"), Lane(peer, "forgetful")
    send = differential.Connection.send_raw
    # Both lanes talk to one server in different databases, so that only what is forgotten differs.
    honest.begin()
    forgetful.begin()
    try:
        forgetful.wire("SELECT", 9)
        commands = [[b"set", b"k", b"1"], [b"incr", b"k"], [b"get", b"k"]]
        differential._run_batch([honest, forgetful], commands, 0)  # pylint: disable=protected-access
        forgetful.wire.send_raw = lambda data: send(
            forgetful.wire, data.replace(b"$4\r\nincr", b"$3\r\nget"))
        with pytest.raises(Trouble) as e:
            differential._run_batch([honest, forgetful], commands, 0)  # pylint: disable=protected-access
        assert e.value.index == 1
    finally:
        honest.end()
        forgetful.end()
