"""Files with counts that CI compares with those of the current program."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Recorded:
    """The counts of one mode of `compat/bench`, in the file with its name."""

    mode: str
    description: str

    def path(self) -> Path:
        return Path(__file__).resolve().with_name(f"{self.mode}.txt")

    def read(self) -> dict[str, int]:
        lines = self.path().read_text().splitlines() if self.path().exists() else []
        pairs = (line.rsplit(":", 1) for line in lines if not line.startswith("#"))
        return {load: int(count) for load, count in pairs}

    def write(self, load: str, count: int, loads: Iterable[str]) -> None:
        """Sets the count of one load. The file keeps only `loads`, in their order."""
        counts = self.read() | {load: count}
        header = f"# {self.description} `compat/bench --{self.mode} --record` writes this file."
        self.path().write_text("\n".join([header, *(f"{it}: {counts[it]}" for it in loads if it in counts)]) + "\n")

    def advice(self) -> str:
        return f"If that is intended, run: compat/bench --{self.mode} --record"


def loads_named(loads: Iterable[str], only: str) -> list[str]:
    """Returns the load with exactly this name, or else those with this text in their names."""
    names = list(loads)
    found = [only] if only in names else [load for load in names if only.lower() in load.lower()]
    if not found:
        raise SystemExit(f'no load has "{only}" in its name; there are: {"; ".join(names)}')
    return found
