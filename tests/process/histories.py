"""Is a history of transactions strictly serializable? Transactions append unique values to lists and read them.

A read of a list tells the order of everything that was appended to it before, so who must come before whom is
known (Kingsbury & Alvaro, Elle: Inferring Isolation Anomalies from Experimental Observations, VLDB 2020):

  ww   the writer of a value → the writer of the next one
  wr   the writer of the last value that was read → the reader
  rw   a reader → the writer of the first value that it did not see
  rt   who had its answer → who was sent afterwards
  co   a pipelined command → the next one of its connection

A history is strictly serializable if these have no cycle. That no value is lost, doubled, or comes from a
transaction that was answered not to have happened is checked first.
"""
import collections
import itertools


class Transaction:
    """`ops`: ("append", key, value) and ("read", key, values) in order. `completed` is None if nobody knows
    whether it has happened. `previous` is the transaction before it in its pipeline."""

    def __init__(self, invoked, completed, ops, previous=None):
        self.invoked, self.completed, self.ops, self.previous = invoked, completed, ops, previous

    def __repr__(self):
        def word(op):
            kind, key, value = op
            return f"{key} += {value}" if kind == "append" else f"{key} = …{','.join(value[-2:])}[{len(value)}]"
        end = f"{self.completed:.6f}" if self.completed else "?"
        return f"[{self.invoked:.6f} – {end}] " + "; ".join(map(word, self.ops))

    def of(self, kind):
        return [(key, value) for k, key, value in self.ops if k == kind]


def versions_of(history):
    """{key: the values in order}, and what contradicts it."""
    longest, wrong = {}, []
    reads = [(key, values) for t in history for key, values in t.of("read")]
    for key, values in reads:
        if len(values) > len(longest.get(key, ())):
            longest[key] = values
    for key, values in reads:
        if longest.get(key, ())[:len(values)] != values:
            wrong.append(f"two orders of {key}: {values} and {longest[key]}")
    for key, values in longest.items():
        wrong += [f"{value} stands in {key} {n} times" for value, n in collections.Counter(values).items() if n > 1]
    return longest, wrong


def inside(t):
    """What a transaction reads of its own."""
    known, added, wrong = {}, collections.defaultdict(tuple), []
    for kind, key, value in t.ops:
        if kind == "append":
            added[key] += (value,)
            continue
        expected = known[key] + added[key] if key in known else value[:len(value) - len(added[key])] + added[key]
        if value != expected:
            wrong.append(f"it does not see what it did itself: {t}")
        known[key], added[key] = value, ()
    return wrong


def real_time(history):
    """Edges (a, b) from who had its answer to who was sent later, without those that follow from others."""
    events = [(t.invoked, 1, i) for i, t in enumerate(history)]
    events += [(t.completed, 0, i) for i, t in enumerate(history) if t.completed]
    frontier = set()
    for _, is_invocation, i in sorted(events):
        if is_invocation:
            yield from ((f, i) for f in frontier)
        else:
            frontier = {f for f in frontier if history[f].completed >= history[i].invoked} | {i}


def connection_order(history):
    index = {t: i for i, t in enumerate(history)}
    return ((index[t.previous], i, "co") for i, t in enumerate(history) if t.previous)


def executed(history, observed):
    """The transactions that were answered or observed, and those before them in their pipelines."""
    known = set()
    for t in history:
        if t.completed or any(a in observed for a in t.of("append")):
            while t and t not in known:
                known.add(t)
                t = t.previous
    return [t for t in history if t in known]


def dependencies(history, longest):
    writer = {(key, value): i for i, t in enumerate(history) for key, value in t.of("append")}
    for key, values in longest.items():
        for a, b in itertools.pairwise(values):
            yield writer[key, a], writer[key, b], f"ww {key}"
    for i, t in enumerate(history):
        for key, values in t.of("read"):
            if values:
                yield writer[key, values[-1]], i, f"wr {key}"
            if len(values) < len(longest.get(key, ())):
                yield i, writer[key, longest[key][len(values)]], f"rw {key}"


def a_cycle(edges):
    """Nodes of a short cycle, or None. `edges`: {node: {node …}}."""
    for component in strong_components(edges):
        best, members = None, set(component)
        for start in component[:50]:
            before, queue = {start: None}, collections.deque([start])
            while queue:
                at = queue.popleft()
                if start in edges[at]:
                    path = [at]
                    while before[path[-1]] is not None:
                        path.append(before[path[-1]])
                    if best is None or len(path) < len(best):
                        best = path[::-1]
                    break
                for to in edges[at]:
                    if to in members and to not in before:
                        before[to] = at
                        queue.append(to)
        return best
    return None


def strong_components(edges):
    """Those with more than one node (Tarjan, without recursion)."""
    index, low, on_stack, stack, count = {}, {}, set(), [], itertools.count()
    for root in list(edges):
        if root in index:
            continue
        work = [(root, iter(edges[root]))]
        index[root] = low[root] = next(count)
        stack.append(root)
        on_stack.add(root)
        while work:
            node, rest = work[-1]
            for to in rest:
                if to not in index:
                    index[to] = low[to] = next(count)
                    stack.append(to)
                    on_stack.add(to)
                    work.append((to, iter(edges[to])))
                    break
                if to in on_stack:
                    low[node] = min(low[node], index[to])
            else:
                work.pop()
                if work:
                    low[work[-1][0]] = min(low[work[-1][0]], low[node])
                if low[node] == index[node]:
                    component = []
                    while not component or component[-1] != node:
                        component.append(stack.pop())
                        on_stack.discard(component[-1])
                    if len(component) > 1:
                        yield component


def check(transactions, final):
    """What is wrong with the history, as texts. `final`: {key: values} at its end."""
    end = max(t.completed or t.invoked for t in transactions) + 1
    history = transactions + [Transaction(end, end, [("read", key, values) for key, values in final.items()])]
    longest, wrong = versions_of(history)
    observed = {(key, value) for key, values in longest.items() for value in values}
    history = executed(history, observed)
    written = {a for t in history for a in t.of("append")}
    wrong += [f"nobody wrote {value}, which stands in {key}" for key, value in sorted(observed - written)]
    wrong += [f"lost: {value} of {key}" for t in history for key, value in t.of("append")
              if (key, value) not in observed]
    for t in history:
        wrong += inside(t)
    if wrong:
        return wrong
    edges, label = collections.defaultdict(set), {}
    for a, b, why in itertools.chain(dependencies(history, longest), connection_order(history),
                                     ((a, b, "rt") for a, b in real_time(history))):
        if a != b:
            edges[a].add(b)
            label.setdefault((a, b), why)
            edges[b]  # pylint: disable=pointless-statement
    cycle = a_cycle(edges)
    if cycle:
        steps = zip(cycle, cycle[1:] + cycle[:1])
        wrong.append("not serializable:\n" + "\n".join(f"  {history[a]}\n    {label[a, b]} →" for a, b in steps))
    return wrong
