#!/usr/bin/env python3
"""Checks that the example joins an agent that starts later, receives the event "stop", and leaves.

    member_test.py STARLING MEMBER
"""
import random
import subprocess
import sys
import time

starling, member = sys.argv[1:]
net = f"127.{random.randint(2, 250)}.{random.randint(0, 250)}"
agent_address, rpc = f"{net}.1", f"-rpc-addr={net}.1:7373"


def until(condition, what):
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(f"timed out after two minutes waiting until {what}")
        time.sleep(0.1)


def command(*words):
    return subprocess.run(
        [starling, words[0], rpc, *words[1:]], capture_output=True, text=True, timeout=30, check=False
    ).stdout


agent = None
example = subprocess.Popen([member, "lamp", f"{net}.2", agent_address], stdout=subprocess.PIPE, text=True)
try:
    time.sleep(1.5)  # the first join fails, so the example must retry
    agent = subprocess.Popen(
        [starling, "agent", "-node=agent", f"-bind={agent_address}", rpc], stdout=subprocess.DEVNULL
    )
    until(lambda: "agent" in command("members"), "the agent responds")
    until(lambda: "lamp" in command("members", "-status=alive"), "the example is a member")
    command("event", "-coalesce=false", "stop")
    output = example.communicate(timeout=60)[0].splitlines()
    until(lambda: "lamp" in command("members", "-status=left"), "the example has left")
    if example.returncode != 0 or not {"member-join lamp", "member-join agent", "event stop"} <= set(output):
        sys.exit(f"status {example.returncode}, output {output}")
finally:
    for process in (agent, example):
        if process is not None:
            process.kill()
            process.wait()
