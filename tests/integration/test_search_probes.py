"""What Redis OM, RedisVL, LangChain, LangGraph and mem0 check before they store anything."""
from servers import ReplyError

CREATE = "FT.CREATE i ON JSON PREFIX 1 c: SCHEMA $.id AS id TAG $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE".split()


def text(reply):
    return [text(item) for item in reply] if isinstance(reply, list) else reply.decode() if isinstance(reply, bytes) else reply


def pairs(reply):
    return dict(zip(text(reply[::2]), text(reply[1::2])))


def test_modules_are_announced(big_node):
    wire = big_node.wire()
    for modules in wire("MODULE", "LIST"), pairs(wire("HELLO"))["modules"]:
        versions = {module["name"]: module["ver"] for module in map(pairs, modules)}
        assert versions["search"] >= 20810 and "ReJSON" in versions
    assert b"module:name=ReJSON" in wire("INFO") and b"module:name=search" in wire("INFO")
    assert None not in wire("COMMAND", "INFO", "json.set", "ft.search")


def test_the_first_commands_on_an_empty_server(big_node):
    wire = big_node.wire()
    assert wire("FT._LIST") == []
    assert wire.any("FT.DROPINDEX", "i") == ReplyError("Unknown Index name")
    assert wire.any("FT.INFO", "i") == ReplyError("Unknown index name")
    assert "no such index" in str(wire.any("FT.SEARCH", "i", "*"))
    assert wire(*CREATE) == "OK"
    assert wire.any(*CREATE) == ReplyError("Index already exists")
    info = pairs(wire("FT.INFO", "i"))  # RedisVL reads these by position
    assert info["index_definition"][:4] == ["key_type", "JSON", "prefixes", ["c:"]]
    assert info["attributes"][0][:6] == ["identifier", "$.id", "attribute", "id", "type", "TAG"]
    replies = wire.pipeline([["JSON.SET", "c:1", "$", '{"id":"a-1"}'], ["FT.SEARCH", "i", r"@id:{a\-1}"]])
    assert text(replies) == ["OK", [1, "c:1", ["$", '{"id":"a-1"}']]]
    assert str(wire.any("FT.SEARCH", "i", "(")).startswith("Syntax error")
