/**
 * Binary encoding of range requests. Requests on the hot path of transactions (reads, locks, prepare, resolve) have a
 * hand-written encoding. The rest use MessagePack after the tag `OTHER`.
 */
import { assert } from '../../base/assert.ts';
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type AttemptId, type NodeId, type TxnId, NODE_ID_MAX, nodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import { msgpack } from '../transport/body-codec.ts';
import {
  oneOf,
  readNewFences,
  readGrant,
  readTs,
  readWrites,
  writeNewFences,
  writeGrant,
  writeRoute,
  writeWrites,
} from './codec-parts.ts';
import { hasFilters, readFilters, writeFilters } from './filter-codec.ts';
import type {
  DeferredProgram,
  GetRequest,
  LockRequest,
  PrepareRequest,
  PresumedPart,
  RangeRequest,
  RecordReadsRequest,
  ReleaseRequest,
  ResolveRequest,
  RevalidateRequest,
  RowLock,
  RunRequest,
  ScanRequest,
} from './requests.ts';
import { readReservation, writeReservation } from './reservations.ts';
import {
  readList,
  writeKeys,
  readKeys,
  writeSpans,
  readSpans,
  writeSpan,
  readSpan,
  writeNumbers,
  readNumbers,
  writeFences,
  readFences,
} from '../../base/kv/field-codec.ts';

const OTHER_CODEC = msgpack<unknown>();

const OTHER = 0;
const GET = 1;
const LOCK = 2;
const PREPARE = 3;
const RELEASE = 4;
const RUN = 5;
const SCAN = 6;
const REVALIDATE = 7;
const RESOLVE = 8;
const GET_VERSIONED = 9;
const PREPARE_EARLY = 22;
/** Precedes a prepare that has `notAfter`. */
const NOT_AFTER = 23;
/** Precedes a prepare that has `presumed`. */
const PRESUMED = 30;
/** Precedes a prepare that has `optimisticLocks`. */
const OPTIMISTIC_LOCKS = 20;
const TRY_LOCK = 21;

/** Scan modes. */
const FORWARD = 0;
const REVERSE = 1;
const FORWARD_PACKED = 2;

const STRENGTHS: readonly LockStrength[] = ['update', 'share', 'no key update', 'key share'];
const WAITS: readonly LockRequest['wait'][] = ['block', 'nowait', 'skip'];

/**
 * Wire names of renamed fields. MessagePack includes field names, so they must stay stable when the code renames a
 * field.
 */
const SENT_NAMES: ReadonlyMap<string, string> = new Map([
  ['attemptId', 'txnId'],
  ['txnId', 'lockId'],
  ['epoch', 'stay'],
]);
const READ_NAMES = new Map(Array.from(SENT_NAMES, ([here, sent]) => [sent, here]));

/** `recordReads` travels as a request to unlock nothing, which version 4 accepts. */
const AS_UNLOCK = { kind: 'unlock', keys: [], weakened: [], fences: [] };

function renamed(body: unknown, names: ReadonlyMap<string, string>): unknown {
  if (typeof body !== 'object' || body === null) return body;
  if (Array.isArray(body) || body instanceof Uint8Array) return body;
  const fields = Object.entries(body).map(([name, value]: [string, unknown]) => {
    return [names.get(name) ?? name, renamed(value, names)];
  });
  return Object.fromEntries(fields);
}

