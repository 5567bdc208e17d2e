"""Turns a seed into a plan: a set-up, and rounds in which applications run through steps. A plan is plain JSON.

Each seed draws a theme, which limits the kinds of steps. With fewer kinds, a given sequence of them is far more likely (Groce et
al., Swarm Testing, 2012). A plan depends on its seed alone, so it is the same for every version of the programs.
"""
import random

from .modes import MODES

# The functions of faults.py, operations.py and members.py, each with the choices for its arguments.
PROGRAMS = ["worker"] * 4 + ["proxy", "proxy", "gossip", "gossip", "search", "bulkheadd", "any"]
SECONDS = [0.02, 0.3, 0.3, 1, 1, 2.5, 2.5, 6, 12]
FAULTS = {
    "kill": {"program": PROGRAMS, "times": [1, 1, 3]},
    "crash": {"program": ["worker", "worker", "proxy", "gossip"]},
    "pause": {"program": PROGRAMS + ["all"] * 4, "seconds": SECONDS},
    "power_failure": {"seconds": SECONDS, "everywhere": [False, False, False, True]},
    "lose_host": {"seconds": SECONDS},
    "cut": {"links": ["all", "all", "one", "incoming", "outgoing"], "seconds": SECONDS},
    "reset_links": {},
    "slow_links": {"latency": [0.01, 0.1, 0.6], "seconds": SECONDS},
    "fall_behind": {},
    "full_disk": {"seconds": SECONDS},
    "stalled_disk": {"seconds": SECONDS},
    "step_clock": {"by": [-60, -0.3, 0.3, 60], "seconds": SECONDS},
    "slow_script": {"seconds": [0.02, 0.3, 0.3, 6]},
}
OPERATIONS = {
    "restart": {"program": ["worker", "worker", "proxy", "proxy", "gossip", "search", "--rolling"]},
    "upgrade": {},
    "reshard": {"shards": [1, 2, 3, 4]},
    "checkpoint": {},
    "export": {},
    "reload": {},
    "pause_clients": {"commands": ["WRITE", "ALL"], "seconds": [0.05, 0.5]},
    "switch_wal": {},
    "stop": {"seconds": SECONDS},
    "failover": {},
    "restart_cluster": {},
    "change_password": {"by": ["file", "command"]},
}
PROCEDURES = {"leave_and_join": {}, "forget_and_join": {}, "repair_shard": {}, "rebalance": {}, "upgrade_all": {}}
STEPS = FAULTS | OPERATIONS | PROCEDURES

THEMES = {
    "anything": [*FAULTS, *OPERATIONS],
    "processes": ["kill", "kill", "crash", "pause", "restart", "slow_script"],
    "operations": list(OPERATIONS),
    "interrupted-operations": [*OPERATIONS, *["kill", "kill", "crash", "power_failure"] * 2],
    "disks": ["power_failure", "full_disk", "stalled_disk", "checkpoint", "export", "kill", "crash", "stop"],
    "network": ["cut", "cut", "reset_links", "slow_links", "pause", "power_failure", "step_clock", "failover"],
    "copies": ["lose_host", "lose_host", "lose_host", "power_failure", "kill", "reset_links", "export"],
    "access": ["change_password"] * 5 + ["reload", "stop", "upgrade", "power_failure"],
    "members": [*PROCEDURES, *PROCEDURES, "kill", "kill", "cut", "reset_links", "pause", "failover", "reshard", "export"],
}

APPLICATIONS = ["objects", "transactions", "jobs", "impatient_jobs", "transfers", "ledger", "messages", "expiry", "documents",
                "merges", "caches", "monitoring", "churn"]
# It loses jobs at a close, keeps no order between connections, and keeps removed elements in a state sync.
FAIL_ON_LAST_RELEASE = ("impatient_jobs", "messages", "churn")

