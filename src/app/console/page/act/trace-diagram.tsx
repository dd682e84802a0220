/** Draws the rows of `quorate_trace` as a sequence diagram: one lane for the client, and one for each node. */
import type { StatementResult } from '../../api.ts';
import { formatMs } from '../parts/format.ts';
import type { Step } from './trace-steps.ts';
import { CLIENT, stepsOf } from './trace-steps.ts';

const COLUMNS = 'step start_ms duration_ms event sent_by node_id range_id detail';

export function isTrace({ columns }: StatementResult): boolean {
  return columns.map(({ name }) => name).join(' ') === COLUMNS;
}

export function TraceDiagram({ rows }: Pick<StatementResult, 'rows'>) {
  if (rows.length === 0)
    return (
      <p class="faint">
        This session has no trace yet. With transaction_trace on, run a transaction here, and then
        press Trace.
      </p>
    );
  const steps = stepsOf(rows);
  const gateway = steps.find(({ event }) => event === 'statement')?.to;
  const nodes = steps.flatMap(({ kind, from, to }) => (kind === 'idle' ? [] : [from, to])).sort();
  const lanes = [...new Set([CLIENT, gateway ?? CLIENT, ...nodes])];
  const totalMs = Math.max(...steps.map(({ startMs = 0, durationMs = 0 }) => startMs + durationMs));
  const percent = (ms = 0): string => `${(100 * ms) / (totalMs || 1)}%`;
  return (
    <figure
      class="trace"
      aria-label="Sequence diagram"
      tabIndex={0}
      style={{ '--lanes': lanes.length }}
    >
      <div class="trace-row trace-head">
        <span>start</span>
        <div>
          {lanes.map((lane) => (
            <b key={lane}>{lane === gateway ? `${lane} (gateway)` : lane}</b>
          ))}
        </div>
        <span>duration</span>
      </div>
      {steps.map((step, i) => (
        <div key={i} class={`trace-row trace-${toneOf(step.event)} trace-${step.kind}`}>
          <span>{step.startMs !== undefined && formatMs(step.startMs)}</span>
          <div class="trace-lanes">
            <Mark step={step} lanes={lanes} />
          </div>
          <span>
            {step.durationMs !== undefined && formatMs(step.durationMs)}
            {step.kind !== 'idle' && (
              <i style={{ marginLeft: percent(step.startMs), width: percent(step.durationMs) }} />
            )}
          </span>
        </div>
      ))}
      <figcaption class="faint">
        Solid arrows are requests, dashed arrows are replies, and boxes are events at one node.
        Waits are yellow, votes and syncs green, and reruns and errors red. Bars that overlap in
        time ran concurrently. Start times and bars leave out idle time.
      </figcaption>
    </figure>
  );
}

/** A lane is two grid columns wide, so that an arrow can start at its middle. */
function Mark({
  step: { kind, from, to, label },
  lanes,
}: {
  step: Step;
  lanes: readonly string[];
}) {
  if (kind === 'idle') return <p>{label}</p>;
  const start = 2 * lanes.indexOf(from) + 2;
  const end = 2 * lanes.indexOf(to) + 2;
  if (from === to)
    return (
      <p class="trace-box" title={to} style={{ gridColumn: `${end - 1} / span 2` }}>
        {label}
      </p>
    );
  return (
    <p
      class={end < start ? 'trace-arrow trace-leftward' : 'trace-arrow'}
      title={`${from} to ${to}`}
      style={{ gridColumn: `${start} / ${end}` }}
    >
      <span>{label}</span>
    </p>
  );
}

function toneOf(event: string): string {
  if (event.endsWith(' wait')) return 'wait';
  if (['vote', 'sync', 'replicate'].includes(event)) return 'durable';
  if (['restart', 'retry', 'replay', 'recovery', 'error'].includes(event)) return 'rerun';
  return event === 'statement' ? 'statement' : 'request';
}
