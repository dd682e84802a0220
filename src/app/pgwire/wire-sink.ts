/**
 * The `ResultSink` that sends a session's results to the client through the connection's encoder and socket. Rows are
 * encoded as they are produced, and flushed when the buffer is large. If the client does not read, the producer waits
 * (backpressure). Notices are sent as soon as the statement waits or yields (notice-writer.ts).
 *
 * A flush would prevent an automatic retry. So while a transaction that writes or locks can be retried, its full buffers
 * are *held* in a spool instead. They precede the encoder's output, which must not be flushed until they are sent.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Work } from '../../../base/work.ts';
import type { Logger } from '../../../base/env/env.ts';
import type { StreamSocket } from '../../../base/env/sockets.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { Notice } from '../../../sql/errors/notice.ts';
import type { ResultColumn } from '../../../sql/types/result-column.ts';
import type { ResultSink, Session } from '../../../sql/session/session-api.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import type { BackendEncoder } from './backend-encoder.ts';
import type { FrontendMessage } from './frontend-decoder.ts';
import { ProtocolError } from './frontend-decoder.ts';
import { RowEncoder } from './row-encoder.ts';
import { requireHeap } from '../../../sql/errors/out-of-memory.ts';
import { rowBytes } from '../../../sql/types/datum-size.ts';
import { CopyBoth } from './copy-both.ts';
import { NoticeWriter } from './notice-writer.ts';
import { ByteSpool, type SpooledBlock } from '../../../sql/exec/spill/byte-spool.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Buffered output is flushed in the middle of a result once it reaches this size. */
const OUTPUT_BYTES_HIGH = threshold('wire-sink.OUTPUT_BYTES_HIGH', 64 * 1024, 32);
/** Format codes that select binary for all columns. */
const ALL_BINARY = [1];
/** A result mark that lies before all output. */
const SENT = -1;

export interface WireSinkPorts {
  readonly encoder: BackendEncoder;
  readonly socket: StreamSocket;
  readonly log: Logger;
  /** Writes the buffered output to the socket. Returns false if the caller should wait for the socket to drain. */
  flush(): boolean;
  /** Writes output that was taken from the encoder to the socket. */
  write(bytes: Buffer): void;
  /** Schedules a call of `sendNotices` for the end of the event-loop iteration. */
  sendNoticesLater(): void;
  isSocketFull(): boolean;
  nextMessage(mergesCopyData?: boolean): FrontendMessage | undefined;
  /** Returns the type byte of the message that `nextMessage` returned last. */
  lastType(): number;
  /** Switches the client encoding for all further text, in both directions. */
  useEncoding(name: string): void;
  /** Closes the connection without an error. */
  disconnect(): void;
}

export class WireSink implements ResultSink {
  isHolding = false;
  /** True if `sendNotices` has work to do. */
  areNoticesDue = false;
  readonly #ports: WireSinkPorts;
  readonly #out: BackendEncoder;
  #session: Session | undefined;
  #rows: RowEncoder | undefined;
  /** False in the extended protocol, where only Describe sends a RowDescription and `columns` must not. */
  #writesDescription = true;
  /** True if the only row is sent as a FunctionCallResponse, without a command tag. */
  #isFunctionCall = false;
  #formats: readonly number[] = [];
  #resultMark = 0;
  #held: { readonly spool: ByteSpool; readonly blocks: SpooledBlock[] } | undefined;
  /** Set if there has been a notice since `#resultMark`. */
  #notices: NoticeWriter | undefined;
  #drainWaiters: (() => void)[] = [];
  #inputWaiter: (() => void) | undefined;
  /** Set during CopyBoth, which reads messages while it writes. */
  #reader: (() => void) | undefined;
  #isClosed = false;
  #isInputOver = false;

  constructor(ports: WireSinkPorts) {
    this.#ports = ports;
    this.#out = ports.encoder;
  }

  useSimpleProtocol(session: Session): void {
    this.#session = session;
    this.#writesDescription = true;
    this.#formats = [];
    this.#isFunctionCall = false;
    this.#rows = undefined;
    this.beginResults();
  }

  useExtendedProtocol(session: Session, formats: readonly number[]): void {
    this.#session = session;
    this.#writesDescription = false;
    this.#formats = formats;
    this.#isFunctionCall = false;
    this.#rows = undefined;
    this.beginResults();
  }

