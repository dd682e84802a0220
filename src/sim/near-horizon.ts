/** Has ranges forget outcomes within moments: a short absence counts as one of minutes. */
import { HORIZON_MS, horizonLag } from '../../cluster/replica/range-state.ts';
import type { EmbeddedCluster } from './cluster.ts';

export const NEAR_HORIZONS_MS = [300, 1000, 3000];

/** For entries from now on: those that there are must come to the same whenever they are applied. */
export function bringHorizonNear(cluster: EmbeddedCluster, lagMs: number): void {
  const now = Math.max(...cluster.alive().map(({ node }) => node?.hlc.read() ?? 0));
  horizonLag.msAt = (ts) => (ts > now ? lagMs : HORIZON_MS);
}

export function putHorizonBack(): void {
  horizonLag.msAt = () => HORIZON_MS;
}
