"""Scripts and functions: on redis-server, on one shard, and on four, where most of these scripts name keys of
several. What test_replies.py asks line by line is not repeated here."""
import hashlib
import socket
import threading
import time

import pytest

from servers import MIB, await_event, keys_on
from wire import ReplyError, encode

A, B, C, D = (keys_on(shard, 4, 1)[0] for shard in range(4))
E = keys_on(0, 4, 2)[1]  # beside A
FOREVER = "while true do end"


def sha(text):
    return hashlib.sha1(text.encode()).hexdigest()


def stubborn(body):
    """A loop that catches every error."""
    return f"local function go() {body} while true do end end while true do pcall(go) end"


# ---- keys ----------------------------------------------------------------------------------------


def test_keys_of_all_shards(server):
    wire = server.wire()
    move = """
    local v = redis.call('RPOP', KEYS[1])
    if not v then return redis.error_reply('EMPTY it is') end
    redis.call('LPUSH', KEYS[2], v)
    redis.call('INCR', KEYS[3])
    redis.call('SUNIONSTORE', KEYS[4] .. '{' .. KEYS[4] .. '}s', KEYS[4])
    return {v, redis.call('LRANGE', KEYS[2], 0, -1), redis.call('GET', KEYS[3])}
    """
    wire("RPUSH", A, 1, 2)
    assert wire("EVAL", move, 4, A, B, C, D) == [b"2", [b"2"], b"1"]
    assert wire("EVALSHA", sha(move), 4, A, B, C, D) == [b"1", [b"1", b"2"], b"2"]
    assert wire.error("EVALSHA", sha(move), 4, A, B, C, D) == "EMPTY it is"
    assert wire("EVALSHA", sha(move), 4, B, A, C, D) == [b"2", [b"2"], b"3"]


@pytest.mark.parametrize("size", [0, 5, 300000])
def test_a_string_that_is_only_returned(server, size):
    """Only the script's own tail call gives its reply. That of a function or coroutine inside it does not."""
    wire, value, get = server.wire(), b"v" * size, "return redis.call('GET', KEYS[1])"
    assert wire("EVAL", f"redis.call('SET', KEYS[1], ARGV[1]) {get}", 1, A, value) == value
    for caller in ("f()", "select(2, pcall(f))", "coroutine.wrap(f)()"):
        assert wire("EVAL", f"local function f() {get} end return {caller} .. '!'", 1, A) == value + b"!"
    assert wire.pipeline([("MULTI",), ("EVAL", get, 1, A), ("EVAL", get, 1, B), ("EVAL", get, 1, A), ("EXEC",)])[-1] == [value, None, value]


@pytest.mark.parametrize("declared", [(), (A,), (D,), (A, B)])
def test_keys_that_are_not_declared(server, declared):
    """As with one shard; nothing of the attempt that came to another shard's key is left."""
    wire = server.wire()
    script = f"""
    redis.call('INCR', '{A}')
    redis.call('APPEND', '{E}', 'x')
    redis.call('MSET', '{B}', 1, '{C}', 2)
    redis.call('RENAME', '{B}', '{D}')
    return {{redis.call('MGET', '{A}', '{B}', '{C}', '{D}', '{E}'), redis.call('DBSIZE'), #redis.call('KEYS', '*')}}
    """ + f"-- {len(declared)} {declared}"
    for i in range(1, 4):
        assert wire("EVAL", script, len(declared), *declared) == \
            [[str(i).encode(), None, b"2", b"1", b"x" * i], 4, 4]
        assert wire("EVALSHA", sha(script), len(declared), *declared) is not None
        wire("DECR", A)
        wire("SET", E, "x" * i)
    assert wire("EVAL", "return redis.call('RANDOMKEY')", 0).decode() in (A, C, D, E)
    assert wire("EVAL", "redis.call('FLUSHALL') return redis.call('RANDOMKEY')", 0) is None


def test_a_connection_keeps_its_order(server):
    """Also behind a script that is run a second time, with all shards."""
    wire = server.wire()
    for i in range(20):
        text = f"redis.call('SET', '{A}', {i}) redis.call('SET', '{B}', {i}) return {i}"
        got = wire.pipeline([("SET", A, "before"), ("EVAL", text, 0), ("GET", A), ("APPEND", B, "!"), ("GET", B)])
        assert got == ["OK", i, str(i).encode(), len(str(i)) + 1, f"{i}!".encode()]


