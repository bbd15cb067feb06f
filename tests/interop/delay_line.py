"""A link with a constant delay, for kernels without netem. routed_network.py runs it inside the router's namespace.

    delay_line.py DEVICE DEVICE SECONDS

Creates two tun devices and copies packets between them. After SIGUSR1, each packet is delayed by SECONDS.
"""
import collections
import fcntl
import os
import select
import signal
import struct
import sys
import time

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def open_tun(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


def main():
    delay = 0.0

    def start_delaying(number, frame):
        nonlocal delay
        delay = float(sys.argv[3])

    signal.signal(signal.SIGUSR1, start_delaying)
    one, two = open_tun(sys.argv[1]), open_tun(sys.argv[2])
    queue = collections.deque()
    while True:
        timeout = max(0.0, queue[0][0] - time.monotonic()) if queue else None
        for device in select.select([one, two], [], [], timeout)[0]:
            queue.append((time.monotonic() + delay, two if device == one else one, os.read(device, 65536)))
        while queue and queue[0][0] <= time.monotonic():
            _, device, packet = queue.popleft()
            try:
                os.write(device, packet)
            except OSError:  # the device is not up yet
                pass


if __name__ == "__main__":
    main()
