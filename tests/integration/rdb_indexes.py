"""Builds the auxiliary data in which Redis' search module saves its indexes. Each part is a list of a module's fields."""
import string
import struct

import rdb

LETTERS = string.ascii_uppercase + string.ascii_lowercase + string.digits + "-_"
STORES_ALL, HAS_STOP_WORDS, HAS_SYNONYMS, IS_TEMPORARY, SKIPS_SCAN = 0x53, 0x8, 0x100, 0x200, 0x1000
SORTABLE, NOSTEM, PHONETIC, UNF, INDEXEMPTY, INDEXMISSING = 0x1, 0x2, 0x8, 0x20, 0x100, 0x200


def _encode(value):
    if isinstance(value, list):
        return b"".join(map(_encode, value))
    if isinstance(value, float):
        return b"\x04" + struct.pack("<d", value)
    if isinstance(value, int):
        return b"\x02" + rdb.length(value % 2**64)
    return b"\x05" + rdb.text(value.encode() + b"\0" if isinstance(value, str) else value)


def _counted(items):
    return [len(items), *items]


def _optional(value):
    return _counted([value] if value else [])


def module_data(version, items, name="ft_index0"):
    module_id = sum(LETTERS.index(letter) << 58 - 6 * i for i, letter in enumerate(name)) | version
    return b"\xf7" + rdb.length(module_id) + _encode([1, _counted(items)]) + b"\x00"


def field(name, kind, *details, path=None, flags=0):
    bit = ["TEXT", "NUMERIC", "GEO", "TAG", "VECTOR", "GEOSHAPE"].index(kind)
    return [name, _optional(path), 1 << bit, flags, 0 if flags & SORTABLE else -1, *details]


def index(version, name, fields, *, on="HASH", prefixes=("",), condition=None, language=0, flags=STORES_ALL, stop_words=(), aliases=()):
    rule = [on, _counted(prefixes), _optional(condition), 0, 0, 0, 1.0, language, [0] * (version >= 24)]
    words = _counted(stop_words) if flags & HAS_STOP_WORDS else []
    synonyms = _counted([["boy", _counted(["group"])]]) if flags & HAS_SYNONYMS else []
    return [name, flags, _counted(fields), rule, words, synonyms, 60000, _counted(aliases)]


SAMPLE_COMMANDS = [
    "FT.CREATE shop PREFIX 2 p: q: FILTER @price>0 LANGUAGE german NOFREQS STOPWORDS 1 und SCHEMA title AS t TEXT WEIGHT 2.5 NOSTEM "
    "price NUMERIC SORTABLE place GEO tags TAG SEPARATOR ; CASESENSITIVE INDEXEMPTY INDEXMISSING "
    "v VECTOR HNSW 12 TYPE FLOAT16 DIM 3 DISTANCE_METRIC COSINE M 9 EF_CONSTRUCTION 77 EF_RUNTIME 33",
    "FT.CREATE notes ON JSON SCHEMA $.a[*] AS a TAG $.v AS v VECTOR FLAT 6 TYPE BFLOAT16 DIM 2 DISTANCE_METRIC IP",
    "FT.ALIASADD store shop",
]


def sample(version):
    """Returns the indexes that SAMPLE_COMMANDS create."""
    capacity = [1024] * (version < 25)
    graph = [6, 2, 1, 0, 3, 3, 2, 0, capacity, 9, 77, 33, [0.01] * (version >= 25), [1] * (version >= 27)]
    shop = [field("t", "TEXT", 0, 2.5, path="title", flags=NOSTEM), field("price", "NUMERIC", flags=SORTABLE | UNF), field("place", "GEO"),
            field("tags", "TAG", 7, b";", flags=INDEXEMPTY | INDEXMISSING), field("v", "VECTOR", graph)]
    notes = [field("a", "TAG", 6, b"\0", path="$.a[*]"), field("v", "VECTOR", 4, 0, 2, 2, 1, 0, capacity, capacity, path="$.v")]
    return [index(version, "shop", shop, prefixes=["p:", "q:"], condition="@price>0", language=9,
                  flags=STORES_ALL & ~0x10 | HAS_STOP_WORDS | SKIPS_SCAN, stop_words=[b"und"], aliases=["store"]),
            index(version, "notes", notes, on="JSON")]
