#!/usr/bin/python3
"""Writes the seeds of fuzz_filter, and those of fuzz_restore for filters."""
import random
import struct
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "integration"))
import filter_model  # pylint: disable=wrong-import-position

CORPUS = Path(__file__).resolve().parent / "corpus"
SEALED = bytes([10 << 1 | 1])


def edits(*tables):
    """Each table is shorter than 128 bytes."""
    return b"".join(bytes([0, i, len(table), 0, 3, i, 0, len(table)]) + table for i, table in enumerate(tables))


def main():
    models = {"bloom": filter_model.Bloom(0.01, 3, 2), "cuckoo": filter_model.Cuckoo(2, 2, 5, 2),
              "cms": filter_model.Sketch(3, 2), "topk": filter_model.TopK(3, 2, 2)}
    filter_model.random_steps(random.Random(1), models, 80)
    seeds = {f"restore/{name}": SEALED + model.value() for name, model in models.items()} | {
        "filter/bloom_chunk": b"\0" + struct.pack("<QIIIQQQddIQB", 1, 1, 5, 2, 8, 64, 1, 0.005, 11.03, 8, 2, 0),
        "filter/cuckoo_chunk": b"\1" + struct.pack("<QQQQHHH", 1, 2, 0, 2, 2, 20, 2),
        "filter/bloom_split": b"\2" + models["bloom"].value()[1:],
        "filter/cuckoo_split": b"\2" + models["cuckoo"].value()[1:],
        "filter/bloom_edits": b"\3" + edits(struct.pack("<QQQQddII", 5, 2, 1, 64, 0.005, 11.03, 8, 0), bytes(8), bytes(8)),
        "filter/cuckoo_edits": b"\4" + edits(struct.pack("<6Q", 3, 0, 2, 2, 20, 1), b"abc\0"),
        "filter/cms_edits": b"\5" + edits(struct.pack("<QQ", 3, 2), bytes(8), bytes(range(24))),
        "filter/topk_edits": b"\6" + edits(struct.pack("<QQQd", 1, 2, 1, 0.9), bytes(16), struct.pack("<IIQI", 7, 1, 3, 1), b"x"),
    }
    for name, seed in seeds.items():
        (CORPUS / name).write_bytes(seed)


if __name__ == "__main__":
    main()
