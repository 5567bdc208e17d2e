"""The steps of a reshard, and its refusals."""
from resharding import STAGES
from support.wal import digest

# Functions of the supervisor, in the order of their calls. The new count holds from on_exchanged on.
STEPS = ["builder_start", *(f"begin_{stage}" for stage in STAGES), "switch_release"]
FIRST_COMMITTED = STEPS.index("begin_attach")
BUILDER_ENDS = r"has stopped copying"


def write(cluster, tag):
    cluster.client().mset({f"{tag}-{i}": i for i in range(40)})
    return digest(cluster)


def refusal(cluster, *words):
    done = cluster.ctl("reshard", *map(str, words), check=False)
    assert done.returncode != 0 and not (cluster.directory / "wal.new").exists()
    return done.stderr
