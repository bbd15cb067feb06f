"""Handlers across restarts of their agent, with a data directory."""
import collections
import os
import signal
import threading
import time

from harness import check, expect, expect_equal, new_key
from rpc import Rpc

SIZES = (10, 600, 10, 20_000, 10, 600, 10, 1 << 20)
RESTARTS = int(os.environ.get("STARLING_RESTARTS", 6))


def durable_agent(stage, name, handlers, join=(), flags=(), **options):
    """Starts an agent with the package's settings. Its handlers find its directory in $HOME."""
    home = stage.directory / name
    args = [f"-data-dir={home}/data", "-detect=1s", "-rejoin", *(f"-event-handler={each}" for each in handlers)]
    return stage.started(
        "starling", name, join=join, handle=None, args=[*args, *flags], environment={"HOME": str(home)}, **options
    )


def lines(agent, name):
    path = agent.directory / name
    return path.read_text().splitlines() if path.exists() else []


def restart(agent, sent=signal.SIGINT):
    agent.signal(sent)
    agent.expect_exit(0 if sent == signal.SIGINT else -sent, 20)
    agent.stage.wait(f"the address of {agent.name} is free", agent.address_free, 10)
    agent.start()


@check(60 + 10 * RESTARTS)
def rolling_restarts_run_each_handler_once(stage):
    """Every agent is restarted in turn while the others send events of 10 bytes to 1 MiB."""
    handlers = ["user=echo $SERF_USER_EVENT $(wc -c) >>$HOME/got", "gap=echo $STARLING_MISSED >>$HOME/gaps"]
    agents, key, sent = [], new_key(), []
    for name in ("one", "two", "three"):
        agents.append(durable_agent(stage, name, handlers, agents[:1], key=key))
    stage.expect_all_alive(agents)

    def send(client, done):
        while not done.wait(0.1):
            name, size = str(len(sent)), SIZES[len(sent) % len(SIZES)]
            client.ask("event", {"Name": name, "Payload": "x" * size, "Coalesce": False})
            sent.append(f"{name} {size + 1}")

    for number in range(RESTARTS):
        client, done = Rpc(agents[(number + 1) % 3].rpc), threading.Event()
        thread = threading.Thread(target=send, args=(client, done), daemon=True)
        thread.start()
        restart(agents[number % 3])
        stage.expect_all_alive(agents)
        done.set()
        thread.join()
        expect_equal(client.errors, [], "errors of the sender")
        client.close()
    for agent in agents:
        stage.wait(
            f"{agent.name} has handled each event",
            lambda: (not (rest := set(sent) - set(lines(agent, "got"))), (sorted(rest)[:9], lines(agent, "gaps"))),
            30,
        )
        expect_equal(list(collections.Counter(lines(agent, "got")) - collections.Counter(sent)), [], "repeated events")
        expect_equal(lines(agent, "gaps"), [], f"gaps at {agent.name}")
    return f"{RESTARTS} restarts, {len(sent)} events"


@check(60, cases={"graceful": (True,), "crash": (False,)})
def queued_events_survive_a_restart(stage, graceful):
    """The handler hangs at its first event. That event does not run again, and the queued ones follow the restart."""
    hangs = "user=echo $SERF_USER_EVENT >>$HOME/got; while kill -0 $PPID && ! test -e $HOME/go; do sleep 0.1; done"
    sender = durable_agent(stage, "sender", [])
    agent = durable_agent(stage, "receiver", [hangs], [sender])
    stage.expect_all_alive([sender, agent])
    names = [f"e{number}" for number in range(5)]
    for name in names:
        sender.do("event", "-coalesce=false", name)
        agent.expect_logged(f"user-event: {name}")
        stage.wait("a checkpoint is saved", lambda: ("cursor: time:" in "".join(lines(agent, "data/snapshot")), ""), 10)
    if graceful:
        agent.signal(signal.SIGINT)
        agent.expect_exit(0, 20)
        sender.kill()  # only the data directory has the events
    else:
        agent.kill()
    (agent.directory / "go").touch()
    stage.wait("the address is free", agent.address_free, 10)
    agent.start()
    stage.wait("the queued events have run", lambda: (lines(agent, "got") == names, lines(agent, "got")), 20)
    expect("A handler was running when the agent ended" in agent.log(), "the interrupted handler was not reported")


