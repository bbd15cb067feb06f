"""Event handlers are the user's processes, and events and queries come to them in order and in time."""
import contextlib
import json
import os
import signal
import time

from answers import acks_and_answers, expect_answers
from harness import BINARIES, BOTH_WAYS, EACH_KIND, Skip, check, expect, expect_equal, new_key
from rpc import Rpc


def text_of(path):
    return path.read_text() if path.exists() else ""


def expect_text(stage, path, text, seconds=15):
    stage.wait(f"{path.name} has {text!r}", lambda: (text_of(path) == text, text_of(path)), seconds)


def waits_for(stage, path):
    """What a shell does until there is a file at the path, or the stage has ended; for some minutes at the most."""
    stage.at_end(path.touch)
    return f"n=0; while [ -d {path.parent} ] && [ ! -e {path} ] && [ $n -lt 3000 ]; do n=$((n + 1)); sleep 0.1; done"


def orders_of(agent, kind):
    return [name for _, name, _, _ in agent.events(kind)]


@check(60, BOTH_WAYS, about_time=True)
def in_order(stage, first, last):
    """What is sent quickly one after another is handed over in that order, to handlers and RPC streams of every starling."""
    one = stage.started(first, "one")
    two = stage.started("starling", "two", join=[one])
    three = stage.started(last, "three", join=[one])
    shards = stage.started("starling", "shards", join=[one], args=["-shards=2"])
    stage.expect_all_alive([one, two, three, shards])
    streamed = []
    listener = Rpc(two.rpc)
    for kind in ("user", "query"):
        listener.send("stream", {"Type": kind}, lambda record: streamed.append(record["Name"]))
    for sender in (one, three):
        rpc = Rpc(sender.rpc)
        # Payloads of many lengths: Serf's queue sends longer ones first.
        names = [f"{sender.name}-{number}" for number in range(12)]
        for number, name in enumerate(names):
            rpc.event(name, "x" * (number * 7 % 40))
        for viewer in (two, shards):
            stage.wait(f"{viewer.name} gets all events of {sender.name}",
                       lambda: (len(set(names) & set(orders_of(viewer, "user"))) == 12, orders_of(viewer, "user")), 35)
            expect_equal([name for name in orders_of(viewer, "user") if name in names], names, f"order at {viewer.name}")
        stage.wait("the stream has all events", lambda: (set(names) <= set(streamed), streamed), 10)
        expect_equal([name for name in streamed if name in names], names, "order in a stream")
        coalesced = [f"{sender.name}-{letter}" for letter in "zyx"]
        for name in coalesced:
            rpc.send("event", {"Name": name, "Payload": "", "Coalesce": True})
        stage.wait("the events that may coalesce have come",
                   lambda: (set(coalesced) <= set(orders_of(two, "user")), orders_of(two, "user")), 35)
        expect_equal([name for name in orders_of(two, "user") if name in coalesced], coalesced, "order of coalesced events")
        for number in range(3):
            rpc.query(f"{sender.name}-query-{number}", "", 60, lambda record: None)
        queries = [f"{sender.name}-query-{number}" for number in range(3)]
        stage.wait("the queries have come",
                   lambda: (set(queries) <= set(orders_of(two, "query")), orders_of(two, "query")), 10)
        # Handlers do not wait for each other when they answer queries.
        stage.wait("the stream has all queries", lambda: (set(queries) <= set(streamed), streamed), 10)
        expect_equal([name for name in streamed if name in queries], queries, "order of queries")
        rpc.close()
    listener.close()


@check(60, EACH_KIND)
def left_running(stage, kind):
    """What a handler leaves running may go on talking."""
    mark = stage.directory / "mark"
    one = stage.started(kind, args=[f"-event-handler=user:go=(sleep 1; echo hi; echo there; echo alive >>{mark}) &"])
    one.do("event", "-coalesce=false", "go")
    expect_text(stage, mark, "alive\n")


@check(60, EACH_KIND)
def long_handler(stage, kind):
    """A handler may take as long as it likes."""
    mark = stage.directory / "mark"
    one = stage.started(kind, args=[f"-event-handler=user:deploy=sleep 33; echo done >>{mark}"])
    one.do("event", "-coalesce=false", "deploy")
    expect_text(stage, mark, "done\n", 45)


