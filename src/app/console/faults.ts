/** Helpers for `Faults`, the plain value that lists the faults injected into a demo's nodes. */
import type { Faults } from './cluster-snapshot.ts';

export const NO_FAULTS: Faults = {
  cuts: [],
  paused: [],
  down: [],
  clockOffsetsMs: {},
  diskDelaysMs: {},
  delayMs: 0,
};

export function isCut({ cuts }: Pick<Faults, 'cuts'>, a: number, b: number): boolean {
  return cuts.some(([low, high]) => low === Math.min(a, b) && high === Math.max(a, b));
}
