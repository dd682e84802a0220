/**
 * The mechanisms against contention that `--contention-off` can switch off, so that a benchmark can measure what each
 * one gains (ADR 0039). Without `reservations`, no read reserves for any reason. Without `lock-history`, every table
 * gets optimistic locks (TXN-34), however contended it is.
 */
const CURRENT = [
  'reservations',
  'reruns',
  'written',
  'conflicted',
  'new',
  'missed-keys',
  'order',
  'deferral',
  'lock-history',
] as const;

/** The names of older releases, each with the mechanism that it now switches off. */
export const FORMER_MECHANISMS = {
  admission: 'reruns',
  'first-run': 'new',
  write: 'written',
  writer: 'conflicted',
  reader: 'conflicted',
  contention: undefined,
  suspension: undefined,
} as const satisfies Record<string, (typeof CURRENT)[number] | undefined>;

export type Mechanism = (typeof CURRENT)[number] | keyof typeof FORMER_MECHANISMS;

export const MECHANISMS = [...CURRENT, ...Object.keys(FORMER_MECHANISMS)] as readonly Mechanism[];
