"""Reads the test vectors that all clients share."""

import base64
import json
import re
from pathlib import Path

import pytest


def _value(member):
    if member.keys() == {"repeat", "count"}:
        return member["repeat"] * member["count"]
    if member.keys() == {"base64"}:
        return base64.b64decode(member["base64"])
    return "\ud800" if member.keys() == {"invalidUnicode"} else member


def load(name):
    return json.loads((Path(__file__).parents[2] / "testdata" / f"{name}.json").read_bytes(), object_hook=_value)


def cases(name, section):
    return pytest.mark.parametrize("case", load(name)[section], ids=lambda case: case.get("name"))


def snake(name):
    return re.sub("[A-Z]", lambda m: "_" + m[0].lower(), name)
