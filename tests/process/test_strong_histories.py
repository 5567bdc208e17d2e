"""`consistency = strong` is strictly serializable on real nodes, whatever fails; see consistency/trial.py."""
import pytest

import harness
from applications import hosts
from consistency import faults, trial
from monitoring import program
from support.applications import provide

pytestmark = pytest.mark.real_time("kernel")

LONG_S = 450  # for each of four clusters
EVERYTHING = faults.NETWORK + faults.PROCESSES + faults.DISKS + 2 * faults.SCENARIOS + faults.PLANNED


@pytest.fixture(scope="module", autouse=True)
def namespaces():
    program("ip")
    provide(*hosts.ISOLATED, "ip", "link", "add", "type", "veth")


def check(directory, nodes, names, **options):
    violations = trial.run(directory, nodes, names, consistency="strong", **options)
    assert not violations, "\n".join(violations[:5])


def test_three_nodes(tmp_path):
    check(tmp_path, 3, ["kill_worker", "stop_node", "reshard", "fail_power", "replace"])


if harness.IS_LONG:
    def test_five_nodes(tmp_path):
        check(tmp_path, 5, ["split", "lose_disk"])

# Rules that the fault build can break, and the fault that shows it best.
RULES = {"strong.commit": "isolate"}
if harness.IS_LONG:
    RULES |= {"strong.majority": "isolate", "strong.forget": "forget_writes", "strong.truncate": "isolate"}


@pytest.mark.parametrize("rule", RULES)
def test_a_broken_rule_is_found(tmp_path, fault_programs, rule):
    """The trial ends at its first violation. A replica that keeps uncommitted writes may never become consistent, so that bug
    can also stall the cluster."""
    violations = trial.run(tmp_path, 3, 20 * [RULES[rule]], programs=fault_programs, environment={"BULKHEAD_BREAK": rule}, consistency="strong")
    assert violations
    assert rule == "strong.truncate" or not violations[0].startswith(trial.STALLED)


if harness.IS_LONG:
    @pytest.mark.parametrize("nodes", [3, 5])
    @pytest.mark.parametrize("more", [faults.CLOCKS, faults.BLACKOUTS], ids=["clocks", "blackouts"])
    def test_all_faults(tmp_path, nodes, more):
        check(tmp_path, nodes, EVERYTHING + more, seconds=LONG_S)
