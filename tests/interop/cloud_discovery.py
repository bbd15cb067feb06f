"""Join entries of the form exec=COMMAND, and the validation of join entries."""
import json
import pathlib
import signal

from harness import BINARIES, check, expect, expect_equal


@check(40)
def discovery_command_runs_at_each_attempt(stage):
    """The command first fails, then prints nothing, then prints two unconnected agents. It always logs to stderr."""
    seeds = [stage.started("serf"), stage.started("starling")]
    listing = stage.directory / "instances"
    agent = stage.started(
        "starling",
        config={
            "retry_join": [f"exec=echo '[DEBUG] region' >&2; cat '{listing}'"],
            "retry_interval": "1s",
            "disable_auto_rejoin": True,
        },
    )
    agent.expect_logged('command failed: exit status 1: stderr="[DEBUG] region')
    listing.touch()
    agent.expect_logged("command printed no addresses")
    listing.write_text(f"{seeds[0].address}\t{seeds[1].address}:7946\n")
    stage.expect_all_alive([*seeds, agent])


@check(30)
def client_cannot_supply_discovery_command(stage):
    """A command in an RPC request does not run."""
    marker = stage.directory / "marker"
    done = stage.started("starling").cli("join", f"exec=touch '{marker}'")
    expect("allowed only in" in done.stderr, done.stderr)
    expect(not marker.exists(), "the agent ran a client's command")


@check(30)
def hung_discovery_command_ends_with_agent(stage):
    """The agent serves clients while a command runs, and kills the command on exit."""
    pid = stage.directory / "pid"
    pid.touch()
    agent = stage.started(
        "starling", config={"retry_join": [f"exec=echo $$ > '{pid}'; exec sleep 120"], "disable_auto_rejoin": True}
    )
    stage.wait("the command starts", lambda: (pid.read_text().endswith("\n"), agent.log_tail()), 10)
    status = pathlib.Path(f"/proc/{int(pid.read_text())}/status")
    agent.do("info")
    expect(status.exists(), "the agent responded only after the command had ended")
    agent.signal(signal.SIGINT)
    agent.expect_exit(0, 10)

    def ended():
        try:
            return "zombie" in status.read_text(), status
        except (FileNotFoundError, ProcessLookupError):  # the process was reaped before or during the read
            return True, None

    stage.wait("the command ends", ended, 5)


@check(30)
def cloud_provider_entry_is_rejected(stage):
    """`config check` and the agent name the replacement, without printing credentials."""
    path = stage.directory / "cloud.json"
    for key in ("retry_join", "start_join"):
        path.write_text(json.dumps({key: ["provider=aws tag_key=a tag_value=b secret_access_key=hunter/2"]}))
        for command in (["config", "check"], ["agent", f"-bind={stage.addresses.take()}", "-config-file"]):
            done = stage.run([BINARIES["starling"], *command, path])
            expect_equal(done.returncode, 1, f"exit status of {command[0]}")
            expect(key in done.stderr and "exec=discover -q addrs provider=aws" in done.stderr, done.stderr)
            expect("hunter" not in done.stderr, "the error contains the secret")
