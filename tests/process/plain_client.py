"""redis-py clients that behave alike in every version: they send what the test says, once, and show the server's errors.

By default redis-py 6 repeats a command after a connection error, so a write can run twice; sends CLIENT SETINFO and ignores an
error in reply, even the refusal of the connection; and removes more codes from the text of errors than redis-py 4.
Tests of the library itself (its cluster and Sentinel clients, the applications) keep those defaults.
"""
import functools

import redis
from redis.connection import DefaultParser


class Parser(DefaultParser):
    """Errors with other codes, such as OOM and MOVED, become a ResponseError with the whole text."""
    EXCEPTION_CLASSES = {code: DefaultParser.EXCEPTION_CLASSES[code]
                         for code in ("ERR", "EXECABORT", "LOADING", "NOAUTH", "NOPERM", "NOSCRIPT", "READONLY")}


def _on_connect(connection):
    connection.lib_name = connection.lib_version = None
    connection.set_parser(Parser)
    connection.on_connect()


Redis, Connection, SSLConnection = (functools.partial(kind, retry=None, redis_connect_func=_on_connect)
                                    for kind in (redis.Redis, redis.Connection, redis.SSLConnection))


def replies_to(client, request, count):
    """Sends `count` commands that are already in RESP, and raises the first error.

    redis-py is slow to encode many words, and sends them in pieces of 6 KB, each of which wakes the proxy."""
    connection = client.connection_pool.get_connection("_")
    try:
        connection.send_packed_command([request])
        return [connection.read_response() for _ in range(count)]
    except redis.ResponseError:
        if count > 1:
            connection.disconnect()  # replies may be left unread
        raise
    finally:
        client.connection_pool.release(connection)


def error_count(info, code):
    """From the result of info(). redis-py 4 leaves a lone "count=N" unparsed."""
    value = info[f"errorstat_{code}"]
    return value["count"] if isinstance(value, dict) else int(value.removeprefix("count="))
