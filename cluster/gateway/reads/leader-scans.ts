/**
 * Sends and executes the steps of distributed scans (scan-programs.ts). A step runs a plan fragment over part of a
 * range, at the node that is believed to lead it.
 *
 * Each step is a separate read-only transaction at the requester's snapshot, so its result is correct even if
 * leadership has moved. A step keeps no state for the next one. The bytes that it reads, the size of its result and its
 * duration are all bounded.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { NodeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { DecodedColumns, PackedPart } from '../../../base/packed-rows.ts';
import { sizeOfPart, unpacked } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Env } from '../../../base/env/env.ts';
import type { KvClient, ScanRunner } from '../../../base/kv/kv-client.ts';
import type { KvCursor, KvRow } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Transport } from '../../transport/transport.ts';
import type { ScanStep, StepAnswer } from '../../protocol/bodies/scans.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The maximum number of concurrent steps on a node. Further steps are declined, and the requester scans those rows
 * itself.
 */
const STEPS_MAX = threshold('leader-scans.STEPS_MAX', 16, 1);
const STEP_MS = 200;
/** A step with a larger result is declined, because pushing it down does not save enough traffic. */
const ANSWER_BYTES_MAX = threshold('leader-scans.ANSWER_BYTES_MAX', 1 << 20, 100);

interface Running {
  readonly kv: Pick<KvClient, 'begin'>;
  readonly runner: ScanRunner;
}

export class LeaderScans {
  readonly #env: Env;
  readonly #transport: Transport;
  #running: Running | undefined;
  #steps = 0;

  constructor(env: Env, transport: Transport) {
    this.#env = env;
    this.#transport = transport;
    transport.register(MESSAGES.scanStep, (step, call) => this.#run(step, call.cancellation()));
  }

  runWith(kv: Running['kv'], runner: ScanRunner): void {
    this.#running = { kv, runner };
  }

  /**
   * Runs a step on `node`. Returns null if the step failed or was declined.
   */
  async requestStep(
    node: NodeId,
    step: ScanStep,
    cancellation: Cancellation,
  ): Promise<StepAnswer | null> {
    return (await this.#transport.ask(node, MESSAGES.scanStep, step, { cancellation })) ?? null;
  }

  async #run(step: ScanStep, cancellation: Cancellation): Promise<StepAnswer | null> {
    if (this.#running === undefined || this.#steps >= STEPS_MAX.value) return null;
    const { kv, runner } = this.#running;
    const abort = new AbortController();
    const onCancel = (): void =>
      abort.abort(new KvError('cancelled', 'the gateway canceled the scan'));
    const txn = kv.begin({ txnMaxBytes: 0, signal: abort.signal, asOf: step.ts });
    const endMs = this.#env.clock.monotonicMs() + STEP_MS;
    const rows = new StepCursor(txn.scan(step.span, step.table), (readBytes) => {
      return readBytes >= step.limitBytes || this.#env.clock.monotonicMs() >= endMs;
    });
    this.#steps++;
    cancellation.onCancel(onCancel);
    try {
      const result = await runner(step.program, rows, abort.signal);
      if (result === undefined || result.bytes.length > ANSWER_BYTES_MAX.value) return null;
      this.#env.counters.scanSteps++;
      return { ...result, readBytes: rows.readBytes, resume: rows.resume };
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

/** A cursor that returns one row page at a time, and ends early when the step has used up its budget. */
class StepCursor implements KvCursor {
  readBytes = 0;
  /** The key after the last row returned, or null at the end of the span. */
  resume: Key | null = null;
  readonly #cursor: KvCursor;
  readonly #isEnough: (readBytes: number) => boolean;
  /** The buffered parts in reverse order, so that `pop` returns the next one. */
  #parts: PackedPart[] = [];

  constructor(cursor: KvCursor, isEnough: (readBytes: number) => boolean) {
    this.#cursor = cursor;
    this.#isEnough = isEnough;
  }

  next(): MaybePromise<readonly KvRow[] | undefined> {
    return thenMaybe(this.nextPacked(), (parts) => parts?.flatMap(unpacked));
  }

  nextPacked(decodedOf?: DecodedColumns): MaybePromise<readonly PackedPart[] | undefined> {
    if (this.resume !== null && this.#isEnough(this.readBytes)) return undefined;
    const part = this.#parts.pop();
    if (part === undefined) return this.#read(decodedOf);
    this.readBytes += sizeOfPart(part);
    this.resume = keyAfter(part.rows.key(part.to - 1));
    return [part];
  }

  close(): void {
    this.#cursor.close();
  }

  async #read(decodedOf: DecodedColumns | undefined): Promise<readonly PackedPart[] | undefined> {
    const parts = await this.#cursor.nextPacked?.(decodedOf);
    if (parts === undefined) {
      this.resume = null;
      return undefined;
    }
    this.#parts = parts.filter(({ from, to }) => from < to).reverse();
    return this.nextPacked(decodedOf);
  }
}
