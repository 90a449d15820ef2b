"""Regenerates the built-in price list: python3 scripts/catalogs/renew_prices.py core/prices/data CLIENTS

CLIENTS is the folder in which `make clients` installs the agents. The script writes three files:
- sources.json has the day, and the versions of both packages.
- published.json has the data of genai-prices in its own schema, less what no bill depends on.
- overlays.json has what that data lacks, from LiteLLM and then models.dev, in the form of `Overlay` in price-list.ts.

It also writes two files in test/core/prices:
- price-fields.json says for each field of the sources whether it is read.
- tier-factors.json has LiteLLM's prices by service tier and prompt length, as multiples of the standard price.

pip brings both packages into a folder that is gone afterwards.
"""

import json
import re
import sys
import tempfile
from datetime import date, datetime, timedelta
from importlib.metadata import distributions
from pathlib import Path

from agent_catalogs import read_models_dev
from fields import Tracked, paths_of, to_report
from models_dev import is_paid, to_addition
from published import find_published, install, number, to_json, to_published, write_lists
from sellers import FACTS, Seller

TESTS = Path(__file__).parents[2] / "test/core/prices"

# For each list that Flyball ships: the `litellm_provider` and the prefix of its entries in LiteLLM.
LISTS = {
    "anthropic": ("anthropic", ""),
    "aws": ("bedrock.*", "(?:bedrock/|bedrock_mantle/)?"),
    "azure": ("azure_ai", "azure_ai/"),
    "deepseek": ("deepseek", "deepseek/"),
    "google": ("gemini", "gemini/"),
    "groq": ("groq", "groq/"),
    "mistral": ("mistral", "mistral/"),
    "moonshotai": ("moonshot", "moonshot/"),
    "ollama": ("none", ""),
    "openai": ("openai|text-completion-openai", "(?:openai/)?"),
    "openrouter": ("none", ""),
    "vertex": ("vertex_ai.*", "(?:vertex_ai/)?"),
    "x-ai": ("xai", "xai/"),
}

# The lists that price a model of a list. Vertex AI and Ollama have none of their own in genai-prices.
PRICED_BY = {each["lists"][0]: each["lists"] for each in FACTS["built_in"].values()}

# Names for which LiteLLM is right, and genai-prices is not.
CORRECTED = {
    # genai-prices has the prices of the Gemini API, which sends the first to a cheaper model, and gives the last away.
    "vertex": ["gemini-2.5-pro", "gemini-3.8-flash-cyber", "gemma-4-26b-a4b-it"],
    # genai-prices leads these aliases to the models that they once meant.
    "mistral": ["mistral-large-latest", "mistral-medium", "magistral-medium-latest", "magistral-small-latest"],
    # genai-prices has the price of another seller.
    "azure": ["gpt-oss-120b"],
    # genai-prices lacks the long-context price of cache writes, which would then cost less than other input.
    "openai": ["gpt-6-cyber"],
}

# The keys of genai-prices and of LiteLLM for the same price, and how many units the first is for.
PRICE_KEYS = [
    ("input_mtok", "input_cost_per_token", 1e6),
    ("cache_read_mtok", "cache_read_input_token_cost", 1e6),
    ("cache_write_mtok", "cache_creation_input_token_cost", 1e6),
    ("output_mtok", "output_cost_per_token", 1e6),
    ("input_audio_mtok", "input_cost_per_audio_token", 1e6),
    ("cache_audio_read_mtok", "cache_read_input_audio_token_cost", 1e6),
    ("output_audio_mtok", "output_cost_per_audio_token", 1e6),
    ("input_image_mtok", "input_cost_per_image_token", 1e6),
    ("cache_image_read_mtok", "cache_read_input_image_token_cost", 1e6),
    ("output_image_mtok", "output_cost_per_image_token", 1e6),
    ("input_video_mtok", "input_cost_per_video_token", 1e6),
    ("output_video_mtok", "output_cost_per_video_token", 1e6),
]
UNIT_KEYS = [("input_mchars", "input_cost_per_character", 1e6), ("audio_hours", "input_cost_per_second", 3600)]
# By tier, the suffix of its keys in LiteLLM. Only the batches of OpenAI and Anthropic are metered.
TIERS = {"flex": "flex", "priority": "priority", "ultrafast": "ultrafast"}
BATCH_TIER = {"anthropic": {"batch": "batches"}, "openai": {"batch": "batches"}}
GEOGRAPHIES = ["us", "us-gov", "eu", "apac", "jp", "au", "ca", "in"]

