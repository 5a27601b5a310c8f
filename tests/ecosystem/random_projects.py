"""Writes a Compose project of several files from a seed. Small pools of names make the files override each other.

The projects avoid these faults of Compose 5.5, where it departs from its own specification and Swarm does not:
- With `extends`, it drops an entry that equals an earlier one, so a value in between wins. See `is_extending`.
- It takes a variable without a value from an included project's .env only if `environment` is a list.
- `!reset` on one entry of `environment` has no effect if an earlier file has a list there.
- In `${A:-{}}` and `${A:-{{b}}}`, it ends the default at the wrong brace."""
import json
import random

VARIABLES = ["A", "B", "C", "D", "E"]
SERVICES = ["web", "worker", "api"]
CONSTRAINTS = ["node.role==manager", "node.labels.a==b"]
PORTS = range(7001, 7005)
NETWORKS, VOLUMES, FILES = ["front", "back"], ["data", "logs"], ["one", "two"]


class Plain(str):
    """A scalar without quotes, whose type is the reader's to find."""


class Tagged:
    def __init__(self, tag, value):
        self.tag, self.value = tag, value


def flow(value):
    """The value as YAML."""
    if isinstance(value, Tagged):
        return f"{value.tag} {flow(value.value)}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)}: {flow(part)}" for key, part in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(flow, value)) + "]"
    return value if isinstance(value, Plain) else json.dumps(value, ensure_ascii=False)


