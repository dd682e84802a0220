/**
 * The latency under which a benchmark runs: `--profile`, `--rtt` and `--sync-delay`. The nodes add the delays
 * (`delayed-ports.ts`), on top of the machine's own. Clients are not delayed, as if each ran beside its node.
 */
import type { Latency } from '../../base/env/node/latency/delayed-ports.ts';
import { QuorateError } from '../../base/errors.ts';
import type { LatencyFlags } from '../flags/common-flags.ts';
import { delaysOf } from '../../src/app/flags/delay-flags.ts';
import { totalCounters } from './observe.ts';
import type { NodeUsage, Settings } from './result.ts';

export type { Latency };

/** Round figures for common deployments. A rack has local SSDs, and the others have network block storage. */
const PROFILES: ReadonlyMap<string, Latency & { readonly title: string }> = new Map([
  ['rack', { title: 'one rack', rttMs: 0.2, syncDelayMs: 0.1 }],
  ['zones', { title: 'three zones', rttMs: 2, syncDelayMs: 1 }],
  ['regions', { title: 'three regions', rttMs: 60, syncDelayMs: 1 }],
]);

/** Returns undefined if no delay is requested. `--rtt` and `--sync-delay` override the values of the profile. */
export function latencyOf(flags: Partial<LatencyFlags>): Latency | undefined {
  const profile = flags.profile === undefined ? undefined : PROFILES.get(flags.profile);
  if (flags.profile !== undefined && profile === undefined) {
    const known = [...PROFILES.keys()].join(', ');
    throw new QuorateError('config', `unknown profile "${flags.profile}"; use one of: ${known}`);
  }
  const latency = delaysOf(flags, profile);
  return latency.rttMs === 0 && latency.syncDelayMs === 0 ? undefined : latency;
}

/** Returns a phrase such as "2 ms added to each round trip and 1 ms to each sync (three zones)". */
export function describeLatency(latency: Latency | undefined): string {
  if (latency === undefined) return 'no added latency';
  const { rttMs, syncDelayMs } = latency;
  const profile = [...PROFILES.values()].find(
    (each) => each.rttMs === rttMs && each.syncDelayMs === syncDelayMs,
  );
  const name = profile === undefined ? '' : ` (${profile.title})`;
  return `${rttMs} ms added to each round trip and ${syncDelayMs} ms to each sync${name}`;
}

/** Returns the entries that record the latency in the settings of a result. */
export function latencySettings(latency: Latency | undefined): Settings {
  return latency === undefined ? {} : { rtt: latency.rttMs, 'sync-delay': latency.syncDelayMs };
}

/**
 * Returns the mean delays that the nodes really added. They exceed the requested ones by the time that a finished delay
 * waited for a busy node or a free core.
 */
export function measuredLatency(nodes: readonly NodeUsage[]): Latency {
  const totals = totalCounters(nodes);
  const mean = (ms: string, count: string): number =>
    (totals[ms] ?? 0) / Math.max(1, totals[count] ?? 0);
  return {
    rttMs: 2 * mean('delayedFrameMs', 'delayedFrames'),
    syncDelayMs: mean('delayedSyncMs', 'delayedSyncs'),
  };
}

/** Returns the error for a server or a measurement that cannot be given the delays. */
export function cannotDelay(what: string, advice: string): QuorateError {
  const text = `--profile, --rtt and --sync-delay cannot delay ${what}: ${advice}`;
  return new QuorateError('config', text);
}
