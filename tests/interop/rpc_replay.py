"""Replays recorded exchanges between Serf clients and Serf agents against starling agents.

tests/vectors/serf-rpc.json holds the recordings. The requests go to agents configured like the recorded ones. The responses must
match the recording: the same objects in the same order, the same str and bytes types, and the connection closed at the same point.
DIFFERENCES lists every allowed difference with its reason. An unused entry fails the check.
"""
import json
import re
import socket
import threading
import time

from harness import ROOT, check, expect, expect_equal
from packed import pack, unpack_all

TIMING_DEPENDENT = "depends on the gossip in flight; starling peers do not queue user events"
# (exchange regex, path regex, reason). A path is SEQ.NUMBER.header|body followed by keys, separated by dots.
DIFFERENCES = [
    (
        r".*",
        r"body\.runtime\.(version|goroutines|max_procs|cpu_count|arch)$",
        "a different program on a different machine",
    ),
    (r".*", r"body\.starling$", "a section that only starling has"),
    (r".*", r"body\.serf\.(member|event|query)_time$", "Lamport times depend on earlier activity"),
    (r".*", r"body\.serf\.(intent|query)_queue$", TIMING_DEPENDENT),
    (r".*", r"body\.LTime$", "a Lamport time"),
    (r".*", r"body\.Coord\.(Adjustment|Error|Height|Vec\.\d+)$", "measured"),
    (r"monitor", r"body\.Log$", "timestamps, and starling's own log lines"),
    (r"monitor", r"^4\.\d+\.(header|body)$", "the number of lines before the stop depends on timing"),
]
# Structs are encoded with a fixed key order. These fields are Go maps, whose order is undefined.
MAPS = re.compile(r"(^|\.)(Tags|Messages|Keys|runtime|serf|agent|tags|event_handlers|starling)$")

EXCHANGES = json.loads((ROOT / "tests/vectors/serf-rpc.json").read_text())["exchanges"]
USED = set()
# The recorded clients allowed queries as little as 0.5 s, so an agent that pauses briefly would lose its ack. Explicit
# timeouts are replaced with this one, the default of a small cluster.
QUERY_NANOSECONDS = 3_200_000_000
RECORDED_TIMEOUT = re.compile(rb"(?<=\xa7Timeout)[\xce\xd2].{4}", re.DOTALL)


def label(exchange):
    return exchange["name"] + ("@head" if exchange["server"].startswith("HEAD") else "")


def named(name):
    return next(exchange for exchange in EXCHANGES if label(exchange) == name)


class AddressMap:
    """Translates recorded addresses to the addresses of this run, as text and as bytes."""

    def __init__(self, addresses):
        self.texts = addresses
        self.octets = {socket.inet_aton(old): socket.inet_aton(new) for old, new in addresses.items()}

    def translated(self, value):
        if isinstance(value, str):
            for old, new in self.texts.items():
                value = re.sub(re.escape(old) + r"(?!\d)", new, value)
            return value
        if isinstance(value, bytes):
            return self.octets.get(value, value)
        if isinstance(value, list):
            return [self.translated(item) for item in value]
        if isinstance(value, dict):
            return {self.translated(key): self.translated(item) for key, item in value.items()}
        return value

    def translated_bytes(self, data):
        """Translates encoded values. Returns `data` unchanged if it contains no recorded address."""
        try:
            values, rest = unpack_all(data)
        except KeyError:  # deliberately invalid msgpack
            return data
        translated = [self.translated(value) for value in values]
        return data if translated == values else b"".join(map(pack, translated)) + rest


class Connection:
    def __init__(self, agent):
        host, port = agent.rpc.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        self.data = b""
        self.ended = False

    def send(self, data):
        self.socket.settimeout(60)
        self.socket.sendall(RECORDED_TIMEOUT.sub(lambda _: pack(QUERY_NANOSECONDS), data))

    def read(self, enough, seconds):
        """Reads until enough(values) is true, the connection closes or `seconds` pass. Returns the buffered values."""
        deadline = time.monotonic() + seconds
        while not enough(unpack_all(self.data)[0]) and not self.ended:
            self.socket.settimeout(max(0.01, deadline - time.monotonic()))
            try:
                more = self.socket.recv(1 << 16)
            except TimeoutError:
                break
            except ConnectionResetError:
                more = b""
            self.ended = not more
            self.data += more
            if time.monotonic() > deadline:
                break
        return unpack_all(self.data)[0]

    def take(self):
        values, self.data = unpack_all(self.data)
        return values

    def close(self):
        self.socket.close()


