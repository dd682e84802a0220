/** Times operations that are due at fixed intervals. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Session } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import type { Target } from './target.ts';

/**
 * Runs `operation` every `everyMs`, until `isOver` accepts the time at which the next one is due. Returns the latencies
 * in microseconds. A delayed operation is timed from when it was due. This avoids coordinated omission: a long stall
 * counts as many slow operations.
 */
async function scheduledLatencies(
  everyMs: number,
  isOver: (dueMs: number) => boolean,
  operation: (index: number) => Promise<unknown>,
): Promise<number[]> {
  const times: number[] = [];
  const start = performance.now();
  for (let i = 0; !isOver(start + i * everyMs); i++) {
    let due = start + i * everyMs;
    if (due > performance.now()) {
      await pause(due - performance.now());
      // Do not charge the node for a late timer in the client.
      due = performance.now();
    }
    await operation(i);
    times.push((performance.now() - due) * 1000);
  }
  return times;
}

/**
 * Runs `operation` every `everyMs` on each client, until `work` settles. Client `i` connects to `nodes[i]`, and to the
 * next node if it loses its connection. Returns the latencies in microseconds, and the SQLSTATE of each failure.
 */
export async function runBeside(
  work: () => Promise<unknown>,
  { target, nodes, everyMs }: { target: Target; nodes: readonly number[]; everyMs: number },
  operation: (session: Session, client: number, index: number) => Promise<unknown>,
): Promise<{ times: number[]; failures: string[] }> {
  // Connecting first keeps a stall at the start of the work from going unmeasured.
  const sessions = await Promise.all(
    nodes.map((node) => target.connect(node).catch(() => undefined)),
  );
  let endMs = Infinity;
  const working = work().finally(() => (endMs = performance.now()));
  const failures: string[] = [];
  const clients = nodes.map(async (node, client) => {
    let session = sessions[client];
    const attempt = async (index: number): Promise<void> => {
      try {
        if (session?.isClosed !== false) session = await target.connect(++node);
        await operation(session, client, index);
      } catch (error) {
        if (!(error instanceof SqlFailure)) throw error;
        failures.push(error.sqlState);
      }
    };
    await pause((client * everyMs) / nodes.length);
    const isOver = (dueMs: number): boolean => dueMs > endMs;
    return scheduledLatencies(everyMs, isOver, attempt).finally(() => session?.close());
  });
  const [, ...times] = await Promise.all([working, ...clients]);
  return { times: times.flat(), failures };
}

export function percentileOf(times: readonly number[], percent: number): number {
  return times.toSorted((a, b) => a - b)[Math.floor((times.length * percent) / 100)] ?? 0;
}
