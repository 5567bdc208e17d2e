"""JSON documents with a search index. A search sees every acknowledged write, and in the end each node's index equals its keys."""
import json

from .. import report
from .base import Application

CREATE_INDEX = "FT.CREATE documents ON JSON PREFIX 2 documents {documents SCHEMA $.owner AS owner TAG $.size AS size NUMERIC".split()
SIZES = 10


class Documents(Application):
    needs_current_reads = True

    def __init__(self, *args):
        super().__init__(*args)
        self.owner = self.name.strip("{}")
        self.keys = []
        self.sizes = {}  # of the keys whose state is known; None if deleted
        self.wrong_answers = []

    def _search(self, link, least):
        return set(link("FT.SEARCH", "documents", f"@owner:{{{self.owner}}} @size:[{least} +inf]", "NOCONTENT", "LIMIT", 0, 9999)[1:])

    def _write(self, link):
        if len(self.sizes) < 8:
            self.keys.append(f"{self.name}:{next(self.numbers)}")
            self.sizes[self.keys[-1]] = None
        key, size = self.rng.choice(list(self.sizes)), self.rng.randrange(SIZES)
        if self.sizes.pop(key) is None:  # a key whose write fails is not used again
            link("JSON.SET", key, "$", json.dumps({"owner": self.owner, "size": size}))
        elif self.rng.random() < 0.3:
            link("DEL", key)
            size = None
        else:
            link("JSON.MERGE", key, "$", json.dumps({"owner": self.owner, "size": size}))
        self.sizes[key] = size

    def _act(self, link):
        self._write(link)
        least = self.rng.randrange(SIZES)
        expected = {key for key, size in self.sizes.items() if size is not None and size >= least}
        if wrong := (self._search(link, least) & set(self.sizes)) ^ expected:
            report.log(f"a search on host {link.node} is wrong about {sorted(wrong)}")
            self.wrong_answers.append(sorted(wrong))

    def clients(self):
        return [self._act]

    def check(self, link):
        if self.wrong_answers and self.round.is_exact:
            report.violation("search", f"a search was wrong about {self.wrong_answers[0]}")
        texts = {key: link("JSON.GET", key) for key in self.keys}
        for node in self.deployment.nodes:
            with self.deployment.reader(node) as reader:
                for least in (0, SIZES // 2):
                    expected = {key for key, text in texts.items() if text and json.loads(text)["size"] >= least}
                    if wrong := self._search(reader, least) ^ expected:
                        report.violation("index", f"the index of {node} is wrong about {sorted(wrong)}")
