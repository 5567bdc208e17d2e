"""Is the history of one object linearizable? It searches the orders that real time allows, one reply at a time (Lowe,
Testing for Linearizability, 2017).

A model is a function from a state and an operation to the pairs (next state, reply) that are possible. States are hashable.
The cost is linear in the length of the history, and exponential in the operations that are open at one moment. One whose
outcome is unknown stays open for ever, so an object should be retired after a few of those.
"""
import dataclasses


@dataclasses.dataclass(eq=False, slots=True)
class Operation:
    """`completed` is None if the operation may take effect at any later time, or never. Leave out those that have failed."""
    node: object
    request: object
    invoked: float
    completed: float = None
    reply: object = None

    def __str__(self):
        end = "?" if self.completed is None else f"{self.completed:.6f}"
        return f"[{self.invoked:.6f} – {end}] on {self.node}: {self.request} → {self.reply}"


def _advance(model, configurations, running, goal):
    """A configuration is a state and the running operations that have taken effect. Returns those in which `goal` has."""
    seen, todo, reached = set(configurations), list(configurations), set()
    while todo:
        state, done = todo.pop()
        if goal in done:
            reached.add((state, done - {goal}))
            continue
        for op in running - done:
            following = {(after, done | {op}) for after, reply in model(state, op) if op.completed is None or reply == op.reply}
            todo += following - seen
            seen |= following
    # Of two that differ only in an unknown operation, the one that still has it to spend can do all that the other can.
    return {(state, done) for state, done in reached
            if not any(op.completed is None and (state, done - {op}) in reached for op in done)}


def violation(model, initial, history):
    """None, or a text about the first reply that no order explains."""
    events = [(op.invoked, False, op) for op in history] + [(op.completed, True, op) for op in history if op.completed is not None]
    configurations, running = {(initial, frozenset())}, set()
    for _, is_reply, op in sorted(events, key=lambda event: event[:2]):
        if not is_reply:
            running.add(op)
            continue
        states = {state for state, _ in configurations}
        configurations = _advance(model, configurations, running, op)
        if not configurations:
            earlier = sorted((other for other in history if other.invoked <= op.completed), key=lambda other: other.invoked)
            return "\n  ".join([f"not linearizable: {op}", f"in the states {list(states)[:4]}, after",
                                *(str(other) for other in earlier if other in running or other in earlier[-12:])])
        running.remove(op)
    return None