# Each is applied with the given chance.
VARIATIONS = [
    (0.5, {"shards": [1, 2, 3, 3, 4]}),
    (0.4, {"proxies": [2, 2, 3], "proxy-balance": ["spread", "spread", "pack"]}),
    (0.2, {"appendfsync": ["always", "always", "no"]}),
    (0.15, {"worker-crash": ["verify"]}),
    (0.2, {"auto-aof-rewrite-min-size": ["64kb"]}),
]
TIGHT_MEMORY = {"node-memory": "96mb", "maxmemory": "48mb"}


def _allows(mode, setup, name):
    """Does the set-up have what a step, program or application needs?"""
    if name in PROCEDURES:
        return mode.is_cluster and not setup["member_down"] and (mode.redirects or name != "rebalance")
    if name in ("lose_host", "cut", "reset_links", "slow_links", "fall_behind", "restart_cluster", "gossip"):
        return mode.is_cluster
    if name in ("crash", "power_failure", "stop", "checkpoint", "bulkheadd", "any", "ledger"):
        return mode.has_wal
    return {"failover": mode.has_primary, "switch_wal": not mode.has_wal, "merges": mode.is_cluster and not mode.has_primary,
            "change_password": "requirepass" in setup["settings"], "search": setup["index"],
            "documents": setup["index"]}.get(name, True)


def _draw_setup(rng, mode, theme):
    settings = {}
    for chance, choices in VARIATIONS:
        if rng.random() < chance:
            settings |= {name: rng.choice(values) for name, values in choices.items()}
    if theme == "access" or rng.random() < 0.1:
        settings |= {"requirepass": "password0"} | ({"replicate-users": "yes"} if mode.is_cluster else {})
    if theme in ("members", "network") and mode.is_cluster and rng.random() < 0.3:
        settings["cluster-audit-interval"] = 10
    is_full = rng.random() < (0.7 if theme == "copies" else 0.08)
    if is_full:
        settings |= TIGHT_MEMORY
    elif theme == "copies" and mode.is_cluster:
        settings["peer-backlog-size"] = "4mb"
    return {
        "settings": settings,
        "fill": rng.choice(["list", "list", "family", "even"]) if is_full else None,
        "member_down": mode.copies > 2 and rng.random() < (0.6 if theme in ("copies", "access") else 0.1),
        "archive": mode.has_wal and rng.random() < 0.25,
        "fourth_node": theme == "members" and mode.is_strong,  # none of three may leave
        "index": mode.copies == mode.nodes and rng.random() < 0.3,
    }


def _draw_step(rng, kinds, allows):
    kind = rng.choice(kinds)
    step = {"do": kind, "awaits": rng.choice([None, None, "end", "warning"]), "delay": rng.choice([0, 0.002, 0.03, 0.3, 1]),
            "on": rng.choice(["primary", "primary", "replica"]), "seed": rng.getrandbits(16)}
    return step | {name: rng.choice([value for value in values if allows(value)]) for name, values in STEPS[kind].items()}


def _draw_steps(rng, theme, allows):
    kinds = list(filter(allows, THEMES[theme]))
    steps = [_draw_step(rng, kinds, allows) for _ in range(rng.choice([1, 2, 2, 3, 4]))]
    if theme == "copies" and allows("fall_behind"):  # its steps are to meet a state sync
        steps[0]["awaits"] = rng.choice(["end", "warning"])
        steps.insert(0, _draw_step(rng, ["fall_behind"], allows) | {"on": "replica"})
    return steps


