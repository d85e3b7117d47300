"""Databases and their poolers."""

import contextlib
import glob
import socket
import time
from pathlib import Path
from typing import Any

from tests.recordings.recorder.host import Log, Service, fill_disk, free_disk, in_background, mount_disk, shell, wait_for_port, write
from tests.recordings.recorder.program import Program


def ask_redis(*words: str) -> bytes:
    """Sends a command, and returns the start of the answer."""
    with socket.create_connection(("127.0.0.1", 6379), 10) as connection:
        connection.sendall((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
        return connection.recv(4096)


class Redis(Program):
    name = "redis"
    packages = ["redis-server"]
    fault = "The disk is full, so snapshots fail and writes are refused."
    harmless_event = "The server is restarted."

    def start(self) -> None:
        mount_disk("/srv/redis", "root")
        self.redis = Service("redis-server --bind 127.0.0.1 --dir /srv/redis --save 60 1", self.log, 6379)

    def attempt(self) -> bool:
        return ask_redis("SET", f"session:{self.user()}", str(self.number())) == b"+OK\r\n"

    def make_noise(self) -> object:
        return ask_redis("LPUSH", f"session:{self.user()}")

    def cause_fault(self) -> None:
        fill_disk("/srv/redis")

    def mend(self) -> None:
        free_disk("/srv/redis")

    def cause_harmless_event(self) -> None:
        self.redis.restart()


class PostgresClient(Program):
    """An application that connects for each booking."""

    port = 5432

    def start_postgres(self, log: Log | None) -> None:
        """Starts the cluster that Debian's package has created."""
        self.version = Path(glob.glob("/etc/postgresql/*/main")[0]).parent.name
        if log:
            log.follow(f"/var/log/postgresql/postgresql-{self.version}-main.log")
        shell("install -d -o postgres /run/postgresql")
        self.control_postgres("start")
        self.administer("""create user booking password 's3cret';
                           create table bookings (id int primary key, member text, room text);
                           insert into bookings values (0, 'ada', 'kitchen');
                           grant all on bookings to booking""")

    def control_postgres(self, action: str) -> None:
        shell(f"pg_ctlcluster {self.version} main {action}")

    def administer(self, statements: str) -> None:
        shell(f'runuser -u postgres -- psql -c "{statements}"')

    def book(self, number: int, password: str = "s3cret") -> bool:
        import psycopg2

        try:
            connection = psycopg2.connect(host="127.0.0.1", port=self.port, user="booking", password=password, dbname="postgres",
                                          sslmode="disable", gssencmode="disable", connect_timeout=10)
            with contextlib.closing(connection), connection, connection.cursor() as cursor:
                cursor.execute("INSERT INTO bookings VALUES (%s, %s, %s)", (number, self.user(), self.topic()))
        except psycopg2.Error:
            return False
        return True

    def attempt(self) -> bool:
        return self.book(self.random.randrange(1, 2**31))

    def make_noise(self) -> object:
        return self.book(0, self.random.choice(["s3cret", "secret"]))


class Postgres(PostgresClient):
    name = "postgresql"
    packages = ["postgresql", "python3-psycopg2"]
    fault = "A migration takes away the application's rights on its table."
    harmless_event = "The administrator turns on the logging of connections and statements."

    def start(self) -> None:
        self.start_postgres(self.log)

    def cause_fault(self) -> None:
        self.administer("revoke all on bookings from booking")

    def mend(self) -> None:
        self.administer("grant all on bookings to booking")

    def cause_harmless_event(self) -> None:
        self.administer("alter system set log_connections = on")
        self.administer("alter system set log_statement = 'mod'")
        self.control_postgres("reload")


class PgBouncer(PostgresClient):
    name = "pgbouncer"
    packages = ["pgbouncer", "postgresql", "python3-psycopg2"]
    fault = "The database behind the pooler is stopped."
    harmless_event = "One client retries a wrong password for six minutes."
    port = 6432

    def start(self) -> None:
        self.start_postgres(None)
        write("/srv/pgbouncer/users.txt", '"booking" "s3cret"\n')
        write("/srv/pgbouncer/pgbouncer.ini", """
            [databases]
            postgres = host=127.0.0.1 port=5432
            [pgbouncer]
            listen_addr = 127.0.0.1
            auth_type = md5
            auth_file = /srv/pgbouncer/users.txt
        """)
        Service("pgbouncer -u postgres /srv/pgbouncer/pgbouncer.ini", self.log)
        wait_for_port(self.port)

    def cause_fault(self) -> None:
        self.control_postgres("stop")

    def mend(self) -> None:
        self.control_postgres("start")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.book(0, "old-secret"), 72, 6)


class MariaDb(Program):
    name = "mariadb"
    packages = ["mariadb-server", "python3-pymysql"]
    fault = "A second application leaks connections until the server has none left."
    harmless_event = "The server is restarted."

    def start(self) -> None:
        import pymysql

        self.client_errors = (*self.client_errors, pymysql.Error)
        shell("install -d -o mysql /run/mysqld")
        self.server = Service("mariadbd --user mysql", self.log, 3306)
        shell("""mariadb -e "create database forum;
                             create table forum.posts (id int auto_increment primary key, member text, topic text);
                             grant all on forum.* to forum@localhost identified by 's3cret';
                             grant select on forum.* to reports@localhost identified by 's3cret'" """)

    def sign_in(self, user: str, password: str = "s3cret") -> Any:
        import pymysql

        return pymysql.connect(host="127.0.0.1", user=user, password=password, database="forum", autocommit=True, read_timeout=20)

    def attempt(self) -> bool:
        with self.sign_in("forum") as connection, connection.cursor() as cursor:
            return cursor.execute("INSERT INTO posts (member, topic) VALUES (%s, %s)", (self.user(), self.topic())) == 1

    def make_noise(self) -> object:
        # With the right password, the client goes away without closing its session.
        return self.sign_in("forum", self.random.choice(["s3cret", "secret"]))

    def leak_connections(self) -> None:
        connections = []
        while self.is_leaking:
            try:
                connections.append(self.sign_in("reports"))
            except self.client_errors:
                time.sleep(self.minute_seconds / 2)

    def cause_fault(self) -> None:
        self.is_leaking = True
        self.leak = in_background(self.leak_connections)

    def mend(self) -> None:
        self.is_leaking = False
        self.leak.join()

    def cause_harmless_event(self) -> None:
        self.server.restart()
