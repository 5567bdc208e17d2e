"""Random commands on streams for grammar.py. Ids are given, since those of "*" are times; they are small, so
that they meet."""

STREAMS = [b"{t}s", b"{t}z", b"{u}s", b"s2"]
GROUPS = [b"g", b"h", b"", b"name\x00\r\n"]
CONSUMERS = [b"c", b"d", b"e", b""]
FIELDS = [b"f", b"g", b"temperature", b"", b"17"]
ODD_IDS = [b"", b"-", b"+", b"$", b">", b"*", b"1-", b"-1", b"1--1", b"a-1", b"1-a", b"+1", b" 1", b"01-01",
           b"1-1-1", b"(1-1", b"(", b"1-*", b"*-1", b"0-0", b"18446744073709551615-18446744073709551615",
           b"18446744073709551615-*", b"18446744073709551616", b"9223372036854775808-5", b"1" * 130,
           b"1-\x001", b"0-1", b"5"]
ENDS = [b"-", b"+", b"(1-1", b"(0-0", b"(18446744073709551615-18446744073709551615", b"(-", b"(+", b"2", b"(2"]


class StreamRules:
    """Expects rng, integer(), value() and some() of Grammar."""

    def stream(self):
        return self.rng.choice(STREAMS) if self.rng.random() < 0.93 else self.key()

    def group(self):
        return self.rng.choices(GROUPS, [10, 4, 1, 1])[0]

    def consumer(self):
        return self.rng.choices(CONSUMERS, [10, 6, 2, 1])[0]

    def entry_id(self):
        if self.rng.random() < 0.05:
            return self.rng.choice(ODD_IDS)
        return b"%d-%d" % (self.rng.randint(1, 9), self.rng.randint(0, 3))

    def ids(self, most=4):
        return [self.entry_id() for _ in range(self.rng.randint(1, most))]

    def bound(self):
        return self.rng.choice(ENDS) if self.rng.random() < 0.6 else self.entry_id()

    def small(self):
        return b"%d" % self.rng.randint(-1, 5) if self.rng.random() < 0.9 else self.integer()

    def entries_read(self):
        """Redis 8.8 limits a larger count to the entries that were added, and 7.4 does not."""
        return self.rng.choice([b"0", b"0", b"-1", b"-2", b"x"])

    def trimming(self):
        rng = self.rng
        how = rng.choice([[b"MAXLEN"], [b"MAXLEN", b"~"], [b"MAXLEN", b"="], [b"MINID"], [b"MINID", b"~"]])
        value = self.entry_id() if how[0] == b"MINID" else self.small()
        return how + [value] + ([b"LIMIT", self.small()] if rng.random() < 0.2 else [])

    def fields(self):
        count = self.rng.choice([1, 1, 1, 2, 3])
        words = [word for _ in range(count) for word in (self.rng.choice(FIELDS), self.value())]
        return words if self.rng.random() < 0.97 else words[:-1]

    def rule_xadd(self):
        rng = self.rng
        new = self.entry_id() if rng.random() < 0.4 else b"%d-*" % rng.randint(0, 9)
        options = [b"NOMKSTREAM"] if rng.random() < 0.1 else []
        options += self.trimming() if rng.random() < 0.15 else []
        return [b"xadd", self.stream()] + options + [new if new != b"*" else b"5-*"] + self.fields()

    def rule_xlen(self):
        return [b"xlen", self.stream()]

    def count_option(self):
        return [b"COUNT", self.small()] if self.rng.random() < 0.4 else []

    def rule_xrange(self):
        return [b"xrange", self.stream(), self.bound(), self.bound()] + self.count_option()

    def rule_xrevrange(self):
        return [b"xrevrange", self.stream(), self.bound(), self.bound()] + self.count_option()

    def rule_xdel(self):
        """None of the huge ids: XSETID would have to name one above it."""
        return [b"xdel", self.stream()] + [i for i in self.ids() if len(i) < 10] + [self.bound()[:9]]

    def rule_xtrim(self):
        return [b"xtrim", self.stream()] + self.trimming()

    def rule_xsetid(self):
        """To above all that may have been deleted: Redis 7.0 also goes back behind that, newer ones do not."""
        return [b"xsetid", self.stream(), b"9-%d" % self.rng.randint(3, 9)] + self.some(
            [b"ENTRIESADDED", self.small()], [b"MAXDELETEDID", self.entry_id()])

    def read_from(self, marks):
        """STREAMS …, all on one shard."""
        rng = self.rng
        keys = [rng.choice(STREAMS[:2]) for _ in range(rng.randint(1, 3))] if rng.random() < 0.3 \
            else [self.stream()]
        ids = [rng.choice(marks) if rng.random() < 0.5 else self.entry_id() for _ in keys]
        return [b"STREAMS"] + keys + ids

    def block_option(self):
        return [b"BLOCK", self.rng.choice([b"1", b"1", b"-1", b"x"])] if self.rng.random() < 0.1 else []

    def rule_xread(self):
        return [b"xread"] + self.count_option() + self.block_option() + self.read_from([b"0", b"$", b"0-0", b"1"])

    def rule_xreadgroup(self):
        return [b"xreadgroup", b"GROUP", self.group(), self.consumer()] + self.count_option() + \
            self.block_option() + ([b"NOACK"] if self.rng.random() < 0.1 else []) + self.read_from([b">", b">", b">", b"0"])

    def rule_xgroup__create(self):
        return [b"xgroup", b"create", self.stream(), self.group(),
                self.rng.choice([b"0", b"$", b"0-0", self.entry_id()])] + self.some(
            [b"MKSTREAM"], [b"ENTRIESREAD", self.entries_read()])

    def rule_xgroup__setid(self):
        return [b"xgroup", b"setid", self.stream(), self.group(),
                self.rng.choice([b"0", b"$", b"-", self.entry_id()])] + self.some([b"ENTRIESREAD", self.entries_read()])

    def rule_xgroup__destroy(self):
        return [b"xgroup", b"destroy", self.stream(), self.group()]

    def rule_xgroup__createconsumer(self):
        return [b"xgroup", b"createconsumer", self.stream(), self.group(), self.consumer()]

    def rule_xgroup__delconsumer(self):
        return [b"xgroup", b"delconsumer", self.stream(), self.group(), self.consumer()]

    def rule_xack(self):
        return [b"xack", self.stream(), self.group()] + self.ids()

    def rule_xpending(self):
        words = [b"xpending", self.stream(), self.group()]
        if self.rng.random() < 0.4:
            return words
        idle = [b"IDLE", self.rng.choice([b"0", b"10000000", b"-1", b"x"])] if self.rng.random() < 0.3 else []
        return words + idle + [self.bound(), self.bound(), self.small()] + \
            ([self.consumer()] if self.rng.random() < 0.4 else [])

    def min_idle(self):
        """No deadline lies near the moment at which a server runs the command."""
        return self.rng.choice([b"0", b"0", b"0", b"10000000", b"-5", b"x"])

    def rule_xclaim(self):
        return [b"xclaim", self.stream(), self.group(), self.consumer(), self.min_idle()] + self.ids() + self.some(
            [b"FORCE"], [b"FORCE"], [b"JUSTID"], [b"RETRYCOUNT", self.small()], [b"IDLE", b"20000000"],
            [b"TIME", b"1000"], [b"LASTID", self.entry_id()])

    def rule_xautoclaim(self):
        return [b"xautoclaim", self.stream(), self.group(), self.consumer(), self.min_idle(), self.bound()] + \
            self.some([b"COUNT", self.small()], [b"JUSTID"])

    def rule_xinfo__stream(self):
        return [b"xinfo", b"stream", self.stream()] + self.rng.choice(
            [[], [], [b"FULL"], [b"FULL", b"COUNT", self.small()], [b"FULL", b"COUNT"], [b"x"]])

    def rule_xinfo__groups(self):
        return [b"xinfo", b"groups", self.stream()]

    def rule_xinfo__consumers(self):
        return [b"xinfo", b"consumers", self.stream(), self.group()]

    def rule_xinfo__help(self):
        return [b"xinfo", self.rng.choice([b"help", b"nonsense", b""])]

    def rule_xgroup__help(self):
        return [b"xgroup", self.rng.choice([b"help", b"nonsense", b""])]


STREAM_RULES = [
    ("xadd", 60), ("xlen", 5), ("xrange", 15), ("xrevrange", 12), ("xdel", 12), ("xtrim", 10), ("xsetid", 8),
    ("xread", 12), ("xreadgroup", 40), ("xgroup__create", 25), ("xgroup__setid", 8), ("xgroup__destroy", 4),
    ("xgroup__createconsumer", 5), ("xgroup__delconsumer", 5), ("xack", 15), ("xpending", 20), ("xclaim", 20),
    ("xautoclaim", 15), ("xinfo__stream", 15), ("xinfo__groups", 10), ("xinfo__consumers", 6),
    ("xinfo__help", 1), ("xgroup__help", 1),
]
