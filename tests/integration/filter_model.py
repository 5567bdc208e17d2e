"""The four filter types in plain Python: their replies in RESP2, and their values in Redis' RDB encodings."""
import math
import struct

import rdb
from wire import ReplyError

U32, U64 = 2**32 - 1, 2**64 - 1


def murmur32(data, seed):
    m, h = 0x5bd1e995, seed ^ len(data)
    for at in range(0, len(data), 4):
        word = int.from_bytes(data[at:at + 4], "little")
        mixed = word * m & U32
        h = (h * m ^ (mixed ^ mixed >> 24) * m if at + 4 <= len(data) else (h ^ word) * m) & U32
    h = (h ^ h >> 13) * m & U32
    return h ^ h >> 15


def murmur64(data, seed):
    m = 0xc6a4a7935bd1e995
    h = seed ^ len(data) * m & U64
    for at in range(0, len(data), 8):
        word = int.from_bytes(data[at:at + 8], "little")
        mixed = word * m & U64
        h = (h ^ ((mixed ^ mixed >> 47) * m if at + 8 <= len(data) else word)) * m & U64
    h = (h ^ h >> 47) * m & U64
    return h ^ h >> 47


def module_value(name, version, fields):
    def field(value):
        if isinstance(value, int):
            return b"\2" + rdb.length(value)
        return b"\4" + struct.pack("<d", value) if isinstance(value, float) else b"\5" + rdb.length(len(value)) + value
    letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    number = sum(letters.index(letter) << 58 - 6 * i for i, letter in enumerate(name)) + version
    return b"\7" + rdb.length(number) + b"".join(map(field, fields)) + b"\0"


