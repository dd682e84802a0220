/**
 * The mechanisms against contention that `--contention-off` can switch off, so that a benchmark can measure what each
 * one gains (ADR 0039). The last five are the events that make a read take a reservation. Without
 * `lock-history`, every table gets optimistic locks (TXN-34), however contended it is.
 */
export const MECHANISMS = [
  'deferral',
  'reruns',
  // The former name of `reruns`.
  'admission',
  'first-run',
  'missed-keys',
  'lock-history',
  // Accepted for older configurations. It has no effect.
  'suspension',
  'write',
  'writer',
  'reader',
  'contention',
  'order',
] as const;

export type Mechanism = (typeof MECHANISMS)[number];
