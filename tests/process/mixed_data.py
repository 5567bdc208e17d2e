"""A dataset of any size with every type, in small values and in one large value per type, and its comparison."""
import plain_client

DATABASES = (0, 5)
BATCH = 2000
# Adds about 0.5 MB, a quarter of it to the large values. ARGV[1] numbers the call.
ROUND = """
local n, call, far = tonumber(ARGV[1]), redis.call, '4000000000000'
local function text(i, bytes) return string.rep(string.format('%06d:%03d', n, i), bytes / 10) end
local add = {
    string = function(key, i, value) call('APPEND', key, value) end,
    list = function(key, i, value) call('RPUSH', key, value) end,
    set = function(key, i, value) call('SADD', key, value) end,
    hash = function(key, i, value) call('HSET', key, text(i, 10), value) end,
    zset = function(key, i, value) call('ZADD', key, i, value) end,
    stream = function(key, i, value) call('XADD', key, n .. '-' .. i, 'field', value) end}
if ARGV[2] then
    for i = 1, 150 do add[ARGV[2]](KEYS[1], i, text(i, 120)) end
    return
end
local tag = KEYS[1]
for kind, add_one in pairs(add) do
    for k = 1, 8 do
        for i = 1, 10 do add_one(tag .. kind .. k, i, text(i, k == 1 and 500 or 50)) end
    end
    call('PEXPIREAT', tag .. kind .. 2, far)
end
for i = 1, 100 do call('SET', tag .. i, text(i, i * 40), 'PXAT', far) end
for i = 1, 10 do
    call('INCRBY', tag .. 'counter' .. i, n)
    call('SADD', tag .. 'integers', n + i)
    call('PFADD', tag .. 'hyperloglog', n + i)
    call('SETBIT', tag .. 'bitmap', i * 99, 1)
end
call('SET', tag .. 'blob', text(0, 100000))
call('HPEXPIREAT', tag .. 'hash1', far, 'FIELDS', 1, text(1, 10))
call('XGROUP', 'CREATE', tag .. 'stream1', 'group', 0)
call('XREADGROUP', 'GROUP', 'group', 'consumer', 'COUNT', 3, 'STREAMS', tag .. 'stream1', '>')
"""
FAMILY = "queue:mail"  # the default rule keeps the keys with this prefix in one partition
JOBS = """
for i = 1, 300 do
    local id = string.format('%06d:%03d', ARGV[1], i)
    if ARGV[2] == 'family' then redis.call('HSET', KEYS[1] .. ':' .. id, 'name', 'mail', 'data', id:rep(150)) end
    redis.call('RPUSH', KEYS[1], ARGV[2] == 'family' and id or id:rep(150))
end
"""


def used_bytes(node):
    with plain_client.Redis("127.0.0.1", node.port, socket_timeout=60) as client:
        return client.info("memory")["used_memory_dataset"]


def fill_one_partition(node, size, shape):
    """Writes `size` bytes as one "list", or as a "family" of jobs with the list of their ids."""
    client, number = node.client(), 0
    while used_bytes(node) < size:
        number += 1
        client.eval(JOBS, 1, FAMILY, number, shape)


def fill(node, size):
    """Writes until the dataset takes `size` bytes."""
    clients = [node.client(db=db) for db in DATABASES]
    number = 0
    while used_bytes(node) < size:
        number += 1
        clients[number % len(clients)].eval(ROUND, 1, f"{{{number}}}", number)
        pipe = clients[0].pipeline(transaction=False)
        for kind in ("string", "list", "set", "hash", "zset", "stream"):
            pipe.eval(ROUND, 1, f"large:{kind}", number, kind)
        pipe.execute()


def digests(node):
    """{(database, key): digest of type, value and expiry}. In batches, so that only the large values hold a shard for long."""
    found = {}
    for db in DATABASES:
        with plain_client.Redis("127.0.0.1", node.port, db=db, socket_timeout=120) as client:
            if node.settings.get("consistency") == "strong":
                client.execute_command("READONLY")
            keys = list(set(client.scan_iter(count=10 * BATCH)))  # in an order that keeps all shards busy
            for first in range(0, len(keys), BATCH):
                batch = keys[first:first + BATCH]
                found.update(zip(((db, key) for key in batch), client.execute_command("DEBUG", "DIGEST-VALUE", *batch)))
    return found


def check(node, expected):
    different = sorted({key for key, _ in digests(node).items() ^ expected.items()})
    assert expected and not different, f"{len(different)} of {len(expected)} keys differ in {node.directory.name}: {different[:10]}"
