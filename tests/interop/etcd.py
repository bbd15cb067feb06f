"""A real etcd cluster with TLS, client certificates and authentication, for the sequencer's journal."""
import os
import shutil
import subprocess

from harness import expect, needs

USER, PASSWORD, PREFIX = "starling", "correct-horse-battery", "/starling"


class Etcd:
    """Starts the servers, by default three. `hosts` lists (address, command prefix for a network namespace).

    The user USER can access only the keys under PREFIX. Pass `config` or `flags` to a sequencer.
    """

    def __init__(self, stage, hosts=None):
        needs(
            shutil.which("etcd") and shutil.which("etcdctl"),
            "etcd is not installed (packages etcd-server and etcd-client)",
        )
        self.stage = stage
        self.hosts = hosts or [(stage.addresses.take(), []) for _ in range(3)]
        self.directory = stage.directory / "etcd"
        self.directory.mkdir()
        self._certify("ca")
        self._certify("server", "subjectAltName=" + ",".join(f"IP:{address}" for address, _ in self.hosts))
        for user in ("root", USER):
            self._certify(user, "extendedKeyUsage=clientAuth")
        (self.directory / "password").write_text(PASSWORD + "\n")
        self.processes = [None] * len(self.hosts)
        for number in range(len(self.hosts)):
            self.start(number)
        self.leader()
        for command in (
            f"user add root:{PASSWORD}",
            "user grant-role root root",
            f"user add {USER}:{PASSWORD}",
            "role add journal",
            f"role grant-permission journal --prefix readwrite {PREFIX}/",
            f"user grant-role {USER} journal",
            "auth enable",
        ):
            done = self.ctl(*command.split())
            expect(done.returncode == 0, f"etcdctl {command}: {done.stderr}")

    @property
    def journal(self):
        """The value of -journal."""
        return "etcd:" + ",".join(f"https://{address}:2379" for address, _ in self.hosts)

    @property
    def config(self):
        """The journal's keys for an agent's configuration file."""
        files = {
            "ca_file": "ca.pem",
            "cert_file": f"{USER}.pem",
            "key_file": f"{USER}.key",
            "password_file": "password",
        }
        return {
            "journal": self.journal,
            "etcd_user": USER,
            **{f"etcd_{key}": str(self.directory / name) for key, name in files.items()},
        }

    @property
    def flags(self):
        """`config` as command-line flags."""
        return [f"-{key.replace('_', '-')}={value}" for key, value in self.config.items()]

    def start(self, number):
        address, prefix = self.hosts[number]
        cluster = ",".join(f"e{other}=http://{host}:2380" for other, (host, _) in enumerate(self.hosts))
        self.processes[number] = self.stage.spawn(
            [
                *prefix,
                "etcd",
                f"--name=e{number}",
                "--bcrypt-cost=4",  # a login would otherwise take 100 ms of a shared CPU
                f"--data-dir={self.stage.directory}/etcd-{number}",
                f"--initial-cluster={cluster}",
                f"--listen-client-urls=https://{address}:2379",
                f"--advertise-client-urls=https://{address}:2379",
                f"--listen-peer-urls=http://{address}:2380",
                f"--initial-advertise-peer-urls=http://{address}:2380",
                f"--cert-file={self.directory}/server.pem",
                f"--key-file={self.directory}/server.key",
                f"--trusted-ca-file={self.directory}/ca.pem",
                "--client-cert-auth",
            ],
            f"etcd-{number}.log",
        )

    def kill(self, number):
        self.processes[number].kill()
        self.processes[number].wait(timeout=60)

    def signal(self, number, what):
        self.processes[number].send_signal(what)

    def ctl(self, *arguments, server=0):
        """Runs etcdctl as root, in the server's namespace. Returns the completed process."""
        address, prefix = self.hosts[server]
        return subprocess.run(
            [
                *prefix,
                "etcdctl",
                f"--endpoints=https://{address}:2379",
                f"--cacert={self.directory}/ca.pem",
                f"--cert={self.directory}/root.pem",
                f"--key={self.directory}/root.key",
                *arguments,
            ],
            env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"},
            capture_output=True,
            text=True,
            errors="replace",
            timeout=30,
        )

    def leader(self):
        """Waits for a Raft leader and returns its index."""
        found = []

        def has_leader():
            for number, process in enumerate(self.processes):
                if process.poll() is None and not found:
                    fields = self.ctl("--command-timeout=1s", "endpoint", "status", server=number).stdout.split(", ")
                    found.extend([number] if fields[4:5] == ["true"] else [])
            return bool(found), "no server reports itself as leader"

        self.stage.wait("the etcd servers have a leader", has_leader, 30)
        return found[0]

    def _certify(self, name, extension=None):
        """Creates NAME.key and NAME.pem. Without an extension, the certificate is the authority's."""
        signed = (
            ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext", extension]
            if extension
            else []
        )
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                f"/CN={name}",
                "-keyout",
                f"{name}.key",
                "-out",
                f"{name}.pem",
                *signed,
            ],
            cwd=self.directory,
            check=True,
            capture_output=True,
        )
