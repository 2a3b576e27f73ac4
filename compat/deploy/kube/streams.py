"""The kubelet's port, through which the API server serves `kubectl logs` and `kubectl exec`."""

import base64
import contextlib
import hashlib
import json
import os
import pty
import ssl
import struct
import subprocess
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from deploy.kube.api import Api
from deploy.kube.pods import POLL_SECONDS, Container
from lib.machines import GATEWAY, Failure

PORT = 10250
# RFC 6455 defines the key's suffix and the frames.
WEBSOCKET_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
BINARY, CLOSE, PING, PONG = 2, 8, 9, 10
# The first byte of a message in the protocol v5.channel.k8s.io.
STDIN, STDOUT, STDERR, STATUS, END = b"\0", b"\1", b"\2", b"\3", b"\xff"


class Handler(BaseHTTPRequestHandler):
    """Serves one request."""

    protocol_version = "HTTP/1.1"
    # Takes the names of the namespace, the pod and the container.
    find: Callable[[str, str, str], Container]

    def log_message(self, format: str, *arguments: object) -> None:
        pass

    def do_GET(self) -> None:
        url, self.close_connection = urlsplit(self.path), True
        action, *names = url.path.strip("/").split("/")
        options = parse_qs(url.query, keep_blank_values=True)
        self.writing = threading.Lock()
        try:
            if action == "containerLogs":
                self.send_log(type(self).find(*names), options)
            elif action == "exec" and self.headers["Sec-WebSocket-Key"]:
                self.execute(type(self).find(*names), options)
            else:
                raise Failure("the test cluster serves only `kubectl logs`, and `kubectl exec` from version 1.30")
        except Failure as error:
            self.begin(400, {})
            self.wfile.write(str(error).encode())
        except OSError:
            pass

    do_POST = do_GET

    def begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in ({"Connection": "close"} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.close_connection = True

    def send_log(self, container: Container, options: dict[str, list[str]]) -> None:
        self.begin(200, {})
        with container.log.open("rb") as log:
            lines = log.readlines()
            self.wfile.writelines(lines[max(len(lines) - int(options.get("tailLines", [len(lines)])[0]), 0) :])
            while options.get("follow") == ["true"] and not container.has_ended.is_set():
                time.sleep(POLL_SECONDS)
                self.wfile.write(log.read())

    def send_frame(self, kind: int, data: bytes) -> None:
        size = bytes([len(data)]) if len(data) < 126 else struct.pack("!BH", 126, len(data))
        with self.writing:
            self.wfile.write(bytes([0x80 | kind]) + size + data)

    def receive_message(self) -> bytes | None:
        """Returns the next message, or None at the end of the connection."""
        message = b""
        while len(head := self.rfile.read(2)) == 2 and head[0] & 15 != CLOSE:
            size = head[1] & 127
            if size >= 126:
                size = int.from_bytes(self.rfile.read(2 if size == 126 else 8))
            mask = self.rfile.read(4)
            data = bytes(byte ^ mask[at % 4] for at, byte in enumerate(self.rfile.read(size)))
            if head[0] & 15 == PING:
                self.send_frame(PONG, data)
                continue
            message += data
            if head[0] & 0x80:
                return message
        return None

    def execute(self, container: Container, options: dict[str, list[str]]) -> None:
        command = container.inside(options["command"])
        # Each pair holds this process's end and the command's.
        if "tty" in options:
            terminal = pty.openpty()
            stdin = (os.dup(terminal[0]), terminal[1])
            outputs = {STDOUT: (terminal[0], os.dup(terminal[1]))}
            command = ["setsid", "--ctty", "--wait", *command]
        else:
            reading, writing = os.pipe()
            stdin, outputs = (writing, reading), {STDOUT: os.pipe(), STDERR: os.pipe()}
        stdout, stderr = outputs[STDOUT][1], outputs.get(STDERR, outputs[STDOUT])[1]
        process = subprocess.Popen(command, env=container.environment, stdin=stdin[1], stdout=stdout, stderr=stderr)
        for _, theirs in [stdin, *outputs.values()]:
            os.close(theirs)
        key = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + WEBSOCKET_SUFFIX).encode()).digest()
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Protocol": "v5.channel.k8s.io"}
        self.begin(101, {**upgrade, "Sec-WebSocket-Accept": base64.b64encode(key).decode()})

        def copy_output(channel: bytes, source: int) -> None:
            with contextlib.suppress(OSError), open(source, "rb", 0) as output:
                while data := output.read(16384):
                    self.send_frame(BINARY, channel + data)

        def copy_input() -> None:
            with contextlib.suppress(OSError, ValueError), open(stdin[0], "wb", 0) as target:
                if "input" not in options:
                    target.close()
                while (message := self.receive_message()) is not None:
                    if message == END + STDIN:
                        target.close()
                    elif message.startswith(STDIN):
                        target.write(message[1:])

        copies = [threading.Thread(target=copy_output, args=(name, ends[0])) for name, ends in outputs.items()]
        reader = threading.Thread(target=copy_input, daemon=True)
        for thread in [*copies, reader]:
            thread.start()
        for thread in copies:
            thread.join()
        code = process.wait()
        cause = {"reason": "ExitCode", "message": str(code if code >= 0 else 128 - code)}
        failure = {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": [cause]}}
        self.send_frame(BINARY, STATUS + json.dumps(failure if code else {"status": "Success"}).encode())
        self.send_frame(CLOSE, struct.pack("!H", 1000))
        reader.join(1)


def serve(api: Api, find: Callable[[str, str, str], Container]) -> None:
    Handler.find = find
    server = ThreadingHTTPServer((GATEWAY, PORT), Handler)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(api.cert, api.key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
