"""ACL: users, their rules, and what they are denied. What Redis shows is asked of redis-server too."""
import hashlib

import pytest

from servers import await_event, keys_on
from wire import Closed, ReplyError

# As since Redis 7.2, and as redis-server 7.0 says it.
NO_KEY = ("NOPERM No permissions to access a key",
          "NOPERM this user has no permissions to access one of the keys used as arguments")
NO_CHANNEL = ("NOPERM No permissions to access a channel",
              "NOPERM this user has no permissions to access one of the channels used as arguments")


def no_command(user, name):
    return (f"NOPERM User {user} has no permissions to run the '{name}' command",
            f"NOPERM this user has no permissions to run the '{name}' command")


def digest(password):
    return hashlib.sha256(password.encode()).hexdigest()


def login(server, name, password="x", resp=2):
    wire = server.wire(resp)
    assert wire("AUTH", name, password) == "OK"
    return wire


def rules_of(wire, name):
    """The user's line in ACL LIST, without its name."""
    prefix = f"user {name} ".encode()
    line = next(line[len(prefix):].decode() for line in wire("ACL", "LIST") if line.startswith(prefix))
    return line.replace(" sanitize-payload", "")  # which Redis 7.0 does not always say


# ---- users ---------------------------------------------------------------------------------------


def test_life_of_a_user(server):
    admin = server.wire()
    assert admin("ACL", "WHOAMI") == b"default"
    assert admin("ACL", "USERS") == [b"default"]
    assert admin("ACL", "SETUSER", "alice", "+get", "~k*") == "OK"
    assert admin("ACL", "USERS") == [b"alice", b"default"]
    assert server.wire().error("AUTH", "alice", "pw").startswith("WRONGPASS ")
    admin("ACL", "SETUSER", "alice", "on", ">pw")
    assert rules_of(admin, "alice") == f"on #{digest('pw')} ~k* resetchannels -@all +get"
    alice = login(server, "alice", "pw")
    assert alice("GET", "k") is None
    assert alice.error("GET", "x") in NO_KEY
    assert alice.error("SET", "k", "v") in no_command("alice", "set")
    assert alice.error("CONFIG", "GET", "port") in no_command("alice", "config|get")
    # Off: nobody logs in any more, who is in stays.
    admin("ACL", "SETUSER", "alice", "off")
    assert server.wire().error("AUTH", "alice", "pw").startswith("WRONGPASS ")
    assert alice("GET", "k") is None
    assert admin("ACL", "DELUSER", "alice", "nobody") == 1
    assert alice.is_closed()
    assert admin("ACL", "GETUSER", "alice") is None


def test_getuser(server):
    for resp in (2, 3):
        wire = server.wire(resp)
        wire("ACL", "SETUSER", "u", "reset", "on", ">a", ">b", "+@read", "-get", "%R~r*", "~w*", "&c*",
             "(+set", "~s)", "skip-sanitize-payload")
        found = wire("ACL", "GETUSER", "u")
        if resp == 2:
            found = dict(zip(found[::2], found[1::2]))
            found[b"selectors"] = [dict(zip(s[::2], s[1::2])) for s in found[b"selectors"]]
        assert sorted(found.pop(b"flags")) == [b"on", b"skip-sanitize-payload"]
        assert found == {
            b"passwords": [digest("a").encode(), digest("b").encode()], b"commands": b"-@all +@read -get",
            b"keys": b"%R~r* ~w*", b"channels": b"&c*",
            b"selectors": [{b"commands": b"-@all +set", b"keys": b"~s", b"channels": b""}]}


