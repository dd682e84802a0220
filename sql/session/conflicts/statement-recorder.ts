/**
 * Records the running statement of a transaction block: its response, and the values that it draws. The first run of a
 * statement is added to the block's log. A run during a replay sends nothing to the client, and is compared with the
 * log (replay.ts). Statements in autocommit mode are not recorded.
 */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Work } from '../../../base/work.ts';
import { KvError, isAbort } from '../../../base/kv/kv-errors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Notice } from '../../errors/notice.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import { startOutsideBlock } from '../transaction/block-marks.ts';
import type { Drawn, LoggedStatement, StatementSource } from './block-log.ts';
import { BlockLog, TOO_LARGE } from './block-log.ts';
import { DrawnValues } from './drawn-values.ts';
import { ReplayStopped } from './replay-failure.ts';
import { Response } from './response.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import type { MessageTime } from '../state/message-time.ts';
import type { RewindableSession } from '../state/session-mark.ts';
import { markSession } from '../state/session-mark.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import type { Settings } from '../settings/settings.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** Estimated memory of a logged statement and of a drawn value, without their contents. */
const STATEMENT_BYTES = 400;
const DRAW_BYTES = 80;

interface RecordedSession extends RewindableSession {
  readonly block: TransactionBlock | undefined;
  readonly settings: Settings;
  readonly keptMemory: SessionMemory;
  readonly time: MessageTime;
  readonly signal: AbortSignal;
  readonly recorder: Pick<StatementRecorder, 'forbidReplay'>;
}

/** One run of a statement. It passes the response on to `client`, which is undefined during a replay. */
class Recording implements ResultSink {
  readonly response: Response;
  readonly client: ResultSink | undefined;
  draws: DrawnValues | undefined;
  drawBytes = 0;
  /** True once the drawn values have outgrown the log. */
  hasLostDraws = false;
  /** False in a replay that must draw the ordered values of the earlier run. */
  mayLoseDraws = true;
  hasOrdered = false;
  followsLocks = false;
  /** False once the block has turned out not to be replayable. The response is then only passed on. */
  isOn = true;
  readonly #ctx: RecordedSession;
  readonly #bytesMax: number;

  constructor(ctx: RecordedSession, client: ResultSink | undefined, bytesMax: number) {
    this.#ctx = ctx;
    this.client = client;
    this.#bytesMax = bytesMax;
    this.response = new Response(ctx.settings.parsed.format);
  }

  /** Returns whether the run is still recorded after it has grown by `bytes`. */
  hasRoomFor(bytes: number): boolean {
    const room = this.#bytesMax - this.response.bytes - bytes;
    if (this.drawBytes <= room || !this.isOn) return this.isOn;
    if (room < 0 || !this.mayLoseDraws) this.#ctx.recorder.forbidReplay(TOO_LARGE);
    // A bulk insert can still be replayed with new values.
    [this.draws, this.drawBytes, this.hasLostDraws] = [undefined, 0, true];
    return this.isOn;
  }

  columns(columns: readonly ResultColumn[], isBinary?: boolean): void {
    this.response.setColumns(columns, this.#ctx.settings.parsed.format);
    this.client?.columns(columns, isBinary);
  }

  row(values: Row): MaybePromise<void> {
    this.#addRow(values);
    return this.client?.row(values);
  }

  longRow(values: Row): Work<MaybePromise<void>> | undefined {
    const work = this.client?.longRow?.(values);
    if (work !== undefined) this.#addRow(values);
    return work;
  }

  #addRow(values: Row): void {
    if (!this.isOn) return;
    const bytes = rowBytes(values);
    if (this.hasRoomFor(bytes)) this.response.add('row', values, bytes);
  }

  complete(tag: string): void {
    this.response.tag = tag;
    this.client?.complete(tag);
  }

  notice(notice: Notice): void {
    if (this.hasRoomFor(notice.message.length)) this.response.addNotice(notice);
    this.client?.notice(notice);
  }

  parameter(name: string, value: string): void {
    if (this.isOn) this.response.addParameter(name, value);
    this.client?.parameter(name, value);
  }

  /** A suspended portal shows in the response as a missing tag. */
  suspended(): void {
    this.client?.suspended();
  }

  empty(): void {
    this.client?.empty();
  }

  beginResults(): void {
    this.client?.beginResults();
  }

  hasSentResults(): boolean {
    return this.client?.hasSentResults() ?? true;
  }

  discardResults(): void {
    this.client?.discardResults();
  }

