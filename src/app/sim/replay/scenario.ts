/**
 * A teaching scenario that is played by production code. Only its narration is written by hand. Everything that is
 * drawn comes from the running code.
 */
import type { ReplayStep } from '../../console/replay.ts';

export interface Scenario {
  /** Introductory paragraphs: the background for the first step, and credit for the idea. */
  readonly about: readonly string[];
  play(): readonly ReplayStep[] | Promise<readonly ReplayStep[]>;
}
