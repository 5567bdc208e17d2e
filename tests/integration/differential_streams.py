"""What may differ between replies about streams:

- times: of deliveries and of consumers, compared roughly or not at all;
- the fields about IDMP, and a nacked-count of 0, which Redis 8 shows for streams that do not use them;
- radix-tree-keys and radix-tree-nodes of XINFO STREAM: the layout of memory;
- only if the reference is not Redis 7.4: consumers that were given nothing, as XREADGROUP makes its consumer even if there
  is nothing to read since 7.2; `active-time` and `inactive`, which are newer too; entries-read and lag of groups, which
  since 7.4 are right in front of the first entry, too (test_commands_stream.py), and of which 8 makes no more than there
  are entries.
"""
import re

from wire import ReplyError

IDLE_TOLERANCE_MS = 60000
NOT_COMPARED = re.compile(rb"radix-tree-|idmp-|iids-|pids-")  # Redis 8.6 tells of ids for producers, too


def _map(reply):
    return dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else dict(reply)


def _failed(*replies):
    return any(isinstance(reply, ReplyError) or reply is None for reply in replies)


def _group(reply, is_old):
    group = _map(reply)
    if is_old:
        del group[b"entries-read"], group[b"lag"]
    return group


def _old_groups(reply):
    found = [_group(group, True) for group in reply]
    for group in found:
        del group[b"consumers"]
    return found


def _consumers(reply, is_old=False):
    found = [_map(consumer) for consumer in reply]
    return [(c[b"name"], c[b"pending"]) for c in found if c[b"pending"] > 0 or not is_old]


def _full_group(reply, is_old):
    group = {b"nacked-count": 0, **_group(reply, is_old)}
    group[b"pending"] = [[entry, consumer, count] for entry, consumer, _, count in group[b"pending"]]
    consumers = [_map(c) for c in group[b"consumers"]]
    group[b"consumers"] = [(c[b"name"], c[b"pel-count"], [[p[0], p[2]] for p in c[b"pending"]])
                           for c in consumers if c[b"pel-count"] > 0 or not is_old]
    return group


def _stream(reply, is_old=False):
    stream = {name: value for name, value in _map(reply).items() if not NOT_COMPARED.match(name)}
    if isinstance(stream[b"groups"], list):
        stream[b"groups"] = [_full_group(group, is_old) for group in stream[b"groups"]]
    return stream


def _alike(form):
    return lambda a, b: not _failed(a, b) and form(a) == form(b)


def _same_pending(a, b):
    """The summary is compared as it is; here are lists of entries."""
    if _failed(a, b) or len(a) != len(b) or not all(isinstance(x, list) and len(x) == 4 for x in a + b):
        return False
    return all([x[0], x[1], x[3]] == [y[0], y[1], y[3]] and abs(x[2] - y[2]) <= IDLE_TOLERANCE_MS
               for x, y in zip(a, b))


def _without_idle_times(reply):
    """XREADGROUP CLAIM: only whether an entry was released, which makes it idle since 1970."""
    streams = reply.items() if isinstance(reply, dict) else reply
    return [(name, [[*e[:2], e[2] > 10**12, e[3]] if len(e) == 4 else e for e in entries]) for name, entries in streams]


def _both_numbers(a, b):
    return isinstance(a, int) and isinstance(b, int)


def _same_help(a, b):
    return isinstance(a, list) and isinstance(b, list) and len(a) > 1 and len(b) > 1


STREAM_CONTAINERS = (b"xinfo", b"xgroup")
STRICT_STREAM_JUDGES = {
    b"xinfo consumers": _alike(_consumers), b"xinfo stream": _alike(_stream),
    b"xpending": _same_pending, b"xgroup createconsumer": _both_numbers, b"xinfo help": _same_help,
    b"xgroup help": _same_help, b"xreadgroup": _alike(_without_idle_times),
}
STREAM_JUDGES = {
    **STRICT_STREAM_JUDGES, b"xinfo groups": _alike(_old_groups),
    b"xinfo consumers": _alike(lambda reply: _consumers(reply, True)),
    b"xinfo stream": _alike(lambda reply: _stream(reply, True)),
}
