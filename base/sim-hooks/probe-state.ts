/**
 * The set of coverage probes that were reached. Only the simulator (src/app/sim/probes.ts) may read it, which
 * `.dependency-cruiser.cjs` enforces.
 */
import type { Probe } from './probe.ts';

export const probeState: { reached: Set<Probe> | undefined } = { reached: undefined };
