"""Event handlers: delivery order, process lifetime and signals. Also configuration reloads and container environments."""
import json
import os
import signal
import time

from answers import acks_and_responses, expect_responses
from event_load import Connection, request
from harness import BINARIES, BOTH_WAYS, EACH_KIND, Skip, check, expect, expect_equal, new_key
from rpc import Rpc


def text_of(path):
    return path.read_text() if path.exists() else ""


def expect_text(stage, path, text, seconds=15):
    stage.wait(f"{path.name} contains {text!r}", lambda: (text_of(path) == text, text_of(path)), seconds)


def shell_wait_for(stage, path):
    """Returns a shell command that blocks until `path` exists or the stage ends, for at most five minutes."""
    stage.at_end(path.touch)
    return f"n=0; while [ -d {path.parent} ] && [ ! -e {path} ] && [ $n -lt 3000 ]; do n=$((n + 1)); sleep 0.1; done"


def event_names(agent, kind):
    return [name for _, name, _, _ in agent.events(kind)]


@check(60, BOTH_WAYS)
def delivery_preserves_send_order(stage, first, last):
    """Events and queries sent in quick succession reach the handlers and RPC streams of starling agents in send order."""
    one = stage.started(first, "one")
    two = stage.started("starling", "two", join=[one])
    three = stage.started(last, "three", join=[one])
    shards = stage.started("starling", "shards", join=[one], args=["-shards=2"])
    stage.expect_all_alive([one, two, three, shards])
    streamed = []
    listener = Rpc(two.rpc)
    for kind in ("user", "query"):
        listener.stream(kind, lambda record: streamed.append(record["Name"]))
    for sender in (one, three):
        rpc = Rpc(sender.rpc)
        # Vary the payload length, because Serf's broadcast queue sends longer messages first.
        names = [f"{sender.name}-{number}" for number in range(12)]
        for number, name in enumerate(names):
            rpc.event(name, "x" * (number * 7 % 40))
        for viewer in (two, shards):
            stage.wait(
                f"{viewer.name} receives all events from {sender.name}",
                lambda: (len(set(names) & set(event_names(viewer, "user"))) == 12, event_names(viewer, "user")),
                35,
            )
            expect_equal(
                [name for name in event_names(viewer, "user") if name in names], names, f"order at {viewer.name}"
            )
        stage.wait("the stream has all events", lambda: (set(names) <= set(streamed), streamed), 10)
        expect_equal([name for name in streamed if name in names], names, "order in a stream")
        coalesced = [f"{sender.name}-{letter}" for letter in "zyx"]
        for name in coalesced:
            rpc.send("event", {"Name": name, "Payload": "", "Coalesce": True})
        stage.wait(
            "the coalescable events arrive",
            lambda: (set(coalesced) <= set(event_names(two, "user")), event_names(two, "user")),
            35,
        )
        expect_equal(
            [name for name in event_names(two, "user") if name in coalesced], coalesced, "order of coalesced events"
        )
        # Queries are never held back, so their order holds only within a gossip round. One write keeps them together.
        Connection(stage, sender).socket.sendall(
            b"".join(
                request(
                    "query",
                    {"Name": f"{sender.name}-query-{number}", "RequestAck": True, "Timeout": 60 * 10**9},
                    2 + number,
                )
                for number in range(3)
            )
        )
        queries = [f"{sender.name}-query-{number}" for number in range(3)]
        stage.wait(
            "the queries arrive",
            lambda: (set(queries) <= set(event_names(two, "query")), event_names(two, "query")),
            10,
        )
        # Query handlers run concurrently, so check the order only on the stream.
        stage.wait("the stream has all queries", lambda: (set(queries) <= set(streamed), streamed), 10)
        expect_equal([name for name in streamed if name in queries], queries, "order of queries")
        rpc.close()
    listener.close()


@check(60, EACH_KIND)
def handler_background_process_keeps_running(stage, kind):
    """A background process that a handler started can keep writing to its output after the handler exits."""
    marker = stage.directory / "marker"
    one = stage.started(kind, args=[f"-event-handler=user:go=(sleep 1; echo hi; echo there; echo alive >>{marker}) &"])
    one.do("event", "-coalesce=false", "go")
    expect_text(stage, marker, "alive\n")


@check(60, EACH_KIND)
def long_handler_runs_to_completion(stage, kind):
    """A handler has no timeout."""
    marker = stage.directory / "marker"
    one = stage.started(kind, args=[f"-event-handler=user:deploy=sleep 33; echo done >>{marker}"])
    one.do("event", "-coalesce=false", "deploy")
    expect_text(stage, marker, "done\n", 45)


