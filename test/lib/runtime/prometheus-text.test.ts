import { describe, expect, it } from 'vitest';
import { parsePrometheusText } from './prometheus-text.ts';

const HISTOGRAM = `# HELP wait_seconds Wait
# TYPE wait_seconds histogram
wait_seconds_count{a="b"} 3
wait_seconds_sum{a="b"} 1.5
wait_seconds_bucket{a="b",le="0.1"} 1
wait_seconds_bucket{a="b",le="1"} 2
wait_seconds_bucket{a="b",le="+Inf"} 3
`;

describe('the strict Prometheus parser used in tests', () => {
  it('reads names, help, labels with escapes, and values', () => {
    const text = '# HELP x_total One\\nline\n# TYPE x_total counter\nx_total{a="q\\"\\\\\\n",b=""} 1e3\n';
    expect(parsePrometheusText(text).get('x_total')).toEqual({
      name: 'x_total',
      type: 'counter',
      help: 'One\nline',
      samples: [{ name: 'x_total', labels: { a: 'q"\\\n', b: '' }, value: 1_000 }],
    });
    expect(parsePrometheusText(HISTOGRAM).get('wait_seconds')?.samples).toHaveLength(5);
  });

  it.each([
    ['a missing final newline', '# HELP x X\n# TYPE x gauge\nx 1'],
    ['a sample without a family', 'x 1\n'],
    ['a sample before the type', '# HELP x X\nx 1\n'],
    ['a missing type', '# HELP x X\n'],
    ['an unknown type', '# HELP x X\n# TYPE x summary\n'],
    ['a duplicate family', '# HELP x X\n# TYPE x gauge\n# HELP x X\n# TYPE x gauge\n'],
    ['a sample of another family', '# HELP x X\n# TYPE x gauge\ny 1\n'],
    ['a bad name', '# HELP 9x X\n# TYPE 9x gauge\n9x 1\n'],
    ['a bad label name', '# HELP x X\n# TYPE x gauge\nx{a-b="c"} 1\n'],
    ['an unescaped quote', '# HELP x X\n# TYPE x gauge\nx{a="b"c"} 1\n'],
    ['an unknown escape', '# HELP x X\n# TYPE x gauge\nx{a="\\t"} 1\n'],
    ['a duplicate label', '# HELP x X\n# TYPE x gauge\nx{a="1",a="2"} 1\n'],
    ['a duplicate series', '# HELP x X\n# TYPE x gauge\nx{a="1",b="2"} 1\nx{b="2",a="1"} 1\n'],
    ['a missing value', '# HELP x X\n# TYPE x gauge\nx{a="1"}\n'],
    ['a non-numeric value', '# HELP x X\n# TYPE x gauge\nx undefined\n'],
    ['a counter without its suffix', '# HELP x X\n# TYPE x counter\nx 1\n'],
    ['a negative counter', '# HELP x_total X\n# TYPE x_total counter\nx_total -1\n'],
    ['decreasing bucket counts', HISTOGRAM.replace('le="1"} 2', 'le="1"} 0')],
    ['decreasing bucket bounds', HISTOGRAM.replace('le="1"', 'le="0.01"')],
    ['a missing +Inf bucket', HISTOGRAM.replace(/.*\+Inf.*\n/, '')],
    ['a count that differs from the last bucket', HISTOGRAM.replace('_count{a="b"} 3', '_count{a="b"} 4')],
    ['a missing sum', HISTOGRAM.replace(/.*_sum.*\n/, '')],
  ])('rejects %s', (_, text) => {
    expect(() => parsePrometheusText(text)).toThrow();
  });
});
