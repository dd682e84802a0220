/**
 * Checks that range requests and replies survive encoding and decoding, and that arbitrary bytes are handled safely.
 */
import fc from 'fast-check';
import { unpack } from 'msgpackr';
import { describe, expect, it } from 'vitest';
import type { RangeReply, RangeRequest } from '../../../../cluster/protocol/requests.ts';
import { NODE_ID_MAX } from '../../../../base/ids.ts';
import { ByteDecodeError, ByteReader, ByteWriter } from '../../../../base/bytes.ts';
import { allOf, packRows } from '../../../../base/packed-rows.ts';
import type { Key } from '../../../../base/span.ts';
import type { BodyCodec } from '../../../../cluster/transport/body-codec.ts';
import { MESSAGES } from '../../../../cluster/protocol/peer-messages.ts';

const latin1 = (max = 12): fc.Arbitrary<string> =>
  fc.uint8Array({ maxLength: max }).map((bytes) => Buffer.from(bytes).toString('latin1'));
const list = <T>(of: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(of, { maxLength: 4 });
const number = fc.maxSafeNat();
const key = latin1();
const span = fc.record({ start: key, end: key });
const fence = fc.record({ tableId: number, version: number });
const newFence = fc.record({ tableId: number, version: number, keepsReads: fc.boolean() });
const bytes = fc.uint8Array({ maxLength: 300 }).map((value) => Buffer.from(value));
const grant = fc.record({ rangeId: number, generation: number, term: number, epoch: number });
const route = { rangeId: number, generation: number };
const openedBy = fc.option(fc.integer({ min: 1, max: NODE_ID_MAX }), { nil: undefined });
const openedAt = fc.option(number, { nil: undefined });

const plainRequests = fc.oneof(
  fc.record({
    kind: fc.constant('get'),
    ...route,
    keys: list(key),
    ts: number,
    fences: list(fence),
    openedBy,
  }),
  fc.record({
    kind: fc.constant('lock'),
    ...route,
    txnId: latin1(13),
    keys: list(key),
    strength: fc.constantFrom('update', 'no key update', 'share', 'key share'),
    wait: fc.constantFrom('block', 'nowait', 'skip'),
    limitRows: fc.nat(),
    timeoutMs: fc.nat(),
    readTs: number,
    revalidate: list(span),
    isOpening: fc.boolean(),
    fences: list(fence),
    fenceLocks: list(number),
    alsoRead: list(key),
  }),
  fc.record({
    kind: fc.constant('prepare'),
    ...route,
    attemptId: latin1(13),
    txnId: latin1(13),
    onePhase: fc.boolean(),
    readTs: number,
    reads: list(span),
    fences: list(number),
    planned: list(fence),
    fenceWrites: list(newFence),
    lockedKeys: list(key),
    writes: list(fc.record({ key, value: fc.option(bytes) })),
    deferred: list(fc.record({ key, run: fc.constant(undefined), bytes })),
    grants: fc.array(grant, { maxLength: 3 }),
    stagedParts: number,
    anchor: key,
    participants: fc.option(list(span), { nil: undefined }),
    span,
    isFirstSend: fc.boolean(),
  }),
  fc.record({
    kind: fc.constant('tryLock'),
    ...route,
    txnId: latin1(13),
    locks: list(fc.record({ key, strength: fc.constantFrom('update', 'key share') })),
    isAwaited: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('release'), ...route, txnId: latin1(13) }),
  fc
    .record({
      kind: fc.constant('scan'),
      ...route,
      span,
      ts: number,
      reverse: fc.boolean(),
      isPacked: fc.boolean(),
      limitRows: number,
      limitBytes: number,
      fences: list(fence),
      openedBy,
    })
    .filter(({ reverse, isPacked }) => !(reverse && isPacked)),
  fc.record({
    kind: fc.constant('revalidate'),
    ...route,
    spans: list(span),
    fromTs: number,
    toTs: number,
  }),
  fc.record({
    kind: fc.constant('resolve'),
    ...route,
    attemptId: latin1(13),
    anchor: key,
    span,
    commitTs: number,
  }),
  fc.record({
    kind: fc.constant('recordReads'),
    ...route,
    txnId: latin1(13),
    spans: list(span),
    readTs: number,
  }),
  fc.record({ kind: fc.constant('describe'), ...route }),
  fc.record({ kind: fc.constant('vote'), ...route, attemptId: latin1(13), anchor: key, span }),
  fc.record({ kind: fc.constant('checkGrant'), ...route, txnId: latin1(13), grant }),
) as fc.Arbitrary<unknown> as fc.Arbitrary<RangeRequest>;

const requests = fc
  .tuple(
    plainRequests,
    fc.constantFrom(
      {},
      { mayBackdate: true },
      { mayBackdate: true, commitAt: 7 },
      { presumed: { unused: ['a'], needsGather: true } },
      { acceptsEarlyReply: true },
      { optimisticLocks: [{ key: 'a', strength: 'share' }], notAfter: 7, acceptsEarlyReply: true },
      { presumed: { needsGather: true, ticket: 2 ** 51, unused: ['a'] } },
    ),
  )
  .map(([request, more]) => (request.kind === 'prepare' ? { ...request, ...more } : request));

const earlyReads = plainRequests
  .filter(({ kind }) => kind === 'get' || kind === 'scan')
  .map((request) => ({ ...request, openedBy: undefined, isEarly: true }));

const openingRequests = fc.record({ ts: number, needed: list(number), likely: list(number) });
const openingReplies = fc.record({
  ts: number,
  highestSeen: number,
  closed: list(
    fc.record({
      ...route,
      term: number,
      index: number,
      inFlight: fc.record({ keys: list(key), spans: list(span) }),
    }),
  ),
  followed: list(fc.record({ rangeId: number, term: number })),
  hasWriters: fc.boolean(),
});

const position = fc.record({ index: fc.integer({ min: 1 }), term: number });
const closedBehind = fc.option(position, { nil: undefined });
const value = fc.option(bytes, { nil: undefined });
const replies = fc.oneof(
  fc.record({ kind: fc.constant('values'), values: list(value), closedBehind, openedAt }),
  fc.record({
    kind: fc.constant('locked'),
    rows: list(fc.record({ value, isGranted: fc.boolean() })),
    grant,
    newestTs: number,
    hlc: number,
    isRevalidated: fc.boolean(),
    isGather: fc.boolean(),
    hasWaited: fc.boolean(),
    hasCollided: fc.constantFrom(true, undefined),
    hasOverlap: fc.constantFrom(true, undefined),
  }),
  fc.record({
    kind: fc.constant('values'),
    values: list(value),
    openedAt: number,
    waitedMs: number,
    hasWriters: fc.constantFrom(true, undefined),
  }),
  fc.record({ kind: fc.constant('prepared'), ts: number, isPublished: fc.boolean() }),
  fc.record({ kind: fc.constant('committed'), ts: number }),
  fc.record({
    kind: fc.constant('early'),
    leader: fc.integer({ min: 1, max: NODE_ID_MAX }),
    index: number,
    term: number,
    reply: fc.record({ kind: fc.constant('committed'), ts: number, result: bytes }),
  }),
  fc.record({ kind: fc.constant('done') }),
  fc.record({
    kind: fc.constant('rows'),
    rows: list(fc.record({ key, value: bytes })),
    resume: fc.option(key, { nil: undefined }),
    closedBehind,
    openedAt,
  }),
  fc.record({
    kind: fc.constant('packed'),
    parts: list(
      list(fc.record({ key: key as fc.Arbitrary<Key>, value: bytes }))
        .map(packRows)
        .map(allOf),
    ),
    resume: fc.option(key, { nil: undefined }),
    closedBehind,
    openedAt,
  }),
  fc.record({ kind: fc.constant('revalidated'), isUnchanged: fc.boolean() }),
  fc.record({ kind: fc.constant('unavailable'), reason: fc.string() }),
) as fc.Arbitrary<unknown> as fc.Arbitrary<RangeReply>;

function encode(codec: BodyCodec<unknown>, body: unknown): Buffer {
  const out = new ByteWriter();
  codec.write(out, body);
  return out.copy();
}

it('fields that are encoded by name keep their wire names', () => {
  const sent = (request: object): unknown =>
    unpack(encode(MESSAGES.range.request, request).subarray(1));
  expect(sent({ kind: 'forget', attemptId: 'a' })).toEqual({ kind: 'forget', txnId: 'a' });
  expect(sent({ kind: 'checkGrant', txnId: 'b', grant: { epoch: 2 } })).toEqual({
    kind: 'checkGrant',
    lockId: 'b',
    grant: { stay: 2 },
  });
});

it('an older release refuses a backdated attempt, and ignores a request to record reads', () => {
  const [prepare] = fc.sample(
    plainRequests.filter(({ kind }) => kind === 'prepare'),
    1,
  );
  const routeOf = (more: object): number[] => {
    const request = { ...prepare, rangeId: 3, generation: 5, mayBackdate: true, ...more };
    return [...encode(MESSAGES.range.request, request).subarray(1, 3)];
  };
  expect(routeOf({})).toEqual([3, 5]);
  expect(routeOf({ commitAt: 7 })).toEqual([3, 0]);
  const sent = encode(MESSAGES.range.request, { kind: 'recordReads', txnId: 'a', readTs: 7 });
  const nothing = { kind: 'unlock', lockId: 'a', keys: [], weakened: [], fences: [] };
  expect(unpack(sent.subarray(1))).toMatchObject(nothing);
});

describe.each([
  ['requests', MESSAGES.range.request, requests],
  ['early reads', MESSAGES.range.request, earlyReads],
  ['opening requests', MESSAGES.openSnapshot.request, openingRequests],
  ['opening replies', MESSAGES.openSnapshot.reply, openingReplies],
  ['answers', MESSAGES.range.reply, replies],
] as const)('%s', (_name, codec, bodies) => {
  it('round-trip through the codec', () => {
    fc.assert(
      fc.property(bodies, (body) => {
        const reader = new ByteReader(encode(codec, body));
        expect(codec.read(reader)).toEqual(body);
        expect(reader.remaining).toBe(0);
      }),
    );
  });

  it('decode to another body or throw a decode error when truncated or corrupted', () => {
    fc.assert(
      fc.property(bodies, fc.nat(), fc.nat(255), fc.boolean(), (body, at, byte, isCut) => {
        const encoded = encode(codec, body);
        const place = at % encoded.length;
        if (!isCut) encoded[place] = byte;
        try {
          codec.read(new ByteReader(isCut ? encoded.subarray(0, place) : encoded));
        } catch (error) {
          expect(error).toBeInstanceOf(ByteDecodeError);
        }
      }),
    );
  });
});
