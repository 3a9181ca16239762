"""Runs the query on standard input in DuckDB, and compares its rows with JSON."""

import json
import os
import sys

import duckdb

directory, expected = sys.argv[1:]
os.chdir(directory)
config = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
rows = duckdb.connect(config=config).sql(sys.stdin.read()).fetchall()
if [list(row) for row in rows] != json.loads(expected):
    sys.exit(f"got {rows}, want {expected}")
