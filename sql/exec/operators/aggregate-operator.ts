/**
 * Hash aggregation, with one transition state per aggregate call and group. The per-row work of each call is chosen up
 * front, and input rows are visited without being copied, so most calls allocate nothing per row.
 *
 * When there is no memory for another group, the rows of all new groups are spilled to hash partitions. These are
 * aggregated one by one after the in-memory groups have been returned. The values of a DISTINCT aggregate spill in the
 * same way. The lists of aggregates such as `array_agg` become a single value and cannot spill, so they are limited by
 * the node's memory budget.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Work } from '../../../base/work.ts';
import type { Numbers } from '../../functions/aggregates/aggregate-steps.ts';
import { STEPPED_NUMBER_MAX } from '../../functions/aggregates/aggregate-steps.ts';
import type { SortedRow, SortedSteps } from '../../functions/aggregates/ordered-sets.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import { MemoryBudget, datumBytes, rowBytes } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { Evaluate, Predicate } from '../../compile/row-env.ts';
import { Yielder, visitRows, widened } from '../operator.ts';
import type { RowKey, RowKeyOf } from '../row-keys.ts';
import { OrderedAggregateSpill } from '../spill/ordered-aggregate-spill.ts';
import { DistinctAggregateSpill } from '../spill/distinct-aggregate-spill.ts';
import { PartitionedRows } from '../spill/partitioned-rows.ts';
import type { SortKey } from '../key-order.ts';
import { evaluateKeys } from '../key-order.ts';
import { appended } from '../../../base/short-list.ts';
import { AbbreviatedSort } from '../abbreviated-sort.ts';
import { KeyMap, KeySet } from '../key-map.ts';
import type { GroupColumns } from '../vectors/selected-groups.ts';
import { SelectedGroups } from '../vectors/selected-groups.ts';
import type { Narrow, Selection } from '../vectors/selection.ts';
import { SELECTION_ROWS } from '../vectors/selection.ts';
import { BatchMeter } from '../batch-meter.ts';

export interface AggregateCall {
  readonly aggregate: Omit<ResolvedAggregate, 'final'> & { final(state: unknown): Datum };
  /** Replaces `aggregate.final` when computing the result may take long and has to yield. */
  readonly finish?: ((state: unknown) => Work<Datum>) | undefined;
  /** The arguments, already cast to the aggregate's argument types. */
  readonly args: readonly Evaluate[];
  /**
   * For an aggregate with a vectorized `stepNumbers`: computes the argument for all rows of a selection. Returns
   * undefined if the argument is not available as a vector of numbers.
   */
  readonly numbers?: ((selection: Selection) => Numbers | undefined) | undefined;
  /** For an aggregate with `stepDecimals` whose argument is a column: the slot of that column. */
  readonly decimalSlot?: number | undefined;
  readonly filter: Predicate | undefined;
  /** For a DISTINCT aggregate: computes the key by which duplicate arguments are recognized. */
  readonly distinct: RowKeyOf | undefined;
  readonly orderBy: readonly SortKey[];
  /**
   * Set for an ordered-set aggregate, which processes a group once it is sorted. The `direct` arguments are evaluated
   * over the group's key values.
   */
  readonly ofSorted?:
    | {
        readonly direct: readonly Evaluate[];
        start(count: number, direct: readonly Datum[]): SortedSteps;
      }
    | undefined;
}

interface CallState {
  state: unknown;
  readonly aggregate: AggregateCall['aggregate'];
  seen: KeySet | undefined;
  /** Arguments buffered for sorting, if the call has an ORDER BY. */
  held: SortedRow[] | undefined;
  /** Receives the arguments in sorted order, and then provides the result. */
  sorted: SortedSteps | undefined;
}

interface Group {
  readonly values: readonly Datum[];
  readonly calls: readonly CallState[];
}

type AddRow = (state: CallState, row: Row) => void;

export interface GroupBy {
  readonly values: readonly Evaluate[];
  readonly keyOf: RowKeyOf;
  readonly columns?: GroupColumns | undefined;
  /** Key values of groups that exist even if there are no input rows. Empty grouping sets need them. */
  readonly always?: readonly Row[];
}

