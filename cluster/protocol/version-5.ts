/**
 * The range requests and replies of version 5. A node sends them until the upgrade is finalized, and always accepts both
 * formats. Once `OLDEST_PEER_VERSION` is 6, delete this file and `deadlockRelay`, and use `MESSAGES` in place of
 * `rangeMessages`.
 *
 * Frequent kinds have a tag and a layout. The others follow the tag 0 as MessagePack, some fields under other names.
 */
import type { ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError, ByteReader } from '../../base/bytes.ts';
import type { FilteredRead } from '../../base/kv/read-filter.ts';
import { SINCE } from '../../base/version.ts';
import type { BodyCodec } from '../transport/body-codec.ts';
import { listOf, msgpack } from '../transport/body-codec.ts';
import type { PeerCall, PeerMessage } from '../transport/peer-message.ts';
import type { Field, Union } from './fields.ts';
import {
  BOOL,
  BYTES,
  FLOAT,
  KEY,
  KEYS,
  MILLISECONDS,
  NODE,
  SPAN,
  SPANS,
  TEXT,
  TS,
  UINT,
  VALUE,
  choice,
  list,
  optional,
} from './fields.ts';
import { readFilters, writeFilters } from './filter-codec.ts';
import { MESSAGES } from './peer-messages.ts';
import {
  DEFERRED,
  FENCES,
  FIRST_TAG,
  GRANT,
  NEW_FENCES,
  POSITION,
  PROGRAM,
  REPLY,
  REQUEST,
  ROW_LOCKS,
  STRENGTH,
  TABLE_IDS,
  WAIT,
  WRITES,
} from './range-codec.ts';
import type { PrepareRequest, RangeRequest } from './requests.ts';
import type { RangeReply } from './replies.ts';
import { isRead } from './replies.ts';
import { PACKED_PART, ROWS } from './row-fields.ts';
import type { NodeId, TxnId } from '../../base/ids.ts';
import { makeAttemptId, txnNode } from '../../base/ids.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { Transport } from '../transport/transport.ts';
import type { Relayed } from './bodies/locks.ts';

export interface RangeMessages {
  readonly range: typeof MESSAGES.range;
  /** Several requests in one message, which only version 5 sends. The reply waits for all of them. */
  readonly ranges: PeerCall<readonly RangeRequest[], readonly RangeReply[]>;
}

export function rangeMessages(clusterVersion: () => number): RangeMessages {
  const either = <T extends object>(
    current: Union<T>,
    write: (out: ByteWriter, body: T) => void,
    read: (tag: number, reader: ByteReader) => Loose,
  ): BodyCodec<T> => ({
    write: (out, body) => (clusterVersion() < SINCE.rangeCodec ? write : current.write)(out, body),
    read(reader) {
      const tag = reader.u8();
      if (tag >= FIRST_TAG) return current.readAfter(tag, reader);
      const body = read(tag, reader);
      return current.copy(body, body);
    },
  });
  const request = either(REQUEST, writeRequest, readRequest);
  const reply = either(REPLY, writeReply, readReply);
  return {
    range: { ...MESSAGES.range, request, reply },
    ranges: { ...MESSAGES.range, name: 'ranges', request: listOf(request), reply: listOf(reply) },
  };
}

/**
 * Returns a function that casts deadlock messages. Version 5 does not relay frames, so two gateways may be unable to
 * reach each other. A third node then forwards the message, once. A lost message is sent again in a later round.
 */
export function deadlockCasts(
  transport: Transport,
): <Body>(to: NodeId, message: PeerMessage<Body>, body: Body) => void {
  const relayable: readonly PeerMessage<unknown>[] = [
    MESSAGES.deadlockWaits,
    MESSAGES.deadlockConfirm,
  ];
  transport.register(MESSAGES.deadlockRelay, ({ lockId, method, body }) => {
    const message = relayable.find(({ name }) => name === method);
    if (message !== undefined) transport.cast(txnNode(lockId as TxnId), message, body);
  });
  return (to, message, body) => {
    const between = transport.isUp(to) ? undefined : transport.peersUp()[0];
    if (between === undefined) transport.cast(to, message, body);
    else {
      const relayed: Relayed = {
        lockId: makeAttemptId(TS_ZERO, to, 0),
        method: message.name,
        body,
      };
      transport.cast(between, MESSAGES.deadlockRelay, relayed);
    }
  };
}

