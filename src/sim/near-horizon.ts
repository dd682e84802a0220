/** Has ranges forget outcomes within moments, for the length of a run: a short absence counts as one of minutes. */
import { horizonLag } from '../../cluster/replica/range-state.ts';

export const NEAR_HORIZONS_MS = [300, 1000, 3000];

/** Undefined: it stays where it is. */
export async function withHorizon<T>(lagMs: number | undefined, run: () => Promise<T>): Promise<T> {
  const before = horizonLag.ms;
  horizonLag.ms = lagMs ?? before;
  try {
    return await run();
  } finally {
    horizonLag.ms = before;
  }
}
