/**
 * Hash join that builds its hash table from the right side. If that does not fit in memory, both sides are spilled to
 * partitions, which are joined pair by pair (Grace hash join).
 */
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import { MemoryBudget, rowBytes } from '../memory-budget.ts';
import { ABSENT } from '../numbered-keys.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { visitBatches, visitRows } from '../operator.ts';
import { ChunkedJoin } from '../spill/chunked-join.ts';
import { PartitionedSides } from '../spill/partitioned-sides.ts';
import type { JoinKeys, JoinShape, RightRow } from './join-operators.ts';
import { FEW_ROWS, JoinBase } from './join-operators.ts';
import { JoinTable } from './join-table.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The deepest level of recursive partitioning. Beyond it, a partition is joined in chunks. */
const LEVELS_MAX = threshold('hash-join.LEVELS_MAX', 5, 1);

export class HashJoinOperator extends JoinBase {
  readonly #right: Operator;
  readonly #keys: JoinKeys;
  readonly #ports: ExecPorts;
  readonly #level: number;
  /** Whether to keep right rows with a NULL key. They match nothing, but right and full joins still return them. */
  readonly #keepsKeyless: boolean;
  /** Whether one right row per key is enough, as in a semi or anti join without a further condition. */
  readonly #keepsOne: boolean;
  readonly #budget: MemoryBudget;
  #isPrepared = false;
  /** True once the hash table holds the whole right side. Left rows may be read ahead of that. */
  #isComplete = false;
  #table = new JoinTable();
  #spilled: PartitionedSides | ChunkedJoin | undefined;
  /** 1 for each row of the hash table that has found a match. */
  #matched: Uint8Array | undefined;
  /** Row numbers in the hash table of the candidate last returned (`#given`) and of the following one (`#next`). */
  #given = ABSENT;
  #next = ABSENT;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    keys: JoinKeys,
    shape: JoinShape,
    ports: ExecPorts,
    level = 0,
  ) {
    super(inputs.left, shape, ports);
    this.#right = inputs.right;
    this.#keys = keys;
    this.#ports = ports;
    this.#level = level;
    this.#keepsKeyless = ['right', 'full', 'right anti'].includes(shape.kind);
    this.#keepsOne = ['semi', 'anti'].includes(shape.kind) && shape.condition === undefined;
    this.#budget = new MemoryBudget('hash join', ports);
  }

  override *next(): Steps<Batch | undefined> {
    yield* this.prepare();
    return yield* this.#spilled === undefined ? super.next() : this.#spilled.next();
  }

  override *visit(visit: Visit): Steps<void> {
    yield* this.prepare();
    if (this.#spilled === undefined) yield* super.visit(visit);
    else yield* visitBatches(this, visit, this.yielder);
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#right.close();
    this.#table = new JoinTable();
    this.#spilled?.close();
    this.#budget.reset();
  }

  /** Returns false if the left row certainly has no match. Only the join key is checked. */
  mayMatch(left: Row): boolean {
    return !this.#isComplete || this.#table.first(this.#keys.left(left)) !== ABSENT;
  }

  protected *prepare(): Steps<void> {
    if (this.#isPrepared) return;
    this.#isPrepared = true;
    yield* visitRows(this.#right, (row) => this.#addRight(row), this.yielder);
    const spilled = this.#spilled;
    this.#isComplete = spilled === undefined;
    if (spilled === undefined) return;
    for (const { row } of this.rightRows()) {
      spilled.addRight(row, this.#keys.right(row));
      if (this.yielder.isDue()) yield* this.yielder.yieldNow();
    }
    this.#table = new JoinTable();
    this.#budget.reset();
    yield* visitRows(this.left, (row) => spilled.addLeft(row, this.#keys.left(row)), this.yielder);
  }

  #addRight(row: Row): void {
    const key = this.#keys.right(row);
    if (key === undefined && !this.#keepsKeyless) return;
    if (this.#keepsOne && this.#table.first(key) !== ABSENT) return;
    if (this.#spilled === undefined && !this.#budget.tryAdd(rowBytes(row))) {
      const { scratch } = this.#ports;
      if (scratch === undefined) this.#budget.addRow(row);
      else
        this.#spilled =
          this.#level < LEVELS_MAX.value ? this.#partitioned(scratch) : this.#inChunks(scratch);
    }
    if (this.#spilled === undefined) this.#table.add(key, row);
    else this.#spilled.addRight(row, key);
  }

  #partitioned(scratch: ScratchFiles): PartitionedSides {
    return new PartitionedSides(scratch, this.#level, this.#ports.memory, (left, right) => {
      const inputs = { left, right };
      return new HashJoinOperator(inputs, this.#keys, this.shape, this.#ports, this.#level + 1);
    });
  }

  /**
   * Falls back to a block nested loop join. A partition that is still too large at this depth has very few distinct
   * keys.
   */
  #inChunks(scratch: ScratchFiles): ChunkedJoin {
    return new ChunkedJoin(scratch, this.shape, this.#keys, this.#ports);
  }

  protected override hasFewCandidatesPerRow(): boolean {
    return this.#table.most <= FEW_ROWS.value;
  }

  protected seek(left: Row): number {
    this.#next = this.#table.first(this.#keys.left(left));
    if (this.#next === ABSENT) return 0;
    return this.#table.next(this.#next) === ABSENT ? 1 : this.#table.most;
  }

  protected nextCandidate(): Row | undefined {
    this.#given = this.#next;
    if (this.#given === ABSENT) return undefined;
    this.#next = this.#table.next(this.#given);
    return this.#table.row(this.#given);
  }

  protected override peekCandidates(left: Row, count: number): readonly Row[] {
    const table = this.#table;
    const rows: Row[] = [];
    for (
      let at = table.first(this.#keys.left(left));
      at !== ABSENT && rows.length < count;
      at = table.next(at)
    )
      rows.push(table.copyOfRow(at));
    return rows;
  }

  protected override markCandidate(): boolean {
    this.#matched ??= new Uint8Array(this.#table.count);
    const isFirst = this.#matched[this.#given] === 0;
    this.#matched[this.#given] = 1;
    return isFirst;
  }

  protected override *rightRows(): Generator<RightRow> {
    for (let at = 0; at < this.#table.count; at++) {
      yield { row: this.#table.row(at), isMatched: this.#matched?.[at] === 1 };
    }
  }

  protected hasNoRight(): boolean {
    return this.#table.count === 0;
  }
}
