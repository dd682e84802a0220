/**
 * Formats the requests, replies and log entries of transactions as readable text for the scripts in test/golden/txn. It
 * assumes tables like `stock (item text PRIMARY KEY, n int)`. A formatter returns undefined for a message that does not
 * concern rows, which keeps it out of the trace.
 *
 * A timestamp is written as `<number>`. `nameTimestamps` replaces these by short names once the script's whole output
 * is known.
 */
import type { RowClaim } from '../../cluster/protocol/reservations.ts';
import type { Command } from '../../cluster/replica/command.ts';
import type { TransferredLocks } from '../../cluster/replica/transferred-locks.ts';
import type {
  GetRequest,
  RangeRequest,
  ScanRequest,
  Write,
} from '../../cluster/protocol/requests.ts';
import type { RangeReply, RowsReply, ValuesReply } from '../../cluster/protocol/replies.ts';
import { unpacked } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { isExistenceCheck } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { tableIdOf } from '../../base/kv/keyspace.ts';
import { compileRowDecoder } from '../../sql/rowcodec/row-value.ts';
import type { Datum } from '../../sql/types/datum.ts';
import { INT4, TEXT } from '../../sql/types/sql-type.ts';

/** Decoders for the column after the key, which is an integer or a text. */
const decodeNumber = compileRowDecoder([{ id: 3, type: INT4 }], [0]);
const decodeText = compileRowDecoder([{ id: 3, type: TEXT }], [0]);
const TEXT_KIND = 5;
const SNAPSHOT_NOW = 0;

export function timeWord(ts: Timestamp): string {
  return `<${ts}>`;
}

/** Replaces the timestamps in a script by t1, t2 and so on, in ascending order. */
export function nameTimestamps(script: string): string {
  const shown = new Set([...script.matchAll(/<(\d+)>/g)].map(([, digits]) => Number(digits)));
  const names = new Map([...shown].sort((a, b) => a - b).map((ts, i) => [ts, `t${i + 1}`]));
  return script.replace(/<(\d+)>/g, (_, digits) => names.get(Number(digits)) ?? '');
}

/** Returns the `item` value of a row key, or undefined if the key has none. */
export function itemOf(key: Key): string | undefined {
  if (tableIdOf(key) === undefined) return undefined;
  return /\x80([a-z]*)\x01/.exec(key)?.[1];
}

/** Returns the text in a range's start key, which may be only a prefix of a row key. */
export function splitWord(start: Key): string {
  return /\x80([a-z]*)/.exec(start)?.[1] ?? '';
}

function rowWord(key: Key, value: Uint8Array | null | undefined): string {
  const item = itemOf(key) ?? '';
  if (value === null || value === undefined) return `no ${item}`;
  // The value of an index entry is a primary key, which does not begin with the row format version.
  if (value[0] !== 1) return `an index entry of ${item}`;
  const row: Datum[] = [];
  // The kind bits of the first stored column tell whether it is a short text (see sql/rowcodec/row-value.ts).
  const isText = ((value[1] ?? 0) & 7) === TEXT_KIND;
  (isText ? decodeText : decodeNumber)(value, row);
  return `${item} = ${isText ? (row[0] as string) : Number(row[0])}`;
}

function list(words: readonly (string | undefined)[]): string {
  return words.filter((word) => word !== undefined && word !== '').join(', ');
}

const writeWords = (writes: readonly Write[]): string =>
  list(writes.filter(({ key }) => isRow(key)).map(({ key, value }) => rowWord(key, value)));

/** Returns true for a row key, and false for other keys such as schema fences. */
function isRow(key: Key): boolean {
  return itemOf(key) !== undefined && key.endsWith('\x01\x01');
}

function readWords(reads: readonly Span[], range: Span): string {
  return list(
    reads.map((read) => {
      const { start, end } = read;
      if (isRow(start))
        return isExistenceCheck(read) ? `the existence of ${itemOf(start)}` : itemOf(start);
      // A single key that is not a row is a schema fence, which is not shown.
      return end === `${start}\0` ? undefined : spanWords(read, range);
    }),
  );
}

/** Formats a span, omitting a bound that is also the bound of the range or table. */
function spanWords({ start, end }: Span, range: Span): string {
  const from = start === range.start ? '' : splitWord(start);
  const to = end === range.end ? '' : splitWord(end);
  return from === '' && to === '' ? 'all rows' : `rows ${from}..${to}`;
}

