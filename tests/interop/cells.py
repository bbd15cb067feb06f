"""Real agents in cells: placement, broadcasts, requests, lookups and migration."""
import collections
import signal

import member_kinds
from answers import expect_responses
from etcd import Etcd
from fleet import Client, Fleet, bridges, cells_of, info, inside, keys_of, ordinary, payloads, record, statuses
from harness import check, expect, expect_equal, new_key
from ordered_events import total_order
from routed_network import Router
from signed_commands import key_pair


def expect_error(done, text):
    expect(done.returncode == 1 and text in done.stdout + done.stderr, f"expected an error with {text!r}, got {done}")


def two_cells(stage, **options):
    """Returns a fleet with a directory in a cell of its own, and two cells of five."""
    fleet = Fleet(stage)
    fleet.add("directory", "hub", "-view=all", **options)
    east, west = fleet.add_cell("east", 5, **options), fleet.add_cell("west", 5, zone="west", **options)
    fleet.expect_formed()
    return fleet, east, west


@check(60)
def cells_deliver_events_once_while_bridges_are_killed(stage):
    fleet, east, west = two_cells(stage, handle=None)
    received = {agent: record(agent, "user") for agent in fleet.agents}
    sender, victims = ordinary(east)[0], [*bridges(east)[:2], *bridges(west)[:2]]
    client, sent = Client(sender), [str(number) for number in range(400)]
    for payload in sent:
        expect_equal(client.call("event", {"Name": "step", "Payload": payload}), "", "the error of an event")
        if payload.endswith("50"):
            victims.pop().process.kill()
    sender.do("event", "-coalesce=false", "step", "x" * 100_000)
    for agent in fleet.running():
        fleet.expect(f"{agent.name} delivers all events", lambda: payloads(received[agent]), [*sent, "x" * 100_000])
    sender.do("event", "-coalesce=false", "-scope=cell", "step", "local")
    sender.do("event", "-coalesce=false", "step", "all")
    for agent in fleet.running():
        fleet.expect(
            f"{agent.name} delivers the events of its scopes",
            lambda: sorted(payloads(received[agent])[len(sent) + 1 :]),
            ["all", *["local"] * (agent in east)],
        )
    expect_error(sender.cli("event", "-gossip=hops", "step"), "add -scope=cell")


@check(60)
def cells_share_queries_keys_and_the_kv_store(stage):
    fleet, east, west = two_cells(stage, handle="user")
    client, names = ordinary(east)[0], sorted(agent.name for agent in fleet.agents)
    expect_responses(client, ["whoami"], names, names, "a query to all cells", by="serf")
    expect_responses(client, ["-scope=cell", "whoami"], names[1:6], names[1:6], "a query to one cell")
    expect_error(client.cli("query", "-scope=cell", f"-node={names[0]}", "whoami"), "in this agent's cell")
    expect_responses(client, ["-tag=zone=west", "whoami"], names[6:], names[6:], "a query to one zone")
    old, fleet.key = fleet.key, new_key()
    for change in (f"-install={fleet.key}", f"-use={fleet.key}", f"-remove={old}"):
        client.do("keys", change)
    expect_equal(keys_of(west[0]), {fleet.key: 11}, "the keys")
    client.do("kv", "set", "color", "blue")
    for bridge in bridges(west):  # their successors must start with the new key
        bridge.do("leave")
        bridge.expect_exit(0, 10)
    fleet.add("late", "north")
    fleet.expect_formed()
    for agent in fleet.running():
        fleet.expect(f"{agent.name} has the key", lambda: agent.cli("kv", "get", "color").stdout.strip(), "blue")


@check(60)
def cells_first_member_is_ready_once_it_has_the_kv_store(stage):
    """The only member of a cell loads the store from another cell, also if one of its seeds is down."""
    seed = stage.started("starling", "seed", args=["-cell=east", "-view=all"])
    seed.do("kv", "set", "color", "blue")
    for cell, down in (("west", []), ("north", [stage.addresses.take()])):
        joins = [f"-retry-join={each}" for each in (seed.address, *down)]
        first = stage.agent("starling", cell, args=[f"-cell={cell}", *joins])
        first.start(wait=False)
        stage.wait(f"{cell} responds to RPC", lambda: (first.cli("info").returncode == 0, first.log_tail()), 20)
        stage.wait(f"{cell} is ready", lambda: ("not_ready" not in (seen := info(first)), seen), 20)
        expect_equal(first.do("kv", "get", "color").strip(), "blue", f"the value at {cell}")