# The sizes at which OpenAI sells a second of video at the model's plain price, and at that of LiteLLM's `-high-res` entry.
SORA_SIZES = {"": ["720x1280", "1280x720"], "-high-res": ["1024x1792", "1792x1024"]}


def entries_of(litellm, list_id):
    """LiteLLM's entries for a list, by the name that callers write."""
    provider, prefix = LISTS[list_id]
    entries = {}
    for key, entry in litellm.items():
        found = re.fullmatch(f"{prefix}(.+)", key)
        if found and re.fullmatch(provider, entry.get("litellm_provider") or ""):
            # Elsewhere a slash marks a region, a size or a commitment.
            if "/" not in found[1] or list_id in ("vertex", "groq"):
                entries.setdefault(found[1], entry)
    return entries


def prices_of(entry):
    """An entry's prices in the keys of genai-prices."""
    is_audio = entry.get("mode") in ("audio_speech", "audio_transcription") and not entry.get("input_cost_per_token")
    keys = UNIT_KEYS if is_audio else PRICE_KEYS
    prices = {key: number(entry[own] * units) for key, own, units in keys if entry.get(own) is not None}
    if "output_image_mtok" in prices and not prices.get("output_mtok"):
        prices["output_mtok"] = prices["output_image_mtok"]
    if entry.get("output_cost_per_reasoning_token") not in (None, 0, entry.get("output_cost_per_token")):
        prices["output_reasoning_mtok"] = number(entry["output_cost_per_reasoning_token"] * 1e6)
    if search := entry.get("search_context_cost_per_query", {}).get("search_context_size_medium"):
        prices["web_searches_kcount"] = number(search * 1000)
    if maps := entry.get("google_maps_grounding_cost_per_query"):
        prices["maps_searches_kcount"] = number(maps * 1000)
    return prices


def factor(entry, key, of):
    return number(entry[key] / entry[of], 4) if entry.get(key) and entry.get(of) else None


def factors(entry, suffix, step=""):
    """What a tier or a long prompt multiplies the prices of input, cache reads and output by. `step` selects long-context prices."""
    keys = [key + step for key in ("input_cost_per_token", "cache_read_input_token_cost", "output_cost_per_token")]
    found = [factor(entry, f"{key}_{suffix}", key) for key in keys]
    return found[0] and [each or found[0] for each in found]


def tiers_of(entry):
    return TIERS | BATCH_TIER.get(entry["litellm_provider"], {})


def video_prices(name, entries):
    """The price of a second of video, by size."""
    if name.startswith("sora-"):
        offered = [(sizes, entries[name + ending]) for ending, sizes in SORA_SIZES.items() if name + ending in entries]
        return {size: entry["output_cost_per_video_per_second"] for sizes, entry in offered for size in sizes}
    if name.startswith("veo-"):
        entry = entries[name]
        by_size = {key.split("_")[-1]: entry[key] for key in entry if key.startswith("output_cost_per_second_")}
        return dict.fromkeys(["720p", "1080p"], entry["output_cost_per_second"]) | by_size
    return None


def off_peak_days(entry, lacks_hours):
    """The days of the week that have no peak hours; Monday is 1."""
    if lacks_hours and "off_peak_pricing" in entry:
        raise SystemExit(f"only LiteLLM has these off-peak prices: {entry['off_peak_pricing']}: convert them in facts_of")
    windows = entry.get("off_peak_pricing", {}).get("windows", [])
    return [day for window in windows if window["hours_utc"] == "00:00-00:00" for day in window["weekdays"]]