const endWord = (commitTs: Timestamp): string =>
  commitTs === 0 ? 'aborted' : `committed at ${timeWord(commitTs)}`;

/** Formats a read's timestamp. A transaction's first read has none yet, so its reply shows the snapshot instead. */
function atWord({ ts, openedBy }: GetRequest | ScanRequest): string {
  if (openedBy !== undefined) return '';
  return ts === SNAPSHOT_NOW ? ' now' : ` at ${timeWord(ts)}`;
}

const openedWord = ({ openedAt }: ValuesReply | RowsReply): string =>
  openedAt === undefined ? '' : `; snapshot ${timeWord(openedAt)}`;

/** Formats a request to `range`. `subject` is the phrase that refers to the request's transaction. */
export function requestWords(
  request: RangeRequest,
  subject: string,
  range: Span,
): string | undefined {
  switch (request.kind) {
    case 'get':
      return request.keys.some(isRow)
        ? `read ${list(request.keys.map(itemOf))}${atWord(request)}`
        : undefined;
    case 'scan':
      return tableIdOf(request.span.start) === undefined
        ? undefined
        : `read ${spanWords(request.span, range)}${atWord(request)}`;
    case 'lock':
      return request.keys.some(isRow) ? `lock ${list(request.keys.map(itemOf))}` : undefined;
    case 'tryLock':
      return `lock ${list(request.locks.map(({ key }) => itemOf(key)))} if free`;
    case 'revalidate':
      return `is ${readWords(request.spans, range)} unchanged from ${timeWord(request.fromTs)} to ${timeWord(request.toTs)}?`;
    case 'prepare': {
      const deferred = request.deferred.map(({ key }) => `the UPDATE of ${itemOf(key) ?? ''}`);
      const reads = readWords(request.reads, range);
      const written = list([writeWords(request.writes), ...deferred]);
      if (written === '' && reads === '') return undefined;
      const what = [request.onePhase ? 'commit' : 'prepare', written].join(' ').trimEnd();
      return reads === ''
        ? what
        : `${what}, unless ${reads} changed after ${timeWord(request.readTs)}`;
    }
    case 'run':
      return request.after === undefined
        ? 'run the statement and commit it'
        : 'run the next statement and commit it, if the previous one was proposed';
    case 'resolve':
      return `${subject} is ${endWord(request.commitTs)}`;
    case 'vote':
      return `what is the status of ${subject}?`;
    case 'recordReads':
      return 'record the reads of the range';
    case 'awaitCommit':
      return 'wait for the commit in the way';
    case 'checkGrant':
      return 'are the locks still held?';
    case 'split':
      return `split at ${splitWord(request.at)}`;
    case 'transfer':
      return `transfer leadership to node ${request.to}`;
    case 'release':
      return 'unlock all';
    case 'unlock':
      return `unlock ${list(request.keys.map(itemOf))}`;
    case 'reserve':
      return request.claims.map(claimWords).join(', ') || 'give up the reservations';
    case 'seal':
      return request.isCommit ? 'wait for seals' : 'seal';
    case 'unseal':
    case 'idle':
    case 'progress':
    case 'stage':
    case 'forget':
    case 'blockers':
    case 'readLease':
    case 'largeValues':
    case 'describe':
      return undefined;
  }
}