export function writeRequest(out: ByteWriter, request: RangeRequest): void {
  if (request.kind === 'prepare' && request.notAfter !== undefined) {
    out.u8(NOT_AFTER);
    out.f64(request.notAfter);
  }
  if (request.kind === 'prepare' && request.optimisticLocks !== undefined) {
    out.u8(OPTIMISTIC_LOCKS);
    writeRowLocks(out, request.optimisticLocks);
  }
  switch (request.kind) {
    case 'get':
      out.u8(request.isVersioned === true ? GET_VERSIONED : GET);
      writeRoute(out, request);
      out.f64(request.ts);
      writeKeys(out, request.keys);
      writeFences(out, request.fences);
      writeOpenedBy(out, request);
      return;
    case 'lock':
      out.u8(LOCK);
      writeRoute(out, request);
      writeLock(out, request);
      return;
    case 'tryLock':
      out.u8(TRY_LOCK);
      writeRoute(out, request);
      out.key(request.txnId);
      writeRowLocks(out, request.locks);
      out.u8(request.isAwaited ? 1 : 0);
      return;
    case 'prepare':
      if (request.presumed !== undefined) {
        out.u8(PRESUMED);
        writePresumed(out, request.presumed);
      }
      out.u8(request.acceptsEarlyReply === true ? PREPARE_EARLY : PREPARE);
      // Version 4 may ignore `commitAt`. No range has generation 0, so it refuses the request instead.
      writeRoute(out, request.commitAt === undefined ? request : { ...request, generation: 0 });
      writePrepare(out, request);
      return;
    case 'run':
      out.u8(RUN);
      writeRoute(out, request);
      writeRun(out, request);
      return;
    case 'release':
      out.u8(RELEASE);
      writeRoute(out, request);
      out.key(request.txnId);
      return;
    case 'scan':
      out.u8(SCAN);
      writeRoute(out, request);
      writeScan(out, request);
      return;
    case 'revalidate':
      out.u8(REVALIDATE);
      writeRoute(out, request);
      writeSpans(out, request.spans);
      out.f64(request.fromTs);
      out.f64(request.toTs);
      if (!hasFilters(request.spans)) return;
      writeFilters(out, request.spans);
      if (request.looksBack === true) out.u8(1);
      return;
    case 'resolve':
      out.u8(RESOLVE);
      writeRoute(out, request);
      out.key(request.attemptId);
      out.key(request.anchor);
      writeSpan(out, request.span);
      out.f64(request.commitTs);
      return;
    case 'recordReads':
      out.u8(OTHER);
      OTHER_CODEC.write(out, renamed({ ...request, ...AS_UNLOCK }, SENT_NAMES));
      return;
    default:
      out.u8(OTHER);
      OTHER_CODEC.write(out, renamed(request, SENT_NAMES));
  }
}

function readNotAfter(reader: ByteReader): PrepareRequest {
  const notAfter = readTs(reader);
  const request = readRequest(reader);
  if (request.kind !== 'prepare') throw new ByteDecodeError('only a prepare has a last timestamp');
  return { ...request, notAfter };
}

function readOther(reader: ByteReader): RangeRequest {
  const request = renamed(OTHER_CODEC.read(reader), READ_NAMES) as RangeRequest;
  if (request.kind !== 'unlock' || !('readTs' in request)) return request;
  const {
    rangeId,
    generation,
    txnId,
    spans,
    readTs: ts,
  } = request as unknown as RecordReadsRequest;
  return { kind: 'recordReads', rangeId, generation, txnId, spans, readTs: ts };
}

export function readRequest(reader: ByteReader): RangeRequest {
  const tag = reader.u8();
  if (tag === OTHER) return readOther(reader);
  if (tag === NOT_AFTER) return readNotAfter(reader);
  if (tag === PRESUMED) {
    const presumed = readPresumed(reader);
    return Object.assign(readRequest(reader), { presumed });
  }
  if (tag === OPTIMISTIC_LOCKS) return readOptimisticPrepare(reader);
  const rangeId = reader.varint();
  const generation = reader.varint();
  switch (tag) {
    case GET:
    case GET_VERSIONED: {
      const ts = readTs(reader);
      const keys = readKeys(reader);
      const fences = readFences(reader);
      const opener = readOpener(reader);
      const reservation = readReservation(reader);
      const isVersioned = tag === GET_VERSIONED || undefined;
      return {
        kind: 'get',
        rangeId,
        generation,
        ts,
        keys,
        fences,
        openedBy: opener === EARLY ? undefined : opener,
        isEarly: opener === EARLY || undefined,
        reservation,
        isVersioned,
      };
    }
    case LOCK:
      return readLock(reader, rangeId, generation);
    case TRY_LOCK: {
      const txnId = reader.key() as string as TxnId;
      const locks = readList(reader, readRowLock);
      return { kind: 'tryLock', rangeId, generation, txnId, locks, isAwaited: reader.u8() === 1 };
    }
    case PREPARE:
    case PREPARE_EARLY:
      return readPrepare(reader, rangeId, generation, tag === PREPARE_EARLY || undefined);
    case RUN:
      return readRun(reader, rangeId, generation);
    case RELEASE: {
      const txnId = reader.key() as string as TxnId;
      return { kind: 'release', rangeId, generation, txnId } satisfies ReleaseRequest;
    }
    case SCAN:
      return readScan(reader, rangeId, generation);
    case REVALIDATE: {
      const spans = readSpans(reader);
      const fromTs = readTs(reader);
      const toTs = readTs(reader);
      const body: RevalidateRequest = {
        kind: 'revalidate',
        rangeId,
        generation,
        spans: reader.remaining === 0 ? spans : readFilters(reader, spans),
        fromTs,
        toTs,
        looksBack: reader.remaining === 0 ? undefined : reader.u8() === 1,
      };
      return body;
    }
    case RESOLVE:
      return readResolve(reader, rangeId, generation);
    default:
      throw new ByteDecodeError(`unknown request tag ${tag}`);
  }
}

