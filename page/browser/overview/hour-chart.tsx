import { usd } from '../words/amounts.ts';
import { useWidth } from './width.ts';

const [HEIGHT, TOP, BASE] = [130, 18, 108];

/** A bar for each hour of today. The highest is labelled with its amount. */
export function HourChart({ hours }: { readonly hours: readonly number[] }) {
  const [ref, width] = useWidth();
  const most = Math.max(...hours, 0);
  const dearest = hours.indexOf(most);
  // The day on which clocks go back has 25 hours.
  const step = width / Math.max(24, hours.length);
  const label =
    most === 0 ? 'Nothing was spent today' : `Spend by the hour, most from ${dearest}:00: ${usd(most)}`;
  return (
    <svg ref={ref} class="chart" height={HEIGHT} role="img" aria-label={label}>
      <line class="axis" x2={width} y1={BASE} y2={BASE} />
      {hours.map((spent, hour) => {
        const height = spent === 0 ? 0 : Math.max(1, ((BASE - TOP) * spent) / most);
        return <rect key={hour} x={hour * step + 1} y={BASE - height} width={step - 2} height={height} />;
      })}
      {most > 0 && (
        <text x={(dearest + 0.5) * step} y={TOP - 6} text-anchor={anchorAt(dearest)}>
          {usd(most)}
        </text>
      )}
      {[0, 6, 12, 18, 24].map((hour) => (
        <text key={hour} x={hour * step} y={HEIGHT - 5} text-anchor={anchorAt(hour)}>
          {`${hour}:00`}
        </text>
      ))}
    </svg>
  );
}

function anchorAt(hour: number): 'start' | 'middle' | 'end' {
  if (hour < 2) return 'start';
  return hour > 21 ? 'end' : 'middle';
}