def ends_alone(stage, kind, signals, status, handler, event):
    """Stops an agent while `handler` runs; the handler comes to its end."""
    mark, end = stage.directory / "mark", stage.directory / "end"
    # Serf's handlers die of their first word when the agent has gone.
    words = "seq 100000; " if kind == "starling" else ""
    one = stage.started(kind, args=[
        f"-event-handler={handler}=echo begun >>{mark}; {waits_for(stage, end)}; {words}echo done >>{mark}"])
    if event:
        one.do("event", "-coalesce=false", "go")
        expect_text(stage, mark, "begun\n")
    one.signal(signals[0])
    for number in signals[1:]:
        one.expect_logged("Gracefully shutting down")  # two signals that wait together are one
        one.signal(number)
    # A second signal that is late finds an agent that has left.
    with stage.about_time() if signals[1:] else contextlib.nullcontext():
        one.expect_exit(status, 10)  # which waits for no handler
    expect_text(stage, mark, "begun\n")
    end.touch()
    expect_text(stage, mark, "begun\ndone\n")


STOPS = {f"{kind}-{name}": (kind, *stop) for kind in EACH_KIND for name, stop in {
    "interrupt": ([signal.SIGINT], 0, "user", True), "terminate": ([signal.SIGTERM], 1, "user", True),
    "twice": ([signal.SIGINT, signal.SIGINT], 1, "user", True)}.items()}
# A serf agent may be gone before it has begun with the handler of its own leave.
check(60, STOPS | {"starling-own-leave": ("starling", [signal.SIGINT], 0, "member-leave", False)})(ends_alone)


@check(60, about_time=True)
def query_ends_when_all_have_answered(stage):
    """A query ends with the last answer that can come; who does not answer is waited for."""
    one = stage.started("starling", "one")
    two = stage.started("serf", "two", join=[one])
    three = stage.started("starling", "three", join=[one])
    stage.expect_all_alive([one, two, three])
    everybody = ["one", "three", "two"]
    for by in EACH_KIND:
        # No command may take two minutes.
        acks, responses = acks_and_answers(one, "-timeout=2m", "whoami", by=by)
        expect_equal((acks, sorted(responses)), (everybody, everybody), f"answers by {by}")
        acks, responses = acks_and_answers(one, "-timeout=2m", "-node=two", "-relay-factor=1", "whoami", by=by)
        expect_equal((acks, sorted(responses)), (["two"], ["two"]), f"answers of one by {by}")
    start = time.monotonic()
    expect_equal(acks_and_answers(one, "-timeout=2s", "nobody-answers")[0], everybody, "acks")
    expect(time.monotonic() - start >= 2, "a handler might have answered")
    expect("non-running query" not in one.log(), "late copies are known")


@check(60)
def slow_query_handler(stage):
    """While one handler takes its time other queries are answered."""
    mark = stage.directory / "mark"
    slow = f"echo begun >>{mark}; {waits_for(stage, stage.directory / 'end')}"
    one = stage.started("starling", "one", args=[f"-event-handler=query:slow={slow}; echo slow", f"-event-handler=user:slow={slow}"])
    two = stage.started("serf", "two", join=[one])
    stage.expect_all_alive([one, two])
    one.do("event", "-coalesce=false", "slow")
    expect_text(stage, mark, "begun\n")

    def both_begin():
        two.cli("query", "-timeout=1s", "slow")
        return text_of(mark).count("begun") > 1, text_of(mark)
    stage.wait("the query's handler begins as well", both_begin, 10)
    for _ in range(2):
        expect_answers(two, ["-node=one", "whoami"], ["one"], {"one": "i am one\n"}, "a query beside slow handlers")


@check(60)
def tags_survive_reload(stage):
    """Tags that were set at run time stay when the configuration is read again, without a tags file."""
    one = stage.started("starling", "one", tags={"role": "web", "dc": "east"})
    two = stage.started("serf", "two", join=[one])
    stage.expect_all_alive([one, two])
    one.do("tags", "-set", "version=42", "-set", "role=db")
    settings = json.loads((one.directory / "config.json").read_text())
    settings["tags"]["dc"] = "west"
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.signal(signal.SIGHUP)
    wanted = {"role": "db", "dc": "west", "version": "42"}
    for viewer in (one, two):
        stage.wait(f"{viewer.name} sees the tags", lambda: (viewer.members()["one"]["tags"] == wanted, viewer.members()["one"]), 15)

    # Tags that do not fit are refused, and come with the next reload when there is room.
    one.do("tags", "-set", "filling=" + "x" * 400)
    settings["tags"]["rack"] = "r" * 200
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.signal(signal.SIGHUP)
    one.expect_logged("Failed to update tags")
    one.do("tags", "-delete", "filling")
    one.signal(signal.SIGHUP)
    stage.wait("the refused tag comes", lambda: ("rack" in one.members()["one"]["tags"], one.members()["one"]), 15)