def is_header(value):
    return isinstance(value, dict) and set(value) == {"Error", "Seq"}


def responses(values):
    """Groups responses by sequence number: {sequence: [(header, body or None)]}."""
    grouped = {}
    last = None
    for value in values:
        if is_header(value):
            last = grouped.setdefault(value["Seq"], [])
            last.append([value, None])
        else:
            last[-1][1] = value
    for rows in grouped.values():
        # Acks arrive in any order, but before the final record.
        rows.sort(key=lambda row: row[1].get("From", "") if row[1] and row[1].get("Type") == "ack" else "~")
    return grouped


def in_order(value):
    """Sorts a member list, whose order is undefined."""
    if isinstance(value, dict) and "Members" in value:
        return value | {"Members": sorted(value["Members"], key=lambda member: member["Name"])}
    return value


def differences(path, expected, seen):
    if type(expected) is not type(seen):
        yield path, expected, seen
    elif isinstance(expected, dict):
        if not MAPS.search(path) and not path.endswith("body") and list(expected) != list(seen):
            yield path + " (keys)", list(expected), list(seen)
        for key in {**expected, **seen}:
            if key not in expected or key not in seen:
                yield f"{path}.{key}", expected.get(key), seen.get(key)
            else:
                yield from differences(f"{path}.{key}", expected[key], seen[key])
    elif isinstance(expected, list):
        if len(expected) != len(seen):
            yield path, expected, seen
        for i, (one, two) in enumerate(zip(expected, seen)):
            yield from differences(f"{path}.{i}", one, two)
    elif expected != seen:
        yield path, expected, seen


def compare(exchange, expected, seen):
    name = label(exchange)
    expected, seen = responses(expected), responses(seen)
    expect_equal(sorted(seen), sorted(expected), f"{name}: sequence numbers of the responses")
    for sequence, rows in expected.items():
        found = []
        pairs = [*rows, *[[None, None]] * (len(seen[sequence]) - len(rows))]
        others = [*seen[sequence], *[[None, None]] * (len(rows) - len(seen[sequence]))]
        for i, (one, two) in enumerate(zip(pairs, others)):
            for part, a, b in (("header", one[0], two[0]), ("body", one[1], two[1])):
                found += differences(f"{sequence}.{i}.{part}", in_order(a), in_order(b))
        for path, one, two in found:
            rule = next(
                (
                    i
                    for i, (which, where, _) in enumerate(DIFFERENCES)
                    if re.search(which, name) and re.search(where, path)
                ),
                None,
            )
            expect(rule is not None, f"{name}, {path}: got {two!r}, recorded {one!r}")
            USED.add(rule)


def recorded_bytes(part):
    if "hex" in part:
        return bytes.fromhex(part["hex"])

    def value_of(decoded):
        if isinstance(decoded, dict):
            return (
                bytes.fromhex(decoded["_bin_hex"])
                if "_bin_hex" in decoded
                else {key: value_of(item) for key, item in decoded.items()}
            )
        return [value_of(item) for item in decoded] if isinstance(decoded, list) else decoded

    return pack(value_of(part["decoded"]))


def replay_cli(exchange, agent, address_map, during=None):
    """Replays a CLI exchange, waiting for each response before the next request."""
    connection = Connection(agent)
    requests = []
    for part in exchange["request"]:
        if "Command" in part["decoded"]:
            requests.append([part["decoded"]["Seq"], b""])
        requests[-1][1] += recorded_bytes(part)
    expected = [
        address_map.translated(value) for part in exchange["response"] for value in unpack_all(recorded_bytes(part))[0]
    ]
    counts = {sequence: len(rows) for sequence, rows in responses(expected).items()}
    has_body = [bool(rows[-1][1]) for rows in responses(expected).values()]
    for sequence, request in requests:
        if during and during[0] == sequence:
            during[1](connection)
        connection.send(address_map.translated_bytes(request))

        def enough(values, sequence=sequence):
            return len(responses(values).get(sequence, [])) >= min(1, counts.get(sequence, 0)) and sequence in counts

        connection.read(enough, 60 if sequence in counts else 8)

    def all_received(values):
        rows = responses(values)
        return all(len(rows.get(sequence, [])) >= count for sequence, count in counts.items()) and (
            not any(has_body) or not is_header(values[-1]) or is_header(expected[-1])
        )

    connection.read(all_received, 8 if "monitor(" in exchange["name"] else 60)  # a monitor may have fewer lines
    connection.read(lambda values: False, 0.15)  # catch unexpected extra responses
    compare(exchange, expected, connection.take())
    connection.close()


