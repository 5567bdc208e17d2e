"""Runs one sequence of commands on several servers, compares the bytes of the replies, and makes a failing
sequence as short as it can.

Legitimate differences, all of them decided in same_reply():

- TTL, PTTL, EXPIRETIME, PEXPIRETIME and their kin for fields: the servers run the command at different moments.
- SCAN: cursors are the server's own; what whole scans return is compared at the end of each sequence.
- KEYS: the order of keys is nobody's promise. RANDOMKEY: any key is right.
- OBJECT REFCOUNT, OBJECT IDLETIME: Redis shares small integers, so they show other keys' uses.
- HGETALL, HKEYS, HVALS: the order of fields is nobody's promise. HRANDFIELD: any field is right. HSCAN: like SCAN.
- OBJECT ENCODING: a hash none of whose fields expires any more is a "listpack" again, and a command with many arguments
  does not make a collection large that comes out small. Redis does not count the headers of pushed elements, so its list
  may pass the limit as a "listpack".
- CLIENT KILL: takes several IDs, as in Valkey.
- MEMORY USAGE: layouts differ; both must find the key or not.
- HELLO: version, id, modules. CLIENT ID.
- Sets: the order of members is nobody's promise. SPOP, SRANDMEMBER: any members are right. SSCAN: as SCAN.
- SORT: see grammar_sort.py.
- HELP: the wording is each server's own.
- PFDEBUG: Redis shows a damaged HyperLogLog as far as it goes; here it is refused, as by other commands.
- DUMP: the same value may be compressed differently; what it holds must be the same.
- Streams: see differential_streams.py.
- What Redis changed after 7.0 or 7.4: see differential_old.py and differential_new.py.
"""
import contextlib
import re
import socket
import time

import differential_new
import differential_old
import grammar_sort
import rdb
from differential_streams import STREAM_CONTAINERS, STREAM_JUDGES, STRICT_STREAM_JUDGES
from grammar_script import called
from wire import Closed, Connection, ReplyError, encode, parse

NO_REPLY = b"no reply: "
TIMEOUT = 60.0
ARGUMENTS_FEW = 8  # of longer commands the shrinker leaves out arguments

CONTAINERS = (b"client", b"object", b"config", b"memory", b"command")
CONTAINERS += STREAM_CONTAINERS
END_DBS = (b"0", b"1", b"15")


class Trouble(Exception):
    """Two servers disagree, or one does not answer."""

    def __init__(self, index, words, expected, got, name):
        super().__init__(f"command {index} {show(words)}: redis {clip(expected)}, {name} {clip(got)}")
        self.index, self.words, self.got = index, words, got
        self.what = words[:2] if words[0] in CONTAINERS else words[:1]


def clip(value, limit=300):
    text = repr(value)
    return text if len(text) <= limit else f"{text[:limit]}… ({len(value)} long)"


def show(words):
    """A command as redis-cli and MONITOR write it."""
    out = []
    for word in words:
        text = "".join(chr(b) if 32 <= b < 127 and b not in b"\"\\" else f"\\x{b:02x}" for b in word)
        out.append(f'"{text}"')
    return " ".join(out)


# ---- comparing -----------------------------------------------------------------------------------


def _both(a, b, kind):
    return isinstance(a, kind) and isinstance(b, kind)


def _near(tolerance):
    def judge(a, b):
        return _both(a, b, int) and a >= 0 and b >= 0 and abs(a - b) <= tolerance
    return judge


def _same_members(a, b):
    return _both(a, b, list) and sorted(a) == sorted(b)


def _both_found(a, b):
    return a is not None and b is not None and not isinstance(a, ReplyError) and \
        not isinstance(b, ReplyError)


def _same_dump(a, b):
    return _both(a, b, bytes) and rdb.read_value(a) == rdb.read_value(b)


def _same_pairs(a, b):
    """A hash, in whatever order, as a list or a map."""
    if _both(a, b, list):
        a, b = (sorted(zip(x[::2], x[1::2])) for x in (a, b))
    return a == b


def _same_random(a, b):
    """Random members or fields: as many, or one each."""
    if isinstance(a, list):
        return _both(a, b, list) and len(a) == len(b)
    return _both_found(a, b)


# What 7.0 does not do.
LARGER_ENCODINGS = ((b"listpackex", b"listpack"), (b"skiplist", b"listpack"), (b"hashtable", b"listpack"))


def _same_encoding(a, b):
    return (a, b) in LARGER_ENCODINGS or (a, b) == (b"listpack", b"quicklist")