class Project:
    """After write(), both programs are run in `cwd` with `flags` and `environment`."""

    def __init__(self, seed, root):
        self.rng = random.Random(seed)
        self.root = self.cwd = root
        self.flags, self.environment, self.count = [], {}, 0
        self.extending = set()  # the services that have used `extends`, which each does once
        self.is_extending = False  # the service in hand does, so each of its values is a new one

    def pick(self, *choices):
        return self.rng.choice(choices)

    def some(self, pool, least=1, most=3):
        return self.rng.sample(list(pool), self.rng.randint(least, min(most, len(pool))))

    def chance(self, probability):
        return self.rng.random() < probability

    def word(self):
        """A new one each time, so that a value tells where it came from."""
        self.count += 1
        return f"w{self.count}"

    def save(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text.encode())

    # ---- texts and env files

    def template(self, depth=0):
        name = self.pick(*VARIABLES, "COMPOSE_PROJECT_NAME")
        inner = self.template(depth + 1) if depth < 2 and self.chance(0.4) else self.pick(self.word(), "", "a b")
        sign = self.pick(":-", "-", ":+", "+")
        return self.pick(self.word(), f"${name}/", f"${{{name}}}", f"${{{name}{sign}{inner}}}", f"$${name}.",
                         f"{inner}-${{{name}}}", f"${{{name}{sign}{{k:{self.word()}}}}}", "5$ é", "a=b#c")

    def assignment(self, name):
        escape = self.pick(r"\n", r"\t", r"\\", r"\"", r"\$A", r"\0101", r"\0351", r"\d", r"\'", "\n", " # no", "")
        value = self.pick(
            self.template(), self.template(), self.word(), "", f'"{self.template()}{escape}"', f"'{self.template()}'",
            self.pick(r"'it\'s'", r"'a\\'", r"'a\nb'", "'a\nb'", r"a\nb", 'say "x"', "a\t#b", "#fff"))
        line = self.pick(*["{}={}"] * 6, "export {}={}", "  {} = {}", "{}: {}").format(name, value)
        return name if self.chance(0.1) else line + self.pick("", "", "", "  ", " # why")

    def env_file(self, path, names=VARIABLES, more=()):
        lines = [self.pick(*[self.assignment(self.pick(*names))] * 6, "", "# A=comment")
                 for _ in range(self.rng.randint(1, 6))]
        text = "\n".join([*lines, *more]) + "\n"
        self.save(path, self.pick(text, text, text, "\ufeff" + text, text.replace("\n", "\r\n")))

    # ---- the keys of a service

    def pairs(self, names, value=None, may_lack_value=True):
        if self.is_extending:
            values = {name: value() if value else self.word() + self.template() for name in self.some(names)}
            return self.pick(values, [f"{name}={text}" for name, text in values.items()])
        values = {name: None if may_lack_value and self.chance(0.25) else (value or self.template)()
                  for name in self.some(names)}
        if self.chance(0.5):
            return [name if text is None else f"{name}={text}" for name, text in values.items()]
        if value is None and self.chance(0.3):
            values[self.pick(*names)] = Plain(self.pick("1.10", "true", "yes", "010", "0x1f", "12", "1e3", "False"))
        return values

    def command(self):
        words = ["a\\ b", "'x \\n y'", '"x\\n\\"${A:+y}"', "''", "#c", "$$(date +%s)", "`a b`",
                 "&& b", "2>&1", "a;b", "\\t"]
        return self.pick(" ".join([self.word(), *self.some(words)]), [self.word(), self.template()], None)

    def port(self):
        number = self.pick(*PORTS)
        return self.pick(f"{number}:{number + 100}", f"{number}:{number + 100}/udp", "7001-7002:7101-7102",
                         {"target": number + 100, "published": self.pick(number, str(number))})

    def mount(self):
        target = self.pick("/a", "/b", "/a/c")
        if self.is_extending:
            return f"/srv/{self.word()}:{target}"
        return self.pick(f"{self.pick(*VOLUMES)}:{target}{self.pick('', ':ro')}", f"/srv/{self.word()}:{target}",
                         {"type": "volume", "source": self.pick(*VOLUMES), "target": target},
                         {"type": "tmpfs", "target": target})

    def reference(self, folder):
        source = self.pick(*FILES)
        if self.is_extending:
            return {"source": source, "target": folder + self.pick(*FILES), "uid": self.word()[1:]}
        return self.pick(source, {"source": source, "target": folder + self.pick(*FILES, "third")})

    def hosts(self):
        hosts = {name: f"10.0.0.{self.pick(1, 2)}" for name in self.some(["h1", "h2"])}
        return self.pick(hosts, {"h1": ["10.0.0.1", "10.0.0.3"]}, ["h3=[fd00::1]", "h4=10.0.0.4,10.0.0.5"],
                         [name + self.pick(":", "=") + address for name, address in hosts.items()])

    def subset(self, keys):
        return {key: keys[key] for key in self.some(keys)}

    def keys(self, name):
        """How to make each key. A service depends only on those after it."""
        needed = SERVICES[SERVICES.index(name) + 1:] if name in SERVICES else []
        makers = {
            "environment": lambda: self.pairs(VARIABLES),
            "env_file": lambda: self.pick("a.env", self.some(["a.env", "b.env", "c.env"]), [
                {"path": "absent.env", "required": False}, {"path": "raw.env", "format": "raw"}, "b.env"]),
            "labels": lambda: self.pairs(["l.a", "l.b", "A"]),
            "label_file": lambda: self.some(["a.labels", "b.labels"]),
            "command": self.command,
            "entrypoint": self.command,
            "user": self.word,
            "read_only": lambda: self.pick(True, False, "${UNSET:-true}"),
            "ports": lambda: [self.port()],
            "volumes": lambda: [self.mount() for _ in range(self.pick(1, 2))],
            "secrets": lambda: [self.reference("/run/secrets/")],
            "configs": lambda: [self.reference("/")],
            "networks": lambda: self.pick(self.some(NETWORKS), {
                network: self.pick(None, {"aliases": self.some(["x", "y"])}) for network in self.some(NETWORKS)}),
            "extra_hosts": self.hosts,
            "dns": lambda: self.pick("10.0.0.1", self.some(["10.0.0.1", "10.0.0.2", "${UNSET:-}"])),
            "dns_search": lambda: self.some(["a.example", "b.example"]),
            "cap_add": lambda: self.some(["NET_ADMIN", "SYS_TIME"]),
            "tmpfs": lambda: self.pick("/run", [f"/scratch:size={self.word()[1:]}m"]),
            "sysctls": lambda: self.pairs(["net.core.somaxconn", "net.ipv4.ip_forward"], self.word, False),
            "ulimits": lambda: {self.pick("nofile", "nproc"): self.pick(100, {"soft": 10, "hard": self.pick(20, 30)})},
            "logging": lambda: self.subset({"driver": self.pick("json-file", "local"), "options": self.subset(
                {"max-size": f"{self.pick(1, 2)}m", "max-file": "3"})}),
            "healthcheck": lambda: self.subset({"test": self.pick(self.word(), ["CMD", self.word()]),
                                                "interval": f"{self.pick(5, 7)}s", "retries": self.pick(1, 2)}),
            "deploy": lambda: self.subset({"replicas": self.pick(1, 2), "labels": self.pairs(["d.a", "d.b"]),
                                           "placement": {"constraints": self.some(CONSTRAINTS)},
                                           "resources": {"limits": self.subset({"cpus": "0.5", "memory": "64m"})}}),
        }
        if name == "part":
            makers["environment"] = lambda: [self.pick(key, f"{key}={self.template()}") for key in self.some(VARIABLES)]
        if name == SERVICES[0]:
            makers["profiles"] = lambda: self.some(["p", "q"], most=1)
        if needed:
            makers["depends_on"] = lambda: self.pick(self.some(needed), {self.pick(*needed): {
                "condition": self.pick("service_started", "service_healthy"),
                **self.pick({}, {"required": False}, {"restart": True})}})
        return makers

    def service(self, name, has_tags, extends=None):
        makers = self.keys(name)
        service = {"extends": extends} if extends else {}
        self.is_extending = bool(extends)
        for key in self.some(makers, 3, 12) + ["environment", "env_file"][:self.pick(0, 1, 2)]:
            value = makers[key]()
            tag = self.pick("!reset", "!override") if has_tags and value is not None and self.chance(0.15) else None
            service[key] = Tagged(tag, value) if tag else value
        self.is_extending = False
        return service

    # ---- the files

    def folder(self, path):
        """What the Compose files of one directory refer to."""
        for name in "abc":
            self.env_file(f"{path}/{name}.env")
        for name in "ab":
            self.env_file(f"{path}/{name}.labels", ["l.a", "l.c", "A"])
        self.save(f"{path}/raw.env", f"A='{self.word()} $B' # kept\nB\n")
        for name in FILES:
            self.save(f"{path}/{name}.txt", self.word())

    def declarations(self, is_first):
        def named(names, make):
            return {name: make() for name in (names if is_first else self.some(names))}

        def settings():
            return self.pick(None, {"name": self.word()}, {"labels": self.pairs(["o.a", "o.b"], None, False)})

        def file():
            return {"file": f"{self.pick(*FILES)}.txt", **self.pick({}, {"name": self.word()})}
        sections = {"networks": named(NETWORKS, lambda: self.pick(settings(), {"attachable": self.chance(0.5)})),
                    "volumes": named(VOLUMES, settings), "secrets": named(FILES, file), "configs": named(FILES, file)}
        return sections if is_first else self.subset(sections)

    def document(self, is_first):
        document = {"services": {}, **self.declarations(is_first)}
        names = SERVICES if is_first else self.some(SERVICES)
        for name in names:
            bases = [{"file": "lib/base.yaml", "service": base} for base in ("base", "derived")]
            if name == "worker" and "api" in names:
                bases += ["api", {"service": "api"}]
            extends = self.pick(*bases) if name not in self.extending and self.chance(0.25) else None
            self.extending |= {name} if extends else set()
            service = document["services"][name] = self.service(name, True, extends)
            if is_first:
                service["image"] = f"{name}:${{TAG:-1}}"
        if self.chance(0.25):
            document["name"] = self.pick(self.word(), "My.Shop", "n${TAG:-x}")
        if is_first and self.chance(0.4):
            document["include"] = [self.pick("part/compose.yaml", {"path": ["part/compose.yaml", "part/more.yaml"]},
                                             {"path": "part/compose.yaml", "env_file": "a.env"},
                                             {"path": "part/compose.yaml", "project_directory": "lib"})]
            document["services"].update(self.pick({}, {"part": self.service("part", has_tags=True)},
                                                  {"twin": {"extends": "part"}}))
        return flow(document) + "\n"

    def choose_files(self):
        """Chooses one of the ways to name the files, and returns the variables that it takes."""
        files = ["compose.yaml", *self.some(["compose.override.yaml", "prod.yaml"], 0, 2)]
        way = self.pick("found", "above", "flags", "elsewhere", "variable")
        if way in ("above", "elsewhere"):
            self.cwd = self.root / "lib"
        if way in ("flags", "elsewhere"):
            self.flags += [word for file in files for word in ("-f", "../" * (way == "elsewhere") + file)]
        if way != "variable":
            return {}
        return self.pick({"COMPOSE_FILE": ":".join(files)},
                         {"COMPOSE_FILE": ",".join(files), "COMPOSE_PATH_SEPARATOR": ","})

    def write(self):
        for path in (".", "lib", "part"):
            self.folder(path)
        self.save("lib/base.yaml", flow({"services": {
            "base": self.service("base", False), "derived": self.service("derived", True, "base")}}))
        self.save("part/compose.yaml", flow({"services": {"part": {**self.service("part", False), "image": "part"}}}))
        self.save("part/more.yaml", flow({"services": {"part": self.service("part", True)}}))
        self.save("compose.yaml", self.document(True))
        self.save("compose.override.yaml", self.document(False))
        self.save("prod.yaml", "---\n".join(self.document(False) for _ in range(self.pick(1, 2))))

        settings = {**self.choose_files(), **self.subset({
            "COMPOSE_PROFILES": self.pick("p", "q, p", "*"), "TAG": "2", "UNUSED": "1",
            "COMPOSE_PROJECT_NAME": self.pick("", "chosen")})}
        is_in_dotenv = self.chance(0.4)
        self.env_file(".env", more=[f"{name}={value}" for name, value in settings.items() if is_in_dotenv])
        for path in self.some(["lib/.env", "part/.env"], 0, 2):
            self.env_file(path)
        self.environment = {**({} if is_in_dotenv else settings),
                            **{name: self.pick(self.word(), "", "$B") for name in self.some(VARIABLES, 0, 2)},
                            **self.pick(*[{}] * 5, {"COMPOSE_ENV_FILES": "b.env,c.env"},
                                        {"COMPOSE_DISABLE_ENV_FILE": self.pick("true", "1", "false")})}
        self.flags += self.pick(*[[]] * 5, ["--env-file", "c.env", "--env-file", "a.env"], ["--profile", "q"],
                                ["-p", "given"])
        return self
