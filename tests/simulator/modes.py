"""The ways to run Bulkhead, as the settings that differ from the shipped defaults."""
import dataclasses


@dataclasses.dataclass(frozen=True)
class Mode:
    settings: dict
    nodes: int = 3

    @property
    def is_cluster(self):
        return self.nodes > 1

    @property
    def has_wal(self):
        return "appendonly" not in self.settings

    @property
    def is_strong(self):
        return self.settings.get("consistency") == "strong"

    @property
    def copies(self):
        return self.settings.get("replication-factor", self.nodes)

    @property
    def redirects(self):
        return "cluster-enabled" in self.settings or self.copies < self.nodes

    @property
    def has_primary(self):
        return "writers" in self.settings or self.is_strong or self.redirects

    @property
    def has_one_writer(self):
        """For each key."""
        return self.has_primary or not self.is_cluster


MODES = {
    "single": Mode({}, nodes=1),
    "cache": Mode({"appendonly": "no", "save": "", "maxmemory-policy": "volatile-lru"}, nodes=1),
    "eventual": Mode({}),
    "causal": Mode({"consistency": "causal"}),
    "primary": Mode({"writers": "primary"}),
    "strong": Mode({"consistency": "strong"}),
    "slots": Mode({"writers": "primary", "cluster-enabled": "yes"}),
    "partitioned": Mode({"replication-factor": 2}),
}