/* ---------- layouts ---------- */

type Loose = Record<string, unknown>;
type Named = Readonly<Record<string, Field<unknown>>>;
/** Writes some fields of a message, or reads them into it. */
type Step = (io: ByteWriter | ByteReader, message: Loose) => void;

function always(
  fields: Named,
  isPresent: (io: ByteWriter | ByteReader, value: unknown) => boolean = () => true,
): Step {
  const entries = Object.entries(fields);
  return (io, message) => {
    for (const [name, field] of entries) {
      if (!isPresent(io, message[name])) return;
      if (io instanceof ByteReader) message[name] = field.read(io);
      else field.write(io, message[name]);
    }
  };
}

/** The message ends before the first of these fields that is undefined. */
function trailing(fields: Named): Step {
  return always(fields, (io, value) =>
    io instanceof ByteReader ? io.remaining > 0 : value !== undefined,
  );
}

function when(flag: string, step: Step): Step {
  return (io, message) => (message[flag] === true ? step(io, message) : undefined);
}

/** One byte of flags, from the lowest bit. A message may end before it. */
function bits(...names: readonly string[]): Step {
  return (io, message) => {
    if (io instanceof ByteReader) {
      const byte = io.remaining > 0 ? io.u8() : 0;
      names.forEach((name, i) => (message[name] = (byte & (1 << i)) !== 0));
    } else
      io.u8(names.reduce((byte, name, i) => (message[name] === true ? byte | (1 << i) : byte), 0));
  };
}

function filtersOf(name: string): Step {
  return (io, message) => {
    const reads = message[name] as readonly FilteredRead[];
    if (!(io instanceof ByteReader)) writeFilters(io, reads);
    else if (io.remaining > 0) message[name] = readFilters(io, reads);
  };
}

function layout(...steps: readonly Step[]): Field<Loose> {
  const run = (io: ByteWriter | ByteReader, message: Loose): Loose => {
    for (const step of steps) step(io, message);
    return message;
  };
  return { write: run, read: (reader) => run(reader, {}) };
}

type Layouts = Readonly<Partial<Record<string, readonly [tag: number, layout: Field<Loose>]>>>;

const OTHER = msgpack<unknown>();

function writeTagged(layouts: Layouts, out: ByteWriter, message: Loose, tag?: number): void {
  const [usual, field] = layouts[message['kind'] as string] ?? [0, OTHER];
  out.u8(tag ?? usual);
  field.write(out, message);
}

function readTagged(layouts: Layouts, tag: number, reader: ByteReader): Loose {
  for (const [kind, entry] of Object.entries(layouts))
    if (entry?.[0] === tag) return Object.assign(entry[1].read(reader), { kind });
  const body = tag === 0 ? OTHER.read(reader) : undefined;
  if (typeof body !== 'object' || body === null) throw new ByteDecodeError('unknown message');
  return body as Loose;
}

/* ---------- requests ---------- */

