/**
 * Gathers the rows that a plan fragment produces at the range leaders (scan-programs.ts). Spans that the leaders did
 * not process are run locally.
 */
import { ByteReader } from '../../../base/bytes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { ScanPieces } from '../../../base/kv/scan-programs.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import { readRow } from '../spill/datum-codec.ts';
import { BatchMeter } from '../batch-meter.ts';
import type { ScanSite, ScanTally } from '../scan-tally.ts';

export interface GatherParts {
  readonly title: string;
  readonly site: ScanSite;
  countReads(rows: number): void;
  /** Starts the distributed scan. Called when the first rows are requested. */
  pieces(): MaybePromise<ScanPieces>;
  /** Runs the same plan fragment locally on `span`. */
  open(span: Span): Operator;
}

export class GatherOperator implements Operator {
  readonly atLeaders: string;
  readonly #parts: GatherParts;
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  readonly #tally: ScanTally | undefined;
  #pieces: ScanPieces | undefined;
  /** The current piece is either a leader's encoded rows (`#answer`) or a local operator (`#local`). */
  #answer: ByteReader | undefined;
  #local: Operator | undefined;

  constructor(parts: GatherParts, ports: ExecPorts) {
    this.atLeaders = parts.title;
    this.#parts = parts;
    this.#yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
    this.#tally = ports.tally;
  }

  *next(): Steps<Batch | undefined> {
    this.#pieces ??= yield* wait(this.#parts.pieces());
    for (;;) {
      const batch = this.#local === undefined ? this.#decoded() : yield* this.#local.next();
      yield* this.#yielder.after(batch?.length ?? 1);
      if (batch !== undefined) return batch;
      this.#local?.close();
      this.#local = undefined;
      const piece = yield* wait(this.#pieces.next());
      if (piece === undefined) return undefined;
      if (piece.kind === 'span') this.#local = this.#parts.open(piece.span);
      else {
        this.#answer = new ByteReader(piece.bytes);
        this.#parts.countReads(piece.rows?.read ?? 0);
        this.#tally?.add(this.#parts.site, 0, piece.rows?.read ?? 0, piece.rows?.passed ?? 0);
      }
    }
  }

  close(): void {
    this.#meter.reset();
    this.#pieces?.close();
    this.#local?.close();
  }

  #decoded(): Batch | undefined {
    const answer = this.#answer;
    if (answer === undefined || answer.remaining === 0) return undefined;
    const batch: Batch = [];
    const meter = this.#meter;
    meter.reset();
    while (answer.remaining > 0 && !meter.isFull) batch.push(meter.add(readRow(answer)));
    return batch;
  }
}