def test_errors(server):
    wire = server.wire()
    for words in (["+nosuch"], ["+config|nosuch"], ["-select|0"], ["+config|get|x"], ["nonsense"], ["%X~a"],
                  ["~*", "~a"], ["&*", "&a"], ["#12"], ["!12"], ["<nosuch"], ["(+get"], ["(on)"], ["+@nosuch"]):
        assert wire.any("ACL", "SETUSER", "u", *words) == ERRORS[tuple(words)]
    assert wire("ACL", "USERS") == [b"default"]
    assert wire.error("ACL", "SETUSER", "a b", "on") == "ERR Usernames can't contain spaces or null characters"
    assert wire.error("ACL", "DELUSER", "default") == "ERR The 'default' user cannot be removed"
    assert wire.error("ACL", "CAT", "nosuch") == "ERR Unknown category 'nosuch'"
    assert wire.error("ACL", "GENPASS", 0).startswith("ERR ACL GENPASS argument must be the number of bits")
    assert wire.error("ACL", "LOAD").startswith("ERR This Redis instance is not configured to use an ACL file.")
    assert wire.error("ACL", "SAVE").startswith("ERR This Redis instance is not configured to use an ACL file.")
    assert len(wire("ACL", "GENPASS")) == 64
    assert len(wire("ACL", "GENPASS", 5)) == 2


def _modifier(word, why):
    return ReplyError(f"ERR Error in ACL SETUSER modifier '{word}': {why}")


UNKNOWN = "Unknown command or category name in ACL"
HASH = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
ERRORS = {
    ("+nosuch",): _modifier("+nosuch", UNKNOWN),
    ("+config|nosuch",): _modifier("+config|nosuch", UNKNOWN),
    ("-select|0",): _modifier("-select|0", UNKNOWN),
    ("+config|get|x",): _modifier("+config|get|x", "Allowing first-arg of a subcommand is not supported"),
    ("nonsense",): _modifier("nonsense", "Syntax error"),
    ("%X~a",): _modifier("%X~a", "Syntax error"),
    ("~*", "~a"): _modifier("~a", "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and "
                            "does not have any effect. Try 'resetkeys' to start with an empty list of patterns"),
    ("&*", "&a"): _modifier("&a", "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid "
                            "and does not have any effect. Try 'resetchannels' to start with an empty list of "
                            "channels"),
    ("#12",): _modifier("#12", HASH),
    ("!12",): _modifier("!12", HASH),
    ("<nosuch",): _modifier("<nosuch", "The password you are trying to remove from the user does not exist"),
    ("(+get",): ReplyError("ERR Unmatched parenthesis in acl selector starting at '(+get'."),
    ("(on)",): _modifier("(on)", "Syntax error"),
    ("+@nosuch",): _modifier("+@nosuch", UNKNOWN),
}


def test_limits(node):
    """Nobody makes a user, or the work of judging one, as large as he likes."""
    wire = node.wire()
    assert wire.error("ACL", "SETUSER", "u" * 513, "on").startswith("ERR Usernames have 1 to 512 bytes")
    assert wire.error("ACL", "SETUSER", "u", "~" + "k" * 40000).startswith("ERR the rules take more than")
    for i in range(3):
        last = wire.any("ACL", "SETUSER", "u", *[f"~{'k' * 100}{i}-{j}" for j in range(200)])
    assert last == ReplyError("ERR the user's rules are too large")
    assert len(rules_of(wire, "u")) < 33000
    wire("ACL", "SETUSER", "u", "on", ">" + "p" * 30000)
    assert node.wire()("AUTH", "u", "p" * 30000) == "OK"
    assert wire.error("AUTH", "u", "p" * 20000000).startswith("WRONGPASS")


