"""Reads the providers that opencode, OpenClaw and Hermes Agent ship, from their installed packages."""

import json
import re
import subprocess
import tempfile
from dataclasses import dataclass, field


@dataclass
class Entry:
    """A provider as one catalog lists it."""

    id: str
    urls: list
    variables: list = field(default_factory=list)
    # In the schema of models.dev.
    models: list = field(default_factory=list)


JS_TOKEN = re.compile(r"""("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`(?:[^`\\]|\\.)*`)|([{}\[\],:])|([^"'`{}\[\],:]+)""", re.S)
JS_WORDS = {"!0": "true", "!1": "false", "null": "null"}

HERMES_REGISTRY = """
import json
from hermes_cli.auth import PROVIDER_REGISTRY
print(json.dumps([[p.id, p.inference_base_url, p.api_key_env_vars] for p in PROVIDER_REGISTRY.values()]))
"""


def parse_js_object(text, start):
    """Parses the minified JavaScript object literal at `start` without executing it. Escapes in strings are dropped."""
    tokens, depth = [], 0
    for token in JS_TOKEN.finditer(text, start):
        string, punctuation, word = token.groups()
        if string:
            tokens.append(json.dumps(string[1:-1].replace("\\", "")))
        elif punctuation:
            tokens.append(punctuation)
            depth += {"{": 1, "}": -1}.get(punctuation, 0)
        elif text[token.end()] == ":":
            tokens.append(json.dumps(word))
        else:
            tokens.append(JS_WORDS.get(word) or repr(float(word)))
        if depth == 0:
            return json.loads("".join(tokens))
    raise ValueError("the object literal is not closed")


def read_models_dev(clients):
    """opencode's makers publish models.dev, and compile a snapshot of it into their executable."""
    executable = min((clients / "node_modules").glob("opencode-*-*/bin/opencode"))
    text = executable.read_text("latin1")
    start = re.search(r'\{"?[\w.-]+"?:\{id:"[\w.-]+",env:\[', text)
    if start is None:
        raise SystemExit(f"no snapshot of models.dev found in {executable}: update read_models_dev")
    for provider in parse_js_object(text, start.start()).values():
        models = list(provider["models"].values())
        urls = [provider.get("api"), *sorted({model.get("provider", {}).get("api", "") for model in models})]
        yield Entry(provider["id"], [url for url in urls if url], provider["env"], models)


def read_openclaw(clients):
    """The bundled provider plugins, and the official ones that OpenClaw offers to install."""
    package = clients / "node_modules/openclaw"
    external = json.loads((package / "scripts/lib/official-external-provider-catalog.json").read_text())
    bundled = [json.loads(path.read_text()) for path in sorted(package.glob("dist/extensions/*/openclaw.plugin.json"))]
    for manifest in [*bundled, *(entry["openclaw"] for entry in external["entries"])]:
        described = manifest.get("setup", {}).get("providers", []) + manifest.get("providers", [])
        variables = {each["id"]: each.get("envVars", []) for each in described if isinstance(each, dict)}
        catalog = manifest.get("modelCatalog", {}).get("providers", {})
        endpoints = manifest.get("providerEndpoints", [])
        urls = [url for each in endpoints for url in each.get("baseUrls", [])]
        urls += [f"https://{host}" for each in endpoints for host in each.get("hosts", [])]
        for position, provider in enumerate(manifest.get("providers", [])):
            name = provider if isinstance(provider, str) else provider["id"]
            own = catalog.get(name, {}).get("baseUrl")
            yield Entry(name, ([own] if own else []) + (urls if position == 0 else []), variables.get(name, []))


def read_hermes(clients):
    with tempfile.TemporaryDirectory() as home:
        registry = subprocess.check_output([clients / ".hermes/bin/python", "-B", "-c", HERMES_REGISTRY], env={"HOME": home})
    return [Entry(name, [url] if url else [], variables) for name, url, variables in json.loads(registry)]


def read_versions(clients):
    versions = {
        name: json.loads((clients / "node_modules" / name / "package.json").read_text())["version"]
        for name in ["opencode-ai", "openclaw"]
    }
    [hermes] = clients.glob(".hermes/lib/*/site-packages/hermes_agent-*.dist-info")
    return versions | {"hermes-agent": hermes.stem.split("-")[1]}
