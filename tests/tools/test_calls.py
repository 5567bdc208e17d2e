"""scripts/check-calls: the order of the calls within a module, read from real objects."""
import pytest


def build(tree, layers, calls, *flags):
    """Compiles a module in which each file defines one function and calls those of the listed files."""
    tree.write("scripts/layers", f"[src/worker]\n{layers}\n")
    for file, callees in calls.items():
        folder, _, name = file.rpartition("/")
        body = "".join(f"void {callee}(void); {callee}();" for callee in callees)
        source = tree.write(f"src/worker/{file}.c", f"void {name}(void) {{ {body} }}\n")
        target = tree.write(f".build/default/src/worker/{folder}/libworker_a-{name}.o", "")
        assert tree.run("gcc", *flags, "-c", source, "-o", target).returncode == 0


LAYERS = "top: loop.c\n\twal/load.c\nwal: wal/  # without load.c"


def test_calls_down_and_within_a_layer_pass(tree):
    build(tree, LAYERS, {"loop": ["load", "append"], "wal/load": ["loop", "append"], "wal/append": []})
    run = tree.run("scripts/check-calls")
    assert (run.returncode, run.stdout) == (0, "")


@pytest.mark.parametrize("flags", [[], ["-flto"]])
def test_check_layers_reports_an_upward_call_that_no_include_shows(tree, flags):
    build(tree, LAYERS, {"loop": ["append"], "wal/load": [], "wal/append": ["load"]}, *flags)
    assert ("src/worker/wal/append.c: layer wal must not call the higher layer top (load in wal/load.c)"
            in tree.run("scripts/check-layers").stdout)
    assert tree.run("scripts/check-calls").returncode == 1


def test_the_table_must_match_the_files(tree):
    build(tree, "top: loop.c gone.c", {"loop": [], "extra": []})
    assert tree.run("scripts/check-calls").stdout.splitlines() == [
        "scripts/layers: src/worker has no gone.c", "src/worker/extra.c: has no layer in scripts/layers"]
    tree.write("src/worker/unbuilt.c", "")
    assert "src/worker/unbuilt.c has no object" in tree.run("scripts/check-calls").stdout


@pytest.mark.parametrize("size, status", [(8, 0), (9, 1)])
def test_cycles_are_measured_and_limited(tree, size, status):
    ring = {f"ring/f{i}": [f"f{(i + 1) % size}"] for i in range(size)}
    build(tree, "all: ring/", {**ring, "ring/outside": ["f0"]})
    assert tree.run("scripts/check-calls", "--cycles").stdout.startswith(f"src/worker: {size}: ring/f0.c ")
    assert tree.run("scripts/check-calls").returncode == status
