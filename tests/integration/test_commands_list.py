"""Lists, beyond what random commands and a table of replies see: sizes of nodes by setting, extreme numbers, errors
that leave everything as it was, big elements, and long lists against a model."""
import random
import re

import pytest

from wire import ReplyError

LONG_MAX, LONG_MIN = 2**63 - 1, -2**63
OUT_OF_RANGE = f"ERR value is out of range, value must between {-LONG_MAX} and {LONG_MAX}"


def nodes(wire, key):
    return int(re.search(r"ql_nodes:(\d+)", wire("DEBUG", "OBJECT", key))[1])


# ---- encodings -----------------------------------------------------------------------------------


def test_nodes_by_count(node):
    wire = node.wire()
    node.config_set("list-max-listpack-size", 4, wire)
    wire("RPUSH", "l", *range(4))
    assert wire("OBJECT", "ENCODING", "l") == b"listpack"
    wire("LPUSH", "l", "x")
    assert wire("OBJECT", "ENCODING", "l") == b"quicklist"
    wire("RPUSH", "l", *range(95))
    assert 25 <= nodes(wire, "l") <= 27
    assert wire("LTRIM", "l", 0, 2) == "OK"
    assert wire("OBJECT", "ENCODING", "l") == b"quicklist", "more than half of what a pack may hold"
    wire("LPOP", "l")
    assert wire("OBJECT", "ENCODING", "l") == b"listpack"
    assert wire("LRANGE", "l", 0, -1) == [b"0", b"1"]


@pytest.mark.parametrize("fill, limit", [(-1, 4096), (-2, 8192), (-3, 16384), (-4, 32768), (-5, 65536)])
def test_nodes_by_size(node, fill, limit):
    wire = node.wire()
    node.config_set("list-max-listpack-size", fill, wire)
    element = "e" * 100  # 103 bytes as an element
    fits = (limit - 7) // 103
    wire("RPUSH", "l", *[element] * fits)
    assert wire("OBJECT", "ENCODING", "l") == b"listpack"
    wire("RPUSH", "l", element)
    assert wire("OBJECT", "ENCODING", "l") == b"quicklist"
    wire("RPUSH", "l", *[element] * fits * 9)
    assert 10 <= nodes(wire, "l") <= 12
    assert wire("LLEN", "l") == fits * 10 + 1


def test_the_setting_counts_when_a_list_is_changed(node):
    wire = node.wire()
    wire("RPUSH", "l", *range(100))
    node.config_set("list-max-listpack-size", 10, wire)
    assert wire("OBJECT", "ENCODING", "l") == b"listpack"
    wire("RPUSH", "l", "x")
    assert wire("OBJECT", "ENCODING", "l") == b"quicklist"
    assert wire("LRANGE", "l", 0, -1) == [b"%d" % i for i in range(100)] + [b"x"]


def test_one_large_element_is_a_node_of_its_own(node):
    wire = node.wire()
    wire("RPUSH", "l", "a", "b")
    wire("RPUSH", "l", "L" * 10000)
    assert wire("OBJECT", "ENCODING", "l") == b"quicklist" and nodes(wire, "l") == 2
    wire("LSET", "l", 2, "small")
    assert wire("LRANGE", "l", 0, -1) == [b"a", b"b", b"small"]
    wire("RPUSH", "one", "L" * 10000)
    assert wire("OBJECT", "ENCODING", "one") == b"quicklist" and nodes(wire, "one") == 1


# ---- extreme numbers -----------------------------------------------------------------------------


def test_counts_without_bounds(wire):
    wire("RPUSH", "l", *"abcdef")
    assert wire("LRANGE", "l", LONG_MIN, LONG_MAX) == [b"a", b"b", b"c", b"d", b"e", b"f"]
    assert wire("LRANGE", "l", LONG_MAX, LONG_MIN) == []
    assert wire("LINDEX", "l", LONG_MIN) is None and wire("LINDEX", "l", LONG_MAX) is None
    assert wire.error("LSET", "l", LONG_MIN, "x") == "ERR index out of range"
    assert wire("LTRIM", "l", LONG_MIN, LONG_MAX) == "OK" and wire("LLEN", "l") == 6
    assert wire("LPOS", "l", "f", "MAXLEN", LONG_MAX, "RANK", LONG_MAX) is None
    assert wire("LPOS", "l", "a", "RANK", -LONG_MAX, "COUNT", LONG_MAX) == []
    assert wire("LREM", "l", LONG_MAX, "a") == 1 and wire("LREM", "l", -LONG_MAX, "f") == 1
    assert wire("LMPOP", 1, "l", "LEFT", "COUNT", LONG_MAX) == [b"l", [b"b", b"c", b"d", b"e"]]
    wire("RPUSH", "l", *"ab")
    assert wire("RPOP", "l", LONG_MAX) == [b"b", b"a"]
    assert wire("EXISTS", "l") == 0


