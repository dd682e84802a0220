/**
 * An adaptive scan for a secondary index range with only one bound. Such a range may hold three rows or most of the
 * table, which is unknown until it is read. If the range has few entries, their rows are fetched. Otherwise the scan
 * switches to a full table scan.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import { evaluating } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';
import type { ScanInput, ScanSpec } from './scan-operators.ts';
import { ScanOperator } from './scan-operators.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Limit for using the index. Reading this many entries and discarding them is cheap compared with the full table scan.
 */
const ENTRIES_MAX = threshold('tentative-scan.ENTRIES_MAX', 5000, 1);

export class TentativeScan implements Operator {
  readonly #spec: ScanSpec;
  readonly #input: ScanInput;
  readonly #ports: ExecPorts;
  readonly #openWhole: () => Operator;
  #chosen: Operator | undefined;

  constructor(spec: ScanSpec, input: ScanInput, ports: ExecPorts, openWhole: () => Operator) {
    this.#spec = spec;
    this.#input = input;
    this.#ports = ports;
    this.#openWhole = openWhole;
  }

  *next(): Steps<Batch | undefined> {
    return yield* (yield* this.#choose()).next();
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    yield* visitRows(yield* this.#choose(), visit, new Yielder(this.#ports), first);
  }

  close(): void {
    this.#chosen?.close();
  }

  *#choose(): Steps<Operator> {
    if (this.#chosen === undefined) {
      const entries = yield* this.#entries();
      const access = (): { kind: 'entries'; entries: readonly KvRow[] } => ({
        kind: 'entries',
        entries: entries ?? [],
      });
      this.#chosen =
        entries === undefined
          ? this.#openWhole()
          : new ScanOperator(this.#spec, { ...this.#input, access }, this.#ports);
    }
    return this.#chosen;
  }

  /** Reads the index entries in the range. Returns undefined if there are more than `ENTRIES_MAX`. */
  *#entries(): Steps<readonly KvRow[] | undefined> {
    const { predicate, limit: rowsWanted, filter } = this.#input;
    const yielder = new Yielder(this.#ports);
    const asked = yield* evaluating(this.#input.access);
    const access = asked.kind === 'pending' ? yield* asked.finish(yielder) : asked;
    const wanted = predicate === undefined ? rowsWanted : Infinity;
    const entries: KvRow[] = [];
    for (const span of access.kind === 'spans' ? access.spans : []) {
      const limit = Math.min(wanted, ENTRIES_MAX.value + 1) - entries.length;
      if (limit <= 0) break;
      if (yielder.isDue()) yield* yielder.yieldNow();
      const cursor = this.#input.source.scan(span, this.#spec.codec.keyFence, { limit, filter });
      try {
        for (let rows = yield* wait(cursor.next()); rows !== undefined;) {
          entries.push(...rows);
          if (entries.length >= wanted) return entries;
          if (entries.length > ENTRIES_MAX.value) return undefined;
          rows = yield* wait(cursor.next());
        }
      } finally {
        cursor.close();
      }
    }
    return entries;
  }
}
