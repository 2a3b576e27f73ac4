"""An asynchronous RESP2 client that reconnects and follows redirects, but never repeats a request."""

import asyncio
import contextlib
import socket
import struct
from collections.abc import Sequence
from typing import Any

from lib.pipelined import Command, Error, encode

READ_BUFFER_BYTES = 1 << 20
# A client that does not read has a small receive buffer, so that the server soon notices. The server's kernel sizes its
# send buffer by the segments.
STUCK_BUFFER_BYTES, STUCK_SEGMENT_BYTES = 4096, 1400


class RequestError(Exception):
    """An error reply, or a connection that has failed."""


class Client:
    """`addresses` are tried in turn. `setup` runs on each new connection."""

    def __init__(self, addresses: Sequence[str], setup: Sequence[Command] = (), is_stuck: bool = False) -> None:
        self.addresses, self.setup, self.is_stuck = list(addresses), setup, is_stuck
        self.streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def open(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self.streams:
            return self.streams
        host, port = self.addresses[0].rsplit(":", 1)
        plain = socket.socket(proto=socket.IPPROTO_TCP)
        try:
            plain.setblocking(False)
            if self.is_stuck:
                plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, STUCK_BUFFER_BYTES)
                plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, STUCK_SEGMENT_BYTES)
            await asyncio.get_running_loop().sock_connect(plain, (host, int(port)))
        except BaseException as error:
            plain.close()
            if not isinstance(error, OSError):
                raise
            self.addresses.append(self.addresses.pop(0))
            raise RequestError(f"cannot connect: {error}") from None
        self.streams = streams = await asyncio.open_connection(sock=plain, limit=READ_BUFFER_BYTES)
        try:
            if self.setup:
                await self.send(self.setup)
        except RequestError:
            self.close()
            raise
        if self.is_stuck:
            assert isinstance(streams[1].transport, asyncio.Transport)
            streams[1].transport.pause_reading()
        return streams

    def close(self) -> None:
        if self.streams:
            self.streams[1].close()
            self.streams = None

    def reset(self) -> None:
        """Closes the connection, and discards its unsent bytes. What arrives later is then the server's doing."""
        if self.streams and not self.streams[1].is_closing():
            plain = self.streams[1].get_extra_info("socket")
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.streams[1].transport.abort()
        self.streams = None

    async def write(self, request: bytes) -> None:
        _, writer = await self.open()
        try:
            writer.write(request)
            await writer.drain()
        except OSError as error:
            self.close()
            raise RequestError(f"cannot send: {error}") from None

    async def close_sending_side(self) -> None:
        _, writer = await self.open()
        # The next read reports a connection that has failed.
        with contextlib.suppress(OSError):
            writer.write_eof()

    async def receive(self, count: int) -> list[Any]:
        """Returns so many replies, none of which is an error."""
        reader, _ = await self.open()
        try:
            replies = [await read_reply(reader) for _ in range(count)]
        except (OSError, EOFError) as error:
            self.close()
            raise RequestError(f"the connection is closed: {error}") from None
        for reply in replies:
            if isinstance(reply, Error):
                if reply.message.startswith("MOVED"):
                    self.close()
                    port = reply.message[reply.message.rindex(":") :]
                    self.addresses.sort(key=lambda it: not it.endswith(port))
                elif reply.message.startswith("READONLY"):
                    self.close()
                    self.addresses.append(self.addresses.pop(0))
                raise RequestError(reply.message)
        return replies

    async def send(self, commands: Sequence[Command]) -> list[Any]:
        await self.write(encode(commands))
        return await self.receive(len(commands))

    async def call(self, *words: str | bytes | int | float) -> Any:
        return (await self.send([words]))[0]


async def read_reply(reader: asyncio.StreamReader) -> Any:
    line = await reader.readuntil(b"\n")
    kind, rest = line[:1], line[1:-2]
    if kind == b"$":
        return None if rest == b"-1" else (await reader.readexactly(int(rest) + 2))[:-2]
    if kind == b"*":
        return None if rest == b"-1" else [await read_reply(reader) for _ in range(int(rest))]
    if kind == b":":
        return int(rest)
    return Error(rest.decode(errors="replace")) if kind == b"-" else rest
