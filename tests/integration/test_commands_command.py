"""COMMAND: for every command that Bulkhead has, what it says of it must be what Redis 7.0 or 8.0 says, but for
the differences that are listed here with their reasons."""
import re

import pytest

from command_table import TYPE_FOLDERS, newer_names, table_names
from support.command_info import FIELDS, by_name, flat
from wire import ReplyError, Set, Status

# Commands and subcommands that came after 7.0, and what is Bulkhead's own.
NEWER = newer_names()
# Commands that have taken more arguments since, or fewer: ZRANK … WITHSCORE, COMMAND GETKEYS PING.
NEWER_ARITY = {"zrank", "zrevrank", "command|getkeys", "command|getkeysandflags"}
# Commands that scripts may call since 7.2.
NEWER_IN_SCRIPTS = {"blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin"}

# What Redis 7.4 says otherwise of commands that 7.0 has, too.
NEWER_ENTRIES = {(name, "tips") for name in (
    "acl|deluser", "acl|save", "acl|setuser", "client|setname", "config|resetstat", "config|rewrite", "latency|reset", "msetnx",
    "randomkey", "scan")}
NEWER_ENTRIES |= {("cluster|shards", "flags"), ("cluster|slots", "flags"), ("sinterstore", "key specifications")}

# What Redis 8.0 says otherwise than 7.4.
WITHOUT_DENYOOM_IN_8 = {"hexpire", "hexpireat", "hpexpire", "hpexpireat"}
NONDETERMINISTIC_IN_8 = {"httl", "hpttl"}
# Key specifications, by index, that a security fix of Redis 8.2.9 marks incomplete. Debian's 8.0.2 includes the fix,
# so the version does not tell. test_cve.py checks that ACLs cover the keys that these specifications miss.
INCOMPLETE_IN_8 = {"georadius": (1, 2), "georadiusbymember": (1, 2), "xread": (0,), "xreadgroup": (0,)}

GROUPS = (b"transactions", b"pubsub", b"string", b"list", b"set", b"hash", b"sorted-set", b"stream", b"bitmap", b"hyperloglog",
          b"geo", b"generic", b"connection", b"server", b"cluster", b"scripting", b"bf", b"cf", b"search", *map(str.encode, TYPE_FOLDERS))

# Redis has one command DEBUG, which looks at its arguments when it runs; here each of its subcommands has a
# row, because they run in different places. Listed because they are there.
OURS = re.compile(r"debug\|")


def theirs_of(peer):
    return by_name(peer.wire()("COMMAND"))


@pytest.fixture
def tables(node, peer):
    return by_name(node.wire()("COMMAND")), theirs_of(peer)


def undo_entry_changes_of_8(name, entry):
    tips, specs = entry[7], entry[8]
    if name in NONDETERMINISTIC_IN_8:
        tips.remove(b"nondeterministic_output")
    if name == "hgetex":
        del specs[0][:2]  # its notes
    for spec in (specs[i] for i in INCOMPLETE_IN_8.get(name, ())):
        if spec[0] == b"notes":
            del spec[:2]
            spec[1].remove("incomplete")


def test_every_known_command_is_described_as_in_redis(tables, peer):
    ours, theirs = tables
    wrong = []
    for name, entry in sorted(ours.items()):
        if name not in theirs:
            continue
        if peer.version >= (8, 0):
            undo_entry_changes_of_8(name, theirs[name])
        for i, field in enumerate(FIELDS):
            a, b = entry[i], theirs[name][i]
            if field in ("flags", "ACL categories", "tips"):
                a, b = flat(a), flat(b)
            if field == "flags" and name in NEWER_IN_SCRIPTS:
                b = flat(set(b) - {"noscript"})
            if field == "flags" and name in WITHOUT_DENYOOM_IN_8 and peer.version < (8, 0):
                b = flat(set(b) - {"denyoom"})
            if field == "key specifications":
                a, b = specifications(a), specifications(b)
            if name == "wait" and field in ("flags", "ACL categories"):
                b = a  # it may wait, and scripts may call it, since 7.2
            is_newer = field == "arity" and name in NEWER_ARITY or (name, field) in NEWER_ENTRIES
            if a != b and not (is_newer and peer.version < (7, 4)):
                wrong.append(f"{name}: {field} is {a}, in Redis {b}")
    assert not wrong, "\n".join(wrong)


