"""Valkey GLIDE with its default settings, whose requests time out after 250 ms. It runs only through the proxy."""

import asyncio
from urllib.parse import urlsplit

from glide import GlideClient, GlideClientConfiguration, NodeAddress  # type: ignore[import-not-found]
from protocol import URL, Writes, feature_async, same  # type: ignore[import-not-found]


async def run() -> None:
    url = urlsplit(str(URL))
    client = await GlideClient.create(GlideClientConfiguration([NodeAddress(str(url.hostname), url.port or 6379)]))

    async def basics() -> None:
        same(await client.set("greeting", "hello"), "OK")
        same(await client.get("greeting"), b"hello")

    await feature_async("basics", basics)
    writes = Writes()
    while writes.going_on():
        token = writes.next()
        try:
            length = await client.append("tokens", token)
            same(await client.strlen("tokens"), length)
            writes.done(token)
        except Exception as error:
            writes.fail(token, error)
        await asyncio.sleep(0.002)
    writes.judge((await client.get("tokens") or b"").decode())
    await client.close()


def course() -> None:
    asyncio.run(run())
