#!/usr/bin/env python3
"""Tests that applications can build against the files that `meson install` installs, and against a subproject.

    install_test.py BUILD
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUILD = sys.argv.pop(1)
APPLIANCE = ROOT / "docs/examples/appliance.c"
APPLICATION = ROOT / "tests/portability"
RUNTIME = {"c", "m", "gcc_s", "stdc++"}
WARNINGS = ("-Wpedantic", "-Wall", "-Wextra", "-Werror")
CMAKE_PROJECT = f"""
cmake_minimum_required(VERSION 4.4)
project(application C)
find_package(starling 99 QUIET)
if(starling_FOUND)
  message(FATAL_ERROR "accepted a future version")
endif()
find_package(starling 2.0 REQUIRED COMPONENTS static)
add_executable(shared "{APPLICATION}/smoke.c")
target_link_libraries(shared starling::starling)
add_executable(static "{APPLICATION}/smoke.c")
target_link_libraries(static starling::static)
"""
# Handles a signal every 10 ms, and exits at the hundredth.
INTERRUPT = """
#include <signal.h>
#include <unistd.h>
static void handle(int number) { static int count; if (++count == 100) _exit(42); }
__attribute__((constructor)) static void start(void) { signal(SIGALRM, handle); ualarm(10000, 10000); }
"""


def run(*command, **environment):
    done = subprocess.run(command, capture_output=True, text=True, env=os.environ | environment)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def loaded_by(binary):
    """Returns the names of the shared libraries that `binary` needs directly, such as "crypto"."""
    return set(re.findall(r"NEEDED.*\[lib(.+?)\.so", run("readelf", "-d", binary)))


def cmake_version():
    return tuple(map(int, re.findall(r"\d+", run("cmake", "--version"))[:2])) if shutil.which("cmake") else ()


class Installation(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        run("meson", "install", "-C", BUILD, "--no-rebuild", "--destdir", cls.directory, "--tags", "devel,runtime")
        cls.shared = next(cls.directory.rglob("libstarling.so"))
        cls.headers = next(cls.directory.rglob("starling.h")).parent

    def pkg_config(self, *arguments):
        return run(
            "pkg-config",
            *arguments,
            PKG_CONFIG_PATH=self.shared.parent / "pkgconfig",
            PKG_CONFIG_SYSROOT_DIR=self.directory,
        ).split()

    def build(self, source, package, *flags):
        program = self.directory / f"{source.stem}-{package}"
        # The C headers also serve applications in C11.
        compiler = (
            ("cc", "-std=c11") if source.suffix == ".c" else ("c++", "-std=c++23", "-Wno-missing-field-initializers")
        )
        run(
            *compiler,
            *WARNINGS,
            source,
            *self.pkg_config("--cflags", "--libs", package),
            *flags,
            f"-Wl,-rpath,{self.shared.parent}",
            "-o",
            program,
        )
        return program

    def test_examples_build_with_pkg_config(self):
        for source, package in (
            (APPLIANCE, "starling"),
            (ROOT / "docs/examples/memberlist.c", "starling"),
            (APPLIANCE, "starling-static"),
        ):
            program = self.build(source, package)
            self.assertIn(f"usage: {source.stem} ", subprocess.run([program], capture_output=True, text=True).stderr)
            self.assertEqual("starling" in loaded_by(program), package == "starling")

    @unittest.skipIf(subprocess.run(["pkg-config", "--exists", "libdpdk"]).returncode, "DPDK is not installed")
    def test_dpdk_examples_build_with_pkg_config(self):
        # DPDK's headers are not clean under -Wpedantic.
        flags = [re.sub("^-I", "-isystem", flag) for flag in run("pkg-config", "--cflags", "--libs", "libdpdk").split()]
        self.build(ROOT / "docs/examples/dpdk_balancer.cc", "starling-static", *flags, "-lrte_net_ring")
        loop = self.build(ROOT / "docs/examples/dpdk_loop.cc", "starling-static", *flags, "-lrte_net_ring")
        run(loop, *"--no-huge --no-shconf --no-pci --no-telemetry -m 64 -l 0 -- 1".split())

    @unittest.skipUnless(cmake_version() >= (4, 4), "CMake 4.4 is not installed")
    def test_cmake_links_the_shared_and_the_static_library(self):
        (self.directory / "CMakeLists.txt").write_text(CMAKE_PROJECT)
        build = self.directory / "cmake"
        run("cmake", "-GNinja", "-S", self.directory, "-B", build, f"-DCMAKE_PREFIX_PATH={self.headers.parents[1]}")
        run("cmake", "--build", build)
        for name in ("shared", "static"):
            run(build / name)
            self.assertEqual("starling" in loaded_by(build / name), name == "shared")

    def test_cpp_header_works_with_both_libraries(self):
        self.assertEqual([each.name for each in self.headers.iterdir() if each.suffix != ".h"], ["starling.hpp"])
        for package in ("starling", "starling-static"):
            run(self.build(APPLICATION / "headers.cc", package))

    def test_managed_examples_continue_after_an_interrupted_wait(self):
        source = self.directory / "interrupt.c"
        source.write_text(INTERRUPT)
        run("cc", "-c", source, "-o", source.with_suffix(".o"))
        for name in ("member.c", "member.cc"):
            program = self.build(ROOT / "docs/examples/managed" / name, "starling", source.with_suffix(".o"))
            self.assertEqual(subprocess.run([program, "a", "127.0.0.1:0"], capture_output=True).returncode, 42)

    def test_headers_use_only_prefixed_macros_and_paths(self):
        self.assertEqual(list(self.headers.parent.iterdir()), [self.headers])
        for header in self.headers.rglob("*.*"):
            unprefixed = r'^\s*#\s*(?:(?:define|undef) (?!STARLING_)|include ").*'
            self.assertEqual(re.findall(unprefixed, header.read_text(), re.M), [], header)

    def test_shared_library_exports_exactly_the_c_api(self):
        exported = set(re.findall(r" [^A] (\w+)", run("nm", "-D", "--defined-only", self.shared)))
        text = "".join(header.read_text() for header in self.headers.glob("*.h"))
        self.assertEqual(exported, set(re.findall(r"^STARLING_API [^(]*?(\w+)\(", text, re.M)))

    def test_shared_library_loads_only_the_backends_of_the_agent_re2_and_the_runtime(self):
        backends = loaded_by(f"{BUILD}/agent/starling") & {"crypto", "IPSec_MB", "isal"}
        self.assertEqual(loaded_by(self.shared) - RUNTIME - {"re2"}, backends)

    def test_installed_files_do_not_need_the_compilers_runtime(self):
        for binary in (self.shared, f"{BUILD}/agent/starling", f"{BUILD}/sim/starling-lab"):
            self.assertNotIn("stdc++", loaded_by(binary), binary)

    def test_static_link_loads_only_libcrypto_and_the_runtime(self):
        options = {
            option["name"]: option["value"]
            for option in json.loads(run("meson", "introspect", "--buildoptions", BUILD))
        }
        optional = {"IPSec_MB", "isal"} if options["accelerated_library"] else set()
        self.assertEqual(loaded_by(self.build(APPLIANCE, "starling-static")) - RUNTIME - optional, {"crypto"})

    def test_static_link_omits_unused_components(self):
        components = {"KvReplica::", "Sequencer::", "SocketTransport::", "Topology::"}
        for binary, expected in (
            (self.shared, components),
            (self.build(APPLICATION / "smoke.c", "starling-static"), components - {"Sequencer::", "Topology::"}),
            (self.build(APPLIANCE, "starling-static"), set()),
        ):
            symbols = run("nm", "-C", "--defined-only", binary)
            self.assertEqual({name for name in components if name in symbols}, expected, binary)

    def test_polled_node_uses_no_thread_or_socket(self):
        program = self.directory / "polled"
        source = program.with_suffix(".c")
        source.write_text("int main(void) { return 0; }")
        functions = re.findall(r"^STARLING_API [^(]*?(\w+)\(", (self.headers / "polled.h").read_text(), re.M)
        run(
            "cc",
            source,
            *(f"-Wl,--require-defined={name}" for name in functions + ["starling_next_event"]),
            *self.pkg_config("--libs", "starling-static"),
            "-o",
            program,
        )
        imported = run("nm", "-D", "--undefined-only", program)
        self.assertIn("EVP_", imported)
        self.assertEqual(re.findall(r"pthread_create|start_thread|socket", imported), [])

    @unittest.skipUnless(shutil.which("dpkg"), "dpkg is not installed")
    def test_debian_package_depends_on_the_private_requirements(self):
        # pkg-config prints no flags for starling unless their .pc files are installed.
        depends = re.search(r"Package: libstarling-dev.*?Description", (ROOT / "debian/control").read_text(), re.S)[0]
        for name in self.pkg_config("--print-requires-private", "starling"):
            self.assertIn(run("dpkg", "-S", f"*/{name}.pc").split(":")[0], depends)


class Subproject(unittest.TestCase):
    def test_configures_with_only_its_three_dependencies_and_without_werror(self):
        project = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(APPLICATION, project, dirs_exist_ok=True)
        (project / "subprojects").mkdir()
        (project / "subprojects/starling").symlink_to(ROOT)
        for name in ("libcrypto", "libxxhash", "nlohmann_json"):
            shutil.copy(pathlib.Path(run("pkg-config", "--variable=pcfiledir", name).strip(), f"{name}.pc"), project)
        # Small unity units end exactly full, which Meson mishandles; the dry run fails if an object has no rule.
        run(
            "meson",
            "setup",
            project / "build",
            project,
            "-Dstarling:agent=false",
            "--unity=on",
            "--unity-size=2",
            PKG_CONFIG_LIBDIR=project,
            PKG_CONFIG_PATH="",
            CMAKE="false",
        )
        run("ninja", "-C", project / "build", "-n")
        self.assertEqual(re.findall(r"-Werror|IPSec_MB", (project / "build/build.ninja").read_text()), [])


if __name__ == "__main__":
    unittest.main()
