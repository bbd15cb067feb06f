"""Code that the parts of scripts/bench share."""
import concurrent.futures
import hashlib
import math
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("BUILD_DIR", "build-bench")


def program(name):
    """Returns the path of a server or tool. Raises RuntimeError if it is not installed."""
    if found := shutil.which(BUILD / "agent/starling" if name == "starling" else name):
        return str(found)
    raise RuntimeError(f"{name} not found; run scripts/setup")


def run(*command, text=None):
    """Returns the output of a command that must succeed. `text` is its input."""
    done = subprocess.run(list(map(str, command)), input=text, capture_output=True, text=True, timeout=300)
    if done.returncode != 0:
        raise RuntimeError(
            f"{pathlib.Path(command[0]).name} exited with status {done.returncode}: {done.stderr[-500:]}"
        )
    return done.stdout


def accepts_connections(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def identity(number):
    """Returns a member's 30-byte name, and tags that encode to about 150 bytes and differ between members."""
    digest = hashlib.sha256(str(number).encode()).hexdigest()
    return f"web-{digest[:8]}-eu-central-1-{number:04}", {
        "role": "web",
        "dc": "eu-central-1",
        "rack": f"r{number:03}",
        "instance": f"i-{digest[8:25]}",
        "uuid": digest[25:57],
        "build": f"2.14.3-{digest[57:]}",
        "image": "debian-12-amd64",
    }


def identity_flags(number):
    name, tags = identity(number)
    return [f"-node={name}", *(f"-tag={key}={value}" for key, value in tags.items())]


def percentile(values, share):
    """Returns the nearest-rank percentile, as core/base/percentile.h does. A text such as "refused" ranks above all numbers."""
    ordered = sorted(values, key=lambda value: (isinstance(value, str), value))
    return ordered[max(1, math.ceil(share * len(ordered) - 1e-9)) - 1]


def text_of(value):
    """Formats a number with three significant digits. None is the empty text."""
    if value is None or isinstance(value, str):
        return value or ""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 1000 else f"{rounded:g}"


class Recorder:
    """Collects the results of one part. `values` is {measurement: {system: one value per round}}."""

    interrupted = False  # set by the signal handler, for the threads of side_by_side()

    def __init__(self):
        self.values, self.errors = {}, []

    def take(self, system, prefix, function, *arguments):
        """Records the {measurement: value} that `function` returns. An exception is recorded too, and the part continues."""
        if self.interrupted:
            return
        try:
            values = function(*arguments)
        except Exception as error:
            if not self.interrupted:
                traceback.print_exc()
            self.errors.append(f"{system} {prefix}{function.__name__}: {error}")
            return
        print(
            f"  {system}: " + ", ".join(f"{prefix}{key} {text_of(value)}" for key, value in values.items()),
            file=sys.stderr,
        )
        for key, value in values.items():
            self.values.setdefault(prefix + key, {}).setdefault(system, []).append(value)

    def side_by_side(self, jobs, threads):
        """Calls take() concurrently with each tuple of arguments."""
        with concurrent.futures.ThreadPoolExecutor(threads) as pool:
            list(pool.map(lambda job: self.take(*job), jobs))
