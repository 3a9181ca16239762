"""Builds the wheels of outrider-bin into the directory in the argument, from the output of scripts/binaries.

A wheel contains no Python code. The installer puts the binary itself among the environment's commands.
"""

import base64
import hashlib
import re
import sys
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

HERE = Path(__file__).parent
# The Linux binaries are static, so they need no particular C library. Go requires macOS 12.
TAGS = {
    "linux-amd64": "manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64",
    "linux-arm64": "manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64",
    "darwin-amd64": "macosx_12_0_x86_64",
    "darwin-arm64": "macosx_12_0_arm64",
    "windows-amd64": "win_amd64",
}
METADATA = """Metadata-Version: 2.4
Name: outrider-bin
Version: {version}
Summary: The outrider command, which delivers events and tasks
Project-URL: Source, https://github.com/outrider-dev/outrider
License-Expression: Apache-2.0
License-File: LICENSE
Description-Content-Type: text/markdown

The `outrider` command. The Python client is the package `outrider-client`.
"""


def record(path: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
    return f"{path},sha256={digest},{len(content)}\n"


def build(directory: Path, platform: str, binary: Path) -> None:
    [version] = re.findall(r'^version = "(.+)"', (HERE / "pyproject.toml").read_text(), re.MULTILINE)
    name = f"outrider_bin-{version}"
    command = f"{name}.data/scripts/outrider" + (".exe" if platform.startswith("windows") else "")
    tags = "".join(f"Tag: py3-none-{tag}\n" for tag in TAGS[platform].split("."))
    files = {
        command: binary.read_bytes(),
        f"{name}.dist-info/licenses/LICENSE": (HERE / "LICENSE").read_bytes(),
        f"{name}.dist-info/METADATA": METADATA.format(version=version).encode(),
        f"{name}.dist-info/WHEEL": f"Wheel-Version: 1.0\nGenerator: outrider\nRoot-Is-Purelib: false\n{tags}".encode(),
    }
    index = f"{name}.dist-info/RECORD"
    files[index] = ("".join(record(*file) for file in files.items()) + f"{index},,\n").encode()
    with ZipFile(directory / f"{name}-py3-none-{TAGS[platform]}.whl", "w") as wheel:
        for path, content in files.items():
            entry = ZipInfo(path)
            entry.external_attr = (0o100755 if path == command else 0o100644) << 16
            wheel.writestr(entry, content, ZIP_DEFLATED)


if __name__ == "__main__":
    for line in sys.stdin:
        platform, binary = line.rstrip("\n").split(" ", 1)
        build(Path(sys.argv[1]), platform, Path(binary))
