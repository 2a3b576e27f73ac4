"""Writes container images for a guest, which can reach no registry."""

import hashlib
import io
import json
import os
import re
import tarfile
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from deploy.containers import PROJECT
from deploy.guests import debian
from lib.machines import PATH, run

# The images from which the Dockerfile's stages start.
BUILDER, BASE = re.findall(r"^FROM (\S+)", (PROJECT / "Dockerfile").read_text(), re.MULTILINE)[:2]


@dataclass
class Image:
    """The stand-in for `BASE`, with further executable files and settings."""

    name: str
    files: Mapping[str, bytes] = field(default_factory=dict)
    config: Mapping[str, object] = field(default_factory=dict)


def program() -> bytes:
    """Returns the program under test, stripped as by the Dockerfile."""
    with tempfile.TemporaryDirectory() as directory:
        run("strip", "--strip-debug", "-o", f"{directory}/arakoon", os.environ["ARAKOON_PROGRAM"])
        return Path(directory, "arakoon").read_bytes()


def tar(files: Mapping[str, bytes]) -> bytes:
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as packed:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            packed.addfile(entry, io.BytesIO(content))
    return output.getvalue()


def archive(*images: Image) -> bytes:
    """Returns the images in the format of `docker save`."""
    files: dict[str, bytes] = {}

    def add(content: bytes) -> str:
        digest = hashlib.sha256(content).hexdigest()
        files[digest] = content
        return digest

    base, manifest = add(debian.base_layer(BASE).read_bytes()), []
    for image in images:
        layers = [base, add(tar(image.files))] if image.files else [base]
        config = {
            "architecture": "amd64",
            "os": "linux",
            "config": {"Env": [f"PATH={PATH}"], **image.config},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}" for layer in layers]},
            "history": [{"created": "2000-01-01T00:00:00Z"} for _ in layers],
        }
        manifest.append({"Config": add(json.dumps(config).encode()), "RepoTags": [image.name], "Layers": layers})
    return tar({**files, "manifest.json": json.dumps(manifest).encode()})
