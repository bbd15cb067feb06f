"""The TCP programs of bench/links/run: `sink ADDRESS`, `transfer ADDRESS` and `jetstream ADDRESS SECONDS`."""
import json
import socket
import sys
import time

PORT = 5001


def sink(address):
    connection = socket.create_server((address, PORT)).accept()[0]
    while connection.recv(1 << 22):
        time.sleep(0.005)


def transfer(address):
    connection = socket.create_connection((address, PORT))
    while True:
        connection.sendall(bytes(1 << 20))


def jetstream(address, seconds):
    """Prints the acknowledged publications of 1 KB per second, with 4,096 outstanding."""
    connection = socket.create_connection((address, 4222))
    stream = json.dumps({"name": "load", "subjects": ["load"], "storage": "file"})
    connection.sendall(
        f'CONNECT {{"verbose":false}}\r\nSUB ack 1\r\nPUB $JS.API.STREAM.CREATE.load ack {len(stream)}\r\n{stream}\r\n'.encode()
    )
    lines = connection.makefile("rb")
    next(line for line in lines if b"stream_create_response" in line)
    batch = (b"PUB load ack 1000\r\n" + bytes(1000) + b"\r\n") * 64
    started, sent, acked = time.monotonic(), 0, 0
    while (publishes := time.monotonic() < started + float(seconds)) or acked < sent:
        if publishes and sent < acked + 4096:
            connection.sendall(batch)
            sent += 64
        else:
            acked += b'"seq"' in next(lines)
    print(acked / (time.monotonic() - started))


globals()[sys.argv[1]](*sys.argv[2:])
