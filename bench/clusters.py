"""Clusters on this machine, to measure them side by side: Chronik and Apache Kafka, both with their defaults."""
import base64, contextlib, glob, json, os, re, shutil, signal, socket, subprocess, sys, time, uuid

NODES = (1, 2, 3)
KAFKA = "4.4.0"
MIRROR_MAKER = "4.3.1"  # the release whose MirrorMaker the tests use
LOG4J = "2.24.3"


class Cluster:
    """Processes that run from start() to stop(), or for a with block. addresses is what a client connects to first. With certs, a folder
    made by chronikctl cert, all connections use TLS."""

    name = ""
    segments = ""  # pattern of the files that hold the records in the end

    def __init__(self, work, base, certs=None, nodes=NODES):
        self.nodes = nodes
        self.certs = certs and os.path.abspath(certs)
        if certs:
            self.name += "-TLS"
        self.work, self.base, self.processes, self.commands = os.path.join(work, self.name), base, {}, {}
        self.addresses = ",".join(f"127.0.0.1:{base + n}" for n in self.nodes)

    def __enter__(self):
        try:
            self.start()
            self.wait()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self):
        os.makedirs(self.work)
        for n in self.nodes:
            self.add(n)

    def evict(self):
        """Removes the files of the nodes from the page cache."""
        os.sync()
        for path, _, files in os.walk(self.work):
            for name in files:
                with contextlib.suppress(OSError), open(os.path.join(path, name), "rb") as f:  # sockets, and files that were just deleted
                    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def launch(self, n, command):
        self.commands[n] = command
        with open(os.path.join(self.work, f"node{n}.log"), "ab") as log:
            self.processes[n] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        with open(self.pid_file(n), "w") as f:
            f.write(str(self.processes[n].pid))

    def pid_file(self, n):
        return os.path.join(self.work, f"node{n}.pid")

    def revive(self):
        """Starts the nodes again that have ended."""
        for n, p in list(self.processes.items()):
            if p.poll() is not None:
                self.launch(n, self.commands[n])
        self.wait()

    def wait(self, seconds=120):
        """Waits until each node accepts connections of clients."""
        deadline = time.monotonic() + seconds
        for n in self.nodes:
            while True:
                if self.processes[n].poll() is not None or time.monotonic() > deadline:
                    with open(os.path.join(self.work, f"node{n}.log"), errors="replace") as log:
                        sys.exit(f"{self.name}: node {n} did not start:\n" + "".join(log.readlines()[-20:]))
                try:
                    socket.create_connection(("127.0.0.1", self.base + n), 1).close()
                    break
                except OSError:
                    time.sleep(0.2)

    def stop(self):
        for p in self.processes.values():
            if p.poll() is None:
                p.send_signal(signal.SIGTERM)
        for p in self.processes.values():
            try:
                p.wait(30)
            except subprocess.TimeoutExpired:
                p.kill()
                p.wait()
        shutil.rmtree(self.work, ignore_errors=True)

    def cpu(self):
        """Returns the processor time that the nodes have used, in seconds."""
        total = 0
        for p in self.processes.values():
            with open(f"/proc/{p.pid}/stat") as f:
                fields = f.read().rsplit(")", 1)[1].split()
            total += int(fields[11]) + int(fields[12])
        return total / os.sysconf("SC_CLK_TCK")

    def proc(self, file, field):
        """Returns a number of /proc/PID/FILE for each node."""
        numbers = []
        for p in self.processes.values():
            with open(f"/proc/{p.pid}/{file}") as f:
                numbers.append(next(int(line.split()[1]) for line in f if line.startswith(field + ":")))
        return numbers

    def segment_bytes(self):
        """Returns the disk space that the segments of all nodes take."""
        total = 0
        for path in glob.glob(os.path.join(glob.escape(self.work), self.segments), recursive=True):
            with contextlib.suppress(FileNotFoundError):  # just deleted
                total += os.stat(path).st_blocks * 512
        return total