const VERSIONED_GET = 9;
const EARLY_PREPARE = 22;
const ROUTE = always({ rangeId: UINT, generation: UINT });
/** `opener` is `openedBy`, or 0 for `isEarly`. */
const OPENING = trailing({
  opener: UINT,
  reservation: layout(
    always({ txnId: KEY, mode: choice('shared', 'exclusive', 'active'), timeoutMs: UINT }),
    bits('isWholeTable', 'hasSnapshot', 'isRestricted', 'isNoWait'),
    trailing({ id: TEXT, bytes: BYTES }),
  ),
});
const GET = layout(ROUTE, always({ ts: TS, keys: KEYS, fences: FENCES }), OPENING);
const LOCK = layout(
  ROUTE,
  always({ txnId: KEY, keys: KEYS, strength: STRENGTH, wait: WAIT, limitRows: UINT }),
  always({ isOpening: BOOL, timeoutMs: MILLISECONDS, readTs: TS, revalidate: SPANS }),
  always({ fences: FENCES, fenceLocks: TABLE_IDS, alsoRead: KEYS }),
  bits('inSpans', 'isAhead', 'skipsValues'),
  filtersOf('revalidate'),
);
const PREPARE = layout(
  ROUTE,
  bits(
    'onePhase',
    'unused',
    'hasGrant',
    'isAnchor',
    'hasDeferred',
    'hasGrants',
    'hasFilters',
    'mayBackdate',
  ),
  always({ attemptId: KEY, txnId: KEY, readTs: TS, reads: SPANS, fences: TABLE_IDS }),
  always({ planned: FENCES, writes: WRITES }),
  when('hasDeferred', always({ deferred: DEFERRED })),
  always({ fenceWrites: NEW_FENCES, lockedKeys: KEYS }),
  when('hasGrant', always({ grant: GRANT })),
  always({ stagedParts: UINT, anchor: KEY }),
  when('isAnchor', always({ participants: SPANS })),
  always({ span: SPAN }),
  when('hasGrants', always({ grants: list(GRANT) })),
  when('hasFilters', filtersOf('reads')),
  when('mayBackdate', always({ commitAt: TS, generation: UINT })),
);
/** Each of these fields precedes its prepare, with a tag of its own. */
const PREFIXES: readonly (readonly [number, keyof PrepareRequest, Field<unknown>])[] = [
  [23, 'notAfter', TS],
  [20, 'optimisticLocks', ROW_LOCKS],
  [
    30,
    'presumed',
    layout(
      bits('needsGather', 'hasTicket'),
      when('hasTicket', always({ ticket: FLOAT })),
      always({ unused: KEYS }),
    ),
  ],
];
const RUN = layout(
  ROUTE,
  always({ attemptId: KEY, after: KEY, anchor: KEY, readTs: TS, timeoutMs: MILLISECONDS }),
  always({ program: PROGRAM, acceptsEarlyReply: BOOL }),
  trailing({ ticket: FLOAT }),
);
const SCAN = layout(
  ROUTE,
  always({ span: SPAN, ts: TS }),
  bits('reverse', 'isPacked'),
  always({ limitRows: UINT, limitBytes: UINT, fences: FENCES }),
  OPENING,
);
const REVALIDATE = layout(
  ROUTE,
  always({ spans: SPANS, fromTs: TS, toTs: TS }),
  filtersOf('spans'),
  bits('looksBack'),
);

const REQUESTS = {
  get: [1, GET],
  lock: [2, LOCK],
  prepare: [3, PREPARE],
  release: [4, layout(ROUTE, always({ txnId: KEY }))],
  run: [5, RUN],
  scan: [6, SCAN],
  revalidate: [7, REVALIDATE],
  resolve: [8, layout(ROUTE, always({ attemptId: KEY, anchor: KEY, span: SPAN, commitTs: TS }))],
  tryLock: [21, layout(ROUTE, always({ txnId: KEY, locks: ROW_LOCKS, isAwaited: BOOL }))],
} as const;

function writeRequest(out: ByteWriter, request: RangeRequest): void {
  const send = (changes: Loose, tag?: number): void =>
    writeTagged(REQUESTS, out, { ...request, ...changes }, tag);
  if (request.kind === 'get' || request.kind === 'scan') {
    const opener = request.openedBy ?? (request.isEarly === true ? 0 : undefined);
    const reservation = request.reservation && {
      ...request.reservation,
      ...request.reservation.filter,
    };
    if (request.kind === 'scan')
      send({ opener, reservation, isPacked: !request.reverse && request.isPacked });
    else send({ opener, reservation }, request.isVersioned === true ? VERSIONED_GET : undefined);
  } else if (request.kind === 'progress') {
    const reservation = { txnId: request.txnId, mode: 'active', timeoutMs: 0 };
    send({ kind: 'get', ts: 0, keys: [], fences: [], opener: 0, reservation });
  } else if (request.kind === 'prepare') {
    const { presumed, participants, commitAt = 0, acceptsEarlyReply } = request;
    const full = {
      ...request,
      presumed: presumed && { ...presumed, hasTicket: presumed.ticket !== undefined },
    };
    for (const [tag, name, field] of PREFIXES) {
      if (full[name] === undefined) continue;
      out.u8(tag);
      field.write(out, full[name]);
    }
    const flags = {
      isAnchor: participants !== undefined,
      hasDeferred: true,
      hasGrants: true,
      hasFilters: true,
    };
    send({ ...flags, commitAt }, acceptsEarlyReply === true ? EARLY_PREPARE : undefined);
  } else if (request.kind === 'run') send({ after: request.after ?? '' });
  else if (request.kind in REQUESTS) send({});
  else {
    const { attemptId, txnId, ...rest }: Loose = { ...request };
    const grant =
      request.kind === 'checkGrant' ? { ...request.grant, stay: request.grant.epoch } : undefined;
    writeTagged(REQUESTS, out, {
      ...rest,
      txnId: attemptId,
      lockId: txnId,
      grant,
      waitsForSplit: true,
    });
  }
}

