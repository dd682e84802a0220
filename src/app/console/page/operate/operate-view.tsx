/**
 * The Operate tab: warnings, plots and activity lists for the operator. Nodes keep no metrics history, so the plots
 * start when this tab is first shown.
 */
import { useState } from 'preact/hooks';
import type { ClusterMetrics } from '../../api.ts';
import { PLOTS } from '../../plots.ts';
import { get } from '../net/requests.ts';
import { usePoll } from '../net/use-poll.ts';
import { Alarm } from '../parts/alarm.tsx';
import { formatMs } from '../parts/format.ts';
import { Panel } from '../parts/panel.tsx';
import { Pen, PlotView } from './plot-view.tsx';

const EVERY_MS = 1000;
/** The plots' time span grows through these steps as data accumulates. */
const SPANS_MS = [30_000, 60_000, 180_000];
const SPAN_MAX_MS = 600_000;

export function OperateView({ isShown }: { isShown: boolean }) {
  const [readings, setReadings] = useState<readonly ClusterMetrics[]>([]);
  const failure = usePoll(
    () => get('/console/api/figures'),
    (figures) => {
      // Also drop readings that appear to be from the future: a node's monotonic clock starts over when it restarts.
      const isKept = ({ atMs }: ClusterMetrics): boolean =>
        atMs < figures.atMs && atMs >= figures.atMs - SPAN_MAX_MS;
      setReadings((all) => [...all.filter(isKept), figures]);
    },
    isShown ? EVERY_MS : undefined,
  );
  const [first, last] = [readings[0], readings.at(-1)];
  if (first === undefined || last === undefined) return <Alarm failure={failure} isOld={false} />;

  const spanMs = SPANS_MS.find((each) => each >= last.atMs - first.atMs) ?? SPAN_MAX_MS;
  const ids = new Set(readings.flatMap((figures) => figures.nodes.map(({ id }) => id)));
  const nodes = [...ids].sort((a, b) => a - b);
  const legend = (
    <p class="legend">
      {nodes.map((node) => (
        <span key={node}>
          <Pen node={node} /> node {node}
        </span>
      ))}
      <span>last {formatMs(spanMs)}</span>
    </p>
  );
  return (
    <div class={failure === undefined ? 'operate' : 'operate old'}>
      <Alarm failure={failure} isOld />
      <div
        class={last.warnings.length > 0 ? 'warnings trouble' : 'warnings'}
        role="status"
        aria-label="Warnings"
        aria-atomic="false"
      >
        {last.warnings.length === 0 && <p>No warnings.</p>}
        {last.warnings.map((warning) => (
          <p key={warning}>{warning}</p>
        ))}
      </div>
      <Panel title="Metrics" name="plots" tools={legend}>
        <div class="plot-grid">
          {isShown &&
            PLOTS.map((plot) => (
              <PlotView
                key={plot.title}
                plot={plot}
                readings={readings}
                nodes={nodes}
                spanMs={spanMs}
              />
            ))}
        </div>
      </Panel>
    </div>
  );
}
