"""Random documents and queries, and what FT.SEARCH must reply, found by testing every document.

A document is a dict from field names to values. Vectors have small integers, so their distances are exact.
"""
import json
import math
import struct

STEMS = {"run": "run", "running": "run", "runs": "run", "red": "red", "shoe": "shoe", "shoes": "shoe", "shop": "shop"}
TAGS = ("new", "NEW", "news", "on sale", "a-b", "été")
FIELDS = {"body": "TEXT", "tags": "TAG SEPARATOR , INDEXMISSING", "price": "NUMERIC INDEXMISSING SORTABLE", "place": "GEO",
          "v": "VECTOR {} 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2"}
UNFIT = "no number"


def random_place(rng):
    return f"{rng.choice((-179, 0, 3, 178))},{rng.choice((-40, 0, 2, 80))}"


def random_vector(rng):
    return [rng.randrange(-3, 4) for _ in range(3)]


def random_document(rng):
    fields = {"body": " ".join(rng.choices(list(STEMS), k=rng.randint(1, 5))), "tags": ",".join(rng.choices(TAGS, k=2)),
              "price": UNFIT if rng.random() < 0.05 else rng.randrange(-5, 20), "place": random_place(rng), "v": random_vector(rng)}
    return {"note": str(rng.random()), **{name: value for name, value in fields.items() if rng.random() < 0.85}}


class Hashes:
    name, type = "HASH", b"hash"

    @staticmethod
    def path(field):
        return field

    @staticmethod
    def write(key, fields):
        return ["HSET", key, *(word for name, value in fields.items()
                               for word in (name, struct.pack("<3f", *value) if name == "v" else value))]

    update = write

    @staticmethod
    def decode(content):
        readers = {b"v": lambda value: list(struct.unpack("<3f", value)),
                   b"price": lambda value: UNFIT if value.decode() == UNFIT else int(value)}
        return {name.decode(): readers.get(name, bytes.decode)(value) for name, value in content.items()}

    @classmethod
    def read(cls, client, key):
        return cls.decode(client.hgetall(key))


class Json:
    name, type = "JSON", b"ReJSON-RL"

    @staticmethod
    def path(field):
        return "$." + field

    @staticmethod
    def write(key, fields):
        return ["JSON.SET", key, "$", json.dumps(fields)]

    @staticmethod
    def update(key, fields):
        return ["JSON.MERGE", key, "$", json.dumps(fields)]

    @staticmethod
    def decode(content):
        return json.loads(content[b"$"])

    @staticmethod
    def read(client, key):
        return json.loads(client.execute_command("JSON.GET", key))


def definition(kind, algorithm):
    schema = " ".join(f"{kind.path(name)} AS {name} {options.format(algorithm)}" for name, options in FIELDS.items())
    return f"FT.CREATE {kind.name} ON {kind.name} PREFIX 1 doc: SCHEMA {schema}".split()


def kilometres(a, b):
    (x, p), (y, q) = ([math.radians(float(part)) for part in place.split(",")] for place in (a, b))
    return 6372.797560856 * math.acos(min(1, math.sin(p) * math.sin(q) + math.cos(p) * math.cos(q) * math.cos(x - y)))