def test_the_smallest_number(node):
    """It has no opposite; so since Redis 7.2."""
    wire = node.wire()
    wire("RPUSH", "l", *"abcabc")
    assert wire.error("LREM", "l", LONG_MIN, "a") == OUT_OF_RANGE
    assert wire.error("LPOS", "l", "a", "RANK", LONG_MIN) == OUT_OF_RANGE
    assert wire("LTRIM", "l", LONG_MAX, LONG_MIN) == "OK"
    assert wire("EXISTS", "l") == 0


# ---- errors before effects -----------------------------------------------------------------------


@pytest.mark.parametrize("words", [
    ["LMOVE", "{t}l", "{t}d", "UP", "LEFT"], ["LMOVE", "{t}l", "{t}d", "LEFT", "UP"], ["LMOVE", "{t}l", "{t}s", "LEFT", "LEFT"],
    ["RPOPLPUSH", "{t}l", "{t}s"], ["LMPOP", 2, "{t}s", "{t}l", "LEFT"], ["LMPOP", 1, "{t}l", "UP"],
    ["LMPOP", 1, "{t}l", "LEFT", "COUNT", 0], ["LMPOP", 1, "{t}l", "LEFT", "COUNT", 1, "x"], ["LMPOP", 0, "{t}l", "LEFT"],
    ["LPOP", "{t}l", -1], ["LPOP", "{t}l", "x"], ["LPOP", "{t}l", 1, 1], ["RPOP", "{t}l", 2**63],
    ["LINSERT", "{t}l", "AMID", "a", "x"], ["LSET", "{t}l", 3, "x"], ["LSET", "{t}l", -4, "x"], ["LSET", "{t}l", "x", "x"],
    ["LTRIM", "{t}l", "x", 1], ["LTRIM", "{t}l", 0, "1.0"], ["LREM", "{t}l", "x", "a"],
    ["LPUSH", "{t}s", "x"], ["RPUSHX", "{t}s", "x"], ["LPOP", "{t}s"], ["LTRIM", "{t}s", 0, 0], ["LREM", "{t}s", 0, "a"],
])
def test_an_error_changes_nothing(wire, words):
    wire("RPUSH", "{t}l", *"abc")
    wire("SET", "{t}s", "string")
    assert isinstance(wire.any(*words), ReplyError)
    assert wire("LRANGE", "{t}l", 0, -1) == [b"a", b"b", b"c"]
    assert wire("GET", "{t}s") == b"string"
    assert wire("EXISTS", "{t}d") == 0


# ---- big elements --------------------------------------------------------------------------------


def test_big_elements(wire):
    big = [bytes([65 + i]) * (300000 + i) for i in range(4)]
    wire("RPUSH", "{t}l", "a", big[0], "b")
    wire("LPUSH", "{t}l", big[1])
    assert wire("LINSERT", "{t}l", "AFTER", big[0], big[2]) == 5
    assert wire("LINSERT", "{t}l", "BEFORE", "a", big[3]) == 6
    assert wire("LRANGE", "{t}l", 0, -1) == [big[1], big[3], b"a", big[0], big[2], b"b"]
    assert wire("LPOS", "{t}l", big[2]) == 4
    assert wire("LREM", "{t}l", 0, big[3]) == 1
    assert wire("LSET", "{t}l", 1, big[3]) == "OK" and wire("LSET", "{t}l", 0, "small") == "OK"
    assert wire("LMOVE", "{t}l", "{t}m", "RIGHT", "LEFT") == b"b"
    assert wire("LMOVE", "{t}l", "{t}m", "RIGHT", "LEFT") == big[2]
    assert wire("LMOVE", "{t}l", "{t}l", "RIGHT", "LEFT") == big[0]
    assert wire("LRANGE", "{t}l", 0, -1) == [big[0], b"small", big[3]]
    assert wire("LPOP", "{t}m", 2) == [big[2], b"b"] and wire("EXISTS", "{t}m") == 0
    assert wire("COPY", "{t}l", "{t}m") == 1
    assert wire("RPOP", "{t}l", 3) == [big[3], b"small", big[0]]
    assert wire("LRANGE", "{t}m", 0, -1) == [big[0], b"small", big[3]]


