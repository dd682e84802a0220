/**
 * Set-returning functions run in step over each row: as many rows as the longest gives, NULL for those that have
 * ended. Rows are made when they are asked for, so that a limit above ends the functions.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, Evaluate, ExecPorts, Operator } from '../operator.ts';
import { Breather } from '../operator.ts';
import { BatchMeter } from '../batch-meter.ts';

export interface SetCall {
  readonly args: readonly Evaluate[];
  /** Its argument is its value at each step, and at the one that finds all others ended. */
  readonly isBeside: boolean;
  readonly rows: (args: readonly Datum[]) => Iterable<Datum>;
}

export class ProjectSetOperator implements Operator {
  readonly #input: Operator;
  readonly #calls: readonly SetCall[];
  readonly #hasBeside: boolean;
  readonly #breather: Breather;
  readonly #meter: BatchMeter;
  #batch: Batch | undefined = [];
  /** In `#batch`, the row whose functions run or come next. */
  #at = 0;
  /** The functions of that row; undefined before they have begun. */
  #running: Iterator<Datum>[] | undefined;

  constructor(input: Operator, calls: readonly SetCall[], ports: ExecPorts) {
    this.#input = input;
    this.#calls = calls;
    this.#hasBeside = calls.some(({ isBeside }) => isBeside);
    this.#breather = new Breather(ports);
    this.#meter = new BatchMeter(ports);
  }

  *next(): Steps<Batch | undefined> {
    const out: Batch = [];
    this.#meter.reset();
    while (!this.#meter.isFull && this.#batch !== undefined) {
      const row = this.#batch[this.#at];
      if (row === undefined) {
        // NB: rows that are there are given before more are asked for.
        if (out.length > 0) break;
        this.#batch = yield* this.#input.next();
        this.#at = 0;
        continue;
      }
      if (this.#breather.isDue()) yield* this.#breather.giveWay();
      this.#running ??= yield* evaluating(() => this.#start(row));
      const values = advance(this.#running);
      if (this.#hasBeside) yield* evaluating(() => this.#computeBeside(row, values ?? []));
      if (values !== undefined) {
        out.push([...row, ...this.#meter.add(values)]);
        // NB: a limit above is to spare their effects.
        if (this.#hasBeside) break;
        continue;
      }
      this.#running = undefined;
      this.#at++;
    }
    return out.length === 0 ? undefined : out;
  }

  close(): void {
    this.#meter.reset();
    this.#input.close();
    this.#batch = undefined;
    this.#running = undefined;
  }

  #start(row: Row): Iterator<Datum>[] {
    const args = this.#calls.map((call) => (call.isBeside ? [] : call.args.map((arg) => arg(row))));
    return this.#calls.map((call, i) => call.rows(args[i] ?? [])[Symbol.iterator]());
  }

  #computeBeside(row: Row, values: Datum[]): void {
    this.#calls.forEach(({ isBeside, args: [value] }, i) => {
      if (isBeside) values[i] = value?.(row) ?? null;
    });
  }
}

/** The next value of each function, NULL where there is none; undefined when all have ended. */
function advance(running: readonly Iterator<Datum>[]): Datum[] | undefined {
  const results = running.map((rows) => rows.next());
  if (results.every((result) => result.done === true)) return undefined;
  return results.map((result) => (result.done === true ? null : result.value));
}
