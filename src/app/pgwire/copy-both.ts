/**
 * The CopyBoth mode of START_REPLICATION. The server's CopyData messages carry XLogData and keepalives, and the
 * client's carry status updates. A message that does not belong here ends the connection with 08P01.
 */
import { makeHeapRoomFor } from '../../../base/heap-gauge.ts';
import { lsnHigh, lsnLow } from '../../../sql/catalog/replication/lsn.ts';
import type {
  ChannelListener,
  OutputMessage,
  ReplicationChannel,
  StatusUpdate,
} from '../../../sql/session/replication-channel.ts';
import { microsOf } from '../../../sql/exec/session-env.ts';
import type { BackendEncoder } from './backend-encoder.ts';
import type { FrontendMessage } from './frontend-decoder.ts';
import { ProtocolError } from './frontend-decoder.ts';

const COPY_DATA = 0x64;
const XLOG_DATA = 0x77;
const KEEPALIVE = 0x6b;
const STATUS_UPDATE = 0x72;
const STANDBY_FEEDBACK = 0x68;
const STATUS_UPDATE_BYTES = 34;

export interface CopyBothPorts {
  readonly encoder: BackendEncoder;
  /** Flushes if at least `minBytes` are buffered. Returns a promise if the socket is then full. */
  flush(minBytes?: number): Promise<void> | undefined;
  /** Returns the next complete message, without merging consecutive CopyData messages. */
  nextMessage(): FrontendMessage | undefined;
  lastType(): number;
  /** Sets the function to call whenever input arrives. */
  setReader(read: (() => void) | undefined): void;
  isInputOver(): boolean;
  disconnect(): void;
}

export class CopyBoth implements ReplicationChannel {
  drained: Promise<void> | undefined;
  readonly #ports: CopyBothPorts;
  /** The start of an XLogData message: its type, two positions and the send time. */
  readonly #header = Buffer.alloc(25);
  #micros = 0n;
  #listener: ChannelListener | undefined;

  constructor(ports: CopyBothPorts) {
    this.#ports = ports;
    this.#header[0] = XLOG_DATA;
  }

  open(listener: ChannelListener): void {
    this.#ports.encoder.copyResponse('W', false, 0);
    this.#listener = listener;
    this.#ports.setReader(() => this.#read());
    this.#read();
  }

  close(): void {
    this.#listener = undefined;
    this.#ports.setReader(undefined);
  }

  setTime(unixMs: number): void {
    this.#micros = microsOf(unixMs);
    this.#header.writeBigInt64BE(this.#micros, 17);
  }

  data({ ts, offset, isPreamble, start, end }: OutputMessage, bytes: Buffer): void {
    const { encoder } = this.#ports;
    const header = this.#header;
    const high = isPreamble ? 0 : lsnHigh(ts);
    const low = isPreamble ? 0 : lsnLow(ts, offset);
    // As in PostgreSQL, the end of the log equals the message's position. Consumers acknowledge either.
    header.writeUInt32BE(high, 1);
    header.writeUInt32BE(low, 5);
    header.writeUInt32BE(high, 9);
    header.writeUInt32BE(low, 13);
    makeHeapRoomFor(end - start);
    encoder.begin(COPY_DATA);
    encoder.raw(header);
    encoder.rawPart(bytes, start, end);
    encoder.end();
    this.#noteFull(this.#ports.flush());
  }

  keepalive(position: bigint, wantsReply: boolean): void {
    const message = Buffer.alloc(18);
    message[0] = KEEPALIVE;
    message.writeBigUInt64BE(position, 1);
    message.writeBigInt64BE(this.#micros, 9);
    message[17] = wantsReply ? 1 : 0;
    this.#ports.encoder.copyData(message);
  }

  flush(): void {
    this.#noteFull(this.#ports.flush(0));
  }

  #noteFull(drained: Promise<void> | undefined): void {
    if (drained !== undefined) this.drained ??= drained.then(() => (this.drained = undefined));
  }

  #read(): void {
    const ports = this.#ports;
    try {
      for (let message; this.#listener !== undefined && (message = ports.nextMessage());)
        this.#handle(message, this.#listener);
      if (this.#listener !== undefined && ports.isInputOver()) this.#disconnect();
    } catch (error) {
      this.#end(error);
    }
  }

  #handle(message: FrontendMessage, listener: ChannelListener): void {
    if (message.kind === 'copyData') listener.onReply(decodeReply(message.bytes));
    else if (message.kind === 'copyDone') this.#end();
    else if (message.kind === 'terminate') this.#disconnect();
    else if (message.kind !== 'flush' && message.kind !== 'sync') {
      const type = String.fromCharCode(this.#ports.lastType());
      throw new ProtocolError(`invalid standby message type "${type}"`);
    }
  }

  #end(error?: unknown): void {
    const listener = this.#listener;
    this.close();
    listener?.onEnd(error);
  }

  #disconnect(): void {
    this.close();
    this.#ports.disconnect();
  }
}

function decodeReply(bytes: Buffer): StatusUpdate | undefined {
  const [type] = bytes;
  if (type === STANDBY_FEEDBACK) return undefined;
  if (type !== undefined && type !== STATUS_UPDATE)
    throw new ProtocolError(`unexpected message type 0x${type.toString(16)} during replication`);
  if (bytes.length < STATUS_UPDATE_BYTES)
    throw new ProtocolError('insufficient data left in message');
  return {
    write: bytes.readBigUInt64BE(1),
    flush: bytes.readBigUInt64BE(9),
    replay: bytes.readBigUInt64BE(17),
    wantsReply: bytes[33] !== 0,
  };
}
