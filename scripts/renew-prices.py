"""Regenerates the built-in price table: python3 scripts/renew-prices.py core/price/prices.ts core/price/seller-prices.ts

Prices come from genai-prices, what that does not hold (most input and output, surcharges for one region) from litellm. pip brings
both into a folder that is gone afterwards, and nothing of them runs but their data. Only models that the table is asked
for are taken, in the form that core/price/parse-price-table.ts reads.
"""

import json
import re
import subprocess
import sys
import tempfile
from datetime import date
from decimal import Decimal
from importlib.metadata import distributions
from pathlib import Path

# The name prefix of each provider's own models. Google also sells models of other providers.
OWN_MODELS = {"openai": "", "anthropic": "claude", "google": "gemini"}

# The sellers with a price list of their own: by the name in genai-prices, the name in providers.ts.
SELLERS = {"groq": "groq", "mistral": "mistral", "openrouter": "openrouter", "x-ai": "xai"}
# Without variants, and without the models that cost there what they cost at their makers.
OF_OPENROUTER = re.compile(r"(?!openai/(?!gpt-oss)|anthropic/|google/gemini|openrouter/)\w[^:]*/[^:]+")
# The embedding models that only Vertex AI has.
OF_VERTEX = ["text-embedding-004", "text-embedding-005", "text-multilingual-embedding-002"]

# Sold by others, listed without the price of their audio, or long gone.
LEFT_OUT = re.compile(
    r"gpt-4o.*-audio|gpt-5.*-image|robotics|moderation"
    r"|^(text-)?(ada|babbage|curie|davinci)|claude-(2|v)|gemini-(1|2\.0|pro|flash)|gpt-4(-32k|-vision|\.5|o:)|\.ft-|:thinking"
)

# What providers append to a name for the same model, as in core/price/price-table.ts.
DATE = re.compile(r"[-@](latest|\d{4}-\d{2}-\d{2}|\d{2}-\d{4}|\d{2}-\d{2}|\d{8}|\d{4}|\d{3})$")

# What genai-prices lacks, as published at platform.claude.com/docs/en/about-claude/pricing and developers.openai.com/api/docs/models.
OWN = {
    "claude-mythos-5": "claude-fable-5",
    "claude-mythos-5-1": "claude-fable-5-1",
}
OWN_FACTS = {"gpt-6.3-astra": {"max_output_tokens": 128_000, "regional_processing_uplift_multiplier_us": 1.1}}

PRICES = {
    "inputPerMTok": "input_mtok",
    "cachedInputPerMTok": "cache_read_mtok",
    "cacheWritePerMTok": "cache_write_mtok",
    "hourCacheWritePerMTok": "cache_write_1h_mtok",
    "outputPerMTok": "output_mtok",
}
# These prices are published per thousand searches.
SEARCHES = {"perWebSearch": "web_searches_kcount", "perFileSearch": "storage_searches_kcount"}
MEDIUM_PRICES = {"inputPerMTok": "input_{}_mtok", "cachedInputPerMTok": "cache_{}_read_mtok", "outputPerMTok": "output_{}_mtok"}
UNITS = {"perMCharacters": "input_mchars", "perAudioHour": "audio_hours"}
# The sizes at which OpenAI sells a second of video at the model's plain price, and at that of litellm's `-high-res` entry.
SORA_SIZES = {"": ["720x1280", "1280x720"], "-high-res": ["1024x1792", "1792x1024"]}


def fetch(folder):
    """Installs genai-prices, and litellm without its dependencies."""
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--root-user-action=ignore"]
    pip += ["--no-warn-conflicts", "--upgrade", "--target", folder]
    subprocess.run([*pip, "genai-prices"], check=True)
    subprocess.run([*pip, "--no-deps", "litellm"], check=True)


def active_prices(candidates, today):
    """The prices with the latest start date up to today. Prices without a start date count as the oldest."""
    begun = [(getattr(c.constraint, "start_date", date.min), c) for c in candidates]
    begun = [pair for pair in begun if pair[0] <= today]
    return max(begun, key=lambda pair: pair[0])[1].prices if begun else None