def test_categories_are_those_of_redis(node, peer):
    """Of all commands that both have; DEBUG's subcommands are no commands to Redis."""
    ours, redis = node.wire(), peer.wire()
    categories = redis("ACL", "CAT")
    of_modules = {b"bloom": b"bf.", b"cms": b"cms.", b"cuckoo": b"cf.", b"json": b"json.", b"search": b"ft.", b"topk": b"topk."}
    assert [name for name in ours("ACL", "CAT") if name not in of_modules] == categories
    for category, prefix in of_modules.items():
        assert set(ours("COMMAND", "LIST", "FILTERBY", "ACLCAT", category)) == \
            {name for name in ours("COMMAND", "LIST") if name.startswith(prefix)}
    assert ours("COMMAND", "LIST", "FILTERBY", "ACLCAT", "scripting") == ours("ACL", "CAT", "scripting")
    common = set(ours("COMMAND", "LIST")) & set(redis("COMMAND", "LIST")) - {b"wait"}  # blocking, since 7.2
    assert len(common) > 200
    for category in categories:
        assert set(ours("ACL", "CAT", category)) & common == set(redis("ACL", "CAT", category)) & common


# ---- rights --------------------------------------------------------------------------------------


def test_keys_and_channels(server):
    server.wire()("ACL", "SETUSER", "u", "on", "nopass", "+@all", "%R~r*", "%W~w*", "&c*")
    wire = login(server, "u")
    assert wire("SET", "w", "v") == "OK"
    assert wire.error("GET", "w") in NO_KEY
    assert wire.error("SET", "w", "v", "GET") in NO_KEY
    assert wire("GET", "r") is None
    assert wire.error("SET", "r", "v") in NO_KEY
    assert wire("EXISTS", "r", "w") == 1
    assert wire.error("MGET", "r1", "r2", "x") in NO_KEY
    assert wire.error("PUBLISH", "x", "m") in NO_CHANNEL
    assert wire("PUBLISH", "c1", "m") == 0
    assert wire.error("PSUBSCRIBE", "c1*") in NO_CHANNEL
    assert wire("PSUBSCRIBE", "c*") == [b"psubscribe", b"c*", 1]


def test_changed_rules_count_at_once(server):
    """At every proxy, for connections that are there, and by the time that SETUSER is answered."""
    admin = server.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "~*", "+get")
    wires = [login(server, "u") for _ in range(8)]
    for i in range(6):
        admin("ACL", "SETUSER", "u", "+set" if i % 2 == 0 else "-set")
        for wire in wires:
            if i % 2 == 0:
                assert wire("SET", "k", "v") == "OK"
            else:
                assert wire.error("SET", "k", "v") in no_command("u", "set")


def test_transactions(server):
    admin = server.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "~*", "+@all", "-del")
    wire = login(server, "u")
    wire("MULTI")
    assert wire.error("DEL", "k") in no_command("u", "del")
    assert wire.error("EXEC").startswith("EXECABORT")
    wire("MULTI")
    wire("SET", "a", "1")
    wire("INCR", "b")
    wire("PING")
    admin("ACL", "SETUSER", "u", "-incr", "-ping")
    replies = wire("EXEC")
    assert replies[0] == "OK"
    for reply in replies[1:]:
        assert str(reply).startswith("NOPERM ACLs rules changed between the moment the transaction was accumulated")
    assert admin("MGET", "a", "b") == [b"1", None]


def test_scripts_have_their_callers_rights(server):
    server.wire()("ACL", "SETUSER", "u", "on", "nopass", "~a*", "+@all", "-incr")
    wire = login(server, "u")
    assert wire("EVAL", "return redis.call('set', KEYS[1], 'v')", 1, "a") == "OK"
    assert wire.error("EVAL", "return 1", 1, "b") in NO_KEY
    denied = wire.error("EVAL", "return redis.call('get', 'b')", 0)
    assert denied.startswith(("ERR ACL failure in script: No permissions to access a key",
                              "ERR The user executing the script can't access at least one of the keys mentioned"))
    denied = wire.error("EVAL", "return redis.call('incr', 'a')", 0)
    assert denied.startswith(("ERR ACL failure in script: User u has no permissions to run the 'incr' command",
                              "ERR The user executing the script can't run this command or subcommand"))
    check = "return {redis.acl_check_cmd('get','a'), redis.acl_check_cmd('get','b'), redis.acl_check_cmd('incr','a')}"
    assert wire("EVAL", check, 0) == [1, None, None]
    wire("MULTI")
    wire("EVAL", "return redis.pcall('get', 'b')['err']", 0)
    assert wire("EXEC")[0].startswith((b"ERR ACL failure", b"ERR The user executing"))


