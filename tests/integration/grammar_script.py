"""Scripts for grammar.py: one command, called by EVAL, with its first key declared or none."""

TEXTS = [b"return redis.pcall(unpack(ARGV))", b"return redis.call(unpack(ARGV))",
         b"local reply = redis.pcall(unpack(ARGV)) return reply"]

# Their replies differ in ways that the comparison allows only for direct calls.
NOT_CALLED = (b"command", b"object", b"memory", b"eval")
# What may wait does not do so in a script; most of it Redis 7.0 refuses there, and 7.2 runs.
NOT_CALLED_IN_7_0 = (b"blpop", b"brpop", b"blmove", b"brpoplpush", b"bzpopmin", b"bzpopmax")

RULES_SCRIPT = [("eval", 40)]


def called(words):
    """The command that a script of ours calls, or the command itself."""
    if words[0].lower() != b"eval" or len(words) < 4 or not words[2].isdigit():  # as the shrinker may leave it
        return words
    return words[3 + int(words[2]):]


class ScriptRules:
    def rule_eval(self):
        words = [b"eval"]
        left_out = NOT_CALLED if self.is_newer else NOT_CALLED + NOT_CALLED_IN_7_0
        while words[0].lower() in left_out or words[1:2] == [b"help"] or \
                not self.is_newer and b"block" in map(bytes.lower, words):
            words = self.command()
        keys = words[1:2] if self.rng.random() < 0.5 else []
        return [b"eval", self.rng.choice(TEXTS), b"%d" % len(keys), *keys, *words]