def usd(amount):
    return f"{amount.normalize():f}"


def base(price):
    return getattr(price, "base", price)


def media_of(prices, text):
    """The prices of audio, image and video tokens, where they differ from those of text."""
    media = {}
    for medium in ("audio", "image", "video"):
        found = {name: getattr(prices, key.format(medium), None) for name, key in MEDIUM_PRICES.items()}
        own = {name: usd(base(price)) for name, price in found.items() if price is not None}
        if any(price != text.get(name) for name, price in own.items()):
            media[medium] = own
    return media


def litellm_media(facts):
    """The models for video and images that only litellm lists."""
    models = {}
    for key, fact in facts.items():
        costs = {name: Decimal(str(cost)) for name, cost in fact.items() if "cost" in name and isinstance(cost, float)}
        if re.fullmatch(r"(gemini|vertex_ai)/veo-.*", key):
            sizes = dict.fromkeys(["720p", "1080p"], costs["output_cost_per_second"])
            sizes |= {name.split("_")[-1]: cost for name, cost in costs.items() if name.startswith("output_cost_per_second_")}
            models[key.split("/")[1]] = {"perVideoSecond": {size: usd(cost) for size, cost in sizes.items()}}
        elif found := re.fullmatch(r"(sora-.*?)(-high-res|)", key):
            sizes = dict.fromkeys(SORA_SIZES[found[2]], usd(costs["output_cost_per_video_per_second"]))
            models.setdefault(found[1], {"perVideoSecond": {}})["perVideoSecond"] |= sizes
        elif key.startswith("gpt-image-") and not DATE.search(key):
            per_mtok = {name: usd(cost * 1_000_000) for name, cost in costs.items()}
            models[key] = {
                "inputPerMTok": per_mtok["input_cost_per_token"],
                "cachedInputPerMTok": per_mtok["cache_read_input_token_cost"],
                "outputPerMTok": per_mtok["output_cost_per_image_token"],
                "image": {
                    "inputPerMTok": per_mtok["input_cost_per_image_token"],
                    "cachedInputPerMTok": per_mtok["cache_read_input_image_token_cost"],
                },
            }
    return models


def to_entry(model, facts, today):
    """One model in the form of the table."""
    prices = active_prices(model.prices, today) if isinstance(model.prices, list) else model.prices
    entry = {name: usd(base(getattr(prices, key))) for name, key in PRICES.items() if getattr(prices, key) is not None}
    units = {name: usd(getattr(prices, key)) for name, key in UNITS.items() if getattr(prices, key, None) is not None}
    if units and not entry:
        return units
    entry.setdefault("outputPerMTok", "0")
    entry |= units | media_of(prices, entry)
    # A tier that begins at the end of the model's current context window is obsolete.
    if hasattr(prices.input_mtok, "tiers") and prices.input_mtok.tiers[0].start != model.context_window:
        [step] = prices.input_mtok.tiers
        [output] = prices.output_mtok.tiers
        entry["longContext"] = {
            "aboveInputTokens": step.start,
            "inputPerMTok": usd(step.price),
            "outputPerMTok": usd(output.price),
        }
    tiers = {}
    for when in (variant.when for variant in model.price_variants or []):
        [tier] = when.values()
        price = active_prices([variant for variant in model.price_variants if variant.when == when], today)
        if price is not None and price.input_mtok is not None:
            tiers[tier] = usd(base(price.input_mtok))
    if tiers:
        entry["tierInputPerMTok"] = tiers
    entry |= {name: usd(getattr(prices, key) / 1000) for name, key in SEARCHES.items() if getattr(prices, key) is not None}
    surcharge = facts.get("regional_processing_uplift_multiplier_us") or facts.get("provider_specific_entry", {}).get("us")
    if surcharge:
        entry["regionalSurchargePercent"] = round((surcharge - 1) * 100)
    if facts.get("max_output_tokens"):
        entry["maxOutputTokens"] = facts["max_output_tokens"]
    if facts.get("max_input_tokens"):
        entry["maxInputTokens"] = facts["max_input_tokens"]
    return entry