  useFunctionCall(session: Session, format: number): void {
    this.useExtendedProtocol(session, [format]);
    this.#isFunctionCall = true;
  }

  onDrain(): void {
    const waiters = this.#drainWaiters;
    this.#drainWaiters = [];
    for (const wake of waiters) wake();
  }

  onInput(): void {
    const wake = this.#inputWaiter;
    this.#inputWaiter = undefined;
    wake?.();
    this.#reader?.();
  }

  /** Called when the client has closed its side of the connection. */
  onInputEnd(): void {
    this.#isInputOver = true;
    this.onInput();
  }

  onClose(): void {
    this.#isClosed = true;
    this.dropHeld();
    this.onDrain();
    this.onInput();
  }

  /** Writes ReadyForQuery. No later notice is sent ahead of it. */
  ready(status: Session['status']): void {
    if (this.#notices !== undefined) this.beginResults();
    this.#out.readyForQuery(status);
    this.#resultMark = this.#out.mark();
  }

  /** Sends the buffered notices, and all output that a retry cannot withdraw. */
  sendNotices(): void {
    if (!this.areNoticesDue) return;
    this.areNoticesDue = false;
    const spans = this.#notices?.takeUnsent() ?? [];
    if (this.hasSentResults()) {
      this.#ports.flush();
      return;
    }
    const bytes = this.#out.takeAhead(this.#resultMark, spans);
    this.#resultMark = this.#out.mark() - this.#out.length;
    if (bytes.length > 0 && !this.#isClosed) this.#ports.write(bytes);
  }

  /* ---------- ResultSink ---------- */

  columns(columns: readonly ResultColumn[], isBinary = false): void {
    const session = this.#session;
    if (session === undefined) return;
    const formats = isBinary ? ALL_BINARY : this.#formats;
    if (this.#writesDescription) this.#out.rowDescription(columns, formats);
    this.#rows = RowEncoder.of(columns, formats, session.format());
  }

  row(values: readonly Datum[]): MaybePromise<void> {
    this.#rows?.write(this.#out, values, undefined, this.#isFunctionCall);
    return this.#out.length < OUTPUT_BYTES_HIGH.value ? undefined : this.#afterOutput();
  }

  longRow(values: readonly Datum[]): Work<MaybePromise<void>> | undefined {
    return this.#rows?.hasLong(values) === true ? this.#writeLong(this.#rows, values) : undefined;
  }

  *#writeLong(rows: RowEncoder, values: readonly Datum[]): Work<MaybePromise<void>> {
    // The row takes twice its size in memory: once as encoded chunks, and once in the output buffer.
    requireHeap(2 * rowBytes(values));
    const encoded = yield* rows.encodeLong(values, this.#out.encoding);
    rows.write(this.#out, values, encoded, this.#isFunctionCall);
    return this.#afterOutput();
  }

  complete(tag: string): void {
    if (!this.#isFunctionCall) this.#out.commandComplete(tag);
  }

  suspended(): void {
    this.#out.empty('s');
  }

  empty(): void {
    this.#out.empty('I');
  }

  notice(notice: Notice): void {
    if (this.#isClosed) return;
    const notices = (this.#notices ??= new NoticeWriter(this.#out));
    notices.add(notice);
    if (!this.areNoticesDue) this.#ports.sendNoticesLater();
    this.areNoticesDue = true;
    if (notices.unsentBytes >= OUTPUT_BYTES_HIGH.value) this.sendNotices();
  }

  whenNoticesRead(): Promise<void> | undefined {
    if (this.#notices === undefined || this.#isClosed || !this.#ports.isSocketFull())
      return undefined;
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }

  parameter(name: string, value: string): void {
    this.#out.parameterChanged(name, value);
    if (name === 'client_encoding') this.#ports.useEncoding(value);
  }

  beginResults(): void {
    this.#notices?.withdrawUnrepeated();
    this.#notices = undefined;
    this.#resultMark = this.#out.mark();
  }

  hasSentResults(): boolean {
    return this.#out.isTakenSince(this.#resultMark);
  }

  discardResults(): void {
    this.sendNotices();
    this.#notices?.beginRerun();
    this.#out.truncate(this.#resultMark);
    this.#endHold();
  }

  async #hold(): Promise<void> {
    this.areNoticesDue = true;
    this.sendNotices();
    const held = (this.#held ??= {
      spool: new ByteSpool(this.#session?.scratch, this.#session?.openMemory?.()),
      blocks: [],
    });
    this.isHolding = true;
    const bytes = this.#out.take();
    this.#resultMark = this.#out.mark();
    held.blocks.push(await held.spool.add(bytes));
    if (held.spool.isFull || this.#session?.mayRetry?.() !== true) await this.sendHeld();
  }

  async sendHeld(): Promise<void> {
    const held = this.#held;
    if (held === undefined) return;
    const ports = this.#ports;
    this.#out.abandon();
    try {
      for (const block of held.blocks) {
        const { buffer, byteOffset, length } = await held.spool.read(block);
        if (this.#held !== held) return;
        ports.write(Buffer.from(buffer, byteOffset, length));
        if (ports.isSocketFull()) await new Promise<void>((wake) => this.#drainWaiters.push(wake));
      }
    } catch (error) {
      if (this.#held !== held) return;
      // The transaction may have committed, which an error response would deny.
      ports.log.warn(
        { error: String(error) },
        'sql: closing a connection whose results could not be read from disk',
      );
      ports.disconnect();
    }
    this.#endHold();
    this.#resultMark = SENT;
  }

  /** Before the connection ends: drops the held results, and the buffered ones that would make them look complete. */
  dropHeld(): void {
    if (!this.isHolding) return;
    this.#out.abandon();
    this.#out.truncate(this.#resultMark);
    this.#notices = undefined;
    this.#endHold();
  }

  #endHold(): void {
    this.#held?.spool.close();
    this.#held = undefined;
    this.isHolding = false;
  }

  async *copyIn(
    format: 'text' | 'csv' | 'binary',
    columnCount: number,
  ): AsyncGenerator<Uint8Array, void> {
    if (this.isHolding) await this.sendHeld();
    this.sendNotices();
    const isFirstResult = this.#out.mark() === this.#resultMark;
    this.#out.copyResponse('G', format === 'binary', columnCount);
    this.#ports.flush();
    // A retry does not ask for the data again, so it need not withdraw this message.
    if (isFirstResult) this.#resultMark = this.#out.mark();
    for (;;) {
      if (this.#isClosed) throw endOfInput();
      const message = this.#ports.nextMessage();
      if (message === undefined) {
        if (this.#isInputOver) throw endOfInput();
        await new Promise<void>((resolve) => (this.#inputWaiter = resolve));
        continue;
      }
      if (message.kind === 'copyData') yield message.bytes;
      else if (message.kind === 'copyDone') return;
      else if (message.kind === 'copyFail') {
        throw new SqlError('57014', `COPY from stdin failed: ${message.message}`);
      } else if (message.kind !== 'flush' && message.kind !== 'sync') {
        const type = this.#ports.lastType().toString(16).padStart(2, '0');
        throw new ProtocolError(`unexpected message type 0x${type} during COPY from stdin`);
      }
    }
  }

  copyOut(format: 'text' | 'csv' | 'binary', columnCount: number): void {
    this.#out.copyResponse('H', format === 'binary', columnCount);
  }

  copyData(line: string | Uint8Array): MaybePromise<void> {
    this.#out.copyData(line);
    return this.#afterOutput();
  }

  copyDone(): void {
    this.#out.empty('c');
  }

  replicationChannel(): CopyBoth {
    const ports = this.#ports;
    return new CopyBoth({
      encoder: this.#out,
      flush: (minBytes) => this.#afterOutput(minBytes),
      nextMessage: () => ports.nextMessage(false),
      lastType: () => ports.lastType(),
      setReader: (read) => (this.#reader = read),
      isInputOver: () => this.#isInputOver,
      disconnect: () => ports.disconnect(),
    });
  }

  #afterOutput(minBytes = OUTPUT_BYTES_HIGH.value): Promise<void> | undefined {
    if (this.#out.length < minBytes || this.#isClosed) return undefined;
    if (this.isHolding || (!this.hasSentResults() && this.#session?.mayRetry?.() === true))
      return this.#hold();
    if (this.#ports.flush()) return undefined;
    return new Promise((resolve) => this.#drainWaiters.push(resolve));
  }
}

function endOfInput(): SqlError {
  return new SqlError('08006', 'unexpected EOF on client connection');
}
