"""The projects in compose/ use every service key of the Compose Specification, except those listed here."""
import json

import yaml

from programs import COMPOSE, PROJECTS

LEFT_OUT = {
    "cpu_count": "Windows only",
    "cpu_percent": "Windows only",
    "credential_spec": "Windows only",
    "models": "Compose hands it to the Model Runner plugin, which downloads a model",
    "storage_opt": "swarmd refuses it; so does Docker, except on file systems with project quotas",
}


def service_schema():
    """A service in the specification's JSON schema, which Compose embeds. A newer Compose brings newer keys."""
    program = COMPOSE[5].read_bytes()
    start = program.rindex(b"{", 0, program.index(b'"$id": "compose_spec.json"'))
    schema, _ = json.JSONDecoder().raw_decode(program[start:start + (1 << 20)].decode(errors="replace"))
    return schema["$defs"]["service"]["properties"]


def services():
    return [service for path in PROJECTS.glob("*/*.yaml")
            for service in yaml.safe_load(path.read_text())["services"].values()]


def test_every_service_key_is_used_or_has_a_reason():
    assert set(service_schema()) - {key for service in services() for key in service} == set(LEFT_OUT)


def test_every_key_of_a_network_attachment_is_used():
    [attachment] = service_schema()["networks"]["oneOf"][1]["patternProperties"].values()
    used = {key for service in services() if isinstance(service.get("networks"), dict)
            for settings in service["networks"].values() for key in settings or {}}
    assert used == set(attachment["oneOf"][0]["properties"])