def names_of(model):
    """The names that a rule of genai-prices spells out, as the API takes them: not claude-opus-4.5, claude-4-5-opus, gpt-5-1."""
    rules = getattr(model.match, "or_", [model.match])
    spelt = [model.id, *(getattr(rule, "equals", None) or getattr(rule, "starts_with", None) for rule in rules)]
    names = [name for name in dict.fromkeys(spelt) if name and not re.search(r"claude-.*\.|claude-[4-9]|gpt-\d-\d(-|$)|[-@:]$", name)]
    # The table finds a dated name by the one without date.
    return [name for name in names if DATE.sub("", name) == name or DATE.sub("", name) not in names]


def bedrock_models(providers, facts, today):
    """Bedrock's models, under the names of core/price/bedrock-names.ts. Revisions that differ in price keep their ids."""

    def short(name):
        return re.sub(r"^regional\.|(-\d{8})?(-v\d+(:\d+)?|-\d+:\d+)?$", "", name)

    facts_by_name = {short(name): fact for name, fact in facts.items() if "bedrock" in fact.get("litellm_provider", "")}
    models = {}
    for model in next(provider for provider in providers if provider.id == "aws").models:
        if "sonic" in model.id:
            continue
        name = short(model.id)
        fact = facts_by_name.get(name, {})
        entry = to_entry(model, {key: fact.get(key) for key in ("max_output_tokens", "max_input_tokens")}, today)
        for tier in ("flex", "priority"):
            if cost := fact.get(f"input_cost_per_token_{tier}"):
                share = round(Decimal(cost / fact["input_cost_per_token"]), 2)
                entry.setdefault("tierInputPerMTok", {})[tier] = usd(Decimal(entry["inputPerMTok"]) * share)
        is_taken = models.get(name, entry)["inputPerMTok"] != entry["inputPerMTok"]
        models[model.id if is_taken else name] = entry
    return models


def to_models(providers, facts, today):
    """Entries by name; a model's further names are the name of its entry."""
    models = {}
    for provider, model in ((provider.id, model) for provider in providers for model in provider.models):
        if not model.id.startswith(OWN_MODELS.get(provider, "no other")) or LEFT_OUT.search(model.id):
            continue
        entry = to_entry(model, facts.get(model.id) or facts.get(f"gemini/{model.id}") or {}, today)
        [main, *others] = [f"{name}*" if name.startswith("ft:") else name for name in names_of(model)]
        models[main] = entry
        models |= dict.fromkeys(others, main)
        # Realtime models share a price, but not the length of their answers.
        for other in (name for name in others if "realtime" in name and name in facts):
            own = to_entry(model, facts[other], today)
            models[other] = main if own == entry else own
    return litellm_media(facts) | bedrock_models(providers, facts, today) | models | OWN


def to_seller_models(provider, facts, today):
    """Like `to_models`, for one of SELLERS."""
    seller = SELLERS[provider.id]
    models = {}
    for model in provider.models:
        if seller == "openrouter" and not OF_OPENROUTER.fullmatch(model.id):
            continue
        prices = active_prices(model.prices, today) if isinstance(model.prices, list) else model.prices
        if prices is None or prices.input_mtok is None or re.search(r"voice|voxtral", model.id):
            continue
        if seller == "openrouter":
            rates = {"inputPerMTok": prices.input_mtok, "outputPerMTok": prices.output_mtok or Decimal(0)}
            models[model.id] = {name: usd(round(base(rate), 6)) for name, rate in rates.items()}
            continue
        [main, *others] = names_of(model)
        models[main] = to_entry(model, facts.get(f"{seller}/{model.id}", {}), today)
        models |= {other: main for other in others if other not in models and "x-ai/" not in other}
    # genai-prices lacks some aliases, whose names would find an older model.
    latest = [key.split("/", 1)[1] for key in facts if re.fullmatch(rf"{seller}/(?!voxtral).*-latest", key)]
    found = {name: litellm_entry(facts[f"{seller}/{name}"]) for name in latest if name not in models}
    return models | {name: entry for name, entry in found.items() if entry} | audio_models(seller, facts)


