"""Payloads of DUMP and RESTORE made by hand, valid and damaged: a second opinion on the format."""
import struct

POLYNOMIAL = 0xad93d23594c935a9  # CRC-64 "Jones", reflected
VERSION = 10                     # of Redis 7.0


def _reflect(value, bits):
    return int(f"{value:0{bits}b}"[::-1], 2)


def _table():
    reflected = _reflect(POLYNOMIAL, 64)
    table = []
    for byte in range(256):
        crc = byte
        for _ in range(8):
            crc = (crc >> 1) ^ (reflected if crc & 1 else 0)
        table.append(crc)
    return table


_TABLE = _table()


def crc64(data):
    crc = 0
    for byte in data:
        crc = _TABLE[(crc ^ byte) & 0xff] ^ (crc >> 8)
    return crc


def seal(body, version=VERSION):
    """Type and value, with the footer that makes them a payload."""
    payload = body + struct.pack("<H", version)
    return payload + struct.pack("<Q", crc64(payload))


def version_of(server):
    """The format version in the payloads of a node, or of Redis 7.0 to 8.0."""
    if not server.is_redis or server.version < (7, 2):
        return VERSION
    return 11 if server.version < (7, 4) else 12


def length(n):
    if n < 64:
        return bytes([n])
    if n < 16384:
        return struct.pack(">H", 0x4000 | n)
    if n < 1 << 32:
        return b"\x80" + struct.pack(">I", n)
    return b"\x81" + struct.pack(">Q", n)


def string(value):
    """A string stored as it is."""
    return b"\x00" + length(len(value)) + value


def integer(value):
    """A string of digits stored as a number."""
    for code, form in ((0xc0, "<b"), (0xc1, "<h"), (0xc2, "<i")):
        try:
            return b"\x00" + bytes([code]) + struct.pack(form, value)
        except struct.error:
            pass
    raise ValueError(value)


def compressed(packed, unpacked_len):
    return b"\x00\xc3" + length(len(packed)) + length(unpacked_len) + packed


def lzf_literals(value):
    """LZF without a single back reference: runs of at most 32 bytes."""
    out = bytearray()
    for at in range(0, len(value), 32):
        run = value[at:at + 32]
        out += bytes([len(run) - 1]) + run
    return bytes(out)


def lzf_expand(packed, size):
    out, at = bytearray(), 0
    while at < len(packed):
        control = packed[at]
        at += 1
        if control < 32:
            out += packed[at:at + control + 1]
            at += control + 1
            continue
        count = control >> 5
        if count == 7:
            count += packed[at]
            at += 1
        distance = ((control & 31) << 8 | packed[at]) + 1
        at += 1
        for _ in range(count + 2):
            out.append(out[-distance])
    assert len(out) == size
    return bytes(out)


def read_length(data, at):
    kind = data[at] >> 6
    if kind == 0:
        return data[at] & 63, at + 1
    if kind == 1:
        return struct.unpack_from(">H", data, at)[0] & 0x3fff, at + 2
    if data[at] == 0x80:
        return struct.unpack_from(">I", data, at + 1)[0], at + 5
    return struct.unpack_from(">Q", data, at + 1)[0], at + 9


def take_string(data, at):
    """The string at `at`, and where it ends."""
    forms = {0xc0: "<b", 0xc1: "<h", 0xc2: "<i"}
    if data[at] in forms:
        form = forms[data[at]]
        return str(struct.unpack_from(form, data, at + 1)[0]).encode(), at + 1 + struct.calcsize(form)
    if data[at] == 0xc3:
        packed_len, at = read_length(data, at + 1)
        unpacked_len, at = read_length(data, at)
        return lzf_expand(data[at:at + packed_len], unpacked_len), at + packed_len
    size, at = read_length(data, at)
    return data[at:at + size], at + size


def open_payload(payload):
    """(type, value, RDB version); checks the checksum."""
    assert struct.unpack("<Q", payload[-8:])[0] == crc64(payload[:-8]), "wrong checksum"
    return payload[0], payload[1:-10], struct.unpack("<H", payload[-10:-8])[0]