def _same_hello(a, b):
    if _both(a, b, list):
        a, b = (dict(zip(x[::2], [str(v) for v in x[1::2]])) for x in (a, b))
    if not _both(a, b, dict):
        return False
    a, b = ({k: v for k, v in x.items() if k not in (b"version", b"id", b"modules")} for x in (a, b))
    return a == b


def _same_form(a, b):
    return _both(a, b, list) and [type(x) for x in a] == [type(x) for x in b]


def _is_refused_here(_, b):
    return isinstance(b, ReplyError) and b.args[0].startswith("INVALIDOBJ")


def _same_help(a, b):
    return _both(a, b, list) and len(a) > 1 and len(b) > 1


def _near_each(tolerance):
    """An array with a time for each field; below 0 it says why there is none."""
    def judge(a, b):
        return _both(a, b, list) and len(a) == len(b) and all(x == y or _near(tolerance)(x, y) for x, y in zip(a, b))
    return judge


JUDGES = {
    b"httl": _near_each(60), b"hpttl": _near_each(60000),
    b"hexpiretime": _near_each(60), b"hpexpiretime": _near_each(60000),
    b"ttl": _near(60), b"pttl": _near(60000), b"expiretime": _near(60), b"pexpiretime": _near(60000),
    b"keys": _same_members, b"randomkey": _both_found, b"hello": _same_hello, b"dump": _same_dump,
    b"object encoding": _same_encoding, b"object refcount": _both_found, b"object idletime": _both_found,
    b"memory usage": _both_found, b"pfdebug": _is_refused_here,
    b"object help": _same_help, b"scan": _same_form, b"client id": _both_found,
    b"hgetall": _same_pairs, b"hkeys": _same_members, b"hvals": _same_members, b"hrandfield": _same_random,
    b"hscan": _same_form,
    b"zrandmember": _same_random, b"zscan": _same_form,
    b"smembers": _same_members, b"spop": _same_members,
    b"sinter": _same_members, b"sunion": _same_members, b"sdiff": _same_members,
    b"srandmember": _same_random, b"sscan": _same_form,
}


def _finds_other_keys(words, b):
    """Of a command that is none, COMMAND GETKEYS finds keys by another rule than that by which Redis would run it: XREAD
    COUNT STREAMS …, or 01, 1e3 or 2^32 + 1 for a number of keys."""
    words = [word.lower() for word in words]
    return words[0] == b"command" and words[1:2] in ([b"getkeys"], [b"getkeysandflags"]) and \
        (words[2:3] in ([b"xread"], [b"xreadgroup"]) or any(re.fullmatch(rb"0\d+", word) for word in words[3:]) or
         str(b).startswith("ERR Invalid arguments") and any(re.match(rb"[ +]\d|\d+\D|-?\d{10}", word) for word in words[3:5]))


def _is_odd_cursor(words, b):
    """A number with blanks in front, or one below -2^63, which Redis takes modulo 2^64."""
    name = words[0].lower()
    cursor = words[1 if name == b"scan" else 2:][:1]
    return name.endswith(b"scan") and str(b).startswith("ERR invalid cursor") and \
        any(re.fullmatch(rb"\s+[+-]?\d+|-\d{19,}", word) for word in cursor)


def _is_stale_errno(words, a, b):
    """Redis' SORT does not clear errno before strtod(), so after some number out of range it refuses others too."""
    return words[0].lower() in (b"sort", b"sort_ro") and "can't be converted" in str(a) and isinstance(b, list)


def _kills_several_ids(words, a, b):
    return [word.lower() for word in words[:3]] == [b"client", b"kill", b"id"] and len(words) > 4 and \
        words[4].isdigit() and str(a) == "ERR syntax error" and b == 0


def judge_of(words, is_strict):
    words = called(words)
    name = words[0].lower()
    if name in CONTAINERS and len(words) > 1:
        name += b" " + words[1].lower()
    return JUDGES.get(name) or (STRICT_STREAM_JUDGES if is_strict else STREAM_JUDGES).get(name)