def specifications(specs):
    """Of the notes, which are prose, only that there are some."""
    out = []
    for spec in specs:
        pairs = dict(zip(spec[::2], spec[1::2]))
        if b"notes" in pairs:
            assert len(pairs[b"notes"]) > 10
            pairs[b"notes"] = b"prose"
        out.append(tuple((k, flat(v)) for k, v in sorted(pairs.items())))
    return tuple(out)


def test_nothing_is_listed_that_is_not_there(tables):
    ours, theirs = tables
    unknown = {n for n in set(ours) - set(theirs) - NEWER if not OURS.match(n)}
    assert not unknown, unknown


def test_the_reply_has_the_types_of_redis(node, peer):
    """In RESP3, where flags, tips, specifications and subcommands are sets."""
    ours, theirs = node.wire(resp=3), peer.wire(resp=3)
    for name in ("set", "getex", "client|list", "object", "mget", "ping"):
        [a], [b] = (w("COMMAND", "INFO", name) for w in (ours, theirs))
        if name == "object":
            a, b = ([*x[:9], sorted(x[9], key=lambda sub: sub[0])] for x in (a, b))
        assert shape(a) == shape(b), name


def shape(value):
    """Types without contents; of a set its distinct shapes."""
    if isinstance(value, dict):
        return {k: shape(v) for k, v in value.items()}
    if isinstance(value, Set):
        return "set", sorted({repr(shape(v)) for v in value})
    if isinstance(value, list):
        return [shape(v) for v in value]
    return type(value).__name__


def test_subcommands_of_listed_containers(tables):
    """What a container of ours lacks is a decision, and this is the list of them."""
    ours, theirs = tables
    missing = {name for name in theirs if "|" in name and name.split("|")[0] in ours and name not in ours}
    assert missing == set()


def test_count_list_info(node):
    wire = node.wire()
    everything = wire("COMMAND", "LIST")
    assert len(everything) == len(set(everything))
    assert b"client|list" in everything
    listed = [name for name in everything if b"|" not in name]
    assert len(listed) == wire("COMMAND", "COUNT") == len(wire("COMMAND"))
    assert b"get" in listed and b"client" in listed
    assert b"shard_randomkey" not in listed, "an internal command shows"
    assert wire("COMMAND", "INFO", "get", "nothing", "CONFIG|get", "get|x")[1] is None
    infos = wire("COMMAND", "INFO", "get", "nothing", "CONFIG|get", "get|x")
    assert infos[0][0] == b"get" and infos[2][0] == b"config|get" and infos[3] is None
    assert len(wire("COMMAND", "INFO")) == len(listed)
    assert {n.decode() for n in everything} == {
        n for n in table_names() if not n.startswith("shard_")}


def test_list_filters(node, peer):
    for wire in (node.wire(), peer.wire()):
        assert wire("COMMAND", "LIST", "FILTERBY", "PATTERN", "xyz*") == []
        assert set(wire("COMMAND", "LIST", "FILTERBY", "PATTERN", "incr*")) - set(map(str.encode, NEWER)) == {
            b"incr", b"incrby", b"incrbyfloat"}
        connection = wire("COMMAND", "LIST", "FILTERBY", "ACLCAT", "connection")
        assert {b"ping", b"echo", b"hello", b"auth"} <= set(connection)
        assert wire("COMMAND", "LIST", "FILTERBY", "ACLCAT", "nonsense") == []
        assert wire("COMMAND", "LIST", "FILTERBY", "MODULE", "nothing") == []
        assert wire.error("COMMAND", "LIST", "FILTERBY", "WHAT", "x") == "ERR syntax error"
        assert wire.error("COMMAND", "LIST", "x") == "ERR syntax error"