class Query:
    """A random FT.SEARCH. On HNSW it uses only exact policies."""

    def __init__(self, rng, kind, algorithm):
        self.kind, self.algorithm = kind, algorithm
        self.vector = random_vector(rng)
        text, self.matches = ("*", lambda _: True) if rng.random() < 0.15 else self.expression(rng, rng.randrange(3))
        self.k = rng.choice((0, 0, rng.randint(1, 20)))
        if self.k and algorithm == "FLAT":
            text += f"=>[KNN {self.k} @v $p AS distance]"
        elif self.k:
            text = f"({'-@tags:{none}' if text == '*' else text})=>[KNN {self.k} @v $p HYBRID_POLICY ADHOC_BF AS distance]"
        self.sort_by = rng.choice(("price", "body", "distance" if self.k else "price"))
        self.is_descending, self.has_content = rng.random() < 0.5, rng.random() < 0.7
        offset, limit = rng.choice((0, 0, 3)), rng.choice((5, 1000))
        self.page = slice(offset, offset + limit)
        self.command = ["FT.SEARCH", kind.name, text, "SORTBY", self.sort_by, "DESC" if self.is_descending else "ASC",
                        "LIMIT", offset, limit, "PARAMS", 2, "p", struct.pack("<3f", *self.vector), "DIALECT", 2, "TIMEOUT", 0,
                        *(() if self.has_content else ("NOCONTENT",))]

    def distance(self, vector):
        return sum((a - b) ** 2 for a, b in zip(vector, self.vector))

    def condition(self, rng):
        word, other = rng.sample(list(STEMS), 2)
        tag, low, place, radius = rng.choice(TAGS), rng.randrange(-6, 15), random_place(rng), rng.choice((1, 350, 5000))
        escaped = tag.replace(" ", "\\ ").replace("-", "\\-")
        conditions = [
            ("body", word, lambda text: STEMS[word] in map(STEMS.get, text.split())),
            ("body", word[:2] + "*", lambda text: " " + word[:2] in " " + text),
            ("body", f'"{word} {other}"', lambda text: f" {word} {other} " in f" {text} "),
            ("tags", f"{{{escaped}}}", lambda tags: tag.lower() in tags.lower().split(",")),
            ("tags", "{ne*}", lambda tags: "ne" in tags.lower()),
            ("price", f"[({low} {low + 8}]", lambda price: low < price <= low + 8),
            ("place", f"[{place.replace(',', ' ')} {radius} km]", lambda at: kilometres(at, place) <= radius)]
        if self.algorithm == "FLAT":
            conditions.append(("v", "[VECTOR_RANGE 14 $p]", lambda vector: self.distance(vector) <= 14))
        field, text, test = rng.choice(conditions)
        if "INDEXMISSING" in FIELDS[field] and rng.random() < 0.2:
            return f"(ismissing(@{field}))", lambda document: field not in document
        return f"(@{field}:{text})", lambda document: field in document and test(document[field])

    def expression(self, rng, depth):
        """Returns the text, and a function that tests a document."""
        if depth == 0:
            return self.condition(rng)
        (left, first), (right, second) = self.expression(rng, depth - 1), self.expression(rng, rng.randrange(depth))
        return rng.choice([(f"({left} {right})", lambda d: first(d) and second(d)), (f"({left} ~{right})", first),
                           (f"({left}|{right})", lambda d: first(d) or second(d)), (f"(-{left})", lambda d: not first(d))])

    def expect(self, documents):
        """Returns the total and the page, as parse() does."""
        hits = [(key, documents[key]) for key in sorted(documents, key=lambda key: (len(key), key))
                if key.startswith("doc:") and documents[key].get("price") != UNFIT and self.matches(documents[key])]
        if self.k:
            hits = [(key, {**d, "distance": self.distance(d["v"])}) for key, d in hits if "v" in d]
            nearest = dict(sorted(hits, key=lambda hit: hit[1]["distance"])[:self.k])
            hits = [hit for hit in hits if hit[0] in nearest]
        step = -1 if self.is_descending else 1
        ordered = sorted((hit for hit in hits if self.sort_by in hit[1]), key=lambda hit: hit[1][self.sort_by])[::step]
        ordered += [hit for hit in hits if self.sort_by not in hit[1]][::step]
        return len(hits), [hit if self.has_content else hit[0] for hit in ordered[self.page]]

    def parse(self, reply):
        if not self.has_content:
            return reply[0], [key.decode() for key in reply[1:]]
        page = []
        for key, words in zip(reply[1::2], reply[2::2]):
            content = dict(zip(words[::2], words[1::2]))
            distance = {"distance": float(content.pop(b"distance"))} if self.k else {}
            page.append((key.decode(), {**self.kind.decode(content), **distance}))
        return reply[0], page

    def check(self, reply, states):
        """Fails unless the reply is right for one of the states of the keyspace."""
        got = self.parse(reply)
        assert any(got == self.expect(state) for state in states), \
            f"{self.command} fits none of {len(states)} states:\n{got}\nThe first gives:\n{self.expect(states[0])}"
