"""The agent's web page in a real browser: real agents, made-up ones by the million, hostile names.

Pictures are kept with the logs (scripts/interop --keep-logs DIRECTORY --only page).
"""
import json
import os
import threading

import chromium
import consumers
import made_up_cluster
from harness import check, expect, expect_equal

HOSTILE = "<img src=x onerror=alert(1)>"
# What a page of a million members may take until it is painted, on a machine that has nothing else to do.
PAINTED_SECONDS = 2
# The load tells late of a busy machine. So only what is far off fails; the figure is printed.
PAINTED_SLACK_SECONDS = 4
LOOKS = {"wide-light": {"width": 1280, "height": 800}, "wide-dark": {"width": 1280, "height": 800, "dark": True},
         "phone-dark": {"width": 400, "height": 800, "dark": True}}
SENTENCE = "document.getElementById('say').textContent"
# Buttons, fields and the like that a screen reader could not name.
CONTROLS = {"button", "textbox", "searchbox", "combobox", "link", "image"}


def browser_for(stage, prefix=()):
    program = consumers.program("chromium-headless-shell", "usr/lib/chromium/chromium-headless-shell")
    browser = chromium.Browser(stage.directory / "browser", program.path, program.environment, prefix)
    stage.at_end(lambda: browser.__exit__())
    return browser


def made_up(stage, members, scene="quiet", changes=0, token=None):
    server = made_up_cluster.Server(made_up_cluster.Cluster(members, scene, changes), token=token)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stage.at_end(server.shutdown)
    return server.address


def says(stage, page, text, seconds):
    stage.wait(f"the page says {text!r}", lambda: (text in (seen := page.run(SENTENCE)), seen), seconds)


def pictures(stage, page, name):
    for look, how in LOOKS.items():
        page.look(**how)
        page.listen(0.5)
        page.picture(stage.directory / f"{name}-{look}.png", full=how["width"] < 600)
    page.look(**LOOKS["wide-light"])


def expect_clean(page, address):
    """Nobody was asked but the agent, and nothing went wrong."""
    strangers = [url for url in page.requests if not url.startswith((address, "data:"))]
    expect_equal(strangers, [], "requests to others than the agent")
    expect_equal(page.errors, [], "errors in the page")


def unnamed_controls(page):
    nodes = page.call("Accessibility.getFullAXTree")["nodes"]
    return [node["role"]["value"] for node in nodes if not node["ignored"] and node.get("role", {}).get("value") in CONTROLS
            and not node.get("name", {}).get("value", "").strip()]


@check(60)
def page_follows_agents(stage):
    """Three agents, one with a name that is markup; one is killed, and the page says so without being loaded again."""
    agents = [stage.agent("starling", name, args=["-http-addr=HERE:7380"], tags={"role": HOSTILE}, profile="local")
              for name in ("one", "two")]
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
    says(stage, page, "All 3 members are alive.", 10)
    page.run("window.opened = 'once'")
    expect_equal(page.wait("[...document.querySelectorAll('#tiles b')].map((name) => name.textContent).sort().join()"),
                 ",".join(sorted([HOSTILE, "one", "two"])), "the names in the cells")
    two.cli("event", "deploy", HOSTILE)
    stage.wait("the event is told", lambda: (HOSTILE in (seen := page.run("document.getElementById('feed').textContent")), seen), 10)
    for name, shown in (("two", f"role={HOSTILE}"), (HOSTILE, f"{hostile.address}:7946")):
        page.run(f"choose({{name: {name!r}}})")
        stage.wait(f"what is known of {name} is shown",
                   lambda: (shown in (seen := page.run("document.getElementById('chosen').textContent")), seen), 10)
    pictures(stage, page, "alive")
    hostile.kill()
    says(stage, page, f"{HOSTILE} has failed.", 40)
    expect_equal(page.run("document.querySelector('#tiles .s4 b').textContent"), HOSTILE, "the cell of the failed member")
    expect_equal(page.run("window.opened"), "once", "whether the page was loaded again")
    expect_equal(page.run("document.querySelectorAll('img').length"), 0, "images, which only a name could have brought")
    pictures(stage, page, "failed")
    expect_equal(unnamed_controls(page), [], "controls without a name")
    expect_clean(page, address)


