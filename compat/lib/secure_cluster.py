"""A cluster that requires a password and, optionally, TLS. It has the restricted user of docs/operate/security.md."""

import secrets
import socket
import ssl
import subprocess
import time
from pathlib import Path

from lib.cluster import PROJECT, ask
from lib.launcher import Cluster, Process, arakoon_command, free_addresses

USER = "app"
MANUAL = PROJECT / "docs" / "operate" / "security.md"


def documented_rules() -> list[str]:
    """Returns the rules of the manual's example user without its password, so that the tests prove that example."""
    lines = MANUAL.read_text().replace("\\\n", " ").splitlines()
    start = f"acl setuser {USER} on "
    words = next(line for line in lines if start in line).split(start)[1].split()
    rules = [word.strip("'\"") for word in words]
    return [rule for rule in rules if not rule.startswith(">")]


class SecureCluster(Cluster):
    """Three nodes whose `default` user has a password. With `tls`, clients and peers must use TLS."""

    def __init__(self, program: Path, *, tls: bool, lease: str = "1s") -> None:
        self.tls = tls
        self.admin_password = secrets.token_hex(16)
        self.user_password = secrets.token_hex(16)
        settings = f'[auth]\npassword = "{self.admin_password}"\n'
        if tls:
            settings += '[tls]\nclients = "require"\npeers = "require"\n'
        super().__init__(program, lease=lease, settings=settings)

    @property
    def authority(self) -> Path:
        """The certificate that clients must trust."""
        return Path(self.directory.name) / "tls" / "ca.crt"

    def start(self, seat: int) -> None:
        if self.tls and not self.authority.exists():
            command: list[str | Path] = [self.program, "tls", "init", "--config", self.config(seat)]
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        super().start(seat)

    def replace(self, seat: int) -> None:
        """Replaces a node by a fourth one, with the commands of the manual. The cluster must use TLS."""
        client, peer = free_addresses(2)
        master = self.nodes[self.master()]
        password = Path(self.directory.name) / "password.txt"
        password.write_text(self.admin_password)
        access: list[str | Path] = ["--cacert", self.authority, "--pass-file", password]
        addresses = ["--client", client, "--peer", peer]
        commands: list[list[str | Path]] = [
            ["tls", "init", "--config", self.config(seat), "--new-node", "n4", "--host", "127.0.0.1"],
            ["member", "replace", f"n{seat + 1}", "n4", *addresses, "--connect", master, *access],
        ]
        for command in commands:
            subprocess.run([self.program, *command], check=True, stdout=subprocess.DEVNULL)
        serve = ["serve", "--join", master, "--node", "n4", "--dir", self.data(3), "--tls-dir", self.authority.parent]
        self.processes.append(Process(arakoon_command(self.program, *serve, *access), self.data(3).with_suffix(".log")))
        self.nodes.append(client)

    def ask(self, address: str, *words: str) -> str | None:
        """Sends one command as the `default` user."""
        reply: str | None = ask(address, *words, secure=self._log_in)
        return reply

    def ask_all_lines(self, address: str, *words: str) -> list[str]:
        """Sends one command as the `default` user, and returns the lines of its whole reply in RESP."""
        host, port = address.rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=10) as plain, self._log_in(plain) as connection:
            connection.sendall(f"{' '.join(words)}\r\nQUIT\r\n".encode())
            with connection.makefile("r") as replies:
                return replies.read().splitlines()

    def _log_in(self, connection: socket.socket) -> socket.socket:
        if self.tls:
            context = ssl.create_default_context(cafile=self.authority)
            connection = context.wrap_socket(connection, server_hostname="127.0.0.1")
        connection.sendall(f"AUTH {self.admin_password}\r\n".encode())
        with connection.makefile("rb") as replies:
            reply = replies.readline()
        if reply != b"+OK\r\n":
            connection.close()
            raise ConnectionError(f"AUTH got the reply {reply!r}")
        return connection

    def create_user(self) -> None:
        """Creates the restricted user, and waits until every node knows it."""
        rules = ["on", f">{self.user_password}", *documented_rules()]
        reply = self.ask(self.nodes[self.master()], "ACL", "SETUSER", USER, *rules)
        if reply != "+OK":
            raise SystemExit(f"ACL SETUSER got the reply {reply}")
        deadline = time.monotonic() + 30
        while any(self.ask(node, "ACL", "DRYRUN", USER, "PING") != "+OK" for node in self.nodes):
            if time.monotonic() > deadline:
                raise SystemExit(f"not every node knows the user {USER} after 30 s")
            time.sleep(0.01)