@check(90)
def cells_keep_one_total_order_when_the_sequencer_fails(stage):
    etcd = Etcd(stage, [(stage.addresses.take(), [])])
    fleet, east, west = two_cells(stage, handle=None)
    sequencers = [
        fleet.add(f"sequencer-{cell}", cell, "-sequencer=all", config=etcd.config) for cell in ("hub", "north")
    ]
    fleet.expect(
        "one sequencer serves", lambda: sorted(info(each)["sequencer"] for each in sequencers), ["serving", "standby"]
    )
    senders, sent = [ordinary(east)[0], bridges(west)[0]], [str(number) for number in range(10)]
    received = record(ordinary(west)[0], "user")
    for number, payload in enumerate(sent):
        if number == 5:
            next(each for each in sequencers if info(each)["sequencer"] == "serving").kill()
        senders[number % 2].do("event", "-order=total", "-topic=bill", "-timeout=40s", "charge", payload)
    for agent in (*senders, fleet.add("late", "east")):
        expect_equal(total_order(agent, 10), sent, f"the order at {agent.name}")
    fleet.expect("the stream has the order", lambda: payloads(received), sent)
    senders[0].do("event", "-order=causal", "-topic=web", "step", "causal")
    fleet.expect("a causal event crosses cells", lambda: payloads(received), [*sent, "causal"])


@check(60)
def cells_serve_lookups_with_and_without_a_directory(stage):
    fleet = Fleet(stage)
    client = fleet.add("client", "east")
    directory, balancer = fleet.add("directory", "east", "-view=all"), fleet.add(
        "balancer", "east", "-subscribe=svc.web"
    )
    web = fleet.add_cell("west", 3, "-service=web:80", zone="west")
    fleet.expect_formed()
    (stage.directory / "template").write_text("{{#instances}}{{name}} {{/instances}}")

    def render(agent):
        done = agent.cli(
            "render", "-once", "-service=web", f"-template={stage.directory}/template", f"-out={stage.directory}/out"
        )
        return (stage.directory / "out").read_text() if done.returncode == 0 else None

    addresses = sorted(agent.address for agent in web)
    expect_equal(sorted(client.members("-tag=cell=west", by="serf")), ["west-0", "west-1", "west-2"], "Serf's client")
    expect_equal(fleet.dig(client, "web.service.starling", "+tcp"), ("NOERROR", addresses), "DNS over TCP")
    expect_equal(fleet.dig(client, "west-1.node.starling"), ("NOERROR", [web[1].address]), "a remote member")
    expect_equal(fleet.dig(client, "db.service.starling"), ("NXDOMAIN", []), "an unknown service")
    expect_equal(len(fleet.http(client).json("/v1/services/web")["instances"]), 3, "instances over HTTP")
    expect_equal(render(client), "west-0 west-1 west-2 ", "the rendered file")
    fleet.expect("the subscriber stores the service", lambda: info(balancer)["members_stored"], "6")
    web[2].kill()
    fleet.expect("the handler runs", lambda: ("member-failed", "west-2") in balancer.member_events(), True, 40)
    client.do("force-leave", "west-2")
    fleet.expect("the member has left", lambda: statuses(client)["west-2"], "left")

    directory.kill()
    expect_error(client.cli("members"), "no directory is available")
    expect_equal(sorted(client.members("-scope=cell")), ["balancer", "client", "directory"], "the own cell")
    fleet.http(client).get("/v1/members", status=503)
    expect_equal(fleet.dig(client, "WEST-1.node.starling"), ("NOERROR", [web[1].address]), "a stale answer")
    fleet.expect("no NXDOMAIN", lambda: fleet.dig(client, "db.service.starling"), ("SERVFAIL", []))
    expect_equal((render(client), render(balancer)), (None, "west-0 west-1 "), "the rendered files")
    fleet.start(directory)
    fleet.expect_formed()