def check_schedule(name, entry, published, today):
    """Fails if LiteLLM announces a change of price, past or within a month, for which the `published` model has no date."""
    horizon = (date.fromisoformat(today) + timedelta(days=31)).isoformat()
    for change in entry.get("scheduled_pricing", []):
        day = change["effective_at"][:10]
        if day <= horizon and f'"start_date": "{day}"' not in json.dumps(published):
            raise SystemExit(f"only LiteLLM has the prices of {name} from {day}: convert them in facts_of")


def facts_of(entry, published):
    """What an entry says beyond the `published` model."""
    text = json.dumps(published)
    lacks = lambda word: f'"{word}"' not in text
    prices = prices_of(entry)
    # A price of audio that equals that of text must follow its dates.
    is_own = lambda key: "audio" not in key or prices[key] != prices.get(key.replace("_audio", ""))
    wanted = ["cache_read_mtok", "input_audio_mtok", "output_audio_mtok", "output_reasoning_mtok", "web_searches_kcount", "maps_searches_kcount"]
    fill = {key: prices[key] for key in wanted if prices.get(key) and lacks(key) and is_own(key)}
    if prices.get("cache_write_mtok") == 0 and lacks("cache_write_mtok"):
        fill["cache_write_mtok"] = 0
    write = "cache_creation_input_token_cost"
    lasting = factor(entry, f"{write}_above_1hr", write) or factor(entry, f"{write}_above_12hr", write)
    steps = [found[1] for key in entry if (found := re.fullmatch(r"input_cost_per_token_above_(\d+)k_tokens", key))]
    long = factors(entry, f"above_{steps[0]}k_tokens") if steps and lacks("tiers") else None
    step = steps and not lacks("tiers") and f"_above_{steps[0]}k_tokens"
    if step and "cache_read_mtok" in fill and (cached := entry.get(f"cache_read_input_token_cost{step}")):
        fill["cache_read_mtok"] = {"base": fill["cache_read_mtok"], "tiers": [{"start": int(steps[0]) * 1000, "price": number(cached * 1e6)}]}
    flat = [tier for each in published.get("price_variants", []) if step and '"tiers"' not in json.dumps(each) for tier in each["when"].values()]
    surcharge = (
        entry.get("regional_processing_uplift_multiplier_us")
        or entry.get("regional_endpoint_uplift_multiplier")
        or entry.get("provider_specific_entry", {}).get("us")
    )
    facts = {
        "maxInputTokens": entry.get("max_input_tokens"),
        "maxOutputTokens": entry.get("mode") != "embedding" and entry.get("max_output_tokens"),
        "regionalSurchargePercent": surcharge and round((surcharge - 1) * 100),
        "prices": fill,
        "hourCacheWriteFactor": lacks("cache_write_1h_mtok") and lasting,
        "tiers": {tier: found for tier, suffix in tiers_of(entry).items() if lacks(tier) and (found := factors(entry, suffix))},
        "longContextTiers": {tier: found for tier, suffix in tiers_of(entry).items() if tier in flat and (found := factors(entry, suffix, step))},
        "offPeakDays": off_peak_days(entry, lacks("start_time")),
        "longContext": long and {"aboveInputTokens": int(steps[0]) * 1000, "factors": long},
    }
    return {key: value for key, value in facts.items() if value}


def embedded_media(name, entry, litellm):
    """The facts of an embedding model of Bedrock that bills media by the image or the second."""
    # LiteLLM has the price of an image only under Cohere's own name of the English model. Text costs the same at both.
    if re.fullmatch(r"cohere\.embed-\w+-v3", name):
        entry = litellm["embed-english-v3.0"]
    keys = {"perImage": "input_cost_per_image", "perVideoSecond": "input_cost_per_video_per_second"}
    facts = {fact: {"*": entry[key]} for fact, key in keys.items() if entry.get(key)}
    # AWS sells the image of a document separately, and LiteLLM lacks that price. Third parties list ten times as much.
    if "nova" in name:
        facts["perImage"]["DOCUMENT_IMAGE"] = number(10 * facts["perImage"]["*"])
    if second := entry.get("input_cost_per_audio_per_second"):
        facts["prices"] = {"audio_hours": number(second * 3600)}
    return facts


