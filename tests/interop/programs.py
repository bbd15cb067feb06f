"""Launches other programs that gossip with memberlist: Consul, Nomad and Alertmanager.

A constructor starts the process and returns once its HTTP API lists the member itself. It skips the check if the program is
not on the PATH. Each process listens only on its own address, with the program's default ports, and has update checks
disabled. The stage kills the process.

Common options:
  join      the programs to join
  address   the IPv4 address; by default, an unused loopback address
  space     a harness.Space to run in, which must have `address`
"""
import json
import shutil

from harness import Failure, needs


class Program:
    """One process. `gossip` is its gossip address as host:port."""

    binary, gossip_port, http_port = "", 0, 0

    def __init__(self, stage, name, address=None, space=None):
        needs(shutil.which(self.binary), f"{self.binary} is not installed (scripts/setup test)")
        self.stage, self.name = stage, name
        self.address = address or stage.addresses.take()
        self.gossip = f"{self.address}:{self.gossip_port}"
        self.prefix = space.prefix if space else []
        self.directory = stage.directory / name
        self.directory.mkdir(parents=True, exist_ok=True)
        self.arguments, self.process = [], None

    def start(self):
        """Starts the process, or restarts it after kill()."""
        self.process = self.stage.spawn([*self.prefix, self.binary, *self.arguments], f"{self.name}/log")

        def ready():
            if self.process.poll() is not None:
                raise Failure(
                    f"{self.name} exited with status {self.process.returncode} at startup: {self.log()[-400:]}"
                )
            return bool(self.members()), self.log()[-200:]

        self.stage.wait(f"{self.name} responds to HTTP", ready, 30)

    def kill(self):
        self.process.kill()
        self.process.wait(timeout=60)

    def log(self):
        return (self.directory / "log").read_text(errors="replace")

    def api(self, path, method="GET", body=None):
        """Sends `body` as JSON. Returns the decoded response, or None if it is empty or the request failed."""
        data = [] if body is None else ["--data", json.dumps(body)]
        done = self.stage.run(
            [
                *self.prefix,
                "curl",
                "-sf",
                "--noproxy",
                "*",
                "--max-time",
                "20",
                "-X",
                method,
                *data,
                f"http://{self.address}:{self.http_port}{path}",
            ]
        )
        return json.loads(done.stdout) if done.returncode == 0 and done.stdout.strip() else None

    def members(self):
        """Returns {name: {"status", "addr", "tags"}}, like harness.Agent.members(), or {} without a response."""
        raise NotImplementedError

    def _write_config(self, settings):
        path = self.directory / "config.json"
        path.write_text(json.dumps(settings))
        return path


class Consul(Program):
    """A Consul client or server. A server waits for `servers` servers before it elects a leader, and also gossips on `wan`."""

    binary, gossip_port, http_port = "consul", 8301, 8500
    STATUSES = ("none", "alive", "leaving", "left", "failed")

    def __init__(self, stage, name, *, server=False, servers=1, join=(), key=None, config=None, **place):
        super().__init__(stage, name, **place)
        self.wan = f"{self.address}:8302"
        self.keyring_file = self.directory / "data/serf/local.keyring"
        settings = {
            "node_name": name,
            "data_dir": str(self.directory / "data"),
            "bind_addr": self.address,
            "client_addr": self.address,
            "disable_update_check": True,
            "server": server,
            "retry_join": [other.gossip for other in join],
            "retry_interval": "1s",
        }
        if server:
            settings["bootstrap_expect"] = servers
        if key:
            settings["encrypt"] = key
        self.arguments = ["agent", f"-config-file={self._write_config(settings | (config or {}))}"]
        self.start()

    def members(self, wan=False):
        return {
            one["Name"]: {
                "status": self.STATUSES[one["Status"]],
                "addr": f"{one['Addr']}:{one['Port']}",
                "tags": one["Tags"],
            }
            for one in self.api("/v1/agent/members" + ("?wan=1" if wan else "")) or []
        }

    def health(self):
        """Returns the status of each node's serfHealth check, such as "passing" or "critical". Empty without a leader."""
        return {
            one["Node"]: one["Status"]
            for one in self.api("/v1/health/state/any") or []
            if one["CheckID"] == "serfHealth"
        }


class Nomad(Program):
    """A Nomad server, whose member name is NAME.global. Nomad clients do not gossip."""

    binary, gossip_port, http_port = "nomad", 4648, 4646

    def __init__(self, stage, name, *, servers=1, join=(), key=None, **place):
        super().__init__(stage, name, **place)
        self.keyring_file = self.directory / "data/server/serf.keyring"
        settings = {
            "name": name,
            "data_dir": str(self.directory / "data"),
            "bind_addr": self.address,
            "advertise": dict.fromkeys(("http", "rpc", "serf"), self.address),
            "disable_update_check": True,
            "consul": {"auto_advertise": False, "server_auto_join": False, "client_auto_join": False},
            "server": {"enabled": True, "bootstrap_expect": servers, "encrypt": key or ""},
        }
        self.arguments = [
            "agent",
            f"-config={self._write_config(settings)}",
            *(f"-join={other.gossip}" for other in join),
        ]
        self.start()

    def members(self):
        return {
            one["Name"]: {"status": one["Status"], "addr": f"{one['Addr']}:{one['Port']}", "tags": one["Tags"]}
            for one in (self.api("/v1/agent/members") or {}).get("Members", [])
        }


class Alertmanager(Program):
    """An Alertmanager. Its member name is random, and it lists only live members."""

    binary, gossip_port, http_port = "prometheus-alertmanager", 9094, 9093

    def __init__(self, stage, name, *, join=(), **place):
        super().__init__(stage, name, **place)
        config = self._write_config({"route": {"receiver": "none"}, "receivers": [{"name": "none"}]})
        self.arguments = [
            f"--config.file={config}",
            f"--storage.path={self.directory / 'data'}",
            f"--web.listen-address={self.address}:{self.http_port}",
            f"--cluster.listen-address={self.gossip}",
            *(f"--cluster.peer={other.gossip}" for other in join),
        ]
        self.start()

    def members(self):
        peers = (self.api("/api/v2/status") or {}).get("cluster", {}).get("peers", [])
        return {one["name"]: {"status": "alive", "addr": one["address"], "tags": {}} for one in peers}
