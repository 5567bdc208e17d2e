"""Each row of the benchmark's sweep runs without errors, and does its command's work every time."""
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "bench"))
import sweep
import sweep_commands

# These answer 0 although they have done their work.
ANSWER_ZERO = {"hset", "setbit", "object|idletime", "xgroup|delconsumer"}


def replies_to(client, commands):
    pipe = client.pipeline(transaction=False)
    for command in commands:
        pipe.execute_command(*(word.replace(sweep.SAME, b"%012d" % 0) for word in command))
    return pipe.execute()


def test_every_recipe_can_be_repeated_in_every_wrapper(make_cluster, monkeypatch):
    monkeypatch.setattr(sweep, "NUMBERS_MAX", 1)
    client = make_cluster().client(decode_responses=False)
    client.response_callbacks.clear()
    idle = set()
    for name, (fill, commands) in sweep_commands.recipes().items():
        row = sweep.Row(name, "plain", True, 16, 1, 1)
        replies_to(client, sweep.fills(fill, commands, row))
        for wrapper in sweep.WRAPPERS:
            once, request = sweep.wrapped(commands, row._replace(wrapper=wrapper))
            replies_to(client, once + request)
        replies = replies_to(client, sweep.wrapped(commands, row)[1])
        words = name.upper().split("|")
        own = [reply for command, reply in zip(commands, replies) if command[:len(words)] == words][-1]
        if own in (None, 0, [], [0], [-1], [-2], -1, -2):
            idle.add(name)
    assert idle == ANSWER_ZERO