@check(120)
def cells_drop_the_lost_majority_of_a_cell_at_its_survivors(stage):
    fleet = Fleet(stage)
    survivors = [fleet.add("directory", "east", "-view=all"), fleet.add("balancer", "east", "-subscribe=svc.web")]
    lost, west = fleet.add_cell("east", 3, "-service=web:80"), fleet.add_cell("west", 4, "-service=web:80", zone="west")
    fleet.expect_formed()
    for agent in lost:
        agent.pause()
    fleet.expect("the members fail", lambda: list(statuses(west[0]).values()).count("failed"), 3, 90)
    for agent in survivors:
        answer = ("NOERROR", sorted(each.address for each in west))
        fleet.expect(f"DNS at {agent.name}", lambda: fleet.dig(agent, "web.service.starling"), answer)


@check(60)
def cells_report_a_lost_cell_until_it_is_removed(stage):
    fleet, east, west = two_cells(stage, handle="user")
    for agent in west:
        agent.pause()
    fleet.expect(
        "its members fail",
        lambda: collections.Counter(statuses(east[0]).values()),
        {"alive": 6, "failed": 5},
        60,
    )
    names = sorted(agent.name for agent in fleet.agents if agent not in west)
    expect_responses(east[0], ["whoami"], names, names, "a query beside a failed cell")
    east[0].do("keys", f"-use={fleet.key}")
    east[0].expect_logged("omits a failed cell: cell=west")
    expect_error(east[0].cli("force-leave", "cell:south"), "unknown cell")
    east[0].do("force-leave", "cell:west")
    fleet.expect(
        "the cell is gone",
        lambda: (statuses(east[0]).get("west-0"), sorted(cells_of(east[0]))),
        ("left", ["east", "hub"]),
    )
    expect_error(east[0].cli("force-leave", "-prune", "cell:south"), "unknown cell")
    east[0].do("force-leave", "-prune", "cell:west")
    fleet.expect("its members are pruned", lambda: statuses(east[0]).get("west-0"), None)


@check(60)
def cells_report_a_duplicate_name(stage):
    fleet = Fleet(stage)
    directory = fleet.add("directory", "hub", "-view=all")
    web = fleet.add("web", "east")
    fleet.add_cell("west", 3)
    fleet.expect_formed()
    other = fleet.agent("other", "west", "-node=web", "-tag=cell-bridge=no")
    other.start([directory], wait=False)
    fleet.expect("the directory logs it", lambda: "one name: name=web cells=east,west" in directory.log(), True)
    expect_equal(fleet.dig(directory, "web.node.starling"), ("NOERROR", [web.address]), "the record")
    other.expect_exit(1, 20)
    web.expect_logged("conflicts with a member of another cell: name=web cell=west")


@check(60)
def cells_refuse_to_host_the_name_of_a_live_member(stage):
    fleet = Fleet(stage)
    fleet.add("directory", "hub", "-view=all")
    east = fleet.add("east", "east")
    fleet.add("west", "west")
    fleet.expect_formed()
    expect_error(east.cli("host", "west"), "name is in use")
    east.do("host", "lamp")
    east.do("unhost", "lamp")
    east.do("host", "lamp")


@check(60)
def cells_do_not_reap_a_member_that_has_moved(stage):
    fleet = Fleet(stage)
    subscriber = fleet.add("subscriber", "east", "-view=all", "-subscribe=svc.web")
    web, other = fleet.add("web", "east", "-service=web:80"), fleet.add("other", "east")
    fleet.expect_formed()
    web.kill()
    stage.expect_status([subscriber], "web", "failed", 40)
    web.command += ["-cell=west"]
    fleet.start(web)
    stage.expect_status([subscriber], "web", "alive", 20)
    other.do("leave")
    for name in ("web", "other"):
        subscriber.do("force-leave", "-prune", name)
    fleet.expect("the later reap arrives", lambda: ("member-reap", "other") in subscriber.member_events(), True)
    expect_equal(
        [kind for kind, name in subscriber.member_events() if name == "web"][-1], "member-join", "the last event"
    )


