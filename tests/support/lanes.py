"""The servers of a differential test, and the report of a difference."""
import differential

SEQUENCE_MAX = 80
BATCHES = (1, 7, SEQUENCE_MAX)


def report(lanes, seed, commands, batch, trouble):
    fewer, last = differential.shrink(lanes, commands, batch, trouble.what)
    lines = [f"BULKHEAD_SEED={seed}", f"first seen: {trouble}"]
    if last is None:
        lines += [f"not seen again when repeated (batch {batch}); the whole sequence:"]
    else:
        lines += [f"shortest, sent in batches of {batch}: {last}"]
    return "\n".join(lines + ["  " + differential.show(words) for words in fewer])
