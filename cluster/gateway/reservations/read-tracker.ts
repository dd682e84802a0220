/** Tracks what becomes of a block's reads, and reports it to the node's evidence (read-evidence.ts). */
import type { Key, Span } from '../../../base/span.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { StatementFacts } from '../../../base/kv/reservations.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Choice } from './policy.ts';
import type { ReadEvidence } from './read-evidence.ts';
import { appended } from '../../../base/short-list.ts';

/** Only the first reads of a transaction are tracked, and only the first keys and spans of each. */
const READS_MAX = threshold('read-tracker.READS_MAX', 256, 1);
const KEYS_MAX = threshold('read-tracker.KEYS_MAX', 256, 1);
const SPANS_MAX = threshold('read-tracker.SPANS_MAX', 16, 1);

/** The reads of one statement in one table. */
export interface TrackedRead {
  readonly statement: StatementFacts;
  readonly tableId: number;
  readonly site: string;
  keys: readonly Key[];
  spans: Span[] | undefined;
  /** What its first scan has asked for. */
  scan: { readonly span: Span; readonly filter: ReadFilter | undefined } | undefined;
  /** Null until the policy has been asked. */
  choice: Choice | undefined | null;
  /** False if the statement itself has locked or written rows of the table. */
  isPlain: boolean;
  /** Whether the transaction has written a row that it read, after the read or before it. */
  isWritten: boolean;
  wasWritten: boolean;
  /** True if a lookup of one key has found no row. */
  hasMissed: boolean;
  isReserved: boolean;
  hasWaited: boolean;
  /** True if the rows have changed during that wait, so that it has prevented a conflict. */
  hasMetConflict: boolean;
}

const NO_KEYS: readonly Key[] = [];

/** The lookups that find no row are a site of their own, because a block often inserts only then. */
export function siteOfMisses({ site }: TrackedRead): string {
  return `${site} missed`;
}

export class ReadTracker {
  reads: TrackedRead[] = [];

  /** Returns undefined if too many reads are tracked. */
  readOf(statement: StatementFacts, tableId: number): TrackedRead | undefined {
    const known = this.find(statement, tableId);
    if (known !== undefined || this.reads.length >= READS_MAX.value) return known;
    const read: TrackedRead = {
      statement,
      tableId,
      site: `${tableId} ${statement.identity}`,
      keys: NO_KEYS,
      spans: undefined,
      scan: undefined,
      choice: null,
      isPlain: true,
      isWritten: false,
      wasWritten: false,
      hasMissed: false,
      isReserved: false,
      hasWaited: false,
      hasMetConflict: false,
    };
    this.reads = appended(this.reads, read);
    return read;
  }

  find(
    statement: StatementFacts | undefined,
    tableId: number | undefined,
  ): TrackedRead | undefined {
    for (let i = this.reads.length - 1; i >= 0; i--) {
      const read = this.reads[i] as TrackedRead;
      if (read.statement === statement && read.tableId === tableId) return read;
    }
    return undefined;
  }

  noteKeys(read: TrackedRead, keys: readonly Key[]): void {
    const room = KEYS_MAX.value - read.keys.length;
    if (room > 0) read.keys = read.keys.concat(keys.length > room ? keys.slice(0, room) : keys);
  }

  noteSpan(read: TrackedRead, span: Span): void {
    const { spans } = read;
    const last = spans?.at(-1);
    if (spans === undefined) read.spans = [span];
    else if (last?.end === span.start)
      spans[spans.length - 1] = { start: last.start, end: span.end };
    else if (last?.start === span.end)
      spans[spans.length - 1] = { start: span.start, end: last.end };
    else if (spans.length < SPANS_MAX.value) spans.push(span);
  }

  /** Records that `statement` is about to write the key, or to lock it for that purpose. */
  noteWrite(statement: StatementFacts | undefined, tableId: number, key: Key): void {
    for (let i = 0; i < this.reads.length; i++) {
      const read = this.reads[i] as TrackedRead;
      if (read.tableId !== tableId) continue;
      if (read.statement === statement) read.isPlain = false;
      read.isWritten ||= read.keys.includes(key) || isInAny(read.spans, key);
    }
  }

  /** An aborted transaction reports only the reads that it has written, because it may not have reached the others. */
  report(evidence: ReadEvidence, hasWrites: boolean, isAborted: boolean): void {
    for (let i = 0; i < this.reads.length; i++) {
      const read = this.reads[i] as TrackedRead;
      const { site, isWritten, wasWritten, isPlain } = read;
      // A block that has waited for a change may have had nothing left to write.
      const isSpared = read.hasMetConflict && isOftenWritten(read);
      if (isWritten || wasWritten || !(isAborted || isSpared)) {
        const isFollowed = isWritten && isPlain;
        const isWriting = hasWrites || isAborted;
        evidence.noteRun(site, isWritten || wasWritten, isFollowed, isWriting);
        if (read.hasMissed) evidence.noteRun(siteOfMisses(read), isWritten, isFollowed, isWriting);
      }
      // Any other block without writes would have committed in spite of the change.
      if (isSpared || (read.hasMetConflict && hasWrites)) evidence.noteConflict(site);
    }
  }
}

function isInAny(spans: readonly Span[] | undefined, key: Key): boolean {
  if (spans !== undefined)
    for (const { start, end } of spans) if (start <= key && key < end) return true;
  return false;
}

function isOftenWritten({ choice }: TrackedRead): boolean {
  return choice?.mode === 'exclusive' && choice.reason !== 'new';
}