def test_scripts_over_several_shards(big_node):
    """The rules go with a script that is run again with all shards."""
    big_node.wire()("ACL", "SETUSER", "u", "on", "nopass", "~key*", "+@all")
    wire = login(big_node, "u")
    keys = [keys_on(s, 4, 1)[0] for s in range(4)]
    script = "for _, k in ipairs(ARGV) do redis.call('set', k, 'v') end return redis.call('get', 'other')"
    for _ in range(3):
        assert "No permissions to access a key" in wire.error("EVAL", script, 0, *keys)
    assert wire("MGET", *keys) == [b"v"] * 4


def test_rules_change_while_a_long_script_call_is_on_its_way(node):
    """Its arguments are copied in steps, between which its user's rules get another length."""
    admin = node.wire()
    many = [f"~pattern-of-some-length-{i}" for i in range(200)]
    admin("ACL", "SETUSER", "u", "on", "nopass", "+@all", "~a")
    wires = [login(node, "u") for _ in range(3)]
    for _ in range(2):
        for wire in wires:
            wire.send("EVAL", "return #ARGV[1]", 1, "a", b"x" * (16 << 20))
        for rules in (many, ["resetkeys", "~a"]) * 10:
            admin("ACL", "SETUSER", "u", *rules)
        assert [wire.read() for wire in wires] == [16 << 20] * 3


def test_who_hears_too_much_is_disconnected(server):
    admin = server.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "+@all", "&a", "&b*")
    stays, goes = login(server, "u"), login(server, "u")
    assert stays("SUBSCRIBE", "a") == [b"subscribe", b"a", 1]
    assert goes("PSUBSCRIBE", "b*") == [b"psubscribe", b"b*", 1]
    admin("ACL", "SETUSER", "u", "resetchannels", "&a")
    assert goes.is_closed()
    assert admin("PUBLISH", "a", "m") == 1
    assert stays.read() == [b"message", b"a", b"m"]


def test_who_waits_is_judged_again(node):
    """In Redis since 7.2, when there is something for him; here at once."""
    admin = node.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "~a*", "~l*", "+@all")
    waits, other = login(node, "u"), login(node, "u")
    waits.send("BLPOP", "a1", "a2", "a3", "a4", 0)
    other.send("BLPOP", "list", 0)
    await_event("both wait", lambda: int(node.info("clients", admin)["blocked_clients"]) == 2)
    admin("ACL", "SETUSER", "u", "resetkeys", "~l*")
    assert str(waits.read()) == NO_KEY[0]
    admin("RPUSH", "a1", "x")
    admin("RPUSH", "list", "y")
    assert other.read() == [b"list", b"y"]
    assert admin("LLEN", "a1") == 1


def test_who_deletes_his_own_user_is_answered(server):
    admin = server.wire()
    for in_transaction in (False, True):
        admin("ACL", "SETUSER", "u", "on", "nopass", "+@all")
        wire = login(server, "u")
        if in_transaction:
            wire("MULTI")
            wire("ACL", "DELUSER", "u")
            assert wire("EXEC") == [1]
        else:
            assert wire("ACL", "DELUSER", "u") == 1
        assert wire.is_closed()


def test_clients_by_user(server):
    admin = server.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "+@all", "~*")
    wires = [login(server, "u") for _ in range(5)]
    assert admin("CLIENT", "LIST").count(b" user=u ") == 5
    assert admin.error("CLIENT", "KILL", "USER", "nobody") == "ERR No such user 'nobody'"
    assert admin("CLIENT", "KILL", "USER", "u") == 5
    assert all(w.is_closed() for w in wires)
    longest = "n" * 512
    admin("ACL", "SETUSER", longest, "on", "nopass")
    wires = [login(server, name) for name in ["u", longest] * 4]
    assert admin("CLIENT", "KILL", "USER", longest) == 4
    assert wires[0]("PING") == "PONG"
    wire = login(server, "u")
    assert wire("RESET") == "RESET"
    assert wire("ACL", "WHOAMI") == b"default"


