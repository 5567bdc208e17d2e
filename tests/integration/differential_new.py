"""What Redis 8 answers otherwise than 7.4, and so Bulkhead."""
import contextlib
import math
import re

from wire import ReplyError

FIRST_WITH = (8, 0)  # versions from this one on need these excuses

REWORDED = [(re.compile(new), ours) for new, ours in (
    (rb"^-ERR unknown command '([^']*)'\r\n$", rb"-ERR unknown command '\1', with args beginning with: \r\n"),
    (rb"for each stream key an ID, '\+', or '\$' must", rb"for each stream key an ID or '$' must"),
)]
# A long key leaves less room beside it; a long field that is set to have expired has been there for a moment.
ENCODINGS = ((b"raw", b"embstr"), (b"hashtable", b"listpack"), (b"hashtable", b"listpackex"))
PLACES = (b"geopos", b"georadius", b"georadius_ro", b"georadiusbymember", b"georadiusbymember_ro", b"geosearch")

# Bulkhead parses HGETEX and HSETEX as Redis does since 8.4, with FIELDS in any position. Earlier versions refuse the
# same malformed commands in other words: {command: {their error: ours}}.
FIRST_WITH_FIELDS_ANYWHERE = (8, 4)
MISCOUNTED = ("ERR wrong number of arguments", "ERR unknown argument: ", "ERR invalid number of fields")
FIELDS_ERRORS = {
    b"hgetex": {
        "ERR Mandatory argument FIELDS is missing or not at the right position": ("ERR unknown argument: ",),
        "ERR Number of fields must be a positive integer": ("ERR invalid number of fields",),
        "ERR The `numfields` parameter must match the number of arguments": MISCOUNTED,
    },
    b"hsetex": {"ERR wrong number of arguments for 'hsetex' command": MISCOUNTED},
}


def as_older(reply):
    """A reply of Redis 8 in the words of 7.4."""
    for new, ours in REWORDED:
        reply = new.sub(ours, reply)
    return reply


def _is_stricter(words, a, b):
    """Numbers that are sorted may not begin with a blank, nor be hexadecimal; options of HEXPIRE may come in any order."""
    name, text = words[0].lower(), str(a)
    if not isinstance(a, ReplyError):
        return False
    if name in (b"sort", b"sort_ro"):
        return "can't be converted into double" in text and isinstance(b, list)
    return name in (b"hexpire", b"hpexpire", b"hexpireat", b"hpexpireat") and isinstance(b, ReplyError)


def _is_older_fields_error(name, a, b):
    return isinstance(a, ReplyError) and isinstance(b, ReplyError) and \
        any(str(a).startswith(theirs) and str(b).startswith(ours) for theirs, ours in FIELDS_ERRORS.get(name, {}).items())


def same_places(a, b):
    """Places: Redis 8 shows all digits of a number, and small ones with an exponent."""
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(same_places, a, b))
    with contextlib.suppress(TypeError, ValueError):
        return a == b or math.isclose(float(a), float(b), abs_tol=1e-15)
    return False


def may_differ(words, a, b, version):
    """May this version of Redis 8 answer a where Bulkhead answers b?"""
    name = words[0].lower()
    if version < FIRST_WITH_FIELDS_ANYWHERE and _is_older_fields_error(name, a, b):
        return True
    lower = [word.lower() for word in words[:3]]
    if lower == [b"command", b"getkeysandflags", b"delex"]:
        return True  # without a condition it does not read
    if lower[::2] == [b"command", b"msetex"] and isinstance(b, ReplyError):
        return True  # a value is missing, but the keys are there
    return name == b"object" and (a, b) in ENCODINGS or _is_stricter(words, a, b) or name in PLACES and same_places(a, b)