def read_string(payload):
    """(value, RDB version) of a string's payload; checks its checksum."""
    kind, data, version = open_payload(payload)
    assert kind == 0, f"type {kind}"
    value, at = take_string(data, 0)
    assert at == len(data)
    return value, version


def listpack_elements(data):
    """The elements of a listpack, as texts."""
    size, count = struct.unpack_from("<IH", data, 0)
    assert size == len(data) and data[-1] == 0xff
    out, at = [], 6
    while at < size - 1:
        value, at = _listpack_element(data, at)
        out.append(value)
    assert count == len(out)
    return out


def _listpack_element(data, at):
    head, begin = data[at], at
    numbers = {0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8}
    if head < 0x80:
        value, at = b"%d" % head, at + 1
    elif head in numbers:
        end = at + 1 + numbers[head]
        value, at = b"%d" % int.from_bytes(data[at + 1:end], "little", signed=True), end
    elif head & 0xe0 == 0xc0:
        number = (head & 0x1f) << 8 | data[at + 1]
        value, at = b"%d" % (number - (1 << 13) if number >= 1 << 12 else number), at + 2
    else:
        if head < 0xc0:
            size, at = head & 0x3f, at + 1
        elif head < 0xf0:
            size, at = (head & 0x0f) << 8 | data[at + 1], at + 2
        else:
            size, at = struct.unpack_from("<I", data, at + 1)[0], at + 5
        value, at = data[at:at + size], at + size
    body = at - begin
    limits = (127, 16382, 2097150, 268435454)
    return value, at + 1 + sum(body > limit for limit in limits)


def read_list(payload):
    """(elements, RDB version) of a list's payload as Redis 7 writes it."""
    kind, data, version = open_payload(payload)
    assert kind == 18, f"type {kind}"
    nodes, at = read_length(data, 0)
    out = []
    for _ in range(nodes):
        form, at = read_length(data, at)
        text, at = take_string(data, at)
        out += [text] if form == 1 else listpack_elements(text)
    assert at == len(data)
    return out, version


def read_hash(payload):
    """(fields with their values, RDB version) of the payload of a hash that is no listpack."""
    kind, data, version = open_payload(payload)
    assert kind == 4, f"type {kind}"
    count, at = read_length(data, 0)
    fields = {}
    for _ in range(count):
        field, at = take_string(data, at)
        fields[field], at = take_string(data, at)
    assert at == len(data) and len(fields) == count
    return fields, version


class Moment:
    """When a field expires. Those that were counted from now differ by the time between two servers' commands."""

    def __init__(self, ms):
        self.ms = ms

    def __eq__(self, other):
        return isinstance(other, Moment) and abs(self.ms - other.ms) <= 60000

    def __repr__(self):
        return f"@{self.ms}"


def _expiring(value, ms):
    return (value, Moment(ms)) if ms else value


def read_expiring_hash(payload):
    """({field: its value, or (value, Moment) if it expires}, RDB version) as Redis 7.4 writes hashes."""
    kind, data, version = open_payload(payload)
    first, at = struct.unpack_from("<Q", data)[0], 8
    if kind == 25:
        blob, at = take_string(data, at)
        items = listpack_elements(blob)
        fields = {f: _expiring(v, int(ms)) for f, v, ms in zip(items[::3], items[1::3], items[2::3])}
    else:
        count, at = read_length(data, at)
        fields = {}
        for _ in range(count):
            after_first, at = read_length(data, at)
            field, at = take_string(data, at)
            value, at = take_string(data, at)
            fields[field] = _expiring(value, first + after_first - 1 if after_first else 0)
    assert at == len(data)
    return fields, version