def test_dryrun(node):
    wire = node.wire()
    wire("ACL", "SETUSER", "u", "+get", "+publish", "~a")
    assert wire("ACL", "DRYRUN", "u", "GET", "a") == "OK"
    assert wire("ACL", "DRYRUN", "u", "get", "b") == b"User u has no permissions to access the 'b' key"
    assert wire("ACL", "DRYRUN", "u", "set", "a", "b") == b"User u has no permissions to run the 'set' command"
    assert wire("ACL", "DRYRUN", "u", "publish", "c", "m") == \
        b"User u has no permissions to access the 'c' channel"
    assert wire.error("ACL", "DRYRUN", "nobody", "get", "a") == "ERR User 'nobody' not found"
    assert wire.error("ACL", "DRYRUN", "u", "nosuch", "a") == "ERR Command 'nosuch' not found"
    assert wire.error("ACL", "DRYRUN", "u", "get") == "ERR wrong number of arguments for 'get' command"


# ---- the log -------------------------------------------------------------------------------------


def log_of(wire, *words):
    return [dict(zip(e[::2], e[1::2])) for e in wire("ACL", "LOG", *words)]


def test_log(server):
    """Equal events of all proxies are one entry."""
    admin = server.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "+@all", "-incr", "~a")
    wires = [login(server, "u") for _ in range(6)]
    for wire in wires:
        wire.error("GET", "secret")
    wires[0].error("INCR", "a")
    wires[0].error("EVAL", "return redis.call('get', 'other')", 0)
    wires[0].error("AUTH", "stranger", "pass-word")
    entries = log_of(admin)
    told = sorted((e[b"reason"], e[b"context"], e[b"object"], e[b"username"], e[b"count"]) for e in entries)
    assert told == [(b"auth", b"toplevel", b"AUTH", b"stranger", 1), (b"command", b"toplevel", b"incr", b"u", 1),
                    (b"key", b"lua", b"other", b"u", 1), (b"key", b"toplevel", b"secret", b"u", 6)]
    assert all(b"user=u " in e[b"client-info"] for e in entries)
    if not server.is_redis:  # it has these since 7.2
        stats = server.info("stats", admin)
        assert [int(stats[f"acl_access_denied_{what}"]) for what in ("auth", "cmd", "key", "channel")] == [1, 1, 7, 0]
    assert b"pass-word" not in admin.raw_call("ACL", "LOG")
    assert len(log_of(admin, 2)) == 2
    server.config_set("acllog-max-len", 2, admin)
    wires[0].error("GET", "x")
    assert len(log_of(admin)) == 2
    assert admin("ACL", "LOG", "RESET") == "OK"
    assert log_of(admin) == []


def test_passwords_are_shown_nowhere(node):
    admin, monitor = node.wire(), node.wire()
    node.config_set("slowlog-log-slower-than", 0, admin)
    assert monitor("MONITOR") == "OK"
    admin("ACL", "SETUSER", "u", "on", ">pass-word", "+@all")
    login(node, "u", "pass-word")
    admin("ECHO", "end")
    seen = b""
    while b"end" not in seen:
        seen += str(monitor.read()).encode()
    assert b"pass-word" not in seen
    assert b"pass-word" not in admin.raw_call("SLOWLOG", "GET", -1)
    assert "pass-word" not in node.log()


# ---- files, restarts -----------------------------------------------------------------------------


