"""A member on the Python package under remote control. member_kinds.py describes the protocol.

    library_member.py CONTROL_FD [KEY=VALUE | kv | ordering]...
"""
import contextlib
import os
import socket
import sys
import threading

import starling


def leave_and_exit(node):
    status = 1
    try:
        node.leave()
        status = 0
    finally:
        os._exit(status)


def run_command(node, words):
    """Returns the rows of the reply, or None."""
    match words:
        case ["members"]:
            return [(member.name, member.address, member.state.name.lower()) for member in node.members()]
        case ["join", seed]:
            node.join(seed)
        case ["quit"]:
            threading.Thread(target=leave_and_exit, args=[node]).start()
        case ["ready"]:
            node.check_ready()
        case ["counters"]:
            return node.counters().items()
        case ["explain", name]:
            return node.explain(name).items()
        case ["tag", key, value]:
            node.set_tags({key: value})
        case ["keys", "0"]:
            return node.list_keys().items()
        case ["keys", operation, key]:
            (node.install_key, node.use_key, node.remove_key)[int(operation) - 1](key)
        case ["query", tag, pattern]:
            result = node.query("whoami", tags={tag: pattern}, timeout=1, acks=True)
            return [
                *(("ack", name) for name in result.acks),
                *(("response", name, payload.decode()) for name, payload in result.responses.items()),
            ]
        case ["set", key, value]:
            node.kv_set(key, value)
        case ["delete", key]:
            node.kv_delete(key)
        case ["entries"]:
            return [(key, value.decode()) for key, value in node.kv_list().items()]
        case ["publish", payload]:
            node.publish("charge", payload, order=starling.Order.TOTAL, topic="bill", timeout=30)
        case ["burst", count]:
            for number in range(int(count)):
                node.broadcast(node.name, f"{number:<400}")
        case _:
            sys.exit(f"unknown command: {words}")
    return None


def handle_events(node):
    for event in node.events():
        match event:
            case starling.Query():
                with contextlib.suppress(starling.TimedOutError):
                    node.respond(event, f"i am {node.name}")
            case starling.UserEvent(name, payload):
                print("user", name, payload[:20].decode())
            case starling.NameConflict():
                print("name claimed")
            case starling.NameLost():
                print("name lost")
                os._exit(0)
            case _:
                print(event)


def main():
    sys.stdout.reconfigure(line_buffering=True)
    control = socket.socket(fileno=int(sys.argv[1]))
    options = {}
    for key, equals, value in (argument.partition("=") for argument in sys.argv[2:]):
        options[key] = [*options.get(key, []), value] if equals else True
    node = starling.Node(**options)
    threading.Thread(target=handle_events, args=[node], daemon=True).start()
    while line := control.recv(256):
        try:
            rows = run_command(node, line.decode().split()) or []
            reply = "".join(" ".join(map(str, row)) + "\n" for row in rows) + "ok"
        except starling.Error as error:
            reply = f"error {error}"
        control.send(reply.encode())


if __name__ == "__main__":
    main()
