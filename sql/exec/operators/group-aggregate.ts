/**
 * Streaming aggregation of input that is sorted by group. It holds one group at a time, and returns it as soon as the
 * next begins. Aggregate calls that have to keep rows are handled by `AggregateOperator` instead.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import type { AggregateCall, GroupBy } from './aggregate-operator.ts';
import { isSameKey } from '../../types/compare.ts';

interface Running {
  readonly call: AggregateCall;
  /** Buffer for the arguments, overwritten for each row. */
  readonly args: Datum[];
  state: unknown;
}

export class GroupAggregateOperator implements Operator {
  readonly #input: Operator;
  readonly #groupBy: GroupBy;
  readonly #calls: readonly Running[];
  readonly #yielder: Yielder;
  /** The GROUP BY values of the current row. */
  readonly #values: Datum[];
  /** The GROUP BY values of the current group. Undefined before the first row. */
  #group: Datum[] | undefined;
  #key: RowKey | undefined;
  #isDone = false;

  constructor(
    input: Operator,
    groupBy: GroupBy,
    calls: readonly AggregateCall[],
    ports: ExecPorts,
  ) {
    this.#input = input;
    this.#groupBy = groupBy;
    this.#calls = calls.map((call) => ({ call, args: call.args.map(() => null), state: null }));
    this.#values = groupBy.values.map(() => null);
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    const out: Batch = [];
    const give: Visit = (row) => out.push(row);
    while (out.length === 0 && !this.#isDone) {
      const batch = yield* this.#input.next();
      this.#isDone = batch === undefined;
      if (batch === undefined) this.#endGroup(give);
      else yield* this.#yielder.each(batch, (row) => this.#take(row, give));
    }
    return out.length === 0 ? undefined : out;
  }

  *visit(visit: Visit): Steps<void> {
    if (this.#isDone) return;
    yield* visitRows(this.#input, (row) => this.#take(row, visit), this.#yielder);
    this.#isDone = true;
    this.#endGroup(visit);
  }

  close(): void {
    this.#isDone = true;
    this.#input.close();
  }

  #take(row: Row, give: Visit): void {
    const values = this.#values;
    for (let i = 0; i < values.length; i++) values[i] = must(this.#groupBy.values[i])(row);
    const key = this.#groupBy.keyOf(values);
    if (!isSameKey(key, this.#key)) {
      this.#endGroup(give);
      this.#key = key;
      this.#group = values.slice();
      for (const each of this.#calls) each.state = each.call.aggregate.init();
    }
    for (const each of this.#calls) step(each, row);
  }

  #endGroup(give: Visit): void {
    const row = this.#group;
    if (row === undefined) return;
    for (const { call, state } of this.#calls) row.push(call.aggregate.final(state));
    give(row);
  }
}

function step(running: Running, row: Row): void {
  const { call, args } = running;
  if (call.filter?.(row) === false) return;
  for (let i = 0; i < args.length; i++) {
    const value = must(call.args[i])(row);
    if (value === null && call.aggregate.isStrict) return;
    args[i] = value;
  }
  running.state = call.aggregate.step(running.state, args);
}