  // COPY TO is never replayed, and a replay of COPY FROM reads the kept input. So these methods always have a client.

  copyIn(...format: Parameters<ResultSink['copyIn']>): AsyncIterable<Uint8Array> {
    return must(this.client).copyIn(...format);
  }

  copyOut(...format: Parameters<ResultSink['copyOut']>): void {
    must(this.client).copyOut(...format);
  }

  copyData(line: string | Uint8Array): MaybePromise<void> {
    return must(this.client).copyData(line);
  }

  copyDone(): void {
    must(this.client).copyDone();
  }
}

type Recorded = Pick<
  Recording,
  'response' | 'draws' | 'drawBytes' | 'hasLostDraws' | 'hasOrdered' | 'followsLocks'
>;

export class StatementRecorder {
  readonly #ctx: RecordedSession;
  #recording: Recording | undefined;
  #log: BlockLog | undefined;
  /** True if the recorded statement began outside a block. The implicit block that it begins takes over its log. */
  #isBeforeBlock = false;
  #isMuted = false;
  /** The statement that is being replayed. */
  replayed: StatementSource | undefined;

  constructor(ctx: RecordedSession) {
    this.#ctx = ctx;
  }

  /** What the running statement has sent so far. */
  get response(): Response | undefined {
    return this.#recording?.response;
  }

  /** Returns the sink that the session must use instead of the client's, or undefined if it must send nothing. */
  sinkInPlaceOf(client: ResultSink | undefined): ResultSink | undefined {
    return this.#recording ?? (this.#isMuted ? undefined : client);
  }

