"""scripts/check-layers: the order of the proxy's layers."""
import pytest


def check(tree, source, header):
    tree.write(f"src/proxy/{header}", "")
    tree.write(f"src/proxy/{source}", f'#include "{header}"\n')
    return tree.run("scripts/check-layers").stdout


@pytest.mark.parametrize("source, header, is_allowed", [
    ("client/a.c", "dispatch.h", True),
    ("routing/a.c", "routing/b.h", True),
    ("routing/a.c", "reply/b.h", True),
    ("pubsub/a.c", "session/b.h", True),
    ("util/a.c", "proxy.h", True),
    ("proxy.h", "routing/b.h", False),
    ("routing/a.c", "pubsub/b.h", False),
    ("unlisted/a.c", "util/b.h", False),
    ("reply/a.c", "dispatch.h", False),
    ("reply/a.c", "routing/b.h", False),
    ("dispatch.c", "client/b.h", False),
    ("client/a.c", "pubsub/b.h", False),
])
def test_proxy_order(tree, source, header, is_allowed):
    output = check(tree, source, header)
    assert "check-layers: 2 files" in output
    assert (f"src/proxy/{source}:1:" not in output) == is_allowed
