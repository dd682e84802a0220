import { expect, it } from 'vitest';
import { SourceStream } from '../../../../sql/replication/apply/source-stream.ts';
import type { WorkerStatus } from '../../../../sql/replication/subscriptions/worker-api.ts';

function keepalive(lsn: bigint): Buffer {
  const message = Buffer.alloc(18, 0);
  message.write('k');
  message.writeBigUInt64BE(lsn, 1);
  return message;
}

it('returns an idle position although the rest of its wait is too short to advance the clock', async () => {
  let nowMs = 0.1;
  let waits = 0;
  const unread = [[keepalive(9n)]];
  const stream = {
    read: () => new Promise<Buffer[]>((resolve) => unread.splice(0).forEach(resolve)),
    send: () => undefined,
  };
  const after = (delayMs: number, fire: () => void) => {
    // The first timer sends the regular reports.
    if (++waits > 10) throw new Error(`The stream spins on waits of ${delayMs} ms.`);
    if (waits > 1) setImmediate(fire);
    return { cancel: () => undefined };
  };
  const env = { clock: { wallMs: () => 0, monotonicMs: () => nowMs }, scheduler: { after } };
  const subscription = { skipLsn: undefined, stopLsn: undefined };
  const run = { subscription, status: {} as WorkerStatus };
  const source = new SourceStream(stream, env as never, run, { appliedLsn: 0n, start: 0n });
  source.acknowledge(0n);
  nowMs += 250 - 1e-13;
  expect(await source.next()).toEqual({ kind: 'complete', transactions: [], position: 9n });
});
