"""Every command of the groups string, generic, connection and server, in its right and its wrong forms: the
reply of one shard and of four must be redis-server's, byte by byte, in RESP2 and in RESP3.

What is asked stands in reply_cases.py. DIFFERENCES lists what may differ, with the reason; an entry that is
no longer needed fails the test as well. docs/reference/COMPATIBILITY.md tells the same for users. Further lists
apply to one reference only: Redis 7.0 on Debian 12, or 8.0 on Debian 13.
"""
import re
import socket

import pytest

import differential
import differential_new
import differential_old
import rdb
from differential_streams import STREAM_JUDGES
from command_table import module_names, newer_names, table_names
from reply_cases import GROUPS
from servers import REDIS_SERVER, version_of
from wire import Closed, Connection, ReplyError, parse

# Commands that must not answer: nothing is read, so an answer would be taken for the next command's.
SILENT = re.compile(r"client reply (OFF|SKIP)|.* unheard2?")
ESCAPES = {"n": b"\n", "r": b"\r", "t": b"\t", '"': b'"', "\\": b"\\"}


# ---- what may differ -----------------------------------------------------------------------------


def is_answered(a, b):
    """Both are what the command is for, and not an error; the contents are each server's own."""
    return type(a) is type(b) and not isinstance(a, ReplyError)


def is_help(a, b):
    return isinstance(a, list) and isinstance(b, list) and len(b) > 3 and all(isinstance(x, str) for x in b)


def same_members(a, b):
    return isinstance(a, list) and isinstance(b, list) and sorted(a) == sorted(b)


def is_number(_, b):
    return isinstance(b, int)


def is_error(prefix):
    def check(_, b):
        return isinstance(b, ReplyError) and b.args[0].startswith(prefix)
    return check


def is_limit(a, b):
    """The same sentence about another range."""
    return isinstance(a, ReplyError) and isinstance(b, ReplyError) and \
        re.sub(r"\d+ inclusive", "", a.args[0]) == re.sub(r"\d+ inclusive", "", b.args[0])


def is_scan(a, b):
    """A cursor, and keys that Redis finds too; what whole scans return is tested in test_commands_scan.py."""
    return isinstance(b, list) and [type(x) for x in a] == [type(x) for x in b] == [bytes, list] and set(b[1]) <= set(a[1])


def is_members_scan(a, b):
    return isinstance(a, list) and isinstance(b, list) and a[0] == b[0] and sorted(a[1]) == sorted(b[1])


def same_rules(a, b):
    """Users: Redis 7.0 does not always say sanitize-payload, and makes up rules about commands with the same effect."""
    noise = re.compile(r", b'sanitize-payload'| sanitize-payload|(?<=@all)( [+-][^ ')]+)+")
    return noise.sub("", repr(a)) == noise.sub("", repr(b))


def is_nearly(a, b):
    return isinstance(a, int) and isinstance(b, int) and abs(a - b) <= 1


def same_keyspace(a, b):
    """avg_ttl is an estimate of the expiry cycle's; subexpiry came with Redis 7.4."""
    a, b = (re.sub(rb"avg_ttl=\d+", b"", x) for x in (a, b))
    return a in (b, b.replace(b",subexpiry=0", b""))


def same_but_modules(a, b):
    return re.findall(rb"module:name=(\w+),ver=80800,", b) == module_names() and \
        same_keyspace(*(re.sub(rb"module:.*\r\n", b"", x) for x in (a, b)))


def lists_modules(_, b):
    return [module[b"name"] if isinstance(module, dict) else module[1] for module in b] == module_names()


def same_but_footer(a, b):
    return isinstance(a, bytes) and (a, b) == (rdb.seal(a[:-10], 12), rdb.seal(a[:-10]))


def is_refused_by_redis(prefix, ours):
    def check(a, b):
        return isinstance(a, ReplyError) and a.args[0].startswith(prefix) and b == ours
    return check


