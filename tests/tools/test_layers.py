"""scripts/check-layers: the order of the proxy's layers, and the folders of the data types."""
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


@pytest.mark.parametrize("source, line, is_allowed", [
    ("types/set/crdt/a.c", '#include "types/set/store/set.h"', True),
    ("types/set/crdt/a.c", '#include "types/set/store/set-local.h"', False),
    ("types/set/store/a.c", '#include "types/set/crdt/set.h"', False),
    ("types/set/store/a.c", '#include "bulkhead/resp/writer.h"', False),
    ("types/set/store/a.c", "case TYPE_SET:", True),
    ("store/a.c", "case TYPE_SET:", False),
    ("store/a.c", '#include "types/set/store/set.h"', False),
    ("ipc/a.c", '#include "types/types.h"', True),
])
def test_types(tree, source, line, is_allowed):
    tree.write("src/types/types.def", 'TYPE(2, SET, set, "set", NOTIFY_SET)\n')
    tree.write(f"src/{source}", line + "\n")
    output = tree.run("scripts/check-layers").stdout
    assert "check-layers: 2 files" in output
    assert (f"src/{source}:1:" not in output) == is_allowed


@pytest.mark.parametrize("module, part, is_allowed", [
    ("search/engine", "vector", True),
    ("search/searchd", "engine", True),
    ("feed", "schema", True),
    ("feed", "engine", False),
    ("search/changes", "engine", False),
    ("search/schema", "changes", False),
])
def test_the_parts_of_search_are_modules(tree, module, part, is_allowed):
    tree.write(f"src/{module}/a.c", f'#include "bulkhead/search/{part}/b.h"\n')
    output = tree.run("scripts/check-layers").stdout
    assert "check-layers: 1 files" in output
    assert (f"src/{module}/a.c:" not in output) == is_allowed


@pytest.mark.parametrize("source, line, is_allowed", [
    ("src/report/a.c", '#include "bulkhead/config/changes.h"', True),
    ("src/config/a.c", '#include "bulkhead/jobs/b.h"', True),
    ("src/jobs/a.c", '#include "bulkhead/supervisor/node.h"', True),
    ("src/jobs/a.c", '#include "bulkhead/config/changes.h"', False),
    ("src/config/a.c", '#include "bulkhead/report/report.h"', False),
    ("src/proxy/a.c", '#include "bulkhead/supervisor/node.h"', False),
    ("src/jobs/a.c", '#include "supervisor.h"', False),
    ("src/supervisor/a.c", "struct supervisor *sup;", True),
    ("src/report/a.c", "struct supervisor *sup;", False),
    ("src/config/a.c", "struct slot_hooks *hooks;", True),
    ("include/bulkhead/supervisor/a.h", "struct slot;", False),
])
def test_the_folders_of_the_supervisor(tree, source, line, is_allowed):
    tree.write("src/supervisor/supervisor.h", "")
    tree.write(source, line + "\n")
    output = tree.run("scripts/check-layers").stdout
    assert "check-layers: 2 files" in output
    assert (f"{source}:1:" not in output) == is_allowed
