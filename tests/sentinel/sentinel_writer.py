"""Writes through redis-py's Sentinel until it is ended, and prints each reply: python3 sentinel_writer.py PORT..."""

import sys
import time

from redis.exceptions import RedisError
from redis.sentinel import Sentinel

sentinel = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]], socket_timeout=2)
master = sentinel.master_for("mymaster", socket_timeout=2)
while True:
    try:
        print(master.incr("python"), flush=True)
    except RedisError:
        pass
    time.sleep(0.05)