@check(60)
def handler_that_kills_its_agent_does_not_loop(stage):
    """The events are queued together, so the crash repeats them. A slow handler keeps its large input meanwhile."""
    handlers = [
        "user:large=while kill -0 $PPID 2>/dev/null; do sleep 0.1; done; wc -c >>$HOME/bytes",
        "user=echo $SERF_USER_EVENT >>$HOME/got; sleep 0.2; test $SERF_USER_EVENT != fatal || kill -9 $PPID",
    ]
    sender = durable_agent(stage, "sender", [])
    agent = durable_agent(stage, "receiver", handlers, [sender])
    stage.expect_all_alive([sender, agent])
    client = Rpc(sender.rpc)
    for name, size in (("large", 1 << 20), ("fatal", 1), ("last", 1)):
        client.event(name, "x" * size)
    agent.expect_exit(-signal.SIGKILL, 20)
    stage.wait("the address is free", agent.address_free, 10)
    agent.start()
    stage.wait("the last event has run", lambda: ("last" in lines(agent, "got"), lines(agent, "got")), 20)
    expect_equal(lines(agent, "got").count("fatal"), 1, "runs of the fatal handler")
    stage.wait(
        "the input was whole", lambda: (lines(agent, "bytes") == [str((1 << 20) + 1)], lines(agent, "bytes")), 10
    )
    client.close()


# The first script hangs until its agent has ended.
HANGS = "echo ${SERF_USER_EVENT:-gap} >>$HOME/got; while kill -0 $PPID && ! test -e $HOME/go; do sleep 0.1; done"


def expect_handled(agent, wanted):
    agent.stage.wait(f"{wanted} is handled", lambda: ((got := lines(agent, "got")) == wanted, got), 20)


def start_released(agent):
    (agent.directory / "go").touch()
    agent.stage.wait("the address is free", agent.address_free, 10)
    agent.start()


@check(90, cases={"downtime": (True,), "crash": (False,)})
def departure_that_a_restart_hides_is_a_gap(stage, graceful):
    """A peer fails while the agent is down, or while its handler hangs before a crash. Other restarts cause no gap."""
    handlers = [f"user,member-failed={HANGS}", "gap=echo $STARLING_MISSED_TYPE >>$HOME/gaps"]
    seed = durable_agent(stage, "seed", [])
    agent, victim = durable_agent(stage, "agent", handlers, [seed]), durable_agent(stage, "victim", [], [seed])
    stage.expect_all_alive([seed, agent, victim])

    def expect_gaps(wanted):
        """Waits for three checkpoints of the ready agent, so that a needless gap would have come."""
        seed.do("event", name := f"marker-{len(lines(agent, 'got'))}")
        stage.wait("the marker is handled", lambda: (name in lines(agent, "got"), lines(agent, "got")), 20)
        time.sleep(1.5)
        stage.wait("the gaps are handled", lambda: (lines(agent, "gaps") == wanted, lines(agent, "gaps")), 10)

    restart(agent)
    expect_gaps([])
    if graceful:
        agent.signal(signal.SIGINT)
        agent.expect_exit(0, 20)
    victim.kill()
    stage.expect_status([seed] if graceful else [seed, agent], "victim", "failed", 20)
    if not graceful:
        agent.kill()
    start_released(agent)
    expect_gaps(["member"])
    restart(agent)
    expect_gaps(["member"])


@check(60)
def subscribed_member_that_moves_into_the_cell_causes_no_gap_at_a_restart(stage):
    seed = durable_agent(stage, "seed", [], flags=["-cell=west", "-view=all"])
    handlers = ["user,member-join=cut -f1 >>$HOME/got", "gap=echo $STARLING_MISSED_TYPE >>$HOME/gaps"]
    agent = durable_agent(stage, "agent", handlers, [seed], ["-cell=east", "-subscribe=svc.web"])
    flags = ["-service=web:80", "-detect=off", f"-retry-join={seed.address}"]
    mover = stage.started("starling", "mover", handle=None, args=["-cell=west", *flags])
    stage.wait("the join is handled", lambda: ("mover" in lines(agent, "got"), lines(agent, "got")), 20)
    mover.kill()
    mover.command += ["-cell=east"]
    mover.start()
    stage.wait("the cell lists it", lambda: ("mover" in (seen := agent.do("members", "-scope=cell")), seen), 20)
    time.sleep(1.5)  # three checkpoints
    restart(agent)
    seed.do("event", "marker", "marker")
    stage.wait("the marker is handled", lambda: ("marker" in lines(agent, "got"), lines(agent, "got")), 20)
    stage.hold("no gap is handled", lambda: (lines(agent, "gaps") == [], lines(agent, "gaps")), 3)


