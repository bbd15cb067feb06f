import contextlib
import sys

import starling

name, bind, seed, key = sys.argv[1:]
with starling.Node(node_name=name, bind=bind, start_join=seed, encrypt_key=key) as node:
    for member in node.members():
        print(member.name, flush=True)
    for event in node.events():
        match event:
            case starling.Query():
                with contextlib.suppress(starling.Error):
                    node.respond(event, "pong")
            case starling.NameLost():
                break
