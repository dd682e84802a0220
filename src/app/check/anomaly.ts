/**
 * The isolation anomalies that the history checker reports, and their descriptions. The `G` names are from Adya's
 * classification.
 */
import type { Transaction } from './history.ts';

export type AnomalyName =
  | 'internal'
  | 'phantom value'
  | 'duplicated write'
  | 'lost write'
  | 'incompatible order'
  | 'G1a'
  | 'G1b'
  | 'G0'
  | 'G1c'
  | 'G-single'
  | 'G2'
  | 'G0-realtime'
  | 'G1c-realtime'
  | 'G-single-realtime'
  | 'G2-realtime';

export interface Anomaly {
  readonly name: AnomalyName;
  /** The explanation of the anomaly, one line per element. */
  readonly story: readonly string[];
}

export const MEANINGS: Readonly<Record<AnomalyName, string>> = {
  internal: 'a transaction does not see its own operations',
  'phantom value': 'a read returned a value that no transaction wrote',
  'duplicated write': 'a value was appended once but appears twice',
  'lost write': 'an acknowledged write is missing from later reads',
  'incompatible order': 'the reads of a list do not fit a single order of appends',
  G1a: 'a read returned a value from an aborted transaction',
  G1b: 'a read returned an intermediate value of another transaction',
  G0: "transactions overwrite each other's writes in a cycle",
  G1c: "transactions read or overwrite each other's writes in a cycle",
  'G-single': 'a transaction saw only some of the effects of another (read skew)',
  G2: 'several transactions each missed a write of another (write skew)',
  'G0-realtime': 'the order of writes contradicts their real-time order',
  'G1c-realtime': 'the order of reads and writes contradicts their real-time order',
  'G-single-realtime': 'a read returned a value that was already stale when the read began',
  'G2-realtime': 'no serial order of the transactions agrees with their real-time order',
};

/** Collects anomalies, keeping only the first few of each name, because a broken history has thousands. */
export class Findings {
  readonly anomalies: Anomaly[] = [];
  readonly #counts = new Map<AnomalyName, number>();
  readonly #max: number;

  constructor(max = 3) {
    this.#max = max;
  }

  add(name: AnomalyName, ...story: string[]): void {
    const count = (this.#counts.get(name) ?? 0) + 1;
    this.#counts.set(name, count);
    if (count <= this.#max) this.anomalies.push({ name, story });
  }

  count(name: AnomalyName): number {
    return this.#counts.get(name) ?? 0;
  }
}

export function nameOf(txn: Transaction): string {
  return `T${txn.id}`;
}

export function describe(txn: Transaction): string {
  const ops = txn.ops.map(([kind, key, value]) => {
    if (kind === 'r') return `read ${key} = ${JSON.stringify(value)}`;
    return kind === 'append' ? `append ${value} to ${key}` : `write ${value} to ${key}`;
  });
  const end = txn.completedAt === Infinity ? txn.outcome : `ok at ${txn.completedAt}`;
  return `${nameOf(txn)} (process ${txn.process}, from ${txn.invokedAt}, ${end}): ${ops.join(', ')}`;
}