def read_set(payload):
    """(members, RDB version) of a set's payload as Redis 7.0 writes it."""
    kind, data, version = open_payload(payload)
    if kind == 11:
        blob, at = take_string(data, 0)
        width, count = struct.unpack_from("<II", blob)
        members = [str(v).encode() for v in struct.unpack_from(f"<{count}{({2: 'h', 4: 'i', 8: 'q'}[width])}", blob, 8)]
    elif kind == 20:
        blob, at = take_string(data, 0)
        members = listpack_elements(blob)
    else:
        assert kind == 2, f"type {kind}"
        count, at = read_length(data, 0)
        members = []
        for _ in range(count):
            member, at = take_string(data, at)
            members.append(member)
    assert at == len(data) and len(set(members)) == len(members)
    return set(members), version


def read_zset(payload):
    """(members with their scores, RDB version) of the payload of a sorted set that is no listpack."""
    kind, data, version = open_payload(payload)
    assert kind == 5, f"type {kind}"
    count, at = read_length(data, 0)
    members = {}
    for _ in range(count):
        member, at = take_string(data, at)
        members[member] = data[at:at + 8]
        at += 8
    assert at == len(data) and len(members) == count
    return members, version


def read_packed(payload):
    """(elements, RDB version) of a payload that is one listpack."""
    _, data, version = open_payload(payload)
    value, at = take_string(data, 0)
    assert at == len(data)
    return listpack_elements(value), version


def read_packed_hash(payload):
    """({field: value}, RDB version) of a hash that is one listpack."""
    items, version = read_packed(payload)
    return dict(zip(items[::2], items[1::2])), version


def read_packed_zset(payload):
    """The same of a sorted set: what counts of a score is its value, 1e+17 or all digits."""
    values, version = read_packed(payload)
    return [float(value) if i % 2 else value for i, value in enumerate(values)], version


READERS = {0: read_string, 2: read_set, 4: read_hash, 5: read_zset, 11: read_set, 16: read_packed_hash, 17: read_packed_zset,
           18: read_list, 20: read_set, 24: read_expiring_hash, 25: read_expiring_hash}
STREAMS = (15, 19, 21, 26, 27)


def read_value(payload):
    """What a payload says, whatever the order of members, the compression or the version; of a stream, that it is one."""
    if payload[0] in STREAMS:
        return "stream" if open_payload(payload) else None
    return READERS[payload[0]](payload)[0]


def listpack(values):
    """A listpack of short texts, none of them stored as a number."""
    body = b"".join(bytes([0x80 | len(v)]) + v + bytes([1 + len(v)]) for v in values)
    return struct.pack("<IH", len(body) + 7, len(values)) + body + b"\xff"


def ziplist(values):
    """A ziplist of short texts."""
    body, before = b"", 0
    for v in values:
        body += bytes([before, len(v)]) + v
        before = 2 + len(v)
    tail = 10 + len(body) - before
    return struct.pack("<IIH", len(body) + 11, tail, len(values)) + body + b"\xff"


def expiring_pairs(items):
    """Kind and value of a hash {field: (value, when it expires in ms or 0)}, one field after the other."""
    first = min([at for _, at in items.values() if at], default=0)
    return b"\x18" + struct.pack("<Q", first) + length(len(items)) + b"".join(
        length(at - first + 1 if at else 0) + text(field) + text(value) for field, (value, at) in items.items())


def expiring_listpack(items):
    """The same in one listpack, which is ordered by time. Texts are short."""
    body = b""
    for field, (value, at) in sorted(items.items(), key=lambda item: item[1][1] or 1 << 63):
        body += b"".join(bytes([0x80 | len(x)]) + x + bytes([len(x) + 1]) for x in (field, value))
        body += b"\xf4" + struct.pack("<q", at) + b"\x09" if at else b"\x00\x01"
    first = min([at for _, at in items.values() if at], default=0)
    blob = struct.pack("<IH", len(body) + 7, 3 * len(items)) + body + b"\xff"
    return b"\x19" + struct.pack("<Q", first) + text(blob)


def text(value):
    """A string inside another value."""
    return length(len(value)) + value
