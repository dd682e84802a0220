/** The interface between a streaming slot and its connection, which is in CopyBoth mode. */
import type { Timestamp } from '../../base/timestamp.ts';

export interface OutputMessage {
  /** The commit timestamp. The message's LSN is `lsnOf(ts, offset)`, and its transaction id is `xidOf(ts)`. */
  readonly ts: Timestamp;
  /** The last message of a transaction usually has `LSN_OFFSET.end`, but a plugin's options can leave it out. */
  readonly offset: number;
  /** True for a Relation or Type message. The replication protocol sends it with the LSN 0, as PostgreSQL does. */
  readonly isPreamble: boolean;
  /** True for a non-transactional logical decoding message, which has no transaction id. */
  readonly isStandalone?: boolean;
  /** The message is `OutputBatch.bytes[start, end)`. */
  readonly start: number;
  readonly end: number;
}

/** The consumer's positions. Only `flush` confirms transactions. A position that it does not report is 0. */
export interface StatusUpdate {
  readonly write: bigint;
  readonly flush: bigint;
  readonly replay: bigint;
  readonly wantsReply: boolean;
}

/** Receives the consumer's messages as they arrive, even while the consumer does not read. */
export interface ChannelListener {
  /** `update` is undefined for a message that only shows that the consumer is alive. */
  onReply(update: StatusUpdate | undefined): void;
  /** The consumer has sent CopyDone, or a malformed message. No further message is read. */
  onEnd(error?: unknown): void;
}

export interface ReplicationChannel {
  /** Sends CopyBothResponse, and begins to read. */
  open(listener: ChannelListener): void;
  /** Sets the send time of the following messages. */
  setTime(unixMs: number): void;
  /** Buffers a message, and flushes if much has accumulated. */
  data(message: OutputMessage, bytes: Buffer): void;
  keepalive(position: bigint, wantsReply: boolean): void;
  flush(): void;
  /** Set while the socket is full. It resolves when the consumer has caught up or is gone. */
  readonly drained: Promise<void> | undefined;
  /** Stops reading. The connection then handles its messages as usual again. */
  close(): void;
}