def test_list_filters_find_what_redis_finds(node, peer):
    ours, theirs = node.wire(), peer.wire()
    known = set(ours("COMMAND", "LIST")) & set(theirs("COMMAND", "LIST")) - {b"wait"}  # blocking, since 7.2
    assert len(known) > 110
    filters = [("ACLCAT", c) for c in (
        "keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog",
        "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection",
        "transaction", "scripting", "READ", "@read", "", "reads")]
    filters += [("PATTERN", p) for p in (
        "*", "", "get*", "GET*", "*|*", "client|*", "CLIENT|L*", "[a-c]*", "?????", "set", "s[^e]*", "\\*",
        "ob*t", "*x*", "get\\*")]
    filters += [("MODULE", "x"), ("MODULE", "")]
    for kind, value in filters:
        a, b = ({*w("COMMAND", "LIST", "FILTERBY", kind, value)} & known for w in (ours, theirs))
        assert a == b, (kind, value)


# What Redis says since 7.2 and 7.4, and 7.0 does not.
NEWER_DOCS = {
    ("client|kill", b"arguments"), ("client|kill", b"history"),  # MAXAGE
    ("client|list", b"history"),                                 # lib-name, lib-ver
    ("command|getkeys", b"arguments"), ("command|getkeysandflags", b"arguments"),
    ("hscan", b"arguments"),                                     # NOVALUES
    ("xinfo|consumers", b"history"), ("xinfo|stream", b"history"),  # inactive, active-time
    *((name, field) for name in ("zrank", "zrevrank") for field in (b"arguments", b"history")),  # WITHSCORE
    ("set", b"arguments"), ("set", b"history"),                  # IFEQ, IFNE, IFDEQ, IFDNE
    *((name, b"arguments") for name in ("bitop", "client|list", "geosearch", "geosearchstore", "zinter", "zinterstore",
                                        "zunion", "zunionstore", "zscan", "xadd", "xreadgroup", "xtrim")),  # Redis 8 and Valkey
    ("client|pause", b"since"),                                  # 7.0 has it as 2.9.50
    *((name, field) for name in ("quit", "setex", "psetex", "setnx")
      for field in (b"doc_flags", b"deprecated_since", b"replaced_by")),
}
PROSE = (b"summary", b"complexity", b"replaced_by", b"history")

# Bulkhead describes arguments as Redis 7.0 does. These have another name in 7.2 or 7.4: {commands: {new: old}}.
RENAMED_ARGUMENTS = {
    "acl|cat": {"category": "categoryname"},
    "bitcount bitpos": {"range": "index", "unit": "index_unit", "end-unit-block": "end_index"},
    "bitfield bitfield_ro": {"get-block": "encoding_offset", "overflow-block": "wrap_sat_fail", "write-operation": "write_operation",
                             "set-block": "encoding_offset_value", "incrby-block": "encoding_offset_increment"},
    "client|reply": {"action": "on_off_skip"},
    "client|unblock": {"unblock-type": "timeout_error"},
    "cluster|addslotsrange cluster|delslotsrange": {"range": "start-slot_end-slot"},
    "cluster|meet": {"cluster-bus-port": "cluster_bus_port"},
    "cluster|reset": {"reset-type": "hard_soft"},
    "cluster|setslot": {"importing": "node-id", "migrating": "node-id", "node": "node-id"},
    "config|set": {"data": "parameter_value"},
    "flushall flushdb function|flush script|flush": {"flush-type": "async"},
    "geoadd": {"data": "longitude_latitude_member"},
    "georadius georadius_ro georadiusbymember georadiusbymember_ro":
        {"count-block": "count", "storekey": "key", "storedistkey": "key"},
    "hello": {"auth": "username_password"},
    "hmset hset": {"data": "field_value"},
    "lcs": {"min-match-len": "len"},
    "migrate": {"key-selector": "key_or_empty_string", "empty-string": "empty_string", "auth": "password",
                "auth2": "username_password", "keys": "key"},
    "mset msetnx": {"data": "key_value"},
    "shutdown": {"save-selector": "nosave_save"},
    "sort sort_ro": {"by-pattern": "pattern", "get-pattern": "pattern", "limit": "offset_count"},
    "xclaim": {"lastid": "id"},
    "xgroup|create xgroup|setid": {"group": "groupname", "id-selector": "id", "new-id": "new_id", "entriesread": "entries_read"},
    "xgroup|createconsumer xgroup|delconsumer xgroup|destroy xinfo|consumers": {"group": "groupname", "consumer": "consumername"},
    "xinfo|stream": {"full-block": "full"},
    "xsetid": {"entries-added": "entries_added", "max-deleted-id": "max_deleted_entry_id"},
    "zadd": {"data": "score_member"},
    "zrange zrangebylex zrangebyscore zrangestore zrevrangebylex zrevrangebyscore": {"limit": "offset_count"},
}
OLDER_NAMES = {(command, new.encode()): old.encode() for commands, names in RENAMED_ARGUMENTS.items()
               for command in commands.split() for new, old in names.items()}