  /** Withholds all output from the client, until the returned function is called. */
  mute(): () => void {
    this.#isMuted = true;
    return () => (this.#isMuted = false);
  }

  get isReplaying(): boolean {
    return this.#recording !== undefined && this.#recording.client === undefined;
  }

  /**
   * Starts recording a client's statement, unless its block cannot be replayed. Returns the sink that the statement
   * must use. The caller must then call `finish`, `fail` or `stop`.
   */
  begin(traits: StatementTraits, sink: ResultSink): ResultSink {
    const log = this.#ctx.block?.log ?? this.#newLog(traits);
    if (log === undefined || traits.replay === 'left out') return sink;
    return this.record(log, sink);
  }

  #newLog({ keepsBlockFresh }: StatementTraits): BlockLog | undefined {
    const { block, settings, keptMemory } = this.#ctx;
    if (keepsBlockFresh || !settings.parsed.isReplayOn) return undefined;
    // A read-only block has no conflicts.
    if (block !== undefined && (!block.isFresh || block.isReadOnly)) return undefined;
    const start = block?.start() ?? startOutsideBlock(settings);
    const log = new BlockLog(keptMemory, start, markSession(this.#ctx));
    if (block !== undefined) block.log = log;
    return log;
  }

  /** Starts recording what is sent to `sink` on behalf of the block that has `log`. */
  record(log: BlockLog, sink: ResultSink): ResultSink {
    if (log.refusal !== undefined) return sink;
    this.#log = log;
    this.#isBeforeBlock = this.#ctx.block === undefined;
    return (this.#recording = new Recording(this.#ctx, sink, log.bytesLeft));
  }

  /**
   * Starts the replay of a logged statement, and returns the sink that it must use. The caller must then call
   * `endReplay`. With `renews`, the statement gets new sequence numbers and clock readings.
   */
  beginReplay(
    log: BlockLog,
    { source, response, drawn }: LoggedStatement,
    renews: boolean,
  ): ResultSink {
    const draws = drawn.values;
    // New numbers or times of one statement would be out of order with the old ones of the others.
    const mayLoseDraws = renews || !drawn.followsLocks;
    if (drawn.isLost && !mayLoseDraws)
      throw new ReplayStopped({ kind: 'refused', reason: TOO_LARGE });
    this.replayed = source;
    const bytesMax = log.bytesLeft + response.bytes + DRAW_BYTES * (draws?.length ?? 0);
    const recording = new Recording(this.#ctx, undefined, bytesMax);
    recording.mayLoseDraws = mayLoseDraws;
    recording.hasLostDraws = drawn.isLost;
    if (draws !== undefined) recording.draws = new DrawnValues(draws, renews);
    return (this.#recording = recording);
  }

  /** Returns the values that the replayed statement drew. The log is charged for those that it drew in addition. */
  endReplay(log: BlockLog, logged: LoggedStatement): Drawn {
    this.replayed = undefined;
    const drawn = this.#drawnBy(this.stop());
    const more = DRAW_BYTES * ((drawn.values?.length ?? 0) - (logged.drawn.values?.length ?? 0));
    if (more > 0) log.charge(more, more);
    return drawn;
  }

  #drawnBy(recording: Recorded | undefined): Drawn {
    const hasOrdered = recording?.hasOrdered === true;
    const followsLocks = recording?.followsLocks === true;
    return {
      arrival: this.#ctx.time.statement,
      values: recording?.draws?.list,
      isLost: recording?.hasLostDraws === true,
      hasOrdered,
      followsLocks,
    };
  }

  /** Gives the log to the implicit block that the recorded statement has begun. */
  attachLog(): void {
    const { block } = this.#ctx;
    if (block !== undefined && this.#isBeforeBlock) block.log ??= this.#log;
  }

  /** Ends the recording without logging it. Returns undefined if nothing was recorded. */
  stop(): Recorded | undefined {
    const recording = this.#recording;
    if (recording === undefined) return undefined;
    if (this.#isBeforeBlock) this.attachLog();
    this.#recording = this.#log = undefined;
    return recording.isOn ? recording : undefined;
  }

  /** Logs the recorded statement. `tag` is its command tag, if it has not been sent through the sink. */
  finish(source: StatementSource, tag?: string): void {
    const recording = this.stop();
    if (recording === undefined) return;
    recording.response.tag ??= tag;
    this.#add(source, recording);
  }

  /** Logs a statement that has failed, because the client may roll back to a savepoint and continue. */
  fail(source: StatementSource, error: unknown): void {
    const recording = this.stop();
    const { block, signal } = this.#ctx;
    if (recording === undefined || block?.hasSavepoints !== true) return;
    const cause = error instanceof SqlError ? error.cause : error;
    if (isAbort(cause)) {
      // Such an error says nothing about the data, and the savepoint undoes the statement. So it is left out.
      if (!recording.response.isEmpty) block.log?.refuse(INTERRUPTED);
    } else if (error instanceof SqlError && !(cause instanceof KvError) && !signal.aborted) {
      recording.response.addError(error);
      this.#add(source, recording);
    } else {
      // The client can learn from a timeout or a lock failure (TXN-26), but a replay cannot reproduce one.
      block.log?.refuse('a statement was canceled or could not get a lock');
    }
  }

  #add(source: StatementSource, recorded: Recorded): void {
    const { block } = this.#ctx;
    const log = block?.log;
    if (block === undefined || log === undefined || log.refusal !== undefined) return;
    const { text, parameters } = source;
    // The statements of one message share its text.
    const isShared = source.start !== undefined && log.statements.at(-1)?.source.text === text;
    const bytes = STATEMENT_BYTES + (isShared ? 0 : text.length) + rowBytes(parameters.values);
    const { response, drawBytes } = recorded;
    const { lockCount } = block.txn;
    log.add({ source, response, lockCount, drawn: this.#drawnBy(recorded) }, bytes + drawBytes);
  }

  /** Makes the block not replayable. During a replay it throws. */
  forbidReplay(reason: string): void {
    const recording = this.#recording;
    if (recording === undefined) return;
    if (recording.client === undefined) throw new ReplayStopped({ kind: 'refused', reason });
    recording.isOn = false;
    this.#log?.refuse(reason);
  }

  /** Returns the value that the replayed statement drew from `source` at this point, or else calls `fresh`. */
  draw<T>(source: string, fresh: () => T, bytes = 0, isOrdered = false): T {
    const recording = this.#recording;
    if (recording?.hasRoomFor(DRAW_BYTES + bytes) !== true || recording.hasLostDraws)
      return fresh();
    recording.drawBytes += DRAW_BYTES + bytes;
    return (recording.draws ??= new DrawnValues()).draw(source, fresh, isOrdered);
  }

  /** Like `draw`, for a sequence number or a clock reading. */
  drawOrdered<T>(source: string, fresh: () => T): T {
    this.noteOrdered(true);
    return this.draw(source, fresh, 0, true);
  }

  noteOrdered(followsLocks = false): void {
    if (this.#recording === undefined) return;
    this.#recording.hasOrdered = true;
    this.#recording.followsLocks ||= followsLocks;
  }

  /** The number of values that the statement has drawn, which serves as a mark for `undoDraws`. */
  get drawCount(): number {
    return this.#recording?.draws?.list.length ?? 0;
  }

  undoDraws(count: number): void {
    this.#recording?.draws?.undoSince(count);
  }
}

export const INTERRUPTED = 'a statement was interrupted after it had sent part of its results';
