/**
 * A statement that a client has run in a transaction block. The read set remembers it for each of its reads, so that a
 * serialization conflict can be traced back to it (`ReadConflict.statement`).
 */
import type { TxnStatement } from '../../../src/base/kv/kv-client.ts';
import { hidePasswords } from '../../../src/base/hide-passwords.ts';
import { shortenStatement } from '../../../src/base/shorten-statement.ts';
import type { NoWaitLocking } from '../../plan/build/build-lock.ts';
import { LruCache } from '../node/lru-cache.ts';
import type { CurrentUser } from '../state/session-user.ts';
import type { ReadAdvisor } from '../../../src/base/kv/read-advisor.ts';

/** Longer texts are shortened, because the read set keeps the statement until the transaction ends. */
const TEXT_MAX = 1024;
/** Only this much of a text is examined. A long INSERT is a list of rows, which is not worth the time. */
const EXAMINED_MAX = 32 * 1024;
const INSERT_EXAMINED_MAX = 2048;
const SHORTENED_MAX = 128;

interface Shortened {
  readonly text: string;
  readonly hadPasswordWord: boolean;
}

/** ORMs send the same long texts again and again. */
const shortened = new LruCache<string, Shortened>(SHORTENED_MAX);

/** Implemented by `StatementAdvisor`. */
export interface PlanAwareAdvisor extends ReadAdvisor {
  /**
   * Called when the statement, or one in a routine that it calls, is about to run with NOWAIT or SKIP LOCKED. Its
   * remaining reads never wait, except in the other tables of `locking`. Unless the statement shares its rows with
   * other workers, they still learn from conflicts and make writers wait. Without `locking`, no read reserves.
   */
  exempt(locking?: NoWaitLocking): void;
  /** Called if the statement may write or call a routine, so that it cannot simply be stopped and run again. */
  noteEffects(): void;
}

export class BlockStatement {
  readonly text: string;
  /** True if the text was shortened and contained the word `password`, perhaps in a column list that is now gone. */
  readonly hadPasswordWord: boolean;
  /** The role that the client acted as when the statement began. */
  readonly user: CurrentUser;
  /** Decides which of the statement's reads take reservations. Undefined if none does. */
  advisor: PlanAwareAdvisor | undefined;
  upcomingLocks: TxnStatement['upcomingLocks'];

  /** The statement lies between `start` and `end` in `source`, the text of the client's message. */
  constructor(user: CurrentUser, source: string, start = 0, end = source.length) {
    this.user = user;
    const text = source.slice(start, end);
    const short = text.length > TEXT_MAX ? shorten(text, source) : undefined;
    this.text = short?.text ?? (source.length > TEXT_MAX ? copyOf(text) : text);
    this.hadPasswordWord = short?.hadPasswordWord ?? false;
  }
}

function shorten(text: string, source: string): Shortened {
  const isCached = source.length <= EXAMINED_MAX;
  const known = isCached ? shortened.get(text) : undefined;
  if (known !== undefined) return known;
  const examined = text.slice(0, /^\s*insert\b/i.test(text) ? INSERT_EXAMINED_MAX : EXAMINED_MAX);
  const short = {
    text: copyOf(shortenStatement(hidePasswords(examined), TEXT_MAX)),
    hadPasswordWord: /\bpassword\b/i.test(examined),
  };
  if (isCached) shortened.set(text, short);
  return short;
}

/** A slice keeps its whole source alive. */
function copyOf(text: string): string {
  return Buffer.from(text).toString();
}
