"""Provides Debian's builds of the programs that consume an agent's output: Prometheus, HAProxy, nginx, dig and others.

Packages are unpacked rather than installed, so no daemon starts, no port is bound and root is not needed. A package and its
missing dependencies are downloaded once into ~/.cache/starling-consumers. If a package is unavailable, the check is
skipped.

    prometheus = consumers.program("prometheus", "usr/bin/prometheus")
    stage.spawn([prometheus.path, "--version"], "prometheus.log", env=prometheus.environment)
"""
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import re
import shutil
import subprocess

from harness import Skip

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "starling-consumers"
DOWNLOAD_SECONDS = 300
# A program looks for the files of these dependencies in its own directory, so an installed copy is of no use.
UNPACKED_WITH = {"chromium-headless-shell": ["chromium-common"]}


@dataclasses.dataclass(frozen=True)
class Program:
    path: str
    root: pathlib.Path  # the directory that holds the package's files; "/" if the package is installed
    environment: dict


def _run(command, directory="/"):
    try:
        done = subprocess.run(
            command,
            cwd=directory,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=DOWNLOAD_SECONDS,
            env=os.environ | {"LC_ALL": "C.UTF-8"},
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Skip(f"{command[0]}: {error}") from None
    if done.returncode != 0:
        raise Skip(f"{' '.join(command)[:80]}: {(done.stderr or done.stdout).strip()[-200:]}")
    return done.stdout


@contextlib.contextmanager
def _cache_lock():
    """Holds an exclusive lock on the cache, across threads and processes."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _fetch(package, directory):
    # Simulate an installation to list the missing dependencies.
    plan = _run(["apt-get", "install", "-s", "-q", "--no-install-recommends", "-o", "Debug::NoLocking=1", package])
    packages = re.findall(r"^Inst (\S+)", plan, re.MULTILINE) or [package]
    packages = sorted({*packages, *UNPACKED_WITH.get(package, ())})
    fresh = directory.with_name(directory.name + ".new")
    shutil.rmtree(fresh, ignore_errors=True)
    (fresh / "packages").mkdir(parents=True)
    _run(["apt-get", "download", "-q", *packages], fresh / "packages")
    for file in sorted((fresh / "packages").glob("*.deb")):
        _run(["dpkg-deb", "-x", str(file), str(fresh)])
    shutil.rmtree(fresh / "packages")
    fresh.rename(directory)


def program(package, path):
    """Returns the program at `path` in the package, such as "usr/sbin/haproxy". Prefers an installed copy."""
    if os.access(f"/{path}", os.X_OK):
        return Program(f"/{path}", pathlib.Path("/"), dict(os.environ))
    directory = CACHE / package
    with _cache_lock():
        if not directory.exists():
            _fetch(package, directory)
    if not os.access(directory / path, os.X_OK):
        raise Skip(f"the package {package} has no {path}")
    libraries = sorted(
        {str(file.parent) for top in ("usr/lib", "lib") for file in (directory / top).rglob("*.so*") if file.is_file()}
    )
    inherited = os.environ.get("LD_LIBRARY_PATH")
    return Program(
        str(directory / path),
        directory,
        os.environ | {"LD_LIBRARY_PATH": ":".join([*libraries, *([inherited] if inherited else [])])},
    )