# A line, what is right instead, and why. Lines are whole lines of reply_cases.py, as patterns.
DIFFERENCES = [
    # Figures and identities of a server.
    ("client (id|info|list|list TYPE normal)", is_answered, "who is connected"),
    ("hello( [23].*)?|hello", differential._same_hello, "version and id"),  # pylint: disable=protected-access
    ("role|time", is_answered, "offset of replication, clock"),
    ("debug digest|debug digest-value k missing", is_answered, "each server's own hash"),
    ("memory (usage k.*|stats|malloc-stats|doctor)", is_answered, "layouts of memory differ"),
    ("latency histogram", is_answered, "times differ"),
    ("latency doctor", is_answered, "each server's own words"),
    (r"\w+ help", is_help, "each server's own words"),
    ("lolwut.*", is_answered, "each server's own picture"),
    ("xinfo stream .*", STREAM_JUDGES[b"xinfo stream"], "times; the layout of memory"),
    ("xinfo consumers .*", STREAM_JUDGES[b"xinfo consumers"], "times; the field inactive of Redis 7.2"),
    # A product that does not fit 64 bits.
    ("bitfield k get i64 #288230376151711744", is_error("ERR bit offset"), "Redis 7.0 computes on modulo 2^64"),
    # Bulkhead's nature.
    ("module (load|loadex|unload) x", is_error("ERR MODULE command not allowed"), "there are none"),
    (r"debug stringmatch-len a\* .bc", is_number, "Redis refuses this form"),
    ("script debug yes", is_error("ERR SCRIPT DEBUG is not supported"), "there is no debugger"),
    ("config set port x", is_error("ERR CONFIG SET failed (possibly related to argument 'port') - can't set "
                                   "immutable config"), "listeners are opened once, by the supervisor"),
    ("config set (slowlog-max-len -1|maxclients 0|proto-max-bulk-len 1)", is_limit,
     "everything that can grow has a limit"),
]


# The same, but only now and then are they seen.
UNSTEADY_DIFFERENCES = [
    ("scan .*", is_scan, "cursors are each server's own"),
    ("sscan k .*", is_members_scan, "members have no order"),
    ("smembers .*|spop .*|srandmember .*|s(inter|union|diff) .*", same_members, "members have no order"),
    (r'"get\\x00" k', is_error("ERR unknown command"), "Redis finds GET when both happen to have one hash bucket"),
    ("xpending s g.*", STREAM_JUDGES[b"xpending"], "milliseconds since a delivery"),
    ("info keyspace|info KEYSPACE modules nothing", same_keyspace, "avg_ttl is an estimate"),
    ("info modules|info KEYSPACE modules nothing", same_but_modules, "each server's built-in modules"),
    ("module list", lists_modules, "each server's built-in modules"),
    ("acl cat", lambda a, b: b[:len(a)] == a, "the categories of modules follow"),
    ("object freq k", is_nearly, "it decays by the minute"),
    ("command list FILTERBY PATTERN .*|acl cat (transaction|scripting)", same_members, "the order says nothing"),
]


# Where Bulkhead answers as Redis 7.4 does, and 7.0 differs.
REDIS_7_0_DIFFERENCES = [
    ("client pause 9223372036854775807", is_error("ERR timeout is out of range"), "so since Redis 7.2"),
    ("config set maxmemory-samples (0|65)", is_limit, "at most 64 since Redis 7.2"),
    ("config set maxmemory-samples 65", is_error("ERR CONFIG SET failed"), "at most 64 since Redis 7.2"),
    ("acl (list|getuser .*)", same_rules, "rules are shown as they were given"),
    (r"bitcount k (0|0 1 2 3|-2 -3 nonsense)", is_error("ERR syntax error"),
     "since Redis 7.2 arguments are judged whether there is a key or not"),
    ('h?scan (h )?(-1|"")', is_error("ERR invalid cursor"), "since then a cursor is a number, and not below 0"),
    ("scan 0 NOVALUES", is_error("ERR NOVALUES option can only be used in HSCAN"), "an option since Redis 7.4"),
    ("xsetid s 3-3", is_error("ERR The ID specified in XSETID is smaller than current"), "an id could be given twice"),
    ("command getkeys(andflags)? (x|get|sort)", is_error("ERR Invalid "), "one word is enough since then"),
]


# Where Redis 8.0 differs from 7.0, and Bulkhead answers as 7.0 does.
REDIS_8_DIFFERENCES = [
    ("dump .*", same_but_footer, "format version 12"),
    ("geopos .*|geo(search|radius) .* withcoord.*", differential_new.same_places, "the shortest text of a coordinate"),
    (r"sort \{t\}n by \{t\}w_\* asc", is_refused_by_redis("ERR One or more scores can't be converted", [b"2", b"3", b"1"]),
     "a weight may not begin with a blank, nor be hexadecimal"),
    (r"eval .*acl_check_cmd\('publish'\).*", is_refused_by_redis("ERR Wrong number of args for redis.acl_check_cmd()", [1, 1]),
     "it checks the arity"),
]


