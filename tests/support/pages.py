"""Values that compress well only with a dictionary, and that can be made again from their number."""
import functools
import json
import random


@functools.cache
def _vocabulary(kind):
    rng = random.Random(f"vocabulary {kind}")
    return [rng.randbytes(rng.randint(3, 9)).hex() for _ in range(60)]


def page(number, size=600, kind=0):
    """About `size` bytes of JSON. Values of another `kind` share no words with these."""
    rng, words = random.Random(number), _vocabulary(kind)
    items = [{word: f"{words[i + 30]} {rng.randrange(1000)}"} for _ in range(size // 700 + 1) for i, word in enumerate(words[:30])]
    return f"{number} {json.dumps(items)}"[:size].encode()
