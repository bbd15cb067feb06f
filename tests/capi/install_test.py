#!/usr/bin/env python3
"""Checks that C and C++ programs can be built from the files that `meson install` installs.

    install_test.py BUILD APPLIANCE.c
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

build, appliance = sys.argv[1:]
PROGRAM = """
#include <cstdio>
#include "core/engine/engine.h"
int main() {
  starling::EngineOptions options;
  options.name = "embedded";
  options.advertise = {starling::IpAddress::v4(10, 0, 0, 1), 7946};
  std::printf("%zu\\n", starling::Engine::footprint(options));
}
"""


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    if done.returncode != 0:
        sys.exit(f"{command}: {done.stdout}{done.stderr}")
    return done.stdout


with tempfile.TemporaryDirectory() as directory:
    run("meson", "install", "-C", build, "--no-rebuild", "--destdir", directory, "--tags", "devel,runtime")
    found = next(pathlib.Path(directory).rglob("starling.pc"))
    environment = os.environ | {"PKG_CONFIG_PATH": str(found.parent), "PKG_CONFIG_SYSROOT_DIR": directory}
    flags = run("pkg-config", "--cflags", "--libs", "starling", env=environment).split()
    run("cc", "-std=c11", "-Wpedantic", "-Wall", "-Wextra", "-Werror", appliance, *flags, "-o", f"{directory}/appliance")
    library = found.parents[1]
    usage = subprocess.run([f"{directory}/appliance"], env=os.environ | {"LD_LIBRARY_PATH": str(library)}, capture_output=True, text=True, check=False)
    if "usage: appliance NAME" not in usage.stderr:
        sys.exit(f"unexpected appliance output: {usage.stderr!r}")

    pathlib.Path(directory, "program.cc").write_text(PROGRAM)
    private = run("pkg-config", "--static", "--libs-only-l", "starling", env=environment).split()
    run("c++", "-std=c++23", *run("pkg-config", "--cflags", "starling", env=environment).split(), f"{directory}/program.cc",
        str(library / "libstarling.a"), *[each for each in private if each != "-lstarling"], "-o", f"{directory}/program")
    if int(run(f"{directory}/program")) <= 0:
        sys.exit("Engine::footprint returned 0")
    run("cc", appliance, *[each for each in flags if each != "-lstarling"], str(library / "libstarling.a"),
        *[each for each in private if each != "-lstarling"], "-o", f"{directory}/static")

    shown = set(re.findall(r" [^A] (\w+)", run("nm", "-D", "--defined-only", library / "libstarling.so")))
    declared = set(re.findall(r"^STARLING_API .*?(\w+)\(", next(pathlib.Path(directory).rglob("starling.h")).read_text(), re.M))
    if shown != declared:
        sys.exit(f"the header and the library differ in {shown ^ declared}")
    needed = run("nm", "-D", "--undefined-only", library / "libstarling.so")
    if own := re.findall(r"\S*(?:pthread_create|start_thread|clock|gettimeofday|socket|getrandom)\S*", needed):
        sys.exit(f"the library calls {own}")

    # pkg-config prints no flags for starling unless the .pc files of its private requirements are installed.
    control = (pathlib.Path(__file__).resolve().parents[2] / "debian/control").read_text()
    depends = re.search(r"Package: libstarling-dev.*?Description", control, re.S)[0]
    for name in run("pkg-config", "--print-requires-private", "starling", env=environment).split():
        if shutil.which("dpkg") and name != "zlib":  # the packages have ISA-L in its place
            package = run("dpkg", "-S", f"*/{name}.pc").split(":")[0]
            if package not in depends:
                sys.exit(f"libstarling-dev does not depend on {package}")
print("built all programs from the installed files")
