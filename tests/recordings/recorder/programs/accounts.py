"""Servers at which members sign in."""

import signal
import ssl

from tests.recordings.recorder.host import CLIENT_NETWORK, Service, replace, shell, succeeds, write
from tests.recordings.recorder.program import USERS, Program


class OpenLdap(Program):
    name = "slapd"
    packages = ["slapd", "ldap-utils"]
    fault = "A stricter access rule also forbids the check of passwords, so nobody can sign in."
    harmless_event = "A clean-up script looks up 200 former members, who have no entry."
    people = "ou=people,dc=example,dc=org"

    def start(self) -> None:
        write("/srv/ldap/slapd.conf", """
            include /etc/ldap/schema/core.schema
            include /etc/ldap/schema/cosine.schema
            modulepath /usr/lib/ldap
            moduleload back_mdb
            loglevel stats
            database config
            rootdn cn=config
            rootpw s3cret
            database mdb
            suffix dc=example,dc=org
            directory /srv/ldap
            index objectClass,uid eq
            access to attrs=userPassword by self write by anonymous auth by * none
            access to * by * read
        """)
        entries = ["dn: dc=example,dc=org\nobjectClass: domain\n", f"dn: {self.people}\nobjectClass: organizationalUnit\n"]
        for user in USERS:
            entries.append(f"dn: uid={user},{self.people}\nobjectClass: account\nobjectClass: simpleSecurityObject\nuserPassword: s3cret\n")
        write("/srv/ldap/people.ldif", "\n".join(entries))
        shell("slapadd -f /srv/ldap/slapd.conf -l /srv/ldap/people.ldif")
        self.log.follow_syslog()
        Service("slapd -f /srv/ldap/slapd.conf -h ldap:///", self.log, 389)

    def look_up(self, user: str, *credentials: str) -> bool:
        return succeeds("ldapsearch", "-x", "-H", "ldap://db.example.org", *credentials, "-b", f"uid={user},{self.people}", "uid")

    def sign_in(self, password: str) -> bool:
        user = self.user()
        return self.look_up(user, "-D", f"uid={user},{self.people}", "-w", password)

    def attempt(self) -> bool:
        return self.sign_in("s3cret")

    def make_noise(self) -> object:
        return self.sign_in("secret")

    def set_password_access(self, rule: str) -> None:
        write("/srv/ldap/access.ldif", f"""
            dn: olcDatabase={{1}}mdb,cn=config
            changetype: modify
            replace: olcAccess
            olcAccess: to attrs=userPassword {rule}
            olcAccess: to * by * read
        """)
        shell("ldapmodify -x -H ldap://localhost -D cn=config -w s3cret -f /srv/ldap/access.ldif")

    def cause_fault(self) -> None:
        self.set_password_access("by self write by * none")

    def mend(self) -> None:
        self.set_password_access("by self write by anonymous auth by * none")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.look_up(f"{self.user()}{self.number() % 99}"), 200, 3)


class Dovecot(Program):
    name = "dovecot"
    packages = ["dovecot-imapd", "openssl"]
    fault = "A renewal installs the certificate of another host, so mail clients refuse it."
    harmless_event = "One phone retries an old password for several minutes."
    settings = "/etc/dovecot/dovecot.conf"

    def start(self) -> None:
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        shell("mkdir /srv/tls; useradd vmail; install -d -o vmail /srv/mail")
        for host in ["mail", "www"]:
            shell(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={host}.example.org "
                  f"-addext subjectAltName=DNS:{host}.example.org -keyout /srv/tls/{host}.key -out /srv/tls/{host}.crt 2>&1")
            self.tls.load_verify_locations(f"/srv/tls/{host}.crt")
        write("/etc/dovecot/users", "".join(f"{user}:{{PLAIN}}s3cret\n" for user in USERS))
        write(self.settings, """
            protocols = imap
            listen = *
            mail_location = maildir:~/Maildir
            ssl_cert = </srv/tls/mail.crt
            ssl_key = </srv/tls/mail.key
            passdb {
              driver = passwd-file
              args = /etc/dovecot/users
            }
            userdb {
              driver = static
              args = uid=vmail gid=vmail home=/srv/mail/%u
            }
        """)
        self.log.follow_syslog()
        self.dovecot = Service("dovecot -F", self.log, 993)

    def check_mail(self, user: str, password: str, source: str = "") -> bool:
        with self.tls.wrap_socket(self.connect(993, source), server_hostname="mail.example.org") as connection:
            connection.settimeout(30)
            answers = connection.makefile("rb")
            for command in [f"LOGIN {user} {password}", "SELECT INBOX", "LOGOUT"]:
                connection.sendall(f"a {command}\r\n".encode())
                status = next((line for line in answers if line.startswith(b"a ")), b"")
                if not status.startswith(b"a OK"):
                    return False
        return True

    def attempt(self) -> bool:
        return self.check_mail(self.user(), "s3cret")

    def make_noise(self) -> object:
        if self.random.random() < 0.4:
            self.connect(993).close()
            return None
        return self.check_mail(self.user(), "secret")

    def switch_certificate(self, old: str, new: str) -> None:
        replace(self.settings, f"/srv/tls/{old}.", f"/srv/tls/{new}.")
        self.dovecot.process.send_signal(signal.SIGHUP)

    def cause_fault(self) -> None:
        self.switch_certificate("mail", "www")

    def mend(self) -> None:
        self.switch_certificate("www", "mail")

    def cause_harmless_event(self) -> None:
        # The server delays each refusal by several seconds, which adds to the pauses.
        self.repeat(lambda: self.check_mail("hiro", "old-secret", f"{CLIENT_NETWORK}.77"), 18, 3)


class OpenSsh(Program):
    name = "sshd"
    packages = ["openssh-server", "openssh-client"]
    fault = "A recursive chmod makes the home folders writable for their groups, so no key is accepted."
    harmless_event = "The script of a former member tries to sign in 100 times in eight minutes."

    def start(self) -> None:
        shell("""
            mkdir /run/sshd
            for key in member other; do ssh-keygen -q -t ed25519 -N '' -C $key -f /srv/$key; done
            groupadd members
        """)
        for user in USERS:
            shell(f"useradd -m -g members -p '*' {user}; install -D -m 644 /srv/member.pub /home/{user}/.ssh/authorized_keys")
        write("/srv/client.conf", """
            BatchMode yes
            StrictHostKeyChecking accept-new
            UserKnownHostsFile /srv/known_hosts
            # The default key exchange needs several times the CPU.
            KexAlgorithms curve25519-sha256
        """)
        write("/etc/ssh/sshd_config.d/sftp.conf", "ForceCommand internal-sftp\n")
        write("/srv/upload.batch", "put /srv/member.pub notes.txt\n")
        self.log.follow_syslog()
        Service("/usr/sbin/sshd -D", self.log, 22)

    def upload(self, user: str, key: str, source: str = "") -> bool:
        return succeeds("sftp", "-F", "/srv/client.conf", "-i", f"/srv/{key}", "-o", f"BindAddress={source or self.address()}",
                        "-b", "/srv/upload.batch", f"{user}@files.example.org")

    def attempt(self) -> bool:
        return self.upload(self.user(), "member")

    def make_noise(self) -> object:
        return self.upload(self.random.choice([self.user(), self.user().title()]), "other")

    def cause_fault(self) -> None:
        shell("chmod -R g+w /home/*")

    def mend(self) -> None:
        shell("chmod -R g-w /home/*")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.upload("marta", "other", f"{CLIENT_NETWORK}.77"), 100, 8)