const NEEDS_GATHER = 1;
const HAS_TICKET = 2;

function writePresumed(out: ByteWriter, { needsGather, ticket, unused }: PresumedPart): void {
  out.u8((needsGather ? NEEDS_GATHER : 0) | (ticket === undefined ? 0 : HAS_TICKET));
  if (ticket !== undefined) out.f64(ticket);
  writeKeys(out, unused);
}

function readPresumed(reader: ByteReader): PresumedPart {
  const flags = reader.u8();
  const ticket = (flags & HAS_TICKET) === 0 ? undefined : reader.f64();
  return { needsGather: (flags & NEEDS_GATHER) !== 0, ticket, unused: readKeys(reader) };
}

function writeScan(out: ByteWriter, request: ScanRequest): void {
  writeSpan(out, request.span);
  out.f64(request.ts);
  out.u8(request.reverse ? REVERSE : request.isPacked === true ? FORWARD_PACKED : FORWARD);
  out.varint(request.limitRows);
  out.varint(request.limitBytes);
  writeFences(out, request.fences);
  writeOpenedBy(out, request);
}

function readScan(
  reader: ByteReader,
  rangeId: number,
  generation: number,
): Required<Omit<ScanRequest, 'decodedOf'>> {
  const span = readSpan(reader);
  const ts = readTs(reader);
  const way = reader.u8();
  const limitRows = reader.varint();
  const limitBytes = reader.varint();
  const fences = readFences(reader);
  const opener = readOpener(reader);
  return {
    kind: 'scan',
    rangeId,
    generation,
    span,
    ts,
    reverse: way === REVERSE,
    isPacked: way === FORWARD_PACKED,
    limitRows,
    limitBytes,
    fences,
    openedBy: opener === EARLY ? undefined : opener,
    isEarly: opener === EARLY || undefined,
    reservation: readReservation(reader),
  };
}

/** Takes the place of the node id of `openedBy` in a request with `isEarly`. */
const EARLY = 0;

/** These optional fields come last. */
function writeOpenedBy(out: ByteWriter, request: GetRequest | ScanRequest): void {
  const { openedBy, isEarly, reservation } = request;
  if (openedBy === undefined && isEarly !== true) return;
  out.varint(openedBy ?? EARLY);
  if (reservation !== undefined) writeReservation(out, reservation);
}

function readOpener(reader: ByteReader): NodeId | typeof EARLY | undefined {
  if (reader.remaining === 0) return undefined;
  const id = reader.varint();
  if (id > NODE_ID_MAX) throw new ByteDecodeError('node id out of range');
  return id === EARLY ? EARLY : nodeId(id);
}

function readResolve(reader: ByteReader, rangeId: number, generation: number): ResolveRequest {
  return {
    kind: 'resolve',
    rangeId,
    generation,
    attemptId: reader.key() as string as AttemptId,
    anchor: reader.key(),
    span: readSpan(reader),
    commitTs: readTs(reader),
  };
}

const IN_SPANS = 1;
const AHEAD = 2;
const SKIPS_VALUES = 4;

