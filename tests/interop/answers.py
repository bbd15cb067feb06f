"""Helpers that send a query and check its acks and responses."""
import collections
import json

from harness import Failure


def acks_and_responses(agent, *arguments, by=None):
    """Sends a query. Returns the sorted names of the members that acked, and the responses by name.

    A Serf agent closes a query's channels shortly before it ends the stream. In between it can read hundreds of acks and
    responses with an empty name. Serf's client prints them, so they are filtered out here; starling's client drops them.
    """
    result = json.loads(agent.do("query", "-format=json", *arguments, by=by))
    result = {key.lower(): value for key, value in result.items()}  # Serf's keys are capitalized
    acks, responses = result["acks"] or [], result["responses"] or {}
    if agent.kind == "serf" and (by or agent.kind) == "serf":
        acks = [name for name in acks if name]
        responses = {name: text for name, text in responses.items() if name}
    return sorted(acks), responses


def expect_responses(agent, arguments, acks, answers, what, seconds=1.5, by=None):
    """Expects a query to get exactly these acks and responses. `answers` is a dict from name to text, or a list of names.

    Gossip can miss a member and a busy member can respond late, so an incomplete result is retried with a longer timeout.
    An unexpected ack or response fails immediately.
    """
    for timeout in (seconds, 10, 30):
        seen_acks, seen = acks_and_responses(agent, f"-timeout={timeout * 1000:.0f}ms", *arguments, by=by)
        if isinstance(answers, dict):
            wrong = not seen.items() <= answers.items()
        else:
            seen, wrong = sorted(seen), not set(seen) <= set(answers)
        if (seen_acks, seen) == (sorted(acks), answers):
            return
        if wrong or collections.Counter(seen_acks) - collections.Counter(acks):
            break
    raise Failure(f"{what}: got acks {seen_acks} and responses {seen!r}, expected {sorted(acks)} and {answers!r}")
