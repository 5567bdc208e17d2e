"""What the simulated applications send. No name has a hash tag."""
from collections.abc import Callable

Command = tuple[str | int, ...]
Request = list[Command]  # one round trip

# A mix returns a batch of requests. Its argument draws the number of a key, and returns the text for its first use and for further ones.
Draw = Callable[[], tuple[str, str]]
Mix = Callable[[Draw], list[Request]]

# A queue returns the requests of the job with the given number: the producer's, the consumer's blocking one, whose reply ends with that number,
# and the consumer's others.
Queue = Callable[[str], list[Request]]

KEYS, DIGITS = 10000, 12
VALUE, PAYLOAD = "v" * 200, "j" * (400 - DIGITS)
COUNT_BOTH = """
local most = 0
for _, key in ipairs(KEYS) do
  local count = redis.call('INCR', key)
  if count == 1 then redis.call('EXPIRE', key, ARGV[1]) end
  most = math.max(most, count)
end
return most"""


def digits(number: int) -> str:
    return f"{number:0{DIGITS}}"


def multi(*commands: Command) -> Request:
    return [("MULTI",), *commands, ("EXEC",)]


def dataset() -> list[Command]:
    return [("SET", f"{name}:{digits(i)}", VALUE) for i in range(KEYS) for name in ("cache", "session")]


def overwrites(draw: Draw) -> list[Request]:
    return [[("SET", f"{name}:{draw()[0]}", VALUE)] for name in 10 * ("cache", "session")]


def cache(draw: Draw) -> list[Request]:
    """A web application: 14 reads, 5 writes and a counter."""
    def key(name: str) -> str:
        return f"{name}:{draw()[0]}"

    user, same = draw()
    requests: list[Request] = [[("GET", key(name))] for name in 9 * ["cache"] + 4 * ["session"]]
    requests += [[("MGET", *map(key, 5 * ["cache"]))], multi(("INCR", f"limit:{user}"), ("EXPIRE", f"limit:{same}", 600))]
    requests += [[("EXPIRE", key("session"), 3600)] for _ in range(2)]
    requests += [[("SET", key(name), VALUE, "EX", 3600)] for name in ("cache", "cache", "session")]
    return requests


def sessions(draw: Draw) -> list[Request]:
    """A login that also updates the user's index of sessions, seven visits, an update and a logout."""
    first, same = draw()
    session, index = f"visit:{same}", f"visitor:{same}:visits"
    visit: Request = [("HGETALL", session), ("EXPIRE", session, 3600)]
    return [multi(("HSET", f"visit:{first}", "user", same, "data", VALUE), ("EXPIRE", session, 3600), ("SADD", index, same)),
            *7 * [visit],
            [("HSET", session, "data", VALUE)],
            multi(("DEL", session), ("SREM", index, same))]


def limiter(draw: Draw) -> list[Request]:
    """A log of one user's calls, and a script that counts by user and by address."""
    user, same = draw()
    log = f"calls:{same}"
    return [multi(("ZREMRANGEBYSCORE", f"calls:{user}", 0, 1), ("ZADD", log, 1, "call"), ("ZCARD", log), ("EXPIRE", log, 600)),
            [("EVAL", COUNT_BOTH, 2, f"quota:user:{draw()[0]}", f"quota:address:{draw()[0]}", 600)]]


def sidekiq(job: str) -> list[Request]:
    return [[("SADD", "queues", "default"), ("LPUSH", "queue:default", PAYLOAD + job)],
            [("BRPOP", "queue:critical", "queue:default", "queue:low", 2)]]


def celery(job: str) -> list[Request]:
    result = f"celery-task-meta-{job}"
    return [[("LPUSH", "celery", PAYLOAD + job)],
            [("BRPOP", "celery", *(f"celery\x06\x16{priority}" for priority in (3, 6, 9)), 1)],
            multi(("ZADD", "unacked_index", 1, job), ("HSET", "unacked", job, PAYLOAD + job)),
            multi(("ZREM", "unacked_index", job), ("HDEL", "unacked", job)),
            [("GET", result)],
            multi(("SETEX", result, 86400, VALUE), ("PUBLISH", result, VALUE))]


def priority_queue(job: str) -> list[Request]:
    """With two or more shards, the lists are on several."""
    return [[("LPUSH", "inbox:normal", PAYLOAD + job)],
            [("BRPOP", "inbox:urgent", "inbox:normal", "inbox:bulk", 2)]]


def reliable_queue(job: str) -> list[Request]:
    """With two or more shards, the lists are on different ones."""
    return [[("LPUSH", "orders:new", PAYLOAD + job)],
            [("BLMOVE", "orders:new", "orders:active", "RIGHT", "LEFT", 2)],
            [("LREM", "orders:active", 1, PAYLOAD + job)]]
