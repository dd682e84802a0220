/**
 * The mechanisms against contention that `--contention-off` can switch off, so that a benchmark can measure what each
 * one gains (ADR 0039). Without `reservations`, no read reserves for any reason. Without `lock-history`, every table
 * gets optimistic locks (TXN-34), however contended it is. Without `predicate-reads`, any change of a scanned index
 * entry is a conflict (TXN-20).
 */
export const MECHANISMS = [
  'reservations',
  'reruns',
  'written',
  'conflicted',
  'new',
  'missed-keys',
  'order',
  'deferral',
  'lock-history',
  'predicate-reads',
] as const;

export type Mechanism = (typeof MECHANISMS)[number];