class BloomLayer:
    def __init__(self, capacity, error):
        self.capacity, self.error, self.items, self.bitmap = capacity, error, 0, 0
        self.per_item = -math.log(error) / 0.480453013918201
        self.hashes, self.bits = math.ceil(self.per_item * math.log(2)), -(-int(capacity * self.per_item) // 64) * 64

    def mask(self, item):
        a = murmur64(item, 0xc6a4a7935bd1e995)
        b = murmur64(item, a)
        return sum({1 << (a + i * b & U64) % self.bits for i in range(self.hashes)})

    def fields(self):
        return [self.capacity, self.error, self.hashes, self.per_item, self.bits, 0,
                self.bitmap.to_bytes(self.bits // 8, "little"), self.items]


class Bloom:
    def __init__(self, error, capacity, expansion):
        self.creation = ("BF.RESERVE", error, capacity, "EXPANSION", expansion)
        self.expansion, self.layers = expansion, [BloomLayer(capacity, error / 2 if expansion else error)]

    def has(self, item):
        return int(any(not layer.mask(item) & ~layer.bitmap for layer in self.layers))

    def add(self, item):
        last = self.layers[-1]
        if self.has(item):
            return 0
        if last.items == last.capacity:
            if not self.expansion:
                return ReplyError("ERR non scaling filter is full")
            self.layers.append(last := BloomLayer(last.capacity * self.expansion, last.error / 2))
        last.bitmap |= last.mask(item)
        last.items += 1
        return 1

    def step(self, rng, item):
        """Runs a random command. Returns it, without its key, and its reply."""
        name, method = rng.choice([("BF.ADD", self.add), ("BF.EXISTS", self.has)])
        return (name, item), method(item)

    def value(self):
        head = [sum(layer.items for layer in self.layers), len(self.layers), 5 if self.expansion else 13, self.expansion]
        return module_value("MBbloom--", 4, head + [field for layer in self.layers for field in layer.fields()])


class Cuckoo:
    """A layer is a list of buckets, and a bucket a list of fingerprints."""

    def __init__(self, buckets, size, iterations, expansion):
        self.creation = ("CF.RESERVE", buckets * size, "BUCKETSIZE", size, "MAXITERATIONS", iterations, "EXPANSION", expansion)
        self.size, self.iterations, self.expansion, self.items, self.deletes = size, iterations, expansion, 0, 0
        self.layers = [[[0] * size for _ in range(buckets)]]

    @staticmethod
    def locate(item):
        return murmur64(item, 0), murmur64(item, 0) % 255 + 1

    @staticmethod
    def buckets(layers, index, mark):
        return [layer[each % len(layer)] for layer in layers for each in (index, index ^ mark * 0x5bd1e995)]

    @staticmethod
    def replace(buckets, old, new):
        bucket = next((bucket for bucket in buckets if old in bucket), None)
        if bucket:
            bucket[bucket.index(old)] = new
        return bool(bucket)

    def count(self, item):
        index, mark = self.locate(item)
        return sum(bucket.count(mark) for bucket in self.buckets(self.layers, index, mark))

    def displace(self, index, mark):
        layer = [bucket[:] for bucket in self.layers[-1]]
        for step in range(self.iterations):
            bucket = layer[index % len(layer)]
            bucket[step % self.size], mark = mark, bucket[step % self.size]
            index ^= mark * 0x5bd1e995
            if self.replace([layer[index % len(layer)]], 0, mark):
                self.layers[-1] = layer
                return True
        return False

    def add(self, item):
        index, mark = self.locate(item)
        if len(self.layers) >= 32:
            return ReplyError("Maximum expansions reached")
        while not self.replace(self.buckets(self.layers[::-1], index, mark), 0, mark) and not self.displace(index, mark):
            if not self.expansion:
                return ReplyError("Filter is full")
            self.layers.append([[0] * self.size for _ in range(len(self.layers[-1]) * self.expansion)])
        self.items += 1
        return 1

    def compact(self):
        self.deletes = 0
        while len(self.layers) > 1:
            for index, bucket in enumerate(self.layers[-1]):
                bucket[:] = [0 if mark and self.replace(self.buckets(self.layers[:-1], index, mark), 0, mark) else mark
                             for mark in bucket]
            if any(map(any, self.layers[-1])):
                return
            self.layers.pop()

    def delete(self, item):
        index, mark = self.locate(item)
        if not self.replace(self.buckets(self.layers[::-1], index, mark), mark, 0):
            return 0
        self.items, self.deletes = self.items - 1, self.deletes + 1
        if len(self.layers) > 1 and self.deletes > self.items * 0.1:
            self.compact()
        return 1

    def step(self, rng, item):
        can_grow = len(self.layers[-1]) <= 8192
        name, method = rng.choice([("CF.ADD", self.add)] * can_grow + [("CF.DEL", self.delete), ("CF.COUNT", self.count)])
        return (name, item), method(item)

    def value(self):
        fields = [len(self.layers), len(self.layers[0]), self.items, self.deletes, self.size, self.iterations, self.expansion]
        for layer in self.layers:
            fields += [len(layer), b"".join(map(bytes, layer))]
        return module_value("MBbloomCF", 4, fields)


def cells(item, width, depth):
    return [row * width + murmur32(item, row) % width for row in range(depth)]


class Sketch:
    def __init__(self, width, depth):
        self.creation = ("CMS.INITBYDIM", width, depth)
        self.shape, self.total, self.counters = (width, depth), 0, [0] * (width * depth)

    def step(self, rng, item):
        amount, own = rng.choice([0, 1, 1, 300, 2**29]), cells(item, *self.shape)
        self.total += amount
        for cell in own:
            self.counters[cell] = min(U32, self.counters[cell] + amount)
        least = min(self.counters[cell] for cell in own)
        if not amount:
            return ("CMS.QUERY", item), [least]
        return ("CMS.INCRBY", item, amount), [least if least < U32 else ReplyError("CMS: INCRBY overflow")]

    def value(self):
        return module_value("CMSk-TYPE", 0, [*self.shape, self.total, struct.pack(f"<{len(self.counters)}I", *self.counters)])


class TopK:
    """With a decay of 1, which leaves nothing to chance."""

    def __init__(self, k, width, depth):
        self.creation = ("TOPK.RESERVE", k, width, depth, 1)
        self.shape, self.buckets, self.heap = (width, depth), [(0, 0)] * (width * depth), [(0, None)] * k

    def count(self, cell, mark, amount):
        owner, count = self.buckets[cell]
        if owner != mark and amount < count:
            self.buckets[cell] = owner, count - amount
            return 0
        self.buckets[cell] = mark, count + amount if owner == mark or not count else amount - count + 1
        return self.buckets[cell][1]

    def add(self, item, amount):
        heap, count = self.heap, max(self.count(cell, murmur32(item, 1919), amount) for cell in cells(item, *self.shape))
        if count < heap[0][0]:
            return None
        at = start = next((i for i, node in enumerate(heap) if node[1] == item), 0)
        expelled = heap[at][1]
        while children := [(heap[i][0], i) for i in (2 * at + 1, 2 * at + 2) if i < len(heap)]:
            least, child = min(children)
            if least >= count + (at == start):
                break
            heap[at], at = heap[child], child
        heap[at] = count, item
        return None if expelled == item else expelled

    def step(self, rng, item):
        if amount := rng.randrange(5):
            return ("TOPK.INCRBY", item, amount), [self.add(item, amount)]
        ranked = sorted(self.heap, key=lambda node: -node[0])
        return ("TOPK.LIST", "WITHCOUNT"), [word for count, name in ranked if count for word in (name, count)]

    def value(self):
        nodes = [struct.pack("<II8xI4x", murmur32(item, 1919), len(item), count) if item else bytes(24) for count, item in self.heap]
        return module_value("TopK-TYPE", 0, [len(self.heap), *self.shape, 1.0, b"".join(struct.pack("<II", *b) for b in self.buckets),
                                             b"".join(nodes), *((item or b"") + b"\0" for _, item in self.heap)])


def samples():
    """Of each type, values that fill up or grow at once, and one of several pages."""
    return {f"filter:{i}": model for i, model in enumerate([
        Bloom(0.01, 3, 2), Bloom(0.2, 20, 0), Bloom(0.001, 5, 1), Bloom(0.0001, 9000, 4), Cuckoo(4, 2, 20, 1), Cuckoo(8, 3, 5, 2),
        Cuckoo(16, 1, 9, 0), Cuckoo(4096, 5, 20, 1), Sketch(7, 3), Sketch(1500, 4), TopK(5, 8, 3), TopK(300, 700, 3)])}


def with_key(key, command):
    return (command[0], key, *command[1:])


def random_steps(rng, models, count):
    """Returns commands for the {key: model}, and their replies."""
    steps = []
    for key in rng.choices(list(models), k=count):
        number = rng.randrange(150)
        command, reply = models[key].step(rng, b"%d" % number + b"\xfe" * (number % 19))
        steps.append((with_key(key, command), reply))
    return [list(column) for column in zip(*steps)]
