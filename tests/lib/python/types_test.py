"""Runs `mypy --strict` on the package and the examples, and checks that it rejects misuse of both interfaces."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
# With --strict, an ignore comment without an error is itself an error.
MISUSE = """
import starling
async def misuse(node: starling.Node, other: starling.AsyncNode) -> None:
    count: int = node.join("seed") + await other.join("seed")
    starling.Node(node_name="a", kv=True, tags={"a": "b"}).absent  # type: ignore[attr-defined]
    (await starling.AsyncNode.start(start_join=["a"])).absent  # type: ignore[attr-defined]
    starling.Node(nodename="a")  # type: ignore[call-arg]
    starling.Node(probe_interval=1)  # type: ignore[arg-type]
    await starling.AsyncNode.start(nodename="a")  # type: ignore[call-arg]
    node.join(7)  # type: ignore[arg-type]
    node.query("name").absent  # type: ignore[attr-defined]
    await other.kv_set("key", "value", ttl="1s")  # type: ignore[arg-type]
"""

if not shutil.which("mypy"):
    print("mypy is not installed")
    sys.exit(77)
with tempfile.TemporaryDirectory() as directory:
    pathlib.Path(directory, "misuse.py").write_text(MISUSE)
    sys.exit(
        subprocess.call(
            [
                "mypy",
                "--strict",
                f"--cache-dir={os.devnull}",
                ROOT / "lib/python/starling",
                "misuse.py",
                *ROOT.glob("docs/examples/managed/*.py"),
            ],
            cwd=directory,
            env=os.environ | {"PYTHONPATH": ""},
        )
    )
