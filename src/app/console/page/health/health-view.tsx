/** The Health tab: the verdict with its findings, the current values of each node, and charts of their history. */
import { useEffect, useState } from 'preact/hooks';
import type { ClusterMetrics } from '../../api.ts';
import type { ClusterHistory, WindowName } from '../../health/health-api.ts';
import { WINDOWS, isWindowName } from '../../health/health-api.ts';
import { get } from '../net/requests.ts';
import { usePoll } from '../net/use-poll.ts';
import { Alarm } from '../parts/alarm.tsx';
import { nodesInWords } from '../parts/format.ts';
import { useChoice } from '../parts/location.ts';
import { Panel } from '../parts/panel.tsx';
import type { ViewProps } from '../view-props.ts';
import { ChartView } from './chart-view.tsx';
import { NodeTable } from './node-table.tsx';
import { VerdictView } from './verdict-view.tsx';

const FIGURES_EVERY_MS = 2000;
const HISTORY_EVERY_MS = 5000;
/** The charts after these are shown on request. */
const MAIN_CHARTS = 8;

export function HealthView({ isShown }: ViewProps) {
  const [figures, setFigures] = useState<ClusterMetrics>();
  const [history, setHistory] = useState<ClusterHistory>();
  const [chosen, choose] = useChoice('health', 'window');
  const [showsAll, setShowsAll] = useState(false);
  /** A new object for each request, so that the same chart can be asked for again. */
  const [target, setTarget] = useState<{ readonly chart: string }>();
  const window: WindowName = isWindowName(chosen) ? chosen : '10m';
  const failure = usePoll(
    () => get('/console/api/figures'),
    setFigures,
    isShown ? FIGURES_EVERY_MS : undefined,
  );
  const historyFailure = usePoll(
    () => get('/console/api/history', `?window=${window}`),
    setHistory,
    isShown ? HISTORY_EVERY_MS : undefined,
    window,
  );
  useEffect(() => {
    if (target !== undefined) document.getElementById(`chart-${target.chart}`)?.focus();
  }, [target]);
  if (!isShown) return null;
  if (figures === undefined) return <Alarm failure={failure} isOld={false} />;

  const showChart = (chart: string): void => {
    if (history?.charts.slice(MAIN_CHARTS).some(({ id }) => id === chart)) setShowsAll(true);
    setTarget({ chart });
  };
  const windows = (
    <div class="tools" role="group" aria-label="Time window">
      {Object.entries(WINDOWS).map(([name, { title }]) => (
        <button key={name} aria-pressed={name === window} onClick={() => choose(name)}>
          {title}
        </button>
      ))}
    </div>
  );
  const problem = failure ?? historyFailure;
  return (
    <div class={problem === undefined ? 'report' : 'report old'}>
      <Alarm failure={problem} isOld />
      <VerdictView figures={figures} isOld={failure !== undefined} showChart={showChart} />
      <NodeTable figures={figures} />
      <Panel title="History" name="history" tools={windows}>
        {history && history.missing.length > 0 && (
          <p class="faint">
            The charts lack the history of {nodesInWords(history.missing)}. A node provides it only
            while it is reachable.
          </p>
        )}
        <div class="charts">
          {history?.charts.slice(0, showsAll ? undefined : MAIN_CHARTS).map((chart) => (
            <ChartView key={chart.id} chart={chart} history={history} />
          ))}
        </div>
        {history && (
          <button aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Fewer charts' : 'More charts'}
          </button>
        )}
      </Panel>
    </div>
  );
}
