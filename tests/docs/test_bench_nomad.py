"""The Nomad of the benchmarks is configured as tests/bench/README.md says: it contacts nothing outside the lab."""
import re

import pytest

import nomad

SERVERS = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]


@pytest.fixture
def text():
    return nomad.config("/lab/h2", "/lab", SERVERS[1], SERVERS, "key")


@pytest.fixture
def settings(text):
    """{"block.block.name": value}, without quotes around either."""
    found, blocks = {}, []
    for line in filter(None, map(str.strip, text.splitlines())):
        if line.endswith("{"):
            blocks.append(line.split()[0])
        elif line == "}":
            blocks.pop()
        else:
            name, value = (part.strip('"') for part in line.split(" = "))
            found[".".join([*blocks, name])] = value
    return found


@pytest.mark.parametrize("name, value", [
    ("disable_update_check", "true"), ("disable_anonymous_signature", "true"), ("reporting.license.enabled", "false"),
    ("consul.auto_advertise", "false"), ("consul.server_auto_join", "false"), ("consul.client_auto_join", "false"),
    ("vault.enabled", "false"), ("client.options.driver.allowlist", "exec")])
def test_what_calls_out_by_default_is_off(settings, name, value):
    assert settings[name] == value


def test_no_fingerprinter_asks_a_cloud_or_another_service(settings):
    denied = set(settings["client.options.fingerprint.denylist"].split(","))
    assert denied >= {"env_aws", "env_azure", "env_digitalocean", "env_gce", "consul", "vault"}


def test_it_binds_and_joins_lab_addresses_only(text, settings):
    assert settings["bind_addr"] == SERVERS[1]
    assert re.findall(r'"(.*?)"', settings["server.server_join.retry_join"]) == SERVERS
    assert set(re.findall(r"\d+\.\d+\.\d+\.\d+", text)) == set(SERVERS)
