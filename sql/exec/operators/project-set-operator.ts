/**
 * Evaluates the set-returning functions of a select list (ProjectSet). For each input row they advance in lockstep
 * until the longest has ended, and the shorter ones are padded with NULL. Rows are produced on demand, so that a LIMIT
 * above can stop the functions early.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import type { Evaluate } from '../../compile/row-env.ts';
import { Yielder, widened } from '../operator.ts';
import { BatchMeter } from '../batch-meter.ts';

export interface SetCall {
  readonly args: readonly Evaluate[];
  /**
   * Marks a scalar expression that is evaluated alongside the set-returning functions. Its only argument is evaluated
   * at every step, including the last one, which finds that all functions have ended.
   */
  readonly isBeside: boolean;
  readonly rows: (args: readonly Datum[]) => Iterable<Datum>;
}

export class ProjectSetOperator implements Operator {
  readonly #input: Operator;
  readonly #calls: readonly SetCall[];
  readonly #hasScalarCalls: boolean;
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  #batch: Batch | undefined = [];
  /** Position in `#batch` of the input row being expanded. */
  #at = 0;
  /** The function iterators for the current input row. Undefined until they have been started. */
  #running: Iterator<Datum>[] | undefined;

  constructor(input: Operator, calls: readonly SetCall[], ports: ExecPorts) {
    this.#input = input;
    this.#calls = calls;
    this.#hasScalarCalls = calls.some(({ isBeside }) => isBeside);
    this.#yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
  }

  *next(): Steps<Batch | undefined> {
    const out: Batch = [];
    this.#meter.reset();
    while (!this.#meter.isFull && this.#batch !== undefined) {
      const row = this.#batch[this.#at];
      if (row === undefined) {
        // Return the rows produced so far before reading more input.
        if (out.length > 0) break;
        this.#batch = yield* this.#input.next();
        this.#at = 0;
        continue;
      }
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
      this.#running ??= yield* evaluating(() => this.#start(row));
      const values = nextValues(this.#running);
      if (this.#hasScalarCalls)
        yield* evaluating(() => this.#computeScalarCalls(row, values ?? []));
      if (values !== undefined) {
        const joined = widened(row, this.#meter.add(values).length);
        for (let i = 0; i < values.length; i++) joined[row.length + i] = values[i] ?? null;
        out.push(joined);
        // Return one row at a time, so that a LIMIT above prevents the side effects of further rows.
        if (this.#hasScalarCalls) break;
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

  #computeScalarCalls(row: Row, values: Datum[]): void {
    this.#calls.forEach(({ isBeside, args: [value] }, i) => {
      if (isBeside) values[i] = value?.(row) ?? null;
    });
  }
}

/**
 * Returns the next value of each function, with NULL for those that have ended. Returns undefined once all have ended.
 */
export function nextValues(running: readonly Iterator<Datum>[]): Datum[] | undefined {
  const only = running.length === 1 ? running[0]?.next() : undefined;
  if (only !== undefined) return only.done === true ? undefined : [only.value];
  const results = running.map((rows) => rows.next());
  if (results.every((result) => result.done === true)) return undefined;
  return results.map((result) => (result.done === true ? null : result.value));
}