class Chronik(Cluster):
    name = "Chronik"
    segments = "data*/topics/**/*.log"
    PORTS = {"kafka": 0, "wal": 10, "raft": 20}

    def __init__(self, work, base, binaries, certs=None, nodes=NODES):
        super().__init__(work, base, certs, nodes)
        self.server = os.path.join(os.path.abspath(binaries), "chronik-server")

    def address(self, n, kind):
        return f"127.0.0.1:{self.base + self.PORTS[kind] + n}"

    def ports(self, n, kinds=tuple(PORTS)):
        return "".join(f'{kind} = "{self.address(n, kind)}"\n' for kind in kinds)

    def peer_ports(self, n):
        """Returns the addresses at which the other nodes reach a node."""
        return self.ports(n)

    def add(self, n):
        """Starts a node. Unless it is one of the first nodes, it waits for chronikctl cluster add-node."""
        config = os.path.join(self.work, f"node{n}.toml")
        with open(config, "w") as f:
            own = self.ports(n, ("wal", "raft")) if self.certs else self.ports(n)
            f.write(f'node_id = {n}\ndata_dir = "{self.work}/data{n}"\nhttp = "off"\n[bind]\n{own}')
            f.writelines(f"[[peers]]\nid = {p}\n{self.peer_ports(p)}" for p in self.nodes)
            if self.certs:
                f.write(f'[tls]\nca = "{self.certs}/ca.crt"\ncert = "{self.certs}/node{n}.crt"\nkey = "{self.certs}/node{n}.key"\n'
                        f'[kafka]\nlisteners = "SSL://127.0.0.1:{self.base + n}"\n"authorizer.class.name" = ""\n')
        self.launch(n, [self.server, "start", "--config", config])


class Kafka(Cluster):
    """KAFKA_HOME is an unpacked release. Without it, the jars are loaded by their Maven coordinates and kept in .venv/."""

    name = "Kafka"
    release = KAFKA
    segments = "data*/*/*.log*"
    memory = ["-Xmx1G", "-Xms1G"]  # this and the garbage collector as in Kafka's own start scripts
    collector = ["-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent"]

    def __init__(self, work, base, settings=(), certs=None, nodes=NODES, second_certs=None):
        """With second_certs instead of certs, only a second listener for clients uses TLS, at second_addresses."""
        super().__init__(work, base, certs, nodes)
        self.settings = settings
        self.second_certs = second_certs and os.path.abspath(second_certs)
        self.second_addresses = ",".join(f"127.0.0.1:{base + 20 + n}" for n in self.nodes)
        self.id = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")

    def add(self, n):
        """Starts a broker. The first nodes are controllers too."""
        if not shutil.which("java"):
            sys.exit("Kafka needs Java 17 or newer")
        base, jars = self.base, load_jars(self.release)
        with open(os.path.join(self.work, "log4j2.properties"), "w") as f:
            f.write("status=error\nrootLogger.level=warn\nrootLogger.appenderRef.s.ref=S\nappender.s.type=Console\nappender.s.name=S\n"
                    "appender.s.layout.type=PatternLayout\nappender.s.layout.pattern=%d %p %c %m%n\n")
        java = ["java", "-cp", f"{jars}/*", f"-Dlog4j2.configurationFile={self.work}/log4j2.properties"]
        protocol = "SSL" if self.certs else "PLAINTEXT"
        role, listener = (",controller", f",CONTROLLER://127.0.0.1:{base + 10 + n}") if n in self.nodes else ("", "")
        protocols = f"CONTROLLER:{protocol},{protocol}:{protocol}"
        if self.second_certs:
            listener += f",SSL://127.0.0.1:{base + 20 + n}"
            protocols += ",SSL:SSL"
        config = os.path.join(self.work, f"node{n}.properties")
        with open(config, "w") as f:
            f.write(f"process.roles=broker{role}\nnode.id={n}\nlog.dirs={self.work}/data{n}\n"
                    f"listeners={protocol}://127.0.0.1:{base + n}{listener}\n"
                    f"controller.listener.names=CONTROLLER\nlistener.security.protocol.map={protocols}\n"
                    f"security.inter.broker.protocol={protocol}\n"
                    f"controller.quorum.voters={','.join(f'{p}@127.0.0.1:{base + 10 + p}' for p in self.nodes)}\n")
            if certs := self.certs or self.second_certs:
                f.write(f"ssl.keystore.type=PEM\nssl.keystore.location={self.keys(certs, n)}\n"
                        f"ssl.truststore.type=PEM\nssl.truststore.location={certs}/ca.crt\n")
            f.writelines(f"{s}\n" for s in self.settings)
        subprocess.run(java + ["kafka.tools.StorageTool", "format", f"--cluster-id={self.id}", "-c", config], check=True, stdout=subprocess.DEVNULL)
        self.launch(n, java[:1] + self.memory + self.collector + java[1:] + ["kafka.Kafka", config])

    def keys(self, certs, n):
        """Writes the key and the certificate of a node to one file, as Kafka expects them."""
        path = os.path.join(self.work, f"node{n}.pem")
        with open(path, "w") as out:
            for kind in ("key", "crt"):
                with open(f"{certs}/node{n}.{kind}") as f:
                    out.write(f.read())
        return path


