"""Random JSON commands with their RESP2 replies, computed on Python's own dicts and lists.

It shares no method with the server: a path is generated together with the function that evaluates it, and a match is a
(container, key) pair, so that no order of changes has to be observed.
"""
import copy
import json
import operator
import re

ERROR = "any error"
NAMES = ["a", "b", "c", "d", "long name", 'q"\\', "é"]
TYPES = {type(None): b"null", bool: b"boolean", int: b"integer", float: b"number", str: b"string", list: b"array", dict: b"object"}
NUMBER = int, float


def dumps(value):
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return text.replace("e+", "e").encode()


def children(value):
    return [(value, key) for key in (value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ())]


def descendants(value):
    yield value
    for parent, key in children(value):
        if isinstance(parent[key], (dict, list)):
            yield from descendants(parent[key])


def is_a(value, *types):
    return type(value) in types  # a bool is not a number here


def outermost(matches):
    inside = {id(each) for parent, key in matches for each in descendants(parent[key])}
    return list({(id(parent), key): (parent, key) for parent, key in matches if id(parent) not in inside}.values())


def patched(target, patch):
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    target = target if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            target.pop(name, None)
        else:
            target[name] = patched(target.get(name), value)
    return target


def nearest(index, array):
    return max(0, min(index + len(array) if index < 0 else index, len(array) - 1))


