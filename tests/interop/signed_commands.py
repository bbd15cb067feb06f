"""Checks docs/guides/signed-commands.md against a key holder that has no policy."""
import base64
import concurrent.futures
import hashlib
import json
import re
import select
import signal
import socket
import struct
import time
import types
import urllib.request

from clocks import Clock
from harness import BINARIES, check, expect, expect_equal, new_key
from incarnations import alive, engine_info, left, send


def key_pair(stage):
    pair = json.loads(stage.run([BINARIES["starling"], "keygen", "-sign", "-format=json"]).stdout)
    return pair["private_key"], pair["public_key"]


def expect_denial(agent, text, action):
    """Runs `action`, and waits until the agent has logged a further denial that contains `text`."""
    line = "Command denied by policy: " + text
    before = agent.log().count(line)

    def logged():  # the log is rate limited, so the action may need a repetition
        action()
        return agent.log().count(line) > before, agent.log_tail()

    agent.stage.wait(f"{agent.name} denies {text}", logged, 10)


def serve_entry(agents, key, writer, timestamp, value):
    """Invites each agent to a pull, and responds with one entry; see docs/protocol/starling.md."""
    entry = bytes([len(key)]) + key + bytes([len(writer)]) + writer + struct.pack(">QH", timestamp, len(value)) + value
    for agent in agents:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as peer:
            peer.connect((agent.address, 7946))

            def request(message):  # an agent ignores an invitation during another pull
                for _ in range(100):
                    peer.send(message)
                    if select.select([peer], [], [], 0.2)[0] and (response := peer.recv(2000))[10] == message[10] + 2:
                        return response
                expect(False, f"{agent.name} does not respond")

            frame, summary = bytes([84, 0, 0, 0, 0, 5]), struct.pack(">BQQ", 6, 1, 0)
            frame += request(frame + bytes([0, 0, 0, 0, 16]) + summary)[1:5]
            pull = request(frame + bytes([19]) + summary)[10:15]
            peer.send(frame + pull + bytes([3]) + bytes(8) + entry)


def openssl_event(stage, secret, public, name, payload):
    """Signs an event as docs/protocol/signed-commands.md specifies, and returns the file with its payload."""
    key, message, out = (stage.directory / file for file in ("key.der", "message", "signed"))
    key.write_bytes(bytes.fromhex("302e020100300506032b657004220420") + base64.b64decode(secret))
    now = time.time_ns() // 1000
    validity = struct.pack(">QQQ", now, now + 600_000_000, 1)
    parts = b"".join(struct.pack(">Q", len(part)) + part for part in (b"prod", name, b""))
    parts += struct.pack(">Q", len(payload)) + (hashlib.sha256(payload).digest() if len(payload) > 65536 else payload)
    message.write_bytes(b"starling signed command 1\1" + validity + parts)
    stage.run(["openssl", "pkeyutl", "-sign", "-rawin", "-keyform", "DER", "-inkey", key, "-in", message, "-out", out])
    out.write_bytes(b"\xc1SG1" + base64.b64decode(public)[:4] + validity + out.read_bytes() + payload)
    return out


@check(30)
def signed_write_replaces_the_entry_of_a_fast_client(stage):
    secret, public = key_pair(stage)
    policy, key_file = stage.directory / "policy", stage.directory / "ci.key"
    key_file.write_text(secret + "\n")
    policy.write_text(f"key ci {public}\nallow ci kv *\n")
    agent = stage.started("starling", "a", key=new_key(), config={"policy_file": str(policy)})
    fast, sign = types.SimpleNamespace(directory=stage.directory, environment={}), f"-sign-key={key_file}"
    Clock(fast, "+25")
    for key, writes in ("value", [("set", "value", "fast")]), ("gone", [("set", "gone", "fast"), ("delete", "gone")]):
        for write in writes:
            done = agent.cli("kv", sign, *write, environment=fast.environment)
            expect(done.returncode == 0, str(done))
        entry = json.loads(agent.do("kv", sign, "-format=json", "set", key, "later"))
        expect(entry["id"] / 1e6 > time.time() + 5, f"the write does not follow a future entry: {entry}")
        expect_equal(agent.do("kv", "get", key).strip(), "later", "the value")


@check(30)
def concurrent_signed_writes_of_one_key_succeed(stage):
    secret, public = key_pair(stage)
    policy, key_file = stage.directory / "policy", stage.directory / "ci.key"
    key_file.write_text(secret + "\n")
    policy.write_text(f"key ci {public}\nallow ci kv *\n")
    agent = stage.started("starling", "a", key=new_key(), config={"policy_file": str(policy)})
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda number: agent.do("kv", f"-sign-key={key_file}", "set", "k", str(number)), range(80)))


