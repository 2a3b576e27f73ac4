"""limits, which Flask-Limiter uses: windows of three kinds."""

from limits import RateLimitItemPerHour
from limits.storage import storage_from_string
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter, SlidingWindowCounterRateLimiter
from protocol import NAME, NODES, URL, failover, feature, same

STRATEGIES = [FixedWindowRateLimiter, MovingWindowRateLimiter, SlidingWindowCounterRateLimiter]
LIMIT = RateLimitItemPerHour(3)
LARGE_LIMIT = RateLimitItemPerHour(100_000)


def course():
    nodes = ",".join(f"{host}:{port}" for host, port in NODES)
    storage = storage_from_string(URL or f"redis+sentinel://{nodes}/{NAME}")
    limiters = [strategy(storage) for strategy in STRATEGIES]

    def fill():
        for limiter in limiters:
            key = type(limiter).__name__
            same([limiter.hit(LIMIT, key) for _ in range(4)], [True, True, True, False])
            same(limiter.get_window_stats(LIMIT, key).remaining, 0)

    def stay():
        for limiter in limiters:
            same(limiter.test(LIMIT, type(limiter).__name__), False)

    def count(number):
        same(limiters[0].hit(LARGE_LIMIT, "counted"), True)
        same(limiters[0].get_window_stats(LARGE_LIMIT, "counted").remaining, LARGE_LIMIT.amount - number)

    feature("limits", fill)
    failover(count)
    feature("limits after a failover", stay)