const NO_GROUPS: Iterator<Group> = [].values();

/** Returns the estimated memory of an aggregate call in each group. A sum of wide decimals needs more. */
function bytesOfCall({ decimalSlot }: AggregateCall): number {
  return decimalSlot === undefined ? 64 : 192;
}

/**
 * Returns one row per group: the key values followed by the aggregate results. Without GROUP BY it returns exactly one
 * row.
 */
export class AggregateOperator implements Operator {
  readonly #input: Operator;
  readonly #groupBy: GroupBy;
  readonly #calls: readonly AggregateCall[];
  readonly #hasOrder: boolean;
  readonly #adders: readonly AddRow[];
  readonly #budget: MemoryBudget;
  readonly #lists: MemoryBudget;
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  readonly #spilled: PartitionedRows;
  readonly #spilledDistinct: DistinctAggregateSpill<CallState> | undefined;
  /**
   * The external sort of each call, by call index. Undefined for calls without ORDER BY, or if spilling is not
   * possible.
   */
  readonly #orders: readonly (OrderedAggregateSpill<CallState> | undefined)[];
  readonly #sorters: AbbreviatedSort[] = [];
  readonly #ports: ExecPorts;
  /** Reusable arrays, by call index: the call's state for each row of a selection. */
  readonly #states: unknown[][] = [];
  /** The indexes of the calls that are never vectorized. */
  #rowWise: readonly number[] | undefined;
  #result: Iterator<Group> | undefined;

