/** Records which coverage probes are reached during a run. */
import type { Probe } from '../../../base/sim-hooks/probe.ts';
import { probeState } from '../../../base/sim-hooks/probe-state.ts';

export async function withProbes<T>(reached: Set<Probe>, run: () => Promise<T>): Promise<T> {
  probeState.reached = reached;
  try {
    return await run();
  } finally {
    probeState.reached = undefined;
  }
}