def handler_outlives_agent(stage, kind, signals, status, handler, event):
    """Stops an agent while `handler` runs. The agent exits without waiting, and the handler runs to completion."""
    marker, end = stage.directory / "marker", stage.directory / "end"
    # After a Serf agent exits, its handlers die on their first write.
    output = "seq 100000; " if kind == "starling" else ""
    one = stage.started(
        kind,
        args=[
            f"-event-handler={handler}=echo begun >>{marker}; {shell_wait_for(stage, end)}; {output}echo done >>{marker}"
        ],
    )
    if event:
        one.do("event", "-coalesce=false", "go")
        expect_text(stage, marker, "begun\n")
    one.signal(signals[0])
    for number in signals[1:]:
        one.expect_logged("Gracefully shutting down")  # the kernel merges two pending signals into one
        one.signal(number)
    # If the second signal is delayed, the agent has already left gracefully.
    one.expect_exit(status, 10)  # the agent does not wait for the handler
    expect_text(stage, marker, "begun\n")
    end.touch()
    expect_text(stage, marker, "begun\ndone\n")


STOPS = {
    f"{kind}-{name}": (kind, *stop)
    for kind in EACH_KIND
    for name, stop in {
        "interrupt": ([signal.SIGINT], 0, "user", True),
        "terminate": ([signal.SIGTERM], 1, "user", True),
        "twice": ([signal.SIGINT, signal.SIGINT], 1, "user", True),
    }.items()
}
# The own-leave case is starling only: a Serf agent may exit before it starts the handler for its own leave.
check(60, STOPS | {"starling-own-leave": ("starling", [signal.SIGINT], 0, "member-leave", False)})(
    handler_outlives_agent
)


@check(60)
def query_ends_when_all_have_responded(stage):
    """A query ends as soon as all expected responses have arrived. If a member does not respond, it runs until its timeout."""
    one = stage.started("starling", "one")
    two = stage.started("serf", "two", join=[one])
    three = stage.started("starling", "three", join=[one])
    stage.expect_all_alive([one, two, three])
    all_names = ["one", "three", "two"]
    for by in EACH_KIND:
        # The command timeout is below two minutes, so these queries must end early.
        acks, responses = acks_and_responses(one, "-timeout=2m", "whoami", by=by)
        expect_equal((acks, sorted(responses)), (all_names, all_names), f"responses with the {by} client")
        acks, responses = acks_and_responses(one, "-timeout=2m", "-node=two", "-relay-factor=1", "whoami", by=by)
        expect_equal(
            (acks, sorted(responses)), (["two"], ["two"]), f"responses to a filtered query with the {by} client"
        )
    start = time.monotonic()
    expect_equal(acks_and_responses(one, "-timeout=2s", "no-responder")[0], all_names, "acks")
    expect(
        time.monotonic() - start >= 2,
        "the query ended before its timeout, although a handler could still have responded",
    )
    expect("non-running query" not in one.log(), "a late duplicate response was logged as unmatched")


@check(60)
def slow_handler_does_not_block_queries(stage):
    """A slow handler does not block responses to other queries."""
    marker = stage.directory / "marker"
    slow = f"echo begun >>{marker}; {shell_wait_for(stage, stage.directory / 'end')}"
    one = stage.started(
        "starling", "one", args=[f"-event-handler=query:slow={slow}; echo slow", f"-event-handler=user:slow={slow}"]
    )
    two = stage.started("serf", "two", join=[one])
    stage.expect_all_alive([one, two])
    one.do("event", "-coalesce=false", "slow")
    expect_text(stage, marker, "begun\n")

    def both_begin():
        two.cli("query", "-timeout=1s", "slow")
        return text_of(marker).count("begun") > 1, text_of(marker)

    stage.wait("the query handler starts too", both_begin, 10)
    for _ in range(2):
        expect_responses(two, ["-node=one", "whoami"], ["one"], {"one": "i am one\n"}, "a query during slow handlers")


@check(60)
def tags_survive_reload(stage):
    """Tags that were set at run time survive a configuration reload, even without a tags file."""
    one = stage.started("starling", "one", tags={"role": "web", "dc": "east"})
    two = stage.started("serf", "two", join=[one])
    stage.expect_all_alive([one, two])
    one.do("tags", "-set", "version=42", "-set", "role=db")
    settings = json.loads((one.directory / "config.json").read_text())
    settings["tags"]["dc"] = "west"
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.signal(signal.SIGHUP)
    expected = {"role": "db", "dc": "west", "version": "42"}
    for viewer in (one, two):
        stage.wait(
            f"{viewer.name} sees the tags",
            lambda: (viewer.members()["one"]["tags"] == expected, viewer.members()["one"]),
            15,
        )

    # Tags that exceed the size limit are rejected. A later reload applies them once they fit.
    one.do("tags", "-set", "filling=" + "x" * 400)
    settings["tags"]["rack"] = "r" * 200
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.signal(signal.SIGHUP)
    one.expect_logged("Failed to update tags")
    one.do("tags", "-delete", "filling")
    one.signal(signal.SIGHUP)
    stage.wait(
        "the rejected tag is applied", lambda: ("rack" in one.members()["one"]["tags"], one.members()["one"]), 15
    )


