/**
 * Charges the buffers of one connection to the SQL budget: a long message, input that waits behind the running
 * statement, a long pipeline, and output that the client has not read. Most connections never have any, and get no such
 * account.
 */
import { threshold } from '../../../../base/thresholds.ts';
import { noRoomForMessage, noRoomForPipeline } from '../../../../sql/errors/out-of-memory.ts';
import type { BufferMemory } from '../../../../sql/session/session-api.ts';
import type { FrontendDecoder } from '../frontend-decoder.ts';
import type { Upload, UploadQueue } from './upload-queue.ts';

/** Waiting input is charged in steps of this size. The first step is free. */
export const BACKLOG_STEP_BYTES = threshold('connection-memory.BACKLOG_STEP_BYTES', 64 << 10, 16);
/** Such input can stay in the socket instead, so it is read only while this much of the budget is free. */
const BACKLOG_FREE_FRACTION = 1 / 2;
/** A pipeline of this many statements reserves memory for its input, its unsent results and its reads. */
export const LONG_PIPELINE = threshold('connection-memory.LONG_PIPELINE', 16, 2);
const PIPELINE_BYTES = 384 << 10;

export interface ConnectionMemoryPorts {
  readonly memory: BufferMemory;
  readonly uploads: UploadQueue;
  readonly decoder: FrontendDecoder;
  /** Called when `isWaiting` has become false. */
  readonly onRoom: () => void;
}

export class ConnectionMemory {
  /** True while a long message waits for memory. The socket must not be read then. */
  isWaiting = false;
  readonly #ports: ConnectionMemoryPorts;
  #upload: Upload | undefined;
  /** The decoder's number for that message. */
  #longCount = 0;
  #backlogBytes = 0;
  #outputBytes = 0;
  #hasPipeline = false;

  constructor(ports: ConnectionMemoryPorts) {
    this.#ports = ports;
  }

  /** Call this when the decoder has an unfinished long message. A new one replaces the previous one. */
  coverLongMessage(): void {
    const { memory, uploads, decoder, onRoom } = this.#ports;
    if (this.#longCount === decoder.longCount) return;
    this.#longCount = decoder.longCount;
    this.#endUpload();
    this.#upload = {
      bytes: decoder.longBytes,
      memory,
      missingBytes: () => decoder.missingBytes,
      onDecided: (isAdmitted) => {
        if (!isAdmitted) decoder.refuseLong(noRoomForMessage(decoder.longBytes));
        this.isWaiting = false;
        onRoom();
      },
    };
    this.isWaiting = !uploads.enter(this.#upload);
  }

  /** Returns whether the connection may read on, although `bytes` of input are waiting. */
  tryCoverBacklog(bytes: number): boolean {
    const { memory } = this.#ports;
    const step = BACKLOG_STEP_BYTES.value;
    const more = Math.floor(bytes / step) * step - this.#backlogBytes;
    if (more <= 0) return true;
    const { freeBytes, bytesMax } = memory.node;
    if (freeBytes < bytesMax * BACKLOG_FREE_FRACTION || !memory.take(more)) return false;
    this.#backlogBytes += more;
    return true;
  }

  /** Throws if there is no room. The memory is kept until the request has been answered. */
  coverPipeline(): void {
    this.#hasPipeline ||= this.#ports.memory.take(PIPELINE_BYTES);
    if (!this.#hasPipeline) throw noRoomForPipeline();
  }

  /** Output cannot be refused, because it may report a commit. It takes what is free, which delays other work. */
  coverOutput(bytes: number): void {
    const { memory } = this.#ports;
    const more = Math.min(bytes, Math.floor(memory.node.freeBytes));
    if (more > 0 && memory.take(more)) this.#outputBytes += more;
  }

  /** Call this when the socket has taken all output. */
  releaseOutput(): void {
    this.#ports.memory.giveBack(this.#outputBytes);
    this.#outputBytes = 0;
  }

  /** Call this when a request has been answered. */
  releaseInput(): void {
    const { memory, decoder } = this.#ports;
    if (this.#hasPipeline) memory.giveBack(PIPELINE_BYTES);
    this.#hasPipeline = false;
    if (decoder.missingBytes > 0) return;
    if (this.#upload !== undefined) {
      decoder.dropConsumed();
      this.#endUpload();
    }
    if (this.#backlogBytes === 0 || decoder.bufferedBytes() >= BACKLOG_STEP_BYTES.value) return;
    decoder.dropConsumed();
    memory.giveBack(this.#backlogBytes);
    this.#backlogBytes = 0;
  }

  close(): void {
    this.#endUpload();
    this.#ports.memory.end();
  }

  #endUpload(): void {
    const upload = this.#upload;
    this.#upload = undefined;
    this.isWaiting = false;
    if (upload !== undefined) this.#ports.uploads.leave(upload);
  }
}
