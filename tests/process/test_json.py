"""Random JSON commands agree with json_model.py, through killed workers, checkpoints, restarts and replication."""
import contextlib

import pytest

import harness
from json_model import ERROR, Model, dumps
from slots import Connection, ReplyError

ROUNDS, COMMANDS = harness.long_or_short(300, 6), 300


def make_model(**options):
    return Model(harness.seeded(), [f"doc:{i}" for i in range(4)], **options)


def run_commands(node, model, in_flight=lambda: None):
    commands = [model.command() for _ in range(COMMANDS)]
    with contextlib.closing(Connection(node.port)) as wire:
        for i, (words, _) in enumerate(commands):
            wire.send(*words)
            if i == COMMANDS // 2:
                in_flight()
        for words, expected in commands:
            reply = wire.read()
            assert (ERROR if isinstance(reply, ReplyError) else reply) == expected, (words, reply)


def has_documents(node, model):
    with contextlib.closing(Connection(node.port)) as wire:
        return wire("JSON.MGET", *model.keys, ".") == [dumps(model.documents[key]) if key in model.documents else None
                                                       for key in model.keys]


def test_through_kills_and_restarts(make_cluster):
    node, model = make_cluster(appendonly="yes"), make_model()
    for number in range(ROUNDS):
        if number % 3 == 1:
            run_commands(node, model, node.client().save)
        else:
            run_commands(node, model, lambda shard=number % 2: node.await_successor(node.kill("worker", shard)[0]))
        if number % 2 == 0:
            assert node.stop() == 0
            node.start_again()
        assert has_documents(node, model)


def test_members_take_turns(make_mesh):
    mesh, model = make_mesh([1, 2]), make_model(keeps_empty_roots=True)
    for number in range(ROUNDS):
        run_commands(mesh[number % 2], model)
        mesh[number % 2].redis.set("fence", number)
        harness.await_event("both nodes have the documents", lambda: all(has_documents(node, model) for node in mesh), every=0.05)
        assert mesh[number % 2].redis.wait(1, 50000) == 1


@pytest.mark.parametrize("writers, rest", [("any", b"{}"), ("primary", None)])
def test_an_emptied_root_stays_only_with_several_writers(make_mesh, writers, rest):
    node, = make_mesh([1], writers=writers)
    with contextlib.closing(Connection(node.port)) as wire:
        def create():
            wire.send("JSON.SET", "k", "$", '{"a":1}')
            return not isinstance(wire.read(), ReplyError)

        harness.await_event("the node takes writes", create, every=0.05)
        assert wire("JSON.DEL", "k", "$.a") == 1
        assert wire("JSON.GET", "k") == rest