def steady_differences(version):
    return DIFFERENCES + (REDIS_7_0_DIFFERENCES if version < differential_old.FIRST_WITHOUT else []) + \
        (REDIS_8_DIFFERENCES if version >= differential_new.FIRST_WITH else [])


# ---- asking --------------------------------------------------------------------------------------


def split_line(line):
    """The words of a line, as redis-cli reads them."""
    words, at = [], 0
    while at < len(line):
        if line[at] == " ":
            at += 1
            continue
        word, at = _word(line, at)
        words.append(word)
    return words


def _word(line, at):
    end = '"' if line[at] == '"' else " "
    at += end == '"'
    word = b""
    while at < len(line) and line[at] != end:
        if line[at] != "\\":
            word += line[at].encode()
            at += 1
        elif line[at + 1] == "x":
            word += bytes([int(line[at + 2:at + 4], 16)])
            at += 4
        else:
            word += ESCAPES[line[at + 1]]
            at += 2
    return word, at + (end == '"')


def cases_of(text):
    """[[line …] …]"""
    return [[line for line in case.split("\n") if line and not line.startswith("#")]
            for case in text.strip("\n").split("\n\n")]


class Side:
    """One server, asked case by case."""

    def __init__(self, server, settings):
        self.server = server
        self.admin = server.wire()
        self.before = {name: self.admin("CONFIG", "GET", name)[1] for name in settings}
        self.change(settings)
        self.wire = None

    def change(self, settings):
        for name, value in settings.items():
            assert self.admin("CONFIG", "SET", name, value) == "OK"

    def begin(self, resp):
        self.end()
        assert self.admin("FLUSHALL") == "OK"
        self.wire = Connection(self.server.port, timeout=60)
        if resp == 3:
            self.wire.any("HELLO", 3)

    def ask(self, line):
        """The bytes of the reply, or what happened instead."""
        words = split_line(line)
        try:
            self.wire.send(*words)
            return b"+(not read)\r\n" if SILENT.fullmatch(line) else self.wire.raw()
        except (Closed, BrokenPipeError, ConnectionResetError):
            return b"+(closed)\r\n"
        except socket.timeout:
            return b"+(no reply)\r\n"

    def end(self):
        if self.wire:
            self.wire.close()
            self.wire = None

    def restore(self):
        self.end()
        self.change(self.before)


def judge(line, theirs, ours, used, version):
    """None if the reply is right, else what is wrong with it."""
    words = split_line(line)
    if ours in (theirs, differential.in_our_words(words, theirs, version)):
        return None
    a, b = parse(theirs)[0], parse(ours)[0]
    for i, (pattern, check, _) in enumerate(steady_differences(version) + UNSTEADY_DIFFERENCES):
        if re.fullmatch(pattern, line) and check(a, b):
            used.add(i)
            return None
    if words[0].lower() in (b"ttl", b"pttl", b"keys") and differential.same_reply(words, theirs, ours, version):
        return None
    return f"{line}\n    redis {differential.clip(theirs)}\n    ours  {differential.clip(ours)}"


USED = {}


@pytest.mark.parametrize("group", GROUPS)
def test_replies_are_those_of_redis(node, peer, group):
    text, settings = GROUPS[group]
    wrong, used = [], USED.setdefault(group, set())
    theirs, ours = Side(peer, settings), Side(node, settings)
    try:
        for resp in (2, 3):
            for case in cases_of(text):
                theirs.begin(resp)
                ours.begin(resp)
                for line in case:
                    mistake = judge(line, theirs.ask(line), ours.ask(line), used, peer.version)
                    if mistake:
                        wrong.append(f"RESP{resp}: {mistake}")
    finally:
        theirs.restore()
        ours.restore()
    assert not wrong, f"{len(wrong)} differences\n" + "\n".join(wrong)


def test_every_difference_in_the_list_is_one():
    if set(USED) != set(GROUPS):
        pytest.skip("needs all groups")
    used = set().union(*USED.values())
    assert [pattern for i, (pattern, _, _) in enumerate(steady_differences(version_of(REDIS_SERVER))) if i not in used] == []


