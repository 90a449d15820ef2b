// The public hosts that serve models. A certificate has no patterns but `*` for a first label, so regions are listed.

/** Hosts that serve the same APIs. */
export type ModelHosts = {
  /** On port 443. A name may begin with `*.`, which stands for one label. */
  readonly names: readonly string[];
  /** Each provider that is there, with the path of its base URL. */
  readonly apis: readonly (readonly [provider: string, path: string])[];
  /** The paths at which no model is called. They are passed on uncounted. */
  readonly otherPaths?: RegExp;
};

const AWS_REGIONS = `af-south-1 ap-east-2 ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-south-2
  ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5 ap-southeast-6 ap-southeast-7 ca-central-1
  ca-west-1 eu-central-1 eu-central-2 eu-north-1 eu-south-1 eu-south-2 eu-west-1 eu-west-2 eu-west-3 il-central-1
  me-central-1 me-south-1 mx-central-1 sa-east-1 us-east-1 us-east-2 us-gov-east-1 us-gov-west-1 us-west-1
  us-west-2`.split(/\s+/);

const GOOGLE_REGIONS =
  `africa-south1 asia-east1 asia-east2 asia-northeast1 asia-northeast2 asia-northeast3 asia-south1
  asia-south2 asia-southeast1 asia-southeast2 australia-southeast1 australia-southeast2 europe-central2 europe-north1
  europe-southwest1 europe-west1 europe-west2 europe-west3 europe-west4 europe-west6 europe-west8 europe-west9
  europe-west12 me-central1 me-central2 me-west1 northamerica-northeast1 northamerica-northeast2 southamerica-east1
  southamerica-west1 us-central1 us-east1 us-east4 us-east5 us-south1 us-west1 us-west2 us-west3 us-west4`.split(
    /\s+/,
  );

const inAws = (service: string, domain: string): string[] =>
  AWS_REGIONS.map((region) => `${service}.${region}.${domain}`);

const AT_AZURE: ModelHosts['apis'] = [
  ['azure', ''],
  ['azure-anthropic', '/anthropic'],
];

export const MODEL_HOSTS: readonly ModelHosts[] = [
  { names: ['api.openai.com', '*.api.openai.com'], apis: [['openai', '/v1']] },
  // Claude Code signs in, and fetches its settings, below /api/.
  { names: ['api.anthropic.com'], apis: [['anthropic', '']], otherPaths: /^\/(?:api|v1\/oauth)\// },
  { names: inAws('aws-external-anthropic', 'api.aws'), apis: [['aws-anthropic', '']] },
  { names: ['generativelanguage.googleapis.com'], apis: [['gemini', '']] },
  {
    names: [
      'aiplatform.googleapis.com',
      'aiplatform.us.rep.googleapis.com',
      'aiplatform.eu.rep.googleapis.com',
      ...GOOGLE_REGIONS.map((region) => `${region}-aiplatform.googleapis.com`),
    ],
    apis: [['vertex', '']],
  },
  {
    names: [...inAws('bedrock-runtime', 'amazonaws.com'), ...inAws('bedrock-runtime-fips', 'amazonaws.com')],
    apis: [
      ['bedrock', ''],
      ['bedrock-openai', '/openai/v1'],
    ],
  },
  {
    names: inAws('bedrock-mantle', 'api.aws'),
    apis: [
      ['bedrock-openai', '/v1'],
      ['bedrock-openai', '/openai/v1'],
      ['bedrock-anthropic', '/anthropic'],
    ],
  },
  { names: ['*.openai.azure.com', '*.services.ai.azure.com'], apis: AT_AZURE },
  // Speech, translation and more are there too.
  {
    names: ['*.cognitiveservices.azure.com', '*.api.cognitive.microsoft.com'],
    apis: AT_AZURE,
    otherPaths: /^\/(?!(?:openai|anthropic|models)\/)/i,
  },
  { names: ['api.groq.com'], apis: [['groq', '/openai/v1']] },
  { names: ['api.mistral.ai', 'codestral.mistral.ai'], apis: [['mistral', '/v1']] },
  { names: ['openrouter.ai', 'eu.openrouter.ai', 'us.openrouter.ai'], apis: [['openrouter', '/api/v1']] },
  { names: ['api.x.ai', '*.api.x.ai'], apis: [['xai', '/v1']] },
  { names: ['ollama.com'], apis: [['ollama', '/v1']] },
];
