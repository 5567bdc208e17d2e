"""Replies and errors as plain values."""
import pytest
import redis


def answer_of(client, *words):
    """The reply, or the text of the error."""
    try:
        return client.execute_command(*words)
    except redis.ResponseError as error:
        return str(error)


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def error_of(client, *words):
    with pytest.raises(redis.ResponseError) as caught:
        client.execute_command(*words)
    return str(caught.value)