@check(90, cases={"graceful": (True,), "crash": (False,)})
def ordered_handler_keeps_its_fifo_backlog(stage, graceful):
    """No journal has the events. They follow the restart in their order, before those of the downtime."""
    sender = durable_agent(stage, "sender", [])
    agent = durable_agent(stage, "receiver", [f"ordered:t={HANGS}"], [sender])
    stage.expect_all_alive([sender, agent])
    for name in "abc":
        sender.do("event", "-order=fifo", "-topic=t", name)
        agent.expect_logged(f"user-event: {name}")
    expect_handled(agent, ["a"])
    stage.wait("its run is saved", lambda: ("cursor: running:" in "".join(lines(agent, "data/snapshot")), ""), 10)
    agent.signal(signal.SIGINT if graceful else signal.SIGKILL)
    agent.expect_exit(0 if graceful else -signal.SIGKILL, 20)
    sender.do("event", "-order=fifo", "-topic=t", "d")
    start_released(agent)
    expect_handled(agent, list("abcd"))


@check(60)
def event_that_equals_an_interrupted_one_runs(stage):
    """The events are too large for Serf, so they also have the same Lamport time."""
    sender = durable_agent(stage, "sender", [])
    agent = durable_agent(stage, "receiver", [f"user={HANGS}"], [sender])
    stage.expect_all_alive([sender, agent])
    sender.do("event", "-coalesce=false", "reload", "x" * 2000)
    expect_handled(agent, ["reload"])
    stage.wait("its place is saved", lambda: ("cursor: log:" in "".join(lines(agent, "data/snapshot")), ""), 10)
    agent.kill()
    sender.do("event", "-coalesce=false", "reload", "x" * 2000)
    start_released(agent)
    expect_handled(agent, ["reload"] * 2)


@check(90, cases={"graceful": (signal.SIGINT,), "crash": (signal.SIGKILL,)})
def delayed_handler_that_a_restart_cancels_is_a_gap(stage, sent):
    """The agent's own leave does not count."""
    handlers = [
        "member-failed+1h,member-leave+1h=true",
        "member-failed=cut -f1 >>$HOME/got",
        "gap=echo $STARLING_MISSED_TYPE $STARLING_MISSED >>$HOME/gaps",
    ]
    seed = durable_agent(stage, "seed", [])
    agent, victim = durable_agent(stage, "agent", handlers, [seed]), durable_agent(stage, "victim", [], [seed])
    stage.expect_all_alive([seed, agent, victim])
    victim.kill()
    stage.wait("the failure is handled", lambda: (lines(agent, "got") == ["victim"], lines(agent, "got")), 30)
    time.sleep(2)  # until a checkpoint has passed the failure
    restart(agent, sent)
    stage.wait("the gap is handled", lambda: (lines(agent, "gaps") == ["member 1"], lines(agent, "gaps")), 20)


@check(90, cases={"graceful": (signal.SIGINT,), "crash": (signal.SIGKILL,)})
def total_order_handler_that_ends_its_agent_runs_twice(stage, sent):
    """The first interruption may be an accident, so the event is repeated once."""
    script = (
        "echo $SERF_USER_EVENT >>$HOME/got; test $SERF_USER_EVENT = fatal || exit 0; sleep 0.5; "
        f"kill -{int(sent)} $PPID; while kill -0 $PPID; do sleep 0.1; done"
    )
    sender = durable_agent(stage, "sender", [], flags=["-sequencer=all"])
    agent = durable_agent(
        stage, "receiver", [f"ordered:t={script}", "gap=echo $STARLING_MISSED >>$HOME/gaps"], [sender]
    )
    stage.expect_all_alive([sender, agent])
    for name in ("first", "fatal", "last"):
        sender.do("event", "-order=total", "-topic=t", "-timeout=20s", name)
    for _ in range(2):
        expect("does not run again" not in agent.log(), "the event was given up too early")
        agent.expect_exit(0 if sent == signal.SIGINT else -sent, 30)
        start_released(agent)
    expect_handled(agent, ["first", "fatal", "fatal", "last"])
    agent.expect_logged("does not run again")
    stage.wait("the gap is handled", lambda: (lines(agent, "gaps") == ["1"], lines(agent, "gaps")), 10)