@check(60)
def cells_directory_reports_the_departure_of_a_member_that_moves_away(stage):
    """Without a subscription, it has no later event of that member."""
    fleet = Fleet(stage)
    directory, mover = fleet.add("directory", "east", "-view=all"), fleet.add("mover", "east", "-detect=off")
    fleet.add("other", "west")
    fleet.expect_formed()
    mover.kill()
    mover.command += ["-cell=west"]
    fleet.start(mover)
    events = lambda: [kind for kind, name in directory.member_events() if name == "mover"]
    fleet.expect("the last event", lambda: events()[-1:], ["member-leave"], 40)


@check(60)
def cells_report_the_update_that_drops_a_subscribed_tag(stage):
    fleet = Fleet(stage)
    subscribers = [
        fleet.add("directory", "east", "-view=all", "-subscribe=web"),
        fleet.add("balancer", "east", "-subscribe=web"),
    ]
    web = fleet.add("web", "west", "-tag=web=80")
    fleet.expect_formed()

    def last_change(agent):
        return [kind for kind, name in agent.member_events() if name == "web"][-1:]

    for agent in subscribers:
        fleet.expect(f"the join at {agent.name}", lambda: last_change(agent), ["member-join"])
    web.do("tags", "-delete=web")
    for agent in subscribers:
        fleet.expect(f"the update at {agent.name}", lambda: last_change(agent), ["member-update"])


@check(60)
def cells_reconnect_from_their_snapshots(stage):
    fleet = Fleet(stage)
    for cell in ("east", "west"):
        fleet.add(cell, cell, "-view=all", f"-snapshot={stage.directory}/{cell}.snapshot")
    fleet.expect("a contact is saved", lambda: "contacts" in (stage.directory / "west.snapshot").read_text(), True)
    for agent in fleet.agents:
        agent.kill()
    for agent in fleet.agents:
        fleet.start(agent, join=[])
    fleet.expect_formed()


@check(60)
def cells_directory_refuses_lists_only_while_it_is_full(stage):
    fleet = Fleet(stage)
    directory = fleet.add("directory", "hub", "-view=all", config={"directory_rows_max": 3})
    west = fleet.add_cell("west", 3)
    fleet.expect("the limit is reported", lambda: "directory_rows" in directory.log(), True)
    fleet.expect("no partial list", lambda: statuses(directory), {})
    for agent in west[1:]:
        agent.do("leave")
        agent.expect_exit(0, 10)
        west[0].do("force-leave", "-prune", agent.name)
    fleet.expect_formed()


@check(60, {"formed": (False,), "forming": (True,)})
def cells_bypass_a_bridge_whose_backbone_port_is_blocked(stage, joins_later):
    space = Router(stage).space
    with inside(space):
        fleet = Fleet(stage)
        fleet.add("directory", "hub", "-view=all")
        blocked = fleet.add("blocked", "east", "-view=all")
        if not joins_later:
            fleet.add("healthy", "east")
        fleet.expect_formed()
        space.run(
            "nft",
            "add table ip t; add chain ip t c { type filter hook input priority 0; }; "
            f"add rule ip t c ip daddr {blocked.address} th dport 8946 drop; add rule ip t c ip saddr {blocked.address} th sport 8946 drop",
        )
        if joins_later:
            fleet.start(fleet.agent("healthy", "east"), [blocked])
        fleet.expect("the agent notices", lambda: "No member of the backbone responds" in blocked.log(), True)
        fleet.add("late", "north")
        fleet.expect_formed()
        expect_equal(keys_of(blocked), {fleet.key: 4}, "the members that a key request reaches")