/** Formats the reply to a request that `requestWords` has formatted. */
export function replyWords(request: RangeRequest, reply: RangeReply): string | undefined {
  switch (reply.kind) {
    case 'values':
      return request.kind === 'get'
        ? list(request.keys.map((key, i) => rowWord(key, reply.values[i]))) + openedWord(reply)
        : undefined;
    case 'rows':
      return list(reply.rows.map(({ key, value }) => rowWord(key, value))) + openedWord(reply);
    case 'packed':
      return list(reply.parts.flatMap(unpacked).map(({ key, value }) => rowWord(key, value)));
    case 'locked': {
      if (request.kind !== 'lock') return 'locked';
      const rows = list(request.keys.map((key, i) => rowWord(key, reply.rows[i]?.value)));
      const isNew = request.isOpening ? reply.isGather : reply.newestTs > request.readTs;
      return `${rows}, locked${isNew ? `; snapshot ${timeWord(reply.hlc)}` : ''}`;
    }
    case 'lockRefused':
      return `lock refused: ${reply.reason}`;
    case 'reserved':
      return 'reserved';
    case 'sealed':
      return reply.outcome;
    case 'revalidated':
      return reply.isUnchanged ? 'yes' : 'no';
    case 'prepared':
      return `prepared at ${timeWord(reply.ts)}`;
    case 'committed':
      return request.kind === 'resolve' ? undefined : `committed at ${timeWord(reply.ts)}`;
    case 'early':
      return `${replyWords(request, reply.reply) ?? ''}, once the gateway has synced the entry`;
    case 'aborted':
      return request.kind === 'resolve' ? undefined : 'aborted';
    case 'vote':
      return reply.vote === 'prepared' || reply.vote === 'committed'
        ? `${reply.vote} at ${timeWord(reply.ts)}`
        : reply.vote;
    case 'refused':
      return `refused: ${REASONS[reply.reason]}`;
    case 'moved':
      return 'the keys have moved to another range';
    case 'notLeader':
      return 'not the leader';
    case 'unavailable':
      return 'unavailable';
    case 'schemaMismatch':
      return 'the schema has changed';
    case 'tooOld':
      return 'the snapshot is too old';
    case 'lost':
      return 'leadership was lost before the entry was applied';
    case 'done':
      return request.kind === 'checkGrant' ? 'yes' : undefined;
    case 'blockers':
    case 'readLease':
    case 'described':
      return undefined;
  }
}

const REASONS = {
  conflict: 'serialization conflict',
  tableLock: 'a table is locked',
  lockLost: 'the lock was lost',
  reserved: 'a row is reserved',
  sealed: 'a read is sealed',
  late: 'a read lease has ended',
  moved: 'the keys have moved to another range',
  unknown: 'the attempt is too old',
  splitDue: 'the range is about to split',
  stagedLost: 'a staged part was lost',
  elsewhere: 'run the statement at the gateway',
  needsBody: "send the program's body",
} as const;

/**
 * Formats a log entry. `nameOf` returns the client that owns a transaction or attempt id, or undefined if it is not a
 * client of the script.
 */
export function entryWords(
  command: Command,
  range: Span,
  nameOf: (id: string) => string | undefined,
): string | undefined {
  switch (command.kind) {
    case 'commit': {
      const writes = writeWords(command.writes);
      const name = nameOf(command.attemptId);
      return writes === '' || name === undefined
        ? undefined
        : `${name}'s commit at ${timeWord(command.ts)}: ${writes}`;
    }
    case 'prepare': {
      const { attemptId, ts, writes, reads, lockedKeys } = command;
      const parts = [
        writeWords(writes),
        prefixed('has read ', readWords(reads, range)),
        prefixed('has locked ', list(lockedKeys.map(itemOf))),
      ].filter((part) => part !== '');
      return `${nameOf(attemptId) ?? ''}'s prepare at ${timeWord(ts)}: ${parts.join('; ')}`;
    }
    case 'resolve': {
      const name = nameOf(command.attemptId);
      return name === undefined ? undefined : `${name}'s outcome: ${endWord(command.commitTs)}`;
    }
    case 'handover':
      return `the leadership transfer${withLocks(command.locks, nameOf)}`;
    case 'split':
      return `the split at ${splitWord(command.at)}${withLocks(command.locks, nameOf)}`;
    case 'noop':
    case 'ceiling':
    case 'stage':
    case 'forget':
    case 'collect':
    case 'replicas':
    case 'mergeStep':
    case 'merge':
      return undefined;
  }
}

function withLocks(locks: TransferredLocks, nameOf: (id: string) => string | undefined): string {
  return prefixed(
    ', with ',
    list(
      locks.held.map(({ txnId, keys }) => {
        const items = list(keys.map(([key]) => itemOf(key)));
        return items === '' ? '' : `${nameOf(txnId) ?? ''}'s lock on ${items}`;
      }),
    ),
  );
}

const prefixed = (prefix: string, text: string): string => (text === '' ? '' : prefix + text);

function claimWords({ mode, keys }: RowClaim): string {
  const rows = keys.length === 0 ? 'the scanned rows' : list(keys.map(itemOf));
  return mode === 'write' ? `wait for the reservations of ${rows}` : `reserve ${rows} (${mode})`;
}
