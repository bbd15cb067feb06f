"""The agent's behavior at the limit of its member table."""
from harness import check, expect, expect_equal
from readiness import SERVFAIL, expect_readyz, get, resolve, serving


@check(60)
def full_table_is_reported(stage):
    seed = stage.started("starling", "seed", args=["-host-members=old:2"], handle="", profile="local")
    small = serving(stage, "small", "-members-max=4", join=[seed], profile="local")
    expect_readyz(stage, small, "ready")
    stage.started("starling", "new", join=[seed], handle="", profile="local")
    expect_readyz(stage, small, "limit reached: limit=members", 40)
    small.expect_logged('policy="New members are refused"; raise members_max')
    expect('{limit="members"} 0' not in get(small, "/metrics")[1], "the refusal was not counted")
    expect_equal(resolve(small, "new.node")[0], SERVFAIL, "the response code for the refused member")
