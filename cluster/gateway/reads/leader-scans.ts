/**
 * Steps of scan programs (scan-programs.ts), asked of nodes and run for them. A step is a transaction of its own at the
 * snapshot of who asks, and reads as any other does: so it is right whoever leads the range by then. It keeps nothing for
 * the next, and is bounded in what it reads, answers and takes of time.
 */
import type { Cancellation } from '../../../src/base/cancellation.ts';
import type { NodeId } from '../../../src/base/ids.ts';
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../../src/base/maybe-promise.ts';
import type { PackedPart } from '../../../src/base/packed-rows.ts';
import { sizeOfPart, unpacked } from '../../../src/base/packed-rows.ts';
import type { Key, Span } from '../../../src/base/span.ts';
import { keyAfter } from '../../../src/base/span.ts';
import type { Timestamp } from '../../../src/base/timestamp.ts';
import type { Env } from '../../../src/env/env.ts';
import type {
  KvClient,
  KvCursor,
  KvRow,
  ScanRunner,
  TableFence,
} from '../../../src/kv/kv-client.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import type { Transport } from '../../transport/transport.ts';
import { TransportError } from '../../transport/transport.ts';

const METHOD = 'scan.step';
/** Steps that a node runs at a time; more are left to who asked. */
const STEPS_MAX = 16;
const STEP_MS = 200;
/** A step that waits for a transaction to be decided, or a node that stands still. */
const TIMEOUT_MS = 2000;
/** A program that makes more of its rows is not worth its way. */
const ANSWER_BYTES_MAX = 1 << 20;

export interface ScanStep {
  readonly program: Uint8Array;
  readonly table: TableFence;
  readonly span: Span;
  readonly ts: Timestamp;
  /** It ends behind the page that reaches this. */
  readonly limitBytes: number;
}

export interface StepAnswer {
  readonly bytes: Uint8Array;
  readonly readBytes: number;
  /** Where the next step begins; null: the span is done. */
  readonly resume: Key | null;
}

interface Running {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly runner: ScanRunner;
}

export class LeaderScans {
  readonly #env: Env;
  readonly #self: NodeId;
  readonly #transport: Transport;
  #running: Running | undefined;
  #steps = 0;

  constructor(env: Env, self: NodeId, transport: Transport) {
    this.#env = env;
    this.#self = self;
    this.#transport = transport;
    transport.register(METHOD, (step, call) => this.#run(step as ScanStep, call.cancellation()));
  }

  runWith(kv: Running['kv'], runner: ScanRunner): void {
    this.#running = { kv, runner };
  }

  /** Null: it was not done, as by releases that know of no steps. */
  async ask(node: NodeId, step: ScanStep, cancellation: Cancellation): Promise<StepAnswer | null> {
    if (node === this.#self) return this.#run(step, cancellation);
    try {
      const options = { timeoutMs: TIMEOUT_MS, cancellation };
      return (await this.#transport.call(node, METHOD, step, options)) as StepAnswer | null;
    } catch (error) {
      if (error instanceof TransportError) return null;
      throw error;
    }
  }

  async #run(step: ScanStep, cancellation: Cancellation): Promise<StepAnswer | null> {
    if (this.#running === undefined || this.#steps >= STEPS_MAX) return null;
    const { kv, runner } = this.#running;
    const abort = new AbortController();
    const onCancel = (): void => abort.abort(new KvError('cancelled', 'nobody waits for it'));
    const txn = kv.begin({ txnMaxBytes: 0, signal: abort.signal, asOf: step.ts });
    const endMs = this.#env.clock.monotonicMs() + STEP_MS;
    const rows = new StepCursor(txn.scan(step.span, step.table), (readBytes) => {
      return readBytes >= step.limitBytes || this.#env.clock.monotonicMs() >= endMs;
    });
    this.#steps++;
    cancellation.onCancel(onCancel);
    try {
      const bytes = await runner(step.program, rows, abort.signal);
      if (bytes === undefined || bytes.length > ANSWER_BYTES_MAX) return null;
      this.#env.counters.scanSteps++;
      return { bytes, readBytes: rows.readBytes, resume: rows.resume };
    } catch (error) {
      if (error instanceof KvError) return null;
      throw error;
    } finally {
      this.#steps--;
      cancellation.offCancel(onCancel);
      txn.rollback();
    }
  }
}

/** Gives a page at a time, and ends when it has given enough. */
class StepCursor implements KvCursor {
  readBytes = 0;
  /** Behind the last row that was given; null at the end of the span. */
  resume: Key | null = null;
  readonly #cursor: KvCursor;
  readonly #isEnough: (readBytes: number) => boolean;
  /** The next one last. */
  #parts: PackedPart[] = [];

  constructor(cursor: KvCursor, isEnough: (readBytes: number) => boolean) {
    this.#cursor = cursor;
    this.#isEnough = isEnough;
  }

  next(): MaybePromise<readonly KvRow[] | undefined> {
    return thenMaybe(this.nextPacked(), (parts) => parts?.flatMap(unpacked));
  }

  nextPacked(): MaybePromise<readonly PackedPart[] | undefined> {
    if (this.resume !== null && this.#isEnough(this.readBytes)) return undefined;
    const part = this.#parts.pop();
    if (part === undefined) return this.#read();
    this.readBytes += sizeOfPart(part);
    this.resume = keyAfter(part.rows.key(part.to - 1));
    return [part];
  }

  close(): void {
    this.#cursor.close();
  }

  async #read(): Promise<readonly PackedPart[] | undefined> {
    const parts = await this.#cursor.nextPacked?.();
    if (parts === undefined) {
      this.resume = null;
      return undefined;
    }
    this.#parts = parts.filter(({ from, to }) => from < to).reverse();
    return this.nextPacked();
  }
}