def audio_models(seller, facts):
    """A seller's models for speech by the character, and for transcripts by the second."""
    units = {"input_cost_per_character": ("perMCharacters", 1_000_000), "input_cost_per_second": ("perAudioHour", 3_600)}
    return {
        key.split("/", 1)[1]: {field: usd(round(Decimal(str(fact[cost])) * count, 3))}
        for key, fact in facts.items()
        if key.startswith(f"{seller}/") and fact.get("mode") in ("audio_speech", "audio_transcription")
        for cost, (field, count) in units.items()
        if fact.get(cost)
    }


def litellm_entry(fact):
    """The token prices in an entry of litellm; empty if it has none."""
    keys = {"inputPerMTok": "input_cost_per_token", "cachedInputPerMTok": "cache_read_input_token_cost", "outputPerMTok": "output_cost_per_token"}
    entry = {name: usd(Decimal(str(fact[key])) * 1_000_000) for name, key in keys.items() if key in fact}
    return {"outputPerMTok": "0"} | entry if "inputPerMTok" in entry else {}


def to_text(models):
    """The members of a JSON object, one model a line."""
    return ",\n".join(json.dumps({name: entry}, separators=(",", ":"))[1:-1] for name, entry in sorted(models.items()))


def write_sellers(target, sellers, versions):
    lists = "\n".join(f"  {seller}: `{{\n{to_text(models)}\n}}`," for seller, models in sorted(sellers.items()))
    Path(target).write_text(f"""\
// List prices of the sellers of models: data, not knowledge. `make prices` wrote this file from
// genai-prices {versions["genai-prices"]} (Copyright (c) Pydantic Services Inc.) and litellm {versions["litellm"]} (Copyright (c) Berri AI),
// both under the MIT licence, whose text is in docs/third-party-licenses.md.

/** By seller, the `models` of a price table. They are JSON texts, so that only those in use become objects. */
export const SELLER_PRICES: Readonly<Record<string, string>> = {{
{lists}
}};
""")


def write(target, models, versions, today):
    Path(target).write_text(f"""\
// List prices of the models of OpenAI, Anthropic and Google: data, not knowledge. `make prices` wrote this file from
// genai-prices {versions["genai-prices"]} (Copyright (c) Pydantic Services Inc.) and litellm {versions["litellm"]} (Copyright (c) Berri AI),
// both under the MIT licence, whose text is in docs/third-party-licenses.md.

/** The raw form that `parsePriceTable` reads: USD per million tokens. Kept as JSON text until it is needed. */
export function listPrices(): {{ readonly date: string; readonly models: Record<string, unknown> }} {{
  return {{ date: LIST_DATE, models: JSON.parse(MODELS) }};
}}

export const LIST_DATE = '{today}';

const MODELS = `{{
{to_text(models)}
}}`;
""")


def main(target, sellers_target):
    today = date.today()
    with tempfile.TemporaryDirectory() as folder:
        fetch(folder)
        sys.path.insert(0, folder)
        from genai_prices.data import providers

        facts = OWN_FACTS | json.loads(Path(folder, "litellm/model_prices_and_context_window_backup.json").read_text())
        versions = {found.metadata["Name"]: found.version for found in distributions(path=[folder])}
        write(target, to_models(providers, facts, today), versions, today)
        sellers = {SELLERS[each.id]: to_seller_models(each, facts, today) for each in providers if each.id in SELLERS}
        sellers["vertex"] = {name: litellm_entry(facts[name]) for name in OF_VERTEX}
        write_sellers(sellers_target, sellers, versions)


main(*sys.argv[1:])
