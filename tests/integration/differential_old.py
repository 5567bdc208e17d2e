"""What Redis 7.0, the usual reference, answers otherwise than 7.4, and so Bulkhead. With a newer reference nothing
of this is excused."""
import contextlib
import re

from grammar_script import called

FIRST_WITHOUT = (7, 4)  # versions from this one on need no excuse

TEXTS = {b"-ERR wrong number of arguments for '%s' command\r\n" % name: b"-ERR syntax error\r\n"
         for name in (b"zrank", b"zrevrank")}

# The same from a script, where the text goes on with its name.
IN_SCRIPTS = ("ERR Wrong number of args calling Redis command from script", "ERR syntax error")

ENCODINGS = ((b"quicklist", b"listpack"), (b"hashtable", b"listpack"))  # 7.0, 7.2

REWORDED = [(re.compile(old), new) for old, new in (
    (rb"[Tt]his user has no permissions to (run|access the)", rb"User u has no permissions to \1"),
    (rb"this user has no permissions to access one of the (key|channel)s used as arguments",
     rb"No permissions to access a \1"),
    (rb"The user executing the script can't access at least one of the keys mentioned in the command arguments",
     rb"ACL failure in script: No permissions to access a key"),
    (rb"The user executing the script can't publish to the channel mentioned in the command",
     rb"ACL failure in script: No permissions to access a channel"),
    (rb"Invalid debug level", rb"Invalid log level"),
    (rb"set_repl\(\) requires two arguments", rb"set_repl() requires one argument"),
    (rb"otherwise the HELLO AUTH", rb"otherwise the HELLO <proto> AUTH"),
)]


def as_newer(words, reply):
    """A reply of Redis 7.0 in the words of 7.4."""
    reply = TEXTS.get(reply, reply)
    name = (called(words) or words)[0].lower()
    reply = reply.replace(b"Unbalanced XREAD list of streams: for each stream key an ID or '$'",
                          b"Unbalanced '%s' list of streams: for each stream key an ID or '%s'" %
                          (name, b">" if name == b"xreadgroup" else b"$"))
    for old, new in REWORDED:
        reply = old.sub(new, reply)
    return re.sub(rb"^\$\d+\r\n(User u .*)\r\n$", lambda m: b"$%d\r\n%s\r\n" % (len(m[1]), m[1]), reply)


def _is_newer_in_script(words, a, b):
    return words[0].lower() == b"eval" and called(words)[0].lower() in (b"zrank", b"zrevrank") and \
        str(a).startswith(IN_SCRIPTS[0]) and str(b).startswith(IN_SCRIPTS[1])


def _same_scores(a, b):
    """Since 7.2 a score is the shortest text of its value: 0.1, not 0.10000000000000001."""
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(_same_scores, a, b))
    with contextlib.suppress(TypeError, ValueError):
        return a == b or float(a) == float(b)
    return False


def _is_newer_cursor(words, b):
    """A cursor that is empty or negative is an error since 7.2."""
    name = words[0].lower()
    return name.endswith(b"scan") and str(b).startswith("ERR invalid cursor") and \
        words[1 if name == b"scan" else 2][:1] in (b"", b"-")


def _is_newer_refusal(words, a, b):
    """Since 7.2 scripts may call WAIT, and HELLO looks at all of its options before it does anything."""
    if words[0].lower() == b"eval":
        return called(words)[0].lower() in (b"wait", b"waitaof") and "not allowed from script" in str(a)
    return words[0].lower() == b"hello" and "Syntax error in HELLO" in str(b)


def _is_left_by_hello(words):
    """A HELLO that was refused for a wrong option has set the name, and the user, in 7.0."""
    return [word.lower() for word in words[:2]] in ([b"client", b"getname"], [b"acl", b"whoami"])


def may_differ(words, a, b):
    """May 7.0 answer a where 7.4 answers b?"""
    if _is_newer_in_script(words, a, b) or _is_newer_refusal(words, a, b):
        return True
    words = called(words)
    if [word.lower() for word in words[:2]] == [b"command", b"getkeysandflags"]:
        return True  # compared in test_commands_command.py, where the few differences are named
    if _is_newer_cursor(words, b) or _is_left_by_hello(words):
        return True
    return words[0].lower().startswith((b"z", b"bz")) and _same_scores(a, b) or \
        words[0].lower() == b"object" and (a, b) in ENCODINGS
