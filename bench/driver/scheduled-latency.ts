/** Times operations that are due at fixed intervals. */
import { setTimeout as pause } from 'node:timers/promises';

/**
 * Runs `operation` every `everyMs`, until `isOver` accepts the time at which the next one is due. Returns the latencies
 * in microseconds. A delayed operation is timed from when it was due. This avoids coordinated omission: a long stall
 * counts as many slow operations.
 */
export async function scheduledLatencies(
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

export function percentileOf(times: readonly number[], percent: number): number {
  return times.toSorted((a, b) => a - b)[Math.floor((times.length * percent) / 100)] ?? 0;
}
