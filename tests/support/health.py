"""The conditions that a node reports in its status."""
from harness import await_event


def conditions(node):
    return node.status()["conditions"]


def await_conditions(node, *names):
    """Waits until the node has these conditions and no others, and returns them."""
    await_event(f"the conditions are {names}", lambda: tuple(c["condition"] for c in conditions(node)) == names, every=0.02)
    return conditions(node)


def condition_details(node):
    return {c["condition"]: c["detail"] for c in node.status()["conditions"]}


def condition_names(node):
    return [c["condition"] for c in node.status()["conditions"]]


def await_cause(node, cause):
    await_event(f"node {node.node_id} reports {cause!r}", lambda: cause in node.ctl("cluster", "status"), every=0.03)
    assert cause in node.log()


def condition_set(node):
    return {c["condition"] for c in node.status()["conditions"]}
