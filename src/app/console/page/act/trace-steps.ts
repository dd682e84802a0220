/**
 * Turns the rows of `quorate_trace` into the steps of a sequence diagram. It adds a reply for each finished request,
 * and takes idle time out of the time axis, so that the pauses of a typing user do not shrink all bars to dots.
 */
import type { StatementResult } from '../../api.ts';
import { formatMs } from '../parts/format.ts';

export const CLIENT = 'client';

/** Shorter pauses stay on the time axis. */
const IDLE_MIN_MS = 1;

export interface Step {
  readonly kind: 'event' | 'reply' | 'idle';
  /** Without the idle time before the step. */
  readonly startMs?: number | undefined;
  readonly durationMs?: number | undefined;
  readonly event: string;
  readonly from: string;
  readonly to: string;
  readonly label: string;
}

type Row = StatementResult['rows'][number];

interface TraceEvent {
  readonly name: string;
  readonly startMs: number | undefined;
  readonly durationMs: number | undefined;
  readonly from: string;
  readonly to: string;
  readonly range: string | undefined;
  readonly detail: string;
}

type Reply = Step & { readonly startMs: number };

/** The rows must be in the order of their start times, as the view returns them. */
export function stepsOf(rows: readonly Row[]): Step[] {
  const events = rows.map(eventOf);
  const steps: Step[] = [];
  /** The replies that have not been drawn yet, the earliest first. */
  let replies: Reply[] = [];
  const drawReplies = (isDue: (reply: Reply) => boolean): void => {
    steps.push(...replies.filter(isDue));
    replies = replies.filter((reply) => !isDue(reply));
  };
  let idleMs = 0;
  let busyUntilMs: number | undefined;
  for (const [i, event] of events.entries()) {
    const { name, from, to, durationMs } = event;
    if (event.startMs === undefined) {
      drawReplies(() => true);
      steps.push({ kind: 'event', event: name, from, to, label: labelOf(event) });
      continue;
    }
    const pauseMs = event.startMs - (busyUntilMs ?? event.startMs);
    if (pauseMs >= IDLE_MIN_MS) {
      drawReplies(() => true);
      steps.push({ kind: 'idle', event: '', from, to, label: `idle for ${formatMs(pauseMs)}` });
      idleMs += pauseMs;
    }
    busyUntilMs = Math.max(busyUntilMs ?? 0, event.startMs + (durationMs ?? 0));

    const startMs = rounded(event.startMs - idleMs);
    // At equal times, a node's events come before its reply, and a reply comes before the next request.
    drawReplies((reply) => reply.startMs < startMs || (reply.startMs === startMs && from !== to));
    const label = replyLabelOf(event, events.slice(i + 1));
    const asked = label === undefined || name === 'statement' ? event : { ...event, detail: '' };
    steps.push({
      kind: 'event',
      startMs,
      durationMs,
      event: name,
      from,
      to,
      label: labelOf(asked),
    });
    if (label === undefined) continue;
    const endMs = rounded(startMs + (durationMs ?? 0));
    replies.unshift({ kind: 'reply', startMs: endMs, event: name, from: to, to: from, label });
    replies.sort((a, b) => a.startMs - b.startMs);
  }
  return [...steps, ...replies];
}

function eventOf([, start, duration, name, sender, node, range, detail]: Row): TraceEvent {
  const to = node ? `node ${node}` : 'hidden node';
  return {
    name: name ?? '',
    startMs: start ? Number(start) : undefined,
    durationMs: duration ? Number(duration) : undefined,
    from: name === 'statement' ? CLIENT : sender ? `node ${sender}` : to,
    to,
    range: range ?? undefined,
    detail: detail ?? '',
  };
}

function labelOf({ name, range, detail }: TraceEvent): string {
  if (name === 'statement') return detail;
  const subject = range === undefined ? name : `${name}, range ${range}`;
  return detail === '' || detail === 'ok' ? subject : `${subject}: ${detail}`;
}

/** Returns undefined if no reply has arrived. `later` are the events that start after this one. */
function replyLabelOf(event: TraceEvent, later: readonly TraceEvent[]): string | undefined {
  const { name, from, to, durationMs, detail } = event;
  if (from === to || durationMs === undefined) return undefined;
  if (name !== 'statement') {
    return /^(no reply|not sent)/.test(detail) ? undefined : `${name}: ${detail || 'ok'}`;
  }
  const outcome = later.find((each) => ['statement', 'retry', 'error'].includes(each.name))?.name;
  // The client does not see a run that is retried.
  if (outcome === 'retry') return undefined;
  const verb = /[a-z]+/i.exec(detail)?.[0].toUpperCase() ?? 'statement';
  return `${verb} ${outcome === 'error' ? 'fails' : 'returns'}`;
}

/** The view's times have three decimals. Their sums must compare equal where the times do. */
function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000;
}