@check(40)
def policy_admits_only_signed_commands(stage):
    secret, public = key_pair(stage)
    policy, key_file, handled = (stage.directory / file for file in ("policy", "ci.key", "handled"))
    key_file.write_text(secret + "\n")
    handled.touch()
    policy.write_text(f"domain prod\nkey ci {public}\nallow ci event deploy\nallow ci query ask\nallow ci keys *\n")
    sign, key = (f"-sign-key={key_file}", "-sign-domain=prod"), new_key()
    agent = stage.started(
        "starling",
        "a",
        key=key,
        config={"policy_file": str(policy)},
        args=[f'-event-handler=user,query=echo "$STARLING_SIGNER:$(cat)" >>{handled}'],
    )
    address, token = stage.addresses.take(), stage.directory / "token"
    token.write_text("token")
    thief = stage.started(
        "starling",
        "thief",
        key=key,
        join=[agent],
        address=address,
        config={"http_addr": f"{address}:7380", "http_auth_file": str(token)},
    )
    stage.expect_all_alive([agent, thief])
    expected = []

    def admitted(payload, via, *command):
        if via:
            via.do(*command)
        else:
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(*command, timeout=30).close()
        expected.append("ci:" + payload)
        stage.wait(
            f"the handler receives {payload}", lambda: ((seen := handled.read_text().split()) == expected, seen), 10
        )

    def denied(via, *command):
        before = int(engine_info(agent)["commands_denied"])
        done = via.cli(*command)
        stage.wait(f"{command} is denied", lambda: (int(engine_info(agent)["commands_denied"]) > before, done), 10)
        expect(via is thief or (done.returncode != 0 and "denied by policy" in done.stdout + done.stderr), str(done))

    event, query = ("event", "-coalesce=false"), ("query", "-timeout=1s")
    file = openssl_event(stage, secret, public, b"deploy", b"openssl")
    recorded, body = f"-file={file}", {"name": "deploy", "payload_base64": base64.b64encode(file.read_bytes()).decode()}
    admitted(
        "openssl",
        None,
        urllib.request.Request(
            f"http://{address}:7380/v1/event",
            json.dumps(body).encode(),
            {"Authorization": "Bearer token", "Content-Type": "application/json"},
        ),
    )
    for via in agent, thief:
        denied(via, *event, recorded, "deploy")
        denied(via, *event, "deploy", "forged")
        denied(via, *event, *sign, "reboot", "forged")
        denied(via, *query, "ask", "forged")
        denied(via, "keys", "-install", new_key())
        denied(via, "keys", "-list")
    denied(thief, "event", "-order=fifo", "deploy", "forged")
    admitted("event", agent, *event, *sign, "deploy", "event")
    admitted("query", agent, *query, *sign, "ask", "query")
    admitted("filtered", thief, *query, *sign, "-node=a", "ask", "filtered")
    expect_equal(engine_info(agent)["keys"], 1, "keys after unsigned changes")
    agent.cli("keys", *sign, "-install", new_key())  # the member without a policy reports an error
    expect_equal(engine_info(agent)["keys"], 2, "keys after a signed change")
    expect(f"{key}  [2/2]" in agent.do("keys", *sign, "-list"), "a signed list lacks the key")

    policy.write_text("\nnonsense\n")
    checked = stage.run([BINARIES["starling"], "config", "check", agent.directory / "config.json"])
    expect("policy_file: line 2" in checked.stderr, checked.stderr)
    agent.signal(signal.SIGHUP)
    agent.expect_logged("Policy reload failed")
    admitted("kept", agent, *event, *sign, "deploy", "kept")
    policy.write_text("")
    agent.signal(signal.SIGHUP)
    agent.expect_logged("Policy reloaded")
    denied(thief, *event, *sign, "deploy", "revoked")