def test_users_survive_their_processes(start):
    """A proxy and a worker that are started anew know them."""
    node = start("four_shards")
    admin = node.wire()
    admin("ACL", "SETUSER", "u", "on", "nopass", "~a", "+@all")
    for slot in (node.slot("proxy", 0), node.slot("worker", 1)):
        node.kill(slot["role"], slot["slot"])
        node.await_successor(slot)
    for _ in range(8):
        wire = login(node, "u")
        assert wire.error("GET", "b") in NO_KEY
        assert "No permissions to access a key" in wire.error("EVAL", "return redis.call('get', 'b')", 0)


@pytest.mark.parametrize("kind", ["redis", "one_shard", "four_shards"])
def test_acl_file(start, tmp_path, kind):
    path = tmp_path / "users.acl"
    path.write_text("user alice on >alice ~* &* +@all\n\nuser bob on nopass ~b +get\n")
    server = start(kind, aclfile=str(path))
    admin = login(server, "alice", "alice")
    assert admin("ACL", "USERS") == [b"alice", b"bob", b"default"]
    admin("ACL", "SETUSER", "carl", "on", ">secret", "+ping")
    assert admin("ACL", "SAVE") == "OK"
    lines = path.read_text().splitlines()
    assert f"user carl on #{digest('secret')} resetchannels -@all +ping" in \
        [line.replace(" sanitize-payload", "") for line in lines]
    assert "secret" not in path.read_text()
    # What is wrong changes nothing.
    path.write_text("\n".join(lines) + "\nuser carl on\n")
    assert "Duplicate user 'carl' found" in admin.error("ACL", "LOAD")
    carl = login(server, "carl", "secret")
    path.write_text("\n".join(line for line in lines if "carl" not in line) + "\n")
    try:
        assert admin("ACL", "LOAD") == "OK"
    except Closed:
        assert server.is_redis  # it disconnects everybody
    assert carl.is_closed()
    assert login(server, "alice", "alice")("ACL", "USERS") == [b"alice", b"bob", b"default"]


def test_users_of_the_configuration_file(start):
    node = start("one_shard", config="[users]\nuser = alice on >alice ~* &* +@all\nuser = default off\n")
    path = node.directory / "bulkhead.conf"
    assert node.wire().error("PING").startswith("NOAUTH")
    admin = login(node, "alice", "alice")
    admin("ACL", "SETUSER", "bob", "on", "nopass", "+ping")
    # A reload of a file that says nothing new about users leaves them alone.
    node.ctl("reload")
    assert admin("ACL", "USERS") == [b"alice", b"bob", b"default"]
    assert admin("CONFIG", "REWRITE") == "OK"
    assert "user = bob on nopass sanitize-payload resetchannels -@all +ping" in path.read_text().splitlines()
    path.write_text("[users]\nuser = alice on >alice ~* &* +@all\n")
    node.ctl("reload")
    assert admin("ACL", "USERS") == [b"alice", b"default"]


def test_another_requirepass_in_the_file_leaves_users_alone(start):
    node = start("one_shard", config="[server]\nrequirepass = one\n")
    path = node.directory / "bulkhead.conf"
    login(node, "default", "one")("ACL", "SETUSER", "bob", "on", "nopass", "+ping")
    path.write_text(path.read_text().replace("= one", "= two"))
    node.ctl("reload")
    assert login(node, "default", "two")("ACL", "USERS") == [b"bob", b"default"]


def test_requirepass_is_the_default_users_password(server):
    """And a client that sends it is told what Redis tells."""
    admin = server.wire()
    server.config_set("requirepass", "one", admin)
    assert f"#{digest('one')}" in rules_of(admin, "default")
    assert server.wire().error("PING").startswith("NOAUTH")
    admin("ACL", "SETUSER", "default", ">two")
    assert login(server, "default", "two")("PING") == "PONG"
    admin("CONFIG", "SET", "requirepass", "")
    assert "nopass" in rules_of(admin, "default")
    assert server.wire()("PING") == "PONG"
