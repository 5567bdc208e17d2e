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
    "kill_all": {"seconds": [0, 0, 1, 2.5], "everywhere": [False, False, False, True]},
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
    "slow_read": {"shards": ["one", "all", "all"], "seconds": [0.3, 3, 3, 6]},
}
OPERATIONS = {
    "restart": {"program": ["worker", "worker", "proxy", "proxy", "gossip", "search", "--rolling"]},
    "upgrade": {},
    "reshard": {"shards": [1, 2, 3, 4]},
    "checkpoint": {},
    "export": {},
    "restore": {"to": ["time", "time", "end"]},
    "replicaof": {"seconds": [0, 0.3]},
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
# These can strike a server that follows with REPLICAOF. The others go to its master instead.
FOR_FOLLOWER = {*FAULTS, "restart", "upgrade", "reshard", "checkpoint", "export", "stop"} - {"lose_host", "fall_behind"}
# During these, a node's peers still hear it.
LEAVE_NODE_HEARD = {"slow_script", "slow_read", "slow_links", "checkpoint", "export", "restore", "replicaof", "failover"}
PLACES = {"primary": "the primary", "replica": "a replica", "another": "another replica"}

THEMES = {
    "anything": [*FAULTS, *OPERATIONS],
    "processes": ["kill", "kill", "crash", "pause", "restart", "slow_script", "kill_all"],
    "operations": list(OPERATIONS),
    "interrupted-operations": [*OPERATIONS, *["kill", "kill", "crash", "power_failure"] * 2],
    "disks": ["power_failure", "full_disk", "stalled_disk", "checkpoint", "export", "kill", "crash", "stop", "kill_all",
              "power_failure", "restore"],
    "network": ["cut", "cut", "reset_links", "slow_links", "pause", "power_failure", "step_clock", "failover"],
    "copies": ["lose_host", "lose_host", "lose_host", "power_failure", "kill", "reset_links", "export"],
    "access": ["change_password"] * 5 + ["reload", "stop", "upgrade", "power_failure"],
    "members": [*PROCEDURES, *PROCEDURES, "kill", "kill", "cut", "reset_links", "pause", "failover", "reshard", "export"],
    "failovers": ["kill_all", "power_failure", "pause", "cut", "kill", "restart", "stop", "failover", "slow_read", "export"],
    "followers": ["replicaof", "replicaof", "kill", "kill_all", "crash", "power_failure", "cut", "reset_links", "restart", "reshard",
                  "upgrade", "slow_read", "pause"],
}
# In the theme `failovers`, a round has each of these with the given chance, and then a failure that outlasts the election.
BEFORE_FAILOVER = [
    (0.45, "failover", {"on": "primary"}),
    (0.3, "failover", {"on": "primary"}),
    (0.3, "slow_links", {"on": "another", "latency": 0.6, "seconds": 1}),
    (0.3, "fall_behind", {"on": "another"}),
    (0.5, "slow_read", {"on": "another", "delay": 0.1}),
]
FAILURES = ["kill_all", "power_failure", "power_failure", "lose_host", "pause", "pause", "cut"]
WHOLE_NODE = {"everywhere": False, "program": "all", "links": "all"}

USUAL_APPLICATIONS = ["objects", "transactions", "jobs", "impatient_jobs", "transfers", "ledger", "messages", "expiry", "documents",
                      "merges", "caches", "monitoring", "counters"]
APPLICATIONS = [*USUAL_APPLICATIONS, "churn", "many_counters", "history", "bursts", "pages"]  # these run where the steps suit them
# Of the usual ones. Cross-shard transactions make the shards lose the same writes, and so hide a hole.
APPLICATION_COUNTS = {"failovers": [1, 2], "disks": [0, 1, 2, 4]}
# It loses jobs at a close, keeps no order between connections, keeps removed elements in a state sync, and its copies are no prefixes.
FAIL_ON_LAST_RELEASE = ("impatient_jobs", "messages", "churn", "history")
MAKE_COPIES = {"kill_all", "power_failure", "export", "restore"}  # steps, where there is one node

# Each is applied with the given chance.
VARIATIONS = [
    (0.5, {"shards": [1, 2, 3, 3, 4]}),
    (0.4, {"proxies": [2, 2, 3], "proxy-balance": ["spread", "spread", "pack"]}),
    (0.2, {"appendfsync": ["always", "always", "no"]}),
    (0.15, {"worker-crash": ["verify"]}),
    (0.2, {"auto-aof-rewrite-min-size": ["64kb"]}),
]
# With these, little data reaches the code for much: tables, lists of many nodes, full rings, state syncs and BUSY.
SMALL_THRESHOLDS = [
    {"hash-max-listpack-entries": 2, "set-max-listpack-entries": 2, "set-max-intset-entries": 2, "zset-max-listpack-entries": 2,
     "list-max-listpack-size": 2},
    {"ring-bytes": "64kb"},
    {"peer-backlog-size": "256kb", "repl-backlog-size": "16kb"},
    {"busy-reply-threshold": 200},
]
# A few kilobytes then get a dictionary. With no idle time, writes compress; with one second, passes do, and reads expand.
COMPRESSION = {"compression-min-size": [0, 0, 1], "compression-idle-seconds": [0, 1, 1]}
TIGHT_MEMORY = {"node-memory": "96mb", "maxmemory": "48mb"}


def _allows(mode, setup, name):
    """Does the set-up have what a step, program or application needs?"""
    if name in PROCEDURES:
        return mode.is_cluster and not setup["member_down"] and (mode.redirects or name != "rebalance")
    if name in ("cut", "reset_links", "slow_links"):
        return mode.is_cluster or bool(setup["follower"])
    if name in ("lose_host", "fall_behind", "restart_cluster", "gossip"):
        return mode.is_cluster
    if name in ("crash", "kill_all", "power_failure", "stop", "checkpoint", "bulkheadd", "any", "ledger"):
        return mode.has_wal
    return {"failover": mode.has_primary, "switch_wal": not mode.has_wal, "merges": not mode.has_one_writer,
            "history": mode.has_one_writer, "restore": setup["archive"], "replicaof": setup["follower"],
            "change_password": "requirepass" in setup["settings"], "search": setup["index"],
            "documents": setup["index"]}.get(name, True)


def _suits(mode, theme):
    if theme == "followers":
        return mode.copies == mode.nodes
    return mode.has_primary if theme == "failovers" else mode.is_cluster or theme not in ("network", "copies", "members")


def _draw_setup(rng, mode, theme):
    settings = {}
    for chance, choices in VARIATIONS:
        if rng.random() < chance:
            settings |= {name: rng.choice(values) for name, values in choices.items()}
    if theme == "access" or rng.random() < 0.1:
        settings |= {"requirepass": "password0"} | ({"replicate-users": "yes"} if mode.is_cluster else {})
    if theme in ("members", "network") and mode.is_cluster and rng.random() < 0.3:
        settings["cluster-audit-interval"] = 10
    for small in SMALL_THRESHOLDS:
        settings |= small if rng.random() < (0.5 if theme == "failovers" else 0.25) else {}
    is_full = rng.random() < {"copies": 0.7, "failovers": 0.03}.get(theme, 0.08)
    has_archive = mode.has_wal and rng.random() < (0.5 if theme == "disks" else 0.25)
    if has_archive:
        settings["archive-interval"] = rng.choice([1, 1, 10])
    if is_full:
        settings |= TIGHT_MEMORY
    elif theme == "copies" and mode.is_cluster:
        settings["peer-backlog-size"] = "4mb"
    return {
        "settings": settings,
        "fill": rng.choice(["list", "list", "family", "even"]) if is_full else None,
        "member_down": mode.copies > 2 and rng.random() < (0.6 if theme in ("copies", "access") else 0.1),
        "archive": has_archive,
        "follower": rng.choice([1, 2, 3]) if theme == "followers" and _suits(mode, theme) else None,  # its shards
        "fourth_node": theme == "members" and mode.is_strong,  # none of three may leave
        "index": mode.copies == mode.nodes and rng.random() < 0.3,
    }


def _draw_step(rng, kinds, allows):
    kind = rng.choice(kinds)
    step = {"do": kind, "awaits": rng.choice([None, None, "end", "warning"]), "delay": rng.choice([0, 0.002, 0.03, 0.3, 1]),
            "on": rng.choice(["primary", "primary", "replica"]), "seed": rng.getrandbits(16)}
    return step | {name: rng.choice([value for value in values if allows(value)]) for name, values in STEPS[kind].items()}


def _draw_failover(rng, allows):
    steps = [_draw_step(rng, [kind], allows) | {"delay": rng.choice([0.002, 0.03])} | fields
             for chance, kind, fields in BEFORE_FAILOVER if rng.random() < chance]
    failure = _draw_step(rng, FAILURES, allows) | {"on": "primary", "delay": rng.choice([0.002, 0.1, 0.1, 0.3])}
    steps.append(failure | {name: value for name, value in WHOLE_NODE.items() if name in failure} | {"seconds": rng.choice([2.5, 4, 4])})
    after_handover = {"awaits": "end", "delay": 0.3}  # for the clients to find the new primary
    return [step | (after_handover if i and steps[i - 1]["do"] == "failover" else {"awaits": None}) for i, step in enumerate(steps)]


def _draw_steps(rng, theme, allows):
    kinds = list(filter(allows, THEMES[theme]))
    if theme == "failovers" and allows("failover"):
        return _draw_failover(rng, allows) + [_draw_step(rng, kinds, allows) for _ in range(rng.choice([0, 0, 1, 2]))]
    steps = [_draw_step(rng, kinds, allows) for _ in range(rng.choice([1, 2, 2, 3, 4]))]
    if theme == "copies" and allows("fall_behind"):  # its steps are to meet a state sync
        steps[0]["awaits"] = rng.choice(["end", "warning"])
        steps.insert(0, _draw_step(rng, ["fall_behind"], allows) | {"on": "replica"})
    return steps


def _draw_round(rng, mode, theme, setup):
    def allows(name):
        return _allows(mode, setup, name)

    steps = _draw_steps(rng, theme, allows)
    usual = [name for name in USUAL_APPLICATIONS if allows(name)]
    applications = set(rng.sample(usual, rng.choice(APPLICATION_COUNTS.get(theme, [2, 3, 4, 5]))))
    if theme == "copies" and mode.is_cluster:  # no other theme is sure to have a state sync
        applications.add("churn")
    if theme == "failovers" and steps[0]["do"] == "failover" and not setup["fill"]:
        applications.add(rng.choice(["counters", "many_counters", "many_counters"]))
    if allows("history") and (mode.is_cluster or setup["follower"] or any(step["do"] in MAKE_COPIES for step in steps)):
        applications.add("history")
    seed = rng.getrandbits(16)
    if seed % 3 == 0:
        applications.add("bursts")
    return {"seed": seed, "applications": sorted(applications), "steps": steps}


def draw(seed, mode_name=None, theme=None):
    rng = random.Random(seed)
    drawn_theme = rng.choice(list(THEMES))
    theme = theme or drawn_theme
    weighted = [*MODES, *["single"] * 5, "primary", "strong", *["primary", "primary", "primary", "slots"] * (theme == "failovers")]
    drawn_mode = rng.choice([name for name in weighted if _suits(MODES[name], theme)])
    mode_name = mode_name or drawn_mode
    mode = MODES[mode_name]
    setup = _draw_setup(rng, mode, theme)
    plan = {
        "seed": seed, "mode": mode_name, "theme": theme, "setup": setup,
        "machine": {
            "preempt_one_in": rng.choice([4, 16, 64, 64]), "stall_one_in": rng.choice([0, 30, 300]),
            "stall_max": rng.choice([0.0005, 0.005]), "sync": rng.choice([0.0003, 0.003, 0.03]),
            "latency": rng.choice([0.0001, 0.0005, 0.005]), "bytes_per_second": rng.choice([30e6, 120e6]),
            "clock_skew": rng.choice([0, 0.001, 0.1]),
        },
        "rounds": [_draw_round(rng, mode, theme, setup) for _ in range(rng.randint(1, 3))],
    }
    setup["compression"] = {name: rng.choice(values) for name, values in COMPRESSION.items()} if rng.random() < 0.3 else {}
    for round_ in plan["rounds"] if setup["compression"] else []:
        round_["applications"] = sorted([*round_["applications"], "pages"])
    return plan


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
            _check_name("place", step["on"], PLACES)
            _check_fields(f"the step {step['do']}", step, dict.fromkeys(STEPS[step["do"]]))
    return plan


def is_plain_failover(steps):
    """Do the steps end with a failure of the whole primary, after nothing but finished handovers and slow reads on replicas?"""
    if not steps or steps[-1]["do"] not in FAILURES or steps[-1]["on"] != "primary":
        return False
    is_whole = all(steps[-1].get(name, value) == value for name, value in WHOLE_NODE.items())
    return is_whole and all((step["do"] == "slow_read" and step["on"] != "primary") or
                            (step["do"] == "failover" and following["awaits"] == "end") for step, following in zip(steps, steps[1:]))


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
            place = f", on {PLACES[step['on']]}" if MODES[plan["mode"]].is_cluster or setup["follower"] else ""
            lines.append(f"  {_describe_time(step) if i else 'first'}{place}: {describe_step(step)}")
    return "\n".join(lines)
