"""A Celery producer, and a worker with two processes that stores results. See Program in drivers.py."""
import multiprocessing
import os
import sys

import celery

URL = f"redis://127.0.0.1:{os.environ['PORT']}"
app = celery.Celery(broker=URL, backend=URL)


@app.task(name="job")
def job(number: int) -> int:
    os.write(1, b"%d\n" % number)
    return number


def main() -> None:
    # Mingling only delays the start, by a second.
    worker = multiprocessing.Process(target=app.worker_main, args=(["--quiet", "worker", "--concurrency=2", "--without-mingle"],))
    worker.start()
    try:
        for line in sys.stdin:
            job.delay(int(line))
    finally:
        worker.terminate()


if __name__ == "__main__":
    main()