def test_a_failing_script_keeps_what_it_has_done(server):
    wire = server.wire()
    assert "user_script:1" in wire.error(
        "EVAL", f"redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 2) error('no')", 2, A, B)
    assert wire.error("EVAL", "redis.call('SET', KEYS[1], 3) redis.call('LPUSH', KEYS[2], 1)", 2, A, B).startswith(
        "WRONGTYPE Operation")
    assert wire("MGET", A, B) == [b"3", b"2"]


def test_what_may_wait_does_not(node):
    """As since Redis 7.2: in a script it answers at once."""
    wire = node.wire()
    wire("RPUSH", A, 1)
    wire("ZADD", B, 2, "m")
    for call, reply in ((f"'BLPOP', '{D}', '{A}', 0", [A.encode(), b"1"]), (f"'BRPOP', '{A}', '{D}', 0", None),
                        (f"'BLMOVE', '{A}', '{D}', 'LEFT', 'LEFT', 0", None), (f"'BRPOPLPUSH', '{A}', '{D}', 0", None),
                        (f"'BZPOPMIN', '{D}', '{B}', 0", [B.encode(), b"m", b"2"]), (f"'BZPOPMAX', '{B}', 0", None),
                        (f"'XREAD', 'BLOCK', 0, 'STREAMS', '{D}', 0", None)):
        assert wire("EVAL", f"return redis.call({call})", 0) == reply, call