def geography_factors(name, entries):
    """What Bedrock's profiles for a geography multiply the price of a model by, where that is not 1."""
    plain = name.split(".", 1)[1] if name.split(".")[0] in GEOGRAPHIES else name
    key = "input_cost_per_token"
    usual = (entries.get(f"us.{plain}") or entries.get(plain) or {}).get(key)
    costs = {each: entries.get(f"{each}.{plain}", {}).get(key) for each in GEOGRAPHIES}
    return {each: number(cost / usual, 4) for each, cost in costs.items() if usual and cost and cost != usual}


def to_model(name, entry):
    """A model that only LiteLLM prices rightly. A tuned model has the names of its owner and its job appended."""
    match = {"starts_with": re.sub(r"\d{4}-\d\d-\d\d$", "20", name)} if name.startswith("ft:") else {"equals": name}
    return {"id": name, "match": match, "prices": prices_of(entry)}


def to_overlay(list_id, litellm, providers, today):
    entries = entries_of(litellm, list_id)
    pricing = [providers[each] for each in PRICED_BY.get(list_id, [list_id]) if each in providers]
    overlay = {"corrections": [], "additions": [], "facts": {}}
    names = []
    for name, entry in entries.items():
        listed = next(filter(None, (find_published(provider, name) for provider in pricing)), None)
        prices, video = prices_of(entry), video_prices(name, entries)
        if name in CORRECTED.get(list_id, []):
            model = to_model(name, entry)
            overlay["corrections"].append(model)
        elif listed is not None:
            model = to_published(listed)
        elif video is not None and not name.endswith("-high-res"):
            overlay["additions"].append({"id": name, "match": {"equals": name}, "prices": {}})
            overlay["facts"][name] = {"perVideoSecond": video}
            continue
        # LiteLLM writes 0 also for a price that it does not know.
        elif entry.get("deprecation_date", "9") > today and any(prices.get(key) for key in ("input_mtok", "input_mchars", "audio_hours")):
            # Bedrock's profiles for a geography are found by the name without one.
            if name.split(".")[0] in GEOGRAPHIES and name.split(".", 1)[1] in entries:
                continue
            model = to_model(name, entry)
            overlay["additions"].append(model)
        else:
            continue
        check_schedule(name, entry, model, today)
        facts = facts_of(entry, model)
        if list_id == "aws" and entry.get("mode") == "embedding":
            facts |= embedded_media(name, entry, litellm)
        if geographies := geography_factors(name, entries):
            facts["geographies"] = geographies
        # Names that share a price may differ in the length of their answers. GovCloud differs in price too.
        if name == model["id"] or (model["id"] not in entries and not name.startswith("us-gov.")):
            overlay["facts"].setdefault(model["id"], facts)
        if list_id == "openai" and "realtime" in name:
            overlay["facts"][name] = facts
        names.append((name, model["id"], facts))
    # A name may have more tiers than the model whose price it shares, such as its preview.
    for name, model_id, facts in names:
        for key in ("tiers", "longContextTiers"):
            known = overlay["facts"].get(name) or overlay["facts"].get(model_id, {})
            if facts.get(key, {}).keys() - known.get(key, {}).keys():
                overlay["facts"][name] = known | {key: known.get(key, {}) | facts[key]}
    return overlay


