"""Commands and replies with very many short strings, on which redis-py would spend more time than the server."""
from harness import receive, resp
from plain_client import replies_to


def call_ascii(client, *words):
    """Runs a command whose words are all ASCII strings, which are quicker to encode than with resp()."""
    request = "".join([f"*{len(words)}\r\n"] + [f"${len(word)}\r\n{word}\r\n" for word in words])
    return replies_to(client, request.encode("ascii"), 1)[0]


def strings_of(node, *words):
    """The reply of a command that returns an array of ASCII strings without line breaks."""
    end = b"+PONG\r\n"
    with node.connect() as link:
        link.sendall(resp(*words) + resp("PING"))
        reply = receive(link, lambda data: data.endswith(end))
    header, *lines = reply.removesuffix(b"\r\n" + end).decode("ascii").split("\r\n")
    strings = lines[1::2]
    is_well_formed = header == f"*{len(strings)}" and lines[::2] == [f"${len(string)}" for string in strings]
    assert is_well_formed, reply[:200]
    return strings
