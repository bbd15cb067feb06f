"""Rounds of real agents on loopback, for the scripts bench/*/run."""
import base64
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

from common import percentile

HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def require(condition, error):
    if not condition:
        raise RuntimeError(error)


def wait(description, probe):
    """Returns the first true result of probe()."""
    deadline = time.monotonic() + 120
    while not (result := probe()):
        require(time.monotonic() < deadline, f"timed out waiting for {description}")
        time.sleep(0.1)
    return result


class Agent:
    def __init__(self, owner, name, *flags):
        self.program = owner.options.build / "agent/starling"
        self.log = owner.logs / name
        addresses = [f"-{flag}=127.0.0.1:0" for flag in ("bind", "rpc-addr", "http-addr", "dns-addr")]
        self.process = owner.spawn(
            name, self.program, "agent", f"-node={name}", "-zone=real", f"-encrypt={owner.key}", *addresses, *flags
        )
        self.gossip, self.rpc, self.http, self.dns = (
            self.logged_port(f"{label} addr: '") for label in ("Bind", "RPC", "HTTP", "DNS")
        )

    def logged_port(self, prefix):
        return int(wait(prefix, lambda: re.search(prefix + r"127\.0\.0\.1:(\d+)", self.log.read_text()))[1])

    def command(self, name, *flags):
        return [self.program, name, f"-rpc-addr=127.0.0.1:{self.rpc}", *flags]

    def info(self, key):
        sections = json.loads(subprocess.check_output(self.command("info", "-format=json")))
        return next(json.loads(str(section[key]).lower()) for section in sections.values() if key in section)

    def count_members(self, *flags):
        with subprocess.Popen(self.command("members", *flags), stdout=subprocess.PIPE) as process:
            count = sum(block.count(b"\n") for block in iter(process.stdout.read1, b""))
        require(process.returncode == 0, "starling members failed")
        return count

    def get(self, path):
        """Returns the body, or None after an error status."""
        with contextlib.suppress(urllib.error.HTTPError), HTTP.open(f"http://127.0.0.1:{self.http}{path}") as response:
            return response.read().decode()

    def metrics(self):
        """Returns {series: value}, without the prefix starling_."""
        return {name: float(value) for name, value in re.findall(r"^starling_(\S+) (\S+)$", self.get("/metrics"), re.M)}

    def cpu_seconds(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def megabytes(self, field):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(field + r":\s+(\d+)", status)[1]) * 1024 / 1e6


class Round(contextlib.ExitStack):
    """One round: its processes and its results. A subclass defines measure()."""

    def __init__(self, options):
        super().__init__()
        self.options, self.results = options, {}
        self.key = base64.b64encode(os.urandom(32)).decode()
        self.logs = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))

    def spawn(self, name, *command):
        with open(self.logs / name, "wb") as log:
            process = subprocess.Popen(
                list(map(str, command)), bufsize=0, stdin=subprocess.PIPE, stdout=log, stderr=log
            )
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def record(self, name, *values):
        self.results[name] = values
        print(f"{name}: {text_of(values)}", file=sys.stderr)

    def run(self):
        with self:
            try:
                self.measure()
            except BaseException:
                for log in sorted(self.logs.iterdir()):
                    print(f"== {log.name}", *log.read_text().splitlines()[-6:], sep="\n", file=sys.stderr)
                raise
        return self.results


def text_of(values):
    return " / ".join(f"{value:.0f}" if value >= 100 else f"{value:.3g}" for value in values)


def print_medians(title, count, columns):
    """Runs `count` rounds of each column in turn, and prints a Markdown table. `columns` is {heading: function that returns a Round}."""
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    turns = [[new_round().run() for new_round in columns.values()] for _ in range(count)]
    print(f"| {title}; medians of {count} | {' | '.join(columns)} |\n|---|{'---|' * len(columns)}")
    for name in turns[0][0]:
        cells = (
            text_of(percentile(values, 0.5) for values in zip(*(each[name] for each in rounds)))
            for rounds in zip(*turns)
        )
        print(f"| {name} | {' | '.join(cells)} |")