  constructor(
    input: Operator,
    groupBy: GroupBy,
    calls: readonly AggregateCall[],
    ports: ExecPorts,
    level = 0,
  ) {
    this.#input = input;
    this.#groupBy = groupBy;
    this.#spilled = new PartitionedRows(ports, level, (part) => {
      return new AggregateOperator(part, { ...groupBy, always: [] }, calls, ports, level + 1);
    });
    this.#calls = calls;
    this.#hasOrder = calls.some((call) => call.orderBy.length > 0);
    this.#budget = new MemoryBudget('aggregate', ports);
    this.#lists = MemoryBudget.forUnspillable('aggregate', ports);
    const { scratch } = ports;
    if (scratch !== undefined && calls.some((call) => call.distinct !== undefined))
      this.#spilledDistinct = new DistinctAggregateSpill(scratch, this.#budget);
    this.#ports = ports;
    this.#orders = calls.map(({ orderBy }) => {
      return scratch === undefined || orderBy.length === 0
        ? undefined
        : new OrderedAggregateSpill(scratch, orderBy);
    });
    this.#adders = calls.map((call, i) => {
      return adderOf(call, this.#budget, {
        values: this.#spilledDistinct,
        order: this.#orders[i],
        lists: this.#lists,
      });
    });
    this.#yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#result === undefined) {
      const hasKeys = this.#groupBy.values.length > 0;
      const groups = yield* hasKeys ? this.#aggregateGroups() : this.#aggregateAll();
      this.#result = groups[Symbol.iterator]();
    }
    let batch: Batch = [];
    this.#meter.reset();
    while (!this.#meter.isFull) {
      const group = this.#result.next();
      if (group.done === true) break;
      if (this.#hasOrder) yield* this.#sortBuffered(group.value);
      const { values, calls } = group.value;
      const row = widened(values, calls.length);
      for (let i = 0; i < calls.length; i++) {
        const call = must(calls[i]);
        const work = this.#calls[i]?.finish?.(call.state);
        row[values.length + i] = work ? yield* this.#yielder.through(work) : resultOf(call);
        // The group stays reachable, so the garbage collector would have to copy its lists.
        call.state = call.sorted = undefined;
      }
      batch = appended(batch, this.#meter.add(row));
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    if (batch.length > 0) return batch;
    // Drop the finished groups first, because the spilled partitions need their memory.
    this.#result = NO_GROUPS;
    this.#lists.reset();
    return yield* this.#spilled.next();
  }

  close(): void {
    this.#meter.reset();
    this.#input.close();
    this.#spilled.close();
    this.#spilledDistinct?.close();
    if (this.#hasOrder) for (const order of this.#orders) order?.close();
    this.#budget.reset();
    this.#lists.reset();
    this.#result = NO_GROUPS;
  }

  /** Aggregates all rows into one group, for a query without GROUP BY. */
  *#aggregateAll(): Steps<Iterable<Group>> {
    const only = this.#newGroup([]);
    let all: readonly Group[] | undefined;
    const takeAll: Narrow = (selection) => {
      all ??= new Array<Group>(SELECTION_ROWS.value).fill(only);
      this.#addLeading(all, selection, selection.count);
    };
    yield* visitRows(this.#input, (row) => this.#add(only, row), this.#yielder, takeAll);
    if (this.#spilledDistinct?.isUsed === true) yield* this.#addSpilledDistinct([only]);
    if (this.#hasOrder) yield* this.#sortSpilled(() => [only]);
    return [only];
  }

  *#aggregateGroups(): Steps<Iterable<Group>> {
    const groupBy = this.#groupBy.values;
    const groups = new KeyMap<Group>();
    for (const values of this.#groupBy.always ?? []) {
      groups.set(this.#groupBy.keyOf(values), this.#newGroup(values));
    }
    const callBytes = this.#calls.reduce((sum, call) => sum + bytesOfCall(call), 0);
    const groupBytes = (row: Row): number => rowBytes(row) + callBytes;
    const values = new Array<Datum>(groupBy.length).fill(null);
    let key: RowKey = null;
    const byValues = (row: Row): Group | undefined => {
      for (let i = 0; i < groupBy.length; i++) values[i] = must(groupBy[i])(row);
      key = this.#groupBy.keyOf(values);
      let group = groups.get(key);
      if (group === undefined) {
        if (this.#lists.bytes > this.#ports.workMemBytes) this.#spilled.noteFull();
        if (!this.#spilled.tryKeep(this.#budget, groupBytes(values))) return undefined;
        group = this.#newGroup(values.slice());
        groups.set(key, group);
      }
      return group;
    };
    const ofRow = (row: Row): Group | undefined => {
      const group = byValues(row);
      if (group === undefined) this.#spilled.spill(key, row);
      return group;
    };
    const take = (row: Row): void => {
      const group = ofRow(row);
      if (group !== undefined) this.#add(group, row);
    };
    const selected = new SelectedGroups(this.#groupBy.columns, {
      ofRow,
      byKey: (number) => groups.get(number),
      byValues,
    });
    const takeAll: Narrow = (selection) => {
      const count = selected.find(selection);
      if (count > 0) this.#addLeading(selected.found, selection, count);
    };
    // `take` evaluates the keys of the rows that `takeAll` leaves a second time, so they must not be volatile.
    yield* visitRows(this.#input, take, this.#yielder, this.#groupBy.columns && takeAll);
    yield* this.#addSpilledDistinct(groups.values());
    yield* this.#sortSpilled(() => groups.values());
    return groups.values();
  }

  *#addSpilledDistinct(groups: Iterable<Group>): Steps<void> {
    if (this.#spilledDistinct?.isUsed !== true) return;
    for (const { calls } of groups) for (const state of calls) state.seen = undefined;
    const visit = (state: CallState, args: Row): void => {
      state.state = state.aggregate.step(state.state, args);
    };
    yield* this.#spilledDistinct.visit(visit, this.#yielder);
  }

  /**
   * Finishes the ORDER BY aggregates that have spilled. If any value of a call was spilled, all its values go through
   * the external sort.
   */
  *#sortSpilled(groups: () => Iterable<Group>): Steps<void> {
    for (const [i, order] of this.#orders.entries()) {
      if (order?.isUsed !== true) continue;
      const call = must(this.#calls[i]);
      for (const group of groups()) {
        const state = must(group.calls[i]);
        for (const row of state.held ?? []) {
          order.add(state, row);
          this.#budget.giveBack(rowBytes(row.args), 1);
          if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
        }
        state.held = undefined;
      }
      for (const group of groups()) {
        const state = must(group.calls[i]);
        const direct = yield* evaluating(() => directOf(call, group.values));
        state.sorted = stepsOf(call, state, order.countOf(state), direct);
        if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
      }
      const { keepsRows } = call.aggregate;
      const visit = (state: CallState, row: SortedRow, index: number): void => {
        if (keepsRows) addListed(this.#lists, row.args);
        state.sorted?.visit(row, index);
      };
      yield* order.visit(visit, this.#ports, this.#yielder);
    }
  }

  #newGroup(values: readonly Datum[]): Group {
    const calls = this.#calls.map((call) => ({
      aggregate: call.aggregate,
      // A call with ORDER BY needs no state until its rows are sorted (`stepsOf`).
      state: call.orderBy.length === 0 ? call.aggregate.init() : undefined,
      seen: call.distinct === undefined ? undefined : new KeySet(),
      held: call.orderBy.length === 0 ? undefined : [],
      sorted: undefined,
    }));
    return { values, calls };
  }

  #add({ calls }: Group, row: Row): void {
    const adders = this.#adders;
    for (let i = 0; i < adders.length; i++) must(adders[i])(must(calls[i]), row);
  }

  /**
   * Aggregates and removes the first `countMax` rows of a selection, or fewer if they are expensive. `groups[i]` is the
   * group of its i-th row.
   */
  #addLeading(groups: readonly Group[], selection: Selection, countMax: number): void {
    const { places, count } = selection;
    const rowWise = (this.#rowWise ??= this.#calls.flatMap((call, i) =>
      isVectorized(call) ? [] : i,
    ));
    let added = countMax;
    if (rowWise.length > 0) {
      const load = selection.loader();
      for (added = 0; added < countMax && !selection.isOverdue; added++)
        this.#addTo(must(groups[added]), rowWise, load(places[added] ?? 0));
    }
    selection.count = added;
    if (added > 0) this.#addVectorized(groups, selection);
    selection.count = count;
    selection.remove(0, added);
  }

  #addTo({ calls }: Group, indexes: readonly number[], row: Row): void {
    for (const call of indexes) must(this.#adders[call])(must(calls[call]), row);
  }

  #addVectorized(groups: readonly Group[], selection: Selection): void {
    const { places, count } = selection;
    const rowWise: number[] = [];
    for (const [call, each] of this.#calls.entries()) {
      if (!isVectorized(each)) continue;
      const { aggregate, numbers: numbersOf, decimalSlot } = each;
      const numbers = numbersOf?.(selection);
      if (numbers !== undefined && numbers.bound <= STEPPED_NUMBER_MAX) {
        aggregate.stepNumbers?.(this.#statesOf(call, groups, count), numbers, count);
        continue;
      }
      const decimals =
        decimalSlot === undefined ? undefined : selection.vector(decimalSlot)?.decimals;
      if (decimals === undefined) rowWise.push(call);
      else aggregate.stepDecimals?.(this.#statesOf(call, groups, count), decimals, selection);
    }
    if (rowWise.length > 0) {
      const load = selection.loader();
      for (let i = 0; i < count; i++) this.#addTo(must(groups[i]), rowWise, load(places[i] ?? 0));
    }
  }

  /** Returns the state of a call in each of the first `count` groups. The array is reused. */
  #statesOf(call: number, groups: readonly Group[], count: number): readonly unknown[] {
    const states = (this.#states[call] ??= []);
    for (let i = 0; i < count; i++) {
      const state = groups[i]?.calls[call]?.state;
      // A store costs a write barrier, and with few groups the entry is often right already.
      if (states[i] !== state) states[i] = state;
    }
    return states;
  }

  *#sortBuffered(group: Group): Steps<void> {
    for (let i = 0; i < this.#calls.length; i++) {
      const call = must(this.#calls[i]);
      const state = must(group.calls[i]);
      const { held } = state;
      if (held === undefined) continue;
      const direct = call.ofSorted ? yield* evaluating(() => directOf(call, group.values)) : [];
      const sorter = (this.#sorters[i] ??= new AbbreviatedSort(call.orderBy, this.#ports));
      if (!sorter.trySort(held)) yield* this.#yielder.through(sorter.sort(held));
      state.sorted = stepsOf(call, state, held.length, direct);
      state.held = undefined;
      yield* this.#yielder.each(held, state.sorted.visit);
    }
  }
}

function resultOf({ aggregate, state, sorted }: CallState): Datum {
  return sorted === undefined ? aggregate.final(state) : sorted.result();
}

function isVectorized({ numbers, decimalSlot }: AggregateCall): boolean {
  return numbers !== undefined || decimalSlot !== undefined;
}

function directOf({ ofSorted }: AggregateCall, values: Row): readonly Datum[] {
  return (ofSorted?.direct ?? []).map((evaluate) => evaluate(values));
}

/** Returns the consumer for the sorted arguments of a call. */
function stepsOf(
  { aggregate, ofSorted }: AggregateCall,
  state: CallState,
  count: number,
  direct: readonly Datum[],
): SortedSteps {
  if (ofSorted !== undefined) return ofSorted.start(count, direct);
  state.state = aggregate.init();
  return {
    visit: ({ args }) => {
      state.state = aggregate.step(state.state, args);
    },
    result: () => aggregate.final(state.state),
  };
}

/** Where an aggregate call spills the values that do not fit in memory. */
interface SpillTargets {
  readonly values: DistinctAggregateSpill<CallState> | undefined;
  readonly order: OrderedAggregateSpill<CallState> | undefined;
  /** Budget for the values that cannot be spilled. */
  readonly lists: MemoryBudget;
}

function addListed(lists: MemoryBudget, values: Row): void {
  for (const value of values) lists.addListed(datumBytes(value));
}

function adderOf(call: AggregateCall, budget: MemoryBudget, later: SpillTargets): AddRow {
  const { filter } = call;
  const isPlain = call.distinct === undefined && call.orderBy.length === 0;
  const add = isPlain ? plainAdder(call, later.lists) : bufferingAdder(call, budget, later);
  if (filter === undefined) return add;
  return (state, row) => {
    if (filter(row)) add(state, row);
  };
}

/** Returns the per-row function of a call without DISTINCT or ORDER BY: one transition step for each row. */
function plainAdder({ aggregate, args }: AggregateCall, lists: MemoryBudget): AddRow {
  const { isStrict, keepsRows } = aggregate;
  // The array can be reused for every row, because `step` reads the values and does not keep the array.
  const values = new Array<Datum>(args.length).fill(null);
  return (state, row) => {
    for (let i = 0; i < args.length; i++) {
      const value = must(args[i])(row);
      if (value === null && isStrict) return;
      values[i] = value;
    }
    state.state = aggregate.step(state.state, values);
    if (keepsRows) addListed(lists, values);
  };
}

/** Returns the per-row function of a call with DISTINCT or ORDER BY, which has to keep argument values. */
function bufferingAdder(call: AggregateCall, budget: MemoryBudget, later: SpillTargets): AddRow {
  const { aggregate, distinct, orderBy } = call;
  const only = call.args.length === 1 ? call.args[0] : undefined;
  const canWait = orderBy.length === 0 && !aggregate.keepsRows;
  return (state, row) => {
    const args = only === undefined ? call.args.map((evaluate) => evaluate(row)) : [only(row)];
    if (aggregate.isStrict && args.includes(null)) return;
    if (state.seen !== undefined && distinct !== undefined) {
      const key = distinct(args);
      if (state.seen.has(key)) return;
      const { values } = later;
      if (!canWait) later.lists.addRow(args);
      else if (values === undefined) budget.addRow(args);
      else if (!values.hasRoomFor(args)) {
        values.add(state, distinct, args);
        return;
      }
      state.seen.add(key);
    }
    if (state.held === undefined) {
      state.state = aggregate.step(state.state, args);
      if (aggregate.keepsRows) addListed(later.lists, args);
    } else {
      const next = { keys: evaluateKeys(orderBy, row), args };
      const { order } = later;
      if (order === undefined) budget.addRow(args);
      else if (order.isUsed || !budget.tryAdd(rowBytes(args))) {
        order.add(state, next);
        return;
      }
      state.held = appended(state.held, next);
    }
  };
}
