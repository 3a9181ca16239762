"""The wheels of the outrider command. The test of the example runs the packaged binary."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

PLATFORMS = ("linux-amd64", "linux-arm64", "darwin-amd64", "darwin-arm64", "windows-amd64")


@pytest.fixture(scope="module")
def wheels(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("with space")
    for platform in PLATFORMS:
        (directory / platform).write_text(platform)
    binaries = "".join(f"{platform} {directory / platform}\n" for platform in PLATFORMS)
    script = Path(__file__).parents[1] / "binary_wheel.py"
    subprocess.run([sys.executable, script, directory], input=binaries, text=True, check=True)
    return directory


@pytest.mark.parametrize(
    ("tag", "platform", "command"),
    [
        ("musllinux_1_1_x86_64", "linux-amd64", "outrider"),
        ("manylinux2014_x86_64", "linux-amd64", "outrider"),
        ("manylinux2014_aarch64", "linux-arm64", "outrider"),
        ("manylinux_2_17_aarch64", "linux-arm64", "outrider"),
        ("macosx_13_0_x86_64", "darwin-amd64", "outrider"),
        ("macosx_14_0_arm64", "darwin-arm64", "outrider"),
        ("win_amd64", "windows-amd64", "outrider.exe"),
    ],
)
def test_pip_selects_the_binary(wheels: Path, tmp_path: Path, tag: str, platform: str, command: str) -> None:
    options = ["--no-index", "--find-links", wheels, "--only-binary=:all:", "--platform", tag, "--target", tmp_path]
    subprocess.run([sys.executable, "-m", "pip", "install", *options, "outrider-bin"], check=True)
    assert (tmp_path / "bin" / command).read_text() == platform
    assert os.access(tmp_path / "bin" / command, os.X_OK)