def add_models_dev(overlays, models_dev, providers, today):
    """Adds the models of the built-in providers that only models.dev prices."""
    # A reseller comes after the makers whose lists it uses.
    for name, facts in sorted(FACTS["built_in"].items(), key=lambda each: len(each[1]["lists"])):
        seller = Seller(name, {}, [(providers.get(each), overlays[each]) for each in facts["lists"]])
        overlay = overlays[facts["lists"][0]]
        # The name without a geography comes first, and then prices Bedrock's profiles too.
        for model in sorted(models_dev[facts["id"]], key=lambda each: (len(each["id"]), each["id"])):
            # models.dev writes 0 also for a model that is not sold by the token.
            is_priced = is_paid(model) or ("cost" in model and model["modalities"]["output"] == ["text"] and "type" not in model)
            if is_priced and not seller.price_of(model["id"].lower(), datetime.fromisoformat(f"{today}T12:00Z")):
                prices, *more = to_addition(model)
                overlay["additions"].append({"id": model["id"], "match": {"equals": model["id"]}, "prices": prices})
                overlay["facts"][model["id"]] = {key: fact for key, fact in zip(["maxInputTokens", "maxOutputTokens", "tiers"], more) if fact}


def write_fields(providers, models_dev, litellm, litellm_read):
    genai = [model for provider in providers for model in provider.models]
    models, read = [model for each in models_dev.values() for model in each], set()
    for model in models:
        if "cost" in model:
            to_addition(Tracked(model, read))
    used = [entry for list_id in LISTS for entry in entries_of(litellm, list_id).values()]
    reports = {
        "genai-prices": to_report(to_json(genai), paths_of([to_published(model) for model in genai])),
        "models.dev": to_report(models, read),
        "litellm": to_report(list(litellm.values()), litellm_read, used),
    }
    write_lists(TESTS / "price-fields.json", reports)


def write_tier_factors(litellm):
    def to_factors(entry):
        tiers = "|".join(tiers_of(entry).values())
        standard = {key: re.sub(rf"(_above_\d+k_tokens)?(_({tiers}))?$", "", key) for key in entry}
        return {key: found for key, of in standard.items() if key != of and (found := factor(entry, key, of))}

    to_models = lambda entries: {name: found for name, entry in entries.items() if (found := to_factors(entry))}
    write_lists(TESTS / "tier-factors.json", {list_id: {"models": to_models(entries_of(litellm, list_id))} for list_id in LISTS})


def main(target, clients):
    old = json.loads(Path(target, "sources.json").read_text())
    models_dev = {entry.id: entry.models for entry in read_models_dev(Path(clients))}
    with tempfile.TemporaryDirectory() as folder:
        install(folder, "genai-prices")
        install(folder, "--no-deps", "litellm")
        sys.path.insert(0, folder)
        from genai_prices.data import providers

        raw, read = json.loads(Path(folder, "litellm/model_prices_and_context_window_backup.json").read_text()), set()
        # The other entries document the schema, or hold rules for names.
        litellm = {name: Tracked(entry, read) for name, entry in raw.items() if "litellm_provider" in entry and name != "sample_spec"}
        versions = {found.metadata["Name"]: found.version for found in distributions(path=[folder])}
        # The same data keeps its date, because a later one would displace newer prices that users have fetched.
        today = old["date"] if old["versions"].items() <= versions.items() else date.today().isoformat()
        by_id = {provider.id: provider for provider in providers}
        published = {
            each.id: {"id": each.id, "fallback_model_providers": each.fallback_model_providers or [], "models": [to_published(model) for model in each.models]}
            for each in providers
            if each.id in LISTS
        }
        overlays = {list_id: to_overlay(list_id, litellm, by_id, today) for list_id in LISTS}
        add_models_dev(overlays, models_dev, by_id, today)
        write_fields(providers, models_dev, litellm, read)
        write_tier_factors(raw)
    sources = {"date": today, "versions": {name: versions[name] for name in ["genai-prices", "litellm"]}}
    Path(target, "sources.json").write_text(json.dumps(sources, indent=2) + "\n")
    write_lists(Path(target, "published.json"), published)
    write_lists(Path(target, "overlays.json"), overlays)


main(*sys.argv[1:])
