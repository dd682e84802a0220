/**
 * Observes the PostgreSQL protocol messages of a connection. It tracks whether the connection is idle, and records the
 * messages needed to rebuild its session on another node.
 */
import { serialize } from 'pg-protocol';

/** A session that needs this many messages or more is not rebuilt. */
const MESSAGES_MAX = 10_000;
const LENGTH_BYTES = 4;
/** The high 16 bits of the code in a startup message. Other first messages are encryption or cancel requests. */
const PROTOCOL_MAJOR = 3;
const CANCEL_HEAD_BYTES = 8;
const SESSION_STATE_STATEMENT =
  /^\s*(set\s+(?!local\b|transaction\b|constraints\b)|(reset|listen|unlisten)\s)/i;

/** Splits a byte stream into protocol messages. */
class MessageSplitter {
  #pieces: Buffer[] = [];
  #bytes = 0;
  #neededBytes = 0;

  /**
   * Yields the messages completed by `bytes`. `typeBytes` returns the length of the next message's type field: 0 before
   * startup, and 1 afterwards.
   */
  *of(bytes: Buffer, typeBytes: () => number): Generator<Buffer> {
    this.#pieces.push(bytes);
    this.#bytes += bytes.length;
    if (this.#bytes < this.#neededBytes) return;
    let rest = this.#pieces.length === 1 ? bytes : Buffer.concat(this.#pieces);
    for (;;) {
      const at = typeBytes();
      const length = rest.length < at + LENGTH_BYTES ? 0 : rest.readUInt32BE(at);
      this.#neededBytes = at + Math.max(LENGTH_BYTES, length);
      if (rest.length < this.#neededBytes) break;
      yield rest.subarray(0, this.#neededBytes);
      rest = rest.subarray(this.#neededBytes);
    }
    this.#pieces = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
  }
}

export class SessionTracker {
  readonly #input = new MessageSplitter();
  readonly #output = new MessageSplitter();
  #startup: Buffer | undefined;
  /** SET, RESET, LISTEN and UNLISTEN statements to replay, ordered by their latest use. */
  readonly #stateStatements = new Set<string>();
  /** The client's Parse messages, keyed by statement name. */
  readonly #prepared = new Map<string, Buffer>();
  /**
   * Number of ReadyForQuery messages that the client awaits. `#droppedCount` counts those that answer replayed
   * messages.
   */
  #openCount = 0;
  #droppedCount = 0;
  /** Whether the client has sent extended-protocol messages that no Sync has ended yet. */
  #isAwaitingSync = false;
  #isInTransaction = false;
  /** The cancel key that the client received. `#key` is that of the current session, which differs after a reset. */
  #clientKey: Buffer | undefined;
  #key: Buffer | undefined;

  get isListening(): boolean {
    return [...this.#stateStatements].some((text) => /^\s*listen\b/i.test(text));
  }

  /** Whether some replayed messages are still unanswered. */
  get isCatchingUp(): boolean {
    return this.#droppedCount > 0;
  }

  /**
   * If `bytes` is a cancel request for this connection, returns it with the current session's key. Otherwise returns
   * undefined.
   */
  cancelRequestFor(bytes: Buffer): Buffer | undefined {
    const isOwnKey = this.#clientKey?.equals(bytes.subarray(CANCEL_HEAD_BYTES)) === true;
    if (!isOwnKey || this.#key === undefined) return undefined;
    return Buffer.concat([bytes.subarray(0, CANCEL_HEAD_BYTES), this.#key]);
  }

  get isIdle(): boolean {
    const isWhole = this.#stateStatements.size + this.#prepared.size < MESSAGES_MAX;
    const isAtRest = this.#openCount === 0 && !this.#isAwaitingSync && !this.#isInTransaction;
    return this.#startup !== undefined && isAtRest && isWhole;
  }

  fromClient(bytes: Buffer): void {
    for (const message of this.#input.of(bytes, () => (this.#startup === undefined ? 0 : 1))) {
      if (this.#startup !== undefined) this.#note(message);
      else if (message[LENGTH_BYTES] === 0 && message[LENGTH_BYTES + 1] === PROTOCOL_MAJOR) {
        this.#startup = Buffer.from(message);
        this.#openCount++;
      }
    }
  }

  /**
   * Processes bytes from the node and returns those to forward to the client. Answers to replayed messages are dropped.
   */
  fromNode(bytes: Buffer): Buffer {
    if (this.#startup === undefined) return bytes;
    const passed: Buffer[] = [];
    for (const message of this.#output.of(bytes, () => 1)) {
      const type = message.toString('latin1', 0, 1);
      const isReady = type === 'Z';
      if (type === 'K') this.#key = Buffer.from(message.subarray(1 + LENGTH_BYTES));
      this.#clientKey ??= this.#key;
      if (this.#droppedCount > 0) {
        if (isReady) this.#droppedCount--;
        continue;
      }
      passed.push(message);
      if (!isReady) continue;
      this.#openCount--;
      this.#isInTransaction = message.toString('latin1', 1 + LENGTH_BYTES) !== 'I';
    }
    return Buffer.concat(passed);
  }

  /** Returns the messages that rebuild the session on a new node. Each is answered by one ReadyForQuery. */
  replayMessages(): Buffer[] {
    if (this.#startup === undefined) return [];
    const messages = [
      this.#startup,
      ...Array.from(this.#stateStatements, (text) => serialize.query(text)),
      ...Array.from(this.#prepared.values(), (parse) => Buffer.concat([parse, serialize.sync()])),
    ];
    this.#droppedCount = messages.length;
    return messages;
  }

  #note(message: Buffer): void {
    const type = message.toString('latin1', 0, 1);
    const texts = (): string[] => message.toString('utf8', 1 + LENGTH_BYTES).split('\0', 2);
    if (type === 'Q' || type === 'S') this.#openCount++;
    // COPY data and authentication responses belong to the request that is already in progress.
    if (!'dcfp'.includes(type)) this.#isAwaitingSync = type !== 'Q' && type !== 'S';
    if (this.#stateStatements.size + this.#prepared.size >= MESSAGES_MAX) return;
    if (type === 'Q') this.#noteText(texts()[0] ?? '');
    if (type === 'P') {
      const [name = '', text = ''] = texts();
      if (name !== '') this.#prepared.set(name, Buffer.from(message));
      this.#noteText(text);
    }
    if (type === 'C' && texts()[0]?.startsWith('S') === true) {
      this.#prepared.delete(texts()[0]?.slice(1) ?? '');
    }
  }

  #noteText(text: string): void {
    if (/^\s*(discard|deallocate)\s+all\b/i.test(text)) this.#prepared.clear();
    if (/^\s*discard\s+all\b/i.test(text)) this.#stateStatements.clear();
    // Record the text only outside a transaction, and only if it has no other kind of statement, which a replay would
    // run again.
    if (
      this.#isInTransaction ||
      !text.split(';').every((each) => /^\s*$/.test(each) || SESSION_STATE_STATEMENT.test(each))
    )
      return;
    this.#stateStatements.delete(text);
    this.#stateStatements.add(text);
  }
}