def may_differ(words, a, b, version):
    """Are these two replies, which are not the same, both right, if the first one is of this version of Redis?"""
    is_old, is_new = version < differential_old.FIRST_WITHOUT, version >= differential_new.FIRST_WITH
    if is_old and differential_old.may_differ(words, a, b):
        return True
    words = called(words)
    if is_new and differential_new.may_differ(words, a, b, version):
        return True
    if _is_odd_cursor(words, b) or _finds_other_keys(words, b) or _is_stale_errno(words, a, b) or \
            _kills_several_ids(words, a, b):
        return True
    if words[0].lower() in (b"sort", b"sort_ro"):
        return grammar_sort.same_sort(words, a, b)
    if words[0].lower() == b"object" and grammar_sort.same_encoding(words, a, b):
        return True
    judge = judge_of(words, not is_old and not is_new)
    return judge is not None and bool(judge(a, b))


def in_our_words(words, reply, version):
    """The bytes of a reply of this version of Redis as 7.4 words it."""
    if version >= differential_new.FIRST_WITH:
        return differential_new.as_older(reply)
    return differential_old.as_newer(words, reply) if version < differential_old.FIRST_WITHOUT else reply


def same_reply(words, expected, got, version=(7, 0)):
    """Are these two replies, as bytes, both right?"""
    if expected.startswith(NO_REPLY) or got.startswith(NO_REPLY):
        return got == expected
    return got in (expected, in_our_words(words, expected, version)) or \
        may_differ(words, parse(expected)[0], parse(got)[0], version)


def same_transaction(queue, expected, got, version):
    """The replies to the queued commands, each judged as if it stood alone."""
    a, b = parse(expected)[0], parse(got)[0]
    if not (_both(a, b, list) and len(a) == len(b) == len(queue)):
        return False
    for words, one, other in zip(queue, a, b):
        ours = in_our_words(words, b"-%s\r\n" % str(one).encode(), version).decode()[1:-2]
        if str(other) not in (str(one), ours) and not may_differ(words, one, other, version):
            return False
    return True


# ---- running -------------------------------------------------------------------------------------


class Lane:
    """A server's side of a comparison."""

    def __init__(self, server, name):
        self.server = server
        self.name = name
        self.wire = None
        self.queue = []  # commands after MULTI

    def begin(self):
        """An empty server and a fresh connection."""
        self.end()
        self.queue = []
        self.wire = Connection(self.server.port, timeout=TIMEOUT)
        assert self.wire("FLUSHALL") == "OK"

    def known_commands(self):
        """Names; none of a Redis that is older than what Bulkhead speaks."""
        if self.server.version < differential_old.FIRST_WITHOUT:
            return ()
        self.begin()
        return {name.decode() for name in self.wire("COMMAND", "LIST")}

    def end(self):
        if self.wire:
            self.wire.close()
            self.wire = None

    def reply(self):
        try:
            return self.wire.raw()
        except (Closed, socket.timeout) as e:
            return NO_REPLY + type(e).__name__.encode()


class PartialChange(Exception):
    """All servers have refused a PFADD to a damaged HyperLogLog, but Redis keeps what it had added until then."""


def _has_pfadd(words):
    return any(word.lower() == b"pfadd" for word in words)


def _adds_to_damaged_hyperloglog(trouble, commands):
    """If the last opcode is cut short, Redis' PFADD reads past the end of the value and changes it."""
    def mentions(words, names):
        return any(word.lower() in names and key in words for word in words)

    names = [word.lower() for word in trouble.words[:-1]]
    if b"pfadd" not in names or not trouble.got.startswith(b"-INVALIDOBJ"):
        return False
    key = trouble.words[names.index(b"pfadd") + 1]
    return any(mentions(words, (b"setrange", b"setbit", b"bitfield")) for words in commands[:trouble.index])


def run(lanes, commands, batch):
    """Sends them in batches of `batch`, then compares what is stored; raises Trouble."""
    for lane in lanes:
        lane.begin()
    for at in range(0, len(commands), batch):
        try:
            _run_batch(lanes, commands[at:at + batch], at)
        except PartialChange:
            return  # the values differ from here on
        except Trouble as trouble:
            if _adds_to_damaged_hyperloglog(trouble, commands):
                return  # likewise
            raise
    _compare_ends(lanes, commands)


def _run_batch(lanes, commands, at):
    payload = b"".join(encode(*words) for words in commands)
    for lane in lanes:
        lane.wire.send_raw(payload)
    replies = [[lane.reply() for _ in commands] for lane in lanes]
    queue, version = lanes[0].queue, lanes[0].server.version
    for i, words in enumerate(commands):
        expected = replies[0][i]
        is_exec = words[0].lower() == b"exec"
        for lane, got in zip(lanes[1:], replies[1:]):
            if not same_reply(words, expected, got[i], version) and \
                    not (is_exec and same_transaction(queue, expected, got[i], version)):
                raise Trouble(at + i, words, expected, got[i], lane.name)
        if b"-INVALIDOBJ" in expected and any(_has_pfadd(sent) for sent in [words, *(queue if is_exec else ())]):
            raise PartialChange
        if expected == b"+QUEUED\r\n":
            queue.append(words)
        elif is_exec or words[0].lower() in (b"multi", b"discard", b"reset"):
            queue.clear()


