"""Compares the package's ctypes layouts, signatures and constants with the C headers."""
import ctypes
import pathlib
import re
import subprocess
import unittest

import starling
from starling import _native as native
from starling import _options

ROOT = pathlib.Path(__file__).resolve().parents[3]
HEADERS = re.sub(
    r"/\*.*?\*/", "", "".join(path.read_text() for path in ROOT.glob("lib/include/starling/*.h")), flags=re.S
)
STRUCTS = {
    "starling" + re.sub("[A-Z]", r"_\g<0>", each.__name__).lower(): each
    for each in ctypes.Structure.__subclasses__()
    if each.__module__ == native.__name__
}
TYPES = STRUCTS | {
    "void": None,
    "int": ctypes.c_int,
    "size_t": ctypes.c_size_t,
    "uint64_t": ctypes.c_uint64,
    "starling_request": ctypes.c_int64,
    "const void*": ctypes.c_char_p,
    "char*": ctypes.c_char_p,
    "void*": ctypes.c_void_p,
    "starling_node*": ctypes.c_void_p,
    "starling_config*": ctypes.c_void_p,
}
PROTOTYPES = {
    name: [result, *(each.rsplit(None, 1)[0] for each in arguments.split(",") if each != "void")]
    for result, name, arguments in re.findall(
        r"^STARLING_API ([\w *]+)\sstarling_(\w+)\((.*?)\);", HEADERS, re.S | re.M
    )
}


def ctype(text):
    text = text.strip() if text.strip() in TYPES else re.sub(r"const|\s", "", text)
    return TYPES[text] if text in TYPES else ctypes.POINTER(ctype(text.removesuffix("*")))


class HeaderTest(unittest.TestCase):
    def assert_in_c(self, values):
        source = "#include <starling/starling.h>\n" + "".join(
            f'_Static_assert({expression} == {value}, "{expression}");\n' for expression, value in values.items()
        )
        done = subprocess.run(
            ["cc", "-fsyntax-only", f"-I{ROOT}/lib/include", "-xc", "-"], input=source, text=True, capture_output=True
        )
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_structs_have_the_layout_of_the_header(self):
        self.assertIn("starling_event", STRUCTS)
        values = {}
        for name, struct in STRUCTS.items():
            values[f"sizeof({name})"] = ctypes.sizeof(struct)
            for field, _ in struct._fields_:
                values[f"offsetof({name}, {field})"] = getattr(struct, field).offset
                values[f"sizeof((({name}*)0)->{field})"] = getattr(struct, field).size
        self.assert_in_c(values)

    def test_constants_have_the_values_of_the_header(self):
        values = {name: value for name, value in vars(native).items() if name.isupper() and isinstance(value, int)}
        for prefix, enum in {
            "": native.Kind,
            "STATE_": starling.State,
            "ORDER_": starling.Order,
            "EVENT_": starling.Flags,
        }.items():
            values |= {prefix + each.name: each.value for each in enum}
        irregular = {"Invalid": "INVAL", "SystemCall": "SYSTEM", "TimedOut": "TIMEOUT"}
        for error in starling.Error.__subclasses__():
            if error.code:
                name = error.__name__.removesuffix("Error")
                values["E" + irregular.get(name, name.upper())] = error.code
        self.assert_in_c({f"STARLING_{name}": value for name, value in values.items()})

    def test_functions_have_the_signatures_of_the_header(self):
        for name, types in native.FUNCTIONS.items():
            self.assertEqual(types, tuple(map(ctype, PROTOTYPES[name])), name)

    def test_every_request_and_event_kind_is_bound(self):
        self.assertLessEqual(
            {name for name, types in PROTOTYPES.items() if types[0] == "starling_request"}, set(native.FUNCTIONS)
        )
        kinds = re.findall(r"STARLING_(\w+)", re.search(r"{([^}]*)} starling_event_kind", HEADERS)[1])
        self.assertCountEqual(kinds, native.Kind.__members__)

    def test_typed_options_are_the_keys_of_the_library(self):
        tables = (ROOT / "node/options.h").read_text() + (ROOT / "lib/c/options.cc").read_text()
        keys = set(re.findall(r'^    {"(\w+)",', tables, re.M))
        for start in (starling.Node.__init__, starling.AsyncNode.start):
            self.assertEqual(set(_options.signature.__kwdefaults__), keys | set(start.__kwdefaults__))

    def test_both_interfaces_have_the_same_methods(self):
        difference = set(dir(starling.Node)) ^ set(dir(starling.AsyncNode))
        self.assertEqual({name for name in difference if not name.startswith("_")}, {"start"})

    def test_package_has_the_version_of_the_header(self):
        version = ".".join(re.findall(r"#define STARLING_VERSION_\w+ (\d+)", HEADERS))
        self.assertRegex((ROOT / "lib/python/pyproject.toml").read_text(), f'version = "{version}(-dev)?"')


if __name__ == "__main__":
    unittest.main()
