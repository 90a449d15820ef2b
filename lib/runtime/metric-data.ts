// Converts metric snapshots to OpenTelemetry's metric data. Loaded only by a scrape or an export.

import { ValueType } from '@opentelemetry/api';
import {
  AggregationTemporality,
  type DataPoint,
  DataPointType,
  type Histogram,
  type MetricData,
} from '@opentelemetry/sdk-metrics';
import type { HistogramSeries, MetricSnapshot } from './metric-snapshot.ts';

type HrTime = [seconds: number, nanos: number];

/** Converts a metric snapshot to OpenTelemetry data, cumulative since `startTime`. */
export function toMetricData(
  { definition, points }: MetricSnapshot,
  startTime: HrTime,
  endTime: HrTime,
): MetricData {
  const base = {
    descriptor: {
      name: definition.name,
      description: definition.doc,
      unit: definition.unit,
      valueType: ValueType.DOUBLE,
    },
    aggregationTemporality: AggregationTemporality.CUMULATIVE,
  };
  const numbers = (): DataPoint<number>[] =>
    points.flatMap(({ labels, value }) =>
      typeof value === 'number' ? [{ startTime, endTime, attributes: labels, value }] : [],
    );
  switch (definition.type) {
    case 'counter':
      return { ...base, dataPointType: DataPointType.SUM, isMonotonic: true, dataPoints: numbers() };
    case 'gauge':
      return { ...base, dataPointType: DataPointType.GAUGE, dataPoints: numbers() };
    case 'histogram': {
      const dataPoints = points.flatMap(({ labels, value }) =>
        typeof value === 'number'
          ? []
          : [{ startTime, endTime, attributes: labels, value: toHistogram(value) }],
      );
      return { ...base, dataPointType: DataPointType.HISTOGRAM, dataPoints };
    }
  }
}

function toHistogram(series: HistogramSeries): Histogram {
  const counts = [...series.counts];
  return {
    buckets: { boundaries: [...series.bounds], counts },
    count: counts.reduce((sum, inBucket) => sum + inBucket, 0),
    sum: series.sum,
  };
}

/** Converts a wall-clock time, which may be fractional, to an `HrTime`. */
export function toHrTime(wallMs: number): HrTime {
  return [Math.floor(wallMs / 1_000), Math.floor((wallMs % 1_000) * 1_000_000)];
}