def all_keys(wire, count=None):
    """What a complete SCAN returns."""
    cursor, found = b"0", []
    while True:
        cursor, names = wire("SCAN", cursor, *(("COUNT", count) if count else ()))
        found += names
        if cursor == b"0":
            return found


def _looks_at_fields(lane, key):
    """When the fields of a hash expire, if the reference knows that."""
    fields = lane.wire.any("HKEYS", key) if lane.server.version >= (7, 4) else None
    return [[b"hpexpiretime", key, b"fields", b"%d" % len(fields), *fields]] if isinstance(fields, list) and fields else []


def _compare_ends(lanes, commands):
    """The same keys, values, encodings and expiries in each database that was used."""
    for db in END_DBS:
        for lane in lanes:
            lane.wire("RESET")
            lane.wire("SELECT", db)
        scans = [sorted(set(all_keys(lane.wire, 7))) for lane in lanes]
        for lane, keys in zip(lanes[1:], scans[1:]):
            if keys != scans[0]:
                raise Trouble(len(commands), [b"SCAN in db " + db], scans[0], keys, lane.name)
        looks = [[b"dbsize"]]
        for key in scans[0]:
            looks += [[b"get", key], [b"pttl", key], [b"object", b"encoding", key], [b"strlen", key],
                      [b"hgetall", key], [b"lrange", key, b"0", b"-1"], [b"smembers", key],
                      [b"xinfo", b"stream", key, b"full", b"count", b"0"]]
            looks += _looks_at_fields(lanes[0], key)
        try:
            _run_batch(lanes, looks, len(commands))
        except Trouble as e:
            raise Trouble(len(commands), [b"(look at db " + db + b")"], e.args[0], b"", "")


# ---- shrinking -----------------------------------------------------------------------------------


def shrink_list(items, fails):
    """A sublist that still fails, from which no single item can go. `fails` may be slow."""
    size = max(1, len(items) // 2)
    while True:
        at, has_changed = 0, False
        while at < len(items):
            fewer = items[:at] + items[at + size:]
            if fewer and fails(fewer):
                items, has_changed = fewer, True
            else:
                at += size
        if size == 1 and not has_changed:
            return items
        size = max(1, size // 2)


def _simpler(word):
    """Shorter words to try in the place of one."""
    if len(word) > 8:
        yield word[:len(word) // 2]
    if len(word) > 1:
        yield word[:-1]
        yield word[1:]
    if word not in (b"1", b"a", b""):
        yield b"1"
        yield b"a"


def shrink_words(commands, fails):
    """Makes single arguments shorter as long as it still fails."""
    has_changed = True
    while has_changed:
        has_changed = False
        for i, words in enumerate(commands):
            for j in range(1, len(words)):
                for word in _simpler(commands[i][j]):
                    better = list(commands[i])
                    better[j] = word
                    attempt = commands[:i] + [better] + commands[i + 1:]
                    if fails(attempt):
                        commands, has_changed = attempt, True
                        break
    return commands


def shrink_lines(commands, fails):
    """Leaves out arguments of long commands, many at a time."""
    for i, words in enumerate(commands):
        if len(words) > ARGUMENTS_FEW:
            def still_fails(rest, i=i):
                return fails(commands[:i] + [[commands[i][0], *rest]] + commands[i + 1:])
            commands = commands[:i] + [[words[0], *shrink_list(words[1:], still_fails)]] + commands[i + 1:]
    return commands


def shrink(lanes, commands, batch, what, seconds=60):
    """The shortest sequence found in this time that fails at the same command, and its Trouble."""
    last, deadline = [], time.monotonic() + seconds

    def fails(attempt):
        if last and time.monotonic() > deadline:
            return False
        try:
            run(lanes, attempt, batch)
        except Trouble as e:
            if e.what != what:
                return False
            last[:] = [e]
            return True
        return False

    if not fails(commands):
        return commands, None
    for step in (shrink_list, shrink_lines, shrink_words):
        commands = step(commands, fails)
    return commands, last[0]
