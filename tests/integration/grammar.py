"""Random commands for the differential test: mostly well formed, on few keys so that they meet, with odd
arguments among them, and some that are damaged as a whole.

Nothing here depends on the moment at which it runs: keys expire in the past or in a far future, and two
deadlines of one sequence that count from now lie far apart, so that GT and LT never hang on the millisecond
in which a server runs a command. Equal deadlines are compared too, but as absolute times. Offsets between
1 MB and 512 MB do not occur, since each would cost that much memory.
"""
import re

import rdb
from command_table import table_names
from grammar_blocking import RULES_BLOCKING, BlockingRules, may_wait
from grammar_newer import RULES_NEWER, NewerRules, is_comparable_with_newer
from grammar_script import RULES_SCRIPT, ScriptRules
from grammar_sort import RULES_SORT, SortRules, may_sort
from grammar_streams import STREAM_RULES, StreamRules
from grammar_zset import RULES_ZSET, ZsetRules

FAR_MS = 4102444800000  # the year 2100
APART_MS = 1000000      # between deadlines that count from now, and between them and now
RELATIVE_SECONDS = range(100000, 1100000, APART_MS // 1000)

# Of four shards; those with one tag lie together.
MET = [b"{t}a", b"{t}b", b"{u}c", b"{v}d", b"{t}", b"x{w}\x00\r\n"]
SPREAD = [b"k1", b"k2", b"k3", b"k4", b"foo", b"bar", b"", b"\x00\xff\r\n", b"k" * 300, b"{}a", b"{x",
          b"0", b"-1", b"{a}{t}"]

INTEGERS = [b"0", b"1", b"-1", b"2", b"3", b"5", b"10", b"-3", b"100", b"2147483647", b"2147483648",
            b"-2147483648", b"-2147483649", b"4294967295", b"4294967296", b"9007199254740993",
            b"9223372036854775807", b"9223372036854775808", b"-9223372036854775808",
            b"-9223372036854775809", b"-9223372036854770000", b"18446744073709551615",
            b"18446744073709551616", b"999999999999999999999999999999"]
NOT_INTEGERS = [b"", b" 1", b"1 ", b"+1", b"01", b"-0", b"00", b"1.0", b"1e3", b"0x10", b"nan", b"inf",
                b"-", b"--1", b"1\x00", b"\x001", b"abc", b"1a", b"\xff", b"1\r\n2"]
FLOATS = [b"0", b"1", b"-1", b"1.5", b"-2.25", b"0.1", b"3.0", b"1e3", b"-1.5E-3", b"1e17", b"1e-5",
          b"3.14159265358979323846", b"123456789.123456789", b"1e400", b"1e308", b"-1e308", b"5e-324",
          b"1e4000", b"1e-4000", b"1e5000", b"inf", b"-inf", b"+inf", b"Infinity", b"nan", b"-nan",
          b"0x1p3", b"0x10", b".5", b"5.", b"+5", b" 1", b"1 ", b"", b"1.5x", b"1,5", b"1\x00", b"e5",
          b"9" * 30, b"0." + b"3" * 40, b"1" * 300, b"0.00000000000000000001", b"-0", b"-0.0"]
PATTERNS = [b"*", b"k*", b"*a", b"k?", b"k[12]", b"k[^1]", b"k[1-3]", b"k[3-1]", b"", b"\\k1", b"[", b"k[",
            b"k[1", b"k[]", b"k[^", b"k\\", b"**", b"{t}*", b"*{t}*", b"?*", b"k1", b"[k]1", b"[\\k]1",
            b"*\x00*", b"a*a*a*b", b"[^]", b"[a-]", b"[]-a]", b"k[1\\-3]"]
ENCODED = [rdb.seal(rdb.string(b"hello")), rdb.seal(rdb.string(b"")), rdb.seal(rdb.string(b"12345")),
           rdb.seal(rdb.integer(7)), rdb.seal(rdb.integer(-30000)), rdb.seal(rdb.integer(2000000000)),
           rdb.seal(rdb.string(b"x" * 100)), rdb.seal(rdb.string(b"y" * 70), 6),
           rdb.seal(rdb.compressed(rdb.lzf_literals(b"z" * 100), 100)),
           rdb.seal(rdb.string(b"012"))]
DAMAGED = [b"", b"x", ENCODED[0][:-1], ENCODED[0] + b"\x00", ENCODED[0][:-1] + b"\x01",
           rdb.seal(b""), rdb.seal(b"\x00"), rdb.seal(b"\xfe\x00"), rdb.seal(b"\x00\xc4ab"),
           rdb.seal(b"\x00\x80\xff\xff\xff\xffab"), rdb.seal(b"\x00\x81" + b"\xff" * 8 + b"ab"),
           rdb.seal(b"\x00\x81\x80" + b"\x00" * 7 + b"ab"),
           rdb.seal(rdb.compressed(b"\xe0\xff\x00", 100)), rdb.seal(rdb.compressed(b"\x00a", 2)),
           rdb.seal(rdb.compressed(b"\x1f", 32)), rdb.seal(rdb.compressed(b"\x20\x00", 3)),
           rdb.seal(rdb.string(b"new"), 9999)]
# Redis 7.0 takes these: values that reach into the footer or end before it, and an empty LZF string.
# Bulkhead refuses them, so they are not compared here but tested in test_commands_dump.py.
SLOPPY = [b"\x00" * 10, rdb.seal(b"\x00\x05hell"), rdb.seal(b"\x00\x05hello!"), rdb.seal(b"\x00\xc0"),
          rdb.seal(b"\x00\xc2ab"), rdb.seal(b"\x00\xc3\x02\x00\x00a")]

# Those after which replies change in the middle of a transaction, and those whose arguments are judged at another
# moment than in Redis 7.0.
NOT_QUEUED = (b"hello", b"reset", b"quit")
NOT_QUEUED_IN_7_0 = (b"zrank", b"zrevrank", b"xread", b"xreadgroup")


def integer_of(word):
    """What Redis takes for an integer, or None."""
    if not re.fullmatch(rb"0|-?[1-9][0-9]{0,18}", word):
        return None
    value = int(word)
    return value if -2**63 <= value < 2**63 else None


# Where a deadline counts from now: the argument's place or the option in front of it, and its unit in ms.
RELATIVE_PLACES = {b"expire": (2, 1000), b"pexpire": (2, 1), b"setex": (2, 1000), b"psetex": (2, 1),
                   b"restore": (2, 1), b"hexpire": (2, 1000), b"hpexpire": (2, 1)}
RELATIVE_OPTIONS = {b"ex": 1000, b"px": 1}


def relative_deadlines(words):
    """The deadlines in ms from now that a command would set."""
    name = words[0].lower()
    place, unit = RELATIVE_PLACES.get(name, (len(words), 0))
    found = [(word, unit) for word in words[place:place + 1]]
    if name in (b"set", b"getex", b"msetex", b"hgetex", b"hsetex"):
        found += [(value, RELATIVE_OPTIONS[option.lower()]) for option, value in zip(words, words[1:])
                  if option.lower() in RELATIVE_OPTIONS]
    values = [(integer_of(word), unit) for word, unit in found]
    return [value * unit for value, unit in values if value is not None and value > 0]


def random_case(rng, word):
    return bytes(c ^ 32 if 65 <= c & ~32 <= 90 and rng.random() < 0.5 else c for c in word)


class Grammar(StreamRules, ZsetRules, SortRules, BlockingRules, ScriptRules, NewerRules):
    """One source of commands; everything follows from `rng`, and from what the reference knows: the names of its
    commands, or none if it is Redis 7.0."""

    def __init__(self, rng, known=()):
        self.rng = rng
        self.is_newer, self.is_8 = "hexpire" in known, "hgetex" in known
        implemented = table_names()
        self.rules = [(getattr(self, "rule_" + name), weight) for name, weight in RULES + STREAM_RULES
                      if {name, name.replace("__", "|").replace("_", "-")} & implemented]
        assert len(self.rules) > 30, "the command table lost its rows"
        self.rules += [(getattr(self, "rule_" + name), weight) for name, weight, needed in RULES_NEWER if needed in known]
        self.weights = [weight for _, weight in self.rules]
        self.rules = [rule for rule, _ in self.rules]
        self.deadlines = []  # of the sequence so far, in ms from now

    def command(self):
        """A list of byte strings."""
        while True:
            words = self.rng.choices(self.rules, self.weights)[0]()
            if self.rng.random() < 0.06 and words[0] != b"eval":  # Lua's own errors are worded otherwise
                words = self.damage(words)
            if self.rng.random() < 0.05:
                words[0] = random_case(self.rng, words[0])
            if is_comparable(words) and self.is_comparable_here(words) and self.take_deadlines(words):
                return words

    def is_comparable_here(self, words):
        return is_comparable_with_newer(words, self.is_8) if self.is_newer else is_comparable_with_7_0(words)

    def take_deadlines(self, words):
        """False if the command would set a deadline that is close to another of this sequence, or to now."""
        new = relative_deadlines(words)
        if any(abs(ms - other) < APART_MS for ms in new for other in [0, *self.deadlines]):
            return False
        self.deadlines += new
        return True

    def sequence(self, count):
        self.deadlines.clear()
        made = []
        while len(made) < count:
            if self.rng.random() < 0.02:
                made += self.transaction()
            else:
                made.append(self.command())
        return made

    def transaction(self):
        inside = [self.command() for _ in range(self.rng.randint(0, 8))]
        end = [b"EXEC"] if self.rng.random() < 0.9 else [b"DISCARD"]
        left_out = NOT_QUEUED if self.is_newer else NOT_QUEUED + NOT_QUEUED_IN_7_0
        return [[b"MULTI"]] + [words for words in inside if words[0].lower() not in left_out] + [end]

    def damage(self, words):
        rng, words = self.rng, list(words)
        how = rng.randrange(5)
        if how == 0 and len(words) > 1:
            del words[rng.randrange(1, len(words))]
        elif how == 1:
            words.append(rng.choice([b"", b"junk", b"1", b"NX", b"REPLACE", b"{t}a"]))
        elif how == 2 and len(words) > 1:
            at = rng.randrange(1, len(words))
            words[at] = rng.choice(NOT_INTEGERS + [self.time_oddity()])
        elif how == 3:
            words = words[:1]
        else:
            words[0] += rng.choice([b"x", b" ", b"\r\n", b"\xff"])
        return words

    # -- arguments --

    def key(self):
        return self.rng.choice(MET) if self.rng.random() < 0.6 else self.rng.choice(SPREAD)

    def met_key(self):
        return self.rng.choice(MET)

    def spread(self):
        return self.rng.choice(SPREAD)

    def keys(self, most=6):
        return [self.key() for _ in range(self.rng.randint(1, most))]

    def integer(self):
        rng = self.rng
        if rng.random() < 0.08:
            return rng.choice(NOT_INTEGERS)
        return rng.choice(INTEGERS) if rng.random() < 0.5 else b"%d" % rng.randint(-20, 300)

    def index(self):
        """An offset into a string."""
        if self.rng.random() < 0.7:
            return b"%d" % self.rng.randint(-12, 60)
        return self.integer()

    def value(self, key=b"{t}"):
        rng = self.rng
        dice = rng.random()
        if dice < 0.3:
            return rng.choice(INTEGERS)
        if dice < 0.4:
            return rng.choice(NOT_INTEGERS)
        if dice < 0.5:
            return rng.choice(FLOATS)
        if dice < 0.6:
            return b"v" * rng.choice((43, 44, 45, 63, 64, 65))
        if dice < 0.97 or b"{t}" in key:
            return bytes(rng.choices(b"abc\x00\xff\r\n", k=rng.randint(0, 40)))
        return rng.choice([b"x" * 2047, b"x" * 2048, b"x" * 16384, b"x" * 17000,
                           rng.randbytes(20000)])

    def seconds(self):
        rng = self.rng
        return b"%d" % rng.choice(RELATIVE_SECONDS) if rng.random() < 0.6 \
            else rng.choice([b"0", b"-1", b"-100"]) if rng.random() < 0.5 else self.time_oddity()

    def time_oddity(self):
        return self.rng.choice([i for i in INTEGERS + NOT_INTEGERS
                                if i not in (b"1", b"2", b"3", b"5", b"10", b"100")])

    def milliseconds(self):
        rng = self.rng
        return b"%d" % (rng.choice(RELATIVE_SECONDS) * 1000) if rng.random() < 0.6 \
            else rng.choice([b"0", b"-1"]) if rng.random() < 0.5 else self.time_oddity()

    def at_seconds(self):
        rng = self.rng
        return rng.choice([b"%d" % (FAR_MS // 1000), b"%d" % (FAR_MS // 1000 + 7)]) \
            if rng.random() < 0.6 else self.rng.choice([b"0", b"1", b"-1", b"1500000000"]) \
            if rng.random() < 0.5 else self.time_oddity()

    def at_milliseconds(self):
        rng = self.rng
        return rng.choice([b"%d" % FAR_MS, b"%d" % (FAR_MS + 77777)]) if rng.random() < 0.6 \
            else rng.choice([b"0", b"1", b"-1", b"1500000000000"]) if rng.random() < 0.5 \
            else self.time_oddity()

    def some(self, *groups):
        """Random ones of these groups of words, in random order, now and then twice."""
        rng = self.rng
        chosen = [g for g in groups if rng.random() < 0.3]
        if chosen and rng.random() < 0.1:
            chosen.append(rng.choice(chosen))
        rng.shuffle(chosen)
        return [random_case(rng, w) if i == 0 else w for g in chosen for i, w in enumerate(g)]

    def expiry_options(self):
        return self.rng.choice([[b"EX", self.seconds()], [b"PX", self.milliseconds()],
                                [b"EXAT", self.at_seconds()], [b"PXAT", self.at_milliseconds()]])

    # -- strings --

    def rule_set(self):
        key = self.key()
        options = self.some([b"NX"], [b"XX"], [b"GET"], [b"KEEPTTL"], self.expiry_options()) \
            if self.rng.random() < 0.5 else []
        return [b"set", key, self.value(key)] + options

    def rule_get(self):
        return [b"get", self.key()]

    def rule_getset(self):
        key = self.key()
        return [b"getset", key, self.value(key)]

    def rule_getdel(self):
        return [b"getdel", self.key()]

    def rule_getex(self):
        return [b"getex", self.key()] + self.some([b"PERSIST"], self.expiry_options())

    def rule_append(self):
        key = self.key()
        return [b"append", key, self.value(key)]

    def rule_strlen(self):
        return [b"strlen", self.key()]

    def rule_incr(self):
        return [b"incr", self.key()]

    def rule_decr(self):
        return [b"decr", self.key()]

    def rule_incrby(self):
        return [b"incrby", self.key(), self.integer()]

    def rule_decrby(self):
        return [b"decrby", self.key(), self.integer()]

    def rule_incrbyfloat(self):
        return [b"incrbyfloat", self.key(), self.rng.choice(FLOATS)]

    def rule_getrange(self):
        return [b"getrange", self.key(), self.index(), self.index()]

    def rule_substr(self):
        return [b"substr", self.key(), self.index(), self.index()]

    def rule_setrange(self):
        return [b"setrange", self.key(), self.index(), self.value()]

    def rule_setnx(self):
        key = self.key()
        return [b"setnx", key, self.value(key)]

    def rule_setex(self):
        return [b"setex", self.key(), self.seconds(), self.value()]

    def rule_psetex(self):
        return [b"psetex", self.key(), self.milliseconds(), self.value()]

    def rule_mget(self):
        return [b"mget"] + self.keys()

    def rule_mset(self):
        return [b"mset"] + [w for key in self.keys() for w in (key, self.value(key))]

    def rule_msetnx(self):
        return [b"msetnx"] + [w for _ in range(self.rng.randint(1, 4))
                              for w in (self.met_key(), self.value())]

    def rule_lcs(self):
        return [b"lcs", self.met_key(), self.met_key()] + self.some(
            [b"LEN"], [b"IDX"], [b"MINMATCHLEN", self.index()], [b"WITHMATCHLEN"])

    # -- lists --

    def element(self):
        """Few different ones, so that they are found again; now and then a large one."""
        rng = self.rng
        dice = rng.random()
        if dice < 0.5:
            return rng.choice([b"a", b"b", b"", b"1", b"01", b"-1", b"300", b"70000"])
        if dice < 0.52:
            return rng.choice([b"x" * 8193, b"y" * 4000, b"z" * 16378, b"1" * 20])
        return self.value()

    def elements(self):
        most = 6 if self.rng.random() < 0.9 else 400
        return [self.element() for _ in range(self.rng.randint(1, most))]

    def list_end(self):
        return self.rng.choice([b"LEFT", b"right", b"left", b"RIGHT"]) if self.rng.random() < 0.95 else b"up"

    def rule_lpush(self):
        return [b"lpush", self.key()] + self.elements()

    def rule_rpush(self):
        return [b"rpush", self.key()] + self.elements()

    def rule_lpushx(self):
        return [b"lpushx", self.key()] + self.elements()

    def rule_rpushx(self):
        return [b"rpushx", self.key()] + self.elements()

    def rule_lpop(self):
        return [b"lpop", self.key()] + self.rng.choice([[], [], [self.index()]])

    def rule_rpop(self):
        return [b"rpop", self.key()] + self.rng.choice([[], [], [self.index()]])

    def rule_llen(self):
        return [b"llen", self.key()]

    def rule_lindex(self):
        return [b"lindex", self.key(), self.index()]

    def rule_lset(self):
        key, index, element = self.key(), self.index(), self.element()
        # Redis 7.4 converts a list to make room for a long element even if the index is out of range.
        return [b"lset", key, index if len(element) < 4000 else b"0", element]

    def rule_lrange(self):
        return [b"lrange", self.key(), self.index(), self.index()]

    def rule_ltrim(self):
        return [b"ltrim", self.key(), self.index(), self.rng.choice([b"-1", b"-2", self.index()])]

    def rule_lrem(self):
        return [b"lrem", self.key(), self.rng.choice([b"0", b"1", b"-1", b"2", b"-3", self.integer()]),
                self.element()]

    def rule_linsert(self):
        where = self.rng.choice([b"before", b"AFTER", b"after", b"BEFORE", b"behind"])
        return [b"linsert", self.key(), where, self.element(), self.element()]

    def rule_lpos(self):
        return [b"lpos", self.key(), self.element()] + self.some(
            [b"RANK", self.index()], [b"COUNT", self.index()], [b"MAXLEN", self.index()])

    def rule_lmove(self):
        return [b"lmove", self.met_key(), self.met_key(), self.list_end(), self.list_end()]

    def rule_rpoplpush(self):
        return [b"rpoplpush", self.met_key(), self.met_key()]

    def rule_lmpop(self):
        keys = [self.met_key() for _ in range(self.rng.randint(1, 3))]
        count = b"%d" % len(keys) if self.rng.random() < 0.9 else self.integer()
        return [b"lmpop", count] + keys + [self.list_end()] + self.some([b"COUNT", self.index()])
    # -- bitmaps --

    def bit(self):
        return self.rng.choice([b"0", b"1"]) if self.rng.random() < 0.95 else self.integer()

    def bit_offset(self):
        """Not so far that a bitmap grows to the megabytes."""
        offset = self.integer() if self.rng.random() < 0.1 else b"%d" % self.rng.randint(0, 600)
        value = integer_of(offset)
        return b"70" if value is not None and 1 << 20 < value < 1 << 32 else offset

    def bit_range(self):
        return [self.index(), self.index()] + self.rng.choice([[], [b"BYTE"], [b"bit"]])

    def rule_setbit(self):
        return [b"setbit", self.key(), self.bit_offset(), self.bit()]

    def rule_getbit(self):
        return [b"getbit", self.key(), self.bit_offset()]

    def rule_bitcount(self):
        return [b"bitcount", self.key()] + (self.bit_range() if self.rng.random() < 0.8 else [])

    def rule_bitpos(self):
        rest = self.bit_range()
        return [b"bitpos", self.key(), self.bit()] + rest[:self.rng.randint(0, len(rest))]

    def rule_bitop(self):
        name = self.rng.choice([b"AND", b"or", b"xor", b"NOT", b"not"])
        count = 1 if name.lower() == b"not" and self.rng.random() < 0.9 else self.rng.randint(1, 4)
        return [b"bitop", name] + [self.met_key() for _ in range(count + 1)]

    def field(self):
        kind = self.rng.choice([b"u8", b"i8", b"u1", b"i1", b"u63", b"i64", b"i5", b"u16", b"u64", b"i0", b"x"]) \
            if self.rng.random() < 0.5 else b"%c%d" % (self.rng.choice(b"ui"), self.rng.randint(1, 63))
        offset = b"#%d" % self.rng.randint(0, 12) if self.rng.random() < 0.3 else self.bit_offset()
        return [kind, offset]

    def rule_bitfield(self):
        words = [b"bitfield", self.key()]
        for _ in range(self.rng.randint(0, 4)):
            words += self.some([b"OVERFLOW", self.rng.choice([b"wrap", b"SAT", b"fail", b"FAIL"])])
            words += [self.rng.choice([b"SET", b"incrby"]), *self.field(), self.integer()] \
                if self.rng.random() < 0.7 else [b"GET", *self.field()]
        return words

    def rule_bitfield_ro(self):
        words = self.rule_bitfield()[1:]
        return [b"bitfield_ro"] + (words if self.rng.random() < 0.2 else
                                   [words[0]] + [w for _ in range(3) for w in [b"get", *self.field()]])

    # -- hashes --

    def hash_field(self):
        rng = self.rng
        return rng.choice([b"f%d" % rng.randint(0, 9), b"%d" % rng.randint(-2, 5), b"", b"\x00\xff", b"F" * 65])

    def hash_fields(self, most=4):
        return [self.hash_field() for _ in range(self.rng.randint(1, most))]

    def hash_pairs(self):
        return [w for field in self.hash_fields() for w in (field, self.value())]

    def rule_hset(self):
        return [b"hset", self.key()] + self.hash_pairs()

    def rule_hmset(self):
        return [b"hmset", self.key()] + self.hash_pairs()

    def rule_hsetnx(self):
        return [b"hsetnx", self.key(), self.hash_field(), self.value()]

    def rule_hget(self):
        return [b"hget", self.key(), self.hash_field()]

    def rule_hmget(self):
        return [b"hmget", self.key()] + self.hash_fields()

    def rule_hgetall(self):
        return [b"hgetall", self.key()]

    def rule_hkeys(self):
        return [b"hkeys", self.key()]

    def rule_hvals(self):
        return [b"hvals", self.key()]

    def rule_hdel(self):
        return [b"hdel", self.key()] + self.hash_fields()

    def rule_hexists(self):
        return [b"hexists", self.key(), self.hash_field()]

    def rule_hlen(self):
        return [b"hlen", self.key()]

    def rule_hstrlen(self):
        return [b"hstrlen", self.key(), self.hash_field()]

    def rule_hincrby(self):
        return [b"hincrby", self.key(), self.hash_field(), self.integer()]

    def rule_hincrbyfloat(self):
        return [b"hincrbyfloat", self.key(), self.hash_field(), self.rng.choice(FLOATS)]

    def rule_hrandfield(self):
        count = [b"%d" % self.rng.randint(-5, 20)] if self.rng.random() < 0.8 else []
        return [b"hrandfield", self.key()] + count + (self.some([b"WITHVALUES"]) if count else [])

    def rule_hscan(self):
        return [b"hscan", self.key(), self.rng.choice([b"0", b"0", b"0", self.integer()])] + self.some(
            [b"MATCH", self.rng.choice(PATTERNS)], [b"COUNT", self.integer()])

    # -- HyperLogLog --

    def rule_pfadd(self):
        rng = self.rng
        count = rng.choice([0, 1, 1, 2, 3, 40]) if rng.random() < 0.97 else 4000
        return [b"pfadd", self.key()] + [b"%d" % rng.randint(0, 10 * count) for _ in range(count)]

    def rule_pfcount(self):
        return [b"pfcount"] + ([self.key()] if self.rng.random() < 0.5 else
                               [self.met_key() for _ in range(self.rng.randint(2, 4))])

    def rule_pfmerge(self):
        return [b"pfmerge"] + [self.met_key() for _ in range(self.rng.randint(1, 4))]

    def rule_pfdebug(self):
        return [b"pfdebug", self.rng.choice([b"encoding", b"decode", b"todense", b"getreg", b"GETREG", b"x"]),
                self.key()]

    # -- keys --

    def rule_del(self):
        return [b"del"] + self.keys()

    def rule_unlink(self):
        return [b"unlink"] + self.keys()

    def rule_exists(self):
        return [b"exists"] + self.keys()

    def rule_touch(self):
        return [b"touch"] + self.keys()

    def rule_type(self):
        return [b"type", self.key()]

    def rule_copy(self):
        return [b"copy", self.met_key(), self.met_key()] + self.some(
            [b"DB", self.db()], [b"REPLACE"])

    def rule_rename(self):
        return [b"rename", self.met_key(), self.met_key()]

    def rule_renamenx(self):
        return [b"renamenx", self.met_key(), self.met_key()]

    def rule_expire(self):
        return [b"expire", self.key(), self.seconds()] + self.expire_conditions()

    def rule_pexpire(self):
        return [b"pexpire", self.key(), self.milliseconds()] + self.expire_conditions()

    def rule_expireat(self):
        return [b"expireat", self.key(), self.at_seconds()] + self.expire_conditions()

    def rule_pexpireat(self):
        return [b"pexpireat", self.key(), self.at_milliseconds()] + self.expire_conditions()

    def expire_conditions(self):
        return self.some([b"NX"], [b"XX"], [b"GT"], [b"LT"]) if self.rng.random() < 0.5 else []

    def rule_ttl(self):
        return [b"ttl", self.key()]

    def rule_pttl(self):
        return [b"pttl", self.key()]

    def rule_expiretime(self):
        return [b"expiretime", self.key()]

    def rule_pexpiretime(self):
        return [b"pexpiretime", self.key()]

    def rule_persist(self):
        return [b"persist", self.key()]

    def rule_keys(self):
        return [b"keys", self.rng.choice(PATTERNS)]

    def rule_randomkey(self):
        return [b"randomkey"]

    def rule_dump(self):
        return [b"dump", self.key()]

    def rule_restore(self):
        payload = self.rng.choice(ENCODED if self.rng.random() < 0.6 else DAMAGED)
        # Not above 2^62: what TTL plus now is then depends on how the server overflows.
        ttl = self.rng.choice([b"0", b"0", self.milliseconds(), b"4611686018427387904", b"-1", b"x", b"1.0",
                               b""])
        if integer_of(ttl) is not None and int(ttl) > 2**62:
            ttl = b"0"
        until = self.rng.choice([b"%d" % FAR_MS, b"%d" % (FAR_MS + 5), b"1", b"1500000000000"])
        if self.rng.random() < 0.15:
            return [b"restore", self.key(), until, payload, b"ABSTTL"] + self.some([b"REPLACE"])
        return [b"restore", self.key(), ttl, payload] + self.some(
            [b"REPLACE"], [b"IDLETIME", self.idle()], [b"FREQ", self.integer_or_zero()])

    def integer_or_zero(self):
        value = self.time_oddity()
        return b"0" if self.rng.random() < 0.5 else value

    def idle(self):
        return self.rng.choice([b"0", b"1000", b"-1", b"x", b"100000"])

    # -- sets --

    def member(self):
        rng = self.rng
        if rng.random() < 0.75:
            return rng.choice([b"a", b"b", b"c", b"1", b"2", b"3", b"-5", b"70000", b"5000000000", b"", b"01"])
        return rng.choice([b"m" * 70, self.integer(), self.value()])

    def members(self):
        most = 6 if self.rng.random() < 0.9 else 300
        return [self.member() for _ in range(self.rng.randint(1, most))]

    def rule_sadd(self):
        if self.rng.random() < 0.05:
            first = self.rng.randint(-400, 40000)
            return [b"sadd", self.key()] + [b"%d" % i for i in range(first, first + self.rng.randint(100, 600))]
        return [b"sadd", self.key()] + self.members()

    def rule_srem(self):
        return [b"srem", self.key()] + self.members()

    def rule_sismember(self):
        return [b"sismember", self.key(), self.member()]

    def rule_smismember(self):
        return [b"smismember", self.key()] + self.members()

    def rule_scard(self):
        return [b"scard", self.key()]

    def rule_smembers(self):
        return [b"smembers", self.key()]

    def rule_spop(self):
        # What is popped differs, so only all of it, or nothing.
        return [b"spop", self.key(), self.rng.choice([b"0", b"100000", b"-1", b"x", b"100000"])]

    def rule_srandmember(self):
        return [b"srandmember", self.key()] + self.rng.choice(
            [[], [b"0"], [b"100000"], [b"-3"], [b"2"], [b"x"], [b"-9223372036854775808"]])

    def rule_sscan(self):
        return [b"sscan", self.key(), self.rng.choice([b"0", b"x", b""])] + self.some(
            [b"COUNT", b"1000"], [b"MATCH", b"*"])

    def rule_smove(self):
        return [b"smove", self.met_key(), self.met_key(), self.member()]

    def met_keys(self):
        return [self.met_key() for _ in range(self.rng.randint(1, 4))]

    def rule_sinter(self):
        return [b"sinter"] + self.met_keys()

    def rule_sunion(self):
        return [b"sunion"] + self.met_keys()

    def rule_sdiff(self):
        return [b"sdiff"] + self.met_keys()

    def rule_sinterstore(self):
        return [b"sinterstore", self.met_key()] + self.met_keys()

    def rule_sunionstore(self):
        return [b"sunionstore", self.met_key()] + self.met_keys()

    def rule_sdiffstore(self):
        return [b"sdiffstore", self.met_key()] + self.met_keys()

    def rule_sintercard(self):
        keys = self.met_keys()
        count = b"%d" % len(keys) if self.rng.random() < 0.85 else self.integer()
        return [b"sintercard", count] + keys + self.some([b"LIMIT", self.integer()])

    def rule_object__encoding(self):
        return [b"object", b"encoding", self.key()]

    def rule_object__refcount(self):
        return [b"object", b"refcount", self.key()]

    def rule_object__idletime(self):
        return [b"object", b"idletime", self.key()]

    def rule_object__freq(self):
        return [b"object", b"freq", self.key()]

    def rule_object__help(self):
        return [b"object", self.rng.choice([b"help", b"HELP", b"nonsense", b"", b"enco\r\nding"])]

    def rule_scan(self):
        return [b"scan", self.rng.choice([b"0", b"x", b"-1", b"", b"1.5", b"99999999999999999999"])] + \
            self.some([b"COUNT", b"10"], [b"MATCH", b"*"])

    def rule_move(self):
        return [b"move", self.key(), self.db()]

    # -- databases, server --

    def db(self):
        return self.rng.choice([b"0", b"1", b"2", b"15"]) if self.rng.random() < 0.85 \
            else self.rng.choice([b"16", b"-1", b"x", b"", b"2147483648", b"1.0",
                                  b"9223372036854775808"])

    def rule_select(self):
        return [b"select", self.rng.choice([b"0", b"0", self.db()])]

    def rule_swapdb(self):
        return [b"swapdb", self.db(), self.db()]

    def rule_dbsize(self):
        return [b"dbsize"]

    def rule_flushdb(self):
        return [b"flushdb"] + self.rng.choice([[], [b"SYNC"], [b"async"], [b"x"],
                                               [b"sync", b"async"]])

    def rule_flushall(self):
        return [b"flushall"] + self.rng.choice([[], [b"SYNC"], [b"async"], [b"x"]])

    def rule_memory__usage(self):
        return [b"memory", b"usage", self.key()] + self.some([b"SAMPLES", self.integer()])

    def rule_command__getkeys(self):
        inner = self.rng.choices(self.rules, self.weights)[0]()
        if inner[0] in (b"command", b"pfmerge"):  # Redis finds no keys in PFMERGE with one
            inner = self.rule_mset()
        if self.rng.random() < 0.3 and len(inner) > 1:
            del inner[self.rng.randrange(1, len(inner))]
        how = b"getkeys" if self.rng.random() < 0.6 else b"getkeysandflags"
        return [b"command", how] + inner

    # -- connections --

    def rule_ping(self):
        return [b"ping"] + ([self.value()] if self.rng.random() < 0.5 else [])

    def rule_echo(self):
        return [b"echo", self.value(b"")]

    def rule_hello(self):
        return [b"hello"] + self.rng.choice([
            [], [b"2"], [b"3"], [b"3"], [b"1"], [b"4"], [b"x"], [b""], [b"3", b"SETNAME", b"n"],
            [b"2", b"SETNAME", b"bad name"], [b"3", b"junk"], [b"3", b"AUTH", b"default", b"x"],
            [b"3", b"AUTH", b"nobody", b"x"], [b"3", b"AUTH"], [b"9223372036854775808"],
            [b"3", b"SETNAME"], [b"2", b"SETNAME", b"a", b"SETNAME", b"b"]])

    def rule_auth(self):
        return [b"auth"] + self.rng.choice([[b"x"], [b"default", b"x"], [b"u", b""], [b""],
                                            [b"a", b"b", b"c"]])

    def rule_reset(self):
        return [b"reset"]

    def rule_client__setname(self):
        return [b"client", b"setname", self.rng.choice([b"name", b"", b"with blank", b"a\nb", b"n\x00",
                                                        b"n" * 50, b"\xff", b"~!"])]

    def rule_client__getname(self):
        return [b"client", b"getname"]

    def rule_client__kill(self):
        return [b"client", b"kill"] + self.rng.choice([
            [b"1.2.3.4:5"], [b"ID", b"999999999999"], [b"ID", b"x"], [b"ID", b"0"], [b"ID"],
            [b"TYPE", b"nonsense"], [b"ADDR", b"1.2.3.4:5"], [b"LADDR", b"1.2.3.4:5"],
            [b"SKIPME", b"maybe"], [b"USER", b"nobody"], [b"NONSENSE", b"1"],
            [b"ADDR", b"1.2.3.4:5", b"ID"], [b"ID", b"-1"]])

    def rule_client__no_evict(self):
        return [b"client", b"no-evict", self.rng.choice([b"on", b"off", b"x", b"ON"])]

    def rule_client__unblock(self):
        return [b"client", b"unblock", self.integer()] + self.some([b"TIMEOUT"], [b"ERROR"], [b"x"])

    def rule_client__getredir(self):
        return [b"client", self.rng.choice([b"getredir", b"nonsense", b"", b"a\r\nb"])]

    def rule_config__get(self):
        return [b"config", self.rng.choice([b"get", b"set", b"nonsense"]),
                self.rng.choice([b"no-such-setting", b"no*such"])] + self.some([b"x"])


RULES = [
    ("set", 60), ("get", 40), ("getset", 8), ("getdel", 8), ("getex", 15), ("append", 20), ("strlen", 8),
    ("incr", 20), ("decr", 12), ("incrby", 25), ("decrby", 20), ("incrbyfloat", 25), ("getrange", 20),
    ("substr", 6), ("setrange", 20), ("setnx", 10), ("setex", 10), ("psetex", 8), ("mget", 20),
    ("lpush", 30), ("rpush", 40), ("lpushx", 6), ("rpushx", 6), ("lpop", 15), ("rpop", 15), ("llen", 8),
    ("lindex", 12), ("lset", 15), ("lrange", 20), ("ltrim", 12), ("lrem", 15), ("linsert", 15), ("lpos", 15),
    ("lmove", 20), ("rpoplpush", 8), ("lmpop", 12),
    ("mset", 20), ("msetnx", 10), ("lcs", 20), ("setbit", 20), ("getbit", 8), ("bitcount", 15),
    ("bitpos", 15), ("bitop", 20), ("bitfield", 30), ("bitfield_ro", 8), ("pfadd", 40),
    ("pfcount", 20), ("pfmerge", 20), ("pfdebug", 4), ("del", 15), ("unlink", 8), ("exists", 10), ("touch", 8),
    ("sadd", 60), ("srem", 20), ("sismember", 8), ("smismember", 8), ("scard", 8), ("smembers", 15), ("spop", 8),
    ("srandmember", 8), ("sscan", 8), ("smove", 15), ("sinter", 12), ("sunion", 12), ("sdiff", 12),
    ("sinterstore", 12), ("sunionstore", 12), ("sdiffstore", 12), ("sintercard", 12),
    ("type", 8), ("copy", 15), ("rename", 12), ("renamenx", 10), ("expire", 15), ("pexpire", 12),
    ("expireat", 12), ("pexpireat", 12), ("ttl", 10), ("pttl", 6), ("expiretime", 6),
    ("pexpiretime", 6), ("persist", 10), ("keys", 8), ("randomkey", 3), ("dump", 10), ("restore", 25),
    ("object__encoding", 25), ("object__refcount", 2), ("object__idletime", 3), ("object__freq", 2),
    ("object__help", 2), ("scan", 4), ("move", 12), ("select", 12), ("swapdb", 6), ("dbsize", 6),
    ("flushdb", 3), ("flushall", 2), ("memory__usage", 4),
    ("hset", 40), ("hmset", 8), ("hsetnx", 10), ("hget", 12), ("hmget", 12), ("hgetall", 15), ("hkeys", 6),
    ("hvals", 6), ("hdel", 20), ("hexists", 6), ("hlen", 8), ("hstrlen", 8), ("hincrby", 20), ("hincrbyfloat", 20),
    ("hrandfield", 10), ("hscan", 10),
    ("command__getkeys", 12), ("ping", 4), ("echo", 5), ("hello", 8), ("auth", 4), ("reset", 3),
    ("client__setname", 4), ("client__getname", 4), ("client__kill", 5), ("client__no_evict", 2),
    ("client__unblock", 3), ("client__getredir", 3), ("config__get", 3),
] + RULES_ZSET + RULES_SORT + RULES_BLOCKING + RULES_SCRIPT


def has_past_time(words):
    """SET with an absolute time that is over: both servers keep such a key until somebody notices."""
    for option, value in zip(words, words[1:]):
        if option.lower() in (b"exat", b"pxat") and value.isdigit():
            ms = int(value) * (1000 if option.lower() == b"exat" else 1)
            if 0 < ms < FAR_MS:
                return True
    return False


def far_bit(word):
    """A place in a bitmap that would cost much memory, or whose product with a width Redis 7.0 takes modulo
    2^64."""
    if word[:1] != b"#":
        return False
    value = integer_of(word[1:])
    return value is not None and value > 1 << 20


def has_legal_bit_range(words):
    """BITCOUNT and BITPOS, whose other forms Redis 7.0 takes when there is no key, or an empty range."""
    first = 3 if words[0].lower() == b"bitpos" else 2
    numbers, unit = words[2:first + 2], words[first + 2:]
    return first <= len(words) <= first + 3 and all(integer_of(word) is not None for word in numbers) and \
        (first == 3 or len(words) != 3) and all(word.lower() in (b"byte", b"bit") for word in unit)


def is_comparable(words):
    """Not so: a list of all commands; a cursor that Redis reads up to a NUL; more random fields than fit memory; a time
    that is over; a timeout that may never end; the greatest ID, which XREADGROUP of Redis takes for >."""
    name = words[0].lower()
    if name == b"command" and len(words) == 1 or name in (b"scan", b"hscan", b"zscan") and b"\x00" in b"".join(words):
        return False
    if name == b"hrandfield" and any(re.fullmatch(rb"-\d{3,}", word) for word in words[2:]):
        return False
    if name == b"xreadgroup" and b"18446744073709551615-18446744073709551615" in words:
        return False
    if name == b"sort" and not may_sort(words):
        return False
    if not may_wait(words):
        return False
    if name in (b"set", b"msetex") and has_past_time(words):
        return False
    if name == b"bitfield" and any(far_bit(word) or abs(integer_of(word) or 0) > 1 << 62 for word in words):
        return False
    if name in (b"sscan", b"spop", b"srandmember") and b"\x00" in b"".join(words):
        return False
    if name == b"spop" and (len(words) != 3 or 0 < (integer_of(words[2]) or 0) < 1000):
        return False
    return True


def is_comparable_with_7_0(words):
    """Not so: the keys of a bare command or of ZRANK WITHSCORE, which it refuses to look for; a count that is refused
    since 7.2; the id + of XREAD; arguments of BITCOUNT and BITPOS that it does not look at."""
    name = words[0].lower()
    if name == b"command" and len(words) == 3 and words[1].lower().startswith(b"getkeys"):
        return False
    if name == b"command" and len(words) > 5 and words[2].lower() in (b"zrank", b"zrevrank"):
        return False
    if name in (b"lpos", b"lrem") and b"-9223372036854775808" in words:
        return False
    if name in (b"xread", b"xreadgroup") and b"+" in words:
        return False
    return name not in (b"bitcount", b"bitpos") or has_legal_bit_range(words)