def test_in_transactions(server):
    wire, other = server.wire(), server.wire()
    assert wire("MULTI") == "OK"
    lines = [("SET", A, 1), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, A),
             ("EVAL", f"redis.call('SET', '{B}', redis.call('GET', '{A}')) return 'b'", 0),
             ("GET", B), ("EVAL", "return redis.call('LPUSH', KEYS[1], 1)", 1, A), ("EVAL", "return 7", 0), ("PING",)]
    for line in lines:
        assert wire(*line) == "QUEUED"
    got = wire("EXEC")
    assert [str(x)[:9] for x in got] == ["OK", "2", "b'b'", "b'2'", "WRONGTYPE", "7", "PONG"]
    assert wire("EVALSHA", sha("return redis.call('INCR', KEYS[1])"), 1, C) == 1
    # What a script writes is seen by WATCH.
    assert wire("WATCH", A, D) == "OK"
    assert other("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, D) == "OK"
    wire("MULTI")
    wire("GET", A)
    assert wire("EXEC") is None


def test_texts_are_known_everywhere(server):
    """EVALSHA goes to the shard of its keys, whichever shard ran EVAL, and by any proxy."""
    wires = [server.wire() for _ in range(6)]
    for i in range(30):
        text = f"return KEYS[1] .. {i}"
        wires[i % 6]("EVAL", text, 1, (A, B, C, D)[i % 4])
        for k, key in enumerate((A, B, C, D)):
            assert wires[(i + k) % 6]("EVALSHA", sha(text), 1, key) == f"{key}{i}".encode()
    loaded = wires[0]("SCRIPT", "LOAD", "return 'loaded'").decode()
    assert [w("EVALSHA", loaded, 1, k) for w, k in zip(wires, (A, B, C, D))] == [b"loaded"] * 4
    assert wires[1]("SCRIPT", "FLUSH") == "OK"
    for wire, key in zip(wires, (A, B, C, D)):
        assert wire.error("EVALSHA", loaded, 1, key).startswith("NOSCRIPT")
    assert wires[2]("EVAL", "return KEYS[1] .. 0", 1, A) == f"{A}0".encode()
    for wire, key in zip(wires, (A, B, C, D)):
        assert wire("EVALSHA", sha("return KEYS[1] .. 0"), 1, key) == f"{key}0".encode()


def test_newer_than_the_reference(node):
    """As since Redis 7.2: scripts may call WAIT, and TIME stands still."""
    wire = node.wire()
    assert wire("EVAL", "return {redis.call('wait', 1, 0), redis.call('waitaof', 0, 1, 0)}", 0) == [0, [0, 0]]
    assert wire.error("EVAL", "return redis.pcall('wait', 0, -1)", 0) == "ERR timeout is negative"
    assert "between 0 and 1" in wire.error("EVAL", "return redis.pcall('waitaof', 2, 0, 0)", 0)
    again = "local t = redis.call('time') for i = 1, 1e5 do end return {t, redis.call('time')}"
    before, after = wire("EVAL", again, 0)
    assert before == after


def test_valkeys_name_for_the_api(node):
    wire = node.wire()
    assert wire("EVAL", "return server == redis and server.call('INCR', KEYS[1])", 1, "n") == 1
    assert "readonly table" in wire.error("EVAL", "server.call = nil", 0)
    wire("FUNCTION", "LOAD", "#!lua name=count\nserver.register_function('up', function(k) return server.call('INCR', k[1]) end)")
    assert wire("FCALL", "up", 1, "n") == 2
    wire("FUNCTION", "DELETE", "count")


@pytest.mark.parametrize("expression, reply", [  # the replies are those of Redis 8.8
    ("c.decode('[[],{}]')", b"[[],{}]"), ("getmetatable(c.decode('[]'))", b'{"__is_cjson_array":true}'),
    ("setmetatable({1, 2, a = 3}, {__is_cjson_array = true})", b"[1,2]"),
    ("setmetatable({a = 3}, {__is_cjson_array = false})", b'{"a":3}'), ("cjson.new().decode('[]')", b"{}")])
def test_cjson_keeps_empty_arrays(node, expression, reply):
    script = f"local c = cjson.new() c.decode_array_with_array_mt(true) return c.encode({expression})"
    assert node.wire()("EVAL", script, 0) == reply


def test_scripts_of_eval_are_bounded(node):
    wire = node.wire()
    loaded = wire("SCRIPT", "LOAD", "return 'kept'").decode()
    for i in range(1200):
        assert wire("EVAL", f"return {i}", 1, (A, B, C, D)[i % 4]) == i
    assert int(node.info("memory")["number_of_cached_scripts"]) <= 501
    assert wire("EVALSHA", loaded, 1, C) == b"kept"
    assert wire.error("EVALSHA", sha("return 0"), 1, A).startswith("NOSCRIPT")
    assert wire("EVALSHA", sha("return 1199"), 1, A) == 1199
    assert wire("EVAL", "return 0", 1, B) == 0
    assert [wire("EVALSHA", sha("return 0"), 1, key) for key in (A, B, C, D)] == [0] * 4


def test_long_texts_and_many_arguments(server):
    wire = server.wire()
    text = "--" + "x" * (3 * MIB) + "\nreturn #ARGV[1] + #KEYS"
    assert wire("EVAL", text, 1, A, "y" * MIB) == MIB + 1
    assert wire("EVALSHA", sha(text), 2, A, B, "y" * MIB) == MIB + 2
    keys = [f"many:{i}" for i in range(5000)]
    assert wire("EVAL", "for i, k in ipairs(KEYS) do redis.call('SET', k, ARGV[i]) end return #KEYS", 5000,
                *keys, *range(5000)) == 5000
    assert wire("MGET", keys[0], keys[4999]) == [b"0", b"4999"]
    got = wire("EVAL", "local t = {} for i = 1, 200000 do t[i] = i end return t", 0)
    assert got == list(range(1, 200001))
    assert wire("EVAL", "return redis.call('LRANGE', KEYS[1], 0, -1)", 1, C) == []


def test_too_long_a_text(node):
    assert node.wire().error("EVAL", "--" + "x" * (17 * MIB), 0) == "ERR script too long: at most 16 MiB"


# ---- what ends a script --------------------------------------------------------------------------


def test_memory(node):
    wire = node.wire()
    node.config_set("script-memory", "16mb", wire)
    assert "not enough memory" in wire.error("EVAL", "local t = {} for i = 1, 1e9 do t[i] = {} end", 0)
    assert "not enough memory" in wire.error("EVAL", "return #string.rep('x', 1e9)", 0)
    assert "not enough memory" in wire.error(
        "EVAL", f"redis.call('SET', KEYS[1], 1) local s = 'x' while true do s = s .. s end", 1, A)
    assert wire("GET", A) == b"1"
    for _ in range(3):
        assert wire("EVAL", "local s = string.rep('x', 2e6) return #s", 1, B) == 2000000
    # A short script with a long reply.
    node.config_set("script-memory", "64mb", wire)
    assert wire.error("EVAL", """
    local s = string.rep('x', 1e6)
    local t = {}
    for i = 1, 1000000 do t[i] = s end
    return t""", 0).startswith(("OOM", "ERR the script's reply is too long"))


def test_maxmemory(server):
    wire = server.wire()
    for key in (A, B, C, D):
        wire("SET", key, "x" * 100000)
    server.config_set("maxmemory", "1000", wire)
    assert wire.error("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, A).startswith("OOM command not allowed")
    assert wire("EVAL", "return redis.call('STRLEN', KEYS[1])", 1, B) == 100000
    assert wire.error("EVAL", "#!lua\nreturn 1", 0).startswith("OOM command not allowed")
    assert wire("EVAL", "#!lua flags=no-writes\nreturn 1", 0) == 1
    assert wire("EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], 1)", 1, A) == "OK"
    # Who has begun to write may end it.
    assert wire("EVAL", "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[1], 2)", 1, A) == "OK"
    server.config_set("maxmemory", "0", wire)


class Running:
    """A script that runs until it is killed, on a connection of its own."""

    def __init__(self, node, *command):
        self.wire = node.wire()
        self.wire.send(*command)

    def reply(self):
        return self.wire.read()


def await_slow(wire):
    """What was sent before a script is slow waits for it; so nothing of its shards is asked before."""
    await_event("the script is slow", lambda: wire("FUNCTION", "STATS")[1])


def busy_of(wire, key):
    return wire.error("APPEND", key, "x")  # not GET: a proxy may answer that from the arena


@pytest.mark.parametrize("text", [FOREVER, stubborn(""), stubborn("redis.call('PING')"),
                                  "local co = coroutine.wrap(function() while true do end end) while true do co() end",
                                  "while true do coroutine.resume(coroutine.create(function() while true do end end)) end"])
def test_kill(node, text):
    wire = node.wire()
    node.config_set("busy-reply-threshold", "50", wire)
    assert wire.error("SCRIPT", "KILL") == wire.error("FUNCTION", "KILL") == \
        "NOTBUSY No scripts in execution right now."
    script = Running(node, "EVAL", text, 1, A)
    await_slow(wire)
    assert busy_of(wire, A) == "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
    assert wire("PING") == "PONG"
    assert wire.error("FUNCTION", "KILL").startswith("BUSY ")
    stats = wire("FUNCTION", "STATS")
    assert stats[1][:4] == [b"name", sha(text).encode(), b"command", [b"EVAL", text.encode(), b"1", A.encode()]]
    if node.shards > 1:
        assert [wire(*line) for line in (("SET", B, 1), ("MGET", B, C), ("EVAL", "return KEYS[1]", 1, D))] == \
            ["OK", [b"1", None], D.encode()]
    wire("MULTI")
    assert wire.error("SET", A, 1).startswith("BUSY ")
    assert wire.error("EXEC").startswith("EXECABORT")
    assert wire("SCRIPT", "KILL") == "OK"
    assert script.reply().args[0].startswith("ERR Script killed by user with SCRIPT KILL. script: " + sha(text))
    assert wire("GET", A) is None
    assert wire("EVAL", "return 1", 1, A) == 1


@pytest.mark.parametrize("declared", [(A,), (A, B), ()])
def test_kill_of_a_script_that_has_written(node, declared):
    """Redis calls it unkillable; here nothing of it is left, on no shard."""
    wire = node.wire()
    node.config_set("busy-reply-threshold", "50", wire)
    wire("MSET", A, "a", B, "b", C, "c")
    wire("RPUSH", D, 1)
    text = stubborn(f"redis.call('SET', '{A}', 1) redis.call('APPEND', '{B}', 1) redis.call('DEL', '{C}') "
                    f"redis.call('RPUSH', '{D}', 2)")
    script = Running(node, "EVAL", text, len(declared), *declared)
    await_slow(wire)
    assert busy_of(wire, A).startswith("BUSY ")
    if len(declared) != 1 or node.shards == 1:
        assert busy_of(wire, B).startswith("BUSY ")
    assert wire("SCRIPT", "KILL") == "OK"
    assert script.reply().args[0].startswith("ERR Script killed by user with SCRIPT KILL.")
    assert wire("MGET", A, B, C) == [b"a", b"b", b"c"]
    assert wire("LRANGE", D, 0, -1) == [b"1"]


def test_others_work_beside_a_busy_shard(node):
    """They wait for it once, not with each command that needs both, nor until it knows a new script."""
    wire, others = node.wire(), [node.wire() for _ in range(100)]
    node.config_set("busy-reply-threshold", "300", wire)
    script = Running(node, "EVAL", FOREVER, 1, A)
    others[0].send("DEL", A)
    while isinstance(early := others[0].try_read(0.02), int):  # it has not begun
        others[0].send("DEL", A)
    if early is not None:  # it is past the threshold already
        assert str(early).startswith("BUSY ")
        others[0].send("DEL", A)
    for other in others[1:]:
        other.send("RENAME", B, A)
    begin = time.monotonic()
    if node.shards > 1:
        for i in range(10):
            assert wire("SET", B, i) == "OK"
        assert wire("EVAL", "return 'seen for the first time'", 1, B) == b"seen for the first time"
    assert time.monotonic() - begin < 5
    await_slow(wire)
    if node.shards > 1:  # more new scripts than the busy shard's ring has room for
        texts = [f"return {i} --{'x' * 2000}" for i in range(600)]
        assert wire.pipeline([("EVAL", text, 1, B) for text in texts]) == list(range(600))
    assert wire("SCRIPT", "KILL") == "OK"
    assert isinstance(script.reply(), ReplyError)
    for other in others:
        other.read()


def test_who_sends_no_more_is_answered_by_a_busy_shard(node):
    """All that it has sent, though the proxy cannot pass on all of it at once (`nc` ends like this)."""
    wire, other = node.wire(), node.wire()
    node.config_set("busy-reply-threshold", "300", wire)
    script = Running(node, "EVAL", FOREVER, 1, A)
    other.send_raw(encode("INCR", A) * 1800)
    other.sock.shutdown(socket.SHUT_WR)
    await_slow(wire)
    assert wire("SCRIPT", "KILL") == "OK"
    assert isinstance(script.reply(), ReplyError)
    for _ in range(1800):
        other.read()


def test_one_undeclared_key_is_forgotten(node):
    """A script that came to another shard once does not need all of them for ever."""
    wire = node.wire()
    node.config_set("busy-reply-threshold", "20", wire)
    text = "return redis.call('EXISTS', ARGV[1])"
    assert wire("EVAL", text, 1, A, C) == 0
    script = Running(node, "EVAL", FOREVER, 1, D)
    await_slow(wire)
    if node.shards > 1:
        assert 0 in wire.pipeline([("EVAL", text, 1, A, A)] * 300)
    assert wire("SCRIPT", "KILL") == "OK"
    assert isinstance(script.reply(), ReplyError)


def test_kill_of_a_function(node):
    wire = node.wire()
    node.config_set("busy-reply-threshold", "50", wire)
    wire("FUNCTION", "LOAD", f"#!lua name=lib\nredis.register_function('f', function() {FOREVER} end)")
    function = Running(node, "FCALL", "f", 1, A)
    await_slow(wire)
    assert busy_of(wire, A) == "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
    assert wire("FUNCTION", "STATS")[1][1] == b"f"
    assert wire.error("SCRIPT", "KILL").startswith("BUSY ")
    assert wire("FUNCTION", "KILL") == "OK"
    assert function.reply().args[0].startswith("ERR Script killed by user with FUNCTION KILL.")
    assert wire("FUNCTION", "STATS")[1] is None
    wire("FUNCTION", "FLUSH")


def test_a_slow_script_that_ends(node):
    wire = node.wire()
    node.config_set("busy-reply-threshold", "20", wire)
    text = "local n = tonumber(ARGV[1]) for i = 1, n do end redis.call('SET', KEYS[1], n) return n"
    turns = 30_000_000
    script = Running(node, "EVAL", text, 1, A, turns)
    while not wire("FUNCTION", "STATS")[1]:
        if script.wire.try_read(0.001) is not None:  # it is over already: too short for this machine
            turns *= 4
            script = Running(node, "EVAL", text, 1, A, turns)
    assert script.reply() == turns
    assert wire("GET", A) == b"%d" % turns
    assert wire.error("SCRIPT", "KILL").startswith("NOTBUSY")


# ---- functions -----------------------------------------------------------------------------------


def test_functions_on_all_shards(server):
    wire, other = server.wire(), server.wire()
    library = """#!lua name=bank
    local function move(keys, args)
      redis.call('DECRBY', keys[1], args[1])
      redis.call('INCRBY', keys[2], args[1])
      return redis.call('MGET', keys[1], keys[2])
    end
    redis.register_function('move', move)
    redis.register_function{function_name='look', callback=function(keys) return redis.call('MGET', keys[1], keys[2])
      end, flags={'no-writes'}}
    """
    assert wire("FUNCTION", "LOAD", library) == b"bank"
    assert other("FCALL", "move", 2, A, B, 5) == [b"-5", b"5"]
    assert wire("FCALL_RO", "LOOK", 2, B, C) == [b"5", None]
    assert [other("FCALL", "look", 2, key, key) for key in (A, B, C, D)] == [[b"-5"] * 2, [b"5"] * 2, [None] * 2, [None] * 2]
    payload = wire("FUNCTION", "DUMP")
    assert wire("FUNCTION", "FLUSH") == "OK"
    for key in (A, B, C, D):
        assert other.error("FCALL", "look", 1, key) == "ERR Function not found"
    assert wire("FUNCTION", "RESTORE", payload) == "OK"
    assert other("FCALL", "look", 2, A, B) == [b"-5", b"5"]
    assert wire.error("FUNCTION", "RESTORE", payload) == "ERR Library bank already exists"
    assert wire("FUNCTION", "RESTORE", payload, "REPLACE") == "OK"
    bad = library.replace("bank", "thief")
    assert wire.error("FUNCTION", "LOAD", bad) in ("ERR Function move already exists",
                                                    "ERR Function look already exists")
    assert wire("FUNCTION", "DELETE", "bank") == "OK"
    assert wire("FUNCTION", "LOAD", bad) == b"thief"
    assert other("FCALL", "move", 2, D, C, 1) == [b"-1", b"1"]
    assert wire("FUNCTION", "FLUSH") == "OK"


def test_dumps_of_redis_are_restored(node, peer):
    theirs, ours = peer.wire(), node.wire()
    code = "#!lua name=lib\n" + "-- a long comment, which Redis compresses\n" * 50 + \
        "redis.register_function('f', function(keys, args) return args[1] end)"
    theirs("FUNCTION", "FLUSH")
    theirs("FUNCTION", "LOAD", code)
    assert ours("FUNCTION", "RESTORE", theirs("FUNCTION", "DUMP")) == "OK"
    assert ours("FCALL", "f", 1, D, "x") == b"x"
    theirs("FUNCTION", "FLUSH")
    assert theirs("FUNCTION", "RESTORE", ours("FUNCTION", "DUMP")) == "OK"
    assert theirs("FCALL", "f", 1, D, "x") == b"x"
    for server in (theirs, ours):
        server("FUNCTION", "FLUSH")


def test_a_failed_load_leaves_nothing(node):
    """On no shard, and whatever it had registered."""
    wire = node.wire()
    assert wire.error("FUNCTION", "LOAD", f"#!lua name=lib\nredis.register_function('f', function() end) {FOREVER}") == \
        "ERR Error registering functions: ERR FUNCTION LOAD timeout"
    assert wire("FUNCTION", "LIST") == []
    assert wire.error("FCALL", "f", 1, A) == "ERR Function not found"
    assert wire("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)") == b"lib"
    assert [wire("FCALL", "f", 1, key) for key in (A, B, C, D)] == [1] * 4
    wire("FUNCTION", "FLUSH")


def test_libraries_cannot_reach_each_other(node):
    wire = node.wire()
    wire("FUNCTION", "LOAD", "#!lua name=one\nlocal mine = {}\nredis.register_function('one', function(k, a)"
         " if a[1] then rawset(_ENV, 'x', 1) end return _ENV == _G end)")
    assert "readonly" in wire.error("FCALL", "one", 1, A, "write")
    for text in ("_ENV.x = 1", "_G.x = 1", "x = 1", "rawset(_G, 'x', 1)", "string.x = 1", "redis.x = 1",
                 "rawset(redis, 'x', 1)", "getmetatable('').__index = nil", "setmetatable(_G, {})"):
        assert isinstance(wire.any("EVAL", text, 0), ReplyError), text
        assert "nonexistent global variable 'x'" in wire.error("EVAL", "return x", 0)
    for name in ("load", "io", "os.execute", "package", "require", "dofile", "loadfile", "debug.sethook", "print"):
        got = wire.any("EVAL", f"return type({name})", 0)
        assert isinstance(got, ReplyError) or name == "load" or got == b"nil", name
    assert "unable to load" in str(wire.any("EVAL", "return load(string.dump(function() end))", 0)) or \
        isinstance(wire.any("EVAL", "return load(string.dump(function() end))()", 0), ReplyError)
    wire("FUNCTION", "FLUSH")


# ---- many at once --------------------------------------------------------------------------------


def test_scripts_of_many_clients(server):
    """Money that scripts move is always the same sum; half of them do not tell which keys they use."""
    accounts = [A, B, C, D]
    wire = server.wire()
    wire("MSET", *[word for key in accounts for word in (key, 100)])
    text = "redis.call('DECR', ARGV[1]) redis.call('INCR', ARGV[2]) local sum = 0 " \
           "for i = 3, 6 do sum = sum + redis.call('GET', ARGV[i]) end return sum"
    failures = []

    def run(number):
        try:
            mine = server.wire()
            for i in range(60):
                pair = (accounts[(i + number) % 4], accounts[(i * 3 + 1) % 4])
                keys = accounts if number % 2 else []
                got = mine("EVAL", text + f"-- {number % 2}", len(keys), *keys, *pair, *accounts)
                assert got == 400, got
        except Exception as e:  # pylint: disable=broad-except
            failures.append(repr(e))

    threads = [threading.Thread(target=run, args=(number,)) for number in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(120)
    assert not failures, failures
    assert sum(map(int, wire("MGET", *accounts))) == 400


def test_scripts_may_call_what_redis_allows(node):
    wire = node.wire()
    described = [entry for command in wire("COMMAND") for entry in command[9] or [command]]
    refused = set()
    for name, arity, flags, *_ in described:
        words = name.split(b"|")
        if "noscript" in flags or name.startswith(b"debug"):
            continue
        reply = wire.any("EVAL_RO", "return redis.pcall(unpack(ARGV))", 0, *words, *["1"] * (abs(arity) - len(words)))
        if "not allowed from script" in str(reply):
            refused.add(name.decode())
    assert refused == {"migrate", "slowlog|get", "slowlog|len", "slowlog|reset"}


@pytest.mark.parametrize("line", [
    "COMMAND", "COMMAND COUNT", "COMMAND INFO get nothing", "COMMAND DOCS set", "COMMAND LIST FILTERBY PATTERN z*",
    "COMMAND LIST x", "COMMAND GETKEYS MSET a 1 b 2", "COMMAND GETKEYSANDFLAGS LMOVE a b LEFT LEFT", "COMMAND GETKEYS PING x",
    "LOLWUT", "LOLWUT VERSION x", "OBJECT HELP", "XINFO HELP", "CLUSTER INFO"])
def test_a_script_gets_the_reply_that_a_client_gets(server, line):
    wire = server.wire()
    assert wire.any("EVAL", "return redis.pcall(unpack(ARGV))", 0, *line.split()) == wire.any(*line.split())


def test_memory_doctor_in_a_script(server):
    """Its figures can change between two calls."""
    wire = server.wire()
    await_event("both get the same report",
                lambda: wire("EVAL", "return redis.call('MEMORY', 'DOCTOR')", 0) == wire("MEMORY", "DOCTOR"))


def test_info_in_a_script(server):
    wire = server.wire()
    wire("MSET", "a", 1, "b", 2, "c", 3, "d", 4)

    def info(*sections):
        text = wire("EVAL", "return redis.call('INFO', unpack(ARGV))", 0, *sections).decode()
        return dict(line.split(":", 1) for line in text.split("\r\n") if ":" in line)
    for section in ("server", "clients", "memory", "persistence", "stats", "replication", "cpu", "keyspace"):
        assert info(section.upper()).keys() == server.info(section, wire).keys()
    inside, outside = info(), server.info("default", wire)
    for name in ("redis_version", "os", "process_id", "run_id", "tcp_port", "role", "maxmemory", "db0", "loading"):
        assert inside[name] == outside[name]
    assert info("everything")["cmdstat_mset"].startswith("calls=1,")
    assert info("nothing") == {}
    assert b"db0:keys=5," in wire("EVAL", "redis.call('SET', 'e', 5) return redis.call('INFO', 'keyspace')", 0)
    assert wire("EVAL", "redis.setresp(3) return redis.call('INFO').verbatim_string.format", 0) == b"txt"
    wire("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return redis.call('LASTSAVE') end)")
    assert wire.pipeline([("MULTI",), ("FCALL", "f", 0), ("EXEC",)])[2] == [wire("LASTSAVE")]