@check(60, {"alone": (False,), "with-a-new-peer": (True,)})
def cells_directory_serves_nothing_until_it_has_joined_its_cell(stage, has_peer):
    space = Router(stage).space
    with inside(space):
        fleet = Fleet(stage)
        seed = fleet.add("seed", "hub", "-view=all")
        web = fleet.add("web", "east")
        fleet.expect_formed()
        space.run(
            "nft",
            "add table ip t; add chain ip t c { type filter hook input priority 0; }; "
            f"add rule ip t c ip daddr {web.address} tcp dport 7946 drop; add rule ip t c ip saddr {web.address} tcp dport 7946 drop",
        )
        new = [
            fleet.agent(f"directory-{number}", "east", "-view=all", f"-retry-join={seed.address}", "-retry-interval=1s")
            for number in range(1 + has_peer)
        ]
        for directory in new:
            directory.start(wait=False)
        stage.wait(
            "the directory responds to RPC", lambda: (directory.cli("info").returncode == 0, directory.log_tail()), 20
        )
        fleet.expect(
            "the directories are on the backbone", lambda: int(info(directory)["backbone_members"]), 2 + len(new)
        )
        stage.hold(
            "no list is partial", lambda: (not (seen := directory.members()) or web.name in seen, sorted(seen)), 8
        )
        space.run("nft", "delete table ip t")
        fleet.agents += new
        fleet.expect_formed()


@check(60)
def cells_fill_by_zone_and_keep_their_members(stage):
    fleet = Fleet(stage)
    seed = fleet.add("seed", "auto", "-view=all", "-cell-size=4", handle=None)
    burst = [
        fleet.agent(
            f"{zone}-host-{number}",
            "auto",
            "-cell-size=4",
            f"-snapshot={stage.directory}/{zone}{number}",
            zone=zone,
            handle=None,
        )
        for zone in ("east", "west")
        for number in range(5)
    ]
    for agent in burst:
        agent.start([seed], wait=False)
    fleet.agents += burst
    fleet.expect_formed(viewers=[seed])
    fleet.expect(
        "the sizes of the cells",
        lambda: {name: cell["Alive"] for name, cell in cells_of(seed).items()},
        {"east-1": 4, "east-2": 2, "west-1": 4, "west-2": 1},
    )
    restarted = next(agent for agent in burst if info(agent)["cell"] == "west-1")
    restarted.signal(signal.SIGHUP)
    restarted.expect_logged("Configuration unchanged")
    snapshot = stage.directory / restarted.name.replace("-host-", "")
    fleet.expect("the cell is saved", lambda: "cell: west-1" in snapshot.read_text(), True)
    restarted.kill()
    expect_equal(info(fleet.start(restarted))["cell"], "west-1", "the cell after a restart")
    expect_error(restarted.cli("tags", "-delete=cell"), "cannot change")
    for arguments, error in (
        (["-zone=north"], "is in zone 'west', not 'north'"),
        (["-cell-serf"], "without -cell-serf"),
        (["-label=other"], "the same key and label"),
    ):
        expect_error(stage.run([*fleet.agent("wrong", "west-1", *arguments).command, f"-join={seed.address}"]), error)


@check(60)
def cells_apply_the_policy_to_remote_commands(stage):
    secret, public = key_pair(stage)
    (stage.directory / "key").write_text(secret)
    (stage.directory / "policy").write_text(
        f"domain prod\nkey ci {public}\nallow ci event deploy\nallow ci query whoami\n"
    )
    sign, fleet = (f"-sign-key={stage.directory}/key", "-sign-domain=prod"), Fleet(stage)
    sender = fleet.add("sender", "east", "-view=all")
    guarded = fleet.add("guarded", "west", config={"policy_file": f"{stage.directory}/policy"})
    fleet.expect_formed()
    received = record(guarded, "user")
    sender.do("event", "-coalesce=false", "deploy", "unsigned")
    sender.do("event", "-coalesce=false", *sign, "deploy", "signed")
    fleet.expect("only the signed event arrives", lambda: payloads(received), ["signed"])
    # As in a flat cluster, the member acks the query but runs no handler.
    expect_responses(sender, ["whoami"], ["guarded", "sender"], ["sender"], "an unsigned query")
    expect_error(sender.cli("keys", f"-install={new_key()}"), "denied by policy")
    expect_responses(sender, [*sign, "-node=guarded", "whoami"], ["guarded"], ["guarded"], "a signed query")


