"""python-redis-lock: a Lock that has lost one lease can never be acquired again. Exits with 0 only if so.

Usage: pip install python-redis-lock; python3 python_redis_lock_reuse.py REDIS_PORT
"""

import contextlib
import sys
import time
import uuid

from redis import Redis
from redis_lock import AlreadyStarted, Lock, NotAcquired  # type: ignore[import-untyped]

redis = Redis("127.0.0.1", int(sys.argv[1]))
name = str(uuid.uuid4())
lock = Lock(redis, name, expire=2, auto_renewal=True)

for _ in range(2):
    with lock:
        print("Without a fault, the same object can be used again")

with contextlib.suppress(NotAcquired), lock:
    redis.pexpire(f"lock:{name}", 1)
    time.sleep(3)
    print("The lease expires, as after a pause, and the next renewal ends its thread")

for _ in range(2):
    try:
        lock.acquire()
        sys.exit("not reproduced: the object has recovered")
    except AlreadyStarted as error:
        print(f"acquire() takes the key for {redis.ttl(f'lock:{name}')} s and raises: {error}")
        lock.release()
