"""counting_client.py PORTS KEYS: increments every key once per round through redis-py's cluster client, and repeats a
command that fails. The lists are separated by commas; $REST_MS is the time between rounds. Lines on standard input:

    report   after one more whole round, prints {"rounds": N, "errors": [[key, text], ...]}
    pause    the same, and then it waits for
      dbsize   prints the sum of DBSIZE over the masters
      resume
"""
import itertools
import json
import logging
import os
import queue
import sys
import threading
import time

import redis.cluster

requests, errors = queue.SimpleQueue(), []


def read_requests():
    for line in sys.stdin:
        requests.put(line.strip())
    os._exit(0)


def increment(cluster, key):
    while True:
        try:
            return cluster.incr(key)
        except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
            errors.append([key, repr(error)])
            time.sleep(0.05)


def main():
    ports, keys = (words.split(",") for words in sys.argv[1:])
    logging.disable()  # it logs every redirection with a traceback
    threading.Thread(target=read_requests, daemon=True).start()
    cluster = redis.cluster.RedisCluster(startup_nodes=[redis.cluster.ClusterNode("127.0.0.1", int(port)) for port in ports])
    for rounds in itertools.count(1):
        request = None if requests.empty() else requests.get()
        for key in keys:
            increment(cluster, key)
        if request:
            print(json.dumps({"rounds": rounds, "errors": errors}), flush=True)
        while request == "pause" and requests.get() == "dbsize":
            cluster.nodes_manager.initialize()
            print(cluster.dbsize(target_nodes=cluster.PRIMARIES), flush=True)
        time.sleep(int(os.environ["REST_MS"]) / 1000)


if __name__ == "__main__":
    main()
