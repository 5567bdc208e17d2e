"""Random commands that Redis 7.0 does not have, or answers otherwise; for grammar.py, if the reference knows them.
Most are about hashes whose fields expire, and lead all that can be done with hashes to them."""
import re

import rdb

HASHES = [b"{t}h", b"{t}i", b"{u}h", b"{v}h"]
SORTED_BY = [b"h_1", b"h_2", b"{t}h_1"]  # of grammar_sort.py
FAR_MS = 4102444800000

# Each with the command that the reference must know.
RULES_NEWER = [(name, weight, name) for name, weight in (
    ("hexpire", 30), ("hpexpire", 20), ("hexpireat", 40), ("hpexpireat", 40), ("httl", 10), ("hpttl", 10),
    ("hexpiretime", 12), ("hpexpiretime", 12), ("hpersist", 25), ("hgetdel", 25), ("hgetex", 50), ("hsetex", 60),
    ("delex", 20), ("digest", 12), ("msetex", 20), ("waitaof", 1), ("increx", 60),
    ("xdelex", 25), ("xackdel", 25), ("xnack", 40), ("xcfgset", 10), ("xidmprecord", 15))]
RULES_NEWER += [
    ("hash_of_these", 250, "hexpire"), ("hash_as_a_whole", 100, "hexpire"), ("hash_restored", 20, "hexpire"),
    ("set_compared", 30, "delex"), ("xread_last", 6, "hexpire"), ("xsetid_any", 6, "hexpire"),
    ("client_newer", 5, "hexpire"), ("rank_with_score", 12, "hexpire"),
    ("bitop_newer", 30, "xdelex"), ("aggregate_count", 30, "increx"), ("trim_references", 40, "xdelex"),
    ("xreadgroup_claim", 50, "xnack"), ("stream_consumed", 80, "xnack")]

OF_FIELDS = ["hset"] * 5 + ["hmset", "hsetnx", "hget", "hmget", "hgetall", "hkeys", "hvals", "hdel", "hdel", "hexists",
                            "hlen", "hstrlen", "hincrby", "hincrby", "hincrbyfloat", "hrandfield", "hscan"]
OF_KEYS = ["rename", "renamenx", "copy", "copy", "dump", "del", "type", "object__encoding", "move", "expireat", "persist",
           "memory__usage", "swapdb", "set"]
LOOSE_NUMBER = re.compile(rb"\(?(\s|[+-]?0[xX])")
DIGESTS = {b"hello": b"9555e8555c62dcfd", b"": b"2d06800538d394c2", b"test": b"9EC9F7918d7dfc40"}


def _has_plain_condition(name, rest):
    """SET and DELEX: none of the comparisons, or a single one that is well formed, and no NX or XX."""
    found = [i for i, word in enumerate(rest) if word in (b"ifeq", b"ifne", b"ifdeq", b"ifdne")]
    if not found:
        return name == b"set" or len(rest) != 3
    value = rest[found[0] + 1:found[0] + 2]
    return len(found) == 1 and b"nx" not in rest and b"xx" not in rest and \
        (rest[found[0]] in (b"ifeq", b"ifne") or all(re.fullmatch(rb"[0-9a-f]{16}", word) for word in value))


def _is_as_in_7_4(words):
    """HEXPIRE and its kin with a single condition in front of the fields, and these at the end."""
    rest = [word.lower() for word in words[3:5]]
    count = words[rest.index(b"fields") + 4:][:1] if b"fields" in rest else []
    return count == [b"%d" % (len(words) - rest.index(b"fields") - 5)] if count else False


def is_comparable_with_newer(words, is_8):
    """Not so: a wrong password, to which Redis 7.4 and 8 say nothing if it comes behind another command in one packet;
    a client's name with a NUL, which they take; an index of LSET that they take modulo 2^32; LINSERT of a long element, for which
    they convert the list even if the pivot is missing; conditions that Redis 8 ignores although they are wrong; HSETEX with a field given twice, of which Redis 8.6 dies; arguments in an order that only Redis 8 takes, and
    scores that only older ones take."""
    name, rest = words[0].lower(), [word.lower() for word in words[1:]]
    if is_8 and name in (b"hexpire", b"hpexpire", b"hexpireat", b"hpexpireat") and not _is_as_in_7_4(words):
        return False
    if is_8 and name.startswith(b"z") and any(LOOSE_NUMBER.match(word) for word in rest[1:]):
        return False
    if name == b"hsetex" and (b"nx" in rest or b"xx" in rest):
        return False  # Valkey's options
    if name == b"hsetex" and b"fields" in rest:
        fields = words[rest.index(b"fields") + 3::2]
        return len(set(fields)) == len(fields)
    if name == b"lset" and any(re.fullmatch(rb"-?\d{10,}", word) for word in words[2:3]):
        return False
    if name == b"linsert" and any(len(word) >= 4000 for word in words[4:]):
        return False
    if name in (b"set", b"delex") and not _has_plain_condition(name, rest):
        return False
    return name != b"auth" and (name != b"hello" or b"auth" not in rest) and \
        (name not in (b"client", b"hello") or b"\x00" not in b"".join(rest))


