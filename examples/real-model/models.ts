// Selects an Ollama model, or installs a small one. It uses only Ollama's API, so the server may be remote.

/** The name of the small model in Ollama. The demo never creates or modifies any other model. */
export const SMALL_MODEL = 'flyball-smollm2:135m';

const REPOSITORY = 'HuggingFaceTB/SmolLM2-135M-Instruct';
const REVISION = '12fd25f77366fa6b3b4b768ec3050bf629380bac';
const DIGESTS = {
  'config.json': 'sha256:8eb740e8bbe4cff95ea7b4588d17a2432deb16e8075bc5828ff7ba9be94d982a',
  'generation_config.json': 'sha256:87b916edaaab66b3899b9d0dd0752727dff6666686da0504d89ae0a6e055a013',
  'special_tokens_map.json': 'sha256:2b7379f3ae813529281a5c602bc5a11c1d4e0a99107aaa597fe936c1e813ca52',
  'tokenizer.json': 'sha256:9ca9acddb6525a194ec8ac7a87f24fbba7232a9a15ffa1af0c1224fcd888e47c',
  'tokenizer_config.json': 'sha256:4ec77d44f62efeb38d7e044a1db318f6a939438425312dfa333b8382dbad98df',
  'model.safetensors': 'sha256:5af571cbf074e6d21a03528d2330792e532ca608f24ac70a143f6b369968ab8c',
};

/**
 * A prompt template with tool support, which the model's own template lacks. Ollama infers the tool call format from
 * the text inside `if .ToolCalls`. Spaces in that JSON confuse the model.
 */
const TEMPLATE = `{{ if .Tools }}<|im_start|>system
Tools:{{ range .Tools }} {{ .Function.Name }}{{ end }}<|im_end|>
{{ end }}{{ range .Messages }}<|im_start|>{{ .Role }}
{{ .Content }}{{ if .ToolCalls }}{{ range .ToolCalls }}<call>{"name":"{{ .Function.Name }}","arguments":{{ .Function.Arguments }}}{{ end }}{{ end }}<|im_end|>
{{ end }}<|im_start|>assistant
`;

/** The model parameters. One thread makes responses deterministic, even on a busy machine. */
const PARAMETERS = { num_thread: 1, num_ctx: 2048, stop: ['<|im_end|>'] };

/** A row of `/api/tags`. A model that runs in Ollama's cloud has a `remote_host`. */
type Listed = { readonly name: string; readonly size: number; readonly remote_host?: string };

/** The response of `/api/show`. */
type Shown = { readonly capabilities?: string[]; readonly template?: string; readonly modelfile?: string };

/**
 * Finds the user's smallest model that runs locally on that server and supports tools. Reasoning models are skipped,
 * because their thinking would exhaust the demo's budget before the first tool call.
 */
export async function findUserModel(url: string): Promise<string | undefined> {
  const response = await fetch(`${url}/api/tags`);
  // The cast is safe: Ollama's API returns this type.
  const { models } = (await response.json()) as { models: Listed[] | null };
  const local = (models ?? []).filter((model) => !model.remote_host && model.name !== SMALL_MODEL);
  for (const { name } of local.toSorted((a, b) => a.size - b.size)) {
    const { capabilities = [] } = await showModel(url, name);
    if (capabilities.includes('tools') && !capabilities.includes('thinking')) return name;
  }
  return undefined;
}

/** Returns a model's details, or an empty object if Ollama does not have the model. */
export async function showModel(url: string, model: string): Promise<Shown> {
  const response = await fetch(`${url}/api/show`, { method: 'POST', body: JSON.stringify({ model }) });
  return response.ok ? ((await response.json()) as Shown) : {}; // The cast is safe: Ollama's API returns this type.
}

/**
 * Adds the small model if it is missing. Ollama checks the digest of each file, and lists the model only when it is
 * complete.
 *
 * @throws Error with a one-line message on failure.
 */
export async function addSmallModel(url: string, say: (line: string) => void): Promise<void> {
  if ((await showModel(url, SMALL_MODEL)).template === TEMPLATE) return;
  say(`Adding ${REPOSITORY} from Hugging Face (270 MB) as ${SMALL_MODEL}`);
  try {
    for (const [file, digest] of Object.entries(DIGESTS)) await copyFile(file, `${url}/api/blobs/${digest}`);
    const model = { model: SMALL_MODEL, files: DIGESTS, template: TEMPLATE, parameters: PARAMETERS };
    const body = JSON.stringify({ ...model, stream: false });
    await checkAccepted(await fetch(`${url}/api/create`, { method: 'POST', body }), 'the model');
  } catch (error) {
    const fix = 'start your own Ollama (https://ollama.com/download), and `ollama pull llama3.2`';
    throw new Error(`cannot add ${REPOSITORY} (${causeOf(error)}): try again, or ${fix}`);
  }
}

async function copyFile(file: string, blobUrl: string): Promise<void> {
  if ((await fetch(blobUrl, { method: 'HEAD' })).ok) return;
  const hub = (process.env.HF_ENDPOINT || 'https://huggingface.co').replace(/\/+$/, '');
  const download = await fetch(`${hub}/${REPOSITORY}/resolve/${REVISION}/${file}`);
  if (!download.ok) throw new Error(`the hub answered ${download.status} for ${file}`);
  // Disable redirects: to be able to follow one, `fetch` would buffer the entire body in memory.
  const upload = { method: 'POST', body: download.body, duplex: 'half', redirect: 'error' } as const;
  await checkAccepted(await fetch(blobUrl, upload), file);
}

async function checkAccepted(response: Response, what: string): Promise<void> {
  if (!response.ok) throw new Error(`Ollama rejected ${what}: ${(await response.text()).trim()}`);
}

/** Returns the underlying reason for an error. `fetch` reports only "fetch failed", and puts the reason in `cause`. */
function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : causeOf(error.cause);
}
