"""Runs programs that need a process of their own."""

import inspect
import os
import subprocess
import sys
from pathlib import Path

import ursula


def run(program: str, *args: str) -> str:
    """Returns the output of a program, including warnings and errors."""
    env = os.environ | {"PYTHONPATH": str(Path(ursula.__file__).parents[1])}
    command = [sys.executable, "-c", inspect.cleandoc(program), *args]
    ended = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60)
    return ended.stdout + ended.stderr