# Entries of a command's history that Bulkhead lacks, by the version of Redis that first lists them.
NEWER_HISTORY = {
    (7, 2): {("acl|log", b"7.2.0")},
    (7, 4): {("georadius_ro", b"7.0.0"), ("georadiusbymember", b"6.2.0"), ("georadiusbymember_ro", b"6.2.0"),
             ("georadiusbymember_ro", b"7.0.0")},
}


def undo_argument_changes_of_7_2(name, arguments):
    for argument in argument_maps(arguments):
        argument.pop(b"display_text", None)
        argument[b"name"] = OLDER_NAMES.get((name, argument[b"name"]), argument[b"name"])
    last = arguments[-1]
    if name in ("geohash", "geopos", "pfmerge"):
        last[b"flags"].remove("optional")
    elif name in ("config|get", "module|loadex", "psubscribe"):  # 7.0 has a block around the one argument
        inner = {b"name": b"arg" if name == "module|loadex" else last[b"name"], b"type": last[b"type"]}
        last.update({b"type": b"block", b"arguments": [inner]})
    elif name in ("georadius", "georadiusbymember"):  # in 7.0, STORE and STOREDIST are not alternatives
        arguments[-1:] = [{**store, b"flags": last[b"flags"]} for store in last[b"arguments"]]
    elif name == "migrate":
        for authentication in arguments[-2][b"arguments"]:
            authentication[b"flags"] = ["optional"]
    elif name == "xinfo|stream":  # in 7.0, FULL is the token of the block
        last[b"token"] = last[b"arguments"].pop(0)[b"token"]


def align_newer_docs(ours, theirs, peer):
    """Removes the known differences between our descriptions and those of a Redis after 7.0."""
    if peer.version >= (7, 2):
        for name, doc in theirs.items():
            if doc.get(b"arguments"):
                undo_argument_changes_of_7_2(name, doc[b"arguments"])
        del ours["xread"][b"complexity"]
    for name, version in peer.select(NEWER_HISTORY):
        doc = theirs[name]
        del doc[b"history"][versions(doc).index(version)]
        if not doc[b"history"]:
            del doc[b"history"]
    if peer.version >= (8, 0):
        del ours["hsetex"][b"arguments"][1]  # Valkey's NX and XX


def documented(docs):
    """{name: description} with the subcommands'."""
    found = {}
    for name, doc in docs.items():
        found[name.decode()] = doc
        found.update(documented(doc.get(b"subcommands", {})))
    return found


def versions(doc):
    return [version for version, _ in doc.get(b"history", [])]


def compare_docs(name, ours, theirs):
    """The differences that nobody has decided on."""
    fields = {*ours, *theirs} - {b"subcommands"} - {f for n, f in NEWER_DOCS if n == name}
    for field in sorted(fields):
        if (field in ours) != (field in theirs):
            yield f"{name}: {field} is in only one"
        elif field not in PROSE and ours[field] != theirs[field]:
            yield f"{name}: {field} is {ours[field]}, in Redis {theirs[field]}"
    if (name, b"history") not in NEWER_DOCS and versions(ours) != versions(theirs):
        yield f"{name}: changed in {versions(ours)}, in Redis in {versions(theirs)}"
    order = [field for field in theirs if field in ours]
    if [field for field in ours if field in theirs] != order:
        yield f"{name}: the fields come in another order"


def test_docs_are_those_of_redis(node, peer):
    """All but the prose: arguments, versions, flags, and which fields there are in which order."""
    ours, theirs = (documented(one.wire(resp=3)("COMMAND", "DOCS")) for one in (node, peer))
    align_newer_docs(ours, theirs, peer)
    wrong = []
    for name, doc in sorted(ours.items()):
        if name in theirs:
            wrong += compare_docs(name, doc, theirs[name])
        elif name not in NEWER and not OURS.match(name):
            wrong.append(f"{name} is not in Redis")
    assert not wrong, "\n".join(wrong)
    assert len(ours) > 110


