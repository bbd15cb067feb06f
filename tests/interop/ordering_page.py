"""The steps of docs/guides/ordered-events.md, run as they stand there: three sequencers on three etcd servers."""
import contextlib
import os
import random
import re
import shutil
import signal

from harness import BINARIES, ROOT, check, expect_equal, needs


def blocks(page, heading):
    """The fenced blocks below a heading, up to the next one."""
    section = (ROOT / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.findall(r"^```\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


def without_ids(text):
    """Ids differ from run to run. Each becomes its rank: what was one id must be one again, and they must grow."""
    ids = sorted(set(re.findall(r"\b\d{16}\b", text)))
    return re.sub(r"\b\d{16}\b", lambda match: f"id-{ids.index(match[0])}", text)


@check(180, about_time=True)  # where etcd stands still another sequencer may take over in the middle
def ordering_page(stage):
    """Who copies the commands of the page gets what it shows, though the machine whose sequencer works is killed."""
    needs(shutil.which("etcd"), "etcd is not installed")
    _, setup, publish, published, kill, killed, end = blocks("docs/guides/ordered-events.md", "Three sequencers, step by step")
    # A network that neither the page's reader nor another check has: theirs begin at 127.16.
    draw = random.SystemRandom()
    network = f"127.{draw.randint(2, 15)}.{draw.randint(0, 255)}."
    script = stage.directory / "page.sh"
    script.write_text("exec 2>errors\n" + (setup + publish + kill + end).replace("127.0.0.", network))

    programs = stage.directory / "programs"
    programs.mkdir()
    (programs / "starling").symlink_to(BINARIES["starling"])
    environment = os.environ | {"PATH": f"{programs}:{os.environ['PATH']}", "TMPDIR": str(stage.directory)}
    shell = stage.spawn(["bash", script.name], "page.log", cwd=stage.directory, env=environment)

    def end_all():  # what the shell has started is in its group; an etcd server's data takes 120 MB
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        for data in stage.directory.glob("tmp.*/etcd-?"):
            shutil.rmtree(data, ignore_errors=True)
    stage.at_end(end_all)
    log = stage.directory / "page.log"
    stage.wait("the page's commands end", lambda: (shell.poll() is not None, log.read_text()[-300:]), 400)
    expect_equal(without_ids(log.read_text()), without_ids(published + killed), "what they print")
