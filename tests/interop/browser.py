"""The agent's web page in a real browser, with real agents, a million simulated members, and names that contain markup.

Screenshots are saved with the logs (scripts/interop --keep-logs DIRECTORY --only page).
"""
import json
import os
import threading

import chromium
import consumers
import made_up_cluster
from harness import check, expect, expect_equal
from servers import exchange, request

HOSTILE = "<img src=x onerror=alert(1)>"
# The time allowed until the page has painted a million members, on an idle machine.
PAINTED_SECONDS = 2
# The load average lags behind the actual load, so only a large miss fails the check. The measured time is printed.
PAINTED_SLACK_SECONDS = 4
VIEWPORTS = {
    "wide-light": {"width": 1280, "height": 800},
    "wide-dark": {"width": 1280, "height": 800, "dark": True},
    "phone-dark": {"width": 400, "height": 800, "dark": True},
}
HEADLINE = "document.getElementById('headline').textContent"
# Accessibility roles that need a name for screen readers.
CONTROLS = {"button", "textbox", "searchbox", "combobox", "link", "image"}


def browser_for(stage, prefix=()):
    program = consumers.program("chromium-headless-shell", "usr/lib/chromium/chromium-headless-shell")
    browser = chromium.Browser(stage.directory / "browser", program.path, program.environment, prefix)
    stage.at_end(lambda: browser.__exit__())
    return browser


def start_fake_agent(stage, members, scene="quiet", changes=0, token=None):
    server = made_up_cluster.Server(made_up_cluster.Cluster(members, scene, changes), token=token)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stage.at_end(server.shutdown)
    return server.address


def expect_headline(stage, page, text, seconds):
    stage.wait(f"the headline contains {text!r}", lambda: (text in (seen := page.run(HEADLINE)), seen), seconds)


def take_screenshots(stage, page, name):
    for label, viewport in VIEWPORTS.items():
        page.set_viewport(**viewport)
        page.listen(0.5)
        page.picture(stage.directory / f"{name}-{label}.png", full=viewport["width"] < 600)
    page.set_viewport(**VIEWPORTS["wide-light"])


def expect_clean(page, address):
    """Expects that the page sent requests only to the agent and reported no errors."""
    external = [url for url in page.requests if not url.startswith((address, "data:"))]
    expect_equal(external, [], "requests to hosts other than the agent")
    expect_equal(page.errors, [], "errors in the page")


def unnamed_controls(page):
    nodes = page.call("Accessibility.getFullAXTree")["nodes"]
    return [
        node["role"]["value"]
        for node in nodes
        if not node["ignored"]
        and node.get("role", {}).get("value") in CONTROLS
        and not node.get("name", {}).get("value", "").strip()
    ]


@check(60)
def page_shows_failure_without_reload(stage):
    """The page shows three agents, escapes markup in a name, and shows a killed agent as failed without a reload."""
    agents = [
        stage.agent("starling", name, args=["-http-addr=HERE:7380"], tags={"role": HOSTILE}, profile="local")
        for name in ("one", "two")
    ]
    for agent in agents:
        agent.command = [part.replace("HERE", agent.address) for part in agent.command]
    one, two = agents
    one.start()
    two.start(join=[one])
    hostile = stage.started("starling", "three", join=[one], args=[f"-node={HOSTILE}"], profile="local")
    stage.expect_status([one], HOSTILE, "alive", 20)
    address = f"http://{one.address}:7380/"
    page = browser_for(stage).page()
    page.open(address)
    expect_headline(stage, page, "All 3 members are alive.", 10)
    page.run("window.opened = 'once'")
    expect_equal(
        page.wait("[...document.querySelectorAll('#tiles b')].map((name) => name.textContent).sort().join()"),
        ",".join(sorted([HOSTILE, "one", "two"])),
        "the names in the cells",
    )
    two.cli("event", "deploy", HOSTILE)
    stage.wait(
        "the event appears in the feed",
        lambda: (HOSTILE in (seen := page.run("document.getElementById('feed').textContent")), seen),
        10,
    )
    burst = [request("event", number, {"Name": f"bulk{number}", "Payload": b"x" * 400}) for number in range(2, 200)]
    exchange(one, [request("handshake", 1, {"Version": 1}), *burst])
    stage.wait(
        "the feed shows previews and a gap",
        lambda: (
            "x…" in (seen := page.run("document.getElementById('feed').textContent")) and "not shown" in seen,
            seen,
        ),
        10,
    )
    for name, shown in (("two", f"role={HOSTILE}"), (HOSTILE, f"{hostile.address}:7946")):
        page.run(f"choose({{name: {name!r}}})")
        stage.wait(
            f"the details of {name} are shown",
            lambda: (shown in (seen := page.run("document.getElementById('chosen').textContent")), seen),
            10,
        )
    take_screenshots(stage, page, "alive")
    hostile.kill()
    expect_headline(stage, page, f"Host {HOSTILE} is down.", 40)
    expect_equal(
        page.run("document.querySelector('#tiles .s4 b').textContent"), HOSTILE, "the cell of the failed member"
    )
    expect_equal(page.run("window.opened"), "once", "the marker that a reload would clear")
    expect_equal(page.run("document.querySelectorAll('img').length"), 0, "img elements injected through a name")
    take_screenshots(stage, page, "failed")
    expect_equal(unnamed_controls(page), [], "controls without a name")
    expect_clean(page, address)