def children_of(pid):
    """(pid, state) of each."""
    children = []
    for directory in os.listdir("/proc"):
        if not directory.isdigit():
            continue
        try:
            with open(f"/proc/{directory}/stat", encoding="utf-8", errors="replace") as file:
                state, parent = file.read().rsplit(")", 1)[1].split()[:2]
        except OSError:
            continue
        if int(parent) == pid:
            children.append((int(directory), state))
    return children


@check(60)
def first_process(stage):
    """As process 1 of a container the agent takes leave of orphans, and its handlers keep their status."""
    if os.geteuid() != 0:
        raise Skip("namespaces need root")
    end = stage.directory / "end"  # of the orphans, while a handler runs
    one = stage.agent("starling", "one", args=[
        f"-event-handler=user:go=for i in 1 2 3 4 5; do ({waits_for(stage, end)}) >/dev/null 2>&1 & done",
        f"-event-handler=query:late=touch {end}; sleep 1.5; echo late"])
    one.command = ["unshare", "--pid", "--fork", "--kill-child", *one.command]
    one.start()
    (agent, _), = children_of(one.process.pid)
    one.do("event", "-coalesce=false", "go")
    stage.wait("orphans have come", lambda: (len(children_of(agent)) == 5, children_of(agent)), 10)
    expect_answers(one, ["late"], ["one"], {"one": "late\n"}, "a query meanwhile", seconds=5)
    stage.wait("they are gone", lambda: (not children_of(agent), children_of(agent)), 10)


@check(40, EACH_KIND)
def inherited_signals(stage, kind):
    """Whoever starts the agent may ignore or block signals: handlers run all the same, and a stop stops."""
    one = stage.agent(kind, "one")
    one.command = ["env", "--ignore-signal=CHLD,INT,HUP,PIPE", "--block-signal=TERM,CHLD", *one.command]
    one.start()
    expect_answers(one, ["whoami"], ["one"], {"one": "i am one\n"}, "a query")
    one.signal(signal.SIGINT)
    one.expect_exit(0, 15)


@check(60, EACH_KIND)
def mounted_files(stage, kind):
    """Files that are mounted one by one, as a container's are, take a new key and new tags."""
    if os.geteuid() != 0:
        raise Skip("mounts need root")
    key, fresh = new_key(), new_key()
    contents = {"keys": json.dumps([key]), "tags": "{}", "snapshot": ""}
    mounts = []
    for name, text in contents.items():
        for directory in ("volume", "agent"):
            (stage.directory / directory).mkdir(exist_ok=True)
            (stage.directory / directory / name).write_text(text)
        mounts.append(f"mount --bind {stage.directory}/volume/{name} {stage.directory}/agent/{name}")
    inside = stage.directory / "agent"
    one = stage.agent(kind, "one", args=[f"-keyring-file={inside}/keys", f"-tags-file={inside}/tags",
                                         f"-snapshot={inside}/snapshot"])
    settings = json.loads((one.directory / "config.json").read_text())
    del settings["tags"]
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.command = ["unshare", "--mount", "sh", "-c", " && ".join([*mounts, "exec \"$@\""]), "sh", *one.command]
    one.start()
    one.do("keys", "-install", fresh)
    one.do("tags", "-set", "role=web")
    expect_equal(sorted(json.loads((stage.directory / "volume/keys").read_text())), sorted([key, fresh]), "keys in the file")
    expect_equal(json.loads((stage.directory / "volume/tags").read_text()), {"role": "web"}, "tags in the file")
    expect_equal(sorted(os.listdir(inside)), sorted(contents), "files in the directory")


@check(60)
def few_descriptors(stage):
    """An agent that may open few files says so and ends, or runs; it never breaks down."""
    address = stage.addresses.take()
    for limit in range(4, 40):
        command = ["prlimit", f"--nofile={limit}", BINARIES["starling"], "agent", "-node=one", f"-bind={address}",
                   f"-rpc-addr={address}:7373", "-event-handler=user=true"]
        agent = stage.spawn(command, f"limit-{limit}")
        begun = time.monotonic()

        def runs():
            return time.monotonic() > begun + 0.7 and "will now stream in" in text_of(stage.directory / f"limit-{limit}")
        while agent.poll() is None and not runs() and stage.remaining() > 0:
            time.sleep(0.02)
        if agent.poll() is None:
            agent.terminate()
            agent.wait(timeout=60)
        expect(agent.returncode in (1, 127), f"with {limit} descriptors it ended with {agent.returncode}: "
               f"{text_of(stage.directory / f'limit-{limit}')[-300:]}")
