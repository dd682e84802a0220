/**
 * A statement that a client has run in a transaction block. The read set remembers it for each of its reads, so that a
 * serialization conflict can be traced back to it (`ReadConflict.statement`).
 */

/** Longer texts are cut, because the read set keeps the statement until the transaction ends. */
const TEXT_MAX = 1024;

export class BlockStatement {
  readonly text: string;

  /** The statement lies between `start` and `end` in `source`, the text of the client's message. */
  constructor(source: string, start = 0, end = source.length) {
    const text = source.slice(start, Math.min(end, start + TEXT_MAX));
    // A slice keeps its whole source alive, so a piece of a long message is copied.
    this.text = source.length > TEXT_MAX ? Buffer.from(text).toString() : text;
  }
}
