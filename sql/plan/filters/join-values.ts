/**
 * Narrows the read filters of one side of a join by the values that the other side supplied (TXN-20). For
 * `page.id = text.page`, the scan of `text` gains the condition `text.page = ANY (the ids that occurred)`. The same
 * applies to a relation that is cached for a correlated subquery, whose values come from the outer rows.
 *
 * Values affect only validation and reservations. The scan still returns all its rows.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../../exec/operator.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import type { Narrow } from '../../exec/vectors/selection.ts';
import { listArray } from '../../types/arrays/array.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { ArrayValue, Datum, Row } from '../../types/datum.ts';
import { type IdentityKey, identityOf } from '../../types/identity.ts';
import type { Frame } from '../frame.ts';
import type { Narrowing } from './narrowing.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limits on the distinct values of one join. Beyond them, the read depends on the rows of all values. */
export const JOIN_VALUES_MAX = threshold('join-values.JOIN_VALUES_MAX', 128, 1);
const JOIN_VALUE_BYTES_MAX = threshold('join-values.JOIN_VALUE_BYTES_MAX', 8 << 10, 16);

/** The values of one execution of a join. They must be added before any row that is joined with them is used. */
export class JoinValues {
  readonly narrowing: Narrowing;
  /** The distinct values of each operand. Undefined once the read is no longer narrowed. */
  #lists: Map<IdentityKey, Datum>[] | undefined;
  #count = 0;
  #bytes = 0;
  /** True once a validation has relied on the values. The rows of other values may be stale from then on. */
  #isSealed = false;

  constructor(narrowing: Narrowing) {
    this.narrowing = narrowing;
    this.#lists = narrowing.operands.map(() => new Map());
  }

  get isNarrow(): boolean {
    return this.#lists !== undefined;
  }

  /**
   * Adds the values of a row of the other side. Returns false if that is too late, because the snapshot may have moved
   * without validating their rows. The caller must then read those rows again.
   */
  add(row: Row, frame: Frame): boolean {
    const lists = this.#lists;
    if (lists === undefined) return true;
    const { operands } = this.narrowing;
    for (let i = 0; i < operands.length; i++) {
      const { value, isArray } = operands[i] as Narrowing['operands'][number];
      const list = must(lists[i]);
      const datum = valueOf(value, row, frame);
      if (datum === undefined) return this.widen();
      const isAdded =
        isArray && datum !== null
          ? this.#addAll(list, (datum as ArrayValue).elements)
          : this.#addTo(list, datum);
      if (!isAdded) return this.widen();
    }
    return true;
  }

  #addAll(list: Map<IdentityKey, Datum>, values: Row): boolean {
    return values.every((value) => this.#addTo(list, value));
  }

  /** Returns false if the value cannot be added. */
  #addTo(list: Map<IdentityKey, Datum>, value: Datum): boolean {
    if (value === null) return true;
    const bytes = datumBytes(value);
    if (bytes > JOIN_VALUE_BYTES_MAX.value) return false;
    const key = identityOf(value);
    if (list.has(key)) return true;
    if (this.#isSealed) return false;
    this.#bytes += bytes;
    if (++this.#count > JOIN_VALUES_MAX.value || this.#bytes > JOIN_VALUE_BYTES_MAX.value)
      return false;
    list.set(key, value);
    return true;
  }

  /** Makes the read depend on the rows of all values. Returns false if that is too late, like `add`. */
  widen(): boolean {
    if (!this.#isSealed) this.#lists = undefined;
    return !this.#isSealed;
  }

  /** Called when a validation uses the values. */
  seal(): void {
    this.#isSealed = this.isNarrow;
  }

  /** Returns the values of an operand so far as an array, or NULL if the read is not narrowed. */
  arrayOf(operand: number): Datum {
    const list = this.#lists?.[operand];
    return list === undefined ? null : listArray([...list.values()]);
  }
}

/** Returns undefined if the operand fails. The join itself reports that error, if it needs the value. */
function valueOf(value: Compiled, row: Row, frame: Frame): Datum | undefined {
  try {
    return value(row, frame);
  } catch {
    return undefined;
  }
}

/** Returns undefined if there is nothing to narrow, or if the execution's reads are not validated. */
export function joinValuesIn(
  narrowing: Narrowing | undefined,
  { execution }: Frame,
): JoinValues | undefined {
  return narrowing === undefined || execution.txn === undefined
    ? undefined
    : new JoinValues(narrowing);
}

/** Returns the frame for filling a cache. A cache outlives the joins above it, so their values must not narrow it. */
export function cacheFrame(frame: Frame, values: JoinValues | undefined): Frame {
  return { ...frame, joinValues: values && [values], costBudget: undefined };
}

export function narrowedFrame(frame: Frame, values: JoinValues): Frame {
  return { ...frame, joinValues: [...(frame.joinValues ?? []), values] };
}

/** A narrowed input, which is read only after `collect` has added its values. */
export class AfterValues implements Operator {
  readonly #input: Operator;
  readonly #ports: ExecPorts;
  #collect: (() => Steps<void>) | undefined;

  constructor(input: Operator, collect: () => Steps<void>, ports: ExecPorts) {
    this.#input = input;
    this.#collect = collect;
    this.#ports = ports;
  }

  *next(): Steps<Batch | undefined> {
    yield* this.#prepare();
    return yield* this.#input.next();
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    yield* this.#prepare();
    yield* visitRows(this.#input, visit, new Yielder(this.#ports), first);
  }

  close(): void {
    this.#input.close();
  }

  *#prepare(): Steps<void> {
    const collect = this.#collect;
    this.#collect = undefined;
    if (collect !== undefined) yield* collect();
  }
}
