/** The names of the faults that the simulator can inject, as `--faults` takes them. */
import type { Reshape } from './reshaper.ts';

export const FAULTS = [
  'crash',
  'torn crash',
  'coordinator crash',
  'all down',
  'rolling restart',
  'isolation',
  'one-way cut',
  'pair cut',
  'lost frames',
  'doubled frames',
  'slow links',
  'clogged link',
  'stuck link',
  'slow inbound links',
  'pause',
  'suspension',
  'clock jump',
  'slow disk',
  'failed sync',
  'full disk',
  'flipped bit',
  'flipped entry',
  'lost batch',
  'transfer',
  'shuffle',
  'split',
  'transfer and isolate',
  'suspend and isolate',
  'crash after commit',
  'isolate fast clock',
  'lost disk',
  'older disk',
] as const;
/** Faults that stay active alongside those in `FAULTS`, and are selected separately from them. */
export const LASTING_FAULTS = [
  'flipped value',
  'slow storage',
  'reset connections',
  'short outcome horizon',
  'delayed split election',
  'hidden transfer',
  'slow outbound links',
  'frozen machine',
] as const;
export type Fault = (typeof FAULTS)[number] | (typeof LASTING_FAULTS)[number];

/**
 * Faults that may destroy one replica of a range. They must not be combined with `flipped value`, which could destroy a
 * second.
 */
export const LOSSES: readonly (Fault | Reshape)[] = [
  'flipped bit',
  'flipped entry',
  'lost batch',
  'lost disk',
  'older disk',
  'lost node',
];
