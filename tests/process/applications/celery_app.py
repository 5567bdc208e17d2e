"""celery_app.py work ROUTE | produce ROUTE...: a Celery worker, or producers and redis-py counters. See trial.py.

Celery keeps its default settings, except that the producer records each attempt and a worker has two processes on any machine.
With --lossless before the other arguments, it has the settings with which a closed connection costs no task.
"""
import itertools
import json
import logging
import os
import sys
import threading
import time

import celery
import kombu
import kombu.exceptions
import kombu.transport.redis
import redis

ROUTES, PASSWORD = json.loads(os.environ["ROUTES"]), os.environ["PASSWORD"]
INTERVAL = int(os.environ["INTERVAL_MS"]) / 1000
HISTORY = os.open(os.environ["HISTORY"], os.O_WRONLY | os.O_APPEND)
SENTINEL_OPTIONS = {"password": PASSWORD, "socket_timeout": 1}
IS_LOSSLESS = sys.argv[1] == "--lossless"


def record(*words):
    os.write(HISTORY, " ".join(map(str, words)).encode() + b"\n")


def persist(name, attempt):
    while True:
        try:
            return attempt()
        except (redis.RedisError, kombu.exceptions.KombuError, OSError) as error:
            record(name, "error", repr(error)[:120])
            time.sleep(0.1)


def make_celery(route):
    """With ack_emulation, a worker writes each task back after BRPOP, and drops the task if that write fails."""
    scheme = "sentinel" if route == "sentinel" else "redis"
    app = celery.Celery(broker=";".join(f"{scheme}://:{PASSWORD}@{host}:{port}" for host, port in ROUTES[route]))
    app.conf.update(task_default_queue=f"celery-{route}", task_publish_retry=False,
                    broker_transport_options={"master_name": "bulkhead", "sentinel_kwargs": SENTINEL_OPTIONS})
    if IS_LOSSLESS:
        app.conf.update(worker_enable_remote_control=False, task_queues=[kombu.Queue(f"celery-{route}", no_ack=True)],
                        broker_connection_max_retries=None)
        app.conf.broker_transport_options.update(ack_emulation=False, priority_steps=[0])
    return app


def connect(route):
    if route == "sentinel":
        return redis.Sentinel(ROUTES[route], sentinel_kwargs=SENTINEL_OPTIONS).master_for("bulkhead", password=PASSWORD)
    return redis.Redis(*ROUTES[route][0], password=PASSWORD)


def detach_failed_channels():
    """In kombu 5.2, a channel that could not connect stops the worker's polling when it is garbage-collected, with Redis too."""
    connect_channel = kombu.transport.redis.Channel.__init__

    def connect_or_detach(channel, *args, **options):
        try:
            connect_channel(channel, *args, **options)
        except redis.RedisError:
            channel.connection = None
            raise
    kombu.transport.redis.Channel.__init__ = connect_or_detach


def record_fatal_errors(name):
    def note(entry):
        if entry.getMessage().startswith("Unrecoverable error"):
            record(name, "fatal", entry.getMessage())
        return True
    logging.getLogger("celery.worker").addFilter(note)


def work(route):
    detach_failed_channels()
    record_fatal_errors(f"celery/{route}")
    app = make_celery(route)

    @app.task(name="job")
    def _(job):
        if os.path.exists(os.environ["SLOW"]):
            time.sleep(int(os.environ["SLOW_JOB_MS"]) / 1000)
        record(f"celery/{route}", "run", job)

    lean = ["--pool=solo", "--concurrency=1", "--without-heartbeat", "--without-gossip", "--without-mingle"]
    app.worker_main(["--quiet", "worker", f"--hostname={route}", *(lean if IS_LOSSLESS else ["--concurrency=2"])])


def produce(route):
    app, client, name = make_celery(route), connect(route), f"celery/{route}"

    def enqueue():
        record(name, "sent", job)
        app.send_task("job", [job])

    for job in itertools.takewhile(lambda _: not os.path.exists(os.environ["STOP"]), itertools.count(1)):
        persist(name, enqueue)
        record(name, "accepted", job)
        time.sleep(INTERVAL)
    while persist(name, lambda: client.llen(app.conf.task_default_queue)):
        time.sleep(0.1)
    record(name, "drained")


def count(route):
    client, name = connect(route), f"redis-py/{route}"
    while True:
        record(name, "counted", persist(name, lambda: client.incr(name)))
        time.sleep(INTERVAL)


def main(role, *routes):
    if role == "work":
        work(*routes)
    else:
        for target, route in itertools.product((produce, count), routes):
            threading.Thread(target=target, args=(route,)).start()


if __name__ == "__main__":
    main(*sys.argv[1 + IS_LOSSLESS:])
