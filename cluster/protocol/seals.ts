/** What gateways and leaders must agree on about seals (TXN-63). */
import type { TxnId } from '../../base/ids.ts';
import { readFences, readNumbers, writeFences, writeNumbers } from '../../base/kv/field-codec.ts';
import { tableSpan } from '../../base/kv/keyspace.ts';
import type { NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import { type FilteredRead, filteredWithin } from '../../base/kv/read-filter.ts';
import {
  type Key,
  type Span,
  intersectSpans,
  spanContains,
  spansOverlap,
} from '../../base/span.ts';
import { readNewFences, readWrites, writeNewFences, writeWrites } from './codec-parts.ts';
import { BOOL, BYTES, KEY, KEYS, TXN_ID, UINT, list, record } from './fields.ts';
import { READS } from './filter-codec.ts';
import type { Write } from './requests.ts';

/** Covers the writes to one index that a large transaction does not list. */
export interface WrittenSpan extends Span {
  readonly hasDeletions: boolean;
}

/** A deferred update of a counter. Its row before and after a trial run shows which columns it changes. */
export interface Increment {
  readonly key: Key;
  readonly before: Uint8Array;
  readonly after: Uint8Array;
}

/** What a transaction depends on. The fields mean the same as in `PrepareRequest`. */
interface Claims {
  readonly reads: readonly FilteredRead[];
  readonly fences: readonly number[];
  readonly wholeRows: readonly number[];
}

/** What a transaction is going to commit. */
interface Intents {
  readonly planned: readonly TableFence[];
  readonly writes: readonly Write[];
  /** Keys that get a value which is not sent. */
  readonly keys: readonly Key[];
  /** Unless this list is empty, it replaces the transaction's earlier spans in the range. */
  readonly spans: readonly WrittenSpan[];
  readonly increments: readonly Increment[];
  readonly fenceWrites: readonly NewFence[];
}

/** What a transaction has done since its last seal. */
export type SealedWork = Claims & Intents;

export const NO_CLAIMS: Claims = { reads: [], fences: [], wholeRows: [] };
export const NO_INTENTS: Intents = {
  planned: [],
  writes: [],
  keys: [],
  spans: [],
  increments: [],
  fenceWrites: [],
};

/** A granted seal, as one leader passes it to the next. */
export interface HeldSeal {
  readonly txnId: TxnId;
  /** The transaction numbers its seals, so that it can release some of them. */
  readonly step: number;
  /** True if the transaction is committing. No reader may then go before it. */
  readonly isCommit: boolean;
  readonly work: SealedWork;
}

/** The `harm` with which a wait for seals is reported. It follows all those of reservations. */
export const SEAL_WAIT = 100;

const TABLE_IDS = { write: writeNumbers, read: readNumbers };

export const SEALED_WORK = record<SealedWork>({
  reads: READS,
  fences: TABLE_IDS,
  wholeRows: TABLE_IDS,
  planned: { write: writeFences, read: readFences },
  writes: { write: writeWrites, read: readWrites },
  keys: KEYS,
  spans: list(record<WrittenSpan>({ start: KEY, end: KEY, hasDeletions: BOOL })),
  increments: list(record<Increment>({ key: KEY, before: BYTES, after: BYTES })),
  fenceWrites: { write: writeNewFences, read: readNewFences },
});

/** This encoding is stored in Raft log entries. */
export const HELD_SEALS = list(
  record<HeldSeal>({ txnId: TXN_ID, step: UINT, isCommit: BOOL, work: SEALED_WORK }),
);

/** Returns the part of the work that concerns a range. */
export function workWithin(work: SealedWork, range: Span): SealedWork {
  const hasTable = (tableId: number): boolean => spansOverlap(tableSpan(tableId), range);
  return {
    reads: work.reads.flatMap((read) => filteredWithin(read, range) ?? []),
    fences: work.fences.filter(hasTable),
    wholeRows: work.wholeRows.filter(hasTable),
    planned: work.planned.filter(({ tableId }) => hasTable(tableId)),
    writes: work.writes.filter(({ key }) => spanContains(range, key)),
    keys: work.keys.filter((key) => spanContains(range, key)),
    spans: work.spans.flatMap((span) => {
      const part = intersectSpans(span, range);
      return part === undefined ? [] : { ...part, hasDeletions: span.hasDeletions };
    }),
    increments: work.increments.filter(({ key }) => spanContains(range, key)),
    fenceWrites: work.fenceWrites.filter(({ tableId }) => hasTable(tableId)),
  };
}

export function isEmptyWork(work: SealedWork): boolean {
  return Object.values(work).every((items: readonly unknown[]) => items.length === 0);
}
