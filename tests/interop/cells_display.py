"""Zones, cells and unreachable members in the commands, the HTTP API and the web page."""
import json

from browser import browser_for, expect_clean, expect_headline, start_fake_agent, take_screenshots, unnamed_controls
from harness import check, expect, expect_equal
from web import with_http


def start_in(stage, cell, name, join=(), args=()):
    """Starts an agent in the zone with which the cell's name begins. Returns (agent, HTTP client)."""
    agent, client = with_http(
        stage,
        name=name,
        profile="local",
        handle="",
        tags={"role": name.split("-")[0]},
        args=[f"-cell={cell}", f"-zone={cell.split('-')[0]}", *args],
    )
    agent.start(join)
    return agent, client


def start_fleet(stage):
    """Starts three cells. Returns an ordinary agent, its HTTP client, the directory, and the agents of cell us-1."""
    directory, _ = start_in(stage, "eu-2", "directory-1", args=["-view=all"])
    start_in(stage, "eu-2", "web-3", [directory])
    web, client = start_in(stage, "eu-1", "web-1", [directory])
    start_in(stage, "eu-1", "web-2", [web])
    first, _ = start_in(stage, "us-1", "db-1", [web])
    second, _ = start_in(stage, "us-1", "db-2", [first])
    stage.expect_all_alive([web], names=["web-1", "web-2", "web-3", "directory-1", "db-1", "db-2"])
    return web, client, directory, [first, second]


def expect_output(agent, command, text, status=0):
    done = agent.cli(*command.split(), by="starling", seconds=30)
    expect(
        done.returncode == status and text in done.stdout + done.stderr,
        f"{command}: expected {text!r} and status {status}, got {done}",
    )


def expect_text(stage, page, selector, text):
    script = f"document.querySelector({selector!r})?.textContent ?? ''"
    stage.wait(f"{selector} contains {text!r}", lambda: (text in (seen := page.run(script)), seen), 40)


def expect_cells(stage, client, statuses):
    def probe():
        seen = json.loads(client.request("/v1/cells")[1])
        return {cell["name"]: cell["status"] for cell in seen.get("cells", [])} == statuses, seen

    stage.wait(f"the cells are {statuses}", probe, 40)


@check(30)
def cells_display_in_flat_cluster(stage):
    """Without cells, `cells` reports the reason and `top` has no fields for them."""
    starling, serf = stage.pair()
    expect_output(starling, "cells", "the agent runs without -cell")
    expect_output(serf, "cells", "runs Serf", 1)
    expect_equal(
        {"cell", "fleet"} & set(json.loads(starling.do("top", "-count=1", "-format=json"))), set(), "fields of top"
    )


@check(150)
def cells_display_in_commands(stage):
    """The commands and routes show a lost cell as unreachable, until `force-leave` removes it."""
    web, client, _, lost = start_fleet(stage)
    europe = {"eu-1": "reachable", "eu-2": "reachable"}
    expect_cells(stage, client, europe | {"us-1": "reachable"})
    metrics = client.get("/metrics").splitlines()
    for line in ('starling_cell_info{cell="eu-1"} 1', "starling_directories 1", "starling_members_stored 2"):
        expect(line in metrics, f"/metrics lacks {line}")
    expect(any(line.startswith("starling_members_max ") for line in metrics), "/metrics lacks the capacity")
    expect_output(web, "rtt db-1 web-1", 'only for cell "eu-1"', 1)
    expect_output(web, "explain db-1", "incarnation")
    expect_output(web, "reachability", "live members: 6")
    expect_output(web, "force-leave cell:us-1", "is reachable", 1)
    expect_output(web, "force-leave cell:us-9", "unknown cell", 1)
    for agent in lost:
        agent.pause()
    stage.expect_status([web], "db-1", "failed", 60)
    expect_cells(stage, client, europe | {"us-1": "unreachable"})
    expect_equal(
        client.json("/v1/summary")["all"],
        {"alive": 4, "leaving": 0, "left": 0, "failed": 2},
        "the summary",
    )
    expect_output(web, "cells", "3 cells (1 unreachable)")
    expect_equal(
        [one["up"] for one in client.json("/v1/services/db")["instances"]], [False, False], "the instances of db"
    )
    expect_output(web, "services -service=db", "member failed")
    stage.wait("top names the cell", lambda: ("; unreachable: us-1" in (seen := web.do("top", "-count=1")), seen), 10)
    expect_output(web, "reachability", "live members: 4")
    expect_output(web, "reachability -scope=cell", "live members: 2")
    web.do("force-leave", "cell:us-1")
    expect_cells(stage, client, europe)


@check(180)
def cells_display_in_page(stage):
    """The page of an ordinary agent shows the fleet, its own cell while the directory is down, and an unreachable cell."""
    page = browser_for(stage).page()
    web, client, directory, lost = start_fleet(stage)
    page.open(f"http://{client.address}/")
    expect_headline(stage, page, "All 6 members are alive.", 20)
    expect_text(stage, page, "#fleet-totals", "3 cells in 2 zones")
    page.run("document.querySelector('#zones [value=us-1]').click()")
    expect_text(stage, page, "#chosen", "db-2alive")
    page.run("document.querySelector('#chosen .rows button').click()")
    expect_text(stage, page, "#chosen", "agojoined")  # the history comes from the other cell

    directory.kill()
    expect_headline(stage, page, "Both members in cell eu-1 are alive.", 60)
    expect_text(stage, page, "#more", "incidents is incomplete")
    expect_text(stage, page, "#fallback", "no directory is available")
    page.picture(stage.directory / "fallback.png")
    directory.start([web])
    expect_headline(stage, page, "All 6 members are alive.", 60)
    expect_equal(page.run("$('fallback').textContent"), "", "the notice")

    for agent in lost:
        agent.pause()
    expect_headline(stage, page, "Zone us is down.", 60)
    expect_text(stage, page, "#counts", "4alive2failed")
    expect_text(stage, page, "#tiles .s4", "db-1")
    expect_text(stage, page, "title", "Zone us is down")
    take_screenshots(stage, page, "unreachable")
    expect_equal(unnamed_controls(page), [], "controls without a name")
    expect_equal([error for error in page.errors if "Failed to load resource" not in error], [], "errors in the page")


@check(90)
def cells_display_of_thousand_cells(stage):
    """With a thousand simulated cells, the panel fits without scrolling and names the unreachable ones first."""
    address = start_fake_agent(stage, 1_000_000, "cells")
    page = browser_for(stage).page()
    page.open(address)
    expect_text(stage, page, "#fleet-totals", "3 unreachable")
    expect_equal(page.run("$('zones').querySelectorAll('button').length"), 1000, "cells in the panel")
    expect_text(stage, page, "#zones button", "c999 · unreachable")
    expect(page.run("$('zones').scrollHeight <= $('zones').clientHeight"), "the panel scrolls")
    take_screenshots(stage, page, "thousand")
    expect_clean(page, address)