def test_every_command_is_asked():
    """Each row of the command table, with more than one form of it."""
    asked = {}
    for text, _ in GROUPS.values():
        for case in cases_of(text):
            for line in case:
                words = [w.decode("latin-1").lower() for w in split_line(line)]
                for name in (words[0], "|".join(words[:2])):
                    asked[name] = asked.get(name, 0) + 1
    # Newer than 7.0; what ends a shard, or would fail the commands after it; what is not a command of its own; what
    # can be asked only once; what needs a log (test_commands_save.py).
    exempt = {*newer_names(), "debug|segfault", "debug|panic", "debug|oom", "debug|undo-bytes", "debug|diverge", "debug|delta-bytes",
              "debug|set-disable-deny-scripts", "debug|loadaof", "debug|reload", "bgrewriteaof", "bgsave",
              "lastsave", "save", "sync", "psync"}
    seldom = {"monitor", "config|rewrite", "debug|jmap"}
    for name in sorted(table_names() - exempt):
        if not name.startswith("shard_"):
            assert asked.get(name, 0) >= (1 if name in seldom else 2), name


# Figures of Redis' allocator, of Lua and of tables that are counted as data here.
MEMORY_STATS_ABSENT = {
    b"startup.allocated", b"lua.caches", b"functions.caches", b"db.0",
    b"allocator-fragmentation.ratio", b"allocator-fragmentation.bytes", b"allocator-rss.ratio",
    b"allocator-rss.bytes", b"rss-overhead.ratio", b"rss-overhead.bytes"}
# The same for later figures, by the version of Redis that added them.
NEWER_MEMORY_STATS_ABSENT = {
    (7, 4): {b"allocator.muzzy", b"db.dict.rehashing.count", b"overhead.db.hashtable.lut", b"overhead.db.hashtable.rehashing"},
    (8, 0): {b"replica.fullsync.buffer", b"script.VMs"},
}


def test_memory_stats_has_the_figures_of_redis(node, peer):
    ours, theirs = node.wire(resp=3), peer.wire(resp=3)
    for wire in (ours, theirs):
        wire("SET", "k", "v", "EX", 1000)
    a, b = ours("MEMORY", "STATS"), theirs("MEMORY", "STATS")
    assert set(b) - set(a) == MEMORY_STATS_ABSENT | peer.select(NEWER_MEMORY_STATS_ABSENT)
    assert {k: type(v) for k, v in a.items() if k in b} == {k: type(v) for k, v in b.items() if k in a}


def test_hello_does_all_or_nothing(node):
    """As since Redis 7.2; 7.0 does one thing after the other."""
    wire = node.wire()
    assert wire("CLIENT", "SETNAME", "me") == "OK"
    for words in ["a", "SETNAME", "b c"], ["a", "x"], ["a", "AUTH", "nobody", "x"]:
        assert isinstance(wire.any("HELLO", 3, "SETNAME", *words), ReplyError)
        assert wire("CLIENT", "GETNAME") == b"me"
    wire("HELLO", 2, "AUTH", "nobody", "x", "SETNAME", "a", "AUTH", "default", "x", "SETNAME", "b")
    assert wire("CLIENT", "GETNAME") == b"b"


def test_newer_than_the_reference(node):
    """What Redis 7.2 and 7.4 have and the reference has not: by their documentation."""
    wire = node.wire()
    assert wire("CLIENT", "NO-TOUCH", "on") == "OK" and wire("CLIENT", "NO-TOUCH", "OFF") == "OK"
    assert wire.error("CLIENT", "NO-TOUCH", "x") == "ERR syntax error"
    assert wire.error("CLIENT", "NO-TOUCH").startswith("ERR wrong number of arguments")
    assert wire("CLIENT", "SETINFO", "lib-name", "x") == "OK" and wire("CLIENT", "SETINFO", "LIB-VER", "") == "OK"
    assert wire.error("CLIENT", "SETINFO", "lib-name", "a b") == \
        "ERR lib-name cannot contain spaces, newlines or special characters."
    assert wire.error("CLIENT", "SETINFO", "lib", "a") == "ERR Unrecognized option 'lib'"
    assert wire("CLIENT", "KILL", "MAXAGE", "100000") == 0
    assert wire.error("CLIENT", "KILL", "MAXAGE", "0") == "ERR maxage should be greater than 0"
    assert wire.error("CLIENT", "KILL", "MAXAGE", "x") == "ERR maxage is not an integer or out of range"
    assert wire("CLIENT", "KILL", "MAXAGE", "100000", "SKIPME", "no", "TYPE", "normal") == 0