@check(60)
def cells_library_member_lists_and_explains_a_member_that_moves(stage):
    fleet = Fleet(stage)
    directory, mover = fleet.add("directory", "hub", "-view=all"), fleet.add("mover", "east")
    options = {"encrypt_key": fleet.key, "cell": "east", "zone": "east", "subscribe": "cell"}
    library = member_kinds.start(stage, "python", "library", directory, **options)

    def expect_mover(status):
        expected = {"directory": "alive", "library": "alive", "mover": status}
        fleet.expect("the list", lambda: {name: row["status"] for name, row in library.members().items()}, expected)
        expect_equal(library.explain("mover")["status"], status, "the explanation")

    expect_mover("alive")
    expect_equal(library.explain("directory"), {"status": "alive"}, "the explanation of another cell's member")
    mover.do("leave")
    mover.expect_exit(0, 10)
    expect_mover("left")
    mover.command += ["-cell=hub"]
    fleet.start(mover)
    expect_mover("alive")


@check(90)
def cells_of_library_members_share_everything_after_their_bridges_fail(stage):
    """Managed nodes are the bridges of one cell, and a polled node uses them to reach a cell of agents."""
    fleet = Fleet(stage)
    sequencer = ["-sequencer=all", f"-journal={stage.directory}/journal"]
    directory = fleet.add("directory", "hub", "-view=all", "-detect=1s", "-tag=kind=agent", *sequencer)
    options = {"encrypt_key": fleet.key, "cell": "west", "zone": "east", "detect": "1s", "tags": {"kind": "library"}}
    *managed, polled = [
        member_kinds.start(stage, kind, f"{kind}-{number}", directory, ["kv", "ordering", "cells"], **options)
        for number, kind in enumerate([*["managed"] * 4, "polled"])
    ]
    fleet.expect_formed([*managed, polled])
    received = record(directory, "user")
    for victim in managed[:2]:  # at least one is a bridge
        victim.kill()
    survivors = [*managed[2:], polled]
    polled.burst(200)
    numbers = [str(number) for number in range(200)]
    fleet.expect("the agent has the burst", lambda: [each.strip() for each in payloads(received)], numbers)
    fleet.expect_formed(survivors)

    directory.do("event", "-coalesce=false", "deploy", "v2")
    directory.do("kv", "set", "color", "blue")
    polled.kv("set", "shape", "round")
    polled.publish("first")
    for member in survivors:
        fleet.expect(f"{member.name} has the event", lambda: member.user_events("deploy"), ["v2"])
        fleet.expect(f"{member.name} has the store", member.entries, {"color": "blue", "shape": "round"})
    fleet.expect("the agent has the key", lambda: directory.cli("kv", "get", "shape").stdout.strip(), "round")
    expect_equal(total_order(directory, 1), ["first"], "the order")
    names = {member.name for member in survivors}
    expect_equal(polled.query("kind", ".*")[0], {*names, "directory"}, "the acks")
    key = new_key()
    for operation, each in (("install", key), ("use", key), ("remove", fleet.key)):
        polled.change_keys(operation, each)
    expect_equal(keys_of(directory), {key: 4}, "the keys")


@check(60)
def cells_automatic_members_without_a_bridge_follow_the_replacement_of_their_agents(stage):
    fleet = Fleet(stage)
    directory = fleet.add("directory", "hub", "-view=all")
    old = [fleet.add(name, "auto") for name in ("old-0", "old-1")]
    fleet.expect_formed()
    declining = fleet.add("declining", "auto", "-tag=cell-bridge=never")
    polled = member_kinds.start(
        stage, "polled", "polled", directory, ["cells"], encrypt_key=fleet.key, cell="auto", zone="east"
    )
    fleet.expect("the first cell is full", lambda: cells_of(directory)["east-1"]["Alive"], 4)
    new = fleet.add("new", "auto", "-cell-size=4")
    fleet.expect_formed([polled])
    expect_equal(len(statuses(new, Tags={"cell": "east-1"})), 4, "the size of the first cell")
    for agent in old:
        agent.do("leave")
    fleet.expect("they have moved", lambda: statuses(new, Tags={"cell": "east-1"}), {"old-0": "left", "old-1": "left"})
    fleet.expect("the former cell is gone", lambda: "east-1" in cells_of(directory), False)
    received = record(declining, "user")
    directory.do("event", "-coalesce=false", "deploy", "v2")
    fleet.expect("both have the event", lambda: [payloads(received), polled.user_events("deploy")], [["v2"]] * 2)


