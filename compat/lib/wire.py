"""A client that is small and fast enough for measuring: whole requests out, replies in."""

import socket


def connect(address):
    host, port = address.rsplit(":", 1)
    connection = socket.create_connection((host, int(port)), timeout=60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def command(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def exchange(connection, commands):
    """Sends commands that are answered with OK."""
    connection.sendall(b"".join(commands))
    expected = b"+OK\r\n" * len(commands)
    got = b""
    while len(got) < len(expected):
        more = connection.recv(1 << 16)
        if not more:
            raise SystemExit("the master closed a connection")
        got += more
    if got != expected:
        raise SystemExit(f"not only OK: {got[:200]!r}")


def once(connection, *words, lines=1):
    """One command with a reply of so many lines."""
    connection.sendall(command(*words))
    return reply_to(connection, words[0], lines)


def reply_to(connection, name, lines=1):
    """The reply of the command that was sent; an error ends the run."""
    reply = b""
    while reply.count(b"\r\n") < lines:
        more = connection.recv(1 << 16)
        if not more:
            raise SystemExit(f"the server closed the connection after {name}")
        reply += more
        if reply.startswith(b"-"):
            raise SystemExit(f"{name}: {reply.decode()}")
    return reply
