/**
 * Serves the deadlock probes of the previous release during a rolling upgrade. Gateways of that release send no wait
 * reports. They use edge chasing: each waiter sends a probe along the edges of the waits-for graph. That finds every
 * cycle that includes one of their transactions, provided that newer gateways forward the probes. This release never
 * starts a probe.
 *
 * A leader of that release is asked about each waiter separately.
 */
import { txnNode } from '../../../base/ids.ts';
import type { GatewayCasts } from './gateway-casts.ts';
import type { LockWaiters, Waiter } from './lock-waiters.ts';
import { youngestOf } from './wait-graph.ts';
import type { Probe, Verdict } from '../../protocol/bodies/locks.ts';

const PATH_MAX = 64;

export function serveOldProbes(
  casts: GatewayCasts,
  waiters: LockWaiters,
  abort: (victim: Waiter, length: number | undefined) => void,
): void {
  const follow = async ({ path }: Probe): Promise<void> => {
    const last = path.at(-1);
    const waiter = last === undefined || path.length > PATH_MAX ? undefined : waiters.of(last);
    if (waiter === undefined) return;
    for (const blocker of await waiters.blockersOf(waiter)) {
      const seen = path.indexOf(blocker);
      if (seen < 0) {
        const probe: Probe = { path: [...path, blocker] };
        casts.send(txnNode(blocker), 'deadlock.probe', probe);
        continue;
      }
      const verdict: Verdict = { victim: youngestOf(path.slice(seen)), length: path.length - seen };
      casts.send(txnNode(verdict.victim), 'deadlock.victim', verdict);
    }
  };
  casts.on('deadlock.probe', (body) => void follow(body));
  casts.on('deadlock.victim', ({ victim, length }) => {
    const waiter = waiters.of(victim);
    if (waiter !== undefined) abort(waiter, length);
  });
}
