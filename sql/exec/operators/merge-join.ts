/**
 * Merge join of two inputs that are sorted by the join key. The keys of the right side must be unique. It holds only
 * one batch of each input, whatever their sizes. It does not support right or full joins.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Comparator } from '../../types/compare.ts';
import type { Row } from '../../types/datum.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { JoinShape } from './join-operators.ts';
import { JoinBase } from './join-operators.ts';

export interface MergeKey {
  readonly leftSlot: number;
  readonly rightSlot: number;
  readonly compare: Comparator;
  readonly isDescending: boolean;
}

export class MergeJoinOperator extends JoinBase {
  readonly #right: Operator;
  readonly #keys: readonly MergeKey[];
  /** The current batch of the right side. Undefined once the right side has ended. */
  #batch: Batch | undefined = [];
  /** Position in `#batch` of the first row that may still match. */
  #at = 0;
  #candidate: Row | undefined;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    keys: readonly MergeKey[],
    shape: JoinShape,
    ports: ExecPorts,
  ) {
    super(inputs.left, shape, ports);
    this.#right = inputs.right;
    this.#keys = keys;
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#right.close();
    this.#batch = undefined;
  }

  protected *prepare(): Steps<void> {
    // The right side is read along with the left.
  }

  protected seek(left: Row): number | undefined {
    const batch = this.#batch;
    if (batch === undefined) return 0;
    for (let right = batch[this.#at]; right !== undefined; right = batch[++this.#at]) {
      const order = this.#compare(left, right);
      if (order > 0) continue;
      if (order < 0) return 0;
      this.#candidate = right;
      return 1;
    }
    return undefined;
  }

  protected override *fetch(): Steps<void> {
    this.#batch = yield* this.#right.next();
    this.#at = 0;
  }

  protected nextCandidate(): Row | undefined {
    const candidate = this.#candidate;
    this.#candidate = undefined;
    return candidate;
  }

  protected override peekCandidates(left: Row): readonly Row[] {
    return this.#batch?.filter((right) => this.#compare(left, right) === 0) ?? [];
  }

  protected hasNoRight(): boolean {
    return this.#batch === undefined;
  }

  /** Compares the join keys. A row with a NULL key matches nothing, so it is treated as the smaller one and skipped. */
  #compare(left: Row, right: Row): number {
    for (const { leftSlot, rightSlot, compare, isDescending } of this.#keys) {
      const a = left[leftSlot] ?? null;
      const b = right[rightSlot] ?? null;
      if (a === null || b === null) return a === null ? -1 : 1;
      const order = compare(a, b);
      if (order !== 0) return isDescending ? -order : order;
    }
    return 0;
  }
}
