"""COMMAND's replies, in a form that can be compared."""

FIELDS = ["name", "arity", "flags", "first key", "last key", "step", "ACL categories", "tips",
          "key specifications"]


def flat(value):
    """Sets and lists whose order says nothing become sorted tuples."""
    if isinstance(value, (list, set, frozenset)):
        return tuple(sorted((flat(v) for v in value), key=repr))
    return value


def by_name(infos):
    """{name: entry} of COMMAND's reply, subcommands included."""
    found = {}
    for info in infos:
        if info is None:
            continue
        found[info[0].decode()] = info
        if len(info) > 9:
            found.update(by_name(info[9]))
    return found