function writeLock(out: ByteWriter, request: LockRequest): void {
  out.key(request.txnId);
  writeKeys(out, request.keys);
  out.u8(STRENGTHS.indexOf(request.strength));
  out.u8(WAITS.indexOf(request.wait));
  out.varint(request.limitRows);
  out.u8(request.isOpening ? 1 : 0);
  out.varint(Math.ceil(request.timeoutMs));
  out.f64(request.readTs);
  writeSpans(out, request.revalidate);
  writeFences(out, request.fences);
  writeNumbers(out, request.fenceLocks);
  writeKeys(out, request.alsoRead);
  // These optional fields come last.
  const isFiltered = hasFilters(request.revalidate);
  const flags =
    (request.inSpans === true ? IN_SPANS : 0) |
    (request.isAhead === true ? AHEAD : 0) |
    (request.skipsValues === true ? SKIPS_VALUES : 0);
  if (flags !== 0 || isFiltered) out.u8(flags);
  if (isFiltered) writeFilters(out, request.revalidate);
}

function readLock(reader: ByteReader, rangeId: number, generation: number): LockRequest {
  const request: Required<LockRequest> = {
    kind: 'lock',
    rangeId,
    generation,
    txnId: reader.key() as string as TxnId,
    keys: readKeys(reader),
    strength: oneOf(STRENGTHS, reader.u8()),
    wait: oneOf(WAITS, reader.u8()),
    limitRows: reader.varint(),
    isOpening: reader.u8() === 1,
    timeoutMs: reader.varint(),
    readTs: readTs(reader),
    revalidate: readSpans(reader),
    fences: readFences(reader),
    fenceLocks: readNumbers(reader),
    alsoRead: readKeys(reader),
    inSpans: undefined,
    isAhead: undefined,
    skipsValues: undefined,
  };
  if (reader.remaining === 0) return request;
  const flags = reader.u8();
  return {
    ...request,
    inSpans: (flags & IN_SPANS) !== 0,
    isAhead: (flags & AHEAD) !== 0 || undefined,
    skipsValues: (flags & SKIPS_VALUES) !== 0 || undefined,
    revalidate:
      reader.remaining === 0 ? request.revalidate : readFilters(reader, request.revalidate),
  };
}

function writeRowLocks(out: ByteWriter, locks: readonly RowLock[]): void {
  out.varint(locks.length);
  for (const { key, strength } of locks) {
    out.key(key);
    out.u8(STRENGTHS.indexOf(strength));
  }
}

function readRowLock(reader: ByteReader): RowLock {
  return { key: reader.key(), strength: oneOf(STRENGTHS, reader.u8()) };
}

function readOptimisticPrepare(reader: ByteReader): PrepareRequest {
  const optimisticLocks = readList(reader, readRowLock);
  const request = readRequest(reader);
  if (request.kind !== 'prepare') throw new ByteDecodeError('optimistic locks without a prepare');
  return Object.assign(request, { optimisticLocks });
}

const ONE_PHASE = 1;
const FIRST_SEND = 2;
const HAS_GRANT = 4;
const HAS_PARTICIPANTS = 8;
const HAS_DEFERRED = 16;
/** Additional lock grants follow at the end of the request. */
const HAS_MORE_GRANTS = 32;
/** The filters of the reads follow the additional grants. */
const HAS_FILTERS = 64;
/** `commitAt`, or 0, and the generation follow the filters. */
const MAY_BACKDATE = 128;

function writePrepare(out: ByteWriter, request: PrepareRequest): void {
  const { grants, participants } = request;
  const [grant] = grants;
  const isFiltered = hasFilters(request.reads);
  out.u8(
    (request.onePhase ? ONE_PHASE : 0) |
      (request.isFirstSend ? FIRST_SEND : 0) |
      (grant === undefined ? 0 : HAS_GRANT) |
      (grants.length > 1 ? HAS_MORE_GRANTS : 0) |
      (isFiltered ? HAS_FILTERS : 0) |
      (request.mayBackdate === true ? MAY_BACKDATE : 0) |
      (participants === undefined ? 0 : HAS_PARTICIPANTS) |
      (request.deferred.length === 0 ? 0 : HAS_DEFERRED),
  );
  out.key(request.attemptId);
  out.key(request.txnId);
  out.f64(request.readTs);
  writeSpans(out, request.reads);
  writeNumbers(out, request.fences);
  writeFences(out, request.planned);
  writeWrites(out, request.writes);
  if (request.deferred.length > 0) writeDeferred(out, request.deferred);
  writeNewFences(out, request.fenceWrites);
  writeKeys(out, request.lockedKeys);
  if (grant !== undefined) writeGrant(out, grant);
  out.varint(request.stagedParts);
  out.key(request.anchor);
  if (participants !== undefined) writeSpans(out, participants);
  writeSpan(out, request.span);
  if (grants.length > 1) {
    out.varint(grants.length - 1);
    for (const more of grants.slice(1)) writeGrant(out, more);
  }
  if (isFiltered) writeFilters(out, request.reads);
  if (request.mayBackdate !== true) return;
  out.f64(request.commitAt ?? 0);
  out.varint(request.generation);
}