class NewerRules:
    """Mixed into Grammar, whose methods it uses."""

    def hash_key(self):
        dice = self.rng.random()
        return self.rng.choice(HASHES if dice < 0.92 else SORTED_BY) if dice < 0.95 else self.key()

    def fields_option(self, words, width=1):
        count = len(words) // width if self.rng.random() < 0.96 else self.rng.choice([0, -1, 1, 2, 5, 1 << 31, 1 << 63])
        return [self.rng.choice([b"FIELDS", b"fields"]), b"%d" % count] + words

    def rule_hash_of_these(self):
        words = getattr(self, "rule_" + self.rng.choice(OF_FIELDS))()
        words[1] = self.hash_key()
        return words + ([b"NOVALUES"] if words[0] == b"hscan" and self.rng.random() < 0.4 else [])

    def rule_hash_as_a_whole(self):
        words = getattr(self, "rule_" + self.rng.choice(OF_KEYS))()
        if words[0] in (b"object", b"memory"):
            words[2] = self.hash_key()
        elif words[0] != b"swapdb":
            words[1] = self.hash_key()
        if words[0] in (b"rename", b"renamenx", b"copy"):
            words[2] = self.hash_key()
        return words

    def rule_hash_restored(self):
        """None of its fields has expired: when those go is each server's own business."""
        times = [0, 0, FAR_MS, FAR_MS + 5, FAR_MS + 80000]
        items = {field: (self.rng.choice([b"v", b"", b"x1"]), self.rng.choice(times)) for field in self.hash_fields()
                 if len(field) < 60}
        make = self.rng.choice([rdb.expiring_pairs, rdb.expiring_listpack])
        return [b"restore", self.hash_key(), b"0", rdb.seal(make(items), 12)] + self.some([b"REPLACE"], [b"REPLACE"])

    # -- expiry of fields --

    def _expire(self, name, time):
        how = self.some([b"NX"], [b"XX"], [b"GT"], [b"LT"])[:1 if self.rng.random() < 0.95 else 2]
        return [name, self.hash_key(), time] + how + self.fields_option(self.hash_fields())

    def rule_hexpire(self):
        return self._expire(b"hexpire", self.seconds())

    def rule_hpexpire(self):
        return self._expire(b"hpexpire", self.milliseconds())

    def rule_hexpireat(self):
        return self._expire(b"hexpireat", self.at_seconds())

    def rule_hpexpireat(self):
        return self._expire(b"hpexpireat", self.at_milliseconds())

    def _ask(self, name):
        return [name, self.hash_key()] + self.fields_option(self.hash_fields())

    def rule_httl(self):
        return self._ask(b"httl")

    def rule_hpttl(self):
        return self._ask(b"hpttl")

    def rule_hexpiretime(self):
        return self._ask(b"hexpiretime")

    def rule_hpexpiretime(self):
        return self._ask(b"hpexpiretime")

    def rule_hpersist(self):
        return self._ask(b"hpersist")

    def rule_hgetdel(self):
        return self._ask(b"hgetdel")

    def rule_hgetex(self):
        options = self.rng.choice([[], [b"PERSIST"], self.expiry_options(), self.expiry_options()])
        return [b"hgetex", self.hash_key()] + options + self.fields_option(self.hash_fields())

    def rule_hsetex(self):
        options = self.some([b"FNX"], [b"FXX"], [b"KEEPTTL"], self.expiry_options(), self.expiry_options())
        return [b"hsetex", self.hash_key()] + options + self.fields_option(self.hash_pairs(), 2)

    # -- strings that are compared --

    def comparison(self):
        value = self.rng.choice(list(DIGESTS))
        return self.rng.choice([[b"IFEQ", value], [b"ifne", value], [b"IFDEQ", DIGESTS[value]], [b"ifdne", DIGESTS[value]]])

    def rule_set_compared(self):
        return [b"set", self.met_key(), self.rng.choice(list(DIGESTS))] + self.some(
            self.comparison(), self.comparison(), self.comparison(), [b"GET"], [b"KEEPTTL"], [b"XX"], self.expiry_options())

    def rule_delex(self):
        return [b"delex", self.met_key()] + (self.comparison() if self.rng.random() < 0.8 else [])

    def rule_digest(self):
        return [b"digest", self.met_key()]

    def rule_msetex(self):
        pairs = self.rule_mset()[1:]
        count = len(pairs) // 2 if self.rng.random() < 0.95 else self.rng.choice([0, -1, 1, 5, 1 << 31])
        return [b"msetex", b"%d" % count] + pairs + self.some([b"NX"], [b"XX"], [b"KEEPTTL"], self.expiry_options())

    def rule_increx(self):
        rng = self.rng
        number = rng.choice([self.integer, self.small, lambda: rng.choice([b"0.5", b"-2.25", b"3", b"1e3", b"inf", b"-inf"])])
        step = [rng.choice([b"BYINT", b"BYFLOAT"]), number()]
        return [b"increx", self.met_key()] + self.some(
            step, step, [b"LBOUND", number()], [b"UBOUND", number()], [b"SATURATE"], [b"ENX"], [b"PERSIST"],
            self.expiry_options())

    def rule_bitop_newer(self):
        return [b"bitop", self.rng.choice([b"DIFF", b"diff1", b"ANDOR", b"one"])] + self.rule_bitop()[2:]

    def rule_aggregate_count(self):
        words = self.rng.choice([self.rule_zunion, self.rule_zinter, self.rule_zunionstore, self.rule_zinterstore])()
        return words + [b"AGGREGATE", b"COUNT"]

    def references(self):
        return self.rng.choices([[], [b"KEEPREF"], [b"DELREF"], [b"ACKED"], [b"ACKED", b"DELREF"]], [2, 1, 5, 8, 1])[0]

    def counted_ids(self):
        ids = [i for i in self.ids() if len(i) < 10]  # see rule_xdel()
        return [b"IDS", b"%d" % len(ids) if self.rng.random() < 0.95 else self.small(), *ids]

    def rule_stream_consumed(self):
        """What gives the others entries that are pending: a script, because a sequence is short."""
        script = (b"for i = 1, 9 do redis.pcall('xadd', KEYS[1], i .. '-1', 'f', i) end "
                  b"redis.pcall('xgroup', 'create', KEYS[1], ARGV[1], 0) "
                  b"redis.pcall('xreadgroup', 'group', ARGV[1], 'c', 'count', ARGV[2], 'streams', KEYS[1], '>')")
        return [b"eval", script, b"1", self.stream(), self.group(), b"%d" % self.rng.randint(1, 9)]

    def rule_xdelex(self):
        return [b"xdelex", self.stream(), *self.references(), *self.counted_ids()]

    def rule_xackdel(self):
        return [b"xackdel", self.stream(), self.group(), *self.references(), *self.counted_ids()]

    def rule_xnack(self):
        return [b"xnack", self.stream(), self.group(), self.rng.choice([b"SILENT", b"fail", b"FATAL"]), *self.counted_ids(),
                *self.some([b"FORCE"], [b"RETRYCOUNT", self.small()])]

    def rule_trim_references(self):
        words = self.rng.choice([self.rule_xtrim, self.rule_xtrim, self.rule_xadd])()
        return words[:2] + self.references() + words[2:]

    def rule_xreadgroup_claim(self):
        return [b"xreadgroup", b"GROUP", self.group(), self.consumer(), b"CLAIM", self.min_idle()] + self.count_option() + \
            self.some([b"NOACK"]) + [b"STREAMS", self.stream(), self.rng.choice([b">", b">", b">", b"0"])]

    def rule_xcfgset(self):
        return [b"xcfgset", self.stream()] + self.some([b"IDMP-DURATION", self.integer()], [b"IDMP-MAXSIZE", self.small()])

    def rule_xidmprecord(self):
        """Each entry has an idempotent id of its own: when the record of such an old entry expires is a matter of time.
        XADD IDMP generates its ids, so test_commands_latest.py compares it."""
        entry = self.entry_id()
        return [b"xidmprecord", self.stream(), self.consumer(), entry, entry]

    # -- what 7.0 has, but answers otherwise --

    def rule_xread_last(self):
        return [b"xread"] + self.count_option() + self.read_from([b"+"])

    def rule_xsetid_any(self):
        return [b"xsetid", self.stream(), self.entry_id()] + self.some(
            [b"ENTRIESADDED", self.small()], [b"MAXDELETEDID", self.entry_id()])

    def rule_rank_with_score(self):
        return self.rng.choice([self.rule_zrank, self.rule_zrevrank])() + [self.rng.choice([b"WITHSCORE", b"withscore", b"WITHSCORES"])]

    def rule_client_newer(self):
        return [b"client"] + self.rng.choice([
            [b"no-touch", b"on"], [b"no-touch", b"off"], [b"no-touch", b"x"], [b"setinfo", b"lib-name", b"x"],
            [b"setinfo", b"lib-ver", b"a b"], [b"setinfo", b"LIB-VER", b""], [b"setinfo", b"x", b"y"], [b"setinfo", b"x"],
            [b"kill", b"maxage", b"100000"], [b"kill", b"maxage", b"0"], [b"kill", b"maxage", b"x"]])

    def rule_waitaof(self):
        return [b"waitaof", self.rng.choice([b"0", b"1", b"2", b"-1", b"x"]), self.rng.choice([b"0", b"1", b"-1", b"x"]),
                self.rng.choice([b"1", b"-1", b"x"])]
