"""Django Channels: messages to a channel and to groups."""

import asyncio
import os

import redis
from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from protocol import NAME, NODES, URL, failover, feature, same

HOSTS = [{"sentinels": NODES, "master_name": NAME, "socket_timeout": 8, "socket_connect_timeout": 0.5}]
if URL:
    HOSTS = [URL]


async def arrives(layer):
    """Tried anew until it does: a layer loses what is sent while it connects, and hands errors through."""
    for _ in range(50):
        try:
            channel = await layer.new_channel()
            await layer.group_add("room", channel)
            await layer.group_send("room", {"type": "news"})
            message = await asyncio.wait_for(layer.receive(channel), timeout=0.5)
            return same(message, {"type": "news"})
        except (ConnectionError, redis.RedisError, TimeoutError):
            await asyncio.sleep(0.05)
    raise AssertionError("nothing arrives")


async def arrives_once(layer, channel, number):
    await layer.send(channel, {"type": "news", "number": number})
    same((await asyncio.wait_for(layer.receive(channel), timeout=30))["number"], number)


def course():
    loop = asyncio.new_event_loop()
    layers = {"core": RedisChannelLayer(hosts=HOSTS), "pubsub": RedisPubSubChannelLayer(hosts=HOSTS)}
    for name, layer in layers.items():
        feature(f"{name}: groups", lambda: loop.run_until_complete(arrives(layer)))
    channels = {layer: loop.run_until_complete(layer.new_channel()) for layer in layers.values()}

    def step(number: int) -> None:
        for layer, channel in channels.items():
            loop.run_until_complete(arrives_once(layer, channel, number))

    failover(step)
    for name, layer in layers.items():
        feature(f"{name}: groups after a failover", lambda: loop.run_until_complete(arrives(layer)))
    # At the end of its event loop the library waits for connections, some of which are gone.
    os._exit(0)