class Tools:
    """Runs chronikctl and chronik-bench against a cluster. If one fails, the script ends."""

    def __init__(self, binaries, cluster):
        self.binaries = binaries
        self.flags = ["-b", cluster.addresses, "-q", "--timeout", "60s"] + (["--ca", f"{cluster.certs}/ca.crt"] if cluster.certs else [])

    def ctl_command(self, *args):
        return [f"{self.binaries}/chronikctl", *self.flags, *args]

    def bench_command(self, *args):
        return [f"{self.binaries}/chronik-bench", *self.flags, "-o", "json", *args]

    def ctl(self, *args):
        return output(self.ctl_command(*args))

    def bench(self, *args):
        return json.loads(output(self.bench_command(*args)))

    def await_service(self):
        """Waits until three nodes are in service, which a topic with a replica on each of them shows."""
        arguments = "--messages", "1", "--replication-factor", "3"
        for _ in range(60):
            if subprocess.run(self.bench_command(*arguments), capture_output=True).returncode == 0:
                return
            time.sleep(1)
        self.bench(*arguments)


def output(command):
    out = subprocess.run(command, capture_output=True, text=True)
    if out.returncode:
        sys.exit(f"{' '.join(command)}: {out.stderr}")
    return out.stdout


def create_certs(binaries: str, work: str) -> str:
    """Creates an authority and a certificate for each node, and returns their folder."""
    certs = os.path.join(work, "certs")
    for command in ["create-ca"] + [f"create-node --id {n} --host 127.0.0.1" for n in NODES]:
        output([f"{binaries}/chronikctl", "cert", *command.split(), "--dir", certs])
    return certs


def kafka_release() -> str:
    """Returns the release that Kafka runs, which KAFKA_HOME may choose."""
    for name in os.listdir(load_jars()):
        if found := re.fullmatch(r"kafka-clients-([\d.]+)\.jar", name):
            return found[1]
    sys.exit(f"cannot find kafka-clients in {load_jars()}")


def load_jars(release=KAFKA):
    """Returns the folder with the jars of Kafka and its tools. Those of the release MIRROR_MAKER include it."""
    if home := os.environ.get("KAFKA_HOME"):
        return os.path.join(home, "libs")
    folder = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), ".venv", f"kafka-{release}")
    jars = os.path.join(folder, "libs")
    parts = ["kafka_2.13", "kafka-tools"] + (["connect-mirror"] if release == MIRROR_MAKER else [])
    files = [os.path.join(folder, "complete")] + [os.path.join(jars, f"{part}-{release}.jar") for part in parts]
    if all(map(os.path.exists, files)):
        return jars
    if not shutil.which("mvn"):
        sys.exit(f"Kafka {release} is missing: set KAFKA_HOME to an unpacked release, or install Maven, which loads it")
    os.makedirs(folder, exist_ok=True)
    wanted = [("org.apache.kafka", part, release) for part in parts]
    wanted += [("org.apache.logging.log4j", f"log4j-{part}", LOG4J) for part in ("core", "slf4j-impl", "1.2-api")]
    with open(os.path.join(folder, "pom.xml"), "w") as f:
        f.write('<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
                "<groupId>chronik</groupId><artifactId>kafka</artifactId><version>1</version><dependencies>")
        f.writelines(f"<dependency><groupId>{g}</groupId><artifactId>{a}</artifactId><version>{v}</version></dependency>" for g, a, v in wanted)
        f.write("</dependencies></project>")
    subprocess.run(["mvn", "-q", "-B", "dependency:copy-dependencies", f"-DoutputDirectory={jars}"], cwd=folder, check=True, stdout=sys.stderr)
    open(os.path.join(folder, "complete"), "w").close()
    return jars
