import asyncio
import contextlib
import sys

import starling


async def main(name: str, bind: str, seed: str, key: str) -> None:
    node = await starling.AsyncNode.start(node_name=name, bind=bind, start_join=seed, encrypt_key=key)
    async with node:
        for member in node.members():
            print(member.name, flush=True)
        async for event in node.events():
            match event:
                case starling.Query():
                    with contextlib.suppress(starling.Error):
                        await node.respond(event, "pong")
                case starling.NameLost():
                    break


asyncio.run(main(*sys.argv[1:]))