function readRequest(tag: number, reader: ByteReader): Loose {
  for (const [prefix, name, field] of PREFIXES)
    if (prefix === tag) return { [name]: field.read(reader), ...readRequest(reader.u8(), reader) };
  const usual =
    tag === VERSIONED_GET ? REQUESTS.get[0] : tag === EARLY_PREPARE ? REQUESTS.prepare[0] : tag;
  const sent = readTagged(REQUESTS, usual, reader);
  return { ...sent, ...changesTo(sent, tag) };
}

function changesTo(sent: Loose, tag: number): Loose {
  const { kind, opener, attemptId, txnId, lockId, after, commitAt, deferred = [] } = sent;
  const { grant, reservation } = sent as Partial<Record<string, Loose>>;
  if (tag === 0)
    return {
      kind: kind === 'unlock' && 'readTs' in sent ? 'recordReads' : kind,
      attemptId: txnId,
      txnId: lockId,
      grant: grant && { ...grant, epoch: grant['stay'], stay: undefined },
    };
  if (kind === 'run') return { txnId: attemptId, after: after === '' ? undefined : after };
  if (kind === 'prepare')
    return {
      deferred,
      grants: [grant ?? [], sent['grants'] ?? []].flat(),
      // Version 5 lists an only participant after a split. Its entry must not keep the list.
      participants: sent['onePhase'] === true ? undefined : sent['participants'],
      commitAt: commitAt === 0 ? undefined : commitAt,
      acceptsEarlyReply: tag === EARLY_PREPARE,
    };
  if (reservation?.['mode'] === 'active') return { kind: 'progress', txnId: reservation['txnId'] };
  const { id, bytes, isRestricted, ...rest } = reservation ?? {};
  const filter = id === undefined ? undefined : { id, bytes, isRestricted };
  return {
    openedBy: opener === 0 ? undefined : opener,
    isEarly: opener === 0,
    isVersioned: tag === VERSIONED_GET,
    reservation: reservation && { ...rest, filter },
  };
}

/* ---------- replies ---------- */

const OPENED = trailing({ openedAt: TS, waitedMs: UINT, hasWriters: BOOL });
const BATCH = always({ closedBehind: POSITION, resume: optional(KEY) });
const CHANGED_KEY = trailing({ changedKey: KEY });
const NESTED: Field<unknown> = {
  write: writeReply,
  read: (reader) => readReply(reader.u8(), reader),
};
const LOCKED = layout(
  always({ rows: list(layout(bits('isGranted', 'isChanged'), always({ value: VALUE }))) }),
  always({ grant: GRANT, newestTs: TS, hlc: TS }),
  bits('isRevalidated', 'isGather', 'hasWaited', 'hasCollided', 'hasOverlap', 'hasNoLaterCommit'),
  CHANGED_KEY,
);

const REPLIES: Layouts = {
  values: [1, layout(always({ closedBehind: POSITION, values: list(VALUE) }), OPENED)],
  locked: [2, LOCKED],
  prepared: [3, layout(always({ ts: TS, isPublished: BOOL }))],
  committed: [4, layout(always({ ts: TS }), trailing({ result: BYTES }))],
  done: [5, layout()],
  rows: [6, layout(BATCH, always({ rows: ROWS }), OPENED)],
  revalidated: [7, layout(always({ isUnchanged: BOOL }), CHANGED_KEY)],
  packed: [8, layout(BATCH, always({ parts: list(PACKED_PART) }), OPENED)],
  early: [22, layout(always({ leader: NODE, index: UINT, term: UINT, reply: NESTED }))],
};

function writeReply(out: ByteWriter, reply: RangeReply): void {
  const waited =
    isRead(reply) && reply.hasWriters === true ? { waitedMs: reply.waitedMs ?? 0 } : {};
  writeTagged(REPLIES, out, { ...reply, ...waited });
}

function readReply(tag: number, reader: ByteReader): Loose {
  return readTagged(REPLIES, tag, reader);
}
