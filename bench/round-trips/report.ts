/** Formats the results of `quorate bench round-trips`. */
import type { RangePlace } from '../layouts/layouts.ts';
import type { Transaction } from '../layouts/schema.ts';
import { aligned } from '../table.ts';
import type { Costs } from './by-leader.ts';
import type { Counts, Trace } from './simulated-layout.ts';
import { meanTrips, messagesOf } from './simulated-layout.ts';

/** `measured` has the costs at each of the latencies in `oneWaysMs`. */
export function formatPlace(
  leads: string,
  place: number,
  measured: readonly Costs[],
  oneWaysMs: readonly number[],
): string {
  const names = [...(measured[0]?.keys() ?? [])];
  const head = oneWaysMs.map((oneWayMs) => `${oneWayMs} ms one way`);
  const rows = names.map((name) => {
    const times = measured.map((costs) => costs.get(name)?.[place] ?? 0);
    const trips = (times.at(-1) ?? 0) / (2 * (oneWaysMs.at(-1) ?? 1));
    return [name, trips.toFixed(0), ...times.map((ms) => `${ms.toFixed(0)} ms`)];
  });
  return `the client's node leads ${leads}\n${aligned([['statement', 'trips', ...head], ...rows])}`;
}

export function formatCounts(counts: ReadonlyMap<Transaction, Counts>): string {
  const hasWork = [...counts.values()].some(({ work }) => work !== undefined);
  const head = ['transaction', 'name', 'round trips', 'by gateway'];
  const rows = [...counts].map(([{ title, name }, each]) => {
    const { trips, work } = each;
    const costs = work === undefined ? [] : [messagesOf(work), work.logEntries, work.logSyncs];
    return [
      title,
      name,
      meanTrips(each).toFixed(1),
      trips.map((mean) => mean.toFixed(1)).join(' '),
      ...costs.map((cost) => cost.toFixed(1)),
    ];
  });
  return aligned([hasWork ? [...head, 'messages', 'log entries', 'syncs'] : head, ...rows]);
}

/** Lists the mean number of messages of each type, most frequent first. */
export function formatMessageTypes({ work }: Counts): string {
  const types = [...(work?.messagesByType ?? [])].filter(([, count]) => count >= 0.05);
  const parts = types
    .sort(([, a], [, b]) => b - a)
    .map(([type, count]) => `${count.toFixed(1)} ${type}`);
  return `mean messages: ${parts.join(', ') || 'none'}\n`;
}

export function formatRanges(tables: ReadonlyMap<string, readonly RangePlace[]>): string {
  const rows = [...tables].map(([table, ranges]) => [
    table,
    ranges
      .map(({ id, leader, replicas }) => `r${id} at ${leader} of ${replicas.join()}`)
      .join('; '),
  ]);
  return aligned([['table', 'ranges with their leaders and replicas'], ...rows]);
}

/** Prints each statement and message with the time at which it was sent, in round trips. */
export function formatTrace({ trips, steps, messages }: Trace, rttMs: number): string {
  const events = [
    ...steps.map(({ sentMs, text }) => ({ sentMs, text: text.replaceAll(/\s+/g, ' ') })),
    ...messages.map(({ sentMs, from, to, type, content }) => ({
      sentMs,
      text: `    ${from} > ${to}  ${type}  ${content}`.trimEnd(),
    })),
  ].sort((a, b) => a.sentMs - b.sentMs);
  const lines = events.map(
    ({ sentMs, text }) => `${(sentMs / rttMs).toFixed(2).padStart(6)}  ${text}\n`,
  );
  return `${trips} round trips\n${lines.join('')}`;
}
