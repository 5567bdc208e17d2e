"""Large values in which a misplaced byte can be found."""
import array

_places = b""


def identified(length, number):
    """`length` bytes that know their place and their value: words of (number << 40 | place)."""
    global _places  # pylint: disable=global-statement
    words = (length + 7) // 8
    if len(_places) < 8 * words:
        _places = array.array("Q", range(2 * words)).tobytes()
    if length < 100000:
        data = array.array("Q", range(number << 40, (number << 40) + words)).tobytes()
    else:
        # As two huge numbers, which is the fastest way to combine that many bytes.
        mark = int.from_bytes((number << 40).to_bytes(8, "little") * words, "little")
        data = (int.from_bytes(_places[:8 * words], "little") ^ mark).to_bytes(8 * words, "little")
    return data[:length]


def first_difference(a, b):
    if a == b:
        return None
    at = next((i for i, (x, y) in enumerate(zip(a, b)) if x != y), min(len(a), len(b)))
    return f"lengths {len(a)} and {len(b)}, first difference at {at}: {a[at:at + 24]} {b[at:at + 24]}"
