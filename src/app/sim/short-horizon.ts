/**
 * Shortens the outcome horizon, so that ranges forget transaction outcomes within seconds. A brief outage then has the
 * effect of one that lasts minutes.
 */
import { HORIZON_MS, horizonLag } from '../../../cluster/replica/range-state.ts';
import type { EmbeddedCluster } from './cluster.ts';

export const SHORT_HORIZONS_MS = [300, 1000, 3000];

/**
 * Shortens the outcome horizon to `lagMs` for future entries only. Existing entries must have the same effect whenever
 * they are applied.
 */
export function shortenOutcomeHorizon(cluster: EmbeddedCluster, lagMs: number): void {
  const now = Math.max(...cluster.alive().map(({ node }) => node?.hlc.read() ?? 0));
  horizonLag.msAt = (ts) => (ts > now ? lagMs : HORIZON_MS);
}

export function restoreOutcomeHorizon(): void {
  horizonLag.msAt = () => HORIZON_MS;
}
