"""Servers for names, messages and files."""

import signal
import socket
import struct

from tests.recordings.recorder.host import CLIENT_NETWORK, Service, mount_disk, replace, shell, succeeds, write
from tests.recordings.recorder.program import TOPICS, USERS, Program


class NameServer(Program):
    """A server that clients ask for addresses."""

    def resolve(self, name: str) -> bool:
        labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.bind((self.address(), 0))
            client.settimeout(5)
            query = struct.pack(">6H", self.number() % 65536, 0x100, 1, 0, 0, 0) + labels + b"\0\0\1\0\1"
            client.sendto(query, (f"{CLIENT_NETWORK}.1", 53))
            return client.recv(512)[6:8] != b"\0\0"


class Dnsmasq(NameServer):
    name = "dnsmasq"
    packages = ["dnsmasq-base"]
    fault = "The upstream resolver is gone."
    harmless_event = "The resolver is restarted."

    def start(self) -> None:
        common = "dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv --no-hosts"
        self.upstream = Service(f"{common} --port=5353 --log-facility=- --local-ttl=30 --address=/example.com/192.0.2.7 "
                                "--address=/example.net/192.0.2.9 --address=/invalid/", None, 5353)
        self.log.follow("/var/log/dnsmasq.log")
        self.dnsmasq = Service(f"{common} --server=127.0.0.1#5353 --log-queries --log-facility=/var/log/dnsmasq.log", self.log, 53)

    def attempt(self) -> bool:
        return self.resolve(f"{self.random.choice(['www', 'cdn', 'api'])}.{self.topic()}.example.{self.random.choice(['com', 'net'])}")

    def make_noise(self) -> object:
        return self.resolve(f"{self.topic()}.invalid")

    def cause_fault(self) -> None:
        self.upstream.stop()

    def mend(self) -> None:
        self.upstream.start()

    def cause_harmless_event(self) -> None:
        self.dnsmasq.restart()


class Bind(NameServer):
    name = "bind9"
    packages = ["bind9"]
    fault = "The server is restarted with a mistake in the zone file, so the zone is not loaded."
    harmless_event = "The administrator adds eight records, and reloads after each."
    zone = "/etc/bind/db.example.org"

    def start(self) -> None:
        self.serial = 2024010101
        records = [f"@ SOA hub admin {self.serial} 7200 900 1209600 300", "@ NS hub", f"hub A {CLIENT_NETWORK}.1"]
        records += [f"{topic} CNAME hub" for topic in TOPICS]
        write(self.zone, "$TTL 300\n" + "\n".join(records) + "\n; end\n")
        write("/etc/bind/named.conf.options", 'options { directory "/var/cache/bind"; recursion no; dnssec-validation no; };\n')
        write("/etc/bind/named.conf.local", f'zone "example.org" {{ type primary; file "{self.zone}"; }};\n')
        shell("install -d -o bind /run/named")
        self.log.follow_syslog()
        self.named = Service("named -f -u bind", self.log, 53)

    def attempt(self) -> bool:
        return self.resolve(f"{self.topic()}.example.org")

    def make_noise(self) -> object:
        return self.resolve(self.random.choice([f"{self.user()}.example.org", "www.example.com"]))

    def edit_zone(self, old: str, new: str) -> None:
        replace(self.zone, old, new)
        replace(self.zone, str(self.serial), str(self.serial + 1))
        self.serial += 1

    def cause_fault(self) -> None:
        self.edit_zone("; end", "garden TXT verification\n; end")
        self.named.restart()

    def mend(self) -> None:
        self.edit_zone("garden TXT", "_verify.garden TXT")
        shell("rndc reload")

    def add_record(self) -> None:
        self.edit_zone("; end", f"host{self.number()} A {self.address()}\n; end")
        shell("rndc reload")

    def cause_harmless_event(self) -> None:
        self.repeat(self.add_record, 8, 6)


class Mosquitto(Program):
    name = "mosquitto"
    packages = ["mosquitto", "mosquitto-clients"]
    fault = "A new password file has replaced the old one, so no sensor can sign in."
    harmless_event = "One sensor retries a wrong password for eight minutes."
    passwords = "/etc/mosquitto/passwords"

    def start(self) -> None:
        shell(f"install -d -o mosquitto /run/mosquitto; mosquitto_passwd -c -b {self.passwords} sensors s3cret")
        write("/etc/mosquitto/conf.d/local.conf", f"listener 1883\npassword_file {self.passwords}\n")
        self.log.follow("/var/log/mosquitto/mosquitto.log")
        self.broker = Service("mosquitto -c /etc/mosquitto/mosquitto.conf", self.log, 1883)

    def publish(self, room: str, password: str, address: str) -> bool:
        return succeeds("mosquitto_pub", "-h", f"{CLIENT_NETWORK}.1", "-A", address, "-i", f"sensor-{room}", "-u", "sensors",
                        "-P", password, "-q", "1", "-t", f"house/{room}/temperature", "-m", str(self.number() % 30))

    def attempt(self) -> bool:
        return self.publish(self.topic(), "s3cret", self.address())

    def make_noise(self) -> object:
        if self.random.random() < 0.5:
            self.connect(1883).close()
            return None
        return self.publish(self.topic(), "secret", self.address())

    def cause_fault(self) -> None:
        shell(f"mosquitto_passwd -c -b {self.passwords} dashboard other")
        self.broker.process.send_signal(signal.SIGHUP)

    def mend(self) -> None:
        shell(f"mosquitto_passwd -b {self.passwords} sensors s3cret")
        self.broker.process.send_signal(signal.SIGHUP)

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.publish("cellar", "old-secret", f"{CLIENT_NETWORK}.77"), 96, 8)


class Rsync(Program):
    name = "rsyncd"
    packages = ["rsync"]
    fault = "The disk with the backups has become read-only."
    harmless_event = "One member uploads 120 files in two minutes."

    def start(self) -> None:
        mount_disk("/srv/backups", "nobody")
        write("/etc/rsyncd.secrets", "".join(f"{user}:s3cret\n" for user in USERS), 0o600)
        write("/etc/rsyncd.conf", """
            [backups]
            path = /srv/backups
            read only = no
            auth users = *
            secrets file = /etc/rsyncd.secrets
        """)
        self.log.follow_syslog()
        Service("rsync --daemon --no-detach", self.log, 873)

    def upload(self, user: str, password: str = "s3cret", module: str = "backups") -> bool:
        path = f"/tmp/{self.topic()}-{self.number()}.txt"
        write(path, "text " * (self.number() % 700))
        return succeeds("rsync", "-t", f"--address={CLIENT_NETWORK}.{20 + USERS.index(user)}", path,
                        f"{user}@files.example.org::{module}/{user}/", RSYNC_PASSWORD=password)

    def attempt(self) -> bool:
        return self.upload(self.user())

    def make_noise(self) -> object:
        return self.upload(self.user(), "secret", self.random.choice(["backups", "backup"]))

    def cause_fault(self) -> None:
        # The kernel refuses this while a file is being written.
        shell("until mount -o remount,ro /srv/backups; do sleep 0.1; done")

    def mend(self) -> None:
        shell("mount -o remount,rw /srv/backups")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.upload("greta"), 120, 2)
