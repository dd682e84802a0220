/**
 * Keeps the input of a transaction's COPY FROM statements, which the client sends only once (TXN-25). A retry or a
 * replay reads the kept part, and then continues with whatever the client has not sent yet.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { ScratchError, type ScratchFiles } from '../../../base/scratch.ts';
import { scratchFileError } from '../../errors/from-kv.ts';
import { ByteSpool, type SpooledBlock } from '../../exec/spill/byte-spool.ts';
import type { Effects } from '../state/effects.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import type { StatementRecorder } from './statement-recorder.ts';
import { threshold } from '../../../base/thresholds.ts';

const BLOCK_BYTES = threshold('copy-inputs.BLOCK_BYTES', 64 << 10, 8);
const NOT_KEPT = 'the node could not keep its COPY data';

interface CopyingSession {
  readonly block: Pick<TransactionBlock, 'isFresh' | 'log'> | undefined;
  readonly effects: Effects;
  readonly keptMemory: SessionMemory;
  readonly recorder: Pick<StatementRecorder, 'forbidReplay' | 'replayed'>;
  readonly scratch: ScratchFiles | undefined;
  readonly statement: object | undefined;
}

interface Input {
  readonly spool: ByteSpool;
  readonly blocks: SpooledBlock[];
  /** The bytes that follow `blocks`. */
  tail: ByteWriter;
  /** Undefined once the client has sent everything. */
  rest: AsyncIterator<Uint8Array> | undefined;
}

export class CopyInputs {
  /** False if `release` has nothing to do. */
  isInUse = false;
  readonly #ctx: CopyingSession;
  /** A retry finds an input by the job of its message, and a replay by the statement of its block. */
  #kept: { readonly spool: ByteSpool; readonly inputs: WeakMap<object, Input> } | undefined;

  constructor(ctx: CopyingSession) {
    this.#ctx = ctx;
  }

  /** Returns the input of the running statement from its start. Only its first run calls `request`. */
  open(job: object, request: () => AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    const { block, effects, recorder, scratch, statement } = this.#ctx;
    const { replayed } = recorder;
    let input = this.#kept?.inputs.get(replayed?.statement ?? job);
    if (replayed !== undefined) {
      if (input !== undefined && input.rest === undefined) return this.#read(input);
      recorder.forbidReplay('a COPY failed before the end of its data');
    }
    if (input === undefined && block?.isFresh !== true && !this.#mayReplay) {
      effects.noteLasting(NOT_KEPT);
      return request();
    }
    this.isInUse = true;
    const { spool, inputs } = (this.#kept ??= {
      spool: new ByteSpool(scratch, this.#ctx.keptMemory),
      inputs: new WeakMap(),
    });
    input ??= {
      spool,
      blocks: [],
      tail: new ByteWriter(),
      rest: request()[Symbol.asyncIterator](),
    };
    inputs.set(job, input).set(statement ?? job, input);
    return this.#read(input);
  }

  get #mayReplay(): boolean {
    const log = this.#ctx.block?.log;
    return log !== undefined && log.refusal === undefined;
  }

  async *#read(input: Input): AsyncGenerator<Uint8Array, void> {
    for (const block of input.blocks) yield await input.spool.read(block).catch(throwReadError);
    if (input.tail.length > 0) yield input.tail.copy();
    while (input.rest !== undefined) {
      const next = await input.rest.next();
      if (next.done === true) {
        input.rest = undefined;
        await this.#endBlock(input);
        return;
      }
      for (let at = 0; at < next.value.length; at += BLOCK_BYTES.value) {
        input.tail.raw(next.value.subarray(at, at + BLOCK_BYTES.value));
        if (input.tail.length >= BLOCK_BYTES.value) await this.#endBlock(input);
      }
      yield next.value;
    }
  }

  async #endBlock(input: Input): Promise<void> {
    const { spool, blocks, tail } = input;
    if (tail.length === 0) return;
    input.tail = new ByteWriter();
    if (spool.isFull) this.#ctx.effects.noteLasting(NOT_KEPT);
    else blocks.push(await spool.add(tail.copy()));
  }

  /** Called when no retry can follow. Frees the inputs, unless a replay may need them. */
  release(): void {
    if (this.#kept === undefined || this.#mayReplay) return;
    this.#kept.spool.close();
    this.#kept = undefined;
    this.isInUse = false;
  }
}

function throwReadError(error: unknown): never {
  throw error instanceof ScratchError
    ? scratchFileError(error, 'Free disk space on the node.')
    : error;
}
