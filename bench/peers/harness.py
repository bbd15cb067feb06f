"""The parts that bench/peers/events and bench/peers/order share."""
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLIENTS = ROOT / "bench/peers/bin"


def program(system):
    name = os.environ.get(system.upper())
    if system == "starling" and not name:
        built = (ROOT / directory / "agent/starling" for directory in ("build-bench", "build-release", "build"))
        name = next((str(path) for path in built if path.exists()), None)
    found = shutil.which(name or {"nats": "nats-server"}.get(system, system), path=os.environ["PATH"] + ":/usr/sbin")
    return found or sys.exit(f"{sys.argv[0]}: {system} not found; install it or set {system.upper()}")


def build_client(name, *libraries):
    source, client = ROOT / f"bench/{name}.cc", CLIENTS / name
    changed = max(path.stat().st_mtime for path in (source, ROOT / "bench/load_client.h"))
    if not client.exists() or client.stat().st_mtime < changed:
        CLIENTS.mkdir(exist_ok=True)
        subprocess.run([*os.environ.get("CXX", "g++").split(), "-std=c++23", "-O2", f"-I{ROOT}", "-o", client, source,
                        *libraries], check=True)


def enter_namespace(entered):
    """Restarts the script in a new network namespace, with --in-namespace, unless it has `entered` one."""
    if not entered:
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        os.execvp("unshare", ["unshare", "--net", *user, sys.executable, *sys.argv, "--in-namespace"])
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for number in (signal.SIGTERM, signal.SIGHUP):  # clean up the servers, as on SIGINT
        signal.signal(number, lambda number, frame: sys.exit(128 + number))


def accepts_connections(host, port):
    with socket.socket() as probe:
        return probe.connect_ex((host, port)) == 0


def text_of(value):
    """Formats a number with three significant digits."""
    if isinstance(value, str):
        return value
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 1000 else f"{value:.3g}"