def replay_raw(exchange, agent, address_map, before=None):
    """Replays a raw exchange step by step. `before` maps a step index to a function to call before that step."""
    connection = Connection(agent)
    expected, seen = [], []
    for number, step in enumerate(exchange["steps"]):
        if before and number in before:
            before[number]()
        data = bytes.fromhex(step["hex"])
        if step["dir"] == "client->server":
            connection.send(address_map.translated_bytes(data))
            continue
        values = [address_map.translated(value) for value in unpack_all(data)[0]]
        closes = step.get("connection_closed_by_server", False)
        if values:
            connection.read(lambda received: len(received) >= len(values), 60)
        if closes:
            connection.read(lambda received: False, 60)
            expect(connection.ended, f"{label(exchange)}: the connection was not closed")
        expected += values
        seen += connection.take()
        expect_equal(
            len(seen),
            len(expected),
            f"{label(exchange)}: objects after step {number}; seen {seen[-3:]}, recorded {expected[-3:]}",
        )
    if not connection.ended:
        connection.read(lambda received: False, 0.15)
        expect(
            not connection.data and not connection.ended,
            f"{label(exchange)}: unexpected data or close after the last step",
        )
    compare(exchange, expected, seen)
    connection.close()


def replay(name, agent, address_map, **options):
    exchange = named(name)
    (replay_raw if "steps" in exchange else replay_cli)(exchange, agent, address_map, **options)
    return name


def cluster(stage, addresses, members, **options):
    """Starts agents with these names and tags. Returns the agents and the AddressMap for the recorded `addresses`."""
    agents = []
    for name, tags in members.items():
        agents.append(stage.started("starling", name, tags=tags, join=agents[:1], handle="", **options))
    stage.expect_all_alive(agents)
    return agents, AddressMap(
        {old: agent.address for old, agent in zip(addresses, agents)} | {"127.77.9.99": stage.addresses.take()}
    )


def replay_streams(prefix, suffix, agent, address_map):
    """One connection streams the events and the query that another sends. The last response follows the query's deadline."""
    driver, events_streamed = {}, threading.Event()

    def drive():
        try:
            # In the recording, the query follows the coalesced event, which was emitted a second after the other event.
            replay(
                f"{prefix}__driver_connection{suffix}", agent, address_map, before={6: lambda: events_streamed.wait(60)}
            )
        except Exception as error:  # re-raised in the check's thread
            driver["error"] = error

    thread = threading.Thread(target=drive)

    def finish():
        thread.join(timeout=120)

    steps = named(prefix + suffix)["steps"]
    request_steps = [i for i, step in enumerate(steps) if step["dir"] == "client->server"]
    events_step = request_steps[1] + 2
    replay(
        prefix + suffix,
        agent,
        address_map,
        before={events_step: thread.start, events_step + 1: events_streamed.set, request_steps[-1]: finish},
    )
    if "error" in driver:
        raise driver["error"]
    return [prefix + suffix, f"{prefix}__driver_connection{suffix}"]


def replay_plain(stage):
    members = {"a": {"role": "web", "dc": "east", "k": "v"}, "b": {"role": "db"}, "c": {}}
    agents, address_map = cluster(stage, ["127.77.0.11", "127.77.0.12", "127.77.0.13"], members)
    done = []
    for other in agents[1:]:

        def known(other=other):
            result = agents[0].cli("rtt", agents[0].name, other.name)
            return result.returncode == 0, result.stdout

        stage.wait(f"the coordinate of {other.name} is known", known, 15)
    for exchange in EXCHANGES:
        name = label(exchange)
        if name in DONE_ELSEWHERE or name.endswith("@head"):
            continue
        if name == "raw:stream_all":
            done += replay_streams("raw:stream_all", "", agents[0], address_map)
        elif name != "raw:stream_all__driver_connection":
            done.append(replay(name, agents[0], address_map))
            if name == "cli:tags":
                agents[0].do("tags", "-set", "role=web", "-set", "dc=east", "-delete", "x")
    return done


def replay_head(stage):
    listed = unpack_all(bytes.fromhex(named("cli:members@head")["response_stream_hex"]))[0][2]["Members"]
    tags = {member["Name"]: member["Tags"] for member in listed}
    agents, address_map = cluster(
        stage, ["127.77.1.11", "127.77.1.12", "127.77.1.13"], {name: tags[name] for name in ("ha", "hb", "hc")}
    )
    done = []
    for exchange in EXCHANGES:
        name = label(exchange)
        if not name.endswith("@head"):
            continue
        if name == "raw:stream_all@head":
            done += replay_streams("raw:stream_all", "@head", agents[0], address_map)
        elif name == "raw:stream_member_update@head":

            def change():
                agents[0].do("tags", "-set", "k=v", "-set", "role=api", "-delete", "dc")

            done.append(replay(name, agents[0], address_map, before={4: change}))
        elif name == "raw:get_coordinate@head":
            done.append(replay(name, agents[0], address_map))
        elif name != "raw:stream_all__driver_connection@head":
            done.append(replay(name, agents[0], address_map))
    return done


