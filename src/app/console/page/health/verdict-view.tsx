/** The cluster's verdict and its findings. Each finding links to the chart or tab that explains it. */
import type { ClusterMetrics } from '../../api.ts';
import type { Condition, Verdict } from '../../health/health-api.ts';
import { counted } from '../parts/format.ts';

const TITLES: Readonly<Record<Verdict, string>> = {
  healthy: 'Healthy',
  degraded: 'Degraded',
  unavailable: 'Unavailable',
};

interface Evidence {
  readonly chart?: string;
  readonly tab?: 'Live' | 'Statements' | 'Activity' | 'Backups';
}

const ERRORS: Evidence = { chart: 'errors', tab: 'Activity' };

const EVIDENCE: Readonly<Record<Condition, Evidence>> = {
  'node-down': { tab: 'Live' },
  'node-not-ready': { tab: 'Live' },
  'no-metrics': { tab: 'Live' },
  'no-quorum': { tab: 'Live' },
  'no-redundancy': { tab: 'Live' },
  'under-replicated': { chart: 'short', tab: 'Live' },
  'shared-host': {},
  partition: { tab: 'Live' },
  'hung-disk': { chart: 'lag', tab: 'Live' },
  'slow-disk': { chart: 'sync' },
  'disk-full': { chart: 'disk-free' },
  'disk-space': { chart: 'disk-free' },
  'disk-filling': { chart: 'disk-free' },
  'log-lines-dropped': { chart: 'disk-free' },
  memory: { chart: 'memory' },
  cpu: { chart: 'loop', tab: 'Statements' },
  stalls: { chart: 'loop' },
  elections: { chart: 'leaders', tab: 'Live' },
  outage: ERRORS,
  connections: { chart: 'clients' },
  'replication-lag': { chart: 'lag' },
  'clock-offset': { tab: 'Live' },
  'clock-gap': {},
  'slow-network': { tab: 'Live' },
  'lock-wait': { chart: 'lock-waiters', tab: 'Activity' },
  'old-transaction': { tab: 'Activity' },
  'missing-index': { tab: 'Statements' },
  'high-latency': { chart: 'latency', tab: 'Statements' },
  'server-errors': ERRORS,
  conflicts: ERRORS,
  timeouts: ERRORS,
  'failed-logins': ERRORS,
  'application-errors': ERRORS,
  'backup-failing': { tab: 'Backups' },
  'backup-behind': { tab: 'Backups' },
  'feed-behind': { tab: 'Backups' },
  'subscription-stopped': {},
  'subscription-retrying': {},
  'subscription-behind': { tab: 'Activity' },
  'node-warning': {},
  catalog: {},
  'large-values': {},
};

interface Props {
  readonly figures: ClusterMetrics;
  /** True if the last request failed, so that the figures are old. */
  readonly isOld: boolean;
  readonly showChart: (chart: string) => void;
}

export function VerdictView({ figures, isOld, showChart }: Props) {
  const { verdict, findings, warnings, members } = figures;
  const ready = members.filter(({ state }) => state === 'ready').length;
  const notices = findings.length - warnings.length;
  const counts = [
    `${ready} of ${counted(members.length, 'node')} ready`,
    ...(warnings.length > 0 ? [counted(warnings.length, 'warning')] : []),
    ...(notices > 0 ? [counted(notices, 'notice')] : []),
    ...(findings.length === 0 ? ['no warnings'] : []),
  ];
  // Only the summary is a live region, because the measured values in the findings change with every poll.
  return (
    <section class={`verdict ${verdict}`} aria-label="Warnings">
      <p role="status">
        <b>{isOld ? 'Unknown' : TITLES[verdict]}</b>{' '}
        <span class="faint">
          {isOld && 'last seen: '}
          {counts.join(', ')}
        </span>
      </p>
      <ul>
        {findings.map(({ id, severity, text }, i) => {
          const { chart, tab } = EVIDENCE[id];
          return (
            <li key={i}>
              <span class={`severity ${severity}`}>{severity}</span>
              <span>
                {text} {chart && <button onClick={() => showChart(chart)}>Show chart</button>}{' '}
                {tab && <a href={`#${tab.toLowerCase()}`}>Open {tab}</a>}
              </span>
            </li>
          );
        })}
      </ul>
    </section>
  );
}
