"""Runs the commands of docs/guides/ordered-events.md: three sequencers on three etcd servers."""
import contextlib
import os
import random
import re
import shutil
import signal

from harness import BINARIES, ROOT, check, expect_equal, needs


def blocks(page, heading):
    """Returns the fenced code blocks of the section with this heading."""
    section = (ROOT / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


def without_ids(text):
    """Replaces the epoch of each id with its rank. Epochs may differ between runs, but their equality and order must match."""
    epochs = sorted({int(epoch) for epoch in re.findall(r"\b(\d+)-\d+\b", text)})
    return re.sub(r"\b(\d+)(-\d+)\b", lambda match: f"epoch{epochs.index(int(match[1]))}{match[2]}", text)


@check(180)
def ordering_guide_prints_documented_output(stage):
    """The guide's commands print the output that the guide shows, including across a sequencer failover."""
    needs(shutil.which("etcd"), "etcd is not installed")
    _, setup, publish, published, kill, killed, end = blocks(
        "docs/guides/ordered-events.md", "Three sequencers, step by step"
    )
    # Avoid 127.0.0.0/24, which the guide uses, and the networks of other checks, which start at 127.16.
    rng = random.SystemRandom()
    network = f"127.{rng.randint(2, 15)}.{rng.randint(0, 255)}."
    script = stage.directory / "page.sh"
    script.write_text("exec 2>errors\n" + (setup + publish + kill + end).replace("127.0.0.", network))

    programs = stage.directory / "programs"
    programs.mkdir()
    (programs / "starling").symlink_to(BINARIES["starling"])
    environment = os.environ | {"PATH": f"{programs}:{os.environ['PATH']}", "TMPDIR": str(stage.directory)}
    shell = stage.spawn(["bash", script.name], "page.log", cwd=stage.directory, env=environment)

    def clean_up():  # the shell's children are in its process group; each etcd stores 120 MB
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        for data in stage.directory.glob("tmp.*/etcd-?"):
            shutil.rmtree(data, ignore_errors=True)

    stage.at_end(clean_up)
    log = stage.directory / "page.log"
    stage.wait("the guide's commands finish", lambda: (shell.poll() is not None, log.read_text()[-300:]), 400)
    expect_equal(without_ids(log.read_text()), without_ids(published + killed), "the commands' output")