def draw(seed, mode_name=None, theme=None):
    rng = random.Random(seed)
    drawn_theme = rng.choice(list(THEMES))
    theme = theme or drawn_theme
    drawn_mode = rng.choice([name for name in [*MODES, *["single"] * 5, "primary", "strong"]
                             if MODES[name].is_cluster or theme not in ("network", "copies", "members")])
    mode_name = mode_name or drawn_mode
    mode = MODES[mode_name]
    setup = _draw_setup(rng, mode, theme)

    def allows(name):
        return _allows(mode, setup, name)

    applications = [name for name in APPLICATIONS if allows(name) and name != "churn"]
    during_sync = ["churn"] if theme == "copies" and mode.is_cluster else []  # no other theme is sure to have a state sync
    return {
        "seed": seed, "mode": mode_name, "theme": theme, "setup": setup,
        "machine": {
            "preempt_one_in": rng.choice([4, 16, 64, 64]), "stall_one_in": rng.choice([0, 30, 300]),
            "stall_max": rng.choice([0.0005, 0.005]), "sync": rng.choice([0.0003, 0.003, 0.03]),
            "latency": rng.choice([0.0001, 0.0005, 0.005]), "bytes_per_second": rng.choice([30e6, 120e6]),
            "clock_skew": rng.choice([0, 0.001, 0.1]),
        },
        "rounds": [{"seed": rng.getrandbits(16), "applications": sorted(rng.sample(applications, rng.randint(2, 5)) + during_sync),
                    "steps": _draw_steps(rng, theme, allows)} for _ in range(rng.randint(1, 3))],
    }


def _check_fields(what, value, example):
    """The value must have the example's fields, with lists and dictionaries in the same places."""
    for name, usual in example.items():
        if not isinstance(value, dict) or name not in value:
            raise ValueError(f"{what} lacks '{name}'")
        if isinstance(usual, (list, dict)) and not isinstance(value[name], type(usual)):
            raise ValueError(f"'{name}' of {what} is not a {type(usual).__name__}")


def _check_name(what, name, known):
    if name not in list(known):
        raise ValueError(f"there is no {what} '{name}'; use one of {', '.join(known)}")


def checked(plan):
    """Returns an edited plan, or raises ValueError."""
    example = draw(0)
    _check_fields("the plan", plan, example)
    _check_name("mode", plan["mode"], MODES)
    for part in ("setup", "machine"):
        _check_fields(f"'{part}'", plan[part], example[part])
    for round_ in plan["rounds"]:
        _check_fields("a round", round_, example["rounds"][0])
        for name in round_["applications"]:
            _check_name("application", name, APPLICATIONS)
        for step in round_["steps"]:
            _check_fields("a step", step, dict.fromkeys(["do", "awaits", "delay", "on", "seed"]))
            _check_name("step", step["do"], STEPS)
            _check_fields(f"the step {step['do']}", step, dict.fromkeys(STEPS[step["do"]]))
    return plan


def after_upgrade(plan, old_programs):
    """Returns a plan that begins on other programs, and upgrades node by node while its first applications run."""
    step = _draw_step(random.Random(plan["seed"]), ["upgrade_all"], None)
    applications = [name for name in plan["rounds"][0]["applications"] if name not in FAIL_ON_LAST_RELEASE]
    return plan | {"upgrade_from": str(old_programs), "setup": plan["setup"] | {"member_down": False},
                   "rounds": [plan["rounds"][0] | {"steps": [step], "applications": applications}, *plan["rounds"]]}


def schedules(plan, count):
    """Yields the plan, and then the same steps under other schedules."""
    return (plan | {"seed": plan["seed"] + other} for other in range(count))


def describe_step(step):
    return step["do"] + "".join(f", {name} {step[name]}" for name in STEPS[step["do"]])


def _describe_time(step):
    return f"{step['delay']} s " + {"end": "after its end", "warning": "after the next warning", None: "later"}[step["awaits"]]


def describe(plan):
    setup = plan["setup"]
    words = [f"{name} {value}" for name, value in (setup["settings"] | setup).items() if value and name != "settings"]
    lines = [", ".join([f"mode {plan['mode']}", *words])]
    for number, round_ in enumerate(plan["rounds"], 1):
        lines.append(f"round {number}: {', '.join(round_['applications']) or 'no application'}")
        for i, step in enumerate(round_["steps"]):
            place = f", on the {step['on']}" if MODES[plan["mode"]].is_cluster else ""
            lines.append(f"  {_describe_time(step) if i else 'first'}{place}: {describe_step(step)}")
    return "\n".join(lines)
