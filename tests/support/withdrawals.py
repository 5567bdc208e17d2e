"""Large values whose unsent writes meet a conflict."""

JOB, JOBS = "x" * 100_000, 220
FILL = {"list": ("RPUSH", "{q}", JOB), "stream": ("XADD", "{q}", "*", "job", JOB), "string": ("APPEND", "{q}", JOB)}
CONFLICT = ("SET", "conflict", "old")
