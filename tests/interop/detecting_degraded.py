"""Failure detection on degraded networks and after mass failures. Needs root.

The checks run the scenarios of scripts/bench once, without retries. Their bounds separate heartbeat detection from
SWIM, which needs at least 10 s for the loss of a third; they are not performance figures.
"""
import re

import degraded_scenarios as scenarios
from detecting import Logs, names_of, others, time_to_return
from harness import Failure, check, expect, expect_equal
from routed_network import both_ways

PROMPT_SECONDS = 6
# Loss and broken paths may delay detection until SWIM's longest suspicion timeout.
LATE_SECONDS = 45


def expect_accurate(trial):
    """Expects no false failure, and that each detection and recovery ended within its limit. Returns the measured times."""
    expect_equal(trial.false_failures(), {}, "false failures by member")
    for label, seconds in trial.seconds.items():
        expect(seconds is not None, f"{label}: not at all members within {trial.limits[label]:g} s")
    return ", ".join(f"{label} after {seconds:.2f} s" for label, seconds in trial.seconds.items())


def new_trial(stage, fault_seconds=0, limit_seconds=PROMPT_SECONDS):
    return scenarios.Trial(stage, "starling", fault_seconds, limit_seconds)


@check(60)
def detect_killed_majority_and_its_restart(stage):
    """Six of nine processes are killed, which leaves no majority. Each is promptly marked failed, and alive after its restart."""
    trial = new_trial(stage)
    agents = trial.start(9)
    victims = agents[3:]
    trial.kill(victims)
    measured = expect_accurate(trial)
    logs = Logs(agents)
    for victim in victims:
        victim.kill()
    stage.wait(
        "the ports of the victims are free", lambda: (not any(listens(victim) for victim in victims), "still bound"), 10
    )
    back = time_to_return(agents, victims, lambda: [victim.start(join=agents[:1], wait=False) for victim in victims])
    stage.expect_all_alive(agents)
    logs.expect_failed_only(names_of(victims))
    return f"{measured}, recovered after {back:.1f} s"


def listens(agent):
    """Returns whether the agent's namespace has a bound socket. The kernel closes the sockets of an io_uring asynchronously."""
    return bool(agent.stage.run([*agent.prefix, "ss", "-Hltun"]).stdout.strip())


@check(60)
def detect_others_tolerates_serf_member_without_udp(stage):
    """Under -detect-others, a Serf member that only TCP reaches is never marked failed."""
    trial = new_trial(stage, 12, LATE_SECONDS)
    scenarios.udp_blocked_to_serf(trial)
    return expect_accurate(trial)


@check(60)
def detect_killed_gateway_by_liveness_connection(stage):
    """A liveness connection reveals the exit of an agent whose hosted members have no detection time."""
    trial = new_trial(stage)
    gateway = scenarios.killed_gateway(trial)
    measured = expect_accurate(trial)

    def explained():
        texts = [agent.do("explain", gateway.name) for agent in trial.agents]
        return any("process exited" in text for text in texts), texts[0]

    stage.extra_timeout = 0
    stage.wait(f"an agent explains that the process of {gateway.name} exited", explained, PROMPT_SECONDS)
    return measured


def observers_of(agent):
    found = re.search(r"observers: (.*)", agent.do("explain", agent.name))
    return found[1].split(", ") if found else []


def paths_degraded(agent):
    text = agent.stage.run([*agent.prefix, "curl", "-sS", "--noproxy", "*", "http://127.0.0.1:7380/metrics"]).stdout
    found = re.search(r"^starling_paths_degraded(?:\{.*\})? (\S+)", text, re.MULTILINE)
    if not found:
        raise Failure(f"/metrics of {agent.name} has no starling_paths_degraded: {text[:100]!r}")
    return float(found[1])


@check(60)
def detect_shows_member_without_direct_path_as_degraded(stage):
    """A member that its observers reach only through other members stays alive, and is reported as degraded."""
    trial = new_trial(stage)
    trial.add(7, flags=[f"-detect={scenarios.DETECT}", "-http-addr=127.0.0.1:7380"])
    agents = trial.start()
    member = agents[-1]
    names = observers_of(member)
    observers = [agent for agent in agents if agent.name in names]
    expect(0 < len(observers) < len(agents) - 1, f"unexpected observers of {member.name}: {names}")
    trial.inject(both_ways(observers, [member]))
    trial.hold(8)
    expect_accurate(trial)
    for observer in observers:
        stage.wait(f"{observer.name} counts a degraded path", lambda: (paths_degraded(observer) > 0, 0), 5)
    for agent in others(agents, member):

        def explained():
            text = agent.do("explain", member.name)
            return "degraded" in text, text

        stage.wait(f"{agent.name} explains that {member.name} is degraded", explained, 5)
    expect_accurate(trial)
