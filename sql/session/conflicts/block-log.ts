/**
 * The statements that a transaction block has run, with their responses, for a replay (TXN-21). The log begins with
 * the first statement that may read data, and is charged to the session's memory. A block that exceeds a limit, or does
 * something that cannot be repeated, drops its log and keeps only the reason.
 */
import type { BoundParameters } from '../run/bound-parameters.ts';
import { NO_PARAMETERS } from '../run/bound-parameters.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { Portal } from '../run/portal.ts';
import type { SessionMark } from '../state/session-mark.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import type { BlockStart } from '../transaction/block-marks.ts';
import type { BlockStatement } from './block-statement.ts';
import type { Draw } from './drawn-values.ts';
import type { Response } from './response.ts';
import type { Moment } from '../state/message-time.ts';
import { threshold } from '../../../base/thresholds.ts';

const STATEMENTS_MAX = threshold('block-log.STATEMENTS_MAX', 1000, 2);
/** Limit on the texts, parameters, responses and drawn values together. It also bounds the work of hashing. */
const LOG_BYTES_MAX = threshold('block-log.LOG_BYTES_MAX', 4 << 20, 1024);

export const TOO_LARGE = 'its statements and results are too large';

/**
 * A statement as the client sent it. It has no syntax tree or plan, which are large and may be out of date by the time
 * of a replay.
 */
export interface StatementSource {
  readonly statement: BlockStatement;
  /**
   * The text of the client's message, and the statement's offset in it. Without an offset, it is the only statement.
   */
  readonly text: string;
  readonly start: number | undefined;
  /** The types from the Parse message. Undefined in the simple query protocol. */
  readonly declaredTypes: readonly (SqlType | undefined)[] | undefined;
  readonly parameters: BoundParameters;
  readonly maxRows: number;
}

/** `portal` is undefined in the simple query protocol. */
export function sourceOf(
  statement: BlockStatement,
  text: string,
  start: number | undefined,
  portal: Portal | undefined,
  maxRows: number,
): StatementSource {
  const parameters = portal?.parameters ?? NO_PARAMETERS;
  const { values, types, decodeAs, atPresentTime } = parameters;
  return {
    statement,
    text,
    start,
    declaredTypes: portal?.prepared.declaredTypes,
    // `decodeAs` is not kept, because it refers to the connection's input.
    parameters: decodeAs === undefined ? parameters : { values, types, atPresentTime },
    maxRows,
  };
}

export interface LoggedStatement {
  readonly source: StatementSource;
  readonly response: Response;
  /** The transaction's `lockCount` after the statement's first run. */
  readonly lockCount: number;
  /** What the statement drew in the run whose writes the transaction now has. */
  drawn: Drawn;
}

export interface Drawn {
  /** The value of `statement_timestamp()`. */
  readonly arrival: Moment;
  readonly values: readonly Draw[] | undefined;
  /** True if the values were too many to keep. */
  readonly isLost: boolean;
  /** True if the statement used a sequence, the transaction id or any clock, including `now()`. */
  readonly hasOrdered: boolean;
  /** True if it drew a sequence number or a time other than `now()`, which must be in the order of its locks (TXN-42). */
  readonly followsLocks: boolean;
}

export class BlockLog {
  readonly start: BlockStart;
  readonly mark: SessionMark;
  readonly statements: LoggedStatement[] = [];
  /** Why the block cannot be replayed, as a phrase such as `it called setval()`. */
  refusal: string | undefined;
  /** The number of replays so far, and the time that they took. */
  replays = 0;
  /** The replays that a changed row has forced. */
  conflicts = 0;
  replayMs = 0;
  /** True once a replay has failed. Another one is then tried only for a conflict that would otherwise be reported. */
  hasFailedReplay = false;
  bytesLeft = LOG_BYTES_MAX.value;
  readonly #memory: SessionMemory;
  #keptBytes = 0;

  constructor(memory: SessionMemory, start: BlockStart, mark: SessionMark) {
    this.#memory = memory;
    this.start = start;
    this.mark = mark;
  }

  /** `bytes` is the size of the statement without its response. */
  add(logged: LoggedStatement, bytes: number): void {
    const { response } = logged;
    if (this.statements.length >= STATEMENTS_MAX.value) {
      this.refuse(`it has more than ${STATEMENTS_MAX.value} statements`);
    } else this.charge(bytes + response.bytes, bytes + response.keptBytes);
    if (this.refusal === undefined) this.statements.push(logged);
  }

  /** Counts `bytes` against the log's limit, and `keptBytes` of them against the session's memory. */
  charge(bytes: number, keptBytes: number): void {
    if (this.refusal !== undefined) return;
    if (bytes > this.bytesLeft) this.refuse(TOO_LARGE);
    else if (!this.#memory.take(keptBytes)) this.refuse('the node is low on memory');
    else {
      this.bytesLeft -= bytes;
      this.#keptBytes += keptBytes;
    }
  }

  refuse(reason: string): void {
    if (this.refusal !== undefined) return;
    this.refusal = reason;
    this.statements.length = 0;
    this.#memory.giveBack(this.#keptBytes);
    this.#keptBytes = 0;
  }

  close(): void {
    this.refuse('it has ended');
  }
}
