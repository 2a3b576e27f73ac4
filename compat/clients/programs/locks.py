"""python-redis-lock: locks that are renewed, and those who wait for them."""

import threading

import redis_lock
from protocol import failover, feature, same
from sentinel import client


def course():
    held = redis_lock.Lock(client(), "held", expire=600)

    def locks():
        same(held.acquire(blocking=False), True)
        same(redis_lock.Lock(client(), "held").acquire(blocking=False), False)
        first = redis_lock.Lock(client(), "short", expire=3, auto_renewal=True)
        first.acquire()
        threading.Timer(0.5, first.release).start()
        same(redis_lock.Lock(client(), "short", expire=60).acquire(timeout=30), True)

    def still_held():
        same(redis_lock.Lock(client(), "held").acquire(blocking=False), False)
        held.release()
        same(redis_lock.Lock(client(), "held").acquire(blocking=False), True)

    busy = redis_lock.Lock(client(), "busy", expire=60)

    def take_and_release(_):
        same(busy.acquire(blocking=False), True)
        busy.release()

    feature("locks", locks)
    failover(take_and_release)
    feature("locks after a failover", still_held)