def test_docs_are_written_for_people(node, peer):
    """Every text is a sentence of its own, and none was taken over."""
    ours, theirs = (documented(one.wire(resp=3)("COMMAND", "DOCS")) for one in (node, peer))
    for name, doc in ours.items():
        texts = [doc[b"summary"]] + [text for _, text in doc.get(b"history", [])]
        for text in texts:
            assert re.fullmatch(r"[A-Z][^\r\n]{1,95}\.", text.decode()), (name, text)
        if name in theirs:
            assert doc[b"summary"] != theirs[name][b"summary"], name
        assert doc[b"group"] in GROUPS, name
        assert name in ("lolwut", "monitor", "psync", "sync") or doc[b"complexity"], name


def test_key_notes_are_not_copied(node, peer):
    def notes(server):
        specs = [spec for info in by_name(server.wire()("COMMAND")).values() for spec in info[8]]
        return {spec[1] for spec in specs if spec[0] == b"notes"}

    ours, theirs = notes(node), notes(peer)
    assert ours and theirs and not ours & theirs


def test_docs_of_some(node):
    wire = node.wire()
    docs = wire("COMMAND", "DOCS")
    assert len(docs) == 2 * wire("COMMAND", "COUNT")
    assert wire("COMMAND", "DOCS", "nothing") == []
    assert wire("COMMAND", "DOCS", "client|list", "GET")[::2] == [b"client|list", b"get"]
    [get] = wire("COMMAND", "DOCS", "get")[1::2]
    assert get[::2] == [b"summary", b"since", b"group", b"complexity", b"arguments"]
    assert get[-1] == [[b"name", b"key", b"type", b"key", b"key_spec_index", 0]]
    resp3 = node.wire(resp=3)("COMMAND", "DOCS", "set")
    assert isinstance(resp3[b"set"], dict) and isinstance(resp3[b"set"][b"history"], Set)


def argument_maps(arguments):
    for argument in arguments:
        yield argument
        yield from argument_maps(argument.get(b"arguments", []))


def test_arguments_name_the_keys_of_the_command(node):
    """Each key argument belongs to a key specification that COMMAND INFO shows."""
    wire = node.wire(resp=3)
    specs = {name: len([spec for spec in info[8] if "not_key" not in spec[b"flags"]])
             for name, info in by_name(wire("COMMAND")).items()}
    for name, doc in documented(wire("COMMAND", "DOCS")).items():
        found = {a[b"key_spec_index"] for a in argument_maps(doc.get(b"arguments", []))
                 if a[b"type"] == b"key"}
        assert found <= set(range(specs[name])), name
        assert found or specs[name] == 0 or OURS.match(name), f"{name}: no argument is a key"


GETKEYS = [
    ("GET", "k"), ("SET", "k", "v"), ("SET", "k", "v", "GET"), ("MSET", "a", "1", "b", "2"),
    ("MGET", "a", "b", "c"), ("DEL", "a", "b"), ("RENAME", "a", "b"), ("COPY", "a", "b", "DB", "1"),
    ("LCS", "a", "b", "IDX"), ("MSETNX", "a", "1"), ("EXISTS", "a", "a"), ("OBJECT", "ENCODING", "k"),
    ("MEMORY", "USAGE", "k", "SAMPLES", "5"), ("GETEX", "k", "EX", "1"), ("RESTORE", "k", "0", "x"),
    ("TOUCH", "a", "b", "c"), ("UNLINK", "a"), ("SETRANGE", "k", "0", "x"), ("MOVE", "k", "1"),
    ("EXPIRE", "k", "1"), ("DUMP", "k"), ("GETDEL", "k"), ("INCRBYFLOAT", "k", "1"), ("APPEND", "k", "v"),
    ("get", "k"), ("SUBSTR", "k", "0", "1"), ("RENAMENX", "a", "b"), ("PERSIST", "k"), ("TYPE", "k"),
    ("GETSET", "k", "v"),
    # Nothing to find, or not of the command's form.
    ("PING",), ("GET",), ("NONSENSE", "k"), ("SET", "k"), ("MSET", "a"), ("MSET", "a", "1", "b"),
    ("CONFIG", "GET", "x"), ("CLIENT", "LIST"), ("CLIENT", "NONSENSE"), ("OBJECT", "ENCODING"),
    ("OBJECT", "HELP"), ("FLUSHALL",), ("KEYS", "*"), ("SCAN", "0"), ("OBJECT",), ("MEMORY", "DOCTOR"),
    ("COMMAND", "GETKEYS", "GET", "k"), ("RANDOMKEY",), ("DBSIZE",), ("SWAPDB", "0", "1"),
    ("",), ("", ""), ("client|list",), ("MEMORY", "USAGE"), ("COPY", "a"), ("LCS", "a"), ("DEL",), ("SHUTDOWN",),
    ("TTL",), ("SET", "k", "v", "NX", "get"), ("SET", "GET", "GET"), ("RESTORE", "k", "0"), ("HELLO", "3"),
    ("MSETNX", "a", "1", "b"), ("EXISTS",), ("DEBUG", "SLEEP", "0"),
]


