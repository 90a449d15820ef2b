// What a collector received, in a form that tests can compare.

type Value = { stringValue?: string; boolValue?: boolean; intValue?: string; doubleValue?: number };
type WithAttributes = { attributes?: { key: string; value: Value }[] };
type Attributes = Record<string, unknown>;

type SpanJson = WithAttributes &
  Record<'name' | 'traceId' | 'spanId' | 'startTimeUnixNano' | 'endTimeUnixNano', string> & {
    parentSpanId?: string;
    traceState?: string;
    kind: number;
    status?: { code?: number };
  };
type Points = { dataPoints: (WithAttributes & { asDouble?: number; sum?: number; count?: string })[] };
type MetricJson = { name: string; unit?: string; gauge?: Points; sum?: Points; histogram?: Points };
type Request = {
  resourceSpans?: { resource: WithAttributes; scopeSpans: { spans: SpanJson[] }[] }[];
  resourceMetrics?: { resource: WithAttributes; scopeMetrics: { metrics: MetricJson[] }[] }[];
};

export type Exported = ReturnType<typeof readExported>;

/** Parses OTLP JSON with one request per line. Spans are ordered by end time, and metrics come from the last export. */
export function readExported(text: string) {
  const requests = text.split('\n').flatMap((line): Request[] => (line === '' ? [] : [JSON.parse(line)]));
  const traces = requests.flatMap(({ resourceSpans = [] }) => resourceSpans);
  const last = requests.flatMap(({ resourceMetrics = [] }) => resourceMetrics).at(-1);
  const metrics = last?.scopeMetrics.flatMap((scope) => scope.metrics) ?? [];
  return {
    text,
    resources: [...traces, ...(last ? [last] : [])].map(({ resource }) => attributesOf(resource)),
    spans: traces.flatMap(({ scopeSpans }) => scopeSpans.flatMap(({ spans }) => spans.map(toSpan))),
    points: (name: string) => metrics.filter((metric) => metric.name === name).flatMap(toPoints),
  };
}

function toSpan(span: SpanJson) {
  const { name, traceId, spanId } = span;
  return {
    name,
    traceId,
    spanId,
    parentId: span.parentSpanId || undefined,
    state: span.traceState,
    kind: ['', 'internal', 'server', 'client'][span.kind],
    isError: span.status?.code === 2,
    startMs: Number(span.startTimeUnixNano) / 1e6,
    endMs: Number(span.endTimeUnixNano) / 1e6,
    attributes: attributesOf(span),
  };
}

function toPoints({ unit, gauge, sum, histogram }: MetricJson) {
  return ((gauge ?? sum ?? histogram)?.dataPoints ?? []).map((point) => ({
    unit,
    value: point.asDouble ?? point.sum ?? 0,
    count: Number(point.count ?? 0),
    attributes: attributesOf(point),
  }));
}

function attributesOf({ attributes = [] }: WithAttributes): Attributes {
  const plain = ({ stringValue, boolValue, intValue, doubleValue }: Value): unknown =>
    stringValue ?? boolValue ?? doubleValue ?? Number(intValue);
  return Object.fromEntries(attributes.map(({ key, value }) => [key, plain(value)]));
}