@check(90)
def policy_limits_a_key_holder(stage):
    """Runs the attacks of the table in docs/concepts/security.md; the check above covers the keyring.

    The cluster has no encryption, so that this process is a key holder.
    """
    (secret, public), (sequencer_secret, sequencer_public) = key_pair(stage), key_pair(stage)
    policy, key_file, handled, store = (stage.directory / file for file in ("policy", "shop.key", "handled", "kv"))
    key_file.write_text(secret)
    handled.touch()
    rules = f"key shop {public}\nallow shop kv *\nallow shop topic billing\nallow shop event charge\nkey s {sequencer_public}\n"
    policy.write_text(rules)
    sign, config = f"-sign-key={key_file}", {"policy_file": str(policy)}
    sequencer = stage.started(
        "starling",
        "sequencer",
        tags={"role": "db"},
        config=config
        | {"sequencer": "bill", "sequencer_key": sequencer_secret, "journal": str(stage.directory / "journal")},
    )
    shop = stage.started(
        "starling",
        "shop",
        [sequencer],
        tags={"role": "db"},
        config=config | {"kv_file": str(store)},
        args=[f'-event-handler=ordered:billing=echo "$STARLING_SIGNER:$(cat)" >>{handled}'],
    )
    lax = stage.directory / "lax"
    lax.write_text(
        rules + "allow s sequencer *\n" + "".join(f"allow unsigned {right} *\n" for right in ("kv", "topic", "event"))
    )
    thief = stage.started("starling", "thief", [sequencer], config={"policy_file": str(lax)})
    agents = [sequencer, shop]
    stage.expect_all_alive([*agents, thief])

    # A reload admits a sequencer whose tags were denied.
    shop.expect_logged('kind=sequencer name="sequencer"', 20)
    policy.write_text(rules + "allow s sequencer bill\n")
    for agent in agents:
        agent.signal(signal.SIGHUP)
        agent.expect_logged("Policy reloaded")

    # Forged membership updates have no effect, but the attacker can still offer a service itself.
    before, highest = shop.members(), 2**32 - 1
    for victim in agents:
        send(
            agents,
            left(victim.name, highest),
            alive(victim.name, stage.addresses.take(), highest),
            alive(victim.name, victim.address, highest),
        )
    for agent in agents:
        stage.wait("all are rejected", lambda: ((seen := engine_info(agent)["incarnations_rejected"]) == 6, seen), 10)
    expect_equal(shop.members(), before, "the members after forged updates")
    thief.do("tags", "-set", "role=db")
    stage.wait("the thief is a database", lambda: ("thief" in shop.members("-tag", "role=db"), None), 10)

    total = ("event", "-order=total", "-topic=billing", "-timeout=14s")
    shop.do(*total, sign, "-id=first", "charge", "1")
    forged = thief.cli(*total, "charge", "99999")
    expect("see the log of the sequencer" in forged.stdout + forged.stderr, str(forged))
    expect("duplicate" in thief.do(*total, sign, "-id=first", "charge", "1"), "a repeated event was sequenced")
    expect_denial(shop, "kind=topic", lambda: thief.do("event", "-order=fifo", "-topic=billing", "charge", "99999"))
    proof = before["sequencer"]["tags"]["sequencer_proof"]
    expect_denial(
        shop,
        'kind=sequencer name="thief"',
        lambda: thief.do(
            "tags", "-set", "sequencer=billing", "-set", f"sequencer_proof={proof}", "-set", f"n={time.time()}"
        ),
    )
    shop.do(*total, sign, "charge", "2")

    def expect_value(agent, key, value):
        stage.wait(
            f"{key} is {value!r}", lambda: ((seen := agent.cli("kv", "get", key).stdout.strip()) == value, seen), 20
        )

    def saved_entry():
        return re.search(rb"(?s)(signed:.{172})(.{8})\x00\x03old", store.read_bytes() if store.exists() else b"")

    shop.do("kv", sign, "set", "price", "old")
    stage.wait("the entry is saved", lambda: (saved_entry(), None), 10)
    writer, timestamp = saved_entry()[1], int.from_bytes(saved_entry()[2], "big")
    for key in "price", "gone":
        shop.do("kv", sign, "set", key, "new")
    expect_value(sequencer, "gone", "new")
    sequencer.do("kv", sign, "delete", "gone")
    expect_value(shop, "gone", "")
    serve_entry(agents, b"price", writer, timestamp, b"old")
    serve_entry(agents, b"price", b"shop", 2**62, b"forged")
    for name, reason in (writer, "the signature is invalid"), (b"shop", "a signature is required"):
        expect_denial(
            shop,
            f'kind=kv name="price" reason={reason}',
            lambda: serve_entry(agents, b"price", name, time.time_ns() // 1000, b"old"),
        )
    expect_denial(shop, 'kind=kv name="planted"', lambda: thief.do("kv", "set", "planted", "x"))

    thief.kill()
    stage.expect_status(agents, "thief", "failed", 40)
    shop.do(*total, sign, "charge", "3")
    stage.wait(
        "only signed events are handled",
        lambda: ((seen := handled.read_text().split()) == ["shop:1", "shop:2", "shop:3"], seen),
        10,
    )

    # A new member verifies the store and the history.
    late = stage.started("starling", "late", [sequencer], config=config)
    history = late.do("follow", "-after=oldest", "-count=3", "-format=json", "billing")
    expect_equal([json.loads(line)["payload"] for line in history.splitlines()], ["1", "2", "3"], "the history")
    for agent in *agents, late:
        expect_value(agent, "price", "new")
        expect_equal(
            [row["key"] for row in json.loads(agent.do("kv", "-format=json", "list"))["entries"]], ["price"], "the keys"
        )

    # The file is verified too.
    shop.do("leave")
    shop.expect_exit(0, 15)
    for text, value in (rules, "new"), ("", ""):
        policy.write_text(text)
        alone = stage.started("starling", config=config | {"kv_file": str(store)})
        expect_value(alone, "price", value)
        alone.kill()
