// Draws the plot of design/lease-design.md: the calls that pass against the owner's capacity.

/** `points` are pairs of the owner's capacity and the throughput, both as fractions. */
export type Curve = { readonly label: string; readonly points: readonly (readonly [number, number])[] };

/** The lines differ in their dashes too, for readers who cannot tell the colors apart. */
const STROKES = [
  'stroke="#0072b2"',
  'stroke="#d55e00" stroke-dasharray="8 4"',
  'stroke="#009e73" stroke-dasharray="2 4"',
];

const xOf = (capacity: number): number => Math.round(80 + 260 * capacity);
const yOf = (throughput: number): number => Math.round(260 - 220 * throughput);

/** Returns an SVG image of up to three curves, for capacities from 0 to 2. */
export function drawOverloadPlot(curves: readonly Curve[]): string {
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" width="640" height="320" font-family="sans-serif" font-size="14">',
    "<title>Allowed calls against the owner's CPU</title>",
    '<rect width="640" height="320" fill="#fff"/>',
    ...[0, 0.25, 0.5, 0.75, 1].flatMap((fraction) => [
      `<path d="M${xOf(0)} ${yOf(fraction)}H${xOf(2)}" stroke="#ddd"/>`,
      `<text x="72" y="${yOf(fraction) + 5}" text-anchor="end">${100 * fraction} %</text>`,
      `<text x="${xOf(2 * fraction)}" y="282" text-anchor="middle">${200 * fraction} %</text>`,
    ]),
    `<text x="340" y="308" text-anchor="middle">the owner's CPU, relative to what it needs</text>`,
    '<text transform="translate(18 150) rotate(-90)" text-anchor="middle">allowed calls, relative to before</text>',
    ...curves.flatMap(drawCurve),
    '</svg>\n',
  ].join('\n');
}

function drawCurve({ label, points }: Curve, at: number): string[] {
  const line = points.map(([capacity, throughput]) => `${xOf(capacity)} ${yOf(throughput)}`).join('L');
  const legendY = 162 + 16 * at;
  return [
    `<path d="M${line}M410 ${legendY}h32" fill="none" stroke-width="2.5" ${STROKES[at]}/>`,
    `<text x="450" y="${legendY + 5}">${label}</text>`,
  ];
}