class Model:
    def __init__(self, rng, keys, keeps_empty_roots=False):
        self.rng, self.keys, self.documents, self.keeps_empty_roots = rng, keys, {}, keeps_empty_roots

    def value(self, depth=2, may_be_large=False):
        rng = self.rng
        if may_be_large and rng.random() < 0.15:
            return rng.choice([lambda: "x\n€" * rng.randrange(300, 900), lambda: [self.value(1) for _ in range(200)],
                               lambda: {name: self.value(1) for name in NAMES + [f"m{i}" for i in range(120)]}])()
        if depth == 0 or rng.random() < 0.3:
            return rng.choice([None, True, False, rng.randrange(-3, 9), rng.randrange(9) / 4, 2 ** 62 + 1, "", "ab", "\x01/😀"])
        if rng.random() < 0.5:
            return [self.value(depth - 1, may_be_large) for _ in range(rng.randrange(5))]
        return {name: self.value(depth - 1, may_be_large) for name in rng.sample(NAMES, rng.randrange(6))}

    def text(self, value):
        return json.dumps(value, indent=self.rng.choice([None, None, 1]), ensure_ascii=self.rng.random() < 0.5).encode()

    # ---- paths ----

    def condition(self):
        number = self.rng.randrange(4)
        sign, compare = self.rng.choice([("<", operator.lt), (">=", operator.ge), ("==", operator.eq)])
        return self.rng.choice([
            (f"@ {sign} {number}", lambda v: is_a(v, *NUMBER) and compare(v, number)),
            (f"@.*{sign}{number}", lambda v: any(is_a(p[k], *NUMBER) and compare(p[k], number) for p, k in children(v))),
            ("@.a && @.b != null || @ == true", lambda v: is_a(v, dict) and "a" in v and v.get("b", 0) is not None or v is True),
            ("@ =~ '^[ax]'", lambda v: is_a(v, str) and re.match("[ax]", v))])

    def selector(self, sample):
        """Returns its text, its function, and its name or index if it selects only one. It mostly fits the sample."""
        rng, choice = self.rng, self.rng.random()
        size = len(children(sample)) + 1
        if choice < 0.12:
            return "*", children, None
        if choice < 0.24:
            text, test = self.condition()
            return f"?({text})", lambda v: [(p, k) for p, k in children(v) if test(p[k])], None
        count = 2 if choice < 0.32 else 1
        if not isinstance(sample, list):
            names = rng.sample(sorted({"a", rng.choice(NAMES[1:]), *(key for _, key in children(sample))}), count)
            return (",".join(dumps(name).decode() for name in names),
                    lambda v: [(v, name) for name in names if is_a(v, dict) and name in v], names[0] if count == 1 else None)
        start, stop, step = rng.randrange(-size, size), rng.randrange(-size, size), rng.randrange(1, 3)
        if choice < 0.45:  # few random slices have a gap
            start, stop, step = 0, size, 2
        if choice < 0.6:
            return f"{start}:{stop}:{step}", lambda v: children(v)[start:stop:step] if is_a(v, list) else [], None
        return str(start), lambda v: children(v)[start:][:1] if is_a(v, list) else [], start

    def path(self, key):
        """Returns the text, the matches, and for a singular path the parents and the last step."""
        text, matches, parents, steps = "$", [(self.documents, key)], [], []
        for _ in range(self.rng.choice([0, 1, 1, 1, 1, 2, 2, 2, 3])):
            if not any(is_a(parent[each], list, dict) for parent, each in matches) and self.rng.random() < 0.9:
                break
            parents = [parent[each] for parent, each in matches]
            inner, select, step = self.selector(parents[0] if parents else None)
            if ".." not in text and self.rng.random() < 0.15:
                text, step, parents = text + "..", None, [each for parent in parents for each in descendants(parent)]
            text += f".{step}" if step in NAMES[:4] else f"[{inner}]"
            matches = [match for parent in parents for match in select(parent)]
            steps.append(step)
        return text, matches, (parents, steps[-1]) if steps and None not in steps else None

    # ---- commands: each returns its name, its arguments after the path, and its reply ----

    def read(self, matches, _):
        values, wanted = [parent[key] for parent, key in matches], self.value(0)
        name, kind, answer, *arguments = self.rng.choice([
            ("GET", None, None), ("GET", None, None), ("TYPE", object, lambda v: TYPES[type(v)]),
            ("STRLEN", str, lambda v: len(v.encode())), ("ARRLEN", list, len), ("OBJLEN", dict, len),
            ("OBJKEYS", dict, lambda v: [each.encode() for each in v]),
            ("ARRINDEX", list, lambda v: next((i for i, e in enumerate(v) if repr(e) == repr(wanted)), -1), dumps(wanted))])
        return name, arguments, [answer(v) if isinstance(v, kind) else None for v in values] if kind else dumps(values)

    def write(self, matches, singular):
        name, *option = self.rng.choice([["SET"], ["SET"], ["SET", "NX"], ["SET", "XX"], ["MERGE"]])
        value, reply = self.value(2, len(matches) < 3), None
        if name == "MERGE" and len(outermost(matches)) < len(matches):
            name = "SET"
        if matches and option != ["NX"]:
            for parent, key in matches:
                parent[key], reply = patched(parent[key], value) if name == "MERGE" else copy.deepcopy(value), "OK"
        elif option != ["XX"] and not (matches and (singular or matches[0][0] is self.documents)):
            if not singular or isinstance(singular[1], int):
                reply = ERROR
            elif singular[0] and isinstance(singular[0][0], dict):
                singular[0][0][singular[1]], reply = value, "OK"
        return name, [self.text(value), *option], reply

    def remove(self, matches, _):
        matches = outermost(matches)
        if self.rng.random() < 0.3:
            matches = [(parent, key) for parent, key in matches if parent[key] and is_a(parent[key], dict, list, *NUMBER)]
            for parent, key in matches:
                parent[key] = 0 if is_a(parent[key], *NUMBER) else type(parent[key])()
            return "CLEAR", [], len(matches)
        for parent, key in sorted(matches, key=lambda match: -match[1] if isinstance(match[1], int) else 0):
            del parent[key]
            for name in [name for name, root in self.documents.items() if root is parent and not root and not self.keeps_empty_roots]:
                del self.documents[name]
        return self.rng.choice(["DEL", "FORGET"]), [], len(matches)

    def change_scalars(self, matches, _):
        number, suffix = self.rng.choice([1, -2, 3, 1.5]), self.rng.choice(["", "é\t", "y" * (900 // (1 + len(matches)))])
        name, kinds, change, answer, *arguments = self.rng.choice([
            ("NUMINCRBY", NUMBER, lambda v: v + number, None, dumps(number)),
            ("NUMMULTBY", NUMBER, lambda v: v * abs(number), None, dumps(abs(number))), ("TOGGLE", [bool], operator.not_, int),
            ("STRAPPEND", [str], lambda v: v + suffix, lambda v: len(v.encode()), self.text(suffix))])
        results = [change(parent[key]) if is_a(parent[key], *kinds) else None for parent, key in matches]
        if any(is_a(result, int) and abs(result) >= 2 ** 63 for result in results):
            return name, arguments, ERROR
        for (parent, key), result in zip(matches, results):
            parent[key] = parent[key] if result is None else result
        return name, arguments, [None if result is None else answer(result) for result in results] if answer else dumps(results)

    def change_arrays(self, matches, _):
        arrays = [parent[key] if is_a(parent[key], list) else None for parent, key in matches]
        size = max((len(array or ()) for array in arrays), default=0) + 1
        first, last = self.rng.randrange(-size, size), self.rng.randrange(-size, size + 2)
        values = [self.value(1, len(matches) < 3) for _ in range(self.rng.randrange(1, 4))]

        def insert(array, at):
            array[at:at] = copy.deepcopy(values)
            return len(array)

        def trim(array):
            array[:] = array[nearest(first, array):nearest(last, array) + 1] if first < len(array) else []
            return len(array)

        name, change, *arguments = self.rng.choice([
            ("ARRAPPEND", lambda array: insert(array, len(array)), *map(self.text, values)),
            ("ARRINSERT", lambda array: insert(array, first), first, *map(self.text, values)), ("ARRTRIM", trim, first, last),
            ("ARRPOP", lambda array: [array.pop(nearest(first, array))] if array else None, first)])
        if name == "ARRINSERT" and any(array is not None and abs(first) > len(array) for array in arrays):
            return name, arguments, ERROR
        results = [None if array is None else change(array) for array in arrays]
        return name, arguments, [dumps(result[0]) if is_a(result, list) else result for result in results]

    def command(self):
        """Returns the words of a command that has been applied to the model, and its reply."""
        key = self.rng.choice(self.keys)
        if not children(self.documents.get(key)) or self.rng.random() < 0.01:
            self.documents[key] = {name: self.value(2, True) for name in NAMES}
            return ("JSON.SET", key, "$", self.text(self.documents[key])), "OK"
        text, matches, singular = self.path(key)
        run = self.rng.choices([self.read, self.write, self.remove, self.change_scalars, self.change_arrays], [3, 2, 2, 3, 4])[0]
        name, arguments, reply = run(matches, singular)
        return (f"JSON.{name}", key, text.encode(), *arguments), reply