def children_of(pid):
    """Returns (pid, state) for each child of the process."""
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
def agent_as_pid_1_reaps_orphans(stage):
    """As PID 1 of a container, the agent reaps orphans without losing the exit status of its handlers."""
    if os.geteuid() != 0:
        raise Skip("namespaces need root")
    end = stage.directory / "end"  # creating this file ends the orphans while a handler runs
    one = stage.agent(
        "starling",
        "one",
        args=[
            f"-event-handler=user:go=for i in 1 2 3 4 5; do ({shell_wait_for(stage, end)}) >/dev/null 2>&1 & done",
            f"-event-handler=query:late=touch {end}; sleep 1.5; echo late",
        ],
    )
    one.command = ["unshare", "--pid", "--fork", "--kill-child", *one.command]
    one.start()
    ((agent, _),) = children_of(one.process.pid)
    one.do("event", "-coalesce=false", "go")
    stage.wait("the agent adopts the orphans", lambda: (len(children_of(agent)) == 5, children_of(agent)), 10)
    expect_responses(one, ["late"], ["one"], {"one": "late\n"}, "a query while orphans exit", seconds=5)
    stage.wait("the orphans are reaped", lambda: (not children_of(agent), children_of(agent)), 10)


@check(40, EACH_KIND)
def agent_works_with_inherited_signal_mask(stage, kind):
    """If the agent inherits ignored or blocked signals, handlers still run and SIGINT still stops it."""
    one = stage.agent(kind, "one")
    one.command = ["env", "--ignore-signal=CHLD,INT,HUP,PIPE", "--block-signal=TERM,CHLD", *one.command]
    one.start()
    expect_responses(one, ["whoami"], ["one"], {"one": "i am one\n"}, "a query")
    one.signal(signal.SIGINT)
    one.expect_exit(0, 15)


@check(60, EACH_KIND)
def bind_mounted_files_are_updated(stage, kind):
    """The keyring and tags files can be updated when each is a separate bind mount, as in a container."""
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
    one = stage.agent(
        kind, "one", args=[f"-keyring-file={inside}/keys", f"-tags-file={inside}/tags", f"-snapshot={inside}/snapshot"]
    )
    settings = json.loads((one.directory / "config.json").read_text())
    del settings["tags"]
    (one.directory / "config.json").write_text(json.dumps(settings))
    one.command = ["unshare", "--mount", "sh", "-c", " && ".join([*mounts, 'exec "$@"']), "sh", *one.command]
    one.start()
    one.do("keys", "-install", fresh)
    one.do("tags", "-set", "role=web")
    expect_equal(
        sorted(json.loads((stage.directory / "volume/keys").read_text())), sorted([key, fresh]), "keys in the file"
    )
    expect_equal(json.loads((stage.directory / "volume/tags").read_text()), {"role": "web"}, "tags in the file")
    expect_equal(sorted(os.listdir(inside)), sorted(contents), "files in the directory")


@check(60)
def low_descriptor_limit_does_not_crash(stage):
    """With a low file descriptor limit, the agent either runs or exits with an error. It never crashes."""
    address = stage.addresses.take()
    for limit in range(4, 40):
        command = [
            "prlimit",
            f"--nofile={limit}",
            BINARIES["starling"],
            "agent",
            "-node=one",
            f"-bind={address}",
            f"-rpc-addr={address}:7373",
            "-event-handler=user=true",
        ]
        agent = stage.spawn(command, f"limit-{limit}")
        begun = time.monotonic()

        def runs():
            return time.monotonic() > begun + 0.7 and "will now stream in" in text_of(
                stage.directory / f"limit-{limit}"
            )

        while agent.poll() is None and not runs() and stage.remaining() > 0:
            time.sleep(0.02)
        if agent.poll() is None:
            agent.terminate()
            agent.wait(timeout=60)
        expect(
            agent.returncode in (1, 127),
            f"with {limit} descriptors the agent exited with status {agent.returncode}: "
            f"{text_of(stage.directory / f'limit-{limit}')[-300:]}",
        )
