/** Tests that the checks of the coordination benchmark notice a broken server, and the decoding of its streams. */
import { describe, expect, it } from 'vitest';
import { expirySample } from '../../../bench/coord/lease-expiry.ts';
import { ExclusionCheck } from '../../../bench/coord/lock-rates.ts';
import { DeliveryCheck, numberedValue } from '../../../bench/coord/watch-latency.ts';
import { decode, encode, messageSplitter } from '../../../bench/peers/grpc-frames.ts';
import { etcdMessages } from '../../../src/app/etcd/messages/etcd-messages.ts';

describe('the check of watch events', () => {
  type Delivery = readonly [watcher: number, write: number, revision: number];

  /** Two watchers have a key each. Watcher 0 must get writes 0 and 2, and watcher 1 writes 1 and 3. */
  function violationsAfter(...deliveries: readonly Delivery[]): string[] {
    const check = new DeliveryCheck({ watchers: 2, keys: 2 }, 4);
    const others: Delivery[] = [
      [1, 1, 11],
      [1, 3, 13],
    ];
    check.acknowledged(0, 10);
    for (const [watcher, write, revision] of [...others, ...deliveries]) {
      const event = { isDelete: false, revision, value: Buffer.from(numberedValue(write)) };
      check.received(watcher, event);
    }
    return check.violations();
  }

  const LOST = 'events that were lost: 1';
  const UNORDERED = 'events that were repeated or out of order: 1';
  const WRONG = 'events with a wrong key, value or revision: 1';

  it('accepts a complete delivery in order', () => {
    expect(violationsAfter([0, 0, 10], [0, 2, 12])).toEqual([]);
  });

  it('reports lost, repeated and reordered events', () => {
    expect(violationsAfter([0, 0, 10])).toEqual([LOST]);
    expect(violationsAfter([0, 0, 10], [0, 0, 10])).toEqual([UNORDERED, LOST]);
    expect(violationsAfter([0, 2, 12], [0, 0, 10])).toEqual([UNORDERED, LOST]);
  });

  it('reports an event of another key, of no write, or with a second revision', () => {
    expect(violationsAfter([0, 0, 10], [0, 1, 11])).toEqual([WRONG, LOST]);
    expect(violationsAfter([0, 0, 10], [0, 4, 14])).toEqual([WRONG, LOST]);
    expect(violationsAfter([0, 0, 10], [0, 0, 12])).toEqual([WRONG, LOST]);
  });
});

describe('the check of mutual exclusion', () => {
  const grant = (check: ExclusionCheck, revision: number, released: number) =>
    check.granted(
      revision,
      () => Promise.resolve(),
      () => Promise.resolve(released),
    );

  it('reports a grant during a hold', async () => {
    const check = new ExclusionCheck();
    await Promise.all([grant(check, 1, 2), grant(check, 2, 3)]);
    expect(check.violations()).toEqual(['grants while another client held the lock: 1']);
  });

  it('reports a grant before the revision of the previous release', async () => {
    const check = new ExclusionCheck();
    await grant(check, 1, 5);
    await grant(check, 5, 8);
    expect(check.violations()).toEqual([]);
    await grant(check, 7, 9);
    expect(check.violations()).toEqual(['grants with a revision before the previous release: 1']);
  });
});

describe('lease expiry', () => {
  const deletedAt = (deletedMs: number) => ({
    ttlMs: 1800,
    sentMs: 100,
    repliedMs: 150,
    deletedMs,
  });

  it('counts the lower bound from sending, and the upper bound from the reply', () => {
    const sample = expirySample([deletedAt(1900), deletedAt(2450)]);
    expect(sample).toMatchObject({ value: 300, violations: [] });
  });

  it('reports leases that end early or never', () => {
    expect(expirySample([deletedAt(1899), deletedAt(Infinity)]).violations).toEqual([
      'leases that ended early: 1',
      'leases that did not end: 1',
    ]);
  });
});

describe('gRPC messages', () => {
  it('are found for every size of the chunks', () => {
    const messages = ['first', '', 'the third'].map((service) => ({ service }));
    const type = etcdMessages().healthRequest;
    const stream = Buffer.concat(messages.map((message) => encode(type, message)));
    for (let size = 1; size <= stream.length; size++) {
      const found: unknown[] = [];
      const split = messageSplitter((frame) => found.push(decode(type, frame)));
      for (let at = 0; at < stream.length; at += size) split(stream.subarray(at, at + size));
      expect(found).toEqual(messages);
    }
  });
});
