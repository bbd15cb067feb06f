"""The agent's output with -log-json."""
import datetime
import json
import re
import signal

from harness import BINARIES, check, expect, expect_equal


def records(output):
    """Requires every line to be an hclog record. Returns (level, module, message) for each."""
    parsed = [json.loads(line) for line in output.splitlines()]
    for record in parsed:
        expect_equal(sorted(record), ["@level", "@message", "@module", "@timestamp"], "fields")
        datetime.datetime.strptime(record["@timestamp"], "%Y-%m-%dT%H:%M:%S.%f%z")
    return [(record["@level"], record["@module"], record["@message"]) for record in parsed]


@check(40)
def json_log_covers_all_output(stage):
    """Warnings, the banner, a hostile name, the metrics dump, reload and shutdown are JSON. Serf's monitor shows text."""
    agent = stage.started("starling", "one", args=["-log-json", "-role=web"])
    stage.agent("serf", args=[b'-node=evil"}\n{"\\\x1b\xff\xe2\x80\xa8'], handle=None).start([agent], wait=False)
    stage.spawn([BINARIES["serf"], "monitor", f"-rpc-addr={agent.rpc}"], "monitor")
    monitor = stage.directory / "monitor"
    stage.wait(
        "monitor prints text",
        lambda: (
            re.search(rb"(?m)^[\d/]+ [\d:]+ \[INFO] serf: EventMemberJoin: evil", monitor.read_bytes()),
            monitor.read_bytes(),
        ),
        10,
    )
    agent.signal(signal.SIGUSR1)
    agent.expect_logged("counter ")
    agent.signal(signal.SIGHUP)
    agent.expect_logged("Configuration unchanged")
    agent.signal(signal.SIGTERM)
    agent.expect_exit(1, 10)
    seen = records((stage.directory / agent.log_name).read_text(encoding="utf-8"))
    for level, module, start in (
        ("warn", "agent", "Deprecation warning"),
        ("info", "agent", "Node name: 'one'"),
        ("info", "serf", 'EventMemberJoin: evil"}'),
        ("info", "agent", "Caught signal: hangup"),
    ):
        expect(
            any(each[:2] == (level, module) and each[2].startswith(start) for each in seen), f"no record for {start}"
        )


@check(30)
def json_log_reports_startup_errors(stage):
    """An invalid flag, file, option or address ends the output with a record of level error."""
    path = stage.directory / "log.json"
    path.write_text('{"log_json": true}')
    for args in (
        ["-log-json", "-unknown"],
        ["-log-json", f"-config-file={path}.missing"],
        [f"-config-file={path}", "-profile=unknown"],
        [f"-config-file={path}", "-bind=127.0.0.1:99999"],
    ):
        done = stage.run([BINARIES["starling"], "agent", *args])
        expect_equal((done.returncode, records(done.stdout + done.stderr)[-1][0]), (1, "error"), f"result of {args}")