@check(90)
def cells_serf_member_gets_the_events_that_its_only_bridge_missed(stage):
    fleet = Fleet(stage)
    directory = fleet.add("directory", "hub", "-view=all")
    bridge = fleet.add("bridge", "legacy", "-cell-serf", f"-data-dir={stage.directory}/bridge")
    serf = stage.started("serf", "serf", join=[bridge], key=fleet.key)
    fleet.expect_formed(guests=[serf])
    fleet.expect("the summary counts the Serf member", lambda: cells_of(directory)["legacy"]["Alive"], 2)
    received = record(serf, "user")
    bridge.process.send_signal(signal.SIGTERM)
    bridge.process.wait(timeout=20)
    directory.do("event", "step", "missed")
    for number in range(5):
        serf.do("event", "-coalesce=false", "step", str(number))
    expect_error(directory.cli("query", "-timeout=1s", "whoami"), "legacy")
    fleet.start(bridge)
    fleet.expect("the event arrives", lambda: payloads(received), [*"01234", "missed"], 40)


@check(90)
def cells_take_over_a_running_serf_cluster(stage):
    """Follows the migration in docs/guides/capacity.md, with Serf, flat and library members in the first cell."""
    fleet = Fleet(stage)
    serf = stage.started("serf", "serf", key=fleet.key)
    snapshot = f"-snapshot={stage.directory}/snapshot"
    flat = stage.started("starling", "flat", join=[serf], key=fleet.key, args=[snapshot])
    library = member_kinds.start(stage, "managed", "library", serf, encrypt_key=fleet.key)
    fleet.start(fleet.agent("bridge", "legacy", "-cell-serf", "-view=all"), join=[serf])
    new = fleet.add("new", "auto")
    fleet.expect_formed(guests=[serf, flat, library])
    expect_equal(sorted(statuses(new, Tags={"cell": "legacy"})), ["bridge", "flat", "library", "serf"], "the Serf cell")
    received = [record(agent, "user") for agent in (serf, flat, fleet.agents[0])]
    library.record_user_events()
    new.do("event", "-coalesce=false", "deploy", "v2")
    fleet.expect(
        "all kinds of members receive the event",
        lambda: [*map(payloads, received), library.user_events("deploy")],
        [["v2"]] * 4,
        40,
    )
    names = ["bridge", "flat", "library", "new", "serf"]
    expect_responses(new, ["whoami"], names, names, "a query to the Serf cell")
    expect_equal(keys_of(new), {fleet.key: 5}, "the keys")
    expect_error(serf.cli("keys", f"-install={new_key()}"), "one cell only")
    new.do("event", "large", "x" * 500)
    fleet.agents[0].expect_logged("Serf members miss an event of the fleet: name=large")
    flat.kill()
    flat.command += ["-cell=auto", "-zone=east"]
    fleet.start(flat)
    fleet.expect(
        "the member has moved", lambda: statuses(new, Tags={"cell": "east-1"}), {"flat": "alive", "new": "alive"}
    )


@check(60)
def cells_agree_on_bridges_with_a_serf_seed(stage):
    fleet = Fleet(stage)
    serf = stage.started("serf", "serf", key=fleet.key)
    for number in range(6):
        agent = fleet.start(fleet.agent(f"legacy-{number}", "legacy", "-cell-serf"), join=[serf])
    fleet.expect("three bridges remain", lambda: len(bridges(fleet.agents)), 3)
    serf.do("leave")
    fleet.expect("Serf's size limit ends", lambda: agent.cli("event", "-order=fifo", "large", "x" * 500).returncode, 0)


@check(90)
def cells_reconnect_to_a_seed_at_a_new_address(stage):
    fleet, seeds = Fleet(stage), stage.directory / "seeds"
    old = fleet.add("old", "hub", "-view=all")
    seeds.write_text(old.address)
    for number in range(2):
        fleet.start(
            fleet.agent(f"west-{number}", "west", f"-retry-join=exec=cat {seeds}", "-retry-interval=1s"), join=[]
        )
    fleet.expect_formed()
    old.kill()
    seeds.write_text(fleet.start(fleet.agent("new", "hub", "-view=all"), join=[]).address)
    fleet.expect_formed()
