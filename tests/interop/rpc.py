"""An RPC client with a persistent connection, to generate steady traffic without a process per request.

Implements only the parts of msgpack and of the protocol (protocol/serf section "RPC") that the checks use.
"""
import socket
import struct
import threading


def packed(value):
    """Encodes a value in old msgpack, where text and bytes are both raw. Agents of both kinds accept this."""
    if isinstance(value, bool):
        return b"\xc3" if value else b"\xc2"
    if isinstance(value, int):
        return struct.pack(">BQ", 0xCF, value)
    if isinstance(value, str):
        value = value.encode()
    if isinstance(value, bytes):
        if len(value) > 0xFFFF:
            return b"\xdb" + struct.pack(">I", len(value)) + value
        return struct.pack(">BH", 0xDA, len(value)) + value
    if isinstance(value, list):
        return struct.pack(">BH", 0xDC, len(value)) + b"".join(map(packed, value))
    return struct.pack(">BH", 0xDE, len(value)) + b"".join(packed(key) + packed(each) for key, each in value.items())


class Unpacker:
    """Decodes values from a binary file. Raises EOFError at the end of the file."""

    LENGTHS = {
        0xC4: ">B",
        0xC5: ">H",
        0xC6: ">I",
        0xD9: ">B",
        0xDA: ">H",
        0xDB: ">I",
        0xDC: ">H",
        0xDD: ">I",
        0xDE: ">H",
        0xDF: ">I",
    }
    NUMBERS = {
        0xCA: ">f",
        0xCB: ">d",
        0xCC: ">B",
        0xCD: ">H",
        0xCE: ">I",
        0xCF: ">Q",
        0xD0: ">b",
        0xD1: ">h",
        0xD2: ">i",
        0xD3: ">q",
    }

    def __init__(self, file):
        self._file = file

    def _take(self, count):
        taken = self._file.read(count) if count else b""
        if len(taken) != count:
            raise EOFError
        return taken

    def _number(self, form):
        return struct.unpack(form, self._take(struct.calcsize(form)))[0]

    def value(self):
        kind = self._take(1)[0]
        if kind <= 0x7F:
            return kind
        if kind >= 0xE0:
            return kind - 0x100
        if kind in (0xC0, 0xC2, 0xC3):
            return {0xC0: None, 0xC2: False, 0xC3: True}[kind]
        if kind in self.NUMBERS:
            return self._number(self.NUMBERS[kind])
        length = self._number(self.LENGTHS[kind]) if kind in self.LENGTHS else kind & (0x1F if kind >= 0xA0 else 0x0F)
        if kind <= 0x8F or kind in (0xDE, 0xDF):
            return {self.value(): self.value() for _ in range(length)}
        if kind <= 0x9F or kind in (0xDC, 0xDD):
            return [self.value() for _ in range(length)]
        text = self._take(length)
        return text.decode(errors="replace")


class Rpc:
    """One connection. A background thread reads the responses and appends their errors to `errors`."""

    def __init__(self, address, seconds=60):
        host, port = address.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)), timeout=seconds)
        self._socket.settimeout(None)
        self._sequence = 0
        self._lock = threading.Lock()
        self._queries = {}
        self._answered = threading.Condition()
        self._done = set()  # sequence numbers of requests that have a response
        self.errors = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        self.ask("handshake", {"Version": 1}, seconds)

    def send(self, command, body, on_record=None):
        """Sends a request without waiting and returns its sequence number. `on_record` receives each streamed record."""
        with self._lock:
            self._sequence += 1
            sequence = self._sequence
            if on_record:
                self._queries[sequence] = on_record
            self._socket.sendall(packed({"Command": command, "Seq": sequence}) + packed(body))
            return sequence

    def ask(self, command, body, seconds=60, on_record=None):
        """Sends a request and waits for its response."""
        sequence = self.send(command, body, on_record)
        with self._answered:
            if not self._answered.wait_for(lambda: sequence in self._done, seconds):
                raise TimeoutError(f"no response to {command} within {seconds} s")

    def stream(self, kinds, on_record):
        """Subscribes to events. Returns once the agent has confirmed, so `on_record` receives every later event."""
        self.ask("stream", {"Type": kinds}, on_record=on_record)

    def event(self, name, payload):
        self.send("event", {"Name": name, "Payload": payload, "Coalesce": False})

    def query(self, name, payload, timeout_seconds, on_record):
        self.send(
            "query",
            {
                "FilterNodes": [],
                "FilterTags": {},
                "RequestAck": True,
                "Timeout": int(timeout_seconds * 1e9),
                "Name": name,
                "Payload": payload,
            },
            on_record,
        )

    def _read(self):
        unpacker = Unpacker(self._socket.makefile("rb"))
        started = set()
        try:
            while True:
                header = unpacker.value()
                sequence = header["Seq"]
                if header["Error"]:
                    self.errors.append(header["Error"])
                if sequence in started:
                    self._queries[sequence](unpacker.value())
                elif sequence in self._queries:
                    started.add(sequence)
                with self._answered:
                    self._done.add(sequence)
                    self._answered.notify_all()
        except (EOFError, OSError):
            pass

    def close(self):
        """Closes the connection. Call only after all responses have arrived."""
        try:
            self._socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass
        self._socket.close()
        self._reader.join(timeout=10)