function readPrepare(
  reader: ByteReader,
  rangeId: number,
  generation: number,
  acceptsEarlyReply: true | undefined,
): PrepareRequest {
  const flags = reader.u8();
  // The request is completed in place, because each copy with added fields would get a new hidden class.
  const request: { -readonly [Field in keyof PrepareRequest]: PrepareRequest[Field] } = {
    kind: 'prepare',
    rangeId,
    generation,
    onePhase: (flags & ONE_PHASE) !== 0,
    isFirstSend: (flags & FIRST_SEND) !== 0,
    attemptId: reader.key() as string as AttemptId,
    txnId: reader.key() as string as TxnId,
    readTs: readTs(reader),
    reads: readSpans(reader),
    fences: readNumbers(reader),
    planned: readFences(reader),
    writes: readWrites(reader),
    deferred: (flags & HAS_DEFERRED) === 0 ? [] : readList(reader, readDeferred),
    fenceWrites: readNewFences(reader),
    lockedKeys: readKeys(reader),
    grants: (flags & HAS_GRANT) === 0 ? [] : [readGrant(reader)],
    stagedParts: reader.varint(),
    anchor: reader.key(),
    participants: (flags & HAS_PARTICIPANTS) === 0 ? undefined : readSpans(reader),
    span: readSpan(reader),
    acceptsEarlyReply,
  };
  if ((flags & HAS_MORE_GRANTS) !== 0)
    request.grants = [...request.grants, ...readList(reader, readGrant)];
  if ((flags & HAS_FILTERS) !== 0) request.reads = readFilters(reader, request.reads);
  if ((flags & MAY_BACKDATE) === 0) return request;
  const ts = readTs(reader);
  request.mayBackdate = true;
  request.commitAt = ts === 0 ? undefined : ts;
  request.generation = reader.varint();
  return request;
}

function writeDeferred(out: ByteWriter, deferred: readonly DeferredProgram[]): void {
  out.varint(deferred.length);
  for (const { key, bytes } of deferred) {
    out.key(key);
    out.bytes(bytes);
  }
}

function readDeferred(reader: ByteReader): DeferredProgram {
  return { key: reader.key(), run: undefined, bytes: reader.bytes() };
}

/** Sent instead of an attempt id when the request has no predecessor (`after`). */
const NOTHING_BEFORE = '' as Key;

function writeRun(out: ByteWriter, request: RunRequest): void {
  const { program } = request;
  assert('bytes' in program, 'cannot send a row program that is not encoded');
  out.key(request.attemptId);
  out.key(request.after ?? NOTHING_BEFORE);
  out.key(request.anchor);
  out.f64(request.readTs);
  out.varint(Math.ceil(request.timeoutMs));
  out.bytes(program.bytes);
  out.u8(request.acceptsEarlyReply === true ? 1 : 0);
  if (request.ticket !== undefined) out.f64(request.ticket);
}

function readRun(reader: ByteReader, rangeId: number, generation: number): RunRequest {
  const id = reader.key();
  const after = reader.key();
  return {
    kind: 'run',
    rangeId,
    generation,
    attemptId: id as string as AttemptId,
    after: after === NOTHING_BEFORE ? undefined : (after as string as AttemptId),
    txnId: id as string as TxnId,
    anchor: reader.key(),
    readTs: readTs(reader),
    timeoutMs: reader.varint(),
    program: { bytes: reader.bytes() },
    acceptsEarlyReply: reader.u8() === 1 || undefined,
    ticket: reader.remaining === 0 ? undefined : reader.f64(),
  };
}