@check(60)
def page_of_a_million(stage):
    """A million made-up members, a thousand of which change each second: soon painted, and usable all the while."""
    address = made_up(stage, 1_000_000, "trouble", changes=1000)
    page = browser_for(stage).page()
    with stage.about_time(patience=0):
        page.open(address)
        painted = page.wait("typeof ready !== 'undefined' && ready && bands.length && performance.now()", 60) / 1000
        busy = max(1, os.getloadavg()[0] / len(os.sched_getaffinity(0)))
        expect(painted < PAINTED_SECONDS * busy + PAINTED_SLACK_SECONDS, f"a million members were painted after {painted:.1f} s")
        frames = []
        for _ in range(3):
            page.listen(1)
            frames.append(page.run("(() => { const begin = performance.now(); draw(); speak(); return performance.now() - begin; })()"))
        frame = sorted(frames)[1]  # the browser may lose its processor in one of them
        expect(frame < 100 * busy, f"a frame took {frame:.0f} ms")
    expect(page.run("total[ALIVE] + total[FAILED] > 900000"), "members are missing")
    pictures(stage, page, "million")
    expect_clean(page, address)
    return f"painted after {painted:.2f} s, {frame:.1f} ms a frame"


@check(90)
def page_stays_true_while_a_cluster_grows(stage):
    """Opened on the first agent, and left open: zones come, one of them fails and comes back."""
    one = stage.agent("starling", "one", profile="local", handle="")
    one.command.append(f"-http-addr={one.address}:7380")
    one.start()
    address = f"http://{one.address}:7380/"
    page = browser_for(stage).page()
    page.open(address)
    says(stage, page, "one is alone.", 20)
    expect(page.wait("axes.length"), "distances are never looked at")
    pid_file = stage.directory / "pid"

    def start_west():
        process = stage.spawn(["sleep", "300"], "west.log")
        pid_file.write_text(str(process.pid))
        return process
    west = start_west()
    for zone, more in (("east", {}), ("west", {"pid_file": str(pid_file)})):
        file = stage.directory / f"{zone}.json"
        file.write_text(json.dumps([{"name": f"{zone}-{number}", "tags": {"zone": zone}} | more for number in range(15)]))
        stage.started("starling", zone, join=[one], args=[f"-host-members={file}"], handle="")
    says(stage, page, "All 33 members are alive.", 30)
    expect(page.wait("ready && groups.includes('west')"), "zones that came later are no groups")
    expect(page.wait("distances().then(() => near.some((one) => one.angle !== 0))", every=0.5), "everybody lies in one direction")
    expect(page.wait("past.length"), "the page knows no past")
    west.kill()
    says(stage, page, "Nobody answers in west.", 20)
    page.run("failures = []; speak()")  # as for who opens it only now
    expect_equal(page.run(SENTENCE), "Nobody answers in west.", "what a latecomer reads")
    page.run("failures = [[now(), 15]]")
    pictures(stage, page, "outage")
    start_west()
    says(stage, page, "All 33 members are alive.", 30)
    expect_clean(page, address)


@check(30)
def page_asks_for_the_token(stage):
    """Where reading wants a token, the page asks for it, and goes on asking while it is wrong."""
    page = browser_for(stage).page()
    page.open(made_up(stage, 5, token="right"))
    for token in ("wrong", "right"):
        expect(page.wait("document.getElementById('door').open"), "the page does not ask for a token")
        page.run(f"document.querySelector('#door input').value = {token!r}; document.querySelector('#door form').requestSubmit()")
        page.listen(0.5)
    says(stage, page, "All 5 members are alive.", 10)
    expect(not page.run("document.getElementById('door').open"), "the page still asks for the token")


@check(30)
def page_says_that_the_agent_is_silent(stage):
    """What is old must not look like news."""
    one = stage.agent("starling", "one")
    one.command.append(f"-http-addr={one.address}:7380")
    one.start()
    page = browser_for(stage).page()
    page.open(f"http://{one.address}:7380/")
    says(stage, page, "one is alone.", 10)
    hide = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))"
    page.run(hide % "true")
    one.kill()
    expect(page.wait("document.title.startsWith('?')"), "a tab in the background looks as if all were well")
    page.run(hide % "false")
    says(stage, page, "No word from this agent.", 30)