def replay_members(stage):
    """One stream receives joins, a leave, a prune and further leaves, the last of which is the agent's own."""
    addresses = {f"127.77.14.{i}": stage.addresses.take() for i in (1, 2, 3)}
    address_map = AddressMap(addresses)
    one, two, three = (
        stage.agent("starling", name, tags=tags, address=address, handle="")
        for (name, tags), address in zip(
            (("ra", {"role": "web"}), ("rb", {"role": "db"}), ("rd", {})), addresses.values()
        )
    )
    one.start()
    one.expect_logged("Received event: member-join")  # the agent's own join, which is not in the recording
    done = []

    def join():
        two.start()
        three.start()
        one.do("join", two.address, three.address)  # only joins within one second are coalesced, as in the recording

    def leave_two():
        stage.expect_all_alive([one, two, three])
        two.do("leave")

    def prune():
        one.do("force-leave", "-prune", "rb")

    def leave_three():
        three.do("leave")

    def leave_one():
        done.append(replay("raw:header_fields_persist", one, address_map))
        done.append(replay("raw:leave", one, address_map))

    done.append(
        replay(
            "raw:stream_member_events",
            one,
            address_map,
            before={4: join, 5: leave_two, 6: prune, 7: leave_three, 8: leave_one},
        )
    )
    one.expect_exit(0, 10)
    return done


def replay_keys(stage):
    keys = ["ZmVkY2JhOTg3NjU0MzIxMA==", "MDEyMzQ1Njc4OWFiY2RlZg=="]
    agents = []
    for name in ("k1", "k2"):
        ring = stage.directory / f"{name}.keys"
        ring.write_text(json.dumps(keys[::-1]))
        agents.append(stage.started("starling", name, join=agents[:1], handle="", args=[f"-keyring-file={ring}"]))
    stage.expect_all_alive(agents)
    return [replay(name, agents[0], AddressMap({})) for name in KEYS]


def replay_auth(stage):
    agent = stage.agent(
        "starling",
        "auth1",
        tags={"role": "x"},
        config={"rpc_auth": "sekret"},
        handle="",
        args=["-event-handler=query:who=echo hi"],
    )
    agent.start(wait=False)
    stage.wait("the agent responds", lambda: (agent.cli("members", "-rpc-auth=sekret").returncode == 0, None), 20)
    address_map = AddressMap({"127.77.4.1": agent.address})
    agent.expect_logged("Received event: member-join")

    def send_query(connection):
        agent.do("query", "-rpc-auth=sekret", "-timeout=500ms", "who", "pay")
        connection.read(lambda values: any("ID" in value for value in values), 60)

    done = []
    for name in AUTH:
        done.append(replay(name, agent, address_map, **({"during": (5, send_query)} if "monitor(" in name else {})))
    agent.expect_exit(0, 10)
    return done


KEYS = [
    "cli:keys_list_ok",
    "cli:keys_install_ok",
    "cli:keys_use_ok",
    "cli:keys_use_missing",
    "cli:keys_remove_ok",
    "cli:keys_remove_absent",
    "cli:info_enc",
]
AUTH = [
    "cli:auth_wrong",
    "cli:auth_ok",
    "cli:auth_none_leave",
    "cli:monitor_bad",
    "cli:monitor(shortened)",
    "cli:leave_auth",
]
MEMBERS = ["raw:header_fields_persist", "raw:leave", "raw:stream_member_events"]
DONE_ELSEWHERE = {*KEYS, *AUTH, *MEMBERS}


@check(150)
def rpc_replay(stage):
    """Replays all recorded exchanges in five clusters configured like the recorded ones."""
    done = []
    for part in (replay_plain, replay_head, replay_members, replay_keys, replay_auth):
        done += part(stage)
    expect_equal(sorted(done), sorted(map(label, EXCHANGES)), "exchanges replayed")
    unused = [
        DIFFERENCES[i][1] for i in range(len(DIFFERENCES)) if i not in USED and DIFFERENCES[i][2] != TIMING_DEPENDENT
    ]
    expect(not unused, f"unused entries in DIFFERENCES: {unused}")
