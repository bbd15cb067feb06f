"""Queries across a one-way network failure, where only relays can deliver the response. Needs root."""
from answers import expect_responses
from harness import KINDS, Space, check, expect_equal

# Every combination of originator, responder and relay kinds that includes starling.
ROLES = {
    "-".join(kinds): kinds
    for kinds in ((originator, responder, relay) for originator in KINDS for responder in KINDS for relay in KINDS)
    if "starling" in kinds
}


class Switch:
    """One network namespace per agent, all on one bridge. Can drop the traffic from one agent to another."""

    def __init__(self, stage):
        self.stage = stage
        self.spaces = {}
        self.middle = Space(stage, "bridge")
        self.middle.ip("link add bridge type bridge")
        self.middle.ip("link set bridge up")

    def agent(self, kind, name, **options):
        """Returns a new agent in its own namespace, not yet started."""
        number = len(self.spaces) + 1
        space = self.spaces[name] = Space(self.stage, name)
        self.middle.cable_to(space, f"port-{number}", "eth0")
        self.middle.ip(f"link set port-{number} master bridge")
        space.ip(f"addr add 10.78.0.{number}/24 dev eth0")
        return self.stage.agent(
            kind, name, address=f"10.78.0.{number}", rpc="127.0.0.1:7373", prefix=space.prefix, **options
        )

    def started(self, kind, name, join=()):
        agent = self.agent(kind, name)
        agent.start(join)
        return agent

    def unplug(self, agent):
        self.middle.ip(f"link set port-{agent.address.split('.')[-1]} down")

    def plug_in(self, agent):
        self.middle.ip(f"link set port-{agent.address.split('.')[-1]} up")

    def lose(self, sender, receiver):
        """Drops all traffic from `sender` to `receiver` by directing it to an unused MAC address."""
        self.spaces[sender.name].ip(f"neigh replace {receiver.address} lladdr 02:00:00:00:00:99 dev eth0 nud permanent")


@check(60, ROLES)
def query_relayed_around_a_broken_path(stage, originator, responder, relay):
    """Traffic from the responder to the originator is dropped. The ack and the response arrive only with relays."""
    switch = Switch(stage)
    one = switch.started(originator, "one")
    two = switch.started(responder, "two", [one])
    others = [switch.started(relay, name, [one]) for name in ("three", "four")]
    stage.expect_all_alive([one, two, *others])
    switch.lose(two, one)
    # A relay factor of 3 selects all three other members, which makes the result deterministic.
    expect_responses(
        one, ["-node=two", "-relay-factor=3", "whoami"], ["two"], {"two": "i am two\n"}, "with relays", seconds=3
    )
    expect_responses(one, ["-node=two", "whoami"], [], {}, "without relays", seconds=3)
    # Indirect probes also bypass the broken path, so no member fails.
    for viewer in (one, two):
        states = {name: member["status"] for name, member in viewer.members().items()}
        expect_equal(set(states.values()), {"alive"}, f"member states at {viewer.name}")
    stage.wait(
        "a relay logs the relayed response",
        lambda: (any("Relaying response to addr" in agent.log() for agent in others), None),
        5,
    )