@check(60)
def page_paints_a_million_members_quickly(stage):
    """With a million simulated members and a thousand changes per second, the page paints quickly and stays responsive."""
    address = start_fake_agent(stage, 1_000_000, "trouble", changes=1000)
    page = browser_for(stage).page()
    with stage.exact_timeouts():
        page.open(address)
        painted = page.wait("typeof ready !== 'undefined' && ready && bands.length && performance.now()", 60) / 1000
        busy = max(1, os.getloadavg()[0] / len(os.sched_getaffinity(0)))
        expect(
            painted < PAINTED_SECONDS * busy + PAINTED_SLACK_SECONDS,
            f"a million members were painted after {painted:.1f} s",
        )
        frames = []
        for _ in range(3):
            page.listen(1)
            frames.append(
                page.run(
                    "(() => { const begin = performance.now(); draw(); renderStatus(); return performance.now() - begin; })()"
                )
            )
        frame = sorted(frames)[1]  # use the median: the browser may be preempted during one frame
        expect(frame < 100 * busy, f"a frame took {frame:.0f} ms")
    expect(page.run("total[ALIVE] + total[FAILED] > 900000"), "members are missing")
    take_screenshots(stage, page, "million")
    expect_clean(page, address)
    return f"painted after {painted:.2f} s, {frame:.1f} ms per frame"


@check(90)
def page_updates_while_cluster_grows(stage):
    """A page that stays open on the first agent updates as zones are added and as one zone fails and recovers."""
    one = stage.agent("starling", "one", profile="local", handle="")
    one.command.append(f"-http-addr={one.address}:7380")
    one.start()
    address = f"http://{one.address}:7380/"
    page = browser_for(stage).page()
    page.open(address)
    expect_headline(stage, page, "one is the only member.", 20)
    pid_file = stage.directory / "pid"

    def start_west():
        process = stage.spawn(["sleep", "300"], "west.log")
        pid_file.write_text(str(process.pid))
        return process

    west = start_west()
    for zone, more in (("east", {}), ("west", {"pid_file": str(pid_file)})):
        file = stage.directory / f"{zone}.json"
        file.write_text(
            json.dumps([{"name": f"{zone}-{number}", "tags": {"zone": zone}} | more for number in range(15)])
        )
        stage.started("starling", zone, join=[one], args=[f"-host-members={file}"], handle="")
    expect_headline(stage, page, "All 33 members are alive.", 30)
    expect(page.wait("ready && groups.includes('west')"), "zones that were added later are not shown as groups")
    expect(page.wait("past.length"), "the page has no history")
    west.kill()
    expect_headline(stage, page, "is down.", 20)
    expect(page.wait("report.open.length === 1 && report.open[0].affected === 15"), "the failures are not one incident")
    take_screenshots(stage, page, "outage")
    start_west()
    expect_headline(stage, page, "All 33 members are alive.", 30)
    expect_clean(page, address)


@check(30)
def page_prompts_until_token_is_correct(stage):
    """If reading requires a token, the page prompts for it until the token is correct."""
    page = browser_for(stage).page()
    page.open(start_fake_agent(stage, 5, token="right"))
    for token in ("wrong", "right"):
        expect(page.wait("document.getElementById('token-dialog').open"), "the page does not ask for a token")
        expect_equal(
            "is wrong" in page.run("$('token-dialog').textContent"), token == "right", "the error in the dialog"
        )
        page.run(
            f"document.querySelector('#token-dialog input').value = {token!r}; document.querySelector('#token-dialog form').requestSubmit()"
        )
        page.listen(0.5)
    expect_headline(stage, page, "All 5 members are alive.", 10)
    expect(not page.run("document.getElementById('token-dialog').open"), "the page still asks for the token")


@check(30)
def page_reports_lost_connection(stage):
    """When the agent stops responding, the page marks its data as stale, even in a background tab."""
    one = stage.agent("starling", "one")
    one.command.append(f"-http-addr={one.address}:7380")
    one.start()
    page = browser_for(stage).page()
    page.open(f"http://{one.address}:7380/")
    expect_headline(stage, page, "one is the only member.", 10)
    hide = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))"
    page.run(hide % "true")
    one.kill()
    expect(
        page.wait("document.title.startsWith('?')"), "the title of a background tab does not show the lost connection"
    )
    page.run(hide % "false")
    expect_headline(stage, page, "No connection to this agent.", 30)