def key_commands(wire):
    """A shortest line for each command that has keys, and some longer ones. Not PFMERGE of one key, which is
    right, but has no keys according to COMMAND GETKEYS of Redis 7.0."""
    for name, info in sorted(by_name(wire("COMMAND")).items()):
        words, arity = name.split("|"), abs(info[1])
        if info[8] and not OURS.match(name) and name not in NEWER:
            for more in range(int(name == "pfmerge"), 4):
                yield tuple(words + [f"w{i}" for i in range(arity - len(words) + more)])


@pytest.mark.parametrize("how", ["GETKEYS", "GETKEYSANDFLAGS"])
def test_getkeys(node, peer, how):
    ours, theirs = node.wire(), peer.wire()
    wrong = []
    for words in GETKEYS + list(key_commands(ours)):
        if words[0] == "sinterstore" and how == "GETKEYSANDFLAGS" and peer.version < (7, 4):
            continue
        if len(words) == 1 or (words[0] in NEWER_ARITY and len(words) > 3):
            continue  # newer, too: test_replies.py has lines of one word
        a, b = (w.any("COMMAND", how, *words) for w in (ours, theirs))
        if isinstance(a, list) and how == "GETKEYSANDFLAGS":
            a, b = ([(key, flat(flags)) for key, flags in x] for x in (a, b))
        if a != b:
            wrong.append(f"{words}: {a!r}, in Redis {b!r}")
    assert not wrong, "\n".join(wrong)


def test_errors(wire):
    assert wire.error("COMMAND", "WHAT") == "ERR unknown subcommand 'WHAT'. Try COMMAND HELP."
    assert wire.error("COMMAND", "GETKEYS") == \
        "ERR wrong number of arguments for 'command|getkeys' command"
    assert wire.error("COMMAND", "COUNT", "x") == \
        "ERR wrong number of arguments for 'command|count' command"
    assert len(wire("COMMAND", "HELP")) > 5


def test_flags_are_simple_strings(node):
    info = node.wire()("COMMAND", "INFO", "set")[0]
    assert all(isinstance(f, Status) for f in info[2])
    assert all(isinstance(f, Status) for f in info[6])
    assert isinstance(node.wire(resp=3)("COMMAND", "INFO", "set")[0][2], Set)


def test_the_table_says_the_truth_about_arity(node):
    """Each command with one argument too few answers Redis' words; none hangs or crashes."""
    wire = node.wire()
    infos = by_name(wire("COMMAND"))
    for name, info in sorted(infos.items()):
        words, arity = name.split("|"), abs(info[1])
        if name in ("monitor", "quit", "shutdown", "reset", "client|kill"):
            continue
        if arity <= len(words) or name in ("debug|segfault", "debug|panic", "debug|oom"):
            continue
        expected = ReplyError(f"ERR wrong number of arguments for '{name}' command")
        if OURS.match(name):
            expected = ReplyError(f"ERR unknown subcommand or wrong number of arguments for '{words[1]}'. "
                                  "Try DEBUG HELP.")
        reply = wire.any(*words, *["x"] * (arity - len(words) - 1))
        assert reply == expected, name
        if info[1] > 0:
            reply = wire.any(*words, *["x"] * (arity - len(words) + 1))
            assert reply == expected, name