def test_a_long_list(wire):
    values = [b"%d" % i for i in range(100000)]
    for at in range(0, len(values), 2000):
        wire("RPUSH", "l", *values[at:at + 2000])
    for i in (0, 1, 49999, 50000, 99999, -1, -2, -50000, -100000):
        assert wire("LINDEX", "l", i) == values[i]
    assert wire("LRANGE", "l", 49990, 50009) == values[49990:50010]
    assert wire("LPOS", "l", "99998", "RANK", -1) == 99998
    assert wire("LSET", "l", 50000, "middle") == "OK"
    assert wire("LINSERT", "l", "BEFORE", "middle", "in front") == 100001
    assert wire("LRANGE", "l", 49999, 50002) == [b"49999", b"in front", b"middle", b"50001"]
    assert wire("LTRIM", "l", 30000, -30001) == "OK"
    assert wire("LLEN", "l") == 40001 and wire("LINDEX", "l", 0) == b"30000" and wire("LINDEX", "l", -1) == b"69999"
    for _ in range(4):
        assert len(wire("LPOP", "l", 10000)) == 10000
    assert wire("LRANGE", "l", 0, -1) == [b"69999"]


# ---- against a model -----------------------------------------------------------------------------


class Model:
    """A list and its commands; words() makes one up and does it."""

    def __init__(self, rng):
        self.rng, self.list = rng, []

    def element(self):
        return self.rng.choice([b"a", b"b", b"1", b"-1", b"70000", b"", b"x" * 60, b"y" * 700, b"z" * 9000])

    def index(self):
        return self.rng.randint(-len(self.list), len(self.list) - 1)

    def push(self):
        many = [self.element() for _ in range(self.rng.randint(1, 9))]
        if self.rng.random() < 0.5:
            self.list[:0] = many[::-1]
            return ["LPUSH", "l", *many], len(self.list)
        self.list += many
        return ["RPUSH", "l", *many], len(self.list)

    def pop(self):
        n = self.rng.randint(1, 6)
        if self.rng.random() < 0.5:
            got, self.list = self.list[:n], self.list[n:]
            return ["LPOP", "l", n], got
        got = self.list[::-1][:n]
        self.list = self.list[:max(0, len(self.list) - n)]
        return ["RPOP", "l", n], got

    def set(self):
        i, element = self.index(), self.element()
        self.list[i] = element
        return ["LSET", "l", i, element], "OK"

    def insert(self):
        pivot, element = self.rng.choice(self.list), self.element()
        at = self.list.index(pivot)
        is_after = self.rng.random() < 0.5
        self.list.insert(at + is_after, element)
        return ["LINSERT", "l", "AFTER" if is_after else "BEFORE", pivot, element], len(self.list)

    def rem(self):
        element, count = self.rng.choice(self.list), self.rng.choice([0, 1, 2, -1, -2])
        places = [i for i, e in enumerate(self.list) if e == element]
        places = places if count == 0 else places[:count] if count > 0 else places[count:]
        self.list = [e for i, e in enumerate(self.list) if i not in places]
        return ["LREM", "l", count, element], len(places)

    def trim(self):
        start, end = self.rng.randint(0, 3), self.rng.randint(-4, -1)
        self.list = self.list[start:len(self.list) + end + 1]
        return ["LTRIM", "l", start, end], "OK"

    def rotate(self):
        ends = [self.rng.choice(["LEFT", "RIGHT"]) for _ in range(2)]
        element = self.list.pop(0 if ends[0] == "LEFT" else -1)
        self.list.insert(0 if ends[1] == "LEFT" else len(self.list), element)
        return ["LMOVE", "l", "l", *ends], element

    def words(self):
        if not self.list or len(self.list) < 150 and self.rng.random() < 0.3:
            return self.push()
        return self.rng.choice([self.pop, self.set, self.insert, self.rem, self.trim, self.rotate, self.push])()


@pytest.mark.parametrize("fill", [1, 2, 5, 30, -1, -2])
def test_against_a_model(server, fill):
    wire = server.wire()
    server.config_set("list-max-listpack-size", fill, wire)
    rng = random.Random(fill)
    model = Model(rng)
    for step in range(700):
        words, expected = model.words()
        assert wire(*words) == expected, (step, words)
        if step % 10 == 0 or len(model.list) < 4:
            assert wire("LRANGE", "l", 0, -1) == model.list, (step, words)
            assert wire("LLEN", "l") == len(model.list)
    for i in range(-len(model.list), len(model.list)):
        assert wire("LINDEX", "l", i) == model.list[i]


def test_nodes_that_a_long_value_has_ended_keep_no_room(node):
    wire = node.wire()
    values = ["x" * 100] * 80 + ["y" * 9000]
    wire.pipeline([("RPUSH", "l", *values)] * 100)
    assert wire("MEMORY", "USAGE", "l", "SAMPLES", 0) < 1.3 * 100 * sum(map(len, values))
