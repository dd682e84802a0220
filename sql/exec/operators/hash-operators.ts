/**
 * Hash-based DISTINCT, INTERSECT and EXCEPT. Rows that do not fit in memory are spilled to partitions, which are
 * processed after the in-memory rows have been returned.
 */
import type { Row } from '../../types/datum.ts';
import { MemoryBudget, rowBytes } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { PartitionedRows } from '../spill/partitioned-rows.ts';
import { PartitionedSides } from '../spill/partitioned-sides.ts';
import { LEVELS_MAX } from '../spill/partitions.ts';
import type { Steps } from '../../../base/steps.ts';
import { KeyMap, KeySet } from '../key-map.ts';
import type { SortKey } from '../key-order.ts';
import { SortOperator } from './sort-operator.ts';

/** Returns the first input row for each key. */
export class DistinctOperator implements Operator {
  readonly #input: Operator;
  readonly #keyOf: (row: Row) => RowKey;
  readonly #seen = new KeySet();
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  readonly #spilled: PartitionedRows;

  constructor(input: Operator, keyOf: (row: Row) => RowKey, ports: ExecPorts, level = 0) {
    this.#input = input;
    this.#keyOf = keyOf;
    this.#spilled = new PartitionedRows(ports, level, (part) => {
      return new DistinctOperator(part, keyOf, ports, level + 1);
    });
    this.#budget = new MemoryBudget('DISTINCT operation', ports);
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    for (;;) {
      const batch = yield* this.#input.next();
      if (batch === undefined) return yield* this.nextSpilled(this.#spilled);
      const kept = yield* this.#yielder.filter(batch, (row) => {
        const key = this.#keyOf(row);
        if (this.#seen.has(key)) return false;
        const fits = this.#spilled.tryKeep(this.#budget, rowBytes(row));
        if (fits) this.#seen.add(key);
        else this.#spilled.spill(key, this.toSpill(row));
        return fits;
      });
      if (kept.length > 0) return kept;
    }
  }

  protected toSpill(row: Row): Row {
    return row;
  }

  protected nextSpilled(spilled: Operator): Steps<Batch | undefined> {
    return spilled.next();
  }

  close(): void {
    this.#input.close();
    this.#spilled.close();
    this.#seen.clear();
    this.#budget.reset();
  }
}

const BY_POSITION: SortKey = {
  evaluate: (row) => row.at(-1) ?? null,
  compare: (a, b) => Number(a) - Number(b),
  isDescending: false,
  isNullsFirst: false,
};

/** Returns the first input row for each key, in the order of the input. DISTINCT ON relies on that for its ORDER BY. */
export class OrderedDistinctOperator extends DistinctOperator {
  readonly #ports: ExecPorts;
  #position = 0;
  #sorted: Operator | undefined;

  constructor(input: Operator, keyOf: (row: Row) => RowKey, ports: ExecPorts) {
    super(input, keyOf, ports);
    this.#ports = ports;
  }

  protected override toSpill(row: Row): Row {
    return [...row, this.#position++];
  }

  /** Every spilled key first occurs after all keys in memory, so only the spilled rows need sorting. */
  protected override *nextSpilled(spilled: Operator): Steps<Batch | undefined> {
    if (this.#position === 0) return undefined;
    this.#sorted ??= new SortOperator(spilled, [BY_POSITION], this.#ports);
    return (yield* this.#sorted.next())?.map((row) => row.slice(0, -1));
  }

  override close(): void {
    this.#sorted?.close();
    super.close();
  }
}

/** INTERSECT and EXCEPT. With ALL, the number of occurrences of each row is taken into account. */
export class SetOperator implements Operator {
  readonly #left: Operator;
  readonly #right: Operator;
  readonly #operation: SetOperation;
  readonly #keyOf: (row: Row) => RowKey;
  readonly #ports: ExecPorts;
  readonly #level: number;
  readonly #budget: MemoryBudget;
  readonly #yielder: Yielder;
  /**
   * The number of right rows for each key that are still unmatched. Without ALL, a key's count also records that the key
   * has been returned: INTERSECT sets it to 0, and EXCEPT sets it to 1.
   */
  #counts: KeyMap<number> | undefined;
  /** The spilled rows of both sides, for the keys that did not fit in `#counts`. */
  #spilled: PartitionedSides | undefined;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    operation: SetOperation,
    keyOf: (row: Row) => RowKey,
    ports: ExecPorts,
    level = 0,
  ) {
    this.#left = inputs.left;
    this.#right = inputs.right;
    this.#operation = operation;
    this.#keyOf = keyOf;
    this.#ports = ports;
    this.#level = level;
    this.#budget = new MemoryBudget(operation.kind, ports);
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#operation.maySkipInput !== true) this.#counts ??= yield* this.#countRight();
    for (;;) {
      const batch = yield* this.#left.next();
      if (batch === undefined)
        return this.#spilled === undefined ? undefined : yield* this.#spilled.next();
      const counts = (this.#counts ??= yield* this.#countRight());
      const kept = yield* this.#yielder.filter(batch, (row) => this.#keeps(row, counts));
      if (kept.length > 0) return kept;
    }
  }

  close(): void {
    this.#left.close();
    this.#right.close();
    this.#spilled?.close();
    this.#budget.reset();
  }

  *#countRight(): Steps<KeyMap<number>> {
    const counts = new KeyMap<number>();
    for (let b = yield* this.#right.next(); b !== undefined; b = yield* this.#right.next()) {
      yield* this.#yielder.each(b, (row) => {
        const key = this.#keyOf(row);
        const count = counts.get(key) ?? 0;
        if (count === 0 && !this.#hasRoomFor(row)) this.#spilled?.addRight(row, key);
        else counts.set(key, count + 1);
      });
    }
    return counts;
  }

  #hasRoomFor(row: Row): boolean {
    if (this.#spilled !== undefined) return false;
    const { scratch } = this.#ports;
    if (scratch === undefined || this.#level >= LEVELS_MAX) this.#budget.addRow(row);
    else if (!this.#budget.tryAddRows([row])) {
      this.#spilled = new PartitionedSides(
        scratch,
        this.#level,
        this.#ports.memory,
        (left, right) => {
          const inputs = { left, right };
          return new SetOperator(
            inputs,
            this.#operation,
            this.#keyOf,
            this.#ports,
            this.#level + 1,
          );
        },
      );
      return false;
    }
    return true;
  }

  #keeps(row: Row, counts: KeyMap<number>): boolean {
    const { kind, isAll } = this.#operation;
    const key = this.#keyOf(row);
    const count = counts.get(key);
    if (count === undefined) {
      const addsKey = kind === 'except' && !isAll;
      if (addsKey ? !this.#hasRoomFor(row) : this.#spilled !== undefined) {
        this.#spilled?.addLeft(row, key);
        return false;
      }
      if (addsKey) counts.set(key, 1);
      return kind === 'except';
    }
    if (count === 0) return kind === 'except';
    if (isAll) counts.set(key, count - 1);
    else if (kind === 'intersect') counts.set(key, 0);
    return kind === 'intersect';
  }
}

interface SetOperation {
  readonly kind: 'intersect' | 'except';
  readonly isAll: boolean;
  /** True if the inputs have no side effects. The right one is then read only once the left one has a row. */
  readonly maySkipInput?: boolean;
}
