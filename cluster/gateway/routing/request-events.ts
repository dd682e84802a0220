/** Turns range requests, their replies and their leaders' reports into the events of a trace. */
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Trace, TraceEvent } from '../../../base/trace.ts';
import type { Key } from '../../../base/span.ts';
import type { LeaderEvent, LeaderReport } from '../../protocol/bodies/traces.ts';
import type { RangeRequest, Unrouted } from '../../protocol/requests.ts';
import type { RangeReply, RefusedReply } from '../../protocol/replies.ts';

/** The events whose names differ from the kinds of their requests. */
const NAMES: Partial<Record<RangeRequest['kind'], string>> = {
  get: 'read',
  tryLock: 'optimistic lock',
  run: 'row program',
  vote: 'recovery',
  checkGrant: 'check locks',
  awaitCommit: 'await commit',
};

const REPLIES: Partial<Record<RangeReply['kind'], string>> = {
  moved: 'the range has split or merged',
  notLeader: 'not the leader',
  unavailable: 'unavailable',
  schemaMismatch: 'the schema has changed',
  tooOld: 'the snapshot is too old',
  lockRefused: 'lock not granted',
  lost: 'leadership was lost',
  prepared: 'prepared',
  committed: 'committed',
  aborted: 'aborted',
};

const REFUSALS: Record<RefusedReply['reason'], string> = {
  conflict: 'conflict',
  tableLock: 'a table is locked',
  lockLost: 'locks were lost',
  moved: 'the range has split or merged',
  unknown: 'the attempt is too old',
  stagedLost: 'staged writes were lost',
  splitDue: 'a split is due',
  reserved: 'a row is reserved',
  sealed: 'a read of a row is sealed',
  late: 'a read lease has ended',
  elsewhere: 'the row program must run at the gateway',
  needsBody: 'the leader has not cached the row program',
};

const LEADER_DETAILS: Partial<Record<LeaderEvent['name'], string>> = {
  sync: "the leader's log",
  replicate: 'synced by a majority, and applied',
  'commit wait': 'another transaction is committing',
  recovery: "resolves another transaction's prepare record",
};

export function traceRequest(
  trace: Trace,
  node: number,
  request: RangeRequest,
  detail: string,
): TraceEvent | undefined {
  const { kind, rangeId } = request;
  const name = kind === 'prepare' && request.onePhase ? 'commit' : (NAMES[kind] ?? kind);
  const tableId = traceTables(trace, request);
  return trace.add({ name, node, isRequest: true, rangeId, tableId, detail });
}

export function traceReply(
  trace: Trace,
  sent: TraceEvent,
  reply: RangeReply,
  report: LeaderReport | undefined,
): void {
  trace.finish(sent, describe(reply));
  const { node, rangeId, startMs, durationMs = 0 } = sent;
  // The request and the reply are assumed to travel equally long.
  const travelMs = report === undefined ? 0 : Math.max(0, durationMs - report.elapsedMs) / 2;
  for (const event of report?.events ?? []) {
    trace.add({
      name: event.name,
      startMs: startMs + travelMs + event.offsetMs,
      durationMs: event.durationMs,
      node,
      rangeId,
      detail: detailOf(event),
    });
  }
  if (report !== undefined && report.droppedCount > 0)
    trace.add({ name: 'truncated', node, rangeId, detail: 'the request had further waits' });
  const detail = sent.name === 'prepare' || sent.name === 'commit' ? voteOf(reply) : undefined;
  if (detail !== undefined)
    trace.add({ name: 'vote', startMs: startMs + durationMs - travelMs, node, rangeId, detail });
}

function detailOf({ name, blockers }: LeaderEvent): string | undefined {
  const names = (blockers ?? []).map(({ node, processId }) =>
    typeof processId === 'number' ? `session ${processId}` : `a transaction of node ${node}`,
  );
  return names.length === 0 ? LEADER_DETAILS[name] : `blocked by ${[...new Set(names)].join(', ')}`;
}

function voteOf({ kind }: RangeReply): string | undefined {
  if (kind === 'prepared' || kind === 'committed' || kind === 'early') return 'yes';
  return ['refused', 'aborted', 'schemaMismatch', 'moved'].includes(kind) ? 'no' : undefined;
}

function describe(reply: RangeReply): string {
  switch (reply.kind) {
    case 'early':
      return `${reply.reply.kind} once the gateway has synced`;
    case 'refused':
      return `refused: ${REFUSALS[reply.reason]}`;
    case 'revalidated':
      return reply.isUnchanged ? 'unchanged' : 'changed';
    case 'sealed':
      return reply.outcome;
    case 'vote':
      return reply.vote;
    default:
      return REPLIES[reply.kind] ?? 'ok';
  }
}

/** Notes all tables that a request uses, and returns the first. */
export function traceTables(trace: Trace, request: Unrouted): number | undefined {
  let first: number | undefined;
  for (const key of keysOf(request)) {
    const id = tableIdOf(key);
    trace.noteTable(id);
    first ??= id;
  }
  // Staged writes are not repeated in the prepare.
  if (request.kind === 'prepare')
    for (const { tableId } of request.planned) trace.noteTable(tableId);
  return first;
}

function keysOf(request: Unrouted): readonly Key[] {
  switch (request.kind) {
    case 'get':
      return request.keys;
    case 'lock':
      return [...request.keys, ...request.alsoRead];
    case 'reserve':
      return request.claims.map(({ span }) => span.start);
    case 'seal': {
      const { writes, keys, increments, reads, spans } = request.work;
      const written = [...writes, ...increments].map(({ key }) => key);
      return [...written, ...keys, ...[...spans, ...reads].map(({ start }) => start)];
    }
    case 'tryLock':
      return request.locks.map(({ key }) => key);
    case 'scan':
      return [request.span.start];
    case 'revalidate':
      return request.spans.map(({ start }) => start);
    case 'run':
      return [request.anchor];
    case 'prepare':
      return [
        ...[...request.writes, ...request.deferred].map(({ key }) => key),
        ...request.reads.map(({ start }) => start),
      ];
    default:
      return [];
  }
}
